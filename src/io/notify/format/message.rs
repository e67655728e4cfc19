//! Parses the kernel's alarm messages, and formats them as one line for operators.

use biplane_kernel::ledger::{AlarmKind, Attribution, Phase};
use biplane_model::WallTime;
use serde::Deserialize;

/// A change of an alarm, or a reminder that it is still open.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct Message {
    /// The id of the alarm's change, by which receivers detect duplicates. `None` for a reminder.
    #[serde(default)]
    pub(super) id: Option<String>,
    pub(super) cluster: String,
    pub(super) phase: Phase,
    pub(super) at: WallTime,
    pub(super) alarm: String,
    /// The first alarm with the same cause.
    #[serde(default)]
    pub(super) cause: Option<String>,
    pub(super) kind: AlarmKind,
    pub(super) subject: String,
    #[serde(default)]
    pub(super) group: Option<String>,
    #[serde(default)]
    pub(super) team: Option<String>,
    #[serde(default)]
    pub(super) plane: Option<String>,
    pub(super) text: String,
    pub(super) raised_at: WallTime,
    #[serde(default)]
    pub(super) acknowledged: Option<Attribution>,
    /// The alarm's page in the console.
    #[serde(default)]
    pub(super) url: Option<String>,
}

/// A heartbeat, which reports that the cluster has a leader.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct Alive {
    pub(super) cluster: String,
    pub(super) at: WallTime,
    pub(super) node: String,
    pub(super) open_alarms: usize,
}

/// The messages of one notification.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct Bundle {
    pub(super) messages: Vec<Message>,
    #[serde(default)]
    pub(super) alive: Option<Alive>,
}

impl Bundle {
    pub(super) fn read(body: &str) -> Result<Self, String> {
        serde_json::from_str(body).map_err(|error| format!("cannot be formatted: {error}"))
    }
}

impl Message {
    /// Formats the message as one line, such as `[shop-prod] Alarm: member c fell silent`.
    pub(super) fn line(&self) -> String {
        let Self { cluster, phase, text, acknowledged, .. } = self;
        match phase {
            Phase::Raised => format!("[{cluster}] Alarm: {text}"),
            Phase::Acknowledged => {
                let by = acknowledged.as_ref().map_or("somebody", |done| done.by.as_str());
                format!("[{cluster}] {by} looks after it: {text}")
            }
            Phase::Cleared => format!("[{cluster}] Over: {text}"),
        }
    }

    /// Returns `page` if the alarm should wake an operator, and otherwise `ticket`, as in the
    /// Prometheus rules.
    pub(super) const fn severity(&self) -> &'static str {
        self.kind.severity().as_str()
    }
}

impl Alive {
    pub(super) fn line(&self) -> String {
        let Self { cluster, node, open_alarms, .. } = self;
        format!("[{cluster}] The cluster is alive: {node} leads, {open_alarms} open alarms")
    }
}

/// Parses a message or a heartbeat in Biplane's own JSON as a `Bundle` that holds only that item.
pub(super) fn single(body: &str) -> Result<Bundle, String> {
    let message = serde_json::from_str(body).map(|it| Bundle { messages: vec![it], alive: None });
    let alive = |it| Bundle { messages: Vec::new(), alive: Some(it) };
    message
        .or_else(|error| serde_json::from_str(body).map(alive).or(Err(error)))
        .map_err(|error| format!("cannot be formatted as text: {error}"))
}
