//! Read access to private parts of a controller, and its frames, for `src/kernel/tests`.

use biplane_model::GroupName;
use bytes::Bytes;

use super::peer::PeerMessage;
use super::{ComparisonSummary, Controller, GatewayReport, View};
use crate::consensus::Consensus;
use crate::health::Prober;
use crate::ledger::{Cluster, Command};

/// Returns whether the controller acts as the leader, which Raft's leader may not yet do.
pub fn leads(controller: &Controller) -> bool {
    controller.leader.leads()
}

pub const fn consensus(controller: &Controller) -> &Consensus {
    &controller.consensus
}

pub fn prober(controller: &Controller) -> &Prober {
    controller.soft.local.prober()
}

/// Returns what the controller keeps of the cluster file that it started with.
pub fn first_file(controller: &Controller) -> &Cluster {
    &controller.cx.file
}

pub fn file_differs(controller: &Controller) -> bool {
    controller.soft.file.differs()
}

pub fn gateway_reports(controller: &Controller) -> Vec<&GatewayReport> {
    let received = controller.soft.gateways.last_reports().values();
    received.map(|received| -> &GatewayReport { &received.report }).collect()
}

pub fn comparison_summary(view: &View, group: &GroupName) -> Option<ComparisonSummary> {
    view.comparison_summary(group)
}

/// The kinds of frames that a test's network can lose separately.
#[derive(Clone, Copy, Debug)]
pub enum FrameKind {
    Raft {
        bytes: usize,
    },
    /// Commands for the leader.
    Forward,
    Other,
}

impl FrameKind {
    pub fn of(frame: &Bytes) -> Self {
        match PeerMessage::decode(frame) {
            Some(PeerMessage::Raft(message)) => Self::Raft { bytes: message.len() },
            Some(PeerMessage::Forward(_)) => Self::Forward,
            _ => Self::Other,
        }
    }
}

/// Returns frames that forward `commands`, and two of consensus, which no observer may send.
pub fn frames_of_controller(commands: &[Command]) -> Vec<Bytes> {
    let mut messages = PeerMessage::forward(commands);
    messages.push(PeerMessage::Raft(vec![1, 2, 3]));
    messages.push(PeerMessage::Ahead { committed: 9_999, last: 1 });
    messages.iter().map(PeerMessage::encode).collect()
}

/// Returns a valid frame that suspects no service.
pub fn empty_suspicion() -> Bytes {
    PeerMessage::Suspect(Vec::new()).encode()
}
