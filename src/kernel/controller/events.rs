//! The events that every controller logs when the ledger changes.

use biplane_model::{AlarmId, AskId, DrillId, ShiftId, SwitchoverId, reasons};

use super::{Level, Sink};
use crate::drill::Drill;
use crate::ledger::{AskState, Ledger, Phase};
use crate::shift::Shift;
use crate::switchover::State;

/// Logs a switchover's new state.
pub(crate) fn log_switchover(ledger: &Ledger, out: &mut Sink, id: SwitchoverId) {
    let Some(s) = ledger.switchovers().get(&id).cloned() else { return };
    let level = if s.state == State::Stuck { Level::Error } else { Level::Info };
    let drill = s.drill.map_or_else(String::new, |drill| format!(" for {drill}"));
    let mut text = format!("{id} {}{drill}: {} → {}, {}", s.kind, s.from, s.to, s.state);
    // The first line of a failover names the checks that caused it.
    if s.state == State::Prechecking || (s.state == State::Routing && id.index == ledger.index()) {
        s.impact.failed_checks.iter().for_each(|check| text.extend(["; ", &check.to_string()]));
    }
    if !s.outcome.is_empty() {
        text.push_str(": ");
        text.push_str(&s.outcome.to_string());
    }
    let kind = match s.state {
        // A drill's switchover is counted as a drill, not in the switchover metric.
        State::Done | State::Undone | State::Overtaken if s.drill.is_some() => "switchover",
        // Nothing was rolled back, so no operator needs to be woken.
        State::Undone if s.outcome.is(&reasons::precheck_source_well(&s.from)) => "switchover",
        State::Done => "switchover-done",
        State::Undone => "switchover-undone",
        State::Stuck => "switchover-stuck",
        State::Overtaken => "switchover-overtaken",
        State::Planned
        | State::Prechecking
        | State::Preparing
        | State::Paused
        | State::Fencing
        | State::Activating
        | State::Routing
        | State::Verifying
        | State::Undoing => "switchover",
    };
    out.event(level, kind, Some(s.group.clone()), text);
}

/// Logs that a new configuration is in force.
pub(crate) fn log_config(ledger: &Ledger, out: &mut Sink) {
    let version = ledger.config_version();
    let text = match ledger.configs().get(&version) {
        Some(kept) if !kept.reason.is_empty() => {
            format!("configuration {version} is in force, by {}: {}", kept.by, kept.reason)
        }
        Some(kept) => format!("configuration {version} is in force, by {}", kept.by),
        None => format!("configuration {version} is in force"),
    };
    out.event(Level::Info, "config", None, text);
}

/// Logs that an approval request (ask) was opened or changed its state.
pub(crate) fn log_approval_request(ledger: &Ledger, out: &mut Sink, id: AskId) {
    let Some(ask) = ledger.asks().get(&id).cloned() else { return };
    let text = match &ask.state {
        AskState::Open {} => format!("{id}: {}", ask.question()),
        AskState::Over { why } => format!("{id} is closed: {why}"),
        state => format!("{id} is {}", state.word()),
    };
    out.event(Level::Warn, "ask", Some(ask.group.clone()), text);
}

pub(crate) fn log_alarm(ledger: &Ledger, out: &mut Sink, id: AlarmId, phase: Phase) {
    let text = match ledger.alarms_kept().open.get(&id) {
        Some(alarm) if phase == Phase::Raised => format!("{id}: {}", alarm.condition.text),
        _ => format!("{id} {}", phase.as_str()),
    };
    let level = if phase == Phase::Raised { Level::Warn } else { Level::Info };
    out.event(level, "alarm", None, text);
}

/// Logs a drill's new state.
pub(crate) fn log_drill(ledger: &Ledger, out: &mut Sink, id: DrillId) {
    let Some(drill) = ledger.drills().kept.get(&id).cloned() else { return };
    let Drill { kind, group, state, verdict, why, .. } = drill.as_ref();
    let word = verdict.map_or_else(|| state.to_string(), |verdict| verdict.to_string());
    let mut text = format!("{id} ({kind}): {word}");
    if !why.is_empty() {
        text.push_str(": ");
        text.push_str(&why.to_string());
    }
    out.event(Level::Info, "drill", Some(group.clone()), text);
}

/// Logs a gradual shift's new state.
pub(crate) fn log_shift(ledger: &Ledger, out: &mut Sink, id: ShiftId) {
    let Some(shift) = ledger.shifts().kept.get(&id).cloned() else { return };
    let Shift { group, state, verdict, why, to, .. } = shift.as_ref();
    let word = verdict.map_or_else(|| state.to_string(), |verdict| verdict.to_string());
    let because = if why.is_empty() { String::new() } else { format!(": {why}") };
    let text = format!("{id}: {word}, {} % on {to}{because}", shift.share());
    out.event(Level::Info, "shift", Some(group.clone()), text);
}
