//! Records the notable occurrences of a run ("marks"), for the expectations of scenarios and the
//! counters of campaigns (series of runs with different seeds).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_kernel::controller::View;
use biplane_kernel::health::Verdict;
use biplane_kernel::ledger::{
    Cluster, Evidence, FAILBACK, Ledger, ObserverState, PREVIOUS_RULESET, ReplacementStep,
};
use biplane_kernel::switchover::{Kind, State};
use biplane_model::{
    AskId, DrillId, GroupName, MemberId, MemberName, NotifyName, PlaneName, Route, ServiceName,
    ShiftId, SwitchoverId, VerificationResult,
};

use super::phases::Phase;
use crate::certificates::Step;
use crate::counts::{Class, Counts};
use crate::database::DatabaseFact;
use crate::holders::holder_name;
use crate::queue::{MS, Micros, SECOND};
use crate::rest::is_guaranteed;

/// A notable occurrence in a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Mark {
    /// A leader started a confirmation round.
    Question,
    /// A leader held back a switchover.
    Held(Option<GroupName>),
    /// A switchover began.
    Decided(GroupName, Kind, PlaneName),
    /// A switchover changed the route in the ledger.
    Routed(GroupName, Kind, PlaneName),
    /// A switchover ended, with the reason if it did not succeed.
    Ended(GroupName, State, String),
    /// The result of a switchover's verification.
    Verification(GroupName, VerificationResult),
    /// Approval was requested for a group.
    Asked(GroupName),
    /// A drill ended, with its result and the reason.
    Drilled(GroupName, biplane_model::Verdict, String),
    /// A gradual shift ended, with its result and the reason.
    Shifted(GroupName, biplane_model::Verdict, String),
    /// A switchover continued under another leader.
    Resumed(GroupName),
    /// A node publishes a new active plane for a group.
    Shown(usize, GroupName, PlaneName),
    /// A node publishes the verdict that a service is down on a plane.
    Down(ServiceName, PlaneName),
    /// A gateway sends a group to a plane.
    Gateway(GroupName, PlaneName),
    /// A resolver sends users of a group to a plane.
    Users(GroupName, PlaneName),
    /// A node became the leader of a new term.
    Leader(usize),
    /// A process died.
    Crashed(usize),
    /// An agent's process died, or that of a gateway that holds leases.
    AgentCrashed(usize),
    /// An exclusive group's service starts (`true`) or stops (`false`) writing on a plane.
    Acts(GroupName, PlaneName, bool),
    /// An application's data store refused a write whose epoch was older than the newest one it had
    /// accepted.
    OldWrite(GroupName),
    /// A node installs a leader's snapshot.
    Snapshot(usize),
    /// The replacement of a controller reached this step.
    Replacing(ReplacementStep),
    /// This new controller votes, and the old one has left.
    Replaced(MemberName),
    /// The new version's ruleset replaced the old one.
    Upgraded,
    /// A step of `rotate-ca` is done.
    Rotated(Step),
    /// A controller from before a restore learned of the restore, and stopped.
    OldControllerStopped,
    Database(DatabaseFact),
    /// A long operation took a step. The index is that of the plane that it leads to.
    Entered(Phase, Option<usize>),
    /// A receiver accepted a message about an alarm.
    Notified(NotifyName),
}

impl Mark {
    /// Returns the index of the plane that the mark's operation leads to, if there is one.
    pub(crate) fn target(&self, cluster: &Cluster) -> Option<usize> {
        match self {
            Self::Entered(_, to) => *to,
            Self::Decided(_, _, to) | Self::Routed(_, _, to) | Self::Acts(_, to, true) => {
                cluster.plane_index(to)
            }
            _ => None,
        }
    }

    /// Describes the mark, calling controllers by their names. Returns `None` for marks that are
    /// too frequent for a short account.
    fn words(&self, cluster: &Cluster) -> Option<String> {
        let name = |node: usize| {
            let controller = cluster.members.values().nth(node);
            controller.map_or_else(
                || "the old controller".to_owned(),
                |controller| controller.name.to_string(),
            )
        };
        Some(match self {
            Self::Entered(..) | Self::Notified(_) => return None,
            Self::Question => "a leader asks the observers".to_owned(),
            Self::Held(None) => "moving is held".to_owned(),
            Self::Held(Some(group)) => format!("moving {group} is held"),
            Self::Decided(group, kind, to) => format!("{kind} switchover of {group} to {to}"),
            Self::Routed(group, _, to) => format!("the route of {group} leads to {to}"),
            Self::Shifted(group, verdict, why) => {
                format!("the shift of {group} {verdict}: {why}")
            }
            Self::Drilled(group, verdict, why) => {
                format!("the drill of {group} {verdict}: {why}")
            }
            Self::Ended(group, state, why) if why.is_empty() => {
                format!("the switchover of {group} is {state}")
            }
            Self::Ended(group, state, why) => {
                format!("the switchover of {group} is {state}: {why}")
            }
            Self::Verification(group, result) => format!("the new route of {group} is {result}"),
            Self::Asked(group) => format!("approval is requested for {group}"),
            Self::Resumed(group) => {
                format!("the switchover of {group} continues under another leader")
            }
            Self::Shown(node, group, plane) => {
                format!("{} shows {group} on {plane}", name(*node))
            }
            Self::Down(service, plane) => format!("{service} is down on {plane}"),
            Self::Gateway(group, plane) => format!("a gateway sends {group} to {plane}"),
            Self::Users(group, plane) => format!("a resolver sends users of {group} to {plane}"),
            Self::Leader(node) => format!("{} leads", name(*node)),
            Self::Crashed(node) => format!("{} dies", name(*node)),
            Self::AgentCrashed(which) => format!("{} dies", holder_name(*which)),
            Self::Acts(group, plane, true) => format!("something acts for {group} on {plane}"),
            Self::Acts(group, plane, false) => format!("nothing acts for {group} on {plane}"),
            Self::OldWrite(group) => format!("a write for {group} comes too late, and is refused"),
            Self::Replacing(step) => format!("the replacement is at the step `{}`", step.as_str()),
            Self::Replaced(name) => format!("{name} is replaced"),
            Self::Upgraded => "the new ruleset is in force".to_owned(),
            Self::Rotated(step) => format!("rotate-ca {step} is done"),
            Self::OldControllerStopped => "an old controller is told to stop".to_owned(),
            Self::Database(DatabaseFact::Role(plane, role)) => {
                format!("the database on {} is {role}", cluster.planes[*plane].name)
            }
            Self::Database(DatabaseFact::Guarantee) => "the database has a guarantee".to_owned(),
            Self::Database(DatabaseFact::WriteLost) => "acknowledged writes are lost".to_owned(),
            Self::Database(DatabaseFact::ForkDiscarded) => "a fork is discarded".to_owned(),
            Self::Snapshot(node) => format!("{} takes over a snapshot", name(*node)),
        })
    }
}

/// Formats one line of a run's chronological account: the time in seconds, and the text.
pub fn line(at: Micros, sentence: &str) -> String {
    format!("{:>3}.{:03} {sentence}", at / SECOND, at % SECOND / MS)
}

/// The marks of a run.
#[derive(Clone, Debug, Default)]
pub struct Watch {
    /// The marks, in order of time.
    pub marks: Vec<(Micros, Mark)>,
    applied: u64,
    configured: u64,
    ruleset: u32,
    /// Whether the log has a guarantee for the database.
    guaranteed: bool,
    states: BTreeMap<SwitchoverId, (State, bool)>,
    /// The switchovers that have changed their route.
    routed: BTreeSet<SwitchoverId>,
    shown: BTreeMap<(usize, GroupName), PlaneName>,
    gateways: BTreeMap<(usize, GroupName), PlaneName>,
    down: BTreeSet<(ServiceName, usize)>,
    leader: (u64, usize),
    newest_ask: Option<AskId>,
    drilled: BTreeSet<DrillId>,
    shifted: BTreeSet<ShiftId>,
    routes: BTreeMap<usize, Arc<BTreeMap<GroupName, Route>>>,
    /// The configuration version and the observers' reports that were checked last.
    reported: Option<(u64, BTreeMap<MemberId, ObserverState>)>,
}

/// Maximum number of stored marks. A run typically has a few hundred.
const MARKS: usize = 100_000;

impl Watch {
    /// Returns the time and the description of each mark.
    pub fn told(&self, cluster: &Cluster) -> impl Iterator<Item = (Micros, String)> {
        self.marks.iter().filter_map(|(at, mark)| Some((*at, mark.words(cluster)?)))
    }

    /// Returns the marks as lines of text.
    pub fn story(&self, cluster: &Cluster) -> Vec<String> {
        self.told(cluster).map(|(at, sentence)| line(at, &sentence)).collect()
    }

    pub(super) fn mark(&mut self, at: Micros, mark: Mark) {
        if self.marks.len() < MARKS {
            self.marks.push((at, mark));
        }
    }

    /// Forgets the terms and switchovers of the log that a restore discarded.
    pub(super) fn begin_again(&mut self, restored: &Ledger) {
        self.leader = (0, 0);
        self.states.retain(|id, _| restored.switchovers().contains_key(id));
    }

    /// Returns the highest term that any node has led.
    pub(super) const fn highest_term(&self) -> u64 {
        self.leader.0
    }

    /// Returns whether a switchover is in progress in the newest published state.
    pub(super) fn moves(&self) -> bool {
        self.states.values().any(|(state, _)| !state.ended())
    }

    /// Returns whether a switchover is committed but has not changed its route yet.
    pub(super) fn has_intent(&self) -> bool {
        let waits = |state| {
            use State::{Activating, Fencing, Planned, Prechecking};
            matches!(state, Planned | Prechecking | Fencing | Activating)
        };
        self.states.values().any(|(state, _)| waits(*state))
    }

    pub(super) fn asked(&mut self, at: Micros) {
        self.mark(at, Mark::Question);
    }

    pub(super) fn held(&mut self, at: Micros, group: Option<&GroupName>) {
        self.mark(at, Mark::Held(group.cloned()));
    }

    pub(super) fn snapshot(&mut self, at: Micros, node: usize) {
        self.mark(at, Mark::Snapshot(node));
    }

    pub(super) fn crashed(&mut self, at: Micros, node: usize) {
        self.routes.remove(&node);
        self.mark(at, Mark::Crashed(node));
    }

    pub(super) fn agent_crashed(&mut self, at: Micros, which: usize) {
        self.mark(at, Mark::AgentCrashed(which));
    }

    pub(super) fn acts(&mut self, at: Micros, group: &GroupName, plane: &PlaneName, on: bool) {
        self.mark(at, Mark::Acts(group.clone(), plane.clone(), on));
    }

    pub(super) fn old_write(&mut self, at: Micros, group: &GroupName) {
        self.mark(at, Mark::OldWrite(group.clone()));
    }

    pub(super) fn gateway(
        &mut self,
        at: Micros,
        which: usize,
        group: &GroupName,
        plane: &PlaneName,
    ) {
        let key = (which, group.clone());
        if self.gateways.get(&key) != Some(plane) {
            self.gateways.insert(key, plane.clone());
            self.mark(at, Mark::Gateway(group.clone(), plane.clone()));
        }
    }

    pub(super) fn users(&mut self, at: Micros, group: &GroupName, plane: &PlaneName) {
        self.mark(at, Mark::Users(group.clone(), plane.clone()));
    }

    pub(super) fn led(&mut self, at: Micros, node: usize, term: u64, counts: &mut Counts) {
        if term > self.leader.0 {
            if self.leader.0 > 0 && self.leader.1 != node {
                counts.see(Class::LeaderChange);
            }
            self.leader = (term, node);
            self.mark(at, Mark::Leader(node));
        }
    }

    pub(super) fn published(
        &mut self,
        at: Micros,
        node: usize,
        view: &Arc<View>,
        partition: bool,
        counts: &mut Counts,
    ) {
        // Any change replaces the map of routes, so comparing pointers is enough.
        let before = self.routes.insert(node, Arc::clone(&view.routes));
        if before.is_none_or(|before| !Arc::ptr_eq(&before, &view.routes)) {
            for (group, route) in view.routes.iter() {
                let key = (node, group.clone());
                if self.shown.get(&key) != Some(&route.plane) {
                    self.shown.insert(key, route.plane.clone());
                    self.mark(at, Mark::Shown(node, group.clone(), route.plane.clone()));
                }
            }
        }
        if view.applied > self.applied {
            self.applied = view.applied;
            let version = view.ledger.config_version();
            let configured = std::mem::replace(&mut self.configured, version) != version;
            if configured && self.moves() {
                counts.see(Class::ConfiguredInMidSwitch);
            }
            let before = std::mem::replace(&mut self.ruleset, view.ledger.ruleset());
            if before >= PREVIOUS_RULESET && self.ruleset > before {
                counts.see(Class::Upgraded);
                self.mark(at, Mark::Upgraded);
            }
            self.switchovers(at, view, partition, counts);
            let guaranteed = view.routes.keys().any(|group| is_guaranteed(view, group));
            if !std::mem::replace(&mut self.guaranteed, guaranteed) && guaranteed {
                self.mark(at, Mark::Database(DatabaseFact::Guarantee));
            }
            self.asks(at, view);
            self.drills(at, view, counts);
            self.shifts(at, view, counts);
            self.reports(at, view);
        }
    }

    fn asks(&mut self, at: Micros, view: &View) {
        let newest = self.newest_ask;
        let new = view.ledger.asks().iter().filter(|(id, _)| newest.is_none_or(|last| **id > last));
        for (_, ask) in new {
            let to = view.ledger.config().and_then(|config| config.plane_index(&ask.to));
            self.mark(at, Mark::Asked(ask.group.clone()));
            self.mark(at, Mark::Entered(Phase::Asked, to));
        }
        self.newest_ask = newest.max(view.ledger.asks().keys().next_back().copied());
    }

    fn shifts(&mut self, at: Micros, view: &View, counts: &mut Counts) {
        for (id, shift) in &view.ledger.shifts().kept {
            if let Some(verdict) = shift.verdict
                && self.shifted.insert(*id)
            {
                counts.see(match verdict {
                    biplane_model::Verdict::Succeeded => Class::ShiftSucceeded,
                    biplane_model::Verdict::Failed | biplane_model::Verdict::Interrupted => {
                        Class::ShiftTurnedBack
                    }
                    biplane_model::Verdict::Refused => Class::ShiftRefused,
                });
                self.mark(at, Mark::Shifted(shift.group.clone(), verdict, shift.why.to_string()));
            }
        }
    }

    fn drills(&mut self, at: Micros, view: &View, counts: &mut Counts) {
        for (id, drill) in &view.ledger.drills().kept {
            if let Some(verdict) = drill.verdict
                && self.drilled.insert(*id)
            {
                counts.see(match verdict {
                    biplane_model::Verdict::Succeeded => Class::DrillSucceeded,
                    biplane_model::Verdict::Failed | biplane_model::Verdict::Interrupted => {
                        Class::DrillCutShort
                    }
                    biplane_model::Verdict::Refused => Class::DrillRefused,
                });
                self.mark(at, Mark::Drilled(drill.group.clone(), verdict, drill.why.to_string()));
            }
        }
    }

    fn reports(&mut self, at: Micros, view: &View) {
        let Some(cluster) = &view.cluster else { return };
        let version = view.ledger.config_version();
        let observers = view.ledger.observers();
        if self.reported.as_ref().is_some_and(|(of, last)| *of == version && last == observers) {
            return;
        }
        self.reported = Some((version, observers.clone()));
        for service in cluster.services.keys() {
            for (plane, settings) in cluster.planes.iter().enumerate() {
                let key = (service.clone(), plane);
                if view.ledger.verdict(service, plane, Evidence::Reports) != Verdict::Down {
                    self.down.remove(&key);
                } else if self.down.insert(key) {
                    self.mark(at, Mark::Down(service.clone(), settings.name.clone()));
                }
            }
        }
    }

    fn switchovers(&mut self, at: Micros, view: &View, partition: bool, counts: &mut Counts) {
        for s in view.ledger.switchovers().values() {
            let before = self.states.get(&s.id).copied();
            if before.is_some_and(|(state, _)| state == s.state) {
                continue;
            }
            let group = s.group.clone();
            let to = s.to.clone();
            let mut terms = s.steps.iter().map(|step| step.term);
            let first = terms.next();
            let resumed = terms.any(|term| Some(term) != first);
            let had_resumed = before.is_some_and(|(_, resumed)| resumed);
            self.states.insert(s.id, (s.state, resumed));
            if before.is_none() {
                self.mark(at, Mark::Decided(group.clone(), s.kind, to.clone()));
            }
            if resumed && !had_resumed {
                counts.see(Class::LeaderChangeInMidSwitch);
                self.mark(at, Mark::Resumed(group.clone()));
            }
            let routed_before = before.is_some_and(|(state, _)| {
                use State::{Activating, Fencing, Planned, Prechecking};
                let starts_late = state == State::Stuck && !self.routed.contains(&s.id);
                !matches!(state, Planned | Prechecking | Fencing | Activating) && !starts_late
            });
            self.routed.extend(s.routed_in().map(|_| s.id));
            if s.routed_in().is_some() && !routed_before {
                self.mark(at, Mark::Routed(group.clone(), s.kind, to));
                counts.see(if s.kind == Kind::Automatic {
                    Class::AutomaticSwitchover
                } else {
                    Class::OperatorSwitchover
                });
                if s.by == FAILBACK {
                    counts.see(Class::WentHome);
                }
                if s.kind == Kind::Automatic && partition {
                    counts.see(Class::SwitchoverInPartition);
                }
                let standalone = |observer| {
                    let cluster = view.cluster.as_ref();
                    cluster.is_some_and(|cluster| cluster.observers.contains_key(observer))
                };
                if s.kind == Kind::Automatic && s.ballots.keys().any(standalone) {
                    counts.see(Class::ObserverBallot);
                }
            }
            if s.state.ended() {
                let well = s.state == State::Done;
                let why = if well { String::new() } else { s.outcome.to_string() };
                self.mark(at, Mark::Ended(group.clone(), s.state, why));
                if let Some(verification) = s.impact.verification.as_ref() {
                    match verification.result {
                        VerificationResult::Verified => counts.see(Class::VerifiedSwitchover),
                        VerificationResult::Broken => counts.see(Class::BrokenSwitchover),
                        VerificationResult::Unverified => {}
                    }
                    self.mark(at, Mark::Verification(group, verification.result));
                }
            }
        }
    }
}
