//! A client's request, as it is sent to planes.

use std::borrow::Cow;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use biplane_io::probe::is_probe;
use biplane_model::DrillId;
use hyper::body::{Body as _, Incoming};
use hyper::header::{EXPECT, HOST, HeaderMap, HeaderValue, TE, TRANSFER_ENCODING};
use hyper::http::uri::{Authority, PathAndQuery, Scheme};
use hyper::upgrade::OnUpgrade;
use hyper::{Method, Request, Uri, Version};

use super::buffers::{self, Buffers};
use super::failure::Failure;
use super::forwarded::{self, FORWARDED_HOST, REQUEST_ID, User};
use super::front::Backend;
use super::header_changes::Variable;
use super::headers::{self, Coding};
use super::record::Record;
use super::session::Session;
use super::upload::{RequestBody, Upload};
use super::{grpc, login};
use crate::budget::{Charge, Share};
use crate::destination::Destination;
use crate::limits;
use crate::link::Access;

/// The kind of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Plain,
    /// Needs HTTP/2, and has its own deadline.
    Grpc,
    /// Asks for another protocol, such as WebSocket. Needs HTTP/1.1 and a dedicated connection.
    Upgrade,
}

/// A request without its hop-by-hop headers.
pub(super) struct Outgoing {
    pub(super) method: Method,
    /// `None` for an HTTP/1.0 request without a host.
    pub(super) host: Option<Authority>,
    pub(super) path: PathAndQuery,
    pub(super) version: Version,
    pub(super) headers: HeaderMap,
    /// The same headers, for the first attempt. See [`Self::spare_headers`].
    spare: Mutex<Option<HeaderMap>>,
    /// Whether a plane may have seen the request.
    sent: AtomicBool,
    /// Whether the standby plane has yet to get a copy.
    pub(super) is_sampled: AtomicBool,
    /// The drill that has failed or delayed an attempt.
    pub(super) drill: OnceLock<DrillId>,
    pub(super) upload: Option<Upload>,
    pub(super) kind: Kind,
    /// Yields the client's connection after a response with status 101.
    pub(super) upgrade: Option<OnUpgrade>,
    /// Whether the request has credentials that authenticate the connection to the plane.
    pub(super) logs_in: bool,
    /// Whether the request is one of Biplane's own checks, which do not count as users.
    pub(super) is_probe: bool,
    pub(super) user: User,
    /// Present if a setting uses it.
    pub(super) id: Option<HeaderValue>,
    /// The reason why no plane may get the request.
    pub(super) invalid: Option<Failure>,
    pub(super) share: Arc<Share>,
    /// Passes to the response or the tunnel.
    pub(super) charge: Option<Charge>,
    /// Present if there is an access log.
    pub(super) record: Option<Box<Record>>,
}

impl Outgoing {
    pub(super) fn new(request: Request<Incoming>, session: &Arc<Session>) -> Self {
        let (mut head, body) = request.into_parts();
        let (version, mut headers) = (head.version, head.headers);
        let target = head.uri.into_parts();
        let path = target.path_and_query.unwrap_or_else(|| PathAndQuery::from_static("/"));
        let host = host_of(target.authority, &headers, version, session);
        let user = User::of(&headers, session);
        let hop = headers::remove_hop_by_hop(&mut headers);
        super::claims::remove_console_cookies(&mut headers);
        let share = session.share_of(user.address);
        let head_bytes = head_bytes(&path, &headers);
        // An invalid request is built all the same, so that it is answered and logged like any
        // other.
        let invalid = if head.method == Method::CONNECT {
            Some(Failure::Connect)
        } else if hop.coding != Coding::Usual {
            Some(Failure::Coding)
        } else if version == Version::HTTP_2
            && (head_bytes > limits::HEAD_BYTES as usize || headers.len() > limits::HEADER_LINES)
        {
            // For HTTP/1, hyper applies this limit.
            Some(Failure::HeadTooLarge)
        } else if !share.has_memory_left() {
            Some(Failure::Crowded)
        } else {
            host.as_ref().err().copied()
        };
        if invalid.is_some() && headers.len() > limits::REFUSED_HEADERS {
            // The refusal may have to wait for its turn, and nothing limits the number of refusals.
            headers = HeaderMap::new();
        }
        // The head is kept for another attempt, and copied for the plane.
        let copies = 2 * (head_bytes + headers.len() * limits::HEADER_BYTES);
        let charge = Some(match invalid {
            None => Charge::of_request(Arc::clone(&share), limits::REQUEST_BYTES + copies),
            Some(_) => Charge::of_buffer(&share, limits::REFUSAL_BYTES),
        });
        let upload = (!body.is_end_stream()).then(|| {
            let expects = headers.remove(EXPECT).filter(|_| version == Version::HTTP_11);
            let awaits =
                expects.is_some_and(|it| it.as_bytes().eq_ignore_ascii_case(b"100-continue"));
            let mut buffers = Buffers::new(Charge::of_buffer(&share, 0));
            if invalid.is_none() {
                buffers.resize(buffers::window(&body, version));
            }
            Upload::new(body, version, awaits, grpc::is_grpc(&headers), session.begin(), buffers)
        });
        if hop.trailers {
            // `TE` is hop-by-hop, but gRPC servers demand it.
            headers.insert(TE, HeaderValue::from_static("trailers"));
        }
        let protocol = hop.upgrade.filter(|it| !headers::tunnels_http(it));
        let upgrade = protocol.as_ref().and_then(|_| head.extensions.remove::<OnUpgrade>());
        if hop.closes || version == Version::HTTP_10 {
            session.flags.stays_with_hyper.set(true);
        }
        let kind = if version == Version::HTTP_2 {
            // The plane may speak HTTP/1, which allows each of these headers only once.
            headers::join_cookies(&mut headers);
            headers::deduplicate_length(&mut headers);
            if grpc::is_grpc(&headers) { Kind::Grpc } else { Kind::Plain }
        } else if upgrade.is_some() {
            headers::add_upgrade(&mut headers, protocol);
            Kind::Upgrade
        } else {
            Kind::Plain
        };
        Self {
            method: head.method,
            host: host.ok().flatten(),
            path,
            version,
            spare: Mutex::new(None),
            sent: AtomicBool::new(false),
            is_sampled: AtomicBool::new(false),
            drill: OnceLock::new(),
            upload,
            kind,
            upgrade,
            logs_in: login::is_attempted(&headers),
            is_probe: is_probe(&headers),
            user,
            id: session.front.needs_request_id.then(|| forwarded::request_id(&headers, session)),
            invalid,
            share,
            charge,
            record: None,
            headers,
        }
    }

    /// Returns whether the request arrived over HTTP/2, where a proxy may send the requests of many
    /// users on one connection.
    pub(super) fn is_multiplexed(&self) -> bool {
        self.version == Version::HTTP_2
    }

    /// Returns the host without its port, or nothing if the request has none.
    pub(super) fn host_name(&self) -> &str {
        self.host.as_ref().map_or("", |host| without_port(host.as_str()))
    }

    pub(super) fn id_text(&self) -> Option<&str> {
        self.id.as_ref()?.to_str().ok()
    }

    /// Returns the value of a variable in a configured header. `to` is the request's server.
    pub(super) fn value_of<'a>(
        &'a self,
        variable: Variable,
        to: Option<&'a Destination>,
    ) -> Cow<'a, str> {
        match variable {
            Variable::Client => self.user.address.to_string().into(),
            Variable::Host => self.host.as_ref().map_or("", Authority::as_str).into(),
            Variable::Scheme => self.user.scheme().into(),
            Variable::Plane => to.map_or("", |to| to.plane().as_str()).into(),
            Variable::RequestId => self.id_text().unwrap_or_default().into(),
        }
    }

    /// Returns whether sending the request twice is harmless: it has a safe method (RFC 9110,
    /// section 9.2.1) and no body.
    pub(super) fn is_safe(&self) -> bool {
        self.upload.is_none()
            && matches!(self.method, Method::GET | Method::HEAD | Method::OPTIONS | Method::TRACE)
    }

    /// Returns what the method allows, by the registry of HTTP methods.
    pub(super) fn access(&self) -> Access {
        match self.method {
            Method::GET | Method::HEAD | Method::OPTIONS | Method::TRACE => Access::Reads,
            _ if matches!(self.method.as_str(), "PROPFIND" | "QUERY" | "REPORT" | "SEARCH") => {
                Access::Reads
            }
            _ => Access::MayWrite,
        }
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

    /// Keeps a copy of the headers, so that the first attempt can take the client's own map. hyper
    /// reuses that for the response and the next request, so unlike a copy it has room to grow.
    pub(super) fn spare_headers(&mut self) {
        let copy = self.headers.clone();
        self.spare = Mutex::new(Some(std::mem::replace(&mut self.headers, copy)));
    }

    fn headers_for(&self, session: &Session, backend: &Backend, to: &Destination) -> HeaderMap {
        let spare = self.spare.lock().unwrap_or_else(PoisonError::into_inner).take();
        let mut headers = spare.unwrap_or_else(|| self.headers.clone());
        self.user.announce(&mut headers, session);
        if let Some(id) = self.id.as_ref().filter(|_| session.front.mode.request_id) {
            headers.insert(REQUEST_ID, id.clone());
        }
        let replaces_host = backend.settings.host.of(to.plane()).is_some();
        if replaces_host && !headers.contains_key(FORWARDED_HOST) {
            match self.host.as_ref().and_then(|host| host.as_str().try_into().ok()) {
                Some(host) => headers.insert(FORWARDED_HOST, host),
                None => headers.remove(FORWARDED_HOST),
            };
        }
        for change in &backend.headers.request {
            change.apply(&mut headers, |variable| self.value_of(variable, Some(to)));
        }
        headers
    }

    /// Builds the request for a server, in HTTP/2 or HTTP/1.1.
    pub(super) fn for_server(
        &self,
        session: &Session,
        backend: &Backend,
        to: &Destination,
        http2: bool,
    ) -> Result<Request<RequestBody>, Failure> {
        let host = match backend.settings.host.of(to.plane()).or(self.host.as_ref()) {
            Some(host) => host,
            None => &to.server().to_string().parse().map_err(|_| Failure::Host)?,
        };
        let again = self.sent.swap(true, Ordering::SeqCst);
        assert!(!again || self.is_safe(), "a request that is not safe reaches a plane once");
        let body = self.upload.as_ref().map(|it| it.body(http2)).unwrap_or_default();
        let mut headers = self.headers_for(session, backend, to);
        let uri = if http2 {
            headers.remove(HOST);
            let scheme = if backend.tls.is_some() { Scheme::HTTPS } else { Scheme::HTTP };
            let uri = Uri::builder().scheme(scheme).authority(host.clone());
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
    session: &Session,
) -> Result<Option<Authority>, Failure> {
    let mut written = headers.get_all(HOST).iter();
    let host = match (of_target, written.next(), written.next()) {
        (Some(host), _, None) => host,
        (None, Some(host), None) => session.parse_host(host).ok_or(Failure::Host)?,
        (None, None, _) if version == Version::HTTP_10 => return Ok(None),
        _ => return Err(Failure::Host),
    };
    if host.as_str().bytes().any(|byte| byte == b'@') { Err(Failure::Host) } else { Ok(Some(host)) }
}

/// Does what `Authority::host` does for a host without a user name, at a fifth of the cost.
fn without_port(host: &str) -> &str {
    let end = if host.starts_with('[') {
        host.bytes().position(|byte| byte == b']').map(|bracket| bracket + 1)
    } else {
        host.bytes().position(|byte| byte == b':')
    };
    &host[..end.unwrap_or(host.len())]
}

fn head_bytes(path: &PathAndQuery, headers: &HeaderMap) -> usize {
    let lines = headers.iter().map(|(name, value)| name.as_str().len() + value.len());
    path.as_str().len() + lines.sum::<usize>()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn port_is_removed_as_hyper_does_it() {
        for host in ["shop.test", "shop.test:80", "shop.test:", "10.0.0.1:8", "[::1]", "[::1]:443"]
        {
            assert_eq!(without_port(host), Authority::from_static(host).host());
        }
    }
}
