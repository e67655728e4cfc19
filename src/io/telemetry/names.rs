//! The table of all metrics. A test scans the sources and fails on a metric that is missing here.
//! Published names must not change.

use std::fmt::Write as _;

/// Metric types of Prometheus.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricKind {
    Counter,
    Gauge,
    /// A distribution of durations, in seconds.
    Histogram,
}

/// The definition of one metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MetricName {
    /// The name that scrapers see.
    pub name: &'static str,
    pub kind: MetricKind,
    /// `seconds`, `bytes`, or the thing that is counted.
    pub unit: &'static str,
    /// The label names, separated by commas. Each label has low cardinality.
    pub labels: &'static str,
    /// The help text.
    pub help: &'static str,
}

macro_rules! metrics_table {
    ($($constant:ident = $name:literal, $kind:ident, $unit:literal, $labels:literal, $help:literal;)*) => {
        $(#[doc = $help] pub const $constant: &str = $name;)*

        /// All metrics.
        pub const METRICS: &[MetricName] = &[$(MetricName {
            name: $name,
            kind: MetricKind::$kind,
            unit: $unit,
            labels: $labels,
            help: $help,
        },)*];
    };
}

metrics_table! {
    ACTIVE_PLANE = "biplane_active_plane", Gauge, "bool", "group, plane",
        "1 for the plane that users of the group are sent to, 0 for the other. In a split, 1 for both.";
    AGENT_ACTING = "biplane_agent_acting", Gauge, "bool", "group",
        "1 while this agent's service may act for the group.";
    AGENT_CHECK_FAILING = "biplane_agent_check_failing", Gauge, "bool", "group",
        "1 while the `check` hook of the group's running service fails.";
    AGENT_DATABASE_ROLE = "biplane_agent_database_role", Gauge, "bool", "group, role",
        "1 for the role that the database server on this agent's host has, 0 for the other roles.";
    AGENT_HOOK_FAILURES = "biplane_agent_hook_failures_total", Counter, "hooks", "group, hook",
        "Failed hooks of an agent: activate, deactivate, fence, check, and for a database follow, synchronous, asynchronous.";
    AGENT_WATCHDOG_FAILURES = "biplane_agent_watchdog_failures_total", Counter, "failures", "",
        "Times that an agent could not restart the timer of its watchdog device, or could not close it.";
    AGENT_WATCHDOG_OPEN = "biplane_agent_watchdog_open", Gauge, "bool", "",
        "1 while the agent's watchdog device is armed: it resets the host unless leases are renewed.";
    ALARMS = "biplane_alarms", Gauge, "alarms", "kind",
        "Open alarms of each kind.";
    CERTIFICATE_DAYS = "biplane_certificate_days", Gauge, "days", "member",
        "Whole days until a controller's certificate expires; negative after that.";
    CLOCK_DIFFERENCE = "biplane_clock_difference_seconds", Gauge, "seconds", "member",
        "By how much another controller's wall clock is ahead of this controller's.";
    COMPARISON_CAPACITY = "biplane_comparison_capacity_per_second", Gauge, "requests a second", "group, plane",
        "The highest load that the plane has served well; connections, if there is no query for requests.";
    COMPARISON_CULPRIT = "biplane_comparison_culprit", Gauge, "rank", "service",
        "1 for the most likely culprit of an unusual comparison, 2 and 3 for the next ones, 0 for other services.";
    COMPARISON_FAILURES = "biplane_comparison_failure_ratio", Gauge, "ratio", "service, plane, source",
        "The share of requests that failed in the last window of the comparison; NaN without requests.";
    COMPARISON_LATENCY = "biplane_comparison_latency_seconds", Gauge, "seconds", "service, plane, source",
        "The median response time in the last window of the comparison; NaN without responses.";
    COMPARISON_LOAD = "biplane_comparison_expected_load_per_second", Gauge, "requests a second", "group",
        "The load that the next hour is unlikely to exceed; connections, if there is no query for requests.";
    COMPARISON_RESULT = "biplane_comparison_result", Gauge, "state", "group",
        "0 learning, 1 nothing unusual, 2 the active plane does worse, 3 the standby plane does, 4 both do.";
    API_CONNECTIONS_REFUSED = "biplane_api_connections_refused_total", Counter, "connections", "",
        "Connections to the admin API that were closed because there were too many.";
    API_LOGINS_FAILED = "biplane_api_logins_failed_total", Counter, "requests", "",
        "Requests to the admin API without a valid token or certificate.";
    API_REQUEST_SECONDS = "biplane_api_request_seconds", Histogram, "seconds", "",
        "Time from the header of an admin API request to the header of its answer.";
    API_REQUESTS = "biplane_api_requests_total", Counter, "requests", "method, route, status",
        "Requests to the admin API.";
    APPLIED_INDEX = "biplane_applied_index", Gauge, "entries", "",
        "Raft index of the last applied entry.";
    APPLY_SECONDS = "biplane_apply_seconds", Histogram, "seconds", "",
        "Time from when a controller learns that an entry is committed until it has applied it, including its own write.";
    BACKUP_AGE = "biplane_backup_age_seconds", Gauge, "seconds", "",
        "Age of this controller's newest scheduled backup; absent while it has none.";
    BACKUP_FAILURES = "biplane_backup_failures_total", Counter, "backups", "",
        "Scheduled backups that could not be written.";
    BUILD_INFO = "biplane_build_info", Gauge, "bool", "version",
        "Always 1; the label says which version runs.";
    COMMIT_SECONDS = "biplane_commit_seconds", Histogram, "seconds", "",
        "Time from a leader's proposal until its entry was committed and applied there.";
    CONSOLES = "biplane_consoles", Gauge, "consoles", "",
        "Open consoles that this controller serves.";
    DNS_ANSWERS = "biplane_dns_answers_total", Counter, "answers", "rcode",
        "Answers that the DNS server gave.";
    DNS_DROPPED = "biplane_dns_dropped_total", Counter, "messages", "",
        "DNS messages that the server ignored because they were incomplete or were answers.";
    DNS_LIMITED = "biplane_dns_limited_total", Counter, "messages", "",
        "DNS messages beyond the rate limit of their network: answered truncated, or not at all.";
    DNS_NOTIFIES = "biplane_dns_notifies_total", Counter, "messages", "secondary, result",
        "NOTIFY messages to secondaries: confirmed, refused, unanswered.";
    DNS_PANICS = "biplane_dns_panics_total", Counter, "queries", "",
        "DNS queries that made the server panic; each was answered with SERVFAIL.";
    DNS_QUERIES = "biplane_dns_queries_total", Counter, "queries", "transport",
        "Messages that the DNS server received.";
    DNS_TRANSFERS = "biplane_dns_transfers_total", Counter, "requests", "result",
        "Requests for zone transfers: axfr, ixfr, current, refused, bad-key, withheld, busy, failed.";
    EVENTS = "biplane_events_total", Counter, "events", "kind, level",
        "Events that the controller reported.";
    FRAMES_DROPPED = "biplane_frames_dropped_total", Counter, "frames", "peer",
        "Frames to other controllers that were dropped because a queue was full or the controller was not connected.";
    FRAMES_SENT = "biplane_frames_sent_total", Counter, "frames", "peer",
        "Frames sent to other controllers.";
    GATEWAY_CONNECTIONS = "biplane_gateway_connections_total", Counter, "connections", "route, plane, result",
        "Connections of a gateway that ended: carried, broken, cut, not-connected, no-lease.";
    GATEWAY_REFUSED = "biplane_gateway_clients_refused_total", Counter, "connections", "route, why",
        "Clients that a gateway refused before it connected to a plane: `sender`, `no-header` (PROXY protocol), `tls` (failed handshake), `http2` (protocol error), `limit` (`connections`).";
    GATEWAY_ROUTES_AGE = "biplane_gateway_routes_age_seconds", Gauge, "seconds", "",
        "Time since a controller last confirmed the routes of a gateway; 0 while one does.";
    GATEWAY_OPEN = "biplane_gateway_open_connections", Gauge, "connections", "route, plane",
        "Connections open through a gateway now.";
    GATEWAY_REQUESTS = "biplane_gateway_requests_total", Counter, "requests", "route, plane, result",
        "HTTP requests that a gateway sent to a plane, retries included: `1xx` to `5xx`, `error`, `timeout`, `cancelled`.";
    GATEWAY_REQUEST_DURATION = "biplane_gateway_request_duration_seconds", Histogram, "seconds", "route, plane",
        "Time from an HTTP request until the head of the plane's response, without the time of an upload.";
    GATEWAY_RETRIES = "biplane_gateway_retries_total", Counter, "requests", "route, plane",
        "HTTP requests that a gateway sent to the other plane because this one failed or was slow.";
    GATEWAY_SHED = "biplane_gateway_shed_total", Counter, "requests", "route, plane, priority",
        "Requests and connections that a plane did not get, because it was at its `in_flight`.";
    GATEWAY_MIRRORED = "biplane_gateway_mirrored_requests_total", Counter, "requests", "route, plane, result",
        "Copies of requests for the standby plane, compared with the original: `alike`, `different`, `worse`, `better`, or `skipped` at a limit.";
    GATEWAY_MIRROR_DURATION = "biplane_gateway_mirror_duration_seconds", Histogram, "seconds", "route, plane",
        "Time from a copy of a request until the head of the standby plane's response, without connecting.";
    GATEWAY_DRILL_FAULTS = "biplane_gateway_drill_faults_total", Counter, "requests", "route, plane, fault",
        "HTTP requests that a gateway failed (`error`) or delayed (`delay`) for a drill. They also count in the other metrics.";
    GATEWAY_ERRORS = "biplane_gateway_error_responses_total", Counter, "requests", "route, status",
        "HTTP requests that a gateway answered itself, with an error status.";
    GATEWAY_INTERRUPTED = "biplane_gateway_interrupted_responses_total", Counter, "requests", "route",
        "HTTP responses that had begun when their server broke them off, or a gateway cut them.";
    GATEWAY_SERVER_FAILURES = "biplane_gateway_server_failures_total", Counter, "failures", "route, plane, server",
        "Connections and HTTP requests that failed on one server of a plane.";
    GATEWAY_ACCESS_LOG_DROPPED = "biplane_gateway_access_log_dropped_total", Counter, "lines", "",
        "Lines of the access log that were lost because its file was too slow, or could not be written.";
    HANDLE_SECONDS = "biplane_handle_seconds", Histogram, "seconds", "input",
        "Time that the kernel took for one input.";
    DRILLED = "biplane_drill_succeeded_timestamp_seconds", Gauge, "seconds", "group",
        "When a drill of a group last succeeded, in seconds since 1970; absent if none has. `time() - biplane_drill_succeeded_timestamp_seconds` is how long ago.";
    DRIVER_CALL_SECONDS = "biplane_driver_call_seconds", Histogram, "seconds", "target, call, result",
        "Time of a driver's calls to a target: observe, apply, check. Results: ok, newer, foreign, denied, invalid, busy, unknown. Calls that time out are not counted.";
    DRIVER_DRIFT = "biplane_driver_drift_total", Counter, "changes", "target",
        "Times that a target stopped showing its route without a switchover, so that the driver repaired it.";
    DRIVER_IN_SYNC = "biplane_driver_in_sync", Gauge, "bool", "target",
        "1 while a target serves its route and the driver may write to it.";
    DRILL_COVERAGE = "biplane_drill_coverage_ratio", Gauge, "ratio", "",
        "Share of groups with a successful drill within `[goals] drill`, or within 90 days if that is not set.";
    DRILL_OVERDUE = "biplane_drill_overdue", Gauge, "bool", "group",
        "1 while the group has no successful drill within that time.";
    GROUP_READY = "biplane_group_ready", Gauge, "bool", "group",
        "1 while the group could fail over now. `biplane ready GROUP` says why not.";
    GROUP_TEAM = "biplane_group_team", Gauge, "bool", "group, team",
        "1 for the team that owns the group. Join it to other metrics by `group`.";
    TEAM_ALARMS = "biplane_team_alarms", Gauge, "alarms", "team, kind",
        "Open alarms of a team. Absent or NaN while it has none of that kind.";
    GROUP_UNPROVEN = "biplane_group_unproven_checks", Gauge, "checks", "group",
        "Readiness checks of the group for which Biplane has no evidence.";
    RULESET = "biplane_ruleset", Gauge, "ruleset", "",
        "The ruleset in force.";
    RULESET_KNOWN = "biplane_ruleset_known", Gauge, "ruleset", "",
        "The newest ruleset of this controller's version; above the one in force during an upgrade.";
    TRIED = "biplane_trial_timestamp_seconds", Gauge, "seconds", "group, well",
        "When a trial last sent real users to the other plane of a group, in seconds since 1970; `well` says whether that plane served them as well as the active one.";
    REPLICATION_LAG = "biplane_replication_lag_seconds", Gauge, "seconds", "group, plane",
        "How far the inactive plane lags behind the active one, by the last answer of the `replication` hook or the last report of a database's agent.";
    DATABASE_ROLE = "biplane_database_role", Gauge, "bool", "group, plane, role",
        "1 for the role of the group's database server on the plane, 0 for the other roles. The role is `unknown` while its agent does not report.";
    DATABASE_GUARANTEE = "biplane_database_guarantee", Gauge, "bool", "group",
        "1 while a failover of the group's database would lose at most `max_loss`.";
    LAG = "biplane_member_lag_entries", Gauge, "entries", "member",
        "Entries of this controller's log that another controller had not applied by its last report.";
    JOURNAL_BYTES = "biplane_journal_bytes", Gauge, "bytes", "",
        "Size of the replay journal on the disk.";
    JOURNAL_GAPS = "biplane_journal_gaps_total", Counter, "gaps", "",
        "Times that inputs could not be written to the replay journal; these inputs cannot be replayed.";
    KERNEL_GATE_FAILURES = "biplane_kernel_gate_failures_total", Counter, "failures", "",
        "Times that an agent or a gateway could not update its packet-filter fence; it renews no lease until that works.";
    KERNEL_GATE_OPEN = "biplane_kernel_gate_open", Gauge, "bool", "group, plane",
        "1 while the packet-filter fence of an agent or a gateway lets packets of the group pass on the plane.";
    LEADER = "biplane_leader", Gauge, "bool", "",
        "1 while this controller is the leader.";
    MEMBER_REFUSALS = "biplane_member_refusals_total", Counter, "connections", "",
        "Connections of other controllers that were refused: wrong certificate, cluster or protocol.";
    MEMBERS_CONNECTED = "biplane_members_connected", Gauge, "members", "",
        "Other controllers that this controller is connected to.";
    OPEN_QUESTIONS = "biplane_open_questions", Gauge, "questions", "",
        "Confirmation rounds that are open.";
    OVERLOADED = "biplane_overloaded", Gauge, "bool", "",
        "1 while this controller cannot keep up: its inputs queue up, or its health checks start late or are skipped.";
    PERSIST_SECONDS = "biplane_persist_seconds", Histogram, "seconds", "",
        "Time until one batch was durable.";
    PERSIST_BYTES = "biplane_persist_bytes_total", Counter, "bytes", "",
        "Payload that was made durable.";
    PROBE_SECONDS = "biplane_probe_seconds", Histogram, "seconds", "kind, result",
        "Time that a probe took.";
    PROBE_STAGE_SECONDS = "biplane_probe_stage_seconds", Histogram, "seconds", "kind, stage",
        "Time of each stage that a probe completed: connect, tls, first_byte.";
    PROBES = "biplane_probes_total", Counter, "probes", "kind, result",
        "Probes that ended.";
    PULL_CURRENT = "biplane_pull_current", Gauge, "bool", "",
        "1 while the pull interfaces of this controller have routes that the quorum has confirmed.";
    PULL_REFUSED = "biplane_pull_connections_refused_total", Counter, "connections", "why",
        "Connections to a pull interface that were closed at once: not-allowed, too-many.";
    PULL_REQUESTS = "biplane_pull_requests_total", Counter, "requests", "interface, result",
        "Requests to the pull interfaces health, agent-check, envoy and traefik: answered, stale, withheld, invalid.";
    QUEUE_DEPTH = "biplane_queue_depth", Gauge, "items", "queue",
        "Items that wait in a queue of this process: persist, journal, and the lanes of the kernel's inbox.";
    QUEUE_DROPPED = "biplane_queue_dropped_total", Counter, "items", "queue",
        "Items that found a queue full and were dropped or refused: effects, events, audit, requests, hints, gateways.";
    QUORUM = "biplane_quorum", Gauge, "bool", "",
        "1 while this controller is connected to a quorum.";
    REPORT = "biplane_report", Gauge, "verdict", "observer, service, plane",
        "Health reported by one observer: 0 unknown, 1 down, 3 degraded, 4 up.";
    ROUTE_EPOCH = "biplane_route_epoch", Gauge, "epoch counter", "group",
        "Counter of the epoch of a group's route.";
    STALL_SECONDS = "biplane_stall_seconds", Histogram, "seconds", "",
        "How much later than requested this process woke up; a paused or overloaded host shows here.";
    STEP_SECONDS = "biplane_switchover_step_seconds", Histogram, "seconds", "step",
        "Time of each step of a switchover that ended, at the leader.";
    SWITCHOVERS = "biplane_switchovers_total", Counter, "switchovers", "result",
        "Switchovers that ended: done, undone, stuck, overtaken.";
    SPLIT = "biplane_split_ratio", Gauge, "ratio", "group, plane",
        "For a group with a standing split, the share of its users that is sent to the plane now.";
    TERM = "biplane_term", Gauge, "terms", "",
        "Raft term.";
    VERDICT = "biplane_verdict", Gauge, "verdict", "service, plane",
        "Health confirmed by the quorum: 0 no-data, 1 down, 2 partial, 3 degraded, 4 up. The service `(others)` is the worst one of the groups after the first 500.";
    WATCHERS = "biplane_watchers", Gauge, "watchers", "",
        "Watchers of the route table that this controller serves.";
}

/// Registers each metric's help text with the installed recorder.
pub fn describe_all() {
    for row in METRICS {
        match row.kind {
            MetricKind::Counter => metrics::describe_counter!(row.name, row.help),
            MetricKind::Gauge => metrics::describe_gauge!(row.name, row.help),
            MetricKind::Histogram => metrics::describe_histogram!(row.name, row.help),
        }
    }
}

/// Initialises a controller's counters to zero. A scraper sees the first increase only if it has
/// scraped a zero before.
pub fn begin_counters() {
    for name in [API_CONNECTIONS_REFUSED, API_LOGINS_FAILED, MEMBER_REFUSALS] {
        metrics::counter!(name).increment(0);
    }
    for result in ["done", "undone", "stuck", "overtaken"] {
        metrics::counter!(SWITCHOVERS, "result" => result).increment(0);
    }
    for queue in ["effects", "events", "audit", "requests", "hints", "gateways"] {
        metrics::counter!(QUEUE_DROPPED, "queue" => queue).increment(0);
    }
}

/// Renders the table as Markdown, for `docs/reference/metrics.md`.
pub fn metrics_markdown() -> String {
    let mut text = String::from(
        "# Metrics\n\nGenerated from the table in `src/io/telemetry/names.rs`. Scrape `GET /metrics` on the \
         API's port.\n\n| name | type | unit | labels | what it says |\n|---|---|---|---|---|\n",
    );
    for row in METRICS {
        let kind = match row.kind {
            MetricKind::Counter => "counter",
            MetricKind::Gauge => "gauge",
            MetricKind::Histogram => "histogram",
        };
        let labels = if row.labels.is_empty() { "–" } else { row.labels };
        // Writing to a `String` cannot fail.
        let _ =
            writeln!(text, "| `{}` | {kind} | {} | {labels} | {} |", row.name, row.unit, row.help);
    }
    text
}
