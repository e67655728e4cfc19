//! The ruleset that each setting needs. An older controller would ignore a newer setting and reach
//! another state, so the ledger refuses it until that ruleset is in force.
//!
//! Every field and every variant is listed here, so a new one does not compile until it states its
//! ruleset. What a released ruleset has accepted must keep its number.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::{
    Address, Affinity, EngineKind, MaxLoss, OnSwitch, ProbeTarget, ProxyProtocol, StickyKey,
};

use super::cluster::{
    Cluster, Device, FreezeWindow, GatewayRoute, Goals, Group, Member, Notify, NotifyKind,
    Observer, Plane, PublicEndpointCheck, Role, Timing,
};
use super::comparison::{ComparisonSettings, Metric, MetricLabels, MetricSource};
use crate::drill::{AbortRule, DrillKind, RegularDrill};
use crate::health::{Check, Require, Service};
use crate::lease::{Database, Enforcement, Exclusive, Rejoin, Terms};
use crate::ledger::alarm::format::Format;
use crate::ledger::since::{
    ALARMS_SINCE, ARBITER_SINCE, CHATS_SINCE, DATABASES_SINCE, DRILLS_SINCE, EVIDENCE_SINCE,
    INSIGHT_SINCE, KEEP_ALIVE_SINCE, KINDS_SINCE, LEASES_SINCE, MONTHS_SINCE, SAFE_CHANGES_SINCE,
    SERVERS_SINCE, SITES_SINCE, SPLITS_SINCE, STANDBY_SINCE, TEAMS_SINCE, USERS_SINCE, WAKE_SINCE,
    WATCHED_SINCE, WITNESS_SINCE,
};
use crate::policy::{
    ASK_EXPIRES, Budget, Demand, FlapLimit, Mode, OutWhen, Policy, Rule, WhenBothDown, WhenSlow,
};
use crate::schedule::{ScheduleSpec, Window};
use crate::switchover::{HookProgram, Hooks, Replication, Wake};
use crate::zone::{CutOff, Fixed, FixedData, FixedSet, NameServer, Soa, ZoneName, ZoneSettings};

/// The ruleset of a setting that is as old as the table that holds it. Never right for a new one.
const ORIGINAL: u32 = 1;

/// The most receivers in a cluster file that versions below ruleset 13 can read.
const OLDER_RECEIVERS: usize = 16;

/// Returns `ruleset` if a setting is used.
const fn since(ruleset: u32, is_used: bool) -> u32 {
    if is_used { ruleset } else { ORIGINAL }
}

trait Setting {
    /// Returns the lowest ruleset under which controllers understand this value.
    fn ruleset(&self) -> u32;
}

impl Cluster {
    /// Returns the lowest ruleset under which controllers can read these settings from the log.
    pub fn needs_ruleset(&self) -> u32 {
        self.ruleset()
    }
}

/// Implements [`Setting`] for structs, from the ruleset that each field needs. An expression can use
/// the fields by their names.
macro_rules! fields {
    ($($type:ident { $($field:ident: $ruleset:expr,)* })*) => {$(
        impl Setting for $type {
            #[allow(unused_variables, reason = "the pattern exists to miss no field")]
            fn ruleset(&self) -> u32 {
                let Self { $($field),* } = self; // A new field needs its line below, never `..`.
                ORIGINAL$(.max($ruleset))*
            }
        }
    )*};
}

/// Implements [`Setting`] for enums, from the ruleset that each variant needs.
macro_rules! variants {
    ($($type:ident { $($($variant:ident)|+ => $ruleset:expr,)* })*) => {$(
        impl Setting for $type {
            fn ruleset(&self) -> u32 {
                match self { $($(Self::$variant { .. })|+ => $ruleset,)* }
            }
        }
    )*};
}

fields! {
    Cluster {
        name: ORIGINAL,
        planes: planes.ruleset(),
        members: members.ruleset(),
        observers: observers.ruleset(),
        services: services.ruleset(),
        groups: groups.ruleset(),
        zones: zones.ruleset(),
        routes: routes.ruleset(),
        references: ORIGINAL,
        notify: notify.ruleset().max(since(TEAMS_SINCE, notify.len() > OLDER_RECEIVERS)),
        devices: devices.ruleset(),
        freezes: freezes.ruleset(),
        rules: rules.ruleset(),
        site_drills: since(STANDBY_SINCE, !site_drills.is_empty()),
        goals: goals.ruleset().max(since(KINDS_SINCE, *goals != Goals::default())),
        comparison: comparison.ruleset().max(since(INSIGHT_SINCE, !comparison.is_default())),
        timing: timing.ruleset(),
    }
    Plane {
        name: ORIGINAL,
        site: ORIGINAL,
        networks: since(STANDBY_SINCE, !networks.is_empty()),
        may_cross: since(STANDBY_SINCE, !may_cross.is_empty()),
    }
    Member {
        id: ORIGINAL,
        name: ORIGINAL,
        site: ORIGINAL,
        role: role.ruleset(),
        member_address: member_address.ruleset(),
        api_address: api_address.ruleset(),
        dns_address: dns_address.ruleset(),
    }
    Observer {
        id: WITNESS_SINCE,
        name: ORIGINAL,
        site: ORIGINAL,
    }
    Timing {
        tick: ORIGINAL,
        heartbeat: ORIGINAL,
        election_min: ORIGINAL,
        election_max: ORIGINAL,
        question_window: ORIGINAL,
        observer_silence: ORIGINAL,
        reference_interval: ORIGINAL,
        verify_timeout: ORIGINAL,
        request_timeout: ORIGINAL,
    }
    Goals {
        detect: ORIGINAL,
        locate: ORIGINAL,
        recover: ORIGINAL,
        drill: since(MONTHS_SINCE, drill.is_some()),
    }

    Service {
        critical: ORIGINAL,
        checks: checks.ruleset(),
        require: require.ruleset(),
        calls: since(INSIGHT_SINCE, !calls.is_empty()),
    }
    Check {
        targets: targets.ruleset(),
        interval: ORIGINAL,
        fast_interval: ORIGINAL,
        fall: ORIGINAL,
        rise: ORIGINAL,
        slow: ORIGINAL,
        keep_alive: since(KEEP_ALIVE_SINCE, *keep_alive),
    }
    ProbeTarget {
        endpoint: ORIGINAL,
        kind: kind.needs_ruleset(),
        timeout: ORIGINAL,
    }

    Group {
        services: ORIGINAL,
        out_when: out_when.ruleset(),
        home: ORIGINAL,
        policy: policy.ruleset(),
        on_switch: on_switch.ruleset(),
        split: since(SPLITS_SINCE, !split.is_empty()),
        affinity: affinity.ruleset(),
        exclusive: exclusive.ruleset(),
        hooks: hooks.ruleset(),
        drill: drill.ruleset(),
        abort: abort.ruleset(),
        shared: since(KINDS_SINCE, !shared.is_empty()),
        two_persons: since(KINDS_SINCE, *two_persons),
        renamed_from: since(SAFE_CHANGES_SINCE, renamed_from.is_some()),
        database: database.ruleset(),
        follows: since(DATABASES_SINCE, follows.is_some()),
        team: since(TEAMS_SINCE, team.is_some()),
        needs: since(ARBITER_SINCE, !needs.is_empty()),
        gateways: since(ARBITER_SINCE, !gateways.is_empty()),
        public_name: since(ARBITER_SINCE, public_name.is_some()),
        no_fallback: since(ARBITER_SINCE, *no_fallback),
    }
    Policy {
        mode: mode.ruleset(),
        dwell: ORIGINAL,
        budget: budget.ruleset(),
        flap_limit: flap_limit.ruleset(),
        when_both_down: when_both_down.ruleset(),
        degraded_is_out: ORIGINAL,
        ask_expires: since(ALARMS_SINCE, *ask_expires != ASK_EXPIRES),
        license: since(DRILLS_SINCE, license.is_some()),
        failback: since(KINDS_SINCE, failback.is_some()),
        max_errors: since(USERS_SINCE, max_errors.is_some()),
        when_slow: when_slow.ruleset(),
    }
    Budget {
        switches: ORIGINAL,
        window: ORIGINAL,
    }
    FlapLimit {
        downs: ORIGINAL,
        window: ORIGINAL,
    }
    Affinity {
        sticky: sticky.ruleset(),
        pins: since(SPLITS_SINCE, !pins.is_empty()),
    }
    Exclusive {
        terms: terms.ruleset(),
        enforcement: enforcement.ruleset(),
        start: ORIGINAL,
        timeout: ORIGINAL,
    }
    Terms {
        lease: LEASES_SINCE,
        stop: ORIGINAL,
        margin: ORIGINAL,
        renew: ORIGINAL,
        drift_ppm: ORIGINAL,
        keep: ORIGINAL,
    }
    Hooks {
        before: before.ruleset(),
        after: after.ruleset(),
        replication: replication.ruleset(),
        wake: wake.ruleset(),
        undo: since(ARBITER_SINCE, undo.is_some()),
        journey: since(ARBITER_SINCE, journey.is_some()),
    }
    HookProgram {
        program: LEASES_SINCE,
        timeout: ORIGINAL,
    }
    Replication {
        program: program.ruleset(),
        max_lag: ORIGINAL,
        within: ORIGINAL,
        every: ORIGINAL,
    }
    Wake {
        program: program.ruleset().max(WAKE_SINCE),
        within: ORIGINAL,
    }
    RegularDrill {
        when: when.ruleset().max(DRILLS_SINCE),
        kind: kind.ruleset(),
        stay: ORIGINAL,
        goal: ORIGINAL,
        late: ORIGINAL,
        overrides: since(MONTHS_SINCE, !overrides.is_empty()),
    }
    AbortRule {
        within: ORIGINAL,
        losses: ORIGINAL,
        failed: since(MONTHS_SINCE, failed.is_some()),
        check: check.ruleset(),
    }
    Database {
        name: DATABASES_SINCE,
        engine: engine.ruleset(),
        endpoints: ORIGINAL,
        agents: ORIGINAL,
        max_loss: max_loss.ruleset(),
        rejoin: rejoin.ruleset(),
        within: ORIGINAL,
        peer: ORIGINAL,
        others: since(ARBITER_SINCE, !others.is_empty()),
    }

    ZoneSettings {
        origin: ORIGINAL,
        ttl: ORIGINAL,
        soa: soa.ruleset(),
        name_servers: name_servers.ruleset(),
        names: names.ruleset().max(since(WATCHED_SINCE, names.iter().any(ZoneName::is_wildcard))),
        fixed: fixed.ruleset().max(since(WATCHED_SINCE, !fixed.is_usual())),
        cut_off: cut_off.ruleset(),
    }
    Soa {
        mname: ORIGINAL,
        rname: ORIGINAL,
        refresh: ORIGINAL,
        retry: ORIGINAL,
        expire: ORIGINAL,
        negative_ttl: ORIGINAL,
    }
    NameServer {
        name: ORIGINAL,
        addresses: ORIGINAL,
    }
    ZoneName {
        name: ORIGINAL,
        group: ORIGINAL,
        addresses: ORIGINAL,
        aliases: since(WATCHED_SINCE, !aliases.is_empty()),
        all_gateways: since(ARBITER_SINCE, *all_gateways),
    }
    Fixed {
        ttl: ORIGINAL,
        records: records.ruleset(),
    }
    FixedSet {
        ttl: ORIGINAL,
        data: data.ruleset(),
    }

    GatewayRoute {
        group: ORIGINAL,
        upstream: ORIGINAL,
        more_servers: since(SERVERS_SINCE, !more_servers.is_empty()),
        front_door: ORIGINAL,
        proxy_protocol: proxy_protocol.ruleset(),
        door_check: door_check.ruleset(),
    }
    PublicEndpointCheck {
        kind: kind.needs_ruleset().max(WATCHED_SINCE),
        timeout: ORIGINAL,
    }
    Notify {
        kind: kind.ruleset(),
        format: format.ruleset(),
        timeout: ORIGINAL,
        alive: ORIGINAL,
        console: since(EVIDENCE_SINCE, console.is_some()),
        site: since(SITES_SINCE, site.is_some()),
        audience: since(TEAMS_SINCE, !audience.is_default()),
    }
    Device {
        hosts: LEASES_SINCE,
        groups: ORIGINAL,
        timeout: ORIGINAL,
        after: ORIGINAL,
    }
    FreezeWindow {
        when: when.ruleset().max(KINDS_SINCE),
        lasts: ORIGINAL,
        groups: ORIGINAL,
    }
    ScheduleSpec {
        at: ORIGINAL,
        zone: ORIGINAL,
        only: only.ruleset(),
        except: except.ruleset(),
    }
    Window {
        from: ORIGINAL,
        to: ORIGINAL,
    }
    Rule {
        demand: demand.ruleset(),
        of: ORIGINAL,
        on: ORIGINAL,
    }
    ComparisonSettings {
        window: ORIGINAL,
        learn: ORIGINAL,
        exclude: ORIGINAL,
        prometheus: prometheus.ruleset(),
    }
    MetricSource {
        endpoints: ORIGINAL,
        request: request.needs_ruleset(),
        queries: newest(queries.keys()),
        labels: labels.ruleset(),
    }
    MetricLabels {
        service: ORIGINAL,
        plane: ORIGINAL,
        client: ORIGINAL,
        server: ORIGINAL,
    }
}

variants! {
    Role { Controller => ORIGINAL, Witness => WITNESS_SINCE, }
    Address { Socket => ORIGINAL, Named => WATCHED_SINCE, }
    Require { All | Any | AtLeast | Sufficient => ORIGINAL, }
    OutWhen { AnyCritical | AtLeast => ORIGINAL, }
    OnSwitch { Drain | Cut => ORIGINAL, }
    Mode { Ask | Auto | Observe => ORIGINAL, }
    WhenBothDown { Keep | Refuse => ORIGINAL, }
    WhenSlow { Ask | Auto => USERS_SINCE, }
    StickyKey { Cookie | Header => SPLITS_SINCE, }
    Enforcement { Cooperative | Bounded | Strong => ORIGINAL, }
    DrillKind { Switch | Outage | Controllers | DryRun => ORIGINAL, Errors | Delay => USERS_SINCE, }
    EngineKind { Postgresql | Mysql | Patroni | Hooks => ORIGINAL, Files => ARBITER_SINCE, }
    MaxLoss { None | AtMost => ORIGINAL, }
    Rejoin { Ask | Auto => ORIGINAL, }
    CutOff { ServeStale | Servfail => ORIGINAL, }
    FixedData { A | Aaaa | Cname | Ns | Mx | Txt | Caa | Srv => ORIGINAL, }
    ProxyProtocol { V1 | V2 => WATCHED_SINCE, }
    NotifyKind { Webhook | Program => ALARMS_SINCE, }
    Demand { AtLeast | AtMost | After | Gate => KINDS_SINCE, }
    Metric { Latency | Requests | Failures | Calls => ORIGINAL, }
}

impl Setting for Format {
    fn ruleset(&self) -> u32 {
        match self {
            Self::Template(text) if text.contains("${team}") => TEAMS_SINCE,
            Self::Template(text) if text.contains("${sign}") || text.contains("${timestamp}") => {
                CHATS_SINCE
            }
            Self::Biplane
            | Self::Alertmanager
            | Self::Pagerduty
            | Self::Slack
            | Self::Discord
            | Self::Template(_) => WATCHED_SINCE,
            Self::Teams | Self::Dingtalk | Self::Wecom | Self::Feishu => CHATS_SINCE,
        }
    }
}

fn newest<'a, T: Setting + 'a>(settings: impl IntoIterator<Item = &'a T>) -> u32 {
    settings.into_iter().map(T::ruleset).max().unwrap_or(ORIGINAL)
}

impl<T: Setting> Setting for Option<T> {
    fn ruleset(&self) -> u32 {
        newest(self)
    }
}

impl<T: Setting> Setting for [T] {
    fn ruleset(&self) -> u32 {
        newest(self)
    }
}

impl<T: Setting> Setting for Vec<T> {
    fn ruleset(&self) -> u32 {
        newest(self)
    }
}

impl<K, T: Setting> Setting for BTreeMap<K, T> {
    fn ruleset(&self) -> u32 {
        newest(self.values())
    }
}

impl<T: Setting> Setting for Box<T> {
    fn ruleset(&self) -> u32 {
        T::ruleset(self)
    }
}

impl<T: Setting> Setting for Arc<T> {
    fn ruleset(&self) -> u32 {
        T::ruleset(self)
    }
}
