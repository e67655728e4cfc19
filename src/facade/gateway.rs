//! The proxy that sends users to the active plane.

pub use biplane_gateway::{
    AccessLogTarget, Gateway, GatewayError, GatewaySettings, HeaderChange, HeaderChanges,
    HeaderError, HostPattern, HttpMode, Listen, ListenerFiles, MirrorSettings, Page, PathPrefix,
    PlaneHost, Predecessor, Reuse, RoutesFrom, Rule, RuleSettings, Sockets, StoredFault,
    StoredRoutes, Successor, TakeoverFault, TakeoverListener, Tls, TlsError, UpstreamSettings,
    UpstreamTls, hand_over, serve_pages,
};
pub use biplane_model::Network;

#[doc(hidden)]
#[deprecated(note = "use `TakeoverListener`")]
pub type TakeoverDesk = TakeoverListener;

pub mod limits {
    use std::time::Duration;

    pub use biplane_gateway::limits::{
        ABANDONED_AFTER, ACCEPT_AGAIN, ACCEPT_PAUSE, ADMIN_CONNECTIONS, ADMIN_HEADER_BYTES,
        ADMIN_TIMEOUT, BACKLOG, CONNECT, CONNECTIONS, COPY_BYTES, COUNTED_GROUPS, FIRST_TABLE,
        GATE, GROUPS, HANDSHAKE, HEAD_BYTES, HINT_EVERY, HTTP_BUFFER, KEEP_ALIVE, KEEP_ALIVE_EVERY,
        KEEP_ALIVE_FROM, KEEP_ALIVE_LOST, LAST_REQUEST, PIPE_BYTES, PIPES, POOL_IDLE, PROXY_HEADER,
        PROXY_LINE, RECENT, REFUSED_AGAIN, REPLAY_BYTES, REPLAYS, RESPONSE, RETRY_WAIT,
        ROUTE_CHANGES, SAMPLE_HEDGE, SKIP_PLANE_FOR, SOCKETS, STORED_BYTES, STREAM_WINDOW, STREAMS,
        TAKEOVER_LINE, TAKEOVER_MESSAGE_TIMEOUT, TAKEOVER_READY, TLS_FILE_BYTES,
        UPSTREAM_HANDSHAKE,
    };

    #[doc(hidden)]
    #[deprecated(note = "use `ADMIN_TIMEOUT`")]
    pub const ADMIN_PATIENCE: Duration = ADMIN_TIMEOUT;

    #[doc(hidden)]
    #[deprecated(note = "use `ABANDONED_AFTER`")]
    pub const GAVE_UP: Duration = ABANDONED_AFTER;

    #[doc(hidden)]
    #[deprecated(note = "use `SKIP_PLANE_FOR`")]
    pub const PASSED_OVER: Duration = SKIP_PLANE_FOR;

    #[doc(hidden)]
    #[deprecated(note = "use `TAKEOVER_MESSAGE_TIMEOUT`")]
    pub const TAKEOVER_WORD: Duration = TAKEOVER_MESSAGE_TIMEOUT;
}
