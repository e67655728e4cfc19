//! Keeps a slot while a plane works on a request that no one waits for any more. An HTTP/1 server
//! seldom notices that its client has left, and only its response shows when it is done.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use http_body_util::BodyExt as _;
use hyper::Response;
use hyper::body::Incoming;
use hyper::rt::Executor as _;
use tokio::time::{Instant, timeout_at};

use super::pool::Tasks;
use crate::in_flight::Slot;
use crate::limits;

type Head<E> = Pin<Box<dyn Future<Output = Result<Response<Incoming>, E>> + Send>>;

/// The future of a response's head. If it is dropped, a task of the connection awaits the response.
pub(super) struct Outlasting<E: Send + 'static> {
    head: Option<Head<E>>,
    slot: Slot,
    tasks: Tasks,
    deadline: Instant,
}

impl<E: Send + 'static> Outlasting<E> {
    pub(super) fn new(head: Head<E>, slot: Slot, tasks: Tasks, time_limit: Duration) -> Self {
        Self { head: Some(head), slot, tasks, deadline: Instant::now() + time_limit }
    }
}

impl<E: Send + 'static> Future for Outlasting<E> {
    type Output = Result<Response<Incoming>, E>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let head = self.head.as_mut().expect("a future is not polled after its end");
        let response = ready!(head.as_mut().poll(context));
        self.head = None;
        Poll::Ready(response)
    }
}

impl<E: Send + 'static> Drop for Outlasting<E> {
    fn drop(&mut self) {
        let Some(head) = self.head.take() else { return };
        let (slot, deadline) = (std::mem::take(&mut self.slot), self.deadline);
        self.tasks.execute(async move {
            let _slot = slot;
            let whole = async {
                let mut body = head.await.ok()?.into_body();
                discard(&mut body).await;
                Some(())
            };
            let _ = timeout_at(deadline, whole).await;
        });
    }
}

/// Reads a body to its end, unless it turns out to be a download. Closing the connection stops that.
pub(super) async fn discard(body: &mut Incoming) {
    let mut read = 0;
    while read < limits::DOWNLOAD_BYTES
        && let Some(Ok(frame)) = body.frame().await
    {
        read += frame.data_ref().map_or(0, bytes::Bytes::len);
    }
}
