//! Tracks the windows that the plane comparison cannot evaluate because only one plane has values.
//!
//! A backtest runs the comparison over a recorded history of metrics. A window is one sampling
//! interval of that history.

use std::cmp::Reverse;

use biplane_kernel::insight::Reading;

use super::words::{Second, count, quoted};

/// Maximum number of services that the notes of a backtest name for missing values. Further ones
/// are only counted.
const SERVICES_SHOWN: usize = 5;
/// Minimum number of consecutive windows without values for a backtest to report a gap. Shorter
/// gaps occur when the planes are sampled alternately.
const SILENT_WINDOWS: usize = 3;

/// The windows in which a service has values only on the other plane, excluding short gaps.
#[derive(Clone, Copy, Debug, Default)]
struct Silence {
    windows: usize,
    first: f64,
    last: f64,
    /// Length and start time of the current run of such windows.
    run: (usize, f64),
}

impl Silence {
    fn add(&mut self, second: f64) {
        self.run = (self.run.0 + 1, if self.run.0 == 0 { second } else { self.run.1 });
        if self.run.0 >= SILENT_WINDOWS {
            self.first = if self.windows == 0 { self.run.1 } else { self.first };
            self.windows += if self.run.0 == SILENT_WINDOWS { SILENT_WINDOWS } else { 1 };
            self.last = second;
        }
    }
}

/// Gaps in the data, indexed by service and plane.
#[derive(Debug)]
pub(super) struct Silences(Vec<[Silence; 2]>);

impl Silences {
    pub(super) fn new(services: usize) -> Self {
        Self(vec![Default::default(); services])
    }

    /// Records the readings of one window, indexed by service and plane.
    pub(super) fn observe(&mut self, second: f64, readings: &[[Reading; 2]]) {
        for (silences, both) in self.0.iter_mut().zip(readings) {
            // If either plane reports a latency, a plane with neither a latency nor a failure
            // counts as having no data, whatever its request count.
            let timed = both.iter().any(|reading| reading.median_us.is_some());
            let measured = both
                .map(|it| it.median_us.is_some() || it.failures > 0 || (!timed && it.answers > 0));
            for (plane, silence) in silences.iter_mut().enumerate() {
                if measured[plane] {
                    silence.run.0 = 0;
                } else if measured[1 - plane] {
                    silence.add(second);
                }
            }
        }
    }

    /// Returns notes on the services that were never compared and on the longest gaps of the
    /// others. `uncompared` must be sorted.
    pub(super) fn notes(
        &self,
        services: &[String],
        planes: &[String; 2],
        uncompared: &[String],
    ) -> Vec<String> {
        let mut notes = Vec::new();
        if !uncompared.is_empty() {
            let shown: Vec<_> =
                uncompared.iter().take(SERVICES_SHOWN).map(|it| quoted(it)).collect();
            notes.push(format!(
                "{} not compared, for lack of values on both planes: {}{}. Give each service the same name on both.",
                count(uncompared.len(), "service"),
                shown.join(", "),
                if uncompared.len() > SERVICES_SHOWN { ", …" } else { "" }
            ));
        }
        let mut silences: Vec<_> = (services.iter().zip(&self.0))
            .filter(|(service, _)| uncompared.binary_search(service).is_err())
            .flat_map(|(service, both)| planes.iter().zip(both).map(move |it| (service, it)))
            .filter(|(_, (_, silence))| silence.windows > 0)
            .collect();
        silences.sort_by_key(|(_, (_, silence))| Reverse(silence.windows));
        for (service, (plane, silence)) in silences.iter().take(SERVICES_SHOWN) {
            notes.push(format!(
                "{} has no values on {} in {} between {} and {}, but has some on the other plane. An outage there is not reported: a missing value or a latency of 0 is no failure.",
                quoted(service),
                quoted(plane),
                count(silence.windows, "window"),
                Second(silence.first).text(),
                Second(silence.last).text()
            ));
        }
        if silences.len() > SERVICES_SHOWN {
            notes.push(format!(
                "{} left out.",
                count(silences.len() - SERVICES_SHOWN, "more such note")
            ));
        }
        notes
    }
}
