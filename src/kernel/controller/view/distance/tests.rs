//! Tests of the reported round trips and the warnings about short timers.

use std::sync::Arc;

use super::*;
use crate::controller::tests::fixture::*;

/// Returns the round trips when only east is far, by `ms`. The controllers are 1 at east, 2 at west
/// and 3 at third.
fn east_at(config: &Cluster, ms: u64) -> Vec<SiteRoundTrip> {
    let row = |to: [(u64, u64); 2]| to.into_iter().map(|(id, ms)| (MemberId(id), ms)).collect();
    let table = [(MemberId(2), row([(1, ms), (3, 1)])), (MemberId(1), row([(2, ms - 1), (3, ms)]))];
    between_sites(config, &table.into_iter().collect())
}

/// Returns a cluster with an exclusive group and the default timers.
fn defaults() -> Cluster {
    let mut config = exclusive();
    let timing = &mut config.timing;
    (timing.election_min, timing.election_max) = (MS * 500, MS * 1000);
    (timing.question_window, timing.observer_silence) = (MS * 5500, MS * 3000);
    (timing.request_timeout, timing.verify_timeout) = (MS * 5000, MS * 10_000);
    timing.reference_interval = MS * 1000;
    for group in config.groups.values_mut().filter_map(|group| group.exclusive.as_mut()) {
        (group.terms.lease, group.terms.stop, group.terms.renew) = (MS * 5000, MS * 1000, MS * 500);
    }
    set_checks(&mut config, 500, None);
    config
}

fn set_checks(config: &mut Cluster, timeout: u32, slow: Option<u32>) {
    for check in config.services.values_mut().flat_map(|service| service.checks.values_mut()) {
        check.slow = slow.map(|ms| MS * ms);
        check.targets.values_mut().for_each(|it| Arc::make_mut(it).timeout = MS * timeout);
    }
}

fn warnings(config: &Cluster, ms: u64) -> Vec<String> {
    let pairs = east_at(config, ms);
    [short_timers(config, &pairs), short_group_timers(config, &pairs)].concat()
}

#[test]
fn each_pair_of_sites_is_shown_once() {
    let shown = |it: &SiteRoundTrip| format!("{} {} {}", it.from, it.to, it.round_trip_ms);
    let pairs: Vec<String> = east_at(&shared(), 180).iter().map(shown).collect();
    assert_eq!(pairs, ["east third 180", "east west 180", "third west 1"]);
}

#[test]
fn default_timers_suit_300_ms_but_not_600_ms() {
    assert_eq!(warnings(&defaults(), 320), Vec::<String>::new());
    let far = warnings(&defaults(), 600);
    let expected = "timing.election_min = \"500ms\" is too short for the round trip of 600 ms between east and west: elections \
                    fail and leaders step down; set it to \"800ms\" or more";
    assert_eq!(far[0], expected);
}

#[test]
fn short_timer_is_reported_only_if_sites_are_far() {
    type Shorten = fn(&mut Cluster);
    let cases: [(&str, Shorten); 9] = [
        ("timing.election_min", |it| it.timing.election_min = MS * 150),
        ("timing.request_timeout", |it| it.timing.request_timeout = MS * 500),
        ("timing.verify_timeout", |it| it.timing.verify_timeout = MS * 500),
        ("timing.reference_interval", |it| it.timing.reference_interval = MS * 100),
        ("timing.observer_silence", |it| it.timing.observer_silence = MS * 600),
        ("timing.question_window", |it| it.timing.question_window = MS * 1000),
        (".timeout", |it| set_checks(it, 100, None)),
        (".slow", |it| set_checks(it, 500, Some(100))),
        (".lease.length", |it| it.timing.election_max = MS * 1600),
    ];
    for (key, shorten) in cases {
        let mut config = defaults();
        shorten(&mut config);
        assert_eq!(warnings(&config, 10), Vec::<String>::new(), "{key}");
        let far = warnings(&config, 300);
        assert!(far.len() == 1 && far[0].contains(&format!("{key} = ")), "{key}: {far:?}");
    }
}
