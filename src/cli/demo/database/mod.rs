//! The scenario of `biplane demo --database`: a planned switchover of a real PostgreSQL, the loss
//! of the primary's site, and its return. A client checks each of Biplane's figures.
//!
//! `installed` finds PostgreSQL, `files` holds the configuration, and `host` runs a server with its
//! agent. `client` writes rows, `writes` measures, and `summary` compares.

mod client;
mod files;
mod host;
mod installed;
mod summary;
mod writes;

use std::path::{Path, PathBuf};
use std::time::Duration;

use biplane_api::RejoinBody;
use biplane_kernel::controller::{DatabaseSummary, SwitchoverRecord};
use biplane_model::Fork;
use biplane_runtime::clock::Clock;
use client::{DATABASE, Password, Session, USER, Writer};
use host::Host;
pub(super) use installed::Installed;
use rustix::process::{Pid, Signal, kill_process};
use serde::Serialize;
use summary::{Move, Summary, rows};

use super::hints::{self, quoted};
use super::ports::{Block, NODES, PLANES};
use super::room::DemoDir;
use super::scenario::{Scenario, Stopped};
use super::seen::ClusterSnapshot;
use super::summary::Step;
use super::timeline::Timeline;
use super::world::World;
use crate::client::reach::Reach;
use crate::exit::Failure;
use crate::output::render::{duration, millis};
use crate::output::show::database::transactions;

/// The name of the database and of its group.
const GROUP: &str = "orders";
/// Index of the plane with the first primary, and of the controller at its site.
const EAST: usize = 0;
/// Index of the plane with the first standby, and of the controller at its site.
const WEST: usize = 1;
/// Number of consecutive acknowledged writes that confirm a primary in the demo.
const STEADY: usize = 25;
/// Time for which replication stalls before the site is lost. On loopback, the standby would
/// otherwise have every row.
const STALL: Duration = Duration::from_millis(500);

/// The state of the running scenario.
#[derive(Debug)]
pub(super) struct DatabaseStory {
    world: World,
    hosts: [Host; PLANES.len()],
    installed: Installed,
    password: Password,
    writer: Writer,
    reach: Reach,
    timeline: Timeline,
    summary: Summary,
    csv: PathBuf,
}

impl DatabaseStory {
    /// Writes the cluster's files into `room`, and starts nothing yet.
    pub(super) fn prepare(
        installed: Installed,
        block: Block,
        room: &DemoDir,
        timeline: Timeline,
    ) -> Result<Self, Failure> {
        if let Some(account) = installed.account {
            room.admit(account)?;
        }
        super::files::write_cluster(room.path(), &block, files::cluster_file(&block))?;
        let csv = room.client_log();
        Ok(Self {
            hosts: [EAST, WEST].map(|plane| Host::new(plane, room.path(), &block, &installed)),
            installed,
            password: Password(hex::encode(&Clock.entropy()[..16])),
            writer: Writer::new(),
            reach: Reach::in_directory(&room.path().join(super::files::CLIENT))?,
            world: World::new(block, room.path()),
            timeline,
            summary: Summary { log: csv.display().to_string(), ..Summary::default() },
            csv,
        })
    }

    async fn run(&mut self) -> Result<(), Stopped> {
        self.step("servers", Self::start_servers).await?;
        let lines = files::database_lines(&self.world.block);
        let lines: String = lines.lines().map(|line| format!("    {line}\n")).collect();
        self.timeline.text(&format!("\nAll that cluster.toml says about them:\n\n{lines}\n"));
        self.step("start", Self::start_biplane).await?;
        let (before, _) = self.step("switchover", Self::planned_switchover).await?;
        let (since, _) = self.step("site-out", Self::lose_site).await?;
        let failover = async |story: &mut Self| story.fail_over(since, &before).await;
        let (moved, _) = self.step("failover", failover).await?;
        let (moved, _) = self.step("site-back", async |story| story.site_back(moved).await).await?;
        self.step("rejoin", async |story| story.rejoin(&moved).await).await.map(drop)
    }

    /// Sets up the servers as an administrator has them before Biplane comes.
    async fn start_servers(&mut self) -> Result<String, String> {
        for (plane, host) in self.hosts.iter().enumerate() {
            let agent = files::agent_file(&self.world.block, plane, &self.installed.bin_dir);
            host.create(&self.password.0, &agent)?;
        }
        self.timeline.waiting("a new primary", "initdb runs");
        self.hosts[EAST].start_primary().await?;
        self.until("a new primary", async |story| story.server(EAST).await?.create_table().await)
            .await?;
        self.timeline.waiting("its standby", "pg_basebackup runs");
        let primary = self.hosts[EAST].address;
        self.hosts[WEST].start_standby(primary).await?;
        self.until("its standby", async |story| story.server(EAST).await?.wal_sender().await)
            .await?;
        let version = self.installed.version;
        Ok(format!("PostgreSQL {version} has a primary on east, a standby on west"))
    }

    async fn start_biplane(&mut self) -> Result<String, String> {
        self.world.start_cluster()?;
        self.hosts.iter_mut().try_for_each(Host::start_agent)?;
        self.wait_until_protected("the agents to adopt both servers", EAST).await?;
        self.writer.start(self.world.block.gateway(), self.password.clone());
        self.wait_for_writes(EAST).await?;
        Ok("a client writes rows to east, through the gateway".to_owned())
    }

    /// Returns the switchover's id.
    async fn planned_switchover(&mut self) -> Result<(String, String), String> {
        let since = self.writer.now();
        let record = self.switch(PLANES[WEST], "the demo's operator moves the database").await?;
        let moved = self.measure(since, EAST, WEST, record).await?;
        self.summary.switchover = Some(moved.clone());
        moved.check()?;
        if moved.client.rows_lost > 0 {
            return Err(moved.lost());
        }
        self.wait_until_protected("east to become the standby", WEST).await?;
        let description = format!(
            "the operator moved the primary to west. Writes paused for {}, and {}",
            millis(moved.client.pause_ms),
            moved.lost()
        );
        Ok((moved.switchover, description))
    }

    /// Stalls replication, and then kills all that runs at the primary's site. Returns the time at
    /// which the trouble began.
    async fn lose_site(&mut self) -> Result<(Duration, String), String> {
        // A standby that has just connected still catches up.
        let streams = async |story: &mut Self| story.server(WEST).await?.wal_sender().await;
        let sender = self.until("east to stream", streams).await?;
        let sender = Pid::from_raw(sender).ok_or("no standby streams")?;
        let since = self.writer.now();
        kill_process(sender, Signal::STOP).map_err(|it| format!("cannot stall the WAL: {it}"))?;
        tokio::time::sleep(STALL).await;
        self.hosts[WEST].kill().await;
        let stalled = duration(self.writer.now().saturating_sub(since));
        self.world.kill_node(WEST).await?;
        self.hosts[WEST].end().await?;
        let description = format!(
            "replication stalled for {stalled}, and then west was lost: its server, agent, guard \
             and controller are killed"
        );
        Ok((since, description))
    }

    async fn fail_over(&mut self, since: Duration, before: &str) -> Result<(Move, String), String> {
        let record = self.failover(PLANES[EAST], Some(before)).await?;
        let moved = self.measure(since, WEST, EAST, record).await?;
        self.summary.failover = Some(moved.clone());
        moved.check()?;
        let description = format!(
            "Biplane promoted east. Writes paused for {}, and {}. Biplane's bound: {}",
            millis(moved.client.pause_ms),
            moved.lost(),
            moved.bound()
        );
        Ok((moved, description))
    }

    /// Starts the lost site as after a boot: only the agent may start the server.
    async fn site_back(&mut self, mut moved: Move) -> Result<(Move, String), String> {
        self.world.start_node(WEST)?;
        self.hosts[WEST].start_agent()?;
        moved.biplane = self
            .until("west to return, and count what only it has", async |story| {
                let data = story.switchover(&moved.switchover).await?.handover.data;
                let counted = data.filter(|data| data.transactions.is_some());
                counted.ok_or_else(|| "it has reported no count".to_owned())
            })
            .await?;
        self.summary.failover = Some(moved.clone());
        moved.check()?;
        let count = moved.biplane.transactions;
        let saved = if moved.biplane.saved.is_some() { ", and saved them" } else { "" };
        let unanswered = match count.unwrap_or_default().saturating_sub(moved.client.rows_lost) {
            0 => String::new(),
            more => format!(", and had no answer for {more} more"),
        };
        let description = format!(
            "Biplane found {} on west that east lacks{saved}. The client lost {}{unanswered}",
            transactions(count),
            rows(moved.client.rows_lost)
        );
        Ok((moved, description))
    }

    /// Lets the old primary discard its own transactions, and checks that it gets the new rows.
    async fn rejoin(&mut self, moved: &Move) -> Result<String, String> {
        let mut allowed = "";
        if moved.biplane.transactions != Some(0) {
            let fork = self.until("west to ask what to do", async |it| it.fork().await).await?;
            let reason = "the demo's operator does not need these rows".to_owned();
            let body = RejoinBody { fork: fork.id, reason };
            let path = format!("/v1/groups/{GROUP}/rejoin");
            let sent = self.reach.client.post_json::<_, ()>(&path, &body, None).await;
            sent.map_err(|error| error.to_string())?;
            allowed = "the operator let west discard them; ";
        }
        self.wait_until_protected("west to become the standby", EAST).await?;
        self.wait_for_writes(EAST).await?;
        let writes = self.writer.writes().clone();
        self.until("west to have the same rows as east", async |story| {
            for plane in [EAST, WEST] {
                let missing = writes.missing(&story.server(plane).await?.rows().await?).len();
                if missing as u64 != moved.client.rows_lost {
                    return Err(format!("{} lacks {}", PLANES[plane], rows(missing as u64)));
                }
            }
            Ok(())
        })
        .await?;
        Ok(format!("{allowed}west streams again, and has the same rows as east"))
    }

    /// Waits until the client writes to the plane `to`, and then looks for its rows there.
    async fn measure(
        &mut self,
        since: Duration,
        from: usize,
        to: usize,
        record: SwitchoverRecord,
    ) -> Result<Move, String> {
        self.wait_for_writes(to).await?;
        let writes = self.writer.writes().clone();
        let rows = self.until("the rows", async |it| it.server(to).await?.rows().await).await?;
        Ok(Move {
            switchover: record.id,
            client: writes.measure(since, from, &rows),
            biplane: record.handover.data.unwrap_or_default(),
        })
    }

    async fn wait_for_writes(&mut self, plane: usize) -> Result<(), String> {
        let (since, name) = (self.writer.now(), PLANES[plane]);
        self.until(&format!("the client to write to {name}"), async |story| {
            let steady = story.writer.writes().agreed(since, STEADY) == Some(plane);
            if steady { Ok(()) } else { Err(format!("fewer than {STEADY} writes in a row")) }
        })
        .await
    }

    /// Waits until the primary is on `plane`, and nothing would block a failover.
    async fn wait_until_protected(&mut self, stage: &str, plane: usize) -> Result<(), String> {
        self.until(stage, async |story| {
            let look = ClusterSnapshot::at(&story.reach, GROUP).await?;
            look.all_controllers_are_there(NODES.len())?;
            let DatabaseSummary { guarantee, no_guarantee, .. } = look.database()?;
            guarantee.ok_or_else(|| no_guarantee.clone().unwrap_or_default())?;
            look.all_verdicts_are_up()?;
            look.nothing_holds()?;
            look.route_is(PLANES[plane])
        })
        .await
    }

    async fn fork(&self) -> Result<Fork, String> {
        let look = ClusterSnapshot::at(&self.reach, GROUP).await?;
        let (_, _, fork) = look.database()?.forked().ok_or("no server is forked")?;
        Ok(fork.clone())
    }

    /// Connects to a plane's server, past the gateway.
    async fn server(&self, plane: usize) -> Result<Session, String> {
        Session::open(self.hosts[plane].address, &self.password).await
    }
}

impl Scenario for DatabaseStory {
    const GROUP: &str = GROUP;
    const STEP_TIMEOUT: Duration = Duration::from_secs(60);
    // No figure depends on this interval, and a busy machine needs its time for the servers.
    const POLL_INTERVAL: Duration = Duration::from_millis(250);

    async fn play(&mut self) -> Result<(), Failure> {
        // The summary records any failure.
        let _ = self.run().await;
        let writes = self.writer.writes().clone();
        self.summary.rows_acknowledged = writes.rows_acknowledged();
        std::fs::write(&self.csv, writes.csv()).map_err(|error| {
            let what = format!("cannot write {}: {error}", self.csv.display());
            Failure::failed(what, "check that the disk has free space")
        })?;
        self.timeline.text(&self.summary.render());
        Ok(())
    }

    fn hints(&self, client: &Path) -> Vec<String> {
        let word = |path: PathBuf| quoted(&path.display().to_string());
        let gateway = self.world.block.gateway();
        let mut lines = hints::exports(client);
        lines.extend([
            format!("export PGPASSFILE={}", word(self.hosts[EAST].passfile())),
            format!(
                "export PGHOST={} PGPORT={} PGUSER={USER} PGDATABASE={DATABASE}",
                gateway.ip(),
                gateway.port()
            ),
            format!(
                "{} -c 'SELECT count(*) FROM orders'",
                word(self.installed.bin_dir.join("psql"))
            ),
            "biplane status".to_owned(),
            format!("biplane switch {GROUP} --to {}", PLANES[WEST]),
            "biplane explain last".to_owned(),
        ]);
        lines
    }

    fn serving(&self) -> Option<usize> {
        self.writer.writes().agreed(Duration::ZERO, 1)
    }

    fn alive(&mut self) -> Result<(), String> {
        self.world.alive()?;
        self.hosts.iter_mut().try_for_each(Host::alive)
    }

    async fn end(&mut self) {
        self.writer.stop();
        self.world.end().await;
        for host in &mut self.hosts {
            if let Err(why) = host.end().await {
                self.timeline.event(&why);
            }
        }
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
