//! A watchdog device, which resets the host unless it is petted in time. Linux has drivers for most
//! hardware, and `softdog`.

use std::fs::{File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::fs::{OFlags, major, minor};
use serde::Serialize;

/// The reason why a watchdog device cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum WatchdogError {
    /// The device does not exist.
    #[error("{}: {why}; load its driver, for example softdog, or remove `watchdog`", device.display())]
    Missing { device: PathBuf, why: io::Error },
    /// The device's timeout differs from the configured one.
    #[error(
        "{}: it resets after {has} s, but watchdog_timeout is {named:?}: change the driver's timeout, or write its value there",
        device.display()
    )]
    OtherTimeout {
        device: PathBuf,
        /// The device's timeout, in seconds.
        has: u64,
        /// The configured timeout.
        named: Duration,
    },
}

/// The state of a watchdog device.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum WatchdogState {
    /// The timer is stopped.
    Closed,
    /// The timer is running.
    Open,
    /// The device could not be petted, or could not be disarmed.
    Failed,
}

/// A watchdog device. It is opened only while there is a service to watch.
#[derive(Debug)]
pub struct Watchdog {
    device: PathBuf,
    open: Option<File>,
    state: WatchdogState,
}

impl Watchdog {
    /// Checks a device without opening it, because opening starts its timer.
    ///
    /// # Errors
    /// Fails if the device does not exist, or if Linux reports a timeout other than `timeout`.
    pub fn at(device: &Path, timeout: Duration) -> Result<Self, WatchdogError> {
        let device = device.to_owned();
        let known = match std::fs::metadata(&device) {
            Ok(known) => known,
            Err(why) => return Err(WatchdogError::Missing { device, why }),
        };
        if let Some(has) = timeout_of(known.rdev())
            && Duration::from_secs(has) != timeout
        {
            return Err(WatchdogError::OtherTimeout { device, has, named: timeout });
        }
        Ok(Self { device, open: None, state: WatchdogState::Closed })
    }

    /// Restarts the timer, opening the device if necessary.
    ///
    /// # Errors
    /// Fails if the device cannot be opened or written. The next call tries again.
    pub fn pet(&mut self) -> io::Result<()> {
        let petted = self.write(b"\0");
        self.state = if petted.is_ok() { WatchdogState::Open } else { WatchdogState::Failed };
        petted
    }

    /// Stops the timer. Called when no watched service is running.
    ///
    /// # Errors
    /// Fails if the device rejects the write. Its timer then keeps running.
    pub fn disarm(&mut self) -> io::Result<()> {
        let closed = if self.open.is_some() { self.write(b"V") } else { Ok(()) };
        self.state = if closed.is_ok() { WatchdogState::Closed } else { WatchdogState::Failed };
        self.open = None;
        closed
    }

    pub const fn state(&self) -> WatchdogState {
        self.state
    }

    fn write(&mut self, word: &[u8]) -> io::Result<()> {
        if self.open.is_none() {
            let flags = i32::try_from(OFlags::NONBLOCK.bits()).map_err(io::Error::other)?;
            self.open =
                Some(OpenOptions::new().write(true).custom_flags(flags).open(&self.device)?);
        }
        self.open.as_mut().map_or(Ok(()), |file| file.write_all(word))
    }
}

/// Returns the seconds after which a device resets the host, or `None` if Linux does not report
/// them.
fn timeout_of(device: u64) -> Option<u64> {
    if device == 0 {
        return None;
    }
    // The first watchdog also has the legacy device number 10:130.
    let of = |dir: String| std::fs::read_to_string(format!("{dir}/timeout")).ok();
    let number = (major(device), minor(device));
    let text = of(format!("/sys/dev/char/{}:{}", number.0, number.1)).or_else(|| {
        let old = number == (10, 130);
        old.then(|| of("/sys/class/watchdog/watchdog0".to_owned())).flatten()
    });
    text?.trim().parse().ok()
}
