//! Other configurations of a cluster, one of which operators put in force.

use std::time::Duration;

use biplane_kernel::domain::{ServiceName, whole_ms};
use biplane_kernel::ledger::{Budget, Cluster, Mode};
use biplane_kernel::switchover::Hooks;

use super::group;

/// How many other configurations there are.
pub const OTHERS: u64 = 8;
/// The group that one of them has beside the others.
pub const EXTRA: &str = "extra";
/// Which one.
pub const WITH_EXTRA: u64 = 3;
/// The one whose leases are shorter.
pub const SHORTER_LEASES: u64 = 6;
/// The one with that group beside the others, of which both planes may act.
pub const WITH_EXTRA_SHARED: u64 = 7;

/// Another configuration of the same cluster, one of eight: the same, slower to rise, slower to verify, with a supporting
/// service as the critical one of a group of its own that starts on the second plane, with people who decide in place of
/// the quorum (or the other way round), with a longer dwell and a small budget, with shorter leases, or
/// with that group as a shared one.
pub fn another(first: &Cluster, which: u64) -> Cluster {
    let mut other = first.clone();
    match which {
        1 => {
            for check in other.services.values_mut().flat_map(|s| s.checks.values_mut()) {
                check.rise += 1;
            }
        }
        2 => other.timing.verify_timeout += Duration::from_millis(500),
        WITH_EXTRA => apart(&mut other),
        WITH_EXTRA_SHARED => {
            apart(&mut other);
            if let Some(extra) = other.groups.get_mut(&group(EXTRA)) {
                extra.exclusive = None;
            }
        }
        4 => {
            for policy in other.groups.values_mut().map(|group| &mut group.policy) {
                policy.mode = if policy.mode == Mode::Auto { Mode::Ask } else { Mode::Auto };
            }
        }
        5 => {
            for policy in other.groups.values_mut().map(|group| &mut group.policy) {
                policy.dwell = policy.dwell * 2 + Duration::from_secs(1);
                policy.budget = Some(Budget { switches: 1, window: Duration::from_secs(20) });
            }
        }
        SHORTER_LEASES => {
            for terms in other.groups.values_mut().filter_map(|group| group.exclusive.as_mut()) {
                // Settings have no parts of a millisecond.
                let less = |span: Duration| {
                    let ms = whole_ms(span);
                    Duration::from_millis(ms / 3 * 2)
                };
                let terms = &mut terms.terms;
                (terms.lease, terms.stop) = (less(terms.lease), less(terms.stop));
            }
        }
        _ => {}
    }
    other
}

/// Puts the first supporting service into a group of its own, as long as it leaves its old one something.
fn apart(cluster: &mut Cluster) {
    let moves =
        |service: &&ServiceName| cluster.services.get(*service).is_some_and(|s| !s.critical);
    let found = cluster.groups.iter().find_map(|(owner, settings)| {
        Some((owner.clone(), settings.services.iter().find(moves)?.clone()))
    });
    let (Some((owner, service)), extra) = (found, group(EXTRA)) else { return };
    if cluster.groups.contains_key(&extra) {
        return;
    }
    // A group without a critical service would be refused.
    if let Some(moved) = cluster.services.get_mut(&service) {
        moved.critical = true;
    }
    let Some(settings) = cluster.groups.get_mut(&owner) else { return };
    settings.services.retain(|other| *other != service);
    let mut own = settings.clone();
    own.services = vec![service];
    own.home = cluster.planes[1].name.clone();
    own.hooks = Hooks::default();
    (own.drill, own.shared) = (None, Vec::new());
    cluster.groups.insert(extra.clone(), own);
    for zone in cluster.zones.values_mut() {
        let Some(mut name) = zone.names.iter().find(|name| name.group == owner).cloned() else {
            continue;
        };
        name.name = format!("{extra}.{}", zone.origin);
        name.group = extra.clone();
        zone.names.push(name);
        zone.names.sort_by(|one, other| one.name.cmp(&other.name));
    }
}
