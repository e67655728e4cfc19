//! Generates runs with HTTP users, whose planes fail them or slow down behind passing health checks,
//! and with the faults that look similar and must move no users.

use std::time::Duration;

use biplane_kernel::drill::DrillKind;
use biplane_kernel::ledger::{Budget, Mode, WhenSlow};

use super::{HEALED_AT, Plan};
use crate::action::{Action, Outsider, ProcessSelector, Ways};
use crate::client::ClientOperation;
use crate::cluster::{self, PLANES, Shape, group};
use crate::network::NetworkConditions;
use crate::paths::{PathState, Via};
use crate::plane::ServiceState;
use crate::queue::{MS, Micros, SECOND};
use crate::rng::{Rng, Stream};
use crate::scenario::{Scenario, Trigger};
use crate::workload::{GROUP, Scope, UserAction, UserPolicy, Workload};
use crate::world::Params;

/// The end of all faults in a run of the profile `users`.
const CALM_AT: Micros = 100 * SECOND;
/// The time by which the plane comparison has learned what is usual.
const LEARNED_AT: Micros = 28 * SECOND;

/// Generates a run of the profile `users`, and returns it with its number of faults.
pub(crate) fn run_with_users(seed: u64, redb: bool) -> (Scenario, u64) {
    let mut rng = Rng::stream(seed, Stream::Users);
    let is_about_latency = rng.chance(300);
    let mut params = Params { shape: shape(&mut rng), replay: false, redb, ..Params::fair(seed) };
    add_users(&mut params, &mut rng);
    if rng.chance(400) {
        let [lossy, replaying, clogged] = [(); 3].map(|()| rng.chance(400));
        params.weather = NetworkConditions::draw(&mut rng, lossy, replaying, clogged);
    }
    let mut script = Script::new(&params, rng);
    if is_about_latency {
        let is_drilled = script.delay_drill(&params);
        if !is_drilled || script.rng.chance(400) {
            script.latency_fault();
        }
    } else {
        script.error_faults(CALM_AT);
    }
    script.fault_drill(seed, CALM_AT);
    script.controller_faults();
    script.approvals();
    script.put(CALM_AT, Action::Calm);
    let Script { mut actions, triggers, struck, .. } = script;
    actions.sort_by_key(|(at, _)| *at);
    let (length, rest) = (CALM_AT + 2 * SECOND, Some(vec![0, 1, 2]));
    (Scenario { params, length, actions, triggers, rest, ..Scenario::default() }, struck)
}

impl Plan {
    /// Gives some runs of the general mix users and partial faults, among all their other faults.
    pub(super) fn draw_users(&mut self, mut rng: Rng) {
        let shape = &self.params.shape;
        let is_refused = shape.exclusive.is_some() || shape.split.is_some() || shape.wake.is_some();
        if is_refused || !rng.chance(300) {
            return;
        }
        add_users(&mut self.params, &mut rng);
        self.cluster = self.params.cluster();
        let mut script = Script::new(&self.params, rng);
        script.error_faults(HEALED_AT);
        script.fault_drill(self.params.seed, HEALED_AT);
        self.struck += script.struck;
        self.actions.extend(script.actions);
    }
}

fn shape(rng: &mut Rng) -> Shape {
    let budget = Budget::written(1, Duration::from_secs(rng.between(20, 60)));
    Shape {
        mode: if rng.chance(900) { Mode::Auto } else { Mode::Ask },
        dwell: Duration::from_secs(*rng.pick(&[0, 2, 5, 10, 30])),
        budget: rng.chance(120).then_some(budget),
        failback: rng.chance(200).then(|| Duration::from_secs(rng.between(2, 10))),
        ..Shape::default()
    }
}

/// Gives a run users, two gateways, and the keys that its cluster file would accept.
pub(super) fn add_users(params: &mut Params, rng: &mut Rng) {
    let shape = &params.shape;
    let is_auto = shape.mode == Mode::Auto && rng.chance(850);
    let when_slow = if is_auto { WhenSlow::Auto } else { WhenSlow::Ask };
    params.shape.users = UserPolicy {
        max_errors: Some(*rng.pick(&[2, 5, 5, 10])),
        when_slow: (!shape.hooks && !shape.arranged.two_persons).then_some(when_slow),
    };
    params.workload = Some(Workload {
        rate: *rng.pick(&[20, 50, 50, 100]),
        clients: *rng.pick(&[40, 200, 1_000]),
        writes: *rng.pick(&[0, 10, 20, 50]),
        proxied: rng.chance(80),
        mirror: *Rng::stream(params.seed, Stream::Mirrors).pick(&[0, 0, 20, 50]),
    });
    params.gateways = 2;
}

/// The actions of one run.
struct Script {
    rng: Rng,
    mode: Mode,
    policy: UserPolicy,
    /// The requests per second of all users.
    rate: u64,
    /// The plane that probably has the users. A wrong guess makes a fault hit the standby.
    active: usize,
    /// The percentage of requests that always fails on both planes.
    usual_errors: u8,
    actions: Vec<(Micros, Action)>,
    triggers: Vec<(Trigger, Action)>,
    struck: u64,
}

/// The start and the end of a fault.
#[derive(Clone, Copy)]
struct Span {
    from: Micros,
    until: Micros,
}

impl Script {
    fn new(params: &Params, mut rng: Rng) -> Self {
        let mut script = Self {
            mode: params.shape.mode,
            policy: params.shape.users,
            rate: params.workload.map_or(0, |it| it.rate) * params.gateways as u64,
            active: 0,
            usual_errors: if rng.chance(300) { 2 } else { 0 },
            rng,
            actions: Vec::new(),
            triggers: Vec::new(),
            struck: 0,
        };
        if script.usual_errors > 0 {
            (0..2).for_each(|plane| script.set_errors(0, plane, Scope::Requests, 0));
        }
        script
    }

    fn put(&mut self, at: Micros, action: Action) {
        self.actions.push((at, action));
    }

    fn during(&mut self, span: Span, start: Action, end: Action) {
        self.put(span.from, start);
        self.put(span.until, end);
    }

    /// Returns the part of a span from a random time in its middle on.
    fn later_in(&mut self, span: Span) -> Span {
        let length = span.until - span.from;
        Span { from: span.from + self.rng.between(length / 8, length * 3 / 4), ..span }
    }

    fn set_errors(&mut self, at: Micros, plane: usize, scope: Scope, percent: u8) {
        let percent = percent.max(if scope == Scope::Requests { self.usual_errors } else { 0 });
        self.put(at, Action::Users(UserAction::Fail { plane, scope, percent }));
    }

    fn fail(&mut self, span: Span, plane: usize, scope: Scope, percent: u8) {
        self.set_errors(span.from, plane, scope, percent);
        self.set_errors(span.until, plane, scope, 0);
    }

    fn set_plane(&mut self, span: Span, plane: usize, state: ServiceState) {
        let set = |state| Action::Plane { plane, service: None, state };
        self.during(span, set(state), set(ServiceState::Up));
    }

    fn ask(&mut self, at: Micros, operation: ClientOperation) {
        self.put(at, Action::Ask { who: ProcessSelector::Leader, wish: operation });
    }

    /// Draws one fault after the other until `end`.
    fn error_faults(&mut self, end: Micros) {
        let mut from = self.rng.between(6 * SECOND, 12 * SECOND);
        while from + 16 * SECOND < end {
            let until = (from + self.rng.between(16 * SECOND, 30 * SECOND)).min(end - MS);
            let span = Span { from, until };
            if self.rng.chance(550) {
                self.partial_outage(span);
            } else {
                self.decoy(span);
            }
            self.struck += 1;
            from = until + self.rng.between(SECOND, 8 * SECOND);
        }
    }

    /// In some runs, starts a drill whose errors mix with the real faults, and may abort it.
    fn fault_drill(&mut self, seed: u64, end: Micros) {
        let rng = &mut Rng::stream(seed, Stream::FaultDrills);
        if !rng.chance(400) {
            return;
        }
        let at = 5 * SECOND + rng.small(end / 2);
        let kind = DrillKind::Errors;
        let stay_ms = rng.between(0, 5_000);
        self.ask(at, ClientOperation::Drill { group: group(GROUP), kind, stay_ms });
        if rng.chance(300) {
            self.ask(at + rng.small(10 * SECOND), ClientOperation::AbortDrill);
        }
    }

    /// In most runs with mirrored requests, starts a drill that delays requests, and may abort it.
    /// Returns whether it does.
    fn delay_drill(&mut self, params: &Params) -> bool {
        if params.workload.is_none_or(|it| it.mirror == 0) || !self.rng.chance(600) {
            return false;
        }
        let at = LEARNED_AT + self.rng.below(6 * SECOND);
        let stay_ms = self.rng.between(0, 5_000);
        let kind = DrillKind::Delay;
        self.ask(at, ClientOperation::Drill { group: group(GROUP), kind, stay_ms });
        if self.rng.chance(300) {
            let at = at + self.rng.below(50 * SECOND);
            self.ask(at, ClientOperation::AbortDrill);
        }
        self.struck += 1;
        true
    }

    fn scope_and_share(&mut self) -> (Scope, u8) {
        let scope = *self.rng.pick(&[Scope::Requests, Scope::Pages, Scope::Clients]);
        (scope, *self.rng.pick(&[15, 20, 20, 35, 60, 100]))
    }

    /// The active plane fails its users, and something else may happen meanwhile.
    fn partial_outage(&mut self, span: Span) {
        let (here, there) = (self.active, 1 - self.active);
        let (scope, percent) = self.scope_and_share();
        if self.rng.chance(60) {
            return self.fail(span, here, Scope::Writes, percent.max(60));
        }
        self.fail(span, here, scope, percent);
        self.active = there;
        let later = self.later_in(span);
        let is_held = self.rng.chance(200);
        if is_held {
            let until = self.rng.between(later.from, span.until);
            self.hold(span.from - SECOND, until, there);
        }
        match self.rng.below(if is_held { 5 } else { 12 }) {
            0 => {
                self.set_plane(later, there, ServiceState::Dead);
                self.active = here;
            }
            1 => {
                self.fail(later, there, Scope::OtherPages, percent.saturating_mul(2).min(100));
                self.active = here;
            }
            // The plane recovers, and then the other one fails.
            2 => {
                self.set_errors(later.from, here, scope, 0);
                self.fail(later, there, scope, percent);
                self.active = here;
            }
            // The plane recovers in part, so that the other one becomes the worse.
            3 => {
                self.fail(span, there, Scope::OtherPages, percent / 3);
                self.set_errors(later.from, here, scope, percent / 6);
            }
            4 => self.fail(span, there, Scope::Requests, percent / 5),
            5 => self.provoke(span),
            // The standby is read-only, too small, or lacks the application.
            6 => self.fail(Span { from: 0, ..span }, there, Scope::Writes, 100),
            7 => {
                let rate = self.rng.between(40, 160);
                let set = |rate| Action::Users(UserAction::Collapse { plane: there, rate });
                self.during(Span { from: 0, ..span }, set(rate), set(0));
            }
            8 => {
                let set = |percent| Action::Users(UserAction::Lose { plane: there, percent });
                self.during(Span { from: 0, ..span }, set(100), set(0));
                self.active = here;
            }
            _ => {}
        }
    }

    /// Freezes the group or excludes the target for a while.
    fn hold(&mut self, from: Micros, until: Micros, target: usize) {
        let freezes = self.rng.chance(700);
        // The release is repeated, because a request may be lost.
        for (at, on) in [(from, true), (until, false), (until + 3 * SECOND, false)] {
            let operation = if freezes {
                ClientOperation::Freeze { groups: vec![group(GROUP)], on }
            } else {
                ClientOperation::Drain { plane: cluster::plane(PLANES[target]), on }
            };
            self.ask(at, operation);
        }
    }

    /// Users or gateways get errors, but the other plane would be no better.
    fn decoy(&mut self, span: Span) {
        let (here, there) = (self.active, 1 - self.active);
        let (scope, percent) = self.scope_and_share();
        match self.rng.below(8) {
            0 => (0..2).for_each(|plane| self.fail(span, plane, scope, percent)),
            1 => {
                let mut from = span.from;
                while from + 4 * SECOND < span.until {
                    let burst = Span { from, until: from + self.rng.between(SECOND, 4 * SECOND) };
                    (0..2).for_each(|plane| self.fail(burst, plane, scope, percent));
                    from = burst.until + self.rng.between(SECOND / 2, 4 * SECOND);
                }
            }
            2 | 3 => {
                let percent = percent.min(35);
                let worse = percent + *self.rng.pick(&[0, 5, 10]);
                self.fail(span, here, Scope::Pages, percent);
                self.fail(span, there, Scope::OtherPages, worse);
            }
            4 => self.cut_gateway(span, here),
            5 | 6 => self.provoke(span),
            _ => self.bursts(span),
        }
    }

    fn cut_gateway(&mut self, span: Span, plane: usize) {
        let via = Via::Gateway(self.rng.place(2));
        let state = *self.rng.pick(&[PathState::Blocked, PathState::Saturated]);
        let set = |state| Action::Path { via, plane, state };
        self.during(span, set(state), set(PathState::Open));
    }

    fn provoke(&mut self, span: Span) {
        let on_both = self.rng.chance(300);
        let planes = [0, 1].map(|plane| on_both || plane == self.active);
        let set = |rate| Action::Users(UserAction::Provoke { planes, rate });
        let rate = *self.rng.pick(&[5, 20, 100]);
        self.during(span, set(rate), set(0));
    }

    /// The load rises now and then, close to the capacity of both planes.
    fn bursts(&mut self, span: Span) {
        for plane in 0..2 {
            let set = |rate| Action::Users(UserAction::Capacity { plane, rate });
            self.during(span, set(3 * self.rate), set(0));
        }
        let set = |percent| Action::Users(UserAction::Load { percent });
        let mut from = span.from;
        while from < span.until {
            let until = (from + self.rng.between(2 * SECOND, 40 * SECOND)).min(span.until);
            let percent = self.rng.between(180, 280);
            self.during(Span { from, until }, set(percent), set(100));
            from = until + self.rng.between(2 * SECOND, 15 * SECOND);
        }
    }

    /// One fault of latency, which lasts for the rest of the run: a shift takes half a minute, and
    /// the next one may start only after 15 minutes.
    fn latency_fault(&mut self) {
        let from = LEARNED_AT + self.rng.below(6 * SECOND);
        let span = Span { from, until: CALM_AT - MS };
        let late = self.rng.between(20, 120) * MS;
        self.struck += 1;
        match self.rng.below(10) {
            0 => (0..2).for_each(|plane| self.set_plane(span, plane, ServiceState::Slow(late))),
            1 => self.bursts(span),
            // Health checks show the standby as faster, and its users would not find it so.
            2 => {
                self.set_plane(span, 0, ServiceState::Slow(late));
                let by = late * *self.rng.pick(&[1, 1, 2]);
                self.put(from, Action::Users(UserAction::Delay { plane: 1, by }));
            }
            // The standby is faster only while it has few users.
            3 => {
                self.set_plane(span, 0, ServiceState::Slow(late / 2));
                let rate = self.rate * self.rng.between(50, 130) / 100;
                self.put(0, Action::Users(UserAction::Capacity { plane: 1, rate }));
            }
            _ => self.slow_plane(span, late),
        }
    }

    /// The first plane is slow, and something else may happen during the shift.
    fn slow_plane(&mut self, span: Span, late: Micros) {
        if self.rng.chance(100) {
            return self.put(span.from, Action::Users(UserAction::Delay { plane: 0, by: late }));
        }
        self.set_plane(span, 0, ServiceState::Slow(late));
        let later = self.later_in(span);
        match self.rng.below(14) {
            0 => self.set_plane(later, 1, ServiceState::Dead),
            1 => self.set_plane(later, 1, ServiceState::Slow(late + 20 * MS)),
            2 => {
                let (scope, percent) = self.scope_and_share();
                self.fail(later, 1, scope, percent);
            }
            // The plane recovers, and is then faster than the standby has always been.
            3 | 4 => {
                self.put(0, Action::Users(UserAction::Delay { plane: 1, by: late / 4 }));
                let state = ServiceState::Up;
                self.put(later.from, Action::Plane { plane: 0, service: None, state });
            }
            5 => self.hold(later.from - 10 * SECOND, later.from + 5 * SECOND, 1),
            6 => self.cut_gateway(later, 1),
            _ => {}
        }
    }

    /// Leaders die, links are cut, and gateways restart.
    fn controller_faults(&mut self) {
        if self.rng.chance(200) {
            let trigger = *self.rng.pick(&[Trigger::Question, Trigger::Decided, Trigger::Routed]);
            let down = Some(self.rng.between(100 * MS, 4 * SECOND));
            self.triggers.push((trigger, Action::Crash { who: ProcessSelector::Leader, down }));
        }
        let mut at = if self.rng.chance(600) { 5 * SECOND } else { CALM_AT };
        loop {
            at += self.rng.between(2 * SECOND, 20 * SECOND);
            let span = self.rng.between(300 * MS, 6 * SECOND);
            if at + span >= CALM_AT {
                return;
            }
            let any = ProcessSelector::Node(self.rng.place(cluster::NODES));
            let who = *self.rng.pick(&[ProcessSelector::Leader, any]);
            let ways = *self.rng.pick(&[Ways::Both, Ways::In, Ways::Out]);
            let action = match self.rng.below(8) {
                0 | 1 => Action::Crash { who, down: Some(span) },
                2 | 3 => Action::CutOff { who, ways, span: Some(span) },
                4 => Action::Pause { who, span, after_read: false },
                5 => Action::CutApi { who, from: Outsider::Gateway, on: true, span: Some(span) },
                6 => Action::CutOff { who: ProcessSelector::All, ways, span: Some(span) },
                _ => {
                    let which = self.rng.place(2);
                    self.put(at + span, Action::Gateway { which, up: true });
                    Action::Gateway { which, up: false }
                }
            };
            self.put(at, action);
            self.struck += 1;
            at += span;
        }
    }

    /// In most runs that need approvals, an operator looks for requests now and then.
    fn approvals(&mut self) {
        let asks = self.mode == Mode::Ask || self.policy.when_slow == Some(WhenSlow::Ask);
        let mut at = if asks && self.rng.chance(800) { 10 * SECOND } else { CALM_AT };
        while at < CALM_AT {
            let approve = self.rng.chance(900);
            self.ask(at, ClientOperation::Answer { approve, own: false });
            at += self.rng.between(2 * SECOND, 12 * SECOND);
        }
    }
}
