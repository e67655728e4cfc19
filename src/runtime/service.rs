//! What a node tells its service manager (sd_notify(3)): that it is ready, that it stops, and that its kernel still answers.

use std::sync::Arc;
use std::time::Duration;

use biplane_edge::api::Backend as _;
use biplane_kernel::controller::{Action, Response};
use sd_notify::NotifyState;

use super::backend::NodeBackend;

/// Without a service manager nobody is told; one that does not listen is no reason to stop.
fn tell(state: NotifyState<'_>) {
    tell_all(&[state]);
}

fn tell_all(states: &[NotifyState<'_>]) {
    if let Err(error) = sd_notify::notify(false, states) {
        tracing::debug!(%error, "cannot notify the service manager");
    }
}

/// It serves.
pub(super) fn ready() {
    tell(NotifyState::Ready);
}

/// It reads its file again; [`ready`] ends that.
pub(super) fn reloading() {
    match NotifyState::monotonic_usec_now() {
        Ok(now) => tell_all(&[NotifyState::Reloading, now]),
        Err(error) => tracing::debug!(%error, "cannot notify the service manager"),
    }
}

/// What people see in `systemctl status`.
pub(super) fn status(text: &str) {
    // One line: the next one would be another message.
    tell(NotifyState::Status(text.lines().next().unwrap_or_default()));
}

/// Another process is the service's main one from now on.
pub(super) fn successor(pid: u32) {
    tell(NotifyState::MainPid(pid));
}

/// It leaves.
pub(super) fn stopping() {
    tell(NotifyState::Stopping);
}

/// It lives.
pub(super) fn alive() {
    tell(NotifyState::Watchdog);
}

/// How often to say so; nothing where nobody watches.
pub(super) fn watched_every() -> Option<Duration> {
    let mut micros = 0;
    let watched = sd_notify::watchdog_enabled(false, &mut micros);
    watched.then(|| Duration::from_micros(micros / 4).max(Duration::from_millis(10)))
}

/// Says that the kernel answers, as long as it does: at least twice in the time that the service manager gives.
pub(super) async fn watch(backend: Arc<NodeBackend>) {
    // Waiting for the answer and for the next question takes two of these at most.
    let Some(quarter) = watched_every() else { return };
    loop {
        let asked = backend.ask("service manager".to_owned(), Action::Look);
        if let Ok(Response::Read(_)) = tokio::time::timeout(quarter, asked).await {
            alive();
        }
        tokio::time::sleep(quarter).await;
    }
}
