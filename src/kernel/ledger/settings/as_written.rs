//! Converts a cluster's settings back to the keys and values of the cluster file. Defaults are
//! included explicitly.

mod databases;
mod values;
mod zones;

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::{
    BasicAuth, Collect as _, Decimal, Endpoint, OnSwitch, PlaneName, ProbeKind, ProbeTarget,
    RequestFields,
};
use serde_json::{Map, Value, json};
use values::{filled, named, put, span, table};

use super::cluster::{
    Cluster, Device, FreezeWindow, GatewayRoute, Goals, Group, Member, Notify, NotifyKind, Plane,
    PublicEndpointCheck, Timing,
};
use super::comparison::{ComparisonSettings, MetricSource};
use crate::drill::{AbortRule, RegularDrill, RegularSiteDrill, SiteDrillKind};
use crate::health::{Check, Require, Service};
use crate::lease::{Exclusive, Terms};
use crate::ledger::Audience;
use crate::ledger::alarm::format::Format;
use crate::policy::{Budget, Demand, OutWhen, Policy, Rule, WhenBothDown};
use crate::schedule::{ScheduleSpec, Window};
use crate::switchover::{HookProgram, Hooks, Replication, Wake};

/// Returns the top-level table of the cluster file as JSON. Durations are strings such as `5s`,
/// endpoints are `HOST:PORT`, and named items are keyed by their name.
pub fn as_written(cluster: &Cluster) -> Map<String, Value> {
    let planes = cluster.planes.iter();
    let controllers = cluster.members.values();
    let observers = cluster.observers.values();
    let tables = [
        ("planes", table(planes.map(|p| (p.name.to_string(), plane(p))))),
        ("members", table(controllers.map(|m| (m.name.to_string(), member(m))))),
        (
            "observers",
            table(observers.map(|o| (o.name.to_string(), json!({ "id": o.id, "site": o.site })))),
        ),
        ("databases", databases::all(cluster)),
        ("services", databases::other_services(cluster, service)),
        ("groups", named(&cluster.groups, group)),
        ("zones", named(&cluster.zones, zones::zone)),
        ("routes", named(&cluster.routes, route)),
        ("references", json!(cluster.references)),
        ("notify", named(&cluster.notify, notify)),
        ("devices", named(&cluster.devices, device)),
        ("freezes", named(&cluster.freezes, freeze)),
        ("rules", named(&cluster.rules, rule)),
        ("goals", goals(cluster.goals)),
        ("comparison", comparison(&cluster.comparison)),
        ("timing", timing(&cluster.timing)),
    ];
    let mut top = Map::new();
    top.insert("cluster".to_owned(), json!(cluster.name));
    let filled = |(_, value): &(&str, Value)| value.as_object().is_some_and(|t| !t.is_empty());
    top.extend(tables.into_iter().filter(filled).map(|(key, value)| (key.to_owned(), value)));
    if !cluster.site_drills.is_empty() {
        top.insert("site_drills".to_owned(), cluster.site_drills.iter().map(site_drill).collect());
    }
    top
}

fn plane(Plane { site, networks, may_cross, name: _ }: &Plane) -> Value {
    let mut words = json!({ "site": site });
    let exceptions = may_cross.iter().map(|(to, why)| (to.to_string(), json!(why)));
    put(&mut words, "networks", (!networks.is_empty()).then(|| json!(networks)));
    put(&mut words, "may_cross", (!may_cross.is_empty()).then(|| table(exceptions)));
    words
}

fn site_drill(RegularSiteDrill { when: schedule, wish }: &RegularSiteDrill) -> Value {
    let mut words = when(schedule);
    let moves = wish.kind == SiteDrillKind::Site;
    put(&mut words, "kind", Some(json!(wish.kind)));
    put(&mut words, "plane", wish.plane.as_ref().map(|plane| json!(plane)));
    put(&mut words, "stay", Some(span(Duration::from_millis(wish.stay_ms))));
    put(&mut words, "step", moves.then(|| span(Duration::from_millis(wish.step_ms))));
    put(&mut words, "cut", moves.then(|| json!(wish.cuts)));
    words
}

/// Returns a key in the syntax of the cluster file, quoted if necessary.
pub fn key_as_written(key: &str) -> String {
    let bare = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-');
    if !key.is_empty() && key.chars().all(bare) {
        key.to_owned()
    } else {
        Value::from(key).to_string()
    }
}

fn member(controller: &Member) -> Value {
    let Member { id, site, role, member_address, api_address, dns_address, .. } = controller;
    let mut words =
        json!({ "id": id, "site": site, "role": role.as_str(), "member": member_address });
    put(&mut words, "api", api_address.as_ref().map(|address| json!(address)));
    put(&mut words, "dns", dns_address.as_ref().map(|address| json!(address)));
    words
}

/// A check's endpoint on each plane.
type Endpoints<'a> = BTreeMap<&'a PlaneName, &'a Endpoint>;

fn endpoints(check: &Check) -> Endpoints<'_> {
    check.targets.iter().map(|(plane, target)| (plane, &target.endpoint)).collect_map()
}

fn freeze(window: &FreezeWindow) -> Value {
    let mut words = when(&window.when);
    put(&mut words, "lasts", Some(span(window.lasts)));
    put(&mut words, "groups", (!window.groups.is_empty()).then(|| json!(window.groups)));
    words
}

fn goals(Goals { detect, locate, recover, drill }: Goals) -> Value {
    let mut words =
        json!({ "detect": span(detect), "locate": span(locate), "recover": span(recover) });
    put(&mut words, "drill", drill.map(span));
    words
}

fn comparison(settings: &ComparisonSettings) -> Value {
    let ComparisonSettings { window, learn, exclude, prometheus } = settings;
    let mut words = json!({ "window": span(*window), "learn": learn });
    put(&mut words, "exclude", (!exclude.is_empty()).then(|| json!(exclude)));
    put(&mut words, "prometheus", prometheus.as_deref().map(metric_source));
    words
}

fn metric_source(source: &MetricSource) -> Value {
    let mut words = probe(&ProbeKind::Prometheus(source.request.clone()));
    words.as_object_mut().map(|table| table.remove("kind"));
    match source.single() {
        Some(endpoint) => put(&mut words, "endpoint", Some(json!(endpoint))),
        None => put(&mut words, "endpoints", Some(json!(source.endpoints))),
    }
    for (metric, query) in &source.queries {
        put(&mut words, metric.key(), filled(query));
    }
    put(&mut words, "labels", Some(json!(source.labels)));
    words
}

fn rule(rule: &Rule) -> Value {
    let Rule { demand, of, on } = rule;
    let mut words = match demand {
        Demand::AtLeast { count } => json!({ "at_least": count }),
        Demand::AtMost { count, yields } if yields.is_empty() => json!({ "at_most": count }),
        Demand::AtMost { count, yields } => json!({ "at_most": count, "yields": yields }),
        Demand::After { groups } => json!({ "after": groups }),
        Demand::Gate { groups } => json!({ "gate": groups }),
    };
    put(&mut words, "of", Some(json!(of)));
    put(&mut words, "on", on.as_ref().map(|on| json!(on)));
    words
}

/// Converts a service. The endpoints that most of its checks use become the service's, and the
/// other checks list their own.
fn service(service: &Service) -> Value {
    let Service { critical, checks, require, calls } = service;
    let mut shared: BTreeMap<Endpoints<'_>, usize> = BTreeMap::new();
    for check in checks.values() {
        *shared.entry(endpoints(check)).or_default() += 1;
    }
    let most = shared.values().max().copied().unwrap_or_default();
    let own = checks.values().map(endpoints).find(|at| shared.get(at) == Some(&most));
    let own = own.unwrap_or_default();
    let require = match require {
        Require::All => json!("all"),
        Require::Any => json!("any"),
        Require::AtLeast(count) | Require::Sufficient(count) => json!({ "at_least": count }),
    };
    let mut words = json!({
        "critical": critical,
        "require": require,
        "checks": named(checks, |one| check(one, &own)),
        "endpoints": own,
    });
    put(&mut words, "calls", (!calls.is_empty()).then(|| json!(calls)));
    words
}

fn check(check: &Check, own: &Endpoints<'_>) -> Value {
    let Check { targets, interval, fast_interval, fall, rise, slow, keep_alive } = check;
    let target = targets.values().next();
    let mut words = kind_for_both_planes(check).map_or_else(|| json!({}), |kind| probe(&kind));
    let timeout = |target: &std::sync::Arc<ProbeTarget>| span(target.timeout);
    let at = endpoints(check);
    put(&mut words, "endpoints", (at != *own).then(|| json!(at)));
    put(&mut words, "interval", Some(span(*interval)));
    put(&mut words, "fast_interval", Some(span(*fast_interval)));
    put(&mut words, "timeout", target.map(timeout));
    put(&mut words, "fall", Some(json!(fall)));
    put(&mut words, "rise", Some(json!(rise)));
    put(&mut words, "slow", slow.map(span));
    put(&mut words, "keep_alive", keep_alive.then_some(Value::Bool(true)));
    words
}

/// Returns a check's kind with `${plane}` where each plane has its own name.
fn kind_for_both_planes(check: &Check) -> Option<ProbeKind> {
    let mut targets = check.targets.iter();
    let ((one, first), second) = (targets.next()?, targets.next());
    let mut kind = first.kind.clone();
    if let (ProbeKind::Http(http), Some((other, second))) = (&mut kind, second)
        && let ProbeKind::Http(theirs) = &second.kind
    {
        let planes = [one.as_str(), other.as_str()];
        let values = http.header.as_mut().zip(theirs.header.as_ref());
        let values = values.map(|((_, own), (_, theirs))| (own, theirs));
        for (own, theirs) in
            values.into_iter().chain([(&mut http.body_contains, &theirs.body_contains)])
        {
            if let Some(template) = with_plane_variable([own, theirs], planes) {
                *own = template;
            }
        }
    }
    Some(kind)
}

/// Returns the text from which `${plane}` has made these two, if there is one.
fn with_plane_variable([mut one, mut other]: [&str; 2], planes: [&str; 2]) -> Option<String> {
    let mut template = String::new();
    while one != other {
        if let Some(rests) = one.strip_prefix(planes[0]).zip(other.strip_prefix(planes[1])) {
            template.push_str("${plane}");
            (one, other) = rests;
        } else {
            let common = one.chars().next()?;
            template.push(common);
            (one, other) = (one.strip_prefix(common)?, other.strip_prefix(common)?);
        }
    }
    Some(template + one)
}

fn probe(kind: &ProbeKind) -> Value {
    let mut words = json!({ "kind": kind.word() });
    let set = &mut words;
    match kind {
        ProbeKind::Tcp => {}
        ProbeKind::Http(http) => {
            put(set, "path", filled(&http.path));
            put(set, "status", Some(statuses(http.status, &http.also)));
            put(set, "host", filled(&http.host));
            put(set, "body_contains", filled(&http.body_contains));
            put(set, "header", http.header.as_ref().map(header));
            put(set, "http2", http.http2.map(Value::from));
            transport(set, http.tls, http.tls_verify);
        }
        ProbeKind::Tls(tls) => {
            put(set, "host", filled(&tls.host));
            put(set, "tls_verify", Some(json!(tls.tls_verify)));
            put(set, "days", Some(json!(tls.days)));
        }
        ProbeKind::Dns(dns) => {
            put(set, "name", filled(&dns.name));
            put(set, "type", Some(json!(dns.record)));
            put(set, "contains", filled(&dns.contains));
        }
        ProbeKind::Grpc(grpc) => {
            put(set, "service", filled(&grpc.service));
            put(set, "host", filled(&grpc.host));
            transport(set, grpc.tls, grpc.tls_verify);
        }
        ProbeKind::Prometheus(query) => {
            put(set, "query", filled(&query.query));
            put(set, "above", query.above.map(number));
            put(set, "below", query.below.map(number));
            put(set, "path", filled(&query.path));
            put(set, "host", filled(&query.host));
            transport(set, query.tls, query.tls_verify);
        }
        ProbeKind::Exec(exec) => {
            put(set, "program", filled(&exec.program));
            put(set, "args", Some(json!(exec.args)));
        }
    }
    put(set, "ca", filled(kind.ca()));
    if let Some(RequestFields { headers, basic_auth }) = kind.fields() {
        put(set, "headers", (!headers.is_empty()).then(|| json!(headers)));
        let auth = basic_auth.as_ref();
        let auth = auth.map(|BasicAuth { user, password_file }| json!({ "user": user, "password": { "file": password_file } }));
        put(set, "basic_auth", auth);
    }
    words
}

/// Returns the passing status codes, as one number or as a string of ranges.
fn statuses(first: (u16, u16), also: &[(u16, u16)]) -> Value {
    let range = |(low, high): &(u16, u16)| {
        if low == high { low.to_string() } else { format!("{low}-{high}") }
    };
    if also.is_empty() && first.0 == first.1 {
        return json!(first.0);
    }
    let ranges: Vec<String> = std::iter::once(&first).chain(also).map(range).collect();
    Value::from(ranges.join(","))
}

/// Adds `tls`, and `tls_verify` only if TLS is on.
fn transport(words: &mut Value, tls: bool, tls_verify: bool) {
    put(words, "tls", Some(json!(tls)));
    put(words, "tls_verify", tls.then(|| json!(tls_verify)));
}

fn header((name, value): &(String, String)) -> Value {
    let mut words = json!({ "name": name });
    put(&mut words, "value", filled(value));
    words
}

/// Returns a decimal as a JSON number, or as a string if JSON would round it.
fn number(decimal: Decimal) -> Value {
    let text = decimal.to_string();
    let exact = serde_json::from_str::<Value>(&text).ok();
    exact.filter(|number| format!("{number}") == text).unwrap_or(Value::String(text))
}

fn group(group: &Group) -> Value {
    let Group {
        services,
        out_when,
        home,
        policy,
        on_switch,
        split,
        affinity,
        exclusive,
        hooks,
        drill,
        abort,
        shared,
        two_persons,
        renamed_from,
        database,
        follows,
        team,
        needs,
        gateways,
        public_name,
        no_fallback,
        both_planes_write,
    } = group;
    let out_when = match out_when {
        OutWhen::AnyCritical => json!("any_critical"),
        OutWhen::AtLeast(count) => json!({ "at_least": count }),
    };
    let on_switch = match on_switch {
        OnSwitch::Drain => "drain",
        OnSwitch::Cut => "cut",
    };
    let peer = database.as_ref().is_some_and(|database| database.peer);
    let mut words = self::policy(policy);
    put(&mut words, "services", Some(json!(services)));
    put(&mut words, "out_when", Some(out_when));
    put(&mut words, "home", Some(json!(home)));
    put(&mut words, "on_switch", Some(json!(on_switch)));
    put(&mut words, "split", (!split.is_empty()).then(|| json!(split)));
    put(&mut words, "sticky", affinity.sticky.as_ref().map(|key| json!(key)));
    let mut pins: BTreeMap<_, Vec<_>> = BTreeMap::new();
    affinity.pins.iter().for_each(|(value, plane)| pins.entry(plane).or_default().push(value));
    put(&mut words, "pin", (!pins.is_empty()).then(|| json!(pins)));
    put(&mut words, "kind", exclusive.map(|_| json!("exclusive")));
    put(&mut words, "lease", exclusive.as_ref().map(|it| lease(it, peer)));
    put(&mut words, "hooks", self::hooks(hooks));
    put(&mut words, "replication", hooks.replication.as_ref().map(replication));
    put(&mut words, "drill", drill.as_ref().map(regular));
    put(&mut words, "abort", abort.as_ref().map(abort_rule));
    put(&mut words, "shared", (!shared.is_empty()).then(|| json!(shared)));
    put(&mut words, "two_persons", two_persons.then(|| json!(true)));
    put(&mut words, "renamed_from", renamed_from.as_ref().map(|name| json!(name)));
    put(&mut words, "follows", follows.as_ref().map(|name| json!(name)));
    put(&mut words, "team", team.as_ref().map(|name| json!(name)));
    put(&mut words, "needs", (!needs.is_empty()).then(|| json!(needs)));
    put(&mut words, "gateways", (!gateways.is_empty()).then(|| json!(gateways)));
    put(&mut words, "fallback", no_fallback.then(|| json!(false)));
    put(&mut words, "both_planes_write", both_planes_write.then(|| json!(true)));
    put(&mut words, "public_name", public_name.as_ref().map(|it| json!(it.authority(true))));
    words
}

fn abort_rule(rule: &AbortRule) -> Value {
    let AbortRule { within, losses, failed, check } = rule;
    let mut words = json!({});
    put(&mut words, "within", within.map(|within| json!(span(within))));
    put(&mut words, "losses", losses.map(|losses| json!(losses)));
    put(&mut words, "failed", failed.map(|failed| json!(failed)));
    let check = check.as_ref().map(|ProbeTarget { endpoint, kind, timeout }| {
        let mut words = probe(kind);
        put(&mut words, "endpoint", Some(json!(endpoint)));
        put(&mut words, "timeout", Some(json!(span(*timeout))));
        words
    });
    put(&mut words, "check", check);
    words
}

fn regular(drill: &RegularDrill) -> Value {
    let RegularDrill { when, kind, stay, goal, late, overrides } = drill;
    let mut words = self::when(when);
    put(&mut words, "kind", Some(json!(kind.as_str())));
    put(&mut words, "stay", Some(span(*stay)));
    put(&mut words, "late", Some(span(*late)));
    put(&mut words, "goal", goal.map(span));
    put(&mut words, "override", (!overrides.is_empty()).then(|| json!(overrides)));
    words
}

fn when(when: &ScheduleSpec) -> Value {
    let ScheduleSpec { at, zone, only, except } = when;
    let some = |windows: &Vec<Window>| (!windows.is_empty()).then(|| json!(windows));
    let mut words = json!({ "at": at, "zone": zone });
    put(&mut words, "only", some(only));
    put(&mut words, "except", some(except));
    words
}

fn hooks(hooks: &Hooks) -> Option<Value> {
    let Hooks { before, after, wake, undo, journey, replication: _ } = hooks;
    if before.is_none() && after.is_none() && wake.is_none() && journey.is_none() {
        return None;
    }
    let mut words = json!({});
    if let Some(HookProgram { program, timeout }) = before {
        put(&mut words, "before", Some(json!(program)));
        put(&mut words, "before_timeout", Some(span(*timeout)));
    }
    if let Some(HookProgram { program, timeout }) = after {
        put(&mut words, "after", Some(json!(program)));
        put(&mut words, "after_timeout", Some(span(*timeout)));
    }
    if let Some(HookProgram { program, timeout }) = undo {
        put(&mut words, "undo", Some(json!(program)));
        put(&mut words, "after_timeout", Some(span(*timeout)));
    }
    if let Some(HookProgram { program, timeout }) = journey {
        put(&mut words, "journey", Some(json!(program)));
        put(&mut words, "journey_timeout", Some(span(*timeout)));
    }
    if let Some(Wake { program: HookProgram { program, timeout }, within }) = wake {
        put(&mut words, "wake", Some(json!(program)));
        put(&mut words, "wake_timeout", Some(span(*timeout)));
        put(&mut words, "wake_within", Some(span(*within)));
    }
    Some(words)
}

fn replication(replication: &Replication) -> Value {
    let Replication { program: HookProgram { program, timeout }, max_lag, within, every } =
        replication;
    json!({
        "program": program,
        "timeout": span(*timeout),
        "max_lag": span(*max_lag),
        "within": span(*within),
        "every": span(*every),
    })
}

fn lease(exclusive: &Exclusive, peer: bool) -> Value {
    let Exclusive { terms, enforcement, start, timeout } = exclusive;
    let Terms { lease, stop, margin, renew, drift_ppm, keep } = terms;
    json!({
        "length": span(*lease),
        "stop": span(*stop),
        "margin": span(*margin),
        "renew": span(*renew),
        "start": span(*start),
        "timeout": span(*timeout),
        "max_clock_drift_ppm": drift_ppm,
        "on_loss": if peer { "peer" } else if *keep { "keep" } else { "stop" },
        "enforcement": enforcement.as_str(),
    })
}

fn policy(policy: &Policy) -> Value {
    let Policy { mode, dwell, budget, flap_limit, when_both_down, .. } = policy;
    let Policy { degraded_is_out, ask_expires, license, failback, .. } = policy;
    let Policy { max_errors, when_slow, .. } = policy;
    let both = match when_both_down {
        WhenBothDown::Keep => "keep",
        WhenBothDown::Refuse => "refuse",
    };
    let mut words = json!({
        "mode": mode.as_str(),
        "dwell": span(*dwell),
        "when_both_down": both,
        "degraded_is_out": degraded_is_out,
        "ask_expires": span(*ask_expires),
    });
    // A budget that is written out would refuse where the default only waits.
    let budget = budget.filter(|it| *it != Budget::DEFAULT);
    let budget = budget.map(|b| json!({ "switches": b.switches, "window": span(b.window) }));
    let flap = flap_limit.map(|f| json!({ "downs": f.downs, "window": span(f.window) }));
    put(&mut words, "budget", budget);
    put(&mut words, "flap_limit", flap);
    put(&mut words, "max_errors", max_errors.map(|percent| json!(percent)));
    put(&mut words, "when_slow", when_slow.map(|start| json!(start.as_str())));
    put(&mut words, "license", license.map(|license| json!(span(license))));
    put(&mut words, "failback", failback.map(|after| json!({ "after": span(after) })));
    words
}

fn route(route: &GatewayRoute) -> Value {
    let GatewayRoute { group, upstream, more_servers, front_door, door_check, proxy_protocol } =
        route;
    let mut words = json!({ "group": group, "upstream": upstream });
    for plane in more_servers.keys() {
        words["upstream"][plane.as_str()] = json!(route.servers(plane).collect::<Vec<_>>());
    }
    let public_endpoint = front_door.as_ref().map(|public_endpoint| match door_check.as_deref() {
        None => json!(public_endpoint),
        Some(PublicEndpointCheck { kind, timeout }) => {
            let mut words = probe(kind);
            put(&mut words, "endpoint", Some(json!(public_endpoint)));
            put(&mut words, "timeout", Some(span(*timeout)));
            words
        }
    });
    put(&mut words, "front_door", public_endpoint);
    put(&mut words, "proxy_protocol", proxy_protocol.map(|version| json!(version)));
    words
}

fn notify(notify: &Notify) -> Value {
    let Notify { kind, format, timeout, alive, console, site, audience } = notify;
    let Audience { teams, groups, severity } = audience;
    let mut words = match kind {
        NotifyKind::Webhook { url } => json!({ "webhook": url }),
        NotifyKind::Program {} => json!({ "program": true }),
    };
    let named = Format::NAMED.iter().find(|(_, named)| Some(named) == format.as_ref());
    put(&mut words, "format", named.map(|(name, _)| json!(name)));
    if let Some(Format::Template(text)) = format {
        put(&mut words, "template", Some(json!(text)));
    }
    put(&mut words, "timeout", Some(span(*timeout)));
    put(&mut words, "alive", alive.map(span));
    put(&mut words, "console", console.as_ref().map(|url| json!(url)));
    put(&mut words, "site", site.as_ref().map(|site| json!(site)));
    put(&mut words, "teams", (!teams.is_empty()).then(|| json!(teams)));
    put(&mut words, "groups", (!groups.is_empty()).then(|| json!(groups)));
    put(&mut words, "severity", severity.map(|severity| json!(severity)));
    words
}

fn device(device: &Device) -> Value {
    let Device { hosts, groups, timeout, after } = device;
    let mut words = json!({ "hosts": hosts, "timeout": span(*timeout), "after": span(*after) });
    put(&mut words, "groups", (!groups.is_empty()).then(|| json!(groups)));
    words
}

fn timing(timing: &Timing) -> Value {
    json!({
        "tick": span(timing.tick),
        "heartbeat": span(timing.heartbeat),
        "election_min": span(timing.election_min),
        "election_max": span(timing.election_max),
        "question_window": span(timing.question_window),
        "observer_silence": span(timing.observer_silence),
        "reference_interval": span(timing.reference_interval),
        "verify_timeout": span(timing.verify_timeout),
        "request_timeout": span(timing.request_timeout),
    })
}
