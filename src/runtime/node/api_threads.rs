//! A separate tokio runtime for the API. Client requests and handshakes must never delay Raft
//! messages on their way to the kernel, or a burst of clients could cause an election.

use std::io;

use tokio::runtime::{Builder, Handle, Runtime};

use crate::limits::{API_NICE, API_RENDERS};

/// The API's runtime. Its threads end soon after this is dropped.
#[derive(Debug)]
pub(crate) struct ApiThreads(Option<Runtime>);

impl ApiThreads {
    /// Starts one thread per processor, each with a lower priority than the kernel's thread.
    pub(crate) fn start() -> io::Result<Self> {
        let mut threads = Builder::new_multi_thread();
        // Each thread has its own heap arena, so hundreds of them would hold hundreds of megabytes.
        threads.max_blocking_threads(API_RENDERS);
        threads.enable_all().thread_name("api").on_thread_start(|| {
            // This affects only the current thread. A failure is harmless, because the threads then
            // get equal priority.
            let _ = rustix::process::nice(API_NICE);
        });
        Ok(Self(Some(threads.build()?)))
    }

    /// Returns the handle for spawning API tasks.
    pub(crate) fn handle(&self) -> &Handle {
        self.0.as_ref().expect("it is there until it is dropped").handle()
    }
}

impl Drop for ApiThreads {
    /// Dropping a runtime would block until its threads end, which async code must not do.
    fn drop(&mut self) {
        if let Some(threads) = self.0.take() {
            threads.shutdown_background();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;
    use std::sync::{Arc, Mutex};
    use std::time::Duration;

    use super::*;

    #[test]
    fn blocking_tasks_beyond_the_limit_wait() {
        const PATIENCE: Duration = Duration::from_secs(20);
        let threads = ApiThreads::start().unwrap();
        let (begun, begins) = channel();
        let (leave, left) = channel::<()>();
        let left = Arc::new(Mutex::new(left));
        for _ in 0..=API_RENDERS {
            let begun = begun.clone();
            let left = Arc::clone(&left);
            threads.handle().spawn_blocking(move || {
                begun.send(()).unwrap();
                let _ = left.lock().unwrap().recv();
            });
        }
        for _ in 0..API_RENDERS {
            begins.recv_timeout(PATIENCE).unwrap();
        }
        assert!(begins.try_recv().is_err(), "there is no place for one more");
        leave.send(()).unwrap();
        begins.recv_timeout(PATIENCE).unwrap();
        drop(leave);
    }
}
