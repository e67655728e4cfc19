//! Why a server gave no usable answer. A fence depends on the difference.

use std::io;
use std::time::Duration;

use biplane_model::Endpoint;
use biplane_net::names::{Names, Unconnected, refused_everywhere};
use tokio::net::TcpStream;
use tokio::time::Instant;

use crate::engine::EngineError;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Miss {
    /// The host lives, and the server does not run.
    #[error("does not run")]
    Refused,
    /// The host may be off, cut off or slow.
    #[error("does not answer")]
    Silent,
    /// The server may run, but the request failed.
    #[error("cannot be used: {0}")]
    Failed(String),
}

impl Miss {
    /// Quotes an error with its causes, which the client libraries leave out of their own text.
    pub(super) fn failed(error: impl std::error::Error) -> Self {
        let first: &dyn std::error::Error = &error;
        let causes = std::iter::successors(Some(first), |it| it.source());
        Self::Failed(causes.map(ToString::to_string).collect::<Vec<_>>().join(": "))
    }
}

/// The time to resolve a name and connect to it. Silent name servers are waited for during a quarter
/// of it, after which a look must still have time to reach the last known addresses.
pub(super) const CONNECT: Duration = Duration::from_secs(2);
const _: () = assert!(CONNECT.as_millis() / 4 < super::state::LOOK_TIMEOUT.as_millis());

/// Classifies a connection that was not made.
pub(super) fn unconnected(error: Unconnected) -> Miss {
    use io::ErrorKind::{ConnectionRefused, HostUnreachable, NetworkUnreachable, TimedOut};
    match error {
        Unconnected::Socket(error) if refused_everywhere(&error) => Miss::Refused,
        Unconnected::Socket(error) => match error.kind() {
            ConnectionRefused | HostUnreachable | NetworkUnreachable | TimedOut => Miss::Silent,
            _ => Miss::failed(error),
        },
        Unconnected::Name(fault) => Miss::failed(fault),
    }
}

pub(super) async fn connect(names: &Names, host: &str, port: u16) -> Result<TcpStream, Miss> {
    let deadline = Instant::now() + CONNECT;
    let stream = names.connect(&Endpoint { host: host.to_owned(), port }, deadline).await;
    let stream = stream.map_err(unconnected)?;
    stream.set_nodelay(true).map_err(Miss::failed)?;
    Ok(stream)
}

pub(super) async fn within<T>(
    limit: Duration,
    request: impl Future<Output = Result<T, Miss>>,
) -> Result<T, Miss> {
    tokio::time::timeout(limit, request).await.unwrap_or(Err(Miss::Silent))
}

/// Returns a function that turns a miss into a sentence about `server`.
pub(super) fn of(server: impl std::fmt::Display) -> impl FnOnce(Miss) -> EngineError {
    move |miss| EngineError(format!("{server} {miss}"))
}
