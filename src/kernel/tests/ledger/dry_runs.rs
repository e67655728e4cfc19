//! Tests that a dry run predicts the outcome of the real command in many random states, and that a
//! manual switchover reports the conditions it overrides.

use biplane_kernel::drill::DrillKind;
use biplane_kernel::policy::{Demand, Hold, Rule};
use biplane_model::bits::next_splitmix;
use biplane_model::{RuleName, Verdict};

use super::*;

/// A deterministic pseudo-random generator (`SplitMix64`).
struct Dice(u64);

impl Dice {
    fn next(&mut self) -> u64 {
        next_splitmix(&mut self.0)
    }

    fn chance(&mut self, percent: u64) -> bool {
        self.next() % 100 < percent
    }

    fn pick<T: Copy>(&mut self, of: &[T]) -> T {
        let count = u64::try_from(of.len()).expect("a few");
        of[usize::try_from(self.next() % count).expect("one of them")]
    }
}

fn both() -> RuleName {
    RuleName::new("both").expect("a good name")
}

/// Returns a random ledger. `shop` may be exclusive, groups may need two operators to move, and a
/// safety rule may apply to both groups.
fn random_book(dice: &mut Dice, round: usize) -> TestLedger {
    let exclusive = dice.chance(30);
    let mut cluster = if exclusive { leases::exclusive() } else { cluster() };
    for settings in cluster.groups.values_mut() {
        settings.two_persons = dice.chance(15);
        if dice.chance(30) {
            settings.policy.when_both_down = WhenBothDown::Refuse;
        }
    }
    if dice.chance(40) {
        let of: BTreeSet<GroupName> = [group("shop"), group("mail")].into();
        let demand = match dice.next() % 3 {
            0 => Demand::AtLeast { count: 1 },
            1 => Demand::AtMost { count: 1, yields: [group("mail")].into() },
            _ => Demand::Gate { groups: [group("mail")].into() },
        };
        let of = if matches!(demand, Demand::Gate { .. }) { [group("shop")].into() } else { of };
        cluster.rules.insert(both(), Rule { demand, of, on: None });
    }
    let mut book = TestLedger::empty();
    // The extra comparison by `BothForms` is slow, so only the first 40 rounds run it.
    if round >= 40 {
        book.forms.stop();
    }
    book.log(vec![Command::Raise { ruleset: RULESET }]);
    book.log(vec![Command::Configure(Box::new(cluster))]);
    book.all_report("web=uu imap=uu");
    for _ in 0..dice.next() % 6 {
        apply_random_event(&mut book, dice);
    }
    book
}

/// Applies one random operator command or health report.
fn apply_random_event(book: &mut TestLedger, dice: &mut Dice) {
    let name = dice.pick(&["shop", "mail"]);
    let at = dice.pick(&["east", "west"]);
    let kind = dice.pick(&[Kind::Planned, Kind::Forced]);
    match dice.next() % 9 {
        0 | 1 => book.all_report(dice.pick(&["web=ud", "web=du", "web=dd imap=du", "imap=ud"])),
        2 => {
            let on = dice.chance(70);
            let freeze = book.freeze(true);
            let command = if on { freeze } else { book.freeze(false) };
            book.log(vec![command]);
        }
        3 => {
            let command = book.drain(at, dice.chance(70));
            book.log(vec![command]);
        }
        4 | 5 => {
            book.switch(kind, name, at);
            if let Some(id) = book.last(name)
                && dice.chance(60)
            {
                book.advance(id, dice.pick(&[Event::Route, Event::Abandon, Event::Fence]));
            }
        }
        6 => {
            let command = book.drill_command(DrillKind::Switch, name);
            book.log(vec![Command::Drill(command)]);
        }
        7 => {
            let command = book.shift_command(name);
            book.log(vec![Command::Shift(command)]);
        }
        _ => {
            let mut command = book.switch_command(kind, name, at);
            command.by = dice.pick(&["ann", "bob"]).to_owned();
            book.log(vec![Command::Propose(command)]);
        }
    }
}

/// Returns the reason if the command was refused.
fn refusal(outcome: Outcome) -> Option<RefusalReason> {
    if let Outcome::Refused(reason) = outcome { Some(reason) } else { None }
}

fn names(dice: &mut Dice) -> BTreeSet<RuleName> {
    let unknown = || RuleName::new("no-such-rule").expect("a good name");
    match dice.next() % 4 {
        0 => [both()].into(),
        1 => [unknown()].into(),
        _ => BTreeSet::new(),
    }
}

#[test]
fn dry_run_predicts_switchover_refusals() {
    let mut dice = Dice(8);
    let mut refused = 0;
    for round in 0..3_000 {
        let mut book = random_book(&mut dice, round);
        let name = dice.pick(&["shop", "shop", "mail"]);
        let kind = dice.pick(&[Kind::Planned, Kind::Forced]);
        let mut command = book.switch_command(kind, name, dice.pick(&["east", "west", "west"]));
        command.overrides = names(&mut dice);
        if dice.chance(5) {
            command.moved.base.counter += 1;
        }
        for by in [Authorization::One, Authorization::Two] {
            let output = book.ledger.against_switch(&command, by);
            let real = match by {
                Authorization::One => Command::Switch(command.clone()),
                Authorization::Two => Command::Propose(command.clone()),
            };
            let came = refusal(book.clone().settle(real));
            assert_eq!(output.first(), came.as_ref(), "round {round}, {by:?}: {command:?}");
            refused += usize::from(came.is_some());
        }
    }
    assert!((1_000..5_000).contains(&refused), "{refused} of 6,000 were refused");
}

#[test]
fn dry_run_predicts_drill_shift_and_evacuation_refusals() {
    let mut dice = Dice(9);
    for round in 0..1_500 {
        let mut book = random_book(&mut dice, round);
        let name = dice.pick(&["shop", "mail"]);
        let kind = dice.pick(&DrillKind::ALL);
        let mut command = book.drill_command(kind, name);
        (command.overrides, command.stay_ms) = (names(&mut dice), dice.pick(&[1_000, 3_600_000]));
        let output =
            book.ledger.against_drill((&command.group, kind), &command.overrides, command.stay_ms);
        let mut then = book.clone();
        let refused = match then.settle(Command::Drill(command)) {
            Outcome::Drill(id) => then.drilled(id).verdict == Some(Verdict::Refused),
            _ => true,
        };
        assert_eq!(
            !output.is_empty(),
            refused,
            "round {round}, drill {kind} of {name}: {output:?}"
        );

        let mut command = book.shift_command(name);
        command.steps = if dice.chance(20) { vec![50, 5] } else { vec![5, 50] };
        let output = book.ledger.against_shift(&command.group, &command.steps);
        let mut then = book.clone();
        let Outcome::Shift(id) = then.settle(Command::Shift(command)) else { panic!("it is kept") };
        let refused = then.ledger.shifts().kept[&id].verdict == Some(Verdict::Refused);
        assert_eq!(!output.is_empty(), refused, "round {round}, shift of {name}: {output:?}");

        evacuation(&mut book, &mut dice, round);
    }
}

/// Checks an evacuation against its dry run. If the dry run gives a reason for a group to stay, the
/// evacuation must record the same reason, unless the group is still queued or the reason is that
/// its target is not up. No other group may stay.
fn evacuation(book: &mut TestLedger, dice: &mut Dice, round: usize) {
    let left = plane(dice.pick(&["east", "west"]));
    let output = book.ledger.against_evacuation(&left);
    let plan = book.ledger.evacuation_plan(&left);
    let command = EvacuateCommand {
        request: key(2, 1),
        by: "ann".to_owned(),
        plane: left,
        at_once: 10,
        watch_ms: None,
        reason: String::new(),
    };
    let outcome = book.settle(Command::Evacuate(command));
    let Outcome::Evacuation(id) = outcome else {
        assert_eq!(output.first(), refusal(outcome).as_ref(), "round {round}");
        return;
    };
    assert_eq!(output, [], "round {round}");
    let real = &book.ledger.evacuations()[&id];
    for (group, why) in &plan {
        let stays = real.left.get(group);
        let waits = real.waiting.contains(group);
        let unfit = why.as_ref().is_some_and(|why| why.starts_with("the target is not up"));
        assert!(
            stays.map(ToString::to_string).as_ref() == why.as_ref()
                || (stays.is_none() && (waits || unfit)),
            "round {round}, {group}: {why:?} was said, and {stays:?} is so"
        );
    }
}

#[test]
fn manual_switchover_reports_and_records_overridden_freeze() {
    for (ruleset, kept) in [(7, false), (8, true), (RULESET, true)] {
        let mut book = TestLedger::with(cluster());
        book.log(vec![Command::Raise { ruleset }]);
        book.all_report("web=uu imap=uu");
        let Command::Freeze { request, groups, on, reason, for_ms, abort, .. } = book.freeze(true)
        else {
            unreachable!("it was just made")
        };
        let by = "ann".to_owned();
        book.log(vec![Command::Freeze { request, by, groups, on, reason, for_ms, abort }]);
        let reported = book.ledger.passed_over(&group("shop"), &plane("west"), Kind::Planned);
        let frozen = "shop is frozen by ann since 2023-11-14T22:13:21.000Z (release): a manual switch moves it anyway";
        assert_eq!(reported, [frozen]);
        let drain = book.drain("west", true);
        book.log(vec![drain]);
        assert_eq!(
            refusal(book.clone().switch(Kind::Planned, "shop", "west")),
            Some(RefusalReason::Held(vec![Hold::TargetDrained("works".into())]))
        );
        let Outcome::Switchover(id, _) = book.switch(Kind::Forced, "shop", "west") else {
            panic!("by force it goes there")
        };
        let record = &book.ledger.switchovers()[&id];
        let whole = serde_json::to_string(record).expect("it is written");
        assert_eq!(whole.contains("passed_over"), kept);
        if kept {
            assert_eq!(record.passed_over[0], frozen);
            assert!(record.passed_over[1].legacy().contains("west is drained by operator since"));
        }
        // `mail` is not frozen, so this switchover overrides only the exclusion of `west`.
        let Outcome::Switchover(id, _) = ({
            let thaw = book.freeze(false);
            book.log(vec![thaw]);
            book.switch(Kind::Planned, "mail", "east");
            book.switch(Kind::Forced, "mail", "west")
        }) else {
            panic!("it goes")
        };
        assert_eq!(book.ledger.switchovers()[&id].passed_over.len(), usize::from(kept));
    }
}
