//! Extracts each observer's health reports from the recorded ledger.
//!
//! A what-if replay simulates the events of a controller's journal (the recording) again.

use std::collections::BTreeMap;

use biplane_kernel::ledger::{Cluster, Ledger, ObserverState};
use biplane_model::{HealthState, MemberName, PlaneName, ServiceName, whole_ms};

use super::spans::Spans;

/// The reports of one observer.
#[derive(Clone, Debug, Default)]
pub(super) struct Reported {
    /// The times at which the observer reported each service down on each plane.
    pub(super) down: BTreeMap<(ServiceName, PlaneName), Spans>,
    /// The times at which the leader received nothing from the observer.
    pub(super) silent: Spans,
    last: ObserverState,
}

/// The reports of all observers, by name.
pub(super) type Reports = BTreeMap<MemberName, Reported>;

/// Records the changes of the observers' reports in a new state of the ledger.
pub(super) fn note_reports(reports: &mut Reports, at: u64, ledger: &Ledger, config: &Cluster) {
    for (id, name, _) in config.all_observers() {
        let reported = reports.entry(name.clone()).or_default();
        let Some(state) = ledger.observers().get(&id) else {
            // The observer has not reported since the cluster was founded.
            reported.silent.set(at, true);
            continue;
        };
        let word = |state: &ObserverState| (state.incarnation, state.seq, state.lost);
        if word(state) == word(&reported.last) {
            continue;
        }
        let noticed_after = if state.lost { whole_ms(config.timing.observer_silence) } else { 0 };
        reported.silent.set(at.saturating_sub(noticed_after), state.lost);
        let is_down = |service: &ServiceName, plane: &PlaneName| {
            let last_reported = state.states.get(service).zip(config.plane_index(plane));
            !state.lost
                && last_reported.is_some_and(|(pair, plane)| pair.0[plane] == HealthState::Down)
        };
        for (service, pair) in state.states.iter() {
            for (last_reported, plane) in pair.0.iter().zip(&config.planes) {
                if *last_reported == HealthState::Down {
                    reported.down.entry((service.clone(), plane.name.clone())).or_default();
                }
            }
        }
        for ((service, plane), spans) in &mut reported.down {
            spans.set(at, is_down(service, plane));
        }
        reported.last = state.clone();
    }
}
