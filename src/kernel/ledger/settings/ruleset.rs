//! The ruleset that each setting needs. An older controller would ignore a newer setting and reach
//! another state, so the ledger refuses it until that ruleset is in force.
//!
//! Every field and every variant is listed here, so a new one does not compile until it states its
//! ruleset. What a released ruleset has accepted must keep its number.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::{
    Address, Affinity, DnsProbe, EngineKind, ExecProbe, GrpcProbe, HttpProbe, MaxLoss, OnSwitch,
    ProbeKind, ProbeTarget, PrometheusProbe, ProxyProtocol, RequestFields, StickyKey, TlsProbe,
};

use super::cluster::{
    Cluster, Device, FreezeWindow, GatewayRoute, Goals, Group, Member, Notify, NotifyKind,
    Observer, Plane, PublicEndpointCheck, Role, Timing,
};
use super::comparison::{ComparisonSettings, Metric, MetricLabels, MetricSource};
use crate::drill::{AbortRule, DrillKind, RegularDrill};
use crate::health::{Check, Require, Service};
use crate::lease::{Database, Enforcement, Exclusive, Rejoin, Terms};
use crate::ledger::Ruleset;
use crate::ledger::alarm::format::Format;
use crate::policy::{
    ASK_EXPIRES, Budget, Demand, FlapLimit, Mode, OutWhen, Policy, Rule, WhenBothDown, WhenSlow,
};
use crate::schedule::{ScheduleSpec, Window};
use crate::switchover::{HookProgram, Hooks, Replication, Wake};
use crate::zone::{CutOff, Fixed, FixedData, FixedSet, NameServer, Soa, ZoneName, ZoneSettings};

/// The ruleset of a setting that is as old as the table that holds it. Never right for a new one.
const ORIGINAL: Ruleset = Ruleset::V1;

/// The most receivers in a cluster file that versions below ruleset 13 can read.
const OLDER_RECEIVERS: usize = 16;

/// Returns `ruleset` if a setting is used.
const fn since(ruleset: Ruleset, is_used: bool) -> Ruleset {
    if is_used { ruleset } else { ORIGINAL }
}

trait Setting {
    /// Returns the lowest ruleset under which controllers understand this value.
    fn ruleset(&self) -> Ruleset;
}

impl Cluster {
    /// Returns the lowest ruleset under which controllers can read these settings from the log.
    pub fn needs_ruleset(&self) -> u32 {
        self.ruleset().number()
    }
}

/// Implements [`Setting`] for structs, from the ruleset that each field needs. An expression can use
/// the fields by their names.
macro_rules! fields {
    ($($type:ident { $($field:ident: $ruleset:expr,)* })*) => {$(
        impl Setting for $type {
            #[allow(unused_variables, reason = "the pattern exists to miss no field")]
            fn ruleset(&self) -> Ruleset {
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
            fn ruleset(&self) -> Ruleset {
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
        notify: notify.ruleset().max(since(Ruleset::V13, notify.len() > OLDER_RECEIVERS)),
        devices: devices.ruleset(),
        freezes: freezes.ruleset(),
        rules: rules.ruleset(),
        site_drills: since(Ruleset::V13, !site_drills.is_empty()),
        goals: goals.ruleset().max(since(Ruleset::V6, *goals != Goals::default())),
        comparison: comparison.ruleset().max(since(Ruleset::V11, !comparison.is_default())),
        timing: timing.ruleset(),
    }
    Plane {
        name: ORIGINAL,
        site: ORIGINAL,
        networks: since(Ruleset::V13, !networks.is_empty()),
        may_cross: since(Ruleset::V13, !may_cross.is_empty()),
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
        id: Ruleset::V3,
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
        drill: since(Ruleset::V7, drill.is_some()),
    }

    Service {
        critical: ORIGINAL,
        checks: checks.ruleset(),
        require: require.ruleset(),
        calls: since(Ruleset::V11, !calls.is_empty()),
    }
    Check {
        targets: targets.ruleset(),
        interval: ORIGINAL,
        fast_interval: ORIGINAL,
        fall: ORIGINAL,
        rise: ORIGINAL,
        slow: ORIGINAL,
        keep_alive: since(Ruleset::V13, *keep_alive),
    }
    ProbeTarget {
        endpoint: ORIGINAL,
        kind: kind.ruleset(),
        timeout: ORIGINAL,
    }

    HttpProbe {
        path: ORIGINAL,
        host: ORIGINAL,
        tls: ORIGINAL,
        tls_verify: ORIGINAL,
        status: ORIGINAL,
        body_contains: ORIGINAL,
        header: ORIGINAL,
        also: since(Ruleset::V8, !also.is_empty()),
        http2: since(Ruleset::V8, http2.is_some()),
        ca: since(Ruleset::V8, !ca.is_empty()),
        fields: fields.ruleset(),
    }
    TlsProbe {
        host: Ruleset::V3,
        tls_verify: ORIGINAL,
        days: ORIGINAL,
        ca: since(Ruleset::V8, !ca.is_empty()),
    }
    GrpcProbe {
        service: Ruleset::V3,
        host: ORIGINAL,
        tls: ORIGINAL,
        tls_verify: ORIGINAL,
        ca: since(Ruleset::V8, !ca.is_empty()),
        fields: fields.ruleset(),
    }
    PrometheusProbe {
        query: Ruleset::V3,
        above: ORIGINAL,
        below: ORIGINAL,
        path: ORIGINAL,
        host: ORIGINAL,
        tls: ORIGINAL,
        tls_verify: ORIGINAL,
        ca: since(Ruleset::V8, !ca.is_empty()),
        fields: fields.ruleset(),
    }
    DnsProbe {
        name: Ruleset::V3,
        record: ORIGINAL,
        contains: ORIGINAL,
    }
    ExecProbe {
        program: Ruleset::V3,
        args: ORIGINAL,
    }
    RequestFields {
        headers: Ruleset::V8,
        basic_auth: ORIGINAL,
    }
    Group {
        services: ORIGINAL,
        out_when: out_when.ruleset(),
        home: ORIGINAL,
        policy: policy.ruleset(),
        on_switch: on_switch.ruleset(),
        split: since(Ruleset::V12, !split.is_empty()),
        affinity: affinity.ruleset(),
        exclusive: exclusive.ruleset(),
        hooks: hooks.ruleset(),
        drill: drill.ruleset(),
        abort: abort.ruleset(),
        shared: since(Ruleset::V6, !shared.is_empty()),
        two_persons: since(Ruleset::V6, *two_persons),
        renamed_from: since(Ruleset::V12, renamed_from.is_some()),
        database: database.ruleset(),
        follows: since(Ruleset::V12, follows.is_some()),
        team: since(Ruleset::V13, team.is_some()),
        needs: since(Ruleset::V14, !needs.is_empty()),
        gateways: since(Ruleset::V14, !gateways.is_empty()),
        public_name: since(Ruleset::V14, public_name.is_some()),
        no_fallback: since(Ruleset::V14, *no_fallback),
        both_planes_write: since(Ruleset::V15, *both_planes_write),
    }
    Policy {
        mode: mode.ruleset(),
        dwell: ORIGINAL,
        budget: budget.ruleset(),
        flap_limit: flap_limit.ruleset(),
        when_both_down: when_both_down.ruleset(),
        degraded_is_out: ORIGINAL,
        ask_expires: since(Ruleset::V3, *ask_expires != ASK_EXPIRES),
        license: since(Ruleset::V5, license.is_some()),
        failback: since(Ruleset::V6, failback.is_some()),
        max_errors: since(Ruleset::V12, max_errors.is_some()),
        when_slow: when_slow.ruleset(),
    }
    Budget {
        switches: ORIGINAL,
        window: ORIGINAL,
        repeats_default: since(Ruleset::V15, *repeats_default),
    }
    FlapLimit {
        downs: ORIGINAL,
        window: ORIGINAL,
    }
    Affinity {
        sticky: sticky.ruleset(),
        pins: since(Ruleset::V12, !pins.is_empty()),
    }
    Exclusive {
        terms: terms.ruleset(),
        enforcement: enforcement.ruleset(),
        start: ORIGINAL,
        timeout: ORIGINAL,
    }
    Terms {
        lease: Ruleset::V4,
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
        undo: since(Ruleset::V14, undo.is_some()),
        journey: since(Ruleset::V14, journey.is_some()),
    }
    HookProgram {
        program: Ruleset::V4,
        timeout: ORIGINAL,
    }
    Replication {
        program: program.ruleset(),
        max_lag: ORIGINAL,
        within: ORIGINAL,
        every: ORIGINAL,
    }
    Wake {
        program: program.ruleset().max(Ruleset::V12),
        within: ORIGINAL,
    }
    RegularDrill {
        when: when.ruleset().max(Ruleset::V5),
        kind: kind.ruleset(),
        stay: ORIGINAL,
        goal: ORIGINAL,
        late: ORIGINAL,
        overrides: since(Ruleset::V7, !overrides.is_empty()),
    }
    AbortRule {
        within: ORIGINAL,
        losses: ORIGINAL,
        failed: since(Ruleset::V7, failed.is_some()),
        check: check.ruleset(),
    }
    Database {
        name: Ruleset::V12,
        engine: engine.ruleset(),
        endpoints: ORIGINAL,
        agents: ORIGINAL,
        max_loss: max_loss.ruleset().max(since(Ruleset::V15, *engine == EngineKind::Files && *max_loss == MaxLoss::None)),
        rejoin: rejoin.ruleset(),
        within: ORIGINAL,
        peer: ORIGINAL,
        others: since(Ruleset::V14, !others.is_empty()).max(since(Ruleset::V15, others.values().any(|it| it.max_loss == MaxLoss::None))),
    }

    ZoneSettings {
        origin: ORIGINAL,
        ttl: ORIGINAL,
        soa: soa.ruleset(),
        name_servers: name_servers.ruleset(),
        names: names.ruleset().max(since(Ruleset::V8, names.iter().any(ZoneName::is_wildcard))),
        fixed: fixed.ruleset().max(since(Ruleset::V8, !fixed.is_usual())),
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
        aliases: since(Ruleset::V8, !aliases.is_empty()),
        all_gateways: since(Ruleset::V14, *all_gateways),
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
        more_servers: since(Ruleset::V12, !more_servers.is_empty()),
        front_door: ORIGINAL,
        proxy_protocol: proxy_protocol.ruleset(),
        door_check: door_check.ruleset(),
    }
    PublicEndpointCheck {
        kind: kind.ruleset().max(Ruleset::V8),
        timeout: ORIGINAL,
    }
    Notify {
        kind: kind.ruleset(),
        format: format.ruleset(),
        timeout: ORIGINAL,
        alive: ORIGINAL,
        console: since(Ruleset::V12, console.is_some()),
        site: since(Ruleset::V13, site.is_some()),
        audience: since(Ruleset::V13, !audience.is_default()),
    }
    Device {
        hosts: Ruleset::V4,
        groups: ORIGINAL,
        timeout: ORIGINAL,
        after: ORIGINAL,
    }
    FreezeWindow {
        when: when.ruleset().max(Ruleset::V6),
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
        request: request.ruleset(),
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
    Role { Controller => ORIGINAL, Witness => Ruleset::V3, }
    Address { Socket => ORIGINAL, Named => Ruleset::V8, }
    Require { All | Any | AtLeast | Sufficient => ORIGINAL, }
    OutWhen { AnyCritical | AtLeast => ORIGINAL, }
    OnSwitch { Drain | Cut => ORIGINAL, }
    Mode { Ask | Auto | Observe => ORIGINAL, }
    WhenBothDown { Keep | Refuse => ORIGINAL, }
    WhenSlow { Ask | Auto => Ruleset::V12, }
    StickyKey { Cookie | Header => Ruleset::V12, }
    Enforcement { Cooperative | Bounded | Strong => ORIGINAL, }
    DrillKind { Switch | Outage | Controllers | DryRun => ORIGINAL, Errors | Delay => Ruleset::V12, }
    EngineKind { Postgresql | Mysql | Patroni | Hooks => ORIGINAL, Files => Ruleset::V14, }
    MaxLoss { None | AtMost => ORIGINAL, }
    Rejoin { Ask | Auto => ORIGINAL, }
    CutOff { ServeStale | Servfail => ORIGINAL, }
    FixedData { A | Aaaa | Cname | Ns | Mx | Txt | Caa | Srv => ORIGINAL, }
    ProxyProtocol { V1 | V2 => Ruleset::V8, }
    NotifyKind { Webhook | Program => Ruleset::V3, }
    Demand { AtLeast | AtMost | After | Gate => Ruleset::V6, }
    Metric { Latency | Requests | Failures | Calls => ORIGINAL, }
}

impl Setting for ProbeKind {
    fn ruleset(&self) -> Ruleset {
        match self {
            Self::Tcp => ORIGINAL,
            Self::Http(probe) => probe.ruleset(),
            Self::Tls(probe) => probe.ruleset(),
            Self::Grpc(probe) => probe.ruleset(),
            Self::Prometheus(probe) => probe.ruleset(),
            Self::Dns(probe) => probe.ruleset(),
            Self::Exec(probe) => probe.ruleset(),
        }
    }
}

impl Setting for Format {
    fn ruleset(&self) -> Ruleset {
        match self {
            Self::Template(text) if text.contains("${team}") => Ruleset::V13,
            Self::Template(text) if text.contains("${sign}") || text.contains("${timestamp}") => {
                Ruleset::V12
            }
            Self::Biplane
            | Self::Alertmanager
            | Self::Pagerduty
            | Self::Slack
            | Self::Discord
            | Self::Template(_) => Ruleset::V8,
            Self::Teams | Self::Dingtalk | Self::Wecom | Self::Feishu => Ruleset::V12,
        }
    }
}

fn newest<'a, T: Setting + 'a>(settings: impl IntoIterator<Item = &'a T>) -> Ruleset {
    settings.into_iter().map(T::ruleset).max().unwrap_or(ORIGINAL)
}

impl<T: Setting> Setting for Option<T> {
    fn ruleset(&self) -> Ruleset {
        newest(self)
    }
}

impl<T: Setting> Setting for [T] {
    fn ruleset(&self) -> Ruleset {
        newest(self)
    }
}

impl<T: Setting> Setting for Vec<T> {
    fn ruleset(&self) -> Ruleset {
        newest(self)
    }
}

impl<K, T: Setting> Setting for BTreeMap<K, T> {
    fn ruleset(&self) -> Ruleset {
        newest(self.values())
    }
}

impl<T: Setting> Setting for Box<T> {
    fn ruleset(&self) -> Ruleset {
        T::ruleset(self)
    }
}

impl<T: Setting> Setting for Arc<T> {
    fn ruleset(&self) -> Ruleset {
        T::ruleset(self)
    }
}
