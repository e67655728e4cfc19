//! Dispatches each change of the ledger to the leader's components.

use biplane_model::{AskId, GroupName, QuestionId, SwitchoverId, reasons};

use super::Leader;
use crate::controller::switchover::hooks::last_hook;
use crate::controller::switchover::precheck::Prechecks;
use crate::controller::switchover::verify::Verifying;
use crate::controller::{Context, Level, Measure, Output, Sink};
use crate::ledger::{Applied, AskState, Evidence, Ledger, RefusalReason, Refused};
use crate::switchover::{State, Switchover};

impl Leader {
    /// Called when an entry that this leader proposed has been applied.
    pub(crate) fn on_commit(&mut self, cx: &Context, out: &mut Sink) {
        self.office.note_commit(cx, out);
    }

    /// Called when an entry has advanced ledger time.
    pub(crate) fn on_ledger_time(&mut self, ledger: &Ledger) {
        self.decisions.recheck_held_by_time(ledger);
    }

    pub(crate) fn on_applied(&mut self, cx: &Context, out: &mut Sink, change: Applied) {
        match change {
            Applied::Configured => self.on_configured(cx),
            Applied::Asked(id) => self.on_asked(&cx.ledger, out, id),
            Applied::Closed(_, groups) => {
                for group in groups.iter() {
                    self.decisions.on_closed(group);
                    self.steps.wake_group(&cx.ledger, group);
                    self.questions.on_closed(cx, group);
                }
            }
            Applied::Voted(id, services) => self.decisions.on_voted(&cx.ledger, id, &services),
            Applied::Reported(observer, services) => {
                for group in self.questions.on_reported(cx, observer, &services) {
                    if is_awake_in_outage(&cx.ledger, &group) {
                        self.questions.on_new_evidence(cx, &group);
                    }
                    if cx.ledger.has_lease_without_users(&group) {
                        self.steps.wake_group(&cx.ledger, &group);
                        self.questions.ask_if_suspect(cx, &group);
                    }
                    self.standby.review(&cx.ledger, &group);
                }
            }
            Applied::Switchover(id) => {
                self.on_switchover(cx, out, id);
                self.dns_behind.on_switchover(cx, id);
            }
            Applied::Routed(group) => {
                self.questions.on_routed(&group);
                self.standby.review(&cx.ledger, &group);
            }
            Applied::Guards => {
                self.decisions.recheck_held(&cx.ledger);
                self.review_groups(cx);
            }
            Applied::Lease(group) => {
                self.seats.settled(&group);
                self.devices.wake(cx);
                self.steps.wake_group(&cx.ledger, &group);
                let stops = |it: &&GroupName| {
                    cx.ledger.last_switchover(it).is_some_and(|it| it.has_stopped_processes())
                };
                if let Some(leader) = cx.ledger.leader_of(&group).filter(stops) {
                    self.steps.wake_group(&cx.ledger, leader);
                }
            }
            Applied::Users(group) => {
                if cx.ledger.trying(&group).is_some() {
                    // A decision has started a shift, and no switchover will settle it.
                    self.decisions.on_switchover(&group);
                }
                self.questions.on_new_evidence(cx, &group);
                // A round may be open already, in which all health votes were good.
                self.decisions.on_asked(&group);
                self.standby.review(&cx.ledger, &group);
            }
            Applied::Database(group) => {
                self.questions.ask_if_suspect(cx, &group);
                self.decisions.recheck_held(&cx.ledger);
                self.steps.wake_group(&cx.ledger, &group);
            }
            Applied::Waking(group) => self.on_waking(cx, &group),
            Applied::Waits(..) => self.devices.wake(cx),
            Applied::DeviceAsked(device, host, fences) => {
                self.devices.on_asked(cx, out, (device, host), &fences);
            }
            Applied::Ask(id) => self.on_ask(cx, out, id),
            Applied::Alarm(..) => self.notifying.wake(cx),
            Applied::Logins(controller, count) => self.alarming.on_logins(cx, controller, count),
            Applied::Drill(id) => {
                if let Some(drill) = cx.ledger.drills().kept.get(&id)
                    && cx.ledger.rehearsed(&drill.group).is_some()
                {
                    self.questions.ask_soon(cx, &drill.group);
                }
            }
            Applied::Refused(what, reason) => self.on_refused(cx, out, what, &reason),
            Applied::Lost(_)
            | Applied::Members
            | Applied::Withdrawn(_)
            | Applied::Shared(_)
            | Applied::GatewayRemoved(_)
            | Applied::Shift(_)
            | Applied::Evacuation(_)
            | Applied::Settled(..) => {}
        }
    }

    /// Drops state that a new configuration invalidates, such as that of removed groups.
    fn on_configured(&mut self, cx: &Context) {
        let exists = |group: &GroupName| cx.ledger.groups().contains_key(group);
        self.questions.retain(exists);
        self.decisions.retain(exists);
        self.standby.retain(exists);
        self.wake_hooks.retain(exists);
        // A configuration change closes the open confirmation rounds without a result, so the
        // prechecks must start over.
        (self.prechecks, self.verifying) = (Prechecks::default(), Verifying::default());
        self.fencing.forget_rounds();
        self.resume(cx);
    }

    /// Handles the start or the end of a waking. The move that waited for it goes on at once.
    fn on_waking(&mut self, cx: &Context, group: &GroupName) {
        self.wake_hooks.review(cx, group);
        self.standby.review(&cx.ledger, group);
        if cx.ledger.waking(group).is_none() {
            self.questions.on_new_evidence(cx, group);
            if cx.ledger.in_flight(group) {
                self.steps.wake_group(&cx.ledger, group);
            }
        }
    }

    /// Handles a newly opened confirmation round (question).
    fn on_asked(&mut self, ledger: &Ledger, out: &mut Sink, id: QuestionId) {
        let Some(round) = ledger.questions().get(&id) else { return };
        let text = format!("{id} asked about {} group(s): {}", round.groups.len(), round.why);
        for group in round.groups.iter() {
            self.questions.on_asked(group);
            self.decisions.on_asked(group);
        }
        out.event(Level::Info, "question", None, text);
    }

    /// Handles a change of an approval request (ask). An approval starts a confirmation round at
    /// once.
    fn on_ask(&mut self, cx: &Context, out: &mut Sink, id: AskId) {
        let Some(ask) = cx.ledger.asks().get(&id).cloned() else { return };
        self.decisions.on_approval_asked(&ask.group);
        self.alarming.wake(cx);
        if let AskState::Approved { done, .. } = &ask.state {
            self.questions.ask_now(
                &cx.ledger,
                out,
                &ask.group,
                &reasons::approved_by(&done.by, &id),
            );
        }
    }

    /// Handles a command that the ledger refused, so that its component can reconsider.
    fn on_refused(&mut self, cx: &Context, out: &mut Sink, what: Refused, reason: &RefusalReason) {
        if matches!(reason, RefusalReason::OldNews(_)) {
            // An observer's messages arrived out of order. It will resend whatever still matters.
            return;
        }
        let text = format!("{what} refused: {reason}");
        match what {
            Refused::Move(group) => self.decisions.on_refused(&cx.ledger, group),
            Refused::Step(id, event) => self.steps.on_refused(id, event),
            Refused::Question => {
                self.questions.on_refused();
                // Switchovers must not take the lack of their round for the observers' silence.
                self.prechecks.forget_rounds();
                self.fencing.forget_rounds();
                self.resume(cx);
            }
            // This leader cannot have proposed an entry or command that this version cannot read.
            Refused::Entry | Refused::Command | Refused::Configuration => {}
            Refused::Ballot | Refused::Report => {}
            Refused::Lease(group) => {
                self.seats.settled(&group);
                self.devices.wake(cx);
            }
            // The switchover has already moved on.
            Refused::Hook(..) => {}
        }
        out.event(Level::Info, "refused", None, text);
    }

    /// Handles a switchover that was created or took a step.
    fn on_switchover(&mut self, cx: &Context, out: &mut Sink, id: SwitchoverId) {
        let Some(switchover) = cx.ledger.switchovers().get(&id).cloned() else { return };
        self.steps.on_step(id);
        self.fencing.on_step(id, switchover.state);
        // A step may adopt an existing fence (the revocation of a plane's lease), which causes no
        // lease event of its own.
        self.devices.wake(cx);
        if switchover.state != State::Prechecking {
            // A switchover that returns to this state repeats its precheck.
            self.prechecks.forget(id);
        }
        if switchover.state != State::Verifying {
            // This includes aborts: a retry starts verification again with the full timeout.
            self.verifying.forget(id);
        }
        self.decisions.on_switchover(&switchover.group);
        if switchover.state.ended() {
            measure_steps(out, &switchover);
        }
        if switchover.state.ended()
            || switchover.state.is_waiting()
            || cx.ledger.has_lease_without_users(&switchover.group)
        {
            // No confirmation round opens while a switchover is in flight, and the observers do not
            // repeat their reports of a plane that failed meanwhile.
            self.questions.ask_if_suspect(cx, &switchover.group);
        }
        if matches!(switchover.state, State::Undone | State::Paused)
            && !switchover.kind.by_ballots()
        {
            // The attempt has closed the approval request of an outage, which must not wait for the backoff.
            self.questions.on_new_evidence(cx, &switchover.group);
            // A round that is still open gets no further votes, so its decision is due now.
            self.decisions.on_asked(&switchover.group);
        }
        if !switchover.state.ended() || last_hook(&cx.ledger, &switchover).is_some() {
            self.steps.wake(id);
        }
    }
}

/// Returns whether the group waits for a standby that has become healthy without a waking, as when
/// an operator has scaled it up.
fn is_awake_in_outage(ledger: &Ledger, group: &GroupName) -> bool {
    ledger.wake_hook(group).is_some()
        && ledger.groups().get(group).is_some_and(|state| state.out_since.is_some())
        && ledger.facts(group, Evidence::Reports).is_some_and(|facts| facts.target.good())
}

/// Emits the duration of each step of a switchover, in ledger time.
fn measure_steps(out: &mut Sink, switchover: &Switchover) {
    for pair in switchover.steps.windows(2) {
        let [before, step] = pair else { continue };
        let what = Measure::Step(step.step.clone());
        let took = step.at.since(before.at);
        out.push(Output::Measured { what, took });
    }
}
