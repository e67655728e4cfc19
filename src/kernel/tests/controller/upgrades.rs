//! Tests of when a ruleset is put in force (raised): at once, after a set time or by an operator.

use biplane_kernel::consensus::LogEntry;
use biplane_kernel::ledger::{AlarmKind, Command, Envelope, FORMAT, PREVIOUS_RULESET, RULESET};
use biplane_model::MemberName;

use super::*;

const NEXT: u32 = RULESET + 1;
const WAIT: Duration = Duration::from_secs(20);

fn run_version(trio: &mut Trio, ids: &[u64], ruleset: u32, raise: Raise) {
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

fn is_on_west_with_alarm(trio: &Trio) -> bool {
    let has_alarm =
        |view: &View| view.ledger.alarms_kept().of_kind(AlarmKind::Failover).count() > 0;
    trio.views().count() == 2 && trio.all_on("west") && trio.views().all(|view| has_alarm(view))
}

/// Returns stopped controllers whose whole state is a log under `ruleset`.
fn stopped_under(ruleset: u32) -> Trio {
    let mut trio = Trio::new(Mode::Auto);
    let configure = Command::Configure(Box::new(trio.cluster.as_ref().clone()));
    let entries = Vec::from_iter((1..).zip([Command::Raise { ruleset }, configure]).map(
        |(index, command)| {
            let (at, wall) = Default::default();
            let envelope =
                Envelope { format: FORMAT, at, wall, by: MemberId(1), commands: vec![command] };
            LogEntry {
                index,
                term: 1,
                kind: 0,
                data: envelope.encode().into(),
                context: Default::default(),
            }
        },
    ));
    for id in (1..=3).map(MemberId) {
        trio.kill(id);
        let disk = trio.disks.get_mut(&id).expect("a disk");
        (disk.hard_state.term, disk.hard_state.commit) = (1, 2);
        disk.entries = entries.clone();
    }
    trio
}

fn snapshot_ruleset(trio: &Trio, id: u64) -> Option<u32> {
    let snapshot = trio.disks[&MemberId(id)].snapshot.as_ref()?;
    Some(Ledger::from_bytes(&snapshot.data).expect("a state").ruleset())
}

#[test]
fn new_cluster_fails_over_under_the_newest_rules_without_its_third_controller() {
    let mut trio = Trio::new(Mode::Auto);
    trio.kill(MemberId(3));
    trio.run(Duration::from_secs(10));
    assert_eq!(in_force(&trio), RULESET);
    trio.set_plane("east", false);
    trio.run_until("a failover with its alarm", is_on_west_with_alarm);
}

#[test]
fn old_store_is_raised_before_anything_else_is_logged() {
    for ruleset in [1, 7, 9, 11, 12, 13] {
        let mut trio = stopped_under(ruleset);
        trio.set_plane("east", false);
        for id in [1, 2] {
            trio.restart(MemberId(id));
        }
        trio.run_until("a failover with its alarm", is_on_west_with_alarm);
        let new =
            trio.disks[&MemberId(1)].entries.iter().find(|it| it.index > 2 && !it.data.is_empty());
        let (first, _) = Envelope::decode(&new.expect("an entry").data).expect("an envelope");
        assert_eq!(first.commands, [Command::Raise { ruleset: PREVIOUS_RULESET }], "{ruleset}");
        assert!(
            trio.trace.iter().any(|it| it.contains("The way back is before-ruleset-14.backup"))
        );
        // The third controller may still have the previous release.
        assert_eq!(in_force(&trio), PREVIOUS_RULESET);
        assert_eq!(snapshot_ruleset(&trio, 2), Some(PREVIOUS_RULESET));
    }
}

#[test]
fn each_raise_and_clean_stop_writes_a_snapshot() {
    let mut trio = Trio::steady(Mode::Auto);
    assert_eq!(snapshot_ruleset(&trio, 1), Some(RULESET));
    run_version(&mut trio, &[1, 2, 3], NEXT, Raise::AtOnce);
    assert_eq!([1, 2, 3].map(|id| snapshot_ruleset(&trio, id)), [Some(NEXT); 3]);
    trio.set_plane("west", false);
    trio.run(Duration::from_secs(10));
    for id in (1..=3).map(MemberId) {
        let applied = trio.nodes[&id].controller.ledger().index();
        assert!(trio.disks[&id].floor().0 < applied);
        trio.inputs.push_back((id, Input::Stopping));
        trio.run(Duration::from_millis(1));
        assert!(trio.disks[&id].floor().0 >= applied);
    }
}

#[test]
fn controller_of_a_version_before_the_previous_is_refused_until_it_is_upgraded() {
    let mut trio = Trio::steady(Mode::Auto);
    let old = (2..=3).find(|id| trio.leader() != Some(MemberId(*id))).expect("a follower");
    run_version(&mut trio, &[old], PREVIOUS_RULESET - 1, Raise::AtOnce);
    assert!(warnings(&trio).contains("runs a version before 0.4.0"), "{}", warnings(&trio));
    assert!(warnings(&trio).contains("with this version"), "{}", warnings(&trio));
    trio.set_plane("east", false);
    trio.run(Duration::from_secs(20));
    assert_eq!(trio.view(1).routes[&group("shop")].plane, plane("west"));
    assert!(!trio.view(old).in_quorum, "it must know that its routes may be old");
    trio.kill(MemberId(old));
    trio.restart(MemberId(old));
    trio.run(Duration::from_secs(5));
    assert_eq!(trio.view(old).routes[&group("shop")].plane, plane("west"));
    assert!(!warnings(&trio).contains("0.4.0"), "{}", warnings(&trio));
}
