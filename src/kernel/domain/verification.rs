//! The evidence that users reach the plane to which a switchover has sent them.

use serde::{Deserialize, Serialize};

use super::reason::{Reason, Reasons};
use super::time::WallTime;
use crate::enums::named;

named! {
    /// What the evidence about a new route amounts to.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum VerificationResult {
        /// Every path by which users reach the group has shown that the new plane serves.
        Verified = "verified",
        /// No path is known to be broken, but some have shown nothing, or Biplane knows of none.
        #[default]
        Unverified = "unverified",
        /// At least one path does not lead users to the new plane.
        Broken = "broken",
    }
}

/// What the paths of a group showed after its route had changed. A path is a gateway, a driver's target, an address in a DNS
/// answer, a secondary or a public endpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Verification {
    /// The result.
    pub result: VerificationResult,
    /// The number of paths that showed that the new plane serves.
    #[serde(default)]
    pub proven: u32,
    /// Whether gateways counted users that the new plane answered. Without users, the evidence comes from checks.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub users_served: bool,
    /// The paths that do not lead to the new plane, and why.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub broken: Vec<Reason>,
    /// The paths that showed nothing, and why.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unproven: Vec<Reason>,
    /// When gateways last counted users that the old plane answered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_served: Option<WallTime>,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

impl Verification {
    /// Whether a path is known to be broken.
    pub fn is_broken(&self) -> bool {
        self.result == VerificationResult::Broken
    }

    /// The record as the API shows it: every reason is text, and its structured form is in `reasons`.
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
