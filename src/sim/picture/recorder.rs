//! Collects the events of a run, and builds its timeline at the end.
//!
//! A lane is one row of the timeline, such as a controller or a plane. A strip is a value in a lane
//! that changes over time. A band shows a fault from its start to its end.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_kernel::controller::{Event as Said, View};
use biplane_kernel::ledger::Cluster;
use biplane_kernel::switchover::State;
use biplane_model::{GroupName, PlaneName, QuestionId, Route, SwitchoverId};

use super::model::{Band, Class, Event, Fate, Lane, LaneKind, Message, Picture, Strip};
use crate::queue::Micros;

/// The indices of the strips in a group's lane.
pub(super) const ROUTE: usize = 0;
pub(super) const SWITCHOVER: usize = 1;

/// Identifies an ongoing fault. Each has at most one open band.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum OngoingFault {
    /// A controller's or an observer's process is dead.
    Dead(usize),
    /// A controller's process is paused.
    Paused(usize),
    /// A controller's links to other controllers and observers are cut.
    Links(usize),
    /// A controller's links to outside parties, such as gateways and clients, are cut or degraded.
    Ways(usize),
    /// A controller's paths to the planes are cut or degraded.
    Blind(usize),
    /// A controller's disk fails or is full.
    Disk(usize),
    /// A controller is set to crash at a later step (`doom`).
    CrashPending(usize),
    /// A controller's clock drifts.
    Clock(usize),
    /// A plane has unhealthy services, or is overloaded.
    Sick(usize),
    /// A gateway is down.
    Gateway(usize),
    /// The whole network loses, duplicates or delays messages.
    Conditions,
    /// Some kinds of frame are delayed, lost or duplicated.
    Kinds,
}

/// The state of a controller's process, and its Raft role.
#[derive(Clone, Debug, Default)]
pub(super) struct Role {
    pub(super) dead: bool,
    pub(super) paused: bool,
    pub(super) disk_failed: bool,
    /// The role that the controller believes it has, such as `leads`.
    pub(super) word: &'static str,
    pub(super) routes: Option<Arc<BTreeMap<GroupName, Route>>>,
}

/// Builds the timeline of a run.
#[derive(Clone, Debug)]
pub struct Recorder {
    pub(super) members: usize,
    /// The number of standalone observers. Their lanes follow those of the controllers.
    pub(super) standalone: usize,
    pub(super) gateways: usize,
    pub(super) planes: Vec<PlaneName>,
    lanes: Vec<Lane>,
    pub(super) groups: BTreeMap<GroupName, usize>,
    events: Vec<Event>,
    bands: Vec<Band>,
    broken: BTreeMap<OngoingFault, (Micros, usize, &'static str, String)>,
    messages: Vec<Message>,
    /// The messages in flight, by sender, receiver and arrival time.
    under_way: BTreeMap<(usize, usize, Micros), Vec<usize>>,
    pub(super) roles: Vec<Role>,
    pub(super) applied: u64,
    pub(super) switchovers: BTreeMap<SwitchoverId, (State, usize)>,
    pub(super) questions: BTreeMap<QuestionId, (bool, usize)>,
}

impl Recorder {
    /// Creates an empty timeline, in which every process is dead.
    pub fn new(cluster: &Cluster, gateways: &[&str]) -> Self {
        let lane = |kind: LaneKind, name: &str| Lane {
            name: if name.is_empty() {
                kind.word().to_owned()
            } else {
                format!("{} {name}", kind.word())
            },
            kind,
            strips: Vec::new(),
        };
        let controllers = cluster.members.values().map(|m| lane(LaneKind::Member, m.name.as_str()));
        let standalone =
            cluster.observers.values().map(|o| lane(LaneKind::Observer, o.name.as_str()));
        let planes = cluster.planes.iter().map(|p| lane(LaneKind::Plane, p.name.as_str()));
        let doors = gateways.iter().map(|name| lane(LaneKind::Gateway, name));
        let last = [lane(LaneKind::Network, ""), lane(LaneKind::Clients, "")];
        let count = cluster.members.len();
        let mut recorder = Self {
            members: count,
            standalone: cluster.observers.len(),
            gateways: gateways.len(),
            planes: cluster.planes.iter().map(|plane| plane.name.clone()).collect(),
            lanes: controllers.chain(standalone).chain(planes).chain(doors).chain(last).collect(),
            groups: BTreeMap::new(),
            events: Vec::new(),
            bands: Vec::new(),
            broken: BTreeMap::new(),
            messages: Vec::new(),
            under_way: BTreeMap::new(),
            roles: vec![Role { dead: true, ..Role::default() }; count],
            applied: 0,
            switchovers: BTreeMap::new(),
            questions: BTreeMap::new(),
        };
        for controller in 0..count {
            recorder.lanes[controller].strips.push(strip("role"));
            recorder.show_role(0, controller);
        }
        for name in cluster.groups.keys() {
            recorder.group(name);
        }
        recorder
    }

    pub fn lane_name(&self, lane: usize) -> &str {
        &self.lanes[lane].name
    }

    /// Returns the lane of a plane.
    pub const fn plane(&self, plane: usize) -> usize {
        self.members + self.standalone + plane
    }

    /// Returns the lane of a gateway.
    pub fn gateway(&self, which: usize) -> usize {
        self.members + self.standalone + self.planes.len() + which
    }

    /// Returns the lane of the network.
    pub fn network(&self) -> usize {
        self.gateway(self.gateways)
    }

    /// Returns the lane of the API clients.
    pub fn clients(&self) -> usize {
        self.network() + 1
    }

    /// Returns the lane of a group. On first use it creates the lane, and a strip in each
    /// controller, plane and gateway lane, since a later configuration can add groups.
    pub(super) fn group(&mut self, name: &GroupName) -> usize {
        if let Some(lane) = self.groups.get(name) {
            return *lane;
        }
        let lane = self.lanes.len();
        let strips = vec![strip("route"), strip("switchover")];
        self.lanes.push(Lane { name: format!("group {name}"), kind: LaneKind::Group, strips });
        self.groups.insert(name.clone(), lane);
        let observers = self.members..self.members + self.standalone;
        for shown_in in (0..self.network()).filter(|lane| !observers.contains(lane)) {
            self.lanes[shown_in].strips.push(strip(name.as_str()));
        }
        lane
    }

    /// Sets the state of a strip from `at` on.
    pub(super) fn state(&mut self, at: Micros, lane: usize, strip: usize, state: &str) {
        let states = &mut self.lanes[lane].strips[strip].states;
        if states.last().is_some_and(|(last, _)| *last == at) {
            states.pop();
        }
        if states.last().is_none_or(|(_, last)| last != state) {
            states.push((at, state.to_owned()));
        }
    }

    /// Returns the index of a group's strip in the lane of a controller, plane or gateway.
    pub(super) fn strip_of(&self, lane: usize, group: &GroupName) -> Option<usize> {
        self.lanes[lane].strips.iter().position(|strip| strip.name == group.as_str())
    }

    /// Records an event.
    pub fn event(
        &mut self,
        at: Micros,
        lane: usize,
        class: Class,
        kind: &'static str,
        text: impl Into<String>,
    ) {
        self.events.push(Event { at, lane, class, kind, text: text.into() });
    }

    /// Opens a band for a fault. If one is open with another text, it is closed first.
    pub(super) fn open_band(
        &mut self,
        at: Micros,
        what: OngoingFault,
        lane: usize,
        kind: &'static str,
        text: String,
    ) {
        if self.broken.get(&what).is_some_and(|(_, _, _, before)| *before == text) {
            return;
        }
        self.close_band(at, what);
        self.broken.insert(what, (at, lane, kind, text));
    }

    /// Closes the band of a fault, if one is open.
    pub(super) fn close_band(&mut self, at: Micros, what: OngoingFault) {
        if let Some((from, lane, kind, text)) = self.broken.remove(&what)
            && from < at
        {
            self.bands.push(Band { from, until: at, lane, kind, text });
        }
    }

    /// Records a fault whose end is known in advance.
    pub(super) fn band(
        &mut self,
        from: Micros,
        until: Micros,
        lane: usize,
        text: (&'static str, String),
    ) {
        self.bands.push(Band { from, until, lane, kind: text.0, text: text.1 });
    }

    /// Records a message between two lanes whose outcome is already known.
    pub fn message(
        &mut self,
        (sent, ended): (Micros, Micros),
        (from, to): (usize, usize),
        kind: &'static str,
        fate: Fate,
        text: impl Into<String>,
    ) {
        self.messages.push(Message { sent, ended, from, to, kind, fate, text: text.into() });
    }

    /// Records a frame between controllers. `arrives` is `None` if it is lost, and `again` marks a
    /// duplicate.
    pub fn sent(
        &mut self,
        at: Micros,
        (from, to): (usize, usize),
        kind: &'static str,
        arrives: Option<Micros>,
        again: bool,
    ) {
        let fate = if arrives.is_some() { Fate::UnderWay } else { Fate::Lost };
        if let Some(arrives) = arrives {
            self.under_way.entry((from, to, arrives)).or_default().push(self.messages.len());
        }
        let text = if again { "once more" } else { "" };
        self.message((at, arrives.unwrap_or(at)), (from, to), kind, fate, text);
    }

    /// Sets the outcome of the earliest frame that arrives on this link at `at`.
    pub fn delivered(&mut self, at: Micros, from: usize, to: usize, fate: Fate) {
        let Some(waiting) = self.under_way.get_mut(&(from, to, at)) else { return };
        if !waiting.is_empty() {
            let message = waiting.remove(0);
            self.messages[message].fate = fate;
        }
        if waiting.is_empty() {
            self.under_way.remove(&(from, to, at));
        }
    }

    /// Records a violation that an oracle found.
    pub fn violated(&mut self, at: Micros, oracle: &str, what: &str) {
        let text = format!("a promise is broken: {oracle}: {what}");
        self.event(at, self.network(), Class::Decision, "violation", text);
    }

    /// Records an event that a controller emitted.
    pub fn said(&mut self, at: Micros, node: usize, event: &Said) {
        self.record_event(at, node, event);
    }

    /// Records the state (view) that a controller published.
    pub fn published(&mut self, at: Micros, node: usize, view: &View) {
        self.see(at, node, view);
    }

    /// Closes all open bands, and returns the timeline.
    pub fn finish(mut self, ended: Micros) -> Picture {
        for what in self.broken.keys().copied().collect::<Vec<_>>() {
            self.close_band(ended, what);
        }
        for band in &mut self.bands {
            band.until = band.until.min(ended);
        }
        // Bands with a known end were added when they began, the others when they ended.
        self.bands.sort_by_key(|band| (band.from, band.lane, band.until));
        self.messages.sort_by_key(|message| message.sent);
        let Self { lanes, events, bands, messages, .. } = self;
        Picture { ended, lanes, events, bands, messages }
    }
}

fn strip(name: &str) -> Strip {
    Strip { name: name.to_owned(), states: vec![(0, String::new())] }
}
