//! What the body of a message looks like.

use serde::{Deserialize, Serialize};

/// What the body of a webhook looks like.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Format {
    /// Biplane's own JSON, signed.
    Biplane,
    /// Alerts, as Alertmanager's API v2 takes them.
    Alertmanager,
    /// Events, as PagerDuty's Events API v2 takes them.
    Pagerduty,
    /// A message with a `text`: Slack, and what takes the same: Mattermost, Rocket.Chat.
    Slack,
    /// A message with a `content`.
    Discord,
    /// A text with `${…}` for what is told.
    Template(String),
}

impl Format {
    /// Those that have a name, each with it.
    pub const NAMED: [(&'static str, Self); 5] = [
        ("biplane", Self::Biplane),
        ("alertmanager", Self::Alertmanager),
        ("pagerduty", Self::Pagerduty),
        ("slack", Self::Slack),
        ("discord", Self::Discord),
    ];

    /// Whether people read it: they would not miss a sign of life that does not come.
    pub const fn for_people(&self) -> bool {
        matches!(self, Self::Pagerduty | Self::Slack | Self::Discord)
    }

    /// Whether one message can tell of many alarms.
    pub const fn takes_many(&self) -> bool {
        matches!(self, Self::Alertmanager | Self::Slack | Self::Discord)
    }
}
