//! A gateway asks the active plane's agent whether a response may reach its user: `POST /confirm/GROUP`.
//!
//! Thousands of responses can wait at once, so they share one connection of HTTP/2 to the agent's usual port. The reply has
//! no signature, like the response that it is about.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use biplane_model::{Address, GroupName, whole_ms};
use biplane_net::names::Names;
use bytes::Bytes;
use http_body_util::{BodyExt as _, Empty, Full, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http2::{self, SendRequest};
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};

use super::ask::AgentStatusSource;
use super::limits::{APP_REQUEST_BYTES, CONFIRM_RETRY_FOR, CONFIRM_WITHIN, CONFIRMATIONS};

const PATH: &str = "/confirm/";
/// The header with the milliseconds since the application has answered.
const AGE: &str = "biplane-age";
/// The first bytes of a connection of HTTP/2.
pub(super) const PREFACE: [u8; 3] = *b"PRI";
/// Delay before an agent that did not answer is asked again.
const RETRY: Duration = Duration::from_millis(50);
/// Time between two signs of life on a quiet connection, and the time for their answer.
const PING_EVERY: Duration = Duration::from_secs(2);
const PING_TIMEOUT: Duration = Duration::from_secs(8);

/// Answers the questions on one connection, until it ends.
pub(super) async fn serve(asked: Arc<dyn AgentStatusSource>, stream: TcpStream) {
    let service = service_fn(move |request| answer(Arc::clone(&asked), request));
    let connection = hyper::server::conn::http2::Builder::new(TokioExecutor::new())
        .timer(TokioTimer::new())
        .keep_alive_interval(PING_EVERY * 2)
        .keep_alive_timeout(PING_TIMEOUT)
        .max_concurrent_streams(CONFIRMATIONS)
        .max_pending_accept_reset_streams(CONFIRMATIONS as usize)
        .serve_connection(TokioIo::new(stream), service);
    // An error of the connection is the gateway's to report.
    let _ = connection.await;
}

async fn answer(
    asked: Arc<dyn AgentStatusSource>,
    request: Request<Incoming>,
) -> Result<Response<Full<Bytes>>, Infallible> {
    let group = request.uri().path().strip_prefix(PATH).and_then(|it| GroupName::new(it).ok());
    let age = request.headers().get(AGE).and_then(|it| it.to_str().ok()?.parse().ok());
    let answered_at = age.and_then(|it| Instant::now().checked_sub(Duration::from_millis(it)));
    let (status, why) = match group.zip(answered_at) {
        None => (StatusCode::NOT_FOUND, "HTTP/2 is only for the questions of gateways".to_owned()),
        Some((group, at)) => match timeout(CONFIRM_WITHIN, asked.confirm(&group, at)).await {
            Ok(Ok(())) => (StatusCode::NO_CONTENT, String::new()),
            Ok(Err(why)) => (StatusCode::CONFLICT, why),
            Err(_) => {
                let why = "neither has the standby got the files, nor have the controllers recorded that it is behind";
                (StatusCode::SERVICE_UNAVAILABLE, why.to_owned())
            }
        },
    };
    let mut response = Response::new(Full::from(why));
    *response.status_mut() = status;
    Ok(response)
}

type Sender = SendRequest<Empty<Bytes>>;

/// A gateway's connections to agents.
#[derive(Debug, Default)]
pub struct Confirmers(Mutex<BTreeMap<String, Arc<tokio::sync::Mutex<Option<Sender>>>>>);

impl Confirmers {
    /// Waits until the agent at `address` confirms all that the group's application has written so far.
    ///
    /// # Errors
    /// Says why the user must not be told that a write is saved.
    pub async fn confirm(
        &self,
        names: &Names,
        address: &Address,
        group: &GroupName,
    ) -> Result<(), String> {
        let answered_at = Instant::now();
        let asking = async {
            loop {
                match self.ask(names, address, group, answered_at).await {
                    Ok(verdict) => return verdict,
                    // The agent may be restarting.
                    Err(_) if answered_at.elapsed() + RETRY < CONFIRM_RETRY_FOR => {
                        sleep(RETRY).await
                    }
                    Err(why) => return Err(format!("it cannot be reached: {why}")),
                }
            }
        };
        let verdict = timeout(CONFIRM_WITHIN + CONFIRM_RETRY_FOR, asking).await;
        verdict.unwrap_or_else(|_| Err("it does not answer".to_owned()))
    }

    /// The outer error is that of the connection, and the inner one the agent's refusal.
    async fn ask(
        &self,
        names: &Names,
        address: &Address,
        group: &GroupName,
        answered_at: Instant,
    ) -> Result<Result<(), String>, Box<dyn std::error::Error + Send + Sync>> {
        let mut sender = self.sender(names, address, answered_at + CONFIRM_RETRY_FOR).await?;
        let request = Request::post(format!("http://{address}{PATH}{group}"))
            .header(AGE, whole_ms(answered_at.elapsed()))
            .body(Empty::new())?;
        let response = sender.send_request(request).await?;
        if response.status() == StatusCode::NO_CONTENT {
            return Ok(Ok(()));
        }
        let why = Limited::new(response.into_body(), APP_REQUEST_BYTES).collect().await?.to_bytes();
        Ok(Err(String::from_utf8_lossy(&why).replace(char::is_control, " ")))
    }

    async fn sender(
        &self,
        names: &Names,
        address: &Address,
        deadline: Instant,
    ) -> Result<Sender, Box<dyn std::error::Error + Send + Sync>> {
        let slot = {
            let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            Arc::clone(all.entry(address.to_string()).or_default())
        };
        let mut slot = slot.lock().await;
        if let Some(sender) = slot.as_ref().filter(|it| !it.is_closed()) {
            return Ok(sender.clone());
        }
        let stream = names.reach(address, deadline).await.map_err(|error| error.to_string())?;
        stream.set_nodelay(true)?;
        let (sender, connection) = http2::Builder::new(TokioExecutor::new())
            .timer(TokioTimer::new())
            .keep_alive_interval(PING_EVERY)
            .keep_alive_timeout(PING_TIMEOUT)
            .keep_alive_while_idle(true)
            .handshake(TokioIo::new(stream))
            .await?;
        tokio::spawn(connection);
        Ok(slot.insert(sender).clone())
    }
}
