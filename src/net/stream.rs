//! One type for all connections, so that each protocol is compiled once, with TLS or without.

use bytes::Bytes;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};

/// A connection of any kind.
pub type Stream = Box<dyn Duplex>;

/// The traits that a protocol needs from a connection.
pub trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

/// Sends one HTTP/1 request on `stream`, and passes the response to `read`. The connection is
/// driven until `read` returns, and is then closed.
pub async fn request_once<T, F: Future<Output = T>>(
    options: &http1::Builder,
    stream: Stream,
    request: Request<Full<Bytes>>,
    read: impl FnOnce(Response<Incoming>) -> F,
) -> hyper::Result<T> {
    let (mut sender, connection) = options.handshake(TokioIo::new(stream)).await?;
    let exchange = async { Ok(read(sender.send_request(request).await?).await) };
    // A connection error also fails the exchange, which reports it.
    let drive = async {
        let _ = connection.await;
        std::future::pending().await
    };
    tokio::select! {
        biased;
        result = exchange => result,
        never = drive => never,
    }
}
