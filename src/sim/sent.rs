//! Records which kinds of request and command a run has used, so that a test can find one that no
//! scenario sends.

use std::collections::BTreeSet;
use std::mem::{Discriminant, discriminant};

use biplane_kernel::controller::Action;
use biplane_kernel::ledger::Command;
use serde::Serialize;
use serde_json::Value;

#[derive(Clone, Debug, Default)]
pub(crate) struct Sent {
    pub(crate) actions: Kinds<Action>,
    pub(crate) commands: Kinds<Command>,
}

/// The variants of an enum that have occurred.
#[derive(Clone, Debug)]
pub(crate) struct Kinds<T> {
    seen: Vec<Discriminant<T>>,
    names: BTreeSet<String>,
}

impl<T> Default for Kinds<T> {
    fn default() -> Self {
        Self { seen: Vec::new(), names: BTreeSet::new() }
    }
}

impl<T: Serialize> Kinds<T> {
    pub(crate) fn note(&mut self, value: &T) {
        if self.seen.contains(&discriminant(value)) {
            return;
        }
        self.seen.push(discriminant(value));
        self.names.extend(match serde_json::to_value(value) {
            Ok(Value::String(name)) => Some(name),
            Ok(Value::Object(variant)) => variant.keys().next().cloned(),
            _ => None,
        });
    }
}

#[cfg(test)]
mod tests {
    use serde::de::DeserializeOwned;

    use super::*;
    use crate::scenario::Scenario;

    /// Returns the names of all variants, which serde lists when it meets an unknown one.
    fn variants<T: DeserializeOwned>() -> BTreeSet<String> {
        let error = serde_json::from_str::<T>("\"?\"").err().unwrap().to_string();
        let names: BTreeSet<String> =
            error.split('`').skip(3).step_by(2).map(str::to_owned).collect();
        assert!(names.len() > 20, "{error}");
        names
    }

    #[test]
    fn scenarios_send_every_action_and_every_command() {
        let (mut actions, mut commands) = (variants::<Action>(), variants::<Command>());

        for name in SCENARIOS {
            let path = format!("{}/../../simulations/{name}.txt", env!("CARGO_MANIFEST_DIR"));
            let runs = Scenario::parse_all(&std::fs::read_to_string(path).unwrap()).unwrap();
            let world = runs[0].1.play(|_| true);
            let sent = world.kinds_sent();
            actions.retain(|it| !sent.actions.names.contains(it));
            commands.retain(|it| !sent.commands.names.contains(it));
        }
        assert!(
            actions.is_empty() && commands.is_empty(),
            "add a scenario that sends {actions:?} and {commands:?}"
        );
    }

    /// Files that together send everything.
    const SCENARIOS: &[&str] = &[
        "all-wall-clocks-jump-and-return",
        "an-ask-dies-with-its-cause",
        "chores-do-not-hinder-a-failover",
        "database-site-drill-takes-the-place-of-an-approval",
        "database-site-is-cut-off",
        "dead-gateway-is-withdrawn",
        "planned-move-holds-users",
        "dead-way-in-is-a-reason-to-fail-over",
        "drill-makes-its-journey",
        "drill-of-errors",
        "drill-of-errors-is-aborted",
        "drill-on-a-standby-without-the-pages",
        "evacuation-is-aborted",
        "exclusive-device-answers-the-fence-before",
        "exclusive-device-cuts-off-a-silent-host",
        "exclusive-drill-needs-an-agent-on-the-standby",
        "exclusive-group-is-shared-for-a-while",
        "exclusive-restore-of-shorter-leases",
        "failback-outlasts-a-drill",
        "gateway-that-is-ahead-follows-a-failover",
        "hook-is-skipped",
        "replace-and-the-newcomer-dies",
        "report-a-dead-store-moves-nobody",
        "shift-is-paused-and-aborted",
        "shift-takes-no-step-during-a-precheck",
        "shift-takes-no-step-while-both-planes-are-dead",
        "split-stays-ended-after-an-evacuation-in-a-site-drill",
        "two-persons-and-the-world-changes",
        "upgrade-stops-half-way",
        "users-are-taken-back-from-a-worse-standby",
        "users-return-from-a-plane-that-is-too-small",
        "wake-and-the-leader-dies",
        "watched-evacuation-is-taken-back",
    ];
}
