//! Chooses the message format for a receiver, from its configuration or from the URL of its
//! webhook.

use std::time::Duration;

use biplane_model::NotifyName;

use super::chat::{Chat, ChatService};
use super::format::Format;
use crate::ledger::settings::cluster::{Member, Notify, NotifyKind};

/// Default interval at which open alarms are resent to Alertmanager, which forgets alerts that are
/// not repeated.
const DEFAULT_RESEND_INTERVAL: Duration = Duration::from_secs(60);

/// The message format for a receiver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wording {
    /// The format of the body.
    pub format: Format,
    /// A chat format whose fields are added to Biplane's own JSON. It is set if the receiver's name
    /// or URL merely suggests that chat service. The message then works both for the chat service
    /// and for a program that expects Biplane's JSON.
    pub chat: Option<Format>,
}

impl Notify {
    /// Returns the message format for this receiver.
    pub fn wording(&self, name: &NotifyName) -> Wording {
        let plain = |format| Wording { format, chat: None };
        let NotifyKind::Webhook { url } = &self.kind else { return plain(Format::Biplane) };
        if let Some(format) = &self.format {
            return plain(format.clone());
        }
        let (host, path) = host_and_path(url);
        if let Some(format) = known_service_format(&host, path) {
            return plain(format);
        }
        Wording { format: Format::Biplane, chat: guess_chat_format(name.as_str(), path) }
    }

    /// Returns the chat service whose limits and error codes apply to this receiver, whatever the
    /// format of its messages.
    pub fn chat(&self) -> Option<Chat> {
        let NotifyKind::Webhook { url } = &self.kind else { return None };
        let (host, path) = host_and_path(url);
        let found = Chat::at(&host, path.trim_end_matches('/'));
        let Some(format) = &self.format else { return found.filter(Chat::is_certain) };
        if let Some(service) = ChatService::of(format) {
            let relay = Chat { service, at_vendor: false };
            return Some(found.filter(|chat| chat.service == service).unwrap_or(relay));
        }
        // A workflow that gets no card does something else than post to Teams.
        let card = matches!(format, Format::Template(text) if text.contains("AdaptiveCard"));
        found.filter(|chat| chat.is_certain() || card)
    }

    /// Returns whether the webhook is a workflow of Microsoft, which may post to Teams.
    pub fn is_workflow(&self) -> bool {
        let NotifyKind::Webhook { url } = &self.kind else { return false };
        let (host, path) = host_and_path(url);
        Chat::at(&host, path).is_some_and(|chat| chat.service == ChatService::Teams)
    }

    /// The placeholder for a controller's name in [`Self::console`].
    pub const CONTROLLER: &str = "${controller}";

    /// Returns the URL of a controller's console for this receiver's messages, without a trailing
    /// slash. A witness has no console.
    pub fn console_at(&self, controller: &Member) -> Option<String> {
        let api = controller.api_address.as_ref()?;
        let Some(url) = &self.console else { return Some(format!("https://{api}")) };
        Some(url.trim_end_matches('/').replace(Self::CONTROLLER, controller.name.as_str()))
    }

    /// Returns the interval between heartbeats to this receiver, or `None` if it gets none.
    pub fn signs(&self, format: &Format) -> Option<Duration> {
        match format {
            Format::Alertmanager => Some(self.alive.unwrap_or(DEFAULT_RESEND_INTERVAL)),
            format if format.for_people() => None,
            _ => self.alive,
        }
    }
}

/// Returns the lower-case host and the path of a URL.
fn host_and_path(url: &str) -> (String, &str) {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let rest = rest.split(['?', '#']).next().unwrap_or_default();
    let (authority, path) = rest.find('/').map_or((rest, ""), |at| rest.split_at(at));
    let host = authority.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok());
    let host = host.map_or(authority, |(host, _)| host);
    (host.trim_end_matches('.').to_ascii_lowercase(), path)
}

/// Returns the format for a URL that can only belong to a known service.
fn known_service_format(host: &str, path: &str) -> Option<Format> {
    let below = |domain: &str| {
        host == domain || host.strip_suffix(domain).is_some_and(|rest| rest.ends_with('.'))
    };
    let path = path.trim_end_matches('/');
    if path.ends_with("/api/v2/alerts") {
        Some(Format::Alertmanager)
    } else if below("pagerduty.com") && path == "/v2/enqueue" {
        Some(Format::Pagerduty)
    } else if (below("hooks.slack.com") || below("hooks.slack-gov.com"))
        && path.starts_with("/services/")
    {
        Some(Format::Slack)
    } else if (below("discord.com") || below("discordapp.com")) && path.contains("/webhooks/") {
        Some(if path.ends_with("/slack") { Format::Slack } else { Format::Discord })
    } else {
        Chat::at(host, path)
            .filter(|chat| chat.at_vendor && chat.is_certain())
            .map(|chat| chat.service.format())
    }
}

/// Returns the chat format that a receiver's name or URL path suggests.
fn guess_chat_format(name: &str, path: &str) -> Option<Format> {
    let words = || name.split('-').chain(path.split(['/', '-', '_', '.']));
    let is = |word: &str, all: &[&str]| all.iter().any(|known| word.eq_ignore_ascii_case(known));
    if words().any(|word| is(word, &["discord"])) {
        Some(Format::Discord)
    } else if words().any(|word| is(word, &["slack", "mattermost", "rocketchat", "rocket"]))
        || is_hook_of_a_chat(path)
    {
        Some(Format::Slack)
    } else {
        None
    }
}

/// Returns whether the path looks like a chat webhook: `/hooks/` followed by 26 characters
/// (Mattermost) or by two long segments (Rocket.Chat).
fn is_hook_of_a_chat(path: &str) -> bool {
    let plain = |word: &str| word.bytes().all(|byte| byte.is_ascii_alphanumeric());
    let Some((_, key)) = path.rsplit_once("/hooks/") else { return false };
    match key.trim_end_matches('/').split_once('/') {
        None => key.len() == 26 && plain(key),
        Some((id, token)) => id.len() >= 17 && token.len() >= 17 && plain(id) && plain(token),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WORKFLOW: &str = "https://a.b.environment.api.powerplatform.com:443/powerautomate/automations/direct/workflows/1/triggers/manual/paths/invoke?sig=x";

    fn webhook(url: &str, format: Option<Format>) -> Notify {
        let kind = NotifyKind::Webhook { url: url.to_owned() };
        Notify {
            kind,
            format,
            timeout: Duration::from_secs(1),
            alive: None,
            console: None,
            site: None,
            audience: Default::default(),
        }
    }

    fn wording(name: &str, url: &str, format: Option<Format>) -> Wording {
        webhook(url, format).wording(&NotifyName::new(name).expect("a good name"))
    }

    #[test]
    fn chat_service_is_recognised_whatever_the_format() {
        let template = |text: &str| Some(Format::Template(text.to_owned()));
        let chat = |service, at_vendor| Some(Chat { service, at_vendor });
        let robot = "https://oapi.dingtalk.com/robot/send?access_token=x";
        for (url, format, expected) in [
            (robot, template("{}"), chat(ChatService::Dingtalk, true)),
            (robot, Some(Format::Dingtalk), chat(ChatService::Dingtalk, true)),
            ("http://relay/robot/send", template("{}"), chat(ChatService::Dingtalk, false)),
            ("http://relay/x", Some(Format::Wecom), chat(ChatService::Wecom, false)),
            ("http://relay/x", template("{}"), None),
            (WORKFLOW, template(r#"{"type":"AdaptiveCard"}"#), chat(ChatService::Teams, true)),
            (WORKFLOW, None, None),
            (WORKFLOW, template("{}"), None),
            (WORKFLOW, Some(Format::Biplane), None),
        ] {
            assert_eq!(webhook(url, format.clone()).chat(), expected, "{url} {format:?}");
        }
    }

    #[test]
    fn url_of_a_known_service_selects_its_format() {
        for (url, format) in [
            ("https://hooks.slack.com/services/T0/B0/x", Format::Slack),
            ("https://Discord.com/api/webhooks/1/x?wait=true", Format::Discord),
            ("https://ptb.discord.com/api/v10/webhooks/1/x", Format::Discord),
            ("https://discord.com/api/webhooks/1/x/slack", Format::Slack),
            ("https://oapi.dingtalk.com/robot/send?access_token=x", Format::Dingtalk),
            ("https://QYAPI.weixin.qq.com/cgi-bin/webhook/send?key=x", Format::Wecom),
            ("https://open.feishu.cn/open-apis/bot/v2/hook/x", Format::Feishu),
            ("https://open.larksuite.com/open-apis/bot/v2/hook/x/", Format::Feishu),
            ("https://events.pagerduty.com/v2/enqueue", Format::Pagerduty),
            ("https://events.eu.pagerduty.com:443/v2/enqueue", Format::Pagerduty),
            ("http://alertmanager:9093/api/v2/alerts", Format::Alertmanager),
            ("https://mimir.example/alertmanager/api/v2/alerts/", Format::Alertmanager),
        ] {
            assert_eq!(wording("ops", url, None), Wording { format, chat: None }, "{url}");
        }
    }

    #[test]
    fn unknown_url_gets_biplane_format_plus_guessed_chat_fields() {
        let own = |chat| Wording { format: Format::Biplane, chat };
        for (name, url, chat) in [
            ("pager", "https://pager.example/hooks/biplane", None),
            ("pager", "https://oapi.dingtalk.com.example/robot/send", None),
            ("pager", WORKFLOW, None),
            ("pager", "https://notslack.com/services/x", None),
            ("pager", "https://evilhooks.slack.com.example/services/x", None),
            ("slack", "http://127.0.0.1:9001/slack", Some(Format::Slack)),
            ("slack-ops", "http://[::1]:9001/x", Some(Format::Slack)),
            ("chat", "http://chat.example/hooks/xen3hxn1stbjjytsiqh1nagzno", Some(Format::Slack)),
            ("discord", "http://127.0.0.1:9001/", Some(Format::Discord)),
        ] {
            assert_eq!(wording(name, url, None), own(chat), "{name} {url}");
        }
    }

    #[test]
    fn configured_format_overrides_detection() {
        let output = wording("slack", "https://hooks.slack.com/services/x", Some(Format::Biplane));
        assert_eq!(output, Wording { format: Format::Biplane, chat: None });
    }
}
