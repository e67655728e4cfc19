//! Why a request gets no response from a plane, and what its client is told.

use hyper::StatusCode;

/// The gateway answers the request itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Failure {
    /// It has no valid host, or several.
    Host,
    /// It asks for a tunnel.
    Connect,
    /// Its body has a transfer coding other than `chunked`.
    Coding,
    /// The client broke off its body.
    BodyBroken,
    /// The client stopped sending its body.
    BodyStalled,
    /// No controller has told the route yet.
    NoRoute,
    /// The group is exclusive, and this gateway has no lease.
    NoLease,
    /// This gateway cannot open another connection.
    Overloaded,
    /// A switchover or the end of a lease cut the connection, or came while it was being opened.
    Moved,
    /// The plane accepted no connection, or refused the request unread.
    Unreachable,
    /// The plane broke the connection, or its response is not HTTP.
    Broken,
    /// The plane did not answer in time.
    Timeout,
}

impl Failure {
    /// The status and the text of the response. Anybody may read the text, so it names no address.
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
