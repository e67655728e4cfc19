//! The result of a failed health check, as stored in records.

use std::collections::BTreeSet;
use std::fmt;

use biplane_model::{CheckName, Field, MemberName, PlaneName, Reason, ServiceName, reasons};
use serde::{Deserialize, Serialize};

/// One result of a failed or slow check, and the observers that reported it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct FailedCheck {
    /// The service that was checked.
    pub service: ServiceName,
    /// The plane on which it was checked.
    pub plane: PlaneName,
    /// The name of the check. Absent if many services failed at once, each in a different way.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check: Option<CheckName>,
    /// The error, for example `connection refused`. It may quote the service, so treat it as
    /// untrusted text.
    pub saw: String,
    /// The observers that reported this result.
    pub observers: BTreeSet<MemberName>,
}

impl FailedCheck {
    /// Returns whether both are equal, ignoring their observers.
    pub fn is_same_result(&self, other: &Self) -> bool {
        (&self.service, &self.plane, &self.check, &self.saw)
            == (&other.service, &other.plane, &other.check, &other.saw)
    }

    /// Summarises `all` for a sentence that already names their plane, and their service if there
    /// is only one.
    pub fn brief(all: &[Self]) -> Reason {
        let several = all.iter().any(|it| it.service != all[0].service);
        let brief = |it: &Self| {
            reasons::check_saw(&it.check, &several.then_some(&it.service), &"", &it.saw)
        };
        all.iter().map(brief).collect::<Vec<_>>().reason()
    }
}

impl Field for FailedCheck {
    fn reason(&self) -> Reason {
        reasons::check_saw(&self.check, &self.service, &self.plane, &self.saw)
    }
}

impl fmt::Display for FailedCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (seen by {})", self.reason(), self.observers.reason())
    }
}
