//! The defaults and limits of all settings. The parsers read this table, and
//! `docs/reference/configuration.md` takes its numbers from it.
//!
//! That page explains each setting. Its text is in `tests/data/config/reference/page.md`.

use std::time::Duration;

use biplane_kernel::ledger::ComparisonSettings;
pub use biplane_model::span_words as words;

/// The default and bounds of a duration setting.
#[derive(Clone, Copy, Debug)]
pub struct TimeLimit {
    /// The key path, without the table names that the user chooses.
    pub key: &'static str,
    /// The value if the key is absent. `None` if there is no default, or if it depends on other
    /// keys.
    pub default: Option<Duration>,
    /// The minimum, inclusive.
    pub min: Duration,
    /// The maximum, inclusive.
    pub max: Duration,
}

/// The default and bounds of a numeric setting or a count.
#[derive(Clone, Copy, Debug)]
pub struct NumberLimit {
    /// The key path, or a description of the counted items.
    pub key: &'static str,
    /// The value if the key is absent.
    pub default: Option<u64>,
    /// The minimum, inclusive.
    pub min: u64,
    /// The maximum, inclusive.
    pub max: u64,
}

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

macro_rules! times {
    ($($name:ident = $key:literal, $default:expr, $min:expr, $max:expr;)*) => {
        $(#[doc = concat!("Default and limits of `", $key, "`.")]
        pub const $name: TimeLimit = TimeLimit {
            key: $key, default: $default, min: $min, max: $max,
        };)*
        /// The limits of all duration settings.
        pub const TIMES: &[TimeLimit] = &[$($name),*];
    };
}

macro_rules! numbers {
    ($($name:ident = $key:literal, $default:expr, $min:expr, $max:expr;)*) => {
        $(#[doc = concat!("Default and limits of `", $key, "`.")]
        pub const $name: NumberLimit = NumberLimit {
            key: $key, default: $default, min: $min, max: $max,
        };)*
        /// The limits of all numeric settings.
        pub const NUMBERS: &[NumberLimit] = &[$($name),*];
    };
}

times! {
    TICK = "timing.tick", Some(ms(50)), ms(5), ms(1000);
    HEARTBEAT = "timing.heartbeat", Some(ms(100)), ms(10), ms(10_000);
    ELECTION_MIN = "timing.election_min", Some(ms(500)), ms(30), ms(60_000);
    ELECTION_MAX = "timing.election_max", Some(ms(1000)), ms(60), ms(120_000);
    QUESTION_WINDOW = "timing.question_window", None, ms(100), ms(3_600_000);
    OBSERVER_SILENCE = "timing.observer_silence", Some(ms(3000)), ms(600), ms(600_000);
    REFERENCE_INTERVAL = "timing.reference_interval", Some(ms(1000)), ms(100), ms(60_000);
    VERIFY_TIMEOUT = "timing.verify_timeout", Some(ms(10_000)), ms(500), ms(600_000);
    REQUEST_TIMEOUT = "timing.request_timeout", Some(ms(5000)), ms(500), ms(60_000);
    INTERVAL = "checks.interval", Some(ms(1000)), ms(50), ms(3_600_000);
    TIMEOUT = "checks.timeout", Some(ms(500)), ms(10), ms(60_000);
    FAST_INTERVAL = "checks.fast_interval", None, ms(50), ms(3_600_000);
    SLOW = "checks.slow", None, ms(1), ms(60_000);
    DWELL = "groups.cooldown", Some(ms(60_000)), ms(0), ms(86_400_000);
    BUDGET_WINDOW = "groups.budget.window", Some(ms(3_600_000)), ms(1000), ms(604_800_000);
    FLAP_WINDOW = "groups.flap_limit.window", Some(ms(600_000)), ms(1000), ms(86_400_000);
    ASK_EXPIRES = "groups.ask_expires", Some(ms(900_000)), ms(1000), ms(604_800_000);
    LICENSE = "groups.drill_requirement", None, ms(3_600_000), ms(31_622_400_000);
    FAILBACK_AFTER = "groups.failback.after", Some(ms(600_000)), ms(1000), ms(604_800_000);
    LEASE = "groups.lease.length", Some(ms(5000)), ms(200), ms(3_600_000);
    LEASE_RENEW = "groups.lease.renew", Some(ms(500)), ms(10), ms(600_000);
    LEASE_STOP = "groups.lease.stop", Some(ms(1000)), ms(0), ms(3_600_000);
    LEASE_MARGIN = "groups.lease.margin", Some(ms(100)), ms(0), ms(3_600_000);
    LEASE_TIMEOUT = "groups.lease.timeout", Some(ms(200)), ms(10), ms(60_000);
    LEASE_START = "groups.lease.start", Some(ms(30_000)), ms(100), ms(86_400_000);
    DRILL_STAY = "groups.drill.stay", Some(ms(60_000)), ms(0), ms(604_800_000);
    DRILL_GOAL = "groups.drill.goal", None, ms(1), ms(86_400_000);
    DRILL_LATE = "groups.drill.late", Some(ms(900_000)), ms(60_000), ms(86_400_000);
    SITE_DRILL_STAY = "site_drills.stay", None, ms(10_000), ms(3_600_000);
    SITE_DRILL_STEP = "site_drills.step", Some(ms(15_000)), ms(0), ms(3_600_000);
    ABORT_WITHIN = "groups.abort.within", None, ms(100), ms(86_400_000);
    HOOK_BEFORE = "groups.hooks.before_timeout", Some(ms(30_000)), ms(100), ms(3_600_000);
    HOOK_AFTER = "groups.hooks.after_timeout", Some(ms(30_000)), ms(100), ms(3_600_000);
    HOOK_JOURNEY = "groups.hooks.journey_timeout", Some(ms(30_000)), ms(100), ms(3_600_000);
    HOOK_WAKE = "groups.hooks.wake_timeout", Some(ms(30_000)), ms(100), ms(3_600_000);
    WAKE_WITHIN = "groups.hooks.wake_within", Some(ms(300_000)), ms(1_000), ms(3_600_000);
    REPLICATION_TIMEOUT = "groups.replication.timeout", Some(ms(5_000)), ms(100), ms(600_000);
    REPLICATION_LAG = "groups.replication.max_lag", Some(ms(0)), ms(0), ms(86_400_000);
    REPLICATION_WITHIN = "groups.replication.within", Some(ms(30_000)), ms(0), ms(86_400_000);
    REPLICATION_EVERY = "groups.replication.every", Some(ms(10_000)), ms(1000), ms(86_400_000);
    MAX_LOSS = "databases.max_loss", Some(ms(10_000)), ms(2000), ms(3_600_000);
    DATABASE_WITHIN = "databases.within", Some(ms(10_000)), ms(100), ms(86_400_000);
    NOTIFY_TIMEOUT = "notify.timeout", Some(ms(10_000)), ms(100), ms(60_000);
    NOTIFY_ALIVE = "notify.alive", None, ms(1000), ms(86_400_000);
    PULL_OVERLAP = "node.pull.overlap", Some(ms(3000)), ms(0), ms(60_000);
    BACKUP_INTERVAL = "node.backup.interval", Some(ms(3_600_000)), ms(1000), ms(604_800_000);
    LOGIN_LIFETIME = "node.oidc.lifetime", Some(ms(43_200_000)), ms(1000), ms(604_800_000);
    RAISE_DELAY = "node.upgrade.delay", Some(ms(86_400_000)), ms(1000), ms(7_776_000_000);
    DEVICE_TIMEOUT = "devices.timeout", Some(ms(30_000)), ms(100), ms(600_000);
    DEVICE_AFTER = "devices.after", Some(ms(500)), ms(0), ms(600_000);
    GOAL_DETECT = "goals.detect", Some(ms(60_000)), ms(1), ms(86_400_000);
    GOAL_LOCATE = "goals.locate", Some(ms(300_000)), ms(1), ms(86_400_000);
    GOAL_RECOVER = "goals.recover", Some(ms(600_000)), ms(1), ms(86_400_000);
    GOAL_DRILL = "goals.drill", None, ms(3_600_000), ms(31_622_400_000);
    COMPARISON_WINDOW = "comparison.window", Some(ComparisonSettings::WINDOW), ms(1000), ms(600_000);
    FREEZE_LASTS = "freezes.lasts", None, ms(60_000), ms(2_678_400_000);
    SERVFAIL = "zones.cut_off.servfail", None, ms(1000), ms(604_800_000);
    FIRST_FENCE = "agent.first_fence", Some(ms(10_000)), ms(100), ms(3_600_000);
    AGENT_START_TIMEOUT = "agent.groups.start_timeout", Some(ms(45_000)), ms(100), ms(3_600_000);
    AGENT_STOP_TIMEOUT = "agent.groups.stop_timeout", Some(ms(45_000)), ms(100), ms(240_000);
    AGENT_CHECK_INTERVAL = "agent.groups.check_interval", Some(ms(10_000)), ms(100), ms(3_600_000);
    WATCHDOG_TIMEOUT = "agent.watchdog_timeout", None, ms(1000), ms(3_600_000);
    CONNECT_TIMEOUT = "gateway.connect_timeout", Some(ms(250)), ms(10), ms(10_000);
    IDLE_TIMEOUT = "gateway.listen.idle_timeout", Some(ms(60_000)), ms(100), ms(86_400_000);
    RESPONSE_TIMEOUT = "gateway.upstreams.response_timeout", Some(ms(60_000)), ms(10), ms(86_400_000);
    HEDGE_AFTER = "gateway.upstreams.hedge_after", None, ms(1), ms(3_600_000);
    LIMIT_QUEUE = "gateway.limits.queue", Some(ms(250)), ms(0), ms(60_000);
    STOP_TIMEOUT = "gateway.stop_timeout", Some(ms(2000)), ms(0), ms(3_600_000);
    DRAIN_TIMEOUT = "gateway.drain_timeout", Some(ms(3_600_000)), ms(0), ms(604_800_000);
    TARGET_TIMEOUT = "driver.targets.timeout", Some(ms(10_000)), ms(100), ms(600_000);
    TARGET_INTERVAL = "driver.targets.interval", Some(ms(10_000)), ms(100), ms(3_600_000);
    PERMISSION_INTERVAL = "driver.targets.permission_interval", Some(ms(60_000)), ms(100), ms(86_400_000);
}

numbers! {
    MEMBERS = "controllers", None, 1, 9;
    ID = "id", None, 1, u64::MAX >> 1;
    OBSERVERS = "observers", None, 0, 16;
    COMPARISON_LEARN = "comparison.learn", Some(ComparisonSettings::LEARN as u64), 10, 1000;
    FALL = "checks.fall", Some(3), 1, 100;
    RISE = "checks.rise", Some(2), 1, 100;
    CERTIFICATE_DAYS = "checks.days", Some(14), 0, 3650;
    CHECK_TEXT = "bytes of a text in a check", None, 1, 4096;
    EXEC_ARGS = "checks.args", None, 0, 64;
    EXEC_DIRS = "node.exec", None, 0, 16;
    SECRET_DIRS = "node.secrets", None, 0, 16;
    HEADERS = "checks.headers", None, 0, 32;
    CA_TEXT = "bytes of checks.ca", None, 1, 65_536;
    BUDGET_SWITCHES = "groups.budget.switches", Some(3), 1, 1000;
    FLAP_DOWNS = "groups.flap_limit.downs", Some(3), 1, 100;
    CLOCK_DRIFT = "groups.lease.max_clock_drift_ppm", Some(500), 0, 100_000;
    TTL = "zones.ttl", Some(5), 0, 86_400;
    FIXED_TTL = "zones.fixed_ttl", Some(3600), 0, 604_800;
    RECORD_TTL = "zones.records.ttl", None, 0, 604_800;
    RECORD_SET = "bytes of a record set", None, 1, 32_768;
    SOA_REFRESH = "zones.refresh", Some(60), 1, 2_147_483_647;
    SOA_RETRY = "zones.retry", Some(10), 1, 2_147_483_647;
    SOA_EXPIRE = "zones.expire", Some(3600), 1, 2_147_483_647;
    NEGATIVE_TTL = "zones.negative_ttl", Some(5), 0, 86_400;
    OIDC_ROLES = "node.oidc.roles", None, 1, 1_000;
    DNS_THREADS = "node.dns_threads", Some(1), 1, 64;
    AUDIT_MIB = "node.audit_mib", Some(1024), 0, 1_048_576;
    JOURNAL_MIB = "node.journal_mib", Some(64), 0, 65_536;
    BACKUPS_KEPT = "node.backup.keep", Some(24), 1, 10_000;
    CHECK_FAILURES = "agent.groups.check_failures", Some(1), 1, 100;
    GATEWAY_CONNECTIONS = "gateway.connections", Some(10_000), 1, 1_000_000;
    ALLOWED_NETWORKS = "node.allow", None, 1, 100;
    PROXY_EXCEPTIONS = "node.proxy.except", None, 0, 200;
    SECONDARIES = "node.secondaries", None, 0, 32;
    NOTIFIED_SECONDARIES = "node.secondaries.notify", None, 0, 16;
    PROXIES = "gateway.listen.proxies", None, 1, 100;
    TRUSTED_PROXIES = "gateway.listen.trusted_proxies", None, 0, 1_000;
    HEADER_CHANGES = "gateway.listen.headers", None, 0, 100;
    ROUTE_SERVERS = "routes.upstream", None, 1, 32;
    MIRROR_PATHS = "gateway.upstreams.mirror.paths", None, 1, 100;
    MIRROR_PERCENT = "gateway.upstreams.mirror.percent", Some(5), 1, 100;
    MIRROR_RATE = "gateway.upstreams.mirror.per_second", Some(20), 1, 200;
    LIMIT_IN_FLIGHT = "gateway.limits.in_flight", None, 1, 1_000_000;
    LISTEN_RULES = "gateway.listen.rules", None, 0, 1_000;
    LISTEN_CERTIFICATES = "gateway.listen.certificates", None, 1, 100;
    DRIVER_TARGETS = "driver.targets", None, 1, 100;
    TARGET_TTL = "driver.targets.ttl", Some(5), 1, 86_400;
    TARGET_SERVERS = "driver.targets.server", None, 1, 8;
    TARGET_ADDRESSES = "driver.targets.addresses", None, 1, 100;
    PROBE_RATE = "probes a second", None, 0, 20_000;
    NOTIFIED = "notify", None, 0, 128;
    TEMPLATE = "notify.template", None, 1, 4096;
    DEVICES = "devices", None, 0, 64;
    DRILL_WINDOWS = "groups.drill.except", None, 0, 50;
    SITE_DRILLS = "site_drills", None, 0, 8;
    PLANE_NETWORKS = "planes.networks", None, 0, 100;
    MAY_CROSS = "planes.may_cross", None, 0, 100;
    ABORT_LOSSES = "groups.abort.losses", None, 0, 1_000_000;
    ABORT_FAILED = "groups.abort.failed", None, 0, 99;
    MAX_ERRORS = "groups.max_errors", None, 1, 99;
    DEVICE_HOSTS = "devices.hosts", None, 1, 1000;
    FILE = "bytes of a file", None, 0, 32 << 20;
    FREEZES = "freezes", None, 0, 100;
    RULES = "rules", None, 0, 100;
    RULE_AT_LEAST = "rules.at_least", None, 1, 1000;
    RULE_AT_MOST = "rules.at_most", None, 0, 1000;
    AT_LEAST = "at_least", None, 1, 1000;
}
