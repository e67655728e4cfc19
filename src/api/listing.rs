//! Query parameters that filter the results of list endpoints.

use std::sync::Arc;

use axum::extract::{FromRequestParts, Query};
use axum::http::Uri;
use axum::http::request::Parts;
use biplane_kernel::controller::View;
use biplane_model::{GroupName, TeamName};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::ApiState;
use super::problem::{Problem, ProblemKind};
use super::read::ReadState;

/// The parameters of one kind of list, except `stale`.
pub(super) trait Parameters: DeserializeOwned + Send {
    /// The name, JSON schema and meaning of each parameter, for error messages and the OpenAPI
    /// document.
    const ALL: &[Parameter];
}

/// A name, a JSON schema and a description.
pub(super) type Parameter = (&'static str, &'static str, &'static str);

/// Schemas that several parameters share.
pub(super) const NAME: &str =
    r#"{"type": "string", "pattern": "^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$"}"#;
pub(super) const COUNT: &str = r#"{"type": "integer", "minimum": 0, "maximum": 4294967295}"#;

/// The filter of a list request, and the state that the list is read from.
pub(super) struct Listing<P>(pub(super) P, pub(super) ReadState);

impl<P: Parameters> FromRequestParts<Arc<ApiState>> for Listing<P> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &Arc<ApiState>) -> Result<Self, Problem> {
        let words = parts.uri.query().unwrap_or_default().split('&');
        let (stale, others): (Vec<_>, Vec<_>) = words.partition(|it| it.starts_with("stale="));
        let parsed = parse(&stale).and_then(|Stale { stale }| Ok((stale, parse(&others)?)));
        let (stale, parameters) = parsed.map_err(|why| {
            let names: Vec<&str> = P::ALL.iter().map(|(name, ..)| *name).collect();
            let next = format!("the parameters are {} and stale=true", names.join(", "));
            Problem::new(ProblemKind::Malformed, why, next)
        })?;
        Ok(Self(parameters, ReadState::read(state, parts, stale).await?))
    }
}

#[derive(Deserialize)]
struct Stale {
    #[serde(default)]
    stale: bool,
}

fn parse<T: DeserializeOwned>(words: &[&str]) -> Result<T, String> {
    let uri: Uri = format!("/?{}", words.join("&")).parse().map_err(|error| format!("{error}"))?;
    Query::try_from_uri(&uri).map(|Query(parsed)| parsed).map_err(|error| error.body_text())
}

/// The filter for lists of switchovers, outages, drills and shifts.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Newest {
    group: Option<GroupName>,
    team: Option<TeamName>,
    search: String,
    limit: Option<usize>,
}

impl Parameters for Newest {
    const ALL: &[Parameter] = &[
        ("group", NAME, "Only those of this group"),
        ("team", NAME, "Only those of this team's groups"),
        ("search", r#"{"type": "string"}"#, "Only those of groups whose name contains this text"),
        ("limit", COUNT, "At most so many"),
    ];
}

impl Newest {
    /// Filters a list that has the newest item first.
    pub(super) fn of<T>(
        self,
        view: &View,
        all: impl IntoIterator<Item = T>,
        group_of: impl Fn(&T) -> &GroupName,
    ) -> impl Iterator<Item = T> {
        let search = self.search.trim().to_lowercase();
        let wanted = move |it: &T| {
            let name = group_of(it);
            view.is_of_team(name, self.team.as_ref())
                && self.group.as_ref().is_none_or(|group| group == name)
                && name.as_str().contains(&search)
        };
        all.into_iter().filter(wanted).take(self.limit.unwrap_or(usize::MAX))
    }
}
