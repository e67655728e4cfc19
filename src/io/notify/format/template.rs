//! Fills a receiver's template with the fields of a message.

use biplane_model::template::filled;

use super::super::sign::ChatSignature;
use super::message::Bundle;

pub(super) fn fill(
    text: &str,
    bundle: &Bundle,
    token: &str,
    signature: Option<&ChatSignature>,
) -> Result<String, String> {
    let message = bundle.messages.first();
    let alive = bundle.alive.as_ref();
    let value = |name: &str| match (name, message, alive) {
        ("token", ..) => token.to_owned(),
        ("sign", ..) => signature.map(|it| it.sign.clone()).unwrap_or_default(),
        ("timestamp", ..) => signature.map(|it| it.timestamp.to_string()).unwrap_or_default(),
        (_, Some(message), _) => match name {
            "alarm" => message.alarm.clone(),
            "at" => message.at.to_string(),
            "cluster" => message.cluster.clone(),
            "group" => message.group.clone().unwrap_or_default(),
            "id" => message.id.clone().unwrap_or_default(),
            "kind" => message.kind.as_str().to_owned(),
            "message" => message.url.iter().fold(message.line(), |line, url| line + " " + url),
            "phase" => message.phase.as_str().to_owned(),
            "plane" => message.plane.clone().unwrap_or_default(),
            "raised_at" => message.raised_at.to_string(),
            "severity" => message.severity().to_owned(),
            "subject" => message.subject.clone(),
            "team" => message.team.clone().unwrap_or_default(),
            "url" => message.url.clone().unwrap_or_default(),
            _ => message.text.clone(),
        },
        (_, None, Some(alive)) => match name {
            "at" | "raised_at" => alive.at.to_string(),
            "cluster" => alive.cluster.clone(),
            "message" | "text" => alive.line(),
            "phase" => "alive".to_owned(),
            "severity" => "none".to_owned(),
            _ => String::new(),
        },
        (_, None, None) => String::new(),
    };
    filled(text, value).map_err(|error| error.to_string())
}
