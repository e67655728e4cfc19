//! The recorder behind `GET /metrics`.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use metrics_exporter_prometheus::{Matcher, PrometheusBuilder, PrometheusHandle};

use super::names::{BUILD_INFO, describe_all};

/// Interval for calling [`Metrics::run_upkeep`], which drains the buffered histogram samples.
pub const UPKEEP_INTERVAL: Duration = Duration::from_secs(5);

/// Bucket bounds for all histograms of seconds: from 50 µs (a response from memory) to 30 s (a
/// timeout).
const BUCKETS: &[f64] = &[
    0.000_05, 0.000_1, 0.000_25, 0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5,
    1.0, 2.5, 5.0, 10.0, 30.0,
];

/// An error in setting up metrics.
#[derive(Debug, thiserror::Error)]
pub enum MetricsError {
    /// A recorder is already installed.
    #[error("the metrics are set up already: {0}")]
    Twice(String),
}

/// A handle for reading the process's metrics.
#[derive(Clone)]
pub struct Metrics {
    handle: PrometheusHandle,
    collector: Arc<Mutex<Option<Collector>>>,
}

/// Updates gauges that are too costly to keep current.
type Collector = Box<dyn FnMut() + Send>;

impl std::fmt::Debug for Metrics {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Metrics").finish_non_exhaustive()
    }
}

impl Metrics {
    /// Installs the process's recorder and describes every metric. Call it once.
    pub fn install() -> Result<Self, MetricsError> {
        let twice =
            |error: metrics_exporter_prometheus::BuildError| MetricsError::Twice(error.to_string());
        let handle = builder().map_err(twice)?.install_recorder().map_err(twice)?;
        describe_all();
        metrics::gauge!(BUILD_INFO, "version" => env!("CARGO_PKG_VERSION")).set(1.0);
        Ok(Self { handle, collector: Arc::default() })
    }

    /// Makes [`Self::render`] call `collect` first, in place of any earlier function.
    pub fn before_render(&self, collect: impl FnMut() + Send + 'static) {
        *self.collector.lock().unwrap_or_else(PoisonError::into_inner) = Some(Box::new(collect));
    }

    /// Renders all metrics in the Prometheus text format.
    pub fn render(&self) -> String {
        if let Some(collect) = &mut *self.collector.lock().unwrap_or_else(PoisonError::into_inner) {
            collect();
        }
        self.handle.render()
    }

    /// Drains the buffered histogram samples. Call it every [`UPKEEP_INTERVAL`].
    pub fn run_upkeep(&self) {
        self.handle.run_upkeep();
    }
}

fn builder() -> Result<PrometheusBuilder, metrics_exporter_prometheus::BuildError> {
    PrometheusBuilder::new().set_buckets_for_metric(Matcher::Suffix("_seconds".to_owned()), BUCKETS)
}

#[cfg(test)]
pub(super) fn local() -> (metrics_exporter_prometheus::PrometheusRecorder, Metrics) {
    let recorder = builder().unwrap().build_recorder();
    let handle = recorder.handle();
    (recorder, Metrics { handle, collector: Arc::default() })
}
