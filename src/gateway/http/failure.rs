//! The reasons why a request gets no response from a plane, and the error responses for them.

use hyper::StatusCode;

/// A failure for which the gateway generates the response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Failure {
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
    /// A switchover or the end of a lease cut the connection, or happened while it was being
    /// opened.
    Moved,
    /// The plane accepted no connection, or refused the request without processing it.
    Unreachable,
    /// The plane broke the connection, or its response is not HTTP.
    Broken,
    /// The plane did not respond in time.
    Timeout,
}

impl Failure {
    /// Returns the status and text of the error response. Any client may read the text, so it names
    /// no address.
    pub(super) const fn response(self) -> (StatusCode, &'static str) {
        match self {
            Self::Host => {
                (StatusCode::BAD_REQUEST, "The request needs exactly one valid Host header.\n")
            }
            Self::Connect => {
                (StatusCode::NOT_IMPLEMENTED, "The gateway does not support CONNECT.\n")
            }
            Self::Coding => (
                StatusCode::NOT_IMPLEMENTED,
                "The gateway supports only the transfer coding `chunked`.\n",
            ),
            Self::BodyBroken => {
                (StatusCode::BAD_REQUEST, "The body of the request is incomplete or malformed.\n")
            }
            Self::BodyStalled => {
                (StatusCode::REQUEST_TIMEOUT, "The body of the request did not arrive in time.\n")
            }
            Self::NoRoute => (
                StatusCode::SERVICE_UNAVAILABLE,
                "The gateway has no route for this request yet. Try again.\n",
            ),
            Self::NoLease => (
                StatusCode::SERVICE_UNAVAILABLE,
                "The gateway has no lease for this service. Try again.\n",
            ),
            Self::Overloaded => (
                StatusCode::SERVICE_UNAVAILABLE,
                "The gateway cannot open a connection to the server. Try again.\n",
            ),
            Self::Moved => (
                StatusCode::BAD_GATEWAY,
                "A switchover or the end of a lease interrupted the request. The server may have received it.\n",
            ),
            Self::Unreachable => {
                (StatusCode::BAD_GATEWAY, "The gateway could not connect to the server.\n")
            }
            Self::Broken => (
                StatusCode::BAD_GATEWAY,
                "The server sent no valid response. It may have received the request.\n",
            ),
            Self::Timeout => (
                StatusCode::GATEWAY_TIMEOUT,
                "The server did not respond in time. It may have received the request.\n",
            ),
        }
    }
}
