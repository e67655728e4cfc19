//! Commands that replace a controller or change its address.

use biplane_model::MemberId;
use serde::{Deserialize, Serialize};

use crate::ledger::RequestKey;
use crate::ledger::settings::cluster::Cluster;

/// A command about controllers. Since ruleset 9.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MemberCommand {
    /// An operator's request.
    Request { request: RequestKey, by: String, reason: String, wish: MemberWish },
    /// The leader's next step of a replacement. It is the only command in an entry that changes the
    /// Raft membership.
    Step {
        /// The log index of the replacement's request.
        plan: u64,
        step: Transition,
    },
    /// Allows a replaced controller to stop, because every controller has applied the entry that
    /// removed it.
    Release { member: MemberId },
}

/// The change of controllers that an operator requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MemberWish {
    /// Replace the controller that the file lacks with the one that it adds.
    Replace {
        /// The new configuration.
        file: NewFile,
        /// Keep the new controller a learner until it is promoted.
        hold: bool,
        /// Allow replacing a controller that is still reachable.
        living: bool,
        /// Accept that the new controller shares its site with another.
        accept_site: bool,
    },
    /// Change a controller's addresses to those in the file.
    Move {
        /// The new configuration.
        file: NewFile,
        member: MemberId,
    },
    /// Give the learner its vote as soon as that is safe.
    Promote {},
    /// Cancel the replacement.
    Cancel {},
}

/// A cluster file that differs from the active one in one controller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewFile {
    /// The configuration version on which the author based the change.
    pub base: u64,
    /// The original text of the file.
    pub text: String,
    /// The parsed and validated file.
    pub cluster: Box<Cluster>,
}

/// A step of a replacement that changes Raft's membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Transition {
    /// The new controller becomes a learner.
    Admit,
    /// The joint membership begins.
    Enter,
    /// The joint membership ends, and the new configuration takes effect.
    Leave,
    /// The learner is removed.
    Dismiss,
}

impl MemberCommand {
    /// Returns the cluster file in this command, if any.
    pub const fn file(&self) -> Option<&NewFile> {
        match self {
            Self::Request {
                wish: MemberWish::Replace { file, .. } | MemberWish::Move { file, .. },
                ..
            } => Some(file),
            Self::Request { .. } | Self::Step { .. } | Self::Release { .. } => None,
        }
    }
}
