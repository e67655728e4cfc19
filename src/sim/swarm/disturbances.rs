//! Draws the next fault, repair or request of a search, from what is possible in the state at hand.
//! To have a new action explored, add it here.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::drill::DrillKind;
use biplane_kernel::ledger::{AskState, Cluster, Ledger, RULESET, ShiftControl};
use biplane_kernel::switchover::{AcceptedLoss, Hook, Intervention, State};
use biplane_model::{GroupName, whole_ms};

use super::requests::intervene;
use super::{END, Fault, HEALED_AT, Plan};
use crate::action::{
    Action, AgentTrouble, DeviceTrouble, Frames, MemberAction, Outsider, ProcessSelector,
};
use crate::certificates::{CertificateAction, Hosts};
use crate::client::ClientOperation as Operation;
use crate::cluster::{OTHERS, PLANES, group, plane};
use crate::database::DatabaseTrouble;
use crate::frame::Kind;
use crate::holders::{AGENTS, gateway_at};
use crate::lifecycle::{LifecycleAction, Return};
use crate::paths::{PathState, Via};
use crate::plane::ServiceState;
use crate::programs::HookBehaviour;
use crate::queue::{MS, Micros, SECOND};
use crate::receivers::ReceiverBehaviour;
use crate::rng::Rng;
use crate::troubles::Trouble;
use crate::workload::{GROUP, Scope, UserAction};
use crate::world::{Params, World};

/// A plan's faults are drawn for this time, which leaves room before and after them, and then moved.
const AT: Micros = 10 * SECOND;

/// Actions, each with its delay after the first.
pub(crate) type Disturbance = Vec<(Micros, Action)>;

/// The part of the world on which a disturbance depends.
#[derive(Clone, Debug)]
pub(crate) struct Scene {
    params: Params,
    cluster: Arc<Cluster>,
    ledger: Arc<Ledger>,
    pub(crate) troubles: Vec<Trouble>,
    /// The index of the first group's active plane.
    pub(crate) active: usize,
}

/// A plan with one disturbance.
struct Draft<'a> {
    scene: &'a Scene,
    rng: &'a mut Rng,
    plan: Plan,
}

/// Adds one kind of disturbance to a draft, unless the state rules it out.
type Draw<'a> = &'a dyn Fn(&mut Draft<'_>);

const fn when(is_possible: bool, weight: u64) -> u64 {
    if is_possible { weight } else { 0 }
}

impl Scene {
    pub(crate) fn of(world: &World) -> Self {
        let (ledger, cluster) = (world.ledger(), Arc::clone(world.cluster()));
        let active = ledger.routes().get(GROUP).and_then(|it| cluster.plane_index(&it.plane));
        let troubles = world.troubles().in_force().collect();
        Self {
            params: world.params().clone(),
            cluster,
            ledger,
            troubles,
            active: active.unwrap_or(0),
        }
    }

    fn draft<'a>(&'a self, rng: &'a mut Rng) -> Draft<'a> {
        let plan = Plan {
            params: self.params.clone(),
            cluster: Arc::clone(&self.cluster),
            faults: BTreeSet::new(),
            struck: 0,
            actions: Vec::new(),
            triggers: Vec::new(),
            reactions: Vec::new(),
            core: Vec::new(),
            dead: None,
        };
        Draft { scene: self, rng, plan }
    }

    /// Returns one or more actions. Only rough ones may leave the controllers unable to decide.
    pub(crate) fn disturbance(&self, rng: &mut Rng, is_rough: bool) -> Disturbance {
        let (params, shape) = (&self.params, &self.params.shape);
        let answers = self.answers(rng);
        let has_errors = self.troubles.contains(&Trouble::Users(self.active));
        let faults = self.troubles.len() as u64;
        let kinds: [(u64, Draw<'_>); 19] = [
            (16, &|it| it.plane_fault()),
            (if shape.flap_limit.is_some() { 14 } else { 4 }, &|it| it.outages()),
            (45, &|it| it.request()),
            (when(!answers.is_empty(), 35), &|it| it.one_of(&answers)),
            (when(faults > 0, 12 + 10 * faults), &|it| it.repair()),
            (when(is_rough, 70), &|it| it.general_fault()),
            (7, &|it| it.restart()),
            (10, &|it| it.lasting_fault()),
            (when(shape.arranged.shared, 10), &|it| it.shared_fault()),
            (when(shape.exclusive.is_some(), 28), &|it| it.holder_fault()),
            (when(shape.exclusive.is_some(), 12), &|it| it.fence_of_deaf_holder()),
            (when(shape.database.is_some(), 40), &|it| it.database_fault()),
            (when(shape.hooks, 35), &|it| it.hook_fault()),
            (when(shape.wake.is_some(), 15), &|it| it.scale_down()),
            (when(params.workload.is_some(), if has_errors { 15 } else { 90 }), &|it| {
                it.users_fault()
            }),
            (when(params.spare, 15), &|it| it.replacement(is_rough)),
            (when(shape.observers == 0 && !shape.keep, 3), &|it| it.restore()),
            (when(self.ledger.ruleset() < RULESET && params.old_version, 40), &|it| it.upgrade()),
            (when(is_rough, 2), &|it| it.rotation()),
        ];
        self.draw(rng, &kinds)
    }

    /// Returns one of the few actions that make Biplane decide. Most other faults, settings and
    /// requests show their effect only in such a decision.
    pub(crate) fn challenge(&self, rng: &mut Rng) -> Disturbance {
        let answers = self.answers(rng);
        let is_dead = |plane| self.troubles.contains(&Trouble::Dead(plane));
        let set = |plane, state| Action::Plane { plane, service: None, state };
        let (active, standby) = (self.active, 1 - self.active);
        let is_shared = self.ledger.routes().get(GROUP).is_some_and(|it| it.share > 0);
        let sleeps = self.params.shape.wake.is_some();
        let wish = Operation::Switch { group: group(GROUP), to: None, forced: false, loss: None };
        let switch = Action::Ask { who: ProcessSelector::Leader, wish };
        let is_open = !is_dead(standby) || sleeps;
        self.draw(
            rng,
            &[
                (when(!is_dead(active) && is_open, 8), &|it| {
                    it.act(set(active, ServiceState::Dead))
                }),
                (when(!is_dead(standby), if is_shared { 6 } else { 1 }), &|it| {
                    it.act(set(standby, ServiceState::Dead))
                }),
                (when(is_dead(active), 3), &|it| it.act(set(active, ServiceState::Up))),
                (when(!is_open, 10), &|it| it.act(set(standby, ServiceState::Up))),
                (when(is_open && !is_shared && !self.ledger.in_flight(&group(GROUP)), 4), &|it| {
                    it.act(switch.clone())
                }),
                (when(!answers.is_empty(), 5), &|it| it.one_of(&answers)),
                (1, &|it| it.restart()),
            ],
        )
    }

    /// Draws one of these kinds by its weight.
    fn draw(&self, rng: &mut Rng, kinds: &[(u64, Draw<'_>)]) -> Disturbance {
        let mut draft = self.draft(rng);
        while draft.plan.actions.is_empty() {
            let mut lot = draft.rng.below(kinds.iter().map(|(weight, _)| weight).sum());
            for &(weight, draw) in kinds {
                if lot < weight {
                    draw(&mut draft);
                    break;
                }
                lot -= weight;
            }
        }
        draft.finish()
    }

    /// Returns the actions that heal a quorum, and its controllers, which must then come to rest.
    pub(crate) fn healing(&self, rng: &mut Rng) -> (Disturbance, Vec<usize>) {
        let mut draft = self.draft(rng);
        draft.plan.draw_rest(draft.rng, self.params.spare);
        for at in (HEALED_AT + SECOND..=END).step_by(1_900_000) {
            let certifies = self.ledger.tenures().values().any(|it| it.awaits_certificate());
            let chores = [
                self.params.spare.then_some(Action::Member(MemberAction::Mend)),
                certifies.then_some(Action::Lifecycle(LifecycleAction::Certify)),
            ];
            chores.into_iter().flatten().for_each(|it| draft.plan.put(at, it));
        }
        let core = std::mem::take(&mut draft.plan.core);
        (draft.finish(), core)
    }

    /// Returns what an operator could do about the operations and holds of this state.
    fn answers(&self, rng: &mut Rng) -> Vec<Action> {
        let ledger = &self.ledger;
        let mut all = Vec::new();
        let newest = ledger.switchovers().values().next_back().map(|it| it.state);
        if newest.is_some_and(|it| !it.ended() || it == State::Stuck) {
            let what = match newest {
                Some(State::Paused) => Intervention::Resume,
                Some(State::Prechecking | State::Preparing) => Intervention::Pause,
                _ => Intervention::Abort,
            };
            all.extend([intervene(rng), Operation::Intervene { what, loss: None }]);
        }
        if newest == Some(State::Fencing) {
            all.push(Operation::Intervene { what: Intervention::Skip, loss: Some(some_loss(rng)) });
        }
        if ledger.asks().values().any(|it| it.state == AskState::Open {}) {
            all.extend(
                [(); 2]
                    .map(|()| Operation::Answer { approve: rng.chance(600), own: rng.chance(250) }),
            );
        }
        let is_drilled = !ledger.drills().live.is_empty() || ledger.site_drill().is_some();
        all.extend(is_drilled.then_some(Operation::AbortDrill));
        all.extend(
            ledger.shifts().live.keys().map(|_| Operation::Steer(*rng.pick(&ShiftControl::ALL))),
        );
        all.extend(ledger.evacuating().map(|_| Operation::AbortEvacuation));
        all.extend(
            ledger.drained().keys().map(|it| Operation::Drain { plane: it.clone(), on: false }),
        );
        for (name, _) in ledger.groups().iter().filter(|(_, it)| it.frozen.is_some()) {
            all.push(Operation::Freeze { groups: one_or_all(name.clone(), rng), on: false });
        }
        let who = ProcessSelector::Leader;
        let mut all: Vec<Action> = all.into_iter().map(|wish| Action::Ask { who, wish }).collect();
        let is_closed = ledger.tenures().values().any(|it| it.awaits_certificate());
        all.extend(is_closed.then_some(Action::Lifecycle(LifecycleAction::Certify)));
        let steps = [MemberAction::Mend, MemberAction::Mend, MemberAction::Cancel];
        all.extend(ledger.members().change.as_ref().map(|_| Action::Member(*rng.pick(&steps))));
        all
    }
}

/// Returns the groups of a freeze or a thaw. An empty list means all.
fn one_or_all(group: GroupName, rng: &mut Rng) -> Vec<GroupName> {
    if rng.chance(600) { vec![group] } else { Vec::new() }
}

fn some_loss(rng: &mut Rng) -> AcceptedLoss {
    AcceptedLoss::AtMost(Duration::from_millis(*rng.pick(&[600, 1_000, 4_000, 10_000, 20_000])))
}

impl Draft<'_> {
    fn finish(self) -> Disturbance {
        let mut actions = self.plan.actions;
        let first = actions.iter().map(|(at, _)| *at).min().unwrap_or(0);
        actions.iter_mut().for_each(|(at, _)| *at -= first);
        actions
    }

    fn act(&mut self, action: Action) {
        self.plan.put(AT, action);
    }

    fn one_of(&mut self, actions: &[Action]) {
        let action = self.rng.pick(actions).clone();
        self.act(action);
    }

    /// Returns the duration of a fault: an instant, about a lease, or longer than every timer.
    fn span(&mut self) -> Micros {
        let longest =
            *self.rng.pick(&[400 * MS, 4 * SECOND, 12 * SECOND, 90 * SECOND, 150 * SECOND]);
        self.rng.between(longest / 3, longest)
    }

    /// Starts a fault that has no end of its own, and sometimes ends it.
    fn during(&mut self, start: Action, end: Action) {
        self.act(start);
        if self.rng.chance(200) {
            let span = self.span();
            self.plan.put(AT + span, end);
        }
    }

    fn any_plane(&mut self) -> usize {
        if self.rng.chance(580) { self.scene.active } else { 1 - self.scene.active }
    }

    fn any_controller(&mut self) -> ProcessSelector {
        if self.rng.chance(400) {
            ProcessSelector::Leader
        } else {
            ProcessSelector::Node(self.rng.place(self.plan.nodes()))
        }
    }

    fn any_group(&mut self) -> GroupName {
        let groups = self.scene.ledger.groups();
        let any = groups.keys().nth(self.rng.place(groups.len())).filter(|_| self.rng.chance(500));
        any.cloned().unwrap_or_else(|| group(GROUP))
    }

    fn lease(&self) -> Micros {
        whole_ms(self.scene.params.shape.exclusive.unwrap_or_default()) * MS
    }

    fn plane_fault(&mut self) {
        let plane = self.any_plane();
        if self.scene.troubles.contains(&Trouble::Dead(plane)) && self.rng.chance(850) {
            return;
        }
        let service =
            self.rng.chance(200).then(|| self.rng.place(self.scene.cluster.services.len()));
        let slow = ServiceState::Slow(self.rng.between(20, 150) * MS);
        let state = if self.rng.chance(880) {
            ServiceState::Dead
        } else {
            *self.rng.pick(&[ServiceState::Hang, ServiceState::Error, slow])
        };
        let set = |plane, state| Action::Plane { plane, service, state };
        self.during(set(plane, state), set(plane, ServiceState::Up));
        // The world reverses: the plane that had failed is the good one now.
        if self.scene.troubles.contains(&Trouble::Dead(1 - plane)) && self.rng.chance(600) {
            self.act(Action::Plane { plane: 1 - plane, service: None, state: ServiceState::Up });
        }
    }

    /// Lets a plane fail and recover, as often as the flap limit allows.
    fn outages(&mut self) {
        let (plane, shape) = (self.any_plane(), &self.scene.params.shape);
        let noticed = (whole_ms(shape.interval) + 600) * MS;
        let states = [ServiceState::Dead, ServiceState::Up].into_iter().cycle();
        for (nth, state) in (0..2 * shape.flap_limit.map_or(1, |it| it.downs)).zip(states) {
            self.plan
                .put(AT + u64::from(nth) * noticed, Action::Plane { plane, service: None, state });
        }
    }

    /// Ends the service `log`, which is the first, on both planes.
    fn shared_fault(&mut self) {
        (0..2).for_each(|plane| {
            self.act(Action::Plane { plane, service: Some(0), state: ServiceState::Dead })
        });
    }

    /// Makes the leader, or all controllers, forget what is not in the log.
    fn restart(&mut self) {
        let (who, down) = match self.rng.below(10) {
            0 => (ProcessSelector::All, self.span().min(30 * SECOND)),
            1 | 2 => (ProcessSelector::All, self.rng.between(MS, SECOND)),
            _ => (ProcessSelector::Leader, self.rng.between(MS, SECOND)),
        };
        self.act(Action::Crash { who, down: Some(down) });
    }

    fn repair(&mut self) {
        match *self.rng.pick(&self.scene.troubles) {
            Trouble::Dead(plane) | Trouble::Sick(plane) => {
                self.act(Action::Plane { plane, service: None, state: ServiceState::Up })
            }
            Trouble::ControllerDown(node) => self.act(Action::Start(ProcessSelector::Node(node))),
            Trouble::NoQuorum => self.act(Action::Start(ProcessSelector::All)),
            Trouble::Hook(hook) => {
                let does = if hook == Hook::Wake {
                    HookBehaviour::Starts(500)
                } else {
                    HookBehaviour::Passes
                };
                self.act(Action::Program { hook, does });
            }
            Trouble::GatewayDown => (0..self.scene.params.gateways)
                .for_each(|which| self.act(Action::Gateway { which, up: true })),
            _ => [Action::Calm, Action::Heal].into_iter().for_each(|it| self.act(it)),
        }
    }

    fn request(&mut self) {
        let (group, plane) = (self.any_group(), plane(PLANES[self.rng.place(2)]));
        let who =
            if self.rng.chance(600) { ProcessSelector::Leader } else { self.any_controller() };
        let rng = &mut *self.rng;
        let to = rng.chance(150).then(|| plane.clone());
        // An operation that ends by itself in time would hide that it has missed a fault.
        let stay_ms = if rng.chance(450) { 30_000 } else { rng.between(500, 3_000) };
        let loss =
            (self.scene.ledger.is_exclusive(&group) && rng.chance(500)).then(|| some_loss(rng));
        let needs_two = self.scene.params.shape.arranged.two_persons;
        let can_shift = !self.scene.ledger.is_exclusive(&group) && !self.scene.params.shape.hooks;
        let wish = match rng.below(30) {
            0..5 if needs_two => Operation::Propose { group, to },
            0..4 if can_shift => Operation::Shift { group, bake_ms: stay_ms },
            0..8 => Operation::Switch { group, to, forced: false, loss: None },
            8 | 9 => Operation::Switch { group, to, forced: true, loss },
            10..14 => {
                use DrillKind::{Controllers, DryRun, Outage, Switch};
                Operation::Drill {
                    group,
                    kind: *rng.pick(&[Switch, Switch, Switch, Outage, Outage, Controllers, DryRun]),
                    stay_ms,
                }
            }
            14 | 23 => Operation::SiteDrill { plane, stay_ms: stay_ms + 3_000 },
            15 | 16 | 24 | 25 => Operation::Freeze { groups: one_or_all(group, rng), on: true },
            17 | 18 | 26 => Operation::Drain { plane, on: true },
            19 | 20 => Operation::Evacuate(plane),
            21 => Operation::ProposerAsks { group, to },
            22 => Operation::Propose { group, to },
            _ => Operation::Configure(rng.below(OTHERS)),
        };
        self.act(Action::Ask { who, wish });
        let read = Action::Ask { who: ProcessSelector::All, wish: Operation::Read };
        self.plan.put(AT + self.rng.small(300 * MS), read);
    }

    fn general_fault(&mut self) {
        let kind = *self.rng.pick(&Fault::ALL);
        self.plan.strike(self.rng, kind, AT);
        // Most faults of consensus show only to clients.
        if self.rng.chance(600) {
            let mut at = AT;
            while at < AT + 3 * SECOND {
                let rare = self.any_group();
                self.plan.draw_request(self.rng, at, true, rare);
                at += self.rng.small(400 * MS);
            }
        }
    }

    fn lasting_fault(&mut self) {
        let (who, plane, span) = (self.any_controller(), self.rng.place(2), self.span());
        let which = self.rng.place(self.scene.params.gateways);
        match self.rng.below(12) {
            0..3 => self.act(Action::Crash { who, down: Some(span) }),
            3 | 4 => self.act(Action::Blind { who, plane, on: true, span: Some(span) }),
            5 | 6 => {
                let from = *self.rng.pick(&Outsider::ALL);
                self.act(Action::CutApi {
                    who: ProcessSelector::All,
                    from,
                    on: true,
                    span: Some(span),
                });
            }
            7 => self
                .during(Action::Gateway { which, up: false }, Action::Gateway { which, up: true }),
            8 => {
                use ReceiverBehaviour::{Accepts, Fails, Hangs, Refuses, Throttles};
                let does = *self.rng.pick(&[Fails, Hangs, Refuses, Throttles(3 * SECOND)]);
                let which = self.rng.place(self.scene.params.shape.receivers);
                self.during(
                    Action::Receiver { which, does },
                    Action::Receiver { which, does: Accepts },
                );
            }
            _ => {
                use PathState::{Blocked, Crossed, Open, Saturated};
                let state = *self.rng.pick(&[Blocked, Blocked, Crossed, Saturated]);
                // No controller can detect a DNS address that refuses only users.
                let via = if state != Saturated && self.rng.chance(250) {
                    Via::Dns
                } else {
                    Via::Gateway(which)
                };
                self.during(
                    Action::Path { via, plane, state },
                    Action::Path { via, plane, state: Open },
                );
            }
        }
    }

    fn holder_fault(&mut self) {
        let (params, shop) = (&self.scene.params, group(GROUP));
        let (which, span, lease) = (self.rng.place(AGENTS), self.span(), self.lease());
        let common = [AgentTrouble::Crash, AgentTrouble::CutOff, AgentTrouble::Down];
        let kinds: &[_] = if self.rng.chance(500) { &common } else { &AgentTrouble::ALL };
        let trouble = match *self.rng.pick(kinds) {
            // An agent that has lost its disk is a second agent, until an operator removes the first.
            AgentTrouble::Wiped if params.shape.database.is_some() => AgentTrouble::Down,
            trouble => trouble,
        };
        // No repair ends a hook that hangs already, or speeds up a message that is on its way.
        let span = if matches!(trouble, AgentTrouble::Hang | AgentTrouble::Late) {
            span.min(12 * SECOND)
        } else {
            span
        };
        match self.rng.below(15) {
            0 | 1 => self.plan.strike_lease(self.rng, AT, &shop, lease),
            2 => self.plan.strike_at_bound(self.rng, AT, &shop, lease),
            3 => self
                .act(Action::Ask { who: ProcessSelector::Leader, wish: Operation::Remove(which) }),
            4 | 5 if params.shape.devices => {
                let trouble = *self.rng.pick(&DeviceTrouble::HONEST);
                self.act(Action::Device { which, trouble, span });
            }
            6 | 7 if params.shape.carriers => {
                let which = gateway_at(self.rng.place(params.gateways));
                self.act(Action::Agent { which, trouble, span });
            }
            8..11 => (self.any_plane()..AGENTS)
                .step_by(2)
                .for_each(|which| self.act(Action::Agent { which, trouble, span })),
            14 if params.shape.devices => self.plan.inject_device_failure(self.rng, AT, &shop),
            _ => self.act(Action::Agent { which, trouble, span }),
        }
    }

    /// Fences the active plane while one of its agents does not hear of it in time. Only then does
    /// safety rest on the lease, and on any other fault of that agent or of the log.
    fn fence_of_deaf_holder(&mut self) {
        let (which, lease) = (self.scene.active, self.lease());
        let link = *self.rng.pick(&[AgentTrouble::CutOff, AgentTrouble::Late]);
        let other =
            *self.rng.pick(&[AgentTrouble::Last, AgentTrouble::SlowClock, AgentTrouble::WallBack]);
        for trouble in [link, other] {
            self.act(Action::Agent { which, trouble, span: 2 * lease + SECOND });
        }
        if self.rng.chance(300) {
            let (frames, by) = (Frames::all(Kind::Appends), self.rng.between(50 * MS, 250 * MS));
            self.act(Action::Hold { frames, by });
            self.plan.put(AT + 2 * lease, Action::Hold { frames, by: 0 });
        }
        self.plan.fence(AT + self.rng.below(lease), &group(GROUP));
    }

    fn database_fault(&mut self) {
        let (primary, plane, span, lease) =
            (self.scene.active, self.any_plane(), self.span(), self.lease());
        let trouble = *self.rng.pick(&DatabaseTrouble::ALL);
        // No repair shortens a start that has begun.
        let span = if trouble == DatabaseTrouble::SlowStart { span.min(12 * SECOND) } else { span };
        match self.rng.below(12) {
            0 => self.plan.strike_promise(self.rng, AT, primary, lease),
            1 => self.plan.strike_primary_site(self.rng, AT, primary),
            2 => self.plan.strike_move(self.rng, AT, primary),
            3 => self.plan.strike_primary(self.rng, AT, primary),
            4 if self.rng.chance(500) => self.plan.force(self.rng, AT),
            4 => self.act(Action::Ask { who: ProcessSelector::Leader, wish: Operation::Rejoin }),
            _ => self.act(Action::Database { plane, trouble, span }),
        }
    }

    fn hook_fault(&mut self) {
        use HookBehaviour::{Fails, Hangs, Lags, Passes};
        let lags = Lags(*self.rng.pick(&[400, 900, 2_000, 4_000, 9_000]));
        let faults = [
            (Hook::Before, Hangs),
            (Hook::Before, Fails),
            (Hook::After, Hangs),
            (Hook::After, Fails),
            (Hook::Replication, lags),
            (Hook::Replication, lags),
            (Hook::Replication, Fails),
        ];
        let is_measured = self.scene.params.shape.exclusive.is_some() && self.rng.chance(650);
        let (hook, does) = *self.rng.pick(if is_measured { &faults[4..] } else { &faults[..4] });
        self.during(Action::Program { hook, does }, Action::Program { hook, does: Passes });
    }

    /// Stops the standby, and sets what the hook `wake` will do.
    fn scale_down(&mut self) {
        use HookBehaviour::{Fails, Hangs, Passes, Starts};
        let starts = Starts(100 + self.rng.small(8_000));
        let does = *self.rng.pick(&[starts, starts, starts, starts, Passes, Fails, Hangs]);
        self.act(Action::Program { hook: Hook::Wake, does });
        self.act(Action::Plane {
            plane: 1 - self.scene.active,
            service: None,
            state: ServiceState::Dead,
        });
    }

    fn users_fault(&mut self) {
        let (plane, standby, params) =
            (self.any_plane(), 1 - self.scene.active, &self.scene.params);
        let rng = &mut *self.rng;
        let (scope, percent) = (*rng.pick(&Scope::ALL), *rng.pick(&[15, 20, 35, 60, 100]));
        let rate = params.workload.map_or(0, |it| it.rate) * rng.between(60, 260) / 100;
        let late = rng.between(20, 120) * MS;
        let kind = rng.below(16);
        let action = match kind {
            0..3 if params.shape.users.when_slow.is_some() => {
                Action::Plane { plane: 1 - standby, service: None, state: ServiceState::Slow(late) }
            }
            3 => Action::Users(UserAction::Delay { plane: standby, by: late }),
            4 => Action::Users(UserAction::Capacity { plane: standby, rate }),
            5 => Action::Users(UserAction::Collapse { plane: standby, rate }),
            6 => Action::Users(UserAction::Lose { plane: standby, percent: 100 }),
            7 => Action::Users(UserAction::Fail {
                plane: standby,
                scope: Scope::Writes,
                percent: 100,
            }),
            // Behind a proxy, one client cannot be told from the others.
            8 if params.workload.is_some_and(|it| !it.proxied) => {
                Action::Users(UserAction::Provoke {
                    planes: [plane == 0, plane == 1],
                    rate: *rng.pick(&[5, 20, 100]),
                })
            }
            9 => {
                let kind = *rng.pick(&[DrillKind::Errors, DrillKind::Errors, DrillKind::Delay]);
                let wish =
                    Operation::Drill { group: group(GROUP), kind, stay_ms: rng.below(5_000) };
                Action::Ask { who: ProcessSelector::Leader, wish }
            }
            10 => {
                self.act(Action::Users(UserAction::Fail { plane: 1 - plane, scope, percent }));
                Action::Users(UserAction::Fail { plane, scope, percent })
            }
            _ => Action::Users(UserAction::Fail { plane, scope, percent }),
        };
        self.act(action);
        // A fault of the standby shows only when users have a reason to go there.
        if (3..8).contains(&kind) && self.rng.chance(650) {
            let percent = *self.rng.pick(&[15, 20, 35]);
            self.act(Action::Users(UserAction::Fail {
                plane: 1 - standby,
                scope: Scope::Requests,
                percent,
            }));
        }
    }

    fn replacement(&mut self, is_rough: bool) {
        if is_rough {
            self.plan.strike_replacement(self.rng, AT);
        } else {
            let (who, hold) = (self.any_controller(), self.rng.chance(600));
            self.act(Action::Member(MemberAction::Replace { who, hold }));
        }
    }

    fn restore(&mut self) {
        let restored = AT + MS + self.rng.small(10 * SECOND);
        self.act(Action::Lifecycle(LifecycleAction::BackUp));
        self.plan.put(restored, Action::Lifecycle(LifecycleAction::Restore));
        if self.rng.chance(400) {
            let how = *self.rng.pick(&[Return::Near, Return::Apart]);
            let old = LifecycleAction::OldControllers(how, self.rng.between(3, 12) * SECOND);
            self.plan.put(restored + 1 + self.rng.small(6 * SECOND), Action::Lifecycle(old));
        }
    }

    fn upgrade(&mut self) {
        use LifecycleAction::{Downgrade, FinishUpgrade, Upgrade};
        let who = self.any_controller();
        if self.rng.chance(600) {
            return self.one_of(
                &[Upgrade(who), Upgrade(who), Downgrade(who), FinishUpgrade].map(Action::Lifecycle),
            );
        }
        self.plan.upgrade_all(self.rng, AT);
    }

    /// Runs the steps of `rotate-ca`, and copies the files to most hosts after each.
    fn rotation(&mut self) {
        use CertificateAction::{CopyBundle, CopyCertificate, Rotate};
        for at in (0..4).map(|step| AT + step * 2_500 * MS) {
            let hosts = (0..self.plan.places()).filter(|_| self.rng.chance(800)).map(Hosts::Member);
            for action in
                [Rotate, CopyBundle(Hosts::All)].into_iter().chain(hosts.map(CopyCertificate))
            {
                self.plan.put(at, Action::Certificates(action));
            }
        }
    }
}
