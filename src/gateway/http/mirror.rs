//! Copies a sample of safe requests to the standby plane.
//!
//! A copy starts when the active plane has answered or failed the original, and runs in a task of
//! its own.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use biplane_model::{PlaneName, RouteEntry, ServiceName};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use super::attempt::Exchange;
use super::paths;
use super::request::{Kind, Outgoing};
use super::rules::PathPrefix;
use super::settings::MirrorSettings;
use super::standby::MARK;
use crate::lane::RequestOutcome;
use crate::limits;
use crate::mirrored::Pair;
use crate::under_cut::{Need, PageKey};

/// The mirroring of one route on one listener.
pub(super) struct Mirror {
    settings: MirrorSettings,
    sample: Sample,
    /// The time until which the copies so far use up `per_second`.
    paid_until: Mutex<Instant>,
    in_flight: Arc<Semaphore>,
    /// Spreads the copies over the servers of a plane.
    turn: AtomicUsize,
}

/// Picks a share of a stream of requests.
#[derive(Debug, Default)]
pub(crate) struct Sample(AtomicU64);

impl Sample {
    /// Returns whether the next request is among `percent`. The count is scrambled, because every
    /// n-th request may always be for the same page.
    pub(crate) fn picks(&self, percent: u8) -> bool {
        const ODD: u64 = 0x9E37_79B9_7F4A_7C15;
        let mixed = self.0.fetch_add(1, Ordering::Relaxed).wrapping_mul(ODD);
        ((mixed ^ (mixed >> 32)).wrapping_mul(ODD) >> 32) % 100 < u64::from(percent)
    }
}

impl Mirror {
    pub(super) fn new(settings: MirrorSettings) -> Self {
        Self {
            settings,
            sample: Sample::default(),
            paid_until: Mutex::new(Instant::now()),
            in_flight: Arc::new(Semaphore::new(limits::MIRROR_IN_FLIGHT)),
            turn: AtomicUsize::new(0),
        }
    }

    /// Decides whether a request may be copied. `is_trusted` says whether its client is one
    /// of `trusted_proxies`.
    pub(super) fn select(&self, request: &mut Outgoing, is_trusted: bool) {
        let is_copy = request.headers.contains_key(MARK);
        if is_copy && !is_trusted {
            // A service may skip its side effects for a copy, so users must not pose as one.
            request.headers.remove(MARK);
        }
        *request.is_sampled.get_mut() = !is_copy
            && request.is_safe()
            && request.kind == Kind::Plain
            && self.listed(request.path.path()).is_some();
    }

    /// Returns the longest of `paths` that allows a copy of this path.
    fn listed(&self, path: &str) -> Option<&PathPrefix> {
        let MirrorSettings { paths, except, .. } = &self.settings;
        if !is_normal(path) || except.iter().any(|it| it.matches(path)) {
            return None;
        }
        paths.iter().filter(|it| it.matches(path)).max()
    }

    /// Returns a slot for a copy, unless the rate or the number in flight is at its limit.
    fn admit(&self, need: Need) -> Option<OwnedSemaphorePermit> {
        const SECOND: Duration = Duration::from_secs(1);
        let slot = Arc::clone(&self.in_flight).try_acquire_owned().ok()?;
        let mut paid_until = self.paid_until.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        let begins = (*paid_until).max(now);
        let next = begins + SECOND / self.settings.per_second.max(1);
        // Spare copies leave half of the burst to urgent ones.
        let fits = next <= now + SECOND && (need == Need::Urgent || begins < now + SECOND / 2);
        fits.then(|| {
            *paid_until = next;
            slot
        })
    }
}

/// Returns whether a server reads the path as it is written. `/api/../logout` is not below `/api`.
fn is_normal(path: &str) -> bool {
    let mut escapes =
        path.split('%').skip(1).map(|rest| u8::from_str_radix(rest.get(..2)?, 16).ok());
    let is_needless = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~/\\".contains(&byte);
    path.starts_with('/')
        && !path.contains("//")
        && !path.contains(['\\', ';'])
        && !path.split('/').any(|segment| matches!(segment, "." | ".."))
        && escapes.all(|byte| byte.is_some_and(|byte| !is_needless(byte)))
}

/// Returns the plane that has no users and is neither down nor excluded, if the group may use both.
fn idle_plane(entry: &RouteEntry) -> Option<&PlaneName> {
    let other = entry.upstream.keys().find(|plane| **plane != entry.plane)?;
    let is_usable = !entry.down.contains(other) && !entry.excluded.contains(other);
    (is_usable && !entry.exclusive && !entry.leads_to(other)).then_some(other)
}

fn count(route: &ServiceName, plane: &PlaneName, result: &'static str) {
    let (route, plane) = (route.to_string(), plane.to_string());
    metrics::counter!("biplane_gateway_mirrored_requests_total", "route" => route, "plane" => plane, "result" => result)
        .increment(1);
}

impl Exchange<'_> {
    /// Starts a copy of a sampled request after its first attempt. Failed attempts are copied too:
    /// otherwise a fault of both planes would look like one of the standby.
    pub(super) fn mirror(&self, plane: &PlaneName, active: RequestOutcome) {
        let Some(mirror) = &self.backend.mirror else { return };
        let Self { session, entry, request, .. } = *self;
        if !request.is_sampled.swap(false, Ordering::Relaxed)
            || *plane != entry.plane
            || active == RequestOutcome::Cancelled
            || self.has_login
            || entry.no_fallback
            || entry.excluded.iter().any(|it| it != plane)
        {
            return;
        }
        // Every request is named, so that a page's visitors are known before its first copy.
        let (shared, visitor) = (session.shared(), request.user.visitor(&request.headers, session));
        let page = shared.path_names.name(request.path.path(), visitor);
        if let Some(copy) = self.mirrored(mirror, active, page) {
            shared.upstreams.tasks.spawn(copy);
        }
    }

    /// Returns the task that sends a copy, and records how its outcome compares with `active`.
    fn mirrored(
        &self,
        mirror: &Mirror,
        active: RequestOutcome,
        mut page: String,
    ) -> Option<impl Future<Output = ()> + use<>> {
        let (route, standby) = (&self.backend.route.name, idle_plane(self.entry)?);
        let admit = |need| {
            let slot = mirror.admit(need);
            if slot.is_none() {
                count(route, standby, "skipped");
            }
            slot
        };
        let (shared, path) = (self.session.shared(), self.request.path.path());
        let (slot, drilled) = match self.entry.isolation {
            None if mirror.sample.picks(mirror.settings.percent) => (admit(Need::Urgent)?, None),
            // An isolation drill needs a few copies of every page that works, and no others.
            Some(isolation) if matches!(active, RequestOutcome::Status(..400, _)) => {
                let round = isolation.round?;
                let key =
                    PageKey { group: self.entry.group.clone(), path: shared.path_names.hash(path) };
                if paths::is_deep(path) && !page.ends_with('*') {
                    page.push_str("/*");
                }
                (
                    shared.under_cut.slot_for(round, &key, &page, Instant::now(), admit)?,
                    Some((round, key)),
                )
            }
            _ => return None,
        };
        let (shared, entry) = (Arc::clone(shared), Arc::clone(self.entry));
        let (route, standby) = (route.clone(), standby.clone());
        // A page that is slow on the active plane may be slow on the standby too.
        let grace = if entry.isolation.is_some() {
            limits::UNDER_CUT_TIMEOUT
        } else {
            limits::MIRROR_TIMEOUT
        };
        let turn = mirror.turn.fetch_add(1, Ordering::Relaxed);
        let copy = self.copy_for(&standby, turn, grace + 2 * active.wait().unwrap_or_default())?;
        let mut paths = vec![mirror.listed(path)?.to_string(), page];
        paths.dedup();
        Some(async move {
            let _slot = slot;
            let is_idle =
                |now: &RouteEntry| idle_plane(now).is_some() && now.isolation == entry.isolation;
            let Some(outcome) = copy.send(is_idle).await else {
                return count(&route, &standby, "skipped");
            };
            if let RequestOutcome::Status(_, wait) = outcome {
                let labels = [("route", route.to_string()), ("plane", standby.to_string())];
                metrics::histogram!("biplane_gateway_mirror_duration_seconds", &labels)
                    .record(wait);
            }
            let pair = Pair { active, standby: outcome };
            count(&route, &standby, pair.agreement().label());
            match drilled {
                Some((round, key)) => shared.under_cut.record(round, &key, pair),
                None => shared.mirrored.record(&entry, &standby, &paths, pair),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_that_a_server_would_rewrite_is_not_copied() {
        for path in ["/api/../out", "/api/%2e%2E/out", "/api//out", "/%6fut", "/out;a", "/%", "*"] {
            assert!(!is_normal(path), "{path}");
        }
        assert!(is_normal("/") && is_normal("/api/v1.2/a%20b"));
    }

    #[test]
    fn sample_has_its_share_of_each_page_in_a_regular_pattern() {
        let sample = Sample::default();
        let mut picked = [0; 4];
        for request in 0..40_000 {
            picked[request % 4] += u32::from(sample.picks(5));
        }
        assert!(picked.iter().all(|count| (400..600).contains(count)), "{picked:?}");
    }
}
