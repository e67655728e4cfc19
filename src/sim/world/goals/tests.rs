//! Tests that each coverage goal, a rare situation that simulated runs must reach, is counted
//! exactly when it is reached.

use std::sync::Arc;

use biplane_kernel::consensus::LogEntry;
use biplane_kernel::controller::Level;
use biplane_kernel::ledger::FORMAT;
use biplane_model::{LedgerTime, MemberId, WallTime};
use bytes::Bytes;

use super::*;
use crate::action::{Action, ProcessSelector, Ways};
use crate::cluster::{group, plane};
use crate::plane::ServiceState;
use crate::queue::SECOND;
use crate::world::{Params, World};

fn switch() -> ClientOperation {
    ClientOperation::Switch {
        group: group("shop"),
        to: Some(plane("west")),
        forced: true,
        loss: None,
        is_host_off: false,
    }
}

fn seen(world: &World, class: Class) -> u64 {
    world.counts().of(class)
}

/// Returns a world in which the leader got a read and a switchover request, just after being cut
/// off if `cut` is set.
fn asked(cut: bool) -> World {
    let mut world = World::new(Params::fair(3));
    if cut {
        let who = ProcessSelector::Leader;
        let ways = Ways::Both;
        world.act_at(6 * SECOND, Action::CutOff { who, ways, span: None });
    }
    for operation in [ClientOperation::Read, switch()] {
        world.act_at(6 * SECOND + 1, Action::Ask { who: ProcessSelector::Leader, wish: operation });
    }
    world.run_until(12 * SECOND, |_| {});
    assert_eq!(world.violation(), None);
    world
}

#[test]
fn counts_refusals_by_leader_without_quorum() {
    let alone = asked(true);
    let well = asked(false);
    for class in [Class::StaleReadRefused, Class::MinorityRefused] {
        assert_eq!((seen(&alone, class), seen(&well, class)), (1, 0), "{class:?}");
    }
}

fn batch(index: u64, term: u64, command: Command) -> PersistBatch {
    let envelope = Envelope {
        format: FORMAT,
        at: LedgerTime(0),
        wall: WallTime::default(),
        by: MemberId(1),
        commands: vec![command],
    };
    let data = Bytes::from(envelope.encode());
    let entry = LogEntry { index, term, kind: 0, data, context: Bytes::new() };
    PersistBatch { entries: vec![entry], ..PersistBatch::default() }
}

/// Returns the counts after a leader of term 4 wrote `command` at index 9, and an entry of term
/// `committed` was committed there.
fn tried(alone: bool, led: u64, command: Command, committed: u64) -> [u64; 2] {
    let mut goals = Goals::new(3);
    let mut counts = Counts::default();
    goals.alone_since[0] = alone.then_some(1);
    goals.wrote(0, 4, led, &batch(9, 4, command));
    let entry = Committed { index: 9, term: committed, born: 0, envelope: None };
    goals.committed(&entry, &mut counts);
    [Class::MinorityRefused, Class::OldLeaderFenced].map(|class| counts.of(class))
}

#[test]
fn counts_overwritten_leader_entries_but_not_committed_ones() {
    let route = || Command::Advance {
        switchover: SwitchoverId { index: 3, nth: 0 },
        event: Event::Route,
        question: None,
        proof: None,
        converging: Vec::new(),
        note: Default::default(),
        verification: None,
    };
    assert_eq!(tried(true, 4, route(), 5), [1, 0]);
    assert_eq!(tried(false, 5, route(), 5), [0, 1]);
    assert_eq!(tried(true, 5, route(), 5), [1, 1]);
    assert_eq!(tried(true, 5, route(), 4), [0, 0], "it was committed");
    assert_eq!(tried(true, 5, route(), 0), [0, 0], "nobody knows whose it is");
    assert_eq!(tried(false, 4, route(), 5), [0, 0], "it led and had a quorum");
    assert_eq!(tried(true, 5, Command::Tick {}, 5), [0, 0], "that is no effect");
}

#[test]
fn counts_stale_route_table_at_gateway() {
    let mut world = World::new(Params::fair(3));
    world.run_until(5 * SECOND, |_| {});
    let before = world.view(0).expect("it lives").clone();
    world.act_at(6 * SECOND, Action::Ask { who: ProcessSelector::Leader, wish: switch() });
    world.run_until(9 * SECOND, |_| {});
    let after = world.view(0).expect("it lives").clone();
    assert_eq!(seen(&world, Class::OldLeaderFenced), 0);
    world.gateways.count_old_table(&mut world.env, 0, &after);
    assert_eq!(seen(&world, Class::OldLeaderFenced), 0);
    world.gateways.count_old_table(&mut world.env, 0, &before);
    assert_eq!(seen(&world, Class::OldLeaderFenced), 1);
}

#[test]
fn counts_leader_crash_between_decision_and_route_change() {
    let died = |early: bool| {
        let mut world = World::new(Params::fair(3));
        let service = None;
        let state = ServiceState::Dead;
        world.act_at(6 * SECOND, Action::Plane { plane: 0, service, state });
        let mut dead = false;
        world.run_until(20 * SECOND, |world| {
            let routed = world.counts().of(Class::AutomaticSwitchover) > 0;
            if !dead && if early { world.env.watch.has_intent() } else { routed } {
                dead = true;
                let leader = world.leader().expect("it decided");
                world.processes.crash(&mut world.env, &mut world.dns, leader);
            }
        });
        assert!(dead);
        seen(&world, Class::CrashBeforeEffect)
    };
    assert_eq!((died(true), died(false)), (1, 0));
}

#[test]
fn counts_suppressed_duplicate_switchover_once() {
    let mut world = World::new(Params::fair(3));
    world.act_at(6 * SECOND, Action::Ask { who: ProcessSelector::Leader, wish: switch() });
    world.run_until(9 * SECOND, |_| {});
    assert_eq!(seen(&world, Class::DuplicateSuppressed), 0);
    let view = Arc::clone(world.view(0).expect("it lives"));
    let of_switch = |entry: &&Committed| {
        let mut commands = entry.envelope.iter().flat_map(|envelope| &envelope.commands);
        commands.any(|command| matches!(command, Command::Switch(_)))
    };
    let first = world.env.book.chain.iter().find(of_switch).expect("it stands there").clone();
    let again = Committed { index: view.applied, ..first };
    world.goals.committed(&again, &mut world.env.counts);
    world.goals.published(&view, &mut world.env.counts);
    assert_eq!(seen(&world, Class::DuplicateSuppressed), 1);
    world.goals.published(&view, &mut world.env.counts);
    assert_eq!(seen(&world, Class::DuplicateSuppressed), 1, "it is seen once");
}

#[test]
fn counts_mid_switch_snapshot_only_during_a_switchover() {
    let mut world = World::new(Params::fair(3));
    let taken = |world: &mut World| {
        let kind = "snapshot";
        let text = "took over the state".to_owned();
        let event =
            biplane_kernel::controller::Event { level: Level::Info, kind, group: None, text };
        world.carry_out(1, biplane_kernel::controller::Output::Event(event));
        seen(world, Class::SnapshotInMidSwitch)
    };
    world.run_until(5 * SECOND, |_| {});
    assert_eq!(taken(&mut world), 0);
    world.act_at(6 * SECOND, Action::Ask { who: ProcessSelector::Leader, wish: switch() });
    let mut moves = false;
    world.run_until(9 * SECOND, |world| {
        if world.env.watch.moves() && !moves {
            moves = true;
            assert_eq!(taken(world), 1);
        }
    });
    assert!(moves);
    assert_eq!(taken(&mut world), 1, "it is over");
}
