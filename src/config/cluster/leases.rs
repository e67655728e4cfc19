//! Parses the lease settings of exclusive groups, and checks that their timing is consistent.

use biplane_kernel::lease::{Enforcement, Exclusive, RenewalTimeouts, Terms};
use biplane_kernel::ledger::Timing;

use super::super::limits;
use super::super::reader::Section;

/// Reads a group's `kind` and its `lease` table. Returns `None` for a shared group.
pub(super) fn read(group: &Section<'_>, timing: Option<&Timing>) -> Option<Exclusive> {
    let section = group.section("lease");
    let exclusive = is_exclusive(group);
    if section.is_some() && !exclusive {
        let what = "a shared group has no lease: it may run on both planes".to_owned();
        let place = group.place_of("lease");
        group.fault(&place, "lease", what, "write kind = \"exclusive\", or leave the table out");
        return None;
    }
    if !exclusive {
        return None;
    }
    let time = |key: &'static str, limit: &limits::TimeLimit| {
        let default = || limit.default.unwrap_or(limit.min);
        section.as_ref().map_or_else(default, |s| s.time(key, limit))
    };
    let drift =
        section.as_ref().and_then(|s| s.number("max_clock_drift_ppm", &limits::CLOCK_DRIFT));
    let drift = drift.or(limits::CLOCK_DRIFT.default).and_then(|ppm| u32::try_from(ppm).ok());
    let keeps = [("stop", false), ("keep", true)];
    let classes = [
        ("cooperative", Enforcement::Cooperative),
        ("bounded", Enforcement::Bounded),
        ("strong", Enforcement::Strong),
    ];
    let terms = Terms {
        lease: time("length", &limits::LEASE),
        stop: time("stop", &limits::LEASE_STOP),
        margin: time("margin", &limits::LEASE_MARGIN),
        renew: time("renew", &limits::LEASE_RENEW),
        drift_ppm: drift.unwrap_or_default(),
        keep: section.as_ref().is_some_and(|s| s.choice("on_loss", &keeps)),
    };
    let timeout = time("timeout", &limits::LEASE_TIMEOUT);
    let pace = timing
        .map(|timing| RenewalTimeouts { election_max: timing.election_max, rpc_timeout: timeout });
    let enforcement =
        section.as_ref().map_or(Enforcement::Cooperative, |s| s.choice("enforcement", &classes));
    let start = time("start", &limits::LEASE_START);
    if let Some(section) = section {
        section.finish();
    }
    // With `on_loss = "keep"`, a service runs until it is fenced, so its lease need not outlast a
    // leader election.
    for fault in
        pace.filter(|_| !terms.keep).and_then(|pace| terms.check(&pace).err()).into_iter().flatten()
    {
        let place = group.place_of(if group.has("lease") { "lease" } else { "kind" });
        let write = "see \"Leases\" in docs/reference/configuration.md";
        group.fault(&place, "lease", fault.to_string(), write);
    }
    Some(Exclusive { terms, enforcement, start, timeout })
}

fn is_exclusive(group: &Section<'_>) -> bool {
    group.choice("kind", &[("shared", false), ("exclusive", true)])
}
