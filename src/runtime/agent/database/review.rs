//! Repeats the checks of `biplane database check` while the agent runs, and keeps their results.
//!
//! The checks compare a primary with its standby, so their results count only while replication
//! runs. At other times, the lack of a guarantee tells operators what is wrong.

use std::sync::Arc;
use std::time::Duration;

use biplane_database::Finding;
use biplane_model::{Concern, ConcernKind, DatabaseRole, DatabaseState, Epoch, Moment};
use tokio::time::sleep;

use super::Database;
use crate::agent::locked;
use crate::clock::Clock;
use crate::limits::{AGENT_POLL_EVERY, REVIEW_AGAIN, REVIEW_EVERY, STATE_TIMEOUT};

/// The pause between two reviews is at least this many times as long as one takes.
const IDLE_FACTOR: u32 = 10;

/// The results of the last review, and what they depend on.
#[derive(Debug, Default)]
pub(super) struct Review {
    concerns: Vec<Concern>,
    role: DatabaseRole,
    /// The last time at which either server was seen streaming as the standby.
    streamed: Option<Moment>,
    /// Grows whenever replication was interrupted.
    interruptions: u64,
}

impl Review {
    fn is_replicating(&self) -> bool {
        matches!(self.role, DatabaseRole::Primary | DatabaseRole::Standby)
            && self.streamed.is_some_and(|at| Clock.now().since(at) < STATE_TIMEOUT)
    }

    fn interrupt(&mut self) {
        (self.streamed, self.interruptions) = (None, self.interruptions + 1);
        self.concerns.clear();
    }

    /// Takes the state of this agent's server, and adds the concerns that it lacks.
    pub(super) fn complete(&mut self, state: &mut DatabaseState) {
        if std::mem::replace(&mut self.role, state.role) != state.role {
            self.interrupt();
        }
        if state.role == DatabaseRole::Standby {
            self.see_standby(state);
        }
        if !self.is_replicating() {
            self.interrupt();
        }
        let known = state.concerns.clone();
        let is_new = |it: &&Concern| known.iter().all(|other| other.text != it.text);
        state.concerns.extend(self.concerns.iter().filter(is_new).cloned());
    }

    pub(super) fn see_standby(&mut self, standby: &DatabaseState) {
        if standby.role == DatabaseRole::Standby && standby.streaming {
            self.streamed = Some(Clock.now());
        } else {
            self.interrupt();
        }
    }
}

impl Database {
    /// Returns a value that stays the same for as long as replication runs without a break.
    fn replication_run(&self) -> Option<(Epoch, u64)> {
        let epoch = self.entry.borrow().as_ref().filter(|entry| entry.fence.is_none())?.epoch;
        let review = locked(&self.review);
        review.is_replicating().then_some((epoch, review.interruptions))
    }

    /// Runs until the future is dropped.
    pub(in crate::agent) async fn keep_reviewing(self: Arc<Self>) {
        let Some(engine) = &self.engine else { return };
        let (mut last_run, mut due, mut last) = (None, Moment::ZERO, Vec::new());
        loop {
            sleep(AGENT_POLL_EVERY).await;
            let run = self.replication_run();
            if std::mem::replace(&mut last_run, run) != run {
                // The first moments of a new primary belong to its clients.
                (due, last) = (Clock.now() + REVIEW_AGAIN / 2, Vec::new());
            }
            let began = Clock.now();
            let Some(topology) = self.topology().ok().filter(|_| run.is_some() && due <= began)
            else {
                continue;
            };
            let found = engine.review(&topology).await.into_iter();
            let found: Vec<Concern> = found.filter_map(Finding::into_concern).collect();
            if self.replication_run() != run {
                continue;
            }
            // One failed connection on a busy host must not refuse a move.
            let is_sure = |it: &&Concern| it.kind != ConcernKind::Error || last.contains(*it);
            locked(&self.review).concerns = found.iter().filter(is_sure).cloned().collect();
            due = Clock.now() + pause(&found, Clock.now().since(began));
            last = found;
        }
    }
}

fn pause(found: &[Concern], took: Duration) -> Duration {
    if found.iter().any(|it| it.kind == ConcernKind::Error) {
        REVIEW_AGAIN.max(took * 2)
    } else {
        REVIEW_EVERY.max(took * IDLE_FACTOR)
    }
}
