//! The agent's work for a group with a database: it reads the server's state, keeps the standby
//! following, and keeps the primary within its guarantee (see `lease::database`).

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use biplane_model::{
    DatabaseRole, DatabaseState, Duty, EngineKind, Epoch, GroupName, LocalFacts, Moment,
};
use serde::{Deserialize, Serialize};

use super::exchange::{AgentOutput, HookKind};
use super::first_bound::FirstBound;
use super::held::AgentGroup;
use super::reports::Reporter;
use super::writes::Writes;
use crate::lease::database::{CommitMode, DatabaseEntry, Guarantor, StoreReports};
use crate::lease::held_lease::Phase;

/// Time between two readings of the server's state, and between two requests to the other agent.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Time between two readings while a switchover waits for positions.
const POLL_INTERVAL_FENCED: Duration = Duration::from_millis(100);
/// Time after which a reading in progress shows that the server may hang. Engines say so only after seconds.
const READING_OVERDUE: Duration = Duration::from_millis(500);
/// Time for which a reply of the other agent counts as its present state.
const PEER_FRESH: Duration = Duration::from_millis(1_500);
/// Delay before `follow`, `synchronous` or `asynchronous` runs again.
const STEP_RETRY: Duration = Duration::from_secs(1);
/// Number of times that `follow` is repeated sooner while a new primary's commits wait for it. The first attempts
/// come before that promotion has ended.
const QUICK_FOLLOWS: u8 = 5;
/// Delay before `follow` runs again on a server that waits for permission to discard a fork.
const FORK_RETRY: Duration = Duration::from_secs(10);
/// Timeout for turning synchronous commits on or off.
const SYNCHRONOUS_TIMEOUT: Duration = Duration::from_secs(10);
/// Time that the controllers get to fail over from a crashed primary before each attempt to restart
/// it. An attempt suspends the guarantee.
pub(super) const RESTART_DELAY: Duration = Duration::from_secs(10);
/// Time for which a server on the standby plane may be stopped before its agent reports it as
/// unhealthy. A switchover stops the old primary, which is no failure.
const STOPPED_STANDBY_GRACE: Duration = Duration::from_secs(30);

/// A fence that the agent has obeyed.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Quiet {
    /// The log index of the group's current fence.
    fence: u64,
    /// The time since which this agent has known of it, and run nothing.
    pub(super) since: Moment,
}

/// An agent's knowledge of one database server.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Server {
    /// The time at which this process started.
    pub(super) started: Moment,
    pub(super) state: DatabaseState,
    #[serde(default)]
    pub(super) local: LocalFacts,
    #[serde(default)]
    pub(super) stores: StoreReports,
    /// The last epoch in which a site with several servers had a primary.
    pub(super) primary_in: Option<Epoch>,
    /// The epoch in which this agent has begun to withdraw the guarantee of its site's last leader.
    pub(super) claimed_in: Option<Epoch>,
    /// The time at which the reading of `state` began.
    pub(super) read_at: Option<Moment>,
    /// The time at which the reading in progress began.
    reading: Option<Moment>,
    /// The end of the last hook that may have changed the server's role.
    role_changed_at: Moment,
    /// The end of the last hook that turned synchronous commits on or off.
    commits_changed_at: Moment,
    /// Whether the primary may be waiting for the standby at each commit. It is remembered, so that
    /// the wait can be ended while the state cannot be read.
    commits: CommitMode,
    /// Whether `asynchronous` runs. It does so beside the other hooks, because an application's start or stop may
    /// itself wait for a commit.
    #[serde(default)]
    pub(super) is_releasing: bool,
    pub(super) quiet: Option<Quiet>,
    pub(super) guarantor: Option<Guarantor>,
    /// The guarantee of a server that has yet to become the primary.
    #[serde(default)]
    pub(super) first_bound: Option<FirstBound>,
    /// The last epoch in which this process has begun to start the server.
    #[serde(default)]
    pub(super) started_in: Option<Epoch>,
    #[serde(default)]
    pub(super) writes: Writes,
    /// The time of the other agent's last reply, or at which this one last had no reason to ask.
    #[serde(default)]
    pub(super) peer_heard_at: Moment,
    /// Whether the controllers have disowned this process, and granted it nothing since.
    #[serde(default)]
    pub(super) is_removed: bool,
    /// Whether the other agent has ever asked or answered this process.
    #[serde(default)]
    pub(super) has_met_peer: bool,
    /// The last time at which the other agent's server could have been promoted.
    #[serde(default)]
    pub(super) successor_seen_at: Option<Moment>,
    /// The time at which the controllers last granted a renewal.
    pub(super) granted_at: Option<Moment>,
    pub(super) ask_at: Moment,
    /// Whether `follow` has succeeded since the lease table last changed.
    followed: bool,
    /// The number of `QUICK_FOLLOWS` that are left.
    #[serde(default)]
    quick_follows: u8,
    /// The earliest time for the next `follow`, `synchronous` or `asynchronous`.
    step_at: Moment,
    /// If the primary has ended by itself, the earliest time to start it again.
    pub(super) restart_at: Option<Moment>,
    /// The last time at which the server had no reason to be a standby, or was one.
    in_order_at: Moment,
    pub(super) marks: BTreeSet<Epoch>,
    pub(super) reporter: Reporter,
}

impl Server {
    pub(super) fn new(key: String, now: Moment) -> Self {
        Self {
            started: now,
            in_order_at: now,
            peer_heard_at: now,
            reporter: Reporter::new(key),
            writes: Writes::Bounded,
            ..Self::default()
        }
    }

    /// Called when the group's entry in the lease table has changed.
    pub(super) fn on_new_entry(&mut self, database: &DatabaseEntry) {
        let is_awaited = database.has_first_bound && database.has_synchronous_store();
        self.quick_follows = if is_awaited { QUICK_FOLLOWS } else { 0 };
        self.followed = false;
        self.step_at = Moment::ZERO;
    }

    pub(super) fn on_hook_end(&mut self, hook: HookKind, succeeded: bool, now: Moment) {
        match hook {
            HookKind::Synchronous | HookKind::Asynchronous => {
                self.is_releasing &= hook != HookKind::Asynchronous;
                self.commits_changed_at = now;
                let may_wait = hook == HookKind::Synchronous || !succeeded;
                self.commits = if may_wait { CommitMode::Waiting } else { CommitMode::Alone };
                self.step_at = if succeeded { now } else { now + STEP_RETRY };
            }
            HookKind::Follow => {
                self.role_changed_at = now;
                self.followed = succeeded;
                let forked = self.state.role == DatabaseRole::Forked;
                self.step_at = now + if forked { FORK_RETRY } else { STEP_RETRY };
                if !succeeded && !forked && self.quick_follows > 0 {
                    self.quick_follows -= 1;
                    self.step_at = now + POLL_INTERVAL_FENCED;
                }
            }
            HookKind::Activate | HookKind::Deactivate | HookKind::Fence => {
                if hook == HookKind::Activate && self.begins_synchronous() {
                    self.commits = CommitMode::Waiting;
                }
                self.role_changed_at = now;
                self.step_at = now;
            }
            HookKind::Check
            | HookKind::State
            | HookKind::Mark
            | HookKind::Start
            | HookKind::Stop => {}
        }
    }

    pub(super) const fn has_been_read(&self) -> bool {
        self.read_at.is_some()
    }

    /// Returns the log index of the current fence, if `state` was read after all writes had stopped
    /// for it.
    pub(super) fn fence_of_state(&self) -> Option<u64> {
        self.quiet.filter(|quiet| self.read_at >= Some(quiet.since)).map(|quiet| quiet.fence)
    }

    /// Returns whether `state` was read after the last change of the commit mode.
    fn knows_commit_mode(&self, running: Option<HookKind>) -> bool {
        running != Some(HookKind::Synchronous)
            && !self.is_releasing
            && self.read_at >= Some(self.commits_changed_at)
    }

    /// Returns the server's role, unless a hook may have changed it since it was read.
    fn role(&self, running: Option<HookKind>) -> Option<DatabaseRole> {
        use HookKind::{Activate, Deactivate, Fence, Follow};
        let changing = matches!(running, Some(Activate | Deactivate | Fence | Follow));
        (!changing && self.read_at >= Some(self.role_changed_at)).then_some(self.state.role)
    }

    /// Returns whether the server does not answer, or is late with its answer.
    pub(super) fn is_silent(&self, now: Moment) -> bool {
        self.state.role == DatabaseRole::Unresponsive
            || self.reading.is_some_and(|began| now.since(began) >= READING_OVERDUE)
    }

    /// Returns whether the other plane could take over. Otherwise nobody gains if a silent primary is stopped.
    pub(super) fn has_successor(&self, now: Moment) -> bool {
        self.successor_seen_at.is_some_and(|at| now.since(at) < PEER_FRESH)
    }

    /// Returns whether any store was read as a primary. The joint role is that of the one that is least ready.
    pub(super) fn has_primary(&self) -> bool {
        self.state.role == DatabaseRole::Primary
            || self.stores.values().any(|it| it.state.role == DatabaseRole::Primary)
    }

    fn read_due(&self) -> Moment {
        let Some(last) = self.read_at else { return Moment::ZERO };
        let quiet_since = self.quiet.map_or(Moment::ZERO, |quiet| quiet.since);
        if last < self.role_changed_at.max(self.commits_changed_at).max(quiet_since) {
            return Moment::ZERO;
        }
        last + if self.quiet.is_some() { POLL_INTERVAL_FENCED } else { POLL_INTERVAL }
    }
}

impl AgentGroup {
    fn running_hook(&self) -> Option<HookKind> {
        self.hook.map(|(hook, _)| hook)
    }

    pub(super) fn is_left_alone(&self) -> bool {
        let database = self.entry.as_ref().and_then(|entry| entry.database.as_ref());
        database.is_some_and(|it| it.leaves_alone(self.hold.plane()))
    }

    /// Records the result of `AgentOutput::ReadState`.
    pub(super) fn on_state(
        &mut self,
        state: DatabaseState,
        local: LocalFacts,
        stores: StoreReports,
        now: Moment,
    ) {
        let running = self.running_hook();
        let Some(server) = &mut self.server else { return };
        let Some(began) = server.reading.take() else { return };
        server.read_at = Some(began);
        (server.state, server.local, server.stores) = (state.bounded(), local, stores);
        if server.state.role == DatabaseRole::Primary && server.writes.lacks_position() {
            server.writes = Writes::Unbounded;
        }
        server.note_unwritten(began);
        let acts = matches!(self.hold.phase(), Phase::Acting { .. });
        if acts && server.role(running) == Some(DatabaseRole::Primary) {
            let database = self.entry.as_ref().and_then(|entry| entry.database.as_ref());
            let mode = database
                .filter(|_| server.knows_commit_mode(running))
                .map(|it| CommitMode::of(it, &server.state, &server.stores));
            server.commits = mode.unwrap_or(server.commits);
            let Some(guarantor) = &mut server.guarantor else { return };
            guarantor.sample(
                began,
                &server.state,
                &server.stores,
                mode == Some(CommitMode::Waiting),
            );
            // A copy of the standby may stream under its name, so the other agent's word comes first. And agents that
            // have never met would hide a closed port.
            let is_needed =
                server.has_met_peer && now.since(server.peer_heard_at) > POLL_INTERVAL * 2;
            let confirmed = local.confirmed.filter(|_| is_needed);
            confirmed.into_iter().for_each(|it| guarantor.confirm(it, now));
        }
    }

    /// Draws the conclusions from the server's state. It must precede `act`, which then starts or
    /// stops the service.
    pub(super) fn review_database(&mut self, now: Moment) {
        let (running, is_left_alone) = (self.running_hook(), self.is_left_alone());
        self.review_first_bound(now);
        let vouching = self.vouching();
        // A guarantee binds the primary to its lease again.
        let may_offer = !self.hold.is_alone() || self.has_fresh_lease(now);
        let Some(server) = &mut self.server else { return };
        let (role, is_silent, has_primary) =
            (server.role(running), server.is_silent(now), server.has_primary());
        let (seq, has_successor) = (server.reporter.seq(), server.has_successor(now));
        let database = self.entry.as_ref().and_then(|entry| entry.database.as_deref());
        match self.hold.phase() {
            Phase::Acting { epoch } => {
                server.restart_at = None;
                let guarantor = server.guarantor.get_or_insert_with(|| Guarantor::new(epoch));
                server.writes = guarantor.binding().map_or(Writes::Unbounded, |_| Writes::Bounded);
                let stops = guarantor.deadline() != Moment::NEVER;
                // A Patroni site is also silent while it elects another primary.
                let goes_on = !has_successor
                    || guarantor.sees_writes(now)
                    || database.is_some_and(|it| it.engine == EngineKind::Patroni);
                let hangs =
                    (is_silent && !(stops && goes_on)) || (stops && server.local.is_disk_stuck);
                match (role, self.entry.as_ref().zip(database)) {
                    // The lease goes on, so that the administrator can stop and start the server.
                    _ if is_left_alone && role != Some(DatabaseRole::Primary) => {
                        guarantor.withdraw(seq)
                    }
                    // A withdrawal would keep a primary running that cannot write, and prevent its failover. So it
                    // stops in time, and then counts as crashed. A synchronous one acknowledges nothing alone.
                    (Some(DatabaseRole::Primary | DatabaseRole::Unresponsive), _)
                        if hangs && !is_left_alone =>
                    {
                        server.restart_at = stops.then(|| now + RESTART_DELAY);
                    }
                    (
                        None
                        | Some(
                            DatabaseRole::Primary
                            | DatabaseRole::Unresponsive
                            | DatabaseRole::Unknown,
                        ),
                        settings,
                    ) => match settings {
                        Some((entry, database)) => {
                            guarantor.review(database, entry.length, seq, may_offer, now)
                        }
                        None => guarantor.withdraw(seq),
                    },
                    (Some(_), _) => {
                        let waits = guarantor.binding().is_some();
                        server.restart_at = Some(if waits { now + RESTART_DELAY } else { now });
                        self.stop_at_once(now);
                    }
                }
            }
            Phase::Stopped {} => {
                let active = self.entry.as_ref().and_then(|entry| entry.plane.as_ref());
                let takes_writes = role.is_some() && has_primary;
                if takes_writes || is_left_alone {
                    server.writes = Writes::Unbounded;
                } else if role.is_some() && server.writes.is_unchanged(&server.state) {
                    server.writes = Writes::Bounded;
                    if vouching.is_some() && active == Some(self.hold.plane()) {
                        (server.guarantor, server.restart_at) =
                            (vouching, Some(now + RESTART_DELAY));
                    }
                }
                if active != Some(self.hold.plane()) {
                    server.restart_at = None;
                }
                server
                    .guarantor
                    .take_if(|it| it.binding().is_none() || self.hold.is_fenced(it.epoch()));
                // A restarted primary writes past the time that the guarantee allows.
                let has_lease = self.hold.granted_until().is_some_and(|ends| ends > now);
                if has_lease && server.restart_at.is_none_or(|at| at <= now) {
                    server.guarantor.iter_mut().for_each(|it| it.withdraw(seq));
                }
                let adopted = database.is_some_and(|database| database.adopted);
                let is_own_primary = takes_writes && server.local.duty != Duty::Spare;
                if adopted && self.cleared && is_own_primary {
                    self.cleared = false;
                    self.unleased = true;
                }
            }
            Phase::Starting { .. } | Phase::Stopping { .. } => {}
        }
        self.set_deadline();
        self.hold.set_alone(self.may_run_alone());
    }

    /// Returns whether the lease is being renewed, and lasts beyond the next renewal.
    fn has_fresh_lease(&self, now: Moment) -> bool {
        let (Some(server), Some(entry)) = (&self.server, &self.entry) else { return false };
        server.granted_at.is_some_and(|at| now.since(at) < entry.renew * 2)
            && self.hold.granted_until().is_some_and(|it| now + entry.stop + entry.renew < it)
    }

    /// Returns whether the primary needs no lease: without a guarantee, nothing takes over unasked.
    fn may_run_alone(&self) -> bool {
        let (Some(server), Some(entry)) = (&self.server, &self.entry) else { return false };
        // Only a watchdog's own renewals keep it from resetting the host.
        entry.database.as_ref().is_some_and(|it| it.may_run_alone)
            && server.guarantor.as_ref().is_some_and(Guarantor::has_ended)
            && server.local.duty == Duty::Sole
            && !server.is_removed
            && !self.watched
    }

    /// Makes the lease end when the guarantee requires it.
    pub(super) fn set_deadline(&mut self) {
        let Some(server) = &self.server else { return };
        let guarantors =
            server.guarantor.iter().chain(server.first_bound.iter().map(|it| &it.guarantor));
        self.hold.set_deadline(guarantors.map(Guarantor::deadline).min().unwrap_or(Moment::NEVER));
    }

    /// Fences what is left of a server that is no longer the primary.
    pub(super) fn stop_at_once(&mut self, now: Moment) {
        self.hold.failed();
        self.stop_by = self.hold.ends().unwrap_or(now);
        self.in_good_order = false;
        self.acts = None;
    }

    /// Returns the guarantee with which this agent would vouch for the bound that the log keeps.
    pub(super) fn vouching(&self) -> Option<Guarantor> {
        // Another server of the site may have written.
        let entry = self.entry.as_ref().filter(|_| self.duty() == Duty::Sole)?;
        let kept = entry.database.as_ref()?.kept.as_ref()?;
        (kept.plane == *self.hold.plane()).then(|| Guarantor::vouching(entry.epoch, kept.bound))
    }

    /// Handles a failed start of a server without a position. It may be running all the same, so it is
    /// read once more before it is stopped. A start that was killed leaves no time for that.
    pub(super) fn on_failed_start(&mut self, now: Moment) {
        let Some(server) = self.server.as_mut().filter(|it| it.writes.lacks_position()) else {
            return;
        };
        let read_by = now + POLL_INTERVAL;
        if matches!(self.hold.phase(), Phase::Starting { .. }) && read_by < self.hold.due() {
            self.not_before = read_by;
        } else {
            server.writes = Writes::Unbounded;
        }
    }

    /// Returns whether a database's server may be started or promoted, given a lease.
    pub(super) fn database_may_start(&self) -> bool {
        let Some(server) = &self.server else { return true };
        // Once the older epochs are on disk, not even the agent's next process renews them for the
        // other plane.
        self.kept >= self.hold.fenced()
            && server.guarantor.is_none()
            && !server.is_releasing
            && matches!(server.local.duty, Duty::Sole | Duty::Leader)
    }

    /// Reads the server's state, and runs the hooks that only a database has.
    pub(super) fn tend_database(
        &mut self,
        group: &GroupName,
        now: Moment,
        out: &mut VecDeque<AgentOutput>,
    ) {
        let idle = self.cleared && self.hold.phase() == (Phase::Stopped {});
        let fence = self.entry.as_ref().and_then(|entry| entry.fence.as_ref());
        let fence = fence.filter(|_| idle).map(|fence| fence.index);
        let stands_by = idle && self.stands_by() && !self.is_left_alone();
        let database = self.entry.as_ref().and_then(|entry| entry.database.as_ref());
        let lacks_primary = database.is_some_and(|it| it.kept.is_some() || it.has_first_bound);
        let Some(server) = &mut self.server else { return };
        if server.quiet.map(|quiet| quiet.fence) != fence {
            server.quiet = fence.map(|fence| Quiet { fence, since: now });
        }
        let replicates =
            matches!(server.state.role, DatabaseRole::Standby | DatabaseRole::Rejoining);
        if replicates || !stands_by || lacks_primary {
            server.in_order_at = now;
        }
        if server.reading.is_none() && server.read_due() <= now {
            server.reading = Some(now);
            out.push_back(AgentOutput::ReadState { group: group.clone() });
        }
        let step_due = server.step_at <= now && !server.is_releasing;
        match self.running_hook() {
            Some(HookKind::Follow) if !stands_by => self.kill_hook(group, out),
            None if step_due && stands_by && self.may_follow(now) && self.must_follow() => {
                let epoch = self.entry.as_ref().map(|entry| entry.epoch);
                self.run(group, (HookKind::Follow, epoch), "it stands by", Moment::NEVER, out);
            }
            None if step_due && self.must_open() => {
                let epoch = self.entry.as_ref().map(|entry| entry.epoch);
                self.run(
                    group,
                    (HookKind::Activate, epoch),
                    "its administrator has restarted it",
                    Moment::NEVER,
                    out,
                );
            }
            None | Some(HookKind::Start | HookKind::Stop | HookKind::Check) if step_due => {
                self.change_commit_mode(group, now, out);
            }
            Some(_) | None => {}
        }
    }

    /// Returns whether a primary in maintenance waits for its agent, without a guarantee that its writes could break.
    fn must_open(&self) -> bool {
        let waits = |server: &Server| {
            server.local.awaits_opening
                && server.role(None) == Some(DatabaseRole::Stopped)
                && server.guarantor.as_ref().is_none_or(|it| it.binding().is_none())
        };
        self.is_left_alone()
            && matches!(self.hold.phase(), Phase::Acting { .. })
            && self.server.as_ref().is_some_and(waits)
    }

    /// Returns whether the other plane has the lease of an adopted database, or had it last.
    fn stands_by(&self) -> bool {
        let Some(entry) = &self.entry else { return false };
        let last = entry.plane.as_ref().or_else(|| entry.fence.as_ref().map(|it| &it.plane));
        entry.database.as_ref().is_some_and(|database| database.adopted)
            && last.is_some_and(|plane| plane != self.hold.plane())
            && !self.hold.is_leaving()
    }

    fn must_follow(&self) -> bool {
        let (Some(server), Some(entry)) = (&self.server, &self.entry) else { return false };
        // An order that came while `follow` was running has not been carried out.
        let order = entry.database.as_ref().and_then(|it| it.order.as_ref());
        let has_order = order.is_some_and(|it| {
            it.is_for(self.hold.plane()) && server.state.obeyed != Some(it.index)
        });
        match server.role(None) {
            None => false,
            Some(DatabaseRole::Stopped) => true,
            // During a switchover there is no primary to follow.
            Some(_) if entry.fence.is_some() => false,
            Some(DatabaseRole::Standby) => !server.followed || !server.state.streaming || has_order,
            Some(_) => true,
        }
    }

    fn change_commit_mode(
        &mut self,
        group: &GroupName,
        now: Moment,
        out: &mut VecDeque<AgentOutput>,
    ) {
        let Phase::Acting { epoch } = self.hold.phase() else { return };
        let (Some(server), Some(entry)) = (&mut self.server, &self.entry) else { return };
        let Some(role) = server.role(None).filter(|_| server.knows_commit_mode(None)) else {
            return;
        };
        let (Some(guarantor), Some(database)) = (&mut server.guarantor, &entry.database) else {
            return;
        };
        let waits = server.commits != CommitMode::Alone;
        let wanted = guarantor.wants_synchronous(database, entry.length, server.commits, now);
        let (epoch, by) = (Some(epoch), now + SYNCHRONOUS_TIMEOUT);
        if waits && !wanted {
            guarantor.commits_may_not_wait();
            server.is_releasing = true;
            let (hook, reason) = (HookKind::Asynchronous, "no failover relies on the standby");
            let group = group.clone();
            out.push_back(AgentOutput::Run { group, hook, epoch, reason, by, commits_wait: false });
        } else if wanted && !waits && role == DatabaseRole::Primary && self.hook.is_none() {
            guarantor.commits_may_not_wait();
            self.run(group, (HookKind::Synchronous, epoch), "the standby has caught up", by, out);
        }
    }

    /// Returns why the database makes this plane unhealthy, if it does.
    pub(super) fn database_problem(&self, now: Moment) -> Option<&'static str> {
        let server = self.server.as_ref().filter(|_| !self.is_left_alone())?;
        match (self.hold.phase(), server.state.role) {
            (Phase::Acting { .. }, DatabaseRole::Unresponsive) => {
                Some("the database does not answer")
            }
            (Phase::Stopped {} | Phase::Starting { .. }, _) if server.restart_at.is_some() => {
                Some("the database has stopped by itself")
            }
            (Phase::Stopped {}, DatabaseRole::Forked) => {
                Some("the database has transactions that the primary lacks")
            }
            (Phase::Stopped {}, _) if now.since(server.in_order_at) > STOPPED_STANDBY_GRACE => {
                Some("the database does not run as a standby")
            }
            _ => None,
        }
    }

    /// Returns the time of the next reading. All other work for the database is checked as often.
    pub(super) fn database_due(&self, now: Moment) -> Moment {
        let Some(server) = &self.server else { return Moment::NEVER };
        let read = if server.reading.is_some() { now + POLL_INTERVAL } else { server.read_due() };
        if server.ask_at > now { read.min(server.ask_at) } else { read }
    }
}
