//! Telemetry of a process: structured logs on standard error, and metrics.
//!
//! - [`init_logging`] installs the logger once.
//! - [`Metrics`] holds the recorder; [`names`] is the table of all metrics.
//! - `StatusGauges` sets the gauges of the cluster's state.
//! - [`record_event`] logs and counts a kernel event.

mod comparison;
mod event;
mod logging;
mod metrics;
pub mod names;
mod status;
#[cfg(test)]
mod tests;

pub use comparison::{LABELLED_SERVICES, record_comparison};
pub use event::record_event;
pub use logging::{LogFormat, LoggingError, init_logging};
pub use metrics::{Metrics, MetricsError, UPKEEP_INTERVAL};
pub use names::{METRICS, MetricKind, MetricName, begin_counters, describe_all, metrics_markdown};
pub use status::{LABELLED_GROUPS, StatusGauges, record_alarms};
