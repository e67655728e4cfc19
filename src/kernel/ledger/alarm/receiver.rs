//! In which form a receiver is told: as its table says, or as the address of its webhook shows.

use std::time::Duration;

use super::format::Format;
use crate::domain::NotifyName;
use crate::ledger::settings::cluster::{Member, Notify, NotifyKind};

/// A receiver that forgets what it does not hear again hears of open alarms so often, if its table says nothing else.
const REPEATED: Duration = Duration::from_secs(60);

/// How messages for a receiver are written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wording {
    /// The body.
    pub format: Format,
    /// Biplane's own JSON has beside its fields those of this chat program: the receiver's name or its address speaks of one, and
    /// a program that reads the JSON may listen there all the same.
    pub chat: Option<Format>,
}

impl Notify {
    /// How messages for this receiver are written.
    pub fn wording(&self, name: &NotifyName) -> Wording {
        let plain = |format| Wording { format, chat: None };
        let NotifyKind::Webhook { url } = &self.kind else { return plain(Format::Biplane) };
        if let Some(format) = &self.format {
            return plain(format.clone());
        }
        let (host, path) = parts(url);
        if let Some(format) = of_service(&host, path) {
            return plain(format);
        }
        Wording { format: Format::Biplane, chat: of_words(name.as_str(), path) }
    }

    /// Stands for the name of a controller in [`Self::console`].
    pub const CONTROLLER: &str = "${controller}";

    /// The address of a controller's console for this receiver, without a trailing slash. A witness has no console.
    pub fn console_at(&self, member: &Member) -> Option<String> {
        let api = member.api_address.as_ref()?;
        let Some(url) = &self.console else { return Some(format!("https://{api}")) };
        Some(url.trim_end_matches('/').replace(Self::CONTROLLER, member.name.as_str()))
    }

    /// Between two signs of life for this receiver, if it hears any.
    pub fn signs(&self, format: &Format) -> Option<Duration> {
        match format {
            Format::Alertmanager => Some(self.alive.unwrap_or(REPEATED)),
            format if format.for_people() => None,
            _ => self.alive,
        }
    }
}

/// Host and path of an address.
fn parts(url: &str) -> (String, &str) {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let rest = rest.split(['?', '#']).next().unwrap_or_default();
    let (authority, path) = rest.find('/').map_or((rest, ""), |at| rest.split_at(at));
    let host = authority.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok());
    let host = host.map_or(authority, |(host, _)| host);
    (host.trim_end_matches('.').to_ascii_lowercase(), path)
}

/// The format of an address at which nothing else can listen.
fn of_service(host: &str, path: &str) -> Option<Format> {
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
        None
    }
}

/// The chat program of which a receiver's name or its path speaks.
fn of_words(name: &str, path: &str) -> Option<Format> {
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

/// `/hooks/` and 26 signs (Mattermost), or two long words (Rocket.Chat).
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

    fn wording(name: &str, url: &str, format: Option<Format>) -> Wording {
        let kind = NotifyKind::Webhook { url: url.to_owned() };
        let notify =
            Notify { kind, format, timeout: Duration::from_secs(1), alive: None, console: None };
        notify.wording(&NotifyName::new(name).expect("a good name"))
    }

    #[test]
    fn the_address_of_a_known_service_says_its_format() {
        for (url, format) in [
            ("https://hooks.slack.com/services/T0/B0/x", Format::Slack),
            ("https://Discord.com/api/webhooks/1/x?wait=true", Format::Discord),
            ("https://ptb.discord.com/api/v10/webhooks/1/x", Format::Discord),
            ("https://discord.com/api/webhooks/1/x/slack", Format::Slack),
            ("https://events.pagerduty.com/v2/enqueue", Format::Pagerduty),
            ("https://events.eu.pagerduty.com:443/v2/enqueue", Format::Pagerduty),
            ("http://alertmanager:9093/api/v2/alerts", Format::Alertmanager),
            ("https://mimir.example/alertmanager/api/v2/alerts/", Format::Alertmanager),
        ] {
            assert_eq!(wording("ops", url, None), Wording { format, chat: None }, "{url}");
        }
    }

    #[test]
    fn an_address_that_nobody_knows_gets_the_own_format_and_what_a_chat_reads_beside_it() {
        let own = |chat| Wording { format: Format::Biplane, chat };
        for (name, url, chat) in [
            ("pager", "https://pager.example/hooks/biplane", None),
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
    fn what_the_table_says_goes_first() {
        let said = wording("slack", "https://hooks.slack.com/services/x", Some(Format::Biplane));
        assert_eq!(said, Wording { format: Format::Biplane, chat: None });
    }
}
