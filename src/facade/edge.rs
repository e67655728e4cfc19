//! The API with its client, and all other I/O.

pub mod atomic_file {
    pub use biplane_files::write_through;
}

pub mod audit {
    pub use biplane_storage::audit::{AUDIT_DIR, Archive, page};

    pub mod limits {
        pub use biplane_storage::audit::limits::{
            DAMAGED_KEPT, PAGE_BYTES, PAGE_LINES, SEGMENT_BYTES, SEGMENTS,
        };
    }
}

#[doc(hidden)]
pub mod compat {
    pub use biplane_net::compat::{api_server_tls, good_until, own_member, own_observer};

    pub mod task {
        pub use biplane_io::compat::task::{Blocking, boxed, spawn, spawn_blocking};
    }
}

pub mod device {
    pub use biplane_io::device::{DeviceError, Devices};

    pub mod limits {
        pub use biplane_io::device::limits::{OUTPUT_BYTES, OUTPUT_GRACE, SAID_CHARS};
    }
}

pub mod headers {
    pub use biplane_net::headers::{HeaderError, RequestHeaders};
}

pub mod network {
    pub use biplane_model::Network;
}

pub mod outbound {
    pub use biplane_net::outbound::{Exception, Outbound, Proxy};
}

pub mod pull {
    pub use biplane_drivers::pull::{
        Allows, Contact, Interfaces, Lease, Placement, Snapshot, Standing, Table, bind,
    };
}

pub mod storage {
    pub use biplane_storage::{
        BIRTH_TOKEN_FILE, DiskCounts, DiskFaults, Identity, Incarnations, ModelStore, RedbStore,
        STORE_FILE, SimDisk, Store, StoreCheck, StoreError, Survivor, WatchedStore, birth_token,
        check_dir, join_token, last_incarnation, open_dir, raise_incarnation, read_backup,
        read_backup_from, restore_dir, with_lineage, write_whole,
    };

    pub mod limits {
        pub use biplane_storage::limits::{CACHE_BYTES, CHECKED_STORE_BYTES, FORMAT};
    }
}

pub mod telemetry {
    pub use biplane_io::telemetry::{
        LABELLED_GROUPS, LABELLED_SERVICES, LogFormat, LoggingError, METRICS, MetricKind,
        MetricName, Metrics, MetricsError, StatusGauges, UPKEEP_INTERVAL, begin_counters,
        describe_all, init_logging, metrics_markdown, raft_logger, record_alarms,
        record_comparison, record_event, record_status,
    };

    pub mod names {
        pub use biplane_io::telemetry::names::{
            ACTIVE_PLANE, AGENT_ACTING, AGENT_CHECK_FAILING, AGENT_DATABASE_ROLE,
            AGENT_HOOK_FAILURES, AGENT_WATCHDOG_FAILURES, AGENT_WATCHDOG_OPEN, ALARMS,
            API_CONNECTIONS_REFUSED, API_LOGINS_FAILED, API_REQUEST_SECONDS, API_REQUESTS,
            APPLIED_INDEX, APPLY_SECONDS, BACKUP_AGE, BACKUP_FAILURES, BUILD_INFO,
            CERTIFICATE_DAYS, CLOCK_DIFFERENCE, COMMIT_SECONDS, COMPARISON_CAPACITY,
            COMPARISON_CULPRIT, COMPARISON_FAILURES, COMPARISON_LATENCY, COMPARISON_LOAD,
            COMPARISON_RESULT, CONSOLES, DATABASE_GUARANTEE, DATABASE_ROLE, DNS_ANSWERS,
            DNS_DROPPED, DNS_LIMITED, DNS_NOTIFIES, DNS_PANICS, DNS_QUERIES, DNS_TRANSFERS,
            DRILL_COVERAGE, DRILL_OVERDUE, DRILLED, DRIVER_CALL_SECONDS, DRIVER_DRIFT,
            DRIVER_IN_SYNC, EVENTS, FRAMES_DROPPED, FRAMES_SENT, GATEWAY_ACCESS_LOG_DROPPED,
            GATEWAY_CONNECTIONS, GATEWAY_DRILL_FAULTS, GATEWAY_ERRORS, GATEWAY_INTERRUPTED,
            GATEWAY_MIRROR_DURATION, GATEWAY_MIRRORED, GATEWAY_OPEN, GATEWAY_REFUSED,
            GATEWAY_REQUEST_DURATION, GATEWAY_REQUESTS, GATEWAY_RETRIES, GATEWAY_ROUTES_AGE,
            GATEWAY_SERVER_FAILURES, GROUP_READY, GROUP_UNPROVEN, HANDLE_SECONDS, JOURNAL_BYTES,
            JOURNAL_GAPS, KERNEL_GATE_FAILURES, KERNEL_GATE_OPEN, LAG, LEADER, MEMBER_REFUSALS,
            MEMBERS_CONNECTED, METRICS, MetricKind, MetricName, OPEN_QUESTIONS, OVERLOADED,
            PERSIST_BYTES, PERSIST_SECONDS, PROBE_SECONDS, PROBE_STAGE_SECONDS, PROBES,
            PULL_CURRENT, PULL_REFUSED, PULL_REQUESTS, QUEUE_DEPTH, QUEUE_DROPPED, QUORUM,
            REPLICATION_LAG, REPORT, ROUTE_EPOCH, RULESET, RULESET_KNOWN, SPLIT, STALL_SECONDS,
            STEP_SECONDS, SWITCHOVERS, TERM, TRIED, VERDICT, WATCHERS, begin_counters,
            describe_all, metrics_markdown,
        };
    }
}

#[doc(hidden)]
pub use self::compat::task;

pub mod actuate {
    pub use biplane_drivers::{
        Accounts, Addresses, Alias, CredentialSettings, Destination, FileSettings, HaproxySocket,
        Kind, KubernetesObject, KubernetesSettings, LockError, Orders, Reply, Rfc2136Settings,
        Route53Settings, Target, TargetSettings, Template, TemplateError, Transport, drive,
        inspect, lock_data_dir, parse_api_url, parse_container_url,
    };
    pub use biplane_kernel::driver::{
        Call, CallId, CallResult, ConfigVersion, Failure, Inspection, Observed, ReconcileEvent,
        Reconciler, Request, Stamp, State, Status, Timing, Wanted,
    };

    pub mod limits {
        pub use biplane_drivers::limits::{
            ANSWER_BYTES, BATCH_CHARS, BATCH_RECORDS, BATCH_WINDOW, BUDGET_WAIT, CREDENTIALS_PAUSE,
            CREDENTIALS_REREAD, CREDENTIALS_RETRY, FILE_BYTES, LINKS, MAP_CHUNK_BYTES,
            OUTPUT_GRACE, RECORD_SETS, RENDERED_BYTES, REPLICA_WAIT, REPLICA_WAIT_BEFORE_WRITE,
            ROUTINE_CHANGE_EVERY, ROUTINE_REQUEST_EVERY, TEMPLATE_DEPTH, VERIFY_EVERY,
        };
        pub use biplane_kernel::driver::limits::{
            BACKOFF_FIRST, BACKOFF_MAX, BUSY_MAX, DETAIL_CHARS, INCONCLUSIVE_CHECKS,
            READ_BACK_PAUSE, READ_BACKS, REPAIRS, REPAIRS_WINDOW,
        };
    }

    #[doc(hidden)]
    pub use biplane_kernel::driver::ReconcileEvent as News;

    #[doc(hidden)]
    #[deprecated(note = "use `CallResult`")]
    pub type Answer = CallResult;
}

pub mod agent {
    pub use biplane_io::agent::{
        AgentStatus, AgentStatusSource, AgentStoreError, Cgroups, DatabaseFiles, FenceStore,
        FileLock, GroupStatus, HookCgroup, HookEnd, HookProcess, HookRun, LeftoverHook, MayAct,
        NoCgroup, PeerClient, PeerKey, Ready, RunningHooks, Signed, StoredLease, WaitingHook,
        Watchdog, WatchdogError, WatchdogState, WatchdogStatus, query_hook, serve_tcp, serve_unix,
    };

    #[doc(hidden)]
    pub use biplane_io::agent::AgentStatusSource as Asked;

    #[doc(hidden)]
    pub use biplane_io::agent::AgentStoreError as KeptError;

    #[doc(hidden)]
    #[deprecated(note = "use `RunningHooks`")]
    pub type Begun = RunningHooks;

    #[doc(hidden)]
    #[deprecated(note = "use `FenceStore`")]
    pub type Kept = FenceStore;

    #[doc(hidden)]
    #[deprecated(note = "use `LeftoverHook`")]
    pub type LeftHook = LeftoverHook;

    pub mod limits {
        use std::time::Duration;

        pub use biplane_io::agent::limits::{
            APP_CONNECTIONS, APP_REQUEST_BYTES, APP_REQUEST_TIMEOUT, HOOK_GRACE, HOOK_OUTPUT_BYTES,
            LEFTOVER_HOOK_POLL, LEFTOVER_HOOK_TIMEOUT, PEER_BODY_BYTES, PEER_TIMEOUT, RUNS_KEPT,
            STATE_FILE_BYTES,
        };

        #[doc(hidden)]
        #[deprecated(note = "use `APP_CONNECTIONS`")]
        pub const ASKERS: usize = APP_CONNECTIONS;

        #[doc(hidden)]
        #[deprecated(note = "use `APP_REQUEST_BYTES`")]
        pub const ASK_BYTES: usize = APP_REQUEST_BYTES;

        #[doc(hidden)]
        #[deprecated(note = "use `APP_REQUEST_TIMEOUT`")]
        pub const ASK_PATIENCE: Duration = APP_REQUEST_TIMEOUT;

        #[doc(hidden)]
        #[deprecated(note = "use `HOOK_OUTPUT_BYTES`")]
        pub const HOOK_WORDS: usize = HOOK_OUTPUT_BYTES;

        #[doc(hidden)]
        #[deprecated(note = "use `STATE_FILE_BYTES`")]
        pub const KEPT_BYTES: u64 = STATE_FILE_BYTES;

        #[doc(hidden)]
        #[deprecated(note = "use `LEFTOVER_HOOK_POLL`")]
        pub const LEFT_LOOK: Duration = LEFTOVER_HOOK_POLL;

        #[doc(hidden)]
        #[deprecated(note = "use `LEFTOVER_HOOK_TIMEOUT`")]
        pub const LEFT_PATIENCE: Duration = LEFTOVER_HOOK_TIMEOUT;
    }
}

pub mod api {
    pub use biplane_api::{
        AcceptedBody, ApiSettings, AskedBody, Backend, CertifyBody, Chart, ChartHealth, ChartMark,
        ChartSeries, ChartValues, CheckCertificate, CheckToken, ConfigBody, ConfigOrigin,
        ConfigWish, ConfiguredBody, ConsoleUrl, CurrentOutbound, DatabaseReportBody, DeviceLogin,
        DeviceLoginBody, DeviceLoginState, DrainBody, DrillBegun, DrillBody, EvacuateBody,
        EvacuationBegun, EvacuationPlan, EventsBody, FinishBody, FreezeBody, Grant, HashToken,
        HealthPeriod, InterveneBody, Issuer, LeasesBody, Limits, LoginLink, MaintenanceBody,
        MarkKind, MoveBody, NamesBody, NamesWanted, NewTeamToken, NewToken, OidcSettings,
        PartiesBody, Period, Problem, ProblemKind, ProcessesBody, ROUTES, ReadConfig, ReadModel,
        ReasonBody, ReceiverTest, Recorded, Records, RegisterBody, RejoinBody, RenewBody,
        ReplaceBody, ReturnBody, Route, RouteChange, ServiceInGroup, ShiftBegun, ShiftBody,
        SingleSignOn, StandbyBody, StartedBody, StoresReportBody, SwitchBody, TokenShown, Visit,
        Whoami, roles_page, serve,
    };
    pub use biplane_kernel::rotation::{Party, PartyKind};

    #[doc(hidden)]
    pub use biplane_api::ReadModel as Shows;

    #[doc(hidden)]
    #[deprecated(note = "use `Route`")]
    pub type RouteRow = Route;

    #[doc(hidden)]
    #[deprecated(note = "read `docs/reference/openapi.json`")]
    pub fn openapi_text() -> String {
        include_str!("../../docs/reference/openapi.json").to_owned()
    }

    pub mod client {
        pub use biplane_api::client::{
            ANY, ApiClient, ApiError, ApiResponse, ClientTimes, EventUpdate, EventWatch,
            KnownControllers, NewestLog, SharedConnections, Watch, WatchEvent,
        };
        pub use biplane_kernel::rotation::{Census, Gate};

        #[doc(hidden)]
        pub use biplane_api::client::ApiResponse as Answer;

        #[doc(hidden)]
        pub use biplane_api::client::EventUpdate as EventNews;
    }

    pub mod limits {
        use std::time::Duration;

        pub use biplane_api::limits::{
            ACCEPT_LOG_INTERVAL, ACCEPT_PAUSE, ANSWER_BYTES, BODY_BYTES, CONFIG_BYTES,
            COOKIE_BYTES, FAILED_LOGIN_ADDRESSES, FAILED_LOGINS_WITHIN, HEADER_BYTES, HEADER_COUNT,
            KEY_CHARS, LOGIN_BYTES, LOGIN_FLOW_LASTS, LOGIN_LASTS, LOGIN_LINK_LASTS, LOGIN_LINKS,
            Limits, OVERVIEW_PAUSE, OVERVIEW_PAUSE_EACH, OVERVIEW_TICK, PASS_LASTS, PEER_DEAD,
            PROVIDER_ANSWER_BYTES, PROVIDER_METADATA_LASTS, PROVIDER_REQUESTS, PROVIDER_TEXT_CHARS,
            PROVIDER_TIMEOUT, REASON_CHARS, REPORT_BYTES, ROUTE_EVENTS, SPAN_MAX_MS, TICKET_BYTES,
            TICKET_CLOCK_SKEW, UNCOUNTED_BYTES, USED_PASSES,
        };

        #[doc(hidden)]
        #[deprecated(note = "use `ACCEPT_LOG_INTERVAL`")]
        pub const ACCEPT_AGAIN: Duration = ACCEPT_LOG_INTERVAL;

        #[doc(hidden)]
        #[deprecated(note = "use `FAILED_LOGIN_ADDRESSES`")]
        pub const KNOCKERS: usize = FAILED_LOGIN_ADDRESSES;
    }
}

pub mod dns {
    pub use biplane_io::dns::{
        DnsCounters, DnsServer, Identity, KeyConflict, MAX_TCP_CONNECTIONS, MAX_THREADS, Published,
        Pulse, QueryContext, QueryError, Secondary, SecondaryAddress, Transfers, Transport,
        TsigKey, UDP_PAYLOAD, Verdict, Withheld, answer, ask_addresses, ask_epoch, ask_serial,
    };

    #[doc(hidden)]
    #[deprecated(note = "use `QueryContext`")]
    pub type Asker<'a> = QueryContext<'a>;

    #[doc(hidden)]
    #[deprecated(note = "Biplane no longer uses this value")]
    pub const DEFAULT_THREADS: usize = 2;

    #[doc(hidden)]
    #[deprecated(note = "match `QueryError::NothingListens`")]
    pub const NOTHING_LISTENS: &str = "nothing listens at ";
}

#[doc(hidden)]
pub mod gateway {
    pub use crate::gateway::*;

    #[doc(hidden)]
    pub mod limits {
        use std::time::Duration;

        pub use crate::gateway::limits::*;

        #[doc(hidden)]
        #[deprecated(note = "use `edge::names::limits::NAMES`")]
        pub const NAMES: usize = biplane_net::names::limits::NAMES;

        #[doc(hidden)]
        #[deprecated(note = "Biplane no longer uses this value")]
        pub const NAME_QUESTIONS: usize = 16;

        #[doc(hidden)]
        #[deprecated(note = "Biplane no longer uses this value")]
        pub const NAME_TTL: Duration = Duration::from_secs(5);

        #[doc(hidden)]
        #[deprecated(note = "Biplane no longer uses this value")]
        pub const PEER_DEAD: Duration = Duration::from_secs(30);
    }
}

pub mod identity {
    pub use biplane_model::Fingerprint;
    pub use biplane_net::identity::{
        ALPN, AUTHORITIES_MAX, ApiTls, Authority, CertificateError, Changes, CompanyError,
        CompanyFiles, CompanyTls, Current, IdentityError, Issued, MemberTls, OwnCertificate,
        OwnTls, ServedChain, SigningRequest, SiteError, TlsFiles, TokenEntry, TokenError,
        TokenFileError, Tokens, Trust, TsigError, TsigKey, ValidityError, api_client_tls,
        certificate_ends, certified_client_tls, chain_ends, check_ssl_cert_file, client_name,
        key_is_exposed, member_server_name, member_tls, new_token, observer_name, peer_client,
        peer_member, peer_observer, read_secret, read_sites, read_token, site_ends, sites_tls,
        token_hash, trusting_client_tls, unused_sites, watch_bundle, watch_listener, webhook_tls,
    };

    #[doc(hidden)]
    pub use biplane_net::compat::api_server_tls;

    #[doc(hidden)]
    pub use biplane_net::compat::good_until;

    #[doc(hidden)]
    pub use biplane_net::compat::own_member;

    #[doc(hidden)]
    pub use biplane_net::compat::own_observer;
}

pub mod journal {
    pub use biplane_storage::journal::{
        Beginning, BeginningError, End, Gap, Header, JOURNAL_DIR, JournalDir, Part, Ring,
        RingError, Segment, SegmentError, SegmentReader, Turn, Turns, build, find, open,
        read_kernel, write_kernel,
    };

    pub mod limits {
        pub use biplane_storage::journal::limits::{
            BLOCK_BYTES, FILES, FORMAT, KERNEL_PART, SEGMENT_PART, SEGMENTS,
        };
    }

    #[doc(hidden)]
    pub use biplane_storage::journal::SegmentError as Trouble;

    #[doc(hidden)]
    #[deprecated(note = "use `JournalDir`")]
    pub type Found = JournalDir;
}

pub mod kernel_gate {
    pub use biplane_io::packet_filter::{
        GateError, GateSettings, GateStatus, KernelGate, Pass, Protocol, Way,
    };

    pub mod limits {
        use std::time::Duration;

        pub use biplane_io::packet_filter::limits::{
            ALLOWED_SOURCES, EXPIRY_MARGIN, GATE_ORDERS, NFT_OUTPUT_BYTES, NFT_TIMEOUT, PASSES,
            SLOTS,
        };

        #[doc(hidden)]
        #[deprecated(note = "use `EXPIRY_MARGIN`")]
        pub const EARLY: Duration = EXPIRY_MARGIN;

        #[doc(hidden)]
        #[deprecated(note = "use `NFT_TIMEOUT`")]
        pub const NFT_PATIENCE: Duration = NFT_TIMEOUT;

        #[doc(hidden)]
        #[deprecated(note = "use `NFT_OUTPUT_BYTES`")]
        pub const NFT_WORDS: usize = NFT_OUTPUT_BYTES;
    }
}

pub mod names {
    pub use biplane_net::names::{
        NameFault, Names, Octets, Unconnected, connect, exchange, knock, own_fault, race,
    };

    pub mod limits {
        use std::time::Duration;

        pub use biplane_net::names::limits::{
            ADDRESSES, ATTEMPT_DELAY as ATTEMPT, ATTEMPT_DELAY_MIN as ATTEMPT_LEAST,
            CONCURRENT_LOOKUPS, FILE_BYTES, FILE_CHECK_INTERVAL, FILE_SETTLE_TIME as WRITING,
            KEEP_EVERY, NAMES, NEXT_SERVER_DELAY as NEXT_SERVER,
            OTHER_FAMILY_LATE_WAIT as OTHER_FAMILY_LATE, OTHER_FAMILY_WAIT as OTHER_FAMILY, RETRY,
            SEARCH, SERVER_TIMEOUT as SERVER, SERVERS, SILENT_SERVER_RETRY,
            STALE_ONLY_PERIOD as SILENCE, STALE_WARNING_INTERVAL, TTL_LEAST, TTL_MOST,
        };

        #[doc(hidden)]
        #[deprecated(note = "Biplane no longer uses this value")]
        pub const AGAIN: Duration = Duration::from_millis(100);

        #[doc(hidden)]
        #[deprecated(note = "use `SILENT_SERVER_RETRY`")]
        pub const AWAY: Duration = SILENT_SERVER_RETRY;

        #[doc(hidden)]
        #[deprecated(note = "use `FILE_CHECK_INTERVAL`")]
        pub const LOOK: Duration = FILE_CHECK_INTERVAL;

        #[doc(hidden)]
        #[deprecated(note = "use `CONCURRENT_LOOKUPS`")]
        pub const QUESTIONS: usize = CONCURRENT_LOOKUPS;

        #[doc(hidden)]
        #[deprecated(note = "use `STALE_WARNING_INTERVAL`")]
        pub const TELL_AGAIN: Duration = STALE_WARNING_INTERVAL;

        #[doc(hidden)]
        #[deprecated(note = "Biplane no longer uses this value")]
        pub const UDP_BYTES: u16 = 1_232;
    }
}

pub mod notify {
    pub use biplane_io::notify::{
        DeliveryError, Local, Notification, Notifier, PreflightError, TimeSource,
    };
    pub use biplane_model::template::{TemplateError, check as check_template};
    pub use biplane_model::{Url as Address, UrlError as AddressError};
    pub use biplane_net::signature::signature;

    pub mod limits {
        pub use biplane_io::notify::limits::{
            ANSWER_BYTES, ANSWER_WAITS, BOT_BYTES, CHAT_ANSWER_BYTES, CHAT_ANSWER_WAITS,
            CHAT_LINE_BYTES_MIN, CHAT_LINES, CHAT_PAUSE, CONNECT, DISCORD_CHARS, HEAD_BYTES,
            HEAD_FIELDS, MOVED_CHARS, SLACK_CHARS, SUMMARY_CHARS, TEAMS_BYTES,
            WECOM_MARKDOWN_BYTES, WECOM_TEXT_BYTES, WHY_CHARS,
        };
    }

    #[doc(hidden)]
    pub use biplane_io::notify::DeliveryError as NotTold;

    #[doc(hidden)]
    #[deprecated(note = "use `Notification`")]
    pub type Told = Notification;
}

pub mod orphans {
    pub use biplane_io::orphans::start_reaper;

    #[doc(hidden)]
    #[deprecated(note = "use `start_reaper`")]
    pub fn wait_for_them() {
        start_reaper()
    }
}

pub mod probe {
    pub use biplane_io::probe::{
        Checks, FrontDoorError, History, HistoryError, HookError, PathConnection, PathProber,
        ProbeBacklog, ProbeRunner, ProbeSettings, Programs, RangeResult, RangeSeries,
        local_addresses, unconnected,
    };

    pub mod limits {
        use std::time::Duration;

        pub use biplane_io::probe::limits::{
            A_SECOND, AUTHORITIES, AUTHORITY_BYTES, CHUNK_LINE_BYTES, CONNECTION_STAYS,
            DNS_UDP_BYTES, FAULT_CHARS, FILE_AGE, FILES, FIRST_FLIGHT_BYTES, GRPC_MESSAGE_BYTES,
            HEADER_BYTES, HEADER_COUNT, HTTP2_HEADER_BYTES, HTTP2_WINDOW, IN_FLIGHT, PATH_ANSWER,
            PATH_CONNECT, PAUSED, PIPE_GRACE, PROGRAM_BYTES, PROGRAM_WORDS, PROGRAMS, QUERY_BYTES,
            SECRET_BYTES,
        };
        pub use biplane_kernel::health::limits::BODY_BYTES;

        #[doc(hidden)]
        #[deprecated(note = "use `edge::names::limits::ADDRESSES`")]
        pub const ADDRESSES: usize = biplane_net::names::limits::ADDRESSES;

        #[doc(hidden)]
        #[deprecated(note = "use `edge::names::limits::NAMES`")]
        pub const NAMES: usize = biplane_net::names::limits::NAMES;

        #[doc(hidden)]
        #[deprecated(note = "Biplane no longer uses this value")]
        pub const NAME_TIMEOUT: Duration = Duration::from_millis(1_000);

        #[doc(hidden)]
        #[deprecated(note = "Biplane no longer uses this value")]
        pub const NAME_TTL: Duration = Duration::from_secs(10);
    }
}

pub mod transport {
    pub use biplane_io::transport::{
        Clones, ConnectedPeers, Gone, Identify, Incoming, Lineages, ObserverTransport, Peer,
        PeerCredentials, PeerState, Roster, Rosters, Transport, TransportSettings,
    };

    #[doc(hidden)]
    pub use biplane_io::transport::ConnectedPeers as Guests;

    #[doc(hidden)]
    #[deprecated(note = "use `PeerCredentials`")]
    pub type Shown = PeerCredentials;

    #[doc(hidden)]
    #[deprecated(note = "use `ObserverTransport`")]
    pub type Visits = ObserverTransport;

    pub mod limits {
        use std::time::Duration;

        pub use biplane_io::transport::limits::{
            ACCEPT_PAUSE, ACK_TIMEOUT, BACKOFF_MIN, BATCH_BYTES, BULK_ANSWER_TIMEOUT, BULK_IDLE,
            BULK_QUEUE_FRAMES, CLONE_HEARD, CONNECT_TIMEOUT, CONTEST, CONTEST_SPAN,
            HANDSHAKE_TIMEOUT, KEEPALIVE, KEEPALIVE_EVERY, KEEPALIVE_RETRIES, MAX_BULK_FRAME,
            MAX_HELLO, MAX_NORMAL_FRAME, MAX_OBSERVER_FRAME, MAX_STRANGERS,
            MAX_STRANGERS_PER_ADDRESS, NORMAL_QUEUE_BYTES, NORMAL_QUEUE_FRAMES, READ_STALL,
            READ_STEP, REFUSAL_AGAIN, REFUSALS, RENEW_AGAIN, STABLE_CONNECTION, UNKNOWN_MEMBERS,
            UNREACHABLE_EVERY, WRITE_STEP, WRITE_TIMEOUT,
        };
        pub use biplane_kernel::controller::limits::{
            OLD_CONTROLLER_SILENCE as OLD_CONTROLLER_HEARD, RECONNECT_MAX as BACKOFF_MAX,
        };

        #[doc(hidden)]
        #[deprecated(note = "use `ACK_TIMEOUT`")]
        pub const ACKNOWLEDGED: Duration = ACK_TIMEOUT;

        #[doc(hidden)]
        #[deprecated(note = "use `STABLE_CONNECTION`")]
        pub const STEADY: Duration = STABLE_CONNECTION;
    }
}
