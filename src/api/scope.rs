//! The limits of a token or login: it may give a command only if it covers every group that the
//! command can move, hold or take a protection from.

use std::collections::BTreeSet;

use biplane_kernel::controller::{Action, SwitchRequest};
use biplane_kernel::drill::DrillKind;
use biplane_kernel::ledger::{AlarmKind, Ledger, TokenChange};
use biplane_model::{AlarmId, AskId, GroupName, Principal, RuleName};

use super::ApiState;
use super::command::local_view;
use super::problem::{Problem, ProblemKind};
use super::read::no_such;

/// Adds the present groups of a principal's teams, and the present names of its renamed groups.
pub(super) fn resolved(state: &ApiState, mut principal: Principal) -> Principal {
    let view = state.backend.view().borrow().clone();
    let Some(ledger) = view.as_ref().map(|it| &it.ledger).filter(|_| principal.is_limited()) else {
        return principal;
    };
    let present = |name: GroupName| {
        let mut groups = ledger.groups().iter();
        let renamed =
            || groups.find(|(_, it)| it.former_names.contains(&name)).map(|(it, _)| it.clone());
        (!ledger.groups().contains_key(&name)).then(renamed).flatten().unwrap_or(name)
    };
    principal.groups = principal.groups.into_iter().map(present).collect();
    if let Some(config) = ledger.config().filter(|_| !principal.teams.is_empty()) {
        let owned = config.groups.iter();
        let owned =
            owned.filter(|(_, it)| it.team.as_ref().is_some_and(|it| principal.teams.contains(it)));
        principal.groups.extend(owned.map(|(name, _)| name.clone()));
    }
    principal
}

/// Checks that a principal covers everything that an action affects.
pub(super) fn check(
    state: &ApiState,
    principal: &Principal,
    action: &Action,
) -> Result<(), Problem> {
    if !principal.is_limited() {
        return Ok(());
    }
    Scope { principal, ledger: &local_view(state)?.ledger }.check(action)
}

/// Checks that a principal covers all groups, for a report that is no action.
pub(super) fn check_all(state: &ApiState, principal: &Principal) -> Result<(), Problem> {
    if !principal.is_limited() {
        return Ok(());
    }
    Scope { principal, ledger: &local_view(state)?.ledger }.all()
}

/// Checks that a principal covers every group that a receiver serves.
pub(super) fn check_receiver(
    state: &ApiState,
    principal: &Principal,
    name: &str,
) -> Result<(), Problem> {
    if !principal.is_limited() {
        return Ok(());
    }
    Scope { principal, ledger: &local_view(state)?.ledger }.receiver(name)
}

/// A limited principal, and the state that tells what its commands affect.
struct Scope<'a> {
    principal: &'a Principal,
    ledger: &'a Ledger,
}

impl Scope<'_> {
    /// There is no default, so a new action does not compile until it states what it affects.
    fn check(&self, action: &Action) -> Result<(), Problem> {
        let ledger = self.ledger;
        match action {
            Action::Read | Action::Look | Action::Explain(_) => Ok(()),
            // A limit does not keep a person from ending their own logins.
            Action::Token { name, change: TokenChange::Revoke {} }
                if *name == self.principal.name =>
            {
                Ok(())
            }

            Action::Switch(SwitchRequest { group, overrides, .. }) => self.moves(group, overrides),
            Action::Drill(drill) if drill.kind == DrillKind::Controllers => {
                Err(self.refusal("this drill changes the leader of the whole cluster"))
            }
            Action::Drill(drill) => self.moves(&drill.group, &drill.overrides),
            Action::Shift(shift) => self.moves(&shift.group, &BTreeSet::new()),
            Action::Answer { ask, approve, .. } => self.answer(*ask, *approve),
            Action::Acknowledge { alarm, .. } => self.alarm(*alarm),

            // These steer a move that has been authorized already.
            Action::Intervene { switchover: id, .. } => {
                let unknown = || no_such("switchover", &id.to_string(), "/v1/switchovers");
                self.group(&ledger.switchovers().get(id).ok_or_else(unknown)?.group)
            }
            Action::Steer { shift: id, .. } => {
                let unknown = || no_such("shift", &id.to_string(), "/v1/shifts");
                self.group(&ledger.shifts().kept.get(id).ok_or_else(unknown)?.group)
            }
            Action::AbortDrill { drill: id, .. } if ledger.site_drills().contains_key(id) => {
                self.all()
            }
            Action::AbortDrill { drill: id, .. } => {
                let unknown = || no_such("drill", &id.to_string(), "/v1/drills");
                self.group(&ledger.drills().kept.get(id).ok_or_else(unknown)?.group)
            }

            Action::Freeze { groups, .. } if groups.is_empty() => self.all(),
            Action::Freeze { groups, on: true, .. } => {
                groups.iter().try_for_each(|it| self.with_followers(it, "be held with it"))
            }
            Action::Freeze { groups, .. } => self.groups(groups),
            Action::Certify { group, .. }
            | Action::Rejoin { group, .. }
            | Action::Order { group, .. }
            | Action::Database { group, .. } => self.group(group),
            Action::Register { groups, .. } => self.groups(groups),
            Action::Renew(renewals) => self.groups(renewals.iter().map(|it| &it.group)),
            Action::Started { acts, unwell, processes, .. } => {
                self.groups(acts.keys().chain(unwell.keys()).chain(processes.keys()))
            }
            Action::Return { fences, resigns, .. } => self.groups(fences.keys().chain(resigns)),

            // A dry run shows nothing that a viewer cannot read.
            Action::Configure(request) if request.dry_run => Ok(()),
            Action::Configure(_)
            | Action::Token { .. }
            | Action::Members { .. }
            | Action::FinishUpgrade { .. }
            | Action::Drain { .. }
            | Action::Evacuate { .. }
            | Action::EvacuateWatching { .. }
            | Action::AbortEvacuation { .. }
            | Action::ReturnEvacuation { .. }
            | Action::SiteDrill(_)
            | Action::RemoveGateway { .. }
            | Action::RemoveHolder { .. } => self.all(),
        }
    }

    /// A move takes the group's followers along, and an overridden rule stops protecting its groups.
    fn moves(&self, group: &GroupName, overrides: &BTreeSet<RuleName>) -> Result<(), Problem> {
        // In an outage the followers need the move too, and their owners may be asleep.
        if self.ledger.has_outage(group) {
            self.group(group)?;
        } else {
            self.with_followers(group, "move with it")?;
        }
        let is_other = |it: &&GroupName| !self.principal.reaches(it);
        let rules = self.ledger.config().into_iter().flat_map(|config| &config.rules);
        for (name, rule) in rules.filter(|(name, _)| overrides.contains(*name)) {
            if let Some(other) =
                rule.of.iter().chain(rule.first().into_iter().flatten()).find(is_other)
            {
                return Err(self.refusal(&format!("the rule `{name}` also covers group `{other}`")));
            }
        }
        Ok(())
    }

    fn with_followers(&self, group: &GroupName, effect: &str) -> Result<(), Problem> {
        self.group(group)?;
        let other = self.ledger.followers_of(group).find(|it| !self.principal.reaches(it));
        other.map_or(Ok(()), |other| {
            Err(self.refusal(&format!("group `{other}` follows `{group}`, and would {effect}")))
        })
    }

    /// The approver of a proposed switchover needs the same rights as its author.
    fn answer(&self, id: AskId, approves: bool) -> Result<(), Problem> {
        let unknown = || no_such("ask", &id.to_string(), "/v1/asks");
        let ask = self.ledger.asks().get(&id).ok_or_else(unknown)?;
        match ask.proposes.as_ref().filter(|_| approves) {
            Some(proposal) => self.moves(&ask.group, &proposal.switch.overrides),
            None => self.group(&ask.group),
        }
    }

    fn alarm(&self, id: AlarmId) -> Result<(), Problem> {
        let unknown = || no_such("alarm", &id.to_string(), "/v1/alarms");
        let condition = &self.ledger.alarms_kept().open.get(&id).ok_or_else(unknown)?.condition;
        match condition.owning_group() {
            Some(group) => self.group(group),
            None if condition.kind == AlarmKind::Notify => self.receiver(&condition.subject),
            None => Err(self.refusal("this alarm is not about a group")),
        }
    }

    fn receiver(&self, name: &str) -> Result<(), Problem> {
        let found =
            self.ledger.config().and_then(|config| Some((config, config.notify.get(name)?)));
        let (config, receiver) = found.ok_or_else(|| no_such("receiver", name, "/v1/receivers"))?;
        if !receiver.audience.is_limited() {
            return Err(
                self.refusal(&format!("the receiver `{name}` gets the alarms of all groups"))
            );
        }
        let mut served = config.groups.keys().filter(|it| receiver.audience.serves(config, it));
        served.find(|it| !self.principal.reaches(it)).map_or(Ok(()), |other| {
            Err(self.refusal(&format!("the receiver `{name}` also serves group `{other}`")))
        })
    }

    fn group(&self, group: &GroupName) -> Result<(), Problem> {
        if self.principal.reaches(group) {
            return Ok(());
        }
        Err(self.refusal(&format!("group `{group}` is not one of them")))
    }

    fn groups<'g>(&self, groups: impl IntoIterator<Item = &'g GroupName>) -> Result<(), Problem> {
        groups.into_iter().try_for_each(|group| self.group(group))
    }

    fn all(&self) -> Result<(), Problem> {
        Err(self.refusal("this request affects all groups"))
    }

    fn refusal(&self, why: &str) -> Problem {
        let Principal { name, groups, teams, .. } = self.principal;
        let team_of = |group| self.ledger.config()?.team_of(group);
        let others =
            groups.iter().filter(|it| team_of(it).is_none_or(|team| !teams.contains(team)));
        let own = teams.iter().map(|team| format!("the groups of team {team}"));
        let own: Vec<String> = own.chain(others.map(ToString::to_string)).collect();
        Problem::new(
            ProblemKind::Forbidden,
            format!("`{name}` may act on {} only: {why}", own.join(", ")),
            "ask an operator who may, or ask an admin for a token or role with a wider scope",
        )
    }
}
