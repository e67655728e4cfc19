//! Separate tokio runtimes for the API and for health checks. Neither may delay Raft messages on
//! their way to the kernel. A burst of clients could cause an election, and the probes of a failed
//! plane would hold up the votes about it.

use std::io;
use std::num::NonZero;

use tokio::runtime::{Builder, Handle, Runtime};

use crate::limits::{API_NICE, API_RENDERS, PROBE_THREADS};

/// A runtime whose threads end soon after this is dropped.
#[derive(Debug)]
pub(crate) struct Threads(Option<Runtime>);

impl Threads {
    /// Starts one thread for every two processors. Fewer threads wake each other less often, and
    /// leave processors for the kernel.
    pub(crate) fn for_probes() -> io::Result<Self> {
        let processors = std::thread::available_parallelism().map_or(1, NonZero::get);
        let mut threads = Builder::new_multi_thread();
        threads.worker_threads((processors / 2).clamp(1, PROBE_THREADS));
        Ok(Self(Some(threads.enable_all().thread_name("probes").build()?)))
    }

    /// Starts one thread per processor, each with a lower priority than the kernel's thread.
    pub(crate) fn for_api() -> io::Result<Self> {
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

    /// Returns the handle for spawning tasks.
    pub(crate) fn handle(&self) -> &Handle {
        self.0.as_ref().expect("it is there until it is dropped").handle()
    }
}

impl Drop for Threads {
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
        let threads = Threads::for_api().unwrap();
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
