//! Derives a person's name and role from the provider's claims.

use biplane_model::{AccessRole, PersonId, PrincipalName};
use serde_json::{Map, Value};

use super::{Grant, OidcSettings};

/// The claims from which the readable part of a name comes, in order of preference.
const LABELS: [&str; 3] = ["email", "preferred_username", "name"];

/// The claims of a verified ID token.
#[derive(Debug)]
pub(super) struct Account(pub(super) Map<String, Value>);

/// The reason why an account has no role.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum NoRole {
    #[error("the provider sent no claim `{0}`")]
    NoClaim(String),
    #[error(
        "the provider left out the claim `{0}`, as Entra ID does above 200 groups; use app roles"
    )]
    Overage(String),
    #[error("the provider has not verified the e-mail address")]
    Unverified,
    #[error("no value of the claim `{0}` is listed in [oidc.roles]")]
    NoMatch(String),
}

impl Account {
    pub(super) fn text(&self, claim: &str) -> Option<&str> {
        self.0.get(claim)?.as_str()
    }

    pub(super) fn subject(&self) -> &str {
        self.text("sub").unwrap_or_default()
    }

    pub(super) fn person(&self, settings: &OidcSettings) -> PersonId {
        settings.person(self.subject())
    }

    pub(super) fn name(&self, settings: &OidcSettings) -> PrincipalName {
        self.person(settings).name(LABELS.iter().filter_map(|claim| self.text(claim)))
    }

    /// Looks up a claim by its name, or else by a path such as `realm_access.roles`.
    fn claim(&self, name: &str) -> Option<&Value> {
        self.0.get(name).or_else(|| {
            let (first, rest) = name.split_once('.')?;
            rest.split('.').try_fold(self.0.get(first)?, |value, key| value.get(key))
        })
    }

    /// Returns whether a claim for the role or the name is missing.
    pub(super) fn is_incomplete(&self, settings: &OidcSettings) -> bool {
        self.claim(&settings.claim).is_none() || LABELS.iter().all(|it| self.text(it).is_none())
    }

    /// Adds the missing claims from the UserInfo endpoint, if they are about the same subject.
    pub(super) fn complete(&mut self, mut more: Self) {
        if more.subject() != self.subject() {
            return;
        }
        // A verification counts only for the address that it came with.
        if self.text("email").is_some_and(|email| more.text("email") != Some(email)) {
            more.0.remove("email_verified");
        }
        more.0.append(&mut self.0);
        *self = more;
    }

    /// Returns the highest role that a value of the claim has, with all groups for which the person
    /// has that role.
    pub(super) fn grant(&self, settings: &OidcSettings) -> Result<Grant, NoRole> {
        let claim = &settings.claim;
        let Some(values) = self.claim(claim) else {
            let elsewhere = self.0.get("_claim_names").is_some_and(|it| it.get(claim).is_some());
            let why = if elsewhere { NoRole::Overage } else { NoRole::NoClaim };
            return Err(why(claim.clone()));
        };
        // At many providers, people can enter any address.
        let is_email = claim == "email";
        let verified = self.0.get("email_verified").is_some_and(|it| it == true || it == "true");
        if is_email && !verified {
            return Err(NoRole::Unverified);
        }
        let values = values.as_array().map_or_else(|| std::slice::from_ref(values), Vec::as_slice);
        let has = |wanted: &str| {
            let mut texts = values.iter().filter_map(Value::as_str);
            texts.any(|it| it == wanted || (is_email && it.eq_ignore_ascii_case(wanted)))
        };
        let grants = settings.roles.iter().filter(|(value, _)| has(value));
        let grants = grants.map(|(_, grant)| grant.clone());
        grants.reduce(merge).ok_or_else(|| NoRole::NoMatch(claim.clone()))
    }
}

fn merge(mut one: Grant, other: Grant) -> Grant {
    if one.role != other.role {
        let rank = |grant: &Grant| AccessRole::ALL.iter().position(|role| *role == grant.role);
        return std::cmp::max_by_key(one, other, rank);
    }
    let is_for_all = |grant: &Grant| grant.groups.is_empty() && grant.teams.is_empty();
    if is_for_all(&other) {
        return other;
    }
    if !is_for_all(&one) {
        one.groups.extend(other.groups);
        one.teams.extend(other.teams);
    }
    one
}
