//! Groups a driver's Route 53 targets by account and by hosted zone.
//!
//! A request budget keeps a driver within an account's rate limit. Routine requests are the
//! periodic reads and the permission checks.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use biplane_model::span_words;
use biplane_net::outbound::Outbound;

use super::Route53;
use super::api::Api;
use super::zone::Zone;
use crate::aws::{CredentialCache, IssuerClient};
use crate::budget::{Rate, Rates, RequestBudget};
use crate::http::Http;
use crate::limits;
use crate::settings::{Kind, Route53Settings, TargetSettings};

/// Route 53 allows an account 50 requests at once, and 10 a second.
const REQUESTS: Rate = Rate { burst: 50, refill: Duration::from_millis(100) };

/// The state that the targets of one process share: a request budget for each provider account, and
/// the listings and batches of each zone.
#[derive(Debug)]
pub struct Accounts {
    rates: Rates,
    zones: Vec<Arc<Zone>>,
}

impl Accounts {
    /// Creates the state for a running driver, whose routine requests use only a small part of each
    /// account's rate limit.
    pub const fn for_driver() -> Self {
        let rates = Rates {
            requests: REQUESTS,
            routine_requests: Rate { burst: 4, refill: limits::ROUTINE_REQUEST_EVERY },
            routine_changes: Rate { burst: 200, refill: limits::ROUTINE_CHANGE_EVERY },
        };
        Self { rates, zones: Vec::new() }
    }

    /// Creates the state for a single inspection. A person waits for it, so it may use the whole
    /// rate limit.
    pub const fn for_inspection() -> Self {
        let changes = Rate { burst: 1500, refill: Duration::from_millis(10) };
        let rates =
            Rates { requests: REQUESTS, routine_requests: REQUESTS, routine_changes: changes };
        Self { rates, zones: Vec::new() }
    }

    pub(crate) fn open(
        &mut self,
        settings: Route53Settings,
        outbound: &Outbound,
        timeout: Duration,
    ) -> Route53 {
        let records = settings.records.clone();
        let known = self
            .zones
            .iter()
            .find(|zone| same_zone(&zone.api.settings, &settings) && zone.api.timeout == timeout);
        let zone = known.cloned().unwrap_or_else(|| {
            let sibling = self.zones.iter().find(|it| same_account(&it.api.settings, &settings));
            let budget = match sibling {
                Some(zone) => Arc::clone(&zone.api.budget),
                None => Arc::new(RequestBudget::new(self.rates)),
            };
            let http = Http::new(outbound.clone(), None, timeout);
            let shares = |it: &&Arc<Zone>| it.api.settings.credentials == settings.credentials;
            let credentials = match self.zones.iter().find(shares) {
                Some(zone) => Arc::clone(&zone.api.credentials),
                None => {
                    let sts = Http::new(outbound.clone(), None, timeout);
                    let container = Http::new(outbound.without_proxy(), None, timeout);
                    let client = IssuerClient { sts, container, timeout };
                    Arc::new(CredentialCache::new(settings.credentials.clone(), client))
                }
            };
            let zone = Arc::new(Zone::new(Api { settings, http, timeout, budget, credentials }));
            self.zones.push(Arc::clone(&zone));
            zone
        });
        zone.targets.fetch_add(1, Ordering::Relaxed);
        Route53 { records, zone, refused: AtomicBool::new(false) }
    }

    /// Returns a warning for each account whose zones are too many to be read at their `interval`.
    pub fn warnings(targets: &[TargetSettings]) -> Vec<String> {
        let mut zones: Vec<(&TargetSettings, &Route53Settings)> = Vec::new();
        for target in targets {
            if let Kind::Route53(own) = &target.kind
                && !zones.iter().any(|(_, other)| same_zone(own, other))
            {
                zones.push((target, own));
            }
        }
        let mut warnings = Vec::new();
        while let Some(&(target, account)) = zones.first() {
            let before = zones.len();
            zones.retain(|(_, other)| !same_account(account, other));
            let count = before - zones.len();
            let round = limits::ROUTINE_REQUEST_EVERY * u32::try_from(count).unwrap_or(u32::MAX);
            if count > 1 && round > target.timing.interval {
                warnings.push(format!(
                    "`targets.{}`: its account has {count} hosted zones here. Within Route 53's \
                     rate limit, reading them all takes {}, which is longer than `interval`, and \
                     a switchover takes requests for each zone. Use fewer zones, or raise `interval`",
                    target.name,
                    span_words(round)
                ));
            }
        }
        warnings
    }
}

/// Different access keys may belong to one account, so only `account` tells accounts apart.
fn same_account(a: &Route53Settings, b: &Route53Settings) -> bool {
    a.url == b.url && a.account == b.account
}

fn same_zone(a: &Route53Settings, b: &Route53Settings) -> bool {
    same_account(a, b)
        && (&a.zone_id, &a.region) == (&b.zone_id, &b.region)
        && a.credentials == b.credentials
}
