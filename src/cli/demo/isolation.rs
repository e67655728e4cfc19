//! The scenario of `biplane demo --isolation`: the standby's cart needs a server at the active site. An
//! ordinary drill passes, and an isolation drill names the page and the server.
//!
//! The cut is a real nftables table, so the demo runs in a network namespace of its own.

use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use biplane_api::{DrillBegun, DrillBody, SiteDrillBody};
use biplane_kernel::controller::{Dependencies, DrillReport, Readiness};
use biplane_kernel::drill::{SiteDrill, SiteDrillKind};
use biplane_model::{GroupName, Verdict};
use serde::Serialize;
use tokio::task::JoinSet;

use super::child::{Child, args};
use super::files::{self, CLIENT};
use super::plane::{CART, is_served};
use super::ports::{Block, NODES};
use super::room::DemoDir;
use super::scenario::{Scenario, Stopped};
use super::seen::ClusterSnapshot;
use super::story::GROUP;
use super::summary::Step;
use super::timeline::Timeline;
use super::world::World;
use crate::client::reach::Reach;
use crate::exit::Failure;

const EAST: usize = 0;
const WEST: usize = 1;
/// The index of the service that the cart asks, and that the cluster file does not list.
const HIDDEN: usize = 2;
/// Set in the process that runs inside the namespace.
const INSIDE: &str = "BIPLANE_DEMO_NAMESPACE";
/// Directories with `nft` and `ip`, which are not on every user's `PATH`.
const SYSTEM_DIRS: [&str; 2] = ["/usr/sbin", "/sbin"];
const USERS_EVERY: Duration = Duration::from_millis(100);

fn find(program: &str) -> Result<PathBuf, Failure> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let mut found = std::env::split_paths(&path)
        .chain(SYSTEM_DIRS.map(PathBuf::from))
        .map(|dir| dir.join(program));
    found.find(|it| it.is_absolute() && it.is_file()).ok_or_else(|| {
        Failure::failed(
            format!("this demo needs the program `{program}`"),
            "install the packages nftables, iproute2 and util-linux",
        )
    })
}

/// Replaces this process by one in a new user and network namespace. Returns only inside.
pub(super) fn enter_namespace() -> Result<(), Failure> {
    let (ip, unshare) = (find("ip")?, find("unshare")?);
    find("nft")?;
    let refused = |why: String| {
        let next =
            "this host forbids user namespaces: run the demo with sudo, or in a virtual machine";
        Failure::failed(format!("cannot create a network namespace: {}", why.trim()), next)
    };
    let run = |command: &mut Command| match command.output() {
        Ok(output) if output.status.success() => Ok(()),
        Ok(output) => Err(refused(String::from_utf8_lossy(&output.stderr).into_owned())),
        Err(error) => Err(refused(error.to_string())),
    };
    let loopback_up = ["link", "set", "lo", "up"];
    if std::env::var_os(INSIDE).is_some() {
        return run(Command::new(ip).args(loopback_up));
    }
    let options = if rustix::process::geteuid().is_root() { "-n" } else { "-rn" };
    run(Command::new(&unshare).arg(options).arg(ip).args(loopback_up))?;
    let program = std::env::current_exe().map_err(|error| refused(error.to_string()))?;
    let mut inside = Command::new(unshare);
    Err(refused(
        inside
            .arg(options)
            .arg(program)
            .args(std::env::args_os().skip(1))
            .env(INSIDE, "1")
            .exec()
            .to_string(),
    ))
}

#[derive(Debug, Default, Serialize)]
struct Summary {
    steps: Vec<Step>,
    /// The findings of the first isolation drill.
    findings: Vec<String>,
    /// The users' requests from the start of that drill on.
    requests: u64,
    requests_failed: u64,
}

#[derive(Debug, Default)]
struct Counts {
    sent: AtomicU64,
    failed: AtomicU64,
}

pub(super) struct IsolationStory {
    world: World,
    agent_file: PathBuf,
    agent: Option<Child>,
    users: JoinSet<()>,
    counts: Arc<Counts>,
    reach: Reach,
    timeline: Timeline,
    summary: Summary,
}

fn cluster_file(block: &Block) -> String {
    let [east, west] = [EAST, WEST].map(|plane| block.service(plane, 0));
    let networks = format!("[planes.east]\nnetworks = [\"{}\"]\n", east.ip());
    files::planes_and_controllers(block).replacen("[planes.east]\n", &networks, 1)
        + &format!(
            "\n[services.web]\nendpoints = {{ east = \"{east}\", west = \"{west}\" }}\n\
             [services.web.checks.page]\nkind = \"http\"\npath = \"/\"\nbody_contains = \"${{plane}}\"\n\
             \n[groups.{GROUP}]\nservices = [\"web\"]\nmode = \"auto\"\ncooldown = \"1s\"\n\n[routes.{GROUP}]\ngroup = \"{GROUP}\"\n"
        )
}

/// Turns the gateway into one that mirrors, and returns the path of the agent's file.
fn write_files(cluster: &Path, block: &Block, nft: &Path) -> std::io::Result<PathBuf> {
    let gateway = std::fs::read_to_string(cluster.join("gateway.toml"))?;
    let (head, address) = (gateway.split("[[listen]]").next().unwrap_or_default(), block.gateway());
    let listen = format!(
        "[[listen]]\naddress = \"{address}\"\nroute = \"{GROUP}\"\nmode = \"http\"\n\n[upstreams.{GROUP}]\nmirror = {{ paths = [\"/\"] }}\n"
    );
    std::fs::write(cluster.join("gateway.toml"), head.to_owned() + &listen)?;
    let controllers: Vec<_> = (0..NODES.len()).map(|it| format!("\"{}\"", block.api(it))).collect();
    let (controllers, nft) = (controllers.join(", "), toml::Value::from(nft.display().to_string()));
    let agent = format!(
        "name = \"west-1\"\nplane = \"west\"\ncontrollers = [{controllers}]\nca = \"ca.crt\"\ntoken = \"gateway.token\"\n\
         data_dir = \"agent\"\nkill_hooks_by = \"process-group\"\n\n[isolation]\nnft = {nft}\n"
    );
    let file = cluster.join("agent.toml");
    std::fs::write(&file, agent).map(|()| file)
}

impl IsolationStory {
    pub(super) fn prepare(
        block: Block,
        room: &DemoDir,
        timeline: Timeline,
    ) -> Result<Self, Failure> {
        files::write_cluster(room.path(), &block, cluster_file(&block))?;
        let cluster = room.path().join(CLIENT);
        let agent_file = write_files(&cluster, &block, &find("nft")?);
        Ok(Self {
            agent_file: agent_file.map_err(|why| {
                Failure::failed(format!("cannot create the demo's files: {why}"), "")
            })?,
            agent: None,
            users: JoinSet::new(),
            counts: Arc::default(),
            reach: Reach::in_directory(&cluster)?,
            world: World::new(block, room.path()),
            timeline,
            summary: Summary::default(),
        })
    }

    async fn run(&mut self) -> Result<(), Stopped> {
        self.step("start", Self::start).await?;
        self.step("drill", Self::ordinary_drill).await?;
        self.start_users();
        self.step("isolate", Self::find_dependency).await?;
        self.step("repair", Self::repair).await?;
        self.step("users", async |story| story.count_users()).await.map(drop)
    }

    async fn start(&mut self) -> Result<String, String> {
        self.world.start().await?;
        let hidden = self.world.block.service(EAST, HIDDEN);
        self.world.let_cart_ask(WEST, hidden).await?;
        let log = self.world.logs().join("agent.log");
        self.agent = Some(Child::start("the agent", args([&"agent", &self.agent_file]), &log)?);
        self.until("the cluster and the agent", async |story| {
            ClusterSnapshot::at(&story.reach, GROUP).await?.all_verdicts_are_up()?;
            let graph: Dependencies = story.get("/v1/dependencies").await?;
            let agent = graph.agents.into_values().next().ok_or("the agent has not reported")?;
            agent.fault.map_or(Ok(()), Err)?;
            story.is_ready().await?.then_some(()).ok_or_else(|| "the group is not ready".to_owned())
        })
        .await?;
        Ok(format!(
            "both planes are healthy. No file says that {CART} on west asks {hidden}, at east"
        ))
    }

    async fn get<T: serde::de::DeserializeOwned>(&self, path: &str) -> Result<T, String> {
        self.reach.client.get_json(path).await.map_err(|error| error.to_string())
    }

    async fn is_ready(&self) -> Result<bool, String> {
        Ok(self.get::<Readiness>(&format!("/v1/readiness/{GROUP}")).await?.ready)
    }

    async fn begin(&self, path: &str, body: &(impl Serialize + Sync)) -> Result<String, String> {
        let begun = self.reach.client.post_json::<_, DrillBegun>(path, body, None).await;
        Ok(begun.map_err(|error| error.to_string())?.body.url)
    }

    async fn ordinary_drill(&mut self) -> Result<String, String> {
        let group = GroupName::new(GROUP).map_err(|error| error.to_string())?;
        let url = self
            .begin("/v1/drills", &DrillBody { stay_ms: Some(1_000), ..DrillBody::new(group) })
            .await?;
        let drill = self
            .until("an ordinary drill", async |story| {
                let DrillReport { drill, .. } = story.get(&url).await?;
                drill.ended.map(|_| drill.clone()).ok_or_else(|| drill.state.to_string())
            })
            .await?;
        if drill.verdict != Some(Verdict::Succeeded) {
            return Err(drill.why.to_string());
        }
        Ok("a switchover to west and back passes, because east keeps running".to_owned())
    }

    fn start_users(&mut self) {
        for path in ["/", CART] {
            let (gateway, counts) = (self.world.block.gateway(), Arc::clone(&self.counts));
            self.users.spawn(async move {
                loop {
                    counts
                        .failed
                        .fetch_add((!is_served(gateway, path).await).into(), Ordering::Relaxed);
                    counts.sent.fetch_add(1, Ordering::Relaxed);
                    tokio::time::sleep(USERS_EVERY).await;
                }
            });
        }
    }

    async fn isolate(&mut self) -> Result<SiteDrill, String> {
        let (kind, stay_ms, reason) = (SiteDrillKind::Isolation, Some(10_000), String::new());
        let body = SiteDrillBody {
            kind,
            plane: None,
            stay_ms,
            step_ms: None,
            cut: false,
            dry_run: false,
            reason,
        };
        let url = self.begin("/v1/site-drills", &body).await?;
        self.until("biplane drill isolate", async |story| {
            let drill: SiteDrill = story.get(&url).await?;
            drill.ended.map(|_| drill.clone()).ok_or_else(|| drill.state.to_string())
        })
        .await
    }

    async fn find_dependency(&mut self) -> Result<String, String> {
        let drill = self.isolate().await?;
        self.summary.findings = drill.findings.iter().map(|it| it.text.to_string()).collect();
        let hidden = self.world.block.service(EAST, HIDDEN);
        let cart = drill.broken.values().find_map(|pages| pages.get(CART));
        if !cart.is_some_and(|it| it.needs.iter().any(|it| it.server == hidden))
            || self.is_ready().await?
        {
            return Err(format!("the drill has {}: {}", drill.result(), drill.why));
        }
        Ok(format!("{}. `biplane ready` says NOT READY", drill.why))
    }

    async fn repair(&mut self) -> Result<String, String> {
        self.world.let_cart_ask(WEST, self.world.block.service(WEST, HIDDEN)).await?;
        let drill = self.isolate().await?;
        if drill.verdict != Some(Verdict::Succeeded) || !self.is_ready().await? {
            return Err(format!("the drill has {}: {}", drill.result(), drill.why));
        }
        Ok(format!(
            "the cart now asks a server at west, and the group is ready again: {}",
            drill.why
        ))
    }

    fn count_users(&mut self) -> Result<String, String> {
        let [sent, failed] =
            [&self.counts.sent, &self.counts.failed].map(|it| it.load(Ordering::Relaxed));
        (self.summary.requests, self.summary.requests_failed) = (sent, failed);
        let text = format!("{failed} of {sent} requests failed during both isolation drills");
        if failed == 0 { Ok(text) } else { Err(text) }
    }
}

impl Scenario for IsolationStory {
    const GROUP: &str = GROUP;
    const STEP_TIMEOUT: Duration = Duration::from_secs(120);
    const POLL_INTERVAL: Duration = Duration::from_millis(250);

    async fn play(&mut self) -> Result<(), Failure> {
        // The summary records any failure.
        let _ = self.run().await;
        Ok(())
    }

    /// No other terminal could reach the namespace, so this scenario never stays.
    fn hints(&self, _client: &Path) -> Vec<String> {
        Vec::new()
    }

    fn serving(&self) -> Option<usize> {
        None
    }

    fn alive(&mut self) -> Result<(), String> {
        self.world.alive()?;
        self.agent.iter_mut().try_for_each(Child::alive)
    }

    async fn end(&mut self) {
        self.users.abort_all();
        self.agent = None;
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
