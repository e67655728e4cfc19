//! Tests of backups and of the state that a restore builds from one.
//!
//! A rewind sets the log's cluster time back. In a certification, operators attest that the old
//! controllers are off.

use biplane_kernel::consensus::{HardState, LogEntry, Recovered};
use biplane_kernel::lease::{Proof, TenureError};
use biplane_kernel::zone::is_newer;
use biplane_model::{Lineage, is_before_restore, reasons};
use proptest::prelude::*;
use sha2::{Digest as _, Sha256};

use super::leases::holder;
use super::*;

pub(super) fn restore_of(backup: &Ledger, generation: u32) -> Restore {
    let config = backup.config().expect("configured");
    let ids = (first_member_id(backup, generation).0..).map(MemberId);
    let controllers =
        ids.zip(config.members.values()).map(|(id, it)| (id, Member { id, ..it.clone() }));
    Restore {
        lineage: Lineage::new(generation, [7; 12]),
        name: config.name.clone(),
        members: controllers.collect(),
        text: "text".to_owned(),
        routes: BTreeMap::new(),
        keep_ruleset: false,
        at: WallTime(1_800_000_000_000),
        by: "ann".to_owned(),
        reason: "fire".to_owned(),
    }
}

/// Replaces the ledger with the restored state, read back from a snapshot as controllers would read
/// it.
pub(super) fn go_on_restored(book: &mut TestLedger, restore: &Restore) -> AuditRecord {
    let (ledger, record) = restore.apply(&book.ledger).expect("it fits");
    book.ledger = Ledger::from_bytes(&ledger.pack()).expect("a snapshot");
    assert_eq!(book.ledger, ledger);
    book.term = ledger.term();
    book.forms.stop();
    record
}

#[test]
fn restore_of_backup_whose_time_is_ahead_raises_ruleset_to_allow_rewind() {
    let mut book = TestLedger::new();
    book.log(vec![Command::Raise { ruleset: 11 }]);
    let to = WallTime(1_600_000_000_000);
    let restore = Restore { at: to, ..restore_of(&book.ledger, 2) };
    let for_downgrade = Restore { keep_ruleset: true, ..restore.clone() };
    assert_eq!(for_downgrade.apply(&book.ledger).unwrap().0.ruleset(), 11);
    go_on_restored(&mut book, &restore);
    book.log(vec![Command::RewindTime { to }]);
    assert_eq!(book.ledger.wall(), to);
}

pub(super) fn certify_restore(book: &mut TestLedger, by: &str) -> AskId {
    book.counter += 1;
    let request = key(1, book.counter);
    let by = by.to_owned();
    let reason = String::new();
    let group = group("shop");
    let plane = plane("west");
    match book.settle(Command::Certify { request, by, group, plane, fence: None, reason }) {
        Outcome::Asked(ask) => ask,
        other => panic!("{other:?}"),
    }
}

/// Returns a ledger with a token, an excluded plane, a freeze, a finished and a running switchover,
/// an open confirmation round and an alarm.
fn busy() -> TestLedger {
    let mut book = TestLedger::empty();
    book.log(vec![Command::Raise { ruleset: 8 }]);
    book.log(vec![Command::Configure(Box::new(cluster()))]);
    book.all_report("web=uu imap=uu");
    let Outcome::Switchover(id, _) = book.switch(Kind::Forced, "mail", "west") else { panic!() };
    for event in [Event::Route, Event::Verify, Event::Verified] {
        assert!(refused(&book.advance(id, event)).is_empty());
    }
    let mut freeze = book.freeze(true);
    let drain = book.drain("east", true);
    if let Command::Freeze { groups, .. } = &mut freeze {
        *groups = [group("mail")].into();
    }
    let raised = vec![condition(AlarmKind::Held, "shop")];
    let token = book.token("bob", token());
    book.log(vec![freeze, drain, token, Command::Alarms { raised, cleared: Vec::new() }]);
    book.switch(Kind::Planned, "shop", "west");
    book.ask("shop");
    book
}

#[test]
fn restore_keeps_operator_decisions_and_ends_work_in_progress() {
    let mut book = busy();
    let old = book.ledger.clone();
    let record = go_on_restored(&mut book, &restore_of(&old, 2));
    let new = &book.ledger;
    assert_eq!((new.tokens(), new.drained()), (old.tokens(), old.drained()));
    assert_eq!((book.on("shop"), book.on("mail")), ("east".to_owned(), "west".to_owned()));
    for (name, route) in old.routes().iter() {
        assert_eq!(new.routes()[name].epoch, Epoch { generation: 2, ..route.epoch });
    }
    let frozen = |ledger: &Ledger, name: &str| ledger.groups()[&group(name)].frozen.clone();
    assert_eq!(frozen(new, "mail"), frozen(&old, "mail"));
    assert_eq!(frozen(new, "shop"), Some(reasons::frozen_by_restore()));
    let states: Vec<State> = new.switchovers().values().map(|it| it.state).collect();
    assert_eq!(states, [State::Done, State::Overtaken]);
    assert!(new.observers().is_empty() && new.questions().is_empty());
    assert_eq!((new.outcomes_kept(), new.groups()[&group("shop")].question), (0, None));
    let alarms: Vec<_> = new.alarms_kept().open.values().map(|it| it.condition.kind).collect();
    assert_eq!(alarms, [AlarmKind::Restore]);
    assert!(new.events().kept.iter().take(3).eq(old.events().kept.iter().take(3)));
    assert_eq!((new.lineage().generation(), new.config_version()), (2, 2));

    let line = record.line();
    assert!(line.is_sound() && *line.before == *old.audit().head);
    assert_eq!(new.audit().stands().head, line.head);
    let reported = Restored::in_audit_entry(&line.entry.expect("text")).expect("a restore");
    assert_eq!((&reported, reported.from_index), (&*new.restores()[0], old.index()));
    assert!(matches!(book.switch(Kind::Forced, "shop", "west"), Outcome::Switchover(..)));
}

#[test]
fn restore_ends_drills_shifts_evacuations_and_approval_requests() {
    let mut arranged = TestLedger::practising();
    arranged.start(biplane_kernel::drill::DrillKind::Switch, "mail");
    let shift = arranged.shift_command("shop");
    arranged.settle(Command::Shift(shift));
    assert_eq!((arranged.ledger.drills().live.len(), arranged.ledger.shifts().live.len()), (1, 1));
    let mut evacuating = TestLedger::practising();
    let request = key(1, 99);
    let by = "ann".to_owned();
    let reason = String::new();
    let evacuate =
        EvacuateCommand { request, by, plane: plane("east"), at_once: 1, watch_ms: None, reason };
    evacuating.settle(Command::Evacuate(evacuate));
    assert!(evacuating.ledger.evacuating().is_some());
    for mut book in [arranged, evacuating, TestLedger::asked().0] {
        let restore = restore_of(&book.ledger, 2);
        go_on_restored(&mut book, &restore);
        book.all_report("web=uu imap=uu");
        book.pass(secs(3600));
        let ledger = &book.ledger;
        assert!(ledger.drills().live.is_empty() && ledger.shifts().live.is_empty());
        assert!(ledger.evacuating().is_none() && ledger.asks().values().all(|it| !it.state.live()));
        assert!(ledger.switchovers().values().all(|it| it.state == State::Overtaken));
        assert!(ledger.routes().values().all(|it| (&it.plane, it.share) == (&plane("east"), 0)));
    }
}

#[test]
fn restored_epochs_serials_and_ids_exceed_all_earlier_ones() {
    let mut book = busy();
    let backup = book.ledger.clone();
    let Outcome::Switchover(id, _) = book.switch(Kind::Forced, "mail", "east") else { panic!() };
    book.advance(id, Event::Route);
    let mut earlier = book.ledger;
    for generation in 2..5 {
        let (new, _) = restore_of(&backup, generation).apply(&backup).expect("it fits");
        assert!(is_before_restore(earlier.index(), new.revision()));
        assert!(new.routes().iter().all(|(name, it)| it.epoch > earlier.routes()[name].epoch));
        assert!(new.serials().iter().all(|(zone, it)| is_newer(*it, earlier.serials()[zone])));
        let ids = |it: &Ledger| Vec::from_iter(it.config().expect("one").members.keys().copied());
        assert!(ids(&new)[0].0 > ids(&earlier)[2].0 + 900);
        earlier = new;
    }
    for generation in 5..6 + u32::try_from(limits::RESTORES_KEPT).expect("few") {
        earlier = restore_of(&earlier, generation).apply(&earlier).expect("it fits").0;
    }
    assert_eq!(earlier.restores().len(), limits::RESTORES_KEPT);
}

#[test]
fn restore_inconsistent_with_backup_is_refused() {
    let backup = busy().ledger;
    let good = restore_of(&backup, 2);
    let routed = |name: &str, to: &str| Restore {
        routes: [(group(name), plane(to))].into(),
        ..good.clone()
    };
    let members = backup.config().expect("configured").members.clone();
    let far = limits::GENERATIONS_SKIPPED + 2;
    for (restore, error) in [
        (restore_of(&backup, 1), RestoreError::Generation(1, 1)),
        (restore_of(&backup, far), RestoreError::Generation(far, 1)),
        (Restore { members, ..good.clone() }, RestoreError::OldId(MemberId(1))),
        (routed("shed", "west"), RestoreError::NoSuchGroup(group("shed"))),
        (routed("shop", "north"), RestoreError::NoSuchPlane(plane("north"))),
    ] {
        assert_eq!(restore.apply(&backup).err(), Some(error));
    }
    let (moved, _) = routed("shop", "west").apply(&backup).expect("it fits");
    assert_eq!(moved.routes()[&group("shop")].plane, plane("west"));
}

#[test]
fn restored_exclusive_group_is_activated_only_after_certification_and_lease_expiry() {
    let mut book = TestLedger::exclusive();
    let restore = restore_of(&book.ledger, 2);
    go_on_restored(&mut book, &restore);
    let id = book.last("shop").expect("it waits to open");
    let fence = book.ledger.index();
    assert!(refused(&book.step(id, Event::Fence, None)).is_empty());
    let open = |book: &mut TestLedger, fence, proof| {
        let applied = book.step(id, Event::Activate, Some(FenceProof { fence, proof }));
        refused(&applied).first().map(|why| (*why).clone())
    };
    for agent in [holder("agent-e", 1), holder("agent-w", 2)] {
        let returned = book.return_command(&agent, fence);
        book.log(vec![returned]);
    }
    let lease = |error| Some(RefusalReason::Lease(error));
    let unaccounted = lease(TenureError::Unaccounted { left: 0 });
    assert_eq!(open(&mut book, fence, Proof::Accounted), unaccounted);
    let ask = certify_restore(&mut book, "carl");
    assert_eq!(open(&mut book, fence, Proof::Waited), lease(TenureError::Keeps {}));

    let approval = book.answer(ask, true);
    let applied = book.log(vec![approval]);
    let stands = book.ledger.index();
    assert!(applied.contains(&Applied::Waits(group("shop"), stands)), "{applied:?}");
    let stale = lease(TenureError::OtherFence { named: fence, stands });
    assert_eq!(open(&mut book, fence, Proof::Waited), stale);
    assert_eq!(open(&mut book, stands, Proof::Accounted), unaccounted);
    assert_eq!(open(&mut book, stands, Proof::Waited), None);
    let active = book.ledger.tenure(&group("shop")).and_then(|group_lease| group_lease.active());
    assert_eq!(active, Some((&plane("east"), Epoch { generation: 2, counter: 2 })));
}

#[test]
fn downgrade_restore_keeps_old_format_and_activates_no_plane() {
    let mut book = TestLedger::exclusive();
    let restore = Restore { keep_ruleset: true, ..restore_of(&book.ledger, 2) };
    go_on_restored(&mut book, &restore);
    let ledger = &book.ledger;
    assert_eq!((ledger.ruleset(), ledger.lineage()), (4, Lineage::default()));
    let text = String::from_utf8(ledger.to_bytes()).expect("JSON");
    for newer in ["\"restores\"", "\"restored\"", "\"fields\""] {
        assert!(!text.contains(newer), "{newer}");
    }
    assert!(ledger.switchovers().is_empty() && ledger.alarms_kept().open.is_empty());
    assert_eq!(ledger.tenure(&group("shop")).and_then(|lease| lease.active()), None);
}

#[test]
fn store_replay_includes_uncommitted_entries() {
    let mut book = TestLedger::empty();
    let commands = [Command::Configure(Box::new(cluster())), book.freeze(true)];
    let mut store = Recovered::default();
    for (index, command) in (1..).zip(commands) {
        let data = book.entry(vec![command]);
        book.log_bytes(&data);
        let data = data.into();
        let context = bytes::Bytes::new();
        store.entries.push(LogEntry { index, term: 1, kind: 0, data, context });
    }
    store.hard_state = HardState { term: 1, vote: 1, commit: 1 };
    let (ledger, records) = replay_store(&store).expect("a sound store");
    assert_eq!((ledger.digest(), records.len()), (book.ledger.digest(), 2));
    store.entries.remove(0);
    assert!(replay_store(&store).is_err());
}

fn summed(mut body: Vec<u8>) -> Vec<u8> {
    body.extend(Sha256::digest(&body));
    body
}

#[test]
fn backup_round_trips_and_corruption_is_detected() {
    assert_eq!(Backup::of(Ledger::default(), WallTime(5)), None);
    let backup = Backup::of(busy().ledger, WallTime(5)).expect("configured");
    let bytes = backup.to_bytes();
    assert_eq!(Backup::from_bytes(&bytes).as_ref(), Ok(&backup));
    for at in (0..bytes.len()).step_by(7) {
        let mut garbled = bytes.clone();
        garbled[at] ^= 1;
        assert!(Backup::from_bytes(&garbled).is_err() && Backup::from_bytes(&bytes[..at]).is_err());
    }
    let with = |change: fn(&mut BackupHeader)| {
        let mut other = backup.clone();
        change(&mut other.header);
        Backup::from_bytes(&other.to_bytes()).err()
    };
    assert_eq!(with(|it| it.biplane_backup = 2), Some(BackupError::Newer("format", 2)));
    assert_eq!(with(|it| it.ruleset = 99), Some(BackupError::Newer("ruleset", 99)));
    assert!(matches!(with(|it| it.index += 1), Some(BackupError::Damaged(_))));
}

proptest! {
    #[test]
    fn random_bytes_with_valid_checksum_are_rejected_as_backup(rest: Vec<u8>) {
        let body = [b"{\"biplane_backup\":1}\n".as_slice(), &rest].concat();
        prop_assert!(Backup::from_bytes(&summed(body)).is_err());
    }
}
