//! Signal handling for shutdown, and the wait for a leadership handover.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::controller::View;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Returns a token that the first SIGTERM or SIGINT cancels. Needs a tokio runtime.
pub fn stop_on_signals() -> io::Result<CancellationToken> {
    let stop = CancellationToken::new();
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let stopped = stop.clone();
    tokio::spawn(async move {
        let name = tokio::select! {
            _ = terminate.recv() => "SIGTERM",
            _ = interrupt.recv() => "SIGINT",
        };
        tracing::info!(signal = name, "asked to stop");
        stopped.cancel();
    });
    Ok(stop)
}

/// Keeps SIGHUP from terminating the process, and logs `what` instead. Needs a tokio runtime.
pub fn outlive_hangups(what: &'static str) -> io::Result<()> {
    let mut hangup = signal(SignalKind::hangup())?;
    tokio::spawn(async move {
        while hangup.recv().await.is_some() {
            tracing::info!(signal = "SIGHUP", "{what}");
        }
    });
    Ok(())
}

/// Waits until another controller leads, and returns `false` if `time_limit` expires first. Returns
/// at once if this controller is not the leader.
pub async fn handed_over(
    mut view: watch::Receiver<Option<Arc<View>>>,
    time_limit: Duration,
) -> bool {
    let led = |view: &Option<Arc<View>>| {
        view.as_ref().is_some_and(|view| view.leader == Some(view.member))
    };
    if !led(&view.borrow()) {
        return true;
    }
    let other = |view: &Option<Arc<View>>| {
        view.as_ref().is_some_and(|view| view.leader.is_some_and(|leader| leader != view.member))
    };
    tokio::time::timeout(time_limit, view.wait_for(other)).await.is_ok_and(|seen| seen.is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture;

    fn view(leader: Option<u64>) -> Option<Arc<View>> {
        Some(Arc::new(fixture::view(leader)))
    }

    #[tokio::test]
    async fn only_leader_waits_for_handover() {
        let short = Duration::from_millis(10);
        let (sender, seen) = watch::channel(view(Some(2)));
        assert!(handed_over(seen.clone(), short).await);
        sender.send_replace(view(Some(1)));
        assert!(!handed_over(seen.clone(), short).await);
        let waiter = tokio::spawn(handed_over(seen, Duration::from_secs(20)));
        sender.send_replace(view(None));
        sender.send_replace(view(Some(3)));
        assert!(waiter.await.unwrap());
    }

    #[tokio::test]
    async fn sigterm_and_sigint_ask_a_process_to_stop() {
        const CHILD: &str = "BIPLANE_TEST_SIGNALS";
        if let Some(ready) = std::env::var_os(CHILD) {
            let stop = stop_on_signals().unwrap();
            std::fs::write(ready, "").unwrap();
            stop.cancelled().await;
            return;
        }
        let name = std::thread::current().name().unwrap().to_owned();
        let dir = tempfile::tempdir().unwrap();
        for signal in [rustix::process::Signal::TERM, rustix::process::Signal::INT] {
            let ready = dir.path().join(format!("{signal:?}"));
            let mut child = std::process::Command::new(std::env::current_exe().unwrap())
                .args(["--exact", &name])
                .env(CHILD, &ready)
                .stdout(std::process::Stdio::null())
                .spawn()
                .unwrap();
            while !ready.exists() {
                assert!(child.try_wait().unwrap().is_none(), "it ended before it was asked to");
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
            let id = rustix::process::Pid::from_child(&child);
            rustix::process::kill_process(id, signal).unwrap();
            assert!(child.wait().unwrap().success());
        }
    }
}
