//! The evidence that users reach the plane to which a switchover has sent them.

use serde::{Deserialize, Serialize};

use super::reason::{Reason, Reasons};
use super::time::WallTime;
use crate::enums::named;

named! {
    /// The overall result of verifying a new route.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum VerificationResult {
        /// Every path to the group has been shown to lead to the new plane.
        Verified = "verified",
        /// No path is known to be broken, but some have given no evidence, or Biplane knows of no
        /// path.
        #[default]
        Unverified = "unverified",
        /// At least one path does not lead users to the new plane.
        Broken = "broken",
    }
}

/// The evidence from a group's paths after its route changed. A path is a gateway, a driver's
/// target, an address in a DNS answer, a secondary DNS server or a public endpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Verification {
    /// The overall result.
    pub result: VerificationResult,
    /// The number of paths that were shown to lead to the new plane.
    #[serde(default)]
    pub proven: u32,
    /// Whether gateways saw the new plane serve real users. If not, the evidence comes from checks.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub users_served: bool,
    /// The paths that do not lead to the new plane, and why.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub broken: Vec<Reason>,
    /// The paths that gave no evidence, and why.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unproven: Vec<Reason>,
    /// The last time that gateways saw the old plane serve users.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_served: Option<WallTime>,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

impl Verification {
    pub fn is_broken(&self) -> bool {
        self.result == VerificationResult::Broken
    }

    /// Returns the record in its API form: each reason is rendered as text, with its structured
    /// form in `reasons`.
    pub fn shown(&self) -> Self {
        let texts = |all: &[Reason]| all.iter().map(|it| it.to_string().into()).collect();
        Self {
            broken: texts(&self.broken),
            unproven: texts(&self.unproven),
            reasons: Reasons::of("broken", &self.broken).and("unproven", &self.unproven),
            ..self.clone()
        }
    }
}
