//! One type for all connections, so that each protocol is compiled once, with TLS or without.

use tokio::io::{AsyncRead, AsyncWrite};

/// A connection of any kind.
pub(crate) type Stream = Box<dyn Duplex>;

/// The traits that a protocol needs from a connection.
pub(crate) trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}
