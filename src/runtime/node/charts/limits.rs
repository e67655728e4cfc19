//! The limits of the history behind the charts.

use std::time::Duration;

/// The time that a controller keeps the data of charts.
pub(super) const KEPT: Duration = Duration::from_secs(24 * 3600);
/// The length of a step in charts of recent or short periods.
pub(super) const FINE_STEP: Duration = Duration::from_secs(5);
/// The length of a step in all other charts.
pub(super) const COARSE_STEP: Duration = Duration::from_secs(300);
/// The longest period that is charted in fine steps.
pub(super) const FINE_PERIOD: Duration = Duration::from_secs(3600);
/// Maximum number of groups whose traffic is recorded, and also of groups whose health checks are.
pub(super) const CHARTED_GROUPS: usize = 200;
/// Maximum number of stored steps of all groups together, at 44 bytes each. Coarse steps always
/// cover a day. The series share the rest equally, for fine steps.
pub(super) const STEPS_KEPT: usize = 160_000;
/// Maximum number of a group's critical services whose health checks are charted.
pub(super) const CHARTED_SERVICES: usize = 10;
/// Maximum number of stored changes of health, of all groups together.
pub(super) const HEALTH_CHANGES_KEPT: usize = 30_000;
/// Maximum number of stored periods in which the controller did not know the health of groups.
pub(super) const UNKNOWN_PERIODS_KEPT: usize = 500;
/// Maximum number of measurements that wait to be recorded. Further ones are dropped.
pub(super) const SAMPLES_QUEUED: usize = 4_096;
/// Maximum number of running health checks whose result is awaited for a chart.
pub(super) const PROBES_AWAITED: usize = 8_192;
/// The interval at which measurements and health are recorded.
pub(super) const RECORD_EVERY: Duration = Duration::from_millis(250);
/// A look at the health of all groups takes at most one in this many parts of a processor's time.
pub(super) const HEALTH_PAUSE_FACTOR: u32 = 100;
