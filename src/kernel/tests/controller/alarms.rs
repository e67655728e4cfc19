//! Tests of approval requests, alarms and notifications, with three controllers and across changes
//! of leader.

use biplane_kernel::ledger::{AlarmKind, Notify, NotifyKind, limits as ledger_limits};
use biplane_model::{AlarmId, AskId, NotifyName};

use super::*;

/// Returns a cluster that sends alarms and heartbeats to the receiver `pager`.
pub(super) fn with_pager(mode: Mode) -> Trio {
    let mut cluster = settings::cluster(mode);
    let kind = NotifyKind::Webhook { url: "http://192.0.2.1/".to_owned() };
    let timeout = Duration::from_secs(1);
    let alive = Some(Duration::from_secs(30));
    let pager = NotifyName::new("pager").expect("a good name");
    cluster.notify.insert(
        pager,
        Notify {
            kind,
            format: None,
            timeout,
            alive,
            console: None,
            site: None,
            audience: Default::default(),
        },
    );
    let mut trio = Trio::of(cluster);
    trio.run_until("both planes up", |t| {
        t.configured() && t.view(1).status(t.now).groups.iter().all(|g| g.decision == "stay")
    });
    trio
}

fn ask_of(trio: &Trio) -> Option<AskStatus> {
    trio.view(1).asks().into_iter().next()
}

fn answer(trio: &mut Trio, ask: AskId, approve: bool) -> Response {
    trio.ask_action(2, Action::Answer { ask, approve, reason: "seen".to_owned() })
}

pub(super) fn alarm_of(trio: &Trio, kind: AlarmKind) -> Option<AlarmId> {
    trio.view(1).alarms().iter().find(|alarm| alarm.kind == kind).map(|alarm| alarm.id)
}

/// Returns the phases of the delivered notices for one kind of alarm, without duplicates.
pub(super) fn notified_phases(trio: &Trio, kind: &str) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let messages = trio.pager.told.borrow();
    let read = |body: &String| -> Option<String> {
        let message: serde_json::Value = serde_json::from_str(body).expect("JSON");
        let of_kind = message["kind"] == kind && seen.insert(message["id"].to_string());
        of_kind.then(|| message["phase"].as_str().expect("a phase").to_owned())
    };
    messages.iter().filter_map(read).collect()
}

#[test]
fn approval_moves_group_after_fresh_votes() {
    let mut trio = Trio::steady(Mode::Ask);
    trio.set_plane("east", false);
    trio.run_until("an ask", |t| ask_of(t).is_some());
    let ask = ask_of(&trio).expect("an ask");
    assert_eq!((ask.state.as_str(), ask.to.as_str()), ("open", "west"));
    assert!(trio.view(3).status(trio.now).groups[0].ask == Some(ask.id));
    trio.run(Duration::from_secs(5));
    assert!(alarm_of(&trio, AlarmKind::Ask).is_some());
    assert!(trio.all_on("east"), "nothing moves before the answer");
    assert!(matches!(answer(&mut trio, ask.id, true), Response::Done));
    trio.run_until("done", |t| t.last_state() == "done" && t.all_on("west"));
    let record = trio.view(1).switchovers().next().expect("there is one");
    assert_eq!((record.kind.as_str(), record.by.as_str()), ("approved", "operator"));
    let ended = trio.view(1).ask(ask.id).expect("it is kept");
    assert_eq!(ended.switchover.map(|id| id.to_string()), Some(record.id));
    trio.run_until("no alarm", |t| t.view(1).alarms().is_empty());
}

#[test]
fn request_closes_on_recovery_and_late_approval_moves_nothing() {
    let mut trio = Trio::steady(Mode::Ask);
    trio.set_plane("east", false);
    trio.run_until("an ask", |t| ask_of(t).is_some());
    let ask = ask_of(&trio).expect("an ask").id;
    trio.set_plane("east", true);
    trio.run_until("over", |t| t.view(1).ask(ask).is_some_and(|ask| ask.state == "over"));
    let why = trio.view(1).ask(ask).and_then(|ask| ask.why).expect("why");
    assert_eq!(why, "the active plane is healthy again");
    let reply = answer(&mut trio, ask, true);
    assert!(matches!(&reply, Response::Refused(r) if r.kind == RefusalKind::Conflict), "{reply:?}");
    trio.run(Duration::from_secs(10));
    assert!(trio.all_on("east"));
}

#[test]
fn approval_during_recovery_is_judged_by_fresh_votes() {
    let mut trio = Trio::steady(Mode::Ask);
    trio.set_plane("east", false);
    trio.run_until("an ask", |t| ask_of(t).is_some());
    let ask = ask_of(&trio).expect("an ask").id;
    // The plane recovers at the moment of the approval, while reports still say that it is down.
    trio.set_plane("east", true);
    answer(&mut trio, ask, true);
    trio.run_until("over", |t| t.view(1).ask(ask).is_some_and(|ask| ask.state == "over"));
    assert!(trio.all_on("east"), "the ballots after the answer say that it is up");
}

#[test]
fn approval_survives_leader_change() {
    let mut trio = Trio::steady(Mode::Ask);
    trio.set_plane("east", false);
    trio.run_until("an ask", |t| ask_of(t).is_some());
    let ask = ask_of(&trio).expect("an ask").id;
    // Keep the votes of the following round from reaching the leader before it dies.
    let leader = trio.leader().expect("a leader");
    trio.network.mute = trio.nodes.keys().copied().filter(|id| *id != leader).collect();
    let reply =
        trio.ask_action(leader.0, Action::Answer { ask, approve: true, reason: String::new() });
    assert!(matches!(reply, Response::Done), "{reply:?}");
    assert!(trio.all_on("east"));
    trio.kill(leader);
    trio.network.mute.clear();
    trio.run_until("moved by the successor", |t| t.all_on("west"));
    let view = trio.views().next().expect("a view").clone();
    assert_eq!(view.switchovers().next().expect("there is one").kind, "approved");
}

#[test]
fn denied_request_is_not_repeated_during_same_outage() {
    let mut trio = Trio::steady(Mode::Ask);
    trio.set_plane("east", false);
    trio.run_until("an ask", |t| ask_of(t).is_some());
    let first = ask_of(&trio).expect("an ask").id;
    answer(&mut trio, first, false);
    trio.run(Duration::from_secs(60));
    assert_eq!(trio.view(1).asks().len(), 1);
    assert!(trio.all_on("east"));
    // The status and an alarm still show the problem, and how to move the group anyway.
    let because = trio.view(1).status(trio.now).groups[0].because.clone();
    assert!(
        because.contains("operator denied") && because.contains("switch shop --to west"),
        "{because}"
    );
    assert!(alarm_of(&trio, AlarmKind::Held).is_some());
    // After a recovery, the next outage creates a new request.
    trio.set_plane("east", true);
    trio.run(Duration::from_secs(10));
    assert_eq!(alarm_of(&trio, AlarmKind::Held), None);
    trio.set_plane("east", false);
    trio.run_until("another ask", |t| t.view(1).asks().len() == 2);
}

#[test]
fn unanswered_request_expires_and_is_reopened() {
    let mut trio = Trio::of({
        let mut cluster = settings::cluster(Mode::Ask);
        for group in cluster.groups.values_mut() {
            group.policy.ask_expires = Duration::from_secs(20);
        }
        cluster
    });
    trio.run_until("configured", Trio::configured);
    trio.run(Duration::from_secs(3));
    trio.set_plane("east", false);
    trio.run_until("an ask", |t| ask_of(t).is_some());
    let first = ask_of(&trio).expect("an ask").id;
    trio.run_until("over", |t| t.view(1).ask(first).is_some_and(|ask| ask.state == "over"));
    trio.run_until("another", |t| ask_of(t).is_some_and(|ask| ask.id != first));
}

/// Confirmation rounds back off to a minute apart, but the alarm stays the same one throughout.
#[test]
fn held_alarm_stays_open_between_confirmation_rounds() {
    let mut trio = with_pager(Mode::Auto);
    trio.set_plane("west", false);
    trio.run(Duration::from_secs(5));
    trio.set_plane("east", false);
    trio.run_until("an alarm", |t| alarm_of(t, AlarmKind::Held).is_some());
    let alarm = alarm_of(&trio, AlarmKind::Held);
    for _ in 0..300 {
        trio.run(Duration::from_secs(1));
        assert_eq!(alarm_of(&trio, AlarmKind::Held), alarm);
    }
    assert_eq!(notified_phases(&trio, "held"), ["raised"]);
}

#[test]
fn held_alarm_notifies_raise_acknowledge_and_clear_in_order() {
    let mut trio = with_pager(Mode::Auto);
    trio.set_plane("west", false);
    trio.run(Duration::from_secs(5));
    trio.set_plane("east", false);
    trio.run_until("an alarm", |t| alarm_of(t, AlarmKind::Held).is_some());
    let alarm = alarm_of(&trio, AlarmKind::Held).expect("an alarm");
    let reason = "on it".to_owned();
    let reply = trio.ask_action(3, Action::Acknowledge { alarm, reason });
    assert!(matches!(reply, Response::Done), "{reply:?}");
    trio.set_plane("east", true);
    trio.run_until("cleared", |t| alarm_of(t, AlarmKind::Held).is_none());
    trio.run(Duration::from_secs(2));
    assert_eq!(notified_phases(&trio, "held"), ["raised", "acknowledged", "cleared"]);
    let alive = trio.pager.told.borrow().iter().filter(|body| body.contains("\"alive\"")).count();
    assert!(alive >= 1, "the cluster says that it lives");
    let kept = trio.view(1).ledger.alarms_kept().notices.len();
    assert_eq!(kept, 0, "what everybody has is not kept");
}

#[test]
fn undelivered_notice_is_sent_by_next_leader() {
    let mut trio = with_pager(Mode::Auto);
    trio.pager.fails_all_deliveries = true;
    trio.set_plane("west", false);
    trio.run(Duration::from_secs(5));
    trio.set_plane("east", false);
    trio.run_until("an alarm", |t| alarm_of(t, AlarmKind::Held).is_some());
    trio.run_until("that nobody listens is an alarm", |t| alarm_of(t, AlarmKind::Notify).is_some());
    assert_eq!(notified_phases(&trio, "held"), Vec::<String>::new());
    trio.kill(trio.leader().expect("a leader"));
    trio.pager.fails_all_deliveries = false;
    trio.run_until("told", |t| notified_phases(t, "held") == ["raised"]);
}

#[test]
fn lost_member_raises_alarm_until_it_returns() {
    let mut trio = with_pager(Mode::Auto);
    let leader = trio.leader().expect("a leader");
    let other = trio.nodes.keys().copied().find(|id| *id != leader).expect("three");
    let watcher = trio.nodes.keys().copied().find(|id| *id != other).expect("three").0;
    trio.kill(other);
    let lost = |t: &Trio| {
        let alarms = t.view(watcher).alarms();
        alarms.iter().any(|alarm| alarm.kind == AlarmKind::MemberLost)
    };
    trio.run_until("lost", lost);
    trio.restart(other);
    trio.run_until("back", |t| !lost(t));
    assert_eq!(notified_phases(&trio, "member-lost"), ["raised", "cleared"]);
}

/// Sets this controller's wall clock `by` milliseconds ahead of the others'.
pub(super) fn skew_clock(trio: &mut Trio, id: MemberId, by: u64) {
    // Align to a whole millisecond, so that nothing is rounded.
    trio.run(Duration::from_micros(1_000 - trio.now.as_micros() % 1_000));
    let since = (trio.now.as_micros() - 1_000_000) / 1_000;
    trio.feed(id, Input::WallClock(WallTime(1_700_000_000_000 + since + by)));
}

#[test]
fn clock_offset_above_one_second_raises_alarm() {
    let mut trio = with_pager(Mode::Auto);
    let leader = trio.leader().expect("a leader");
    let other = trio.nodes.keys().copied().find(|id| *id != leader).expect("three");
    skew_clock(&mut trio, other, 1_000);
    trio.run(Duration::from_secs(30));
    assert_eq!(alarm_of(&trio, AlarmKind::Clock), None);
    let status = trio.view(leader.0).status(trio.now);
    let shown = status.members.iter().find(|controller| controller.id == other).expect("a member");
    assert_eq!(shown.clock_ms, Some(1_000));
    skew_clock(&mut trio, other, 1_001);
    trio.run_until("an alarm", |t| alarm_of(t, AlarmKind::Clock).is_some());
    skew_clock(&mut trio, other, 0);
    trio.run_until("none", |t| alarm_of(t, AlarmKind::Clock).is_none());
    assert_eq!(notified_phases(&trio, "clock"), ["raised", "cleared"]);
}

#[test]
fn gateway_alarm_flood_is_capped_and_hides_no_lost_member() {
    let mut trio = with_pager(Mode::Auto);
    let epoch = trio.view(1).routes[&group("shop")].epoch;
    for number in 0..limits::GATEWAYS {
        trio.other_gateway_says(&format!("made-up-{number}"), epoch);
    }
    let count = |t: &Trio, kind: AlarmKind, id: u64| {
        t.view(id).alarms().iter().filter(|alarm| alarm.kind == kind).count()
    };
    trio.run_until("alarms", |t| count(t, AlarmKind::More, 1) > 0);
    let leader = trio.leader().expect("a leader");
    let other = trio.nodes.keys().copied().find(|id| *id != leader).expect("three");
    trio.kill(other);
    trio.run_until("the loss is told", |t| count(t, AlarmKind::MemberLost, leader.0) == 1);
    assert_eq!(notified_phases(&trio, "member-lost"), ["raised"]);
    let alarms = trio.view(leader.0).alarms();
    let more: Vec<&AlarmStatus> = alarms.iter().filter(|a| a.kind == AlarmKind::More).collect();
    assert_eq!(more.len(), 1);
    assert_eq!(more[0].subject, "gateway-lost");
    let rest = limits::GATEWAYS - ledger_limits::ALARMS_OF_KIND;
    assert!(
        more[0].text.starts_with(&format!("at least {rest} more alarms of")),
        "{}",
        more[0].text
    );
    assert_eq!(count(&trio, AlarmKind::GatewayLost, leader.0), ledger_limits::ALARMS_OF_KIND);
    // The cluster cannot tell whether these gateways ever existed, so the alarms stay open until an
    // operator acts.
    trio.run(limits::GATEWAY_FORGOTTEN);
    assert_eq!(count(&trio, AlarmKind::GatewayLost, leader.0), ledger_limits::ALARMS_OF_KIND);
}

#[test]
fn timed_freeze_expires_without_log_entries_meanwhile() {
    let mut trio = Trio::steady(Mode::Auto);
    let freeze = Action::Freeze {
        groups: Vec::new(),
        on: true,
        reason: "release".to_owned(),
        for_ms: Some(120_000),
        abort: false,
    };
    trio.run(Duration::from_secs(10));
    assert!(matches!(trio.ask_action(1, freeze), Response::Done));
    trio.run(Duration::from_secs(5));
    let index = trio.view(1).ledger.index();
    trio.run(Duration::from_secs(100));
    assert_eq!(trio.view(1).ledger.index(), index, "nothing is logged meanwhile");
    let frozen = |t: &Trio| t.view(1).status(t.now).groups[0].frozen.is_some();
    assert!(frozen(&trio));
    trio.set_plane("east", false);
    trio.run(Duration::from_secs(5));
    assert!(trio.all_on("east"));
    trio.run_until("thawed, and moved by ballots from after that", |t| t.all_on("west"));
    assert!(!frozen(&trio));
}

#[test]
fn failed_logins_are_logged_once_and_raise_alarm() {
    let mut trio = Trio::steady(Mode::Auto);
    let failed = || Input::LoginsFailed { count: 4, from: "192.0.2.9".to_owned() };
    let other = trio.nodes.keys().copied().find(|id| Some(*id) != trio.leader()).expect("three");
    trio.feed(other, failed());
    trio.run(Duration::from_secs(30));
    assert!(alarm_of(&trio, AlarmKind::Logins).is_none(), "a person mistypes this often");
    trio.feed(other, Input::LoginsFailed { count: 6, from: "192.0.2.9".to_owned() });
    trio.run_until("an alarm", |t| alarm_of(t, AlarmKind::Logins).is_some());
    trio.run(Duration::from_secs(60));
    let view = trio.view(1);
    let logins = view.ledger.events().kept.iter().filter(|e| e.kind.as_str() == "login");
    let texts: Vec<String> = logins.map(|event| event.text.legacy()).collect();
    assert_eq!(texts.len(), 2, "{texts:?}");
    assert!(texts[0].starts_with("4 failed logins at"), "{texts:?}");
}

#[test]
fn failed_login_is_reported_before_the_third_controller_has_started() {
    let mut trio = Trio::new(Mode::Auto);
    trio.kill(MemberId(3));
    trio.run_until("a leader", |t| t.leader().is_some() && t.configured());
    let leader = trio.leader().expect("there is one");
    trio.feed(leader, Input::LoginsFailed { count: 10, from: "192.0.2.9".to_owned() });
    trio.run_until("an alarm", |t| alarm_of(t, AlarmKind::Logins).is_some());
}
