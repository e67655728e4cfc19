//! Tests of freeze windows, and of switchovers that need two operators.

use biplane_kernel::ledger::{CALENDAR, FreezeWindow};
use biplane_kernel::schedule::ScheduleSpec;
use biplane_model::FreezeName;

use super::golden::golden;
use super::*;

fn release() -> FreezeName {
    FreezeName::new("release").unwrap()
}

/// Returns a ledger in which `shop` has a daily freeze window of one hour, and the two-person rule.
fn guarded() -> TestLedger {
    let mut cluster = cluster();
    let when = ScheduleSpec {
        at: "0 18 * * *".to_owned(),
        zone: "UTC".to_owned(),
        ..ScheduleSpec::default()
    };
    let window = FreezeWindow { when, lasts: secs(3_600), groups: [group("shop")].into() };
    cluster.freezes.insert(release(), window);
    cluster.groups.get_mut(&group("shop")).unwrap().two_persons = true;
    let mut book = TestLedger::with(cluster);
    book.log(vec![Command::Raise { ruleset: 6 }]);
    book.all_report("web=uu imap=uu");
    book
}

fn window_command(book: &TestLedger, after: u64) -> Command {
    let begun = book.ledger.freeze_begun(&release()).expect("it is configured");
    Command::FreezeWindow {
        name: release(),
        at: WallTime(begun.0 + after * 1_000),
        left_ms: after * 1_000,
    }
}

fn is_frozen<'a>(book: &'a TestLedger, name: &str) -> Option<&'a str> {
    book.ledger.groups()[&group(name)].frozen.as_ref()?.as_text()
}

fn propose(book: &mut TestLedger, by: &str) -> Outcome {
    let mut command = book.switch_command(Kind::Planned, "shop", "west");
    command.by = by.to_owned();
    book.settle(Command::Propose(command))
}

fn answered(book: &mut TestLedger, ask: AskId, by: &str) -> Outcome {
    book.counter += 1;
    let request = key(1, book.counter);
    let by = by.to_owned();
    let reason = String::new();
    book.settle(Command::Answer { request, by, ask, approve: true, reason })
}

#[test]
fn window_freezes_its_groups_once_per_occurrence_until_it_ends() {
    let mut book = guarded();
    // The window began half an hour ago, so only its remainder applies.
    let window = window_command(&book, 1_800);
    book.log(vec![window.clone()]);
    assert_eq!(
        (is_frozen(&book, "shop"), is_frozen(&book, "mail")),
        (Some("freeze window release"), None)
    );
    let placed = book.ledger.groups()[&group("shop")].frozen_by.clone().expect("somebody did");
    assert_eq!(placed.by, CALENDAR);
    let thaw = book.freeze(false);
    book.log(vec![thaw]);
    let applied = book.log(vec![window]);
    assert_eq!(
        (refused(&applied).len(), is_frozen(&book, "shop")),
        (1, None),
        "a person has thawed it"
    );
    let next = window_command(&book, 1_800);
    book.log(vec![next]);
    assert!(is_frozen(&book, "shop").is_some());
    book.pass(secs(3_601));
    assert_eq!(is_frozen(&book, "shop"), None, "its time is over");
}

#[test]
fn window_does_not_shorten_an_operators_longer_freeze() {
    let mut book = guarded();
    let freeze = book.freeze(true);
    book.log(vec![freeze]);
    let window = window_command(&book, 1_800);
    book.log(vec![window]);
    assert_eq!(is_frozen(&book, "shop"), Some("release"));
    book.pass(secs(7_200));
    assert_eq!(is_frozen(&book, "shop"), Some("release"));
}

#[test]
fn window_outlasts_a_shorter_freeze_but_ends_when_removed() {
    let mut book = guarded();
    let window = window_command(&book, 1_800);
    book.log(vec![window]);
    let Command::Freeze { request, by, groups, on, reason, abort, .. } = book.freeze(true) else {
        panic!("a freeze")
    };
    let for_ms = Some(2_000);
    book.log(vec![Command::Freeze { request, by, groups, on, reason, abort, for_ms }]);
    book.pass(secs(3));
    assert_eq!(
        (is_frozen(&book, "shop"), is_frozen(&book, "mail")),
        (Some("freeze window release"), None)
    );
    let mut cluster = (**book.ledger.config().expect("there is one")).clone();
    cluster.freezes.clear();
    book.configure(cluster);
    assert_eq!(is_frozen(&book, "shop"), None);
}

#[test]
fn two_person_rule_applies_unless_the_group_has_failed() {
    let mut book = guarded();
    let two = Outcome::Refused(RefusalReason::TwoPersons(group("shop")));
    assert_eq!(book.switch(Kind::Planned, "shop", "west"), two);
    assert_eq!(book.switch(Kind::Forced, "shop", "west"), two);
    book.all_report("web=du imap=uu");
    assert!(matches!(book.switch(Kind::Planned, "shop", "west"), Outcome::Switchover(..)));
}

#[test]
fn proposal_starts_when_a_second_operator_approves() {
    let mut book = guarded();
    let Outcome::Asked(ask) = propose(&mut book, "ann") else { panic!("it is asked about") };
    assert_eq!(propose(&mut book, "ann"), Outcome::Asked(ask), "the same word again");
    assert_eq!(propose(&mut book, "bob"), Outcome::Refused(RefusalReason::AskOpen(ask)));
    assert_eq!(answered(&mut book, ask, "ann"), Outcome::Refused(RefusalReason::SamePerson(ask)));
    assert_eq!(book.last("shop"), None);
    let mut other = book.switch_command(Kind::Forced, "shop", "west");
    other.by = "ann".to_owned();
    let Outcome::Asked(ask) = book.settle(Command::Propose(other)) else { panic!("in its place") };
    assert_eq!(answered(&mut book, ask, "bob"), Outcome::Done {});
    let id = book.last("shop").expect("it has begun");
    assert_eq!(book.ledger.switchovers()[&id].kind, Kind::Forced, "as it was proposed last");
    assert_eq!(book.ledger.switchovers()[&id].by, "ann, approved by bob");
    assert_eq!(book.ledger.asks()[&ask].state, AskState::Switched { switchover: id });
}

#[test]
fn login_pairs_only_with_another_login_of_the_same_provider() {
    let (ann, bob) = ("ann-sso-aaaa00000001", "bob-sso-aaaa00000002");
    let outcome = |ruleset, author, approver, healthy: bool| {
        let mut book = guarded();
        book.log(vec![Command::Raise { ruleset }]);
        book.all_report(if healthy { "web=uu imap=uu" } else { "web=du imap=uu" });
        let Outcome::Asked(ask) = propose(&mut book, author) else { panic!("it is asked about") };
        match answered(&mut book, ask, approver) {
            Outcome::Done {} => "approved",
            Outcome::Refused(RefusalReason::SamePerson(_)) => "same",
            Outcome::Refused(RefusalReason::MaybeSamePerson(_)) => "maybe",
            other => panic!("{other:?}"),
        }
    };
    for (author, approver, expected) in [
        (ann, bob, "approved"),
        (ann, "ann-smith-sso-aaaa00000001", "same"),
        (ann, "ann-sso-bbbb00000003", "maybe"),
        (ann, "ann", "maybe"),
        ("ann", ann, "maybe"),
    ] {
        assert_eq!(outcome(12, author, approver, true), expected, "{author}, {approver}");
        assert_eq!(outcome(11, author, approver, true), "approved", "{author}, {approver}");
    }
    assert_eq!(outcome(12, "script", ann, false), "approved", "one person is enough here");
}

#[test]
fn proposal_closes_on_expiry_reconfiguration_or_another_switchover() {
    let is_over = |book: &TestLedger, ask: AskId, reported: &str| {
        let state = &book.ledger.asks()[&ask].state;
        assert!(
            matches!(state, AskState::Over { why } if why.legacy().contains(reported)),
            "{state:?}"
        );
    };
    let mut book = guarded();
    let Outcome::Asked(ask) = propose(&mut book, "ann") else { panic!("it is asked about") };
    book.pass(secs(24 * 3_600));
    is_over(&book, ask, "nobody answered in time");
    let Outcome::Asked(ask) = propose(&mut book, "ann") else { panic!("it is asked about") };
    let mut cluster = (**book.ledger.config().expect("there is one")).clone();
    cluster.timing.verify_timeout += secs(1);
    book.configure(cluster);
    is_over(&book, ask, "the configuration has changed since");
    let Outcome::Asked(ask) = propose(&mut book, "ann") else { panic!("it is asked about") };
    book.all_report("web=du imap=uu");
    let Outcome::Switchover(other, _) = book.switch(Kind::Forced, "shop", "west") else {
        panic!("one is enough in an outage")
    };
    is_over(&book, ask, &other.to_string());
    assert!(matches!(answered(&mut book, ask, "bob"), Outcome::Refused(_)));
}

/// Applies the golden file of each command, and passes its name and bytes to `each`.
pub(super) fn story_of_freezes(mut each: impl FnMut(&str, Vec<u8>)) {
    let mut book = guarded();
    let mut take = |book: &mut TestLedger, name: &str, command: Command| {
        let bytes = golden(&format!("{name}.json"), &book.entry(vec![command]));
        each(name, bytes.clone());
        assert_eq!(refused(&book.log_bytes(&bytes)), Vec::<&RefusalReason>::new(), "{name}");
    };
    let command = window_command(&book, 1_800);
    take(&mut book, "freeze-window", command);
    let command = book.switch_command(Kind::Planned, "shop", "west");
    take(&mut book, "propose", Command::Propose(command));
}

#[test]
fn group_added_during_a_window_for_all_groups_is_frozen() {
    for (all, frozen) in [(true, true), (false, false)] {
        let mut cluster = cluster();
        let when = ScheduleSpec {
            at: "0 18 * * *".to_owned(),
            zone: "UTC".to_owned(),
            ..ScheduleSpec::default()
        };
        let groups = if all { BTreeSet::new() } else { [group("shop")].into() };
        cluster.freezes.insert(release(), FreezeWindow { when, lasts: secs(3_600), groups });
        let mail = cluster.groups.remove(&group("mail")).expect("it is there");
        let mut book = TestLedger::with(cluster.clone());
        book.log(vec![Command::Raise { ruleset: 7 }]);
        let window = window_command(&book, 1_800);
        book.log(vec![window]);
        cluster.groups.insert(group("mail"), mail);
        book.configure(cluster);
        assert_eq!(is_frozen(&book, "mail").is_some(), frozen);
        book.pass(secs(1_801));
        assert_eq!((is_frozen(&book, "mail"), is_frozen(&book, "shop")), (None, None));
    }
}

#[test]
fn group_thawed_during_a_window_stays_thawed_when_it_is_renamed() {
    let mut cluster = Cluster::clone(guarded().ledger.config().unwrap());
    cluster.freezes.get_mut(&release()).unwrap().groups.clear();
    let mut book = TestLedger::empty();
    book.log(vec![
        Command::Raise { ruleset: RULESET },
        Command::Configure(Box::new(cluster.clone())),
    ]);
    let window = window_command(&book, 1_800);
    book.log(vec![window]);
    let mut thaw = book.freeze(false);
    if let Command::Freeze { groups, .. } = &mut thaw {
        groups.insert(group("shop"));
    }
    book.settle(thaw);
    book.configure(succession::shop_as("store", true, cluster));
    let frozen = |name| book.ledger.groups()[&group(name)].frozen.is_some();
    assert_eq!((frozen("store"), frozen("mail")), (false, true));
}

#[test]
fn operators_freeze_outlasts_the_removal_of_a_longer_window() {
    let older = 11;
    for (ruleset, window_first, waited, stays) in [
        (RULESET, false, 10, true),
        (RULESET, true, 10, true),
        (RULESET, false, 600, false),
        (older, false, 10, false),
        (older, true, 10, false),
    ] {
        let mut cluster = Cluster::clone(guarded().ledger.config().unwrap());
        let mut book = TestLedger::empty();
        book.log(vec![Command::Raise { ruleset }, Command::Configure(Box::new(cluster.clone()))]);
        let mut commands = vec![book.freeze_for(secs(600), false), book.freeze_for(secs(5), false)];
        commands.insert(usize::from(!window_first), window_command(&book, 1_800));
        book.log(commands);
        book.pass(secs(waited));
        assert_eq!(Ledger::from_bytes(&book.ledger.pack()).as_ref(), Ok(&book.ledger));
        cluster.freezes.clear();
        book.configure(cluster);
        let case = format!("ruleset {ruleset}, window first: {window_first}, after {waited} s");
        assert_eq!(is_frozen(&book, "shop"), stays.then_some("release"), "{case}");
        book.pass(secs(591));
        assert_eq!(book.ledger.groups()[&group("shop")].frozen, None, "{case}");
    }
}
