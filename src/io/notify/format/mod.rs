//! Converts the kernel's alarm messages to the format of each receiver. Each format has its own
//! rules for escaping untrusted text.

mod alertmanager;
mod bots;
mod chat;
mod message;
mod pagerduty;
mod template;

#[cfg(test)]
mod tests;

use biplane_kernel::ledger::{ChatService, Format, Wording};
use biplane_model::WallTime;
use biplane_model::template::is_json;
use message::Bundle;
use serde_json::Value;

use super::reply::Expected;
use super::sign::ChatSignature;
use super::{Local, Notification};

/// The content of a webhook request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct WebhookRequest {
    pub(super) content_type: &'static str,
    /// Additional header fields.
    pub(super) fields: Vec<(&'static str, String)>,
    pub(super) body: String,
    /// The signature by the rules of a chat service, if this node has the bot's secret.
    pub(super) signature: Option<ChatSignature>,
    /// How a chat service confirms the message in the body of its response.
    pub(super) expected: Option<Expected>,
}

const JSON: &str = "application/json";

/// Formats a notification for its receiver.
///
/// # Errors
/// Fails if the kernel's message cannot be parsed, which is a bug.
pub(super) fn write(
    notification: &Notification,
    wording: &Wording,
    local: &Local,
    wall: WallTime,
) -> Result<WebhookRequest, String> {
    let token = local.token.as_deref();
    let bundle = || Bundle::read(&notification.body);
    let mut fields = Vec::new();
    let chat = notification.settings.chat();
    let service = chat.map(|chat| chat.service);
    let signature = service
        .zip(local.secret.as_deref())
        .and_then(|(service, secret)| ChatSignature::new(service, secret, wall));
    let for_bot = |service| Ok::<_, String>(bots::body(service, &bundle()?, signature.as_ref()));
    let (content_type, body) = match &wording.format {
        Format::Biplane => (JSON, with_chat_fields(&notification.body, wording.chat.as_ref())?),
        Format::Alertmanager => {
            fields.extend(token.map(|token| ("Authorization", format!("Bearer {token}"))));
            let every = notification.settings.signs(&wording.format).unwrap_or_default();
            (JSON, alertmanager::alerts(&bundle()?, wall, every).to_string())
        }
        Format::Pagerduty => {
            (JSON, pagerduty::event(&bundle()?, token.unwrap_or_default())?.to_string())
        }
        Format::Slack => (JSON, chat::slack(&bundle()?).to_string()),
        Format::Discord => (JSON, chat::discord(&bundle()?).to_string()),
        Format::Teams => (JSON, for_bot(ChatService::Teams)?),
        Format::Dingtalk => (JSON, for_bot(ChatService::Dingtalk)?),
        Format::Wecom => (JSON, for_bot(ChatService::Wecom)?),
        Format::Feishu => (JSON, for_bot(ChatService::Feishu)?),
        Format::Template(text) => {
            let token = token.unwrap_or_default();
            let fill = |bundle: &Bundle| template::fill(text, bundle, token, signature.as_ref());
            let body = match service {
                Some(service) => bots::filled(service, bundle()?, fill)?,
                None => fill(&bundle()?)?,
            };
            (if is_json(text) { JSON } else { "text/plain; charset=utf-8" }, body)
        }
    };
    fields.push(("Biplane-Notice", notification.id.map(|id| id.to_string()).unwrap_or_default()));
    if let Some(secret) = &local.secret {
        let signature = biplane_net::signature::signature(secret, wall.0 / 1_000, body.as_bytes());
        fields.push(("Biplane-Signature", signature));
    }
    let expected = chat.map(|chat| Expected::of(chat, &wording.format));
    Ok(WebhookRequest { content_type, fields, body, signature, expected })
}

/// Returns Biplane's own JSON, with the fields for a chat program added if `chat` is set.
fn with_chat_fields(body: &str, chat: Option<&Format>) -> Result<String, String> {
    let Some(chat) = chat else { return Ok(body.to_owned()) };
    let broken = |error: serde_json::Error| error.to_string();
    let mut own: Value = serde_json::from_str(body).map_err(broken)?;
    let bundle = message::single(body)?;
    let Some(table) = own.as_object_mut() else { return Ok(body.to_owned()) };
    // These chats show the message's own `text`, which may quote a server.
    if let (Format::Slack, Some(Value::String(text))) = (chat, table.get_mut("text")) {
        *text = chat::without_mentions(text);
    }
    for (key, value) in chat::chat_fields(&bundle, *chat == Format::Discord) {
        table.entry(key).or_insert(value);
    }
    Ok(own.to_string())
}
