//! Commands that change who the controllers are, or where.

use serde::{Deserialize, Serialize};

use crate::domain::MemberId;
use crate::ledger::RequestKey;
use crate::ledger::settings::cluster::Cluster;

/// A command about controllers. Since ruleset 9.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MemberCommand {
    /// A person's request.
    Request {
        /// Which request.
        request: RequestKey,
        /// Who.
        by: String,
        /// Why.
        reason: String,
        /// What.
        wish: MemberWish,
    },
    /// The leader takes the next step of a replacement. It stands alone in an entry that changes Raft's membership.
    Step {
        /// The log index of the replacement's request.
        plan: u64,
        /// Which step.
        step: Transition,
    },
    /// Every controller has applied the entry that removed this one: it may stop.
    Release {
        /// Which.
        member: MemberId,
    },
}

/// What a person wants of the controllers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MemberWish {
    /// Replace the controller that the file lacks by the one that it adds.
    Replace {
        /// The configuration afterwards.
        file: NewFile,
        /// Keep the new controller a learner until it is promoted.
        hold: bool,
        /// Replace a controller that still answers.
        living: bool,
        /// Accept that the new controller shares its site with another.
        accept_site: bool,
    },
    /// Reach a controller at the addresses that the file has for it.
    Move {
        /// The configuration afterwards.
        file: NewFile,
        /// Which controller.
        member: MemberId,
    },
    /// Give the learner its vote as soon as that is safe.
    Promote {},
    /// Give the replacement up.
    Cancel {},
}

/// A cluster file that differs from the active one in one controller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewFile {
    /// The number of the configuration that its author saw.
    pub base: u64,
    /// As it was written.
    pub text: String,
    /// The same, checked.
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
    /// It ends, and the new configuration is active.
    Leave,
    /// The learner is removed.
    Dismiss,
}

impl MemberCommand {
    /// The cluster file in it, if there is one.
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
