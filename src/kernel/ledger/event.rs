//! Events, for people and programs that follow them.

use std::collections::VecDeque;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::event_about::About;
use super::limits;
use super::store::store;
use crate::domain::{EventId, GroupName, Reason, Reasons, WallTime, named};

named! {
    /// What kind of thing happened.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum EventKind {
        /// Another configuration is in force.
        Configured = "configured",
        /// A switchover began, turned back, or ended.
        Switchover = "switchover",
        /// A group's route changed.
        Route = "route",
        /// An observer fell silent, or is heard again.
        Observer = "observer",
        /// A group was frozen or thawed.
        Freeze = "freeze",
        /// A plane was drained, or may be chosen again.
        Drain = "drain",
        /// A token was made or revoked.
        Token = "token",
        /// A person was asked, answered, or is asked no more.
        Ask = "ask",
        /// An alarm was raised, acknowledged or cleared.
        Alarm = "alarm",
        /// Logins failed.
        Login = "login",
        /// A plane may act for an exclusive group, or a holder was removed.
        Lease = "lease",
        /// A drill began, got to the other plane, or ended.
        Drill = "drill",
        /// All begin to leave a plane, or have left it.
        Evacuation = "evacuation",
        /// A shift began, waits for a person, turned back, or ended.
        Shift = "shift",
        /// A controller joins, leaves or moves.
        Member = "member",
        /// The verdict on a service changed.
        Health = "health",
    }
}

/// One thing that happened.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct LoggedEvent {
    /// Its number; grows from event to event, with gaps.
    pub id: EventId,
    /// When, by the wall clock of the leader.
    pub at: WallTime,
    /// What kind of thing.
    pub kind: EventKind,
    /// The group that it concerns, if it is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<GroupName>,
    /// A sentence.
    pub text: Reason,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
    /// The names and ids in it. It is always absent in the replicated state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub about: Option<Box<About>>,
}

impl LoggedEvent {
    /// The record as the API shows it: every reason is text, and its structured form is in `reasons`.
    pub fn shown(&self) -> Self {
        let mut shown = self.clone();
        shown.about = self.text.kind().map(|_| Box::new(About::of(&self.text)));
        shown.reasons.render("text", &mut shown.text);
        shown
    }
}

/// The newest events.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Events {
    /// Oldest first.
    pub kept: VecDeque<Arc<LoggedEvent>>,
    /// The last one that is not kept any more.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost: Option<EventId>,
}

impl Events {
    /// Those after `since`, oldest first.
    pub fn after(&self, since: EventId) -> impl Iterator<Item = &Arc<LoggedEvent>> {
        let first = self.kept.partition_point(|event| event.id <= since);
        self.kept.range(first..)
    }

    /// Whether events after `since` are not kept any more.
    pub fn gap_after(&self, since: EventId) -> bool {
        self.lost.is_some_and(|lost| lost > since)
    }

    /// The newest number.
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
