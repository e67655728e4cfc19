//! Extracts from successive states of a ledger when each group moved, and when its failover was
//! held back. The same code tracks the real cluster and the simulated one.

use std::collections::BTreeMap;

use biplane_kernel::ledger::{Evidence, GroupState, Ledger};
use biplane_kernel::policy::{Decision, Hold};
use biplane_kernel::switchover::{Kind, State, Step, Switchover};
use biplane_model::{Field, GroupName, PlaneName, Reason, WallTime, whole_ms};

use super::limits;
use super::report::{HoldPeriod, Moved};
use super::spans::Spans;

/// The time at which a state of the ledger was observed.
#[derive(Clone, Copy, Debug)]
pub(super) struct ObservationTime {
    pub(super) at: u64,
    /// The earliest time at which the changes in this state can have happened. It is before `at`
    /// only while a controller catches up.
    pub(super) after: u64,
}

impl ObservationTime {
    /// Returns the time of a state that is observed as soon as it is committed.
    pub(super) const fn now(at: u64) -> Self {
        Self { at, after: at }
    }

    /// Returns the time of an event on the observing controller's clock: the time that the leader
    /// `logged`, clamped to `after..=at`.
    pub(super) fn when(self, logged: WallTime) -> u64 {
        logged.0.max(self.after).min(self.at)
    }
}

/// The history of one group.
#[derive(Clone, Debug)]
pub(super) struct Track {
    /// The initial plane.
    pub(super) start: PlaneName,
    pub(super) moves: Vec<Moved>,
    pub(super) holds: Vec<HoldPeriod>,
    /// Whether a switchover got stuck, and needed an operator, after the group had moved.
    pub(super) stuck: bool,
    /// The planes and times at which the group was fenced without its agents confirming their stop.
    pub(super) lost_agents: Vec<(PlaneName, u64)>,
    /// The ongoing holds, each with its start time.
    open: Vec<(Reason, u64)>,
}

impl Track {
    fn plane(&self) -> &PlaneName {
        self.moves.last().map_or(&self.start, |moved| &moved.to)
    }

    /// Returns the times within `from..to` at which the group was routed to this plane.
    pub(super) fn time_on(&self, plane: &PlaneName, from: u64, to: u64) -> Spans {
        let mut spans = Spans::default();
        spans.set(from, self.start == *plane);
        for moved in &self.moves {
            spans.set(moved.at.0.max(from), moved.to == *plane);
        }
        spans.set(to, false);
        spans
    }

    /// Sets the reasons that block the group's failover from `at` on. An ongoing hold whose reason
    /// is not among them ends, and is recorded unless it was very short.
    fn held_by(&mut self, at: u64, reasons: Vec<Reason>) {
        let over = |(known, _): &mut (Reason, u64)| !reasons.iter().any(|why| known.is_like(why));
        for (why, since) in self.open.extract_if(.., over) {
            let ms = at.saturating_sub(since);
            if ms >= whole_ms(limits::SHORTEST_HOLD) {
                let kind = why.kind().unwrap_or_default().to_owned();
                self.holds.push(HoldPeriod { at: WallTime(since), ms, kind, why: why.to_string() });
            }
        }
        for why in reasons {
            if !self.open.iter().any(|(known, _)| known.is_like(&why)) {
                self.open.push((why, at));
            }
        }
    }
}

/// The history of all groups.
#[derive(Clone, Debug, Default)]
pub(super) struct History {
    pub(super) groups: BTreeMap<GroupName, Track>,
}

impl History {
    /// Records the next state of the ledger. Returns the switchovers that changed a route since the
    /// previous state.
    pub(super) fn see<'a>(
        &mut self,
        seen: ObservationTime,
        ledger: &'a Ledger,
    ) -> Vec<&'a Switchover> {
        let mut routed = Vec::new();
        for (group, state) in ledger.groups() {
            let Some(route) = ledger.routes().get(group) else { continue };
            let track = self.groups.entry(group.clone()).or_insert_with(|| Track {
                start: route.plane.clone(),
                moves: Vec::new(),
                holds: Vec::new(),
                stuck: false,
                lost_agents: Vec::new(),
                open: Vec::new(),
            });
            let last = state.switchover.and_then(|id| ledger.switchovers().get(&id));
            if *track.plane() != route.plane {
                let step =
                    last.and_then(|last| last.steps.iter().find(|it| it.step == Step::Routed));
                let at = step.map_or(seen.at, |step| seen.when(step.wall));
                let at = WallTime(at).max(track.moves.last().map_or(WallTime(0), |last| last.at));
                let kind = last.map_or("planned", |last| kind_of(last, &route.plane));
                let from = track.plane().clone();
                let to = route.plane.clone();
                let fenced_ago = last.and_then(|last| fenced_without_agents(ledger, last));
                track
                    .lost_agents
                    .extend(fenced_ago.map(|ago| (from.clone(), at.0.saturating_sub(ago))));
                track.moves.push(Moved { at, from, to, kind });
                routed.extend(last.map(AsRef::as_ref).filter(|last| last.to == route.plane));
            }
            track.stuck |=
                !track.moves.is_empty() && last.is_some_and(|it| it.state == State::Stuck);
            track.held_by(seen.at, holds(ledger, group, state));
        }
        routed
    }

    /// Ends all ongoing holds.
    pub(super) fn end(&mut self, at: u64) {
        for track in self.groups.values_mut() {
            track.held_by(at, Vec::new());
            track.holds.sort_by_key(|held| held.at);
        }
    }
}

/// If the agents on the source plane seem not to have confirmed their stop, returns how many
/// milliseconds ago the switchover began fencing. That is assumed if it used a fencing device, or
/// if fencing took longer than agents need to stop.
fn fenced_without_agents(ledger: &Ledger, switchover: &Switchover) -> Option<u64> {
    let terms = ledger.config()?.groups.get(&switchover.group)?.exclusive?.terms;
    let step = |name| switchover.steps.iter().find(|step| step.step == name).map(|step| step.at);
    let began = step(Step::Fencing.as_str())?;
    let ended = step(Step::Fenced.as_str())?;
    let lost = !switchover.fencing.is_empty() || ended.since(began) > terms.stop;
    lost.then(|| whole_ms(ledger.time().since(began)))
}

fn kind_of(switchover: &Switchover, to: &PlaneName) -> &'static str {
    match switchover.kind {
        _ if switchover.to != *to => "rollback",
        _ if switchover.drill.is_some() => "drill",
        _ if switchover.is_failback() => "failback",
        Kind::Planned => "planned",
        Kind::Forced => "forced",
        Kind::Automatic => "automatic",
        Kind::Approved => "approved",
    }
}

/// Returns the reasons that keep a group on a plane which an observer reports as unhealthy.
fn holds(ledger: &Ledger, group: &GroupName, state: &GroupState) -> Vec<Reason> {
    if (state.ill_since.is_none() && state.out_since.is_none()) || ledger.in_flight(group) {
        return Vec::new();
    }
    match ledger.decision(group, Evidence::Reports) {
        Some(Decision::Hold(holds)) => holds.iter().map(Field::reason).collect(),
        Some(Decision::Ask) => vec![Hold::Asks.reason()],
        Some(Decision::Stay | Decision::Switch) | None => Vec::new(),
    }
}
