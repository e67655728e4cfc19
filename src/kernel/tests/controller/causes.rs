//! Tests that check failures are preserved in records, events and notifications, and that every
//! outage has a record.

use biplane_kernel::ledger::{AlarmKind, Outage, OutageResult};
use biplane_kernel::switchover::Delay;

use super::alarms::{alarm_of, with_pager};
use super::*;

const REFUSED: &str = "check tcp: connection refused";

fn outages_at(trio: &Trio, node: u64) -> Vec<Outage> {
    trio.view(node).ledger.outages().collect()
}

/// Returns the messages of one kind that the receiver has accepted.
fn messages(trio: &Trio, kind: &str) -> Vec<serde_json::Value> {
    let reported = trio.pager.told.borrow();
    let all = reported.iter().map(|body| serde_json::from_str::<serde_json::Value>(body).unwrap());
    all.filter(|message| message["kind"] == kind).collect()
}

#[test]
fn failover_cause_survives_recovery_and_restart_of_all_controllers() {
    let mut trio = with_pager(Mode::Auto);
    trio.run(Duration::from_secs(10));
    trio.set_plane("east", false);
    trio.run_until("done", |t| t.last_state() == "done");
    trio.set_plane("east", true);
    trio.run(Duration::from_secs(5));
    for id in (1..=3).map(MemberId) {
        trio.kill(id);
        trio.restart(id);
    }
    trio.run(Duration::from_secs(10));

    let view = trio.view(3);
    let record = view.switchovers().next().unwrap();
    assert!(record.cause.ends_with(&format!("web down on east; {REFUSED}")), "{}", record.cause);
    assert_eq!(record.reasons.get("cause").unwrap().kind(), Some("plane_health"));
    assert_eq!(record.impact.failed_checks[0].saw, "connection refused");
    let events: Vec<String> =
        view.ledger.events().kept.iter().map(|it| it.text.to_string()).collect();
    for start in ["web is down on east".to_owned(), format!("{} started", record.id)] {
        let has_cause = |text: &String| text.starts_with(&start) && text.ends_with(REFUSED);
        assert!(events.iter().any(has_cause), "{start}: {events:#?}");
    }
    assert!(events.contains(&"web is up on east".to_owned()), "{events:#?}");
    let started = &messages(&trio, "failover")[0];
    assert!(started["text"].as_str().unwrap().ends_with(REFUSED), "{started}");
    let url = started["url"].as_str().unwrap();
    assert!(url.ends_with(&format!(":7400/#/switchover/{}", record.id)), "{url}");
    assert!(!url.contains("10.1.0.1"), "a is at the site that has failed");
    let [outage] = &outages_at(&trio, 3)[..] else { panic!("one outage") };
    assert_eq!(outage.switchover.unwrap().to_string(), record.id);
    assert_eq!(outage.end.unwrap().result, OutageResult::Moved);
}

#[test]
fn outage_without_switchover_records_cause_and_holds() {
    for (mode, west_up, kind, held) in [
        (Mode::Ask, true, AlarmKind::Ask, "waited for approval"),
        (Mode::Observe, true, AlarmKind::Held, "observe"),
        (Mode::Auto, false, AlarmKind::Held, "both planes"),
    ] {
        let mut trio = with_pager(mode);
        trio.set_plane("west", west_up);
        trio.run(Duration::from_secs(10));
        trio.set_plane("east", false);
        trio.run_until("an alarm", |t| alarm_of(t, kind).is_some());
        trio.run(Duration::from_secs(5));
        let [open] = &outages_at(&trio, 1)[..] else { panic!("one outage") };
        assert!(open.end.is_none() && !open.held.is_empty(), "{open:#?}");
        trio.set_plane("east", true);
        trio.run_until("no alarm", |t| alarm_of(t, kind).is_none());
        trio.run(Duration::from_secs(1));

        let [outage] = &outages_at(&trio, 2)[..] else { panic!("one outage") };
        assert_eq!(
            (outage.switchover, outage.end.unwrap().result),
            (None, OutageResult::Recovered)
        );
        let planes: BTreeSet<&str> =
            outage.failed_checks.iter().map(|it| it.plane.as_str()).collect();
        assert_eq!(planes.len(), if west_up { 1 } else { 2 }, "{outage:#?}");
        let reason = |it: &Delay| it.why.to_string().contains(held) && it.ms >= 5_000;
        assert!(outage.held.iter().any(reason), "{outage:#?}");
        let [raised, cleared] = &messages(&trio, kind.as_str())[..] else { panic!("two messages") };
        assert!(raised["text"].as_str().unwrap().contains("connection refused"), "{raised}");
        assert!(raised["url"].as_str().unwrap().ends_with("/#/group/shop"), "{raised}");
        assert!(
            cleared["url"].as_str().unwrap().ends_with(&format!("/#/outage/{}", outage.id)),
            "{cleared}"
        );
    }
}
