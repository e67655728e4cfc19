//! The impact of an outage on users, as the ledger stores it and reports show it.

use biplane_model::{Field as _, GatewayName, Reason, WallTime, reasons};
use serde::{Deserialize, Serialize};

use super::totals::{FailureKind, FailureScope, Share};

/// The requests that gateways counted during an outage. A connection in `tcp` mode counts as one
/// request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct UserImpact {
    /// All requests.
    pub requests: u64,
    /// The requests that failed for their users.
    pub failed: u64,
    /// The requests that a plane failed, and a retry saved.
    pub saved: u64,
    /// When the first of these failed, to about a second. Absent if none did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_failure: Option<WallTime>,
    /// When the last one failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_failure: Option<WallTime>,
    /// The gateways that were silent or restarted. Their counts are unknown.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unknown: Vec<GatewayName>,
    /// The counts have all reports up to this time.
    pub counted_until: WallTime,
    /// The failures, if they were too many for too long to be chance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failing: Option<Failing>,
}

/// Failures that the worst client and chance do not explain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemas", schemars(rename = "FailingUsers"))]
pub struct Failing {
    /// The requests among which they are.
    pub scope: FailureScope,
    /// These requests, and the ones that their plane failed, without the worst client's.
    pub share: Share,
    /// The most frequent kind.
    pub kind: FailureKind,
    /// The routes that fail most of their requests, while others work.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub routes: Vec<String>,
    /// Whether users are served again.
    pub is_over: bool,
}

impl UserImpact {
    /// Returns the failures, if they go on.
    pub fn ongoing(&self) -> Option<&Failing> {
        self.failing.as_ref().filter(|it| !it.is_over)
    }

    /// Describes the counts.
    pub fn reason(&self) -> Reason {
        let Self { requests, failed, saved, first_failure, last_failure, unknown, .. } = self;
        let saved = Some(*saved).filter(|saved| *saved > 0);
        let counted = match (first_failure, last_failure) {
            (Some(first), Some(last)) => {
                reasons::impact_counted(first, last, failed, requests, &saved)
            }
            _ if unknown.is_empty() => return reasons::impact_none(requests),
            _ => return reasons::impact_unknown(unknown),
        };
        if unknown.is_empty() {
            return counted;
        }
        reasons::several(&vec![counted, reasons::impact_unknown(unknown)])
    }
}

impl Failing {
    /// Describes what fails, such as `25 % of the writes fail, mostly with server errors`.
    pub fn reason(&self) -> Reason {
        let percent = (self.share.ppm() + 5_000) / 10_000;
        let requests = match self.scope {
            FailureScope::All => reasons::failing_requests(),
            FailureScope::Writes => reasons::failing_writes(),
            FailureScope::Paths => reasons::failing_paths(),
        };
        let kind = match self.kind {
            FailureKind::ServerError => reasons::failure_server_error(),
            FailureKind::NoResponse => reasons::failure_no_response(),
            FailureKind::Timeout => reasons::failure_timeout(),
            FailureKind::Cut => reasons::failure_cut(),
            FailureKind::Unusual => reasons::failure_unusual(),
            FailureKind::Limit => reasons::failure_limit(),
        };
        let routes = Some(&self.routes).filter(|it| !it.is_empty()).map(|it| it.reason());
        reasons::failing(&percent, &requests, &kind, &routes)
    }
}
