//! Detects a restore before a short-lived client's first request.
//!
//! A CLI command does not run long enough to meet a restored controller by chance. It therefore
//! first queries all controllers for their log index, and sends no request to a controller from
//! before a restore. Two such controllers still form a quorum, and would execute the request.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use axum::http::{Request, header};
use biplane_model::Address;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use http_body_util::Full;
use tokio::sync::OnceCell;
use tokio::time::{Instant, timeout_at};

use super::ApiClient;
use super::answer::read_all;
use super::connection::{Connection, SendFault};

/// Time that the other controllers have to report their log index after the first one has. A
/// distant one needs three round trips.
const COMPARISON_WAIT: Duration = Duration::from_secs(1);

/// The controllers whose log indexes are compared, and whether the comparison has run. A client
/// made with `ApiClient::of` shares this state with the original client.
#[derive(Debug)]
pub(super) struct Comparison {
    controllers: Vec<Address>,
    done: OnceCell<()>,
}

impl ApiClient {
    /// Makes the client compare the log indexes of its controllers before its first request.
    #[must_use]
    pub fn comparing(self) -> Self {
        let controllers = self.current_controllers();
        let comparison = Comparison { controllers, done: OnceCell::new() };
        Self { comparison: Some(Arc::new(comparison)), ..self }
    }

    /// Runs the comparison, if the client has one that has not run yet.
    pub(super) async fn compare_once(&self) {
        if let Some(comparison) = self.comparison.as_ref().filter(|it| it.controllers.len() > 1) {
            comparison.done.get_or_init(|| Box::pin(self.compare(&comparison.controllers))).await;
        }
    }

    /// Connects to a controller, unless it belongs to the cluster from before a restore.
    pub(super) async fn open_compared(&self, controller: &Address) -> Result<Connection, String> {
        self.compare_once().await;
        if self.newest.generation() > 1 {
            return self.open_current(controller).await;
        }
        self.connect(controller).await
    }

    /// Also prefers the first controller that has answered, so that no request waits for a silent one.
    async fn compare(&self, controllers: &[Address]) {
        let mut asked = FuturesUnordered::new();
        for controller in controllers {
            asked.push(async move { self.open_current(controller).await.map(|_| controller) });
        }
        let mut answered = Vec::new();
        let mut deadline = Instant::now() + self.times.connect;
        while let Ok(Some(answer)) = timeout_at(deadline, asked.next()).await {
            if answer.is_ok() && answered.is_empty() {
                deadline = Instant::now() + COMPARISON_WAIT;
            }
            answered.extend(answer.ok());
        }
        if let Some((index, _)) = self.in_turn().find(|(_, it)| answered.contains(&it)) {
            self.preferred.store(index, Ordering::Relaxed);
        }
    }

    /// Connects, and fails if the controller's log index is from before a restore. The check needs
    /// neither a token nor a quorum.
    async fn open_current(&self, controller: &Address) -> Result<Connection, String> {
        let mut connection = self.connect(controller).await?;
        let request = Request::get("/healthz").header(header::HOST, controller.to_string());
        let request = request.body(Full::default()).map_err(|error| error.to_string())?;
        let response = connection.send(request, self.times.answer).await.map_err(
            |(SendFault::NotSent(why) | SendFault::Sent(why) | SendFault::Silent(why))| why,
        )?;
        self.newest.judge(response.headers())?;
        let body = read_all(response.into_body(), self.times.answer).await;
        body.map(|_| connection).map_err(|_| "its answer broke off".to_owned())
    }
}
