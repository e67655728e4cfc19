//! Turns the running counts that gateways report into the traffic of each window, the period over
//! which the plane comparison sums up its measurements.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::{Epoch, GatewayName, GroupName, Moment};
use serde::{Deserialize, Serialize};

use super::group::Traffic;
use crate::controller::{Context, limits};
use crate::insight::Reading;
use crate::shift::{self, Tally};

/// One gateway's counters for a group at one moment, by plane.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Counts {
    at: Moment,
    epoch: Epoch,
    planes: [Tally; 2],
}

impl Counts {
    /// Returns whether these counters continue `earlier`. A gateway resets them on restart and with
    /// each epoch.
    fn continues(&self, earlier: &Self) -> bool {
        let grown = |plane: usize| self.planes[plane].all() >= earlier.planes[plane].all();
        self.epoch == earlier.epoch && grown(0) && grown(1)
    }
}

/// One gateway's counts at the start of the window, and its latest.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Feed {
    first: Counts,
    last: Counts,
}

/// The counters of each gateway, by group.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct GatewayFeeds(BTreeMap<GroupName, BTreeMap<GatewayName, Feed>>);

impl GatewayFeeds {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Discards a group's counts so far. Counting starts again with each gateway's next report.
    pub(super) fn restart(&mut self, group: &GroupName) {
        self.0.remove(group);
    }

    pub(super) fn on_traffic(
        &mut self,
        cx: &Context,
        gateway: &GatewayName,
        traffic: &BTreeMap<GroupName, shift::Traffic>,
    ) {
        let Some(config) = cx.ledger.config() else { return };
        for (group, traffic) in
            traffic.iter().filter(|(group, _)| config.groups.contains_key(*group))
        {
            let tally = |plane: usize| traffic.planes.get(&config.planes[plane].name).cloned();
            let planes = [0, 1].map(|plane| tally(plane).unwrap_or_default());
            let counts = Counts { at: cx.now, epoch: traffic.epoch, planes };
            let feeds = self.0.entry(group.clone()).or_default();
            let room = feeds.len() < limits::GATEWAYS;
            match feeds.get_mut(gateway) {
                Some(feed) if counts.continues(&feed.last) => feed.last = counts,
                Some(feed) => *feed = Feed { first: counts.clone(), last: counts },
                None if room => {
                    feeds.insert(gateway.clone(), Feed { first: counts.clone(), last: counts });
                }
                None => {}
            }
        }
    }

    /// Ends the window and returns each group's traffic. Forgets gateways that have fallen silent.
    pub(super) fn close(&mut self, now: Moment, window: Duration) -> BTreeMap<GroupName, Traffic> {
        let mut all = BTreeMap::new();
        self.0.retain(|group, feeds| {
            feeds.retain(|_, feed| now.since(feed.last.at) <= limits::GATEWAY_LOST);
            all.extend(sum(feeds, window).map(|traffic| (group.clone(), traffic)));
            !feeds.is_empty()
        });
        all
    }
}

/// Sums the traffic of all gateways. Each rate is measured between that gateway's own reports, so
/// it does not depend on how many reports fall into the window.
fn sum(feeds: &mut BTreeMap<GatewayName, Feed>, window: Duration) -> Option<Traffic> {
    let mut sum: Option<([Tally; 2], [u64; 2])> = None;
    for feed in feeds.values_mut() {
        let span = feed.last.at.since(feed.first.at);
        if span < window / 3 {
            continue;
        }
        let (tallies, rates) = sum.get_or_insert_default();
        for plane in [0, 1] {
            let new = feed.last.planes[plane].since(&feed.first.planes[plane]);
            let rate = u128::from(new.all()) * 1_000_000_000 / span.as_micros().max(1);
            rates[plane] = rates[plane].saturating_add(u64::try_from(rate).unwrap_or(u64::MAX));
            tallies[plane].add(&new);
        }
        feed.first = feed.last.clone();
    }
    let (tallies, rates) = sum?;
    let reading = |it: Tally| Reading {
        median_us: it.waits.within_us(50),
        answers: it.answered,
        failures: it.failed,
    };
    Some(Traffic { rates, readings: tallies.map(reading) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;

    fn report(feeds: &mut GatewayFeeds, f: &Fixture, gateway: &str, answered: u64) {
        let planes = [(plane("west"), Tally { answered, ..Tally::default() })].into();
        let traffic = shift::Traffic { epoch: f.cx.ledger.routes()[&shop()].epoch, planes };
        feeds.on_traffic(&f.cx, &GatewayName::new(gateway).unwrap(), &[(shop(), traffic)].into());
    }

    #[test]
    fn gateway_rates_add_up_and_restart_resets_baseline() {
        let mut f = Fixture::new(shared());
        let mut feeds = GatewayFeeds::default();
        for (one, other) in [(5_000, 9_000), (5_200, 10), (5_400, 35)] {
            f.pass(MS * 5_000);
            report(&mut feeds, &f, "one", one);
            report(&mut feeds, &f, "other", other);
        }
        let traffic = feeds.close(f.cx.now, MS * 10_000)[&shop()];
        assert_eq!((traffic.rates, traffic.readings[1].answers), ([0, 45_000], 425));
        f.pass(limits::GATEWAY_LOST + MS);
        assert!(feeds.close(f.cx.now, MS * 10_000).is_empty() && feeds.0.is_empty());
    }
}
