//! Oracle for guarantee P5 (linearizable): the responses that clients received about a group are
//! linearizable. It relies on the true times of requests, responses and published views, not on log
//! positions. A write without a response may take effect at any later time, or never.
//!
//! The cluster is at rest when the faults have ended and it has finished all work in progress.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_kernel::controller::View;
use biplane_kernel::ledger::{Cluster, Command};
use biplane_kernel::switchover::{Event, Intervention, Kind, Switchover};
use biplane_model::{GroupName, Origin, SwitchoverId};

use super::linear::{GroupOperation, ObservedGroup, SearchResult, Span, search};
use super::{Book, Committed, End, Finding, Oracle};
use crate::client::{ClientOperation, ClientResponse, Op};
use crate::queue::Micros;

/// A switchover as it was first published.
#[derive(Clone, Debug)]
struct SwitchoverHistory {
    group: GroupName,
    base: u64,
    to: usize,
    forced: bool,
    /// The reason text of the request behind it, or `None` if the quorum decided.
    request: Option<String>,
    /// The epoch that the switchover created.
    epoch: Option<u64>,
    shown: Micros,
    /// When it was first published as not blocking other switchovers.
    free: Option<Micros>,
}

/// The published history of all groups.
#[derive(Clone, Debug)]
pub(super) struct Linearizable {
    cluster: Arc<Cluster>,
    begun: BTreeMap<SwitchoverId, SwitchoverHistory>,
    /// The switchovers that have not ended.
    live: BTreeSet<SwitchoverId>,
    /// For each epoch of each group, its plane and when it was first published.
    routes: BTreeMap<(GroupName, u64), (usize, Micros)>,
    /// The epochs that only changed the share of users in a gradual shift.
    shares: BTreeSet<(GroupName, u64)>,
    /// When each switchover's route change was first written to the log.
    written: BTreeMap<SwitchoverId, Micros>,
    newest: u64,
}

impl Linearizable {
    pub(super) fn new(cluster: &Arc<Cluster>) -> Self {
        Self {
            cluster: Arc::clone(cluster),
            begun: BTreeMap::new(),
            live: BTreeSet::new(),
            routes: BTreeMap::new(),
            shares: BTreeSet::new(),
            written: BTreeMap::new(),
            newest: 0,
        }
    }

    fn has_split(&self, group: &GroupName) -> bool {
        self.cluster.groups.get(group).is_some_and(|group| !group.split.is_empty())
    }

    fn see(&mut self, at: Micros, s: &Switchover) {
        let Some(to) = self.cluster.plane_index(&s.to) else { return };
        let to = if self.has_split(&s.group) { super::linear::EITHER_PLANE } else { to };
        let by_request = matches!(s.kind, Kind::Planned | Kind::Forced);
        let begun = self.begun.entry(s.id).or_insert_with(|| SwitchoverHistory {
            group: s.group.clone(),
            base: s.base.counter,
            to,
            // Either may lead to the plane of the route.
            forced: s.kind == Kind::Forced || s.origin == Some(Origin::FailedTarget),
            request: by_request.then(|| s.cause.to_string()),
            epoch: None,
            shown: at,
            free: None,
        });
        begun.epoch = begun.epoch.or_else(|| s.epoch.map(|epoch| epoch.counter));
        if !s.state.in_flight() {
            begun.free.get_or_insert(at);
        }
        if s.state.ended() {
            self.live.remove(&s.id);
        } else {
            self.live.insert(s.id);
        }
    }

    /// Adds the operations of the cluster on a group: the start and end of each switchover,
    /// requested or automatic, and each route change.
    fn add_cluster_spans(
        &self,
        book: &Book,
        group: &GroupName,
        history: &[Op],
        spans: &mut Vec<Span>,
    ) {
        let asked: BTreeMap<String, &Op> = history.iter().map(|op| (op.reason(), op)).collect();
        let mut made: BTreeMap<u64, Micros> = BTreeMap::new();
        for (id, begun) in self.begun.iter().filter(|(_, begun)| begun.group == *group) {
            let born = book.committed(id.index).map_or(0, |entry| entry.born);
            let op = begun.request.as_ref().and_then(|request| asked.get(request));
            let from = op.map_or(born, |op| op.asked);
            let response =
                op.filter(|op| matches!(op.heard, Some(ClientResponse::Accepted { .. })));
            let until = response.and_then(|op| op.answered).unwrap_or(Micros::MAX).min(begun.shown);
            let deed = GroupOperation::Begin {
                id: *id,
                base: begun.base,
                to: begun.to,
                forced: begun.forced,
            };
            let whose = format!("the beginning of {id}");
            spans.push(Span { deed, from, until: Some(until), origin: whose });
            if let Some(free) = begun.free {
                let deed = GroupOperation::Free(*id);
                let whose = format!("the end of {id}");
                spans.push(Span { deed, from, until: Some(free), origin: whose });
            }
            if let Some(epoch) = begun.epoch {
                made.insert(epoch, self.written.get(id).copied().unwrap_or(from));
            }
        }
        for (epoch, plane, shown) in self.routes_of(group) {
            let from = made.get(&epoch).copied().unwrap_or_default();
            let whose = format!("the route of epoch {epoch}");
            spans.push(Span {
                deed: GroupOperation::Route { epoch, plane },
                from,
                until: Some(shown),
                origin: whose,
            });
        }
    }

    /// Returns every epoch of a group, with its plane and when it was first published.
    ///
    /// The plane of an epoch that was superseded before any node published it is inferred from the
    /// next published one: each route change flips the plane, unless it only changes a share.
    fn routes_of(&self, group: &GroupName) -> Vec<(u64, usize, Micros)> {
        let exclusive =
            self.cluster.groups.get(group).is_some_and(|group| group.exclusive.is_some());
        let of_group = (group.clone(), 0)..=(group.clone(), u64::MAX);
        let mut all = Vec::new();
        let mut last = 0;
        for ((_, epoch), (plane, shown)) in self.routes.range(of_group) {
            // An epoch of an exclusive group may never have had a route. It had one if a switchover
            // was based on it.
            let had = |epoch: &u64| {
                let based =
                    |begun: &&SwitchoverHistory| begun.group == *group && begun.base == *epoch;
                !exclusive || self.begun.values().any(|begun| based(&begun))
            };
            for skipped in (last + 1..*epoch).filter(had) {
                let share = |epoch: &u64| self.shares.contains(&(group.clone(), *epoch));
                let flips = (skipped + 1..=*epoch).filter(|epoch| !share(epoch)).count() % 2 == 1;
                all.push((skipped, if flips { 1 - plane } else { *plane }, *shown));
            }
            all.push((*epoch, *plane, *shown));
            last = *epoch;
        }
        all
    }

    /// Returns a client's read, freeze or thaw of the group as an operation for the search.
    fn client_span(&self, group: &GroupName, op: &Op) -> Option<Span> {
        let until = op.answered;
        // Freeze windows freeze groups without a request, so freezes are ignored if there are any
        // windows.
        let windows = !self.cluster.freezes.is_empty();
        let whose = format!("request {}", op.serial);
        let span = |deed, until| Some(Span { deed, from: op.asked, until, origin: whose.clone() });
        match (&op.heard, &op.wish) {
            (Some(ClientResponse::Read { groups, .. }), _) => {
                let shown = match groups.get(group) {
                    None => ObservedGroup::default(),
                    Some(shown) => ObservedGroup {
                        epoch: shown.epoch.counter,
                        plane: self.cluster.plane_index(&shown.plane)?,
                        frozen: shown.frozen && !windows,
                    },
                };
                span(GroupOperation::Read(shown), until)
            }
            (response, ClientOperation::Freeze { groups, on })
                if !windows && (groups.is_empty() || groups.contains(group)) =>
            {
                match response {
                    Some(ClientResponse::Done) => span(GroupOperation::Freeze(*on), until),
                    Some(ClientResponse::Unknown) | None => span(GroupOperation::Freeze(*on), None),
                    _ => None,
                }
            }
            _ => None,
        }
    }

    /// Checks that some controller has published each acknowledged switchover, once the cluster is
    /// at rest.
    fn lost(&self, end: &End<'_>) -> Finding {
        for op in end.history.iter().filter(|_| end.rested) {
            let Some(ClientResponse::Accepted { switchover }) = &op.heard else { continue };
            let known = switchover.parse().ok().and_then(|id: SwitchoverId| self.begun.get(&id));
            if known.is_none_or(|begun| begun.request != Some(op.reason())) {
                return Err(format!(
                    "request {} was acknowledged as {switchover}, but no controller shows it",
                    op.serial
                ));
            }
        }
        Ok(())
    }
}

impl Oracle for Linearizable {
    fn name(&self) -> &'static str {
        "linearizable"
    }

    fn committed(&mut self, _book: &Book, entry: &Committed) -> Finding {
        for command in entry.envelope.iter().flat_map(|envelope| &envelope.commands) {
            let switchover = match command {
                Command::Advance { switchover, event: Event::Route, .. } => *switchover,
                // Skipping the wait for the target also changes the route.
                Command::Intervene(it) if it.what == Intervention::Skip => it.switchover,
                _ => continue,
            };
            self.written.entry(switchover).or_insert(entry.born);
        }
        Ok(())
    }

    fn published(&mut self, _book: &Book, at: Micros, _node: usize, view: &View) -> Finding {
        if view.applied <= self.newest {
            return Ok(());
        }
        self.newest = view.applied;
        for (group, route) in view.routes.iter() {
            let Some(plane) = self.cluster.plane_index(&route.plane) else { continue };
            let key = (group.clone(), route.epoch.counter);
            self.routes.entry(key).or_insert((plane, at));
        }
        for shift in view.ledger.shifts().kept.values() {
            let Some(plane) = self.cluster.plane_index(&shift.home) else { continue };
            for rung in &shift.rungs {
                let key = (shift.group.clone(), rung.epoch.counter);
                // A shift from a split may lead toward the route's own plane.
                if shift.from_share.is_none() {
                    self.routes.entry(key.clone()).or_insert((plane, at));
                }
                self.shares.insert(key);
            }
        }
        let switchovers = view.ledger.switchovers();
        for s in switchovers.values().rev().take_while(|s| !self.begun.contains_key(&s.id)) {
            self.live.insert(s.id);
        }
        for id in self.live.clone() {
            if let Some(switchover) = switchovers.get(&id) {
                self.see(at, switchover);
            }
        }
        Ok(())
    }

    fn ended(&mut self, book: &Book, end: &End<'_>) -> Finding {
        self.lost(end)?;
        for group in self.cluster.groups.keys() {
            let mut spans: Vec<Span> =
                end.history.iter().filter_map(|op| self.client_span(group, op)).collect();
            self.add_cluster_spans(book, group, end.history, &mut spans);
            let exclusive =
                self.cluster.groups.get(group).is_some_and(|group| group.exclusive.is_some());
            match search(&spans, exclusive) {
                SearchResult::Fits => {}
                SearchResult::Nowhere(place) => {
                    let Span { deed, from, until, origin: whose } = &spans[place];
                    return Err(format!(
                        "no order of what was done to {group} explains {whose} ({deed:?}, between {from} and \
                         {until:?} µs)"
                    ));
                }
                SearchResult::TooMany => {
                    return Err(format!("too much was done to {group} at once to find its order"));
                }
            }
        }
        Ok(())
    }
}
