//! Describes problems with the agents of exclusive groups: failing checks, silence, and stops that
//! were never confirmed.

use std::collections::BTreeMap;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{GroupName, PlaneName, Reason, reasons};

use super::leases::{AgentProblem, LeaseStatus, UnreturnedStatus};
use super::states::OnLoss;
use crate::controller::lease::contacts::HolderLiveness;
use crate::lease::{
    GroupLease, HealthPage, ProcessReport, ProcessState, RegisteredHolder, Registration,
    RegistrationState,
};
use crate::ledger::{Cluster, Ledger};

impl HolderLiveness<'_> {
    /// Returns the problem of a registered agent, if any. An agent that has stopped its service
    /// sends no renewals, so it is not reported as silent.
    pub(crate) fn trouble(
        &self,
        lease: &GroupLease,
        holder: &RegisteredHolder,
        known: &Registration,
    ) -> Option<AgentProblem> {
        if known.gateway || known.standing != (RegistrationState::Live {}) {
            return None;
        }
        let fenced = lease.fence_standing().filter(|fence| fence.plane == holder.plane);
        let now = |epoch| lease.active() == Some((&holder.plane, epoch));
        let unwell = known.unwell.as_ref().filter(|unwell| now(unwell.epoch));
        match unwell {
            Some(unwell) if unwell.stopped => Some(AgentProblem::Stopped),
            // A fenced agent sends no renewals either.
            _ if fenced.is_some() => None,
            _ => match self.silence(lease, holder) {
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
        let lease = ledger.tenure(group)?;
        let trouble =
            |holder: &RegisteredHolder, known: &Registration| self.trouble(lease, holder, known);
        let mut status = LeaseStatus::new(config, group, exclusive, lease, trouble);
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
        let lease = ledger.tenure(group)?;
        let (plane, _) = lease.active()?;
        // In a site with several servers, users depend only on the leader's agent.
        let status = ledger.database(group).filter(|_| ledger.has_members(group));
        let leader = status.and_then(|(_, it)| Some(&it.servers.get(plane)?.holder.name));
        let holders = lease.seats().iter().filter(|(it, _)| {
            it.plane == *plane && leader.is_none_or(|name| *name == it.holder.name)
        });
        holders
            .filter_map(|(holder, known)| {
                let trouble = self.trouble(lease, holder, known)?;
                Some(describe(ledger, &trouble, group, (holder, known)).to_string())
            })
            .next()
    }

    /// Returns warnings for an operator who is about to move a group: silent agents whose service
    /// may keep running, a target without an agent, and anything that prolongs the stop.
    pub(crate) fn before_a_switch(
        &self,
        ledger: &Ledger,
        group: &GroupName,
        to: &PlaneName,
    ) -> Vec<String> {
        let Some(lease) = ledger.tenure(group) else { return Vec::new() };
        let mut warnings = Vec::new();
        for (holder, known) in lease.seats().iter().filter(|(holder, _)| holder.plane != *to) {
            if let Some(trouble @ AgentProblem::Silent(_)) = self.trouble(lease, holder, known) {
                warnings.push(describe(ledger, &trouble, group, (holder, known)));
            }
        }
        warnings.extend(missing_standby_agent(lease, group, to));
        warnings.extend(missing_active_agent(ledger, lease, group));
        let cannot_confirm = lease.seats().iter().find(|(it, known)| {
            let is_gone = known.standing != (RegistrationState::Live {})
                || (known.gateway && self.silence(lease, it).is_some());
            is_gone && it.plane != *to && lease.keeps()
        });
        warnings.extend(cannot_confirm.map(|(it, _)| {
            Reason::from(format!(
                "a process of {} is gone or silent: {group} would stay down until a fencing device or two people confirm its stop",
                it.holder.name
            ))
        }));
        let settings =
            ledger.config().and_then(|it| it.groups.get(group)?.hooks.replication.as_ref());
        if let Some((lag, hook)) =
            ledger.known_lag(group).filter(|it| it.plane == *to).zip(settings)
            && u128::from(lag.lag_ms) > hook.max_lag.as_millis()
        {
            warnings.push(reasons::standby_lags(to, &lag.lag_ms, &hook.max_lag));
        }
        warnings.iter().map(ToString::to_string).collect()
    }

    /// Returns a reason if all agents of the standby `to` are silent. A switchover would then stop
    /// the service, and nothing would start it.
    pub(crate) fn silent_standby(
        &self,
        ledger: &Ledger,
        group: &GroupName,
        to: &PlaneName,
    ) -> Option<Reason> {
        let lease =
            ledger.tenure(group).filter(|it| it.active().is_some_and(|(on, _)| on != to))?;
        let mut agents = lease
            .seats()
            .iter()
            .filter(|(it, known)| it.plane == *to && is_agent(known))
            .peekable();
        agents.peek()?;
        let is_silent = agents.all(|(holder, _)| self.silence(lease, holder).is_some())
            && !mutants::active(Mutant::M153SilentStandbyIsUsed);
        is_silent.then(|| reasons::standby_agents_silent(&group, &to))
    }

    /// Returns the agent alarms by subject, each with the first group that it concerns and its
    /// text.
    pub(crate) fn agents_in_trouble(
        &self,
        ledger: &Ledger,
    ) -> BTreeMap<String, (GroupName, Reason)> {
        let mut all = BTreeMap::new();
        for (group, lease) in ledger.tenures() {
            for (holder, known) in lease.seats() {
                let Some(trouble) = self.trouble(lease, holder, known) else { continue };
                let words = describe(ledger, &trouble, group, (holder, known));
                all.entry(holder.holder.name.to_string()).or_insert_with(|| (group.clone(), words));
            }
        }
        for (group, lease) in ledger.tenures() {
            let Some(config) = ledger.config().filter(|config| config.groups.contains_key(group))
            else {
                continue;
            };
            if let Some(to) = lease.active().and_then(|(plane, _)| config.other_plane(plane))
                && let Some(text) = missing_standby_agent(lease, group, to)
            {
                all.insert(format!("{group} on {to}"), (group.clone(), text));
            }
            if let Some(text) = missing_active_agent(ledger, lease, group) {
                all.insert(format!("service of {group}"), (group.clone(), text));
            }
        }
        for group in ledger.tenures().keys() {
            for unit in running_units(ledger, group).flat_map(|it| &it.units.failed) {
                let text = reasons::application_unit_failed(unit, group);
                all.insert(format!("{unit} of {group}"), (group.clone(), text));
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

/// Returns the reports about a group's running units, unless its administrator is at work on them.
fn running_units<'a>(
    ledger: &'a Ledger,
    group: &GroupName,
) -> impl Iterator<Item = &'a ProcessReport> + use<'a> {
    let is_left_alone = ledger.maintenance(group).is_some();
    ledger.processes(group).filter(move |it| it.state == ProcessState::Running && !is_left_alone)
}

/// Returns why a failure of the application would not move the group.
pub(crate) fn unproven_health(ledger: &Ledger, group: &GroupName) -> Option<Reason> {
    running_units(ledger, group).find_map(|it| match it.units.health.as_ref()? {
        HealthPage::Unproven(why) => {
            Some(reasons::application_health_unproven(group, &it.plane, why))
        }
        HealthPage::Proven(_) => None,
    })
}

/// Describes an agent's problem.
fn describe(
    ledger: &Ledger,
    trouble: &AgentProblem,
    group: &GroupName,
    (holder, known): (&RegisteredHolder, &Registration),
) -> Reason {
    let (name, host) = (&holder.holder.name, &known.host);
    let expires = ledger.tenure(group).is_some_and(|lease| !lease.keeps());
    let active = ledger.tenure(group).and_then(|lease| lease.active());
    let stands_by = known.acts.is_none() && active.is_some_and(|(plane, _)| *plane != holder.plane);
    match ledger.database(group) {
        _ if let (AgentProblem::Failing, why @ Some(_)) = (trouble, ledger.failed_check(group)) => {
            reasons::application_broken(group, &holder.plane, &why)
        }
        None if stands_by && matches!(trouble, AgentProblem::Silent(_)) => {
            reasons::standby_agent_silent(name, host, group, &holder.plane)
        }
        Some((database, _)) if expires && matches!(trouble, AgentProblem::Silent(_)) => {
            reasons::data_agent_unreachable(name, host, &database.name)
        }
        None if expires
            && ledger.application_entry(group).is_some()
            && matches!(trouble, AgentProblem::Silent(_)) =>
        {
            reasons::agent_silent_under_guard(name, host, group)
        }
        _ => trouble.words(group, &holder.plane, (name, host)),
    }
}

/// Returns a warning if only the plane without users has agents. A fence ends the registrations of its
/// plane, so an agent that is lost during a rollback leaves no silent registration behind.
fn missing_active_agent(ledger: &Ledger, lease: &GroupLease, group: &GroupName) -> Option<Reason> {
    let (plane, _) = lease.active().filter(|(plane, _)| ledger.is_active(group, plane))?;
    missing_standby_agent(lease, group, plane)?;
    Some(reasons::active_plane_without_agent(group, plane))
}

fn is_agent(known: &Registration) -> bool {
    !known.gateway && known.standing == (RegistrationState::Live {})
}

/// Returns a warning if the group is run by agents but has none on plane `to`.
pub(crate) fn missing_standby_agent(
    lease: &GroupLease,
    group: &GroupName,
    to: &PlaneName,
) -> Option<Reason> {
    let mut agents = lease.seats().iter().filter(|(_, known)| is_agent(known)).peekable();
    agents.peek()?;
    agents.all(|(holder, _)| holder.plane != *to).then(|| reasons::no_standby_agent(&group, &to))
}
