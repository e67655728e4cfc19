//! Notifies the service manager (sd_notify(3)) that a process is ready, reloading, stopping or
//! still responsive.

use std::sync::Arc;
use std::time::Duration;

use biplane_api::Backend as _;
use biplane_kernel::controller::{Action, Response};
use sd_notify::NotifyState;

use crate::node::backend::NodeBackend;

/// Sends a notification. It does nothing without a service manager, and a failure is no reason to
/// stop.
fn notify(state: NotifyState<'_>) {
    notify_all(&[state]);
}

fn notify_all(states: &[NotifyState<'_>]) {
    if let Err(error) = sd_notify::notify(states) {
        tracing::debug!(%error, "cannot notify the service manager");
    }
}

/// Reports that the process is serving.
pub(super) fn ready() {
    notify(NotifyState::Ready);
}

/// Reports that a reload has begun. [`ready`] ends it.
pub(super) fn reloading() {
    match NotifyState::monotonic_usec_now() {
        Ok(now) => notify_all(&[NotifyState::Reloading, now]),
        Err(error) => tracing::debug!(%error, "cannot notify the service manager"),
    }
}

/// Sets the text that `systemctl status` shows.
pub(super) fn status(text: &str) {
    // A second line would be parsed as another message.
    notify(NotifyState::Status(text.lines().next().unwrap_or_default()));
}

/// Makes `pid` the service's main process.
pub(super) fn successor(pid: u32) {
    notify(NotifyState::MainPid(pid));
}

pub(super) fn stopping() {
    notify(NotifyState::Stopping);
}

/// Sends a watchdog keep-alive.
pub(super) fn alive() {
    notify(NotifyState::Watchdog);
}

/// Sends a keep-alive that lasts for this long.
pub(super) fn alive_for(time: Duration) {
    notify(NotifyState::Custom(&format!("WATCHDOG_USEC={}", time.as_micros())));
}

/// Returns the interval for keep-alives, or `None` if the service has no watchdog.
pub(super) fn watched_every() -> Option<Duration> {
    sd_notify::watchdog_enabled().map(|it| (it / 4).max(Duration::from_millis(10)))
}

/// Sends keep-alives as long as the kernel responds, at least twice per watchdog timeout.
pub(super) async fn watch(backend: Arc<NodeBackend>) {
    // The wait for the kernel's reply and the pause each take at most a quarter of the watchdog
    // timeout.
    let Some(quarter) = watched_every() else { return };
    loop {
        let asked = backend.ask("service manager".to_owned(), Action::Look);
        if let Ok(Response::Read(_)) = tokio::time::timeout(quarter, asked).await {
            alive();
        }
        tokio::time::sleep(quarter).await;
    }
}
