//! The facts that the console's picture needs beside the kernel's overview: totals for each plane,
//! lost sites, and who cannot reach whom. Like the overview, they do not grow with the cluster.

use std::collections::BTreeSet;

use biplane_kernel::controller::limits::OVERVIEW_ITEMS;
use biplane_kernel::controller::{GroupRow, ReadinessCheck, ReadinessResult, ReadinessTopic, View};
use biplane_kernel::health::Verdict;
use biplane_kernel::ledger::{AlarmKind, AskState, Cluster, Evidence};
use biplane_kernel::switchover::FailedCheck;
use biplane_model::{GroupName, HealthState, PlaneName, ServiceName, TeamName};
use serde::Serialize;

use crate::summary::{BrokenPath, Facts};

/// Where the routes lead, and what is broken on the way.
#[derive(Debug, Default, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub(super) struct Topology {
    /// The totals of each plane, in the order of the configuration.
    planes: Vec<PlaneTotals>,
    /// The sites that have an open `site-lost` alarm.
    lost_sites: Vec<String>,
    /// The number of DNS names that follow a group.
    dns_names: usize,
    /// The agents of the groups that need attention most.
    agents: Vec<Agent>,
    /// Some of the broken links, found among the groups that need attention most.
    broken_links: Vec<BrokenLink>,
    /// The first failed check on each plane, for the groups that need attention most.
    check_errors: Vec<CheckError>,
}

/// The numbers of groups by their state on one plane.
#[derive(Debug, Default, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
struct PlaneTotals {
    /// Groups whose route sends some or all users here. That does not prove that they are served.
    routed: usize,
    /// Those of `routed` that are down or impaired here.
    routed_failing: usize,
    /// Groups whose critical services are all up.
    up: usize,
    /// Groups with a critical service that is down.
    down: usize,
    /// Groups that are degraded or disputed, or whose users get errors.
    impaired: usize,
    /// Groups that too few observers can check.
    unknown: usize,
    /// Groups that are asleep or waking.
    asleep: usize,
}

/// An agent. It is at the site of its plane.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
struct Agent {
    /// The agent's name.
    name: String,
    /// Its plane.
    plane: PlaneName,
    /// Its problem, if it has one: `stopped`, `failing` or `silent`.
    trouble: Option<String>,
}

/// One party that cannot reach another.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
struct BrokenLink {
    /// `gateway`, `driver` or `address` (in a DNS answer) does not lead to the plane `to`.
    /// `observer` sees that plane as down, against the others. `controller` cannot connect to the
    /// controller `to`. `name-server` does not answer the controllers, and has no `to`.
    kind: &'static str,
    /// The party's name or address.
    from: String,
    /// The plane or controller that it does not reach.
    to: Option<String>,
    /// Whether users of an affected group are sent this way at present.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    in_use: bool,
    /// The group whose users take this way, or would after a failover.
    #[serde(skip_serializing_if = "Option::is_none")]
    group: Option<GroupName>,
    /// The finding, as a sentence.
    text: String,
    /// Whether the connection succeeds, and only the health check fails.
    #[serde(skip)]
    connects: bool,
}

/// The result of a group's health check on a plane.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
struct CheckError {
    /// The group.
    group: GroupName,
    /// The plane.
    plane: PlaneName,
    /// The error. It may quote the service, so treat it as untrusted text.
    saw: String,
}

impl Topology {
    /// Judging the paths of every group would take too long in a large cluster. So this judges only
    /// the first `listed` groups, and those whose users are known to be cut off.
    pub(super) fn of(view: &View, listed: &[GroupRow], team: Option<&TeamName>) -> Self {
        let Some(config) = &view.cluster else { return Self::default() };
        let alarms = |kind| view.ledger.alarms_kept().of_kind(kind).take(OVERVIEW_ITEMS);
        let first = || listed.iter().take(OVERVIEW_ITEMS).map(|row| &row.name);
        let cut_off = alarms(AlarmKind::PathBroken).filter_map(|it| it.condition.group.as_ref());
        let judged: BTreeSet<&GroupName> = cut_off.chain(first()).collect();
        let mut broken_links = Vec::new();
        for group in judged {
            let checks = view.group_readiness(view.made, group).map(|it| it.checks);
            broken_links
                .extend(checks.iter().flatten().filter_map(|it| broken_link(view, group, it)));
            broken_links.extend(dissenters(view, config, group));
        }
        Self {
            planes: totals(view, config, team).into(),
            lost_sites: alarms(AlarmKind::SiteLost)
                .map(|it| it.condition.subject.clone())
                .collect(),
            dns_names: config.zones.values().map(|zone| zone.names.len()).sum(),
            agents: agents(view, first()),
            broken_links: distinct(broken_links),
            check_errors: first().flat_map(|group| check_errors(view, group)).collect(),
        }
    }

    /// Adds the facts for a summary that the overview lacks, or has for only a few groups.
    pub(super) fn complete(&self, view: &View, facts: &mut Facts<'_>) {
        facts.routed = self.planes.iter().map(|it| it.routed).collect();
        facts.now = Some(view.wall);
        let asks = view.ledger.asks().values();
        let open: Vec<_> = asks.filter(|it| it.state == AskState::Open {}).collect();
        for group in &mut facts.groups {
            let GroupRow { name, switchover, exclusive, .. } = group.row;
            let own = open.iter().filter(|it| it.group == *name);
            group.asks = own.filter_map(|it| view.ask(it.id)).collect();
            group.switchover = switchover.as_ref().and_then(|id| view.switchover(id));
            group.cure = group.row.unhealthy.then(|| view.ledger.cure(name)).flatten();
            group.failed_checks = first_failed_checks(view, name).collect();
            let Some(readiness) = view.group_readiness(view.made, name) else { continue };
            // The switchover of an exclusive group stops it, so a failed check says nothing about
            // the path.
            if !(*exclusive && switchover.is_some()) {
                let links = readiness.checks.iter().filter_map(|it| broken_link(view, name, it));
                let paths = links.filter(|it| it.in_use).filter_map(BrokenLink::into_path);
                group.broken_path = paths.min_by_key(|it| it.connects);
            }
            group.obstacle =
                readiness.checks.into_iter().find(|it| it.result == ReadinessResult::No);
        }
    }
}

impl BrokenLink {
    fn into_path(self) -> Option<BrokenPath> {
        let (from, to) = (self.from, self.to?);
        let link = match ReadinessTopic::from_name(self.kind)? {
            ReadinessTopic::Gateway if self.connects => {
                format!("The health check of gateway {from} fails on {to}")
            }
            ReadinessTopic::Gateway => format!("Gateway {from} cannot reach {to}"),
            ReadinessTopic::Driver => format!("Driver target {from} does not lead to {to}"),
            ReadinessTopic::Address => format!("DNS address {from} does not lead to {to}"),
            _ => return None,
        };
        Some(BrokenPath { link, error: self.text, connects: self.connects })
    }
}

fn agents<'a>(view: &View, groups: impl Iterator<Item = &'a GroupName>) -> Vec<Agent> {
    let holders = groups.flat_map(|group| view.agents_of(group));
    let mut agents: Vec<Agent> = holders
        .map(|it| Agent { name: it.name.to_string(), plane: it.plane, trouble: it.trouble })
        .collect();
    // An agent of several groups is listed once, with its trouble in any of them.
    agents.sort_by(|one, other| one.name.cmp(&other.name).then_with(|| other.cmp(one)));
    agents.dedup_by(|one, other| one.name == other.name);
    agents.truncate(OVERVIEW_ITEMS);
    agents
}

fn critical<'a>(config: &'a Cluster, group: &GroupName) -> impl Iterator<Item = &'a ServiceName> {
    let services = config.groups.get(group).into_iter().flat_map(|it| &it.services);
    services.filter(|name| config.services.get(*name).is_some_and(|it| it.critical))
}

/// Orders verdicts as the rows of the overview do: the worst has the highest number.
const fn severity(verdict: Verdict) -> u8 {
    match verdict {
        Verdict::Up => 0,
        Verdict::NoData => 1,
        Verdict::Partial => 2,
        Verdict::Degraded => 3,
        Verdict::Down => 4,
    }
}

fn totals(view: &View, config: &Cluster, team: Option<&TeamName>) -> [PlaneTotals; 2] {
    let ledger = &view.ledger;
    let mut all = <[PlaneTotals; 2]>::default();
    for (group, route) in ledger.routes().iter().filter(|(it, _)| view.is_of_team(it, team)) {
        let worst = critical(config, group).map(|it| ledger.verdicts(it)).reduce(|one, other| {
            [0, 1].map(|at| std::cmp::max_by_key(one[at], other[at], |it| severity(*it)))
        });
        let verdicts = worst.unwrap_or([Verdict::NoData; 2]);
        for ((totals, plane), verdict) in all.iter_mut().zip(&config.planes).zip(verdicts) {
            let (count, fails) = match verdict {
                Verdict::Up if ledger.fails_users(group, &plane.name) => {
                    (&mut totals.impaired, true)
                }
                Verdict::Up => (&mut totals.up, false),
                _ if ledger.sleep(group, &plane.name).is_some() => (&mut totals.asleep, false),
                Verdict::NoData => (&mut totals.unknown, false),
                Verdict::Down => (&mut totals.down, true),
                Verdict::Degraded | Verdict::Partial => (&mut totals.impaired, true),
            };
            *count += 1;
            let routed = route.percent_on(&plane.name) > 0;
            totals.routed += usize::from(routed);
            totals.routed_failing += usize::from(routed && fails);
        }
    }
    all
}

/// Returns the link that a readiness check has found broken. A broken path to the active plane has
/// the result `note` there, because it does not prevent a failover.
fn broken_link(view: &View, group: &GroupName, check: &ReadinessCheck) -> Option<BrokenLink> {
    let is_certain = matches!(check.result, ReadinessResult::No | ReadinessResult::Note);
    let reason = check.reasons.get("text").filter(|_| is_certain)?;
    let (kind, from, to) = match reason.kind()? {
        "path_unreachable" | "path_check_fails" | "path_leads_to_other_plane" => {
            (check.topic.as_str(), reason.field("path")?.field("name"), reason.field("plane"))
        }
        "address_unreachable" | "address_of_other_plane" => {
            ("address", reason.field("address"), reason.field("plane"))
        }
        "controllers_apart" => ("controller", reason.field("from"), reason.field("to")),
        "dns_server_silent" => ("name-server", reason.field("name"), None),
        _ => return None,
    };
    let (from, to) = (from?.to_string(), to.map(ToString::to_string));
    let is_path = !matches!(kind, "controller" | "name-server");
    let plane = to.as_deref().filter(|_| is_path).and_then(|it| PlaneName::new(it).ok());
    let route = view.ledger.routes().get(group);
    let in_use = route.zip(plane).is_some_and(|(route, plane)| route.percent_on(&plane) > 0);
    let group = is_path.then(|| group.clone());
    let connects = reason.kind() == Some("path_check_fails");
    Some(BrokenLink { kind, from, to, in_use, group, text: check.text.clone(), connects })
}

/// Returns the observers that see a service of the group as down while others see it as up.
fn dissenters(view: &View, config: &Cluster, group: &GroupName) -> Vec<BrokenLink> {
    let mut links = Vec::new();
    for service in critical(config, group) {
        let planes = config.planes.iter().zip(view.ledger.verdicts(service)).enumerate();
        for (at, (plane, _)) in planes.filter(|(_, (_, verdict))| *verdict != Verdict::Down) {
            let voice = |id| view.ledger.voice(id, service, at, Evidence::Reports);
            if !config.all_observers().any(|(id, ..)| voice(id) == HealthState::Up) {
                continue;
            }
            let against = config.all_observers().filter(|(id, ..)| voice(*id) == HealthState::Down);
            links.extend(against.map(|(_, name, _)| BrokenLink {
                kind: "observer",
                from: name.to_string(),
                to: Some(plane.name.to_string()),
                in_use: false,
                group: None,
                text: format!("{name} sees {service} as down on {}, and others as up", plane.name),
                connects: false,
            }));
        }
    }
    links
}

/// Keeps one finding for each pair of parties, because many groups may share one broken link.
/// One that users take goes before one that they do not.
fn distinct(mut links: Vec<BrokenLink>) -> Vec<BrokenLink> {
    links.sort_by(|one, other| other.in_use.cmp(&one.in_use).then_with(|| one.cmp(other)));
    let mut pairs = BTreeSet::new();
    links.retain(|it| pairs.insert((it.kind, it.from.clone(), it.to.clone())));
    links.truncate(OVERVIEW_ITEMS);
    links
}

fn first_failed_checks(view: &View, group: &GroupName) -> impl Iterator<Item = FailedCheck> {
    let first =
        |plane| view.ledger.failed_checks(group, plane, Evidence::Reports).into_iter().next();
    (0..2).filter_map(first)
}

fn check_errors(view: &View, group: &GroupName) -> impl Iterator<Item = CheckError> {
    first_failed_checks(view, group).map(|it| CheckError {
        group: group.clone(),
        plane: it.plane,
        saw: it.saw,
    })
}
