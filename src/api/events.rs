//! `/v1/events`: events as a list and as server-sent events. An event has the same id and text on
//! every node, so a watcher can resume on another node without gaps or duplicates.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Instant;

use axum::Extension;
use axum::extract::{FromRequestParts, Query, State};
use axum::http::HeaderMap;
use axum::http::request::Parts;
use axum::response::Response;
use biplane_kernel::controller::{Action, Response as Reply, View};
use biplane_kernel::ledger::{About, EventKind, LoggedEvent};
use biplane_model::{EventId, GroupName, Principal};
use bytes::Bytes;
use futures_util::stream;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::Interval;
use tokio_util::sync::CancellationToken;

use super::ApiState;
use super::extract::single;
use super::limits::Limits;
use super::listing::{COUNT, Listing, NAME, Parameter, Parameters};
use super::problem::{Problem, ProblemKind};
use super::watch::{KEEP_ALIVE, WatcherSlot, event_stream, keep_alive};

/// The type of the event that reports that earlier events were discarded.
pub(super) const GAP: &str = "gap";
/// The request header with which a watcher resumes.
pub(super) const LAST_EVENT_ID: &str = "last-event-id";

/// `GET /v1/events`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct EventsBody {
    /// The events, oldest first.
    pub events: Vec<LoggedEvent>,
    /// The id of the newest event. Pass it as `since` to continue.
    pub newest: EventId,
    /// Whether some events after `since` have been discarded.
    pub gap: bool,
    /// Whether `limit` has left older events out. To get them, pass the first event of this list as
    /// `before`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub more: bool,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct SinceQuery {
    since: Option<String>,
    #[serde(default)]
    #[expect(
        dead_code,
        reason = "accepted but ignored, because a watch always reads this controller's own state"
    )]
    stale: bool,
}

/// The `since` parameter: the id after which events are wanted.
pub(super) struct Since(Option<EventId>);

impl FromRequestParts<Arc<ApiState>> for Since {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &Arc<ApiState>) -> Result<Self, Problem> {
        let next = "the parameters are since=eINDEX-NTH and stale=true";
        let malformed = |why: String| Problem::new(ProblemKind::Malformed, why, next);
        let Query(query) = Query::<SinceQuery>::from_request_parts(parts, state)
            .await
            .map_err(|error| malformed(error.body_text()))?;
        let Some(since) = query.since else { return Ok(Self(None)) };
        since.parse().map(|since| Self(Some(since))).map_err(|error| malformed(format!("{error}")))
    }
}

/// The query parameters that filter the event list.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct EventFilter {
    since: Option<EventId>,
    before: Option<EventId>,
    from: Option<u64>,
    until: Option<u64>,
    group: Option<GroupName>,
    kind: Option<EventKind>,
    by: Option<String>,
    people: bool,
    limit: Option<usize>,
}

const EVENT_ID: &str = r#"{"type": "string", "pattern": "^e[0-9]{1,18}-[0-9]{1,9}$"}"#;
const TIME: &str = r#"{"type": "integer", "minimum": 0, "maximum": 253402300799999}"#;

impl Parameters for EventFilter {
    const ALL: &[Parameter] = &[
        ("since", EVENT_ID, "Only events after this one"),
        ("before", EVENT_ID, "Only events before this one"),
        ("from", TIME, "Only events at or after this time, in milliseconds since 1970"),
        ("until", TIME, "Only events at or before this time"),
        ("group", NAME, "Only events of this group"),
        ("kind", r##"{"$ref": "#/components/schemas/EventKind"}"##, "Only events of this kind"),
        ("by", r#"{"type": "string"}"#, "Only events with this author, in any case"),
        ("people", r#"{"type": "boolean"}"#, "Only events that have an author"),
        ("limit", COUNT, "Only the newest so many"),
    ];
}

impl EventFilter {
    fn takes(&self, event: &LoggedEvent) -> bool {
        let author = || About::of(&event.text).by;
        self.before.is_none_or(|before| event.id < before)
            && (self.from.unwrap_or(0)..=self.until.unwrap_or(u64::MAX)).contains(&event.at.0)
            && (self.group.is_none() || self.group == event.group)
            && self.kind.is_none_or(|kind| kind == event.kind)
            && (!self.people || author().is_some())
            && (self.by.as_ref())
                .is_none_or(|by| author().is_some_and(|it| it.eq_ignore_ascii_case(by.trim())))
    }
}

/// `GET /v1/events`.
pub(super) async fn list(Listing(filter, seen): Listing<EventFilter>) -> Result<Response, Problem> {
    let events = Arc::clone(seen.view().ledger.events());
    seen.answer(move |_, _| {
        let since = filter.since.unwrap_or_default();
        let taken: Vec<_> = events.after(since).filter(|event| filter.takes(event)).collect();
        let older = filter.limit.map_or(0, |limit| taken.len().saturating_sub(limit));
        Ok(EventsBody {
            events: taken[older..].iter().map(|event| event.shown()).collect(),
            newest: events.newest(),
            gap: events.gap_after(since),
            more: older > 0,
        })
    })
    .await
}

/// `GET /v1/events/watch`.
pub(super) async fn watch(
    State(state): State<Arc<ApiState>>,
    Extension(principal): Extension<Principal>,
    Since(since): Since,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let place = state.hub.place(&state.limits)?;
    let mut views = state.backend.view();
    let view = views.borrow_and_update().clone();
    let last = match single(&headers, LAST_EVENT_ID)? {
        Some(id) => Some(id.parse().map_err(|error| {
            let next = "send back the id of the last event, for example e120-0";
            Problem::new(ProblemKind::Malformed, format!("Last-Event-ID: {error}"), next)
        })?),
        None => since,
    };
    // A watcher that gives no id gets only new events.
    let now = view.map_or_else(EventId::default, |view| view.ledger.events().newest());
    if let Some(last) = last.filter(|last| *last > now) {
        check_event_exists(&state, &principal, last).await?;
    }
    views.mark_changed();
    let watcher = Watcher {
        views,
        last: last.unwrap_or(now),
        ready: VecDeque::new(),
        keep_alive: keep_alive(&state.limits),
        limits: state.limits,
        cut_off: None,
        shutdown: state.hub.shutdown(),
        _place: place,
    };
    let events = stream::unfold(watcher, |mut it| async move { Some((it.next().await?, it)) });
    Ok(event_stream(Box::pin(events)))
}

/// Rejects an event id that no node can have issued. This node may lag behind the issuer, so the
/// check uses a linearizable read. If that times out, the id is accepted, and the watch resumes
/// when this node has caught up.
async fn check_event_exists(
    state: &ApiState,
    principal: &Principal,
    last: EventId,
) -> Result<(), Problem> {
    let asked = state.backend.ask(principal.name.to_string(), Action::Read);
    let Ok(Reply::Read(view)) = tokio::time::timeout(state.limits.look, asked).await else {
        return Ok(());
    };
    let newest = view.ledger.events().newest();
    if last <= newest {
        return Ok(());
    }
    Err(Problem::new(
        ProblemKind::Malformed,
        format!("no event {last} has happened yet: the newest is {newest}"),
        "the id may be from another cluster. Take the newest id from GET /v1/events, or leave Last-Event-ID out to get only new events",
    ))
}

struct Watcher {
    views: watch::Receiver<Option<Arc<View>>>,
    /// The id of the last event sent.
    last: EventId,
    ready: VecDeque<Bytes>,
    keep_alive: Interval,
    limits: Limits,
    /// The time at which the node lost its quorum.
    cut_off: Option<Instant>,
    shutdown: CancellationToken,
    _place: WatcherSlot,
}

impl Watcher {
    /// Returns the next chunk, or `None` when the watch is over.
    async fn next(&mut self) -> Option<Bytes> {
        loop {
            if let Some(bytes) = self.ready.pop_front() {
                self.keep_alive.reset();
                return Some(bytes);
            }
            tokio::select! {
                biased;
                () = self.shutdown.cancelled() => return None,
                changed = self.views.changed() => {
                    changed.ok()?;
                    let view = self.views.borrow_and_update().clone();
                    if let Some(view) = view {
                        self.take(&view);
                    }
                }
                _ = self.keep_alive.tick() => {
                    // A node without a quorum gets no new events. End the stream, so that the
                    // watcher moves to another node.
                    if self.cut_off.is_some_and(|since| since.elapsed() > self.limits.cut_off_grace) {
                        return None;
                    }
                    return Some(KEEP_ALIVE);
                }
            }
        }
    }

    fn take(&mut self, view: &View) {
        self.cut_off =
            if view.in_quorum { None } else { self.cut_off.or_else(|| Some(Instant::now())) };
        let events = view.ledger.events();
        if let Some(lost) = events.lost.filter(|lost| *lost > self.last) {
            let data = serde_json::json!({ "after": self.last, "lost": lost });
            self.ready
                .push_back(Bytes::from(format!("event: {GAP}\nid: {lost}\ndata: {data}\n\n")));
            self.last = lost;
        }
        for event in events.after(self.last) {
            // Compact JSON has no line breaks, so one `data` line is enough.
            let data = serde_json::to_string(&event.shown()).expect("texts and numbers render");
            let kind = event.kind.as_str();
            let id = event.id;
            self.ready.push_back(Bytes::from(format!("event: {kind}\nid: {id}\ndata: {data}\n\n")));
            self.last = event.id;
        }
    }
}
