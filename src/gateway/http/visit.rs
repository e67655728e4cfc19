//! Counts one request in its group's record, when its response has ended.

use std::hash::{BuildHasher as _, Hasher as _};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use biplane_kernel::experiment::{Arm, Plan};
use biplane_kernel::served::limits::ROUTE_CHARS;
use biplane_kernel::served::{
    Answer, Attempt, CopyResult, FailureKind, Page, Request, RouteName, plane_index,
};
use biplane_model::{PlaneName, RouteEntry, ServiceName, legible, lot};
use fnv::FnvHasher;
use foldhash::quality::FixedState;
use hyper::Method;
use hyper::header::{HeaderMap, HeaderName, USER_AGENT};
use hyper::http::uri::{Authority, PathAndQuery};

use super::attempt::{Ending, Exchange};
use super::paths::{Visitor, segments_of};
use super::request::{Kind, Outgoing};
use crate::lane::RequestOutcome;
use crate::limits;
use crate::link::is_available;
use crate::records::GroupRecord;
use crate::shared::GatewayState;

/// How the `User-Agent` of other products' health checks begins.
const HEALTH_CHECKS: [&str; 7] = [
    "kube-probe/",
    "ELB-HealthChecker/",
    "GoogleHC/",
    "Amazon-Route53-Health-Check-Service",
    "Consul Health Check",
    "Envoy/HC",
    "Blackbox Exporter/",
];

/// Collects the attempts of a request, and counts it when it is dropped.
pub(super) struct Visit {
    shared: Arc<GatewayState>,
    record: Arc<GroupRecord>,
    request: Mutex<Request>,
    pub(super) plan: Plan,
    /// Whether another gateway may request the same page.
    is_repeatable: bool,
    /// Whether the other plane may get a copy.
    may_copy: bool,
    visitor: Visitor,
    route: ServiceName,
    method: Method,
    host: Option<Authority>,
    path: PathAndQuery,
}

impl Visit {
    /// Begins a request that would go to `first`, and then to `other`. A health check is no visit.
    pub(super) fn begin(
        exchange: &Exchange<'_>,
        first: &PlaneName,
        other: Option<&PlaneName>,
    ) -> Option<Box<Self>> {
        let Exchange { session, backend, entry, request, has_login, .. } = *exchange;
        if request.is_probe || !backend.is_judged || is_health_check(&request.headers) {
            return None;
        }
        let (record, plane) = (session.shared().records.of_entry(entry), plane_index(entry, first));
        // A rule with its own timeout may be for an export, which no plane should run twice.
        let is_repeatable = request.is_safe()
            && request.kind == Kind::Plain
            && backend.settings.retry
            && !backend.has_own_timeout
            && !has_login;
        let may_copy = is_repeatable && other.is_some_and(|other| is_available(entry, other));
        let may_sample = may_copy && entry.max_errors.is_some();
        let plan =
            if may_sample { record.with(|it, now| it.plan(now, plane)) } else { Plan::default() };
        let route = route_hash(&backend.route.name, request);
        let has_proxy_headers = request.headers.keys().any(names_proxy);
        // A trusted proxy's headers have given the user's own address.
        let is_from_proxy =
            (has_proxy_headers && !session.is_trusted) || request.user.is_known_proxy(session);
        let visitor = if has_proxy_headers {
            request.user.visitor(&request.headers, session)
        } else {
            request.user.visitor_named(None, session)
        };
        let counted = Request {
            epoch: entry.epoch,
            plane,
            client: lot(request.user.address, b""),
            is_from_proxy,
            route,
            fingerprint: if is_from_proxy { fingerprint(route, request) } else { 0 },
            is_write: !request.is_safe(),
            is_connection: false,
            is_injected: false,
            plan,
            attempts: [None; 3],
            served_by: None,
            dropped: None,
        };
        Some(Box::new(Self {
            shared: Arc::clone(session.shared()),
            record,
            request: Mutex::new(counted),
            plan,
            is_repeatable,
            may_copy,
            visitor,
            route: backend.route.name.clone(),
            method: request.method.clone(),
            host: request.host.clone(),
            path: request.path.clone(),
        }))
    }

    fn request(&self) -> MutexGuard<'_, Request> {
        self.request.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn counted(&mut self) -> &mut Request {
        self.request.get_mut().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether the request goes to the other plane first.
    pub(super) fn is_diverted(&self) -> bool {
        self.plan.arm == Some(Arm::There)
    }

    /// Returns whether this is the other plane, and has the request only as a sample.
    pub(super) fn is_sample_on(&self, entry: &RouteEntry, plane: &PlaneName) -> bool {
        self.is_diverted() && self.request().plane != plane_index(entry, plane)
    }

    /// Returns whether a response with this status comes from a rate limiter.
    pub(super) fn is_rate_limited(&self, status: u16) -> bool {
        matches!(status, 429 | 503) && {
            let client = self.request().client;
            self.record.with(|record, now| record.is_rate_limited(now, client, status))
        }
    }

    /// Records how an attempt has ended, as far as the head of its response shows it.
    pub(super) fn note(&self, exchange: &Exchange<'_>, plane: &PlaneName, ending: Ending) {
        let outcome = ending.outcome();
        let answer = match (ending, outcome) {
            (Ending::Shed, _) | (_, RequestOutcome::Cancelled) => return,
            // Errors during a `delay` drill are real ones, except for the timeouts that it causes.
            (_, RequestOutcome::Timeout) if exchange.is_delayed() => Answer::Maintenance,
            (Ending::GaveUp(_), _) => Answer::GaveUp,
            (Ending::RateLimited(_), _) => Answer::Limited,
            (_, RequestOutcome::Status(status, _)) => {
                Answer::of_status(status, &exchange.backend.settings.retry_statuses)
            }
            (_, RequestOutcome::Error) => Answer::Failed(FailureKind::NoResponse),
            (_, RequestOutcome::Timeout) => Answer::Failed(FailureKind::Timeout),
        };
        let wait = match ending {
            Ending::GaveUp(waited) => waited,
            _ => outcome.wait().unwrap_or(Duration::ZERO),
        };
        let (index, status) = (plane_index(exchange.entry, plane), outcome.status());
        let mut request = self.request();
        request.is_injected = exchange.request.drill.get().is_some() && !exchange.is_delayed();
        request.add(Attempt { plane: index, answer, status, wait });
        if matches!(answer, Answer::Redirect | Answer::Refusal)
            && self.may_copy
            && index == request.plane
            && let Some(status) = status
        {
            self.ask_other_plane(exchange, plane, request.route, status);
        }
    }

    /// Copies a request that `plane` has redirected or refused, if the record wants to compare that.
    fn ask_other_plane(&self, exchange: &Exchange<'_>, plane: &PlaneName, route: u32, status: u16) {
        let index = plane_index(exchange.entry, plane);
        if self.record.with(|record, now| record.wants_copy(now, route, index, status))
            && let Some(other) = exchange.entry.upstream.keys().find(|it| *it != plane)
            && let Some(copy) = exchange.copy_for(other, route as usize, limits::COPY_TIMEOUT)
        {
            let record = Arc::clone(&self.record);
            self.shared.upstreams.tasks.spawn(async move {
                let Some(outcome) = copy.send(|_| true).await else { return };
                let result = CopyResult::of(status, outcome.status());
                record.with(|record, now| record.add_copy(now, route, index, result));
            });
        }
    }

    /// Records that the plane did not complete the response that the user was getting.
    pub(super) fn broke_off(&mut self, kind: FailureKind) {
        if let Some(attempt) = self.counted().delivered() {
            attempt.answer = Answer::Failed(kind);
        }
    }

    fn name(&self) -> RouteName {
        let path = self.path.path();
        let pattern = self.shared.path_names.name(path, self.visitor);
        let is_plain = self.is_repeatable
            && self.method == Method::GET
            && path.trim_end_matches('/') == pattern.trim_end_matches('/');
        let host = self.host.as_ref().map(Authority::to_string).unwrap_or_default();
        RouteName {
            text: legible::shortened(&format!("{} {pattern}", self.method), ROUTE_CHARS),
            page: is_plain.then(|| Page { route: self.route.clone(), host, path: path.to_owned() }),
        }
    }
}

impl Drop for Visit {
    fn drop(&mut self) {
        let request = *self.counted();
        self.record.with(|record, now| record.add(now, request, || self.name()));
    }
}

fn is_health_check(headers: &HeaderMap) -> bool {
    let agent = headers.get(USER_AGENT).map_or(&[][..], |it| it.as_bytes());
    HEALTH_CHECKS.iter().any(|name| agent.starts_with(name.as_bytes()))
}

/// See [`Request::route`].
fn route_hash(route: &ServiceName, request: &Outgoing) -> u32 {
    let mut hasher = FnvHasher::default();
    let host = request.host_name();
    for part in [route.as_str(), host].into_iter().chain(segments_of(request.path.path())) {
        hasher.write(part.as_bytes());
        hasher.write_u8(b'/');
    }
    hasher.write_u8(request.is_safe().into());
    let hash = hasher.finish();
    (hash >> 32) as u32 ^ hash as u32
}

/// See [`Request::fingerprint`]. It stays in this process, and FNV is slow for long queries and cookies.
fn fingerprint(route: u32, request: &Outgoing) -> u64 {
    let mut hasher = FixedState::with_seed(route.into()).build_hasher();
    hasher.write(request.method.as_str().as_bytes());
    hasher.write(request.path.as_str().as_bytes());
    // Behind a proxy that names them, no two users send the same headers.
    if !request.headers.keys().any(names_proxy) {
        let headers = request.headers.iter().filter(|(name, _)| !is_unique(name));
        headers.for_each(|(_, value)| hasher.write(value.as_bytes()));
    }
    hasher.finish()
}

fn names_proxy(header: &HeaderName) -> bool {
    matches!(header.as_str(), "x-forwarded-for" | "forwarded" | "x-real-ip" | "via")
}

/// Returns whether a header differs between two requests that are otherwise alike.
fn is_unique(header: &HeaderName) -> bool {
    matches!(header.as_str(), "content-length" | "x-request-id" | "traceparent" | "idempotency-key")
}
