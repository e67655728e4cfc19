//! The types that a field of a reason can hold.

use std::collections::BTreeSet;
use std::time::Duration;

use super::value::{Reason, Value};
use crate::{
    AccessRole, Address, AlarmId, AskId, CheckName, DeviceName, DrillId, Endpoint, Epoch,
    EvacuationId, FreezeName, GatewayName, GroupName, HolderName, HostName, MemberId, MemberName,
    NotifyName, PlaneName, PrincipalName, QuestionId, RuleName, ServiceName, ShiftId, SiteName,
    SwitchoverId, TeamName, Verdict, WallTime,
};

/// A value that can be stored in a field of a `Reason`: a name, an id, a number, a list or another
/// reason. Times and durations are stored as milliseconds.
pub trait Field {
    /// Converts the value to its stored form.
    fn reason(&self) -> Reason;
}

/// Implements [`Field`] by storing the `Display` output. Use it only for names and ids, whose text
/// is the same in every version.
#[macro_export]
macro_rules! text_fields {
    ($($type:ty),*) => {$(
        impl $crate::Field for $type {
            fn reason(&self) -> $crate::Reason {
                self.to_string().into()
            }
        }
    )*};
}

text_fields!(str, String, AccessRole, Address, Endpoint, Epoch, MemberId, Verdict);
text_fields!(AlarmId, AskId, DrillId, EvacuationId, QuestionId, ShiftId, SwitchoverId);
text_fields!(CheckName, DeviceName, FreezeName, GatewayName, GroupName, HolderName, HostName);
text_fields!(MemberName, NotifyName, PlaneName, PrincipalName, RuleName, ServiceName, SiteName);
text_fields!(TeamName);

macro_rules! number_fields {
    ($($type:ty),*) => {$(
        impl Field for $type {
            fn reason(&self) -> Reason {
                Reason(Value::Number(u64::try_from(*self).unwrap_or(u64::MAX)))
            }
        }
    )*};
}

number_fields!(u8, u16, u32, u64, u128, usize);

impl Field for Duration {
    fn reason(&self) -> Reason {
        self.as_millis().reason()
    }
}

impl Field for WallTime {
    fn reason(&self) -> Reason {
        self.0.reason()
    }
}

impl Field for Reason {
    fn reason(&self) -> Reason {
        self.clone()
    }
}

impl<T: Field + ?Sized> Field for &T {
    fn reason(&self) -> Reason {
        T::reason(self)
    }
}

impl<T: Field> Field for Option<T> {
    fn reason(&self) -> Reason {
        self.as_ref().map(T::reason).unwrap_or_default()
    }
}

impl<T: Field> Field for [T] {
    fn reason(&self) -> Reason {
        Reason(Value::List(self.iter().map(T::reason).collect()))
    }
}

impl<T: Field> Field for Vec<T> {
    fn reason(&self) -> Reason {
        self.as_slice().reason()
    }
}

impl<T: Field> Field for BTreeSet<T> {
    fn reason(&self) -> Reason {
        Reason(Value::List(self.iter().map(T::reason).collect()))
    }
}
