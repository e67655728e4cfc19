//! Why a server gave no usable answer. A fence depends on the difference.

use std::io;
use std::time::Duration;

use tokio::net::TcpStream;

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

pub(super) async fn connect(host: &str, port: u16) -> Result<TcpStream, Miss> {
    use io::ErrorKind::{ConnectionRefused, HostUnreachable, NetworkUnreachable, TimedOut};
    let stream = TcpStream::connect((host, port)).await.map_err(|error| match error.kind() {
        ConnectionRefused => Miss::Refused,
        HostUnreachable | NetworkUnreachable | TimedOut => Miss::Silent,
        _ => Miss::failed(error),
    })?;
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
