//! Tests of the oracles: each is given a run that breaks its guarantee, and must report that.
//!
//! Controllers are at rest when they have converged and finished all work in progress.

mod arranged;
mod in_force;
mod processes;
mod trails;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use biplane_kernel::consensus::{LogEntry, PersistBatch};
use biplane_kernel::controller::{Boot, Controller, Input, View};
use biplane_kernel::ledger::{Audit, AuditRecord, Budget, Command, RequestKey};
use biplane_model::{Epoch, MemberId, Moment};
use bytes::Bytes;

use super::*;
use crate::action::{CrashPoint, Forecast, ProcessSelector};
use crate::client::{ClientOperation, ClientResponse, Op};
use crate::cluster::{NODES, PLANES, Shape, cluster, group, plane};
use crate::oracle::{self, Book, Committed, Finding, Oracle, Recorder, Vote};
use crate::plane::ServiceState;
use crate::queue::SECOND;

#[test]
fn detects_write_at_older_epoch_or_from_second_plane() {
    let epoch = |counter| Epoch { generation: 1, counter };
    for (plane, counter, found) in [(1, 2, false), (0, 1, true), (0, 2, true), (0, 3, false)] {
        let mut world = World::new(Params::fair(1));
        for (plane, counter) in [(0, 1), (1, 2), (plane, counter)] {
            let shop = group("shop");
            let written = (epoch(counter), true);
            world.env.ask_oracles(|oracle, _| oracle.wrote(7, &shop, plane, written));
        }
        let violation = world.violation().map(|violation| violation.oracle);
        assert_eq!(violation, found.then_some("single_writer"), "{plane} at {counter}");
    }
}

fn sick(plane: usize, state: ServiceState) -> Action {
    Action::Plane { plane, service: None, state }
}

#[test]
fn detects_claim_that_does_not_come_true() {
    for forecast in [Forecast::Ready, Forecast::ReadyForSite, Forecast::Explain] {
        let mut world = World::new(Params::fair(1));
        world.run_until(9 * SECOND, |_| {});
        world.act(Action::Test { forecast, group: group("shop") });
        // The standby dies, as if the leader had overlooked that. An action would end the test.
        let claim = world.claim.take();
        world.act(sick(1, ServiceState::Dead));
        world.claim = claim;
        world.run_until(30 * SECOND, |_| {});
        assert_eq!(world.violation().map(|it| it.oracle), Some("claims"), "{forecast}");
    }
}

/// Returns a world in which `shop` failed over to west, and later back because one service died.
/// `detects_cooldown_and_budget_violations` checks this run against a longer cooldown, which the
/// second failover must violate. So only one service dies: a group may leave a completely dead
/// plane even during its cooldown.
fn world_after_two_failovers() -> World {
    let shape = Shape { dwell: Duration::from_millis(100), ..Shape::default() };
    let mut world = World::new(Params { shape, ..Params::fair(3) });
    world.act_at(8 * SECOND, sick(0, ServiceState::Dead));
    world.act_at(14 * SECOND, sick(0, ServiceState::Up));
    let pay = Action::Plane { plane: 1, service: Some(1), state: ServiceState::Dead };
    world.act_at(18 * SECOND, pay);
    world.run_until(25 * SECOND, |_| {});
    assert_eq!(world.violation(), None);
    assert_eq!(world.counts().of(Class::AutomaticSwitchover), 2);
    world
}

fn view_of(world: &World, node: usize) -> View {
    world.view(node).expect("it lives").as_ref().clone()
}

/// Returns a fresh oracle with this name.
fn oracle(name: &str, cluster: Cluster) -> Box<dyn Oracle> {
    let all = oracle::all(&Arc::new(cluster), 1);
    all.into_iter().find(|oracle| oracle.name() == name).expect("an oracle of this name")
}

fn plain(name: &str) -> Box<dyn Oracle> {
    oracle(name, cluster(&Shape::default()))
}

/// Returns the audit records that a node produces for this world's log.
fn links_of(world: &World) -> Vec<AuditRecord> {
    let mut audit = Audit::default();
    let mut links = Vec::new();
    for Committed { index, term, .. } in world.env.book.chain.iter().cloned() {
        let data = world.env.book.entries[&(index, term)].data.clone();
        if data.is_empty() {
            continue;
        }
        let before = audit.head.clone();
        audit.chain(index, term, &data);
        links.push(AuditRecord { index, term, before, head: audit.head.clone(), data });
    }
    links
}

/// Feeds an oracle the whole committed log, and then a view.
fn show(oracle: &mut dyn Oracle, world: &World, view: &View) -> Finding {
    links_of(world).iter().try_for_each(|link| oracle.audited(0, link))?;
    for entry in &world.env.book.chain {
        // Ignore findings here: a disk that lost entries is a different violation.
        let _ = oracle.committed(&world.env.book, entry);
    }
    oracle.published(&world.env.book, world.env.now, 0, view)
}

/// Feeds an oracle the final views of `nodes`, as if they were published at time 0.
fn shown_at_once(oracle: &mut dyn Oracle, world: &World, nodes: &[usize]) {
    for node in nodes {
        let view = view_of(world, *node);
        assert_eq!(oracle.published(&world.env.book, 0, *node, &view), Ok(()));
    }
}

/// Reports to an oracle a passed check of each public endpoint at the time of every log entry.
fn report_endpoints_open(oracle: &mut dyn Oracle, world: &World) {
    for route in world.env.cluster.routes.values() {
        for entry in &world.env.book.chain {
            let public_endpoint = route.front_door.as_ref().expect("each has one");
            assert_eq!(oracle.opened(entry.born, public_endpoint), Ok(()));
        }
    }
}

fn assert_violation(finding: Finding, words: &str) {
    let what = finding.expect_err("a broken promise is found");
    assert!(what.contains(words), "{what}");
}

fn end_of(history: &[Op], views: Vec<View>, rested: bool) -> End<'_> {
    End { history, healthy: views.into_iter().map(Arc::new).collect(), rested, at: 0 }
}

#[test]
fn each_oracle_accepts_a_correct_run() {
    let world = world_after_two_failovers();
    for mut oracle in oracle::all(&world.env.cluster, 1) {
        let view = view_of(&world, 0);
        if oracle.name() == "verified" {
            shown_at_once(oracle.as_mut(), &world, &[0, 1, 2]);
            report_endpoints_open(oracle.as_mut(), &world);
        }
        show(oracle.as_mut(), &world, &view).expect("nothing is wrong");
        oracle.ended(&world.env.book, &end_of(&[], vec![view], true)).expect("nothing is wrong");
    }
}

#[test]
fn detects_two_leaders_in_one_term() {
    let mut oracle = plain("election_safety");
    let book = Book::new(NODES);
    assert_eq!(oracle.led(&book, 0, 4), Ok(()));
    assert_eq!(oracle.led(&book, 1, 5), Ok(()));
    assert_violation(oracle.led(&book, 2, 5), "two leaders");
}

#[test]
fn detects_second_vote_in_one_term() {
    let mut oracle = plain("one_vote");
    let book = Book::new(NODES);
    let mut vote = |voter, candidate, term| oracle.voted(&book, Vote { voter, candidate, term });
    assert_eq!(vote(0, 2, 4), Ok(()));
    assert_eq!(vote(0, 2, 4), Ok(()));
    assert_eq!(vote(0, 3, 5), Ok(()));
    assert_eq!(vote(1, 3, 4), Ok(()));
    assert_violation(vote(0, 3, 4), "voted twice in term 4");
}

#[test]
fn detects_node_leaving_consensus_with_healthy_disk() {
    let mut world = World::new(Params::fair(3));
    world.run_until(5 * SECOND, |_| {});
    assert_eq!(world.violation(), None);
    world.feed(1, Input::DiskFailed("it says so".to_owned()));
    assert_eq!(world.violation().expect("a finding").oracle, "left_consensus");
}

#[test]
fn detects_different_entries_with_same_index_and_term() {
    let mut book = Book::new(NODES);
    let mut oracle = plain("log_matching");
    let batch = |data: &'static str| PersistBatch {
        entries: vec![LogEntry {
            index: 1,
            term: 1,
            kind: 0,
            data: Bytes::from(data),
            context: Bytes::new(),
        }],
        ..PersistBatch::default()
    };
    book.ordered(0, 0, &batch("one"));
    assert_eq!(oracle.ordered(&book, 0, &batch("one")), Ok(()));
    book.ordered(0, 1, &batch("other"));
    assert_violation(oracle.ordered(&book, 1, &batch("other")), "other bytes");
}

#[test]
fn detects_leader_missing_committed_entries() {
    let mut world = world_after_two_failovers();
    let mut oracle = plain("leader_completeness");
    assert_eq!(oracle.led(&world.env.book, 0, 50), Ok(()));
    world.env.book.nodes[1] = oracle::NodeBook::default();
    assert_violation(oracle.led(&world.env.book, 1, 51), "without the committed entry");
}

#[test]
fn detects_diverging_states_and_decreasing_applied_index() {
    let world = world_after_two_failovers();
    let view = view_of(&world, 0);
    let mut oracle = plain("state_machine_safety");
    assert_eq!(oracle.published(&world.env.book, 0, 0, &view), Ok(()));
    let mut other = view.clone();
    let routes = Arc::make_mut(&mut other.routes);
    routes.get_mut(&group("shop")).expect("it is there").plane = plane("west");
    assert_violation(oracle.published(&world.env.book, 0, 1, &other), "shows the routes");
    let mut older = view;
    older.applied -= 1;
    assert_violation(oracle.published(&world.env.book, 0, 0, &older), "went back");
}

#[test]
fn detects_older_epoch_empty_record_set_and_reused_serial() {
    let world = world_after_two_failovers();
    let view = view_of(&world, 0);
    let mut oracle = plain("never_older");
    assert_eq!(oracle.published(&world.env.book, 0, 0, &view), Ok(()));
    let mut older = view.clone();
    let routes = Arc::make_mut(&mut older.routes);
    routes.get_mut(&group("shop")).expect("it is there").epoch.counter -= 1;
    assert_violation(oracle.published(&world.env.book, 0, 0, &older), "went back from epoch");

    let mut emptied = view.clone();
    for zone in Arc::make_mut(&mut emptied.zones).values_mut() {
        let zone = Arc::make_mut(zone);
        zone.serial += 1;
        let set = zone.names.get_mut("shop.biplane.test").expect("it is there");
        Arc::make_mut(set).a.clear();
    }
    assert_violation(oracle.published(&world.env.book, 0, 0, &emptied), "with nothing");

    let mut twisted = view;
    for zone in Arc::make_mut(&mut twisted.zones).values_mut() {
        Arc::make_mut(zone).ttl += 1;
    }
    assert_violation(oracle.published(&world.env.book, 0, 1, &twisted), "two contents");
}

#[test]
fn detects_too_few_votes_and_votes_without_probes() {
    let mut world = world_after_two_failovers();
    let view = view_of(&world, 0);
    // Seven configured observers need four votes, which three cannot provide.
    let mut seven = cluster(&Shape::default());
    for id in 4..=7 {
        let mut controller = seven.members[&MemberId(3)].clone();
        controller.id = MemberId(id);
        seven.members.insert(controller.id, controller);
    }
    assert_eq!(show(plain("quorum_decision").as_mut(), &world, &view), Ok(()));
    let mut larger = world_after_two_failovers();
    in_force::under(&mut larger, seven.clone());
    assert_violation(
        show(oracle("quorum_decision", seven).as_mut(), &larger, &view),
        "of 4 ballots",
    );
    world.env.book.probes.clear();
    assert_violation(show(plain("quorum_decision").as_mut(), &world, &view), "without a probe");
}

#[test]
fn detects_route_change_without_switchover() {
    let world = world_after_two_failovers();
    let mut view = view_of(&world, 0);
    let routes = Arc::make_mut(&mut view.routes);
    routes.get_mut(&group("shop")).expect("it is there").epoch.counter += 1;
    assert_violation(show(plain("quorum_decision").as_mut(), &world, &view), "2 moves");
}

#[test]
fn detects_failover_despite_freeze_unhealthy_target_or_healthy_source() {
    let mut world = world_after_two_failovers();
    let view = view_of(&world, 0);
    assert_eq!(show(plain("hold").as_mut(), &world, &view), Ok(()));
    let request = RequestKey::new(MemberId(1), biplane_model::Incarnation(1), 1);
    let envelope = world.env.book.chain.iter().find_map(|entry| entry.envelope.clone());
    let mut envelope = envelope.expect("an entry with commands");
    envelope.commands = vec![Command::Freeze {
        request,
        by: "operator".to_owned(),
        groups: BTreeSet::new(),
        on: true,
        for_ms: None,
        abort: false,
        reason: "test".to_owned(),
    }];
    // Before the first configuration there is nothing to freeze.
    let first = world.env.book.chain.iter().find(|entry| configures(entry)).expect("it is there");
    let index = first.index + 1;
    let frozen = Committed { index, term: 1, born: 0, envelope: Some(envelope) };
    let mut oracle = plain("hold");
    assert_eq!(oracle.committed(&world.env.book, first), Ok(()));
    assert_eq!(oracle.committed(&world.env.book, &frozen), Ok(()));
    assert_violation(show(oracle.as_mut(), &world, &view), "frozen");

    world.env.book.bad_since.insert((group("shop"), 1, 1), 0);
    assert_violation(show(plain("hold").as_mut(), &world, &view), "long been unhealthy");
    world.env.book.bad_since.clear();
    world.env.book.well_since = Some(0);
    assert_violation(show(plain("hold").as_mut(), &world, &view), "long been healthy");
}

fn configures(entry: &Committed) -> bool {
    let commands = entry.envelope.iter().flat_map(|envelope| &envelope.commands);
    commands.clone().any(|command| matches!(command, Command::Configure(_)))
}

fn ask(who: usize, operation: ClientOperation) -> Action {
    Action::Ask { who: ProcessSelector::Node(who), wish: operation }
}

#[test]
fn detects_freezes_and_drains_missing_from_log() {
    let mut world = World::new(Params::fair(3));
    world.act_at(
        6 * SECOND,
        ask(0, ClientOperation::Freeze { groups: vec![group("shop")], on: true }),
    );
    world.act_at(7 * SECOND, ask(1, ClientOperation::Drain { plane: plane("west"), on: true }));
    world.run_until(9 * SECOND, |_| {});
    assert_eq!(world.violation(), None);
    let view = view_of(&world, 0);
    assert_eq!(show(plain("guards").as_mut(), &world, &view), Ok(()));
    let without = |world: &World, which: fn(&Command) -> bool| {
        let mut oracle = plain("guards");
        for entry in &world.env.book.chain {
            let mut entry = entry.clone();
            if let Some(envelope) = &mut entry.envelope {
                envelope.commands.retain(|command| !which(command));
            }
            assert_eq!(oracle.committed(&world.env.book, &entry), Ok(()));
        }
        oracle.published(&world.env.book, 0, 0, &view)
    };
    let freeze = without(&world, |command| matches!(command, Command::Freeze { .. }));
    assert_violation(freeze, "shows shop frozen");
    let drain = without(&world, |command| matches!(command, Command::Drain { .. }));
    assert_violation(drain, "drained at index");
}

#[test]
fn detects_request_executed_twice_or_despite_refusal() {
    let mut world = World::new(Params::fair(3));
    let there = ClientOperation::Switch {
        group: group("shop"),
        to: Some(plane("west")),
        forced: false,
        loss: None,
        is_host_off: false,
    };
    world.act_at(6 * SECOND, ask(0, there));
    world.run_until(9 * SECOND, |_| {});
    let first = view_of(&world, 0);
    let back = ClientOperation::Switch {
        group: group("shop"),
        to: Some(plane("east")),
        forced: false,
        loss: None,
        is_host_off: false,
    };
    world.act_at(12 * SECOND, ask(0, back));
    world.run_until(15 * SECOND, |_| {});
    assert_eq!(world.violation(), None);
    let both = view_of(&world, 0);
    let mut oracle = plain("once");
    assert_eq!(oracle.published(&world.env.book, 0, 0, &first), Ok(()));
    assert_eq!(oracle.published(&world.env.book, 0, 0, &both), Ok(()));
    let mut history = world.clients.history.clone();
    assert_eq!(oracle.ended(&world.env.book, &end_of(&history, Vec::new(), true)), Ok(()));
    history[1].heard = Some(ClientResponse::Refused);
    assert_violation(
        oracle.ended(&world.env.book, &end_of(&history, Vec::new(), true)),
        "request 1 was refused",
    );
    // One copy of a duplicated request may be refused.
    history[1].doubled = true;
    assert_eq!(oracle.ended(&world.env.book, &end_of(&history, Vec::new(), true)), Ok(()));
    // In another world, request 1 starts a switchover with a different id.
    let mut again = World::new(Params::fair(4));
    again.act_at(6 * SECOND, ask(0, ClientOperation::Freeze { groups: Vec::new(), on: false }));
    let there = ClientOperation::Switch {
        group: group("shop"),
        to: Some(plane("west")),
        forced: false,
        loss: None,
        is_host_off: false,
    };
    again.act_at(9 * SECOND, ask(0, there));
    again.run_until(12 * SECOND, |_| {});
    let other = view_of(&again, 0);
    assert!(
        !both.ledger.switchovers().keys().any(|id| other.ledger.switchovers().contains_key(id))
    );
    assert_violation(
        oracle.published(&world.env.book, 0, 0, &other),
        "request 1 was carried out as",
    );
}

#[test]
fn detects_members_that_differ_or_lag_at_rest() {
    let world = world_after_two_failovers();
    let view = view_of(&world, 0);
    let ended = |views: Vec<View>, rested| {
        plain("convergence").ended(&world.env.book, &end_of(&[], views, rested))
    };
    assert_eq!(ended(vec![view.clone(), view_of(&world, 1)], true), Ok(()));
    let calm = {
        let mut world = World::new(Params::fair(3));
        world.run_until(5 * SECOND, |_| {});
        view_of(&world, 1)
    };
    let disguised = View { applied: view.applied, ..calm.clone() };
    assert_violation(ended(vec![view.clone(), disguised], true), "hold different states");
    assert!(calm.in_quorum && calm.applied < view.applied);
    let ahead = View { applied: calm.applied + 65, ..view.clone() };
    assert_violation(ended(vec![ahead.clone(), calm.clone()], true), "is at index");
    assert_eq!(ended(vec![ahead, calm.clone()], false), Ok(()), "nobody has come to rest");
    let near = View { applied: calm.applied + 64, ..view };
    assert_eq!(ended(vec![near, calm], true), Ok(()));
}

#[test]
fn detects_applied_entries_that_are_not_durable() {
    let mut world = world_after_two_failovers();
    let view = view_of(&world, 0);
    world.env.book.nodes[0].commit = view.applied - 1;
    assert_violation(plain("durable").published(&world.env.book, 0, 0, &view), "after a restart");
    world.env.book.nodes[0].durable = oracle::Terms::default();
    assert_violation(plain("durable").published(&world.env.book, 0, 0, &view), "its own disk");
    world.env.book.nodes[1].durable = oracle::Terms::default();
    let entry = world.env.book.chain.last().expect("a chain").clone();
    assert_violation(plain("durable").committed(&world.env.book, &entry), "1 of 3 disks");
}

#[test]
fn detects_lost_acknowledged_write_and_stale_read() {
    let op = |serial, asked, answered, received| Op {
        serial,
        wish: ClientOperation::Read,
        asked,
        tries: 1,
        doubled: false,
        answered: Some(answered),
        heard: Some(received),
    };
    let read = |applied| ClientResponse::Read { applied, groups: Arc::default() };
    let book = Book::new(NODES);
    let lost = [op(0, 10, 20, ClientResponse::Done)];
    assert_violation(
        plain("durable").ended(&book, &end_of(&lost, Vec::new(), true)),
        "not in the log",
    );
    let side_by_side = [op(0, 10, 30, read(9)), op(1, 20, 40, read(8))];
    assert_eq!(plain("durable").ended(&book, &end_of(&side_by_side, Vec::new(), true)), Ok(()));
    let stale = [op(0, 10, 30, read(9)), op(1, 31, 40, read(8))];
    assert_violation(
        plain("durable").ended(&book, &end_of(&stale, Vec::new(), true)),
        "before it was asked",
    );
}

#[test]
fn detects_switchover_that_regresses_or_never_finishes() {
    let mut world = World::new(Params::fair(3));
    world.act_at(8 * SECOND, sick(0, ServiceState::Dead));
    // Verification cannot succeed, because the known gateway is down.
    world.act_at(8 * SECOND, Action::Gateway { which: 0, up: false });
    world.run_until(25 * SECOND, |_| {});
    let after = view_of(&world, 0);
    let id = *after.ledger.switchovers().keys().next().expect("a switchover");
    let mut oracle = plain("resumable");
    assert_eq!(oracle.published(&world.env.book, 0, 0, &after), Ok(()));
    let mut early = World::new(Params::fair(3));
    early.act_at(8 * SECOND, sick(0, ServiceState::Dead));
    early.act_at(8 * SECOND, Action::Gateway { which: 0, up: false });
    let mut half_way = None;
    early.run_until(25 * SECOND, |world| {
        let view = world.view(0);
        let state = view.and_then(|view| view.ledger.switchovers().get(&id).map(|s| s.state));
        if half_way.is_none() && state.is_some_and(|state| !state.ended()) {
            half_way = world.view(0).cloned();
        }
    });
    let half_way = half_way.expect("it was under way").as_ref().clone();
    let mut later = half_way.clone();
    later.applied = after.applied + 1;
    assert_violation(oracle.published(&world.env.book, 0, 0, &later), "went from");
    assert_violation(
        plain("resumable").ended(&world.env.book, &end_of(&[], vec![half_way], true)),
        "at the end",
    );
}
