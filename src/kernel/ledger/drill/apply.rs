//! Applies the commands and steps of drills. Each step follows from the results of the drill's
//! switchovers, so a change of leader can neither lose nor repeat one.

use std::sync::Arc;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{DrillId, Field, GroupName, LedgerTime, Reason, Reasons, Verdict, reasons};

use super::command::{DrillCommand, DrillParams};
use super::data::{first_row_within, judged_with_data, new_data};
use super::fault::{FaultStep, end_of};
use super::journey::new_journey;
use super::next::{NextDrillStep, intent_of, next_of_drill};
use super::state::{DrillKey, FailedDrill};
use super::status::rehearses;
use crate::drill::{self, Drill, DrillKind, Event, Journey, State};
use crate::ledger::approval::apply::{close_request, unlink_request};
use crate::ledger::arbiter::admit;
use crate::ledger::author::shortened;
use crate::ledger::conditions::rules::known_rules;
use crate::ledger::standby::apply::abort_site_drill;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::switchover::apply::{advance_switchover, begin_switchover};
use crate::ledger::switchover::step::{Transition, abort_event};
use crate::ledger::{Applied, AskState, EventKind, Outcome, RefusalReason, Ruleset};
use crate::switchover::Switchover;

pub(crate) fn start_drill(
    ledger: &mut Ledger,
    entry: &mut Entry,
    command: DrillCommand,
) -> Outcome {
    let DrillCommand { by, kind, group, goal_ms, stay_ms, overrides, fault, reason, .. } = command;
    let scheduled = None;
    let wanted =
        DrillParams { by, kind, group, goal_ms, stay_ms, overrides, fault, reason, scheduled };
    begin_drill(ledger, entry, wanted).map(Outcome::Drill).into()
}

pub(super) fn begin_drill(
    ledger: &mut Ledger,
    entry: &mut Entry,
    wanted: DrillParams,
) -> Result<DrillId, RefusalReason> {
    if !ledger.has(Ruleset::V5) {
        return Err(RefusalReason::NeedsRuleset(Ruleset::V5.number()));
    }
    let DrillParams { by, kind, group, goal_ms, stay_ms, overrides, fault, reason, scheduled } =
        wanted;
    if kind.injects() && !ledger.has(Ruleset::V12) {
        return Err(RefusalReason::NeedsRuleset(Ruleset::V12.number()));
    }
    known_rules(ledger, &overrides)?;
    let home = ledger.routes().get(&group).map(|route| route.plane.clone());
    let home = home.ok_or_else(|| RefusalReason::NoSuchGroup(group.clone()))?;
    let to = ledger.settings.other_plane(&home).cloned();
    let to = to.ok_or_else(|| RefusalReason::NoSuchPlane(home.clone()))?;
    let controllers = kind == DrillKind::Controllers;
    let to = if controllers { home.clone() } else { to };
    let id = DrillId { index: entry.index, nth: entry.drills_started };
    entry.drills_started += 1;
    let mut obstacles = match scheduled {
        None => ledger.against_drill((&group, kind), &overrides, stay_ms),
        Some(_) => ledger.drill_obstacles(&group, kind, &overrides),
    };
    if scheduled.is_some() {
        let no_way_out = ledger
            .against_scheduled_move(&group, &to)
            .filter(|_| kind.moves_users() && obstacles.is_empty());
        obstacles.extend(no_way_out);
        obstacles.extend(ledger.site_drill().map(|it| reasons::in_progress(&it.id)));
    }
    let fault = ledger.fault_of(&group, kind, fault, goal_ms);
    obstacles.extend(fault.as_ref().and_then(|fault| ledger.too_small(&group, fault)));
    let fault = fault.filter(|_| obstacles.is_empty());
    let reason = shortened(reason);
    let text = reasons::drill_started(&id, &kind, &group, &by, &reason);
    let text = fault.iter().fold(text, |text, fault| text.with_detail(fault.reason(&home)));
    ledger.emit(entry, EventKind::Drill, Some(group.clone()), text);
    let data = new_data(ledger, &group, kind).filter(|_| obstacles.is_empty());
    let journey = new_journey(ledger, &group, kind).filter(|_| obstacles.is_empty());
    let writes_rows = data.is_some() || journey.is_some();
    let until = if writes_rows {
        Some(ledger.time + first_row_within(ledger, &group))
    } else if let Some(fault) = &fault {
        let end = end_of(ledger.time, fault);
        Some(deadline_of_leaving(ledger, &group, kind).map_or(end, |late| late.min(end)))
    } else {
        deadline_of_leaving(ledger, &group, kind)
    };
    let drill = Drill {
        id,
        kind,
        group: group.clone(),
        home,
        to,
        by,
        reason,
        scheduled,
        goal_ms,
        stay_ms,
        overrides,
        term: controllers.then_some(entry.term),
        state: State::Leaving,
        began: ledger.stamp(),
        ended: None,
        until,
        away: None,
        back: None,
        missed: 0,
        cut_short: None,
        trouble: None,
        took_ms: None,
        verification: None,
        data,
        journey,
        fault,
        verdict: None,
        why: Reason::default(),
        reasons: Reasons::default(),
    };
    let drills = Arc::make_mut(&mut ledger.drills.drills);
    drills.kept.insert(id, Arc::new(drill));
    if !obstacles.is_empty() {
        end_drill(ledger, entry, id, Verdict::Refused, reasons::several(&obstacles));
    } else if kind == DrillKind::DryRun {
        let why = reasons::dry_run_passed();
        end_drill(ledger, entry, id, Verdict::Succeeded, why);
    } else {
        Arc::make_mut(&mut ledger.drills.drills).live.insert(group, id);
        if writes_rows || kind.injects() {
            // The lease table tells the agents to write the rows, and the route table tells the
            // gateways to inject the fault.
            ledger.routing.revise(entry.index);
        } else {
            leave(ledger, entry, id, kind);
        }
    }
    entry.applied.push(Applied::Drill(id));
    ledger.set_timers();
    Ok(id)
}

/// Returns the time by which a drill that begins to leave now must have got on.
fn deadline_of_leaving(ledger: &Ledger, group: &GroupName, kind: DrillKind) -> Option<LedgerTime> {
    if matches!(kind, DrillKind::Controllers | DrillKind::Outage) {
        let wake = ledger.wake_hook(group).filter(|_| kind == DrillKind::Outage);
        let waking = wake.map(|wake| wake.within).unwrap_or_default();
        return Some(ledger.time + drill::limits::DECIDED_WITHIN + waking);
    }
    Some(ledger.time + ledger.settings.group(group)?.abort.as_ref()?.within?)
}

/// Starts the move to the other plane, unless the quorum has to decide it.
fn leave(ledger: &mut Ledger, entry: &mut Entry, id: DrillId, kind: DrillKind) {
    if kind == DrillKind::Switch
        && let Err(reason) = start_drill_switchover(ledger, entry, id)
    {
        end_drill(ledger, entry, id, Verdict::Refused, reason.reason());
    }
}

/// Starts the drill's next planned switchover: to the other plane, or back.
fn start_drill_switchover(
    ledger: &mut Ledger,
    entry: &mut Entry,
    id: DrillId,
) -> Result<(), RefusalReason> {
    let Some(drill) = ledger.drills().kept.get(&id).cloned() else { return Ok(()) };
    let homeward = drill.state != State::Leaving;
    let intent =
        intent_of(ledger, &drill).ok_or_else(|| RefusalReason::NoSuchGroup(drill.group.clone()))?;
    let cause = if homeward {
        reasons::drill_returns(&id, &drill.cut_short)
    } else {
        reasons::on_behalf_of(&id, &drill.reason)
    };
    let switchover = admit(ledger, &intent, &drill.by, cause)?;
    begin_switchover(ledger, entry, Switchover { drill: Some(id), ..switchover });
    Ok(())
}

pub(crate) fn end_drill(
    ledger: &mut Ledger,
    entry: &mut Entry,
    id: DrillId,
    verdict: Verdict,
    why: Reason,
) {
    let stamp = ledger.stamp();
    let Some(drill) = ledger.drills().kept.get(&id).cloned() else { return };
    let (verdict, mut why) = judged_with_data(&drill, verdict, why);
    if verdict == Verdict::Succeeded && drill.journey.as_ref().is_some_and(Journey::is_complete) {
        why = reasons::journey_passed(&why);
    }
    if drill.data.is_some() {
        ledger.routing.revise(entry.index);
    }
    if drill.live_fault().is_some() {
        FaultStep::Withdraw.apply(ledger, entry, &drill);
    }
    let there = ledger.routes().get(&drill.group).map(|route| &route.plane);
    let moves = ledger.has(Ruleset::V7) && ledger.in_flight(&drill.group);
    if let Some(there) = there.filter(|there| **there != drill.home && !moves) {
        why = reasons::drill_ended_away(&why, &drill.group, &there);
    }
    ledger.form().convert(&mut why);
    if (rehearses(&drill) || drill.fault.is_some()) && drill.away.is_none() {
        forget_rehearsed_ask(ledger, entry, &drill);
    }
    ledger.drills.advance(id, Event::End);
    ledger.drills.change(id, |drill| {
        drill.ended = Some(stamp);
        drill.until = None;
        drill.verdict = Some(verdict);
        if verdict == Verdict::Failed {
            // The drill failed, so drop a verification from the arrival on the other plane that
            // could be read as a success. Keep one that found a broken path.
            drill.verification.take_if(|it| !it.is_broken());
        }
        drill.why.clone_from(&why);
    });
    Arc::make_mut(&mut ledger.drills.drills).live.retain(|_, live| *live != id);
    if drill.kind.moves_users() && verdict == Verdict::Succeeded {
        note_drilled(ledger, &drill.group);
    }
    // A drill that never began its move has found nothing out about the other plane.
    if matches!(verdict, Verdict::Failed | Verdict::Interrupted)
        && drill.away.is_some()
        && ledger.has(Ruleset::V14)
        && let Some(state) = ledger.groups.drill_mut(&drill.group, DrillKey(()))
    {
        *state.failed_drill =
            Some(Arc::new(FailedDrill { id, plane: drill.to.clone(), why: why.clone() }));
    }
    let group = Some(drill.group.clone());
    let text = if verdict == Verdict::Succeeded && drill.is_unverified() {
        reasons::drill_ended_unverified(&id, &why)
    } else {
        reasons::ended_with_verdict(&id, &verdict, &why)
    };
    ledger.emit(entry, EventKind::Drill, group, text);
    ledger.drills.forget_old(id);
}

/// Records that a drill has moved the group's users to the other plane and back.
pub(crate) fn note_drilled(ledger: &mut Ledger, group: &GroupName) {
    let wall = ledger.wall;
    if let Some(state) = ledger.groups.drill_mut(group, DrillKey(())) {
        (*state.drilled, *state.failed_drill) = (Some(wall), None);
    }
}

/// Closes the approval request of a drill that simulates an outage, so that neither the request nor
/// its answer applies to a real outage.
fn forget_rehearsed_ask(ledger: &mut Ledger, entry: &mut Entry, drill: &Drill) {
    let of_relief = drill.fault.as_ref().and_then(|fault| fault.ask);
    let ask = of_relief.or_else(|| ledger.groups().get(&drill.group)?.ask);
    let Some(ask) = ask.filter(|ask| ask.index >= drill.id.index) else { return };
    if ledger.asks().get(&ask).is_some_and(|ask| ask.state.live()) {
        let why = reasons::drill_over(&drill.id);
        close_request(ledger, entry, ask, AskState::Over { why });
    } else {
        unlink_request(ledger, ask);
    }
}

pub(crate) fn abort_drill(
    ledger: &mut Ledger,
    entry: &mut Entry,
    by: String,
    id: DrillId,
    reason: String,
) -> Outcome {
    let by = reasons::author(&by, &shortened(reason));
    match ledger.drills().kept.get(&id).map(|drill| drill.state) {
        None => abort_site_drill(ledger, entry, id, &by)
            .unwrap_or(Outcome::Refused(RefusalReason::NoSuchDrill(id))),
        Some(State::Ended) => Outcome::Refused(RefusalReason::DrillEnded(id)),
        Some(_) => {
            turn_drill_back(ledger, entry, id, &by);
            Outcome::Done {}
        }
    }
}

/// Aborts a drill. If the route has not changed yet, the group stays. Otherwise it returns
/// immediately.
fn turn_drill_back(ledger: &mut Ledger, entry: &mut Entry, id: DrillId, by: &Reason) {
    let now = ledger.time;
    let why = ledger.form().of(reasons::aborted_by(&by));
    ledger.drills.change(id, |drill| {
        drill.cut_short.get_or_insert_with(|| why.clone());
        if drill.state == State::Away {
            drill.until = Some(now);
        }
    });
    let Some(drill) = ledger.drills().kept.get(&id).cloned() else { return };
    if drill.state == State::Away && mutants::active(Mutant::M58AbortStaysAway) {
        return end_drill(ledger, entry, id, Verdict::Interrupted, why);
    }
    if drill.state != State::Leaving {
        return;
    }
    match drill.away {
        None => end_drill(ledger, entry, id, Verdict::Interrupted, why),
        Some(away) => {
            // If the switchover cannot be aborted, it completes and the group then returns
            // immediately.
            if let Some(Ok(event)) = ledger.switchovers().get(&away).map(|away| abort_event(away)) {
                let note = reasons::operation_aborted(&id, &by);
                advance_switchover(
                    ledger,
                    entry,
                    away,
                    Transition::without_proof(event),
                    Vec::new(),
                    note,
                );
            }
        }
    }
}

/// Fails a drill because an abort condition is met. The group rolls back or returns immediately.
pub(crate) fn cut_drill_short(ledger: &mut Ledger, entry: &mut Entry, id: DrillId, why: Reason) {
    let now = ledger.time;
    let Some(drill) = ledger.drills().kept.get(&id).cloned() else { return };
    let turns = match drill.state {
        State::Leaving => drill.trouble.is_some(),
        State::Away => drill.until.is_some_and(|until| until <= now),
        State::Returning | State::Ended => true,
    };
    if turns {
        return;
    }
    let why = ledger.form().of(why);
    ledger.drills.change(id, |drill| {
        // Overwrite any earlier problem, such as a step that was skipped on the way out.
        drill.trouble = Some(why.clone());
        if drill.state == State::Away {
            drill.until = Some(now);
        }
    });
    ledger.emit(
        entry,
        EventKind::Drill,
        Some(drill.group.clone()),
        reasons::drill_cut_short(&id, &why),
    );
    let away = drill.away.filter(|_| drill.state == State::Leaving);
    // If the switchover cannot be aborted, it completes and the group then returns immediately.
    if let Some(away) = away
        && let Some(Ok(event)) = ledger.switchovers().get(&away).map(|away| abort_event(away))
    {
        advance_switchover(ledger, entry, away, Transition::without_proof(event), Vec::new(), why);
    }
    ledger.set_timers();
}

/// Advances every running drill as far as the current state allows.
pub(crate) fn follow_drills(ledger: &mut Ledger, entry: &mut Entry) {
    let live: Vec<DrillId> = ledger.drills().live.values().copied().collect();
    for id in live {
        // The loop ends, because each step changes the state or sets a later deadline.
        while let Some(drill) = ledger.drills().kept.get(&id).cloned()
            && let Some(next) = next_of_drill(ledger, &drill)
        {
            take_next(ledger, entry, &drill, next);
            entry.applied.push(Applied::Drill(id));
            ledger.set_timers();
        }
    }
}

fn take_next(ledger: &mut Ledger, entry: &mut Entry, drill: &Drill, next: NextDrillStep) {
    let id = drill.id;
    let now = ledger.time;
    let form = ledger.form();
    let later = now + drill::limits::HOME_PAUSE;
    match next {
        NextDrillStep::Leave => {
            let until = deadline_of_leaving(ledger, &drill.group, drill.kind);
            ledger.drills.change(id, |drill| {
                drill.until = until;
                drill.journey.iter_mut().for_each(|it| it.started = Some(now));
                if let Some(data) = &mut drill.data {
                    data.started = Some(now);
                    data.unchecked = data.rows.is_empty();
                }
            });
            leave(ledger, entry, id, drill.kind);
        }
        NextDrillStep::Data(step) => ledger.drills.change(id, |drill| step.apply(drill)),
        NextDrillStep::Fault(step) => step.apply(ledger, entry, drill),
        NextDrillStep::Shifted(switchover) => {
            ledger.switchovers.note_drill(switchover, id);
            ledger.drills.note_switchover(id, switchover);
        }
        NextDrillStep::Arrived(at, skipped) => {
            let away = drill.away.and_then(|away| ledger.switchovers().get(&away));
            let verification = away.and_then(|away| away.impact.verification.as_deref().cloned());
            ledger.drills.advance(id, Event::Arrive);
            ledger.drills.change(id, |drill| {
                if let Some(found) = verification.as_ref().filter(|it| it.is_broken()) {
                    drill
                        .trouble
                        .get_or_insert_with(|| reasons::route_broken(&drill.to, &found.broken));
                }
                drill.verification = verification;
                drill.took_ms = Some(at.0.saturating_sub(drill.started().0));
                let ends = drill.cut_short.is_some()
                    || drill.trouble.is_some()
                    || mutants::active(Mutant::M66StayNotKept);
                let stay = if ends { 0 } else { drill.stay_ms };
                drill.until = Some(LedgerTime(now.0.saturating_add(stay)));
                drill.trouble = drill.trouble.take().or_else(|| skipped.map(|it| form.of(it)));
            });
            let text = match drill.kind {
                DrillKind::Controllers => reasons::drill_leader_changed(&id),
                _ => reasons::drill_arrived(&id, &drill.group, &drill.to),
            };
            ledger.emit(entry, EventKind::Drill, Some(drill.group.clone()), text);
        }
        NextDrillStep::Troubled(trouble, by_quorum) => ledger.drills.change(id, |drill| {
            drill.cut_short = Some(form.of(trouble));
            // If the policy will fail the group over, give the quorum time to do so. Otherwise the
            // drill returns it immediately.
            drill.until = Some(if by_quorum { later } else { now });
        }),
        NextDrillStep::Late(why) => cut_drill_short(ledger, entry, id, why),
        NextDrillStep::Return if mutants::active(Mutant::M57DrillStaysAway) => {
            end_drill(ledger, entry, id, Verdict::Succeeded, reasons::drill_stay_over());
        }
        NextDrillStep::Return => match start_drill_switchover(ledger, entry, id) {
            Ok(()) => ledger.drills.advance(id, Event::Return),
            Err(reason) => record_failed_return(ledger, entry, drill, reason.reason(), later),
        },
        NextDrillStep::Missed(_) if ledger.has(Ruleset::V14) => {
            ledger.drills.advance(id, Event::Miss);
            ledger.drills.change(id, |drill| drill.missed += 1);
        }
        NextDrillStep::Missed(why) => {
            ledger.drills.advance(id, Event::Miss);
            record_failed_return(ledger, entry, drill, why, later);
        }
        NextDrillStep::End(verdict, why) => end_drill(ledger, entry, id, verdict, why),
    }
}

/// Records a failed attempt to return below ruleset 14, and schedules another. The drill fails after
/// `HOME_TRIES` attempts.
fn record_failed_return(
    ledger: &mut Ledger,
    entry: &mut Entry,
    drill: &Drill,
    why: Reason,
    later: LedgerTime,
) {
    ledger.drills.change(drill.id, |drill| {
        drill.missed += 1;
        drill.until = Some(later);
    });
    if drill.missed + 1 >= drill::limits::HOME_TRIES {
        let why = reasons::drill_return_failed(&why);
        end_drill(ledger, entry, drill.id, Verdict::Failed, why);
    }
}
