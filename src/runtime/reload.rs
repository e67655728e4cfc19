//! Schedules the checks of a process's certificates, tokens and secrets, and reports files that
//! cannot be used.

use std::path::Path;
use std::sync::{Mutex, PoisonError};

use biplane_net::identity::Current;
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::limits::CERTIFICATE_FILES_EVERY;
use crate::service;

/// The logged errors of every [`Reload`] in this process. They share one line of `systemctl status`.
static FAULTS: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// The timing of the checks and the errors that they found.
#[derive(Debug)]
pub(super) struct Reload {
    hangup: Option<Signal>,
    /// Whether SIGHUP triggered the current check.
    by_sighup: bool,
    /// The error of the last check.
    found: Option<String>,
    /// The error that has been logged.
    fault: Option<String>,
}

impl Reload {
    /// Creates the schedule. Needs a tokio runtime. If SIGHUP cannot be caught, the timer still
    /// finds every change.
    pub(super) fn new() -> Self {
        Self {
            hangup: signal(SignalKind::hangup()).ok(),
            by_sighup: false,
            found: None,
            fault: None,
        }
    }

    /// Waits until the next check is due.
    pub(super) async fn due(&mut self) {
        let hangup = async {
            match &mut self.hangup {
                Some(hangup) => hangup.recv().await,
                None => std::future::pending().await,
            }
        };
        self.by_sighup = tokio::select! {
            Some(()) = hangup => true,
            () = tokio::time::sleep(CERTIFICATE_FILES_EVERY) => false,
        };
    }

    /// Records the result of a check. Files are often copied one by one, so an error is logged only
    /// if two consecutive checks find it, or after SIGHUP.
    pub(super) fn record_result(&mut self, result: Result<(), String>) {
        let before = std::mem::replace(&mut self.found, result.err());
        let Some(why) = &self.found else {
            if self.fault.is_some() {
                tracing::info!("the changed files are in order again");
                self.set_fault(None);
            }
            return;
        };
        if self.by_sighup || (before == self.found && self.fault != self.found) {
            tracing::error!("the changed files are not used: {why}");
            self.set_fault(self.found.clone());
        }
    }

    /// Replaces this schedule's error in the service's status, and keeps those of the others.
    fn set_fault(&mut self, fault: Option<String>) {
        let mut all = FAULTS.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(own) = all.iter().position(|why| Some(why) == self.fault.as_ref()) {
            all.remove(own);
        }
        all.extend(fault.clone());
        self.fault = fault;
        service::status(&status_text(&all));
    }
}

fn status_text(faults: &[String]) -> String {
    if faults.is_empty() {
        return String::new();
    }
    format!("the changed files are not used: {}", faults.join("; "))
}

/// Checks that the file which a setting names exists. The error has `key` instead of the path: a
/// path that leads to no file may be a pasted secret, and the error becomes the text of an alarm.
pub(super) fn require_file(key: &str, path: &Path) -> Result<(), String> {
    std::fs::metadata(path).map(drop).map_err(|error| {
        format!("cannot find the file of {key}: {error}; copy the file there, or correct the path")
    })
}

/// Runs `load` on a blocking thread whenever a check is due, until the future is dropped. Sets
/// `fault` to the error of `load` once that has been logged, and clears it after a success.
pub(super) async fn keep_loading(
    fault: Current<Option<String>>,
    load: impl FnOnce() -> Result<(), String> + Clone + Send + 'static,
) {
    let mut reload = Reload::new();
    loop {
        reload.due().await;
        reload.record_result(off_thread(load.clone()).await);
        fault.set(reload.fault.clone());
    }
}

/// Runs `read` on a blocking thread.
pub(super) async fn off_thread<T: Send + 'static>(
    read: impl FnOnce() -> Result<T, String> + Send + 'static,
) -> Result<T, String> {
    let read = tokio::task::spawn_blocking(read).await;
    read.unwrap_or_else(|error| Err(format!("reading them ended in a panic: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_keeps_the_error_of_one_schedule_when_another_recovers() {
        let failing = |why: &str| {
            let mut reload = Reload { hangup: None, by_sighup: true, found: None, fault: None };
            reload.record_result(Err(why.to_owned()));
            reload
        };
        let shown = || {
            let text = status_text(&FAULTS.lock().unwrap());
            ["broken key", "broken tokens"].map(|why| text.contains(why))
        };
        let (mut key, mut tokens) = (failing("broken key"), failing("broken tokens"));
        assert_eq!(shown(), [true, true]);
        tokens.record_result(Ok(()));
        assert_eq!(shown(), [true, false]);
        key.record_result(Ok(()));
        assert_eq!(shown(), [false, false]);
    }
}
