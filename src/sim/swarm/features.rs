//! Draws the cluster on which a search begins. Each feature is drawn by itself, so any two that the
//! cluster file accepts together can meet.

use std::time::Duration;

use biplane_kernel::ledger::{Budget, FlapLimit, Mode, WhenSlow};
use biplane_kernel::policy::Demand;
use biplane_kernel::switchover::Hook;

use super::{AT_BOUND, database, rule, shape, spread_sites, users};
use crate::action::{Action, MemberAction, ProcessSelector};
use crate::cluster::Shape;
use crate::disk::DiskLatency;
use crate::network::NetworkConditions;
use crate::plane::ServiceState;
use crate::programs::HookBehaviour;
use crate::queue::{Micros, SECOND};
use crate::rng::Rng;
use crate::world::Params;

/// Returns the parameters of a run, and the actions that complete its setup.
pub(crate) fn draw_start(rng: &mut Rng) -> (Params, Vec<(Micros, Action)>) {
    let mut params = Params {
        shape: draw_shape(rng),
        replay: false,
        first_only: true,
        log_entries: *rng.pick(&[8, 8, 30, 256, 256, 256, 256, 256]),
        gateways: 1 + rng.place(2),
        // Schedules fire at the next full minute, 40 s after the start.
        ahead: rng.between(15, 36) * SECOND,
        old_version: rng.chance(50),
        ..Params::fair(rng.below(1_000_000))
    };
    params.raise_after = (params.old_version && rng.chance(400)).then_some(2 * SECOND);
    // Slow links make short steps long enough for a request to arrive in them.
    if rng.chance(500) {
        let [lossy, replaying, clogged, stalling] = [(); 4].map(|()| rng.chance(40));
        params.weather = NetworkConditions::draw(rng, lossy, replaying, clogged);
        params.pace = DiskLatency::draw(rng, stalling);
    } else if rng.chance(500) {
        spread_sites(&mut params, rng);
    }
    let shape = &params.shape;
    if shape.exclusive.is_none()
        && shape.wake.is_none()
        && rng.chance(if shape.split.is_some() { 120 } else { 300 })
    {
        users::add_users(&mut params, rng);
        if params.shape.split.is_some() || rng.chance(750) {
            params.shape.users.when_slow = None;
        } else if rng.chance(300) {
            params.shape.users.when_slow = params.shape.users.when_slow.and(Some(WhenSlow::Ask));
        }
        // Users behind a proxy move all at once, which reaches the end of a trial sooner.
        params.workload.iter_mut().for_each(|it| it.proxied = rng.chance(300));
    }
    let mut actions = Vec::new();
    if params.shape.exclusive.is_some() && rng.chance(300) {
        params.drift_ppm = AT_BOUND;
        actions.push((SECOND, Action::ClockRate { who: ProcessSelector::All, ppm: AT_BOUND }));
    }
    if params.shape.wake.is_some() && rng.chance(700) {
        let does = HookBehaviour::Starts(100 + rng.small(4_000));
        actions.push((SECOND, Action::Program { hook: Hook::Wake, does }));
        actions
            .push((SECOND, Action::Plane { plane: 1, service: None, state: ServiceState::Dead }));
    }
    // A scenario has the spare machine if any of its actions is about members.
    params.spare = params.shape.observers == 0 && rng.chance(130);
    if params.spare {
        actions.push((SECOND, Action::Member(MemberAction::Mend)));
    }
    (params, actions)
}

/// Returns a time that ends within a branch, or one that outlasts the deadlines of the oracles.
fn short_or_long(rng: &mut Rng) -> Duration {
    Duration::from_secs(if rng.chance(400) { rng.between(4, 15) } else { rng.between(30, 120) })
}

fn draw_shape(rng: &mut Rng) -> Shape {
    let seconds = |rng: &mut Rng, low, high| Duration::from_secs(rng.between(low, high));
    let has_observers = rng.chance(80);
    let mut shape = shape(rng, has_observers);
    shape.interval = Duration::from_millis(*rng.pick(&[500, 1_000, 1_000]));
    shape.election_max = shape.election_max.min(Duration::from_secs(1));
    shape.references = rng.chance(120);
    shape.receivers = if rng.chance(120) { 2 } else { 1 };
    draw_policy(&mut shape, rng);
    shape.exclusive = None;
    shape.hooks = rng.chance(120);
    match rng.below(100) {
        0..16 => database::settle(&mut shape, rng),
        16..38 => {
            shape.exclusive = Some(seconds(rng, 1, 3));
            [shape.hooks, shape.keep] = [rng.chance(350), rng.chance(300)];
        }
        38..48 => shape.wake = Some(short_or_long(rng)),
        48..65 if shape.allows_split() => {
            shape.split = Some(*rng.pick(&[10, 30, 50, 80]));
            shape.failback = Some(seconds(rng, 1, 4));
        }
        _ => {}
    }
    if shape.exclusive.is_some() {
        shape.devices = rng.chance(if shape.keep { 500 } else { 200 });
        shape.twins = !shape.devices && shape.database.is_none() && rng.chance(150);
        shape.carriers = rng.chance(300);
    }
    shape
}

/// Each limit is rare, because a cluster with several of them seldom moves at all.
fn draw_policy(shape: &mut Shape, rng: &mut Rng) {
    shape.mode = match rng.below(100) {
        0..22 => Mode::Ask,
        22..26 => Mode::Observe,
        _ => Mode::Auto,
    };
    shape.dwell =
        if rng.chance(200) { short_or_long(rng) } else { Duration::from_millis(rng.below(2_000)) };
    shape.budget = rng
        .chance(220)
        .then(|| Budget { switches: *rng.pick(&[1, 1, 2]), window: short_or_long(rng) });
    shape.flap_limit = rng
        .chance(150)
        .then(|| FlapLimit { downs: *rng.pick(&[2, 2, 3]), window: short_or_long(rng) });
    shape.failback = rng.chance(300).then(|| Duration::from_secs(rng.between(1, 5)));
    shape.two_groups = rng.chance(220);
    shape.rule = rule(rng).filter(|_| shape.two_groups);
    if let Some(rule) = shape.rule.as_mut().filter(|_| rng.chance(500))
        && let Demand::Gate { groups } = &rule.demand
    {
        rule.demand = Demand::After { groups: groups.clone() };
    }
    shape.arranged.two_persons = rng.chance(90);
    shape.arranged.shared = rng.chance(100);
    shape.arranged.license = rng.chance(70).then(|| short_or_long(rng));
    shape.arranged.drills = rng.chance(50);
    shape.arranged.freezes = rng.chance(50).then(|| Duration::from_secs(rng.between(3, 15)));
}
