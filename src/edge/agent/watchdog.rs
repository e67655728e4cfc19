//! A watchdog device: it resets the host unless it is set anew in time. Linux has one for most hardware, and `softdog`.

use std::fs::{File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::fs::{OFlags, major, minor};
use serde::Serialize;

/// Why a device cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum WatchdogError {
    /// It is not there.
    #[error("{}: {why}; load its driver, for example softdog, or remove `watchdog`", device.display())]
    Missing {
        /// Which.
        device: PathBuf,
        /// Why.
        why: io::Error,
    },
    /// It counts another time than the agent's file says.
    #[error(
        "{}: it resets after {has} s, but watchdog_timeout is {named:?}: change the driver's timeout, or write its value there",
        device.display()
    )]
    OtherTimeout {
        /// Which.
        device: PathBuf,
        /// Seconds.
        has: u64,
        /// As written.
        named: Duration,
    },
}

/// How a device stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum WatchdogState {
    /// It does not count.
    Closed,
    /// It counts.
    Open,
    /// It could not be set, or not be closed in good order.
    Failed,
}

/// A device that is opened when there is something to watch.
#[derive(Debug)]
pub struct Watchdog {
    device: PathBuf,
    open: Option<File>,
    state: WatchdogState,
}

impl Watchdog {
    /// Looks at a device without opening it, for that starts it.
    ///
    /// # Errors
    /// When it is not there, or counts another time, as far as the kernel says.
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

    /// Sets its time anew; opens it, if it is not.
    ///
    /// # Errors
    /// When it does not take it. It is tried again with the next.
    pub fn pet(&mut self) -> io::Result<()> {
        let petted = self.write(b"\0");
        self.state = if petted.is_ok() { WatchdogState::Open } else { WatchdogState::Failed };
        petted
    }

    /// Stops it: nothing runs that it would watch.
    ///
    /// # Errors
    /// When it does not take it, and goes on to count.
    pub fn disarm(&mut self) -> io::Result<()> {
        let closed = if self.open.is_some() { self.write(b"V") } else { Ok(()) };
        self.state = if closed.is_ok() { WatchdogState::Closed } else { WatchdogState::Failed };
        self.open = None;
        closed
    }

    /// How it stands.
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

/// Seconds after which a device resets the host; none where the kernel does not tell.
fn timeout_of(device: u64) -> Option<u64> {
    if device == 0 {
        return None;
    }
    // The first one has an old number too.
    let of = |dir: String| std::fs::read_to_string(format!("{dir}/timeout")).ok();
    let number = (major(device), minor(device));
    let text = of(format!("/sys/dev/char/{}:{}", number.0, number.1)).or_else(|| {
        let old = number == (10, 130);
        old.then(|| of("/sys/class/watchdog/watchdog0".to_owned())).flatten()
    });
    text?.trim().parse().ok()
}
