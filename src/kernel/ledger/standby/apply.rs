//! Applies the commands and steps of isolation drills and site drills.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::{
    CutRound, DrillId, GroupName, LedgerTime, Reason, Reasons, Verdict, WallTime, reasons,
};

use super::command::{SiteDrillCommand, StandbyNews};
use super::next::{Step, next_step, unmade};
use super::{proof, search};
use crate::drill::{
    Cut, CutScope, DrillFinding, NamedCrossing, PageResult, Pages, SiteDrill, SiteDrillKind,
    SiteDrillState as State, SiteDrillWish, limits,
};
use crate::ledger::author::shortened;
use crate::ledger::drill::apply::note_drilled;
use crate::ledger::evacuation::apply::{follow_evacuation, start_evacuation};
use crate::ledger::evacuation::back::{return_all, served_worse};
use crate::ledger::evacuation::command::EvacuationDrill;
use crate::ledger::limits::{SHIFTS_AT_ONCE, SITE_DRILLS_KEPT, SITE_OBSTACLES};
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{
    Applied, EvacuateCommand, EventKind, Outcome, RefusalReason, RequestKey, Ruleset, SCHEDULE,
};

pub(crate) fn start_site_drill(
    ledger: &mut Ledger,
    entry: &mut Entry,
    SiteDrillCommand { by, wish, .. }: SiteDrillCommand,
) -> Outcome {
    let obstacles = ledger.against_site_drill(&wish, false);
    begin(ledger, entry, by, wish, None, &obstacles).map(Outcome::Drill).into()
}

fn begin(
    ledger: &mut Ledger,
    entry: &mut Entry,
    by: String,
    wish: SiteDrillWish,
    scheduled: Option<WallTime>,
    obstacles: &[Reason],
) -> Result<DrillId, RefusalReason> {
    let [plane, home] = ledger.planes_of(&wish)?.map(Clone::clone);
    let id = DrillId { index: entry.index, nth: entry.drills_started };
    entry.drills_started += 1;
    let is_asleep = |it: &&GroupName| ledger.is_asleep(it, &plane);
    let isolates = wish.kind == SiteDrillKind::Isolation;
    let takes_part = |it: &&GroupName| ledger.has(Ruleset::V14) && !(isolates && is_asleep(it));
    let drill = SiteDrill {
        id,
        kind: wish.kind,
        asleep: ledger.routes().keys().filter(|it| isolates && is_asleep(it)).cloned().collect(),
        groups: ledger.routes().keys().filter(takes_part).cloned().collect(),
        extent: None,
        plane,
        home,
        by,
        scheduled,
        stay_ms: wish.stay_ms.min(biplane_model::whole_ms(wish.longest_stay())),
        cuts: wish.cuts || isolates,
        reason: shortened(wish.reason),
        config: ledger.config_version(),
        state: State::Moving,
        began: ledger.stamp(),
        stayed: None,
        ended: None,
        until: None,
        evacuation: None,
        cut: None,
        agents: BTreeSet::new(),
        by_hook: false,
        hosts_without_agent: BTreeSet::new(),
        crossings: Vec::new(),
        searched: 0,
        pages: BTreeMap::new(),
        broken: BTreeMap::new(),
        load: None,
        verdict: None,
        why: Reason::default(),
        findings: Vec::new(),
        not_tested: Vec::new(),
        reasons: Reasons::default(),
    };
    let text =
        reasons::site_drill_started(&id, &drill.kind, &drill.plane, &drill.by, &drill.reason);
    ledger.emit(entry, EventKind::Drill, None, text);
    let drill = Arc::new(drill);
    Arc::make_mut(&mut ledger.standby.records).drills.insert(id, Arc::clone(&drill));
    if !obstacles.is_empty() {
        let why = reasons::several(&obstacles.to_vec());
        ledger.standby.change(id, |it| (it.verdict, it.why) = (Some(Verdict::Refused), why));
        end(ledger, entry, id);
        return Ok(id);
    }
    Arc::make_mut(&mut ledger.standby.records).running = Some(id);
    if isolates {
        take_step(ledger, entry, &drill, Step::Stay);
    } else {
        let command = EvacuateCommand {
            request: RequestKey::OF_NO_CLIENT,
            by: drill.by.clone(),
            plane: drill.home.clone(),
            at_once: u32::try_from(SHIFTS_AT_ONCE).unwrap_or(1),
            watch_ms: None,
            reason: format!("drill {id}"),
        };
        let of_drill = EvacuationDrill { id, step_ms: wish.step_ms };
        let evacuation = start_evacuation(ledger, entry, command, Some(of_drill));
        ledger.standby.change(id, |it| it.evacuation = Some(evacuation));
    }
    Ok(id)
}

/// Returns `None` if the id is not that of a drill of a whole plane.
pub(crate) fn abort_site_drill(
    ledger: &mut Ledger,
    entry: &mut Entry,
    id: DrillId,
    by: &Reason,
) -> Option<Outcome> {
    let drill = ledger.site_drills().get(&id).cloned()?;
    match drill.state {
        State::Ended => return Some(Outcome::Refused(RefusalReason::DrillEnded(id))),
        State::Returning => {}
        _ => take_step(
            ledger,
            entry,
            &drill,
            Step::Stop(Verdict::Interrupted, reasons::aborted_by(by)),
        ),
    }
    Some(Outcome::Done {})
}

/// Ends the running drill, if any, and leaves its groups where they are.
pub(crate) fn end_site_drill_now(ledger: &mut Ledger, entry: &mut Entry, why: Reason) {
    let Some(id) = ledger.site_drill().map(|it| it.id) else { return };
    ledger.standby.change(id, |it| {
        (it.cut, it.verdict, it.why) = (None, Some(Verdict::Interrupted), why);
    });
    end(ledger, entry, id);
}

/// Applies what the leader has learned. It repeats its news until they are applied, so old ones must
/// change nothing.
pub(crate) fn on_news(ledger: &mut Ledger, entry: &mut Entry, news: StandbyNews) {
    let running = ledger.site_drill().filter(|it| it.state != State::Returning).cloned();
    let in_round = |round| running.clone().filter(|it| it.cut.is_some_and(|it| it.round == round));
    match news {
        StandbyNews::Due { wish, at, against } => {
            let is_same = |it: &Arc<SiteDrill>| it.scheduled == Some(at) && it.kind == wish.kind;
            if !ledger.site_drills().values().any(is_same) {
                let mut obstacles = ledger.against_site_drill(&wish, true);
                obstacles.extend(against);
                // An error names a plane that was removed after the leader had read the schedule.
                let _ = begin(ledger, entry, SCHEDULE.to_owned(), wish, Some(at), &obstacles);
            }
        }
        StandbyNews::CutMade { round, agents, by_hook, hosts_without_agent, extent } => {
            let Some(drill) = in_round(round) else { return };
            if drill.cut.is_some_and(|cut| cut.made.is_none()) {
                ledger.standby.change(drill.id, |it| {
                    (it.agents, it.hosts_without_agent) = (agents, hosts_without_agent);
                    it.by_hook = by_hook;
                    // The rounds of the search cut less.
                    it.extent = it.extent.take().or(extent);
                });
                begin_wait(ledger, entry, &drill);
            }
        }
        StandbyNews::CutFailed { drill, why } => {
            if let Some(drill) = running.filter(|it| it.id == drill && it.cut.is_some()) {
                take_step(ledger, entry, &drill, unmade(&drill, ledger.bounded(why)));
            }
        }
        StandbyNews::CutHurts { drill, group, why } => {
            if let Some(drill) = running.filter(|it| it.id == drill && it.cut.is_some()) {
                take_step(ledger, entry, &drill, Step::Fail(group, why));
            }
        }
        StandbyNews::Seen { round, pages, crossings } => {
            if let Some(drill) = in_round(round) {
                ledger.standby.change(drill.id, |it| note_seen(it, pages, crossings));
            }
        }
        StandbyNews::Carried { drill, load } => {
            if running.is_some_and(|it| it.id == drill && it.state == State::Staying) {
                ledger.standby.change(drill, |it| it.load = Some(load));
            }
        }
        StandbyNews::ServedWorse { evacuation, group, why } => {
            match running.filter(|it| it.evacuation == Some(evacuation)) {
                Some(drill) => take_step(ledger, entry, &drill, Step::Fail(group, why)),
                None => served_worse(ledger, entry, evacuation, &group, why),
            }
        }
        StandbyNews::Peaks(rates) => {
            let (wall, routes) = (ledger.wall, Arc::clone(ledger.routes()));
            let peaks = Arc::make_mut(&mut ledger.standby.peaks);
            rates.into_iter().for_each(|(group, it)| peaks.entry(group).or_default().add(wall, it));
            peaks.retain(|group, _| routes.contains_key(group));
        }
    }
}

fn note_seen(drill: &mut SiteDrill, pages: Pages<PageResult>, crossings: Vec<NamedCrossing>) {
    for new in crossings {
        let is_known = drill.crossings.iter().any(|it| it.crossing == new.crossing);
        if !is_known && drill.crossings.len() < limits::CROSSINGS_SEARCHED {
            drill.crossings.push(new);
        }
    }
    let mut judged: usize = drill.pages.values().map(BTreeMap::len).sum();
    for (group, pages) in pages {
        for (path, result) in pages {
            if drill.state == State::Searching {
                if let Some(page) = drill.broken.get_mut(&group).and_then(|it| it.get_mut(&path)) {
                    page.latest = Some(result);
                }
            } else if let Some(known) = drill.pages.get_mut(&group).and_then(|it| it.get_mut(&path))
            {
                *known = result;
            } else if judged < limits::PAGES_JUDGED {
                judged += 1;
                drill.pages.entry(group.clone()).or_default().insert(path, result);
            }
        }
    }
}

/// Advances the running drill as far as the current state allows.
pub(crate) fn follow_site_drill(ledger: &mut Ledger, entry: &mut Entry) {
    // The loop ends, because each step leads to a later state, or to a round that waits for the agents.
    while let Some(drill) = ledger.site_drill().cloned()
        && let Some(step) = next_step(ledger, &drill)
    {
        take_step(ledger, entry, &drill, step);
        follow_evacuation(ledger, entry);
    }
}

fn take_step(ledger: &mut Ledger, entry: &mut Entry, drill: &SiteDrill, step: Step) {
    let (id, now) = (drill.id, ledger.time);
    match step {
        Step::Settle => ledger.standby.change(id, |it| {
            (it.state, it.until) = (State::Settling, Some(now + limits::SETTLED_WITHIN));
        }),
        Step::Stay => {
            ledger.standby.change(id, |it| it.state = State::Staying);
            if drill.cuts {
                order_cut(ledger, entry, drill, CutScope::All);
            } else {
                begin_wait(ledger, entry, drill);
            }
        }
        Step::Search(scope) => {
            ledger.standby.change(id, |it| {
                search::end_round(it, true);
                it.searched += usize::from(matches!(scope, CutScope::Only(_)));
                it.state = State::Searching;
            });
            order_cut(ledger, entry, drill, scope);
        }
        Step::Fail(group, what) => {
            let under_cut = drill.cut.is_some();
            let what = ledger.bounded(what);
            let text = if under_cut { search::with_suspects(drill, &what) } else { what };
            let finding = DrillFinding { group, page: None, under_cut, text };
            ledger.standby.change(id, |it| it.findings.push(finding));
            turn_back(ledger, entry, id, Verdict::Failed, Reason::default());
        }
        Step::Complete => match search::incomplete_cut(drill) {
            Some(why) => turn_back(ledger, entry, id, Verdict::Interrupted, why),
            None => turn_back(ledger, entry, id, Verdict::Succeeded, proof::passed(drill)),
        },
        Step::Stop(verdict, why) => turn_back(ledger, entry, id, verdict, why),
        Step::End => end(ledger, entry, id),
    }
    entry.applied.push(Applied::Drill(id));
    ledger.set_timers();
}

/// Begins a round. The revision tells the agents and the gateways.
fn order_cut(ledger: &mut Ledger, entry: &Entry, drill: &SiteDrill, scope: CutScope) {
    let number = drill.cut.map_or(0, |cut| cut.round.number + 1);
    let cut = Cut { round: CutRound { drill: drill.id, number }, scope, made: None };
    let until = ledger.time + limits::CUT_WITHIN;
    ledger.standby.change(drill.id, |it| (it.cut, it.until) = (Some(cut), Some(until)));
    ledger.routing.revise(entry.index);
}

/// Starts the time of the stay, or of a round of the search.
fn begin_wait(ledger: &mut Ledger, entry: &mut Entry, drill: &SiteDrill) {
    let (id, now) = (drill.id, ledger.stamp());
    ledger.standby.change(id, |it| {
        it.cut.iter_mut().for_each(|cut| cut.made = Some(now));
        it.until = Some(match it.stayed {
            Some(_) => now.at + limits::SEARCH_ROUND,
            None => LedgerTime(now.at.0.saturating_add(it.stay_ms)),
        });
        it.stayed.get_or_insert(now);
    });
    if drill.kind == SiteDrillKind::Site {
        let home = drill.cuts.then_some(&drill.home);
        ledger.emit(
            entry,
            EventKind::Drill,
            None,
            reasons::site_drill_stays(&id, &drill.plane, &home),
        );
    }
    ledger.routing.revise(entry.index);
    ledger.set_timers();
}

/// Ends the cut and the test, and sends the groups back. A finding fails the drill, however it ends.
fn turn_back(ledger: &mut Ledger, entry: &mut Entry, id: DrillId, verdict: Verdict, why: Reason) {
    ledger.standby.change(id, |it| {
        search::end_round(it, verdict == Verdict::Succeeded);
        it.findings.extend(search::findings(it));
        (it.cut, it.until, it.state) = (None, None, State::Returning);
        let texts: Vec<_> = it.findings.iter().take(SITE_OBSTACLES).map(|it| &it.text).collect();
        (it.verdict, it.why) = match texts.is_empty() {
            true => (Some(verdict), why),
            false => (Some(Verdict::Failed), reasons::several(&texts)),
        };
    });
    ledger.routing.revise(entry.index);
    let Some(drill) = ledger.site_drills().get(&id).cloned() else { return };
    proof::record(ledger, &drill);
    if let Some(evacuation) = drill.evacuation {
        return_all(ledger, entry, evacuation, &reasons::drill_over(&id));
    }
}

fn end(ledger: &mut Ledger, entry: &mut Entry, id: DrillId) {
    let Some(drill) = ledger.site_drills().get(&id).cloned() else { return };
    let evacuation = drill.evacuation.and_then(|id| ledger.evacuations().get(&id)).cloned();
    let (mut verdict, mut why) = (drill.verdict.unwrap_or(Verdict::Interrupted), drill.why.clone());
    let away = evacuation.iter().flat_map(|it| it.not_returned.keys()).take(SITE_OBSTACLES);
    if let away @ [_, ..] = &Vec::from_iter(away)[..] {
        why = reasons::site_drill_left(&why, &drill.plane, &away.to_vec());
        verdict = if verdict == Verdict::Succeeded { Verdict::Failed } else { verdict };
    }
    for group in evacuation.iter().flat_map(|it| &it.returned) {
        if verdict == Verdict::Succeeded {
            note_drilled(ledger, group);
        }
    }
    let text = if drill.is_unverified() && ledger.has(Ruleset::V14) {
        reasons::drill_ended_unverified(&id, &why)
    } else {
        reasons::ended_with_verdict(&id, &verdict, &why)
    };
    ledger.emit(entry, EventKind::Drill, None, text);
    let ended = ledger.stamp();
    ledger.standby.change(id, |it| {
        (it.state, it.ended, it.until) = (State::Ended, Some(ended), None);
        (it.verdict, it.why) = (Some(verdict), why);
    });
    let records = Arc::make_mut(&mut ledger.standby.records);
    records.running.take_if(|running| *running == id);
    if records.drills.len() > SITE_DRILLS_KEPT {
        let oldest = records.drills.keys().copied().find(|it| Some(*it) != records.running);
        records.drills.retain(|it, _| Some(*it) != oldest);
    }
    entry.applied.push(Applied::Drill(id));
    ledger.set_timers();
}
