//! The leader's components and the order in which they run. Their state may be lost at any time,
//! because everything essential is in the ledger.

mod bootstrap;
mod office;
mod on_applied;
mod pace;
mod rewind;

use std::sync::Arc;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{Collect as _, GroupName, MemberId, Moment, Reason, ServiceName, Timer};
use bootstrap::Bootstrap;
use office::Office;
use rewind::Rewinding;
use serde::{Deserialize, Serialize};

use super::alarm::raise::Alarming;
use super::alarm::send::Notifying;
use super::alarm::site::{Sites, clear_sites_last};
use super::alarm::watch::AlarmSources;
use super::drill::abort::DrillAborts;
use super::drill::journey::Journeys;
use super::drill::schedule::Schedules;
use super::drill::site::SiteWatch;
use super::drill::stay::Stays;
use super::gateway::newer::outrank_newer;
use super::lease::devices::Devices;
use super::lease::fence::{Fencing, HolderRelease};
use super::lease::lags::Lags;
use super::member::reach::Reach;
use super::member::replacing::{PeerStatus, ReplacementAction, Replacing};
use super::observer::liveness::Liveness;
use super::paths::alarms::PathAlarms;
use super::round::ask::Questions;
use super::round::standby::Standby;
use super::soft_state::SoftState;
use super::switchover::approvals::Approvals;
use super::switchover::decide::Decisions;
use super::switchover::dns_behind::DnsBehind;
use super::switchover::drive::Driver;
use super::switchover::hooks::{RunningHooks, last_hook};
use super::switchover::precheck::Prechecks;
use super::switchover::steps::Steps;
use super::switchover::verify::Verifying;
use super::switchover::wake::WakeHooks;
use super::switchover::witnesses::RouteEvidence;
use super::users::outages::UserOutages;
use super::users::way_in::{propose_ways_in, propose_withdrawals};
use super::{Context, Level, Receipt, Sink, limits};
use crate::consensus::Consensus;
use crate::ledger::{AlarmKind, Command, Ledger, MemberCommand, limits as ledger_limits};
use crate::switchover::{State, Switchover};

/// Dispatches time, receipts and applied entries to the components that only a leader runs.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Leader {
    office: Office,
    liveness: Liveness,
    bootstrap: Bootstrap,
    reach: Reach,
    replacing: Replacing,
    questions: Questions,
    standby: Standby,
    decisions: Decisions,
    approvals: Approvals,
    steps: Steps,
    prechecks: Prechecks,
    fencing: Fencing,
    seats: HolderRelease,
    hooks: RunningHooks,
    #[serde(default)]
    wake_hooks: WakeHooks,
    verifying: Verifying,
    dns_behind: DnsBehind,
    lags: Lags,
    devices: Devices,
    alarming: Alarming,
    #[serde(default)]
    sites: Sites,
    notifying: Notifying,
    #[serde(default)]
    rewinding: Rewinding,
    schedules: Schedules,
    watching: DrillAborts,
    #[serde(default)]
    stays: Stays,
    #[serde(default)]
    journeys: Journeys,
    #[serde(default)]
    path_alarms: PathAlarms,
    #[serde(default)]
    user_outages: UserOutages,
    #[serde(default)]
    site_watch: SiteWatch,
}

impl Leader {
    /// Returns whether this node is the leader and may propose, which requires that an entry of its
    /// own term has been applied.
    pub(crate) const fn leads(&self) -> bool {
        self.office.is_held()
    }

    pub(crate) fn is_stalled(&self, cx: &Context) -> bool {
        self.office.is_stalled(cx)
    }

    pub(crate) fn take_office(&mut self, cx: &Context, out: &mut Sink, term: u64) {
        self.office.enter(cx, term);
        out.event(Level::Info, "leader", None, format!("leads in term {term}"));
        self.liveness.restart(cx);
        self.resume(cx);
    }

    /// Resets all components when leadership ends. Only the starting point of ledger time, the
    /// observers' liveness and the timer for freeing the registrations of removed holders carry
    /// over.
    pub(crate) fn leave_office(&mut self, out: &mut Sink, soft: &mut SoftState) {
        let Self { office, liveness, seats, .. } = std::mem::take(self);
        (self.office, self.liveness, self.seats) = (office.vacated(), liveness, seats.vacated());
        out.clear_commands();
        soft.losses.forget_proposals();
        soft.shifting.forget_proposals();
    }

    /// Resumes every unfinished switchover, and schedules a confirmation round for every suspect
    /// group.
    fn resume(&mut self, cx: &Context) {
        self.devices.wake(cx);
        let forgets = mutants::active(Mutant::M83AfterForgotten);
        let owes = |s: &Switchover| last_hook(&cx.ledger, s).is_some() && !forgets;
        let goes_on = |s: &&Arc<Switchover>| {
            !s.state.ended() || s.stuck_in == Some(State::Activating) || owes(s)
        };
        let live = cx.ledger.switchovers().values().filter(goes_on).map(|s| s.id);
        live.for_each(|id| self.steps.wake(id));
        self.review_groups(cx);
    }

    /// Reviews all groups. A thaw or a new policy may allow a failover that was held, so the backoff
    /// of each group is shortened.
    fn review_groups(&mut self, cx: &Context) {
        for group in cx.ledger.groups().keys() {
            self.questions.on_new_evidence(cx, group);
            self.standby.review(&cx.ledger, group);
            self.wake_hooks.review(cx, group);
        }
    }

    /// Runs the leader's components for one turn.
    pub(crate) fn turn(&mut self, cx: &Context, out: &mut Sink, soft: &mut SoftState) {
        self.liveness.watch(cx, out);
        soft.users.propose(cx, out, &soft.served, &mut self.user_outages);
        soft.slow.propose(cx, out, soft.comparing.learned());
        self.questions.propose_due_rounds(cx, out);
        self.decisions.decide(cx, out, &mut self.steps);
        self.fencing.wake_due(cx, &mut self.steps);
        self.seats.release(cx, out, &soft.waits);
        self.hooks.wake_due(cx, &mut self.steps);
        self.wake_hooks.run_due(cx, out);
        self.journeys.run_due(cx, out);
        self.lags.ask(cx, out);
        self.dns_behind.ask(cx, out);
        self.drive_switchovers(cx, out, soft);
        self.devices.ask(cx, out, &soft.waits);
        self.verifying.verify(cx, out, &RouteEvidence::of(soft), &mut self.steps);
        if soft.awaited.is_due(cx) {
            let awaited = self.verifying.awaited(cx, &RouteEvidence::of(soft));
            soft.awaited.report_to_controllers(cx, out, awaited);
        }
        if soft.raising.is_due(cx, &soft.peers) {
            soft.agreement.raise_ruleset(cx, out, &soft.peers);
        }
        self.bootstrap.configure_first(cx, out);
        self.replacing.release(cx, out, &soft.peers);
        self.watch_conditions(cx, out, soft);
        self.notifying.send(cx, out);
        self.bootstrap.keep_first_text(cx, out, &soft.file);
        self.office.tick_ledger(cx, out, self.decisions.is_waiting());
        self.watching.watch(cx, out, &soft.losses, &soft.shifting);
        self.stays.watch(cx, out, &RouteEvidence::of(soft), self.office.ledger_now(cx));
    }

    fn drive_switchovers(&mut self, cx: &Context, out: &mut Sink, soft: &SoftState) {
        let Self { questions, steps, prechecks, fencing, hooks, verifying, .. } = self;
        let waits = &soft.waits;
        let witnesses = &RouteEvidence::of(soft);
        Driver {
            cx,
            out,
            waits,
            witnesses,
            questions,
            steps,
            prechecks,
            fencing,
            hooks,
            verifying,
        }
        .run();
        self.prechecks.ask(&cx.ledger, out, &mut self.questions);
    }

    /// Runs the leader's periodic checks when due: timers, schedules and alarms.
    fn watch_conditions(&mut self, cx: &Context, out: &mut Sink, soft: &mut SoftState) {
        if !self.alarming.begin_check(cx) {
            return;
        }
        if cx.ledger.config().is_none() {
            return;
        }
        self.office.tick_if_timer_due(cx, out);
        if cx.ledger.awaits_deadline() {
            self.office.tick_slowly(cx, out);
        }
        let overdue = cx.ledger.switchovers().values().filter(|it| it.is_overdue(cx.ledger.time()));
        overdue.for_each(|it| self.steps.wake(it.id));
        self.rewinding.watch(cx, out);
        self.schedules.watch(cx, out);
        self.site_watch.watch(cx, out, soft);
        soft.losses.propose(cx, out, &soft.gateways);
        self.user_outages.watch(cx, out, &soft.served, &soft.users);
        soft.shifting.watch(cx, out, &soft.served, self.office.ledger_now(cx));
        if self.questions.next_due() < Moment::NEVER
            && !mutants::active(Mutant::M144EndOfHoldMissed)
        {
            // The windows of the budget and the flap limit pass only in ledger time.
            self.office.tick_slowly(cx, out);
            self.questions.ask_if_hold_ended(cx);
        }
        self.approvals.watch(cx, out, &mut self.questions);
        self.reach.watch(cx, &soft.peers);
        if let Some(survey) = soft.survey(cx) {
            propose_ways_in(cx, out, &survey);
            propose_withdrawals(cx, out, &survey);
        }
        if let Some(inspector) = soft.inspector(cx) {
            self.path_alarms.inspect(&inspector);
        }
        let mut conditions = AlarmSources {
            cx,
            soft,
            questions: &self.questions,
            decisions: &self.decisions,
            standby: &self.standby,
            fencing: &self.fencing,
            hooks: &self.hooks,
            reach: &self.reach,
            alarming: &self.alarming,
            devices: &self.devices,
            lags: &self.lags,
            dns_behind: &self.dns_behind,
            notifying: &self.notifying,
            path_alarms: &self.path_alarms,
        }
        .conditions();
        self.sites.look(cx, soft, &mut conditions);
        if let Some(survey) = soft.survey(cx) {
            crate::controller::alarm::work::explain_by_work(cx, &survey, &mut conditions);
        }
        let (raised, left_out) = self.alarming.newly_raised(cx, &conditions);
        let raised = self.sites.arrange(&cx.ledger, &conditions, raised);
        let mut cleared = self.alarming.newly_cleared(cx, &conditions, &left_out);
        clear_sites_last(&cx.ledger, &conditions, &mut cleared);
        let ahead = raised.iter().filter(|condition| condition.kind == AlarmKind::Ahead);
        let ahead = ahead.map(|condition| condition.subject.clone()).collect_set();
        outrank_newer(&cx.ledger, out, &soft.gateways, &ahead);
        if !raised.is_empty() || !cleared.is_empty() {
            out.propose(Command::Alarms { raised, cleared });
        }
    }

    /// Proposes the queued commands to Raft, if this controller leads.
    pub(crate) fn flush(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        soft: &mut SoftState,
        consensus: &mut Consensus,
    ) {
        self.office.flush(cx, out, consensus, &mut soft.waits);
    }

    /// Takes the next step of a controller's replacement, if one is due.
    pub(crate) fn change_controllers(
        &mut self,
        cx: &Context,
        soft: &SoftState,
        consensus: &mut Consensus,
    ) {
        if cx.ledger.members().change.is_none() {
            self.replacing.rest();
            return;
        }
        let cards = soft.cards.shown(cx);
        let peer_status =
            PeerStatus::by(cx, &soft.peers, &cards).with_reports(soft.paths.reports());
        match self.replacing.due(cx, &peer_status) {
            Some(ReplacementAction::Step(plan, step, controllers)) => {
                let command = Command::Members(MemberCommand::Step { plan, step });
                self.office.propose_change(cx, consensus, command, &controllers);
            }
            Some(ReplacementAction::HandOver) => drop(consensus.transfer_leadership()),
            None => {}
        }
    }

    /// Passes a receipt to the component that requested its effect.
    pub(crate) fn on_receipt(&mut self, cx: &Context, out: &mut Sink, receipt: Receipt) {
        if !self.notifying.on_receipt(cx, out, &receipt)
            && !self.devices.on_receipt(cx, out, &receipt)
            && !self.hooks.on_receipt(cx, out, &receipt)
            && !self.wake_hooks.on_receipt(cx, out, &receipt)
            && !self.lags.on_receipt(&cx.ledger, out, &receipt)
            && !self.dns_behind.on_receipt(&cx.ledger, &receipt)
            && !self.journeys.on_receipt(cx, out, &receipt)
            && !self.watching.on_receipt(&receipt)
        {
            self.verifying.on_receipt(cx, receipt);
        }
    }

    pub(crate) fn suspect(
        &mut self,
        cx: &Context,
        service: &ServiceName,
        plane: usize,
        why: Reason,
    ) {
        if self.leads() {
            self.questions.suspect(cx, service, plane, why);
        }
    }

    pub(crate) fn on_observer_contact(&mut self, observer: MemberId, now: Moment) {
        self.liveness.record_contact(observer, now);
    }

    pub(crate) fn on_raft_answer(&mut self, controller: MemberId, now: Moment) {
        self.reach.answered(controller, now);
    }

    /// Handles a gateway's new epochs for these groups, which may complete their verification.
    pub(crate) fn on_gateway(&mut self, ledger: &Ledger, groups: &[GroupName]) {
        let last = groups.iter().filter_map(|group| ledger.groups().get(group)?.switchover);
        last.for_each(|id| self.verifying.touch(id));
    }

    /// Called when a gateway has finished the requests from before a hold.
    pub(crate) fn on_drained(&mut self, ledger: &Ledger) {
        ledger.holding_users().for_each(|(switchover, _)| self.steps.wake(switchover.id));
    }

    /// Returns the earliest timer of all components.
    pub(crate) fn next_wake(&self, cx: &Context, out: &Sink) -> (Moment, Timer) {
        let mut tick = if self.leads() {
            self.questions.next_due().min(self.alarming.next_due())
        } else {
            Moment::NEVER
        };
        // Commands that Raft did not accept are retried on its next tick and need no timer.
        if self.decisions.is_waiting() && out.commands().is_empty() {
            tick = tick.min(self.office.next_tick(cx));
        }
        if let Some(at) = self.office.paced_until(cx).filter(|_| !out.commands().is_empty()) {
            tick = tick.min(at);
        }
        let step =
            self.verifying.next_due().min(self.fencing.next_due()).min(self.hooks.next_due());
        let step = step.min(self.wake_hooks.next_due()).min(self.journeys.next_due());
        let poll =
            self.lags.next_due().min(self.dns_behind.next_due()).min(self.devices.next_due());
        (tick, Timer::LedgerTick)
            .min((step.min(poll), Timer::SwitchoverStep))
            .min((self.notifying.next_due(), Timer::Notify))
    }

    /// Calls `tell` with the name, size and limit of each table. `seats` is the number of
    /// registered holders across all leases.
    pub(crate) fn sizes(
        &self,
        cx: &Context,
        holders: usize,
        mut report: impl FnMut(&'static str, usize, usize),
    ) {
        let groups = cx.ledger.groups().len();
        let controllers = cx.participant_count();
        let switchovers = 2 * ledger_limits::SWITCHOVERS_KEPT + groups;
        report("times of proposals", self.office.proposals_under_way(), limits::PROPOSED);
        for (of, is) in self.questions.sizes().into_iter().chain(self.decisions.sizes()) {
            report(of, is, groups);
        }
        report("groups with a schedule", self.schedules.size(), cx.ledger.calendars());
        let not_safe = self.decisions.held().len() + self.standby.missing().len();
        report("groups held or without standby", not_safe, 2 * groups);
        report("switchovers with a proposed step", self.steps.size(), switchovers);
        report("prechecks", self.prechecks.size(), switchovers);
        report("verifications", self.verifying.size(), switchovers);
        report("programs of switchovers", self.hooks.size(), switchovers);
        report("groups whose standby is being woken", self.wake_hooks.size(), groups);
        report("groups asked for their lag", self.lags.size(), groups);
        report("groups asked at once for their lag", self.lags.under_way(), limits::LAGS_AT_ONCE);
        report("DNS servers that have not followed", self.dns_behind.size(), controllers);
        report("effects under way", self.verifying.effects(), limits::EFFECTS);
        report("hosts to be cut off", self.devices.size(), holders + limits::DEVICES_AT_ONCE);
        report("devices that are asked", self.devices.under_way(), limits::DEVICES_AT_ONCE);
        report("journeys", self.journeys.size(), ledger_limits::DRILLS_AT_ONCE);
        report("drills that are watched", self.watching.size(), ledger_limits::DRILLS_AT_ONCE);
    }
}
