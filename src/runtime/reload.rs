//! Schedules the checks of a process's certificates, tokens and secrets, and reports files that
//! cannot be used.

use biplane_edge::identity::Current;
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::limits::CERTIFICATE_FILES_EVERY;
use crate::service;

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
            if self.fault.take().is_some() {
                tracing::info!("the changed files are in order again");
                service::status("");
            }
            return;
        };
        if self.by_sighup || (before == self.found && self.fault != self.found) {
            tracing::error!("the changed files are not used, and the old ones stay in use: {why}");
            service::status(&format!("the changed files are not used: {why}"));
            self.fault = Some(why.clone());
        }
    }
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
