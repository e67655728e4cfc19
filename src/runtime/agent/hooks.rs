//! Runs an agent's hooks, kills them, and records running hooks on disk.

use std::os::unix::fs::PermissionsExt as _;
use std::sync::{Arc, Mutex};

use biplane_io::agent::{
    Cgroups, HookCgroup, HookEnd, HookProcess, HookRun, RunningHooks, WaitingHook,
};
use biplane_io::telemetry::names::AGENT_HOOK_FAILURES;
use biplane_kernel::lease::HookKind;
use biplane_model::{Epoch, GroupName, Moment};

use crate::config::{AgentSettings, Hooks, KillHooksBy};
use tokio_util::sync::CancellationToken;

use super::late_units::hurry_units;
use super::{AgentError, locked};
use crate::clock::Clock;
use crate::limits::HOOK_NOTED;

/// A request from the agent's lease state machine to run a hook.
#[derive(Clone, Debug)]
pub(super) struct HookOrder {
    pub(super) group: GroupName,
    pub(super) hook: HookKind,
    pub(super) epoch: Option<Epoch>,
    pub(super) reason: &'static str,
    pub(super) by: Moment,
    /// Whether the primary that it starts must acknowledge no commit without the standby.
    pub(super) commits_wait: bool,
}

/// Runs the hooks of one agent.
#[derive(Debug)]
pub(super) struct HookRunner {
    /// It changes only by further groups.
    settings: Mutex<Arc<AgentSettings>>,
    cgroups: Option<Cgroups>,
    /// The record of running hooks. Only the process that has locked the data directory has it.
    begun: Option<Arc<Mutex<RunningHooks>>>,
}

/// Returns a problem if the program of a required hook is missing or not executable.
pub(super) fn missing_program(
    Hooks { activate, fence, state, follow, .. }: &Hooks,
) -> Option<String> {
    let runs = |program: &str| {
        std::fs::metadata(program)
            .is_ok_and(|found| found.is_file() && found.permissions().mode() & 0o111 != 0)
    };
    let required = [("activate", activate), ("fence", fence), ("state", state), ("follow", follow)];
    required.into_iter().find_map(|(hook, words)| {
        let program = words.first().filter(|program| !runs(program))?;
        Some(format!("its hook `{hook}` cannot run: there is no program {program}"))
    })
}

impl HookRunner {
    pub(super) fn settings(&self) -> Arc<AgentSettings> {
        Arc::clone(&locked(&self.settings))
    }

    pub(super) fn set_settings(&self, settings: Arc<AgentSettings>) {
        *locked(&self.settings) = settings;
    }

    pub(super) fn missing(&self, group: &GroupName) -> Option<String> {
        missing_program(self.settings().groups.get(group)?)
    }

    /// Creates the runner. It first kills hooks left by an earlier agent, so that none of them can
    /// start a service after this agent's first `fence` hook has stopped it.
    pub(super) async fn open(settings: Arc<AgentSettings>) -> Result<Self, AgentError> {
        let mut begun = RunningHooks::open(&settings.data_dir)?;
        for left in begun.end_left().await? {
            let group = left.group;
            let hook = left.hook.as_str();
            if left.ended {
                tracing::warn!(%group, hook, "an earlier agent left this hook running: it was killed");
            } else {
                tracing::error!(%group, hook, "an earlier agent left this hook running: it was killed, but is stuck in the kernel");
            }
        }
        let cgroups = match settings.kill_hooks_by {
            KillHooksBy::ProcessGroup => None,
            KillHooksBy::Cgroup => Some(Cgroups::make(&settings.data_dir)?),
            KillHooksBy::Auto => match Cgroups::make(&settings.data_dir) {
                Ok(cgroups) => Some(cgroups),
                Err(why) => {
                    tracing::warn!(
                        "processes that leave a hook's process group are not killed with it: {why}"
                    );
                    None
                }
            },
        };
        let hands = Self {
            settings: Mutex::new(settings),
            cgroups,
            begun: Some(Arc::new(Mutex::new(begun))),
        };
        tracing::info!(
            kill_hooks_by = hands.kill_by(),
            "hooks are killed as a {}",
            hands.kill_by()
        );
        Ok(hands)
    }

    /// Creates a runner for a process other than the agent. It writes nothing to disk.
    pub(super) const fn unrecorded(settings: Arc<AgentSettings>) -> Self {
        Self { settings: Mutex::new(settings), cgroups: None, begun: None }
    }

    /// Returns the `kill_hooks_by` method in effect.
    pub(super) const fn kill_by(&self) -> &'static str {
        match self.cgroups {
            Some(_) => KillHooksBy::Cgroup.as_str(),
            None => KillHooksBy::ProcessGroup.as_str(),
        }
    }

    /// Runs a hook until it ends or `kill` is cancelled.
    pub(super) async fn run(&self, order: HookOrder, kill: CancellationToken) -> HookEnd {
        let HookOrder { group, hook, reason, by, .. } = order.clone();
        let left = by.since(Clock.now());
        // `check` hooks run often, so their start and success are not logged at the info level.
        let often = hook == HookKind::Check;
        if !often {
            let left = (by != Moment::NEVER).then_some(tracing::field::debug(left));
            tracing::info!(%group, hook = hook.as_str(), left, "{reason}");
        }
        let end = self.execute(order, Vec::new(), kill).await;
        let name = hook.as_str();
        let output = &end.said;
        if end.well && often {
            tracing::debug!(%group, hook = name, said = output, "ended well");
        } else if end.well {
            tracing::info!(%group, hook = name, said = output, "ended well");
        } else {
            tracing::error!(%group, hook = name, said = output, "the hook failed: {}", end.how);
            let group = group.to_string();
            metrics::counter!(AGENT_HOOK_FAILURES, "group" => group, "hook" => name).increment(1);
        }
        end
    }

    /// Like [`Self::run`], but logs nothing, and adds the variables in `extra`.
    pub(super) async fn execute(
        &self,
        order: HookOrder,
        extra: Vec<(&'static str, String)>,
        kill: CancellationToken,
    ) -> HookEnd {
        let program = self.program(&order.group, order.hook);
        self.execute_program(order, program, extra, kill).await
    }

    /// Like [`Self::execute`], for the hook of one of the group's stores.
    pub(super) async fn execute_program(
        &self,
        order: HookOrder,
        program: Vec<String>,
        extra: Vec<(&'static str, String)>,
        kill: CancellationToken,
    ) -> HookEnd {
        let environment = [self.environment(&order), extra].concat();
        let HookOrder { group, hook, by, .. } = order;
        let cgroup = self.cgroup(&group, hook);
        match WaitingHook::begin(HookRun { hook, program, environment, cgroup }) {
            Ok(waiting) if hook == HookKind::Fence => {
                let hurry = hurry_units(waiting.process().pid, by);
                tokio::select! {
                    end = self.run_noted(&group, waiting, by, kill) => end,
                    never = hurry => match never {},
                }
            }
            Ok(waiting) => self.run_noted(&group, waiting, by, kill).await,
            Err(end) => end,
        }
    }

    /// Returns the variables that every hook gets.
    pub(super) fn environment(&self, order: &HookOrder) -> Vec<(&'static str, String)> {
        // One program turns synchronous commits both on and off.
        let hook = match order.hook {
            HookKind::Asynchronous => HookKind::Synchronous,
            hook => hook,
        };
        vec![
            ("BIPLANE_GROUP", order.group.to_string()),
            ("BIPLANE_PLANE", self.settings().plane.to_string()),
            ("BIPLANE_HOOK", hook.as_str().to_owned()),
            ("BIPLANE_EPOCH", order.epoch.map(|epoch| epoch.to_string()).unwrap_or_default()),
            ("BIPLANE_REASON", order.reason.to_owned()),
            ("BIPLANE_DEADLINE_MS", order.by.since(Clock.now()).as_millis().to_string()),
        ]
    }

    /// Returns a hook's program and arguments, or nothing if it is not configured.
    pub(super) fn program(&self, group: &GroupName, hook: HookKind) -> Vec<String> {
        self.settings().groups.get(group).map(|it| it.program(hook).to_vec()).unwrap_or_default()
    }

    pub(super) fn has(&self, group: &GroupName, hook: HookKind) -> bool {
        !self.program(group, hook).is_empty()
    }

    fn cgroup(&self, group: &GroupName, hook: HookKind) -> Option<HookCgroup> {
        // A database's server outlives the hook that started it, and changes its role. A later hook
        // that fails must not kill it.
        if self.settings().databases.contains_key(group) {
            return None;
        }
        let made = self.cgroups.as_ref()?.of_hook(group, hook);
        made.inspect_err(|error| tracing::warn!(%group, "a hook runs without a cgroup: {error}"))
            .ok()
    }

    /// Runs a hook after recording its process on disk.
    async fn run_noted(
        &self,
        group: &GroupName,
        waiting: WaitingHook,
        by: Moment,
        kill: CancellationToken,
    ) -> HookEnd {
        let hook = waiting.process().hook;
        // A `check` hook changes nothing, so it may outlive its agent and needs no record.
        let Some(begun) = self.begun.clone().filter(|_| hook != HookKind::Check) else {
            return waiting.run(kill).await;
        };
        let end = match self.record_start(group, waiting.process(), by, &kill).await {
            Ok(()) => waiting.run(kill).await,
            Err(why) => HookEnd::not_run(&why),
        };
        let name = group.clone();
        let ended = tokio::task::spawn_blocking(move || locked(&begun).ended(&name));
        if let Ok(Ok(Err(why))) = tokio::time::timeout(HOOK_NOTED, ended).await {
            tracing::warn!(%group, hook = hook.as_str(), "cannot record that the hook ended: {why}");
        }
        end
    }

    /// Records the hook's process on disk. An error means that the hook must not run.
    async fn record_start(
        &self,
        group: &GroupName,
        process: &HookProcess,
        by: Moment,
        kill: &CancellationToken,
    ) -> Result<(), String> {
        let noted = self.begins(group.clone(), process.clone());
        if process.hook != HookKind::Activate {
            // A hook that stops a service must not be blocked by the disk.
            if let Ok(Err(why)) = tokio::time::timeout(HOOK_NOTED, noted).await {
                let hook = process.hook.as_str();
                tracing::warn!(%group, hook, "cannot record that the hook runs: {why}");
            }
            return Ok(());
        }
        // The write may have taken long. Do not start a service after the deadline.
        let noted = kill.run_until_cancelled(noted).await.filter(|_| Clock.now() < by);
        noted
            .ok_or_else(|| "its deadline has passed".to_owned())?
            .map_err(|why| format!("cannot record that the hook runs: {why}"))
    }

    async fn begins(&self, group: GroupName, process: HookProcess) -> Result<(), String> {
        let Some(begun) = self.begun.clone() else { return Ok(()) };
        let write = move || locked(&begun).begins(&group, process);
        let written =
            tokio::task::spawn_blocking(write).await.map_err(|error| error.to_string())?;
        written.map_err(|error| error.to_string())
    }

    /// Removes the cgroups. No hook may be running.
    pub(super) fn close(&self) {
        if let Some(cgroups) = &self.cgroups {
            cgroups.remove();
        }
    }
}
