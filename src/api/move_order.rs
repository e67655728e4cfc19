//! Proposes the order of an evacuation from the dependency graph.

use std::collections::BTreeSet;

use biplane_kernel::controller::{Dependency, DependencyKind};
use biplane_model::{GroupName, SiteName};
use petgraph::algo::tarjan_scc;
use petgraph::graphmap::DiGraphMap;
use serde::{Deserialize, Serialize};

/// Advice for an evacuation. It changes no move.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct MoveOrder {
    /// The groups that depend on each other, in steps: each group needs only those of its own step and
    /// of earlier ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub order: Vec<BTreeSet<GroupName>>,
    /// The sets of groups that call each other, or follow one another.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub together: Vec<BTreeSet<GroupName>>,
    /// The callees at the plane's site that belong to no group, and so stay there.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unprotected: Vec<Dependency>,
}

impl MoveOrder {
    pub(super) fn new(
        edges: &[Dependency],
        leaving: &BTreeSet<GroupName>,
        site: &SiteName,
    ) -> Self {
        let mut graph = DiGraphMap::<&GroupName, ()>::new();
        for edge in edges {
            let Some((caller, callee)) = edge.caller.as_ref().zip(edge.callee.as_ref()) else {
                continue;
            };
            if caller != callee && leaving.contains(caller) && leaving.contains(callee) {
                graph.add_edge(caller, callee, ());
                if edge.kind == DependencyKind::Follows {
                    graph.add_edge(callee, caller, ());
                }
            }
        }
        let mut advice = Self::default();
        // Callees come before their callers.
        for cycle in tarjan_scc(&graph) {
            let callees = || cycle.iter().flat_map(|group| graph.neighbors(group));
            let needed =
                advice.order.iter().rposition(|step| callees().any(|it| step.contains(it)));
            let step = needed.map_or(0, |step| step + 1);
            if step == advice.order.len() {
                advice.order.push(BTreeSet::new());
            }
            advice.order[step].extend(cycle.iter().copied().cloned());
            if cycle.len() > 1 {
                advice.together.push(cycle.into_iter().cloned().collect());
            }
        }
        let stays = |it: &&Dependency| it.callee.is_none() && it.lost_with.as_ref() == Some(site);
        advice.unprotected = edges.iter().filter(stays).cloned().collect();
        advice
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn callees_go_first_and_groups_that_call_each_other_go_together() {
        let group = |name: &str| GroupName::new(name).ok();
        let groups = |names: &str| names.split(' ').filter_map(group).collect::<BTreeSet<_>>();
        let east = SiteName::new("east").unwrap();
        let edge = |from: &str, to: &str| Dependency {
            from: from.to_owned(),
            to: to.to_owned(),
            kind: DependencyKind::Calls,
            caller: group(from),
            callee: group(to),
            lost_with: Some(east.clone()),
            detail: String::new(),
            pages: BTreeSet::new(),
        };
        let pairs = [
            ("web", "cart"),
            ("cart", "stock"),
            ("stock", "cart"),
            ("stock", "db"),
            ("web", "db"),
            ("mail", "db"),
            ("web", "192.0.2.7:389"),
            ("web", "stays"),
        ];
        let edges = pairs.map(|(from, to)| edge(from, to));
        let advice = MoveOrder::new(&edges, &groups("web cart stock db mail alone"), &east);
        assert_eq!(advice.order, ["db", "cart mail stock", "web"].map(groups));
        assert_eq!(advice.together, [groups("cart stock")]);
        assert_eq!(advice.unprotected, [edge("web", "192.0.2.7:389")]);
    }
}
