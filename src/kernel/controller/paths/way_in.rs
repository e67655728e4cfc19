//! Judges the ways in: the addresses that DNS gives to users, where health checks do not cover them.
//!
//! Each controller checks them, and reports their states. A controller votes against a plane if one
//! of the group's names has only dead addresses there, while every name has a working one on the
//! other plane. So a controller that has lost its own network votes against neither.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use biplane_model::{Collect as _, GroupName, PlaneName};

use super::location::Location;
use super::report::{
    AddressCheck, CarrierKind, CarrierReport, ControllerReport, WayIn, WayInCheck, WayInState,
};
use super::survey::{Survey, Target};
use super::wiring::user_ports;
use crate::controller::limits;
use crate::ledger::WayInVotes;

/// The ports of browsers, in the order of their importance.
const WEB_PORTS: [u16; 2] = [443, 80];

/// The kind of server that accepts users at a way in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Listener {
    Gateway,
    /// No gateway does, but one has this port at the other plane's address.
    Counterpart,
    /// A program that Biplane does not know, such as a load balancer.
    Unknown,
}

/// The way in at one address of a group.
pub(super) struct Entrance {
    pub(super) way_in: WayIn,
    pub(super) listener: Listener,
    check: WayInCheck,
}

/// One controller's result for the addresses of one name on one plane.
enum NameState<'a> {
    /// An address answers, or the health checks cover it.
    Open,
    Dead {
        way_in: &'a WayIn,
        why: &'a str,
    },
    /// No address answers at present, or the controller has no result.
    Unsure,
}

impl Survey<'_> {
    /// Returns the groups that may have a way in, without a visit to every group.
    pub(crate) fn groups_with_way_in(&self) -> BTreeSet<&GroupName> {
        let routes = self.reports.last_reports().flat_map(|report| report.routes.keys());
        let carried = routes.filter_map(|name| Some(&self.config.routes.get(name)?.group));
        let checked = self.wiring.address_checks().iter().map(|it| &it.group);
        carried.chain(checked).chain(&self.wiring.with_gateways).collect()
    }

    /// Returns the ways in of all groups, each once.
    pub(crate) fn way_in_checks(&self) -> BTreeMap<WayIn, WayInCheck> {
        let mut checks = BTreeMap::new();
        for group in self.groups_with_way_in() {
            let targets = self.config.planes.iter().filter_map(|it| self.target(group, &it.name));
            for Entrance { way_in, check, .. } in targets.flat_map(|it| self.entrances(it)) {
                if checks.len() < limits::ADDRESSES_CHECKED || checks.contains_key(&way_in) {
                    let known = checks.entry(way_in).or_insert(check);
                    *known = check.max(*known);
                }
            }
        }
        checks
    }

    /// Returns whether a gateway has the address. It would pass a check on to the active plane,
    /// which proves nothing about the address's own plane.
    pub(crate) fn is_at_gateway(&self, check: &AddressCheck) -> bool {
        let target = self.target(&check.group, &check.plane);
        target.is_some_and(|target| self.listeners_at(target, &check.host).next().is_some())
    }

    /// Returns the gateways that accept the group's users at `host`, each with a port. One that is
    /// silent or has signed off counts until an operator removes it.
    pub(super) fn listeners_at<'s>(
        &'s self,
        target: Target<'s>,
        host: &'s str,
    ) -> impl Iterator<Item = (&'s CarrierReport, u16)> {
        let gateways = self.reports.last_reports().filter(|it| it.kind == CarrierKind::Gateway);
        gateways.flat_map(move |report| {
            let serves = move |port: &u16| {
                target.wiring.routes.iter().any(|route| {
                    // A gateway of an earlier version does not say which port has which route.
                    report.routes.contains_key(route)
                        && report.ports.get(route).is_none_or(|ports| ports.contains(port))
                })
            };
            let locator = self.locator(target.group);
            let here = report.listeners.iter().filter(move |it| locator.same_host(&it.host, host));
            here.map(|it| it.port).filter(serves).map(move |port| (report, port))
        })
    }

    fn entrances(&self, target: Target<'_>) -> Vec<Entrance> {
        let hosts = target.wiring.addresses.get(target.plane).into_iter().flatten();
        let gateways =
            self.gateway_addresses(target).iter().map(|ip| self.gateway_entrance(target, ip));
        hosts.filter_map(|host| self.entrance(target, host)).chain(gateways).collect()
    }

    /// Returns the way in at an address of the group's `gateways`, also if no gateway reports from there.
    pub(super) fn gateway_entrance(&self, target: Target<'_>, address: &IpAddr) -> Entrance {
        let host = address.to_string();
        let known = self.port_entrance(target, &host).filter(|it| it.listener == Listener::Gateway);
        let entrance = known.unwrap_or_else(|| {
            let both =
                [target, target.reversed()].into_iter().flat_map(|it| self.gateway_addresses(it));
            let mut ports = BTreeSet::new();
            for other in both {
                ports.extend(self.listeners_at(target, &other.to_string()).map(|(_, port)| port));
            }
            if ports.is_empty() {
                ports.extend(WEB_PORTS);
            }
            let ports = ports.into_iter().take(limits::PORTS_CHECKED).collect();
            Entrance {
                way_in: WayIn { host, ports, public_name: None },
                listener: Listener::Gateway,
                check: WayInCheck::Handshake,
            }
        });
        self.with_public_name(target, entrance)
    }

    fn with_public_name(&self, target: Target<'_>, mut entrance: Entrance) -> Entrance {
        if let Some(public) =
            self.config.groups.get(target.group).and_then(|it| it.public_name.as_ref())
        {
            entrance.way_in.ports = vec![public.port];
            entrance.way_in.public_name = Some(public.host.clone());
        }
        entrance
    }

    /// Returns the way in at an address of the target plane, or `None` if it is left to the health
    /// checks.
    pub(super) fn entrance(&self, target: Target<'_>, host: &str) -> Option<Entrance> {
        let entrance = self.port_entrance(target, host)?;
        // With `gateways`, the public name leads to those, and this address belongs to another name.
        Some(if self.gateway_addresses(target).is_empty() {
            self.with_public_name(target, entrance)
        } else {
            entrance
        })
    }

    fn port_entrance(&self, target: Target<'_>, host: &str) -> Option<Entrance> {
        let Target { group, plane, other, wiring, .. } = target;
        let entrance = |ports, listener, check| {
            Some(Entrance {
                way_in: WayIn { host: host.to_owned(), ports, public_name: None },
                listener,
                check,
            })
        };
        let web_port = |host: &str| {
            let has = |port: &u16| self.listeners_at(target, host).any(|(_, at)| at == *port);
            WEB_PORTS.into_iter().find(has)
        };
        let listeners = || self.listeners_at(target, host);
        // A `tcp` listener would pass an empty connection on to the plane, and into its log.
        let in_http_mode = listeners()
            .all(|(report, _)| wiring.routes.iter().any(|it| report.http_routes.contains(it)));
        let check = |closes| if closes { WayInCheck::Close } else { WayInCheck::Handshake };
        if let Some(port) = web_port(host) {
            let may_hang = listeners().all(|(report, _)| self.has_paused(&report.gateway));
            return entrance(vec![port], Listener::Gateway, check(in_http_mode || may_hang));
        }
        // Users of a plane's own host may connect to the service, and not to a gateway beside it.
        let is_covered = self.locator(group).host(plane, host) == Location::Own;
        let ports: BTreeSet<u16> = listeners().map(|(_, port)| port).collect_set();
        if !is_covered && !ports.is_empty() {
            let ports = ports.into_iter().take(limits::PORTS_CHECKED).collect();
            return entrance(ports, Listener::Gateway, check(in_http_mode));
        }
        if let Some(port) = wiring.addresses.get(other)?.iter().find_map(|it| web_port(it)) {
            return entrance(vec![port], Listener::Counterpart, WayInCheck::Handshake);
        }
        // The standby of an exclusive group is meant to refuse users.
        if is_covered || !wiring.addresses_checked || self.ledger.is_exclusive(group) {
            return None;
        }
        entrance(
            user_ports(self.config, group, wiring, plane),
            Listener::Unknown,
            WayInCheck::Handshake,
        )
    }

    /// Returns whether some controller reaches a way in of the group, or has reached it.
    pub(super) fn reaches_a_way_in(&self, target: Target<'_>) -> bool {
        let mut entrances = self.entrances(target);
        entrances.extend(self.entrances(target.reversed()));
        let states = entrances.iter().flat_map(|it| self.states_of(&it.way_in));
        states.into_iter().any(|state| !matches!(state, WayInState::Unreached(_)))
    }

    pub(super) fn states_of<'s>(
        &'s self,
        way_in: &'s WayIn,
    ) -> impl Iterator<Item = &'s WayInState> {
        self.controllers.iter().filter_map(|(_, report)| report.ways_in.get(way_in))
    }

    /// Returns an error if a majority of the controllers gets no answer at a way in. They must be
    /// able to reach the group at all: public addresses are often closed to them.
    pub(super) fn way_in_fault(&self, target: Target<'_>, way_in: &WayIn) -> Option<String> {
        let faults: Vec<String> =
            self.states_of(way_in).filter_map(WayInState::error).cloned().collect();
        let counts = self.config.voting().reached(faults.len()) && self.reaches_a_way_in(target);
        faults.into_iter().next().filter(|_| counts)
    }

    /// Returns whether users can reach a gateway by the group's DNS names, or `None` if the
    /// controllers cannot tell.
    pub(super) fn users_reach(&self, target: Target<'_>, gateway: &CarrierReport) -> Option<bool> {
        let mut entrances = self.entrances(target);
        entrances.extend(self.entrances(target.reversed()));
        entrances.retain(|it| {
            let mut listeners = self.listeners_at(target, &it.way_in.host);
            it.listener == Listener::Gateway
                && listeners.any(|(it, _)| it.gateway == gateway.gateway)
        });
        let works = |it: &Entrance| self.way_in_fault(target, &it.way_in).is_none();
        (!entrances.is_empty() && self.reaches_a_way_in(target))
            .then(|| entrances.iter().any(works))
    }

    pub(crate) fn has_dead_way_in(&self) -> bool {
        let mut states = self.controllers.iter().flat_map(|(_, report)| report.ways_in.values());
        states.any(|state| matches!(state, WayInState::Dead(_)))
    }

    /// Returns the votes against each plane of the group that has any. A plane that is scaled down
    /// is expected not to answer.
    pub(crate) fn way_in_votes(&self, group: &GroupName) -> Vec<WayInVotes> {
        let planes = self.config.planes.iter().map(|plane| &plane.name);
        let awake = planes.filter(|plane| self.ledger.sleep(group, plane).is_none());
        awake.filter_map(|plane| self.votes_against(group, plane)).collect()
    }

    fn votes_against(&self, group: &GroupName, plane: &PlaneName) -> Option<WayInVotes> {
        let target = self.target(group, plane)?;
        let of_names = |target: Target<'_>| -> Vec<Vec<Option<WayIn>>> {
            let names = target.wiring.names.iter().filter_map(|name| name.get(target.plane));
            let way_in = |host: &String| self.entrance(target, host).map(|it| it.way_in);
            names.map(|hosts| hosts.iter().map(way_in).collect()).collect()
        };
        let (here, there) = (of_names(target), of_names(target.reversed()));
        let mut votes: Option<WayInVotes> = None;
        for (id, report) in &self.controllers {
            let dead = here.iter().find_map(|name| match name_state(report, name) {
                NameState::Dead { way_in, why } => Some((way_in, why)),
                NameState::Open | NameState::Unsure => None,
            });
            let Some((way_in, why)) = dead else { continue };
            if other_plane_works(report, &there) {
                let first = || WayInVotes {
                    plane: plane.clone(),
                    controllers: BTreeSet::new(),
                    address: way_in.host.clone(),
                    why: why.to_owned(),
                };
                votes.get_or_insert_with(first).controllers.insert(*id);
            }
        }
        votes
    }
}

/// Returns whether a controller finds all names open on a plane, apart from those that it has never
/// reached there.
fn other_plane_works(report: &ControllerReport, names: &[Vec<Option<WayIn>>]) -> bool {
    let is_open = |name: &&Vec<_>| matches!(name_state(report, name), NameState::Open);
    let has_stopped = |way_in: &WayIn| {
        matches!(report.ways_in.get(way_in), Some(WayInState::Failing(_) | WayInState::Dead(_)))
    };
    let (open, closed): (Vec<_>, Vec<_>) = names.iter().partition(is_open);
    !open.is_empty() && !closed.into_iter().flatten().flatten().any(has_stopped)
}

/// Judges the addresses of one name. Clients try the next address, so one that answers is enough.
fn name_state<'a>(report: &'a ControllerReport, addresses: &'a [Option<WayIn>]) -> NameState<'a> {
    let (mut dead, mut is_unsure) = (None, false);
    for address in addresses {
        let Some(way_in) = address else { return NameState::Open };
        match report.ways_in.get(way_in) {
            Some(WayInState::Open) => return NameState::Open,
            Some(WayInState::Dead(why)) => dead = dead.or(Some(NameState::Dead { way_in, why })),
            Some(WayInState::Failing(_)) | None => is_unsure = true,
            Some(WayInState::Unreached(_)) => {}
        }
    }
    dead.filter(|_| !is_unsure).unwrap_or(NameState::Unsure)
}
