//! Golden-file tests: every later version must read the entries and snapshots of a released
//! version, with the same result.

use std::path::PathBuf;

use biplane_kernel::lease::{Proof, RegisteredHolder};
use biplane_kernel::ledger::HookReceipt;
use biplane_kernel::switchover::{Hook, Intervention};

use super::calendar::story_of_freezes;
use super::devices::{ask_device, confirm, device_failed};
use super::drills::story_5;
use super::leases::{exclusive, holder};
use super::months::story_of_months;
use super::shifts::story_of_shifts;
use super::*;
use super::{evacuations::story_of_evacuations, gateways::story_of_gateways};

/// Returns the committed golden file. If the environment variable `REWRITE` is set, a missing file
/// is created from `now`. An existing one may be of a released ruleset, so it is never overwritten.
pub(super) fn golden(name: &str, now: &[u8]) -> Vec<u8> {
    let path = PathBuf::from("../../tests/data/golden/ledger").join(name);
    if std::env::var_os("REWRITE").is_some() && !path.exists() {
        std::fs::write(&path, now).expect("tests/data/golden can be written");
    }
    std::fs::read(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Returns a log of ruleset 1 in which every command is accepted, as pairs of golden file name and
/// command.
fn story() -> Vec<(&'static str, Command)> {
    let asked = QuestionId { term: 1, index: 6 };
    let decided = SwitchoverId { index: 8, nth: 0 };
    let mut book = TestLedger::new();
    vec![
        ("configure", Command::Configure(Box::new(cluster()))),
        ("tick", Command::Tick {}),
        ("report", report(1, (1, 1), false, "web=uu stats=gu imap=u?")),
        (
            "observer-lost",
            Command::ObserverLost { observer: MemberId(1), incarnation: Incarnation(1) },
        ),
        ("freeze", book.freeze(false)),
        ("question", question(&["shop"])),
        ("ballot", ballot(asked, 1, (1, 2), false, "web=du")),
        (
            "decide",
            Command::Decide {
                question: asked,
                moves: vec![Move {
                    group: group("shop"),
                    to: plane("west"),
                    base: Epoch { generation: 1, counter: 1 },
                }],
            },
        ),
        (
            "advance",
            Command::Advance {
                switchover: decided,
                event: Event::Route,
                question: Some(asked),
                proof: None,
                converging: vec!["gateway edge-1".into()],
                note: "a note".into(),
                verification: None,
            },
        ),
        (
            "switch",
            Command::Switch(SwitchCommand {
                idempotency: Some(("key".to_owned(), "00ff".to_owned())),
                ..book.switch_command(Kind::Planned, "mail", "west")
            }),
        ),
        ("drain", book.drain("west", true)),
        ("raise", Command::Raise { ruleset: 1 }),
    ]
}

/// Like `story`, for ruleset 2, which the first entry enables.
fn story_2() -> Vec<(&'static str, Command)> {
    let mut book = TestLedger::new();
    book.counter = 10;
    vec![
        ("raise-2", Command::Raise { ruleset: 2 }),
        (
            "config-text",
            Command::ConfigText { version: 1, text: "cluster = \"test\"\n".to_owned() },
        ),
        ("token", book.token("ci", token())),
        ("token-revoke", book.token("ci", TokenChange::Revoke {})),
        ("reconfigure", Command::Reconfigure(book.config_command(1, wider()))),
    ]
}

/// Applies the commands of ruleset 3 from their golden files, and passes each name and its bytes to
/// `each`. The cluster is in `ask` mode and has an alarm receiver. Setup commands have no golden
/// file.
fn story_3(mut each: impl FnMut(&str, Vec<u8>)) -> TestLedger {
    let mut book = TestLedger::with(asking());
    let mut take = |book: &mut TestLedger, name: &str, command: Command| {
        let bytes = golden(&format!("{name}.json"), &book.entry(vec![command]));
        each(name, bytes.clone());
        let applied = book.log_bytes(&bytes);
        assert_eq!(refused(&applied), Vec::<&RefusalReason>::new(), "{name}");
        book.ledger.index()
    };
    take(&mut book, "raise-3", Command::Raise { ruleset: 3 });
    let question = book.ask("shop");
    book.all_vote(question, "web=du");
    let moves = vec![book.to("shop", "west")];
    let index = take(&mut book, "ask", Command::Ask { question, moves });
    let ask = AskId { index, nth: 0 };
    let deny = book.answer(ask, false);
    take(&mut book, "answer", deny);
    let why = "the active plane is well again".to_owned();
    take(&mut book, "ask-over", Command::AskOver { ask, why: why.into() });
    let raised = vec![condition(AlarmKind::Held, "shop")];
    let index = take(&mut book, "alarms", Command::Alarms { raised, cleared: Vec::new() });
    let alarm = AlarmId { index, nth: 0 };
    let acknowledge = book.acknowledge(alarm);
    take(&mut book, "acknowledge", acknowledge);
    let target = NotifyName::new("pager").expect("a good name");
    let notice = EventId { index, nth: 0 };
    take(&mut book, "notified", Command::Notified { target, notice });
    let cleared = vec![alarm];
    take(&mut book, "alarms-cleared", Command::Alarms { raised: Vec::new(), cleared });
    let member = MemberId(1);
    let incarnation = Incarnation(1);
    let from = "192.0.2.9".to_owned();
    let failed = Command::LoginsFailed { member, incarnation, seq: 1, count: 3, from };
    take(&mut book, "logins-failed", failed);
    let freeze = book.freeze_for(secs(60), true);
    take(&mut book, "freeze-for", freeze);
    let drain = book.drain_for("west", secs(60));
    take(&mut book, "drain-for", drain);
    book
}

/// Like `story_3`, for ruleset 4, in a cluster with an exclusive group.
fn story_4(mut each: impl FnMut(&str, Vec<u8>)) -> TestLedger {
    let mut book = TestLedger::empty();
    let mut take = |book: &mut TestLedger, name: &str, command: Command| {
        let bytes = golden(&format!("{name}.json"), &book.entry(vec![command]));
        each(name, bytes.clone());
        let applied = book.log_bytes(&bytes);
        assert_eq!(refused(&applied), Vec::<&RefusalReason>::new(), "{name}");
        book.ledger.index()
    };
    take(&mut book, "raise-4", Command::Raise { ruleset: 4 });
    take(&mut book, "configure-exclusive", Command::Configure(Box::new(exclusive())));
    let east = holder("agent-e", 1);
    let west = holder("agent-w", 2);
    let command = book.register_command(&east, "east");
    take(&mut book, "register", command);
    book.register(&west, "west", "shop");
    let behind = Command::Lag { group: group("shop"), plane: plane("west"), lag_ms: 350 };
    take(&mut book, "lag", behind);
    let Outcome::Switchover(switchover, _) = book.switch(Kind::Forced, "shop", "west") else {
        panic!("accepted")
    };
    let advance = |event, proof| {
        let converging = Vec::new();
        let note = Reason::default();
        Command::Advance {
            switchover,
            event,
            question: None,
            proof,
            converging,
            note,
            verification: None,
        }
    };
    let fence = take(&mut book, "advance-fence", advance(Event::Fence, None));
    let hook = Hook::Replication;
    let text = "14s".to_owned();
    let lag_ms = Some(14_000);
    let fence_of = Some(fence);
    let receipt = HookReceipt { hook, passed: true, text: text.into(), lag_ms, fence: fence_of };
    take(&mut book, "hook-ended", Command::HookEnded { switchover, receipt });
    let command = book.intervene_command(switchover, Intervention::Skip, Some("15s"));
    take(&mut book, "intervene", command);
    let command = book.return_command(&east, fence);
    take(&mut book, "return", command);
    let proof = Some(FenceProof { fence, proof: Proof::Accounted });
    take(&mut book, "advance-activate", advance(Event::Activate, proof));
    let command = book.started_command(&west, "west", 2);
    take(&mut book, "started", command);
    book.log(vec![advance(Event::Route, None), advance(Event::Verify, None)]);
    book.log(vec![advance(Event::Verified, None)]);
    let third = holder("agent-x", 3);
    book.register(&third, "west", "shop");
    let command = book.resign_command(&third);
    take(&mut book, "return-resigns", command);
    let command = book.remove_command(&west);
    let since = take(&mut book, "remove-holder", command);
    let seats = vec![(RegisteredHolder { plane: plane("west"), holder: west }, since)];
    take(&mut book, "forget-seats", Command::ForgetSeats { group: group("shop"), seats });
    let mut without = exclusive();
    without.groups.remove(&group("shop"));
    without.zones.remove("shop.test");
    assert_eq!(book.configure(without), Outcome::Configured(2));
    let proof = FenceProof { fence: book.ledger.index(), proof: Proof::Waited };
    take(&mut book, "dissolve", Command::Dissolve { group: group("shop"), proof });
    book
}

/// Like `story_3`, for fencing devices and fence certificates.
fn story_of_devices(mut each: impl FnMut(&str, Vec<u8>)) -> TestLedger {
    let mut book = TestLedger::with_device();
    let fence = book.fenced();
    let mut take = |book: &mut TestLedger, name: &str, command: Command| {
        let bytes = golden(&format!("{name}.json"), &book.entry(vec![command]));
        each(name, bytes.clone());
        let applied = book.log_bytes(&bytes);
        assert_eq!(refused(&applied), Vec::<&RefusalReason>::new(), "{name}");
        book.ledger.index()
    };
    let asked = take(&mut book, "ask-device", ask_device("east-1", fence));
    take(&mut book, "device-failed", device_failed("east-1", asked, fence));
    let certify = book.certify_command("ann", Some(fence));
    take(&mut book, "certify", certify);
    let asked = book.log_command(ask_device("east-1", fence));
    take(&mut book, "confirm", confirm("east-1", asked, fence));
    book
}

/// Applies the golden files of `story`. The other two observers vote like the first.
fn applied_story() -> TestLedger {
    let mut book = TestLedger::new();
    book.ledger = Ledger::default();
    for (name, command) in story() {
        let bytes = golden(&format!("{name}.json"), &book.entry(vec![command.clone()]));
        let (envelope, unknown) = Envelope::decode(&bytes).expect("a golden envelope");
        assert_eq!((envelope.commands.as_slice(), unknown.len()), (&[command][..], 0), "{name}");
        assert_eq!(envelope.encode(), bytes, "{name} is written as it was");
        if name == "decide" {
            // These two votes repeat `ballot.json`, so they have no files of their own.
            let asked = QuestionId { term: 1, index: 6 };
            let more = [2, 3].map(|observer| ballot(asked, observer, (1, 2), false, "web=du"));
            let mut both = envelope.clone();
            both.commands = [&more[..], &envelope.commands].concat();
            let applied = book.log_bytes(&both.encode());
            assert_eq!(refused(&applied), Vec::<&RefusalReason>::new(), "{name}");
            continue;
        }
        let applied = book.log_bytes(&bytes);
        assert_eq!(refused(&applied), Vec::<&RefusalReason>::new(), "{name}");
    }
    book
}

#[test]
fn golden_commands_decode_encode_and_apply_unchanged() {
    let book = applied_story();
    assert_eq!(
        (book.on("shop").as_str(), book.epoch("shop").to_string().as_str()),
        ("west", "1.2")
    );
    assert!(matches!(
        book.ledger.outcome(&key(1, 2)),
        Some(Outcome::Switchover(SwitchoverId { index: 10, nth: 0 }, false))
    ));
    assert_eq!(book.ledger.drained().len(), 1);
}

fn later_stories(mut each: impl FnMut(&str, Vec<u8>)) {
    story_of_devices(&mut each);
    story_5(&mut each);
    story_of_shifts(&mut each);
    story_of_evacuations(&mut each);
    story_of_freezes(&mut each);
    story_of_months(&mut each);
    story_of_gateways(&mut each);
    faults::story_of_faults(&mut each);
    members::story_of_members(&mut each);
    ruleset_12::story_of_rewinds(&mut each);
    databases::story_of_databases(&mut each);
    databases::story_of_orders(&mut each);
    users::story_of_users(&mut each);
    trials::story_of_trials(&mut each);
    wakings::story_of_wakings(&mut each);
    ways_in::story_of_ways_in(&mut each);
    ways_in::story_of_all_gateways(&mut each);
    standby::story_of_site_drills(&mut each);
    incidents::story_of_work(&mut each);
    databases::story_of_failed_restart(&mut each);
    databases::story_of_applications(&mut each);
}

#[test]
fn there_is_a_golden_file_for_each_command() {
    // This exhaustive match fails to compile for a new command, as a reminder to add its golden
    // file.
    let name = |command: &Command| match command {
        Command::Configure(_) => "configure",
        Command::Reconfigure(_) => "reconfigure",
        Command::ConfigText { .. } => "config-text",
        Command::Token { .. } => "token",
        Command::Tick {} => "tick",
        Command::Slow { .. } => "slow",
        Command::Report { .. } => "report",
        Command::Faults { .. } => "faults",
        Command::ObserverLost { .. } => "observer-lost",
        Command::Question { .. } => "question",
        Command::Ballot { .. } => "ballot",
        Command::Decide { .. } => "decide",
        Command::Switch(_) => "switch",
        Command::Advance { .. } => "advance",
        Command::Freeze { .. } => "freeze",
        Command::Drain { .. } => "drain",
        Command::Work { .. } => "work",
        Command::Raise { .. } => "raise",
        Command::RewindTime { .. } => "rewind-time",
        Command::Upgrade(_) => "upgrade",
        Command::Ask { .. } => "ask",
        Command::AskOver { .. } => "ask-over",
        Command::Answer { .. } => "answer",
        Command::Alarms { .. } => "alarms",
        Command::Acknowledge { .. } => "acknowledge",
        Command::Notified { .. } => "notified",
        Command::LoginsFailed { .. } => "logins-failed",
        Command::Register { .. } => "register",
        Command::Started { .. } => "started",
        Command::Return { .. } => "return",
        Command::Database { .. } => "database",
        Command::JourneyCalled { .. } => "journey-called",
        Command::Rejoin { .. } => "rejoin",
        Command::Order { .. } => "order",
        Command::RemoveHolder { .. } => "remove-holder",
        Command::ForgetSeats { .. } => "forget-seats",
        Command::Dissolve { .. } => "dissolve",
        Command::HookEnded { .. } => "hook-ended",
        Command::WakeEnded { .. } => "wake-ended",
        Command::Lag { .. } => "lag",
        Command::UsersFail { .. } => "users-fail",
        Command::WayIn { .. } => "way-in",
        Command::Withdraw { .. } => "withdraw",
        Command::HoldUsers { .. } => "hold-users",
        Command::Impact { .. } => "impact",
        Command::TrialFailed { .. } => "trial-failed",
        Command::Relieve(_) => "relieve",
        Command::Intervene(_) => "intervene",
        Command::AskDevice { .. } => "ask-device",
        Command::Confirm { .. } => "confirm",
        Command::DeviceFailed { .. } => "device-failed",
        Command::Certify { .. } => "certify",
        Command::Drill(_) => "drill",
        Command::AbortDrill { .. } => "abort-drill",
        Command::Scheduled { .. } => "scheduled",
        Command::FreezeWindow { .. } => "freeze-window",
        Command::Propose(_) => "propose",
        Command::Lost { .. } => "lost",
        Command::CutShort { .. } => "cut-short",
        Command::Shift(_) => "shift",
        Command::Evacuate(_) => "evacuate",
        Command::AbortEvacuation(_) => "abort-evacuation",
        Command::Compared { .. } => "compared",
        Command::Steer(_) => "steer",
        Command::RemoveGateway { .. } => "remove-gateway",
        Command::Outrank { .. } => "outrank",
        Command::Members(_) => "members",
        Command::SiteDrill(_) => "site-drill",
        Command::Standby(_) => "standby",
    };
    let first = [story(), story_2()].concat().into_iter();
    let mut all: Vec<_> = first.map(|(file, command)| (file.to_owned(), command)).collect();
    let mut each = |file: &str, bytes: Vec<u8>| {
        let (envelope, _) = Envelope::decode(&bytes).expect("a golden envelope");
        all.push((file.to_owned(), envelope.commands[0].clone()));
    };
    story_3(&mut each);
    story_4(&mut each);
    later_stories(&mut each);
    let reported: BTreeSet<&str> = all.iter().map(|(_, command)| name(command)).collect();
    assert_eq!(reported.len(), 69);
    for (file, command) in all {
        assert!(file.starts_with(name(&command)), "{file}");
    }
}

#[test]
fn golden_snapshot_round_trips_and_accepts_further_entries() {
    let book = applied_story();
    let bytes = golden("snapshot.json", &book.ledger.to_bytes());
    let ledger = Ledger::from_bytes(&bytes).expect("a golden snapshot");
    assert_eq!(ledger, book.ledger);
    assert_eq!(ledger.to_bytes(), bytes);
    // The compressor's output may change, so only check that the old file still decompresses.
    let packed = golden("snapshot.lz4", &book.ledger.pack());
    assert_eq!(Ledger::from_bytes(&packed), Ok(ledger.clone()));
    let mut old = TestLedger { ledger, ..book.clone() };
    let mut new = book;
    for book in [&mut old, &mut new] {
        book.report(2, "web=uu imap=dd");
    }
    assert_eq!(old.ledger.digest(), new.ledger.digest());
}

#[test]
fn ruleset_2_snapshot_round_trips() {
    let mut book = applied_story();
    for (name, command) in story_2() {
        let bytes = golden(&format!("{name}.json"), &book.entry(vec![command]));
        let applied = book.log_bytes(&bytes);
        assert_eq!(refused(&applied), Vec::<&RefusalReason>::new(), "{name}");
    }
    assert_eq!(book.ledger.config_version(), 2);
    let bytes = golden("snapshot-2.json", &book.ledger.to_bytes());
    let ledger = Ledger::from_bytes(&bytes).expect("a golden snapshot");
    assert_eq!((&ledger, ledger.to_bytes()), (&book.ledger, bytes));
}

#[test]
fn ruleset_3_snapshot_round_trips_and_keeps_timers() {
    let book = story_3(|_, _| {});
    let kinds: BTreeSet<&str> =
        book.ledger.events().kept.iter().map(|event| event.kind.as_str()).collect();
    for kind in ["ask", "alarm", "login", "freeze", "drain"] {
        assert!(kinds.contains(kind), "{kind}: {kinds:?}");
    }
    let bytes = golden("snapshot-3.json", &book.ledger.to_bytes());
    let ledger = Ledger::from_bytes(&bytes).expect("a golden snapshot");
    assert_eq!((&ledger, ledger.to_bytes()), (&book.ledger, bytes));
    assert!(ledger.next_timer().is_some(), "what ends by itself is found again");
}

#[test]
fn ruleset_4_snapshot_round_trips() {
    let book = story_4(|_, _| {});
    assert!(book.ledger.tenures().is_empty(), "the last command was the end of the last lease");
    let (mut book, ..) = TestLedger::fencing();
    book.at = 2_000;
    let bytes = golden("snapshot-4.json", &book.ledger.to_bytes());
    let ledger = Ledger::from_bytes(&bytes).expect("a golden snapshot");
    assert_eq!((&ledger, ledger.to_bytes()), (&book.ledger, bytes));
}

#[test]
fn unknown_fields_are_ignored() {
    let book = TestLedger::new();
    let text = String::from_utf8(book.entry(vec![question(&["shop"])])).expect("JSON is text");
    let text = text.replacen('{', r#"{"tenant":{"a":[1]},"#, 1);
    let text = text.replace(r#""why":"#, r#""severity":3,"why":"#);
    let (envelope, unknown) = Envelope::decode(text.as_bytes()).expect("an envelope");
    assert_eq!(envelope.commands, [question(&["shop"])]);
    assert!(unknown.is_empty());
}

#[test]
fn unknown_command_is_refused_and_rest_of_entry_is_applied() {
    let mut book = TestLedger::new();
    book.ledger = Ledger::default();
    let known = [
        Command::Configure(Box::new(cluster())),
        report(1, (1, u64::MAX), false, "web=uu"),
        question(&["shop"]),
    ];
    let text = String::from_utf8(book.entry(known.to_vec())).expect("JSON is text");
    let text = text.replace(r#""commands":["#, r#""commands":[{"teleport":{"to":"moon"}},"#);
    let applied = book.log_bytes(text.as_bytes());
    assert!(matches!(refused(&applied)[..], [RefusalReason::Unknown(_)]), "{applied:?}");
    assert!(book.ledger.config().is_some_and(|config| **config == cluster()));
    assert_eq!(book.ledger.observers()[&MemberId(1)].seq, u64::MAX);
    assert_eq!(book.ledger.questions().len(), 1);
}

#[test]
fn malformed_entry_is_refused_but_added_to_audit_log() {
    let mut book = TestLedger::new();
    let before = book.ledger.audit().count;
    for bytes in [&b"\xff\xfe"[..], b"{}", b"[]", br#"{"format":1,"commands":7}"#] {
        let applied = book.log_bytes(bytes);
        assert!(matches!(refused(&applied)[..], [RefusalReason::Unknown(_)]), "{applied:?}");
    }
    assert_eq!(book.ledger.audit().count, before + 4);
}

#[test]
fn newer_or_malformed_snapshot_is_refused() {
    let text = String::from_utf8(TestLedger::new().ledger.to_bytes()).expect("JSON is text");
    let newer = text.replacen(r#""format":1"#, r#""format":2"#, 1);
    assert_eq!(Ledger::from_bytes(newer.as_bytes()), Err(SnapshotError::Newer(2)));
    for bytes in [&b""[..], b"{}", br#"{"format":1}"#, br#"{"format":1,"ledger":[]}"#] {
        assert!(matches!(Ledger::from_bytes(bytes), Err(SnapshotError::Unreadable(_))));
    }
}

/// Returns a longer log of ruleset 1 with outages, refusals, leader changes and moves back, as
/// pairs of term and entry.
fn log_of_this_ruleset() -> Vec<(u64, Vec<u8>)> {
    let mut log = vec![(1, TestLedger::new().entry(vec![Command::Configure(Box::new(cluster()))]))];
    let mut book = TestLedger::new();
    let mut take = |book: &mut TestLedger, command: Command| {
        let bytes = book.entry(vec![command]);
        log.push((book.term, bytes.clone()));
        book.log_bytes(&bytes);
    };
    for observer in 1..=3 {
        take(&mut book, report(observer, (1, 1), false, "web=uu stats=uu imap=uu"));
    }
    for round in 0_u64..40 {
        let up = if round % 2 == 0 { "web=du" } else { "web=ud" };
        let asked = QuestionId { term: book.term, index: book.ledger.index() + 1 };
        take(&mut book, question(&["shop"]));
        for observer in 1..=3 {
            take(&mut book, ballot(asked, observer, (1, 2 + round), round % 7 == observer, up));
        }
        let target = if book.on("shop") == "east" { "west" } else { "east" };
        let moves = vec![book.to("shop", target)];
        take(&mut book, Command::Decide { question: asked, moves });
        if let Some(id) = book.last("shop") {
            for event in [Event::Route, Event::Verify, Event::Verified] {
                take(&mut book, advance(id, event, Some(asked)));
            }
        }
        book.at += 900_000;
        let thaw = book.freeze(round % 5 == 4);
        take(&mut book, thaw);
        let switch = book.switch_command(Kind::Planned, "mail", "west");
        take(&mut book, Command::Switch(switch));
        book.term += round % 3;
        take(&mut book, Command::Tick {});
    }
    log
}

#[test]
fn golden_log_of_ruleset_1_yields_golden_digest() {
    let lines: Vec<u8> = log_of_this_ruleset()
        .into_iter()
        .flat_map(|(term, bytes)| [format!("{term} ").into_bytes(), bytes, b"\n".to_vec()].concat())
        .collect();
    let text = String::from_utf8(golden("ruleset-1.log", &lines)).expect("JSON is text");
    let mut ledger = Ledger::default();
    let mut moved = 0;
    for line in text.lines() {
        let (term, entry) = line.split_once(' ').expect("a term and an entry");
        let applied =
            ledger.apply(ledger.index() + 1, term.parse().expect("a term"), entry.as_bytes());
        moved += applied.iter().filter(|change| matches!(change, Applied::Routed(_))).count();
    }
    assert!(moved > 3, "a log in which nothing moves proves nothing: {moved}");
    let digest = String::from_utf8(golden("ruleset-1.digest", ledger.digest().as_bytes()));
    assert_eq!(digest.expect("hex"), ledger.digest());
}
