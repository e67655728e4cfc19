//! The replicated state of access tokens.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::{
    AccessRole, GroupName, Incarnation, MemberId, PrincipalName, TeamName, WallTime,
};
use serde::{Deserialize, Serialize};

use super::logout::{Logouts, SessionId};
use super::person::person;
use crate::ledger::store::store;
use crate::ledger::{Attribution, RefusalReason, limits};

/// The stored record of a token. It holds a hash, never the secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenState {
    pub role: AccessRole,
    /// The groups to which the token is limited. Without these and `teams`, it is for all groups.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub groups: BTreeSet<GroupName>,
    /// The teams to whose groups it is limited. Since ruleset 13.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub teams: BTreeSet<TeamName>,
    /// The SHA-256 of the token in hex. Empty if the record only revokes a name.
    pub hash: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires: Option<WallTime>,
    /// The author and time of the creation.
    pub made: Attribution,
    /// The author and time of the revocation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revoked: Option<Attribution>,
}

/// A change to a token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TokenChange {
    /// Creates a token. The secret stays with its creator.
    Create {
        role: AccessRole,
        /// The groups to which the token is limited. Without these and `teams`, it is for all groups.
        #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
        groups: BTreeSet<GroupName>,
        /// The teams to whose groups it is limited. Since ruleset 13.
        #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
        teams: BTreeSet<TeamName>,
        /// The SHA-256 of the token in hex.
        hash: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        expires: Option<WallTime>,
    },
    /// Revokes the token, and every other credential with its name. For the name of a single
    /// sign-on login, it ends the person's logins so far.
    Revoke {},
    /// Ends one session of a console, which would last `until` then at most. Since ruleset 15.
    LogOut { session: SessionId, until: WallTime },
}

impl TokenChange {
    /// Returns whether this creates a token with the role `proposer`, which older versions cannot
    /// read.
    pub const fn creates_proposer(&self) -> bool {
        matches!(self, Self::Create { role: AccessRole::Proposer, .. })
    }
}

store! {
    /// Tokens and failed logins.
    AccessStore {
        pub(super) tokens: Arc<BTreeMap<PrincipalName, Arc<TokenState>>>,
        /// The incarnation and sequence number of each controller's last report of failed logins.
        pub(super) logins: BTreeMap<MemberId, (Incarnation, u64)>,
        pub(super) logouts: Arc<BTreeMap<PrincipalName, Logouts>>,
    }
}

impl AccessStore {
    pub(super) fn count_tokens(&self, which: impl Fn(&TokenState) -> bool) -> usize {
        self.tokens.values().filter(|token| which(token)).count()
    }

    /// Lets the tokens that are limited to a group follow it to its new name.
    pub(crate) fn rename_group(&mut self, from: &GroupName, to: &GroupName) {
        let tokens = Arc::make_mut(&mut self.tokens).values_mut();
        for token in tokens.filter(|token| token.groups.contains(from)).map(Arc::make_mut) {
            token.groups.remove(from);
            token.groups.insert(to.clone());
        }
    }

    /// Revokes a name. This works even if the ledger has no token for it, because the name may have
    /// a token file or a certificate.
    pub(super) fn revoke_token(
        &mut self,
        name: PrincipalName,
        done: Attribution,
        ruleset: u32,
    ) -> Result<(), RefusalReason> {
        if done.by == name.as_str() {
            return Err(RefusalReason::Oneself);
        }
        let token = self.record_to_revoke(name, &done, ruleset)?;
        Arc::make_mut(token).revoked.get_or_insert(done);
        Ok(())
    }

    /// Returns the record of a name, and creates an empty one if there is none.
    pub(super) fn record_to_revoke(
        &mut self,
        name: PrincipalName,
        done: &Attribution,
        ruleset: u32,
    ) -> Result<&mut Arc<TokenState>, RefusalReason> {
        // Revoked names have their own limit, so that created tokens can never prevent the
        // revocation of a stolen certificate. People's logouts have a third one, for that reason.
        let is_person = |name: &PrincipalName| person(name.as_str(), ruleset).is_some();
        let revoked = self.tokens.iter().filter(|(_, token)| token.hash.is_empty());
        let alike = revoked.filter(|(other, _)| is_person(other) == is_person(&name));
        let full = || alike.count() >= limits::TOKENS;
        if !self.tokens.contains_key(&name) && full() {
            return Err(RefusalReason::TooManyTokens);
        }
        let tokens = Arc::make_mut(&mut self.tokens);
        Ok(tokens.entry(name).or_insert_with(|| {
            Arc::new(TokenState {
                role: AccessRole::Viewer,
                groups: BTreeSet::new(),
                teams: BTreeSet::new(),
                hash: String::new(),
                expires: None,
                made: done.clone(),
                revoked: None,
            })
        }))
    }
}
