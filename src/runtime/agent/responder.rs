//! Answers the queries that applications and operators send to an agent.

use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use biplane_io::agent::{
    AgentStatus, AgentStatusSource, GroupStatus, MayAct, PeerKey, Ready, Signed,
};
use biplane_io::packet_filter::KernelGate;
use biplane_io::telemetry::Metrics;
use biplane_io::telemetry::names::{AGENT_ACTING, AGENT_CHECK_FAILING, AGENT_DATABASE_ROLE};
use biplane_kernel::lease::{Agent, Phase};
use biplane_model::{DatabaseRole, GroupName, HolderName, PlaneName, whole_ms};
use futures_util::future::BoxFuture;
use tokio::time::Instant;

use super::database::{Databases, answer_peer};
use super::disk::DiskWatch;
use super::group::{Group, Groups};
use super::hooks::HookRunner;
use super::unheld::UnholdableGroups;
use super::watchdog::AgentWatchdog;
use super::{guard, locked};
use crate::clock::Clock;
use crate::holder_client::{LastRequestError, OccupiedGroups};
use crate::packet_filter as kernel_gate;

/// What an agent runs. A reload can add to it.
#[derive(Clone, Debug, Default)]
pub(super) struct Held {
    pub(super) groups: Groups,
    pub(super) databases: Databases,
    /// The key of an agent that has a database.
    pub(super) key: Option<Arc<PeerKey>>,
}

/// The source of an agent's responses. Each response uses a fresh clock reading.
#[derive(Debug)]
pub(super) struct AgentResponder {
    pub(super) machine: Arc<Mutex<Agent>>,
    pub(super) name: HolderName,
    pub(super) plane: PlaneName,
    pub(super) hooks: Arc<HookRunner>,
    pub(super) data_dir: PathBuf,
    pub(super) held: Arc<Mutex<Held>>,
    pub(super) disk: DiskWatch,
    pub(super) occupied: OccupiedGroups,
    pub(super) watchdog: Arc<AgentWatchdog>,
    pub(super) gate: Option<KernelGate>,
    pub(super) unheld: Arc<UnholdableGroups>,
    pub(super) last_error: LastRequestError,
    pub(super) metrics: Option<Metrics>,
}

impl AgentResponder {
    fn group(&self, name: &GroupName) -> Option<Arc<Group>> {
        locked(&self.held).groups.get(name).cloned()
    }

    /// Returns why the group's processes could not be started here.
    fn missing(&self, group: &GroupName) -> Option<String> {
        self.hooks.missing(group).or_else(|| self.group(group)?.problem())
    }

    /// Returns why the agent cannot hold the group's lease, if it cannot.
    fn obstacle(&self, group: &GroupName) -> Option<String> {
        self.unheld.why(group).or_else(|| locked(&self.occupied).get(group).cloned())
    }

    fn permission(&self, machine: &Agent, group: &GroupName, phase: Phase) -> MayAct {
        let now = Clock.now();
        let right = machine.right(group, now);
        MayAct {
            group: group.clone(),
            plane: self.plane.clone(),
            may_act: right.is_some(),
            epoch: right.map(|right| right.epoch),
            for_ms: right.map(|right| whole_ms(right.until.since(now))),
            phase: phase.as_str().to_owned(),
        }
    }
}

impl AgentStatusSource for AgentResponder {
    fn may_act(&self, group: &GroupName) -> Option<MayAct> {
        let machine = locked(&self.machine);
        let (_, phase) = machine.phases().find(|(name, _)| *name == group)?;
        Some(self.permission(&machine, group, phase))
    }

    fn time_to_start(&self, group: &GroupName) -> Duration {
        locked(&self.machine).time_to_start(group, Clock.now())
    }

    fn ready(&self, group: &GroupName) -> Option<Ready> {
        let (ready, acts, is_broken) = {
            let machine = locked(&self.machine);
            let acts = machine.right(group, Clock.now()).is_some();
            (machine.readiness(group, Clock.now())?, acts, machine.has_broken_application(group))
        };
        // Report a missing hook program while this agent is on standby. Otherwise it would be
        // noticed only during a switchover, after the other plane has stopped the service.
        let missing = self.missing(group).filter(|_| !acts);
        let why = match ready {
            Ok(()) => {
                missing.or_else(|| locked(&self.occupied).get(group).cloned().filter(|_| !acts))
            }
            Err(why) => self.obstacle(group).or(missing).or_else(|| {
                let error = self.group(group).and_then(|it| it.error()).filter(|_| acts);
                Some(error.map_or_else(|| why.to_owned(), |error| format!("{why}: {error}")))
            }),
        };
        let why = why.or_else(|| self.group(group)?.database.as_ref()?.why_unwritable());
        let group = group.clone();
        let plane = self.plane.clone();
        Some(Ready {
            group,
            plane,
            ready: why.is_none(),
            is_verdict: is_broken && why.is_some(),
            why,
        })
    }

    fn all(&self) -> Vec<MayAct> {
        let machine = locked(&self.machine);
        machine.phases().map(|(group, phase)| self.permission(&machine, group, phase)).collect()
    }

    fn status(&self) -> AgentStatus {
        let guard = (!locked(&self.held).groups.is_empty()).then(|| guard::runs(&self.data_dir));
        let machine = locked(&self.machine);
        let group = |(group, phase)| GroupStatus {
            may: self.permission(&machine, group, phase),
            problem: self.obstacle(group).or_else(|| self.missing(group)),
            check: machine.is_well(group).map(|well| if well { "well" } else { "failing" }),
            watched: machine.is_watched(group),
            kernel_gate: self
                .gate
                .as_ref()
                .and_then(|gate| Some(gate.status(&(group.clone(), self.plane.clone()))?.as_str())),
            database: machine.database_state(group).cloned(),
        };
        AgentStatus {
            name: self.name.clone(),
            plane: self.plane.clone(),
            problem: (locked(&self.last_error).clone())
                .or_else(|| self.disk.concern().map(|it| it.to_string())),
            kill_hooks_by: self.hooks.kill_by(),
            watchdog: self.watchdog.status(),
            guard,
            groups: machine.phases().map(group).collect(),
        }
    }

    fn metrics(&self) -> String {
        let Some(metrics) = &self.metrics else { return String::new() };
        let bool = |value| f64::from(u8::from(value));
        for GroupStatus { may, check, database, .. } in self.status().groups {
            let group = may.group.to_string();
            if let Some(state) = database {
                for role in DatabaseRole::ALL {
                    metrics::gauge!(AGENT_DATABASE_ROLE, "group" => group.clone(), "role" => role.as_str())
                        .set(bool(role == state.role));
                }
            }
            metrics::gauge!(AGENT_ACTING, "group" => group.clone()).set(bool(may.may_act));
            metrics::gauge!(AGENT_CHECK_FAILING, "group" => group)
                .set(bool(check == Some("failing")));
        }
        if let Some(gate) = &self.gate {
            kernel_gate::observe(gate);
        }
        metrics.render()
    }

    fn confirm(
        &self,
        group: &GroupName,
        answered_at: Instant,
    ) -> BoxFuture<'static, Result<(), String>> {
        let acts = locked(&self.machine)
            .phases()
            .any(|(name, phase)| name == group && matches!(phase, Phase::Acting { .. }));
        let database = locked(&self.held).databases.get(group).cloned().filter(|_| acts);
        Box::pin(async move {
            database.ok_or("it does not run the group now")?.confirm(answered_at).await
        })
    }

    fn peer(&self, request: &Signed) -> Option<Signed> {
        let Held { databases, key, .. } = locked(&self.held).clone();
        answer_peer(&self.machine, &databases, key.as_ref()?, request)
    }
}
