//! The agent's state machine, which holds the leases of exclusive groups for one host and starts
//! and stops their services with hooks. Like the controller, it does no I/O: the caller passes in
//! the time and the inputs, and performs the actions that it returns. The simulator therefore runs
//! the same logic as the real process.
//!
//! The agent runs the `fence` hook, which force-stops the service, before it registers, in case an
//! earlier process left the service running without a lease that it can take over. When the controllers revoke (fence) its lease, it
//! writes the revoked epoch to disk before it confirms that the service has stopped.

mod database;
mod duty;
mod exchange;
mod failed_fence;
mod first_bound;
mod held;
mod peer;
mod processes;
mod ready;
mod reports;
mod spared;
mod succession;
mod watch;
mod writes;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{Collect as _, DatabaseState, Epoch, GroupName, Moment, PlaneName};
use exchange::RETRY_INTERVAL;
use held::AgentGroup;
use serde::{Deserialize, Serialize};
use watch::WatchdogState;

use super::held_lease::{Phase, RunPermit};
use super::limits::MARKS;
use super::renewal::{Holder, Refusal, RenewalReply, Unwell};

pub use exchange::{AgentInput, AgentOutput, CheckRule, HookKind};
pub use processes::ProcessLimits;
pub use succession::{DatabaseSetup, LeaseRecord};

/// Time for which an exiting agent tries to tell the controllers that it has stopped. Controllers
/// that it cannot reach wait for its lease to expire.
const RESIGN_TIMEOUT: Duration = Duration::from_secs(2);

/// A request to the controllers that is resent until they respond.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct RetriedRequest {
    what: BTreeSet<GroupName>,
    again: Option<Moment>,
}

/// The kind of report that the agent sent about its service.
#[derive(Clone, Copy, Debug)]
enum ServiceReportKind {
    Started,
    Unwell,
}

/// The agent of one host.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Agent {
    holder: Holder,
    plane: PlaneName,
    /// Timeout for the initial `fence` hook, which runs before the lease terms are known.
    patience: Duration,
    now: Moment,
    groups: BTreeMap<GroupName, AgentGroup>,
    registering: RetriedRequest,
    starting: RetriedRequest,
    ailing: RetriedRequest,
    returning: RetriedRequest,
    resigning: RetriedRequest,
    watch: Option<WatchdogState>,
    leaves: bool,
    /// Whether it leaves every running service to its next process, and not only the databases.
    #[serde(default)]
    restarts: bool,
    /// During shutdown, the time at which the last service stopped. `RESIGN_TIMEOUT` counts from
    /// this time.
    still: Option<Moment>,
    #[serde(skip)]
    outputs: VecDeque<AgentOutput>,
}

impl Agent {
    /// Creates the agent for a new process. `fenced` lists its groups, each with the fenced epoch
    /// that is stored on disk.
    pub fn new(
        holder: &Holder,
        plane: &PlaneName,
        fenced: BTreeMap<GroupName, Option<Epoch>>,
        time_limit: Duration,
        now: Moment,
    ) -> Self {
        Self::with_databases(holder, plane, fenced, BTreeMap::new(), time_limit, now)
    }

    /// Like [`Self::new`], for an agent on which some of the groups have a database.
    pub fn with_databases(
        holder: &Holder,
        plane: &PlaneName,
        fenced: BTreeMap<GroupName, Option<Epoch>>,
        mut databases: BTreeMap<GroupName, DatabaseSetup>,
        patience: Duration,
        now: Moment,
    ) -> Self {
        let mut agent = Self {
            holder: holder.clone(),
            plane: plane.clone(),
            patience,
            now,
            groups: BTreeMap::new(),
            registering: RetriedRequest::default(),
            starting: RetriedRequest::default(),
            ailing: RetriedRequest::default(),
            returning: RetriedRequest::default(),
            resigning: RetriedRequest::default(),
            watch: None,
            leaves: false,
            restarts: false,
            still: None,
            outputs: VecDeque::new(),
        };
        for (group, fenced) in fenced {
            agent.add_group(&group, fenced, databases.remove(&group));
        }
        agent.turn();
        agent
    }

    /// Adds `group` with no fenced epoch. The agent begins to manage it at the next call of
    /// `handle`. Does nothing if the agent already has the group.
    pub fn take_up(&mut self, group: &GroupName) {
        let own = (self.holder.clone(), group.clone(), self.plane.clone());
        let time_limit = self.patience;
        self.groups.entry(group.clone()).or_insert_with(|| AgentGroup::new(own, time_limit, None));
    }

    /// Like [`Self::take_up`], for a group that an earlier process may have had.
    pub fn add_group(
        &mut self,
        group: &GroupName,
        fenced: Option<Epoch>,
        database: Option<DatabaseSetup>,
    ) {
        let own = (self.holder.clone(), group.clone(), self.plane.clone());
        let fenced = fenced.filter(|_| !mutants::active(Mutant::M25FencesForgotten));
        let mut held = AgentGroup::new(own, self.patience, fenced);
        if let Some(setup) = database {
            held.set_up_database(setup, self.now);
        }
        self.groups.entry(group.clone()).or_insert(held);
    }

    /// Enables the `check` hook for the group's running service.
    pub fn add_check(&mut self, group: &GroupName, rule: CheckRule) {
        if let Some(held) = self.groups.get_mut(group) {
            held.check = Some(rule);
        }
    }

    /// Enables the `check` hook for the running services of these groups.
    #[must_use]
    pub fn with_checks(mut self, rules: BTreeMap<GroupName, CheckRule>) -> Self {
        for (group, rule) in rules {
            self.add_check(&group, rule);
        }
        self
    }

    /// Enables a watchdog that resets the host `timeout` after the agent last petted it.
    #[must_use]
    pub const fn with_watchdog(mut self, timeout: Duration) -> Self {
        self.watch = Some(WatchdogState::new(timeout));
        self
    }

    /// Returns whether the group's running service passed its last `check` hook, or `None` before
    /// the first one.
    pub fn is_well(&self, group: &GroupName) -> Option<bool> {
        self.groups.get(group).and_then(|held| held.is_well)
    }

    /// Returns the last state of the group's database server.
    pub fn database_state(&self, group: &GroupName) -> Option<&DatabaseState> {
        Some(&self.groups.get(group)?.server.as_ref()?.state)
    }

    /// Returns whether the watchdog covers the group while its service runs. For that, its timeout
    /// must lie between the lease length minus the stop time, and the lease length. Returns `None`
    /// without a watchdog, or while the terms are unknown.
    pub fn is_watched(&self, group: &GroupName) -> Option<bool> {
        let entry = self.groups.get(group)?.entry.as_ref()?;
        self.watch.as_ref().map(|watch| watch.fits(entry))
    }

    /// Detects that the controllers have activated this plane at an epoch that this agent has
    /// already seen fenced, for example because they were restored from a backup. Returns the
    /// fenced epoch on disk and the controllers' epoch. The agent never starts the service at such
    /// an epoch.
    pub fn barred(&self, group: &GroupName) -> Option<(Epoch, Epoch)> {
        self.groups.get(group).and_then(|held| held.barred(&self.plane))
    }

    /// Returns the agent's current permission to run the group's service. Call it at the point of
    /// use, with a fresh clock reading.
    pub fn right(&self, group: &GroupName, now: Moment) -> Option<RunPermit> {
        self.groups.get(group).and_then(|held| held.hold.right(now))
    }

    /// Returns the plane of the agent's host.
    pub const fn plane(&self) -> &PlaneName {
        &self.plane
    }

    /// Returns the phase of each group.
    pub fn phases(&self) -> impl Iterator<Item = (&GroupName, Phase)> {
        self.groups.iter().map(|(group, held)| (group, held.hold.phase()))
    }

    /// Returns whether the process may exit: shutdown was requested, all services have stopped, and
    /// the controllers have acknowledged that or `RESIGN_TIMEOUT` has passed.
    pub fn is_over(&self) -> bool {
        let silent = self.still.is_some_and(|still| self.now >= still + RESIGN_TIMEOUT);
        self.leaves && self.is_all_stopped() && (silent || self.to_resign().is_empty())
    }

    /// Returns whether no hook is running, and every service is stopped or will be handed over.
    fn is_all_stopped(&self) -> bool {
        self.groups.values().all(|held| {
            let stopped = held.hold.phase() == (Phase::Stopped {});
            let is_releasing = held.server.as_ref().is_some_and(|it| it.is_releasing);
            held.hook.is_none() && !is_releasing && (stopped || !held.hold.is_leaving())
        })
    }

    /// Returns the agent's groups, whether or not it holds their leases.
    pub fn groups(&self) -> impl Iterator<Item = &GroupName> {
        self.groups.keys()
    }

    /// Handles one input, and queues the resulting outputs for `poll`.
    ///
    /// # Panics
    /// If `now` is earlier than in the previous call.
    pub fn handle(&mut self, now: Moment, input: AgentInput) {
        assert!(now >= self.now, "one process's clock never goes back");
        self.now = now;
        let granted = matches!(&input, AgentInput::Renewed(answers)
            if answers.iter().any(|answer| matches!(answer, RenewalReply::Granted(_))));
        let granted = granted || matches!(&input, AgentInput::PeerReplied(reply) if reply.promised);
        self.on_input(input);
        if let Some(watch) = &mut self.watch {
            watch.granted |= granted;
        }
        self.turn();
    }

    /// Returns the next queued output, if any. The last output for each input is `WaitUntil`.
    pub fn poll(&mut self) -> Option<AgentOutput> {
        self.outputs.pop_front()
    }

    fn on_input(&mut self, input: AgentInput) {
        match input {
            AgentInput::TimePassed => {}
            AgentInput::Followed(mut table) => {
                for (group, held) in &mut self.groups {
                    held.follow(table.remove(group), &self.plane, self.now);
                }
            }
            AgentInput::Registered { asked, refused } => {
                // Refused groups stay pending, so they are retried after a delay instead of
                // immediately.
                for group in asked.difference(&refused) {
                    if let Some(held) = self.groups.get_mut(group) {
                        held.on_registered();
                    }
                    self.registering.answered(group);
                }
            }
            AgentInput::Renewed(answers) => {
                for answer in answers {
                    self.on_answer(&answer);
                }
            }
            AgentInput::StartedTold { told: reported, unseated } => {
                for (group, epoch) in reported {
                    let held = self.on_report_reply(
                        &group,
                        unseated.contains(&group),
                        ServiceReportKind::Started,
                    );
                    if let Some(held) = held {
                        held.acts = held.acts.filter(|acts| *acts > epoch);
                    }
                }
            }
            AgentInput::UnwellTold { told: reported, unseated } => {
                for (group, sent) in reported {
                    let held = self.on_report_reply(
                        &group,
                        unseated.contains(&group),
                        ServiceReportKind::Unwell,
                    );
                    if let Some(held) = held {
                        held.unwell = held.unwell.take().filter(|unwell| *unwell != sent);
                    }
                }
            }
            AgentInput::ProcessesTold(reported) => {
                for (group, seq) in reported {
                    self.groups
                        .get_mut(&group)
                        .into_iter()
                        .for_each(|it| it.on_process_report_accepted(seq));
                }
            }
            AgentInput::Returned(fences) => {
                for (group, fence) in fences {
                    if let Some(held) = self.groups.get_mut(&group) {
                        held.hold.told(fence);
                        held.returned = held.returned.max(fence);
                        (held.seated, held.known) = (false, false);
                    }
                    self.returning.answered(&group);
                }
            }
            AgentInput::HookEnded { group, hook, well } => {
                let now = self.now;
                if let Some(held) = self.groups.get_mut(&group) {
                    held.hook_ended(hook, well, now);
                }
            }
            AgentInput::Resigned(groups) => {
                for group in groups {
                    if let Some(held) = self.groups.get_mut(&group) {
                        (held.seated, held.known) = (false, false);
                    }
                    self.resigning.answered(&group);
                }
            }
            AgentInput::Leave => {
                self.leaves = true;
                self.groups.values_mut().for_each(|held| held.hold.leave());
            }
            AgentInput::HandOver => self.leaves = true,
            AgentInput::Restart => (self.leaves, self.restarts) = (true, true),
            AgentInput::ServerRead { group, state, local, stores } => {
                if let Some(held) = self.groups.get_mut(&group) {
                    held.on_state(*state, local, stores, self.now);
                }
            }
            AgentInput::Reported { group, report } => {
                if let Some(held) = self.groups.get_mut(&group) {
                    held.on_report_accepted(&report);
                }
            }
            AgentInput::PeerReplied(reply) => {
                let held = self.groups.get_mut(&reply.request.group);
                if let Some(held) = held.filter(|_| reply.request.holder == self.holder) {
                    held.on_peer_reply(&reply, self.now);
                }
            }
            AgentInput::Marked { group, marks } => {
                if let Some(server) = self.groups.get_mut(&group).and_then(|it| it.server.as_mut())
                {
                    server.marks = marks.into_iter().take(MARKS).collect_set();
                }
            }
            AgentInput::Kept { group, epoch } => {
                if let Some(held) = self.groups.get_mut(&group) {
                    held.kept = held.kept.max(Some(epoch));
                }
            }
        }
    }

    /// Handles the reply to a report about `group`, and returns the group's state if the report was
    /// accepted. If the agent turns out to be unregistered (`unseated`), it resends the report
    /// after it has registered again.
    fn on_report_reply(
        &mut self,
        group: &GroupName,
        unseated: bool,
        what: ServiceReportKind,
    ) -> Option<&mut AgentGroup> {
        match what {
            ServiceReportKind::Started => self.starting.answered(group),
            ServiceReportKind::Unwell => self.ailing.answered(group),
        }
        let held = self.groups.get_mut(group)?;
        held.seated &= !unseated;
        (!unseated).then_some(held)
    }

    fn on_answer(&mut self, answer: &RenewalReply) {
        let (RenewalReply::Granted(renewal) | RenewalReply::Refused(renewal, _)) = answer;
        let Some(held) = self.groups.get_mut(&renewal.group) else { return };
        let active = held.entry.as_ref().and_then(|entry| entry.plane.as_ref());
        let stands_by = active != Some(&self.plane);
        if stands_by || matches!(answer, RenewalReply::Granted(_)) {
            held.answered_at = self.now;
        }
        match answer {
            RenewalReply::Granted(echo) => {
                held.hold.granted(echo, self.now);
                held.server.iter_mut().for_each(|server| {
                    (server.granted_at, server.is_removed) = (Some(self.now), false)
                });
            }
            RenewalReply::Refused(_, Refusal::NotRegistered {}) => {
                held.seated = false;
                held.server.iter_mut().for_each(|server| server.is_removed = true);
            }
            // Do not wait for the fence to appear in the lease table, which may come from a
            // controller that lags.
            RenewalReply::Refused(_, Refusal::Fenced { fence, epoch }) => {
                held.hold.fence(*epoch, *fence);
            }
            // The other refusals need no action here. The next lease table shows their cause, with
            // the details that the agent needs.
            RenewalReply::Refused(..) => {}
        }
    }

    fn turn(&mut self) {
        let now = self.now;
        let mut renewals = Vec::new();
        for (group, held) in &mut self.groups {
            let hands_over = (held.server.is_some() || self.restarts)
                && matches!(held.hold.phase(), Phase::Acting { .. });
            if self.leaves && !hands_over {
                held.hold.leave();
            }
            held.watch_deadline(group, now, &mut self.outputs);
            held.review_spared(now);
            held.review_duty(now);
            held.review_database(now);
            held.act(group, now, (self.patience, self.watch.as_ref()), &mut self.outputs);
            held.tend_database(group, now, &mut self.outputs);
            held.tend_processes(group, now, &mut self.outputs);
            if let Some(request) = held.peer_request(&self.holder, now) {
                self.outputs.push_back(AgentOutput::AskPeer(Box::new(request)));
            }
            if let Some((report, stores)) = held.database_report(now) {
                self.outputs.push_back(AgentOutput::Report {
                    group: group.clone(),
                    report: Box::new(report),
                    stores,
                });
            }
            if let Some(renewal) = held.renewal(&self.plane, now) {
                renewals.push(renewal);
            }
        }
        if let Some(watch) = &mut self.watch {
            let watched = self.groups.values().filter(|held| held.watched).map(|held| &held.hold);
            watch.turn(watched, now, &mut self.outputs);
        }
        if !renewals.is_empty() {
            self.outputs.push_back(AgentOutput::Renew(renewals));
        }
        self.register();
        self.send_started();
        self.send_process_reports();
        self.send_unhealthy();
        self.send_returns();
        self.resign();
        let due = self.due();
        self.outputs.push_back(AgentOutput::WaitUntil(due));
    }

    fn register(&mut self) {
        let plane = &self.plane;
        let wants = |held: &AgentGroup| {
            let fenced = held.entry.as_ref().and_then(|entry| entry.fence.as_ref());
            !self.leaves
                && held.cleared
                && !held.seated
                && held.entry.is_some()
                && fenced.is_none_or(|fence| fence.plane != *plane)
        };
        let wanted = self.groups.iter().filter(|(_, held)| wants(held));
        let wanted: BTreeSet<GroupName> = wanted.map(|(group, _)| group.clone()).collect();
        if self.registering.is_due(&wanted, self.now) {
            for group in &wanted {
                // The registration may take effect even if its reply is lost.
                self.groups.entry(group.clone()).and_modify(|held| held.known = true);
            }
            self.outputs.push_back(AgentOutput::Register(wanted));
        }
    }

    fn send_started(&mut self) {
        let plane = &self.plane;
        let acts = self
            .groups
            .iter()
            .filter(|(_, held)| held.seated)
            .filter_map(|(group, held)| Some((group.clone(), (plane.clone(), held.acts?))));
        let acts: BTreeMap<GroupName, (PlaneName, Epoch)> = acts.collect_map();
        if self.starting.is_due(&acts.keys().cloned().collect(), self.now) {
            self.outputs.push_back(AgentOutput::Started(acts));
        }
    }

    fn send_unhealthy(&mut self) {
        let seated = self.groups.iter().filter(|(_, held)| held.seated);
        let reports =
            seated.filter_map(|(group, held)| Some((group.clone(), held.unwell.clone()?)));
        let reports: BTreeMap<GroupName, Unwell> = reports.collect_map();
        if self.ailing.is_due(&reports.keys().cloned().collect(), self.now) {
            self.outputs.push_back(AgentOutput::Unwell(reports));
        }
    }

    fn send_returns(&mut self) {
        let fences = self.groups.iter_mut().filter_map(|(group, held)| {
            // Confirm the stop only once the fenced epoch is on disk. Otherwise a restarted agent
            // could run the service at that epoch again.
            let kept = held.kept >= held.hold.fenced();
            let free = kept && held.cleared && held.hook.is_none() && !held.sees_other_primary();
            if !free || held.hold.phase() != (Phase::Stopped {}) {
                return None;
            }
            Some((group.clone(), held.hold.owed()?))
        });
        let fences: BTreeMap<GroupName, u64> = fences.collect_map();
        if self.returning.is_due(&fences.keys().cloned().collect(), self.now) {
            self.outputs.push_back(AgentOutput::Return(fences));
        }
    }

    /// Returns the groups in which the exiting agent can unregister (resign): it may be registered
    /// there, its initial `fence` hook has succeeded, and any fenced epoch is on disk.
    fn to_resign(&self) -> BTreeSet<GroupName> {
        let free = |held: &AgentGroup| {
            held.known && held.cleared && held.hold.is_leaving() && held.kept >= held.hold.fenced()
        };
        self.groups.iter().filter(|(_, held)| free(held)).map(|(group, _)| group.clone()).collect()
    }

    fn resign(&mut self) {
        if !self.leaves || !self.is_all_stopped() {
            return;
        }
        self.still.get_or_insert(self.now);
        let wanted = self.to_resign();
        if self.resigning.is_due(&wanted, self.now) {
            self.outputs.push_back(AgentOutput::Resign(wanted));
        }
    }

    fn due(&self) -> Moment {
        let saying = [&self.registering, &self.starting, &self.ailing];
        let asked = [&self.returning, &self.resigning].into_iter().chain(saying);
        let asked = asked.filter_map(|asked| asked.again);
        let groups = self.groups.values().map(|held| held.due(&self.plane, self.now));
        groups.chain(asked).min().unwrap_or(Moment::NEVER)
    }
}

impl RetriedRequest {
    /// Returns whether the request must be sent now, and if so records it as sent. It is due if
    /// `wanted` has a group that is not yet awaiting a reply, or if the retry interval has passed.
    fn is_due(&mut self, wanted: &BTreeSet<GroupName>, now: Moment) -> bool {
        if wanted.is_empty() {
            *self = Self::default();
            return false;
        }
        let new = !wanted.is_subset(&self.what);
        if !new && self.again.is_some_and(|again| now < again) {
            return false;
        }
        self.what.clone_from(wanted);
        self.again = Some(now + RETRY_INTERVAL);
        true
    }

    fn answered(&mut self, group: &GroupName) {
        self.what.remove(group);
        if self.what.is_empty() {
            self.again = None;
        }
    }
}

#[cfg(test)]
mod tests;
