//! Tests of a Patroni site with two agents.

use super::*;

fn two_members() -> TestLedger {
    let (mut book, mut cluster) = (TestLedger::empty(), with_database(Rejoin::Ask));
    cluster.groups.get_mut(&group("shop")).unwrap().database.as_mut().unwrap().engine =
        EngineKind::Patroni;
    book.log(vec![Command::Raise { ruleset: 14 }]);
    book.log(vec![Command::Configure(Box::new(cluster))]);
    for (name, at) in [("east", "east"), ("second", "east"), ("west", "west")] {
        book.register(&holder(name, 1), at, "shop");
    }
    book.tell(server("west", DatabaseRole::Standby, 90));
    assert_eq!(book.tell(primary(Some(FIVE_SECONDS), 250)), None);
    book
}

/// Logs a report of east's second agent, and returns whether it was accepted.
fn second_tells(book: &mut TestLedger, report: DatabaseReport) -> bool {
    let Command::Database { request, group, report, .. } = book.report_command(report) else {
        panic!("a report")
    };
    let command = Command::Database {
        request,
        holder: holder("second", 1),
        group,
        report,
        stores: BTreeMap::new(),
    };
    book.settle(command) == Outcome::Leases { refused: BTreeMap::new() }
}

#[test]
fn only_the_agent_that_last_withdrew_the_guarantee_may_give_one() {
    let mut book = two_members();
    assert!(!second_tells(&mut book, primary(Some(FIVE_SECONDS), 250)));
    assert!(second_tells(&mut book, primary(None, 250)));
    assert!(
        book.tell(primary(Some(FIVE_SECONDS), 250)).is_some(),
        "a late report of the former leader"
    );
    assert!(!book.may_fence(None));
    assert!(second_tells(&mut book, primary(Some(FIVE_SECONDS), 250)) && book.may_fence(None));
}

fn is_held(book: &mut TestLedger) -> bool {
    let round = book.ask("shop");
    book.all_vote(round, "web=du stats=uu");
    book.ledger.facts(&group("shop"), Evidence::Ballots(round)).unwrap().awaits_local_failover
}

#[test]
fn failover_waits_until_the_load_balancer_can_have_found_the_elected_leader() {
    for (age, holds) in [(1, true), (7, false)] {
        let mut book = two_members();
        assert!(second_tells(&mut book, server("east", DatabaseRole::Unresponsive, 100)));
        assert!(second_tells(&mut book, primary(None, 250)));
        book.pass(secs(age));
        assert_eq!(is_held(&mut book), holds, "after {age} s");
    }
}

#[test]
fn failover_waits_for_an_election_only_while_an_agent_of_the_site_reports_it() {
    let mut book = two_members();
    assert!(!is_held(&mut book));
    for (role, age, holds) in [
        (DatabaseRole::Unresponsive, 0, true),
        (DatabaseRole::Stopped, 0, false),
        (DatabaseRole::Unresponsive, 15, false),
    ] {
        book.pass(secs(60));
        assert!(second_tells(&mut book, server("east", role, 100)));
        book.pass(secs(age));
        assert_eq!(
            (is_held(&mut book), book.may_fence(None)),
            (holds, true),
            "{role} after {age} s"
        );
    }
}
