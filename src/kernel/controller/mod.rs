//! The controller: the state machine of one member.
//!
//! Call `handle(now, input)`, then `poll()` until it returns `None`. The last output is
//! [`Output::WaitUntil`]. The `on_*` files handle the inputs. After each input, one *turn* runs the
//! same stages in the same order (see [`Controller::handle`]):
//!
//! ```text
//! input → consensus → applied commands → observe (probes, reports, health votes)
//!       → lead (confirmation rounds, decisions, switchovers) → propose → consensus
//!       → reads, requests → publish → wait-until
//! ```
//!
//! Each part is a small type with private state. It reads the ledger and the time from a `Context`,
//! and writes commands and effects to a `Sink`. Its signatures name the other parts that it uses.
//! `SoftState` holds the parts that every controller runs, and `Leader` those that only the leader
//! runs.

mod alarm;
mod compare;
mod context;
mod credential_report;
mod digest;
mod drill;
mod events;
mod following;
mod gateway;
mod identity_report;
mod ids;
mod input;
mod lead;
mod leader;
mod lease;
pub mod limits;
mod member;
mod observe;
mod observer;
mod on_applied;
mod on_input;
mod output;
mod paths;
mod peer;
mod publish;
mod publish_state;
mod request;
mod retry;
mod round;
mod saved;
mod shift;
mod sink;
mod soft_state;
mod switchover;
mod upkeep_report;
mod users;
mod versions;
mod view;

#[doc(hidden)]
pub mod testing;
#[cfg(test)]
mod tests;

pub use compare::learned::Learned;
pub use compare::mirror::{CopyCounts, MirrorReport, MirrorSummary, PathCopies};
pub use compare::shown::{
    Advice, Capacity, ComparisonResult, ComparisonSummary, GroupComparison, MeasuredBy,
    Measurement, ServiceMeasured,
};
pub(crate) use context::Context;
pub use credential_report::{CredentialReport, Login};
pub use digest::OutputDigest;
pub use drill::next::NextDrill;
pub use drill::report::{DrillPlan, DrillReport};
pub use following::{Following, Offer, SerialQuestion, ServedZones};
pub use gateway::shown::GatewaysShown;
pub use identity_report::{IdentityReport, StoreTrouble};
pub use ids::{EffectId, RequestId};
pub use input::{
    Action, ClientRequest, ConfigRequest, DataPlaneHint, DrillRequest, GatewayReport, Input,
    Receipt, ReceiptOutcome, ShiftRequest, SwitchKind, SwitchRequest,
};
pub use lease::contacts::HolderContacts;
pub use member::raising::OLDER_CLUSTER_ADVICE;
pub use member::sizes::Size;
pub use observer::machine::{Observer, ObserverBoot, ObserverInput, ObserverOutput};
pub use output::HookOrder;
pub use output::{
    ConfigPlan, Effect, EffectOrder, Event, FenceOrder, Level, Measure, Output, OutputKind, Plan,
    Refusal, RefusalKind, Response, Traffic,
};
pub use paths::finding::{ReadinessResult, ReadinessTopic};
pub use paths::readiness::{Readiness, ReadinessCheck, ReadinessSummary};
pub use paths::received::PathReports;
pub use paths::report::{
    AddressCheck, AddressChecked, CarrierChecks, CarrierKind, CarrierReport, ControllerReport,
    GroupUsers, HttpCheck, PathCheck, PathResult, PlaneChecked, Reaction, RequiredTarget,
    RoutePaths, SecondaryChecked, UserCounts, WayIn, WayInCheck, WayInState,
};
pub use paths::wiring::Wiring;
pub use peer::RelayedReportPart;
pub use shift::shown::{ShiftPlan, ShiftReport, SoFar};
pub(crate) use sink::Sink;
pub use upkeep_report::{BackupTrouble, UpkeepReport};
pub use users::records::UserRates;
pub use versions::{Raise, UpgradeShown};
pub use view::database::{DatabaseSummary, OrderSummary, ServerSummary, StoreSummary};
pub use view::dependencies::{
    CuttingAgent, Dependencies, Dependency, DependencyKind, SiteDrillPlan,
};
pub use view::distance::{RoundTrips, SiteRoundTrip};
pub use view::gauges::FurtherGroups;
pub use view::leases::{FenceStatus, FencingRecord, HolderStatus, LeaseStatus, UnreturnedStatus};
pub use view::members::{MemberChanges, ReplacementStatus};
pub use view::names::NameTable;
pub use view::overview::{
    Counts, GatewayRow, GoalsShown, GroupOrder, GroupPage, GroupRow, OpenAsk, Overview, PlaneHealth,
};
pub use view::published::{MemberHealth, ReadDetails, RouteTable, View};
pub use view::receivers::{ReceiverCheck, ReceiverStatus};
pub use view::states::{ControllerState, ObserverKind, OnLoss};
pub use view::status::{
    DecisionRecord, Explanation, GatewayStatus, GroupStatus, GuardStatus, HandoverRecord,
    HookRecord, ImpactRecord, LagStatus, MemberStatus, ObserverExplained, PlaneStatus,
    QuestionStatus, ServiceOnPlane, ServiceStatus, Status, StepRecord, SwitchoverRecord,
};
pub use view::upgrade::UpgradeStatus;
pub use view::waiting::{AlarmStatus, AskStatus, CertifiesStatus, ProposalStatus};

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use biplane_model::{MemberId, Moment, Timer, WallTime, packed};
use compare::part::Comparing;
use leader::Leader;
use member::agreement::Agreement;
use member::clock::Clocks;
use member::distances::Distances;
use member::participation::Participation;
use member::proposals::Committed;
use member::raising::{Raising, newest_ruleset};
use member::slowness::Speeds;
use observer::collect::Explaining;
use observer::remote::Briefs;
use publish_state::Publishing;
use request::clients::Requests;
use request::logins::Logins;
use request::reads::Reads;
use serde::{Deserialize, Serialize};
use soft_state::SoftState;

use crate::consensus::{Consensus, ConsensusError, ConsensusSettings, Membership, Recovered};
use crate::ledger::{Cluster, Ledger, SnapshotError};

/// The parameters with which a controller starts.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Boot {
    /// This controller's id.
    pub me: MemberId,
    /// The cluster file. The first leader logs it as configuration 1; after that, the logged
    /// configuration applies.
    pub cluster: Arc<Cluster>,
    /// The voters when the store was created, or an empty list if this controller joined a running
    /// cluster. `None` means the controllers in the cluster file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub founders: Option<Vec<MemberId>>,
    /// The text of the cluster file, or empty if there is none. The first leader logs it with the
    /// settings.
    pub text: Arc<str>,
    /// The expiry of this controller's certificate, if known.
    pub certificate_until: Option<WallTime>,
    /// The state recovered from the disk.
    #[serde(with = "packed")]
    pub recovered: Recovered,
    /// The seed for election timeouts and probe times. Equal seeds give equal runs.
    pub seed: u64,
    /// The number of entries above which the log is compacted: [`limits::LOG_ENTRIES`], or fewer in
    /// a simulation.
    pub log_entries: usize,
    /// The newest ruleset that this controller announces: [`crate::ledger::RULESET`], or a lower
    /// one to simulate an older version.
    #[serde(default = "newest_ruleset")]
    pub ruleset: u32,
    /// The policy for raising the ruleset when this controller leads.
    #[serde(default)]
    pub raise: Raise,
    /// The data that an earlier process learned from comparing the planes.
    #[serde(default)]
    pub learned: Arc<Learned>,
}

/// One controller of a cluster. It owns the parts, and passes each input to those that need it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Controller {
    cx: Context,
    out: Sink,
    consensus: Consensus,
    participation: Participation,
    soft: SoftState,
    leader: Leader,
    briefs: Briefs,
    explaining: Explaining,
    reads: Reads,
    requests: Requests,
    logins: Logins,
    publishing: Publishing,
    committed: Committed,
    tick_due: Moment,
    heartbeat_due: Moment,
    /// The commit index at process start. Entries up to it are replays, not new events.
    history: u64,
    log_entries: usize,
    /// Whether this turn writes a snapshot however short the log is. One follows each raise and
    /// precedes each clean stop, so that a later version has few entries to replay under old rules.
    #[serde(default)]
    snapshot_due: bool,
}

fn consensus_settings(id: MemberId, cluster: &Cluster, seed: u64) -> ConsensusSettings {
    let timing = &cluster.timing;
    let ticks = |span: Duration| {
        let ticks = span.as_micros() / timing.tick.as_micros().max(1);
        usize::try_from(ticks).unwrap_or(usize::MAX).max(1)
    };
    ConsensusSettings {
        id,
        voters: cluster.voters(),
        seed,
        heartbeat_ticks: ticks(timing.heartbeat),
        election_min_ticks: ticks(timing.election_min),
        election_max_ticks: ticks(timing.election_max),
    }
}

/// The reason why a controller cannot start from its recovered state.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    #[error(transparent)]
    Consensus(#[from] ConsensusError),
}

impl Controller {
    /// Starts from the recovered state. Fails if that state or the consensus settings are invalid.
    pub fn start(now: Moment, boot: Boot) -> Result<Self, StartError> {
        let Boot { me, cluster, text, certificate_until, recovered, seed, log_entries, .. } = boot;
        let mut settings = consensus_settings(me, &cluster, seed);
        if let Some(founders) = boot.founders {
            settings.voters = founders.into_iter().map(|id| id.0).collect();
        }
        let ledger = match &recovered.snapshot {
            Some(snapshot) => Ledger::from_bytes(&snapshot.data)?,
            None => Ledger::default(),
        };
        let consensus = Consensus::start(settings, &recovered)?;
        let incarnation = recovered.incarnation;
        let clocks = Clocks::default();
        let file = cluster;
        let distances = Distances::default();
        let mut controller = Self {
            cx: Context {
                me,
                incarnation,
                file,
                started: now,
                now,
                clocks,
                ledger,
                distances,
                speeds: Speeds::default(),
                renewals: crate::lease::RenewalTimes::default(),
                silences: crate::lease::Silences::default(),
            },
            out: Sink::default(),
            consensus,
            participation: Participation::default(),
            soft: SoftState::new(text, certificate_until, seed ^ me.0),
            leader: Leader::default(),
            briefs: Briefs::default(),
            explaining: Explaining::default(),
            reads: Reads::default(),
            requests: Requests::beginning(seed),
            logins: Logins::default(),
            publishing: Publishing::since(now),
            committed: Committed::default(),
            tick_due: now,
            heartbeat_due: now,
            history: recovered.hard_state.commit,
            log_entries,
            snapshot_due: false,
        };
        controller.soft.agreement = Agreement::knowing(boot.ruleset);
        controller.soft.raising = Raising::new(boot.raise);
        controller.soft.comparing = Comparing::new(boot.learned);
        controller.take_over_ledger();
        Ok(controller)
    }

    /// Handles one input, then runs one turn.
    pub fn handle(&mut self, now: Moment, input: Input) {
        assert!(now >= self.cx.now, "one process's clock never goes back");
        self.cx.now = now;
        self.soft.paths.cache_wiring(&self.cx.ledger);
        self.on_input(input);
        self.watch_disk();
        self.tick();
        self.run_consensus();
        self.observe();
        let (prober, paths) = (self.soft.local.prober(), self.soft.paths.reports());
        self.soft.comparing.turn(&self.cx, &mut self.out, prober, paths);
        self.soft.slow.share(&self.cx, &mut self.out, self.soft.comparing.learned());
        self.leader_turn();
        self.run_consensus();
        self.serve_reads();
        self.serve_explained();
        self.serve_requests();
        self.run_consensus();
        self.compact();
        // A controller that is out of consensus has a stale ledger, so it must not update
        // observers.
        if !self.participation.stands_apart() {
            self.briefs.send(&self.cx, &mut self.out, &self.soft.peers);
        }
        self.publish();
        // An outdated controller must not take this one for a leader or a voter, because its answers are ignored.
        for outdated in self.soft.peers.outdated() {
            self.out
                .outputs()
                .retain(|it| !matches!(it, Output::Send { to, .. } if *to == outdated));
        }
        let (moment, timer) = self.next_wake();
        self.out.push(Output::WaitUntil(moment, timer));
    }

    /// Returns the next output, or `None` after the `WaitUntil` that ends a turn.
    pub fn poll(&mut self) -> Option<Output> {
        self.out.outputs().pop_front()
    }

    /// Returns all outputs that [`Self::poll`] would return. `spare` must be empty; the next turn
    /// reuses its allocation.
    pub const fn take_outputs(&mut self, spare: VecDeque<Output>) -> VecDeque<Output> {
        std::mem::replace(self.out.outputs(), spare)
    }

    /// Returns the replicated state, as far as this node has applied it.
    pub const fn ledger(&self) -> &Ledger {
        &self.cx.ledger
    }

    /// Returns whether this controller is the Raft leader.
    pub fn is_leader(&self) -> bool {
        self.consensus.is_leader()
    }

    /// Returns Raft's current membership.
    pub fn membership(&self) -> Membership {
        self.consensus.membership()
    }

    /// Returns the current Raft term.
    pub fn term(&self) -> u64 {
        self.consensus.term()
    }

    /// Returns a copy of this controller, from which a replay can start. Returns `None` while
    /// consensus is busy or outputs are still to be polled; a copy is possible many times a second.
    pub fn copy(&self) -> Option<Self> {
        self.is_quiet().then(|| self.clone())
    }

    /// Returns whether this controller can be copied now.
    pub fn is_quiet(&self) -> bool {
        self.out.is_drained() && self.consensus.is_quiet()
    }

    /// Returns this node's current view of itself and the cluster.
    pub fn view(&self) -> View {
        self.make_view(None)
    }

    /// Returns the earliest due time, and the timer that causes it.
    fn next_wake(&self) -> (Moment, Timer) {
        let timers = [
            (self.tick_due, Timer::ConsensusTick),
            (self.heartbeat_due, Timer::Heartbeat),
            self.soft.local.next_wake(),
            self.leader.next_wake(&self.cx, &self.out),
            (self.reads.next_due(), Timer::Request),
            (self.requests.next_due(), Timer::Request),
            (self.logins.next_due(), Timer::Notify),
            (self.explaining.next_due(), Timer::Request),
        ];
        let first = timers.into_iter().min();
        first.expect("the list of timers is not empty")
    }
}
