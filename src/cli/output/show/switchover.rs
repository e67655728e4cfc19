//! Renders the records of switchovers.

use biplane_kernel::controller::{HookRecord, StepRecord, SwitchoverRecord};
use biplane_kernel::switchover::{Kind, State, Step, lag_in_words};
use biplane_model::{Reason, ReasonKind, WallTime};

use super::{comparison, database, guards, lag_words, leases, line, push, readiness, section};
use crate::output::render::{duration, millis, printable};
use crate::output::table::Table;

/// Renders the output of `biplane switchover list`.
pub(crate) fn switchovers(records: &[SwitchoverRecord]) -> String {
    let mut table =
        Table::new(&["SWITCHOVER", "DECIDED", "GROUP", "TO", "KIND", "STATE", "BECAUSE"]);
    for record in records {
        let SwitchoverRecord { id, group, to, kind, by, cause, .. } = record;
        let decided = decided_at(record).map(|at| at.to_string()).unwrap_or_default();
        let because = match record.drill {
            Some(drill) => format!("drill {drill}"),
            None if cause.is_empty() => format!("by {by}"),
            None if *kind == Kind::Automatic => cause.clone(),
            None => format!("{cause}, by {by}"),
        };
        table.row([id, &decided, group.as_str(), to.as_str(), kind, record.result(), &because]);
    }
    table.render_or("no switchovers")
}

/// Returns the time of the decision. The steps of a failover begin earlier, with the detection.
pub(super) fn decided_at(record: &SwitchoverRecord) -> Option<WallTime> {
    record.steps.iter().find(|step| step.step == Step::Decided).map(|step| step.wall)
}

/// Renders what a switchover did, why, and with which result.
pub(crate) fn switchover_summary(record: &SwitchoverRecord) -> String {
    let mut text = String::new();
    let SwitchoverRecord { id, group, from, to, kind, base, .. } = record;
    let state = record.result();
    push(&mut text, &format!("switchover {id}: {group} from {from} to {to}, {kind}: {state}"));
    let unchanged = if record.state == State::Undone { "unchanged" } else { "not yet" };
    let epoch = record.epoch.map_or_else(|| unchanged.to_owned(), |epoch| epoch.to_string());
    push(&mut text, &format!("epoch {base} → {epoch}, by {}", printable(&record.by)));
    if let [first, .., last] = &record.steps[..] {
        let took = duration(last.at.since(first.at));
        push(
            &mut text,
            &format!("{} at {}; {} after {took}", first.word(), first.wall, last.word()),
        );
    }
    let rehearsed =
        if *kind == Kind::Planned { "" } else { ": a simulated outage, no plane had failed" };
    let drill = record.drill.map(|id| format!("{id}{rehearsed}")).unwrap_or_default();
    line(&mut text, "drill", &drill);
    line(&mut text, "evacuation", &record.evacuation.map(|id| id.to_string()).unwrap_or_default());
    line(&mut text, "shift", &record.shift.map(|id| id.to_string()).unwrap_or_default());
    line(&mut text, "because", &record.cause);
    text.push_str(&comparison::advice(record.impact.advice.as_ref(), None));
    line(&mut text, "outcome", &record.outcome);
    text.extend(
        record.impact.verification.as_ref().filter(|it| it.is_broken()).map(readiness::unproven),
    );
    line(&mut text, "enforcement", record.handover.enforcement.as_deref().unwrap_or_default());
    line(&mut text, "stuck in", record.stuck_in.as_deref().unwrap_or_default());
    let known = record.handover.known_lag.as_ref().map(lag_words).unwrap_or_default();
    line(&mut text, "lag before", &known);
    line(&mut text, "accepted loss", &database::accepted(&record.handover).unwrap_or_default());
    let data = record.handover.data.as_ref();
    text.extend(data.map(|data| comparison::labelled("data lost", &database::loss(data))));
    let lost = record.impact.connections_lost.map(|count| count.to_string()).unwrap_or_default();
    line(&mut text, "connections lost", &lost);
    let users = record.impact.users.as_ref().map(|it| it.reason().to_string());
    line(&mut text, "users", &users.unwrap_or_default());
    let delayed = record.impact.delayed.as_ref();
    let delayed = delayed.map(|delay| format!("{}, because of: {}", millis(delay.ms), delay.why));
    line(&mut text, "blocked before", &delayed.unwrap_or_default());
    for hook in &record.handover.hooks {
        line(&mut text, &format!("hook `{}`", hook.hook), &hook_words(hook));
    }
    line(&mut text, "skipped", &record.skipped.join(", "));
    record.passed_over.iter().for_each(|what| line(&mut text, "overridden", what));
    line(&mut text, "not updated yet", &not_updated(record).join(", "));
    text
}

/// Renders the full record of a switchover.
pub(crate) fn switchover(record: &SwitchoverRecord) -> String {
    let mut text = switchover_summary(record);
    section(&mut text, &steps(&record.steps));
    section(&mut text, &leases::fencing(&record.fencing));
    section(&mut text, &ballots(record));
    if let (Some(ruleset), Some(config)) = (record.decided.ruleset, record.decided.config_version) {
        push(
            &mut text,
            &format!(
                "\nconditions of the decision, by ruleset {ruleset} and configuration {config}:"
            ),
        );
        if record.kind == Kind::Planned || record.kind == Kind::Forced {
            push(&mut text, "(they only apply to automatic switchovers, not to operators)");
        }
        text.push_str(&guards(&record.decided.guards).render());
    }
    text
}

fn hook_words(hook: &HookRecord) -> String {
    let behind = hook.lag_ms.map(|lag| format!("{} behind", lag_in_words(lag.into())));
    match (&hook.skipped_by, behind) {
        (Some(by), _) => format!("skipped by {by}"),
        (None, Some(behind)) => behind,
        (None, None) if hook.passed && hook.text.is_empty() => "passed".to_owned(),
        (None, None) if hook.passed => format!("passed: {}", hook.text),
        (None, None) => format!("failed: {}", hook.text),
    }
}

/// Tabulates the steps, each with the time since the previous one.
fn steps(steps: &[StepRecord]) -> Table {
    let mut table = Table::new(&["STEP", "AFTER", "AT"]);
    let mut before = None;
    for step in steps {
        let after = before.map_or_else(String::new, |before| {
            let after = step.at.since(before);
            format!("+{}", duration(after))
        });
        table.row([step.word().to_owned(), after, step.wall.to_string()]);
        before = Some(step.at);
    }
    table
}

/// Tabulates the observers' health votes (ballots), with a column for each plane.
fn ballots(record: &SwitchoverRecord) -> Table {
    let planes = [&record.from, &record.to];
    let [from, to] = planes.map(|plane| plane.as_str().to_uppercase());
    let mut table = Table::new(&["VOTE OF", "SERVICE", &from, &to]);
    for (controller, services) in &record.ballots {
        for (service, states) in services {
            let [from, to] =
                planes.map(|plane| states.get(plane).map_or_else(String::new, ToString::to_string));
            table.row([controller.to_string(), service.to_string(), from, to]);
        }
    }
    table
}

/// Returns the DNS servers and gateways that had not adopted the new route when the switchover
/// ended.
pub(crate) fn not_updated(record: &SwitchoverRecord) -> Vec<String> {
    let named = |(who, reason): (&String, Reason)| match reason.field_of(ReasonKind::Member, "name")
    {
        Some(name) => format!("the DNS server of controller {name}"),
        None => who.clone(),
    };
    let reasons = record.reasons.list("converging", &record.converging);
    record.converging.iter().zip(reasons).map(named).collect()
}
