//! What the log remembers about an application's units from one lease to the next. Since ruleset 15.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use biplane_model::{DATABASE_TEXT, Endpoint, PlaneName, WallTime, whole_ms};
use serde::{Deserialize, Serialize};

use super::limits::UNITS;

/// An application that fails this soon after it has failed on the other plane has taken its fault along.
const SAME_FAULT_WITHIN: Duration = Duration::from_mins(15);

/// Whether an application's health page can tell that it is broken.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum HealthPage {
    /// The page with this name and path has passed.
    Proven(String),
    /// It has never passed, or only redirects. The text says what it answers.
    Unproven(String),
}

/// What an agent knows about an application's units.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct UnitFacts {
    /// The units that have failed, or keep crashing.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub failed: BTreeSet<String>,
    /// The units that have turned out to do their work elsewhere, each with a digest of its commands.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub hollow: BTreeSet<String>,
    /// The last run of each persistent timer.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub timers: BTreeMap<String, WallTime>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health: Option<HealthPage>,
    /// Why the last check has failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub broken: Option<String>,
    /// The unit that listens on the health page's port.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub listener: Option<String>,
}

impl UnitFacts {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Drops what is past the limits of a log entry.
    pub(crate) fn bound(&mut self) {
        let fits = |name: &String| name.len() <= DATABASE_TEXT;
        for units in [&mut self.failed, &mut self.hollow] {
            *units = std::mem::take(units).into_iter().filter(fits).take(UNITS).collect();
        }
        self.broken.iter_mut().for_each(|it| it.truncate(it.floor_char_boundary(DATABASE_TEXT)));
        self.listener.take_if(|it| !fits(it));
        let timers = std::mem::take(&mut self.timers).into_iter();
        self.timers = timers.filter(|(name, _)| fits(name)).take(UNITS).collect();
        if let Some(HealthPage::Proven(text) | HealthPage::Unproven(text)) = &mut self.health {
            text.truncate(text.floor_char_boundary(DATABASE_TEXT));
        }
    }
}

/// The part of the lease table that an application's agents follow.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ApplicationEntry {
    /// The name under which users reach it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub public_name: Option<Endpoint>,
    /// What was known when the lease last changed hands.
    #[serde(default, skip_serializing_if = "UnitFacts::is_empty")]
    pub last: UnitFacts,
    /// The time after which an `activate` hook that still runs makes its plane unhealthy, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_ms: Option<u64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct ApplicationMemory {
    pub(crate) units: UnitFacts,
    /// `units` at the last activation. The lease table would otherwise change with each run of a timer.
    pub(crate) last: UnitFacts,
    /// The planes on which it has failed and not worked since, each with the time at which that began.
    broken: BTreeMap<PlaneName, WallTime>,
}

impl ApplicationMemory {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Keeps what a new process of an agent does not know yet.
    pub(crate) fn note_units(&mut self, facts: &UnitFacts, is_running: bool) {
        if is_running {
            self.units.failed.clone_from(&facts.failed);
            self.units.hollow.clone_from(&facts.hollow);
        }
        if facts.listener.is_some() {
            self.units.listener.clone_from(&facts.listener);
        }
        if !facts.timers.is_empty() {
            self.units.timers.clone_from(&facts.timers);
        }
        if facts.health.is_some() {
            self.units.health.clone_from(&facts.health);
        }
    }

    pub(crate) fn note_failure(&mut self, plane: &PlaneName, now: WallTime) {
        self.broken.entry(plane.clone()).or_insert(now);
    }

    pub(crate) fn note_success(&mut self, plane: &PlaneName) {
        self.broken.remove(plane);
    }

    /// Returns whether a move from `source` to `target` would only repeat a failure.
    pub(crate) fn has_failed_on_both(&self, source: &PlaneName, target: &PlaneName) -> bool {
        let (Some(here), Some(there)) = (self.broken.get(source), self.broken.get(target)) else {
            return false;
        };
        here.0 < there.0.saturating_add(whole_ms(SAME_FAULT_WITHIN))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_failure_of_the_other_plane_does_not_count() {
        let [east, west] = ["east", "west"].map(|it| PlaneName::new(it).unwrap());
        for (minutes, counts) in [(14, true), (15, false)] {
            let mut memory = ApplicationMemory::default();
            memory.note_failure(&east, WallTime(0));
            memory.note_failure(&west, WallTime(minutes * 60_000));
            memory.note_failure(&west, WallTime(99 * 60_000));
            assert_eq!(memory.has_failed_on_both(&west, &east), counts);
            assert!(memory.has_failed_on_both(&east, &west), "it is tried only once more");
            memory.note_success(&west);
            assert!(!memory.has_failed_on_both(&east, &west));
        }
    }

    #[test]
    fn first_report_of_a_new_process_erases_nothing() {
        let known = UnitFacts {
            failed: ["worker.service".to_owned()].into(),
            timers: [("bill.timer".to_owned(), WallTime(7))].into(),
            health: Some(HealthPage::Proven("/health".to_owned())),
            ..UnitFacts::default()
        };
        let mut memory = ApplicationMemory::default();
        memory.note_units(&known, true);
        memory.note_units(&UnitFacts::default(), false);
        assert_eq!(memory.units, known);
    }
}
