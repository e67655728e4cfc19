//! The events in the world's queue.

use std::sync::Arc;

use biplane_kernel::controller::{Action as Asked, EffectId, Input, RequestId, View};
use biplane_kernel::lease::AgentInput;
use biplane_model::{Epoch, GroupName, MemberId, Moment, ProbeFault, ProbeOrder};
use bytes::Bytes;

use super::database::DatabaseEvent;
use crate::action::Action;
use crate::client::ClientResponse;
use crate::plane::Target;
use crate::queue::Micros;

/// A scheduled event. `life` identifies a process, so that events for an earlier one are dropped.
#[derive(Clone, Debug)]
pub(super) enum Event {
    Wake {
        node: usize,
        life: u32,
    },
    Deliver {
        from: usize,
        to: usize,
        /// The controller ids of the sender and the receiver at the time of sending. A machine that
        /// gets a new disk has a new controller id, and messages for the old id are dropped.
        ids: (MemberId, MemberId),
        frame: Bytes,
    },
    Local {
        node: usize,
        life: u32,
        input: Box<Input>,
    },
    Stored {
        node: usize,
        life: u32,
    },
    Probed {
        node: usize,
        life: u32,
        probe: Box<ProbeUnderWay>,
    },
    DnsAsked(DnsQuery),
    Resume {
        node: usize,
        life: u32,
    },
    Start {
        node: usize,
        life: u32,
    },
    Ends {
        node: usize,
        life: u32,
        down: Micros,
    },
    WallClock {
        node: usize,
        life: u32,
    },
    GatewayTick {
        which: usize,
    },
    UsersTick,
    RequestsTick,
    PathsTick,
    DatabaseTick,
    /// The oracles of waits review the world.
    Review,
    GatewayTake {
        which: usize,
        from: usize,
        view: Arc<View>,
    },
    ClientAsks {
        op: usize,
        node: usize,
    },
    ClientAnswered {
        op: usize,
        node: usize,
        heard: ClientResponse,
    },
    ClientGivesUp {
        op: usize,
        tries: u32,
    },
    AgentAsks {
        node: usize,
        id: RequestId,
        asked: Box<Asked>,
    },
    /// DNS servers whose nodes may have missed a switchover poll the other nodes.
    DnsServersPoll,
    /// The operator who replaces controllers checks the cluster.
    MembersLook,
    /// Processes reload their certificate files, and handshakes are checked again.
    CertificatesLook,
    OldControllersTurn,
    Holder(HolderEvent),
    Act(Action),
    /// The cut with this id ends.
    Lift(u64),
}

#[derive(Clone, Debug)]
pub(super) struct ProbeUnderWay {
    pub(super) order: ProbeOrder,
    /// The probed endpoint, if it exists in the world.
    pub(super) target: Option<Target>,
    /// The start time, on the node's clock and in true time.
    pub(super) began: (Moment, Micros),
    /// The result if it is already certain, or `None` while a response is in flight.
    pub(super) outcome: Option<Result<(), ProbeFault>>,
}

/// The end of an agent's hook.
#[derive(Clone, Debug)]
pub(super) struct HookEnd {
    pub(super) which: usize,
    pub(super) life: u32,
    pub(super) group: GroupName,
    pub(super) number: u64,
    pub(super) killed: bool,
}

/// A node's query to the DNS server of another node.
#[derive(Clone, Debug)]
pub(super) struct DnsQuery {
    pub(super) from: usize,
    pub(super) life: u32,
    pub(super) to: usize,
    pub(super) effect: EffectId,
    pub(super) name: String,
}

/// A scheduled event of a lease holder or its host.
#[derive(Clone, Debug)]
pub(super) enum HolderEvent {
    AgentWakes { which: usize },
    AgentLooks { which: usize },
    AgentClock { which: usize },
    AgentBack { which: usize, life: u32 },
    AgentReply { which: usize, life: u32, input: Box<AgentInput> },
    AgentTable { which: usize, life: u32, index: u64, input: Box<AgentInput> },
    HookEnds(HookEnd),
    AppWrites { which: usize },
    WriteArrives { group: GroupName, plane: usize, epoch: Epoch },
    DeviceActs { which: usize, back: Micros },
    Database(DatabaseEvent),
}
