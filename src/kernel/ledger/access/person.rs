//! Rules about people who log in by single sign-on: who counts as a second person, and how their
//! logins end.

use std::sync::Arc;

use biplane_model::{AskId, PersonId, PrincipalName, WallTime};

use crate::ledger::{Attribution, Ledger, RefusalReason, Ruleset};

/// Returns the person that a name identifies. In older rulesets, all names are opaque.
pub(super) fn person(name: &str, ruleset: u32) -> Option<PersonId> {
    PersonId::in_name(name).filter(|_| ruleset >= Ruleset::V12.number())
}

impl Ledger {
    /// Returns when this person's logins were last ended. The time grows with each revocation, so a
    /// login that records it can tell without a clock whether it was revoked.
    pub fn logins_ended(&self, person: PersonId) -> Option<WallTime> {
        let own =
            self.tokens().iter().filter(|(name, _)| self.person(name.as_str()) == Some(person));
        own.filter_map(|(_, token)| Some(token.revoked.as_ref()?.at)).max()
    }

    /// Returns whether a name is revoked for good. A person whose logins were ended may log in again.
    pub(crate) fn is_revoked(&self, name: &str) -> bool {
        self.has(Ruleset::V13)
            && self.person(name).is_none()
            && self.tokens().get(name).is_some_and(|token| token.revoked.is_some())
    }

    fn person(&self, name: &str) -> Option<PersonId> {
        person(name, self.ruleset())
    }

    /// Returns whether two names are known to belong to one person.
    pub(crate) fn is_same_person(&self, one: &str, other: &str) -> bool {
        one == other || self.person(one).is_some_and(|person| self.person(other) == Some(person))
    }

    /// Refuses an approval whose credential cannot be compared with that of the request. Nothing
    /// tells whose token a name is, or which accounts at two providers belong together.
    pub(crate) fn check_comparable(
        &self,
        ask: AskId,
        author: &str,
        approver: &str,
    ) -> Result<(), RefusalReason> {
        match (self.person(author), self.person(approver)) {
            (None, None) => Ok(()),
            (Some(one), Some(other)) if one.shares_provider(other) => Ok(()),
            _ => Err(RefusalReason::MaybeSamePerson(ask)),
        }
    }
}

/// Revokes a person's name, which ends their logins so far. They may do that themselves, and may
/// log in again.
pub(super) fn end_logins(
    ledger: &mut Ledger,
    name: PrincipalName,
    person: PersonId,
    done: Attribution,
) -> Result<(), RefusalReason> {
    // The wall time can stand still or be set back.
    let after_last = ledger.logins_ended(person).map(|last| WallTime(last.0.saturating_add(1)));
    let done = Attribution { at: after_last.map_or(done.at, |at| at.max(done.at)), ..done };
    // Somebody who keeps changing their name and logging out must not use up the records.
    let earlier = ledger.tokens().iter().find(|(other, token)| {
        token.hash.is_empty() && ledger.person(other.as_str()) == Some(person)
    });
    let is_logout = done.by == name.as_str() && !ledger.tokens().contains_key(&name);
    let name = earlier.filter(|_| is_logout).map_or(name, |(earlier, _)| earlier.clone());
    let ruleset = ledger.ruleset();
    let record = ledger.access.record_to_revoke(name, &done, ruleset)?;
    Arc::make_mut(record).revoked = Some(done);
    Ok(())
}
