//! The roles of clients, and their scope.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use super::{GroupName, PrincipalName, TeamName};

/// The role of a client, which determines its permissions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum AccessRole {
    /// May read everything except tokens, and run dry runs.
    Viewer,
    /// May follow the routes and send gateway reports.
    Gateway,
    /// Has a viewer's permissions, and may switch, freeze and drain.
    Operator,
    /// May do everything, including changes to the configuration and tokens.
    Admin,
    /// Has a viewer's permissions, and may request approval of a planned switch. Since ruleset 11.
    Proposer,
}

impl AccessRole {
    /// All roles, the least privileged first.
    pub const ALL: [Self; 5] =
        [Self::Viewer, Self::Proposer, Self::Gateway, Self::Operator, Self::Admin];

    /// Returns the role's name.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Viewer => "viewer",
            Self::Proposer => "proposer",
            Self::Gateway => "gateway",
            Self::Operator => "operator",
            Self::Admin => "admin",
        }
    }
}

impl fmt::Display for AccessRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// The error for an unknown role name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a role: write viewer, proposer, gateway, operator or admin")]
pub struct NoSuchRole(pub String);

impl FromStr for AccessRole {
    type Err = NoSuchRole;

    fn from_str(text: &str) -> Result<Self, NoSuchRole> {
        let named = Self::ALL.into_iter().find(|role| role.as_str() == text);
        named.ok_or_else(|| NoSuchRole(text.to_owned()))
    }
}

/// An authenticated client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Principal {
    /// The client's name, which appears in every record that it causes.
    pub name: PrincipalName,
    pub role: AccessRole,
    /// The groups that the client may operate on. Without these and `teams`, it may operate on all.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub groups: BTreeSet<GroupName>,
    /// The teams on whose groups it may operate. The API adds those to `groups` for each request.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub teams: BTreeSet<TeamName>,
}

impl Principal {
    /// Returns a client that may operate on all groups.
    pub const fn new(name: PrincipalName, role: AccessRole) -> Self {
        Self { name, role, groups: BTreeSet::new(), teams: BTreeSet::new() }
    }

    /// Returns whether the client may operate only on some groups.
    pub fn is_limited(&self) -> bool {
        !self.groups.is_empty() || !self.teams.is_empty()
    }

    /// Returns whether the group is within the client's scope.
    pub fn reaches(&self, group: &GroupName) -> bool {
        !self.is_limited() || self.groups.contains(group)
    }
}
