//! Tests of ruleset 11, which adds the comparison of the planes' latency and error rates: its
//! settings, its alarm, and its result in switchover records.

use biplane_model::reasons;

use super::golden::golden;
use super::*;

fn comparing() -> Cluster {
    let mut cluster = cluster();
    cluster.comparison.learn = 12;
    cluster
}

#[test]
fn comparison_settings_need_ruleset_11() {
    let mut calling = cluster();
    let callee = calling.services.keys().next().cloned().unwrap();
    calling.services.values_mut().last().unwrap().calls.push(callee);
    assert_eq!([cluster(), comparing(), calling].map(|it| it.needs_ruleset()), [1, 11, 11]);
}

#[test]
fn golden_log_of_ruleset_11_ends_in_its_golden_snapshot() {
    let mut book = TestLedger::empty();
    let mut written = Vec::new();
    let finding = reasons::plane_slow(
        &"web",
        &"east",
        &60_000_u64,
        &"west",
        &20_000_u64,
        &19_000_u64,
        &20_000_u64,
    );
    let condition = Condition {
        kind: AlarmKind::Comparison,
        subject: "shop on east".to_owned(),
        group: Some(group("shop")),
        plane: Some(plane("east")),
        text: reasons::plane_worse(&"shop", &finding, &"web", &""),
    };
    let mut log = |book: &mut TestLedger, command| {
        let entry = book.entry(vec![command]);
        book.ledger.apply(book.ledger.index() + 1, 1, &entry);
        written.extend(entry.into_iter().chain(*b"\n"));
    };
    log(&mut book, Command::Raise { ruleset: 11 });
    log(&mut book, Command::Configure(Box::new(comparing())));
    log(&mut book, Command::Alarms { raised: vec![condition], cleared: Vec::new() });
    let switch = book.switch_command(Kind::Planned, "shop", "west");
    log(&mut book, Command::Switch(switch));
    let worse = book.ledger.switchovers().values().next().unwrap().impact.worse.clone().unwrap();
    assert_eq!((worse.plane, worse.finding), (plane("east"), finding));
    assert_eq!(golden("ruleset-11.log", &written), written);
    let snapshot = golden("snapshot-11.json", &book.ledger.to_bytes());
    assert_eq!(snapshot, book.ledger.to_bytes());
    assert_eq!(Ledger::from_bytes(&snapshot), Ok(book.ledger));
}
