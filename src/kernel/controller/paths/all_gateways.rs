//! Judges a group's `gateways`. Each serves either plane, so a dead one counts against neither: it
//! is withdrawn from DNS.

use std::net::IpAddr;
use std::time::Duration;

use biplane_model::{GroupName, PlaneName, reasons};

use super::finding::Finding;
use super::finding::ReadinessTopic::Address;
use super::report::{CarrierReport, ControllerReport, PathResult, Reaction, WayIn, WayInState};
use super::survey::{Survey, Target};
use crate::ledger::{Plane, Withdrawal, WithdrawalCause};

const REPAIR: &str = "check that the gateway at that address runs and has a certificate, and then its `[[listen]]` and the firewalls in front of it";

/// Time after one report from which another is known to have been sent later.
const HEARD_AFTER: Duration = Duration::from_secs(1);

/// One address of `gateways`.
struct PublicGateway<'a> {
    address: IpAddr,
    plane: &'a Plane,
    way_in: WayIn,
}

impl Survey<'_> {
    pub(crate) fn groups_with_gateways(&self) -> &[GroupName] {
        &self.wiring.with_gateways
    }

    /// Returns the group's `gateways` at the target plane's site.
    pub(super) fn gateway_addresses(&self, target: Target<'_>) -> &[IpAddr] {
        let addresses =
            self.config.groups.get(target.group).and_then(|it| it.gateways.get(target.plane));
        addresses.map_or(&[], Vec::as_slice)
    }

    fn public_gateways(&self, group: &GroupName) -> Vec<PublicGateway<'_>> {
        let mut all = Vec::new();
        for plane in &self.config.planes {
            let Some(target) = self.target(group, &plane.name) else { continue };
            all.extend(self.gateway_addresses(target).iter().map(|address| PublicGateway {
                address: *address,
                plane,
                way_in: self.gateway_entrance(target, address).way_in,
            }));
        }
        all
    }

    /// Returns the addresses that DNS should not give out.
    pub(crate) fn withdrawals(&self, group: &GroupName) -> Vec<Withdrawal> {
        let active = self.ledger.routes().get(group).and_then(|it| self.target(group, &it.plane));
        let Some(target) = active else {
            return Vec::new();
        };
        let all = self.public_gateways(group);
        let dead = all.iter().filter_map(|gateway| {
            let votes = || {
                self.controllers
                    .iter()
                    .filter_map(|(id, report)| Some((*id, vote_against(report, gateway, &all)?)))
            };
            let cause = WithdrawalCause::Dead {
                why: votes().next()?.1.clone(),
                controllers: votes().map(|(id, _)| id).collect(),
            };
            Some(Withdrawal { address: gateway.address, cause })
        });
        let has_signed_off = |it: &&PublicGateway<'_>| {
            let mut there = self.listeners_at(target, &it.way_in.host).peekable();
            there.peek().is_some() && there.all(|(it, _)| !self.gateways.contains_key(&it.gateway))
        };
        let stopping = all
            .iter()
            .filter(has_signed_off)
            .map(|it| Withdrawal { address: it.address, cause: WithdrawalCause::Stops });
        let cut_off = all.iter().filter(|it| self.is_cut_off(target, it, &all)).map(|it| {
            Withdrawal { address: it.address, cause: WithdrawalCause::CutOff(target.plane.clone()) }
        });
        // The ledger keeps only those of planes that are excluded.
        let excluded = all.iter().map(|it| Withdrawal {
            address: it.address,
            cause: WithdrawalCause::Excluded(it.plane.name.clone()),
        });
        self.ledger
            .valid_withdrawals(group, dead.chain(stopping).chain(cut_off).chain(excluded).collect())
    }

    /// Returns whether only this gateway has lost its way to the active plane, as when the link between
    /// the sites is cut.
    fn is_cut_off(
        &self,
        active: Target<'_>,
        gateway: &PublicGateway<'_>,
        all: &[PublicGateway<'_>],
    ) -> bool {
        let is_apart = |report: &CarrierReport| {
            let mut checks = active
                .wiring
                .routes
                .iter()
                .filter_map(|it| report.routes.get(it)?.planes.get(active.plane));
            checks.any(|it| matches!(it.result, PathResult::Unreachable(_)))
        };
        let own = self.listeners_at(active, &gateway.way_in.host).find(|(it, _)| is_apart(it));
        let Some(own) = own.and_then(|(it, _)| self.reports.carriers.get(&it.gateway)) else {
            return false;
        };
        let is_withdrawn =
            self.ledger.withdrawn(active.group).iter().any(|it| it.address == gateway.address);
        // The last report of a gateway that was lost with the active site also says that all is well.
        let has_outlived = |report: &CarrierReport| {
            let heard =
                self.gateways.get(&report.gateway).filter(|_| !self.has_paused(&report.gateway));
            heard.is_some_and(|(_, at)| is_withdrawn || *at >= own.at + HEARD_AFTER)
        };
        let mut others = all.iter().flat_map(|it| self.listeners_at(active, &it.way_in.host));
        self.is_healthy(active.group, active.plane)
            && others.any(|(it, _)| !is_apart(it) && has_outlived(it))
    }

    /// Judges whether users can arrive at all. One working gateway is enough.
    pub(super) fn gateway_paths(&self, target: Target<'_>) -> Vec<Finding> {
        let all = self.public_gateways(target.group);
        let faults: Option<Vec<_>> = all.iter().map(|it| self.gateway_fault(target, it)).collect();
        faults.unwrap_or_default()
    }

    fn gateway_fault(&self, target: Target<'_>, gateway: &PublicGateway<'_>) -> Option<Finding> {
        let why = self.way_in_fault(target, &gateway.way_in)?;
        Some(Finding::no(
            Address,
            reasons::gateway_address_fails(&gateway.way_in.host, &why),
            REPAIR,
        ))
    }

    /// Judges each gateway, because any may be the only one that is left after the loss of a site.
    pub(super) fn gateways_ready(&self, target: Target<'_>) -> Vec<Finding> {
        let judge = |gateway: &PublicGateway<'_>| {
            let PublicGateway { address, way_in, .. } = gateway;
            if let Some(it) =
                self.ledger.withdrawn(target.group).iter().find(|it| it.address == *address)
            {
                return match it.cause {
                    WithdrawalCause::Dead { .. } | WithdrawalCause::Stops => {
                        Finding::no(Address, it.reason(), REPAIR)
                    }
                    WithdrawalCause::CutOff(_) => {
                        Finding::no(Address, it.reason(), "check the link between the sites")
                    }
                    WithdrawalCause::Excluded(_) => Finding::note(Address, it.reason()),
                };
            }
            let is_reached = |it: &PublicGateway<'_>| {
                it.address.is_ipv4() == address.is_ipv4()
                    && self.states_of(&it.way_in).any(|it| !matches!(it, WayInState::Unreached(_)))
            };
            if !self.public_gateways(target.group).iter().any(is_reached) {
                let advice = "correct `gateways`, or let the controllers connect to them: otherwise a dead one stays in DNS";
                let text = match self.states_of(way_in).find_map(WayInState::error) {
                    Some(why) => reasons::gateway_address_fails(&way_in.host, why),
                    None => reasons::address_not_checked(&way_in.host),
                };
                return Finding::unproven(Address, text, advice);
            }
            self.gateway_fault(target, gateway).unwrap_or_else(|| {
                Finding::ok(Address, format!("DNS gives out the gateway at {address}"))
            })
        };
        self.public_gateways(target.group)
            .iter()
            .map(|it| judge(it).at(Some(it.plane.site.clone())))
            .collect()
    }

    /// Returns whether every DNS address of the plane belongs to a gateway, so that gateways count all users.
    pub(crate) fn users_pass_gateways(&self, group: &GroupName, plane: &PlaneName) -> bool {
        self.target(group, plane).is_some_and(|target| {
            let mut hosts = target.wiring.addresses.get(plane).into_iter().flatten();
            hosts.all(|host| self.listeners_at(target, host).next().is_some())
        })
    }
}

/// Returns a controller's error for a gateway, if its own network cannot be at fault, and another gateway does better.
fn vote_against<'a>(
    report: &'a ControllerReport,
    gateway: &PublicGateway<'_>,
    all: &[PublicGateway<'_>],
) -> Option<&'a String> {
    let state = |it: &PublicGateway<'_>| report.ways_in.get(&it.way_in);
    let reaction = |it: &PublicGateway<'_>| report.reactions.get(&it.way_in.host).copied();
    let is_better = |other: &PublicGateway<'_>| {
        let is_of_family = other.address.is_ipv4() == gateway.address.is_ipv4();
        if state(other) == Some(&WayInState::Open) {
            return is_of_family || reaction(gateway) == Some(Reaction::Refuses);
        }
        // An authority tries only one address, so the other gets no certificate while this one is in DNS.
        is_of_family
            && reaction(other) == Some(Reaction::Accepts)
            && reaction(gateway) != Some(Reaction::Accepts)
    };
    state(gateway)?.error().filter(|_| all.iter().any(is_better))
}
