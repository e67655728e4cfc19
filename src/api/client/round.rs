//! Sends one request to the controllers in turn, until one responds.

use std::sync::atomic::Ordering;
use std::time::Duration;

use axum::http::Method;
use biplane_model::Address;
use bytes::Bytes;
use futures_util::stream::{FuturesUnordered, StreamExt as _};

use super::answer::{ApiResponse, AttemptFault, judge, read_problem};
use super::connection::SendFault;
use super::settle::{settled_by, unusable};
use super::{ApiClient, ApiError, PreparedRequest};
use crate::read::STALE;

/// The failures of the attempts so far.
#[derive(Default)]
struct FailedAttempts {
    tried: Vec<(Address, String)>,
    refused: Option<ApiError>,
    /// The failure of an attempt that may have been executed.
    maybe_done: Option<String>,
}

impl FailedAttempts {
    fn into_error(self, order: &PreparedRequest) -> ApiError {
        match (self.maybe_done, self.refused) {
            // A read has no effects, but a write may have had some.
            (Some(why), _) if order.method != Method::GET => {
                ApiError::UnknownOutcome { why, settle: settled_by(order.path.path()) }
            }
            (_, Some(problem)) => problem,
            _ => ApiError::Unreachable(self.tried),
        }
    }
}

impl ApiClient {
    /// Tries the controllers in turn until one responds. A request that is harmless to repeat also
    /// goes to the next controller after `time_limit` without a response, and the first response wins
    /// (hedged requests: Dean and Barroso, "The Tail at Scale", CACM 2013).
    pub(super) async fn round(
        &self,
        order: &PreparedRequest,
        time_limit: Duration,
    ) -> Result<ApiResponse<Bytes>, ApiError> {
        let ask = |(index, controller): (usize, Address)| async move {
            let attempt = self.attempt(&controller, order).await;
            (index, controller, attempt)
        };
        let time_limit = if order.harmless_to_repeat() { time_limit } else { Duration::MAX };
        self.compare_once().await;
        let mut turn = self.in_turn();
        let mut asked = FuturesUnordered::new();
        let mut vain = FailedAttempts::default();
        asked.extend(turn.next().map(ask));
        loop {
            let (index, controller, attempt) =
                match tokio::time::timeout(time_limit, asked.next()).await {
                    Ok(Some(answered)) => answered,
                    Ok(None) => return Err(vain.into_error(order)),
                    Err(_) => {
                        asked.extend(turn.next().map(ask));
                        continue;
                    }
                };
            match attempt {
                Ok(answer) if answer.status == 503 => {
                    vain.refused = Some(read_problem(order, answer));
                }
                Ok(answer) => {
                    // A controller without a quorum cannot pass reports on to the leader.
                    if order.method == Method::PUT && answer.headers.contains_key(STALE) {
                        self.prefer_next(index);
                    } else {
                        self.preferred.store(index, Ordering::Relaxed);
                    }
                    return judge(order, answer).map_err(|error| self.error_with_advice(error));
                }
                Err(AttemptFault::Unusable(why)) => return Err(unusable(order, controller, why)),
                Err(AttemptFault::Failed(SendFault::NotSent(why))) => {
                    vain.tried.push((controller, why));
                }
                Err(AttemptFault::Failed(SendFault::Sent(why) | SendFault::Silent(why))) => {
                    let unsure = format!("{controller} did not answer: {why}");
                    if !order.harmless_to_repeat() {
                        let settle = settled_by(order.path.path());
                        return Err(ApiError::UnknownOutcome { why: unsure, settle });
                    }
                    vain.maybe_done.get_or_insert(unsure);
                    vain.tried.push((controller, why));
                }
            }
            asked.extend(turn.next().map(ask));
        }
    }
}
