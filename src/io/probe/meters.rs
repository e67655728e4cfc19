//! Records the metrics of probes. The handles are cached, because looking one up by its labels
//! costs many times more than recording a value.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use biplane_model::{ProbeResult, ProbeTarget, ProbeTimings};
use metrics::{Counter, Histogram, counter, histogram};

use super::fault;

/// The metrics of one runner, by the kind of check. A series exists from its first value on.
#[derive(Default)]
pub(super) struct Meters(Mutex<BTreeMap<&'static str, KindMeters>>);

#[derive(Default)]
struct KindMeters {
    results: BTreeMap<&'static str, (Counter, Histogram)>,
    stages: [Option<Histogram>; 3],
}

impl Meters {
    pub(super) fn record(&self, target: &ProbeTarget, result: &ProbeResult) {
        let (kind, class) = (target.kind.word(), fault::class(&result.outcome));
        let ProbeTimings { connect, tls, first_byte, total } = result.timings;
        let mut kinds = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let meters = kinds.entry(kind).or_default();
        let (count, seconds) = meters.results.entry(class).or_insert_with(|| {
            (
                counter!("biplane_probes_total", "kind" => kind, "result" => class),
                histogram!("biplane_probe_seconds", "kind" => kind, "result" => class),
            )
        });
        count.increment(1);
        seconds.record(total);
        let stages = [("connect", connect), ("tls", tls), ("first_byte", first_byte)];
        for (seconds, (stage, took)) in meters.stages.iter_mut().zip(stages) {
            // Zero means that the probe skipped or did not complete this stage.
            if !took.is_zero() {
                let register =
                    || histogram!("biplane_probe_stage_seconds", "kind" => kind, "stage" => stage);
                seconds.get_or_insert_with(register).record(took);
            }
        }
    }
}
