//! `/v1/config`: reads the active configuration and earlier ones, and replaces the active one.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::State;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::Response;
use biplane_kernel::controller::{Action, ConfigPlan, ConfigRequest, Response as Reply};
use biplane_kernel::ledger::{Cluster, KeptConfig, Ledger};
use biplane_model::{AccessRole, WallTime};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::sync::SemaphorePermit;

use super::ApiState;
use super::caller::{Caller, reply};
use super::command::{answer, rendered};
use super::extract::{Condition, Named, Payload, entity_tag, reason};
use super::limits::CONFIG_BYTES;
use super::problem::{Problem, ProblemKind};
use super::read::{ReadState, internal, no_such};
use super::response_memory::AlreadyCounted;

/// Parses the text of a cluster file. Returns its settings and warnings, or its errors as text.
pub type ReadConfig = Arc<dyn Fn(&str) -> Result<(Cluster, Vec<String>), String> + Send + Sync>;

/// The response to a dry run of `PUT /v1/config`.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub(super) struct ConfigDryRun {
    #[serde(flatten)]
    plan: ConfigPlan,
    /// The warnings that `biplane config check` gives for this text.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
}

/// The author, reason and time of a configuration change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ConfigOrigin {
    /// The author of the change.
    pub by: String,
    /// The reason for the change.
    pub reason: String,
    /// The time of the change, in cluster time.
    pub at: WallTime,
}

/// `GET /v1/config` and `GET /v1/config/{version}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ConfigBody {
    /// The version number; also in `ETag`.
    pub version: u64,
    /// Whether this is the active configuration.
    pub in_force: bool,
    /// The cluster file as it was written. Absent until the first leader has logged it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// The origin of this version. Absent whenever `text` is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<ConfigOrigin>,
    /// The retained configurations, by version. Each is at `/v1/config/{version}`.
    pub kept: BTreeMap<u64, ConfigOrigin>,
}

/// Body of `PUT /v1/config`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ConfigWish {
    /// The whole cluster file.
    pub text: String,
    /// The reason for the change.
    #[serde(default)]
    pub reason: String,
    /// Report what would change, and change nothing.
    #[serde(default)]
    pub dry_run: bool,
}

/// The response to an accepted configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ConfiguredBody {
    /// The version number; also in `ETag`.
    pub version: u64,
    /// False if the same text was already active.
    pub changed: bool,
}

/// `GET /v1/config`.
pub(super) async fn in_force(
    State(state): State<Arc<ApiState>>,
    seen: ReadState,
) -> Result<Response, Problem> {
    let version = seen.view().ledger.config_version();
    show(&state, seen, version).await
}

/// `GET /v1/config/{version}`.
pub(super) async fn kept(
    State(state): State<Arc<ApiState>>,
    Named(version): Named,
    seen: ReadState,
) -> Result<Response, Problem> {
    let number: Option<u64> = version.parse().ok();
    let ledger = &seen.view().ledger;
    let known = number.filter(|number| {
        ledger.configs().contains_key(number) || *number == ledger.config_version()
    });
    match known {
        Some(number) => show(&state, seen, number).await,
        None => Err(no_such("kept configuration", &version, "/v1/config")),
    }
}

/// A cache of the rendered retained configurations. Each is rendered once and shared by all
/// responses.
#[derive(Debug, Default)]
pub(super) struct ConfigCache {
    in_force: u64,
    kept: BTreeMap<u64, Arc<KeptConfig>>,
    texts: BTreeMap<u64, Bytes>,
}

impl ConfigCache {
    /// Clears the cache if the ledger's configurations have changed.
    fn of(&mut self, ledger: &Ledger) {
        let in_force = ledger.config_version();
        let kept = ledger.configs();
        // Entries that are the same `Arc` compare equal without a comparison of their text.
        if self.in_force != in_force || self.kept != *kept {
            *self = Self { in_force, kept: kept.clone(), texts: BTreeMap::new() };
        }
    }
}

async fn show(state: &ApiState, seen: ReadState, version: u64) -> Result<Response, Problem> {
    let ledger = Arc::clone(&seen.view().ledger);
    if ledger.config().is_none() {
        let why = "the cluster has no configuration yet";
        let next = "wait for the first leader: see GET /v1/status";
        return Err(Problem::new(ProblemKind::Unavailable, why, next));
    }
    // Hold the lock while rendering, so that concurrent requests wait instead of rendering too.
    let mut shown = state.config_cache.lock().await;
    shown.of(&ledger);
    let text = match shown.texts.get(&version) {
        Some(text) => text.clone(),
        None => {
            let json =
                tokio::task::spawn_blocking(move || serde_json::to_vec(&body_of(&ledger, version)));
            let json = json.await.map_err(|error| internal(&error.to_string()))?;
            let json = json.map_err(|error| internal(&error.to_string()))?;
            let text = state.response_memory.counted(Bytes::from(json))?;
            shown.texts.insert(version, text.clone());
            text
        }
    };
    drop(shown);
    let mut response = seen.with(text, Some(version.to_string()));
    response.extensions_mut().insert(AlreadyCounted);
    Ok(response)
}

fn body_of(ledger: &Ledger, version: u64) -> ConfigBody {
    let origin = |kept: &KeptConfig| ConfigOrigin {
        by: kept.by.to_string(),
        reason: kept.reason.to_string(),
        at: kept.at,
    };
    let own = ledger.configs().get(&version);
    ConfigBody {
        version,
        in_force: version == ledger.config_version(),
        text: own.map(|kept| kept.text.clone()),
        origin: own.map(|kept| origin(kept)),
        kept: ledger.configs().iter().map(|(number, kept)| (*number, origin(kept))).collect(),
    }
}

/// `PUT /v1/config`.
pub(super) async fn put(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    payload: Payload,
) -> Result<Response, Problem> {
    if principal.role == AccessRole::Admin {
        let _turn = one_at_a_time(&state)?;
        return configure(&state, &principal, payload).await;
    }
    // The pipelines of several teams may ask at once, so they wait for their turn.
    let turn = tokio::time::timeout(state.limits.ask, Arc::clone(&state.comparing).acquire_owned());
    let turn = turn.await.ok().and_then(Result::ok).ok_or_else(busy)?;
    // A task keeps the turn until the work has ended, even if the client hangs up.
    let compared = tokio::spawn(async move {
        let _turn = turn;
        configure(&state, &principal, payload).await
    });
    compared.await.map_err(|error| internal(&error.to_string()))?
}

async fn configure(
    state: &ApiState,
    principal: &Caller,
    payload: Payload,
) -> Result<Response, Problem> {
    let base =
        entity_tag(&payload.headers, "the number of a configuration", "/v1/config", "\"3\"")?;
    let ConfigWish { text, reason: why, dry_run } = payload.json(CONFIG_BYTES).await?;
    let base = match base {
        Condition::Tag(version) => Some(version),
        Condition::Absent | Condition::Any => None,
    };
    if base.is_none() && !dry_run {
        let why = "the request must name the configuration that it replaces";
        let next = "send back the ETag of GET /v1/config, for example If-Match: \"3\"";
        return Err(Problem::new(ProblemKind::NoCondition, why, next));
    }
    let (text, parsed) = checked(state, text).await?;
    let renewed = with_active_controllers(state, &text, &parsed.0).await;
    let note = renewed.is_some().then(|| CONTROLLERS_RENEWED.to_owned());
    let (text, (cluster, warnings)) = match renewed {
        Some(text) => checked(state, text).await?,
        None => (text, parsed),
    };
    let request =
        ConfigRequest { text, cluster: Arc::new(cluster), base, dry_run, reason: reason(why)? };
    match reply(state, principal, Action::Configure(Arc::new(request))).await? {
        Reply::ConfigPlan(mut plan) => {
            plan.notes.extend(note);
            rendered(StatusCode::OK, &ConfigDryRun { plan, warnings })
        }
        other => answer(other),
    }
}

const CONTROLLERS_RENEWED: &str = "the file names controllers that have been replaced, so [controllers] stays as in the active configuration";

/// Returns `text` with the active controllers, if it dates from before a replacement or a restore.
/// Controllers write the text to their own files, so it must not name former ones.
async fn with_active_controllers(state: &ApiState, text: &str, file: &Cluster) -> Option<String> {
    let view = state.backend.view().borrow().clone()?;
    let ledger = &view.ledger;
    let active = ledger.configs().get(&ledger.config_version());
    let active = Arc::clone(active.filter(|_| ledger.has_former_members(file))?);
    let (with_members_of, text) = (state.with_members_of, text.to_owned());
    tokio::task::spawn_blocking(move || with_members_of(&text, &active.text)).await.ok()?
}

/// Takes the permit to parse a configuration. There is only one, because a cluster file can have
/// megabytes and is held in several copies.
pub(super) fn one_at_a_time(state: &ApiState) -> Result<SemaphorePermit<'_>, Problem> {
    state.configuring.try_acquire().map_err(|_| busy())
}

fn busy() -> Problem {
    let why = "this controller is already checking another configuration";
    Problem::new(ProblemKind::Busy, why, "try again in a second")
}

/// Parses a cluster file on a blocking thread. Returns its text, settings and warnings.
pub(super) async fn checked(
    state: &ApiState,
    text: String,
) -> Result<(String, (Cluster, Vec<String>)), Problem> {
    let read = Arc::clone(&state.read_config);
    let checked = tokio::task::spawn_blocking(move || read(&text).map(|cluster| (text, cluster)));
    let checked = checked.await.map_err(|error| {
        Problem::new(ProblemKind::Internal, error.to_string(), "report this with the log")
    })?;
    checked.map_err(|faults| {
        let next = "correct each of them; `biplane config check FILE` shows the same errors";
        Problem::new(ProblemKind::Unprocessable, faults, next)
    })
}

/// Builds the response to an accepted configuration.
pub(super) fn configured(version: u64, changed: bool) -> Result<Response, Problem> {
    let mut response = rendered(StatusCode::OK, &ConfiguredBody { version, changed })?;
    if let Ok(tag) = HeaderValue::from_str(&format!("\"{version}\"")) {
        response.headers_mut().insert(header::ETAG, tag);
    }
    Ok(response)
}
