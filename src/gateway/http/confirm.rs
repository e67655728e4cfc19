//! Holds the response to a request that may write until the standby has the application's files.
//!
//! An application may write after it has begun to answer. So unless the whole response is there, each further batch of
//! it waits again. A batch that fills quickly is part of a download, and passes, unless it is the last.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use biplane_model::{PlaneName, RouteEntry};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use hyper::body::{Body as _, Frame};
use tokio::time::{Sleep, sleep};

use super::attempt::PlaneResponse;
use super::body::{PlaneBody, Polled, ReadAhead};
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

/// Waits until the head of a response may go to its user. Returns the gate for its rest, if that has yet to come.
pub(super) async fn hold_head(
    shared: &Arc<GatewayState>,
    backend: &Arc<Backend>,
    answer: Box<PlaneResponse>,
) -> Result<(Box<PlaneResponse>, Option<Box<BodyGate>>), Failure> {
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
    if is_whole {
        return Ok((answer, None));
    }
    let (batch, stage) = (VecDeque::new(), Stage::Passing);
    Ok((answer, Some(Box::new(BodyGate { question, batch, bytes: 0, stage, has_ended: false }))))
}

/// Holds back the part of a body that has come after its head's confirmation.
pub(super) struct BodyGate {
    question: Question,
    batch: VecDeque<Frame<Bytes>>,
    bytes: usize,
    stage: Stage,
    /// Whether the batch would show the client that the response is whole.
    has_ended: bool,
}

enum Stage {
    /// The batch goes to the client, and the next has not begun.
    Passing,
    /// It grows until this time.
    Growing(Pin<Box<Sleep>>),
    Asking(BoxFuture<'static, Result<(), Failure>>),
}

impl BodyGate {
    pub(super) fn is_done(&self) -> bool {
        self.has_ended && self.batch.is_empty() && matches!(self.stage, Stage::Passing)
    }

    fn ask(&mut self) {
        self.stage = Stage::Asking(Box::pin(self.question.clone().ask()));
    }

    /// Yields the next frame that may reach the client, or an error that breaks the response off.
    pub(super) fn poll(&mut self, plane: &mut PlaneBody, context: &mut Context<'_>) -> Polled {
        loop {
            if let Stage::Asking(asking) = &mut self.stage {
                if ready!(asking.as_mut().poll(context)).is_err() {
                    return Poll::Ready(Some(Err("the agent has not confirmed its writes".into())));
                }
                self.stage = Stage::Passing;
            }
            if matches!(self.stage, Stage::Passing) && (self.has_ended || !self.batch.is_empty()) {
                self.bytes = 0;
                return Poll::Ready(self.batch.pop_front().map(Ok));
            }
            if plane.has_read_ahead() {
                return plane.poll_plane(context);
            }
            if let Poll::Ready(frame) = plane.poll_plane(context)? {
                let is_last = !frame.as_ref().is_some_and(Frame::is_data) || plane.has_all_data();
                self.add(frame, is_last);
                continue;
            }
            let Stage::Growing(until) = &mut self.stage else { return Poll::Pending };
            ready!(until.as_mut().poll(context));
            self.ask();
        }
    }

    fn add(&mut self, frame: Option<Frame<Bytes>>, is_last: bool) {
        self.bytes += frame.as_ref().and_then(Frame::data_ref).map_or(0, Bytes::len);
        self.batch.extend(frame);
        if is_last {
            self.has_ended = true;
            self.ask();
        } else if self.bytes >= limits::WRITE_READ_AHEAD {
            self.stage = Stage::Passing;
        } else if matches!(self.stage, Stage::Passing) {
            self.stage = Stage::Growing(Box::pin(sleep(limits::WRITE_READ_FOR)));
        }
    }
}
