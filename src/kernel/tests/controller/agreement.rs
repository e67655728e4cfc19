//! Tests of diverging states and unknown rulesets.

use biplane_kernel::ledger::RULESET;

use super::*;

/// Appends `count` log entries by freezing and thawing.
fn entries(trio: &mut Trio, count: u64) {
    let leader = trio.leader().expect("a steady trio has one").0;
    for number in 0..count {
        let action = Action::Freeze {
            groups: Vec::new(),
            on: number % 2 == 0,
            reason: "an entry".to_owned(),
            for_ms: None,
            abort: false,
        };
        assert!(matches!(trio.ask_action(leader, action), Response::Done));
    }
}

#[test]
fn member_with_diverging_state_leaves_consensus() {
    let mut trio = Trio::steady(Mode::Auto);
    let odd = (1..=3).map(MemberId).find(|id| trio.leader() != Some(*id)).expect("two followers");
    // Simulate a bit flip in memory: the same index, but a different state.
    trio.nodes.get_mut(&odd).expect("it lives").overwrite("/cx/ledger/generation", 3.into());
    entries(&mut trio, limits::DIGEST_ENTRIES + 2);
    let left: Vec<u64> =
        (1..=3).filter(|id| trio.view(*id).warnings.join("").contains("left consensus")).collect();
    assert_eq!(left, [odd.0]);
    let reported = format!("controller {odd} holds another state");
    assert_eq!(
        trio.trace.iter().filter(|line| line.contains(&reported)).count(),
        2,
        "{:#?}",
        trio.trace
    );
    // The other two controllers still fail over.
    trio.set_plane("east", false);
    trio.run(Duration::from_secs(10));
    for id in (1..=3).filter(|id| *id != odd.0) {
        assert_eq!(trio.view(id).routes[&group("shop")].plane, plane("west"));
    }
}

#[test]
fn equal_states_keep_all_members_in_consensus() {
    let mut trio = Trio::steady(Mode::Auto);
    entries(&mut trio, 2 * limits::DIGEST_ENTRIES);
    assert!(trio.views().all(|view| view.warnings.is_empty()));
    assert!(trio.trace.iter().all(|line| !line.contains("another state")));
}

#[test]
fn ruleset_is_raised_only_when_every_member_supports_it() {
    let mut trio = Trio::steady(Mode::Auto);
    for id in [1, 2] {
        trio.set_version(id, RULESET + 1, Raise::AtOnce);
    }
    trio.run(Duration::from_secs(5));
    assert!(trio.nodes.values().all(|node| node.controller.ledger().ruleset() == RULESET));
    trio.set_version(3, RULESET + 1, Raise::AtOnce);
    trio.run_until("raised", |t| {
        t.nodes.values().all(|node| node.controller.ledger().ruleset() == RULESET + 1)
    });
    // A controller on a version without the new ruleset cannot rejoin.
    trio.kill(MemberId(3));
    trio.restart(MemberId(3));
    trio.run_until("it left", |t| t.view(3).warnings.join("").contains("left consensus"));
    trio.set_plane("east", false);
    trio.run(Duration::from_secs(10));
    assert_eq!(trio.view(1).routes[&group("shop")].plane, plane("west"));
}
