//! The inputs and outputs of the agent's state machine.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use biplane_model::{DatabaseState, Epoch, GroupName, LocalFacts, Moment, PlaneName, named};
use serde::{Deserialize, Serialize};

use super::super::entry::LeaseEntry;
use super::super::renewal::{Renewal, RenewalReply};
use crate::lease::database::{DatabaseReport, PeerReply, PeerRequest, StoreReports};
use crate::lease::processes::ProcessReport;
use crate::lease::renewal::Unwell;

/// Delay before an agent resends an unanswered request to the controllers, or retries a failed
/// hook.
pub(super) const RETRY_INTERVAL: Duration = Duration::from_millis(500);

named! {
    /// The purpose of a hook.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    pub enum HookKind {
        /// Starts the service.
        Activate = "activate",
        /// Stops the service gracefully.
        Deactivate = "deactivate",
        /// Stops the service immediately. It succeeds only if no part of the service is left
        /// running.
        Fence = "fence",
        /// Checks the health of the running service.
        Check = "check",
        /// Makes a database server a standby of the other plane's.
        Follow = "follow",
        /// Makes a primary wait for its standby at each commit.
        Synchronous = "synchronous",
        /// Ends a primary's wait for its standby.
        Asynchronous = "asynchronous",
        /// Prints a database server's state. It runs for `ReadState`, beside the other hooks.
        State = "state",
        /// Writes a drill's test row. The runtime runs it, beside the other hooks.
        Mark = "mark",
        /// Starts an application's processes, after its stores or after a move that was cancelled.
        Start = "start",
        /// Stops them gracefully for a planned move, while the lease goes on.
        Stop = "stop",
    }
}

/// The settings of the `check` hook.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckRule {
    /// Time between the starts of two checks.
    pub every: Duration,
    /// A check that takes longer is killed and counts as failed, once for each `every` that it has taken.
    pub limit: Duration,
    /// Whether a failed check stops the service. Otherwise the failure is only reported.
    pub stops: bool,
    /// The number of checks in a row that must fail before the failure counts.
    pub fall: u32,
}

/// An input to the agent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AgentInput {
    TimePassed,
    /// The controllers' lease table, which lists all exclusive groups.
    Followed(BTreeMap<GroupName, LeaseEntry>),
    /// The reply to `Register`.
    Registered {
        /// The groups in the request.
        asked: BTreeSet<GroupName>,
        /// The groups among them that were refused.
        refused: BTreeSet<GroupName>,
    },
    /// The replies to `Renew`.
    Renewed(Vec<RenewalReply>),
    /// The reply to `Started`.
    StartedTold {
        /// The epoch that was reported for each group. A report needs no retry, because it was
        /// accepted or is obsolete, unless its group is in `unseated`.
        told: BTreeMap<GroupName, Epoch>,
        /// The groups in which the agent is not registered.
        unseated: BTreeSet<GroupName>,
    },
    /// The reply to `Unwell`. A report needs no retry, because it was accepted or is obsolete,
    /// unless its group is in `unseated`.
    UnwellTold {
        /// The reports that were sent.
        told: BTreeMap<GroupName, Unwell>,
        /// The groups in which the agent is not registered.
        unseated: BTreeSet<GroupName>,
    },
    /// The reply to `Processes`: the `seq` of each report that was accepted.
    ProcessesTold(BTreeMap<GroupName, u64>),
    /// The reply to `Resign`. In each group, the resignation was accepted or the agent was not
    /// registered.
    Resigned(BTreeSet<GroupName>),
    /// The reply to `Return`. In each group, the confirmation was accepted or the fence does not
    /// wait for the agent.
    Returned(BTreeMap<GroupName, u64>),
    /// A hook has finished.
    HookEnded {
        group: GroupName,
        hook: HookKind,
        /// Whether the hook succeeded.
        well: bool,
    },
    /// A request to shut down. The agent stops its services, and `Agent::is_over` tells when the
    /// process may exit.
    Leave,
    /// Like `Leave`, but a database's primary keeps running for the agent's next process.
    HandOver,
    /// Like `HandOver`, for every service.
    Restart,
    /// The result of `ReadState`.
    ServerRead {
        group: GroupName,
        state: Box<DatabaseState>,
        local: LocalFacts,
        #[serde(default, skip_serializing_if = "StoreReports::is_empty")]
        stores: StoreReports,
    },
    /// The log has accepted a `Report`. A refusal needs no input, because the report is repeated.
    Reported {
        group: GroupName,
        report: Box<DatabaseReport>,
    },
    /// The reply to `AskPeer`. The runtime has verified its signature.
    PeerReplied(Box<PeerReply>),
    /// The test rows of the current drill that the primary has.
    Marked {
        group: GroupName,
        marks: BTreeSet<Epoch>,
    },
    /// The write that `Keep` requested is durable.
    Kept {
        group: GroupName,
        /// The fenced epoch that was written.
        epoch: Epoch,
    },
}

/// An action that the agent asks its runtime to perform.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AgentOutput {
    /// Register as a holder of these groups.
    Register(BTreeSet<GroupName>),
    /// Send these lease renewals.
    Renew(Vec<Renewal>),
    /// Report that these services are running.
    Started(BTreeMap<GroupName, (PlaneName, Epoch)>),
    /// Report the state of these applications' processes. The runtime adds the errors.
    Processes(BTreeMap<GroupName, ProcessReport>),
    /// Report that these services are unhealthy.
    Unwell(BTreeMap<GroupName, Unwell>),
    /// Confirm that the services of these groups have stopped. Each value is the log index of the
    /// fence that required the stop.
    Return(BTreeMap<GroupName, u64>),
    /// Unregister from these groups, because their services have stopped and the process is
    /// exiting. No later fence then waits for this process.
    Resign(BTreeSet<GroupName>),
    /// Run a hook. If it is still running at the deadline, a `Kill` follows. Only `Asynchronous` runs beside another
    /// one. No `Kill` is for it, so the runtime ends it at its deadline.
    Run {
        group: GroupName,
        hook: HookKind,
        /// The epoch of the lease, or `None` for the initial `fence` hook.
        epoch: Option<Epoch>,
        /// A human-readable reason for running the hook.
        reason: &'static str,
        /// The deadline. Each renewal postpones that of `activate`.
        by: Moment,
        /// Whether the primary that `activate` starts must acknowledge no commit without the standby.
        commits_wait: bool,
    },
    /// Read the state of the group's database. The runtime must always answer, with `ServerRead`.
    ReadState { group: GroupName },
    /// Report the group's database to the controllers.
    Report { group: GroupName, report: Box<DatabaseReport>, stores: StoreReports },
    /// Send this request to the other plane's agent.
    AskPeer(Box<PeerRequest>),
    /// Kill the group's running hook and everything that it started.
    Kill { group: GroupName },
    /// Write durably that epochs up to `epoch` must never be held again.
    Keep { group: GroupName, epoch: Epoch },
    /// Restart the watchdog's timer, and open the device first if necessary. This precedes the
    /// start of any service that it covers.
    Pet {
        /// The deadline for restarting the timer. A timer that is restarted later would reset the
        /// host only after a lease has ended.
        by: Moment,
    },
    /// Close the watchdog cleanly, because no service that it covers is running.
    Disarm,
    /// There is nothing to do until this time. This is always the last output for an input.
    WaitUntil(Moment),
}
