//! Round trips between sites, and warnings about timers that are too short for them.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::{MemberId, RoundTrip, SiteName, span_words, whole_ms};
use serde::{Deserialize, Serialize};

use crate::controller::limits;
use crate::health::Check;
use crate::ledger::{Cluster, Plane};

/// Number of round trips between controllers that a lease must outlast when the leader is lost: the
/// last renewal before, the election, the new leader's first entry, and the first renewal after.
const LEASE_ROUND_TRIPS: u32 = 7;

/// The round-trip times in milliseconds, by measuring controller and then by other controller or
/// standalone observer.
pub type RoundTrips = BTreeMap<MemberId, BTreeMap<MemberId, u64>>;

/// The round trip between two sites.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct SiteRoundTrip {
    /// One site.
    pub from: SiteName,
    /// The other site. Each pair is listed once.
    pub to: SiteName,
    /// The round-trip time in milliseconds, as last measured between the controllers and observers
    /// at these sites.
    pub round_trip_ms: u64,
}

/// Returns the round trip of each measured pair of sites, in alphabetical order.
pub(crate) fn between_sites(config: &Cluster, table: &RoundTrips) -> Vec<SiteRoundTrip> {
    let site_of = |id: &MemberId| config.all_observers().find(|it| it.0 == *id).map(|it| it.2);
    let mut pairs: BTreeMap<[&SiteName; 2], u64> = BTreeMap::new();
    for (from, row) in table {
        for (to, ms) in row {
            let (Some(from), Some(to)) = (site_of(from), site_of(to)) else { continue };
            if from != to {
                let longest = pairs.entry([from.min(to), from.max(to)]).or_default();
                *longest = (*longest).max(*ms);
            }
        }
    }
    let shown = |([from, to], round_trip_ms): ([&SiteName; 2], u64)| SiteRoundTrip {
        from: from.clone(),
        to: to.clone(),
        round_trip_ms,
    };
    pairs.into_iter().map(shown).collect()
}

impl SiteRoundTrip {
    const fn time(&self) -> Duration {
        Duration::from_millis(self.round_trip_ms)
    }

    /// Returns a warning if the setting `key` is below `needed`. `effect` describes the
    /// consequence.
    fn require(&self, key: &str, is: Duration, needed: Duration, effect: &str) -> Option<String> {
        let Self { from, to, round_trip_ms } = self;
        // Rounded up, so that the advice does not change with each measurement.
        let advised = Duration::from_millis(whole_ms(needed).next_multiple_of(100));
        (is < needed).then(|| {
            format!(
                "{key} = \"{}\" is too short for the round trip of {round_trip_ms} ms between {from} and {to}: {effect}; \
                 set it to \"{}\" or more",
                span_words(is),
                span_words(advised)
            )
        })
    }
}

fn farthest<'a>(pairs: impl Iterator<Item = &'a SiteRoundTrip>) -> Option<&'a SiteRoundTrip> {
    pairs.max_by_key(|pair| pair.round_trip_ms).filter(|pair| pair.time() >= RoundTrip::NEGLIGIBLE)
}

/// Returns the farthest pair of sites that both have a controller. Any controller may lead or be
/// needed for the quorum.
fn between_controllers<'a>(
    config: &Cluster,
    pairs: &'a [SiteRoundTrip],
) -> Option<&'a SiteRoundTrip> {
    let votes =
        |site: &SiteName| config.members.values().any(|controller| controller.site == *site);
    farthest(pairs.iter().filter(|pair| votes(&pair.from) && votes(&pair.to)))
}

/// Returns warnings about the keys of `[timing]`, except `question_window`, which depends on the
/// checks.
pub(crate) fn short_timers(config: &Cluster, pairs: &[SiteRoundTrip]) -> Vec<String> {
    let timing = &config.timing;
    let mut warnings = Vec::new();
    if let Some(far) = between_controllers(config, pairs) {
        let once = far.time();
        let election = RoundTrip::with_margin(far.time());
        let effect = "elections fail and leaders step down";
        warnings.extend(far.require("timing.election_min", timing.election_min, election, effect));
        // A follower reads through the leader, then writes through it: two round trips each.
        let effect = "commands time out";
        let is = timing.request_timeout;
        warnings.extend(far.require("timing.request_timeout", is, once * 5, effect));
        let effect = "switchovers end before DNS servers and gateways can confirm them";
        let is = timing.verify_timeout;
        warnings.extend(far.require("timing.verify_timeout", is, once * 5, effect));
    }
    if let Some(far) = farthest(pairs.iter()) {
        let once = RoundTrip::with_margin(far.time());
        let effect = "observers count themselves as isolated and lose their votes";
        let is = timing.reference_interval;
        warnings.extend(far.require("timing.reference_interval", is, once, effect));
        let effect = "one lost packet makes an observer count as unreachable";
        let is = timing.observer_silence;
        let needed = limits::HEARTBEAT + once;
        warnings.extend(far.require("timing.observer_silence", is, needed, effect));
    }
    warnings
}

/// Returns warnings about the timers of checks and leases: the first of each kind, with a count of
/// the rest.
pub(crate) fn short_group_timers(config: &Cluster, pairs: &[SiteRoundTrip]) -> Vec<String> {
    let Some(far) = farthest(pairs.iter()) else { return Vec::new() };
    let to_plane = |plane: &Plane| {
        farthest(pairs.iter().filter(|pair| pair.from == plane.site || pair.to == plane.site))
    };
    let mut timeouts = Vec::new();
    let mut slow = Vec::new();
    let mut window = Duration::ZERO;
    for (service, settings) in &config.services {
        for (name, check) in &settings.checks {
            let ways = config.planes.iter().filter_map(|it| Some((it, to_plane(it)?)));
            let Some((plane, way)) = ways.max_by_key(|(_, way)| way.round_trip_ms) else {
                continue;
            };
            let Some(target) = check.targets.get(&plane.name) else { continue };
            let key = |key: &str| format!("services.{service}.checks.{name}.{key}");
            let travel = way.time() * target.kind.round_trips();
            let handshake = RoundTrip::with_margin(way.time());
            if target.kind.connects() && target.timeout < handshake {
                let effect = "distant observers cannot connect within it";
                timeouts.extend(way.require(&key("timeout"), target.timeout, handshake, effect));
            }
            if let Some(is) = check.slow.filter(|is| *is < travel) {
                let effect = "distant observers may report the service as degraded";
                slow.extend(way.require(&key("slow"), is, travel, effect));
            }
            if !settings.is_lasting_check(name) {
                window = window.max(time_to_vote(check, target.timeout + travel, far.time()));
            }
        }
    }
    let effect = "confirmation rounds may end before distant observers have voted";
    let window =
        far.require("timing.question_window", config.timing.question_window, window, effect);
    let lists = [timeouts, slow, short_leases(config, pairs)];
    lists.into_iter().filter_map(first_of).chain(window).collect()
}

/// Returns the time from the start of a confirmation round until the vote of an observer whose
/// check takes `probe` is committed.
fn time_to_vote(check: &Check, probe: Duration, round_trip: Duration) -> Duration {
    check.fast_interval + probe + round_trip * 3
}

/// Returns warnings about leases that are too short to outlast the loss of the leader.
fn short_leases(config: &Cluster, pairs: &[SiteRoundTrip]) -> Vec<String> {
    let Some(far) = between_controllers(config, pairs) else { return Vec::new() };
    let gap = config.timing.election_max + far.time() * LEASE_ROUND_TRIPS;
    let short = config.groups.iter().filter_map(|(name, group)| {
        let terms = group.exclusive.as_ref().map(|it| it.terms).filter(|terms| !terms.keep)?;
        // The standby's agent renews such a lease while there is no leader.
        if group.database.as_ref().is_some_and(|database| database.peer) {
            return None;
        }
        let needed = terms.stop + terms.renew + gap;
        let effect = "the loss of the leader may stop the group";
        far.require(&format!("groups.{name}.lease.length"), terms.lease, needed, effect)
    });
    short.collect()
}

fn first_of(warnings: Vec<String>) -> Option<String> {
    let more = warnings.len().checked_sub(1)?;
    let first = warnings.into_iter().next()?;
    Some(if more == 0 { first } else { format!("{first} (and {more} more like it)") })
}

#[cfg(test)]
mod tests;
