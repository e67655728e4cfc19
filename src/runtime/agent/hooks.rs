//! Runs an agent's hooks, kills them, and records running hooks on disk.

use std::os::unix::fs::PermissionsExt as _;
use std::sync::{Arc, Mutex};

use biplane_config::{AgentSettings, Hooks, KillHooksBy};
use biplane_edge::agent::{
    Cgroups, HookCgroup, HookEnd, HookProcess, HookRun, RunningHooks, WaitingHook,
};
use biplane_edge::telemetry::names::AGENT_HOOK_FAILURES;
use biplane_kernel::domain::{Epoch, GroupName, Moment};
use biplane_kernel::lease::HookKind;
use tokio_util::sync::CancellationToken;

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
}

/// Runs the hooks of one agent.
#[derive(Debug)]
pub(super) struct HookRunner {
    settings: Arc<AgentSettings>,
    cgroups: Option<Cgroups>,
    begun: Arc<Mutex<RunningHooks>>,
}

impl HookRunner {
    /// Returns a problem if the group's `activate` or `fence` program is missing or not executable.
    pub(super) fn missing(&self, group: &GroupName) -> Option<String> {
        let Hooks { activate, fence, .. } = self.settings.groups.get(group)?;
        let runs = |program: &str| {
            std::fs::metadata(program)
                .is_ok_and(|found| found.is_file() && found.permissions().mode() & 0o111 != 0)
        };
        [("activate", activate), ("fence", fence)].into_iter().find_map(|(hook, words)| {
            let program = words.first().filter(|program| !runs(program))?;
            Some(format!("its hook `{hook}` cannot run: there is no program {program}"))
        })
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
        let hands = Self { settings, cgroups, begun: Arc::new(Mutex::new(begun)) };
        tracing::info!(
            kill_hooks_by = hands.kill_by(),
            "hooks are killed as a {}",
            hands.kill_by()
        );
        Ok(hands)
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
        let HookOrder { group, hook, epoch, reason, by } = order;
        let left = by.since(Clock.now());
        // `check` hooks run often, so their start and success are not logged at the info level.
        let often = hook == HookKind::Check;
        if !often {
            let left = (by != Moment::NEVER).then_some(tracing::field::debug(left));
            tracing::info!(%group, hook = hook.as_str(), left, "{reason}");
        }
        let environment = vec![
            ("BIPLANE_GROUP", group.to_string()),
            ("BIPLANE_PLANE", self.settings.plane.to_string()),
            ("BIPLANE_HOOK", hook.as_str().to_owned()),
            ("BIPLANE_EPOCH", epoch.map(|epoch| epoch.to_string()).unwrap_or_default()),
            ("BIPLANE_REASON", reason.to_owned()),
            ("BIPLANE_DEADLINE_MS", left.as_millis().to_string()),
        ];
        let program = self.settings.groups.get(&group).map(|hooks| program(hooks, hook));
        let program = program.unwrap_or_default();
        let cgroup = self.cgroup(&group, hook);
        let end = match WaitingHook::begin(HookRun { hook, program, environment, cgroup }) {
            Ok(waiting) => self.run_noted(&group, waiting, by, kill).await,
            Err(end) => end,
        };
        let name = hook.as_str();
        let said = &end.said;
        if end.well && often {
            tracing::debug!(%group, hook = name, said, "ended well");
        } else if end.well {
            tracing::info!(%group, hook = name, said, "ended well");
        } else {
            tracing::error!(%group, hook = name, said, "the hook failed: {}", end.how);
            let group = group.to_string();
            metrics::counter!(AGENT_HOOK_FAILURES, "group" => group, "hook" => name).increment(1);
        }
        end
    }

    /// Runs the `fence` hook of every group in turn.
    pub(super) async fn fence_all(&self) {
        for group in self.settings.groups.keys().cloned() {
            let hook = HookKind::Fence;
            let epoch = None;
            let reason = "the agent cannot start";
            let by = Clock.now() + self.settings.first_fence;
            let kill = CancellationToken::new();
            let late = kill.clone();
            let run = self.run(HookOrder { group, hook, epoch, reason, by }, kill);
            tokio::pin!(run);
            if tokio::time::timeout(self.settings.first_fence, &mut run).await.is_err() {
                late.cancel();
                run.await;
            }
        }
    }

    fn cgroup(&self, group: &GroupName, hook: HookKind) -> Option<HookCgroup> {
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
        if hook == HookKind::Check {
            // A `check` hook changes nothing, so it may outlive its agent and needs no record.
            return waiting.run(kill).await;
        }
        let end = match self.record_start(group, waiting.process(), by, &kill).await {
            Ok(()) => waiting.run(kill).await,
            Err(why) => HookEnd::not_run(&why),
        };
        let begun = Arc::clone(&self.begun);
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
        let begun = Arc::clone(&self.begun);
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

fn program(hooks: &Hooks, hook: HookKind) -> Vec<String> {
    match hook {
        HookKind::Activate => hooks.activate.clone(),
        HookKind::Deactivate => hooks.deactivate.clone(),
        HookKind::Fence => hooks.fence.clone(),
        HookKind::Check => hooks.check.clone(),
    }
}
