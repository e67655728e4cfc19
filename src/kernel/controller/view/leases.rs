//! Leases of exclusive groups, for people: who may act, and who is waited for.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::domain::{
    DeviceName, Epoch, GroupName, HolderName, HostName, PlaneName, Reason, Reasons, WallTime,
    reasons, whole_ms,
};
use crate::lease::{
    Exclusive, FencedBy, GroupLease, RegisteredHolder, Registration, RegistrationState,
};
use crate::ledger::Cluster;
use crate::switchover::Fencing;

/// What a person has to know of an agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Trouble {
    /// Its service was stopped, for its check failed.
    Stopped,
    /// Its check fails, and the service acts on.
    Failing,
    /// Nobody has heard it for so long.
    Silent(Duration),
}

impl Trouble {
    /// In a word.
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

/// The lease of an exclusive group: in `GET /v1/groups/{name}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct LeaseStatus {
    /// What keeps a plane from acting after its lease: `cooperative`, `bounded`, `strong`.
    pub enforcement: String,
    /// What a holder does that hears nothing: `stop`, or `keep` on until it is fenced.
    pub on_loss: String,
    /// The plane that may act; nobody may while a fence stands.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plane: Option<PlaneName>,
    /// At which epoch; while a fence stands, the newest that was.
    pub epoch: Epoch,
    /// The fence that stands.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fence: Option<FenceStatus>,
    /// Who may act there, or might still.
    pub holders: Vec<HolderStatus>,
    /// Agents that never said that they had stopped, though another plane was opened since: what they started may run on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unreturned: Vec<UnreturnedStatus>,
}

/// An agent that never said that it had stopped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct UnreturnedStatus {
    /// What it is called.
    pub name: HolderName,
    /// On which plane.
    pub plane: PlaneName,
    /// On which host.
    pub host: HostName,
}

/// A fence that stands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct FenceStatus {
    /// The plane that may act no more.
    pub plane: PlaneName,
    /// The entry of the log that fenced.
    pub index: u64,
    /// How many are waited for.
    pub left: usize,
    /// How long the end of every lease is waited for where these say nothing; absent where no time ends it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wait_ms: Option<u64>,
}

/// A process with a seat.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct HolderStatus {
    /// What it is called.
    pub name: HolderName,
    /// On which plane.
    pub plane: PlaneName,
    /// On which host.
    pub host: HostName,
    /// `live`, or `removed` and still waited for.
    pub standing: String,
    /// Whether it says that it acts at the epoch in force.
    pub acts: bool,
    /// What is the matter with it: `stopped` (its check failed, and it has stopped the service), `failing` (its check fails, and the
    /// service acts on) or `silent`; absent where nothing is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trouble: Option<String>,
    /// For how long nobody has heard it, where it is silent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silent_ms: Option<u64>,
    /// The fencing device that cuts off its host for this group; absent where none does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub device: Option<DeviceName>,
    /// Whether a device is asked to, for the fence that stands, and has not said that it did.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub device_asked: bool,
}

/// One attempt to make sure that nobody acts any more on a host of the plane that was fenced: in a switchover's record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct FencingRecord {
    /// Which host.
    pub host: HostName,
    /// Whether it is sure.
    pub done: bool,
    /// The device that was asked; absent where people say so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub device: Option<DeviceName>,
    /// Who certified it; absent where a device was asked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certified_by: Option<String>,
    /// Who approved of that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approved_by: Option<String>,
    /// What the device said, or the people gave as a reason.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub said: String,
    /// Wall clock of the leader that logged it.
    pub at: WallTime,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

impl From<&Fencing> for FencingRecord {
    fn from(fencing: &Fencing) -> Self {
        let Fencing { host, by, well, said, wall } = fencing;
        let (device, certified_by, approved_by) = match by.clone() {
            FencedBy::Device { device } => (Some(device), None, None),
            FencedBy::People { certified, approved } => (None, Some(certified), Some(approved)),
        };
        let reasons = Reasons::of("said", said);
        let (host, said, at) = (host.clone(), said.to_string(), *wall);
        Self { host, done: *well, device, certified_by, approved_by, said, at, reasons }
    }
}

/// Who is missing where the checks of the active plane pass, and what to do; nothing where an agent acts. Checks see what stands by,
/// too: that a plane is up does not say that anybody acts there.
pub(crate) fn who_is_missing(group: &GroupName, tenure: &GroupLease) -> Option<String> {
    let Some((plane, epoch)) = tenure.active() else {
        let plane = &tenure.fence_standing()?.plane;
        if tenure.awaits_certificate() {
            return Some(reasons::closed_by_restore(&group, &plane).to_string());
        }
        return Some(format!(
            "{group} has no active plane: {plane} is fenced; `biplane explain {group}` shows which hosts have not confirmed \
             that they stopped"
        ));
    };
    let start = format!("start `biplane agent` on its hosts, with [groups.{group}] in agent.toml");
    let is_agent = |(seat, known): (&RegisteredHolder, &Registration)| {
        seat.plane == *plane && !known.gateway && known.standing == RegistrationState::Live {}
    };
    let agents = tenure.seats().iter().any(is_agent);
    match tenure.acting(plane, epoch) {
        (0, _) => {
            Some(format!("{group} may run on {plane}, but no agent is registered there; {start}"))
        }
        (_, 0) => Some(format!(
            "{group} may run on {plane}, but no agent there has reported it as started; the agents' logs show the output of \
             their hooks"
        )),
        // That may be what is wanted, and it may be forgotten.
        _ if !agents => Some(format!(
            "the active plane is healthy, but only gateways hold its lease: no agent is registered there; if its service must \
             not run twice, {start}"
        )),
        _ => None,
    }
}

impl LeaseStatus {
    /// What the log says of it.
    pub(crate) fn new(
        config: &Cluster,
        group: &GroupName,
        settings: &Exclusive,
        tenure: &GroupLease,
        trouble: impl Fn(&RegisteredHolder, &Registration) -> Option<Trouble>,
    ) -> Self {
        let active = tenure.active();
        let millis = whole_ms(tenure.wait());
        let fence = tenure.fence_standing().map(|fence| FenceStatus {
            plane: fence.plane.clone(),
            index: fence.index,
            left: tenure.wait_set(&fence.plane).count(),
            wait_ms: (!tenure.keeps()).then_some(millis),
        });
        let holder = |(seat, known): (&RegisteredHolder, &Registration)| {
            let live = known.standing == RegistrationState::Live {};
            let trouble = trouble(seat, known);
            HolderStatus {
                name: seat.holder.name.clone(),
                plane: seat.plane.clone(),
                host: known.host.clone(),
                standing: if live { "live" } else { "removed" }.to_owned(),
                device: config.device_for(group, &known.host).map(|(device, _)| device.clone()),
                device_asked: tenure.asked(&known.host).is_some()
                    && tenure.fence_standing().is_some_and(|fence| fence.plane == seat.plane),
                silent_ms: trouble.as_ref().and_then(Trouble::silent_ms),
                trouble: trouble.map(|trouble| trouble.word().to_owned()),
                acts: active.is_some_and(|(plane, epoch)| {
                    *plane == seat.plane && known.acts == Some(epoch)
                }),
            }
        };
        Self {
            enforcement: settings.enforcement.as_str().to_owned(),
            // Who was granted a lease without an end has it until the next fence, whatever the settings say by now.
            on_loss: if settings.terms.keep || tenure.keeps() { "keep" } else { "stop" }.to_owned(),
            plane: active.map(|(plane, _)| plane.clone()),
            epoch: tenure.last(),
            fence,
            holders: tenure.seats().iter().map(holder).collect(),
            unreturned: Vec::new(),
        }
    }

    /// In a few words, for a table.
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
        // A gateway stands on both planes.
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
