//! Keeps the password from a server that asks for it in clear text. Whoever can change an endpoint
//! could otherwise collect a superuser's password.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

/// A connection without TLS, on which the `PasswordMessage` with the plain password fails. The
/// client library has no setting for that.
pub(crate) struct NoCleartext {
    stream: TcpStream,
    message: Vec<u8>,
}

impl NoCleartext {
    pub(crate) fn new(stream: TcpStream, password: Option<&[u8]>) -> Self {
        let password = password.unwrap_or_default();
        let length = u32::try_from(password.len() + 5).unwrap_or(u32::MAX).to_be_bytes();
        Self { stream, message: [&b"p"[..], &length, password, b"\0"].concat() }
    }
}

impl AsyncRead for NoCleartext {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buffer)
    }
}

impl AsyncWrite for NoCleartext {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        // The client flushes each message of a login by itself.
        if bytes.starts_with(&self.message) {
            let why = "the server asks for the password in clear text: use scram-sha-256 in its \
                 pg_hba.conf, or set `tls` in agent.toml";
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::PermissionDenied, why)));
        }
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn server_that_asks_for_clear_text_gets_no_password() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (mut server, _) = listener.accept().await.unwrap();
        server.write_all(b"R\0\0\0\x08\0\0\0\x03").await.unwrap();
        let mut config = tokio_postgres::Config::new();
        config.user("biplane").password("top secret");
        let stream = NoCleartext::new(stream, config.get_password());
        assert!(config.connect_raw(stream, tokio_postgres::NoTls).await.is_err());
        let mut received = Vec::new();
        server.read_to_end(&mut received).await.unwrap();
        let received = String::from_utf8_lossy(&received);
        assert!(received.contains("biplane") && !received.contains("secret"), "{received}");
    }
}
