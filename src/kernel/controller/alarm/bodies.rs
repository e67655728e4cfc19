//! JSON bodies of alarm notifications. The field names are a public contract.

use std::sync::Arc;

use biplane_model::{
    AlarmId, EventId, GroupName, MemberName, PlaneName, Reasons, TeamName, WallTime,
};
use serde::Serialize;

use super::incident::IncidentState;
use super::link::link;
use super::site::text_for_audience;
use crate::controller::Context;
use crate::ledger::{
    Addressee, Alarm, AlarmKind, Attribution, Cluster, Condition, Notice, Notify, Phase,
};

/// The notification for one alarm.
#[derive(Serialize)]
struct Message<'a> {
    /// The id by which a receiver detects duplicates. Absent in a reminder that an alarm is still
    /// open.
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<EventId>,
    cluster: &'a MemberName,
    /// `raised`, `acknowledged` or `cleared`.
    phase: Phase,
    at: WallTime,
    alarm: AlarmId,
    /// The first alarm with the same cause.
    #[serde(skip_serializing_if = "Option::is_none")]
    cause: Option<AlarmId>,
    kind: AlarmKind,
    subject: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    group: Option<&'a GroupName>,
    #[serde(skip_serializing_if = "Option::is_none")]
    team: Option<&'a TeamName>,
    #[serde(skip_serializing_if = "Option::is_none")]
    plane: Option<&'a PlaneName>,
    text: String,
    #[serde(skip_serializing_if = "Reasons::is_empty")]
    reasons: Reasons,
    raised_at: WallTime,
    #[serde(skip_serializing_if = "Option::is_none")]
    acknowledged: Option<&'a Attribution>,
    /// The URL of the alarm's page in the console.
    #[serde(skip_serializing_if = "Option::is_none")]
    url: Option<String>,
}

/// The context for building a message: the cluster's name and the settings for the console link.
#[derive(Clone, Copy)]
pub(crate) struct MessageContext<'a> {
    pub(crate) cx: &'a Context,
    pub(crate) config: &'a Cluster,
    pub(crate) receiver: &'a Notify,
    pub(crate) addressee: Addressee<'a>,
}

impl<'a> Message<'a> {
    fn new(sender: MessageContext<'a>, alarm: &'a Alarm, phase: Phase, at: WallTime) -> Self {
        let condition = &alarm.condition;
        let own = text_for_audience(sender.config, &sender.receiver.audience, alarm, phase);
        let own = own.map(|text| Condition { text, ..condition.clone() });
        let worded = own.as_ref().unwrap_or(condition);
        Self {
            id: None,
            cluster: &sender.config.name,
            phase,
            at,
            alarm: alarm.id,
            cause: alarm.incident.map(|it| it.id),
            kind: condition.kind,
            subject: &condition.subject,
            group: condition.group.as_ref(),
            team: alarm.team.as_ref(),
            plane: condition.plane.as_ref(),
            text: worded.shown_text(),
            reasons: Reasons::of("text", &worded.text),
            raised_at: alarm.at,
            acknowledged: alarm.acknowledged.as_ref(),
            url: link(sender.cx, sender.receiver, alarm, phase),
        }
    }

    fn of(sender: MessageContext<'a>, notice: &'a Notice) -> Self {
        let message = match IncidentState::of(sender, notice) {
            None => Self::new(sender, &notice.alarm, notice.phase, notice.at),
            Some(state) => {
                let lead = Self::new(sender, state.lead, state.phase, notice.at);
                Self {
                    alarm: lead.cause.unwrap_or(lead.alarm),
                    text: state.text(sender, &lead.text),
                    acknowledged: notice.alarm.acknowledged.as_ref(),
                    ..lead
                }
            }
        };
        Self { id: Some(notice.id), ..message }
    }
}

/// The heartbeat, which shows that the cluster has a leader.
#[derive(Serialize)]
struct Alive<'a> {
    cluster: &'a MemberName,
    phase: &'static str,
    at: WallTime,
    node: String,
    open_alarms: usize,
}

/// The input from which formats other than Biplane's own are rendered.
#[derive(Serialize)]
struct Bundle<'a> {
    messages: Vec<Message<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    alive: Option<Alive<'a>>,
}

fn json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("names, numbers and text are all JSON")
}

/// Returns the body for a single notice.
pub(crate) fn message(sender: MessageContext<'_>, notice: &Notice) -> String {
    json(&Message::of(sender, notice))
}

/// Returns the body for several notices that are sent together.
pub(crate) fn bundle(sender: MessageContext<'_>, notices: &[Arc<Notice>]) -> String {
    let mut messages: Vec<_> = notices.iter().map(|notice| Message::of(sender, notice)).collect();
    messages.dedup_by(|one, other| {
        (one.alarm, one.phase, &one.text) == (other.alarm, other.phase, &other.text)
    });
    json(&Bundle { messages, alive: None })
}

fn heartbeat_of<'a>(cx: &Context, config: &'a Cluster) -> Alive<'a> {
    let node = config.members.get(&cx.me).map(|controller| controller.name.to_string());
    Alive {
        cluster: &config.name,
        phase: "alive",
        at: cx.wall_now(),
        node: node.unwrap_or_else(|| cx.me.to_string()),
        open_alarms: cx.ledger.alarms_kept().open.len(),
    }
}

pub(crate) fn alive(cx: &Context, config: &Cluster) -> String {
    json(&heartbeat_of(cx, config))
}

/// Returns a body that repeats open alarms, for receivers that expire an alarm unless it is
/// repeated. Includes the heartbeat if `sign` is set.
pub(crate) fn still_open(sender: MessageContext<'_>, alarms: &[Arc<Alarm>], sign: bool) -> String {
    let MessageContext { cx, config, .. } = sender;
    let at = cx.wall_now();
    let still = |alarm| Message::new(sender, alarm, Phase::Raised, at);
    let messages = alarms.iter().map(|alarm| still(alarm.as_ref())).collect();
    json(&Bundle { messages, alive: sign.then(|| heartbeat_of(cx, config)) })
}
