//! Reads the body of a chat service's response. These services refuse a message with status 200,
//! and say so only there.

use biplane_kernel::ledger::{Chat, ChatService, Format};
use serde_json::Value;

/// A chat service's verdict on a message, read from the body of its response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Reply {
    /// The body has no objection, so the status decides.
    Accepted,
    /// The service limits the rate or is overloaded. The text is its code and its explanation.
    Busy(String),
    /// The service will never accept the message. The text is its code and its explanation.
    Refused(String),
    /// The service always sends a code, so this body is from another server, or incomplete.
    Foreign,
}

/// The service that a response should come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Expected {
    pub(super) service: ChatService,
    without_code: WithoutCode,
}

/// Which bodies without a code confirm a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum WithoutCode {
    /// The host is the vendor's.
    None,
    /// The host may be a relay that answers for itself.
    Empty,
    /// Only the URL's path suggests the service.
    Any,
}

impl Expected {
    pub(super) fn of(chat: Chat, format: &Format) -> Self {
        let without_code = match (chat.at_vendor, *format == chat.service.format()) {
            (true, _) => WithoutCode::None,
            (false, true) => WithoutCode::Empty,
            (false, false) => WithoutCode::Any,
        };
        Self { service: chat.service, without_code }
    }

    /// Reads a body. `whole` is false if its end did not arrive.
    pub(super) fn read(self, body: &str, whole: bool) -> Reply {
        let body = body.trim();
        let json: Value = serde_json::from_str(body).unwrap_or_default();
        let (code, text, busy): (_, _, &[i64]) = match self.service {
            ChatService::Teams => return teams(body, &json),
            // -1 means that the system is busy, and 90030 that the monthly quota is used up.
            ChatService::Dingtalk => {
                ("errcode", "errmsg", &[-1, 90_030, 130_101, 410_100, 660_026])
            }
            ChatService::Wecom => ("errcode", "errmsg", &[-1, 45_009, 45_033]),
            // Older installations of Feishu confirm with these fields.
            ChatService::Feishu if json["code"].is_null() => ("StatusCode", "StatusMessage", &[]),
            ChatService::Feishu => ("code", "msg", &[11_232, 230_020, 99_991_400]),
        };
        // DingTalk's manual shows the code both as a number and as a string.
        let code = json[code].as_i64().or_else(|| json[code].as_str()?.parse().ok());
        let text = json[text].as_str().unwrap_or_default();
        let words = |code| format!("code {code} {text}");
        match (code, self.without_code) {
            (Some(0), _) | (None, WithoutCode::Any) => Reply::Accepted,
            // Feishu uses code 9499 both for a bad request and for its rate limit.
            (Some(code), _) if busy.contains(&code) || text.contains("too many request") => {
                Reply::Busy(words(code))
            }
            (Some(code), _) => Reply::Refused(words(code)),
            (None, WithoutCode::Empty) if body.is_empty() && whole => Reply::Accepted,
            (None, _) => Reply::Foreign,
        }
    }
}

/// A workflow reports errors by the status. The older connectors of Teams report them in a sentence.
fn teams(body: &str, json: &Value) -> Reply {
    if let Some((_, status)) = body.split_once("Teams endpoint returned HTTP error ") {
        let busy = status.starts_with("429") || status.starts_with('5');
        return if busy { Reply::Busy(body.to_owned()) } else { Reply::Refused(body.to_owned()) };
    }
    if body.starts_with("Webhook message delivery failed") || json["error"].is_object() {
        return Reply::Refused(body.to_owned());
    }
    Reply::Accepted
}

#[cfg(test)]
mod tests {
    use ChatService::{Dingtalk, Feishu, Teams, Wecom};

    use super::*;

    fn kind(reply: &Reply) -> &'static str {
        match reply {
            Reply::Accepted => "accepted",
            Reply::Busy(_) => "busy",
            Reply::Refused(_) => "refused",
            Reply::Foreign => "foreign",
        }
    }

    #[test]
    fn rate_limit_is_busy_and_other_codes_are_refusals() {
        let failed = "Webhook message delivery failed with error: Microsoft Teams endpoint returned HTTP error";
        for (service, body, expected) in [
            (Dingtalk, r#"{"errcode":0,"errmsg":"ok"}"#, "accepted"),
            (Dingtalk, "{\"errcode\":\"0\"}\r\n", "accepted"),
            (Dingtalk, r#"{"errcode":310000}"#, "refused"),
            (Dingtalk, r#"{"errcode":410100}"#, "busy"),
            (Dingtalk, r#"{"errcode":0"#, "foreign"),
            (Wecom, r#"{"errcode":45009}"#, "busy"),
            (Wecom, r#"{"errcode":93000}"#, "refused"),
            (Wecom, "[0]", "foreign"),
            (Feishu, r#"{"StatusCode":0}"#, "accepted"),
            (Feishu, r#"{"code":19021,"StatusCode":0}"#, "refused"),
            (Feishu, r#"{"code":11232}"#, "busy"),
            (Feishu, r#"{"code":9499,"msg":"too many request"}"#, "busy"),
            (Feishu, r#"{"code":9499,"msg":"Bad Request"}"#, "refused"),
            (Teams, "", "accepted"),
            (Teams, &format!("{failed} 429 with ContextId"), "busy"),
            (Teams, &format!("{failed} 413 with ContextId"), "refused"),
        ] {
            let chat = Expected::of(Chat { service, at_vendor: true }, &service.format());
            assert_eq!(kind(&chat.read(body, true)), expected, "{body}");
        }
    }

    #[test]
    fn body_without_code_confirms_only_for_a_relay() {
        let template = Format::Template(String::new());
        for (at_vendor, format, expected) in [
            (true, &template, ["foreign"; 3]),
            (false, &Format::Wecom, ["accepted", "foreign", "foreign"]),
            (false, &template, ["accepted"; 3]),
        ] {
            let chat = Expected::of(Chat { service: Wecom, at_vendor }, format);
            let replies = [chat.read("", true), chat.read("", false), chat.read("<html>", true)];
            assert_eq!(replies.each_ref().map(kind), expected);
        }
    }
}
