//! Drives switchovers from step to step. Every step is a command. A lost proposal is repeated, and
//! the ledger refuses duplicates.

use std::sync::Arc;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{Field, Moment, QuestionId, Reason, reasons};

use super::hooks::{CatchUp, RunningHooks, owes_undo};
use super::precheck::{Precheck, Prechecks};
use super::steps::Steps;
use super::verify::Verifying;
use super::witnesses::RouteEvidence;
use crate::controller::lease::fence::Fencing;
use crate::controller::lease::waits::LeaseWaits;
use crate::controller::round::ask::Questions;
use crate::controller::round::standby::is_up_by_reports;
use crate::controller::view::agent_problems::missing_standby_agent;
use crate::controller::{Context, Sink, limits};
use crate::health::Verdict;
use crate::lease::limits::MOVE_PREPARED_WITHIN;
use crate::lease::{FailedFence, Proof};
use crate::ledger::{Evidence, FenceProof};
use crate::policy::Hold;
use crate::switchover::{Event, Hook, Kind, State, Switchover};

/// The health votes' verdict on the target of a switchover that is fencing.
enum TargetHealth {
    /// The target is up according to this confirmation round. `None` for a forced switchover, which
    /// needs none.
    Up(Option<QuestionId>),
    /// Votes are still expected.
    Waiting,
    /// The target is not up, for this reason.
    NotUp(Reason),
}

/// Chooses the next step of each queued switchover. For one turn, it borrows the components that a
/// step can wait for.
pub(crate) struct Driver<'a> {
    pub(crate) cx: &'a Context,
    pub(crate) out: &'a mut Sink,
    pub(crate) waits: &'a LeaseWaits,
    pub(crate) witnesses: &'a RouteEvidence<'a>,
    pub(crate) questions: &'a Questions,
    pub(crate) steps: &'a mut Steps,
    pub(crate) prechecks: &'a mut Prechecks,
    pub(crate) fencing: &'a mut Fencing,
    pub(crate) hooks: &'a mut RunningHooks,
    pub(crate) verifying: &'a mut Verifying,
}

impl Driver<'_> {
    pub(crate) fn run(&mut self) {
        for id in self.steps.take_due() {
            if let Some(switchover) = self.cx.ledger.switchovers().get(&id) {
                self.drive_one(switchover);
            }
        }
    }

    fn drive_one(&mut self, switchover: &Arc<Switchover>) {
        let id = switchover.id;
        let ledger = &self.cx.ledger;
        if switchover.is_overdue(ledger.time())
            && switchover.state.next(Event::Abandon).is_ok()
            && ledger.against_leaving(switchover).contains(&Hold::Overdue)
        {
            return self.steps.advance(self.out, id, Event::Abandon, reasons::hold_overdue());
        }
        match switchover.state {
            State::Planned => self.steps.advance(self.out, id, Event::Precheck, Reason::default()),
            State::Prechecking => self.drive_precheck(switchover),
            State::Routing => self.steps.advance(self.out, id, Event::Verify, Reason::default()),
            State::Verifying => self.verifying.begin(self.cx, self.witnesses, switchover),
            State::Fencing => self.drive_fencing(switchover),
            State::Activating => self.drive_activating(switchover),
            State::Undoing => {
                let note = reasons::routed_back(&switchover.outcome, &switchover.from);
                if self.cx.ledger.tenure(&switchover.group).is_some() {
                    self.drive_way_back(switchover, note);
                } else {
                    self.steps.advance(self.out, id, Event::UndoRouted, note);
                }
            }
            State::Preparing => self.drive_preparing(switchover),
            State::Done | State::Undone | State::Overtaken => {
                self.hooks.run_last(self.cx, self.out, switchover)
            }
            State::Paused if mutants::active(Mutant::M75PausedGoesOn) => {
                self.steps.advance(self.out, id, Event::Resume, Reason::default());
            }
            State::Stuck if self.cx.ledger.is_starting_late(&switchover.group) => {
                let _ = self.route_if_started(switchover) || self.return_if_due(switchover);
            }
            State::Paused | State::Stuck => {}
        }
    }

    fn drive_precheck(&mut self, switchover: &Switchover) {
        let id = switchover.id;
        let exclusive = self.cx.ledger.tenure(&switchover.group).is_some();
        let event = match exclusive {
            _ if !self.cx.ledger.prepared(switchover) => Event::Prepare,
            true => Event::Fence,
            false => Event::Route,
        };
        let Switchover { group, to, handover, .. } = switchover;
        if self.waits_for_standby(switchover)
            || (event == Event::Fence && self.waits_for_silent_source(switchover))
        {
            return;
        }
        if let Some(why) = self.cx.ledger.against_fence(group, to, handover.accepted_loss) {
            let why = reasons::hold_target_lacks_data(&why);
            return self.steps.advance(self.out, id, Event::Abandon, why);
        }
        let unable = self.cx.ledger.against_takeover(group, to).filter(|_| switchover.graceful());
        if let Some(why) = unable.or_else(|| self.cx.ledger.against_archive(switchover)) {
            return self.steps.advance(self.out, id, Event::Abandon, why);
        }
        let holds = self.cx.ledger.against_leaving(switchover);
        if !holds.is_empty() {
            let why = reasons::precheck_condition_changed(&reasons::several(&holds));
            return self.steps.advance(self.out, id, Event::Abandon, why);
        }
        if switchover.kind == Kind::Forced {
            return self.steps.advance(self.out, id, event, Reason::default());
        }
        if switchover.kind == Kind::Planned && self.cx.ledger.is_waking(group, to) {
            // The ledger abandons the switchover if the waking fails.
            return;
        }
        if let Some(why) =
            self.unreachable_target(switchover).or_else(|| self.target_without_agent(switchover))
        {
            if self.prechecks.gives_up_on_paths(self.cx, id) {
                return self.steps.advance(self.out, id, Event::Abandon, why);
            }
            return self.fencing.wait_until(id, self.cx.now + limits::VERIFY_PAUSE);
        }
        match self.prechecks.judge(&self.cx.ledger, self.questions, switchover) {
            Precheck::Passed(_) if event == Event::Fence && self.waits_for_users(switchover) => {}
            Precheck::Passed(round) => {
                self.steps.advance_with(self.out, id, event, Some(round), None, Reason::default());
            }
            Precheck::Waiting => {}
            Precheck::Failed(why) => self.steps.advance(self.out, id, Event::Abandon, why),
        }
    }

    /// Gives the standby of a planned move `within` to catch up while writes go on, and then abandons the move.
    /// Returns whether the precheck must not go on.
    fn waits_for_standby(&mut self, switchover: &Switchover) -> bool {
        let (ledger, Switchover { id, group, to, .. }) = (&self.cx.ledger, switchover);
        let Some(((settings, _), store)) =
            ledger.database(group).zip(ledger.store_to_catch_up(switchover))
        else {
            self.prechecks.standby_is_close(*id);
            return false;
        };
        // The primary's agent measures only when it has prepared the move.
        let within = settings.all_within().max(MOVE_PREPARED_WITHIN + limits::FINAL_POSITION_WAIT);
        if self.prechecks.standby_is_behind(self.cx, *id) < within + self.cx.speeds.allowance() {
            self.fencing.wait_until(*id, self.cx.now + limits::VERIFY_PAUSE);
        } else {
            let why = reasons::database_not_caught_up(store, to, &within);
            self.steps.advance(self.out, *id, Event::Abandon, why);
        }
        true
    }

    /// Returns why users could not reach the target of a planned switchover or a drill's. A
    /// failover never waits for this.
    fn unreachable_target(&self, switchover: &Switchover) -> Option<Reason> {
        let survey = switchover.graceful().then(|| self.witnesses.survey(self.cx))??;
        survey.unreachable(&switchover.group, &switchover.to)
    }

    /// Returns why nothing would start the service after a planned switchover has stopped it. An
    /// operator may switch to a plane that has no agent yet, and start one then.
    fn target_without_agent(&self, switchover: &Switchover) -> Option<Reason> {
        let (ledger, Switchover { group, to, .. }) = (&self.cx.ledger, switchover);
        let lease = ledger.tenure(group).filter(|_| switchover.graceful())?;
        let is_unattended = switchover.is_failback() || ledger.is_for_drill(switchover);
        let missing = missing_standby_agent(lease, group, to).filter(|_| is_unattended);
        missing
            .or_else(|| self.witnesses.holders.listener(self.cx).silent_standby(ledger, group, to))
    }

    /// Runs the `before` hook. After it succeeds the prechecks are repeated, because it may have
    /// taken long.
    fn drive_preparing(&mut self, switchover: &Arc<Switchover>) {
        let id = switchover.id;
        match switchover.handover.hooks.get(&Hook::Before) {
            Some(note) if note.passed => {
                self.steps.advance(self.out, id, Event::Precheck, Reason::default());
            }
            Some(note) => {
                let note = reasons::before_hook_failed(&note.text);
                self.steps.advance(self.out, id, Event::Abandon, note);
            }
            // The `undo` of an earlier move would take back what this `before` begins.
            None if owes_undo(&self.cx.ledger, &switchover.group) => {
                self.fencing.wait_until(id, self.cx.now + limits::HOOK_PAUSE)
            }
            None => self.hooks.run(self.cx, self.out, switchover, Hook::Before, None),
        }
    }

    /// Drives the fencing state, in which no plane may run the group. Waits for the source's
    /// holders to stop, while confirmation rounds keep checking that the target is up.
    fn drive_fencing(&mut self, switchover: &Arc<Switchover>) {
        let id = switchover.id;
        let group = &switchover.group;
        let proof = self.waits.fence_proof(self.cx, group);
        if let Err(due) = proof {
            self.wait_for_holders(switchover, due);
        }
        if let Some(hold) = self.cx.ledger.against_opening(switchover).filter(|_| proof.is_ok()) {
            return self.go_back_or_wait(switchover, reasons::precheck_condition_changed(&hold));
        }
        match (self.confirm_target(switchover, proof.is_ok()), proof) {
            (TargetHealth::Up(round), Ok(proof)) => {
                let database = self.cx.ledger.database(group).is_some();
                match self.catch_up(switchover, proof) {
                    CatchUp::Near => {
                        self.steps.advance_with(
                            self.out,
                            id,
                            Event::Activate,
                            round,
                            Some(proof),
                            Reason::default(),
                        );
                    }
                    CatchUp::Waiting(_) if self.awaits_last_copy(switchover) => {}
                    CatchUp::Waiting(why) => self.fencing.note_no_active_plane(self.cx, id, why),
                    CatchUp::Late(why) if switchover.graceful() || database => {
                        self.go_back_or_wait(switchover, why);
                    }
                    CatchUp::Late(why) => self.fencing.note_no_active_plane(self.cx, id, why),
                }
            }
            (TargetHealth::Up(_) | TargetHealth::Waiting, _) => {}
            (TargetHealth::NotUp(why), _) => self.go_back_or_wait(switchover, why),
        }
    }

    /// Returns whether the last copy of the files is on its way, or in a planned move, within its usual time. That is no
    /// reason for an alarm.
    fn awaits_last_copy(&mut self, switchover: &Switchover) -> bool {
        if self.cx.ledger.last_copy_is_coming(&switchover.group, &switchover.to) {
            self.fencing.note_progress(switchover.id);
            return true;
        }
        let copy = self.cx.ledger.copy_time(&switchover.group).filter(|_| switchover.graceful());
        let Some(copy) = copy else { return false };
        let quiet = (copy * 2).min(crate::ledger::limits::USERS_HELD_FOR_RESTART);
        let due = self.fencing.stopped_at(self.cx, switchover.id) + quiet;
        if self.cx.now < due {
            self.fencing.wait_until(switchover.id, due.min(self.cx.now + limits::RESEND));
        }
        self.cx.now < due
    }

    /// Returns whether the target has enough of the data of the source, which has stopped.
    fn catch_up(&mut self, switchover: &Arc<Switchover>, proof: FenceProof) -> CatchUp {
        let Switchover { id, group, to, .. } = &**switchover;
        let ledger = &self.cx.ledger;
        let Some((settings, _)) = ledger.database(group) else {
            return self.hooks.catch_up(self.cx, self.out, switchover, proof.fence);
        };
        let since = self.fencing.stopped_at(self.cx, *id);
        let Some(why) = ledger.against_promotion(switchover) else {
            // An agent that has confirmed its stop soon reports the final position, and the standby
            // may reach it. A short wait then loses nothing.
            let lossless = ledger.data_loss(group, to).is_some_and(|it| it.is_nothing());
            let is_coming = ledger.last_copy_is_coming(group, to);
            let due =
                since + if is_coming { settings.all_within() } else { limits::FINAL_POSITION_WAIT };
            if lossless || proof.proof != Proof::Accounted || self.cx.now >= due {
                return CatchUp::Near;
            }
            self.fencing.wait_until(*id, due);
            return CatchUp::Waiting(reasons::database_loss_unknown(&to));
        };
        let due = since + settings.all_within() + self.cx.speeds.allowance();
        if self.cx.now < due {
            self.fencing.wait_until(*id, due);
            return CatchUp::Waiting(why);
        }
        CatchUp::Late(reasons::database_catch_up_timed_out(&settings.all_within(), &why))
    }

    /// Returns the votes' verdict on the target, and requests a new round if none is open. Votes on
    /// the source are irrelevant, since it is fenced. Rounds repeat indefinitely until the source
    /// is proven stopped (`sure`); only then can the result be `NotUp`.
    fn confirm_target(&mut self, switchover: &Switchover, sure: bool) -> TargetHealth {
        let Switchover { id, group, kind, to, .. } = switchover;
        if *kind == Kind::Forced {
            return TargetHealth::Up(None);
        }
        let Some(round) = self.cx.ledger.groups().get(group).and_then(|state| state.question)
        else {
            if self.questions.is_asking(group) {
                return TargetHealth::Waiting;
            }
            let again = sure && !self.fencing.asked_of_target(*id);
            self.prechecks.want(group);
            let late = reasons::target_unconfirmed();
            return if again { TargetHealth::NotUp(late) } else { TargetHealth::Waiting };
        };
        let Some(facts) = self.cx.ledger.facts(group, Evidence::Ballots(round)) else {
            return TargetHealth::Waiting;
        };
        if facts.target.good() {
            // The switchover may still wait for something else, so allow further rounds for as long
            // as that takes.
            self.fencing.target_is_up(*id);
            return TargetHealth::Up(Some(round));
        }
        match &facts.target.first_not_up {
            Some((service, verdict @ (Verdict::Down | Verdict::Degraded))) if sure => {
                TargetHealth::NotUp(reasons::target_service_unhealthy(&service, &verdict, &to))
            }
            _ => TargetHealth::Waiting,
        }
    }

    /// Undoes the switchover if the source is healthy, which is safe because the target never ran
    /// the group. Otherwise keeps waiting.
    fn go_back_or_wait(&mut self, switchover: &Switchover, why: Reason) {
        let Switchover { id, group, from, .. } = switchover;
        let fenced = self.cx.ledger.tenure(group).and_then(|lease| lease.fence_standing());
        let source = fenced.is_some_and(|fence| fence.plane == *from);
        let users = self.cx.ledger.routes().get(group).is_some_and(|route| route.plane == *from);
        if source && users && is_up_by_reports(&self.cx.ledger, group, from) {
            return self.steps.advance(self.out, *id, Event::Undo, why);
        }
        self.fencing.wait_until(*id, self.cx.now + limits::ASK_BACKOFF_MIN);
        self.fencing.note_no_active_plane(self.cx, *id, why);
    }

    /// Changes the route if a holder on the target runs the service. Returns whether one does.
    fn route_if_started(&mut self, switchover: &Switchover) -> bool {
        let Switchover { id, group, to, epoch, .. } = switchover;
        let lease = self.cx.ledger.tenure(group).zip(*epoch);
        let runs = lease.is_some_and(|(group_lease, epoch)| group_lease.acting(to, epoch).1 > 0);
        if runs {
            self.steps.advance(self.out, *id, Event::Route, Reason::default());
        }
        runs
    }

    /// Returns the time from which a move stops waiting for its target: at once if the application's start has failed, and
    /// in a planned move of a database, also if the target fails or the promotion is late.
    fn return_time(&mut self, switchover: &Switchover) -> Option<Moment> {
        if !switchover.may_be_undone() {
            return None;
        }
        if self.cx.ledger.has_failed_start(switchover) {
            return Some(self.cx.now);
        }
        let (settings, _) =
            self.cx.ledger.database(&switchover.group).filter(|_| switchover.graceful())?;
        Some(match switchover.state {
            State::Stuck => self.cx.now,
            _ if self.target_fails(switchover) => self.cx.now,
            // Its stores have taken over, and its agent reports when the start has had its time.
            _ if self.cx.ledger.starting_processes(switchover).is_some() => Moment::NEVER,
            _ => {
                self.fencing.opened_at(self.cx, switchover.id)
                    + settings.within
                    + self.cx.speeds.allowance()
            }
        })
    }

    /// Returns whether the target's database has failed while the source could take it back. Other services may fail
    /// merely because no primary runs.
    fn target_fails(&self, switchover: &Switchover) -> bool {
        let (ledger, Switchover { group, from, to, .. }) = (&self.cx.ledger, switchover);
        ledger.has_lease_without_users(group)
            && ledger.is_database_down(group, to)
            && ledger.reported(group, from).good()
    }

    /// Takes the lease back from a target that has not started in time, if it does.
    fn return_if_due(&mut self, switchover: &Switchover) -> bool {
        let (ledger, Switchover { id, group, to, .. }) = (&self.cx.ledger, switchover);
        let is_due = self.return_time(switchover).is_some_and(|at| at <= self.cx.now);
        if !is_due || !ledger.may_return(switchover) {
            return false;
        }
        let why = match (ledger.starting_processes(switchover), ledger.database(group)) {
            (Some(report), _)
                if ledger.has_failed_start(switchover) || !self.target_fails(switchover) =>
            {
                reasons::application_not_started(group, to, &report.error)
            }
            (None, Some((_, status)))
                if self.target_fails(switchover)
                    && status.server(to).is_none_or(|it| it.note.is_none()) =>
            {
                reasons::return_target_down(to, &ledger.reported(group, to).reason())
            }
            (Some(_), _) => reasons::return_target_down(to, &ledger.reported(group, to).reason()),
            (None, Some((settings, status))) => {
                let note = status.server(to).and_then(|server| server.note.as_ref());
                reasons::database_not_promoted(&settings.name, to, &settings.within, &note)
            }
            (None, None) => return false,
        };
        self.steps.advance(self.out, *id, Event::Undo, why);
        true
    }

    /// Waits for a holder on the target to start the service, then changes the route. If none
    /// starts in time, the switchover is stuck.
    fn drive_activating(&mut self, switchover: &Arc<Switchover>) {
        let Switchover { id, group, from, to, epoch, .. } = &**switchover;
        let (Some(lease), Some(epoch)) = (self.cx.ledger.tenure(group), *epoch) else { return };
        if self.route_if_started(switchover) || self.return_if_due(switchover) {
            return;
        }
        let (holders, _) = lease.acting(to, epoch);
        let exclusive = self.cx.ledger.config().and_then(|c| c.groups.get(group)?.exclusive);
        let start = exclusive.map_or(limits::RECEIPT_LOST, |exclusive| exclusive.start);
        let start = start + self.cx.ledger.time_for_processes(switchover);
        let due = self.fencing.opened_at(self.cx, *id) + start + self.cx.speeds.allowance();
        // With no plane to return to, only a person can help.
        let needs_person = self.cx.ledger.has_failed_start(switchover)
            && !is_up_by_reports(&self.cx.ledger, group, from);
        if self.cx.now < due && !needs_person {
            let returns = self.return_time(switchover).filter(|at| *at > self.cx.now);
            self.fencing.wait_until(*id, returns.map_or(due, |at| at.min(due)));
            return;
        }
        if mutants::active(Mutant::M142StartAwaitedForEver) {
            return;
        }
        let starting = self.cx.ledger.starting_processes(switchover);
        let who = match self.cx.ledger.database(group) {
            _ if holders == 0 => reasons::no_agent_registered(),
            _ if starting.is_some() => reasons::application_not_started(
                group,
                to,
                &starting.and_then(|it| it.error.as_ref()),
            ),
            Some((settings, status)) => {
                let note = status.server(to).and_then(|server| server.note.as_ref());
                reasons::database_start_awaited(&settings.name, &note)
            }
            None => reasons::no_holder_started(&holders),
        };
        let note = match needs_person {
            true => reasons::application_start_repeated(&who),
            false => reasons::activation_timed_out(&to, &epoch, &start, &who, &id),
        };
        self.steps.advance(self.out, *id, Event::Strand, note);
    }

    /// Undoes an exclusive switchover: lets the source run the group again once the fenced plane is
    /// proven stopped.
    fn drive_way_back(&mut self, switchover: &Arc<Switchover>, note: Reason) {
        match self.waits.fence_proof(self.cx, &switchover.group) {
            Ok(proof) if self.cx.ledger.return_is_unproven(switchover) => {
                self.await_proof_of_return(switchover, proof);
            }
            Ok(proof) => {
                if let Some(hold) = self.cx.ledger.against_undoing(switchover) {
                    // A failover takes over, unless the source recovers first.
                    self.fencing.wait_until(switchover.id, self.cx.now + limits::ASK_BACKOFF_MIN);
                    return self.fencing.note_no_active_plane(
                        self.cx,
                        switchover.id,
                        hold.reason(),
                    );
                }
                self.steps.advance_with(
                    self.out,
                    switchover.id,
                    Event::UndoRouted,
                    None,
                    Some(proof),
                    note,
                );
            }
            Err(due) => {
                self.wait_for_holders(switchover, due);
            }
        }
    }

    /// Waits for the reports which show that the fenced target was never promoted. Without them, the
    /// target gets the lease again, because it has every write in any case.
    fn await_proof_of_return(&mut self, switchover: &Switchover, proof: FenceProof) {
        let Switchover { id, group, from, to, .. } = switchover;
        let Some((settings, _)) = self.cx.ledger.database(group) else { return };
        let due = self.fencing.stopped_at(self.cx, *id)
            + settings.all_within()
            + self.cx.speeds.allowance();
        if self.cx.now < due {
            return self.fencing.wait_until(*id, due);
        }
        if self.target_fails(switchover) {
            // A new lease would serve nobody, and end the bound on which a failover can leave the target.
            self.fencing.wait_until(*id, self.cx.now + limits::ASK_BACKOFF_MIN);
            return self.fencing.note_no_active_plane(
                self.cx,
                *id,
                reasons::database_loss_unknown(from),
            );
        }
        let note = reasons::database_return_given_up(to, from);
        self.steps.advance_with(self.out, *id, Event::RetryActivating, None, Some(proof), note);
    }

    /// Waits for the holders until `due`. If leases never expire and a holder has not confirmed its
    /// stop, records that for an alarm.
    fn wait_for_holders(&mut self, switchover: &Switchover, due: Moment) {
        self.fencing.wait_until(switchover.id, due);
        let lease = self.cx.ledger.tenure(&switchover.group);
        let Some(lease) = lease.filter(|it| it.keeps() && due == Moment::NEVER) else { return };
        let why = match lease.failed_fence() {
            Some(FailedFence { agent, host, error }) => {
                reasons::agent_cannot_stop(agent, host, &error)
            }
            None if lease.awaits_lone_primary() => reasons::data_primary_may_run(&switchover.from),
            None => reasons::agents_not_stopped(),
        };
        self.fencing.note_no_active_plane(self.cx, switchover.id, why);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;

    #[test]
    fn votes_on_target_decide_planned_switchover() {
        for (west, state) in [(Up, State::Routing), (Down, State::Undone)] {
            let mut f = Fixture::new(shared());
            f.switch(Kind::Planned, State::Prechecking);
            f.vote([Up, west]);
            f.drive(&LeaseWaits::default());
            assert_eq!(f.switchover().state, state);
        }
    }

    #[test]
    fn target_opens_only_after_source_leases_expire() {
        let mut f = Fixture::new(exclusive());
        let mut waits = LeaseWaits::default();
        f.register();
        f.switch(Kind::Forced, State::Fencing);
        waits.on_restored(&f.cx);
        let wait = f.cx.ledger.tenure(&shop()).unwrap().wait();
        for (span, state) in [(wait - MS, State::Fencing), (MS, State::Activating)] {
            f.pass(span);
            f.drive(&waits);
            assert_eq!(f.switchover().state, state);
        }
    }
}
