//! When a process looks at its certificate files, and how it reports files that it cannot use.

use tokio::signal::unix::{Signal, SignalKind, signal};

use super::limits::CERTIFICATE_FILES_EVERY;
use super::service;

/// The schedule of looks, and the fault that the last ones found.
#[derive(Debug)]
pub(super) struct Reload {
    hangup: Option<Signal>,
    /// Whether SIGHUP asked for this look.
    asked: bool,
    /// What the last look found.
    found: Option<String>,
    /// What was reported.
    fault: Option<String>,
}

impl Reload {
    /// Needs a tokio runtime. If the signal cannot be caught, the timer still finds every change.
    pub(super) fn new() -> Self {
        Self { hangup: signal(SignalKind::hangup()).ok(), asked: false, found: None, fault: None }
    }

    /// Waits until the next look is due.
    pub(super) async fn due(&mut self) {
        let hangup = async {
            match &mut self.hangup {
                Some(hangup) => hangup.recv().await,
                None => std::future::pending().await,
            }
        };
        self.asked = tokio::select! {
            Some(()) = hangup => true,
            () = tokio::time::sleep(CERTIFICATE_FILES_EVERY) => false,
        };
    }

    /// Notes the result of a look. Files are often copied one by one, so a fault is reported only if two looks in a row find
    /// it, or after SIGHUP.
    pub(super) fn looked(&mut self, result: Result<(), String>) {
        let before = std::mem::replace(&mut self.found, result.err());
        let Some(why) = &self.found else {
            if self.fault.take().is_some() {
                tracing::info!("the certificate files are in order again");
                service::status("");
            }
            return;
        };
        if self.asked || (before == self.found && self.fault != self.found) {
            tracing::error!("the changed files are not used, and the old ones stay in use: {why}");
            service::status(&format!("the changed files are not used: {why}"));
            self.fault = Some(why.clone());
        }
    }

    /// Why the files are not in use, once that was reported.
    pub(super) fn fault(&self) -> Option<String> {
        self.fault.clone()
    }
}

/// Reads files on a thread that may block.
pub(super) async fn off_thread<T: Send + 'static>(
    read: impl FnOnce() -> Result<T, String> + Send + 'static,
) -> Result<T, String> {
    let read = tokio::task::spawn_blocking(read).await;
    read.unwrap_or_else(|error| Err(format!("reading them ended in a panic: {error}")))
}
