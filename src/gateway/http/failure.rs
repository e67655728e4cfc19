//! The reasons why a request gets no response from a plane, and the error responses for them.

use hyper::StatusCode;
use serde::Serialize;

/// A failure for which the gateway generates the response. The access log shows its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Failure {
    /// The request cannot be parsed.
    Malformed,
    /// The request has too many or too large headers.
    HeadTooLarge,
    /// The client stopped sending its headers.
    HeadStalled,
    /// The client uses no TLS on a listener with certificates.
    PlainHttp,
    /// `acme_webroot` has no file for the token.
    NoChallenge,
    /// The gateway has no permission to read the token's file.
    ChallengeUnreadable,
    /// The request has no valid host, or several.
    Host,
    /// The request is a `CONNECT`.
    Connect,
    /// The request's body has a transfer coding other than `chunked`.
    Coding,
    /// The client aborted its body.
    BodyBroken,
    /// The client stopped sending its body.
    BodyStalled,
    /// No controller has sent the route yet.
    NoRoute,
    /// The group is exclusive, and this gateway has no lease.
    NoLease,
    /// This gateway cannot open another connection.
    Overloaded,
    /// The gateway is short of memory, and this client holds too much of it.
    Crowded,
    /// The plane is at its limit of requests in flight.
    Shed,
    /// Too many requests wait for a planned move.
    HoldFull,
    /// A switchover or the end of a lease cut the connection, or happened while it was being
    /// opened.
    Moved,
    /// The plane accepted no connection, or refused the request without processing it.
    Unreachable,
    /// The plane broke the connection, or its response is not HTTP.
    Broken,
    /// The plane did not respond in time.
    Timeout,
    /// The response had begun when the plane broke it off, or the gateway cut it.
    Interrupted,
    /// The plane has answered a write, and its agent has not confirmed that a failover keeps it.
    Unconfirmed,
    /// The gateway failed the request for a drill.
    Drill,
}

impl Failure {
    /// Returns whether the request was valid, and the service has failed it.
    pub(super) fn is_outage(self) -> bool {
        self.response().0 >= StatusCode::BAD_GATEWAY
    }

    /// Returns what the operator can do, or `None` if the client is at fault.
    pub(super) const fn advice(self) -> Option<&'static str> {
        Some(match self {
            Self::ChallengeUnreadable => "Let the gateway's user read `acme_webroot`",
            Self::NoRoute => "Check `route` and `controllers` in gateway.toml",
            Self::NoLease | Self::Moved => "See `biplane status`",
            Self::Overloaded => {
                "Check `connections` in gateway.toml, and this host's open files and name servers"
            }
            Self::Crowded => "The gateway is short of memory: block that address, or give it more",
            Self::HoldFull => {
                "Too many requests wait for a planned move: move at a time with fewer users"
            }
            Self::Shed => {
                "The plane is at its `in_flight` in gateway.toml: add servers, and raise it"
            }
            Self::Unreachable | Self::Broken => "An earlier line names the server and the cause",
            Self::Timeout => "If the page is slow, raise `response_timeout`",
            Self::Unconfirmed => "An earlier line names the agent and the cause",
            Self::Drill => "`biplane drill abort` ends the drill",
            _ => return None,
        })
    }

    /// Returns the status and text of the error response. Any client may read the text, so it names
    /// no address.
    pub(super) const fn response(self) -> (StatusCode, &'static str) {
        match self {
            Self::Malformed => {
                (StatusCode::BAD_REQUEST, "The request line or a header is not valid HTTP/1.")
            }
            Self::HeadTooLarge => (
                StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE,
                "The URL or the headers of the request are too large. Deleting cookies may help.",
            ),
            Self::HeadStalled => {
                (StatusCode::REQUEST_TIMEOUT, "The headers of the request did not arrive in time.")
            }
            Self::PlainHttp => (StatusCode::BAD_REQUEST, "This port expects TLS. Use https://."),
            Self::NoChallenge => {
                (StatusCode::NOT_FOUND, "This gateway has no such ACME challenge.")
            }
            Self::ChallengeUnreadable => {
                (StatusCode::FORBIDDEN, "The gateway may not read this ACME challenge.")
            }
            Self::Interrupted => {
                (StatusCode::BAD_GATEWAY, "The connection to the server ended during the response.")
            }
            Self::Host => {
                (StatusCode::BAD_REQUEST, "The request needs exactly one valid Host header.")
            }
            Self::Connect => (StatusCode::NOT_IMPLEMENTED, "The gateway does not support CONNECT."),
            Self::Coding => (
                StatusCode::NOT_IMPLEMENTED,
                "The gateway supports only the transfer coding `chunked`.",
            ),
            Self::BodyBroken => {
                (StatusCode::BAD_REQUEST, "The body of the request is incomplete or malformed.")
            }
            Self::BodyStalled => {
                (StatusCode::REQUEST_TIMEOUT, "The body of the request did not arrive in time.")
            }
            Self::NoRoute => (
                StatusCode::SERVICE_UNAVAILABLE,
                "The gateway has no route for this request yet. Try again.",
            ),
            Self::NoLease => (
                StatusCode::SERVICE_UNAVAILABLE,
                "The gateway has no lease for this service. Try again.",
            ),
            Self::Overloaded => (
                StatusCode::SERVICE_UNAVAILABLE,
                "The gateway cannot open a connection to the server. Try again.",
            ),
            Self::Shed | Self::HoldFull | Self::Crowded => (
                StatusCode::SERVICE_UNAVAILABLE,
                "The service is busy. No server received the request. Try again.",
            ),
            Self::Moved => (
                StatusCode::BAD_GATEWAY,
                "A switchover or the end of a lease interrupted the request. The server may have received it.",
            ),
            Self::Unreachable => {
                (StatusCode::BAD_GATEWAY, "The gateway could not connect to the server.")
            }
            Self::Broken => (
                StatusCode::BAD_GATEWAY,
                "The server sent no valid response. It may have received the request.",
            ),
            Self::Unconfirmed => (
                StatusCode::BAD_GATEWAY,
                "The server received the request, but its changes may not be saved. Check before you repeat it.",
            ),
            Self::Drill => (
                StatusCode::SERVICE_UNAVAILABLE,
                "A failover drill failed this request on purpose. No server received it. Try again.",
            ),
            Self::Timeout => (
                StatusCode::GATEWAY_TIMEOUT,
                "The server did not respond in time. It may have received the request.",
            ),
        }
    }
}
