//! The leader's part in the drills of whole planes and in evacuations: it logs what the agents and the
//! gateways report, and starts the scheduled drills. The ledger ignores news that it has had.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use biplane_model::{Collect as _, GroupName, Moment, Reason, Verdict, WallTime, reasons};
use serde::{Deserialize, Serialize};

use crate::controller::alarm::conditions::Conditions;
use crate::controller::paths::crossings::Agent;
use crate::controller::paths::survey::Survey;
use crate::controller::soft_state::SoftState;
use crate::controller::users::records::UserRecords;
use crate::controller::{Context, Sink, limits};
use crate::drill::limits::{CROSSINGS_SEARCHED, LEAST_PEAK, LOAD_OVER, PAGES_JUDGED};
use crate::drill::{
    AddressFamily, CarriedLoad, Cut, CutExtent, CutScope, PageCopies, PageResult, Pages, SiteDrill,
    SiteDrillKind, SiteDrillState as State,
};
use crate::ledger::{AlarmKind, Command, Evacuation, Ledger, StandbyNews};
use crate::schedule::Schedule;

/// An agent that is silent for this long is about to lose its cut.
const AGENT_SILENCE: Duration = Duration::from_secs(4);
/// Time between two looks at the peaks and the schedules.
const SLOW_LOOK: Duration = Duration::from_secs(5);
/// A scheduled drill that has not started this long after its time is left out.
const START_WITHIN_MS: u64 = 60_000;
/// A shorter stay than `LOAD_OVER` loses this much to the delay of the gateways' reports.
const LOAD_MARGIN: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct SiteWatch {
    look_at: Moment,
}

impl SiteWatch {
    pub(crate) fn watch(&mut self, cx: &Context, out: &mut Sink, soft: &SoftState) {
        let Some(survey) = soft.survey(cx) else {
            return;
        };
        let mut news = Vec::from_iter(served_worse(cx, &soft.served));
        if let Some(drill) = cx.ledger.site_drill() {
            news.extend(drill.cut.and_then(|cut| about_cut(cx, soft, &survey, drill, cut)));
            news.extend(carried(cx, &soft.served, drill));
            news.extend(cut_hurts(cx, &soft.served, drill));
        }
        if cx.now >= self.look_at {
            self.look_at = cx.now + SLOW_LOOK;
            news.extend(peaks(cx, &soft.served));
            news.extend(due(cx, &survey));
        }
        news.into_iter().for_each(|news| out.propose(Command::Standby(news)));
    }
}

fn about_cut(
    cx: &Context,
    soft: &SoftState,
    survey: &Survey<'_>,
    drill: &SiteDrill,
    cut: Cut,
) -> Option<StandbyNews> {
    let agents: Vec<Agent<'_>> = survey.agents_on(&drill.plane).collect();
    let failed = |why| Some(StandbyNews::CutFailed { drill: drill.id, why });
    for Agent { report, .. } in &agents {
        if let Some(fault) = &report.fault {
            return failed(reasons::cut_agent_fails(&report.agent, fault));
        }
    }
    let confirms =
        |it: &&Agent<'_>| it.silence <= AGENT_SILENCE && it.report.round == Some(cut.round);
    let confirming: BTreeSet<_> =
        agents.iter().filter(confirms).map(|it| &it.report.agent).collect_set();
    let Some(made) = cut.made else {
        let mut expected = agents.iter().map(|it| &it.report.agent).chain(&drill.agents);
        let is_made = !confirming.is_empty() && expected.all(|it| confirming.contains(it));
        return is_made.then(|| StandbyNews::CutMade {
            round: cut.round,
            agents: confirming.into_iter().cloned().collect_set(),
            by_hook: agents.iter().any(|it| !it.report.watches),
            hosts_without_agent: survey.hosts_without_agent(&drill.plane),
            extent: survey.cut_order(&drill.plane).map(|order| {
                let is_proved =
                    |family: &_| agents.iter().all(|it| it.report.proved.contains(family));
                let proved = AddressFamily::ALL.into_iter().filter(is_proved).collect_set();
                CutExtent { networks: order.networks, proved }
            }),
        });
    };
    if let Some(agent) = drill.agents.iter().find(|it| !confirming.contains(it)) {
        return failed(reasons::cut_agent_silent(agent));
    }
    let lasted = Duration::from_millis(cx.wall_now().0.saturating_sub(made.wall.0));
    let seen = survey.crossings(&drill.plane, lasted + AGENT_SILENCE).into_iter();
    let is_new = |it: &_| {
        cut.scope == CutScope::All && drill.crossings.iter().all(|known| known.crossing != *it)
    };
    let room = CROSSINGS_SEARCHED.saturating_sub(drill.crossings.len());
    let new: Vec<_> = seen.filter(is_new).take(room).collect();
    let pages = changed_pages(cx, soft, drill, cut);
    (!new.is_empty() || !pages.is_empty()).then(|| {
        let servers = survey.servers(&drill.home);
        let crossings = new.into_iter().map(|it| servers.name(it)).collect();
        StandbyNews::Seen { round: cut.round, pages, crossings }
    })
}

/// Returns the pages whose result in this round differs from the drill's record.
fn changed_pages(cx: &Context, soft: &SoftState, drill: &SiteDrill, cut: Cut) -> Pages<PageResult> {
    let mut of_gateways: BTreeMap<(&GroupName, &String), Vec<PageCopies>> = BTreeMap::new();
    let reports = soft.paths.reports().carriers(cx.now).filter_map(|it| it.under_cut.as_ref());
    for (group, pages) in reports.filter(|it| it.round == cut.round).flat_map(|it| &it.pages) {
        pages.iter().for_each(|(path, it)| of_gateways.entry((group, path)).or_default().push(*it));
    }
    let open = cx.ledger.proofs(&drill.plane).into_iter().flat_map(|it| &it.open);
    let suspects: BTreeSet<&String> = open.filter_map(|it| it.finding.page.as_ref()).collect_set();
    let mut judged: usize = drill.pages.values().map(BTreeMap::len).sum();
    let mut changed = Pages::new();
    for ((group, path), copies) in of_gateways {
        let result = PageCopies::together(&copies).result(cut.scope);
        let is_news = if drill.state == State::Searching {
            let page = drill.broken.get(group).and_then(|pages| pages.get(path));
            page.is_some_and(|page| page.latest != Some(result))
        } else if let Some(known) = drill.pages.get(group).and_then(|pages| pages.get(path)) {
            *known != result
        } else {
            // Some room is kept, so that a crawler's pages cannot push out one that fails.
            let room = match result {
                _ if result.fails() || suspects.contains(path) => PAGES_JUDGED,
                PageResult::Unsure => PAGES_JUDGED / 8,
                _ => PAGES_JUDGED / 4 * 3,
            };
            let fits = judged < room;
            judged += usize::from(fits);
            fits
        };
        if is_news && !drill.asleep.contains(group) {
            changed.entry(group.clone()).or_default().insert(path.clone(), result);
        }
    }
    changed
}

/// Finds a group whose users an isolation drill has begun to hurt. The test is that of a move, because
/// the alarm's is made to avoid pages, and takes longer.
fn cut_hurts(cx: &Context, records: &UserRecords, drill: &SiteDrill) -> Option<StandbyNews> {
    let is_cut =
        drill.kind == SiteDrillKind::Isolation && drill.stayed.is_some() && drill.cut.is_some();
    drill.groups.iter().filter(|_| is_cut).find_map(|group| {
        let what = records.worse_than_before(cx, group, drill.began.wall, drill.began.wall)?;
        let why = reasons::cut_users_failed(group, &drill.home, &what);
        Some(StandbyNews::CutHurts { drill: drill.id, group: group.clone(), why })
    })
}

fn carried(cx: &Context, records: &UserRecords, drill: &SiteDrill) -> Option<StandbyNews> {
    let is_loaded = drill.kind == SiteDrillKind::Site && drill.state == State::Staying;
    let stayed = drill.stayed.filter(|_| is_loaded)?;
    let over = LOAD_OVER.min(Duration::from_millis(drill.stay_ms).saturating_sub(LOAD_MARGIN));
    let load = records.load(cx.wall_now(), over, stayed.wall)?;
    let before = drill.load.as_ref().map_or(0, CarriedLoad::total);
    (load.total() > before + before / 100).then_some(StandbyNews::Carried { drill: drill.id, load })
}

fn peaks(cx: &Context, records: &UserRecords) -> Option<StandbyNews> {
    let now = cx.wall_now();
    let mut rates = records.load(now, LOAD_OVER, WallTime::default())?.per_minute;
    rates.retain(|group, rate| {
        *rate >= LEAST_PEAK && cx.ledger.peaks().get(group).is_none_or(|it| it.is_news(now, *rate))
    });
    (!rates.is_empty()).then_some(StandbyNews::Peaks(rates))
}

fn due(cx: &Context, survey: &Survey<'_>) -> Option<StandbyNews> {
    let now = cx.cluster_time().filter(|_| cx.clocks_agree_within(limits::SCHEDULE_CLOCKS_MS))?;
    cx.ledger.config()?.site_drills.iter().find_map(|regular| {
        let schedule = Schedule::read(&regular.when).ok()?;
        let at = schedule.next(WallTime(now.0.saturating_sub(START_WITHIN_MS)))?;
        let mut drills = cx.ledger.site_drills().values();
        let has_begun = drills.any(|it| it.scheduled == Some(at) && it.kind == regular.wish.kind);
        (at <= now && !has_begun && schedule.barred(at).is_none()).then(|| StandbyNews::Due {
            wish: regular.wish.clone(),
            at,
            against: survey.against_cut(&regular.wish),
        })
    })
}

/// Finds a group whose users are served worse since the last evacuation began, while that is watched.
fn served_worse(cx: &Context, records: &UserRecords) -> Option<StandbyNews> {
    let ledger = &cx.ledger;
    let evacuation = ledger.last_evacuation()?;
    let drill = ledger.site_drill().filter(|it| it.evacuation == Some(evacuation.id));
    let is_drilled = drill.is_some_and(|it| it.state != State::Returning);
    // No group returns to a plane that a person has excluded.
    let is_final = evacuation.stopped.is_some() && ledger.drained().contains_key(&evacuation.plane);
    if !is_drilled && (evacuation.watch.is_none() || is_final) {
        return None;
    }
    let to = ledger.config()?.other_plane(&evacuation.plane)?;
    let can_return = |group: &&GroupName| {
        !evacuation.returning.contains_key(*group)
            && !evacuation.not_returned.contains_key(*group)
            && (is_drilled || ledger.reported(group, &evacuation.plane).good())
    };
    let departed: BTreeSet<&GroupName> = evacuation.departed().collect();
    let away: BTreeSet<&GroupName> = departed.iter().copied().filter(can_return).collect();
    let last = *away.last()?;
    let quiet_since = quiet_since(ledger, evacuation);
    let is_there = |group: &GroupName| ledger.routes().get(group).is_some_and(|it| it.plane == *to);
    ledger.routes().keys().find_map(|group| {
        let has_left = departed.contains(group) || evacuation.returned.contains(group);
        // The groups that were on the other plane before suffer from those that arrive. That stops the
        // evacuation and returns one group, since their failures may have another cause.
        let is_resident = !has_left && is_there(group) && evacuation.stopped.is_none();
        if !away.contains(group) && !is_resident {
            return None;
        }
        // While databases move, their callers on both planes are down for a moment.
        let is_tested = drill.is_some_and(|it| it.state == State::Staying);
        let is_down =
            (is_tested || !is_resident) && is_there(group) && ledger.reported(group, to).fails();
        let is_paused =
            ledger.in_flight(group) || ledger.is_paused_as_planned(group, cx.wall_now());
        let down = ledger.unhealthy(group, to).filter(|_| is_down && !is_paused);
        let why = down.or_else(|| {
            let what = records.worse_than_before(cx, group, evacuation.began.wall, quiet_since?)?;
            Some(reasons::served_worse(group, to, &what))
        })?;
        let group = if is_resident && !is_drilled { last } else { group }.clone();
        Some(StandbyNews::ServedWorse { evacuation: evacuation.id, group, why })
    })
}

/// Returns the time from which failures count against the other plane. The move of an exclusive group
/// interrupts its users and its callers on purpose, so this is `None` during one.
fn quiet_since(ledger: &Ledger, evacuation: &Evacuation) -> Option<WallTime> {
    let moved = evacuation.departed().chain(&evacuation.returned);
    let exclusive = moved.filter(|it| ledger.is_exclusive(it));
    exclusive.filter_map(|it| ledger.last_switchover(it)).try_fold(
        evacuation.began.wall,
        |since, it| {
            let ended = it.steps.last().filter(|_| it.state.ended())?;
            Some(since.max(ended.wall))
        },
    )
}

/// Adds the alarms for groups that a site drill has left behind, and for scheduled drills that failed.
pub(crate) fn conditions(ledger: &Ledger, all: &mut Conditions) {
    let evacuation = ledger.last_evacuation();
    if let Some((evacuation, drill)) = evacuation.and_then(|it| Some((it, it.drill?))) {
        let home = &evacuation.plane;
        for group in evacuation.not_returned.keys() {
            if let Some(route) = ledger.routes().get(group).filter(|it| it.plane != *home) {
                let text = reasons::drill_left_group_away(&drill.id, group, &route.plane, home);
                all.add(AlarmKind::Drill, &format!("{group} away"), text).group =
                    Some(group.clone());
            }
        }
    }
    let scheduled = ledger.config().into_iter().flat_map(|it| &it.site_drills);
    for kind in scheduled.map(|it| it.wish.kind) {
        if let Some(text) = scheduled_failure(ledger, kind) {
            all.add(AlarmKind::Drill, &format!("{kind} drill"), text);
        }
    }
}

fn scheduled_failure(ledger: &Ledger, kind: SiteDrillKind) -> Option<Reason> {
    let mut ended = ledger.site_drills().values().rev().filter(|it| it.ended.is_some());
    let has_passed = |it: &SiteDrill| it.verdict == Some(Verdict::Succeeded) && !it.is_unverified();
    let last = ended.find(|it| it.kind == kind && (it.scheduled.is_some() || has_passed(it)))?;
    // A finding opens the alarm `not-ready`.
    (!has_passed(last) && last.findings.is_empty())
        .then(|| reasons::scheduled_site_drill_failed(&last.id, &kind, &last.result(), &last.why))
}

/// Describes the running drill of a whole plane, for `status`.
pub(crate) fn describe_running(ledger: &Ledger) -> Option<String> {
    let SiteDrill { id, kind, plane, home, state, cut, .. } = &**ledger.site_drill()?;
    let what = match kind {
        SiteDrillKind::Isolation => format!("cuts {plane} off from {home}"),
        SiteDrillKind::Site if cut.is_some() => {
            format!("runs all groups on {plane}, without {home}")
        }
        SiteDrillKind::Site => format!("moves all groups to {plane} and back: {state}"),
    };
    Some(format!("{id} {what}; `biplane drill abort` ends it"))
}
