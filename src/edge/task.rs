//! Starts tasks behind a box. Tokio compiles its task machinery again for each type of future or closure that it is given.

use std::any::Any;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::task::{JoinError, JoinHandle};

/// Like `tokio::spawn`.
pub fn spawn<T: Send + 'static>(task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    tokio::spawn(boxed(task))
}

/// A task for a `JoinSet`, a `TaskTracker` or a runtime's handle.
pub fn boxed<'a, T>(task: impl Future<Output = T> + Send + 'a) -> BoxFuture<'a, T> {
    Box::pin(task)
}

/// Like `tokio::task::spawn_blocking`: the work begins at once, and goes on if the result is dropped.
pub fn spawn_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Blocking<T> {
    let work: Box<dyn FnOnce() -> Box<dyn Any + Send> + Send> = Box::new(|| Box::new(work()));
    Blocking(tokio::task::spawn_blocking(work), PhantomData)
}

/// The result of blocking work. It is an error if the work panicked, or if the runtime stopped first.
#[derive(Debug)]
pub struct Blocking<T>(JoinHandle<Box<dyn Any + Send>>, PhantomData<fn() -> T>);

impl<T: 'static> Future for Blocking<T> {
    type Output = Result<T, JoinError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let result = ready!(self.0.poll_unpin(cx))?;
        Poll::Ready(Ok(*result.downcast().expect("the work returns this type")))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn blocking_work_runs_unawaited_and_gives_its_result_or_its_panic() {
        let (sender, receiver) = std::sync::mpsc::channel();
        drop(spawn_blocking(move || sender.send(7)));
        let received = spawn_blocking(move || receiver.recv_timeout(Duration::from_secs(60)));
        assert_eq!(received.await.unwrap(), Ok(7));
        assert!(spawn_blocking::<()>(|| panic!("on purpose")).await.unwrap_err().is_panic());
    }
}
