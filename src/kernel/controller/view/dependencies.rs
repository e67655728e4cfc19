//! The dependency graph: what the cluster file says that groups need, and what agents have seen.

use std::collections::{BTreeMap, BTreeSet};

use biplane_model::{Collect as _, GroupName, HolderName, PlaneName, ServiceName, SiteName, named};
use serde::{Deserialize, Serialize};

use super::published::View;
use crate::controller::paths::survey::Survey;
use crate::drill::{Crossing, CrossingReport, CutOrder, SiteDrillKind, SiteDrillWish};
use crate::ledger::{Cluster, Plane, RefusalReason};
use crate::policy::Demand;

/// Maximum number of edges in the graph.
const EDGES: usize = 20_000;

named! {
    /// The source of an edge of the dependency graph.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum DependencyKind {
        /// `calls` of a service.
        Calls = "calls",
        /// `follows` of a group.
        Follows = "follows",
        /// A safety rule with `gate`.
        Gate = "gate",
        /// A safety rule with `after`.
        After = "after",
        /// `shared` of a group.
        Shared = "shared",
        /// An agent has seen connections to the other plane.
        Observed = "observed",
    }
}

/// An edge of the dependency graph.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Dependency {
    /// The group that needs something, or "the host of AGENT" if that has no group or several.
    pub from: String,
    /// A group, a service outside all groups, or an address.
    pub to: String,
    /// The source of the edge.
    pub kind: DependencyKind,
    /// `from`, if that is a group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub caller: Option<GroupName>,
    /// `to`, if that is a group. Otherwise no failover protects it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub callee: Option<GroupName>,
    /// The site whose loss breaks the edge.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost_with: Option<SiteName>,
    /// The services, the rule or the server.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub detail: String,
    /// The pages that failed without the server in the last isolation drill.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub pages: BTreeSet<String>,
}

/// An agent that can make a cut.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct CuttingAgent {
    /// The plane of its host.
    pub plane: PlaneName,
    /// Whether it also sees connections.
    pub watches: bool,
    /// Why it cannot make a cut at present.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault: Option<String>,
}

/// The dependency graph: `GET /v1/dependencies`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Dependencies {
    /// The edges, in the order of their callers.
    pub edges: Vec<Dependency>,
    /// The agents with the table `isolation`.
    pub agents: BTreeMap<HolderName, CuttingAgent>,
}

/// The result of a dry run of an isolation drill or a site drill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct SiteDrillPlan {
    /// The plane that would be tested.
    pub plane: PlaneName,
    /// The other plane.
    pub home: PlaneName,
    /// The agents that would make the cut.
    pub agents: BTreeSet<HolderName>,
    /// The addresses that they would cut off, and the exceptions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cut: Option<CutOrder>,
    /// The reasons why the drill cannot begin.
    pub obstacles: Vec<String>,
    /// The gaps in the test, and the open findings of earlier drills.
    pub warnings: Vec<String>,
}

impl Dependency {
    fn between(
        caller: &GroupName,
        callee: &GroupName,
        kind: DependencyKind,
        detail: String,
    ) -> Self {
        Self {
            from: caller.to_string(),
            to: callee.to_string(),
            kind,
            caller: Some(caller.clone()),
            callee: Some(callee.clone()),
            lost_with: None,
            detail,
            pages: BTreeSet::new(),
        }
    }
}

impl View {
    /// Returns the dependency graph.
    pub fn dependencies(&self) -> Dependencies {
        let (Some(survey), Some(config)) = (self.survey(self.made), &self.cluster) else {
            return Dependencies::default();
        };
        let services = config
            .groups
            .iter()
            .flat_map(|(name, it)| it.services.iter().map(move |it| (it, name)));
        let graph = Graph { view: self, survey, config, groups: services.collect_map() };
        let observed = config.planes.iter().flat_map(|plane| graph.observed(plane));
        let edges: BTreeSet<_> = observed.chain(graph.configured()).take(EDGES).collect_set();
        let agents = config.planes.iter().flat_map(|plane| graph.survey.agents_on(&plane.name));
        let agents = agents.map(|it| {
            let CrossingReport { agent, plane, watches, fault, .. } = it.report;
            (
                agent.clone(),
                CuttingAgent { plane: plane.clone(), watches: *watches, fault: fault.clone() },
            )
        });
        Dependencies { edges: edges.into_iter().collect(), agents: agents.collect_map() }
    }

    /// Returns the rules for an agent of `plane`, or `None` for an unknown plane.
    pub fn cut_order(&self, plane: &PlaneName) -> Option<CutOrder> {
        let order = self.survey(self.made)?.cut_order(plane)?;
        Some(CutOrder { cut: order.cut.filter(|_| self.in_quorum), ..order })
    }

    /// Describes the failures that drills have found on a plane, and that none has refuted.
    pub fn open_findings(&self, plane: &PlaneName) -> impl Iterator<Item = String> {
        let open = self.ledger.proofs(plane).into_iter().flat_map(|it| &it.open);
        open.take(crate::ledger::limits::SITE_OBSTACLES)
            .map(|it| format!("{} has found: {}", it.drill, it.finding.text))
    }

    /// Returns what would happen if the drill were started now.
    pub fn site_drill_plan(&self, wish: &SiteDrillWish) -> Result<SiteDrillPlan, RefusalReason> {
        let [plane, home] = self.ledger.planes_of(wish)?.map(Clone::clone);
        let survey = self.survey(self.made).ok_or(RefusalReason::NotConfigured)?;
        let obstacles =
            self.ledger.against_site_drill(wish, false).into_iter().chain(survey.against_cut(wish));
        let agents = || survey.agents_on(&plane).filter(|_| wish.cuts).map(|it| it.report);
        let uncut =
            survey.hosts_without_agent(&plane).into_iter().filter(|_| agents().next().is_some());
        let mut warnings: Vec<_> = uncut
            .map(|host| {
                format!(
                    "no agent runs on {host}, so only a router's agent or a hook can cut it off"
                )
            })
            .collect();
        warnings.extend(agents().filter(|it| it.watches && it.spares_services).map(|it| {
            format!("agent {} has no `own_users`, so every program on its host still reaches the services that the cluster file lists for {home}", it.agent)
        }));
        if wish.kind == SiteDrillKind::Isolation
            && self.paths.carriers(self.made).all(|it| it.mirrored.is_empty())
        {
            warnings.push(format!("no gateway has `mirror`, so only health checks judge {plane}, and the drill cannot pass"));
        }
        if wish.kind == SiteDrillKind::Site {
            warnings.extend(self.open_findings(&plane));
        }
        Ok(SiteDrillPlan {
            agents: agents().map(|it| it.agent.clone()).collect_set(),
            cut: survey.cut_order(&plane).filter(|_| wish.cuts),
            obstacles: obstacles.map(|it| it.to_string()).collect(),
            warnings,
            plane,
            home,
        })
    }
}

struct Graph<'a> {
    view: &'a View,
    survey: Survey<'a>,
    config: &'a Cluster,
    groups: BTreeMap<&'a ServiceName, &'a GroupName>,
}

impl Graph<'_> {
    fn configured(&self) -> impl Iterator<Item = Dependency> {
        let of_groups = self.config.groups.iter().flat_map(move |(name, group)| {
            let calls = group.services.iter().flat_map(move |service| {
                let callees =
                    self.config.services.get(service).into_iter().flat_map(|it| &it.calls);
                callees.map(move |callee| {
                    self.on_service(
                        name,
                        callee,
                        DependencyKind::Calls,
                        format!("{service} calls {callee}"),
                    )
                })
            });
            let shared = group
                .shared
                .iter()
                .map(move |it| self.on_service(name, it, DependencyKind::Shared, String::new()));
            let follows = group.follows.iter().map(move |it| {
                Dependency::between(name, it, DependencyKind::Follows, String::new())
            });
            calls.chain(shared).chain(follows)
        });
        let of_rules = self.config.rules.iter().filter_map(|(name, rule)| match &rule.demand {
            Demand::After { groups } => Some((name, rule, groups, DependencyKind::After)),
            Demand::Gate { groups } => Some((name, rule, groups, DependencyKind::Gate)),
            Demand::AtLeast { .. } | Demand::AtMost { .. } => None,
        });
        let of_rules = of_rules.flat_map(|(name, rule, first, kind)| {
            let pairs =
                rule.of.iter().flat_map(move |group| first.iter().map(move |it| (group, it)));
            pairs.map(move |(group, first)| {
                Dependency::between(group, first, kind, format!("rule {name}"))
            })
        });
        of_groups.chain(of_rules).filter(|it| it.caller != it.callee)
    }

    fn on_service(
        &self,
        caller: &GroupName,
        service: &ServiceName,
        kind: DependencyKind,
        detail: String,
    ) -> Dependency {
        if let Some(callee) = self.groups.get(service) {
            return Dependency::between(caller, callee, kind, detail);
        }
        let checks =
            self.config.services.get(service).into_iter().flat_map(|it| it.checks.values());
        let hosts = checks.flat_map(|it| it.targets.values()).map(|it| &it.endpoint.host);
        let mut sites: BTreeSet<_> = hosts.map(|host| self.survey.site_of_host(host)).collect_set();
        let lost_with = sites.pop_first().filter(|_| sites.is_empty()).flatten();
        let edge = Dependency::between(caller, caller, kind, detail);
        Dependency { to: service.to_string(), callee: None, lost_with, ..edge }
    }

    /// Returns the edges from the hosts of `plane` to the other plane.
    fn observed(&self, plane: &Plane) -> Vec<Dependency> {
        let Some(other) = self.config.planes.iter().find(|it| it.name != plane.name) else {
            return Vec::new();
        };
        let [own, servers] = [plane, other].map(|it| self.survey.servers(&it.name));
        let group_of = |service: &ServiceName| {
            let routed = || Some(&self.config.routes.get(service)?.group);
            self.groups.get(service).copied().or_else(routed).cloned()
        };
        let edge = |from: String, caller, crossing: Crossing, pages| {
            let named = servers.name(crossing);
            let callee = servers.service_at(crossing.server).and_then(group_of);
            let (to, detail) = match &callee {
                Some(group) => (group.to_string(), format!("{} at {crossing}", named.service)),
                None => (crossing.to_string(), named.service),
            };
            let lost_with = Some(other.site.clone());
            Dependency {
                from,
                to,
                kind: DependencyKind::Observed,
                caller,
                callee,
                lost_with,
                detail,
                pages,
            }
        };
        let needed = self.needed(&plane.name);
        let mut edges = Vec::new();
        for agent in self.survey.agents_on(&plane.name).map(|it| it.report) {
            let hosted = agent.addresses.iter().flat_map(|host| own.services_on(*host));
            let hosted: BTreeSet<GroupName> = hosted.filter_map(group_of).collect();
            let caller = hosted.first().filter(|_| hosted.len() == 1);
            let from =
                caller.map_or_else(|| format!("the host of {}", agent.agent), ToString::to_string);
            let seen = agent.crossings.iter().map(|it| it.crossing);
            let others = seen.filter(|it| needed.keys().all(|(_, needed)| needed != it));
            edges.extend(others.map(|it| edge(from.clone(), caller.cloned(), it, BTreeSet::new())));
        }
        let needed = needed.into_iter();
        edges.extend(
            needed.map(|((group, it), pages)| {
                edge(group.to_string(), Some(group.clone()), it, pages)
            }),
        );
        edges
    }

    /// Returns the pages that are known to need each server.
    fn needed(&self, plane: &PlaneName) -> BTreeMap<(&GroupName, Crossing), BTreeSet<String>> {
        let ledger = &self.view.ledger;
        let mut needed: BTreeMap<_, BTreeSet<String>> = BTreeMap::new();
        for open in ledger.proofs(plane).into_iter().flat_map(|it| &it.open) {
            let (group, Some(path)) = (&open.finding.group, &open.finding.page) else { continue };
            let page = ledger
                .site_drills()
                .get(&open.drill)
                .and_then(|it| it.broken.get(group)?.get(path));
            for crossing in page.into_iter().flat_map(|it| &it.needs) {
                needed.entry((group, *crossing)).or_default().insert(path.clone());
            }
        }
        needed
    }
}
