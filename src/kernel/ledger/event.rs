//! The event log, which operators and programs can follow.

use std::collections::VecDeque;
use std::sync::Arc;

use biplane_model::{EventId, GroupName, Reason, Reasons, WallTime, named};
use serde::{Deserialize, Serialize};

use super::event_about::About;
use super::limits;
use super::store::store;

named! {
    /// The category of an event.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum EventKind {
        /// A new configuration took effect.
        Configured = "configured",
        /// A switchover started, rolled back or ended.
        Switchover = "switchover",
        /// A group's route changed.
        Route = "route",
        /// An observer became unreachable, or reachable again.
        Observer = "observer",
        /// A group was frozen or thawed.
        Freeze = "freeze",
        /// A plane was excluded as a target (drained), or allowed again.
        Drain = "drain",
        /// A token was created or revoked.
        Token = "token",
        /// An approval request was opened, answered or closed.
        Ask = "ask",
        /// An alarm was raised, acknowledged or cleared.
        Alarm = "alarm",
        /// Logins failed.
        Login = "login",
        /// A plane became active for an exclusive group, or a lease holder was removed.
        Lease = "lease",
        /// A drill started, reached the other plane or ended.
        Drill = "drill",
        /// An evacuation started or ended.
        Evacuation = "evacuation",
        /// A gradual shift started, paused for an operator, rolled back or ended.
        Shift = "shift",
        /// A controller joined, left or changed its address.
        Member = "member",
        /// The health verdict of a service changed.
        Health = "health",
    }
}

/// An entry of the event log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct LoggedEvent {
    /// The id of the event. Ids increase, but have gaps.
    pub id: EventId,
    /// The cluster time of the event.
    pub at: WallTime,
    /// The category of the event.
    pub kind: EventKind,
    /// The group, if the event concerns a single one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<GroupName>,
    /// A one-sentence description.
    pub text: Reason,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
    /// The names and ids that the event refers to. The replicated state never stores this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub about: Option<Box<About>>,
}

impl LoggedEvent {
    /// Returns the event in its API form: each reason is rendered as text, with its structured form
    /// in `reasons`.
    pub fn shown(&self) -> Self {
        let mut shown = self.clone();
        shown.about = self.text.kind().map(|_| Box::new(About::of(&self.text)));
        shown.reasons.render("text", &mut shown.text);
        shown
    }
}

/// The most recent events.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Events {
    /// The retained events, oldest first.
    pub kept: VecDeque<Arc<LoggedEvent>>,
    /// The id of the newest event that has been dropped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost: Option<EventId>,
}

impl Events {
    /// Returns the events after `since`, oldest first.
    pub fn after(&self, since: EventId) -> impl Iterator<Item = &Arc<LoggedEvent>> {
        let first = self.kept.partition_point(|event| event.id <= since);
        self.kept.range(first..)
    }

    /// Returns whether any event after `since` has been dropped.
    pub fn gap_after(&self, since: EventId) -> bool {
        self.lost.is_some_and(|lost| lost > since)
    }

    /// Returns the id of the newest event.
    pub fn newest(&self) -> EventId {
        self.kept.back().map_or_else(|| self.lost.unwrap_or_default(), |event| event.id)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.kept.is_empty()
    }
}

store! {
    /// The event log.
    EventStore {
        events: Arc<Events>,
    }
}

impl EventStore {
    /// Appends an event and removes the oldest beyond the limit.
    pub(super) fn push(&mut self, event: LoggedEvent) {
        let events = Arc::make_mut(&mut self.events);
        events.kept.push_back(Arc::new(event));
        while events.kept.len() > limits::EVENTS_KEPT {
            events.lost = events.kept.pop_front().map(|event| event.id);
        }
    }
}
