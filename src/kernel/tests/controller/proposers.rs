//! Tests of requests from clients with the proposer role, through a follower and the leader. Such a
//! client may only read, and request approval of a planned switchover (a proposal).

use super::*;

fn proposal(to: &str) -> Action {
    let planned = switch("shop", Some(to), SwitchKind::Planned);
    Action::Switch(SwitchRequest { proposed: true, proposer: true, ..planned })
}

#[test]
fn any_member_relays_proposal_without_logging_repeats_or_refusals() {
    for first in 1..=3 {
        let mut trio = Trio::steady(Mode::Auto);
        trio.run(Duration::from_secs(2));
        let Response::Asked { ask } = trio.ask_action_by("bot", first, proposal("west")) else {
            panic!("refused")
        };
        trio.run(Duration::from_secs(1));
        assert!(trio.views().all(|view| view.ledger.asks()[&ask].proposer() == Some("bot")));
        let before = trio.view(1).ledger.index();
        for at in [1, 2, 3].repeat(5) {
            let again = trio.ask_action_by("bot", at, proposal("west"));
            assert!(matches!(again, Response::Asked { ask: same } if same == ask), "{again:?}");
            assert!(matches!(
                trio.ask_action_by("bot", at, proposal("east")),
                Response::Refused(_)
            ));
        }
        assert!(trio.view(1).ledger.index() < before + 5, "only ticks and the alarm are logged");
        assert!(trio.all_on("east"));
    }
}

#[test]
fn overview_lists_failover_request_before_older_proposal() {
    let mut trio = Trio::steady(Mode::Ask);
    trio.run(Duration::from_secs(2));
    trio.ask_action_by("bot", 1, proposal("west"));
    trio.set_plane("east", false);
    trio.run_until("both requests", |trio| trio.views().all(|view| view.ledger.asks().len() == 2));
    let shown = overview::overview(&trio, 1, &GroupPage::default()).asks;
    let authors: Vec<_> = shown.iter().map(|it| it.ask.proposed_by.as_deref()).collect();
    assert_eq!(authors, [None, Some("bot")]);
}
