//! Tokens, as the log holds them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::domain::{AccessRole, GroupName, Incarnation, MemberId, PrincipalName, WallTime};
use crate::ledger::store::store;
use crate::ledger::{Done, RefusalReason, limits};

/// A token, without the token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenState {
    /// What it may do.
    pub role: AccessRole,
    /// The groups that it may act on; all when empty.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub groups: BTreeSet<GroupName>,
    /// Hex of SHA-256 of the token; empty where only the name was revoked.
    pub hash: String,
    /// It is good until then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires: Option<WallTime>,
    /// Who made it.
    pub made: Done,
    /// Who revoked it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revoked: Option<Done>,
}

/// What happens to a token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TokenChange {
    /// It is made. The token itself stays with who made it.
    Create {
        /// What it may do.
        role: AccessRole,
        /// The groups that it may act on; all when empty.
        #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
        groups: BTreeSet<GroupName>,
        /// Hex of SHA-256 of the token.
        hash: String,
        /// It is good until then.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        expires: Option<WallTime>,
    },
    /// It is good no more, and nor is anything else of its name.
    Revoke {},
}

impl TokenChange {
    /// Whether it creates a token with the role `proposer`, which older versions cannot read.
    pub const fn creates_proposer(&self) -> bool {
        matches!(self, Self::Create { role: AccessRole::Proposer, .. })
    }
}

store! {
    /// Tokens and failed logins.
    AccessStore {
        pub(super) tokens: Arc<BTreeMap<PrincipalName, Arc<TokenState>>>,
        /// The last report of failed logins from each member.
        pub(super) logins: BTreeMap<MemberId, (Incarnation, u64)>,
    }
}

impl AccessStore {
    pub(super) fn count_tokens(&self, which: impl Fn(&TokenState) -> bool) -> usize {
        self.tokens.values().filter(|token| which(token)).count()
    }

    /// A name that has no token in the log may have one in a file, or a certificate: it is revoked all the same.
    pub(super) fn revoke_token(
        &mut self,
        name: PrincipalName,
        done: Done,
    ) -> Result<(), RefusalReason> {
        if done.by == name.as_str() {
            return Err(RefusalReason::Oneself);
        }
        // They have room of their own: tokens that were made must never keep a stolen certificate from being shut out.
        let full = || self.count_tokens(|token| token.hash.is_empty()) >= limits::TOKENS;
        if !self.tokens.contains_key(&name) && full() {
            return Err(RefusalReason::TooManyTokens);
        }
        let tokens = Arc::make_mut(&mut self.tokens);
        let token = tokens.entry(name).or_insert_with(|| {
            Arc::new(TokenState {
                role: AccessRole::Viewer,
                groups: BTreeSet::new(),
                hash: String::new(),
                expires: None,
                made: done.clone(),
                revoked: None,
            })
        });
        Arc::make_mut(token).revoked.get_or_insert(done);
        Ok(())
    }
}
