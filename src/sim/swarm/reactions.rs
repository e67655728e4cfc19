//! Disturbs the long operations of a run at their steps. A request or a fault that is drawn by the
//! clock hardly ever meets a step that lasts milliseconds, or the instant at which a wait ends.
//!
//! This pass knows no themes. It reads the actions that were drawn before it, and adds `on` lines
//! for those that start an operation. A request that is sent at one step reaches the log during
//! that step or the next one.

use biplane_kernel::drill::{self, DrillKind};
use biplane_kernel::ledger::ShiftControl;
use biplane_kernel::shift;
use biplane_kernel::switchover::{Hook, State};

use super::requests::intervene;
use super::{HEALED_AT, Plan};
use crate::action::{
    Action, AgentTrouble, CrashPoint, MemberAction, Outsider, ProcessSelector, Ways,
};
use crate::client::ClientOperation;
use crate::cluster::{OTHERS, PLANES, Shape, group, plane};
use crate::database::DatabaseTrouble;
use crate::lifecycle::LifecycleAction;
use crate::plane::ServiceState;
use crate::programs::HookBehaviour;
use crate::queue::{MS, Micros, SECOND};
use crate::rng::Rng;
use crate::scenario::{Reaction, Trigger};
use crate::world::Phase;

/// Runs per thousand that are disturbed in this way, beside those of the theme `Operations`.
pub(super) const SHARE: u32 = 250;
/// Time from the start of an operation in which its steps count.
const WINDOW: Micros = 12 * SECOND;
/// Longest time from a step to the end of the disturbance that it starts.
const LONGEST: Micros = 5 * SECOND;
/// Maximum number of operations that one run disturbs.
const OPERATIONS: usize = 8;

/// Actions, each with its delay after a step.
type Disturbance = Vec<(Micros, Action)>;

/// The moments at which one operation can be disturbed.
#[derive(Default)]
struct Moments {
    /// Its steps.
    steps: Vec<Trigger>,
    /// The moments at which a wait has ended, or the cluster has begun to rely on a new leader,
    /// holder or plane.
    handovers: Vec<Trigger>,
}

impl Moments {
    /// Returns the moments of the operation that `action` may start.
    fn of(action: &Action, shape: &Shape) -> Option<Self> {
        use ClientOperation as Operation;
        let entered = Trigger::Entered;
        let own = match action {
            Action::Ask { wish: Operation::Switch { .. }, .. } => Vec::new(),
            Action::Ask {
                wish: Operation::Propose { .. } | Operation::ProposerAsks { .. },
                ..
            } => {
                vec![entered(Phase::Asked)]
            }
            Action::Ask { wish: Operation::Drill { .. }, .. } => {
                drill::State::ALL.map(Phase::Drill).map(entered).into()
            }
            Action::Ask { wish: Operation::Shift { .. }, .. } => {
                shift::State::ALL.map(Phase::Shift).map(entered).into()
            }
            Action::Ask { wish: Operation::Evacuate(_), .. } => vec![entered(Phase::Evacuating)],
            Action::Plane { state: ServiceState::Dead | ServiceState::Hang, .. } => {
                let asks = [entered(Phase::Asked), entered(Phase::Approved)];
                let asks = asks.into_iter().filter(|_| shape.mode != Shape::default().mode);
                asks.chain([Trigger::Question]).collect()
            }
            Action::Member(MemberAction::Replace { .. } | MemberAction::LoseDisk(_)) => {
                let steps = vec![Trigger::Replacing, Trigger::Learner, Trigger::Joint];
                return Some(Self { steps, handovers: vec![Trigger::Replaced, Trigger::Elected] });
            }
            Action::Lifecycle(LifecycleAction::Restore) => {
                let steps = vec![entered(Phase::Restored), Trigger::Elected, entered(Phase::Asked)];
                return Some(Self { steps, handovers: vec![Trigger::Elected, Trigger::Writing] });
            }
            Action::Lifecycle(LifecycleAction::Upgrade(_)) => {
                let steps = vec![Trigger::Upgraded];
                return Some(Self { steps, handovers: vec![Trigger::Elected] });
            }
            _ => return None,
        };
        let mut moments = Self::of_switchover(shape);
        // The operation's own steps get about half of the draws.
        let repeats = moments.steps.len().div_ceil(own.len().max(1));
        moments.steps.extend(own.repeat(repeats));
        Some(moments)
    }

    /// Returns the moments that a switchover has in this cluster.
    fn of_switchover(shape: &Shape) -> Self {
        use State::{Activating, Done, Fencing, Paused, Preparing, Routing, Undoing, Verifying};
        let state = |state| Trigger::Entered(Phase::Switchover(state));
        let mut steps = vec![Trigger::Decided, Trigger::Question, state(Routing), state(Verifying)];
        let mut handovers = vec![Trigger::Routed, Trigger::Elected, state(Done), state(Undoing)];
        if shape.hooks {
            steps.extend([state(Preparing), state(Paused)]);
            handovers.push(state(State::Stuck));
        }
        if shape.exclusive.is_some() {
            let fenced = Trigger::Entered(Phase::Fenced);
            steps.extend([state(Fencing), fenced, state(Activating)]);
            handovers.extend([fenced, state(Activating), Trigger::Writing]);
        }
        if shape.wake.is_some() {
            steps.extend([Phase::Waking, Phase::Waking, Phase::Woken].map(Trigger::Entered));
            handovers.push(Trigger::Entered(Phase::Woken));
        }
        Self { steps, handovers }
    }
}

impl Plan {
    /// Disturbs some of the operations that the plan starts: each at one or two of its steps, and
    /// often once more at a handover.
    pub(super) fn draw_reactions(&mut self, rng: &mut Rng) {
        let in_time = self.actions.iter().filter(|(at, _)| at + LONGEST < HEALED_AT);
        let mut operations: Vec<(Micros, Moments)> = in_time
            .filter_map(|(at, action)| Some((*at, Moments::of(action, &self.params.shape)?)))
            .collect();
        for _ in 0..operations.len().min(OPERATIONS) {
            let (at, moments) = operations.swap_remove(rng.place(operations.len()));
            for _ in 0..rng.between(1, 2) {
                let step = *rng.pick(&moments.steps);
                let draw = if rng.chance(600) { request } else { fault };
                self.react(rng, step, at, draw);
            }
            if rng.chance(500) {
                let handover = *rng.pick(&moments.handovers);
                self.react(rng, handover, at, fault);
            }
            self.struck += 1;
        }
    }

    /// Adds one disturbance. The target of the operation is not known yet, so a disturbance that
    /// depends on it gets lines for both planes.
    fn react(
        &mut self,
        rng: &mut Rng,
        trigger: Trigger,
        after: Micros,
        draw: fn(&mut Rng, &Self, usize) -> Disturbance,
    ) {
        let lag = if rng.chance(600) { 0 } else { rng.small(20 * MS) };
        let any = rng.place(PLANES.len());
        let (first, second) = (draw(&mut rng.clone(), self, 0), draw(rng, self, 1));
        let variants = if trigger.has_target() && first != second {
            vec![(Some(0), first), (Some(1), second)]
        } else {
            vec![(None, if any == 0 { first } else { second })]
        };
        let before = (after + WINDOW).min(HEALED_AT - LONGEST);
        for (to, disturbance) in variants {
            for (delay, action) in disturbance {
                let delay = lag + delay;
                self.reactions.push(Reaction { trigger, to, after, before, delay, action });
            }
        }
    }
}

/// Returns a duration that ends before [`LONGEST`].
fn duration(rng: &mut Rng) -> Micros {
    rng.between(50 * MS, LONGEST - SECOND)
}

/// Draws a request of an operator, for an operation that leads to the plane `to`.
fn request(rng: &mut Rng, plan: &Plan, to: usize) -> Disturbance {
    use ClientOperation as Operation;
    let who = if rng.chance(800) { ProcessSelector::Leader } else { ProcessSelector::Follower };
    let ask = |operation| Action::Ask { who, wish: operation };
    let lasts = duration(rng);
    let shape = &plan.params.shape;
    let group = group(if shape.two_groups && rng.chance(300) { "mail" } else { "shop" });
    // Mostly the target, and sometimes the plane that the users leave.
    let plane = plane(PLANES[if rng.chance(700) { to } else { 1 - to }]);
    let drain = |on| ask(Operation::Drain { plane: plane.clone(), on });
    let freeze = |on| ask(Operation::Freeze { groups: vec![group.clone()], on });
    let replaces = plan.actions.iter().any(|(_, action)| matches!(action, Action::Member(_)));
    if replaces && rng.chance(400) {
        let step = *rng.pick(&[MemberAction::Cancel, MemberAction::Promote, MemberAction::Mend]);
        return vec![(0, Action::Member(step))];
    }
    let operation = match rng.below(20) {
        0..2 => return vec![(0, drain(true)), (lasts, drain(false))],
        2..4 => return vec![(0, freeze(true)), (lasts, freeze(false))],
        4 => return vec![(0, ask(Operation::Evacuate(plane.clone()))), (lasts, drain(false))],
        5..10 => intervene(rng),
        10..13 => {
            let to = rng.chance(700).then_some(plane);
            Operation::Switch { group, to, forced: rng.chance(400), loss: None, is_host_off: false }
        }
        13 => Operation::Configure(rng.below(OTHERS)),
        14 => Operation::Answer { approve: rng.chance(700), own: rng.chance(300) },
        15 => Operation::AbortDrill,
        16 => Operation::Steer(*rng.pick(&ShiftControl::ALL)),
        17 => Operation::Propose { group, to: Some(plane) },
        18 => Operation::Shift { group, bake_ms: rng.between(300, 1_500) },
        _ => {
            let kind = *rng.pick(&[DrillKind::Switch, DrillKind::Outage, DrillKind::Controllers]);
            Operation::Drill { group, kind, stay_ms: rng.between(0, 2_000) }
        }
    };
    vec![(0, ask(operation))]
}

/// Draws a fault of something that an operation to the plane `to` relies on.
fn fault(rng: &mut Rng, plan: &Plan, to: usize) -> Disturbance {
    let shape = &plan.params.shape;
    let span = duration(rng);
    let plane = if rng.chance(750) { to } else { 1 - to };
    let during = |start, end| vec![(0, start), (span, end)];
    if shape.database.is_some() && rng.chance(300) {
        return vec![(
            0,
            Action::Database { plane, trouble: *rng.pick(&DatabaseTrouble::of_servers()), span },
        )];
    }
    if shape.exclusive.is_some() && rng.chance(350) {
        use AgentTrouble::{Crash, CutOff, Down, Hang, Late, Pause, Sleep};
        let trouble = *rng.pick(&[Crash, CutOff, Down, Hang, Late, Pause, Sleep]);
        // The first two agents have the indexes of their planes.
        return vec![(0, Action::Agent { which: plane, trouble, span })];
    }
    if shape.hooks && rng.chance(150) {
        let hook = *rng.pick(&[Hook::Before, Hook::Replication, Hook::After]);
        let does = *rng.pick(&[HookBehaviour::Fails, HookBehaviour::Hangs]);
        let passes = HookBehaviour::Passes;
        return during(Action::Program { hook, does }, Action::Program { hook, does: passes });
    }
    let who = ProcessSelector::Leader;
    let set = |state| Action::Plane { plane, service: None, state };
    let action = match rng.below(12) {
        0..4 => return during(set(ServiceState::Dead), set(ServiceState::Up)),
        4 => {
            let which = rng.place(plan.params.gateways);
            return during(
                Action::Gateway { which, up: false },
                Action::Gateway { which, up: true },
            );
        }
        5 => {
            let from = *rng.pick(&Outsider::ALL);
            Action::CutApi { who: ProcessSelector::All, from, on: true, span: Some(span) }
        }
        6 => Action::Crash { who, down: Some(span) },
        7 => Action::Crash { who: ProcessSelector::All, down: Some(span / 4) },
        8 => {
            let outputs = u32::try_from(rng.below(8)).unwrap_or(0);
            Action::Doom { who, doom: CrashPoint::AfterOutputs(outputs), down: span }
        }
        9 => Action::Pause { who, span, after_read: rng.chance(500) },
        10 => Action::DiskStall { who, span },
        _ => {
            let ways = *rng.pick(&[Ways::Both, Ways::In, Ways::Out]);
            Action::CutOff { who, ways, span: Some(span) }
        }
    };
    vec![(0, action)]
}
