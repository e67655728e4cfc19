//! The demo's scenario: the active plane fails and recovers, then fails together with the leader
//! and recovers. Every step is verified from outside, through the gateway and every DNS server.

use std::sync::Arc;
use std::time::{Duration, Instant};

use biplane_edge::api::client::{ANY, ApiResponse};
use biplane_edge::api::{AcceptedBody, SwitchBody};
use biplane_kernel::controller::SwitchoverRecord;
use biplane_kernel::domain::bits::hex;
use biplane_kernel::domain::{PlaneName, whole_ms};
use biplane_runtime::clock::Clock;

use super::log::{ClientLog, Destination, RequestOutcome};
use super::onlooker::ClusterPoller;
use super::ports::{NODES, PLANES};
use super::seen::{ClusterSnapshot, dns_word};
use super::summary::{Outage, Step, Summary, Timing};
use super::tell::Timeline;
use super::world::{Fault, World};
use crate::client::reach::Reach;
use crate::operate::follow;

/// The group of the demo.
pub(super) const GROUP: &str = "shop";
/// Index of the preferred plane in the demo.
const HOME: usize = 0;
/// Index of the other plane in the demo.
const AWAY: usize = 1;
/// Timeout for each condition that a step of the demo waits for.
const STEP_TIMEOUT: Duration = Duration::from_secs(20);
/// Interval at which a step of the demo polls its condition.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Number of consecutive successful responses (half a second) that the demo counts as steady.
const STEADY: usize = 50;
/// Number of consecutive gateway responses from one plane that confirm it in the demo.
const REQUESTS: usize = 10;
/// Number of consecutive answers from a DNS server that confirm a plane in the demo.
const QUERIES: usize = 3;

/// The error for a failed step. The reason is in the summary.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stopped;

/// The state of the running scenario.
#[derive(Debug)]
pub(super) struct Story {
    pub(super) world: World,
    pub(super) log: Arc<ClientLog>,
    pub(super) reach: Reach,
    pub(super) timeline: Timeline,
    pub(super) summary: Summary,
    pub(super) fault: Fault,
}

impl Story {
    /// Runs the scenario, up to the first step that fails.
    pub(super) async fn run(&mut self) -> Result<(), Stopped> {
        self.step("start", async |story| {
            story.wait_until_healthy(HOME).await?;
            Ok("three controllers, a gateway and two planes are up; users are on east".to_owned())
        })
        .await?;
        self.log.count_from_now();
        self.step("steady", Self::steady).await?;
        self.summary.plane = self.plane_out(None).await?;
        self.step("plane-back", Self::plane_back).await?;
        self.step("switch-back", Self::switch_home).await?;
        let leader = self.leader().await?;
        self.summary.plane_and_leader = self.plane_out(Some(leader)).await?;
        self.step("start-again", async |story| story.start_again(leader).await).await?;
        self.step("switch-home", Self::switch_home).await.map(|_| ())
    }

    /// Runs one step and records its result.
    async fn step<T>(
        &mut self,
        name: &'static str,
        act: impl AsyncFnOnce(&mut Self) -> Result<T, String>,
    ) -> Result<T, Stopped>
    where
        T: StepResult,
    {
        let began = Instant::now();
        let acted = act(self).await;
        let ms = whole_ms(began.elapsed());
        let missing = acted.as_ref().err().cloned();
        match &acted {
            Ok(told) => self.timeline.event(&format!("ok  {name}: {}", told.words())),
            Err(missing) => self.timeline.event(&format!("NOT {name}: {missing}")),
        }
        self.summary.steps.push(Step { name, ok: missing.is_none(), ms, missing });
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
            self.world.alive()?;
            if began.elapsed() > STEP_TIMEOUT {
                return Err(format!("{stage}: {missing}"));
            }
            self.timeline.waiting(stage, &missing);
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    async fn steady(&mut self) -> Result<String, String> {
        let since = self.log.now();
        self.until("half a second without a fault", async |story| {
            story.users_are_on(HOME, since, STEADY)
        })
        .await?;
        Ok(format!("{STEADY} requests in a row answered by {}", PLANES[HOME]))
    }

    /// Fails the active plane, alone or together with the controller `node`, while a client polls
    /// the cluster. This takes two steps: the fault, and the switchover as users see it.
    async fn plane_out(&mut self, node: Option<usize>) -> Result<Timing, Stopped> {
        let names = if node.is_some() {
            ["plane-and-leader-out", "still-right"]
        } else {
            ["plane-out", "switchover"]
        };
        let before = self.last_switchover().await;
        let (onlooker, _) = self.step(names[0], async |story| story.make_fault(node).await).await?;
        let (made, onlooker) = onlooker;
        self.step(names[1], async |story| {
            let record = story.automatic_switchover(before.as_deref()).await?;
            story.users_moved(AWAY, story.log.now()).await?;
            story.onlooker_saw_the_end(made, before.as_deref()).await?;
            Ok(format!(
                "{}: automatic failover of {GROUP} to {}, confirmed at the gateway and every DNS server",
                record.id, record.to
            ))
        })
        .await?;
        drop(onlooker);
        Ok(self.timing(made, before.as_deref()))
    }

    /// Starts the cluster poller, waits for its first observation, and then injects the fault.
    async fn make_fault(
        &mut self,
        node: Option<usize>,
    ) -> Result<((Duration, ClusterPoller), String), String> {
        let since = self.log.now();
        let onlooker = ClusterPoller::start(self.world.reach()?, Arc::clone(&self.log));
        self.until("the observing client", async |story| {
            if story.log.observed_since(since) { Ok(()) } else { Err("no answer yet".to_owned()) }
        })
        .await?;
        let Self { world, log, fault, .. } = self;
        let made = world.break_plane(HOME, *fault, node, || log.now()).await?;
        let with = node.map_or_else(String::new, |node| {
            format!(", and the leader {} killed with it", NODES[node])
        });
        let told = format!("{} is {}{with}", PLANES[HOME], fault.words());
        log.record_fault(made, &told);
        Ok(((made, onlooker), told))
    }

    async fn onlooker_saw_the_end(
        &mut self,
        made: Duration,
        before: Option<&str>,
    ) -> Result<(), String> {
        self.until("the observing client to see the end", async |story| {
            let seen = story.log.stages(made, before).verification_ms;
            seen.map(|_| ()).ok_or_else(|| "it has not seen the end yet".to_owned())
        })
        .await
    }

    async fn automatic_switchover(
        &mut self,
        before: Option<&str>,
    ) -> Result<SwitchoverRecord, String> {
        self.until("health votes, then a failover", async |story| {
            let look = ClusterSnapshot::at(&story.reach, GROUP).await?;
            let record: SwitchoverRecord = story
                .reach
                .client
                .get_json("/v1/switchovers/last")
                .await
                .map_err(|_| format!("no switchover yet; {}", look.decision_text()))?;
            if before == Some(record.id.as_str()) {
                return Err(look.decision_text());
            }
            if !follow::is_final(&record.state) {
                return Err(format!("{} is {}", record.id, record.state));
            }
            if record.state != "done" || record.kind != "automatic" {
                let SwitchoverRecord { id, kind, state, outcome, .. } = &record;
                return Err(format!("{id} ({kind}) ended {state}: {outcome}"));
            }
            look.route_is(PLANES[AWAY])?;
            Ok(record)
        })
        .await
    }

    async fn plane_back(&mut self) -> Result<String, String> {
        self.world.mend_plane(HOME, self.fault).await?;
        self.wait_until_healthy(AWAY).await?;
        Ok(format!("{} is healthy again, and users stay on the other plane", PLANES[HOME]))
    }

    async fn start_again(&mut self, node: usize) -> Result<String, String> {
        self.world.start_node(node)?;
        self.world.mend_plane(HOME, self.fault).await?;
        self.wait_until_healthy(AWAY).await?;
        Ok(format!("{} and {} are running again and up to date", PLANES[HOME], NODES[node]))
    }

    /// Switches the group back to the preferred plane, as an operator would.
    async fn switch_home(&mut self) -> Result<String, String> {
        let home = PlaneName::new(PLANES[HOME]).map_err(|error| error.to_string())?;
        let reason = "the demo's operator returns it to the preferred plane".to_owned();
        let body = SwitchBody { to: Some(home), reason, ..SwitchBody::default() };
        let key = hex(&Clock.entropy()[..8]);
        let path = format!("/v1/groups/{GROUP}/switch");
        let client = &self.reach.client;
        let answer: ApiResponse<AcceptedBody> = client
            .post_json_over(&path, &body, ANY, Some(&key))
            .await
            .map_err(|e| e.to_string())?;
        let id = answer.body.switchover;
        let path = format!("/v1/switchovers/{id}");
        self.until("the operator's switchover", async |story| {
            let record: SwitchoverRecord =
                story.reach.client.get_json(&path).await.map_err(|error| error.to_string())?;
            match record.state.as_str() {
                "done" => Ok(()),
                state => Err(format!("{} is {state} {}", record.id, record.outcome)),
            }
        })
        .await?;
        self.wait_until_healthy(HOME).await?;
        Ok(format!("the operator switched {GROUP} back to {} ({id})", PLANES[HOME]))
    }

    /// Waits until all controllers and services are healthy, nothing blocks an automatic
    /// switchover, and users are on `plane`.
    async fn wait_until_healthy(&mut self, plane: usize) -> Result<(), String> {
        self.until("all controllers and services to be healthy", async |story| {
            let look = ClusterSnapshot::at(&story.reach, GROUP).await?;
            look.all_members_are_there(NODES.len())?;
            look.all_verdicts_are_up()?;
            look.nothing_holds()?;
            look.route_is(PLANES[plane])
        })
        .await?;
        let since = self.log.now();
        self.users_moved(plane, since).await
    }

    async fn users_moved(&mut self, plane: usize, since: Duration) -> Result<(), String> {
        self.until("users to reach the right plane", async |story| {
            story.users_are_on(plane, since, REQUESTS)
        })
        .await
    }

    /// Checks that the latest requests since `since` all reached `plane`, through the gateway and
    /// through the DNS server of every running controller.
    fn users_are_on(&self, plane: usize, since: Duration, requests: usize) -> Result<(), String> {
        let wrong = |who: String, heard: Option<RequestOutcome>| match heard {
            Some(RequestOutcome::Plane(plane)) => format!("{who} answers {}", PLANES[plane]),
            Some(RequestOutcome::Fault(why)) => format!("{who}: {why}"),
            None => format!("no answer from {who} yet"),
        };
        if self.log.agreed(Destination::Gateway, since, requests) != Some(plane) {
            return Err(wrong("the gateway".to_owned(), self.log.last(Destination::Gateway)));
        }
        for node in self.world.living() {
            if self.log.agreed(Destination::Dns(node), since, QUERIES) != Some(plane) {
                return Err(wrong(dns_word(node), self.log.last(Destination::Dns(node))));
            }
        }
        Ok(())
    }

    async fn leader(&mut self) -> Result<usize, Stopped> {
        let found = self
            .until("a leader", async |story| {
                let look = ClusterSnapshot::at(&story.reach, GROUP).await?;
                let leader = look.leader().ok_or_else(|| "no leader".to_owned())?;
                NODES.iter().position(|name| *name == leader).ok_or_else(|| format!("{leader}?"))
            })
            .await;
        match found {
            Ok(node) => Ok(node),
            Err(missing) => {
                self.step("leader", async |_| Err::<String, _>(missing)).await?;
                Err(Stopped)
            }
        }
    }

    async fn last_switchover(&self) -> Option<String> {
        let last = self.reach.client.get_json::<SwitchoverRecord>("/v1/switchovers/last").await;
        last.ok().map(|record| record.id)
    }

    /// Computes the durations of an outage that began at `made`, from the client's log.
    fn timing(&self, made: Duration, before: Option<&str>) -> Timing {
        let moved: Option<Vec<Duration>> =
            self.world.living().map(|node| self.log.moved(node, AWAY, made)).collect();
        let now = self.log.now();
        let outage_ms = Outage {
            gateway: Some(whole_ms(self.log.outage(made, now))),
            dns: moved.and_then(|moved| moved.into_iter().max()).map(whole_ms),
        };
        let requests_lost = self.log.lost(made, now);
        Timing { outage_ms, requests_lost, stages: self.log.stages(made, before) }
    }
}

/// A step's result that includes a description for the timeline.
trait StepResult {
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
