//! Draws the cluster on which a search begins. Each feature is drawn by itself, so any two that the
//! cluster file accepts together can meet.

use std::time::Duration;

use biplane_kernel::ledger::Mode;

use super::{AT_BOUND, Plan, database, rule, shape, spread_sites, users, wake};
use crate::action::{Action, MemberAction, ProcessSelector};
use crate::cluster::Shape;
use crate::disk::DiskLatency;
use crate::network::NetworkConditions;
use crate::queue::{Micros, SECOND};
use crate::rng::Rng;
use crate::world::Params;

/// Returns the parameters of a run, and the actions that complete its setup.
pub(crate) fn draw_start(rng: &mut Rng) -> (Params, Vec<(Micros, Action)>) {
    let mut params = Params {
        shape: draw_shape(rng),
        replay: false,
        first_only: true,
        log_entries: *rng.pick(&[8, 30, 256, 256]),
        gateways: 1 + rng.place(2),
        ahead: rng.below(60) * SECOND,
        old_version: rng.chance(100),
        ..Params::fair(rng.below(1_000_000))
    };
    params.raise_after = (params.old_version && rng.chance(400)).then_some(2 * SECOND);
    // Slow links make short steps long enough for a request to arrive in them.
    if rng.chance(500) {
        let [lossy, replaying, clogged, stalling] = [(); 4].map(|()| rng.chance(80));
        params.weather = NetworkConditions::draw(rng, lossy, replaying, clogged);
        params.pace = DiskLatency::draw(rng, stalling);
    } else if rng.chance(500) {
        spread_sites(&mut params, rng);
    }
    let shape = &params.shape;
    if shape.exclusive.is_none() && shape.wake.is_none() && rng.chance(330) {
        users::add_users(&mut params, rng);
        if params.shape.split.is_some() || rng.chance(500) {
            params.shape.users.when_slow = None;
        }
    }
    let mut actions = Vec::new();
    if params.shape.exclusive.is_some() && rng.chance(300) {
        params.drift_ppm = AT_BOUND;
        actions.push((SECOND, Action::ClockRate { who: ProcessSelector::All, ppm: AT_BOUND }));
    }
    // A scenario has the spare machine if any of its actions is about members.
    params.spare = params.shape.observers == 0 && rng.chance(250);
    if params.spare {
        actions.push((SECOND, Action::Member(MemberAction::Mend)));
    }
    (params, actions)
}

fn draw_shape(rng: &mut Rng) -> Shape {
    let seconds = |rng: &mut Rng, low, high| Duration::from_secs(rng.between(low, high));
    let has_observers = rng.chance(120);
    let mut shape = shape(rng, has_observers);
    shape.interval = shape.interval.max(Duration::from_millis(500));
    shape.election_max = shape.election_max.min(Duration::from_secs(1));
    shape.mode = if rng.chance(120) { Mode::Ask } else { shape.mode };
    shape.dwell = if rng.chance(250) { seconds(rng, 10, 30) } else { shape.dwell };
    shape.failback = rng.chance(400).then(|| seconds(rng, 2, 10));
    shape.exclusive = rng.chance(280).then(|| seconds(rng, 1, 4));
    shape.rule = rule(rng).filter(|_| shape.two_groups);
    shape.receivers = if rng.chance(200) { 2 } else { 1 };
    shape.arranged.two_persons = rng.chance(120);
    shape.arranged.license = rng.chance(80).then(|| seconds(rng, 8, 30));
    shape.arranged.drills = rng.chance(80);
    shape.arranged.freezes = rng.chance(80).then(|| seconds(rng, 3, 15));
    Plan::with_devices(&mut shape, rng);
    if rng.chance(200) {
        database::settle(&mut shape, rng);
    } else if shape.exclusive.is_some() && !shape.devices {
        shape.keep = rng.chance(300);
        shape.twins = rng.chance(200);
    }
    Plan::with_carriers(&mut shape, rng);
    wake::settle(&mut shape, 180, rng);
    if shape.allows_split() && rng.chance(350) {
        shape.split = Some(*rng.pick(&[10, 30, 50, 80]));
        shape.failback = Some(seconds(rng, 2, 8));
    }
    shape
}
