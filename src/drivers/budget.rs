//! The request budget that the targets of one provider account share.
//!
//! The provider limits the whole account, which other drivers and tools use too. So a driver uses
//! the full rate only to bring targets in sync, and a small part of it at rest.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

/// The class of a request. A request waits while one of a higher class is waiting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Priority {
    Write,
    /// A read that a write or its confirmation waits for.
    Read,
    /// A periodic read or permission check.
    Routine,
}

/// The size and the refill rate of a token bucket.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rate {
    pub(super) burst: u32,
    /// The time in which one token is added.
    pub(super) refill: Duration,
}

/// The rates of one account.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rates {
    pub(super) requests: Rate,
    pub(super) routine_requests: Rate,
    /// Record changes in routine requests.
    pub(super) routine_changes: Rate,
}

#[derive(Debug)]
struct Bucket {
    rate: Rate,
    full_at: Instant,
}

impl Bucket {
    /// Returns how long it takes until the bucket has `tokens`, or is full.
    fn wait(&self, now: Instant, tokens: u32) -> Duration {
        let spare = self.rate.refill * self.rate.burst.saturating_sub(tokens);
        self.full_at.saturating_duration_since(now).saturating_sub(spare)
    }

    fn take(&mut self, now: Instant, tokens: u32) {
        self.full_at = self.full_at.max(now) + self.rate.refill * tokens;
    }
}

#[derive(Debug)]
struct Buckets {
    requests: Bucket,
    routine_requests: Bucket,
    routine_changes: Bucket,
}

/// The requests of one priority that wait for a token.
#[derive(Debug, Default)]
struct Queue {
    /// Held by the first request. Tokio's mutex is fair, so requests keep their order.
    head: tokio::sync::Mutex<()>,
    length: AtomicUsize,
}

/// Counts a request in its queue until the request is admitted or cancelled.
struct Queued<'a>(&'a Queue);

impl Drop for Queued<'_> {
    fn drop(&mut self) {
        self.0.length.fetch_sub(1, Ordering::Relaxed);
    }
}

#[derive(Debug)]
pub(super) struct RequestBudget {
    buckets: Mutex<Buckets>,
    queues: [Queue; 3],
    /// Held by the first routine request that waits for changes, so that reads can pass it.
    changes_head: tokio::sync::Mutex<()>,
}

impl RequestBudget {
    pub(super) fn new(rates: Rates) -> Self {
        let full = |rate| Bucket { rate, full_at: Instant::now() };
        let buckets = Buckets {
            requests: full(rates.requests),
            routine_requests: full(rates.routine_requests),
            routine_changes: full(rates.routine_changes),
        };
        Self {
            buckets: Mutex::new(buckets),
            queues: Default::default(),
            changes_head: tokio::sync::Mutex::default(),
        }
    }

    /// Waits until a request with this many record changes may be sent.
    pub(super) async fn admit(&self, priority: Priority, changes: u32) {
        if priority == Priority::Routine && changes > 0 {
            let _head = self.changes_head.lock().await;
            let now = Instant::now();
            let wait = self.buckets().routine_changes.wait(now, changes);
            sleep_until(now + wait).await;
            self.buckets().routine_changes.take(Instant::now(), changes);
        }
        let queue = &self.queues[priority as usize];
        queue.length.fetch_add(1, Ordering::Relaxed);
        let _queued = Queued(queue);
        let _head = queue.head.lock().await;
        while let Err(retry_at) = self.take_request(priority) {
            sleep_until(retry_at).await;
        }
    }

    /// Empties the budget, because the provider has throttled a request.
    pub(super) fn exhaust(&self) {
        let requests = &mut self.buckets().requests;
        requests.full_at = Instant::now() + requests.rate.refill * requests.rate.burst;
    }

    /// Takes the tokens for one request, or returns when to try again.
    fn take_request(&self, priority: Priority) -> Result<(), Instant> {
        let now = Instant::now();
        let routine = priority == Priority::Routine;
        let mut buckets = self.buckets();
        let mut wait = buckets.requests.wait(now, 1);
        if routine {
            wait = wait.max(buckets.routine_requests.wait(now, 1));
        }
        let higher = &self.queues[..priority as usize];
        if higher.iter().any(|queue| queue.length.load(Ordering::Relaxed) > 0) {
            wait = wait.max(buckets.requests.rate.refill);
        }
        if !wait.is_zero() {
            return Err(now + wait);
        }
        buckets.requests.take(now, 1);
        if routine {
            buckets.routine_requests.take(now, 1);
        }
        Ok(())
    }

    fn buckets(&self) -> MutexGuard<'_, Buckets> {
        self.buckets.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use futures_util::future::join_all;

    use super::*;

    const SLOW: Rate = Rate { burst: 2, refill: Duration::from_secs(3600) };
    const FAST: Rate = Rate { burst: 100, refill: Duration::from_millis(50) };

    #[tokio::test]
    async fn write_overtakes_reads_that_waited_longer() {
        let budget = RequestBudget::new(Rates {
            requests: FAST,
            routine_requests: FAST,
            routine_changes: FAST,
        });
        budget.exhaust();
        let order = Mutex::new(Vec::new());
        let request = async |priority| {
            budget.admit(priority, 0).await;
            order.lock().unwrap().push(priority);
        };
        join_all([Priority::Routine, Priority::Read, Priority::Write].map(&request)).await;
        assert_eq!(*order.lock().unwrap(), [Priority::Write, Priority::Read, Priority::Routine]);
    }

    #[tokio::test]
    async fn routine_requests_have_their_own_limit_and_delay_no_write() {
        let budget = RequestBudget::new(Rates {
            requests: FAST,
            routine_requests: SLOW,
            routine_changes: SLOW,
        });
        let admitted = |priority, changes| budget.admit(priority, changes).now_or_never().is_some();
        budget.admit(Priority::Routine, 2).await;
        assert!(!admitted(Priority::Routine, 1), "the changes are used up");
        assert!(admitted(Priority::Routine, 0));
        assert!(!admitted(Priority::Routine, 0), "the requests are used up");
        assert!(admitted(Priority::Write, 400) && admitted(Priority::Read, 0));
    }
}
