//! Applies switchovers: their start, the effect of each step, and the change of the route.

use std::sync::Arc;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{
    Epoch, GroupName, PlaneName, QuestionId, Reason, Route, SwitchoverId, Verification, reasons,
};

use super::budget::{charge_budget, cooldowns_from};
use super::checks::{check_base, check_prepared, check_route, check_target, check_way_back, moved};
use super::delay::delayed;
use super::kept::SwitchoverKey;
use super::last_move::keep_last_move;
use super::passed_over::passed_over_by;
use super::step::Transition;
use super::user_hold::{hold_users_in_failover, pass_hold_on, release_users};
use super::wake::wake_for_switchover;
use crate::ledger::approval::apply::{close_request_on_switchover, end_proposals};
use crate::ledger::arbiter::steps::{check_holds, check_resume};
use crate::ledger::drill::status::{drill_leaves_healthy, of_drill};
use crate::ledger::lease::fence::{fence_group, open_plane, opened_epoch, set_lone_primary};
use crate::ledger::lease::unreturned::missing_stop_reports;
use crate::ledger::outage::months::{begin_outage, detection_times, end_outage};
use crate::ledger::outage::records::note_switchover;
use crate::ledger::round::verdicts::{Evidence, votes_about};
use crate::ledger::split::comeback;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{Applied, EventKind, RefusalReason, Refused, Ruleset};
use crate::switchover::{Event, FailedCheck, Kind, State, Step, Switchover};

/// Adds a switchover to the ledger and starts it. An unfinished earlier switchover of the group is
/// marked as overtaken.
pub(crate) fn begin_switchover(
    ledger: &mut Ledger,
    entry: &mut Entry,
    mut switchover: Switchover,
) -> SwitchoverId {
    let id = SwitchoverId { index: entry.index, nth: entry.decided };
    entry.decided += 1;
    switchover.id = id;
    if ledger.has(Ruleset::V3) {
        // Capture the conditions before this becomes the group's latest switchover and counts
        // against the budget.
        let evidence = switchover.question.map_or(Evidence::Reports, Evidence::Ballots);
        switchover.guards = ledger
            .conditions_toward(&switchover.group, &switchover.to, evidence)
            .map(|conditions| Arc::new(conditions.in_form(ledger.form())));
    }
    switchover.passed_over = passed_over_by(ledger, &switchover);
    if ledger.has(Ruleset::V4) {
        let settings = ledger.settings.group(&switchover.group);
        switchover.handover.enforcement =
            settings.and_then(|group| Some(group.exclusive?.enforcement));
    }
    if let Some((seen, located)) = detection_times(ledger, &switchover) {
        switchover.note(Step::Detected.as_str(), seen.at, seen.wall, entry.term);
        if let Some(located) = located {
            switchover.note("located", located.at, located.wall, entry.term);
            begin_outage(ledger, &switchover.group, seen, located);
            add_cause(ledger, &mut switchover);
        }
    }
    switchover.impact.delayed = delayed(ledger, &switchover);
    switchover.impact.worse = ledger.alarms_kept().worse_plane(&switchover.group);
    let form = ledger.form();
    switchover.convert_reasons(form);
    switchover.note(Step::Decided.as_str(), ledger.time, ledger.wall, entry.term);
    switchover
        .advance(Event::Precheck, ledger.time, ledger.wall, entry.term)
        .expect("a planned switchover takes `precheck`: it stands in the table");
    release_users(ledger, entry, &switchover.group);
    let last = ledger.groups().get(&switchover.group).and_then(|state| state.switchover);
    let now = ledger.time;
    let wall = ledger.wall;
    let switchovers = Arc::make_mut(&mut ledger.switchovers.switchovers);
    if let Some(old) = last.and_then(|last| switchovers.get_mut(&last))
        && old.state.next(Event::Overtake).is_ok()
    {
        let old = Arc::make_mut(old);
        if old.handover.held_users.is_some() {
            ledger.routing.revise(entry.index);
        }
        old.advance(Event::Overtake, now, wall, entry.term)
            .expect("the table was asked just above");
        old.outcome = form.of(reasons::overtaken_by(&id));
        let (old, of) = (old.id, old.group.clone());
        entry.applied.push(Applied::Switchover(old));
        let text = reasons::switchover_overtaken(&old, &id);
        ledger.emit(entry, EventKind::Switchover, Some(of), text);
    }
    if ledger.has(Ruleset::V14)
        && switchover.graceful()
        && ledger.database(&switchover.group).is_some()
    {
        // Its agents see `catch_up` in the lease table.
        ledger.routing.revise(entry.index);
    }
    keep_last_move(ledger, &switchover.group);
    if let Some(state) = ledger.groups.switchover_mut(&switchover.group, SwitchoverKey(())) {
        *state.switchover = Some(id);
    }
    let Switchover { group, from, to, kind, cause, by, .. } = &switchover;
    let text = reasons::switchover_started(
        &id,
        &group,
        &from,
        &to,
        &kind,
        &by,
        &cause,
        &of_drill(ledger, &switchover),
    );
    let group = group.clone();
    let drill = switchover.drill;
    Arc::make_mut(&mut ledger.switchovers.switchovers).insert(id, Arc::new(switchover));
    if let Some(drill) = drill {
        ledger.drills.note_switchover(drill, id);
    }
    ledger.emit(entry, EventKind::Switchover, Some(group.clone()), text);
    close_request_on_switchover(ledger, entry, &group, id);
    end_proposals(ledger, entry, &group, id);
    wake_for_switchover(ledger, entry, id);
    entry.applied.push(Applied::Switchover(id));
    id
}

/// Records the errors of the checks on the failed plane. A reason that an operator gave is not
/// changed.
fn add_cause(ledger: &mut Ledger, switchover: &mut Switchover) {
    let Some(plane) = ledger.settings.plane_index(&switchover.from) else { return };
    let evidence = switchover.question.map_or(Evidence::Reports, Evidence::Ballots);
    let checks = ledger.failed_checks(&switchover.group, plane, evidence);
    if switchover.kind.by_ballots() {
        switchover.cause = switchover.cause.clone().with_detail(FailedCheck::brief(&checks));
    }
    switchover.impact.failed_checks = checks;
    if let Some(outage) = ledger.open_outage(&switchover.group) {
        switchover.impact.seen_within_ms =
            outage.found_by_gateways.then_some(outage.seen_within_ms);
        switchover.impact.users = outage.users.clone().map(Box::new);
    }
    note_switchover(ledger, switchover);
}

pub(crate) fn advance_switchover(
    ledger: &mut Ledger,
    entry: &mut Entry,
    id: SwitchoverId,
    step: Transition,
    converging: Vec<Reason>,
    note: Reason,
) {
    let event = step.event;
    let form = ledger.form();
    if let Err(reason) = take_step(ledger, entry, id, step) {
        return entry.refuse(Refused::Step(id, event), reason);
    }
    ledger.switchovers.change(id, |s| {
        if !converging.is_empty() || event == Event::Verified {
            s.converging = converging;
        }
        if !note.is_empty() {
            s.outcome = note;
        }
        s.convert_reasons(form);
    });
    entry.applied.push(Applied::Switchover(id));
    emit_step_event(ledger, entry, id);
}

/// Emits an event if the switchover has started to roll back or has ended.
fn emit_step_event(ledger: &mut Ledger, entry: &mut Entry, id: SwitchoverId) {
    let Some(switchover) = ledger.switchovers().get(&id) else { return };
    let Switchover { state, group, outcome, .. } = switchover.as_ref();
    if *state != State::Undoing && !state.ended() {
        return;
    }
    let drill = of_drill(ledger, switchover);
    let text = reasons::switchover_changed(&id, &state, &outcome, &drill);
    let group = group.clone();
    ledger.emit(entry, EventKind::Switchover, Some(group), text);
}

pub(super) fn take_step(
    ledger: &mut Ledger,
    entry: &mut Entry,
    id: SwitchoverId,
    Transition { event, question, proof, verification }: Transition,
) -> Result<(), RefusalReason> {
    let switchover =
        ledger.switchovers().get(&id).cloned().ok_or(RefusalReason::NoSuchSwitchover(id))?;
    let state = switchover.state;
    state.next(event).map_err(|_| RefusalReason::NotNow(state))?;
    let Switchover { group, from, to, kind, .. } = &*switchover;
    let exclusive = ledger.tenure(group).is_some();
    match event {
        Event::Prepare => {
            check_route(ledger, &switchover, question)?;
        }
        Event::Fence => {
            check_prepared(ledger, &switchover)?;
            check_route(ledger, &switchover, question)?;
            check_holds(ledger.against_leaving(&switchover))?;
            if let Some(why) = ledger.against_fence(group, to, switchover.handover.accepted_loss) {
                return Err(RefusalReason::Behind(why));
            }
            fence_group(ledger, entry, group)?;
            let fence = ledger.tenure(group).and_then(|it| it.fence_standing());
            if switchover.handover.is_host_off && fence.is_some_and(|it| it.plane != *to) {
                set_lone_primary(ledger, group, false);
            }
            hold_users_in_failover(ledger, entry, &switchover);
            note_votes(ledger, id, question, group);
            let known = ledger.known_lag(group).filter(|known| known.plane == *to).cloned();
            ledger.switchovers.change(id, |s| s.handover.known_lag = known);
        }
        Event::Activate => {
            check_target(ledger, &switchover, question)?;
            check_holds(ledger.against_opening(&switchover))?;
            ledger.caught_up(&switchover)?;
            let unreported = missing_stop_reports(ledger, group, proof);
            let data = ledger.data_loss(group, to);
            let epoch = open_plane(ledger, entry, group, to, proof)?;
            ledger.switchovers.change(id, |s| {
                s.skipped.extend(unreported);
                s.handover.data = data;
            });
            // Do not update the health votes here: the record keeps those that decided the
            // switchover.
            ledger.switchovers.change(id, |s| s.epoch = Some(epoch));
        }
        Event::Route => {
            let opened = opened_epoch(ledger, &switchover)?;
            if exclusive {
                check_base(ledger, &moved(&switchover))?;
            } else {
                check_prepared(ledger, &switchover)?;
                check_route(ledger, &switchover, question)?;
                check_holds(ledger.against_leaving(&switchover))?;
            }
            let epoch = route_to(ledger, entry, group, to, opened, *kind);
            charge_budget(ledger, &switchover);
            note_votes(ledger, id, question, group);
            ledger.switchovers.change(id, |s| s.epoch = Some(epoch));
        }
        Event::Undo if ledger.may_return(&switchover) => {
            fence_group(ledger, entry, group)?;
            ledger.switchovers.change(id, |s| s.epoch = None);
        }
        Event::Undo if state == State::Activating => return Err(RefusalReason::NotNow(state)),
        Event::Undo => {
            check_way_back(ledger, &switchover)?;
            // An exclusive group is routed back later, when its plane is activated again.
            if !exclusive {
                route_to(ledger, entry, group, from, None, Kind::Planned);
            }
        }
        Event::UndoRouted if exclusive => {
            check_holds(ledger.against_undoing(&switchover))?;
            if ledger.return_is_unproven(&switchover) {
                return Err(RefusalReason::Behind(reasons::database_loss_unknown(from)));
            }
            let epoch = open_plane(ledger, entry, group, from, proof)?;
            route_to(ledger, entry, group, from, Some(epoch), Kind::Planned);
            ledger.switchovers.change(id, |s| s.handover.data = None);
        }
        Event::RetryActivating if ledger.is_returning(&switchover) => {
            let epoch = open_plane(ledger, entry, group, to, proof)?;
            ledger.switchovers.change(id, |s| s.epoch = Some(epoch));
        }
        Event::RetryActivating if state == State::Undoing => {
            return Err(RefusalReason::NotNow(state));
        }
        // A pause would leave the processes stopped, and users waiting.
        Event::Pause if switchover.has_stopped_processes() => {
            return Err(RefusalReason::NotNow(State::Fencing));
        }
        Event::Resume => check_resume(ledger, &switchover)?,
        Event::Precheck
        | Event::Pause
        | Event::RetryActivating
        | Event::RetryVerifying
        | Event::Accept
        | Event::Abandon
        | Event::Verify
        | Event::Verified
        | Event::Strand
        | Event::UndoRouted
        | Event::Overtake => {}
    }
    note_verification(ledger, id, event, verification);
    let catching_up = ledger.catching_up(group);
    record_step(ledger, &switchover, event, entry.term);
    if ledger.catching_up(group) != catching_up || switchover.handover.held_users.is_some() {
        ledger.routing.revise(entry.index);
    }
    if let Some(held) = switchover.handover.held_users.filter(|_| event == Event::Route) {
        pass_hold_on(ledger, entry, group, held);
    }
    if event == Event::Resume {
        wake_for_switchover(ledger, entry, id);
    }
    Ok(())
}

/// Stores the evidence from the paths. A retry drops it, because the paths are checked again.
fn note_verification(
    ledger: &mut Ledger,
    id: SwitchoverId,
    event: Event,
    found: Option<Arc<Verification>>,
) {
    if !ledger.has(Ruleset::V12) {
        return;
    }
    match event {
        Event::Verified | Event::Undo | Event::Strand if found.is_some() => {
            ledger.switchovers.change(id, |s| s.impact.verification = found);
        }
        Event::RetryVerifying => ledger.switchovers.change(id, |s| s.impact.verification = None),
        Event::Accept => ledger.switchovers.change(id, |s| {
            let unproven = vec![reasons::verification_skipped()];
            s.impact.verification =
                Some(Arc::new(Verification { unproven, ..Verification::default() }));
        }),
        _ => {}
    }
}

/// Records a step that the transition table allows.
fn record_step(ledger: &mut Ledger, switchover: &Switchover, event: Event, term: u64) {
    let now = ledger.time;
    let wall = ledger.wall;
    let done = matches!(event, Event::Verified | Event::Accept);
    let after = ledger.hooks(switchover).is_some_and(|hooks| hooks.after.is_some())
        && !(mutants::active(Mutant::M87AfterNotQueued) && switchover.kind == Kind::Automatic);
    let prepares =
        event == Event::Prepare && ledger.hooks(switchover).is_some_and(|it| it.undo.is_some());
    ledger.switchovers.change(switchover.id, |s| {
        s.advance(event, now, wall, term).expect("the table was asked before the step");
        s.handover.owes_after = done && after;
        s.handover.owes_undo = !done && (prepares || s.handover.owes_undo);
    });
    if done {
        end_outage(ledger, &switchover.group);
    }
}

/// Routes a group to `plane` with a new epoch. No other step of a switchover changes a route's
/// plane.
fn route_to(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
    plane: &PlaneName,
    opened: Option<Epoch>,
    kind: Kind,
) -> Epoch {
    comeback::note_switchover(ledger, group, plane);
    let first = ledger.routing.first_epoch();
    let practised = drill_leaves_healthy(ledger, group);
    let before = ledger.groups().get(group).and_then(|state| state.changed_at);
    let cooldowns_from = cooldowns_from(ledger, group, practised == Some(true), before);
    let routes = ledger.routes();
    let mut epoch = routes.get(group).map_or(first, |route| route.epoch.next());
    if mutants::active(Mutant::M24EpochNotRaised) {
        let left = |s: &Arc<Switchover>| s.group == *group && s.from == *plane && s.epoch.is_some();
        let known = routes.get(group).filter(|_| ledger.switchovers().values().any(left));
        epoch = known.map_or(epoch, |route| route.epoch);
    }
    // An exclusive group uses the epoch at which its plane was activated.
    let epoch = opened.unwrap_or(epoch);
    ledger.routing.set(group.clone(), Route::whole(plane.clone(), epoch));
    ledger.groups.ensure(group);
    if let Some(state) = ledger.groups.switchover_mut(group, SwitchoverKey(())) {
        *state.changed_at = cooldowns_from;
    }
    ledger.groups.set_cut(group, practised.map_or(kind != Kind::Planned, |well| !well));
    entry.routed.insert(group.clone());
    entry.applied.push(Applied::Routed(group.clone()));
    let text = reasons::routed(&group, &plane, &epoch);
    ledger.emit(entry, EventKind::Route, Some(group.clone()), text);
    epoch
}

/// Stores the health votes on which a step is based, if there are any.
fn note_votes(ledger: &mut Ledger, id: SwitchoverId, round: Option<QuestionId>, group: &GroupName) {
    let Some(round) = round else { return };
    let votes = votes_about(ledger, round, group);
    ledger.switchovers.change(id, |s| {
        s.question = Some(round);
        s.ballots = votes;
    });
}
