//! Tests of probe scheduling and of how results change reports.
//!
//! To *hasten* a target is to probe it early, on a sign that it has failed. A service is *suspect*
//! if its latest probe failed, or it is reported as down or degraded.

mod beside;
mod keep_alive;
mod rate;
mod unrunnable;
mod votes;

use std::time::Duration;

use biplane_model::{ProbeKind, ProbeTarget, ProbeTimings};
use proptest::prelude::*;

use super::super::{Check, Require, limits};
use super::*;

const SECOND: Duration = Duration::from_secs(1);

fn ms(millis: u64) -> Moment {
    Moment::from_micros(millis * 1000)
}

fn name(text: &str) -> ServiceName {
    ServiceName::new(text).expect("a good name")
}

fn planes() -> [PlaneName; 2] {
    ["east", "west"].map(|plane| PlaneName::new(plane).expect("a good name"))
}

fn endpoint(host: &str) -> Endpoint {
    Endpoint { host: host.to_owned(), port: 80 }
}

fn target(host: &str) -> Arc<ProbeTarget> {
    let timeout = Duration::from_millis(500);
    Arc::new(ProbeTarget { endpoint: endpoint(host), kind: ProbeKind::Tcp, timeout })
}

/// Returns a check of `east.HOST` and `west.HOST`, with `fall` 3 and `rise` 2.
fn check(host: &str) -> Check {
    Check {
        targets: planes()
            .map(|plane| (plane.clone(), target(&format!("{plane}.{host}"))))
            .into_iter()
            .collect(),
        interval: SECOND,
        fast_interval: Duration::from_millis(200),
        fall: 3,
        rise: 2,
        slow: None,
        keep_alive: false,
    }
}

fn service(checks: &[(&str, Check)], require: Require) -> Service {
    let checks = checks
        .iter()
        .map(|(text, check)| (CheckName::new(text).expect("a good name"), check.clone()));
    Service { critical: true, checks: checks.collect(), require, calls: Vec::new() }
}

/// A prober with fake targets, which pass unless they are listed in `failing`.
struct World {
    prober: Prober,
    now: Moment,
    /// The hosts that fail, each with its fault.
    failing: BTreeMap<String, ProbeFault>,
    took: Duration,
    changes: Changes,
    /// The start time and host of each probe.
    log: Vec<(Moment, String)>,
}

impl World {
    fn new(services: &[(&str, Service)]) -> Self {
        let mut world = Self {
            prober: Prober::new(1),
            now: Moment::ZERO,
            failing: BTreeMap::new(),
            took: Duration::from_millis(3),
            changes: Changes::default(),
            log: Vec::new(),
        };
        world.configure(services, &[]);
        world
    }

    /// Returns a world with this many services, each with endpoints of its own.
    fn with_services(count: usize) -> Self {
        let names: Vec<String> = (0..count).map(|at| format!("s{at}")).collect();
        let one = |name: &str| service(&[("tcp", check(name))], Require::All);
        Self::new(&names.iter().map(|name| (name.as_str(), one(name))).collect::<Vec<_>>())
    }

    fn configure(&mut self, services: &[(&str, Service)], references: &[Endpoint]) {
        let services = services.iter().map(|(text, s)| (name(text), s.clone())).collect();
        self.prober.configure(self.now, &planes(), &services, references, SECOND);
    }

    fn fail(&mut self, host: &str, fault: ProbeFault) {
        self.failing.insert(host.to_owned(), fault);
    }

    fn answer(&mut self, order: &ProbeOrder, began: Moment) -> Changes {
        let host = &order.target.endpoint.host;
        let outcome = self.failing.get(host).map_or(Ok(()), |fault| Err(fault.clone()));
        let first_byte = self.took / 2;
        let timings = ProbeTimings { total: self.took, first_byte, ..ProbeTimings::default() };
        self.prober.on_result(self.now, ProbeResult { id: order.id, began, outcome, timings })
    }

    /// Advances time to `until`, completing each probe immediately.
    fn run(&mut self, until: Moment) {
        while self.prober.next_due() <= until {
            self.now = self.now.max(self.prober.next_due());
            while let Some(order) = self.prober.poll(self.now) {
                self.log.push((self.now, order.target.endpoint.host.clone()));
                let changes = self.answer(&order, self.now);
                self.changes.reports.extend(changes.reports);
                self.changes.suspects.extend(changes.suspects);
                self.changes.cleared.extend(changes.cleared);
                self.changes.reference |= changes.reference;
            }
        }
        self.now = until;
    }

    fn report(&self, service: &str) -> String {
        self.prober.reports().get(service).copied().unwrap_or_default().into()
    }

    fn ballot(&self, service: &str, seen: Moment) -> String {
        self.prober.ballot(&name(service), seen).unwrap_or_default().into()
    }

    fn description(&self, service: &str, plane: usize) -> String {
        let words = self.prober.describe(&name(service)).expect("a known service");
        words[plane].values().cloned().collect::<Vec<_>>().join("; ")
    }

    fn probes_of(&self, host: &str) -> Vec<Moment> {
        let of = |entry: &&(Moment, String)| entry.1 == host;
        self.log.iter().filter(of).map(|(at, _)| *at).collect()
    }
}

fn shop() -> World {
    World::new(&[("shop", service(&[("web", check("shop"))], Require::All))])
}

#[test]
fn service_starts_unknown_and_is_up_after_rise_probes() {
    let mut world = shop();
    assert_eq!(world.report("shop"), "??");
    assert_eq!(world.description("shop", 0), "unknown: not probed yet");
    world.run(ms(1500));
    assert_eq!(world.report("shop"), "uu");
    assert_eq!(world.changes.reports.len(), 2);
    assert!(world.prober.suspects().is_empty(), "cold start is no suspicion");
    assert!(world.description("shop", 0).starts_with("up, "), "{}", world.description("shop", 0));
    assert!(
        world.description("shop", 0).ends_with(" passed in a row, last 3.0 ms, first byte 1.5 ms")
    );
}

#[test]
fn probe_that_cannot_run_keeps_the_state_and_shows_why() {
    let mut world = shop();
    let why = ProbeFault::NotProbed("no such program".to_owned());
    world.fail("east.shop", why.clone());
    world.run(ms(3000));
    assert_eq!(world.report("shop"), "?u");
    assert_eq!(world.description("shop", 0), "unknown: not probed: no such program");
    world.failing.clear();
    world.run(ms(6000));
    let up = world.description("shop", 0);
    assert!(up.starts_with("up, ") && !up.contains("not probed"), "{up}");
    world.fail("east.shop", why);
    world.run(ms(9000));
    assert_eq!(world.report("shop"), "uu");
    let words = world.description("shop", 0);
    assert!(words.ends_with("; since then not probed: no such program"), "{words}");
}

#[test]
fn outage_is_suspected_and_reported_after_fall_fast_probes() {
    let mut world = shop();
    world.run(ms(10_000));
    world.changes = Changes::default();
    world.log.clear();
    world.fail("east.shop", ProbeFault::Refused);
    world.run(ms(12_000));
    assert_eq!(world.changes.suspects, vec![(name("shop"), 0)]);
    assert_eq!(world.prober.suspects().get("shop"), Some(&[true, false]));
    assert_eq!(world.report("shop"), "du");
    let probes = world.probes_of("east.shop");
    let needed = probes[2].since(probes[0]);
    assert!(needed <= Duration::from_millis(440), "three in {needed:?}");
    assert!(world.description("shop", 0).starts_with("down: connection refused ("));

    world.failing.clear();
    world.run(ms(20_000));
    assert_eq!(world.report("shop"), "uu");
    assert_eq!(world.changes.cleared, vec![(name("shop"), 0)]);
    assert!(world.prober.suspects().is_empty());
}

#[test]
fn agent_of_a_database_is_down_sooner_if_it_is_silent_or_has_a_verdict() {
    let status = |code| ProbeFault::WrongAnswer(format!("status {code}, not 200"));
    for (fault, is_down) in [
        (ProbeFault::TimedOut, true),
        (ProbeFault::Refused, false),
        (status(500), true),
        (status(503), false),
    ] {
        let lasting = [(CheckName::LASTING, Check { fall: 50, ..check("agent") })];
        let mut world = World::new(&[("db", service(&lasting, Require::Sufficient(1)))]);
        world.run(ms(5_000));
        let healthy = world.report("db");
        world.fail("east.agent", fault);
        world.run(ms(12_000));
        assert_eq!(world.report("db") != healthy, is_down);
    }
}

#[test]
fn probe_intervals_stay_within_ten_percent() {
    let mut world = shop();
    world.run(ms(5000));
    world.log.clear();
    world.run(ms(60_000));
    let probes = world.probes_of("west.shop");
    for pair in probes.windows(2) {
        let between = pair[1].since(pair[0]).as_millis();
        assert!((900..=1100).contains(&between), "{between} ms");
    }
    assert!(probes.len() > 45);
}

#[test]
fn equal_checks_share_one_probe_across_services() {
    let one = service(&[("web", check("shared"))], Require::All);
    let mut other = one.clone();
    other.critical = false;
    let mut world = World::new(&[("shop", one), ("pay", other)]);
    world.run(ms(3000));
    world.fail("east.shared", ProbeFault::TimedOut);
    world.run(ms(6000));
    assert_eq!(world.report("shop"), "du");
    assert_eq!(world.report("pay"), "du");
    assert_eq!(world.changes.suspects, vec![(name("pay"), 0), (name("shop"), 0)]);
    world.log.sort();
    let before = world.log.len();
    world.log.dedup();
    assert_eq!(world.log.len(), before, "nothing is probed twice at one moment");
    assert_eq!(world.prober.targets.len(), 2);
}

#[test]
fn lost_result_neither_stops_probing_nor_counts_as_failure() {
    let mut world = shop();
    world.run(ms(3000));
    let mut lost = Vec::new();
    while lost.len() < 2 {
        world.now = world.now.max(world.prober.next_due());
        lost.extend(world.prober.poll(world.now));
    }
    assert_eq!(world.report("shop"), "uu");
    world.log.clear();
    world.run(world.now + Duration::from_secs(4));
    assert!(world.probes_of("east.shop").len() >= 2, "probing went on");
    assert!(world.prober.suspects().is_empty());

    world.fail("east.shop", ProbeFault::Refused);
    let late = world.answer(&lost[0].clone(), world.now);
    assert_eq!(late, Changes::default(), "a late result is ignored");
}

#[test]
fn probe_that_cannot_run_is_no_evidence_for_a_vote() {
    let mut world = shop();
    world.run(ms(3000));
    let vote = world.ballot("shop", ms(1500));
    world.changes = Changes::default();
    world.fail("east.shop", ProbeFault::NotProbed("out of sockets".to_owned()));
    world.run(ms(2000) + limits::UNMADE_FOR);
    assert_eq!(world.changes, Changes::default());
    assert_eq!(world.report("shop"), "uu");
    assert_eq!(vote, "uu");
    assert_eq!(world.ballot("shop", ms(8_000)), "?u", "it stays unknown to a later question");
}

#[test]
fn hastening_probes_at_once_but_never_faster_than_the_fast_interval() {
    let mut world = shop();
    world.run(ms(5000));
    world.log.clear();
    let asked = world.now;
    for _ in 0..100 {
        world.prober.hasten(world.now, &[name("shop"), name("unknown")].into());
        world.run(world.now + Duration::from_millis(10));
    }
    let probes = world.probes_of("east.shop");
    assert!(probes[0].since(asked) <= Duration::from_millis(200));
    assert!((4..=6).contains(&probes.len()), "{} probes in a second", probes.len());
}

#[test]
fn hastened_target_is_probed_again_after_its_current_probe() {
    let mut world = shop();
    world.run(ms(5000));
    let order = loop {
        world.now = world.now.max(world.prober.next_due());
        let Some(order) = world.prober.poll(world.now) else { continue };
        if order.target.endpoint.host == "east.shop" {
            break order;
        }
        world.answer(&order, world.now);
    };
    let began = world.now;
    world.now = began + Duration::from_millis(300);
    let asked = world.now;
    world.prober.hasten(asked, &[name("shop")].into());
    world.answer(&order, began);
    assert_eq!(&world.ballot("shop", asked)[..1], "?", "it began before the question");
    world.log.clear();
    world.run(asked);
    assert_eq!(world.probes_of("east.shop"), vec![asked]);
    assert_eq!(&world.ballot("shop", asked)[..1], "u");
}

#[test]
fn reconfiguration_keeps_the_state_of_unchanged_targets() {
    let mut world = shop();
    world.run(ms(5000));
    let mut slower = check("shop");
    slower.interval = Duration::from_secs(30);
    let same = service(&[("page", slower)], Require::All);
    let mut stricter = check("shop");
    stricter.fall = 1;
    let changed = service(&[("web", stricter)], Require::All);
    let new = service(&[("web", check("pay"))], Require::All);
    world.configure(&[("web", same), ("strict", changed), ("pay", new)], &[]);
    assert_eq!(world.report("web"), "uu");
    assert_eq!(world.report("strict"), "??");
    assert_eq!(world.report("pay"), "??");
    assert!(!world.prober.reports().contains_key("shop"));
    world.run(world.now + Duration::from_secs(3));
    assert_eq!(world.report("pay"), "uu");
}

#[test]
fn probe_in_flight_during_reconfiguration_still_counts() {
    let mut world = shop();
    world.run(ms(5000));
    world.now = world.prober.next_due();
    let order = world.prober.poll(world.now).expect("one is due");
    let again = service(&[("web", check("shop"))], Require::All);
    world.configure(
        &[("also", service(&[("web", check("a"))], Require::All)), ("shop", again)],
        &[],
    );
    assert_eq!(world.answer(&order, world.now).results, vec![name("shop")]);
}

#[test]
fn service_is_degraded_only_if_its_target_stays_slow() {
    let mut slow = check("shop");
    slow.slow = Some(Duration::from_millis(100));
    let mut world = World::new(&[("shop", service(&[("web", slow)], Require::All))]);
    world.run(ms(5000));
    world.took = Duration::from_millis(250);
    world.now = world.now.max(world.prober.next_due());
    let order = world.prober.poll(world.now).expect("one is due");
    world.answer(&order, world.now);
    assert_eq!(world.report("shop"), "uu");
    world.run(ms(9000));
    assert_eq!(world.report("shop"), "gg");
    assert_eq!(world.ballot("shop", ms(7000)), "gg");
    assert!(world.description("shop", 0).starts_with("up, but slower than 100.0 ms: "));
    world.took = Duration::from_millis(5);
    world.run(ms(13_000));
    assert_eq!(world.report("shop"), "uu");
    assert!(world.prober.suspects().is_empty());
}

#[test]
fn require_any_with_one_check_down_is_degraded() {
    let either = service(&[("a", check("a")), ("b", check("b"))], Require::Any);
    let mut world = World::new(&[("shop", either)]);
    world.fail("east.a", ProbeFault::Refused);
    world.run(ms(5000));
    assert_eq!(world.report("shop"), "gu");
    world.fail("east.b", ProbeFault::Refused);
    world.run(ms(10_000));
    assert_eq!(world.report("shop"), "du");
}

#[test]
fn failure_of_shared_endpoints_reports_each_service_once() {
    let services: Vec<(String, Service)> = (0..10_000)
        .map(|n| {
            let host = format!("h{}", n % 50);
            (format!("s{n}"), service(&[("web", check(&host))], Require::All))
        })
        .collect();
    let services: Vec<(&str, Service)> =
        services.iter().map(|(text, s)| (text.as_str(), s.clone())).collect();
    let mut world = World::new(&services);
    world.run(ms(3000));
    assert_eq!(world.prober.targets.len(), 100);
    assert!(world.prober.reports().values().all(|pair| String::from(*pair) == "uu"));
    world.changes = Changes::default();
    for n in 0..50 {
        world.fail(&format!("east.h{n}"), ProbeFault::Refused);
    }
    world.run(ms(6000));
    assert!(world.prober.reports().values().all(|pair| String::from(*pair) == "du"));
    assert_eq!(world.changes.reports.len(), 10_000);
    assert_eq!(world.changes.suspects.len(), 10_000);
}

#[test]
fn first_probes_of_many_targets_spread_evenly_over_one_second() {
    let services: Vec<(String, Service)> = (0..5_000)
        .map(|n| (format!("s{n}"), service(&[("web", check(&format!("h{n}")))], Require::All)))
        .collect();
    let services: Vec<(&str, Service)> =
        services.iter().map(|(text, s)| (text.as_str(), s.clone())).collect();
    let mut world = World::new(&services);
    world.run(ms(1000));
    let firsts: BTreeMap<&str, Moment> =
        world.log.iter().rev().map(|(at, host)| (host.as_str(), *at)).collect();
    assert_eq!(firsts.len(), 10_000);
    let mut by_tenth = [0_usize; 10];
    for at in firsts.values() {
        by_tenth[usize::try_from(at.as_micros() / 100_000).expect("within the first second")] += 1;
    }
    assert!(by_tenth.iter().all(|count| (800..1200).contains(count)), "{by_tenth:?}");
}

#[derive(Clone, Debug)]
enum Event {
    Pass(u64),
    Set(usize, bool),
    Ask,
    Lose,
    Hasten,
}

fn events() -> impl Strategy<Value = Vec<Event>> {
    let event = prop_oneof![
        4 => (1u64..900).prop_map(Event::Pass),
        2 => (0..4usize, any::<bool>()).prop_map(|(host, fails)| Event::Set(host, fails)),
        1 => Just(Event::Ask),
        1 => Just(Event::Lose),
        1 => Just(Event::Hasten),
    ];
    prop::collection::vec(event, 1..120)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    /// The incrementally maintained reports and suspects must match a full recomputation, and the
    /// queue must hold each target once. A health vote must stay unknown until a probe has started
    /// after the confirmation round began.
    #[test]
    fn incremental_state_matches_full_recomputation(events in events()) {
        let hosts = ["east.a", "west.a", "east.b", "west.b"];
        let mut world = World::new(&[
            ("any", service(&[("a", check("a")), ("b", check("b"))], Require::Any)),
            ("all", service(&[("a", check("a")), ("b", check("b"))], Require::All)),
        ]);
        let mut asked = None;
        for event in events {
            match event {
                Event::Pass(millis) => world.run(world.now + Duration::from_millis(millis)),
                Event::Set(host, true) => world.fail(hosts[host], ProbeFault::TimedOut),
                Event::Set(host, false) => { world.failing.remove(hosts[host]); }
                Event::Ask => {
                    world.now = world.now + Duration::from_micros(1);
                    asked = Some((world.now, world.log.len()));
                    prop_assert_eq!(world.ballot("any", world.now), "??");
                }
                Event::Lose => {
                    world.now = world.now.max(world.prober.next_due());
                    let _lost = world.prober.poll(world.now);
                }
                Event::Hasten => world.prober.hasten(world.now, &[name("all")].into()),
            }
            let mut recount = world.prober.clone();
            recount.recompute_reports();
            prop_assert_eq!(recount.reports(), world.prober.reports());
            prop_assert_eq!(recount.suspects(), world.prober.suspects());
            prop_assert_eq!(world.prober.queue.len(), 4);
            if let Some((seen, from)) = asked {
                for (plane, side) in ["east", "west"].iter().enumerate() {
                    let since = world.log[from..].iter().any(|(_, host)| host.starts_with(side));
                    let vote = world.ballot("all", seen).chars().nth(plane);
                    prop_assert!(since || vote == Some('?'));
                }
            }
        }
    }
}

#[test]
fn many_targets_are_probed_in_batches_and_no_less_often() {
    let mut world = World::with_services(limits::BATCHED_FROM);
    world.run(ms(2_000));
    world.log.clear();
    world.run(ms(12_000));
    let starts: BTreeSet<Moment> = world.log.iter().map(|(at, _)| *at).collect();
    assert!(starts.len() as u128 <= 10_000 / limits::BATCH_EVERY.as_millis(), "{}", starts.len());
    let per_target = world.log.len() * 10 / (2 * limits::BATCHED_FROM);
    assert!((100..=103).contains(&per_target), "{per_target} tenths of a probe in ten seconds");
}

#[test]
fn overloaded_observer_postpones_only_routine_probes() {
    let late = limits::OVERLOAD_WAIT + Duration::from_millis(30);
    for (count, waited, fails, pauses) in [
        (limits::BATCHED_FROM, limits::OVERLOAD_WAIT, false, 880..=1_100),
        (limits::BATCHED_FROM, late, false, 1_950..=2_200),
        (limits::BATCHED_FROM, 8 * limits::OVERLOAD_WAIT, false, 3_880..=4_100),
        (limits::BATCHED_FROM, late, true, 170..=220),
        (1, late, false, 900..=1_100),
    ] {
        let mut world = World::with_services(count);
        world.run(ms(3_000));
        let began = world.prober.next_due();
        let order = world.prober.poll(began).expect("it is due");
        let host = &order.target.endpoint.host;
        world.run(began + waited);
        if fails {
            world.fail(host, ProbeFault::Refused);
        }
        world.answer(&order, began);
        world.log.clear();
        world.run(ms(10_000));
        let (next, _) = world.log.iter().find(|(_, to)| to == host).expect("probed again");
        let pause = next.since(began).as_millis();
        assert!(pauses.contains(&pause), "{pause} ms after a wait of {waited:?}, with {count}");
    }
}
