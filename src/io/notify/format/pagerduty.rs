//! The format of PagerDuty's Events API v2, with one event for each message. A cleared alarm
//! resolves the incident that it triggered.

use biplane_kernel::ledger::Phase;
use serde_json::{Value, json};

use super::super::limits;
use super::message::{Bundle, Message};

pub(super) fn event(bundle: &Bundle, routing_key: &str) -> Result<Value, String> {
    let message = bundle.messages.first().ok_or("there is nothing to send")?;
    let Message { cluster, phase, alarm, kind, subject, text, at, .. } = message;
    let action = match phase {
        Phase::Raised => "trigger",
        Phase::Acknowledged => "acknowledge",
        Phase::Cleared => "resolve",
    };
    let mut payload = json!({
        "summary": format!("{cluster}: {text}").chars().take(limits::SUMMARY_CHARS).collect::<String>(),
        "source": cluster,
        "severity": if kind.wakes() { "critical" } else { "warning" },
        "timestamp": at.to_string(),
        "component": subject,
        "class": kind.as_str(),
        "custom_details": { "alarm": alarm, "text": text, "plane": message.plane },
    });
    if let Some(group) = &message.group {
        payload["group"] = json!(group);
    }
    if let Some(team) = &message.team {
        payload["custom_details"]["team"] = json!(team);
    }
    let mut event = json!({
        "routing_key": routing_key,
        "event_action": action,
        "dedup_key": format!("biplane/{cluster}/{alarm}"),
        "client": "Biplane",
        "payload": payload,
    });
    if let Some(url) = &message.url {
        event["client_url"] = json!(url);
        event["links"] = json!([{ "href": url, "text": "Open in the Biplane console" }]);
    }
    Ok(event)
}
