//! The limits of a token or login: it may give a command only if it covers every group that the
//! command can move, hold or take a protection from.

use biplane_kernel::controller::Action;
use biplane_kernel::ledger::{Affected, Effect, EffectKind, Ledger, TokenChange};
use biplane_model::{GroupName, Principal};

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
    fn check(&self, action: &Action) -> Result<(), Problem> {
        match action {
            // A limit does not keep a person from ending their own logins.
            Action::Token { name, change: TokenChange::Revoke {} }
                if *name == self.principal.name =>
            {
                Ok(())
            }
            _ => action.effects(self.ledger).iter().try_for_each(|it| self.covers(it)),
        }
    }

    fn covers(&self, Effect { kind, on }: &Effect) -> Result<(), Problem> {
        let (group, why) = match on {
            Affected::AllGroups => return self.all(),
            Affected::Receiver(name) => return self.receiver(name),
            Affected::Missing { record, id } => {
                return Err(no_such(record, id, &format!("/v1/{record}s")));
            }
            Affected::Group(group) => (group, format!("group `{group}` is not one of them")),
            Affected::Follower { group, leader } => {
                let fate = if *kind == EffectKind::Moves { "move" } else { "be held" };
                (group, format!("group `{group}` follows `{leader}`, and would {fate} with it"))
            }
            Affected::UnderRule { group, rule } => {
                (group, format!("the rule `{rule}` also covers group `{group}`"))
            }
        };
        if self.principal.reaches(group) { Ok(()) } else { Err(self.refusal(&why)) }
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
