//! The threads that serve clients.
//!
//! A connection stays on one thread, with the connections to planes that it uses. A scheduler that
//! steals work would wake another processor several times for each request.

use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::net::TcpStream;
use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;

/// Returns the settings for the runtime of one thread of a gateway.
pub fn scheduler() -> Builder {
    // Finish a small batch of requests while it is in the processor's cache, before the next begins.
    let mut builder = Builder::new_current_thread();
    builder.max_io_events_per_tick(32).event_interval(256);
    builder
}

struct Thread {
    runtime: Handle,
    _ends_at_drop: oneshot::Sender<()>,
}

impl Thread {
    fn start() -> io::Result<Self> {
        let runtime = scheduler().enable_all().build()?;
        let (ends, ended) = oneshot::channel();
        let thread = Self { runtime: runtime.handle().clone(), _ends_at_drop: ends };
        std::thread::Builder::new()
            .name("gateway".to_owned())
            .spawn(move || runtime.block_on(ended))?;
        Ok(thread)
    }
}

pub(super) struct Threads {
    threads: Vec<Thread>,
    next: AtomicUsize,
}

impl Threads {
    /// With a `count` of one, the thread that accepts a connection serves it.
    pub(super) fn start(count: usize) -> io::Result<Self> {
        let threads = (0..count).filter(|_| count > 1).map(|_| Thread::start());
        Ok(Self { threads: threads.collect::<io::Result<_>>()?, next: AtomicUsize::new(0) })
    }

    /// Serves a connection on the thread whose turn it is.
    pub(super) fn serve<F: Future<Output = ()> + Send + 'static>(
        &self,
        stream: TcpStream,
        serve: impl FnOnce(TcpStream) -> F,
    ) -> io::Result<()> {
        if self.threads.is_empty() {
            tokio::spawn(serve(stream));
            return Ok(());
        }
        let thread = &self.threads[self.next.fetch_add(1, Ordering::Relaxed) % self.threads.len()];
        let stream = stream.into_std()?;
        let _entered = thread.runtime.enter();
        tokio::spawn(serve(TcpStream::from_std(stream)?));
        Ok(())
    }
}
