//! API types for the leases of exclusive groups: which plane may run the group, and which holders
//! are being waited for.

use std::time::Duration;

use biplane_model::{
    DeviceName, Epoch, GroupName, HolderName, HostName, PlaneName, Reason, Reasons, WallTime,
    reasons, whole_ms,
};
use serde::{Deserialize, Serialize};

use super::states::OnLoss;
use crate::lease::{
    Exclusive, FencedBy, GroupLease, RegisteredHolder, Registration, RegistrationState,
};
use crate::ledger::Cluster;
use crate::switchover::Fencing;

/// A problem with an agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AgentProblem {
    /// The agent stopped its service because its check failed.
    Stopped,
    /// The agent's check fails, but the service keeps running.
    Failing,
    /// No controller has had contact with the agent for this long.
    Silent(Duration),
}

impl AgentProblem {
    /// Returns the name of the problem in the API.
    pub(crate) const fn word(&self) -> &'static str {
        match self {
            Self::Stopped => "stopped",
            Self::Failing => "failing",
            Self::Silent(_) => "silent",
        }
    }

    pub(crate) fn silent_ms(&self) -> Option<u64> {
        let Self::Silent(silent) = self else { return None };
        Some(whole_ms(*silent))
    }

    pub(crate) fn words(
        &self,
        group: &GroupName,
        plane: &PlaneName,
        (name, host): (&HolderName, &HostName),
    ) -> Reason {
        match self {
            Self::Stopped => reasons::agent_stopped_service(&name, &host, &group),
            Self::Failing => reasons::agent_check_failing(&name, &host, &group),
            Self::Silent(_) => reasons::agent_silent(&name, &host, &group, &plane),
        }
    }
}

/// The lease of an exclusive group, in `GET /v1/groups/{name}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct LeaseStatus {
    /// How a plane is kept from running the group after its lease ends: `cooperative`, `bounded` or
    /// `strong`.
    pub enforcement: String,
    /// The behaviour of a holder that loses contact: `stop`, `keep` running until it is fenced, or
    /// ask the other agent of a database (`peer`).
    pub on_loss: String,
    /// The plane that may run the group. Absent while a fence is in place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plane: Option<PlaneName>,
    /// The epoch of the lease. While a fence is in place, the last epoch that was granted.
    pub epoch: Epoch,
    /// The fence that is in place, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fence: Option<FenceStatus>,
    /// The holders that may run the group, or might still be running it.
    pub holders: Vec<HolderStatus>,
    /// Agents that never confirmed their stop, although another plane has been opened since. Their
    /// service may still be running.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unreturned: Vec<UnreturnedStatus>,
}

/// An agent that never confirmed that it had stopped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct UnreturnedStatus {
    /// The agent's name.
    pub name: HolderName,
    /// The agent's plane.
    pub plane: PlaneName,
    /// The agent's host.
    pub host: HostName,
}

/// A fence that is in place.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct FenceStatus {
    /// The plane that may not run the group any more.
    pub plane: PlaneName,
    /// The index of the log entry that set the fence.
    pub index: u64,
    /// The number of holders still being waited for.
    pub left: usize,
    /// How long Biplane waits for the leases to expire if their holders stay silent, in
    /// milliseconds. Absent if leases never expire.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wait_ms: Option<u64>,
}

/// A process that is registered as a holder of the lease.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct HolderStatus {
    /// The holder's name.
    pub name: HolderName,
    /// The holder's plane.
    pub plane: PlaneName,
    /// The holder's host.
    pub host: HostName,
    /// `live`, or `removed` and still being waited for.
    pub standing: String,
    /// Whether the holder reports that it runs the group at the current epoch.
    pub acts: bool,
    /// The holder's problem, if any: `stopped` (its check failed and it has stopped the service),
    /// `failing` (its check fails but the service keeps running) or `silent`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trouble: Option<String>,
    /// For a silent holder, the milliseconds since the last contact.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silent_ms: Option<u64>,
    /// The fencing device that cuts off the holder's host for this group. Absent if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub device: Option<DeviceName>,
    /// Whether the device has been called for the current fence and has not yet confirmed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub device_asked: bool,
}

/// One attempt to make sure that a host of the fenced plane has stopped running the group. Part of
/// a switchover's record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct FencingRecord {
    /// The host.
    pub host: HostName,
    /// Whether the host is confirmed to be cut off.
    pub done: bool,
    /// The device that was called. Absent if operators certified the fence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub device: Option<DeviceName>,
    /// The operator who certified the fence. Absent if a device was called.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certified_by: Option<String>,
    /// The operator who approved the certification.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approved_by: Option<String>,
    /// The device's output, or the reason that the operators gave.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub said: String,
    /// The time of the log entry, in cluster time.
    pub at: WallTime,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

impl From<&Fencing> for FencingRecord {
    fn from(fencing: &Fencing) -> Self {
        let Fencing { host, by, well, said: output, wall } = fencing;
        let (device, certified_by, approved_by) = match by.clone() {
            FencedBy::Device { device } => (Some(device), None, None),
            FencedBy::People { certified, approved } => (None, Some(certified), Some(approved)),
        };
        let reasons = Reasons::of("said", output);
        let host = host.clone();
        let output = output.to_string();
        let at = *wall;
        Self { host, done: *well, device, certified_by, approved_by, said: output, at, reasons }
    }
}

/// Returns an explanation with advice if no agent runs the group, and `None` if one does. Health
/// checks also pass on a standby, so a healthy plane does not imply a running service.
pub(crate) fn no_running_agent_reason(group: &GroupName, lease: &GroupLease) -> Option<String> {
    let Some((plane, epoch)) = lease.active() else {
        let plane = &lease.fence_standing()?.plane;
        if lease.awaits_certificate() {
            return Some(reasons::closed_by_restore(&group, &plane).to_string());
        }
        return Some(format!(
            "{group} has no active plane: {plane} is fenced; `biplane explain {group}` shows which hosts have not confirmed \
             that they stopped"
        ));
    };
    let start = format!("start the agent's unit on its hosts, with [groups.{group}] in agent.toml");
    let is_agent = |(holder, known): (&RegisteredHolder, &Registration)| {
        holder.plane == *plane && !known.gateway && known.standing == RegistrationState::Live {}
    };
    let agents = lease.seats().iter().any(is_agent);
    match lease.acting(plane, epoch) {
        (0, _) => {
            Some(format!("{group} may run on {plane}, but no agent is registered there; {start}"))
        }
        (_, 0) => Some(format!(
            "{group} may run on {plane}, but no agent there has reported it as started; the agents' logs show the output of \
             their hooks"
        )),
        // This may be intended, or an oversight.
        _ if !agents => Some(format!(
            "the active plane is healthy, but only gateways hold its lease: no agent is registered there; if its service must \
             not run twice, {start}"
        )),
        _ => None,
    }
}

impl LeaseStatus {
    /// Builds the status from the ledger.
    pub(crate) fn new(
        config: &Cluster,
        group: &GroupName,
        settings: &Exclusive,
        lease: &GroupLease,
        trouble: impl Fn(&RegisteredHolder, &Registration) -> Option<AgentProblem>,
    ) -> Self {
        let active = lease.active();
        let millis = whole_ms(lease.wait());
        let fence = lease.fence_standing().map(|fence| FenceStatus {
            plane: fence.plane.clone(),
            index: fence.index,
            left: lease.wait_set(&fence.plane).count(),
            wait_ms: (!lease.keeps()).then_some(millis),
        });
        let holder = |(registered, known): (&RegisteredHolder, &Registration)| {
            let live = known.standing == RegistrationState::Live {};
            let trouble = trouble(registered, known);
            HolderStatus {
                name: registered.holder.name.clone(),
                plane: registered.plane.clone(),
                host: known.host.clone(),
                standing: if live { "live" } else { "removed" }.to_owned(),
                device: config.device_for(group, &known.host).map(|(device, _)| device.clone()),
                device_asked: lease.asked(&known.host).is_some()
                    && lease.fence_standing().is_some_and(|fence| fence.plane == registered.plane),
                silent_ms: trouble.as_ref().and_then(AgentProblem::silent_ms),
                trouble: trouble.map(|trouble| trouble.word().to_owned()),
                acts: active.is_some_and(|(plane, epoch)| {
                    *plane == registered.plane && known.acts == Some(epoch)
                }),
            }
        };
        Self {
            enforcement: settings.enforcement.as_str().to_owned(),
            // A lease that was granted without an end lasts until the next fence, even if the
            // settings have changed since.
            on_loss: if settings.terms.keep
                || (lease.keeps() && lease.failed_fence().is_none() && !lease.awaits_lone_primary())
            {
                OnLoss::Keep
            } else {
                OnLoss::Stop
            }
            .to_string(),
            plane: active.map(|(plane, _)| plane.clone()),
            epoch: lease.last(),
            fence,
            holders: lease.seats().iter().map(holder).collect(),
            unreturned: Vec::new(),
        }
    }

    /// Returns a short summary for a table.
    pub fn words(&self) -> String {
        let who = match (&self.fence, &self.plane) {
            (Some(fence), _) => {
                let time =
                    fence.wait_ms.map_or_else(String::new, |ms| format!(", at most {ms} ms"));
                format!("{} is fenced, leases to wait for: {}{time}", fence.plane, fence.left)
            }
            (None, Some(plane)) => format!("{plane} is active at epoch {}", self.epoch),
            (None, None) => "no plane is active".to_owned(),
        };
        let acting = self.holders.iter().filter(|holder| holder.acts).count();
        // A gateway is registered on both planes, so list only the active plane's holders.
        let here =
            |holder: &&HolderStatus| self.plane.as_ref().is_none_or(|plane| holder.plane == *plane);
        let names = self.holders.iter().filter(here).map(|holder| holder.name.as_str());
        let names: Vec<&str> = names.collect();
        let holders = if names.is_empty() {
            "no holder is registered".to_owned()
        } else {
            format!("{acting} of {} running", names.join(", "))
        };
        format!("{}: {who}; {holders}", self.enforcement)
    }
}
