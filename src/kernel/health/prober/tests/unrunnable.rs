//! Tests of checks whose probes cannot run for a while.

use super::*;

fn out_of_sockets() -> ProbeFault {
    ProbeFault::NotProbed("out of sockets".to_owned())
}

/// Lists the checks that currently cannot run, as "service plane check".
fn unmade(world: &World, most: usize) -> Vec<String> {
    let all = world.prober.unmade(world.now, most).into_iter();
    all.map(|(service, plane, check, _)| format!("{service} {plane} {check}")).collect()
}

#[test]
fn check_that_cannot_run_becomes_unknown_and_recovers() {
    let mut world = shop();
    world.run(ms(3000));
    world.fail("east.shop", out_of_sockets());
    world.changes = Changes::default();
    world.run(ms(3000) + limits::UNMADE_FOR + SECOND * 2);
    assert_eq!(world.report("shop"), "?u");
    assert_eq!(world.changes.reports, [name("shop")], "it is told once");
    assert!(world.prober.suspects().is_empty(), "nothing speaks against it");
    assert_eq!(world.description("shop", 0), "unknown: not probed: out of sockets");
    assert_eq!(unmade(&world, 9), ["shop 0 web"]);
    let [east, west] = world.prober.seen(&name("shop"), world.now).expect("a known service");
    let of = |seen: &BTreeMap<CheckName, CheckSeen>| {
        let seen = seen.values().next().expect("one check");
        (seen.state.clone(), seen.unmade_ms.is_some())
    };
    assert_eq!((of(&east), of(&west)), (("unknown".to_owned(), true), ("up".to_owned(), false)));
    world.failing.clear();
    world.run(world.now + SECOND * 2);
    assert_eq!(world.report("shop"), "uu");
    assert_eq!(unmade(&world, 9), Vec::<String>::new());
}

#[test]
fn down_check_becomes_unknown_when_probes_cannot_run() {
    let mut world = shop();
    world.fail("east.shop", ProbeFault::Refused);
    world.run(ms(5000));
    assert_eq!(world.report("shop"), "du");
    world.fail("east.shop", out_of_sockets());
    world.run(ms(20_000));
    assert_eq!(world.report("shop"), "?u");
    assert!(world.prober.suspects().is_empty());
}

#[test]
fn infrequent_check_needs_several_missed_probes_to_become_unknown() {
    let mut seldom = check("shop");
    seldom.interval = Duration::from_secs(30);
    let mut world = World::new(&[("shop", service(&[("web", seldom)], Require::All))]);
    world.run(ms(5000));
    world.fail("east.shop", out_of_sockets());
    world.run(ms(70_000));
    assert_eq!(world.report("shop"), "uu", "two probes were not made");
    world.run(ms(140_000));
    assert_eq!(world.report("shop"), "?u");
}

#[test]
fn check_whose_probes_hang_becomes_unknown() {
    let mut world = shop();
    world.run(ms(3000));
    let mut changes = Changes::default();
    while world.now < ms(20_000) {
        world.now = world.now.max(world.prober.next_due());
        while world.prober.poll(world.now).is_some() {}
        changes.reports.extend(world.prober.given_up().reports);
    }
    assert_eq!(world.report("shop"), "??");
    assert_eq!(changes.reports.len(), 2, "each plane once");
}

#[test]
fn observer_stays_isolated_while_reference_probes_cannot_run() {
    let mut world = World::new(&[]);
    world.configure(&[], &[endpoint("r1")]);
    world.fail("r1", ProbeFault::TimedOut);
    world.run(ms(3000));
    assert_eq!(world.prober.isolated(None), Some(true));
    world.fail("r1", out_of_sockets());
    world.run(ms(60_000));
    assert_eq!(world.prober.isolated(None), Some(true));
    assert_eq!(unmade(&world, 9), Vec::<String>::new(), "it is nobody's check");
}

#[test]
fn list_of_checks_that_cannot_run_respects_its_limit() {
    let checks: Vec<(String, Check)> =
        (0..4).map(|n| (format!("c{n}"), check(&format!("h{n}")))).collect();
    let checks: Vec<(&str, Check)> =
        checks.iter().map(|(name, check)| (name.as_str(), check.clone())).collect();
    let mut world = World::new(&[("shop", service(&checks, Require::All))]);
    for n in 0..4 {
        world.fail(&format!("east.h{n}"), out_of_sockets());
    }
    world.run(ms(15_000));
    assert_eq!((unmade(&world, 4).len(), unmade(&world, 3).len()), (4, 3));
}
