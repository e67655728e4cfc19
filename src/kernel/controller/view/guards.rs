//! Describes a group's conditions (guards): the current ones for an explanation, and past ones for
//! a switchover's record.

use std::time::Duration;

use biplane_model::{Field, Reasons, reasons, span_words};

use super::states::ConditionName;
use crate::controller::GuardStatus;
use crate::policy::{Hold, Mode};
use crate::switchover::Guards;

/// Returns each condition with its value, in order of importance.
pub(crate) fn guard_statuses(guards: &Guards) -> Vec<GuardStatus> {
    // Conditions that only block automatic failover do not block an approved one.
    let own = |name: &str, hold: Option<Hold>, otherwise: String| match hold {
        Some(hold) if guards.approved => GuardStatus {
            value: format!("{hold}; a person approved"),
            ..guard_for(name, true, &hold)
        },
        hold => held_by(name, hold, &otherwise),
    };
    let Guards { source, source_out, target, target_good, .. } = guards;
    let drained = guards.drained.clone().map(Hold::TargetDrained);
    let not_out = if *source_out { "" } else { "no outage: " };
    let mut all = vec![
        GuardStatus {
            value: format!("{not_out}{source}"),
            ..guard_for("source", *source_out, source)
        },
        guard_for(ConditionName::Target.as_str(), *target_good, target),
        held_by("drain", drained, "not excluded"),
        held_by("flap", guards.unstable.then_some(Hold::TargetUnstable), "not flapping"),
        own(
            ConditionName::Freeze.as_str(),
            guards.frozen.clone().map(Hold::Frozen),
            "not frozen".to_owned(),
        ),
        own("dwell", dwell_hold(guards), dwell_words(guards)),
        own("budget", budget_hold(guards), budget_words(guards)),
        held_by(
            ConditionName::InFlight.as_str(),
            guards.in_flight.then_some(Hold::InFlight),
            "no switchover under way",
        ),
        sites(guards, own),
        guard(
            "mode",
            guards.mode == Mode::Auto || guards.approved,
            if guards.approved {
                format!("{}: a person approved", guards.mode)
            } else {
                guards.mode.clone()
            },
        ),
    ];
    if !guards.forbidden.is_empty() {
        all.push(guard_for("rules", false, &reasons::several(&guards.forbidden)));
    }
    all
}

fn dwell_hold(guards: &Guards) -> Option<Hold> {
    let left_ms = guards.dwell_left_ms;
    (left_ms > 0).then_some(Hold::Dwell { left_ms })
}

fn dwell_words(guards: &Guards) -> String {
    if guards.dwell_waived {
        return "it runs, but does not hold a group on a failed plane".to_owned();
    }
    match guards.dwell_ms {
        0 => "none".to_owned(),
        ms => format!("not within the cooldown of {}", span_words(Duration::from_millis(ms))),
    }
}

fn budget_hold(guards: &Guards) -> Option<Hold> {
    let used = guards.budget_used;
    let used_up = guards.budget.is_some_and(|switches| used >= switches);
    used_up.then_some(Hold::Budget { used, left_ms: guards.budget_left_ms })
}

fn budget_words(guards: &Guards) -> String {
    let window = span_words(Duration::from_millis(guards.budget_window_ms));
    guards.budget.map_or_else(
        || "no limit".to_owned(),
        |switches| format!("{} of {switches} used in {window}", guards.budget_used),
    )
}

/// Returns the `sites` condition. Which sites voted against the active plane only matters in an
/// outage, because a healthy plane gets no such votes.
fn sites(guards: &Guards, own: impl Fn(&str, Option<Hold>, String) -> GuardStatus) -> GuardStatus {
    let hold = if guards.sites < 3 {
        Some(Hold::TooFewSites)
    } else {
        (!guards.two_sites_voted && guards.source_out).then_some(Hold::OneSiteVoted)
    };
    let otherwise = if guards.source.is_like(&reasons::users_fail_behind_checks(&0_usize)) {
        "at least two gateways agree"
    } else if guards.two_sites_voted {
        "health votes come from at least two sites"
    } else {
        "no health votes against the active plane"
    };
    own("sites", hold, otherwise.to_owned())
}

fn guard(name: &str, open: bool, value: String) -> GuardStatus {
    GuardStatus { guard: name.to_owned(), open, value, reasons: Reasons::default() }
}

/// Returns a condition whose value is a structured explanation (`Reason`).
fn guard_for(name: &str, open: bool, why: &dyn Field) -> GuardStatus {
    let why = why.reason();
    GuardStatus { reasons: Reasons::of("value", &why), ..guard(name, open, why.to_string()) }
}

/// Returns a condition that is blocked by `hold`, or else met with the value `otherwise`.
fn held_by(name: &str, hold: Option<Hold>, otherwise: &str) -> GuardStatus {
    hold.map_or_else(
        || guard(name, true, otherwise.to_owned()),
        |hold| guard_for(name, false, &hold),
    )
}
