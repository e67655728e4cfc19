//! The HTTP probe: builds one GET request and checks the response.
//! `http1` and `http2` implement the transport.

use biplane_model::{Endpoint, HttpProbe, ProbeFault};
use hyper::Request;
use hyper::header::{
    ACCEPT, ACCEPT_ENCODING, CONNECTION, HOST, HeaderMap, HeaderValue, USER_AGENT,
};
use tokio::io::{AsyncRead, AsyncWrite};

use super::fault::short;
use super::progress::Progress;
use super::{http1, http2};

/// The `User-Agent` that identifies probes in the target's logs.
pub(super) const AGENT: &str = concat!("biplane-probe/", env!("CARGO_PKG_VERSION"));

/// Returns whether a request with these headers is a probe of any version.
pub fn is_probe(headers: &HeaderMap) -> bool {
    let product = &AGENT[..AGENT.len() - env!("CARGO_PKG_VERSION").len()];
    headers.get(USER_AGENT).is_some_and(|it| it.as_bytes().starts_with(product.as_bytes()))
}

/// The parameters of a probe's GET request.
#[derive(Clone, Copy)]
pub(super) struct GetRequest<'a> {
    /// Path and query.
    pub(super) target: &'a str,
    pub(super) authority: &'a str,
    pub(super) tls: bool,
    /// Whether the request is sent over HTTP/2.
    pub(super) http2: bool,
    /// Whether an HTTP/1 server may leave the connection open.
    pub(super) keep_alive: bool,
    /// The headers that the check configures. They override the defaults.
    pub(super) headers: &'a HeaderMap,
}

/// The status and headers of a response.
pub(super) struct Head {
    pub(super) status: u16,
    pub(super) headers: HeaderMap,
}

/// The part of a response body that was read.
#[derive(Default)]
pub(super) struct Body {
    /// The bytes of the body. Empty unless the caller asked to keep them.
    pub(super) text: Vec<u8>,
    /// The number of bytes read.
    pub(super) length: usize,
    cut: bool,
}

impl Body {
    /// Returns whether reading stopped at the size limit, so that the body may be incomplete.
    pub(super) const fn is_cut(&self) -> bool {
        self.cut
    }

    /// Counts received data up to the size limit, and stores it if `keep` is set.
    pub(super) fn take(&mut self, data: &[u8], keep: bool, progress: &mut Progress) {
        let room = (progress.body_limit() - self.length).min(data.len());
        self.length += room;
        self.cut = self.length >= progress.body_limit();
        if keep {
            self.text.extend_from_slice(&data[..room]);
        }
        progress.record_body_length(self.length);
    }
}

impl GetRequest<'_> {
    /// Builds the GET request. `body` is the transport's empty body.
    pub(super) fn request<B>(&self, body: B) -> Result<Request<B>, ProbeFault> {
        let Self { target, authority, tls, http2, keep_alive, headers } = *self;
        let cannot = |why: &dyn std::fmt::Display| {
            ProbeFault::NotProbed(short(format_args!("cannot ask: {why}")))
        };
        let scheme = if tls { "https" } else { "http" };
        let uri = if http2 { format!("{scheme}://{authority}{target}") } else { target.to_owned() };
        let mut request = Request::get(uri).body(body).map_err(|error| cannot(&error))?;
        let usual = request.headers_mut();
        if !http2 {
            let host = HeaderValue::from_str(authority).map_err(|error| cannot(&error))?;
            usual.insert(HOST, host);
            if !keep_alive {
                usual.insert(CONNECTION, HeaderValue::from_static("close"));
            }
        }
        usual.insert(USER_AGENT, HeaderValue::from_static(AGENT));
        usual.insert(ACCEPT, HeaderValue::from_static("*/*"));
        // A server may compress if this header is absent (RFC 9110, section 12.5.3).
        usual.insert(ACCEPT_ENCODING, HeaderValue::from_static("identity"));
        for (name, value) in headers {
            usual.insert(name, value.clone());
        }
        Ok(request)
    }
}

/// Sends the probe's request and checks the response.
pub(super) async fn ask<S>(
    stream: S,
    endpoint: &Endpoint,
    probe: &HttpProbe,
    (http2, headers): (bool, &HeaderMap),
    progress: &mut Progress,
) -> Result<(), ProbeFault>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let authority = authority(endpoint, &probe.host, probe.tls);
    let question = GetRequest {
        target: &probe.path,
        authority: &authority,
        tls: probe.tls,
        http2,
        keep_alive: progress.keep_alive,
        headers,
    };
    let wanted = probe.body_contains.as_bytes();
    let mut coding = None;
    let judge = |head: &Head| {
        coding = head.headers.get("content-encoding").cloned();
        judge_head(probe, head)
    };
    let body = fetch(stream, question, judge, !wanted.is_empty(), progress).await?;
    if wanted.is_empty() || body.text.windows(wanted.len()).any(|window| window == wanted) {
        return Ok(());
    }
    let coding = coding.as_ref().map(|coding| String::from_utf8_lossy(coding.as_bytes()));
    let coded = coding.filter(|coding| coding != "identity");
    let coded =
        coded.map(|coding| format!(" ({coding}, though not asked for)")).unwrap_or_default();
    let what =
        format_args!("{} bytes of body{coded} without `{}`", body.length, probe.body_contains);
    Err(ProbeFault::WrongAnswer(short(what)))
}

/// Sends a request and reads the response. If `judge_head` rejects the head, the body is not read.
/// The connection is driven by this future, not by a task, so dropping the future closes the
/// socket.
pub(super) async fn fetch<S>(
    stream: S,
    question: GetRequest<'_>,
    judge_head: impl FnOnce(&Head) -> Result<(), ProbeFault>,
    keep: bool,
    progress: &mut Progress,
) -> Result<Body, ProbeFault>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    if question.http2 {
        return Box::pin(http2::fetch(stream, question, judge_head, keep, progress)).await;
    }
    http1::fetch(stream, question, judge_head, keep, progress).await
}

/// Returns the request's authority: `host` if it is set, otherwise the endpoint without a default
/// port.
pub(super) fn authority(endpoint: &Endpoint, host: &str, tls: bool) -> String {
    let authority = if host.is_empty() { endpoint.authority(tls) } else { host.to_owned() };
    // Strip a trailing dot. It is meant for resolvers, and few servers recognise their name with
    // it.
    match authority.split_once(".:") {
        Some((host, port)) => format!("{host}:{port}"),
        None => authority.strip_suffix('.').unwrap_or(&authority).to_owned(),
    }
}

fn judge_head(probe: &HttpProbe, head: &Head) -> Result<(), ProbeFault> {
    let status = head.status;
    let ranges = || std::iter::once(&probe.status).chain(&probe.also);
    if !ranges().any(|(lowest, highest)| (*lowest..=*highest).contains(&status)) {
        let range = |(lowest, highest): &(u16, u16)| {
            if lowest == highest { lowest.to_string() } else { format!("{lowest} to {highest}") }
        };
        let demanded: Vec<String> = ranges().map(range).collect();
        let leads = head.headers.get("location").filter(|_| (300..=399).contains(&status));
        let leads = leads.map(|to| format!(" (to {})", String::from_utf8_lossy(to.as_bytes())));
        let leads = leads.unwrap_or_default();
        let what = format_args!("status {status}{leads}, not {}", demanded.join(" or "));
        return Err(ProbeFault::WrongAnswer(short(what)));
    }
    probe.header.as_ref().map_or(Ok(()), |(name, value)| judge_header(name, value, &head.headers))
}

fn judge_header(name: &str, demanded: &str, headers: &HeaderMap) -> Result<(), ProbeFault> {
    let mut values = headers.get_all(name).iter();
    let Some(first) = values.next() else {
        return Err(ProbeFault::WrongAnswer(short(format_args!("no header `{name}`"))));
    };
    let fits = |value: &HeaderValue| value.as_bytes() == demanded.as_bytes();
    if demanded.is_empty() || fits(first) || values.any(fits) {
        return Ok(());
    }
    let seen = String::from_utf8_lossy(first.as_bytes());
    let what = format_args!("header `{name}` is `{seen}`, not `{demanded}`");
    Err(ProbeFault::WrongAnswer(short(what)))
}
