//! Tests of delayed ruleset activation (a raise), after a set time or by an operator.

use biplane_kernel::ledger::RULESET;
use biplane_model::MemberName;

use super::*;

const NEXT: u32 = RULESET + 1;
const WAIT: Duration = Duration::from_secs(20);

pub(super) fn run_version(trio: &mut Trio, ids: &[u64], ruleset: u32, raise: Raise) {
    for id in ids {
        trio.set_version(*id, ruleset, raise);
    }
    trio.run(Duration::from_secs(2));
}

fn in_force(trio: &Trio) -> u32 {
    trio.views().map(|view| view.ledger.ruleset()).max().expect("one lives")
}

fn warnings(trio: &Trio) -> String {
    trio.nodes[&MemberId(1)].controller.view().status(trio.now).warnings.join("; ")
}

/// Requests the end of the upgrade. Returns the reason for a refusal, or an empty string on
/// success.
fn finish(trio: &mut Trio, lost: &[u64]) -> String {
    let config = trio.view(1).cluster.expect("configured");
    let name = |id: &u64| config.name_of(MemberId(*id)).cloned();
    let stranger = || MemberName::new("stranger").expect("a name");
    let lost = lost.iter().map(|id| name(id).unwrap_or_else(stranger)).collect();
    let follower = if trio.leader() == Some(MemberId(1)) { 2 } else { 1 };
    match trio.ask_action(follower, Action::FinishUpgrade { ruleset: NEXT, lost }) {
        Response::Done => String::new(),
        Response::Refused(refusal) => refusal.why.to_string(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn raise_delay_starts_with_last_upgrade_and_resets_on_downgrade() {
    let mut trio = Trio::steady(Mode::Auto);
    run_version(&mut trio, &[1, 2], NEXT, Raise::After(WAIT));
    assert!(warnings(&trio).contains("an upgrade is in progress"), "{}", warnings(&trio));
    for ruleset in [NEXT, RULESET, NEXT] {
        run_version(&mut trio, &[3], ruleset, Raise::After(WAIT));
        trio.run(WAIT / 2);
        assert_eq!(in_force(&trio), RULESET);
    }
    assert!(warnings(&trio).contains(", or it happens in"), "{}", warnings(&trio));
    trio.kill(MemberId(3));
    trio.run(WAIT);
    assert_eq!(in_force(&trio), RULESET, "a member that is down may come back as it was");
    trio.restart(MemberId(3));
    run_version(&mut trio, &[3], NEXT, Raise::After(WAIT));
    trio.run(WAIT);
    assert_eq!(in_force(&trio), NEXT);
    assert!(!warnings(&trio).contains("upgrade"), "{}", warnings(&trio));
}

#[test]
fn finishing_upgrade_requires_every_member_upgraded_or_lost() {
    let mut trio = Trio::steady(Mode::Auto);
    run_version(&mut trio, &[1, 2], NEXT, Raise::ByHand);
    trio.run(Duration::from_secs(5));
    for (lost, why) in [(&[][..], "knows only"), (&[3], "is not lost"), (&[9], "no controller")] {
        assert!(finish(&mut trio, lost).contains(why), "{why}");
    }
    trio.kill(MemberId(3));
    trio.run(Duration::from_secs(10));
    assert!(finish(&mut trio, &[]).contains("does not respond"));
    assert_eq!(in_force(&trio), RULESET);
    assert_eq!((finish(&mut trio, &[3]), in_force(&trio)), (String::new(), NEXT));
    assert!(finish(&mut trio, &[3]).contains("already"));
    trio.run(Duration::from_secs(1));
    let events = Arc::clone(trio.view(1).ledger.events());
    assert!(events.kept.iter().any(|event| event.text.to_string().contains("without the lost")));
}
