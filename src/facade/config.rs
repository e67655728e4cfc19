//! Parsers of the configuration files.

pub use biplane_config::{
    Checked, Fault, Faults, Position, current_key, duration, key_in_use, line_of, parse_cluster,
    text_of, with_members_of,
};
pub use biplane_runtime::config::{
    AgentDatabase, AgentFile, AgentSettings, BackupSettings, ClientSettings, Credential,
    DriverSettings, GatewayFile, GatewaySettings, Hooks, KillHooksBy, LocalNotify, LogSettings,
    NodeSettings, ObserverSettings, PullSettings, SecondarySettings, parse_agent, parse_agent_file,
    parse_client, parse_driver, parse_gateway, parse_gateway_file, parse_node, parse_observer,
};

pub mod cluster {
    pub use biplane_config::cluster::{Checked, parse_cluster};
}

#[doc(hidden)]
#[deprecated(note = "use `gateway::Listen`")]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GatewayListen {
    pub address: std::net::SocketAddr,
    pub route: biplane_model::ServiceName,
}

pub mod limits {
    pub use biplane_config::limits::{
        ABORT_FAILED, ABORT_LOSSES, ABORT_WITHIN, AGENT_CHECK_INTERVAL, ALLOWED_NETWORKS,
        ASK_EXPIRES, AT_LEAST, AUDIT_MIB, BACKUP_INTERVAL, BACKUPS_KEPT, BUDGET_SWITCHES,
        BUDGET_WINDOW, CA_TEXT, CERTIFICATE_DAYS, CHECK_FAILURES, CHECK_TEXT, CLOCK_DRIFT,
        COMPARISON_LEARN, COMPARISON_WINDOW, CONNECT_TIMEOUT, DATABASE_WITHIN, DEVICE_AFTER,
        DEVICE_HOSTS, DEVICE_TIMEOUT, DEVICES, DNS_THREADS, DRAIN_TIMEOUT, DRILL_GOAL, DRILL_LATE,
        DRILL_STAY, DRILL_WINDOWS, DRIVER_TARGETS, DWELL, ELECTION_MAX, ELECTION_MIN, EXEC_ARGS,
        EXEC_DIRS, FAILBACK_AFTER, FALL, FAST_INTERVAL, FILE, FIRST_FENCE, FIXED_TTL, FLAP_DOWNS,
        FLAP_WINDOW, FREEZE_LASTS, FREEZES, GATEWAY_CONNECTIONS, GOAL_DETECT, GOAL_DRILL,
        GOAL_LOCATE, GOAL_RECOVER, HEADER_CHANGES, HEADERS, HEARTBEAT, HEDGE_AFTER, HOOK_AFTER,
        HOOK_BEFORE, HOOK_WAKE, ID, IDLE_TIMEOUT, INTERVAL, JOURNAL_MIB, LEASE, LEASE_MARGIN,
        LEASE_RENEW, LEASE_START, LEASE_STOP, LEASE_TIMEOUT, LICENSE, LISTEN_CERTIFICATES,
        LISTEN_RULES, LOGIN_LIFETIME, MAX_ERRORS, MAX_LOSS, MEMBERS, MIRROR_PATHS, MIRROR_PERCENT,
        MIRROR_RATE, NEGATIVE_TTL, NOTIFIED, NOTIFIED_SECONDARIES, NOTIFY_ALIVE, NOTIFY_TIMEOUT,
        NUMBERS, NumberLimit, OBSERVER_SILENCE, OBSERVERS, OIDC_ROLES, PERMISSION_INTERVAL,
        PROBE_RATE, PROXIES, PROXY_EXCEPTIONS, PULL_OVERLAP, QUESTION_WINDOW, RAISE_DELAY,
        RECORD_SET, RECORD_TTL, REFERENCE_INTERVAL, REPLICATION_EVERY, REPLICATION_LAG,
        REPLICATION_TIMEOUT, REPLICATION_WITHIN, REQUEST_TIMEOUT, RESPONSE_TIMEOUT, RISE,
        ROUTE_SERVERS, RULE_AT_LEAST, RULE_AT_MOST, RULES, SECONDARIES, SECRET_DIRS, SERVFAIL,
        SLOW, SOA_EXPIRE, SOA_REFRESH, SOA_RETRY, STOP_TIMEOUT, TARGET_ADDRESSES, TARGET_INTERVAL,
        TARGET_SERVERS, TARGET_TIMEOUT, TARGET_TTL, TEMPLATE, TICK, TIMEOUT, TIMES,
        TRUSTED_PROXIES, TTL, TimeLimit, VERIFY_TIMEOUT, WAKE_WITHIN, WATCHDOG_TIMEOUT, words,
    };

    #[doc(hidden)]
    #[deprecated(note = "see `docs/reference/configuration.md`")]
    pub fn page() -> String {
        let mut page = String::from("# Defaults and bounds of the configuration\n\n");
        page += "| key | default | lowest | highest |\n|---|---|---|---|\n";
        for TimeLimit { key, default, min, max } in TIMES {
            let default = default.map_or_else(|| "–".to_owned(), |time| format!("{time:?}"));
            page += &format!("| `{key}` | {default} | {min:?} | {max:?} |\n");
        }
        for NumberLimit { key, default, min, max } in NUMBERS {
            let default = default.map_or_else(|| "–".to_owned(), |number| number.to_string());
            page += &format!("| `{key}` | {default} | {min} | {max} |\n");
        }
        page
    }
}
