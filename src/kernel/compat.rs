//! Deprecated methods and functions of earlier versions. The crate `biplane` offers them at their
//! former paths.

use crate::domain::GroupName;
use crate::ledger::Ledger;
use crate::mutants::Mutant;

pub mod indexed {
    use serde::{Deserializer, Serialize as _, Serializer};

    use crate::ledger::Ledger;

    #[deprecated(note = "use `Serialize`")]
    pub fn encode<S: Serializer>(ledger: &Ledger, to: S) -> Result<S::Ok, S::Error> {
        ledger.serialize(to)
    }

    #[deprecated(note = "use `Ledger::deserialize_indexed`")]
    pub fn decode<'de, D: Deserializer<'de>>(from: D) -> Result<Ledger, D::Error> {
        Ledger::deserialize_indexed(from)
    }
}

impl Ledger {
    #[doc(hidden)]
    #[deprecated(note = "use `against_shift`")]
    pub fn shift_obstacles(&self, group: &GroupName) -> Vec<String> {
        // `[50]` is a valid list of steps for a gradual shift, so only reasons against a shift that
        // concern the group are reported.
        self.against_shift(group, &[50]).iter().map(ToString::to_string).collect()
    }
}

impl Mutant {
    #[doc(hidden)]
    #[deprecated(note = "see `docs/mutants.md`")]
    pub const fn found_by_model(self) -> bool {
        matches!(self, Self::M41WaitFromAppend | Self::M42WayBackKeepsEpoch)
    }

    #[doc(hidden)]
    #[deprecated(note = "see `docs/mutants.md`")]
    pub const fn is_no_fault(self) -> bool {
        matches!(self, Self::M25FencesForgotten | Self::M50NobodyHasReturned)
    }

    #[doc(hidden)]
    #[deprecated(note = "see `docs/mutants.md`")]
    pub const fn found_by_scenario(self) -> Option<&'static str> {
        match self {
            Self::M20NoDriftInWait => Some("exclusive-clocks-at-their-bound"),
            Self::M50NobodyHasReturned => Some("exclusive-nobody-has-a-seat"),
            Self::M58AbortStaysAway => Some("drill-is-aborted"),
            _ => None,
        }
    }
}

/// Implements `From<ERROR> for String`. Earlier versions returned these errors as text, so callers
/// that pass them on with `?` keep compiling.
#[doc(hidden)]
#[macro_export]
macro_rules! errors_as_text {
    ($($error:ty),* $(,)?) => {$(
        impl From<$error> for String {
            fn from(error: $error) -> Self {
                error.to_string()
            }
        }
    )*};
}

errors_as_text!(
    crate::consensus::ImpossibleChange,
    crate::consensus::LogError,
    crate::controller::StartError,
    crate::domain::JsonError,
    crate::domain::ProbeFault,
    crate::ledger::ReplayError,
);
