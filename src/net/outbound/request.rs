//! The HTTP client for outside services. Each request has its own connection, and redirects are not
//! followed.

use std::sync::Arc;
use std::time::Duration;

use biplane_model::Url;
use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Body;
use hyper::client::conn::http1;
use hyper::header::{CONNECTION, HOST, USER_AGENT};
use hyper::http::response::Parts;
use hyper::{Method, StatusCode};
use rustls::ClientConfig;
use tokio::time::Instant;

use super::{ConnectError, Outbound};
use crate::headers::RequestHeaders;
use crate::stream::request_once;

/// One request. The caller limits its whole time.
#[derive(Debug)]
pub struct Request<'a> {
    pub method: Method,
    /// The URL as it is configured. Keys in its path and query count as secrets.
    pub url: &'a Url,
    /// The path and query to send.
    pub target: &'a str,
    /// The part of Biplane that sends the request, such as `biplane-driver`.
    pub user_agent: &'static str,
    pub headers: RequestHeaders,
    pub body: Bytes,
    /// The trusted authorities, which an `https` URL needs.
    pub tls: Option<Arc<ClientConfig>>,
    pub connect_by: Instant,
    pub limits: ResponseLimits,
}

/// How much of a response is read.
#[derive(Clone, Copy, Debug)]
pub struct ResponseLimits {
    /// Maximum size of the head, in bytes.
    pub head_bytes: usize,
    pub head_fields: usize,
    /// The bytes of the body after which reading stops.
    pub body_bytes: usize,
    /// The time after the head at which reading stops.
    pub body_wait: Duration,
    /// Whether the body of a successful response is read at all.
    pub reads_success: bool,
}

impl ResponseLimits {
    /// Reads any body of up to `bytes`, however long that takes.
    pub const fn body(bytes: usize) -> Self {
        Self {
            head_bytes: 400 << 10,
            head_fields: 100,
            body_bytes: bytes,
            body_wait: Duration::MAX,
            reads_success: true,
        }
    }
}

/// A response with any status.
#[derive(Debug)]
pub struct Response {
    pub head: Parts,
    /// The body, as far as it was read.
    pub body: Vec<u8>,
    /// Why the rest of the body is missing.
    pub cut: Option<Cut>,
    /// The headers and secrets of the request. Pass every quote from the response through its
    /// `hide`.
    pub sent: RequestHeaders,
}

/// The reason why a body was not read to its end.
#[derive(Debug, thiserror::Error)]
pub enum Cut {
    #[error("the answer is longer than {0} bytes")]
    TooLong(usize),
    #[error("the answer did not end in time")]
    Late,
    #[error("{0}")]
    Broken(String),
}

/// The reason why a request got no response. No text contains a secret.
#[derive(Debug, thiserror::Error)]
pub enum RequestError {
    /// The target cannot be a part of an HTTP request.
    #[error(transparent)]
    Invalid(hyper::http::Error),
    #[error(transparent)]
    Connect(#[from] ConnectError),
    /// The service may have received the request.
    #[error(transparent)]
    Broken(hyper::Error),
}

impl Response {
    pub const fn status(&self) -> StatusCode {
        self.head.status
    }

    /// Returns the response only if its body is complete.
    ///
    /// # Errors
    /// Says why it is not.
    pub fn whole(mut self) -> Result<Self, Cut> {
        self.cut.take().map_or(Ok(self), Err)
    }

    /// Returns the body as text, with the request's secrets redacted.
    pub fn redacted(&self) -> String {
        self.sent.hide(String::from_utf8_lossy(&self.body).into_owned())
    }
}

impl Outbound {
    /// Sends a request, and reads the response within its limits.
    ///
    /// # Errors
    /// Fails if no head of a response arrives.
    pub async fn send(&self, request: Request<'_>) -> Result<Response, RequestError> {
        let Request { method, url, target, user_agent, mut headers, body, tls, connect_by, limits } =
            request;
        let mut request = hyper::Request::builder()
            .method(method)
            .uri(target)
            .header(HOST, url.authority())
            .header(USER_AGENT, format!("{user_agent}/{}", env!("CARGO_PKG_VERSION")))
            .header(CONNECTION, "close")
            .body(Full::new(body))
            .map_err(RequestError::Invalid)?;
        request.headers_mut().extend(headers.to_map());
        headers.add_credentials(&url.path);

        let stream = self.connect(url, tls, connect_by).await?;
        let mut options = http1::Builder::new();
        options.max_headers(limits.head_fields).max_buf_size(limits.head_bytes);
        let response = request_once(&options, stream, request, |response| async move {
            let (head, incoming) = response.into_parts();
            let mut body = Vec::new();
            let mut cut = None;
            if limits.reads_success || !head.status.is_success() {
                let read = read_body(incoming, &mut body, limits.body_bytes);
                let read = tokio::time::timeout(limits.body_wait, read).await;
                cut = read.unwrap_or(Err(Cut::Late)).err();
            }
            Response { head, body, cut, sent: headers }
        });
        response.await.map_err(RequestError::Broken)
    }
}

/// Appends a body of up to `most` bytes to `into`, which keeps what has arrived if the future is
/// dropped.
async fn read_body(
    mut body: impl Body<Data = Bytes, Error: ToString> + Unpin,
    into: &mut Vec<u8>,
    most: usize,
) -> Result<(), Cut> {
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|error| Cut::Broken(error.to_string()))?;
        into.extend_from_slice(&frame.into_data().unwrap_or_default());
        if into.len() > most {
            into.truncate(most);
            return Err(Cut::TooLong(most));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;
    use crate::names::Names;

    #[tokio::test]
    async fn body_is_read_up_to_its_limit() {
        for bytes in [511, 512, 513] {
            let mut read = Vec::new();
            let ended = read_body(Full::new(Bytes::from(vec![b'x'; bytes])), &mut read, 512).await;
            assert_eq!((read.len(), ended.is_ok()), (bytes.min(512), bytes <= 512));
        }
    }

    #[tokio::test]
    async fn server_that_quotes_the_request_reveals_no_credential() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut request = Vec::new();
            while !request.ends_with(b"\r\n\r\n") {
                request.push(stream.read_u8().await.unwrap());
            }
            stream.write_all(&[b"HTTP/1.1 403 No\r\n\r\n", &request[..]].concat()).await.unwrap();
        });
        let url = Url::parse(&format!("http://{address}/hook?key=url-key-1")).unwrap();
        let mut headers = RequestHeaders::default();
        headers.put("authorization", "Bearer bearer-1").unwrap();
        headers.put("x-amz-security-token", "session-1").unwrap();
        let request = Request {
            method: Method::GET,
            url: &url,
            target: &url.path,
            user_agent: "biplane-test",
            headers,
            body: Bytes::new(),
            tls: None,
            connect_by: Instant::now() + Duration::from_secs(60),
            limits: ResponseLimits::body(1 << 10),
        };
        let response = Outbound::new(Names::of_servers(&[]), None).send(request).await.unwrap();
        let version = env!("CARGO_PKG_VERSION");
        assert_eq!(
            response.whole().unwrap().redacted(),
            format!(
                "GET /hook?key=*** HTTP/1.1\r\nhost: {address}\r\nuser-agent: biplane-test/{version}\r\n\
                 connection: close\r\nauthorization: Bearer ***\r\nx-amz-security-token: ***\r\n\r\n"
            )
        );
    }
}
