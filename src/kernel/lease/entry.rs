//! What holders follow of a group: who may act, at which epoch, and what was fenced.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::tenure::GroupLease;
use super::terms::Terms;
use crate::domain::{Epoch, PlaneName, millis};

/// One exclusive group, as its holders follow it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct LeaseEntry {
    /// The plane that may act; nobody may while a fence stands.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plane: Option<PlaneName>,
    /// At which epoch; while a fence stands, the one that was fenced.
    pub epoch: Epoch,
    /// The fence that stands.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fence: Option<FenceEntry>,
    /// A holder has stopped so long after it sent the renewal that was granted last.
    #[serde(rename = "length_ms", with = "millis")]
    #[cfg_attr(feature = "schemas", schemars(with = "u64"))]
    pub length: Duration,
    /// How long it needs to stop.
    #[serde(rename = "stop_ms", with = "millis")]
    #[cfg_attr(feature = "schemas", schemars(with = "u64"))]
    pub stop: Duration,
    /// Between two renewals.
    #[serde(rename = "renew_ms", with = "millis")]
    #[cfg_attr(feature = "schemas", schemars(with = "u64"))]
    pub renew: Duration,
    /// A member that has not answered a holder after so long is still heard, and the next one is asked; 0 where nobody said how
    /// long.
    #[serde(rename = "timeout_ms", with = "millis", default)]
    #[cfg_attr(feature = "schemas", schemars(with = "u64"))]
    pub timeout: Duration,
    /// Whether a holder that hears nothing goes on until it is fenced.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep: bool,
    /// The entry that the lease began with: another one is another lease, and what ran before it is stopped first.
    #[serde(default)]
    pub since: u64,
}

/// A fence that stands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct FenceEntry {
    /// The entry that fenced: a Return names it.
    pub index: u64,
    /// The plane that may act no more.
    pub plane: PlaneName,
}

impl LeaseEntry {
    /// Of a group with this lease, whose members may take so long to answer.
    pub fn new(tenure: &GroupLease, timeout: Duration) -> Self {
        let Terms { lease, stop, renew, keep, .. } = *tenure.terms();
        let fence = tenure.fence_standing();
        let active = tenure.active();
        Self {
            plane: active.map(|(plane, _)| plane.clone()),
            epoch: active.map_or_else(|| tenure.last(), |(_, epoch)| epoch),
            fence: fence.map(|fence| FenceEntry { index: fence.index, plane: fence.plane.clone() }),
            length: lease,
            stop,
            renew,
            timeout,
            keep,
            since: tenure.began(),
        }
    }

    /// The terms, as far as a holder goes by them.
    pub const fn terms(&self) -> Terms {
        let Self { length, stop, renew, keep, .. } = *self;
        let (margin, drift_ppm) = (Duration::ZERO, 0);
        Terms { lease: length, stop, margin, renew, drift_ppm, keep }
    }
}
