//! Finds what a team's file does beyond its team. Earlier releases accepted all of it, so these are
//! warnings.

use std::collections::BTreeMap;

use biplane_kernel::ledger::Cluster;
use biplane_model::{GroupName, TeamName};

use crate::Places;

/// The top-level tables that are settings of the whole cluster.
const OF_CLUSTER: [&str; 9] = [
    "comparison",
    "controllers",
    "goals",
    "members",
    "observers",
    "planes",
    "references",
    "site_drills",
    "timing",
];

/// A table that acts on groups.
struct Reach<'a> {
    keys: [&'a str; 2],
    /// Absent if it acts on all.
    groups: Option<Vec<&'a GroupName>>,
    verb: &'static str,
}

fn tables(cluster: &Cluster) -> impl Iterator<Item = Reach<'_>> {
    let freezes = cluster.freezes.iter().map(|(name, it)| Reach {
        keys: ["freezes", name.as_str()],
        groups: (!it.groups.is_empty()).then(|| it.groups.iter().collect()),
        verb: "freezes",
    });
    let receivers = cluster.notify.iter().map(|(name, it)| Reach {
        keys: ["notify", name.as_str()],
        groups: it.audience.is_limited().then(|| {
            cluster.groups.keys().filter(|group| it.audience.serves(cluster, group)).collect()
        }),
        verb: "gets the alarms of",
    });
    let devices = cluster.devices.iter().map(|(name, it)| Reach {
        keys: ["devices", name.as_str()],
        groups: (!it.groups.is_empty()).then(|| it.groups.iter().collect()),
        verb: "fences",
    });
    let rules = cluster.rules.iter().map(|(name, it)| Reach {
        keys: ["rules", name.as_str()],
        groups: Some(it.of.iter().collect()),
        verb: "can hold",
    });
    let routes = cluster.routes.iter().map(|(name, it)| Reach {
        keys: ["routes", name.as_str()],
        groups: Some(vec![&it.group]),
        verb: "takes part in the moves of",
    });
    freezes.chain(receivers).chain(devices).chain(rules).chain(routes)
}

/// Returns a warning for each table outside the head that reaches further than its file's team.
pub(crate) fn warnings(cluster: &Cluster, places: &Places<'_>) -> Vec<String> {
    let Some(head) = places.written(&["cluster"]).first().map(|it| it.file) else {
        return Vec::new();
    };
    let outside_head = |keys: &[&str]| {
        let mut all = places.written(keys);
        all.retain(|it| it.file != head);
        all
    };
    let mut warnings = Vec::new();
    for table in OF_CLUSTER {
        warnings.extend(outside_head(&[table]).iter().map(|place| {
            format!("{place}: `{table}` is a setting of the whole cluster: move it to {head}")
        }));
    }
    let mut team_of_file: BTreeMap<&str, &TeamName> = BTreeMap::new();
    for (name, team) in
        cluster.groups.iter().filter_map(|(name, it)| Some((name, it.team.as_ref()?)))
    {
        for place in outside_head(&["groups", name.as_str()]) {
            let own = *team_of_file.entry(place.file).or_insert(team);
            if own != team {
                warnings.push(format!(
                    "{place}: the file has groups of the teams {team} and {own}: give each team its own file"
                ));
            }
        }
    }
    for Reach { keys, groups, verb } in tables(cluster) {
        let Some(place) = outside_head(&keys).into_iter().next() else { continue };
        let table = keys.join(".");
        let Some(groups) = groups else {
            warnings.push(format!(
                "{place}: `{table}` {verb} all groups: name this file's own with `groups`, or move it to {head}"
            ));
            continue;
        };
        // A file without groups counts as that of the first team that it names.
        let own = team_of_file.get(place.file).copied();
        let Some(own) = own.or_else(|| groups.iter().find_map(|it| cluster.team_of(it))) else {
            continue;
        };
        let is_in_file = |group: &GroupName| {
            places.written(&["groups", group.as_str()]).iter().any(|it| it.file == place.file)
        };
        let foreign = groups.iter().find_map(|group| match cluster.team_of(group) {
            Some(team) => (team != own).then(|| format!("`{group}` of team {team}")),
            None => (!is_in_file(group)).then(|| format!("`{group}`, which has no team")),
        });
        warnings.extend(foreign.map(|group| {
            format!("{place}: `{table}` {verb} group {group}: leave that out, or move it to {head}")
        }));
    }
    warnings
}
