//! The demo's scenario: the active plane fails and recovers, then fails together with the leader
//! and recovers. At last it fails its users while all health checks pass. Every step is verified
//! from outside, through the gateways and every DNS server.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use biplane_model::whole_ms;
use serde::Serialize;

use super::load::Load;
use super::log::{ClientLog, Destination, RequestOutcome};
use super::onlooker::ClusterPoller;
use super::plane::CART;
use super::ports::{Block, HTTP_GATEWAYS, NODES, PLANES};
use super::room::DemoDir;
use super::scenario::{Scenario, Stopped};
use super::seen::{ClusterSnapshot, dns_word};
use super::shoppers::{Orders, Shoppers};
use super::summary::{GreenOutage, Outage, Step, Summary, Timing};
use super::timeline::Timeline;
use super::world::{Fault, World};
use super::{DemoArgs, files, hints};
use crate::client::reach::Reach;
use crate::exit::Failure;

/// The group of the demo.
pub(super) const GROUP: &str = "shop";
/// Index of the preferred plane in the demo.
const HOME: usize = 0;
/// Index of the other plane in the demo.
const AWAY: usize = 1;
/// Age up to which responses show which plane serves users, once the scenario has ended.
const RECENT: Duration = Duration::from_millis(300);
/// Number of consecutive successful responses (half a second) that the demo counts as steady.
const STEADY: usize = 50;
/// Number of consecutive gateway responses from one plane that confirm it in the demo.
const REQUESTS: usize = 10;
/// Number of consecutive orders (half a second) that confirm a plane in the demo.
const ORDERS: usize = 25;
/// Number of consecutive answers from a DNS server that confirm a plane in the demo.
const QUERIES: usize = 3;

/// The beginning of the outage in which the health checks stay green.
#[derive(Clone, Copy, Debug)]
struct CartFault {
    at: Instant,
    /// The number of orders that had failed until then, while the gateways started.
    failed_before: u64,
}

/// The state of the running scenario.
#[derive(Debug)]
pub(super) struct Story {
    world: World,
    log: Arc<ClientLog>,
    load: Option<Load>,
    shoppers: Option<Shoppers>,
    reach: Reach,
    timeline: Timeline,
    summary: Summary,
    fault: Fault,
    /// Whether the scenario ends with the outage behind green checks. `--fault` and `--profile`
    /// are about health checks, so they leave it out.
    shows_green_outage: bool,
}

impl Story {
    /// Writes the cluster's files into `room`, and starts nothing yet.
    pub(super) fn prepare(
        args: &DemoArgs,
        block: Block,
        room: &DemoDir,
        timeline: Timeline,
    ) -> Result<Self, Failure> {
        files::write(room.path(), &block, args.profile)?;
        let csv = room.client_log();
        let log = ClientLog::create(&csv, PLANES).map_err(|error| {
            Failure::failed(
                format!("cannot write {}: {error}", csv.display()),
                "choose another directory with --keep DIR",
            )
        })?;
        Ok(Self {
            reach: Reach::in_directory(&room.path().join(files::CLIENT))?,
            world: World::new(block, room.path()),
            log: Arc::new(log),
            load: None,
            shoppers: None,
            timeline,
            summary: Summary { log: csv.display().to_string(), ..Summary::default() },
            fault: args.fault,
            shows_green_outage: (args.fault, args.profile) == Default::default(),
        })
    }

    /// Runs the scenario, up to the first step that fails.
    async fn run(&mut self) -> Result<(), Stopped> {
        self.step("start", async |story| {
            story.wait_until_healthy(HOME).await?;
            Ok("three controllers, a gateway and two planes are up; users are on east".to_owned())
        })
        .await?;
        self.log.count_from_now();
        self.step("steady", Self::steady).await?;
        self.timeline.text("\nThe active plane fails:\n");
        self.summary.plane = self.plane_out(None).await?;
        self.step("plane-back", Self::plane_back).await?;
        self.step("switch-back", Self::switch_home).await?;
        self.timeline.text("\nThe active plane and the leading controller fail together:\n");
        let leader = self.leader().await?;
        self.summary.plane_and_leader = self.plane_out(Some(leader)).await?;
        self.step("start-again", async |story| story.start_again(leader).await).await?;
        self.step("switch-home", Self::switch_home).await?;
        if !self.shows_green_outage {
            return Ok(());
        }
        self.timeline.text("\nOrders fail, although all health checks pass:\n");
        self.step("http-gateways", Self::start_shoppers).await?;
        let before = self.switchover("last").await.ok().map(|record| record.id);
        let (made, _) = self.step("cart-fails", Self::break_cart).await?;
        self.step("green-failover", async |story| story.green_failover(made, before).await).await?;
        self.step("cart-back", Self::cart_back).await.map(|_| ())
    }

    async fn start_shoppers(&mut self) -> Result<String, String> {
        self.world.start_http_gateways()?;
        let gateways = HTTP_GATEWAYS.map(|number| self.world.block.http_gateway(number));
        self.shoppers = Some(Shoppers::start(gateways.into_iter()));
        self.orders_go_to(HOME).await?;
        Ok(format!("two more gateways, in http mode, send orders to {}", PLANES[HOME]))
    }

    async fn break_cart(&mut self) -> Result<(CartFault, String), String> {
        let failed = self.orders_go_to(HOME).await?.failed;
        self.world.set_cart(HOME, false).await?;
        let description =
            format!("{CART} answers 500 on {}, and all health checks stay green", PLANES[HOME]);
        Ok((CartFault { at: Instant::now(), failed_before: failed }, description))
    }

    async fn green_failover(
        &mut self,
        made: CartFault,
        before: Option<String>,
    ) -> Result<String, String> {
        let record = self.failover(PLANES[AWAY], before.as_deref()).await?;
        ClusterSnapshot::at(&self.reach, GROUP).await?.all_verdicts_are_up()?;
        let orders = self.orders_go_to(AWAY).await?;
        self.users_moved(AWAY, self.log.now()).await?;
        let lasted = orders.last_failure.map(|last| last.saturating_duration_since(made.at));
        self.summary.checks_green = GreenOutage {
            outage_ms: lasted.map(whole_ms),
            orders_lost: orders.failed - made.failed_before,
        };
        Ok(format!("{}: automatic failover to {}; {}", record.id, record.to, record.cause))
    }

    async fn cart_back(&mut self) -> Result<String, String> {
        self.world.set_cart(HOME, true).await?;
        self.wait_until_healthy(AWAY).await?;
        self.switch_home().await?;
        self.orders_go_to(HOME).await?;
        Ok(format!("{CART} works again, and the operator switched back to {}", PLANES[HOME]))
    }

    /// Waits until the shoppers' latest orders have all been taken by `plane`.
    async fn orders_go_to(&mut self, plane: usize) -> Result<Orders, String> {
        self.until("orders to reach the right plane", async |story| {
            let orders = story.shoppers.as_ref().map(Shoppers::orders).unwrap_or_default();
            let there = orders.plane == Some(plane) && orders.in_a_row >= ORDERS;
            there.then_some(orders).ok_or_else(|| format!("{} takes too few", PLANES[plane]))
        })
        .await
    }

    async fn steady(&mut self) -> Result<String, String> {
        let since = self.log.now();
        self.until("the first requests to succeed", async |story| {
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
        let before = self.switchover("last").await.ok().map(|record| record.id);
        let (onlooker, _) = self.step(names[0], async |story| story.make_fault(node).await).await?;
        let (made, onlooker) = onlooker;
        self.step(names[1], async |story| {
            let record = story.failover(PLANES[AWAY], before.as_deref()).await?;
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
        self.until("the client that times the outage to start", async |story| {
            if story.log.observed_since(since) { Ok(()) } else { Err("no answer yet".to_owned()) }
        })
        .await?;
        let Self { world, log, fault, .. } = self;
        let made = world.break_plane(HOME, *fault, node, || log.now()).await?;
        let with = node.map_or_else(String::new, |node| {
            format!(", and the leader, controller {}, killed with it", NODES[node])
        });
        let description = format!("{} is {}{with}", PLANES[HOME], fault.words());
        log.record_fault(made, &description);
        Ok(((made, onlooker), description))
    }

    async fn onlooker_saw_the_end(
        &mut self,
        made: Duration,
        before: Option<&str>,
    ) -> Result<(), String> {
        self.until("that client to see the end of the outage", async |story| {
            let seen = story.log.stages(made, before).verification_ms;
            seen.map(|_| ()).ok_or_else(|| "it has not seen the end yet".to_owned())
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
        Ok(format!(
            "{} and controller {} are running again and up to date",
            PLANES[HOME], NODES[node]
        ))
    }

    /// Switches the group back to the preferred plane, as an operator would.
    async fn switch_home(&mut self) -> Result<String, String> {
        let reason = "the demo's operator returns it to the preferred plane";
        let id = self.switch(PLANES[HOME], reason).await?.id;
        self.wait_until_healthy(HOME).await?;
        Ok(format!("the operator switched {GROUP} back to {} ({id})", PLANES[HOME]))
    }

    /// Waits until all controllers and services are healthy, nothing blocks an automatic
    /// switchover, and users are on `plane`.
    async fn wait_until_healthy(&mut self, plane: usize) -> Result<(), String> {
        self.until("all controllers and services to be healthy", async |story| {
            let look = ClusterSnapshot::at(&story.reach, GROUP).await?;
            look.all_controllers_are_there(NODES.len())?;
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
        let wrong = |who: String, outcome: Option<RequestOutcome>| match outcome {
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

impl Scenario for Story {
    const GROUP: &str = GROUP;
    const STEP_TIMEOUT: Duration = Duration::from_secs(20);
    const POLL_INTERVAL: Duration = Duration::from_millis(50);

    async fn play(&mut self) -> Result<(), Failure> {
        let next = format!("see {}", self.world.logs().display());
        self.world.start().await.map_err(|why| Failure::failed(why, next))?;
        self.load = Some(Load::start(&self.world.block, &self.log));
        // The summary records any failure.
        let _ = self.run().await;
        self.summary.requests = self.log.requests().into();
        self.log.flush().map_err(|why| {
            let next = "check that the disk has free space";
            Failure::failed(format!("the client's log is incomplete: {why}"), next)
        })?;
        self.timeline.text(&self.summary.render());
        Ok(())
    }

    fn hints(&self, client: &Path) -> Vec<String> {
        hints::lines(&self.world.block, client)
    }

    fn serving(&self) -> Option<usize> {
        // Write errors were reported earlier, and nothing here depends on the file.
        let _ = self.log.flush();
        self.log.agreed(Destination::Gateway, self.log.now().saturating_sub(RECENT), 5)
    }

    fn alive(&mut self) -> Result<(), String> {
        self.world.alive()
    }

    async fn end(&mut self) {
        (self.load, self.shoppers) = (None, None);
        self.world.end().await;
    }

    fn summary(&self) -> &impl Serialize {
        &self.summary
    }

    fn steps(&mut self) -> &mut Vec<Step> {
        &mut self.summary.steps
    }

    fn timeline(&mut self) -> &mut Timeline {
        &mut self.timeline
    }

    fn reach(&self) -> &Reach {
        &self.reach
    }
}
