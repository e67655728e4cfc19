//! Changes to the true state of the planes, recorded for the oracles.

use std::sync::Arc;

use biplane_model::GroupName;

use super::env::Env;
use super::gateways::Gateways;
use crate::counts::Class;
use crate::paths::{PathState, Via};
use crate::plane::{Planes, ServiceState};
use crate::queue::Micros;

pub(super) fn set_plane(
    env: &mut Env,
    planes: &mut Planes,
    plane: usize,
    service: Option<usize>,
    state: ServiceState,
) {
    planes.set(plane, service, state);
    if state == ServiceState::Lies {
        env.see(Class::LyingPlane);
    }
    if state != ServiceState::Up {
        env.see(if service.is_some() { Class::SickService } else { Class::SickPlane });
    }
    let sick = |plane| env.in_force.1.groups.keys().any(|group| !planes.serves(group, plane));
    if sick(0) && sick(1) {
        env.see(Class::BothPlanesSick);
    }
    note_truth(env, planes);
}

pub(super) fn set_path(
    env: &mut Env,
    planes: &mut Planes,
    via: Via,
    plane: usize,
    state: PathState,
) {
    planes.paths.set(via, plane, state);
    match state {
        PathState::Open => {}
        PathState::Crossed => env.see(Class::WrongWiring),
        PathState::Blocked | PathState::Saturated => env.see(Class::BlockedPath),
    }
    let now = env.now;
    env.ask_oracles(|oracle, _| oracle.path_changed(now, via, plane, state));
    note_truth(env, planes);
}

/// Adopts the newest published configuration, if it has changed.
pub(super) fn adopt(env: &mut Env, planes: &mut Planes, gateways: &Gateways) {
    let Some((number, cluster)) = env.book.settings.newest() else { return };
    if number == env.in_force.0 {
        return;
    }
    env.in_force = (number, Arc::clone(cluster));
    planes.adopt(&env.in_force.1);
    let there = |group: &GroupName| env.in_force.1.groups.contains_key(group);
    env.book.bad_since.retain(|(group, ..), _| there(group));
    gateways.carry_traffic(env, planes);
    note_truth(env, planes);
}

/// Records for the oracles since when each service has been unhealthy, or everything healthy.
pub(super) fn note_truth(env: &mut Env, planes: &Planes) {
    let now: Micros = env.now;
    for group in env.in_force.1.groups.keys() {
        for plane in 0..2 {
            for (service, bad) in planes.bad(group, plane) {
                let key = (group.clone(), plane, service);
                if bad {
                    env.book.bad_since.entry(key).or_insert(now);
                } else {
                    env.book.bad_since.remove(&key);
                }
            }
        }
    }
    if !planes.all_well() {
        env.book.well_since = None;
    } else if env.book.well_since.is_none() {
        env.book.well_since = Some(now);
    }
}
