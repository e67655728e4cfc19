//! The sites of controllers and observers, and which other sites they reach. The oracles use this
//! to check an observer's claim that it is not isolated.

use biplane_model::SiteName;

use super::env::Env;
use super::processes::Processes;
use crate::plane::Target;
use crate::queue::Micros;

/// Returns the site of a controller or an observer.
fn site_of(env: &Env, place: usize) -> Option<&SiteName> {
    let is_spare = env.params.spare && place == env.cluster.members.len();
    let place = if is_spare { env.spare_seat } else { place };
    let controllers = env.cluster.members.values().map(|controller| &controller.site);
    controllers.chain(env.cluster.observers.values().map(|observer| &observer.site)).nth(place)
}

/// Returns the round-trip time from a controller or an observer to a site.
fn round_trip_to(env: &Env, place: usize, site: Option<&SiteName>) -> Micros {
    let sites = site.zip(site_of(env, place));
    sites.map_or(0, |(there, here)| env.params.distance.between(here, there))
}

/// Returns the delay that distance adds to a message between two controllers or observers.
pub(super) fn travel(env: &Env, from: usize, to: usize) -> Micros {
    if env.params.distance.round_trip == 0 {
        return 0;
    }
    round_trip_to(env, from, site_of(env, to)) / 2
}

/// Returns the delay that distance adds to each round trip of a probe.
pub(super) fn distance_to(env: &Env, place: usize, target: Target) -> Micros {
    let site = match target {
        Target::Service { plane, .. } => Some(&env.cluster.planes[plane].site),
        Target::Member(other) => site_of(env, other),
        Target::Reference(site) => env.cluster.references.keys().nth(site),
    };
    round_trip_to(env, place, site)
}

/// Returns whether a process reaches a site's reference addresses, which observers probe to learn
/// whether they are isolated. That needs an open link to any process at the site, or to any other
/// process if the site has none.
pub(super) fn reaches_site(env: &Env, place: usize, site: usize) -> bool {
    let Some(site) = env.cluster.references.keys().nth(site) else { return false };
    let count = env.cluster.members.len() + env.cluster.observers.len();
    let linked = |other: &usize| {
        *other == place || !(env.network.is_cut(place, *other) || env.network.is_cut(*other, place))
    };
    let there: Vec<usize> = (0..count).filter(|other| site_of(env, *other) == Some(site)).collect();
    if there.is_empty() {
        return (0..count).filter(|other| *other != place).any(|other| linked(&other));
    }
    there.iter().any(linked)
}

/// Records a successful probe of another site, which shows that its sender is not isolated.
pub(super) fn note_outside(
    env: &mut Env,
    processes: &Processes,
    place: usize,
    target: Target,
    began: Micros,
) {
    let own = site_of(env, place);
    let outside = match target {
        Target::Service { .. } => false,
        Target::Member(other) => site_of(env, other) != own,
        Target::Reference(site) => env.cluster.references.keys().nth(site) != own,
    };
    if outside {
        let who = (processes.id_of(place), processes.incarnation_at(place));
        env.book.reached(who, (began, env.now));
    }
}
