//! Counts one request in its group's record, when its response has ended.

use std::hash::{BuildHasher as _, Hasher as _};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use biplane_kernel::experiment::{Arm, Plan};
use biplane_kernel::served::limits::ROUTE_CHARS;
use biplane_kernel::served::{Answer, Attempt, FailureKind, Page, Request, RouteName, plane_index};
use biplane_model::{PlaneName, RouteEntry, ServiceName, legible, lot};
use fnv::FnvHasher;
use foldhash::quality::FixedState;
use hyper::Method;
use hyper::header::HeaderName;
use hyper::http::uri::{Authority, PathAndQuery};

use super::attempt::Exchange;
use super::request::{Kind, Outgoing};
use crate::lane::RequestOutcome;
use crate::link::is_available;
use crate::records::GroupRecord;

/// Number of segments by which paths are grouped.
const SEGMENTS: usize = 3;
/// A longer segment counts as an id.
const SEGMENT_BYTES: usize = 24;

/// Collects the attempts of a request, and counts it when it is dropped.
pub(super) struct Visit {
    record: Arc<GroupRecord>,
    request: Mutex<Request>,
    pub(super) plan: Plan,
    /// Whether another gateway may request the same page.
    is_repeatable: bool,
    route: ServiceName,
    method: Method,
    host: Option<Authority>,
    path: PathAndQuery,
}

impl Visit {
    /// Begins a request that would go to `first`, and then to `other`. A probe is no visit.
    pub(super) fn begin(
        exchange: &Exchange<'_>,
        first: &PlaneName,
        other: Option<&PlaneName>,
    ) -> Option<Box<Self>> {
        let Exchange { session, backend, entry, request, has_login, .. } = *exchange;
        if request.is_probe {
            return None;
        }
        let (record, plane) = (session.shared().records.of_entry(entry), plane_index(entry, first));
        // A rule with its own timeout may be for an export, which no plane should run twice.
        let is_repeatable = request.is_safe()
            && request.kind == Kind::Plain
            && backend.settings.retry
            && !backend.has_own_timeout
            && !has_login;
        let may_sample = is_repeatable
            && entry.max_errors.is_some()
            && other.is_some_and(|other| is_available(entry, other));
        let plan =
            if may_sample { record.with(|it, now| it.plan(now, plane)) } else { Plan::default() };
        let Hashes { route, url, fingerprint } = Hashes::of(&backend.route.name, request);
        let counted = Request {
            epoch: entry.epoch,
            plane,
            client: lot(request.user.address, b""),
            route,
            url,
            fingerprint,
            is_write: !request.is_safe(),
            is_connection: false,
            is_injected: false,
            plan,
            attempts: [None; 3],
            served_by: None,
            is_dropped: false,
        };
        Some(Box::new(Self {
            record,
            request: Mutex::new(counted),
            plan,
            is_repeatable,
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

    /// Records the outcome of an attempt, as far as the head of its response shows it.
    pub(super) fn note(&self, exchange: &Exchange<'_>, plane: &PlaneName, outcome: RequestOutcome) {
        let answer = match outcome {
            RequestOutcome::Status(status, _) => {
                Answer::of_status(status, &exchange.backend.settings.retry_statuses)
            }
            RequestOutcome::Error => Answer::Failed(FailureKind::NoResponse),
            // Errors during a `delay` drill are real ones, except for the timeouts that it causes.
            RequestOutcome::Timeout if exchange.is_delayed() => Answer::Maintenance,
            RequestOutcome::Timeout => Answer::Failed(FailureKind::Timeout),
            RequestOutcome::Cancelled => return,
        };
        let wait = outcome.wait().unwrap_or(Duration::ZERO);
        let mut request = self.request();
        request.is_injected = exchange.request.drill.get().is_some() && !exchange.is_delayed();
        request.add(Attempt { plane: plane_index(exchange.entry, plane), answer, wait });
    }

    /// Records that the plane did not complete the response that the user was getting.
    pub(super) fn broke_off(&mut self, kind: FailureKind) {
        if let Some(attempt) = self.counted().delivered() {
            attempt.answer = Answer::Failed(kind);
        }
    }

    fn name(&self) -> RouteName {
        let (path, pattern) = (self.path.path(), pattern_of(self.path.path()));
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

/// Returns the first segments of a path, with `*` for ids.
fn segments_of(path: &str) -> impl Iterator<Item = &str> {
    let is_id = |segment: &str| {
        let digits = segment.bytes().filter(u8::is_ascii_digit).count();
        segment.len() > SEGMENT_BYTES
            || digits > 2
            || digits == segment.len()
            || segment.contains(['@', '%', ';'])
    };
    let segments = path.split('/').filter(|segment| !segment.is_empty()).take(SEGMENTS);
    segments.map(move |it| if is_id(it) { "*" } else { it })
}

/// Returns the name under which a path's results are grouped.
pub(super) fn pattern_of(path: &str) -> String {
    format!("/{}", Vec::from_iter(segments_of(path)).join("/"))
}

/// See the fields of [`Request`].
struct Hashes {
    route: u32,
    url: u64,
    fingerprint: u64,
}

impl Hashes {
    fn of(route: &ServiceName, request: &Outgoing) -> Self {
        let mut hasher = FnvHasher::default();
        let host = request.host.as_ref().map_or("", Authority::host);
        for part in [route.as_str(), host].into_iter().chain(segments_of(request.path.path())) {
            hasher.write(part.as_bytes());
            hasher.write_u8(b'/');
        }
        hasher.write_u8(request.is_safe().into());
        let route = hasher.finish();
        // The other two stay in this process. Queries and cookies are long, and FNV reads single bytes.
        let mut hasher = FixedState::with_seed(route).build_hasher();
        hasher.write(request.method.as_str().as_bytes());
        hasher.write(request.path.as_str().as_bytes());
        let url = hasher.finish();
        // Behind a proxy, no two users send the same headers.
        if !request.headers.keys().any(names_proxy) {
            let headers = request.headers.iter().filter(|(name, _)| !is_unique(name));
            headers.for_each(|(_, value)| hasher.write(value.as_bytes()));
        }
        Self { route: (route >> 32) as u32 ^ route as u32, url, fingerprint: hasher.finish() }
    }
}

fn names_proxy(header: &HeaderName) -> bool {
    matches!(header.as_str(), "x-forwarded-for" | "forwarded" | "x-real-ip" | "via")
}

/// Returns whether a header differs between two requests that are otherwise alike.
fn is_unique(header: &HeaderName) -> bool {
    matches!(header.as_str(), "content-length" | "x-request-id" | "traceparent" | "idempotency-key")
}
