//! Describes problems with the agents of exclusive groups: failing checks, silence, and stops that
//! were never confirmed.

use std::collections::BTreeMap;

use biplane_model::{GroupName, PlaneName, Reason, reasons};

use super::leases::{AgentProblem, LeaseStatus, UnreturnedStatus};
use super::states::OnLoss;
use crate::controller::lease::heard::HolderLiveness;
use crate::lease::{GroupLease, RegisteredHolder, Registration, RegistrationState};
use crate::ledger::{Cluster, Ledger};

impl HolderLiveness<'_> {
    /// Returns the problem of a registered agent, if any. An agent that has stopped its service
    /// sends no renewals, so it is not reported as silent.
    pub(crate) fn trouble(
        &self,
        tenure: &GroupLease,
        seat: &RegisteredHolder,
        known: &Registration,
    ) -> Option<AgentProblem> {
        if known.gateway || known.standing != (RegistrationState::Live {}) {
            return None;
        }
        let fenced = tenure.fence_standing().filter(|fence| fence.plane == seat.plane);
        let now = |epoch| tenure.active() == Some((&seat.plane, epoch));
        let unwell = known.unwell.as_ref().filter(|unwell| now(unwell.epoch));
        match unwell {
            Some(unwell) if unwell.stopped => Some(AgentProblem::Stopped),
            // A fenced agent sends no renewals either.
            _ if fenced.is_some() => None,
            _ => match self.silence(tenure, seat) {
                Some(silent) => Some(AgentProblem::Silent(silent)),
                None => unwell.map(|_| AgentProblem::Failing),
            },
        }
    }

    /// Returns the status of a group's lease, or `None` if the group is not exclusive.
    pub(crate) fn lease_status(
        &self,
        ledger: &Ledger,
        config: &Cluster,
        group: &GroupName,
    ) -> Option<LeaseStatus> {
        let exclusive = config.groups.get(group)?.exclusive.as_ref()?;
        let tenure = ledger.tenure(group)?;
        let trouble =
            |seat: &RegisteredHolder, known: &Registration| self.trouble(tenure, seat, known);
        let mut status = LeaseStatus::new(config, group, exclusive, tenure, trouble);
        if status.on_loss == OnLoss::Stop && ledger.database(group).is_some_and(|(it, _)| it.peer) {
            status.on_loss = OnLoss::Peer.to_string();
        }
        for (host, here) in ledger.unreturned() {
            let of = here.iter().filter(|(_, left)| left.groups.contains(group));
            status.unreturned.extend(of.map(|(name, left)| {
                let name = name.clone();
                let plane = left.plane.clone();
                let host = host.clone();
                UnreturnedStatus { name, plane, host }
            }));
        }
        Some(status)
    }

    /// Describes the first problem of an agent on the active plane, if any.
    pub(crate) fn trouble_on_active_plane(
        &self,
        ledger: &Ledger,
        group: &GroupName,
    ) -> Option<String> {
        let tenure = ledger.tenure(group)?;
        let (plane, _) = tenure.active()?;
        let seats = tenure.seats().iter().filter(|(seat, _)| seat.plane == *plane);
        seats
            .filter_map(|(seat, known)| {
                let trouble = self.trouble(tenure, seat, known)?;
                Some(describe(ledger, &trouble, group, (seat, known)).to_string())
            })
            .next()
    }

    /// Returns warnings for an operator who is about to move a group: silent agents whose service
    /// may keep running, and a target without an agent.
    pub(crate) fn before_a_switch(
        &self,
        ledger: &Ledger,
        group: &GroupName,
        to: &PlaneName,
    ) -> Vec<String> {
        let Some(tenure) = ledger.tenure(group) else { return Vec::new() };
        let mut warnings = Vec::new();
        for (seat, known) in tenure.seats().iter().filter(|(seat, _)| seat.plane != *to) {
            if let Some(trouble @ AgentProblem::Silent(_)) = self.trouble(tenure, seat, known) {
                warnings.push(describe(ledger, &trouble, group, (seat, known)));
            }
        }
        warnings.extend(missing_standby_agent(tenure, group, to));
        warnings.iter().map(ToString::to_string).collect()
    }

    /// Returns the agent alarms by subject, each with the first group that it concerns and its
    /// text.
    pub(crate) fn agents_in_trouble(
        &self,
        ledger: &Ledger,
    ) -> BTreeMap<String, (GroupName, Reason)> {
        let mut all = BTreeMap::new();
        for (group, tenure) in ledger.tenures() {
            for (seat, known) in tenure.seats() {
                let Some(trouble) = self.trouble(tenure, seat, known) else { continue };
                let words = describe(ledger, &trouble, group, (seat, known));
                all.entry(seat.holder.name.to_string()).or_insert_with(|| (group.clone(), words));
            }
        }
        for (group, tenure) in ledger.tenures() {
            let Some(config) = ledger.config().filter(|config| config.groups.contains_key(group))
            else {
                continue;
            };
            if let Some(to) = tenure.active().and_then(|(plane, _)| config.other_plane(plane))
                && let Some(text) = missing_standby_agent(tenure, group, to)
            {
                all.insert(format!("{group} on {to}"), (group.clone(), text));
            }
        }
        for (host, here) in ledger.unreturned() {
            for (name, left) in here {
                let Some(group) = left.groups.first() else { continue };
                let more = left.groups.len() - 1;
                let more = (more > 0).then_some(more);
                let text = reasons::agent_stop_unconfirmed(&name, &host, &group, &more);
                all.insert(format!("{name} on {host}"), (group.clone(), text));
            }
        }
        all
    }
}

/// Describes an agent's problem. A database differs from other services, because a guard process
/// stops it when its lease ends, even if the agent is gone.
fn describe(
    ledger: &Ledger,
    trouble: &AgentProblem,
    group: &GroupName,
    (seat, known): (&RegisteredHolder, &Registration),
) -> Reason {
    let (name, host) = (&seat.holder.name, &known.host);
    let expires = ledger.tenure(group).is_some_and(|tenure| !tenure.keeps());
    match ledger.database(group) {
        Some((database, _)) if expires && matches!(trouble, AgentProblem::Silent(_)) => {
            reasons::data_agent_unreachable(name, host, &database.name)
        }
        _ => trouble.words(group, &seat.plane, (name, host)),
    }
}

/// Returns a warning if the group is run by agents but has none on plane `to`.
fn missing_standby_agent(tenure: &GroupLease, group: &GroupName, to: &PlaneName) -> Option<Reason> {
    let is_agent =
        |known: &Registration| !known.gateway && known.standing == (RegistrationState::Live {});
    let mut agents = tenure.seats().iter().filter(|(_, known)| is_agent(known)).peekable();
    agents.peek()?;
    agents.all(|(seat, _)| seat.plane != *to).then(|| reasons::no_standby_agent(&group, &to))
}
