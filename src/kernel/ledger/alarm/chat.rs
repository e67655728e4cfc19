//! The chat services that limit how much a webhook may send, and how often.

use std::time::Duration;

use biplane_model::Moment;

use super::format::Format;

/// A chat service with its own signature, limits and error codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChatService {
    /// Microsoft Teams, through a workflow.
    Teams,
    Dingtalk,
    Wecom,
    /// Feishu, and its international edition Lark.
    Feishu,
}

impl ChatService {
    /// Returns the name by which people know the service.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Teams => "Teams",
            Self::Dingtalk => "DingTalk",
            Self::Wecom => "WeCom",
            Self::Feishu => "Feishu",
        }
    }

    /// Returns the format of the service's own messages.
    pub const fn format(self) -> Format {
        match self {
            Self::Teams => Format::Teams,
            Self::Dingtalk => Format::Dingtalk,
            Self::Wecom => Format::Wecom,
            Self::Feishu => Format::Feishu,
        }
    }

    /// Returns the service whose own format this is.
    pub fn of(format: &Format) -> Option<Self> {
        let all = [Self::Teams, Self::Dingtalk, Self::Wecom, Self::Feishu];
        all.into_iter().find(|service| service.format() == *format)
    }

    /// Returns the maximum number of alarms in one message. The message names each of them, so the
    /// number follows from the service's size limit.
    pub const fn alarms_together(self) -> usize {
        match self {
            Self::Teams => 20,
            Self::Dingtalk | Self::Feishu => 10,
            Self::Wecom => 5,
        }
    }

    /// Returns the rate at which a leader sends. It leaves room for one more burst, because a new
    /// leader does not know what the old one has sent.
    pub(crate) const fn rate(self) -> Rate {
        match self {
            // A workflow may post 25 cards in five minutes.
            Self::Teams => Rate { burst: 5, interval: Duration::from_secs(20) },
            // 20 messages a minute. DingTalk blocks a robot that sends more for ten minutes.
            Self::Dingtalk | Self::Wecom => Rate { burst: 5, interval: Duration::from_secs(6) },
            // 5 messages a second, and 100 a minute.
            Self::Feishu => Rate { burst: 2, interval: Duration::from_secs(1) },
        }
    }
}

/// A token bucket that holds `burst` messages, and gains one in each `interval`. Its whole state is
/// the time at which it is full again.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rate {
    burst: u32,
    interval: Duration,
}

impl Rate {
    /// Returns the time until the bucket holds a token.
    pub(crate) fn wait(self, full_at: Moment, now: Moment) -> Duration {
        full_at.since(now).saturating_sub(self.interval * (self.burst - 1))
    }

    /// Takes a token, and returns when the bucket is full again.
    pub(crate) fn take(self, full_at: Moment, now: Moment) -> Moment {
        full_at.max(now) + self.interval
    }
}

/// The chat service that a webhook leads to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Chat {
    pub service: ChatService,
    /// Whether the URL names the vendor's host, and not a relay or a private installation.
    pub at_vendor: bool,
}

impl Chat {
    /// Returns whether the address alone shows the service. That of Teams does not: a workflow
    /// there may read Biplane's own JSON instead.
    pub(super) fn is_certain(&self) -> bool {
        self.service != ChatService::Teams
    }

    /// Recognises a service by the lower-case host and the path of a URL.
    pub(super) fn at(host: &str, path: &str) -> Option<Self> {
        let (service, vendors): (_, &[&str]) = if path.ends_with("/robot/send") {
            (ChatService::Dingtalk, &["oapi.dingtalk.com", "oapi.dingtalk.io"])
        } else if path.ends_with("/cgi-bin/webhook/send") {
            (ChatService::Wecom, &["qyapi.weixin.qq.com"])
        } else if path.contains("/open-apis/bot/v2/hook/") {
            (ChatService::Feishu, &["open.feishu.cn", "open.larksuite.com"])
        } else {
            // These hosts run every kind of workflow. Those of Teams call their trigger `manual`.
            let hosts = [".logic.azure.com", ".api.powerplatform.com"];
            let teams = hosts.iter().any(|domain| host.ends_with(domain))
                && (path.contains("/triggers/manual/") || !path.contains("/triggers/"));
            return teams.then_some(Self { service: ChatService::Teams, at_vendor: true });
        };
        Some(Self { service, at_vendor: vendors.contains(&host) })
    }
}
