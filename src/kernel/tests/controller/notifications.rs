//! Tests of alarm delivery, with receivers that accept, refuse or delay messages.

use biplane_kernel::ledger::{AlarmKind, Format, Notify, NotifyKind};
use biplane_model::NotifyName;

use super::*;

type ReceiverResponse = Result<ReceiptOutcome, String>;

/// Returns a cluster that notifies the receiver `pager`, whose responses `answer` computes. `alive`
/// is the heartbeat interval in seconds, or 0 for none.
fn with_receiver(format: Option<Format>, alive: u64, answer: fn(&str) -> ReceiverResponse) -> Trio {
    with_webhook("http://192.0.2.1/", format, alive, answer)
}

fn with_webhook(
    url: &str,
    format: Option<Format>,
    alive: u64,
    answer: fn(&str) -> ReceiverResponse,
) -> Trio {
    let mut cluster = settings::cluster(Mode::Auto);
    settings::slow_down(&mut cluster);
    let kind = NotifyKind::Webhook { url: url.to_owned() };
    let timeout = Duration::from_secs(1);
    let alive = Some(Duration::from_secs(alive));
    let alive = alive.filter(|alive| !alive.is_zero());
    let pager = NotifyName::new("pager").expect("a good name");
    cluster.notify.insert(
        pager,
        Notify {
            kind,
            format,
            timeout,
            alive,
            console: None,
            site: None,
            audience: Default::default(),
        },
    );
    let mut trio = Trio::of(cluster);
    trio.pager.receiver = answer;
    trio.run_until("both planes up", |t| {
        t.configured() && t.view(1).status(t.now).groups.iter().all(|g| g.decision == "stay")
    });
    trio.run(Duration::from_secs(10));
    trio
}

/// Returns the number of accepted messages that contain `words`.
fn taken(trio: &Trio, words: &str) -> usize {
    trio.pager.told.borrow().iter().filter(|body| body.contains(words)).count()
}

fn alarm(trio: &Trio, kind: AlarmKind) -> Option<String> {
    let alarms = trio.view(1).alarms();
    alarms.iter().find(|alarm| alarm.kind == kind).map(|alarm| alarm.text.clone())
}

/// Takes both planes down and waits for the `held` alarm.
fn both_down(trio: &mut Trio) {
    trio.set_plane("west", false);
    trio.run(Duration::from_secs(5));
    trio.set_plane("east", false);
    trio.run_until("held", |t| alarm(t, AlarmKind::Held).is_some());
}

#[test]
fn permanently_refused_message_does_not_block_later_ones() {
    let mut trio = with_receiver(None, 1, |body| {
        if body.contains(r#""kind":"held""#) {
            return Ok(ReceiptOutcome::Refused("status 400: no such field".to_owned()));
        }
        Ok(ReceiptOutcome::Told)
    });
    both_down(&mut trio);
    trio.run_until("an alarm that says so", |t| alarm(t, AlarmKind::Notify).is_some());
    let output = alarm(&trio, AlarmKind::Notify).expect("there is one");
    assert!(output.contains("held of shop: status 400: no such field"), "{output}");
    trio.run_until("the next one", |t| taken(t, r#""kind":"notify""#) == 1);
    // The receiver accepts heartbeats throughout, which does not clear the alarm.
    trio.run(limits::NOTIFY_REFUSED_STANDS / 2);
    assert!(alarm(&trio, AlarmKind::Notify).is_some());
    trio.run(limits::NOTIFY_REFUSED_STANDS / 2 + limits::ALARM_CLEARS * 2);
    assert_eq!(alarm(&trio, AlarmKind::Notify), None);
}

#[test]
fn receiver_refusing_everything_alarms_without_notification_loop() {
    let mut trio =
        with_receiver(None, 0, |_| Ok(ReceiptOutcome::Refused("status 404: no_team".to_owned())));
    both_down(&mut trio);
    trio.run_until("an alarm that says so", |t| alarm(t, AlarmKind::Notify).is_some());
    trio.run(limits::NOTIFY_REFUSED_STANDS * 3);
    assert!(alarm(&trio, AlarmKind::Notify).is_some(), "it has taken nothing since");
    let view = trio.view(1);
    let events = view.ledger.events().kept.iter();
    let about = events.filter(|event| event.text.legacy().contains("notify")).count();
    assert!(about <= 2, "{about}");
}

#[test]
fn accepted_heartbeats_do_not_hide_failing_notices() {
    let mut trio = with_receiver(None, 1, |body| {
        if body.contains(r#""alive""#) {
            return Ok(ReceiptOutcome::Told);
        }
        Err("no connection".to_owned())
    });
    both_down(&mut trio);
    trio.run_until("an alarm", |t| alarm(t, AlarmKind::Notify).is_some());
    let output = alarm(&trio, AlarmKind::Notify).expect("there is one");
    assert_eq!(output, "`pager` cannot receive alarms: no connection");
    trio.run(Duration::from_secs(60));
    assert!(alarm(&trio, AlarmKind::Notify).is_some());
}

#[test]
fn retry_after_of_busy_receiver_is_honoured_up_to_limit() {
    for (wants, comes) in [(40, 40), (86_400, limits::NOTIFY_BUSY_MAX.as_secs())] {
        let answer: fn(&str) -> ReceiverResponse = if wants == 40 {
            |_| Ok(ReceiptOutcome::Busy { why: "429".to_owned(), after_ms: Some(40_000) })
        } else {
            |_| Ok(ReceiptOutcome::Busy { why: "429".to_owned(), after_ms: Some(86_400_000) })
        };
        let mut trio = with_receiver(None, 0, answer);
        both_down(&mut trio);
        trio.run(Duration::from_secs(5));
        trio.pager.receiver = |_| Ok(ReceiptOutcome::Told);
        trio.run(Duration::from_secs(comes - 15));
        assert_eq!(taken(&trio, "held"), 0, "{wants}");
        trio.run(Duration::from_secs(20));
        assert_eq!(taken(&trio, "held"), 1, "{wants}");
    }
}

#[test]
fn message_that_keeps_failing_lets_next_one_go_first() {
    let mut trio = with_receiver(None, 0, |body| {
        if body.contains(r#""kind":"held""#) {
            return Ok(ReceiptOutcome::Busy { why: "status 500".to_owned(), after_ms: None });
        }
        Ok(ReceiptOutcome::Told)
    });
    both_down(&mut trio);
    trio.run_until("that it cannot be told", |t| alarm(t, AlarmKind::Notify).is_some());
    assert_eq!(taken(&trio, "notify"), 0);
    trio.run(limits::NOTIFY_PAUSE_MAX * 6);
    // The receiver has shown twice that it works, and does not get that notice a third time.
    assert_eq!(taken(&trio, r#""phase":"raised","#), 2);
    let output = alarm(&trio, AlarmKind::Notify).expect("it stands");
    assert!(output.contains("status 500"), "{output}");
    assert!(trio.view(1).ledger.alarms_kept().notices.is_empty(), "the failing one is dropped");
}

#[test]
fn outage_of_receiver_loses_no_notice_and_keeps_each_alarms_order() {
    // The outage ends before an attempt with the oldest notice, or before one with another.
    for (format, seconds) in [(None, 150), (None, 210), (None, 270), (Some(Format::Slack), 210)] {
        let down = |_: &str| Ok(ReceiptOutcome::Busy { why: "503".to_owned(), after_ms: None });
        let mut trio = with_receiver(format, 0, down);
        both_down(&mut trio);
        trio.set_plane("east", true);
        trio.run(Duration::from_secs(seconds));
        trio.pager.receiver = |_| Ok(ReceiptOutcome::Told);
        trio.run(limits::NOTIFY_PAUSE_MAX * 2);
        let reported = trio.pager.told.borrow().concat();
        let ledger = Arc::clone(&trio.view(1).ledger);
        assert!(ledger.alarms_kept().notices.is_empty(), "{seconds} s");
        assert_eq!(reported.matches(r#""kind":"held""#).count(), 2, "{seconds} s: {reported}");
        assert_eq!(reported.matches(r#""kind":"notify""#).count(), 2, "{seconds} s: {reported}");
        let bodies = trio.pager.told.borrow().clone();
        let first = bodies.iter().find(|body| body.contains(r#""kind":"held""#));
        assert!(first.is_some_and(|body| body.contains(r#""phase":"raised""#)), "{first:?}");
    }
}

#[test]
fn even_short_failover_sends_start_and_end_notices() {
    let mut trio = with_receiver(None, 0, |_| Ok(ReceiptOutcome::Told));
    trio.set_plane("east", false);
    trio.run_until("moved", |t| t.all_on("west") && t.last_state() == "done");
    trio.run(Duration::from_secs(2));
    let reported = trio.pager.told.borrow().clone();
    let failovers: Vec<serde_json::Value> = reported
        .iter()
        .map(|body| serde_json::from_str(body).expect("JSON"))
        .filter(|message: &serde_json::Value| message["kind"] == "failover")
        .collect();
    let [begun, ended] = &failovers[..] else { panic!("{failovers:#?}") };
    assert_eq!((&begun["phase"], &ended["phase"]), (&"raised".into(), &"cleared".into()));
    let text = begun["text"].as_str().expect("a text");
    assert!(text.starts_with("shop fails over from east to west: web is down on east ("), "{text}");
    let text = ended["text"].as_str().expect("a text");
    assert!(text.starts_with("shop has moved from east to west, and is served there, "), "{text}");
}

#[test]
fn open_alarms_are_repeated_to_alertmanager_until_cleared() {
    let format = Some(Format::Alertmanager);
    let mut trio = with_receiver(format, 0, |_| Ok(ReceiptOutcome::Told));
    both_down(&mut trio);
    trio.run(Duration::from_secs(200));
    // Expect the notice with an id once, and about three repeats without one.
    let with_id = r#"[{"id":"#;
    let repeated = taken(&trio, r#""kind":"held""#) - taken(&trio, with_id).min(1);
    assert!((3..=4).contains(&repeated), "{repeated}");
    trio.set_plane("east", true);
    trio.run_until("over", |t| taken(t, r#""phase":"cleared""#) > 0);
    trio.run(Duration::from_secs(10));
    let before = taken(&trio, r#""kind":"held""#);
    trio.run(Duration::from_secs(200));
    assert_eq!(taken(&trio, r#""kind":"held""#), before);
}

#[test]
fn notices_beyond_batch_limit_follow_in_next_message() {
    let mut trio = with_receiver(Some(Format::Slack), 0, |_| Ok(ReceiptOutcome::Told));
    let most = limits::NOTICES_TOGETHER;
    raise_unrelated_pages(&mut trio, most + 1);
    trio.run(limits::GATEWAY_LOST + Duration::from_secs(10));
    let count = |body: &String| body.matches(r#""kind":"ahead""#).count();
    let mut sizes: Vec<usize> = trio.pager.told.borrow().iter().map(count).collect();
    sizes.retain(|size| *size > 0);
    assert_eq!(sizes, [most, 1]);
}

#[test]
fn refused_batch_is_resent_one_notice_at_a_time() {
    let mut trio = with_receiver(Some(Format::Slack), 0, |body| {
        if body.contains("edge-3 ") {
            return Ok(ReceiptOutcome::Refused("status 400: bad".to_owned()));
        }
        Ok(ReceiptOutcome::Told)
    });
    raise_unrelated_pages(&mut trio, 10);
    trio.run(limits::GATEWAY_LOST + Duration::from_secs(10));
    assert_eq!(taken(&trio, r#""kind":"ahead""#), 9);
    assert!(alarm(&trio, AlarmKind::Notify).is_some_and(|text| text.contains("edge-3")));
}

#[test]
fn chat_gets_one_message_for_many_gateways_that_are_lost_together() {
    let mut trio = with_receiver(Some(Format::Slack), 0, |_| Ok(ReceiptOutcome::Told));
    lose_gateways(&mut trio, 10);
    trio.run(limits::GATEWAY_LOST + Duration::from_secs(10));
    assert_eq!(taken(&trio, r#""kind":"gateway-lost""#), 1);
}

/// Raises the alarm `gateway-lost` for `count` gateways.
fn lose_gateways(trio: &mut Trio, count: usize) {
    let epoch = trio.view(1).routes[&group("shop")].epoch;
    for number in 0..count {
        trio.other_gateway_says(&format!("edge-{number}"), epoch);
    }
}

/// Raises the alarm `ahead` for `count` gateways. Unlike lost gateways, they make no incident, so each is a notice.
fn raise_unrelated_pages(trio: &mut Trio, count: usize) {
    // The cluster does not raise its own epoch that far, so the alarms stay.
    let epoch = "1000000.1".parse().expect("an epoch");
    for number in 0..count {
        trio.other_gateway_says(&format!("edge-{number}"), epoch);
    }
}

fn assert_each_gateway_was_reported_once(trio: &Trio, count: usize) {
    for number in 0..count {
        let words = format!(r#""kind":"ahead","subject":"edge-{number}""#);
        assert_eq!(taken(trio, &words), 1, "edge-{number}");
    }
}

#[test]
fn alarm_storm_stays_within_the_rate_limit_of_each_chat() {
    const STORM: usize = 101;
    let card = Format::Template(r#"{"type":"AdaptiveCard"}"#.to_owned());
    let workflow = "https://a.logic.azure.com/workflows/1";
    // Each service allows `allowed` messages in `seconds`.
    for (format, alarms, seconds, allowed) in
        [(Format::Wecom, STORM, 60, 20), (Format::Feishu, STORM, 1, 5), (card, 26, 300, 25)]
    {
        let mut trio = with_webhook(workflow, Some(format), 0, |_| Ok(ReceiptOutcome::Told));
        raise_unrelated_pages(&mut trio, alarms);
        let mut sent = vec![0];
        for _ in 0..600 {
            trio.run(Duration::from_secs(1));
            sent.push(trio.pager.told.borrow().len());
        }
        let busiest = sent.windows(seconds + 1).map(|span| span[seconds] - span[0]).max();
        assert!(busiest.is_some_and(|count| count <= allowed), "{busiest:?} in {seconds} s");
        assert_each_gateway_was_reported_once(&trio, alarms);
    }
}

#[test]
fn long_rate_limit_of_a_chat_skips_no_notice() {
    let busy = |_: &str| Ok(ReceiptOutcome::Busy { why: "410100".to_owned(), after_ms: Some(1) });
    // The oldest notice is set aside at every second attempt, so try both.
    for lasts in [60, 66] {
        let mut trio = with_receiver(Some(Format::Dingtalk), 0, busy);
        raise_unrelated_pages(&mut trio, 3);
        trio.run(limits::GATEWAY_LOST + Duration::from_secs(lasts));
        assert!(alarm(&trio, AlarmKind::Notify).is_some());
        trio.pager.receiver = |_| Ok(ReceiptOutcome::Told);
        trio.run(Duration::from_secs(20));
        assert_each_gateway_was_reported_once(&trio, 3);
    }
}
