//! Converts the kernel's alarm messages to the format of each receiver. Each format has its own
//! rules for escaping untrusted text.

mod alertmanager;
mod chat;
mod message;
mod pagerduty;
mod template;

#[cfg(test)]
mod tests;

pub use template::{TemplateError, check as check_template};

use biplane_kernel::domain::WallTime;
use biplane_kernel::ledger::{Format, Wording};
use message::Bundle;
use serde_json::Value;

use super::{Local, Notification, sign};

/// The content of a webhook request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct WebhookRequest {
    pub(super) content_type: &'static str,
    /// Additional header fields.
    pub(super) fields: Vec<(&'static str, String)>,
    pub(super) body: String,
}

const JSON: &str = "application/json";

/// Formats a notification for its receiver.
///
/// # Errors
/// Fails if the kernel's message cannot be parsed, which is a bug.
pub(super) fn write(
    told: &Notification,
    wording: &Wording,
    local: &Local,
    wall: WallTime,
) -> Result<WebhookRequest, String> {
    let token = local.token.as_deref();
    let bundle = || Bundle::read(&told.body);
    let mut fields = Vec::new();
    let (content_type, body) = match &wording.format {
        Format::Biplane => (JSON, with_chat_fields(&told.body, wording.chat.as_ref())?),
        Format::Alertmanager => {
            fields.extend(token.map(|token| ("Authorization", format!("Bearer {token}"))));
            let every = told.settings.signs(&wording.format).unwrap_or_default();
            (JSON, alertmanager::alerts(&bundle()?, wall, every).to_string())
        }
        Format::Pagerduty => {
            (JSON, pagerduty::event(&bundle()?, token.unwrap_or_default())?.to_string())
        }
        Format::Slack => (JSON, chat::slack(&bundle()?).to_string()),
        Format::Discord => (JSON, chat::discord(&bundle()?).to_string()),
        Format::Template(text) => {
            let body = template::fill(text, &bundle()?, token.unwrap_or_default())?;
            (if template::is_json(text) { JSON } else { "text/plain; charset=utf-8" }, body)
        }
    };
    fields.push(("Biplane-Notice", told.id.map(|id| id.to_string()).unwrap_or_default()));
    if let Some(secret) = &local.secret {
        let signature = sign::signature(secret, wall.0 / 1_000, body.as_bytes());
        fields.push(("Biplane-Signature", signature));
    }
    Ok(WebhookRequest { content_type, fields, body })
}

/// Returns Biplane's own JSON, with the fields for a chat program added if `chat` is set.
fn with_chat_fields(body: &str, chat: Option<&Format>) -> Result<String, String> {
    let Some(chat) = chat else { return Ok(body.to_owned()) };
    let broken = |error: serde_json::Error| error.to_string();
    let mut own: Value = serde_json::from_str(body).map_err(broken)?;
    let bundle = message::single(body)?;
    let Some(table) = own.as_object_mut() else { return Ok(body.to_owned()) };
    for (key, value) in chat::chat_fields(&bundle, *chat == Format::Discord) {
        table.entry(key).or_insert(value);
    }
    Ok(own.to_string())
}
