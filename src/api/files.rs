//! Questions to the agents of a store of files, and the hand-over of a host that shuts down.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use biplane_kernel::controller::{Action, SwitchKind, SwitchRequest};
use biplane_kernel::lease::{FilesQuestion, OrderWish};
use biplane_kernel::ledger::RULESET;
use biplane_kernel::policy::Mode;
use biplane_model::{DATABASE_TEXT, FilesAnswer, PlaneName};
use serde::{Deserialize, Serialize};

use super::ApiState;
use super::caller::Caller;
use super::command::{command, group_name, local_view};
use super::extract::{Named, Payload, reason};
use super::limits::BODY_BYTES;
use super::problem::{Problem, ProblemKind};
use super::read::{ReadState, no_such};

/// Maximum number of paths to which a restore is limited.
const ONLY_MAX: usize = 32;

/// Body of `POST /v1/groups/{name}/files`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct FilesBody {
    pub question: FilesQuestion,
    /// The reason for a change.
    #[serde(default)]
    pub reason: String,
}

/// The response to `GET /v1/groups/{name}/files`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct FilesAnswers {
    /// The last question. Absent 30 s after its last answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub question: Option<FilesQuestion>,
    /// The answer of each plane's agent so far.
    pub answers: BTreeMap<PlaneName, FilesAnswer>,
}

/// Body of `POST /v1/groups/{name}/hand-over`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct HandOverBody {
    /// The plane of the agent that asks.
    pub plane: PlaneName,
    #[serde(default)]
    pub cause: HandOverCause,
}

/// Why an agent asks for a planned move.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum HandOverCause {
    #[default]
    Shutdown,
    Update,
}

impl std::fmt::Display for HandOverCause {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Shutdown => "shuts down",
            Self::Update => "runs a database server whose program an update has replaced",
        })
    }
}

/// `POST /v1/groups/{name}/files`.
pub(super) async fn ask(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    let group = group_name(&state, &name)?;
    let FilesBody { question, reason: why } = payload.json(BODY_BYTES).await?;
    let request = &question.request;
    if request.only.len() > ONLY_MAX
        || request.only.iter().chain(&request.set).any(|it| it.len() > DATABASE_TEXT)
    {
        let what =
            format!("a request may have {ONLY_MAX} paths, and each text {DATABASE_TEXT} bytes");
        return Err(Problem::new(
            ProblemKind::Unprocessable,
            what,
            "name a directory, or send several requests",
        ));
    }
    // A controller of the last release could not read the command.
    if local_view(&state)?.ledger.ruleset() < RULESET {
        let next = "run `biplane upgrade finish` first, or run the command on the agent's host, with its agent.toml";
        return Err(Problem::new(
            ProblemKind::Conflict,
            "the cluster's upgrade is not finished",
            next,
        ));
    }
    let wish = OrderWish::Files(Box::new(question));
    command(&state, &principal, Action::Order { group, wish, reason: reason(why)? }).await
}

/// `GET /v1/groups/{name}/files`.
pub(super) async fn answers(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
    seen: ReadState,
) -> Result<Response, Problem> {
    let group = group_name(&state, &name)?;
    let view = Arc::clone(seen.view());
    let Some((_, status)) = view.ledger.database(&group) else {
        return Err(no_such("group with files", &name, "/v1/groups"));
    };
    // The names of files are the application's data, so a team sees only its own.
    let asked = status.files.as_deref().filter(|_| principal.reaches(&group));
    let body = asked.map(|it| FilesAnswers {
        question: Some(it.order.question.clone()),
        answers: it.answers.clone(),
    });
    seen.answer(move |_, _| Ok(body.unwrap_or_default())).await
}

/// `POST /v1/groups/{name}/hand-over`. An agent could cause the failover anyway, so it may have a planned move in its place.
pub(super) async fn hand_over(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    let group = group_name(&state, &name)?;
    let HandOverBody { plane, cause } = payload.json(BODY_BYTES).await?;
    let view = local_view(&state)?;
    let refusal = |why: String| {
        Problem::new(
            ProblemKind::Conflict,
            why,
            "an operator can move the group with `biplane switch`",
        )
    };
    let config = view.ledger.config().ok_or_else(super::command::just_started)?;
    let settings =
        config.groups.get(&group).ok_or_else(|| no_such("group", &name, "/v1/groups"))?;
    if settings.database.is_none() || settings.policy.mode != Mode::Auto {
        return Err(refusal(format!("{group} has no store, or does not fail over by itself")));
    }
    let route = view.ledger.routes().get(&group).filter(|it| it.plane == plane);
    let (Some(route), Some(to)) = (route, config.other_plane(&plane)) else {
        return Err(refusal(format!("{group} is not on {plane}")));
    };
    if let Some(hold) = view.ledger.holds_if_failed(&group, to).first() {
        return Err(refusal(format!("{group} would not fail over now: {hold}")));
    }
    let request = SwitchRequest {
        to: Some(to.clone()),
        kind: SwitchKind::Planned,
        epoch: Some(route.epoch),
        reason: format!("its host on {plane} {cause}"),
        idempotency_key: principal.key.clone(),
        group,
        accept_loss: None,
        host_is_off: false,
        overrides: Arc::default(),
        dry_run: false,
        proposed: false,
        proposer: false,
    };
    command(&state, &principal, Action::Switch(request)).await
}
