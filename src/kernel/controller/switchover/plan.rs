//! The dry run of a switchover: its steps, obstacles and warnings.

use std::collections::BTreeSet;
use std::time::Duration;

use biplane_model::{Field as _, GroupName, MaxLoss, PlaneName, spoken_span};

use crate::controller::compare::advice;
use crate::controller::compare::shown::Advice;
use crate::controller::lease::holders::Holders;
use crate::controller::request::refusals::refusal;
use crate::controller::round::standby::is_up_by_reports;
use crate::controller::soft_state::SoftState;
use crate::controller::{Context, Plan, Response};
use crate::ledger::{Authorization, Evidence, Ledger, Move, RefusalReason, SwitchCommand, limits};
use crate::policy::{Facts, WhenBothDown};
use crate::switchover::{
    AcceptedLoss, FORCED_STEPS, FORCED_STEPS_EXCLUSIVE, Kind, PLANNED_STEPS,
    PLANNED_STEPS_EXCLUSIVE,
};

/// The usual time for a hold's first stages, a database's clean stop and its promotion.
const STORES_CHANGE_ROLES: Duration = Duration::from_secs(3);

/// Returns the plan without changing anything. The ledger judges it by the same rules as the real
/// command.
pub(crate) fn plan(
    cx: &Context,
    soft: &SoftState,
    command: &SwitchCommand,
    by: Authorization,
) -> Response {
    let SwitchCommand { moved, kind, .. } = command;
    let Move { group, to, .. } = moved;
    let against = cx.ledger.against_switch(command, by);
    let unknown = against.iter().find(|reason| {
        matches!(reason, RefusalReason::NoSuchGroup(_) | RefusalReason::NoSuchPlane(_))
    });
    if let Some(unknown) = unknown {
        return Response::Refused(refusal(&cx.ledger, unknown));
    }
    let (Some(facts), Some(route)) =
        (cx.ledger.facts_toward(group, to, Evidence::Reports), cx.ledger.routes().get(group))
    else {
        return Response::Refused(refusal(&cx.ledger, &RefusalReason::NoSuchGroup(group.clone())));
    };
    let there = against.contains(&RefusalReason::AlreadyThere(to.clone()));
    let mut obstacles: Vec<String> = against.iter().flat_map(RefusalReason::each).collect();
    let exclusive = cx.ledger.tenure(group).is_some();
    let wakes = cx.ledger.wake_hook(group).is_some() && !there;
    if *kind == Kind::Planned && !there && !wakes {
        obstacles.extend(not_up(&facts, exclusive));
    }
    let mut warnings = before_a_switch(cx, &soft.holders, moved, *kind);
    let unreachable = soft.survey(cx).filter(|_| !there).and_then(|it| it.unreachable(group, to));
    let list = if *kind == Kind::Planned { &mut obstacles } else { &mut warnings };
    let silent = soft.holders.listener(cx).silent_standby(&cx.ledger, group, to);
    list.extend(unreachable.into_iter().chain(silent).map(|why| why.to_string()));
    warnings.extend(cx.ledger.not_known_repaired(group, to).map(|it| it.to_string()));
    warnings.extend(cx.ledger.database_warnings(group));
    let learned = soft.comparing.learned();
    warnings.extend(learned.capacity_warning(&cx.ledger, group, to).map(|it| it.to_string()));
    let advice = advice::now(&cx.ledger, learned, group).filter(|_| *to != route.plane);
    if *kind == Kind::Forced && *to == facts.target_name && !facts.target.good() {
        let words = facts.target.words();
        warnings
            .push(format!("{to} is not healthy, and a forced switchover ignores that: {words}"));
    }
    let steps = match kind {
        _ if there => &[],
        Kind::Forced if exclusive => FORCED_STEPS_EXCLUSIVE,
        Kind::Forced => FORCED_STEPS,
        _ if exclusive => PLANNED_STEPS_EXCLUSIVE,
        Kind::Planned | Kind::Automatic | Kind::Approved => PLANNED_STEPS,
    };
    let mut steps: Vec<String> = steps.iter().map(|step| (*step).to_owned()).collect();
    if wakes && *kind == Kind::Planned {
        steps.insert(0, format!("wake: run the hook `wake`, and wait until {to} is healthy"));
        warnings.extend(waking_warning(&cx.ledger, group, to));
    } else if wakes {
        steps.insert(0, format!("wake: run the hook `wake`, without waiting for {to}"));
    }
    if let Some(data) = data_step(&cx.ledger, command)
        && let Some(fence) = steps.iter().position(|step| step.starts_with("fence:"))
    {
        steps.insert(fence + 1, data);
    }
    if let Some(fence) =
        steps.iter().position(|step| step.starts_with("fence:")).filter(|_| *kind == Kind::Planned)
    {
        let stopped: BTreeSet<&str> =
            cx.ledger.processes_stopped_by(group).map(|(group, _)| group.as_str()).collect();
        if !stopped.is_empty() {
            let groups = Vec::from_iter(stopped).join(", ");
            steps.insert(
                fence,
                format!("stop: stop the processes of {groups}; a failure cancels the move"),
            );
        }
        warnings.extend(pause(cx, group));
    }
    let loss = cx.ledger.data_loss(group, to).filter(|it| !it.is_within(MaxLoss::None));
    if *kind == Kind::Forced && !there {
        warnings.extend(loss.map(|it| format!("unless {to} catches up, {}", it.reason())));
    }
    // If the route's own plane is reopened after a fence, or takes all users of a split, the source
    // is the other plane.
    let other = cx.ledger.config().and_then(|config| config.other_plane(to));
    let from = other.filter(|_| !there).unwrap_or(&route.plane);
    Response::Plan(Plan {
        group: group.clone(),
        epoch: route.epoch,
        from: from.to_string(),
        to: to.to_string(),
        steps,
        obstacles,
        warnings,
        advice: advice.map(Advice::from),
    })
}

/// Returns a warning if waking `to` may not make it healthy.
pub(crate) fn waking_warning(ledger: &Ledger, group: &GroupName, to: &PlaneName) -> Option<String> {
    let failed = ledger.waking_failure(group, to).map(|why| format!("last time, {why}"));
    failed.or_else(|| {
        (ledger.was_left_broken(group, to) && !is_up_by_reports(ledger, group, to))
            .then(|| format!("{to} had failed when {group} left it, and is still not healthy"))
    })
}

/// Describes how long a planned move of an application makes its users wait, by the last measurements.
fn pause(cx: &Context, group: &GroupName) -> Option<String> {
    cx.ledger.database(group)?;
    let copy = cx.ledger.copy_time(group);
    let start = cx
        .ledger
        .processes_stopped_by(group)
        .filter_map(|(_, it)| it.start_took_ms)
        .max()
        .map(Duration::from_millis);
    let parts = [
        copy.map(|it| format!("the last copy of the files took {}", spoken_span(it))),
        start.map(|it| format!("the last start took {}", spoken_span(it))),
    ];
    let measured = Some(Vec::from_iter(parts.into_iter().flatten()))
        .filter(|it| !it.is_empty())?
        .join(", and ");
    let pause = copy.unwrap_or_default() + start.unwrap_or_default() + STORES_CHANGE_ROLES;
    let limit = limits::USERS_HELD_FOR_RESTART;
    let beyond = if pause > limit {
        format!("; after {}, their requests fail", spoken_span(limit))
    } else {
        String::new()
    };
    Some(format!(
        "users wait about {}, plus the time that the application takes to stop: {measured}{beyond}",
        spoken_span(pause)
    ))
}

/// Returns the step in which a switchover of a database waits for the standby.
fn data_step(ledger: &Ledger, command: &SwitchCommand) -> Option<String> {
    let (settings, _) = ledger.database(&command.moved.group).filter(|(_, it)| it.adopted)?;
    let limit = if command.kind == Kind::Planned { MaxLoss::None } else { settings.max_loss };
    let allowed = match command.accept_loss {
        Some(AcceptedLoss::Any) => {
            return Some("catch up: promote the standby, whatever writes it lacks".to_owned());
        }
        Some(AcceptedLoss::AtMost(span)) => limit.max(MaxLoss::AtMost(span)),
        None => limit,
    };
    let goal = match allowed {
        MaxLoss::None => "has every write of the old primary".to_owned(),
        MaxLoss::AtMost(_) => format!("lacks at most the writes of the last {allowed}"),
    };
    Some(format!("catch up: wait until the standby {goal}"))
}

/// Returns the warnings that an operator should see before moving a group.
fn before_a_switch(cx: &Context, holders: &Holders, moved: &Move, kind: Kind) -> Vec<String> {
    let Move { group, to, .. } = moved;
    let mut warnings = holders.listener(cx).before_a_switch(&cx.ledger, group, to);
    warnings.extend(cx.ledger.passed_over(group, to, kind).iter().map(ToString::to_string));
    let tried = cx.ledger.groups().get(group).and_then(|state| state.tried.as_ref());
    let bad = tried.filter(|tried| !tried.well && tried.plane == *to);
    warnings.extend(bad.map(|tried| {
        format!(
            "{to} did not serve users well when a gradual shift tried it on {}: {}",
            tried.at, tried.why
        )
    }));
    warnings
}

/// Returns an obstacle if the target is not up. The switchover would start, but its precheck would
/// fail.
fn not_up(facts: &Facts<'_>, exclusive: bool) -> Option<String> {
    if facts.target.good() {
        return None;
    }
    let both = facts.policy.when_both_down == WhenBothDown::Refuse;
    let rule = if both { " (when_both_down = \"refuse\")" } else { "" };
    let stands_by = if exclusive {
        "; the health checks of an exclusive group must also pass on the standby plane"
    } else {
        ""
    };
    Some(format!("the target is not up: {}{rule}{stands_by}", facts.target.words()))
}
