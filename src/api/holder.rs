//! Endpoints for the lease holders of exclusive groups: agents and gateways.
//!
//! It is identified by the index of its log entry.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use biplane_kernel::controller::Action;
use biplane_kernel::lease::{
    DatabaseReport, Holder, ProcessReport, Renewal, Run, StoreReports, TenureError, Unwell,
};
use biplane_kernel::ledger::RefusalReason;
use biplane_model::{Epoch, GroupName, HolderName, HostName, PlaneName};
use serde::{Deserialize, Serialize};

use super::ApiState;
use super::alarm::ReasonBody;
use super::caller::Caller;
use super::command::command;
use super::extract::{Named, Payload, reason};
use super::limits::{BODY_BYTES, REPORT_BYTES};
use super::problem::{Problem, ProblemKind};

/// Body of `PUT /v1/holders/{name}/register`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RegisterBody {
    /// The holder that sends the request.
    pub holder: Holder,
    /// The host that the holder runs on, and that a fencing device would cut off.
    pub host: HostName,
    /// The planes for which it registers.
    pub planes: BTreeSet<PlaneName>,
    /// The groups for which it registers.
    pub groups: BTreeSet<GroupName>,
    /// Earlier processes with the same name and data directory that have exited. The holder has
    /// stopped whatever they left running.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub after: BTreeSet<Run>,
    /// Whether the holder is a gateway. On a plane that has agents, an agent must report that the
    /// service is running.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub gateway: bool,
}

/// Body of `PUT /v1/holders/{name}/started`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ProcessesBody {
    /// The holder that sends the request.
    pub holder: Holder,
    /// The groups whose service it runs, each with the plane and the epoch.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub acts: BTreeMap<GroupName, (PlaneName, Epoch)>,
    /// The groups whose service it started and that are unhealthy.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub unwell: BTreeMap<GroupName, Unwell>,
    /// The state of each group's processes.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub processes: BTreeMap<GroupName, ProcessReport>,
}

/// Body of `PUT /v1/holders/{name}/database`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct StoresReportBody {
    /// The agent that sends the request.
    pub holder: Holder,
    /// The group of the database.
    pub group: GroupName,
    pub report: Box<DatabaseReport>,
    /// Each store of a group that has several, or has files.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub stores: StoreReports,
}

/// Body of `PUT /v1/holders/{name}/return`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ReturnBody {
    /// The holder that sends the request.
    pub holder: Holder,
    /// For each group, the log index of the fence for which the holder has stopped.
    pub fences: BTreeMap<GroupName, u64>,
    /// Earlier processes with the same name and data directory that have exited.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub after: BTreeSet<Run>,
    /// Groups that this process has stopped for good because it is exiting. It requests no further
    /// lease for them, regardless of the current fence.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub resigns: BTreeSet<GroupName>,
}

/// Body of `PUT /v1/holders/{name}/renew`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RenewBody {
    /// One lease renewal for each group.
    pub renewals: Vec<Renewal>,
}

/// The response to a holder's request about several groups.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct LeasesBody {
    /// The groups for which the request was refused, each with the reason.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub refused: BTreeMap<GroupName, String>,
    /// The refused groups for which the holder is not registered. It must register again.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unseated: BTreeSet<GroupName>,
    /// The refused groups whose database already has another agent on this plane.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub occupied: BTreeSet<GroupName>,
}

impl From<BTreeMap<GroupName, RefusalReason>> for LeasesBody {
    fn from(refused: BTreeMap<GroupName, RefusalReason>) -> Self {
        let unseated = refused.iter().filter(|(_, why)| why.is_unseated());
        let unseated = unseated.map(|(group, _)| group.clone()).collect();
        let occupied = refused.iter().filter(|(_, why)| {
            matches!(why, RefusalReason::Lease(TenureError::SecondAgent { .. }))
        });
        let occupied = occupied.map(|(group, _)| group.clone()).collect();
        let refused = refused.into_iter().map(|(group, why)| (group, why.to_string())).collect();
        Self { refused, unseated, occupied }
    }
}

/// Checks that the path and the body name the same holder.
fn check_holder(name: &str, holder: &Holder) -> Result<(), Problem> {
    if holder.name.as_str() != name {
        return Err(Problem::new(
            ProblemKind::Unprocessable,
            format!("the path says holder `{name}`, the body says `{}`", holder.name),
            "send the same name in both: an agent or gateway may only report for itself",
        ));
    }
    Ok(())
}

/// `PUT /v1/holders/{name}/register`.
pub(super) async fn register(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    let RegisterBody { holder, host, planes, groups, after, gateway } =
        payload.json(REPORT_BYTES).await?;
    check_holder(&name, &holder)?;
    command(&state, &principal, Action::Register { holder, host, planes, groups, after, gateway })
        .await
}

/// `PUT /v1/holders/{name}/renew`.
pub(super) async fn renew(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    let RenewBody { renewals } = payload.json(REPORT_BYTES).await?;
    for renewal in &renewals {
        check_holder(&name, &renewal.holder)?;
    }
    command(&state, &principal, Action::Renew(renewals.into())).await
}

/// `PUT /v1/holders/{name}/started`.
pub(super) async fn started(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    let ProcessesBody { holder, acts, unwell, processes } = payload.json(REPORT_BYTES).await?;
    check_holder(&name, &holder)?;
    command(&state, &principal, Action::Started { holder, acts, unwell, processes }).await
}

/// `PUT /v1/holders/{name}/database`.
pub(super) async fn database(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    let StoresReportBody { holder, group, report, stores } = payload.json(BODY_BYTES).await?;
    check_holder(&name, &holder)?;
    command(&state, &principal, Action::Database { holder, group, report, stores }).await
}

/// `PUT /v1/holders/{name}/return`.
pub(super) async fn give_back(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    let ReturnBody { holder, fences, after, resigns } = payload.json(REPORT_BYTES).await?;
    check_holder(&name, &holder)?;
    command(&state, &principal, Action::Return { holder, fences, after, resigns }).await
}

/// `POST /v1/holders/{name}/remove`.
pub(super) async fn remove(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    let ReasonBody { reason: why } = payload.json(BODY_BYTES).await?;
    let name =
        HolderName::new(&name).map_err(|_| super::read::no_such("holder", &name, "/v1/groups"))?;
    command(&state, &principal, Action::RemoveHolder { name, reason: reason(why)? }).await
}
