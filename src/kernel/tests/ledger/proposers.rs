//! Tests of the API role `proposer`, which may only read and propose a planned switchover. Its
//! requests need approval, block no other request, and are limited in number.
//!
//! Under the two-person rule, moving a healthy group needs a second operator's approval.

use biplane_kernel::switchover::AcceptedLoss;

use super::*;

fn raised(cluster: Cluster, ruleset: u32) -> TestLedger {
    let mut book = TestLedger::with(cluster);
    book.forms.stop();
    book.log(vec![Command::Raise { ruleset }]);
    book.all_report("web=uu imap=uu");
    book
}

fn book() -> TestLedger {
    raised(cluster(), 11)
}

fn proposer_token() -> TokenChange {
    let role = AccessRole::Proposer;
    let groups = BTreeSet::new();
    let hash = "ab".repeat(32);
    TokenChange::Create { role, groups, teams: [].into(), hash, expires: None }
}

fn wish(book: &mut TestLedger, by: &str, name: &str) -> SwitchCommand {
    let switch = book.switch_command(Kind::Planned, name, "west");
    SwitchCommand { by: by.to_owned(), proposer: true, ..switch }
}

fn propose(book: &mut TestLedger, by: &str, name: &str) -> Outcome {
    let switch = wish(book, by, name);
    book.settle(Command::Propose(switch))
}

fn answer_as(book: &mut TestLedger, by: &str, ask: AskId, approve: bool) -> Outcome {
    book.counter += 1;
    let request = key(1, book.counter);
    let by = by.to_owned();
    book.settle(Command::Answer { request, by, ask, approve, reason: String::new() })
}

#[track_caller]
fn asked(outcome: Outcome) -> AskId {
    let Outcome::Asked(ask) = outcome else { panic!("no request: {outcome:?}") };
    ask
}

#[track_caller]
fn assert_refused(outcome: &Outcome, words: &str) {
    assert!(
        matches!(outcome, Outcome::Refused(why) if why.to_string().contains(words)),
        "{outcome:?}"
    );
}

fn state(book: &TestLedger, ask: AskId) -> &'static str {
    book.ledger.asks()[&ask].state.word()
}

#[test]
fn proposal_needs_approval_by_an_operator_and_record_names_both_authors() {
    let mut book = book();
    let expired = asked(propose(&mut book, "bot", "shop"));
    book.pass(secs(900));
    assert_eq!((state(&book, expired), book.last("shop")), ("over", None));

    let ask = asked(propose(&mut book, "bot", "shop"));
    assert_eq!(propose(&mut book, "bot", "shop"), Outcome::Asked(ask));
    assert_refused(&answer_as(&mut book, "bot", ask, true), "cannot also approve");
    assert_eq!(book.last("shop"), None);
    assert_eq!(answer_as(&mut book, "ann", ask, true), Outcome::Done {});
    let record = &book.ledger.switchovers()[&book.last("shop").unwrap()];
    assert_eq!(record.by.to_string(), "bot, approved by ann");
    assert_eq!((record.kind, record.cause.to_string().as_str()), (Kind::Planned, "test"));
}

#[test]
fn proposer_known_by_token_or_flag_cannot_bypass_checks() {
    let mut book = book();
    let create = book.token("bot", proposer_token());
    assert_eq!(book.settle(create), Outcome::Done {});
    let options: [fn(&mut SwitchCommand); 3] = [
        |it| it.kind = Kind::Forced,
        |it| it.accept_loss = Some("any".parse::<AcceptedLoss>().unwrap()),
        |it| it.overrides = ["rule".to_owned().try_into().unwrap()].into(),
    ];
    for (by, proposer) in [("bot", false), ("of-a-file", true)] {
        for option in options {
            let mut switch = SwitchCommand { proposer, ..wish(&mut book, by, "shop") };
            option(&mut switch);
            assert_refused(&book.settle(Command::Propose(switch)), "has the role proposer");
        }
        let switch = SwitchCommand { proposer, ..wish(&mut book, by, "shop") };
        assert_refused(&book.settle(Command::Switch(switch)), "has the role proposer");
    }
    assert!(book.ledger.asks().is_empty() && book.last("shop").is_none());
}

#[test]
fn ledger_refuses_other_commands_from_proposer() {
    let mut book = book();
    let create = book.token("bot", proposer_token());
    book.settle(create);
    let ask = asked(propose(&mut book, "another", "shop"));
    let commands = [
        book.answer(ask, true),
        book.answer(ask, false),
        book.freeze(true),
        book.drain("west", true),
        book.token("more", token()),
        Command::Reconfigure(book.config_command(1, wider())),
    ];
    for command in commands {
        let text = serde_json::to_string(&command).unwrap();
        let text = text
            .replace(r#""by":"ann""#, r#""by":"bot""#)
            .replace(r#""by":"operator""#, r#""by":"bot""#);
        assert_refused(&book.settle(serde_json::from_str(&text).unwrap()), "has the role proposer");
    }
    assert_eq!(state(&book, ask), "open");
    let own_name = book.token("operator", proposer_token());
    assert!(matches!(book.settle(own_name), Outcome::Refused(RefusalReason::NameTaken(_))));
}

#[test]
fn older_ruleset_ignores_proposer_role_like_older_version() {
    let mut book = raised(cluster(), 10);
    let mut old = book.clone();
    let create = book.token("bot", proposer_token());
    let entry = String::from_utf8(book.entry(vec![create])).unwrap();
    // An older version can read neither the role nor the command's `proposer` flag.
    for (book, role) in [(&mut book, "proposer"), (&mut old, "unknown")] {
        let applied = book.log_bytes(entry.replace("proposer", role).as_bytes());
        assert!(matches!(applied[..], [Applied::Refused(Refused::Command, _)]), "{applied:?}");
    }
    for command in [Command::Propose, Command::Switch] {
        let switch = SwitchCommand { kind: Kind::Forced, ..wish(&mut book, "bot", "shop") };
        let unmarked = SwitchCommand { proposer: false, ..switch.clone() };
        assert_eq!(book.settle(command(switch)), old.settle(command(unmarked)));
        assert_eq!(book.ledger.asks(), old.ledger.asks());
    }
    assert!(book.ledger.tokens().is_empty() && book.last("shop").is_some());
}

#[test]
fn proposal_does_not_block_failover_or_its_approval() {
    let mut book = book();
    let proposal = asked(propose(&mut book, "bot", "shop"));
    let round = book.ask("shop");
    book.all_vote(round, "web=du");
    book.decide(round, "shop", "west");
    assert_eq!(book.ledger.switchovers()[&book.last("shop").unwrap()].kind, Kind::Automatic);
    assert_eq!(state(&book, proposal), "over");

    let mut book = raised(asking(), 11);
    let proposal = asked(propose(&mut book, "bot", "shop"));
    let failover = book.request_approval().1.expect("people are asked");
    answer_as(&mut book, "ann", proposal, false);
    assert_eq!(state(&book, failover), "open");
}

#[test]
fn operator_request_replaces_proposer_request_but_not_the_reverse() {
    let mut book = book();
    let proposal = asked(propose(&mut book, "bot", "shop"));
    let invalid = book.switch_command(Kind::Planned, "shop", "east");
    assert_refused(&book.settle(Command::Propose(invalid)), "already on");
    assert_eq!(state(&book, proposal), "open");
    let switch = book.switch_command(Kind::Planned, "shop", "west");
    let own = asked(book.settle(Command::Propose(switch)));
    assert_eq!((state(&book, proposal), state(&book, own)), ("over", "open"));
    // A proposer cannot replace the request even if it has the operator's name, which a token file
    // makes possible.
    for by in ["bot", "operator"] {
        assert_eq!(propose(&mut book, by, "shop"), Outcome::Refused(RefusalReason::AskOpen(own)));
    }
}

#[test]
fn proposer_does_not_count_towards_two_person_rule() {
    let mut guarded = cluster();
    guarded.groups.get_mut(&group("shop")).unwrap().two_persons = true;
    let mut book = raised(guarded, 11);
    assert_refused(&propose(&mut book, "bot", "shop"), "needs two operators");
    // During an outage one operator is enough, but only while the outage lasts.
    book.all_report("web=du");
    let ask = asked(propose(&mut book, "bot", "shop"));
    book.all_report("web=uu");
    assert_refused(&answer_as(&mut book, "ann", ask, true), "needs two operators");
    assert_eq!(book.last("shop"), None);
}

#[test]
fn denial_blocks_proposals_until_request_would_have_expired() {
    let mut book = book();
    let ask = asked(propose(&mut book, "bot", "shop"));
    answer_as(&mut book, "ann", ask, false);
    book.pass(secs(899));
    for by in ["bot", "another"] {
        assert_refused(&propose(&mut book, by, "shop"), "ann denied this");
    }
    book.pass(secs(1));
    asked(propose(&mut book, "bot", "shop"));
}

#[test]
fn proposals_are_bounded_and_evict_no_other_requests() {
    let mut many = cluster();
    let name = |n: usize| format!("g{n}");
    many.groups.extend((0..=limits::PROPOSALS).map(|n| (group(&name(n)), settings(&["web"]))));
    let mut book = raised(many, 11);
    let switch = book.switch_command(Kind::Planned, "mail", "west");
    let oldest = asked(book.settle(Command::Propose(switch)));
    let last = name(limits::PROPOSALS);
    for _ in 0..=limits::ASKS_KEPT / limits::PROPOSALS + 1 {
        for n in 0..limits::PROPOSALS {
            asked(propose(&mut book, &format!("bot{}", n / limits::PROPOSALS_EACH), &name(n)));
        }
        assert_refused(&propose(&mut book, "bot0", &last), "`bot0` has reached the limit of 8");
        assert_refused(&propose(&mut book, "new", &last), "proposers have reached the limit of 32");
        assert!(book.ledger.asks().len() <= limits::PROPOSALS_KEPT + limits::PROPOSALS + 1);
        let operators = book.switch_command(Kind::Planned, &last, "west");
        asked(book.clone().settle(Command::Propose(operators)));
        book.pass(secs(900));
    }
    assert_eq!(state(&book, oldest), "over");
    assert_eq!(Ledger::from_bytes(&book.ledger.to_bytes()).unwrap().asks(), book.ledger.asks());
}
