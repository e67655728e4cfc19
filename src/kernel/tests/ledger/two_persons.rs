//! Tests the two-person rule over all commands: one person cannot leave a healthy group on the other
//! plane, and a revoked person is not one of two.

use biplane_kernel::drill::{DrillKind, SiteDrillKind, SiteDrillWish};
use biplane_kernel::policy::{Decision, Demand, Rule};
use biplane_kernel::switchover::Intervention;
use serde_json::{Value, json};

use super::*;

const HEALTHY: &str = "web=uu imap=uu";

/// The commands that no operator can give: those of admins, controllers and agents.
const NOT_OF_OPERATORS: &str = "reconfigure members token upgrade configure config-text tick report faults observer-lost \
    users-fail impact trial-failed way-in withdraw hold-users question ballot decide advance ask ask-over alarms notified logins-failed register \
    started return database outrank forget-seats dissolve hook-ended wake-ended journey-called lag scheduled freeze-window lost cut-short \
    standby compared relieve ask-device confirm device-failed raise rewind-time slow";

/// Returns a healthy ledger in which `protected` has `two_persons`. If that is `mail`, it follows `shop`.
fn protecting(protected: &str) -> TestLedger {
    let mut cluster = cluster();
    let settings = cluster.groups.get_mut(&group(protected)).unwrap();
    settings.two_persons = true;
    settings.follows = (protected == "mail").then(|| group("shop"));
    let mut book = TestLedger::empty();
    book.log(vec![Command::Raise { ruleset: 13 }, Command::Configure(Box::new(cluster))]);
    book.pass(secs(60));
    book.all_report(HEALTHY);
    book
}

/// Returns everything that the operator `ann` can try, about `shop` and the newest operations.
fn commands_of_one_operator(book: &TestLedger) -> Vec<Value> {
    let ledger = &book.ledger;
    let id = |newest: Option<String>, none: &str| newest.unwrap_or_else(|| none.to_owned());
    let switchover = id(book.last("shop").map(|it| it.to_string()), "s1-0");
    let drill = ledger.drills().kept.keys().chain(ledger.site_drills().keys()).max();
    let drill = id(drill.map(ToString::to_string), "d1-0");
    let ask = id(ledger.asks().keys().max().map(ToString::to_string), "p1-0");
    let shift = ledger.shifts().kept.keys().max().copied().unwrap_or_default();
    let site = |kind| SiteDrillWish { step_ms: 0, stay_ms: 60_000, ..SiteDrillWish::of(kind) };
    let mut all = vec![
        json!({ "site-drill": { "wish": site(SiteDrillKind::Site) } }),
        json!({ "site-drill": { "wish": site(SiteDrillKind::Isolation) } }),
        json!({ "propose": { "kind": "planned", "move": book.to("shop", "west") } }),
        json!({ "abort-drill": { "drill": drill } }),
        json!({ "shift": { "group": "shop", "steps": [50], "bake_ms": 1, "answers": 100 } }),
        json!({ "steer": { "shift": shift, "what": "skip" } }),
        json!({ "acknowledge": { "alarm": "a1-0" } }),
        json!({ "certify": { "group": "shop", "plane": "east" } }),
        json!({ "rejoin": { "group": "shop", "fork": "" } }),
        json!({ "order": { "group": "shop", "wish": biplane_kernel::lease::OrderWish::Restart } }),
        json!({ "remove-holder": { "name": "agent" } }),
        json!({ "remove-gateway": { "name": "edge" } }),
    ];
    for kind in DrillKind::ALL {
        all.push(json!({ "drill": { "kind": kind, "group": "shop", "stay_ms": 60_000 } }));
    }
    for what in Intervention::ALL {
        all.push(json!({ "intervene": { "switchover": switchover, "what": what } }));
    }
    for kind in [Kind::Planned, Kind::Forced] {
        all.push(json!({ "switch": { "kind": kind, "move": book.to("shop", "west") } }));
    }
    for plane in ["east", "west"] {
        all.push(json!({ "drain": { "plane": plane, "on": true } }));
        all.push(json!({ "work": { "site": plane, "for_ms": 60_000, "reason": "" } }));
        all.push(json!({ "evacuate": { "plane": plane, "at_once": 10 } }));
    }
    for yes in [false, true] {
        all.push(json!({ "freeze": { "groups": ["shop"], "on": true, "abort": yes } }));
        all.push(json!({ "answer": { "ask": ask, "approve": yes } }));
        all.push(json!({ "abort-evacuation": { "back": yes } }));
    }
    all
}

fn name_of(command: &Value) -> &str {
    command.as_object().unwrap().keys().next().unwrap()
}

/// Logs a command without the comparison of rulesets, which would take most of this test's time.
fn log(book: &mut TestLedger, command: Command) {
    let entry = book.entry(vec![command]);
    book.ledger.apply(book.ledger.index() + 1, book.term, &entry);
}

fn give(book: &mut TestLedger, number: usize) -> Value {
    let mut command = commands_of_one_operator(book).swap_remove(number);
    let wish = command.clone();
    book.counter += 1;
    let fields = command.as_object_mut().unwrap().values_mut().next().unwrap();
    (fields["request"], fields["by"], fields["reason"]) =
        (json!(key(1, book.counter)), json!("ann"), json!(""));
    log(
        book,
        biplane_model::read_json(command.to_string().as_bytes())
            .unwrap_or_else(|why| panic!("{wish}: {why}")),
    );
    wish
}

/// Takes the leader's next step for each group, or lets a minute pass. Returns false if nothing is left to do.
fn lead(book: &mut TestLedger) -> bool {
    let mut has_acted = false;
    for name in ["shop", "mail"] {
        let running = book
            .last(name)
            .filter(|id| !book.state(*id).ended() && book.state(*id) != State::Paused);
        let decides =
            book.ledger.decision(&group(name), Evidence::Reports) == Some(Decision::Switch);
        let event = running.map(|id| match book.state(id) {
            State::Routing => Event::Verify,
            State::Verifying => Event::Verified,
            State::Undoing => Event::UndoRouted,
            _ => Event::Route,
        });
        if event == Some(Event::Route) || decides {
            log(book, question(&[name]));
            let round = book.ledger.groups()[&group(name)].question.unwrap();
            for observer in 1..=3 {
                let vote = book.ballot(round, observer, HEALTHY);
                log(book, vote);
            }
        }
        let round = book.ledger.groups()[&group(name)].question;
        match (running.zip(event), round) {
            (Some((id, event)), _) => log(book, advance(id, event, round)),
            (None, Some(question)) if decides => {
                log(book, Command::Decide { question, moves: vec![book.to(name, "west")] });
            }
            _ => continue,
        }
        has_acted = true;
    }
    if !has_acted {
        book.at += 61_000;
        log(book, Command::Tick {});
    }
    has_acted || !book.ledger.drills().live.is_empty() || book.ledger.site_drill().is_some()
}

#[test]
fn every_command_is_tried_or_is_not_an_operators() {
    let unknown = biplane_model::read_json::<Command>(b"{\"?\":{}}").unwrap_err().to_string();
    let tried = commands_of_one_operator(&protecting("shop"));
    let mut known: BTreeSet<&str> = NOT_OF_OPERATORS.split_whitespace().collect();
    known.extend(tried.iter().map(name_of));
    let all: BTreeSet<&str> = unknown.split('`').skip(3).step_by(2).collect();
    assert_eq!(all, known, "add a new command of operators to `commands_of_one_operator`");
}

#[test]
fn no_pair_of_commands_by_one_person_leaves_the_group_on_the_other_plane() {
    for protected in ["shop", "mail"] {
        let start = protecting(protected);
        let count = commands_of_one_operator(&start).len();
        let mut moved_by = BTreeSet::new();
        for first in 0..count {
            let mut book = start.clone();
            let first = give(&mut book, first);
            // The second command comes at every step of what the first has begun: once, or at each later step too.
            for step in 0.. {
                for (second, times) in (0..count).flat_map(|it| [(it, 1), (it, 8)]) {
                    if times > 1 && book.on(protected) == "east" {
                        continue;
                    }
                    let mut book = book.clone();
                    let mut given = Value::Null;
                    for _ in 0..times {
                        given = give(&mut book, second);
                        lead(&mut book);
                    }
                    let rests = (0..40).any(|_| !lead(&mut book));
                    let on = book.on(protected);
                    assert!(
                        on == "east",
                        "{protected} is on {on} (at rest: {rests}) after {first}, then {times} × {given} from step {step}"
                    );
                }
                moved_by.extend((book.on(protected) == "west").then(|| name_of(&first).to_owned()));
                if !lead(&mut book) || step == 12 {
                    break;
                }
            }
        }
        assert_eq!(
            Vec::from_iter(moved_by),
            ["drill", "site-drill"],
            "one person may still drill {protected}"
        );
    }
}

#[test]
fn one_person_may_move_the_leader_while_its_protected_follower_is_down() {
    let mut book = protecting("mail");
    assert_eq!(
        book.switch(Kind::Forced, "shop", "west"),
        Outcome::Refused(RefusalReason::TwoPersons(group("shop")))
    );
    book.all_report("web=uu imap=du");
    assert!(matches!(book.switch(Kind::Forced, "shop", "west"), Outcome::Switchover(..)));
}

#[test]
fn request_of_a_revoked_name_cannot_be_approved() {
    for is_revoked_first in [false, true] {
        let mut book = protecting("shop");
        let revoke = book.token("thief", TokenChange::Revoke {});
        let switch = SwitchCommand {
            by: "thief".to_owned(),
            ..book.switch_command(Kind::Planned, "shop", "west")
        };
        let mut commands = vec![Command::Propose(switch), revoke];
        if is_revoked_first {
            commands.reverse();
        }
        book.log(commands);
        let ask = book.ledger.asks().values().next().unwrap().clone();
        assert_eq!(ask.state.live(), is_revoked_first, "a revocation closes the open requests");
        let approve = book.answer(ask.id, true);
        assert!(matches!(book.settle(approve), Outcome::Refused(RefusalReason::AskAnswered(..))));
        assert_eq!(book.last("shop"), None);
    }
}

#[test]
fn healthy_active_plane_without_the_lease_is_an_outage() {
    let (mut book, id, fence) = TestLedger::fencing();
    book.all_report(HEALTHY);
    book.step(
        id,
        Event::Activate,
        Some(FenceProof { fence, proof: biplane_kernel::lease::Proof::Waited }),
    );
    assert!(book.ledger.has_outage(&group("shop")));
    book.step(id, Event::Route, None);
    assert!(!book.ledger.has_outage(&group("shop")));
}

#[test]
fn drill_does_not_leave_an_excluded_plane() {
    let mut book = protecting("shop");
    let exclude = book.drain("east", true);
    book.settle(exclude);
    book.start(DrillKind::Switch, "shop");
    assert_eq!(book.last("shop"), None);
}

#[test]
fn only_a_drill_that_moves_the_group_keeps_its_plane_from_being_excluded() {
    for (kind, is_taken) in [(DrillKind::Controllers, true), (DrillKind::Switch, false)] {
        let mut book = protecting("shop");
        book.start(kind, "shop");
        let exclude = book.drain("east", true);
        assert_eq!(book.settle(exclude) == Outcome::Done {}, is_taken, "{kind}");
    }
}

#[test]
fn site_drill_owes_the_return_of_a_group_that_has_yet_to_leave() {
    let mut book = protecting("shop");
    let mut cluster = Cluster::clone(book.ledger.config().unwrap());
    let demand = Demand::After { groups: [group("mail")].into() };
    let rule = Rule { demand, of: [group("shop")].into(), on: None };
    cluster.rules.insert(biplane_model::RuleName::new("order").unwrap(), rule);
    book.configure(cluster);
    book.all_report(HEALTHY);
    assert_eq!(name_of(&give(&mut book, 0)), "site-drill");
    assert_eq!((book.last("mail").is_some(), book.last("shop")), (true, None));
    assert!(testing::owes_return(&book.ledger, &group("shop")));
}

#[test]
fn one_person_may_intervene_in_a_drill_except_to_stop_its_return() {
    let barred = |book: &TestLedger| {
        [Intervention::Abort, Intervention::Pause, Intervention::Skip].map(|what| {
            let mut book = book.clone();
            let command = book.intervene_command(book.last("shop").unwrap(), what, None);
            matches!(book.settle(command), Outcome::Refused(RefusalReason::DrillMustReturn(_)))
        })
    };
    let mut book = protecting("shop");
    book.start(DrillKind::Switch, "shop");
    assert_eq!(barred(&book), [false; 3]);
    book.carry_out("web=uu");
    book.pass(secs(61));
    assert_eq!(barred(&book), [true, true, false]);
}
