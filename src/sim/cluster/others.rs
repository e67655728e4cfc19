//! Alternative configurations that simulated operators apply during a run.

use std::time::Duration;

use biplane_kernel::ledger::{Budget, Cluster, Mode};
use biplane_kernel::switchover::Hooks;
use biplane_model::{ServiceName, whole_ms};

use super::group;

/// Number of alternative configurations.
pub const OTHERS: u64 = 9;
/// The name of the additional group in some of them.
pub const EXTRA: &str = "extra";
/// The configuration with the additional group.
pub const WITH_EXTRA: u64 = 3;
/// The configuration with shorter leases.
pub const SHORTER_LEASES: u64 = 6;
/// The configuration in which the additional group is shared.
pub const WITH_EXTRA_SHARED: u64 = 7;
/// The name to which the additional group is renamed.
pub(crate) const SPARE: &str = "spare";
/// The configuration in which the additional group is shared and renamed.
pub(crate) const WITH_SPARE: u64 = 8;

/// Returns one of nine variants of `first`:
///
/// - 0: unchanged
/// - 1: checks need one more success to rise
/// - 2: a longer verification timeout, and the planes of a split exchange their percentages
/// - 3: a non-critical service becomes the critical service of a new group that prefers the second
///   plane
/// - 4: `auto` mode becomes `ask`, and other modes become `auto`
/// - 5: a longer cooldown and a small budget
/// - 6: shorter leases
/// - 7: like 3, but the new group is shared
/// - 8: like 7, but the new group is renamed
pub fn another(first: &Cluster, which: u64) -> Cluster {
    let mut other = first.clone();
    match which {
        1 => {
            for check in other.services.values_mut().flat_map(|s| s.checks.values_mut()) {
                check.rise += 1;
            }
        }
        2 => {
            other.timing.verify_timeout += Duration::from_millis(500);
            let shares = other.groups.values_mut().flat_map(|group| group.split.values_mut());
            shares.for_each(|share| *share = 100 - *share);
        }
        WITH_EXTRA => apart(&mut other),
        WITH_EXTRA_SHARED => {
            apart(&mut other);
            if let Some(extra) = other.groups.get_mut(&group(EXTRA)) {
                extra.exclusive = None;
            }
        }
        WITH_SPARE => {
            other = another(first, WITH_EXTRA_SHARED);
            if !first.groups.contains_key(EXTRA) && !first.groups.contains_key(SPARE) {
                rename_extra(&mut other);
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
                policy.budget = Some(Budget::written(1, Duration::from_secs(20)));
            }
        }
        SHORTER_LEASES => {
            for terms in other.groups.values_mut().filter_map(|group| group.exclusive.as_mut()) {
                // Settings are whole milliseconds.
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

/// Renames the additional group. Its DNS name changes too, because the simulated resolvers derive
/// the name that they query from the group's name.
fn rename_extra(cluster: &mut Cluster) {
    let Some(mut settings) = cluster.groups.remove(EXTRA) else { return };
    settings.renamed_from = Some(group(EXTRA));
    cluster.groups.insert(group(SPARE), settings);
    for zone in cluster.zones.values_mut() {
        for name in zone.names.iter_mut().filter(|name| name.group.as_str() == EXTRA) {
            (name.name, name.group) = (format!("{SPARE}.{}", zone.origin), group(SPARE));
        }
        zone.names.sort_by(|one, other| one.name.cmp(&other.name));
    }
}

/// Moves the first non-critical service into a new group of its own.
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
    own.database = None;
    own.split.clear();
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
