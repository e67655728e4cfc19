//! Tests of the oracles that depend on the configuration in force, on Raft votes, or on published
//! routes and external effects.
//!
//! In a turn, a controller handles one input.

use biplane_kernel::controller::Effect;
use biplane_kernel::ledger::Mode;
use biplane_kernel::switchover::Switchover;
use biplane_model::{EventId, MemberId, PlaneName, Route, SwitchoverId};

use super::*;
use crate::oracle::Settings;

/// Rewrites the oracles' records as if `cluster` had been the configuration from the start.
pub(super) fn under(world: &mut World, cluster: Cluster) {
    let first = world.env.book.chain.iter().find(|entry| configures(entry)).expect("it is there");
    let mut first = first.clone();
    for command in first.envelope.iter_mut().flat_map(|envelope| &mut envelope.commands) {
        if let Command::Configure(configured) = command {
            **configured = cluster.clone();
        }
    }
    let view = View { cluster: Some(Arc::new(cluster)), ..view_of(world, 0) };
    let mut settings = Settings::default();
    settings.offer(&first);
    assert_eq!(settings.shown(0, &view), Ok(()));
    world.env.book.settings = settings;
}

#[test]
fn detects_cooldown_and_budget_violations() {
    let mut world = world_after_two_failovers();
    let view = view_of(&world, 0);
    assert_eq!(show(plain("bounded").as_mut(), &world, &view), Ok(()));
    let strict = Shape { dwell: Duration::from_secs(60), ..Shape::default() };
    under(&mut world, cluster(&strict));
    assert_violation(show(plain("bounded").as_mut(), &world, &view), "dwell");
    let budget = Budget::written(1, Duration::from_secs(60));
    let strict = Shape { dwell: Duration::ZERO, budget: Some(budget), ..Shape::default() };
    under(&mut world, cluster(&strict));
    assert_violation(show(plain("bounded").as_mut(), &world, &view), "budget");
}

#[test]
fn detects_automatic_failover_in_ask_mode() {
    let mut world = world_after_two_failovers();
    let view = view_of(&world, 0);
    assert_eq!(show(plain("permitted").as_mut(), &world, &view), Ok(()));
    under(&mut world, cluster(&Shape { mode: Mode::Ask, ..Shape::default() }));
    assert_violation(
        show(plain("permitted").as_mut(), &world, &view),
        "although it needs approval",
    );
}

#[test]
fn detects_leader_without_majority_of_votes() {
    let mut oracle = plain("one_vote");
    let mut book = Book::new(NODES);
    book.nodes.iter_mut().zip(1..).for_each(|(node, id)| node.id = id);
    let own = Vote { voter: 1, candidate: 2, term: 4 };
    assert_eq!(oracle.voted(&book, own), Ok(()));
    assert_violation(oracle.led(&book, 1, 4), "leads term 4 by 1 votes of 3 members");
    assert_eq!(oracle.voted(&book, Vote { term: 5, ..own }), Ok(()));
    assert_eq!(oracle.voted(&book, Vote { voter: 0, candidate: 2, term: 5 }), Ok(()));
    assert_eq!(oracle.voted(&book, Vote { voter: 2, candidate: 3, term: 5 }), Ok(()));
    assert_eq!(oracle.led(&book, 1, 5), Ok(()));
    assert_violation(oracle.led(&book, 2, 5), "by 1 votes");
}

#[test]
fn detects_switchover_done_before_half_of_dns_servers_follow() {
    let mut world = world_after_two_failovers();
    let mut oracle = plain("verified");
    report_endpoints_open(oracle.as_mut(), &world);
    shown_at_once(oracle.as_mut(), &world, &[0]);
    assert_violation(
        show(oracle.as_mut(), &world, &view_of(&world, 0)),
        "1 of 3 DNS servers had shown",
    );
    // The same holds for a group without DNS names.
    let mut nameless = cluster(&Shape::default());
    nameless.zones.clear();
    under(&mut world, nameless);
    let mut oracle = plain("verified");
    report_endpoints_open(oracle.as_mut(), &world);
    shown_at_once(oracle.as_mut(), &world, &[0]);
    assert_violation(
        show(oracle.as_mut(), &world, &view_of(&world, 0)),
        "1 of 3 DNS servers had shown",
    );
    let mut oracle = plain("verified");
    report_endpoints_open(oracle.as_mut(), &world);
    shown_at_once(oracle.as_mut(), &world, &[0, 2]);
    assert_eq!(show(oracle.as_mut(), &world, &view_of(&world, 0)), Ok(()));
}

#[test]
fn detects_configuration_that_differs_from_log() {
    let mut world = World::new(Params::fair(3));
    for (at, which) in [(6, 2), (7, 5)] {
        world.act_at(at * SECOND, ask(0, ClientOperation::Configure(which)));
    }
    world.run_until(9 * SECOND, |_| {});
    assert_eq!(world.violation(), None);
    let view = view_of(&world, 1);
    assert_eq!(view.ledger.config_version(), 3);
    let of_log = |skip: usize| {
        let mut settings = Settings::default();
        let brings = |entry: &&Committed| {
            let commands = entry.envelope.iter().flat_map(|envelope| &envelope.commands);
            let mut commands = commands.clone();
            commands.any(|c| matches!(c, Command::Configure(_) | Command::Reconfigure(_)))
        };
        let brought: Vec<_> = world.env.book.chain.iter().filter(brings).collect();
        assert_eq!(brought.len(), 3);
        let log = brought.iter().enumerate().filter(|(nth, _)| *nth != skip);
        log.for_each(|(_, entry)| settings.offer(entry));
        settings
    };
    let mut whole = of_log(9);
    assert_eq!(whole.shown(1, &view), Ok(()));
    let in_force = |index| whole.at(index).map(|cluster| cluster.timing.verify_timeout);
    assert!(in_force(0).is_none() && in_force(1) < in_force(view.applied));
    assert_violation(of_log(2).shown(1, &view), "configuration 3 is shown, and no entry brings it");
    let other = Arc::new(cluster(&Shape::default()));
    assert_violation(
        of_log(9).shown(1, &View { cluster: Some(other), ..view.clone() }),
        "another configuration 3",
    );
    let early = View { applied: 2, ..view };
    assert_violation(whole.shown(2, &early), "shows configuration 3 at index 2");
}

#[test]
fn detects_incomplete_or_contradictory_switchover_record() {
    let world = world_after_two_failovers();
    let view = view_of(&world, 0);
    assert_eq!(show(plain("explained").as_mut(), &world, &view), Ok(()));
    let with = |change: fn(&mut Switchover)| {
        let mut view = view.clone();
        let mut ledger = serde_json::to_value(view.ledger.as_ref()).expect("it is written");
        let written = ledger["switchovers"].clone();
        let mut switchovers: BTreeMap<SwitchoverId, Switchover> =
            serde_json::from_value(written).expect("as it was written");
        switchovers.values_mut().for_each(change);
        ledger["switchovers"] = serde_json::to_value(switchovers).expect("it is written");
        view.ledger = Arc::new(serde_json::from_value(ledger).expect("as it was written"));
        show(plain("explained").as_mut(), &world, &view)
    };
    assert_violation(with(|s| s.cause.clear()), "who made it and why");
    assert_violation(with(|s| s.ballots.clear()), "which question and ballots");
    assert_violation(with(|s| s.guards = None), "what the guards said");
    assert_violation(with(|s| s.outcome.clear()), "how it ended");
    assert_violation(
        with(|s| Arc::make_mut(s.guards.as_mut().expect("it has them")).config += 1),
        "made by configuration 2",
    );
    assert_violation(
        with(|s| Arc::make_mut(s.guards.as_mut().expect("it has them")).target_good = false),
        "spoke against it",
    );
}

#[test]
fn group_that_is_added_again_starts_a_new_history() {
    let mut world = World::new(Params::fair(3));
    for (at, which) in [(6, 3), (7, 1), (8, 0), (9, 3)] {
        world.act_at(at * SECOND, ask(0, ClientOperation::Configure(which)));
    }
    world.run_until(11 * SECOND, |_| {});
    assert_eq!(world.violation(), None);
    let settings = &world.env.book.settings;
    let last = view_of(&world, 0).applied;
    let index = |number| (1..=last).find(|index| settings.number_at(*index) == number);
    let [third, fifth] = [3, 5].map(|number| index(number).expect("it is in force"));
    let extra = group("extra");
    let shop = group("shop");
    assert_eq!(settings.began(&extra, last), fifth);
    assert_eq!(settings.began(&extra, third - 1), index(2).expect("it is in force"));
    assert_eq!(settings.began(&shop, last), index(1).expect("it is in force"));
}

#[test]
fn detects_external_effect_not_justified_by_log() {
    let world = world_after_two_failovers();
    let view = view_of(&world, 0);
    let performed = |effect: &Effect| {
        let mut oracle = plain("intent");
        assert_eq!(oracle.performed(0, Some(&view), effect), Ok(()));
        // The node takes its next turn without publishing a view that justifies the effect.
        oracle.turned(0, &[])
    };
    let name = "shop.biplane.test".to_owned();
    let server = "10.1.0.1:53".to_owned().try_into().expect("fixed");
    let ask = Effect::AskDns { member: MemberId(1), server, name };
    assert_violation(
        performed(&ask),
        "no switchover whose group has the name shop.biplane.test is being verified",
    );
    let route = world.env.cluster.routes.values().next().expect("there is one");
    let endpoint = route.front_door.clone().expect("it has one");
    let knock = Effect::KnockFrontDoor { endpoint, checks: Vec::new() };
    assert_violation(performed(&knock), "no switchover with the front door");
    let (target, settings) = world.env.cluster.notify.iter().next().expect("somebody is told");
    let id = Some(EventId { index: 9_999, nth: 0 });
    let reported = |id| {
        let target = target.clone();
        let settings = settings.clone();
        Effect::Notify { target, settings, id, body: String::new() }
    };
    assert_violation(performed(&reported(id)), "which is not in the ledger");
    assert_eq!(performed(&reported(None)), Ok(()));
    // A view published in the same turn could justify the effect, but this one does not.
    let mut oracle = plain("intent");
    assert_eq!(oracle.performed(0, None, &ask), Ok(()));
    assert_violation(
        oracle.published(&world.env.book, world.env.now, 0, &view),
        "is being verified",
    );
}

/// Returns the view with `change` applied to its routes.
fn leading(view: &View, change: impl Fn(&mut Route)) -> View {
    let mut routes = view.routes.as_ref().clone();
    routes.values_mut().for_each(change);
    View { routes: Arc::new(routes), ..view.clone() }
}

fn other_plane(route: &mut Route) {
    let other = if route.plane.as_str() == "east" { "west" } else { "east" };
    route.plane = PlaneName::new(other).expect("a plane's name");
}

#[test]
fn detects_epoch_routed_differently_from_its_switchover() {
    let world = world_after_two_failovers();
    let view = view_of(&world, 0);
    assert_eq!(show(plain("resumable").as_mut(), &world, &view), Ok(()));
    let wrong = leading(&view, other_plane);
    assert_violation(
        show(plain("resumable").as_mut(), &world, &wrong),
        "leads to west, not to east",
    );
}

#[test]
fn detects_dns_and_gateways_using_unpublished_routes() {
    let world = world_after_two_failovers();
    let view = view_of(&world, 0);
    let shop = view.routes.keys().next().expect("a group").clone();
    let mut oracle = plain("fail_static");
    assert_eq!(show(oracle.as_mut(), &world, &view), Ok(()));
    assert_eq!(oracle.answered(0, &shop, Some(0)), Ok(()));
    assert_violation(
        oracle.answered(0, &shop, Some(1)),
        "sends shop to west, and its node shows east",
    );
    let mut gateway = world.gateways.all[0].clone();
    assert_eq!(oracle.gateway(0, &gateway), Ok(()));
    gateway.take(&leading(&view, |route| {
        route.epoch = route.epoch.next();
        other_plane(route);
    }));
    assert_violation(oracle.gateway(0, &gateway), "the controllers showed only");
}
