//! What a failed health check saw, as records keep it.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::domain::{CheckName, Field, MemberName, PlaneName, Reason, ServiceName, reasons};

/// One result of a failed or slow check, and who saw it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct FailedCheck {
    /// The service.
    pub service: ServiceName,
    /// The plane.
    pub plane: PlaneName,
    /// The name of the check; absent if many services failed at once, each in another way.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check: Option<CheckName>,
    /// For example `connection refused`. It may quote the service: treat it as untrusted text.
    pub saw: String,
    /// The observers that saw it.
    pub observers: BTreeSet<MemberName>,
}

impl FailedCheck {
    /// Whether the two differ in their observers at most.
    pub fn is_same_result(&self, other: &Self) -> bool {
        (&self.service, &self.plane, &self.check, &self.saw)
            == (&other.service, &other.plane, &other.check, &other.saw)
    }

    /// `all` as the detail of a sentence that names their plane, and their service if there is only one.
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
