//! Helpers that wait for a condition or a future.

use std::time::{Duration, Instant};

/// Calls `look` with a pause between calls until it succeeds. After `limit`, returns its last
/// error.
pub fn poll<T>(
    pause: Duration,
    limit: Duration,
    mut look: impl FnMut() -> Result<T, String>,
) -> Result<T, String> {
    let began = Instant::now();
    loop {
        match look() {
            Ok(found) => return Ok(found),
            Err(missing) if began.elapsed() > limit => {
                return Err(format!("after {limit:?}: {missing}"));
            }
            Err(_) => std::thread::sleep(pause),
        }
    }
}

/// Polls every 10 ms, and panics after `limit`.
#[track_caller]
pub fn until<T>(limit: Duration, look: impl FnMut() -> Result<T, String>) -> T {
    match poll(Duration::from_millis(10), limit, look) {
        Ok(found) => found,
        Err(missing) => panic!("{missing}"),
    }
}

/// Polls every 5 ms, and returns an error after `limit`.
pub fn try_until<T>(limit: Duration, look: impl FnMut() -> Result<T, String>) -> Result<T, String> {
    poll(Duration::from_millis(5), limit, look)
}

/// Runs a future on this thread, so that its sockets are in this thread's network namespace.
pub fn block_on<F: Future>(future: F) -> F::Output {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.expect("a process has descriptors").block_on(future)
}
