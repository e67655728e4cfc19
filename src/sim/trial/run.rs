//! Builds the actions of one trial run, and derives its complaints.

use std::collections::BTreeSet;
use std::sync::Arc;

use biplane_kernel::ledger::{ApprovalRequest, AskState, Cluster, Mode};
use biplane_kernel::switchover::{Kind, State};
use biplane_model::{GroupName, PlaneName, ServiceName};

use super::{Complaint, Trial, conditions};
use crate::action::{Action, ProcessSelector};
use crate::client::ClientOperation;
use crate::plane::ServiceState;
use crate::queue::{MS, Micros, SECOND};
use crate::rng::{Rng, Stream};
use crate::world::{Mark, World};

/// Duration of the trial without faults.
const CALM: Micros = 120 * SECOND;
/// Number of service pauses in one run.
const HICCUPS: u64 = 6;
/// Interval at which the remaining delay of a paused service is updated.
const PAUSE_STEP: Micros = 50 * MS;
/// Time between the recovery of one plane and the failure of the other.
const REPAIR: Micros = 60 * SECOND;

/// The plan of one trial run.
#[derive(Debug)]
pub(super) struct Run<'a> {
    trial: Trial,
    cluster: &'a Cluster,
    /// The time by which the cluster has a leader and knows the health of both planes.
    from: Micros,
    pub(super) end: Micros,
    pub(super) actions: Vec<(Micros, Action)>,
    /// The service that pauses, and its group.
    struck: Option<(GroupName, ServiceName)>,
    /// The plane that dies first.
    dies: usize,
}

impl<'a> Run<'a> {
    pub(super) fn new(trial: Trial, cluster: &'a Cluster, seed: u64) -> Self {
        let mut rng = Rng::stream(seed, Stream::Faults);
        let from = settled(cluster);
        let mut run =
            Self { trial, cluster, from, end: from, actions: Vec::new(), struck: None, dies: 0 };
        match trial {
            Trial::Calm => run.end += CALM,
            Trial::Hiccup => run.hiccups(&mut rng, seed),
            Trial::Flapping => {
                run.end += conditions::FLAPPING_DURATION;
                for plane in 0..2 {
                    run.put(from, Action::Room { plane, groups: Some(0) });
                }
            }
            Trial::Outage => run.outages(&mut rng, seed),
            Trial::Approval => run.approval(&mut rng, seed),
        }
        run.pauses(&mut rng);
        run
    }

    fn put(&mut self, at: Micros, action: Action) {
        self.actions.push((at, action));
    }

    /// Adds brief pauses of controllers. Half of them target the leader.
    fn pauses(&mut self, rng: &mut Rng) {
        let mut at = self.from;
        while at < self.end {
            let node = rng.place(self.cluster.members.len());
            let who =
                if rng.chance(500) { ProcessSelector::Leader } else { ProcessSelector::Node(node) };
            let span = rng.between(conditions::PAUSE / 4, conditions::PAUSE);
            self.put(at, Action::Pause { who, span, after_read: false });
            at += conditions::PAUSE_EVERY / 2 + rng.below(conditions::PAUSE_EVERY);
        }
    }

    fn hiccups(&mut self, rng: &mut Rng, seed: u64) {
        let all = hiccup_candidates(self.cluster);
        let Some((group, service)) = nth(&all, seed) else { return };
        let place = self.cluster.services.keys().position(|name| name == *service);
        let plane = self.home(group);
        self.struck = Some(((*group).clone(), (*service).clone()));
        for _ in 0..HICCUPS {
            let span = rng.between(conditions::HICCUP_MIN, conditions::HICCUP_MAX);
            let at = self.end + rng.below(2 * SECOND);
            // A paused process answers its waiting requests when it resumes, so a probe fails only
            // if that takes too long.
            for step in 0..span.div_ceil(PAUSE_STEP) {
                let state = ServiceState::Slow(span - step * PAUSE_STEP);
                self.put(at + step * PAUSE_STEP, Action::Plane { plane, service: place, state });
            }
            self.put(at + span, Action::Plane { plane, service: place, state: ServiceState::Up });
            self.end += conditions::HICCUP_EVERY;
        }
    }

    fn dies(&mut self, rng: &mut Rng, at: Micros, plane: usize) {
        let state = *rng.pick(&[ServiceState::Dead, ServiceState::Hang]);
        self.put(at, Action::Plane { plane, service: None, state });
    }

    fn outages(&mut self, rng: &mut Rng, seed: u64) {
        self.dies = self.home_of_one(Mode::Auto, seed);
        let from = self.from + rng.below(SECOND);
        self.dies(rng, from, self.dies);
        let again = self.from + conditions::SECOND_OUTAGE;
        let well = Action::Plane { plane: self.dies, service: None, state: ServiceState::Up };
        self.put(again - REPAIR, well);
        self.dies(rng, again, 1 - self.dies);
        self.end = again + conditions::MAX_USER_WAIT;
    }

    fn approval(&mut self, rng: &mut Rng, seed: u64) {
        self.dies = self.home_of_one(Mode::Ask, seed);
        self.dies(rng, self.from, self.dies);
        let asked =
            self.cluster.groups.values().filter(|group| group.policy.mode == Mode::Ask).count();
        let mut at = self.from + settled(self.cluster) + conditions::APPROVAL_DELAY;
        for _ in 0..asked {
            at += 2 * SECOND;
            let operation = ClientOperation::Answer { approve: true, own: false };
            self.put(at, Action::Ask { who: ProcessSelector::Leader, wish: operation });
        }
        self.end = at + conditions::MAX_USER_WAIT;
    }

    fn home(&self, group: &GroupName) -> usize {
        let home = self.cluster.groups.get(group).map(|group| &group.home);
        home.and_then(|home| self.cluster.plane_index(home)).unwrap_or(0)
    }

    /// Returns whether a safety rule, which caps the number of groups on a plane, keeps this group
    /// on a failed plane when the other one is full.
    fn yields(&self, group: &GroupName) -> bool {
        let Cluster { rules, planes, .. } = self.cluster;
        rules.values().any(|rule| planes.iter().any(|plane| rule.gives_way(group, &plane.name)))
    }

    fn home_of_one(&self, mode: Mode, seed: u64) -> usize {
        let groups: Vec<&GroupName> = self.with_mode(mode).collect();
        nth(&groups, seed).map_or(0, |group| self.home(group))
    }

    fn with_mode(&self, mode: Mode) -> impl Iterator<Item = &'a GroupName> {
        let groups = self.cluster.groups.iter();
        groups.filter(move |(_, group)| group.policy.mode == mode).map(|(name, _)| name)
    }

    pub(super) fn judge(&self, world: &World) -> BTreeSet<Complaint> {
        let mut complaints = BTreeSet::new();
        let marks = &world.watch().marks;
        match self.trial {
            Trial::Calm => {
                let elected = |(at, mark): &(Micros, Mark)| {
                    *at > self.from && matches!(mark, Mark::Leader(_))
                };
                complaints.extend(marks.iter().any(elected).then_some(Complaint::Election));
                let down = marks.iter().filter_map(|(_, mark)| match mark {
                    Mark::Down(service, _) => Some(Complaint::FalseDown(service.clone())),
                    _ => None,
                });
                complaints.extend(down);
            }
            Trial::Hiccup => {
                if let Some((group, service)) = &self.struck
                    && (self.decided(world, group) > 0 || asks(world, group).next().is_some())
                {
                    complaints.insert(Complaint::Left(group.clone(), service.clone()));
                }
            }
            Trial::Flapping => {
                let often = |group: &&GroupName| self.decided(world, group) > conditions::MAX_MOVES;
                let groups = self.with_mode(Mode::Auto).filter(often);
                complaints.extend(groups.cloned().map(Complaint::Flapped));
            }
            Trial::Outage => self.judge_outages(world, &mut complaints),
            Trial::Approval => {
                // The plane stays dead, so an unanswered request can only have ended by expiring.
                let is_unanswered = |group: &&GroupName| {
                    self.home(group) == self.dies
                        && !self.yields(group)
                        && (asks(world, group)
                            .any(|ask| matches!(ask.state, AskState::Over { .. }))
                            || !self.followed(world, group, self.dies, (self.from, self.end)))
                };
                let groups = self.with_mode(Mode::Ask).filter(is_unanswered);
                complaints.extend(groups.cloned().map(Complaint::Unheard));
            }
        }
        complaints
    }

    fn judge_outages(&self, world: &World, complaints: &mut BTreeSet<Complaint>) {
        let again = self.from + conditions::SECOND_OUTAGE;
        let moves = |group: &&GroupName| self.home(group) == self.dies && !self.yields(group);
        for group in self.with_mode(Mode::Auto).filter(moves) {
            let within = |at: Micros| (at, at + conditions::MAX_USER_WAIT);
            if !self.followed(world, group, self.dies, within(self.from)) {
                complaints.insert(Complaint::Late(group.clone()));
            } else if !self.followed(world, group, 1 - self.dies, within(again)) {
                complaints.insert(Complaint::LateAgain(group.clone()));
            } else if self.remembered(world, group, within(self.from)) {
                complaints.insert(Complaint::Remembered(group.clone()));
            }
            let unverified = |mark: &Mark| match mark {
                Mark::Ended(of, state, _) => {
                    of == group && matches!(state, State::Stuck | State::Undone)
                }
                _ => false,
            };
            if world.watch().marks.iter().any(|(_, mark)| unverified(mark)) {
                complaints.insert(Complaint::Unverified(group.clone()));
            }
        }
    }

    /// Returns whether a resolver kept sending users to the dead plane throughout this interval.
    fn remembered(&self, world: &World, group: &GroupName, (from, to): (Micros, Micros)) -> bool {
        let sent = |plane: usize, (from, to): (Micros, Micros)| {
            let is = |(at, mark): &&(Micros, Mark)| match mark {
                Mark::Users(of, on) => {
                    (from..=to).contains(at)
                        && of == group
                        && self.cluster.plane_index(on) == Some(plane)
                }
                _ => false,
            };
            world.watch().marks.iter().filter(is).count()
        };
        sent(self.dies, (0, from)) > sent(1 - self.dies, (from, to))
    }

    /// Returns the number of automatic switchovers of a group.
    fn decided(&self, world: &World, group: &GroupName) -> usize {
        let is = |mark: &Mark| matches!(mark, Mark::Decided(of, Kind::Automatic, _) if of == group);
        world.watch().marks.iter().filter(|(_, mark)| is(mark)).count()
    }

    /// Returns whether the gateway moved the group off plane `dead` within this interval.
    fn followed(
        &self,
        world: &World,
        group: &GroupName,
        dead: usize,
        (from, to): (Micros, Micros),
    ) -> bool {
        let away = |plane: &PlaneName| self.cluster.plane_index(plane) == Some(1 - dead);
        world.watch().marks.iter().any(|(at, mark)| match mark {
            Mark::Gateway(of, plane) => (from..=to).contains(at) && of == group && away(plane),
            _ => false,
        })
    }
}

/// Returns the group's approval requests from the views of all nodes.
fn asks<'a>(
    world: &'a World,
    group: &'a GroupName,
) -> impl Iterator<Item = &'a Arc<ApprovalRequest>> {
    let views = (0..world.cluster().members.len()).filter_map(|node| world.view(node));
    views.flat_map(|view| view.ledger.asks().values()).filter(move |ask| ask.group == *group)
}

fn nth<T>(all: &[T], seed: u64) -> Option<&T> {
    let count = u64::try_from(all.len()).ok().filter(|count| *count > 0)?;
    all.get(usize::try_from(seed % count).ok()?)
}

/// Returns a time by which the cluster has a leader and knows the health of both planes, given its
/// timers.
fn settled(cluster: &Cluster) -> Micros {
    let checks = cluster.services.values().flat_map(|service| service.checks.values());
    let slowest = checks
        .map(|check| {
            let timeout = check.targets.values().map(|target| target.timeout).max();
            (check.interval + timeout.unwrap_or_default()) * check.fall.max(check.rise)
        })
        .max();
    let span = slowest.unwrap_or_default() + 4 * cluster.timing.election_max;
    Micros::try_from(span.as_micros()).unwrap_or(0).div_ceil(MS) * MS + 5 * SECOND
}

/// Returns the critical services of the groups that are not in mode `observe`.
pub(super) fn hiccup_candidates(cluster: &Cluster) -> Vec<(&GroupName, &ServiceName)> {
    let mut struck = Vec::new();
    for (group, settings) in &cluster.groups {
        if settings.policy.mode != Mode::Observe {
            let critical =
                |name: &&ServiceName| cluster.services.get(*name).is_some_and(|s| s.critical);
            struck
                .extend(settings.services.iter().filter(critical).map(|service| (group, service)));
        }
    }
    struck
}
