//! The engine of a store that the user's hooks control, in `[databases.NAME]` of `agent.toml`.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use biplane_database::{Engine, EngineError, Finding, Severity, Topology};
use biplane_io::agent::query_hook;
use biplane_kernel::lease::HookKind;
use biplane_model::{DatabaseRole, DatabaseState, Epoch, GroupName};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::queries::{parse_marks, parse_state, query_order};
use crate::agent::hooks::{HookOrder, HookRunner, missing_program};
use crate::agent::locked;
use crate::config::Hooks;
use crate::limits::{MARK_TIMEOUT, STATE_TIMEOUT};

type Variables = Vec<(&'static str, String)>;

#[derive(Debug)]
pub(super) struct HookEngine {
    group: GroupName,
    hooks: Hooks,
    runner: Arc<HookRunner>,
    /// The step that the group is taking.
    order: Mutex<Option<HookOrder>>,
    /// The servers' addresses, as the last step has given them.
    endpoints: Mutex<Variables>,
}

impl HookEngine {
    pub(super) fn new(group: GroupName, hooks: Hooks, runner: Arc<HookRunner>) -> Self {
        Self { group, hooks, runner, order: Mutex::default(), endpoints: Mutex::default() }
    }

    pub(super) fn begin(&self, order: &HookOrder) {
        *locked(&self.order) = Some(order.clone());
    }

    pub(super) fn has(&self, hook: HookKind) -> bool {
        !self.hooks.program(hook).is_empty()
    }

    /// Takes addresses that `secret_hosts` allows.
    pub(super) fn set_topology(&self, Topology { own, other, .. }: &Topology) {
        *locked(&self.endpoints) = vec![
            ("BIPLANE_OWN_ENDPOINT", own.to_string()),
            ("BIPLANE_OTHER_ENDPOINT", other.to_string()),
        ];
    }

    async fn step(
        &self,
        hook: HookKind,
        argument: Option<(&'static str, String)>,
    ) -> Result<(), EngineError> {
        let order = locked(&self.order)
            .clone()
            .ok_or_else(|| EngineError("no step has begun: this is a bug".to_owned()))?;
        let variables = locked(&self.endpoints).iter().cloned().chain(argument).collect();
        let (runner, program, kill) =
            (Arc::clone(&self.runner), self.hooks.program(hook).to_vec(), CancellationToken::new());
        // An engine's step is cancelled by dropping it, but killing a hook's processes takes a task.
        let _kill_on_drop = kill.clone().drop_guard();
        let run = async move {
            runner.execute_program(HookOrder { hook, ..order }, program, variables, kill).await
        };
        let end = tokio::spawn(run).await.map_err(|error| EngineError(error.to_string()))?;
        end.into_result().map_err(EngineError)
    }

    async fn query(
        &self,
        hook: HookKind,
        epoch: Option<Epoch>,
        limit: Duration,
        argument: Option<(&'static str, String)>,
    ) -> Result<String, String> {
        let mut variables = self.runner.environment(&query_order(&self.group, hook, epoch, limit));
        variables.extend(locked(&self.endpoints).iter().cloned().chain(argument));
        query_hook(self.hooks.program(hook), &variables).await
    }
}

#[async_trait]
impl Engine for HookEngine {
    async fn state(&self) -> DatabaseState {
        let (role, why) =
            match timeout(STATE_TIMEOUT, self.query(HookKind::State, None, STATE_TIMEOUT, None))
                .await
            {
                Ok(printed) => match printed.and_then(|it| parse_state(&it)) {
                    Ok(state) => return state,
                    Err(why) => (DatabaseRole::Unknown, why),
                },
                Err(_) => {
                    (DatabaseRole::Unresponsive, format!("no answer within {STATE_TIMEOUT:?}"))
                }
            };
        DatabaseState { note: Some(format!("state: {why}")), ..DatabaseState::of_role(role) }
    }

    async fn fence(&self) -> Result<(), EngineError> {
        self.step(HookKind::Fence, None).await
    }

    async fn deactivate(&self) -> Result<(), EngineError> {
        self.step(
            if self.has(HookKind::Deactivate) { HookKind::Deactivate } else { HookKind::Fence },
            None,
        )
        .await
    }

    async fn activate(&self, _: &Topology) -> Result<(), EngineError> {
        self.step(HookKind::Activate, None).await
    }

    async fn follow(&self, _: &Topology, discard: Option<&str>) -> Result<(), EngineError> {
        self.step(
            HookKind::Follow,
            Some(("BIPLANE_DISCARD", discard.unwrap_or_default().to_owned())),
        )
        .await
    }

    async fn set_synchronous(&self, on: bool) -> Result<(), EngineError> {
        let (hook, word) =
            if on { (HookKind::Synchronous, "on") } else { (HookKind::Asynchronous, "off") };
        self.step(hook, Some(("BIPLANE_SYNCHRONOUS", word.to_owned()))).await
    }

    async fn mark(&self, drill: &str, epoch: Epoch) -> Result<BTreeSet<Epoch>, EngineError> {
        let printed = self
            .query(
                HookKind::Mark,
                Some(epoch),
                MARK_TIMEOUT,
                Some(("BIPLANE_DRILL", drill.to_owned())),
            )
            .await;
        printed.and_then(|it| parse_marks(&it)).map_err(EngineError)
    }

    async fn preflight(&self, topology: &Topology) -> Vec<Finding> {
        let text =
            "there is no hook `mark`, so a drill cannot prove that no write is lost".to_owned();
        let unmarked = Finding {
            severity: Severity::Warning,
            text,
            advice: "add the hook to agent.toml".to_owned(),
        };
        self.review(topology)
            .await
            .into_iter()
            .chain((!self.has(HookKind::Mark)).then_some(unmarked))
            .collect()
    }

    async fn review(&self, _: &Topology) -> Vec<Finding> {
        let advice = "correct the path in agent.toml".to_owned();
        Vec::from_iter(missing_program(&self.hooks).map(|text| Finding {
            severity: Severity::Error,
            text,
            advice,
        }))
    }

    fn directories(&self) -> Vec<PathBuf> {
        Vec::new()
    }
}
