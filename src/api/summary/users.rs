//! Says what users get. A route and a passing check prove nothing about that: only gateways count
//! requests.

use std::collections::BTreeSet;

use biplane_kernel::controller::{GroupRow, SwitchoverRecord, UserRates};
use biplane_kernel::switchover::State;
use biplane_model::MaxLoss;

use super::group::has_affected_users;
use super::{Facts, counted};

/// The failures in a minute below which a high share may be chance.
const FEW_FAILURES: u64 = 30;

/// The age of the oldest requests in the rates, in milliseconds: ten seconds, and the delay of the
/// gateways' reports.
const RATES_COVER_MS: u64 = 15_000;

/// Time for which a summary mentions a move, in milliseconds.
const MOVE_SHOWN_MS: u64 = 15 * 60_000;

/// Returns a switchover whose own failed requests may still be in the rates. It may be that of
/// another group, such as an application's database.
pub(super) fn counted_switchover<'a>(facts: &Facts<'a>) -> Option<&'a SwitchoverRecord> {
    let since = facts.now?.0.saturating_sub(RATES_COVER_MS);
    let mut records = facts.overview.switchovers.iter().filter(|it| has_affected_users(it));
    records.find(|it| it.steps.last().is_some_and(|step| step.wall.0 >= since))
}

/// Returns whether more than a few requests, and a twentieth of all, fail. That is known sooner
/// than an outage.
pub(super) fn are_failing(rates: &UserRates) -> bool {
    rates.failed_per_minute >= FEW_FAILURES.max(rates.per_minute / 20)
}

/// Returns `30 requests/s, 2 % failing`, with `whose` before the comma.
pub(super) fn rate_words(rates: &UserRates, whose: &str) -> String {
    let UserRates { per_minute: all, failed_per_minute: failed, saved_per_minute: saved } = *rates;
    let share = |part: u64| match part.saturating_mul(100) / all.max(1) {
        _ if part == 0 => "none".to_owned(),
        0 => "under 1 %".to_owned(),
        percent => format!("{} %", percent.min(100)),
    };
    let rate = match all {
        1 => "1 request/min".to_owned(),
        0 | 2..120 => format!("{all} requests/min"),
        _ => format!("{} requests/s", all.saturating_add(30) / 60),
    };
    let retries = (saved > 0).then(|| format!(", {} saved by retries", share(saved)));
    format!("{rate}{whose}, {} failing{}", share(failed), retries.unwrap_or_default())
}

pub(super) fn describe(facts: &Facts<'_>) -> String {
    let overview = facts.overview;
    if !overview.quorum {
        return "What users get is unknown. DNS and gateways keep the last routes.".to_owned();
    }
    let cut_off = facts.unhealthy().filter(|row| !row.unhealthy).count();
    let hit = overview.counts.unhealthy + cut_off;
    let mut sentences = Vec::new();
    if let [only] = &facts.groups[..] {
        let is_hit = only.row.unhealthy || cut_off > 0;
        sentences.extend(is_hit.then(|| "Users may be without service.".to_owned()));
        sentences.push(route(only.row));
        sentences.push(requests(only.row.users.iter(), ""));
    } else if hit > 0 {
        sentences
            .push(format!("{hit} of {} groups may be without service.", overview.counts.groups));
        // The requests of healthy groups would hide the failures.
        let rates = facts.unhealthy().filter_map(|row| row.users.as_ref());
        let whose = match hit {
            _ if facts.unhealthy().count() < hit => " for those listed",
            1 => " for it",
            _ => " for them",
        };
        sentences.push(requests(rates, whose));
        sentences.extend(routes(facts));
    } else {
        sentences.extend(routes(facts));
        sentences.push(requests(overview.users.values(), ""));
    }
    sentences.extend(recent_move(facts));
    let is_counted = overview.users.values().any(|it| it.per_minute > 0);
    if is_counted && overview.gateways.iter().any(|it| it.silent && !it.driver) {
        sentences.push("What users get at a silent gateway is unknown.".to_owned());
    }
    let mut planes = facts.groups.iter().flat_map(|it| &it.row.health);
    if let Some((plane, _)) = planes.find(|(_, health)| is_counted && health.no_way_in) {
        sentences.push(format!("Users at the dead DNS address of {plane} are not counted."));
    }
    sentences.join(" ")
}

/// Says what has just moved. An operator who was woken by a failover finds all green by the time that they look.
fn recent_move(facts: &Facts<'_>) -> Option<String> {
    let now = facts.now?.0;
    let is_shown =
        |it: &&SwitchoverRecord| facts.groups.iter().any(|group| group.row.name == it.group);
    let done = facts
        .overview
        .switchovers
        .iter()
        .filter(|it| it.state == State::Done && has_affected_users(it));
    let with_age = done
        .filter(is_shown)
        .filter_map(|it| Some((it, now.saturating_sub(it.steps.last()?.wall.0))));
    let mut recent = with_age.filter(|(_, age_ms)| *age_ms <= MOVE_SHOWN_MS);
    let (last, age_ms) = recent.next()?;
    let others: BTreeSet<_> =
        recent.map(|(it, _)| &it.group).filter(|it| **it != last.group).collect();
    let before = match others.len() {
        0 => String::new(),
        1 => format!(", and {} before that", others.first()?),
        _ => ", and others before that".to_owned(),
    };
    let when = match age_ms / 60_000 {
        0 => "less than a minute".to_owned(),
        minutes => format!("{minutes} min"),
    };
    let may_have_lost = last
        .handover
        .data
        .as_ref()
        .is_some_and(|it| it.bound != Some(MaxLoss::None) || !it.left_behind.is_empty());
    let loss = may_have_lost
        .then(|| format!(" It may have lost writes: see `biplane report {}`.", last.id));
    Some(format!(
        "{} moved to {} {when} ago{before}.{}",
        last.group,
        last.to,
        loss.unwrap_or_default()
    ))
}

fn route(GroupRow { plane, share, health, .. }: &GroupRow) -> String {
    match health.keys().find(|other| *other != plane).filter(|_| *share > 0) {
        Some(other) => format!("{share} % are sent to {other}, and the others to {plane}."),
        None => format!("All users are sent to {plane}."),
    }
}

fn routes(facts: &Facts<'_>) -> Option<String> {
    let planes = facts.overview.planes.iter().map(|it| &it.name);
    let mut used = planes.zip(&facts.routed).filter(|(_, groups)| **groups > 0);
    let (plane, groups) = used.next()?;
    Some(match used.next() {
        None => format!("All users are sent to {plane}."),
        Some((other, more)) => format!(
            "Users of {} are sent to {plane}, and those of {more} to {other}.",
            counted(*groups, "group")
        ),
    })
}

fn requests<'a>(rates: impl Iterator<Item = &'a UserRates>, whose: &str) -> String {
    let sum = rates.fold(UserRates::default(), |sum, it| UserRates {
        per_minute: sum.per_minute.saturating_add(it.per_minute),
        failed_per_minute: sum.failed_per_minute.saturating_add(it.failed_per_minute),
        saved_per_minute: sum.saved_per_minute.saturating_add(it.saved_per_minute),
    });
    if sum.per_minute == 0 {
        return format!("No gateway reports requests{whose}, so what users get is unknown.");
    }
    format!("In the last 10 s, gateways counted {}.", rate_words(&sum, whose))
}
