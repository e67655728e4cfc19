//! Parses the lease settings of exclusive groups, and checks that their timing is consistent.

use biplane_kernel::lease::{Enforcement, Exclusive, RenewalTimeouts, Terms};
use biplane_kernel::ledger::Timing;

use super::super::limits;
use super::super::reader::Section;
use super::databases::DatabaseTable;

/// The action of a holder whose lease the controllers do not renew.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OnLoss {
    Stop,
    Keep,
    /// It renews the lease with the agent of its database's standby.
    Peer,
}

/// Reads a group's `kind` and its `lease` table. Returns `None` for a shared group.
pub(super) fn read(
    group: &Section<'_>,
    database: Option<&DatabaseTable<'_>>,
    timing: Option<&Timing>,
) -> Option<(Exclusive, OnLoss)> {
    let section = group.section("lease");
    if !is_exclusive(group, database) {
        if section.is_some() {
            let what = "a shared group has no lease: it may run on both planes".to_owned();
            let write = "write kind = \"exclusive\", or leave the table out";
            group.fault(&group.place_of("lease"), "lease", what, write);
        }
        return None;
    }
    let section = section.unwrap_or_else(|| group.implied(group.path_of("lease")));
    let drift = section.number("max_clock_drift_ppm", &limits::CLOCK_DRIFT);
    let drift = drift.or(limits::CLOCK_DRIFT.default).and_then(|ppm| u32::try_from(ppm).ok());
    let on_loss = read_on_loss(&section, database.is_some());
    let usual_stop = database.and_then(DatabaseTable::usual_stop).or(limits::LEASE_STOP.default);
    let mut terms = Terms {
        lease: section.time("length", &limits::LEASE),
        stop: section
            .time("stop", &limits::TimeLimit { default: usual_stop, ..limits::LEASE_STOP }),
        margin: section.time("margin", &limits::LEASE_MARGIN),
        renew: section.time("renew", &limits::LEASE_RENEW),
        drift_ppm: drift.unwrap_or_default(),
        keep: on_loss == OnLoss::Keep,
    };
    let timeout = section.time("timeout", &limits::LEASE_TIMEOUT);
    let pace = timing
        .map(|timing| RenewalTimeouts { election_max: timing.election_max, rpc_timeout: timeout });
    // Writes wait for the whole lease when a site is lost, so a database gets the shortest one.
    if let Some(pace) = pace.filter(|_| database.is_some() && !section.has("length")) {
        terms.lease = terms.shortest_length(&pace);
    }
    let classes = [
        ("cooperative", Enforcement::Cooperative),
        ("bounded", Enforcement::Bounded),
        ("strong", Enforcement::Strong),
    ];
    let enforcement = section.choice("enforcement", &classes);
    let start = section.time("start", &limits::LEASE_START);
    section.finish();
    // With `on_loss = "keep"`, a service runs until it is fenced, so its lease need not outlast a
    // leader election.
    for fault in
        pace.filter(|_| !terms.keep).and_then(|pace| terms.check(&pace).err()).into_iter().flatten()
    {
        let place = group.place_of(if group.has("lease") { "lease" } else { "kind" });
        let write = "see \"Leases\" in docs/reference/configuration.md";
        group.fault(&place, "lease", fault.to_string(), write);
    }
    Some((Exclusive { terms, enforcement, start, timeout }, on_loss))
}

fn read_on_loss(section: &Section<'_>, has_database: bool) -> OnLoss {
    let words = [("peer", OnLoss::Peer), ("stop", OnLoss::Stop), ("keep", OnLoss::Keep)];
    if has_database {
        return section.choice("on_loss", &words);
    }
    match section.text_or_none("on_loss", "\"stop\" or \"keep\"") {
        Some(text) if text.value == "peer" => {
            let what = "\"peer\" needs a database, whose standby renews the lease".to_owned();
            let write = "write \"stop\" or \"keep\", or a [databases.NAME] table for this group";
            section.fault(&text.place, "on_loss", what, write);
            OnLoss::Stop
        }
        Some(_) => section.choice("on_loss", &words[1..]),
        None => OnLoss::Stop,
    }
}

fn is_exclusive(group: &Section<'_>, database: Option<&DatabaseTable<'_>>) -> bool {
    let Some(database) = database else {
        return group.choice("kind", &[("shared", false), ("exclusive", true)]);
    };
    if !group.choice("kind", &[("exclusive", true), ("shared", false)]) {
        let what = format!("the group has the database `{}`, which has one primary", database.name);
        group.fault(&group.place_of("kind"), "kind", what, "leave `kind` out");
    }
    true
}
