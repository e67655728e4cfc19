//! Describes a group's conditions (guards): the current ones for an explanation, and past ones for
//! a switchover's record.

use std::time::Duration;

use biplane_model::{Field, Reasons, reasons, span_words};

use super::states::ConditionName;
use crate::controller::GuardStatus;
use crate::policy::{Hold, Mode};
use crate::switchover::Guards;

/// Returns each condition with its value, in order of importance.
pub(crate) fn condition_statuses(conditions: &Guards) -> Vec<GuardStatus> {
    // Conditions that only block automatic failover do not block an approved one.
    let own = |name: &str, hold: Option<Hold>, otherwise: String| match hold {
        Some(hold) if conditions.approved => GuardStatus {
            value: format!("{hold}; a person approved"),
            ..condition_for(name, true, &hold)
        },
        hold => held_by(name, hold, &otherwise),
    };
    let Guards { source, source_out, target, target_good, .. } = conditions;
    let excluded = conditions.drained.clone().map(Hold::TargetDrained);
    let not_out = if *source_out { "" } else { "no outage: " };
    let mut all = vec![
        GuardStatus {
            value: format!("{not_out}{source}"),
            ..condition_for("source", *source_out, source)
        },
        condition_for(ConditionName::Target.as_str(), *target_good, target),
        held_by("drain", excluded, "not excluded"),
        held_by("flap", flap_hold(conditions), flap_words(conditions)),
        own(
            ConditionName::Freeze.as_str(),
            conditions.frozen.clone().map(Hold::Frozen),
            "not frozen".to_owned(),
        ),
        own("dwell", cooldown_hold(conditions), cooldown_words(conditions)),
        own("budget", budget_hold(conditions), budget_words(conditions)),
        held_by(
            ConditionName::InFlight.as_str(),
            conditions.in_flight.then_some(Hold::InFlight),
            "no switchover under way",
        ),
        sites(conditions, own),
        guard(
            "mode",
            conditions.mode == Mode::Auto || conditions.approved,
            if conditions.approved {
                format!("{}: a person approved", conditions.mode)
            } else {
                conditions.mode.clone()
            },
        ),
    ];
    if !conditions.forbidden.is_empty() {
        all.push(condition_for("rules", false, &reasons::several(&conditions.forbidden)));
    }
    all
}

fn cooldown_hold(conditions: &Guards) -> Option<Hold> {
    let left_ms = conditions.dwell_left_ms;
    (left_ms > 0).then_some(Hold::Dwell { left_ms })
}

fn cooldown_words(conditions: &Guards) -> String {
    if conditions.dwell_waived {
        return "it runs, but does not hold a group on a failed plane".to_owned();
    }
    match conditions.dwell_ms {
        0 => "none".to_owned(),
        ms => format!("not within the cooldown of {}", span_words(Duration::from_millis(ms))),
    }
}

fn flap_hold(conditions: &Guards) -> Option<Hold> {
    (conditions.unstable && !conditions.flap_waived).then_some(Hold::TargetUnstable)
}

const fn flap_words(conditions: &Guards) -> &'static str {
    if conditions.flap_waived {
        "it flaps, but the active plane serves no user"
    } else {
        "not flapping"
    }
}

fn budget_hold(conditions: &Guards) -> Option<Hold> {
    let left_ms = conditions.budget_left_ms;
    (left_ms > 0).then_some(Hold::Budget { used: conditions.budget_used, left_ms })
}

fn budget_words(conditions: &Guards) -> String {
    let window = span_words(Duration::from_millis(conditions.budget_window_ms));
    conditions.budget.map_or_else(
        || "no limit".to_owned(),
        |switches| format!("{} of {switches} used in {window}", conditions.budget_used),
    )
}

/// Returns the `sites` condition. Which sites voted against the active plane only matters in an
/// outage, because a healthy plane gets no such votes.
fn sites(
    conditions: &Guards,
    own: impl Fn(&str, Option<Hold>, String) -> GuardStatus,
) -> GuardStatus {
    let hold = if conditions.sites < 3 {
        Some(Hold::TooFewSites)
    } else {
        (!conditions.two_sites_voted && conditions.source_out).then_some(Hold::OneSiteVoted)
    };
    let otherwise = if conditions.source.is_like(&reasons::users_fail_behind_checks(&0_usize)) {
        "at least two gateways agree"
    } else if conditions.two_sites_voted {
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
fn condition_for(name: &str, open: bool, why: &dyn Field) -> GuardStatus {
    let why = why.reason();
    GuardStatus { reasons: Reasons::of("value", &why), ..guard(name, open, why.to_string()) }
}

/// Returns a condition that is blocked by `hold`, or else met with the value `otherwise`.
fn held_by(name: &str, hold: Option<Hold>, otherwise: &str) -> GuardStatus {
    hold.map_or_else(
        || guard(name, true, otherwise.to_owned()),
        |hold| condition_for(name, false, &hold),
    )
}
