//! The clock for the timestamps in signatures, and for the `endsAt` of Alertmanager's alerts.

use std::fmt;
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use biplane_model::{WallTime, whole_ms};

/// A source of the current time. The default is this host's clock.
#[derive(Clone)]
pub struct TimeSource(Arc<dyn Fn() -> WallTime + Send + Sync>);

impl TimeSource {
    /// Creates a source that calls `now` for each notification.
    pub fn new(now: impl Fn() -> WallTime + Send + Sync + 'static) -> Self {
        Self(Arc::new(now))
    }

    pub(super) fn now(&self) -> WallTime {
        (self.0)()
    }
}

impl Default for TimeSource {
    fn default() -> Self {
        Self::new(|| WallTime(whole_ms(UNIX_EPOCH.elapsed().unwrap_or_default())))
    }
}

impl fmt::Debug for TimeSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TimeSource").finish_non_exhaustive()
    }
}
