//! Tests each notification format against the rules of the service that receives it.

use std::time::Duration;

use biplane_kernel::ledger::{Notify, NotifyKind, Phase};
use biplane_model::NotifyName;
use serde_json::{Value, json};

use super::*;
use crate::notify::limits;

const EVERY: Duration = Duration::from_secs(60);

fn message(phase: Phase, kind: &str, text: &str) -> Value {
    let mut message = json!({
        "id": "e12-1", "cluster": "shop-prod", "phase": phase, "at": 1_800_000_060_000_u64, "alarm": "a12-0", "kind": kind,
        "subject": "shop", "group": "shop", "text": text, "raised_at": 1_800_000_000_000_u64,
    });
    if phase != Phase::Raised {
        message["acknowledged"] = json!({ "by": "ann", "at": 1_800_000_030_000_u64 });
    }
    message
}

fn alive() -> Value {
    json!({ "cluster": "shop-prod", "phase": "alive", "at": 1_800_000_060_000_u64, "node": "a", "open_alarms": 2 })
}

/// Returns the request that is posted to a receiver with this name and format.
fn letter(name: &str, format: Option<Format>, body: &Value) -> WebhookRequest {
    let kind = NotifyKind::Webhook { url: "http://192.0.2.1/".to_owned() };
    let settings = Notify {
        kind,
        format,
        timeout: EVERY,
        alive: None,
        console: None,
        site: None,
        audience: Default::default(),
    };
    let target = NotifyName::new(name).unwrap();
    let wording = settings.wording(&target);
    let reported = Notification { target, settings, id: None, body: body.to_string() };
    let local = Local { token: Some("k".repeat(32)), ..Local::default() };
    write(&reported, &wording, &local, crate::notify::TimeSource::default().now()).unwrap()
}

#[test]
fn signature_and_expiry_of_alerts_use_the_given_time() {
    let kind = NotifyKind::Webhook { url: "http://192.0.2.1/".to_owned() };
    let format = Some(Format::Alertmanager);
    let settings = Notify {
        kind,
        format,
        timeout: EVERY,
        alive: None,
        console: None,
        site: None,
        audience: Default::default(),
    };
    let target = NotifyName::new("ops").unwrap();
    let wording = settings.wording(&target);
    let body = bundle(&[message(Phase::Raised, "clock", "wrong")]).to_string();
    let reported = Notification { target, settings, id: None, body };
    let local = Local { secret: Some(vec![1; 32]), ..Local::default() };
    let sent = write(&reported, &wording, &local, WallTime(4_000_000_000_000)).unwrap();
    assert!(sent.body.contains(r#""endsAt":"2096-"#), "{}", sent.body);
    assert!(sent.fields.iter().any(|(_, value)| value.starts_with("t=4000000000,")));
}

fn posted(format: Format, body: &Value) -> Value {
    serde_json::from_str(&letter("ops", Some(format), body).body).unwrap()
}

fn bundle(messages: &[Value]) -> Value {
    json!({ "messages": messages })
}

#[test]
fn unknown_receiver_gets_native_json_unchanged() {
    let own = message(Phase::Raised, "held", "shop is held");
    let letter = letter("pager", None, &own);
    assert_eq!((letter.body, letter.content_type), (own.to_string(), "application/json"));
}

/// A receiver that is named after a chat service but sets no format may be a program that parses
/// Biplane's own JSON.
#[test]
fn chat_receiver_name_adds_fields_to_native_json() {
    for (name, field) in [("slack", "text"), ("discord", "content"), ("ops-mattermost", "text")] {
        for own in [message(Phase::Cleared, "held", "shop <is> held"), alive()] {
            let body: Value = serde_json::from_str(&letter(name, None, &own).body).unwrap();
            assert!(body[field].is_string(), "{name}: {body:#}");
            for (key, value) in own.as_object().unwrap() {
                assert_eq!(&body[key], value, "{name}: {key}");
            }
        }
    }
}

/// Alertmanager's `postableAlerts` requires string labels and annotations, RFC 3339 times, and an
/// end that is not before the start.
#[test]
fn alertmanager_alerts_have_stable_labels_and_correct_end_times() {
    let now = WallTime(1_800_000_100_000);
    let alert = |phase, kind: &str| {
        let text = bundle(&[message(phase, kind, "it \"is\" so")]).to_string();
        let alerts = alertmanager::alerts(&Bundle::read(&text).unwrap(), now, EVERY);
        alerts[0].clone()
    };
    let open = alert(Phase::Raised, "member-lost");
    for table in ["labels", "annotations"] {
        assert!(open[table].as_object().unwrap().values().all(Value::is_string), "{open:#}");
    }
    assert_eq!(open["labels"]["alertname"], "BiplaneMemberLost");
    assert_eq!(open["labels"]["severity"], "page");
    assert_eq!(open["endsAt"], WallTime(now.0 + 5 * 60_000).to_string());
    let acknowledged = alert(Phase::Acknowledged, "member-lost");
    assert_eq!(acknowledged["labels"], open["labels"], "it is the same alert");
    assert_eq!(acknowledged["annotations"]["acknowledged_by"], "ann");
    let over = alert(Phase::Cleared, "member-lost");
    assert_eq!(over["endsAt"], WallTime(1_800_000_060_000).to_string());
    // Alertmanager waits to group alerts, and would never report a failover that ends during that
    // wait.
    let over = alert(Phase::Cleared, "failover");
    assert_eq!(over["endsAt"], WallTime(now.0 + 300_000).to_string());
    let sign = json!({ "messages": [], "alive": alive() }).to_string();
    let sign = alertmanager::alerts(&Bundle::read(&sign).unwrap(), now, EVERY);
    assert_eq!(sign[0]["labels"]["alertname"], "BiplaneAlive");
}

/// Checks the rules of PagerDuty's Events API v2.
#[test]
fn pagerduty_events_respect_limits_and_share_dedup_key_per_alarm() {
    let event =
        |phase, text: &str| posted(Format::Pagerduty, &bundle(&[message(phase, "clock", text)]));
    let head = "shop-prod: ".len();
    let summary = |chars: usize| {
        let event = event(Phase::Raised, &"ö".repeat(chars - head));
        event["payload"]["summary"].as_str().unwrap().chars().count()
    };
    assert_eq!(summary(limits::SUMMARY_CHARS), limits::SUMMARY_CHARS);
    assert_eq!(summary(limits::SUMMARY_CHARS + 1), limits::SUMMARY_CHARS);
    let triggered = event(Phase::Raised, "x");
    assert_eq!(triggered["routing_key"].as_str().unwrap().len(), 32);
    let payload = &triggered["payload"];
    assert!(payload["source"].is_string());
    assert_eq!(payload["severity"], "warning");
    for (phase, action) in [
        (Phase::Raised, "trigger"),
        (Phase::Acknowledged, "acknowledge"),
        (Phase::Cleared, "resolve"),
    ] {
        let event = event(phase, "x");
        assert_eq!(event["event_action"], action);
        assert_eq!(event["dedup_key"], "biplane/shop-prod/a12-0");
    }
}

#[test]
fn chat_formats_escape_markup_and_mentions() {
    let messages =
        bundle(&[message(Phase::Raised, "held", "<!channel> a&b @here `biplane ack` *x* ")]);
    let slack = posted(Format::Slack, &messages);
    assert_eq!(slack.as_object().unwrap().len(), 1);
    let text = slack["text"].as_str().unwrap();
    assert!(
        text.starts_with("[shop-prod] Alarm: &lt;!channel&gt; a&amp;b @\u{200b}here"),
        "{text}"
    );
    let discord = posted(Format::Discord, &messages);
    let content = discord["content"].as_str().unwrap();
    assert!(
        content.contains(r"`biplane ack` \*x\*") && content.contains(r"\<!channel\>"),
        "{content}"
    );
    assert_eq!(discord["allowed_mentions"], json!({ "parse": [] }));
}

#[test]
fn chat_message_limits_lines_and_counts_omitted_alarms() {
    let lines = |count: usize| {
        let messages = vec![message(Phase::Raised, "held", "x"); count];
        let body = posted(Format::Slack, &bundle(&messages));
        body["text"].as_str().unwrap().lines().map(str::to_owned).collect::<Vec<_>>()
    };
    assert_eq!(lines(limits::CHAT_LINES).len(), limits::CHAT_LINES);
    let more = lines(limits::CHAT_LINES + 1);
    assert!(more.last().unwrap().starts_with("… and 1 more"), "{more:?}");
}

#[test]
fn long_message_is_truncated_to_chat_limit() {
    for (format, field, most) in [
        (Format::Slack, "text", limits::SLACK_CHARS),
        (Format::Discord, "content", limits::DISCORD_CHARS),
    ] {
        let chars = |text: usize| {
            let head = "[shop-prod] Alarm: ".chars().count()
                + if most == limits::DISCORD_CHARS { 2 } else { 0 };
            let body = bundle(&[message(Phase::Raised, "held", &"x".repeat(text - head))]);
            let body = posted(format.clone(), &body);
            body[field].as_str().unwrap().to_owned()
        };
        assert!(chars(most).ends_with('x') && chars(most).chars().count() == most);
        assert!(chars(most + 1).ends_with('…') && chars(most + 1).chars().count() == most);
    }
}

#[test]
fn template_values_are_escaped_and_not_expanded_again() {
    let reported = bundle(&[message(Phase::Cleared, "held", "a \"quoted\" \\ line\n")]);
    let json = r#"{"title": "${cluster} ${kind}", "body": "${text}", "key": "${token}"}"#;
    let body = posted(Format::Template(json.to_owned()), &reported);
    assert_eq!(
        (&body["title"], &body["body"]),
        (&"shop-prod held".into(), &"a \"quoted\" \\ line\n".into())
    );
    let plain = letter("ntfy", Some(Format::Template("${phase}: ${text}".to_owned())), &reported);
    assert_eq!(plain.content_type, "text/plain; charset=utf-8");
    assert_eq!(plain.body, "cleared: a \"quoted\" \\ line\n");
    // Substituted values are not expanded again.
    let sly = bundle(&[message(Phase::Raised, "held", "${token}")]);
    let plain = letter("ntfy", Some(Format::Template("${text}".to_owned())), &sly);
    assert_eq!(plain.body, "${token}");
}

#[test]
fn invalid_template_is_refused_with_reason() {
    for (text, why) in [
        ("", "empty"),
        ("${txet}", "there is no `${txet}`: there are alarm,"),
        ("${text", "has no `}`"),
        (r#"{"text": ${text}"#, "is not valid JSON"),
    ] {
        let output = biplane_model::template::check(text).unwrap_err().to_string();
        assert!(output.contains(why), "{text}: {output}");
    }
    assert_eq!(biplane_model::template::check(r#"{"text": "${text}", "at": "${at}"}"#), Ok(()));
}

const URL: &str = "https://b.example:7400/#/group/shop";

fn linked(text: &str) -> Value {
    let mut message = message(Phase::Raised, "held", text);
    message["url"] = json!(URL);
    message
}

#[test]
fn every_format_includes_console_link() {
    let one = bundle(&[linked("x")]);
    assert_eq!(posted(Format::Biplane, &linked("x"))["url"], URL);
    assert_eq!(posted(Format::Alertmanager, &one)[0]["generatorURL"], URL);
    assert_eq!(posted(Format::Pagerduty, &one)["links"][0]["href"], URL);
    assert_eq!(posted(Format::Slack, &one)["text"], format!("[shop-prod] Alarm: x <{URL}>"));
    assert_eq!(
        posted(Format::Discord, &one)["content"],
        format!(r"\[shop-prod\] Alarm: x <{URL}>")
    );
    let template = Format::Template("${message}|${url}".to_owned());
    assert_eq!(
        letter("ntfy", Some(template), &one).body,
        format!("[shop-prod] Alarm: x {URL}|{URL}")
    );
    let beside: Value = serde_json::from_str(&letter("slack", None, &linked("x")).body).unwrap();
    assert!(beside["attachments"][0]["text"].as_str().unwrap().contains(URL), "{beside:#}");
}

#[test]
fn own_json_mentions_nobody_in_a_chat() {
    let quoted = message(Phase::Raised, "held", "a < b @everyone <!channel>");
    let body = |name| letter(name, None, &quoted).body;
    let chat = body("mattermost");
    assert!(
        !chat.contains("@everyone") && !chat.contains("<!") && chat.contains("a < b"),
        "{chat}"
    );
    assert_eq!(body("ops"), quoted.to_string());
}

#[test]
fn chat_links_survive_text_truncation() {
    let many = bundle(&vec![linked(&"*".repeat(1_000)); limits::CHAT_LINES + 1]);
    for (format, field, most) in [
        (Format::Slack, "text", limits::SLACK_CHARS),
        (Format::Discord, "content", limits::DISCORD_CHARS),
    ] {
        let body = posted(format, &many);
        let text = body[field].as_str().unwrap();
        assert!(text.chars().count() <= most, "{text}");
        assert_eq!(text.matches(&format!("… <{URL}>\n")).count(), limits::CHAT_LINES, "{text}");
    }
}
