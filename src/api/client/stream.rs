//! One stream of server-sent events from one controller.

use axum::http::{HeaderMap, Method, header};
use biplane_model::Address;
use bytes::Bytes;
use http_body_util::BodyExt as _;
use hyper::body::Incoming;

use super::super::watch::MEDIA_TYPE;
use super::connection::{Connection, SendFault};
use super::sse::{SseEvent, SseReader};
use super::{ApiClient, order};

/// The reason why a stream could not be opened, or has ended.
pub(super) struct StreamFailure {
    pub(super) why: String,
    /// Whether the controller rejected the client's credentials.
    pub(super) turned_away: bool,
}

impl From<String> for StreamFailure {
    fn from(why: String) -> Self {
        Self { why, turned_away: false }
    }
}

pub(super) struct Stream {
    _connection: Connection,
    head: HeaderMap,
    body: Incoming,
    reader: SseReader,
}

impl Stream {
    /// Opens the stream at `path`, resuming after the event `after`. Rejects a controller from
    /// before a restore.
    pub(super) async fn open(
        client: &ApiClient,
        controller: &Address,
        path: &str,
        after: Option<String>,
    ) -> Result<Self, StreamFailure> {
        let mut order = order(Method::GET, path, Bytes::new(), None).map_err(|e| e.to_string())?;
        order.after = after;
        let request = client.request(controller, &order)?;
        let mut connection = client.open(controller).await?;
        let response = connection.send(request, client.times.answer).await.map_err(
            |(SendFault::NotSent(why) | SendFault::Sent(why) | SendFault::Silent(why))| why,
        )?;
        client.newest.judge(response.headers())?;
        client.learn(response.headers());
        let kind = response.headers().get(header::CONTENT_TYPE);
        if response.status() != 200 || kind.is_none_or(|kind| kind != MEDIA_TYPE) {
            let turned_away = matches!(response.status().as_u16(), 401 | 403);
            return Err(StreamFailure { why: client.refusal(response).await, turned_away });
        }
        let (head, body) = response.into_parts();
        let reader = SseReader::default();
        Ok(Self { _connection: connection, head: head.headers, body, reader })
    }

    /// Reads the next chunk and returns the events that it completes, if any. The error says why
    /// the stream has ended. Cancel-safe.
    pub(super) async fn read(&mut self, client: &ApiClient) -> Result<Vec<SseEvent>, String> {
        let silence = client.times.silence;
        let frame = tokio::time::timeout(silence, self.body.frame()).await;
        // Another client of this process may have detected a restore in the meantime.
        client.newest.judge(&self.head)?;
        let frame = frame.map_err(|_| format!("no data for {} s", silence.as_secs_f32()))?;
        let frame = frame.ok_or("it ended the watch")?.map_err(|error| error.to_string())?;
        let mut events = Vec::new();
        if let Ok(bytes) = frame.into_data() {
            self.reader.take(bytes, &mut events).map_err(|error| error.to_string())?;
        }
        Ok(events)
    }
}
