//! A future wrapper that polls its inner future only after that future was woken.
//!
//! A task that copies bytes is woken for each chunk. `select!` would then also poll every future
//! that watches for a switchover or a shutdown, and each of those takes a lock that all connections
//! share.

use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, Wake, Waker};

/// Records a wake-up and forwards it to the task.
struct Signal {
    woken: AtomicBool,
    task: Mutex<Waker>,
}

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        self.woken.store(true, Ordering::SeqCst);
        let task = self.task.lock().unwrap_or_else(PoisonError::into_inner).clone();
        task.wake();
    }
}

/// Gives one source of events a waker of its own, and so knows whether polling it is worthwhile.
pub(super) struct OwnWaker {
    signal: Arc<Signal>,
    /// A copy of the task's waker in `signal`, so that it can be compared without the lock.
    task: Waker,
}

impl OwnWaker {
    pub(super) fn new() -> Self {
        let signal =
            Signal { woken: AtomicBool::new(true), task: Mutex::new(Waker::noop().clone()) };
        Self { signal: Arc::new(signal), task: Waker::noop().clone() }
    }

    /// Calls `poll`, unless it was pending the last time and has not been woken since.
    pub(super) fn poll<T>(
        &mut self,
        context: &Context<'_>,
        poll: impl FnOnce(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        if !self.task.will_wake(context.waker()) {
            self.task.clone_from(context.waker());
            self.signal.task.lock().unwrap_or_else(PoisonError::into_inner).clone_from(&self.task);
        }
        let woken = &self.signal.woken;
        if !(woken.load(Ordering::SeqCst) && woken.swap(false, Ordering::SeqCst)) {
            return Poll::Pending;
        }
        let polled = poll(&mut Context::from_waker(&Waker::from(Arc::clone(&self.signal))));
        if polled.is_ready() {
            // A source that was ready has registered no waker.
            woken.store(true, Ordering::SeqCst);
        }
        polled
    }
}

/// A future with its own waker.
pub(super) struct WhenWoken<F> {
    future: F,
    waker: OwnWaker,
}

impl<F> WhenWoken<F> {
    pub(super) fn new(future: F) -> Self {
        Self { future, waker: OwnWaker::new() }
    }
}

impl<F: Future + Unpin> Future for WhenWoken<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        let Self { future, waker } = self.get_mut();
        waker.poll(context, |context| Pin::new(future).poll(context))
    }
}

#[cfg(test)]
mod tests {
    use std::cell::{Cell, RefCell};

    use super::*;

    #[test]
    fn source_that_was_ready_is_polled_again_without_a_wake() {
        let (mut waker, context) = (OwnWaker::new(), Context::from_waker(Waker::noop()));
        let mut poll = |result| waker.poll(&context, |_| result);
        let results = [Poll::Ready(1), Poll::Ready(2), Poll::Pending, Poll::Ready(3)];
        assert_eq!(
            results.map(&mut poll),
            [Poll::Ready(1), Poll::Ready(2), Poll::Pending, Poll::Pending]
        );
    }

    #[test]
    fn inner_future_is_polled_initially_and_after_each_wake() {
        let polls = Cell::new(0);
        let waker = RefCell::new(None);
        let mut future = WhenWoken::new(std::future::poll_fn(|context| {
            polls.set(polls.get() + 1);
            waker.replace(Some(context.waker().clone()));
            Poll::<()>::Pending
        }));
        let mut poll = || {
            let _ = Pin::new(&mut future).poll(&mut Context::from_waker(Waker::noop()));
            polls.get()
        };
        assert_eq!([poll(), poll()], [1, 1]);
        waker.take().expect("it was polled").wake();
        assert_eq!([poll(), poll()], [2, 2]);
    }
}
