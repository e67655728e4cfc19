//! The watchdog device of an agent.

use std::path::PathBuf;
use std::sync::Mutex;
use std::time::Duration;

use biplane_io::agent::{Watchdog, WatchdogError, WatchdogState, WatchdogStatus};
use biplane_io::telemetry::names::{AGENT_WATCHDOG_FAILURES, AGENT_WATCHDOG_OPEN};
use biplane_model::{Moment, whole_ms};

use super::locked;
use crate::clock::Clock;

/// The watchdog device, if the agent's configuration names one.
#[derive(Debug)]
pub(super) struct AgentWatchdog {
    settings: Option<(PathBuf, Duration)>,
    device: Option<Mutex<Watchdog>>,
}

impl AgentWatchdog {
    pub(super) fn new(settings: Option<(PathBuf, Duration)>) -> Result<Self, WatchdogError> {
        let device = settings.as_ref().map(|(device, timeout)| Watchdog::at(device, *timeout));
        Ok(Self { device: device.transpose()?.map(Mutex::new), settings })
    }

    /// Restarts the watchdog's timer, unless the deadline `by` has passed. A timer that is
    /// restarted later would reset the host too late.
    pub(super) fn pet(&self, by: Moment) {
        self.with_device("set", |device| {
            if Clock.now() > by {
                return Err(std::io::Error::other("this process was paused for too long"));
            }
            let closed = device.state() != WatchdogState::Open;
            device.pet()?;
            if closed {
                tracing::info!(
                    "the watchdog is armed: it resets this host unless leases are renewed"
                );
            }
            Ok(())
        });
    }

    pub(super) fn disarm(&self) {
        self.with_device("closed", |device| {
            device.disarm()?;
            tracing::info!("the watchdog is closed: no service runs that it would watch");
            Ok(())
        });
    }

    /// Closes the device if it is open, because the guard takes over. It would otherwise reset the
    /// host although the guard stops the services in time.
    pub(super) fn release(&self) {
        if self.status().is_some_and(|status| status.state != WatchdogState::Closed) {
            self.with_device("closed", Watchdog::disarm);
        }
    }

    fn with_device(&self, what: &str, how: impl FnOnce(&mut Watchdog) -> std::io::Result<()>) {
        let Some(device) = &self.device else { return };
        let mut device = locked(device);
        if let Err(why) = how(&mut device) {
            tracing::error!(
                "the watchdog was not {what}: {why}; it may fail to reset this host, or reset it without need"
            );
            metrics::counter!(AGENT_WATCHDOG_FAILURES).increment(1);
        }
        let open = device.state() == WatchdogState::Open;
        metrics::gauge!(AGENT_WATCHDOG_OPEN).set(f64::from(u8::from(open)));
    }

    pub(super) fn status(&self) -> Option<WatchdogStatus> {
        let (device, timeout) = self.settings.clone()?;
        let state = self.device.as_ref().map(|device| locked(device).state())?;
        let timeout_ms = whole_ms(timeout);
        Some(WatchdogStatus { device, timeout_ms, state })
    }
}
