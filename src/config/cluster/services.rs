//! Parses `[services]`: the services and their health checks.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::health::{Check, Require, Service};
use biplane_model::{CheckName, Endpoint, PlaneName, ProbeKind, ProbeTarget, ServiceName};

use super::super::limits;
use super::super::reader::Section;
use super::addresses::Endpoints;
use super::databases::{self, Databases};
use super::{NamedTables, checks, endpoints, named_sections, named_sections_or};

/// Services by name.
pub(super) type Services = NamedTables<ServiceName, Service>;

/// Returns the services, the value of the key `endpoints` for each, and the databases, which imply
/// some of them.
pub(super) fn read<'a>(
    top: &Section<'a>,
    planes: Option<&[PlaneName; 2]>,
) -> (Services, BTreeMap<ServiceName, Endpoints>, Databases<'a>) {
    let mut services = Services::new();
    let mut endpoints = BTreeMap::new();
    let mut unread = Vec::new();
    let note = |name: &str| unread.push(name.to_owned());
    let sections = named_sections_or(top, "services", ServiceName::new, note);
    for (name, section) in &sections {
        let at = read_endpoints(section, planes);
        services.note(name.clone(), read_service(section, planes, at.as_ref()));
        endpoints.extend(at.map(|at| (name.value.clone(), at)));
    }
    services.faulty.extend(unread);
    let databases = databases::read(top, planes, &mut services, &mut endpoints);
    for (name, section) in sections {
        let calls = read_calls(&section, &name.value, &services);
        if let Some(service) = services.sound.get_mut(&name.value) {
            service.value.calls = calls;
        }
        section.finish();
    }
    (services, endpoints, databases)
}

fn read_calls(section: &Section<'_>, own: &ServiceName, services: &Services) -> Vec<ServiceName> {
    let mut calls = BTreeSet::new();
    for item in section.list("calls", "a list of services, for example [\"cart\"]") {
        match ServiceName::new(&item.value).ok().filter(|it| services.sound.contains_key(it)) {
            Some(name) if name == *own => {
                let what = format!("`{own}` is this service itself");
                section.fault(&item.place, "calls", what, "name only other services");
            }
            Some(name) => drop(calls.insert(name)),
            None if services.faulty.contains(&item.value) => {}
            None => {
                let what = format!("there is no service `{}`", item.value);
                section.fault(
                    &item.place,
                    "calls",
                    what,
                    &services.instead(section, &item.value, "services"),
                );
            }
        }
    }
    calls.into_iter().collect()
}

fn read_endpoints(section: &Section<'_>, planes: Option<&[PlaneName; 2]>) -> Option<Endpoints> {
    let at = section.section("endpoints").map(|s| endpoints(s, planes));
    if at.is_none() {
        let what = "is missing: where the service listens on each plane".to_owned();
        let write = "write endpoints = { PLANE = \"HOST:PORT\", … }";
        section.fault(&section.place, "endpoints", what, write);
    }
    at.flatten()
}

fn read_service(
    section: &Section<'_>,
    planes: Option<&[PlaneName; 2]>,
    at: Option<&Endpoints>,
) -> Option<Service> {
    let critical = section.boolean("critical", true);
    let words = [("all", Require::All), ("any", Require::Any)];
    let require = section.word_or_at_least("require", &words, &limits::AT_LEAST, Require::AtLeast);
    let mut checks = BTreeMap::new();
    let sections = named_sections(section, "checks", CheckName::new);
    let written = sections.len();
    for (name, check) in sections {
        let read = read_check(&check, planes, at);
        check.finish();
        if let Some(check) = read {
            checks.insert(name.value, check);
        }
    }
    if written == 0 {
        let what = "has no check: without one, its health is unknown".to_owned();
        let write = "write [services.NAME.checks.port] with kind = \"tcp\"";
        section.fault(&section.place, "checks", what, write);
    }
    if let Require::AtLeast(wanted) = require
        && wanted > written
        && written > 0
    {
        let what = format!("at_least = {wanted}, but the number of checks is {written}");
        section.fault(&section.place_of("require"), "require", what, "write a smaller number");
    }
    let whole = checks.len() == written && written > 0;
    whole.then_some(Service { critical, checks, require, calls: Vec::new() })
}

fn read_check(
    section: &Section<'_>,
    planes: Option<&[PlaneName; 2]>,
    service: Option<&BTreeMap<PlaneName, Endpoint>>,
) -> Option<Check> {
    let (probe, keep_alive) = checks::read_with_keep_alive(section);
    let own = section.section("endpoints").map(|s| endpoints(s, planes));
    let interval = section.time("interval", &limits::INTERVAL);
    let timeout = section.time("timeout", &limits::TIMEOUT);
    let floor = limits::FAST_INTERVAL.min;
    let fast = section.time_or_none("fast_interval", &limits::FAST_INTERVAL);
    let fast_interval = fast.unwrap_or_else(|| (interval / 5).max(floor)).min(interval.max(floor));
    if fast.is_some_and(|fast| fast > interval) {
        let what = format!("is longer than interval ({})", limits::words(interval));
        let place = section.place_of("fast_interval");
        section.fault(&place, "fast_interval", what, "write a shorter time");
    }
    let slow = section.time_or_none("slow", &limits::SLOW);
    if slow.is_some_and(|slow| slow >= timeout) {
        let what = format!("is not shorter than timeout ({})", limits::words(timeout));
        section.fault(
            &section.place_of("slow"),
            "slow",
            what,
            "write a shorter time, or remove this key",
        );
    }
    let fall = section.number("fall", &limits::FALL);
    let rise = section.number("rise", &limits::RISE);
    let number = |n: Option<u64>| u32::try_from(n?).ok();
    let at = match own {
        Some(own) => own?,
        None => service?.clone(),
    };
    let fall = number(fall)?;
    let rise = number(rise)?;
    let probe = probe?;
    let targets = targets(at, &probe, timeout);
    Some(Check { targets, interval, fast_interval, fall, rise, slow, keep_alive })
}

fn targets(
    at: BTreeMap<PlaneName, Endpoint>,
    kind: &ProbeKind,
    timeout: Duration,
) -> BTreeMap<PlaneName, Arc<ProbeTarget>> {
    at.into_iter()
        .map(|(plane, endpoint)| {
            let kind = kind.for_plane(&plane);
            (plane, Arc::new(ProbeTarget { endpoint, kind, timeout }))
        })
        .collect()
}
