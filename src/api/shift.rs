//! `/v1/shifts`: gradual shifts of users to the other plane.

use std::sync::Arc;

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use biplane_kernel::controller::{Action, ShiftRequest};
use biplane_kernel::ledger::ShiftControl;
use biplane_kernel::shift::{SPLIT_STEP, limits};
use biplane_model::{GroupName, ShiftId, whole_ms};
use serde::{Deserialize, Serialize};

use super::alarm::ReasonBody;
use super::caller::Caller;
use super::command::{accepted_at, command, rendered};
use super::extract::{Named, Payload, reason, within};
use super::limits::BODY_BYTES;
use super::listing::{Listing, Newest};
use super::problem::{Problem, ProblemKind};
use super::read::{LAST, ReadState, confirmed, no_such, no_such_group};
use super::{ApiState, scope};

/// Body of `POST /v1/shifts`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ShiftBody {
    /// The group to shift.
    pub group: GroupName,
    /// The percentage of users on the other plane at each step, in increasing order. After the last
    /// step, all users move. Defaults to 1, 5, 25 and 50.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        feature = "schemas",
        schemars(length(min = 1, max = 20), inner(range(min = 1, max = 99)))
    )]
    pub steps: Option<Vec<u8>>,
    /// Milliseconds for which the planes are compared at each step. Defaults to five minutes; at
    /// most a week.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(range(min = 1, max = 604_800_000_u64)))]
    pub bake_ms: Option<u64>,
    /// The number of connections that each plane must answer before a step ends. Defaults to 1,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(range(min = 500, max = 1_000_000)))]
    pub answers: Option<u64>,
    /// More users move to the other plane only while it answers at least this share of connections
    /// successfully, in permille.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(range(min = 1, max = 1_000)))]
    pub admit_permille: Option<u16>,
    /// Move all users back after the last step, even if it succeeded. This proves that the other
    /// plane can serve users.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub trial: bool,
    /// End at the group's configured `split`, instead of moving all users. Only the `steps` between
    /// the current percentage and the split are taken.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub to_split: bool,
    /// Report what would happen, and change nothing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
    /// The reason for the shift.
    #[serde(default)]
    pub reason: String,
}

impl ShiftBody {
    /// Returns the request for a gradual shift of `group` with all defaults.
    pub const fn new(group: GroupName) -> Self {
        Self {
            group,
            steps: None,
            bake_ms: None,
            answers: None,
            admit_permille: None,
            trial: false,
            to_split: false,
            dry_run: false,
            reason: String::new(),
        }
    }
}

/// The response to a shift request that was logged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ShiftBegun {
    /// The id of the shift. Its record has the outcome, which may be a refusal.
    pub shift: ShiftId,
    /// The URL of the shift; also in `Location`.
    pub url: String,
}

/// `GET /v1/shifts`.
pub(super) async fn shifts(Listing(newest, seen): Listing<Newest>) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, _| Ok(Vec::from_iter(newest.of(&view, view.shifts(), |it| &it.group))))
        .await
}

/// `GET /v1/shifts/{id}`; `last` is the newest.
pub(super) async fn shift(Named(id): Named, seen: ReadState) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, _| {
        let kept = &view.ledger.shifts().kept;
        let newest = || kept.keys().next_back().copied();
        let wanted: Option<ShiftId> = if id == LAST { newest() } else { id.parse().ok() };
        wanted.and_then(|id| view.shift(id)).ok_or_else(|| none(&id))
    })
    .await
}

fn none(id: &str) -> Problem {
    no_such("shift", id, "/v1/shifts")
}

/// `POST /v1/shifts`.
pub(super) async fn begin(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    payload: Payload,
) -> Result<Response, Problem> {
    let body: ShiftBody = payload.json(BODY_BYTES).await?;
    let ShiftBody {
        group,
        steps,
        bake_ms,
        answers,
        admit_permille,
        trial,
        to_split,
        dry_run,
        reason: why,
    } = body;
    let mut steps = shares(steps)?;
    if to_split && trial {
        let why = "a trial brings all users back, and `to_split` leaves them at the split";
        return Err(Problem::new(ProblemKind::Unprocessable, why, "leave one of the two out"));
    }
    steps.extend(to_split.then_some(SPLIT_STEP));
    let bake_ms = bake_ms.unwrap_or_else(|| whole_ms(limits::BAKE));
    within("bake_ms", bake_ms, 1, whole_ms(limits::BAKE_MAX))?;
    let answers = answers.unwrap_or(limits::ANSWERS);
    within("admit_permille", admit_permille.unwrap_or(1).into(), 1, 1_000)?;
    within("answers", answers, limits::ANSWERS_LEAST, limits::ANSWERS_MOST)?;
    let reason = reason(why)?;
    let shift = ShiftRequest { group, steps, bake_ms, answers, admit_permille, trial, reason };
    if dry_run {
        scope::check(&state, &principal, &Action::Shift(shift.clone()))?;
        let view = confirmed(&state, principal.name.to_string(), Action::Read).await?;
        let plan = view.shift_plan(&shift.group, shift.steps);
        let plan =
            plan.ok_or_else(|| no_such_group(shift.group.as_str(), view.cluster.as_deref()))?;
        return rendered(StatusCode::OK, &plan);
    }
    command(&state, &principal, Action::Shift(shift)).await
}

fn shares(steps: Option<Vec<u8>>) -> Result<Vec<u8>, Problem> {
    let steps = steps.unwrap_or_else(|| limits::STEPS.to_vec());
    let climbs = steps.is_sorted_by(|low, high| low < high);
    let some = (1..=limits::STEPS_MAX).contains(&steps.len());
    if climbs && some && steps.iter().all(|step| (1..100).contains(step)) {
        return Ok(steps);
    }
    let most = limits::STEPS_MAX;
    let why = format!("`steps` is {steps:?}: 1 to {most} shares, each greater than the one before");
    Err(Problem::new(
        ProblemKind::Unprocessable,
        why,
        "write percentages from 1 to 99, such as 5, 25, 50",
    ))
}

/// Builds the response to a shift request that was logged.
pub(super) fn begun(shift: ShiftId) -> Result<Response, Problem> {
    let url = format!("/v1/shifts/{shift}");
    accepted_at(&url.clone(), &ShiftBegun { shift, url })
}

macro_rules! steers {
    ($($name:ident, $what:ident: $path:literal;)*) => {$(
        #[doc = concat!("`POST /v1/shifts/{id}/", $path, "`.")]
        pub(super) async fn $name(
            State(state): State<Arc<ApiState>>,
            principal: Caller,
            Named(id): Named,
            payload: Payload,
        ) -> Result<Response, Problem> {
            steer(&state, &principal, &id, ShiftControl::$what, payload).await
        }
    )*};
}

steers! {
    pause, Pause: "pause";
    resume, Resume: "resume";
    skip, Skip: "skip";
    abort, Abort: "abort";
}

async fn steer(
    state: &Arc<ApiState>,
    principal: &Caller,
    id: &str,
    what: ShiftControl,
    payload: Payload,
) -> Result<Response, Problem> {
    let ReasonBody { reason: why } = payload.json(BODY_BYTES).await?;
    let shift: ShiftId = id.parse().map_err(|_| none(id))?;
    command(state, principal, Action::Steer { shift, what, reason: reason(why)? }).await
}
