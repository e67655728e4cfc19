//! The addresses of a group's `gateways` that DNS does not give out. Since ruleset 14.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use biplane_model::{GroupName, MemberId, PlaneName, Reason, reasons};
use serde::{Deserialize, Serialize};

use super::UsersKey;
use crate::ledger::state::Entry;
use crate::ledger::{Applied, EventKind, Ledger};
use crate::zone::gateway_answer;

/// One withdrawn address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Withdrawal {
    pub address: IpAddr,
    pub cause: WithdrawalCause,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WithdrawalCause {
    /// Its check fails at these controllers, while that of another gateway passes.
    Dead { controllers: BTreeSet<MemberId>, why: String },
    /// Its gateway has signed off, and is about to close its ports.
    Stops,
    /// Its gateway cannot reach this plane, the active one, while another gateway can.
    CutOff(PlaneName),
    /// An operator has excluded this plane, at whose site it is.
    Excluded(PlaneName),
}

/// The withdrawn addresses of a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Withdrawn {
    /// The index of the log entry that last changed them.
    pub index: u64,
    pub addresses: Vec<Withdrawal>,
}

impl Withdrawal {
    pub(crate) fn stops(&self) -> bool {
        self.cause == WithdrawalCause::Stops
    }

    pub(crate) fn reason(&self) -> Reason {
        let why = match &self.cause {
            WithdrawalCause::Dead { why, .. } => why.as_str().into(),
            WithdrawalCause::Stops => reasons::gateway_address_stops(),
            WithdrawalCause::CutOff(plane) => reasons::gateway_address_cut_off(plane),
            WithdrawalCause::Excluded(plane) => reasons::gateway_address_excluded(plane),
        };
        reasons::gateway_address_withdrawn(&self.address.to_string(), &why)
    }
}

impl Ledger {
    pub fn withdrawn(&self, group: &GroupName) -> &[Withdrawal] {
        let withdrawn = self.groups().get(group).and_then(|it| it.withdrawn.as_ref());
        withdrawn.map_or(&[], |it| &it.addresses)
    }

    /// Returns the group's `gateways` that DNS gives out, in the order of an answer.
    pub fn working_gateways(&self, group: &GroupName) -> Vec<IpAddr> {
        let settings = self.settings.group(group).filter(|it| !it.gateways.is_empty());
        let Some((settings, route)) = settings.zip(self.routes().get(group)) else {
            return Vec::new();
        };
        let withdrawn: Vec<_> = self.withdrawn(group).iter().map(|it| it.address).collect();
        gateway_answer(&settings.gateways, &route.plane, &withdrawn)
    }

    /// Keeps the withdrawals that a majority, an operator or the gateway asks for, unless they would leave
    /// an address family empty. IPv6 may die out, since users fall back to IPv4. Earlier ones take precedence.
    pub(crate) fn valid_withdrawals(
        &self,
        group: &GroupName,
        mut wanted: Vec<Withdrawal>,
    ) -> Vec<Withdrawal> {
        let Some((config, settings)) = self.config().zip(self.settings.group(group)) else {
            return Vec::new();
        };
        let votes = |id: &&MemberId| {
            config.members.contains_key(id) && self.observers().get(*id).is_some_and(|it| !it.lost)
        };
        let mut left: BTreeSet<IpAddr> = settings.gateways.values().flatten().copied().collect();
        wanted.retain(|Withdrawal { address, cause }| {
            let is_agreed = match cause {
                WithdrawalCause::Dead { controllers, .. } => {
                    config.voting().reached(controllers.iter().filter(votes).count())
                }
                WithdrawalCause::Stops | WithdrawalCause::CutOff(_) => true,
                WithdrawalCause::Excluded(plane) => self.drained().contains_key(plane),
            };
            let falls_back = matches!(cause, WithdrawalCause::Dead { .. })
                && self.has(crate::ledger::Ruleset::V15);
            let stands_in =
                |it: &IpAddr| it.is_ipv4() == address.is_ipv4() || (falls_back && it.is_ipv4());
            let has_other = left.iter().any(|it| it != address && stands_in(it));
            is_agreed && has_other && left.remove(address)
        });
        wanted
    }
}

/// Replaces the group's withdrawn addresses.
pub(crate) fn withdraw(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
    wanted: Vec<Withdrawal>,
) {
    let (before, addresses) = (ledger.withdrawn(group), ledger.valid_withdrawals(group, wanted));
    if before == addresses {
        return;
    }
    let lacks =
        |list: &[Withdrawal], it: &Withdrawal| list.iter().all(|other| other.address != it.address);
    let returned = before.iter().filter(|it| lacks(&addresses, it));
    let mut events: Vec<_> =
        returned.map(|it| reasons::gateway_address_returned(&it.address.to_string())).collect();
    events.extend(addresses.iter().filter(|it| lacks(before, it)).map(Withdrawal::reason));

    let Some(state) = ledger.groups.users_mut(group, UsersKey(())) else { return };
    *state.withdrawn =
        (!addresses.is_empty()).then(|| Arc::new(Withdrawn { index: entry.index, addresses }));
    ledger.routing.raise_serials(
        &[group.clone()].into(),
        ledger.settings.config().as_deref(),
        entry.index,
    );
    entry.applied.push(Applied::Withdrawn(group.clone()));
    for text in events {
        ledger.emit(entry, EventKind::Health, Some(group.clone()), text);
    }
}
