//! Holds the response to a request that may write until the standby has the application's files.
//!
//! An application may write after it has begun to answer. So unless the whole response is there, its end waits again.

use std::sync::Arc;
use std::task::{Context, Poll, ready};

use biplane_model::{PlaneName, RouteEntry};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use hyper::body::{Body as _, Frame};

use super::attempt::PlaneResponse;
use super::body::{Polled, ReadAhead};
use super::failure::Failure;
use super::front::Backend;
use crate::in_flight::Slot;
use crate::limits;
use crate::shared::GatewayState;

/// The question to the agent of the plane that has answered.
#[derive(Clone)]
struct Question {
    shared: Arc<GatewayState>,
    backend: Arc<Backend>,
    entry: Arc<RouteEntry>,
    plane: PlaneName,
}

impl Question {
    async fn ask(self) -> Result<(), Failure> {
        let Self { shared, backend, entry, plane } = &self;
        let agent = entry.confirmers.get(plane).ok_or(Failure::Unconfirmed)?;
        let mut entries = backend.route.entry.subscribe();
        let has_moved = async {
            // The sender lives as long as the route.
            let _ = entries.wait_for(|now| now.as_ref().is_some_and(|it| it.plane != *plane)).await;
        };
        let why = tokio::select! {
            biased;
            verdict = shared.confirmers.confirm(&shared.names, agent, &entry.group) => match verdict {
                Ok(()) => return Ok(()),
                Err(why) => why,
            },
            () = has_moved => "the group has moved".to_owned(),
        };
        if backend.route.lane(plane).confirmation_log.should_log() {
            let route = &backend.route.name;
            tracing::warn!(%route, %plane, %agent, "the agent has not confirmed a write: {why}");
        }
        Err(Failure::Unconfirmed)
    }
}

/// Waits until the head of a response may go to its user. Returns the gate for its end, if that has yet to come.
pub(super) async fn hold_head(
    shared: &Arc<GatewayState>,
    backend: &Arc<Backend>,
    answer: Box<PlaneResponse>,
) -> Result<(Box<PlaneResponse>, Option<Box<EndGate>>), Failure> {
    let entry = backend.route.entry.borrow().clone();
    let Some(entry) = entry.filter(|it| !it.confirmers.is_empty()) else {
        return Ok((answer, None));
    };
    let mut answer =
        ReadAhead::fill(answer, limits::WRITE_READ_AHEAD, limits::WRITE_READ_FOR).await?;
    let is_whole = answer.ahead.as_ref().is_some_and(|it| it.is_whole)
        || answer.response.body().is_end_stream();
    if is_whole {
        answer.slot = Slot::default();
    }
    let plane = answer.connection.to.plane().clone();
    let question =
        Question { shared: Arc::clone(shared), backend: Arc::clone(backend), entry, plane };
    question.clone().ask().await?;
    let end =
        (!is_whole).then(|| Box::new(EndGate { asking: Box::pin(question.ask()), last: None }));
    Ok((answer, end))
}

/// Holds back the end of a body.
pub(super) struct EndGate {
    /// It is first polled when the plane has ended its response.
    asking: BoxFuture<'static, Result<(), Failure>>,
    /// From then on, what would show the client that the response is whole.
    last: Option<End>,
}

/// The last piece of data or the trailers, unless the body ends without either.
struct End(Option<Frame<Bytes>>);

impl EndGate {
    pub(super) fn hold(&mut self, last: Option<Frame<Bytes>>) {
        self.last = Some(End(last));
    }

    pub(super) const fn holds(&self) -> bool {
        self.last.is_some()
    }

    /// Yields what it holds, or an error that breaks the response off.
    pub(super) fn poll(&mut self, context: &mut Context<'_>) -> Polled {
        if ready!(self.asking.as_mut().poll(context)).is_err() {
            return Poll::Ready(Some(Err("the agent has not confirmed its writes".into())));
        }
        Poll::Ready(self.last.take().and_then(|End(last)| last).map(Ok))
    }
}
