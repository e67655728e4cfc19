//! Announced work at a site. Its plane is excluded meanwhile, and its absence raises no page. Since ruleset 14.

use biplane_model::{SiteName, WallTime, reasons};

use super::apply::placed_now;
use super::exclusion::place_drain;
use super::restriction::Restriction;
use crate::ledger::author::OperatorChange;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{EventKind, Outcome};

/// Announces work for `for_ms`, or ends it if that is absent.
pub(crate) fn announce_work(
    ledger: &mut Ledger,
    entry: &mut Entry,
    by: &str,
    site: SiteName,
    for_ms: Option<u64>,
    reason: String,
) -> Outcome {
    let (config, now) = (ledger.config().cloned(), ledger.wall);
    // The plane may be excluded for another reason.
    if for_ms.is_none() && ledger.announced_work(&site, now).is_none() {
        return Outcome::Done {};
    }
    let reason = ledger.bounded(reason.into());
    for plane in config.iter().flat_map(|it| &it.planes).filter(|it| it.site == site) {
        let change = OperatorChange { on: for_ms.is_some(), reason: reason.clone(), for_ms };
        place_drain(ledger, entry, by, &plane.name, change);
    }
    ledger.freezes.work.retain(|known, it| *known != site && it.until_wall > Some(now));
    let text = if for_ms.is_some() {
        let placed = placed_now(ledger, by, for_ms);
        let text = reasons::work_began(&site, &by, &placed.until_wall, &reason);
        ledger.freezes.work.insert(site, placed);
        text
    } else {
        reasons::work_ended(&site, &by)
    };
    ledger.emit(entry, EventKind::Drain, None, text);
    Outcome::Done {}
}

impl Ledger {
    pub(crate) fn announced_work(&self, site: &SiteName, now: WallTime) -> Option<&Restriction> {
        self.freezes.work().get(site).filter(|it| it.until_wall > Some(now))
    }

    /// Returns who has announced work at a site, or has excluded its only plane.
    pub(crate) fn worker_at(&self, site: &SiteName, now: WallTime) -> Option<&str> {
        let excluded = || match &self.config()?.planes {
            [one, other] if one.site == other.site => None,
            planes => self.drains().get(&planes.iter().find(|it| it.site == *site)?.name),
        };
        self.announced_work(site, now).or_else(excluded).map(|it| it.by.as_str())
    }
}
