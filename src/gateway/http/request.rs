//! A client's request, as it is sent to planes.

use std::sync::atomic::{AtomicBool, Ordering};

use biplane_kernel::domain::Endpoint;
use hyper::body::{Body as _, Incoming};
use hyper::header::{CONTENT_TYPE, EXPECT, HOST, HeaderMap, HeaderValue, TE, TRANSFER_ENCODING};
use hyper::http::uri::{Authority, PathAndQuery, Scheme};
use hyper::upgrade::OnUpgrade;
use hyper::{Method, Request, Uri, Version};

use super::body::{RequestBody, Upload};
use super::failure::Failure;
use super::session::Session;
use super::{headers, login};

/// The kind of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Plain,
    /// Needs HTTP/2, and has its own deadline.
    Grpc,
    /// Needs HTTP/1.1 and a dedicated connection.
    WebSocket,
}

/// A request without its hop-by-hop headers.
pub(super) struct Outgoing {
    method: Method,
    /// `None` only for an HTTP/1.0 request without a host.
    host: Option<Authority>,
    path: PathAndQuery,
    headers: HeaderMap,
    /// Whether a plane may have seen the request.
    sent: AtomicBool,
    pub(super) upload: Option<Upload>,
    pub(super) kind: Kind,
    /// Whether the request has credentials that authenticate the connection to the plane.
    pub(super) logs_in: bool,
    /// Whether the request arrived over HTTP/2, where a proxy may send the requests of many users
    /// on one connection.
    pub(super) multiplexed: bool,
}

impl Outgoing {
    /// Validates a request. For a WebSocket, also returns the future that yields the client's
    /// upgraded connection.
    pub(super) fn new(
        request: Request<Incoming>,
        session: &Session,
    ) -> Result<(Self, Option<OnUpgrade>), Failure> {
        let (mut head, body) = request.into_parts();
        if head.method == Method::CONNECT {
            return Err(Failure::Connect);
        }
        let target = head.uri.into_parts();
        let host = host_of(target.authority, &head.headers, head.version)?;
        let mut headers = head.headers;
        let hop = headers::remove_hop_by_hop(&mut headers);
        if hop.unknown_coding {
            return Err(Failure::Coding);
        }
        let upload = Upload::new(body, head.version);
        if upload.is_some() {
            // The gateway itself sends `100 Continue`, once it has a connection to a plane.
            headers.remove(EXPECT);
        }
        if hop.trailers {
            headers.insert(TE, HeaderValue::from_static("trailers"));
        }
        headers::add_forwarded(&mut headers, &session.address, session.front.tls.is_some());
        let upgrade = head.extensions.remove::<OnUpgrade>().filter(|_| hop.websocket);
        let logs_in = login::is_attempted(&headers);
        let multiplexed = head.version == Version::HTTP_2;
        let kind = if multiplexed {
            headers::join_cookies(&mut headers);
            if headers.get(CONTENT_TYPE).is_some_and(is_grpc) { Kind::Grpc } else { Kind::Plain }
        } else if upgrade.is_some() {
            headers::add_websocket(&mut headers);
            Kind::WebSocket
        } else {
            Kind::Plain
        };
        let path = target.path_and_query.unwrap_or_else(|| PathAndQuery::from_static("/"));
        let sent = AtomicBool::new(false);
        Ok((
            Self {
                method: head.method,
                host,
                path,
                headers,
                sent,
                upload,
                kind,
                logs_in,
                multiplexed,
            },
            upgrade,
        ))
    }

    /// Returns the host without its port, and the path without its query.
    pub(super) fn target(&self) -> (&str, &str) {
        (self.host.as_ref().map_or("", Authority::host), self.path.path())
    }

    /// Returns whether sending the request twice is harmless: it has a safe method (RFC 9110,
    /// section 9.2.1) and no body.
    pub(super) fn is_safe(&self) -> bool {
        let methods = [Method::GET, Method::HEAD, Method::OPTIONS, Method::TRACE];
        self.upload.is_none() && methods.contains(&self.method)
    }

    /// Returns whether the request is safe or has not been seen by any plane.
    pub(super) fn may_be_sent(&self) -> bool {
        self.is_safe() || !self.sent.load(Ordering::SeqCst)
    }

    /// Records that the plane has not processed the request. Returns whether it can be resent.
    pub(super) fn take_back(&self) -> bool {
        let whole = self.upload.as_ref().is_none_or(Upload::rewind);
        self.sent.store(!whole, Ordering::SeqCst);
        whole
    }

    /// Builds the request for the plane at `endpoint`: in HTTP/2 if `http2` gives a scheme,
    /// otherwise in HTTP/1.1.
    pub(super) fn for_plane(
        &self,
        endpoint: &Endpoint,
        http2: Option<Scheme>,
    ) -> Result<Request<RequestBody>, Failure> {
        let host = self.host.clone().or_else(|| endpoint.to_string().parse().ok());
        let host = host.ok_or(Failure::Host)?;
        let again = self.sent.swap(true, Ordering::SeqCst);
        assert!(!again || self.is_safe(), "a request that is not safe reaches a plane once");
        let body = self.upload.as_ref().map(|it| it.body(http2.is_some())).unwrap_or_default();
        let mut headers = self.headers.clone();
        let uri = if let Some(scheme) = http2 {
            headers.remove(HOST);
            let uri = Uri::builder().scheme(scheme).authority(host);
            uri.path_and_query(self.path.clone()).build().map_err(|_| Failure::Host)?
        } else {
            if headers.get(HOST).is_none_or(|written| written != host.as_str()) {
                headers.insert(HOST, host.as_str().try_into().map_err(|_| Failure::Host)?);
            }
            // Without this header, hyper would drop the body of a GET.
            if body.size_hint().exact().is_none() {
                headers.insert(TRANSFER_ENCODING, HeaderValue::from_static("chunked"));
            }
            Uri::from(self.path.clone())
        };
        let mut request = Request::new(body);
        (*request.method_mut(), *request.uri_mut()) = (self.method.clone(), uri);
        *request.headers_mut() = headers;
        Ok(request)
    }
}

/// Returns the host that selects the rule and is sent to the plane. The request target's host takes
/// precedence over `Host` (RFC 9112, section 3.2).
fn host_of(
    of_target: Option<Authority>,
    headers: &HeaderMap,
    version: Version,
) -> Result<Option<Authority>, Failure> {
    let mut written = headers.get_all(HOST).iter();
    let host = match (of_target, written.next(), written.next()) {
        (Some(host), _, None) => host,
        (None, Some(host), None) => host.as_bytes().try_into().map_err(|_| Failure::Host)?,
        (None, None, _) if version == Version::HTTP_10 => return Ok(None),
        _ => return Err(Failure::Host),
    };
    if host.as_str().contains('@') { Err(Failure::Host) } else { Ok(Some(host)) }
}

/// Returns whether the content type is gRPC. gRPC-Web has another type, and is plain HTTP.
fn is_grpc(content_type: &HeaderValue) -> bool {
    let rest = content_type.as_bytes().strip_prefix(b"application/grpc");
    rest.is_some_and(|rest| matches!(rest.first(), None | Some(b'+' | b';')))
}
