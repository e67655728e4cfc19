//! The common part of the demo's scenarios: steps that wait for conditions, and switchovers.

use std::path::Path;
use std::time::{Duration, Instant};

use biplane_api::client::{ANY, ApiResponse};
use biplane_api::{AcceptedBody, SwitchBody};
use biplane_kernel::controller::{Readiness, SwitchoverRecord};
use biplane_kernel::switchover::{Kind, State};
use biplane_model::{PlaneName, whole_ms};
use biplane_runtime::clock::Clock;
use serde::Serialize;

use super::seen::ClusterSnapshot;
use super::summary::Step;
use super::timeline::Timeline;
use crate::client::reach::Reach;
use crate::exit::Failure;
use crate::operate::follow;

/// The error for a failed step. The reason is in the summary.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stopped;

/// A sequence of steps, with the processes and the users that it needs.
pub(super) trait Scenario: Sized {
    /// The group that is moved.
    const GROUP: &str;
    /// Timeout for each condition that a step waits for.
    const STEP_TIMEOUT: Duration;
    /// Interval at which a step polls its condition.
    const POLL_INTERVAL: Duration;

    /// Starts the processes, runs the steps up to the first that fails, and prints the summary.
    async fn play(&mut self) -> Result<(), Failure>;

    /// Returns shell commands to try afterwards. `client` is the client directory.
    fn hints(&self, client: &Path) -> Vec<String>;

    /// Returns the plane that has served users in the last moments, if there is one.
    fn serving(&self) -> Option<usize>;

    /// Fails if a process that should be running has exited.
    fn alive(&mut self) -> Result<(), String>;

    /// Ends all processes and waits for them.
    async fn end(&mut self);

    /// Returns the results, as `--json` prints them.
    fn summary(&self) -> &impl Serialize;

    fn steps(&mut self) -> &mut Vec<Step>;

    fn timeline(&mut self) -> &mut Timeline;

    fn reach(&self) -> &Reach;

    /// Runs one step and records its result. People read its description; `name` is for scripts.
    async fn step<T: StepResult>(
        &mut self,
        name: &'static str,
        act: impl AsyncFnOnce(&mut Self) -> Result<T, String>,
    ) -> Result<T, Stopped> {
        let began = Instant::now();
        let acted = act(self).await;
        let ms = whole_ms(began.elapsed());
        let missing = acted.as_ref().err().cloned();
        match &acted {
            Ok(description) => self.timeline().event(&format!("ok  {}", description.words())),
            Err(missing) => self.timeline().event(&format!("NOT {name}: {missing}")),
        }
        self.steps().push(Step { name, ok: missing.is_none(), ms, missing });
        acted.map_err(|_| Stopped)
    }

    /// Polls `look` until it succeeds. Shows the unmet condition while waiting, and returns it as
    /// the error after a timeout.
    async fn until<T>(
        &mut self,
        stage: &str,
        mut look: impl AsyncFnMut(&mut Self) -> Result<T, String>,
    ) -> Result<T, String> {
        let began = Instant::now();
        loop {
            let missing = match look(self).await {
                Ok(found) => return Ok(found),
                Err(missing) => missing,
            };
            self.alive()?;
            if began.elapsed() > Self::STEP_TIMEOUT {
                return Err(format!("{stage}: {missing}"));
            }
            self.timeline().waiting(stage, &missing);
            tokio::time::sleep(Self::POLL_INTERVAL).await;
        }
    }

    /// Fetches the switchover with this id, or the last one for `last`.
    async fn switchover(&self, id: &str) -> Result<SwitchoverRecord, String> {
        let path = format!("/v1/switchovers/{id}");
        self.reach().client.get_json(&path).await.map_err(|error| error.to_string())
    }

    /// Switches the group to the plane `to` as an operator would, and waits until that is done. A
    /// database's switchover is undone if its standby misses the last writes, so it gets a second try.
    async fn switch(&mut self, to: &str, reason: &str) -> Result<SwitchoverRecord, String> {
        let describe = |it: &SwitchoverRecord| format!("{} is {}: {}", it.id, it.state, it.outcome);
        let mut record = self.switch_once(to, reason).await?;
        if record.state == State::Undone {
            self.timeline().event(&format!("{}; the operator tries again", describe(&record)));
            let path = format!("/v1/readiness/{}", Self::GROUP);
            self.until("the standby to be ready again", async |story| {
                let readiness: Readiness =
                    story.reach().client.get_json(&path).await.map_err(|it| it.to_string())?;
                let first = readiness.checks.first().map(|it| it.text.clone());
                if readiness.ready { Ok(()) } else { Err(first.unwrap_or_default()) }
            })
            .await?;
            record = self.switch_once(to, reason).await?;
        }
        if record.state == State::Done { Ok(record) } else { Err(describe(&record)) }
    }

    async fn switch_once(&mut self, to: &str, reason: &str) -> Result<SwitchoverRecord, String> {
        let to = PlaneName::new(to).map_err(|error| error.to_string())?;
        let body = SwitchBody { to: Some(to), reason: reason.to_owned(), ..SwitchBody::default() };
        let key = hex::encode(&Clock.entropy()[..8]);
        let path = format!("/v1/groups/{}/switch", Self::GROUP);
        let answer = self.reach().client.post_json_over(&path, &body, ANY, Some(&key)).await;
        let answer: ApiResponse<AcceptedBody> = answer.map_err(|error| error.to_string())?;
        let id = answer.body.switchover.to_string();
        self.until("the operator's switchover", async |story| {
            let record = story.switchover(&id).await?;
            if record.state == State::Done || record.state == State::Undone {
                Ok(record)
            } else {
                Err(format!("{} is {} {}", record.id, record.state, record.outcome))
            }
        })
        .await
    }

    /// Waits for an automatic failover to the plane `to`. `before` is the id of the last switchover
    /// before the fault.
    async fn failover(
        &mut self,
        to: &str,
        before: Option<&str>,
    ) -> Result<SwitchoverRecord, String> {
        self.until("the controllers to agree on a failover", async |story| {
            let look = ClusterSnapshot::at(story.reach(), Self::GROUP).await?;
            let record = story.switchover("last").await;
            let record =
                record.map_err(|_| format!("no switchover yet; {}", look.decision_text()))?;
            if before == Some(record.id.as_str()) {
                return Err(look.decision_text());
            }
            if !follow::is_final(&record.state) {
                return Err(format!("{} is {}", record.id, record.state));
            }
            if record.state != State::Done || record.kind != Kind::Automatic {
                let SwitchoverRecord { id, kind, state, outcome, .. } = &record;
                return Err(format!("{id} ({kind}) ended {state}: {outcome}"));
            }
            look.route_is(to)?;
            Ok(record)
        })
        .await
    }
}

/// A step's result that includes a description for the timeline.
pub(super) trait StepResult {
    fn words(&self) -> &str;
}

impl StepResult for String {
    fn words(&self) -> &str {
        self
    }
}

impl<T> StepResult for (T, String) {
    fn words(&self) -> &str {
        &self.1
    }
}
