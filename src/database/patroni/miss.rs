//! Why a server gave no usable answer. A fence depends on the difference.

use std::io;
use std::time::Duration;

use biplane_model::Endpoint;
use biplane_net::names::{Names, Unconnected};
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

/// The time to resolve a name and connect to it.
pub(super) const CONNECT: Duration = Duration::from_secs(4);

/// Classifies a connection that was not made by `deadline`.
pub(super) fn unconnected(error: Unconnected, deadline: Instant) -> Miss {
    use io::ErrorKind::{ConnectionRefused, HostUnreachable, NetworkUnreachable, TimedOut};
    match error {
        // If the attempt lasted until the deadline, one address refused and another was silent.
        // The server may run at the silent one.
        Unconnected::Socket(error) => match error.kind() {
            ConnectionRefused if Instant::now() < deadline => Miss::Refused,
            ConnectionRefused | HostUnreachable | NetworkUnreachable | TimedOut => Miss::Silent,
            _ => Miss::failed(error),
        },
        Unconnected::Name(fault) => Miss::failed(fault),
    }
}

pub(super) async fn connect(names: &Names, host: &str, port: u16) -> Result<TcpStream, Miss> {
    let deadline = Instant::now() + CONNECT;
    let stream = names.connect(&Endpoint { host: host.to_owned(), port }, deadline).await;
    let stream = stream.map_err(|error| unconnected(error, deadline))?;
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusal_shows_a_stopped_server_only_if_no_other_address_was_silent() {
        let refused = || Unconnected::Socket(io::ErrorKind::ConnectionRefused.into());
        let later = Instant::now() + Duration::from_secs(3600);
        assert_eq!(unconnected(refused(), later), Miss::Refused);
        assert_eq!(unconnected(refused(), Instant::now()), Miss::Silent);
    }
}
