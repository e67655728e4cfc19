//! Reads a database's state, and writes the test rows of drills. Both run beside the other steps.

use std::collections::BTreeSet;
use std::panic::AssertUnwindSafe;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use biplane_database::Finding;
use biplane_io::agent::query_hook;
use biplane_kernel::lease::limits::MOVE_PREPARED_WITHIN;
use biplane_kernel::lease::{Agent, AgentInput, HookKind};
use biplane_model::{DatabaseRole, DatabaseState, Epoch, GroupName, LocalFacts};
use futures_util::FutureExt as _;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use tokio_util::task::AbortOnDropHandle;

use super::Database;
use crate::agent::hooks::HookOrder;
use crate::agent::locked;
use crate::clock::Clock;
use crate::limits::{
    AGENT_POLL_EVERY, ENGINE_STATE_TIMEOUT, MARK_RETRY, MARK_TIMEOUT, STATE_TIMEOUT,
};

/// Time for which a reading waits for the first check of what a planned move would leave behind.
const FIRST_CHECK: Duration = Duration::from_millis(200);
/// Pause between two such checks.
const CHECK_AGAIN: Duration = Duration::from_millis(500);

/// The engine's work for a planned move, before that holds users.
#[derive(Debug)]
pub(super) struct Preparation {
    /// The log index of the move.
    index: u64,
    task: JoinHandle<()>,
    /// What the move would leave behind, once the engine has said so.
    left_behind: watch::Receiver<Option<Vec<Finding>>>,
    /// Repeats that question beside the readings, because a slow reading ends the guarantee.
    _checks: AbortOnDropHandle<()>,
}

impl Database {
    /// Returns the state for the state machine. A step that keeps failing explains itself in the
    /// note, because operators see that in `biplane status`.
    pub(in crate::agent) async fn noted_state(&self) -> DatabaseState {
        // Read first, so that the state is newer than the order's effect.
        let obeyed = *locked(&self.obeyed);
        let mut state = DatabaseState { obeyed, ..self.state().await };
        self.was_primary.store(state.role == DatabaseRole::Primary, Ordering::Relaxed);
        self.answer_catch_up(&mut state).await;
        state.concerns.extend(self.storage_concern());
        state.concerns.extend(self.unlisted_endpoint());
        locked(&self.review).complete(&mut state);
        // A `follow` that failed is out of date once the standby streams, unless an order is open.
        let has_followed = state.streaming && self.open_order().is_none();
        let failure = locked(&self.failure).clone();
        let failure = failure.filter(|(hook, _)| !(has_followed && *hook == HookKind::Follow));
        if let Some((hook, why)) = failure {
            state.note = Some(match state.note.filter(|it| !it.is_empty() && !why.contains(it)) {
                None => format!("{}: {why}", hook.as_str()),
                // The engine's note names the stage, and would read as progress.
                Some(_) if state.role == DatabaseRole::Rejoining => {
                    format!("the last attempt failed: {why}")
                }
                Some(note) => format!("{}: {why}; {note}", hook.as_str()),
            });
        }
        state.bounded()
    }

    /// Tells a planned move whether the primary's archive works, and what would stay behind. Reviews find both only later.
    async fn answer_catch_up(&self, state: &mut DatabaseState) {
        let Some(index) = self.cluster().and_then(|it| it.catch_up) else {
            *locked(&self.preparation) = None;
            return;
        };
        if state.role != DatabaseRole::Primary {
            return;
        }
        let mut checked = self.begin_preparation(index);
        let archive = async {
            let Some(engine) = &self.engine else { return Ok(None) };
            timeout(ENGINE_STATE_TIMEOUT / 3, engine.archive_failure()).await
        };
        let first_check =
            async { drop(timeout(FIRST_CHECK, checked.wait_for(Option::is_some)).await) };
        let (failure, ()) = tokio::join!(archive, first_check);
        match checked.borrow().clone() {
            Some(found) => {
                state.concerns.extend(found.into_iter().filter_map(Finding::into_concern))
            }
            // The move waits for the standby to reach a position from after its beginning.
            None => state.position = None,
        }
        match failure {
            Ok(Some(concern)) if !state.concerns.contains(&concern) => {
                state.concerns.insert(0, concern)
            }
            Ok(None) => state.obeyed = Some(index),
            Ok(Some(_)) | Err(_) => {}
        }
    }

    /// Returns what the move would leave behind.
    fn begin_preparation(&self, index: u64) -> watch::Receiver<Option<Vec<Finding>>> {
        let mut preparation = locked(&self.preparation);
        if let Some(known) = preparation.as_ref().filter(|it| it.index == index) {
            return known.left_behind.clone();
        }
        let (engine, (found, left_behind)) = (self.engine.clone(), watch::channel(None));
        let _checks = AbortOnDropHandle::new(tokio::spawn(async move {
            let Some(engine) = engine else { return drop(found.send_replace(Some(Vec::new()))) };
            loop {
                found.send_replace(Some(engine.left_behind().await));
                sleep(CHECK_AGAIN).await;
            }
        }));
        let (engine, group) = (self.engine.clone(), self.group.clone());
        let task = tokio::spawn(async move {
            let Some(engine) = engine else { return };
            if let Ok(Err(error)) = timeout(MOVE_PREPARED_WITHIN, engine.prepare_move()).await {
                tracing::debug!(%group, %error, "the planned move is not prepared, so its stop may take longer");
            }
        });
        *preparation = Some(Preparation { index, task, left_behind: left_behind.clone(), _checks });
        left_behind
    }

    /// Returns what the engine knows beside the last state.
    pub(in crate::agent) fn local_facts(&self) -> LocalFacts {
        let of_engine = self.engine.as_ref().map(|it| it.local_facts()).unwrap_or_default();
        let prepared_for = locked(&self.preparation)
            .as_ref()
            .filter(|it| it.task.is_finished())
            .map(|it| it.index);
        LocalFacts { is_disk_stuck: self.is_disk_stuck(), prepared_for, ..of_engine }
    }

    /// Reads the server's state. This always ends, and describes a failure by role and note.
    pub(super) async fn state(&self) -> DatabaseState {
        let limit = if self.engine.is_some() { ENGINE_STATE_TIMEOUT } else { STATE_TIMEOUT };
        let read = async {
            match &self.engine {
                Some(engine) => Ok(engine.state().await),
                None => {
                    let order = query_order(&self.group, HookKind::State, None, STATE_TIMEOUT);
                    parse_state(&self.query(&order, None).await?)
                }
            }
        };
        let (role, note) = match timeout(limit, AssertUnwindSafe(read).catch_unwind()).await {
            Ok(Ok(Ok(state))) => return state,
            Ok(Ok(Err(why))) => (DatabaseRole::Unknown, why),
            Ok(Err(_)) => (DatabaseRole::Unknown, "it ended in a panic: this is a bug".to_owned()),
            Err(_) => (DatabaseRole::Unresponsive, format!("no answer within {limit:?}")),
        };
        DatabaseState { note: Some(format!("state: {note}")), ..DatabaseState::of_role(role) }
    }

    /// Writes one test row for each drill and each epoch at which this server is the primary. Runs
    /// until the future is dropped.
    pub(in crate::agent) async fn mark_drills(
        self: Arc<Self>,
        machine: Arc<Mutex<Agent>>,
        inputs: mpsc::Sender<AgentInput>,
    ) {
        let group = &self.group;
        let mut marked: Option<(String, Epoch)> = None;
        let mut last_failure = None;
        while self.can(HookKind::Mark) {
            sleep(AGENT_POLL_EVERY).await;
            let drill = self.cluster().and_then(|database| database.drill);
            // The rows of one drill must not be reported for the next one.
            if marked.take_if(|(last, _)| drill.as_ref() != Some(&*last)).is_some() {
                let marks = BTreeSet::new();
                let _ = inputs.send(AgentInput::Marked { group: group.clone(), marks }).await;
            }
            let epoch = locked(&machine).right(group, Clock.now()).map(|right| right.epoch);
            let due = drill.zip(epoch).filter(|due| marked.as_ref() != Some(due));
            let Some((drill, epoch)) = due else { continue };
            let marks = timeout(MARK_TIMEOUT, self.mark(&drill, epoch)).await;
            match marks.unwrap_or_else(|_| Err(format!("no answer within {MARK_TIMEOUT:?}"))) {
                Ok(marks) => {
                    (marked, last_failure) = (Some((drill, epoch)), None);
                    let _ = inputs.send(AgentInput::Marked { group: group.clone(), marks }).await;
                }
                Err(why) => {
                    if last_failure.replace(why.clone()).as_ref() != Some(&why) {
                        tracing::error!(%group, "cannot write the drill's test row: {why}; trying again");
                    }
                    sleep(MARK_RETRY).await;
                }
            }
        }
    }

    async fn mark(&self, drill: &str, epoch: Epoch) -> Result<BTreeSet<Epoch>, String> {
        if let Some(engine) = &self.engine {
            return engine.mark(drill, epoch).await.map_err(|error| error.0);
        }
        let order = query_order(&self.group, HookKind::Mark, Some(epoch), MARK_TIMEOUT);
        parse_marks(&self.query(&order, Some(("BIPLANE_DRILL", drill.to_owned()))).await?)
    }

    async fn query(
        &self,
        order: &HookOrder,
        argument: Option<(&'static str, String)>,
    ) -> Result<String, String> {
        let mut environment = self.hooks.environment(order);
        environment.extend(self.environment().into_iter().chain(argument));
        query_hook(&self.hooks.program(&self.group, order.hook), &environment).await
    }
}

pub(super) fn query_order(
    group: &GroupName,
    hook: HookKind,
    epoch: Option<Epoch>,
    time: Duration,
) -> HookOrder {
    let reason = if hook == HookKind::Mark { "a drill runs" } else { "its state is read" };
    HookOrder {
        group: group.clone(),
        hook,
        epoch,
        reason,
        by: Clock.now() + time,
        commits_wait: false,
    }
}

pub(super) fn parse_state(printed: &str) -> Result<DatabaseState, String> {
    serde_json::from_str(printed).map_err(|error| {
        format!("the hook must print JSON such as {{\"role\":\"stopped\"}}: {error}")
    })
}

pub(super) fn parse_marks(printed: &str) -> Result<BTreeSet<Epoch>, String> {
    let lines = printed.lines().map(str::trim).filter(|line| !line.is_empty());
    let why = "the hook `mark` must print one epoch on each line, and nothing else";
    lines.map(|line| line.parse().map_err(|_| why.to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hook_output_may_have_windows_line_ends_but_no_other_text() {
        let state = parse_state("{\"role\":\"standby\",\r\n\"position\":7}\r\n").unwrap();
        assert_eq!((state.role, state.position), (DatabaseRole::Standby, Some(7)));
        for printed in ["", "standby", "{}", "{\"role\":\"master\"}", "{\"role\":\"primary\"} x"] {
            assert!(parse_state(printed).is_err(), "{printed}");
        }
        assert_eq!(parse_marks("1.2\r\n\r\n1.3\r\n").unwrap().len(), 2);
        assert!(parse_marks("1.2\nOK\n").is_err());
    }
}
