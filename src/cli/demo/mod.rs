//! `biplane demo`: runs a cluster on one machine, with real processes, disks and faults.
//!
//! `ports` assigns the addresses and `files` writes the configuration. `child` and `world` run the
//! processes, and `load`, `log` and `shoppers` simulate users. `story` holds the steps of the scenario, and
//! `summary` its results. `database` is the scenario of `--database`, whose processes `tether`
//! runs, and `isolation` that of `--isolation`. `scenario` holds what they share.

mod child;
mod database;
mod files;
mod hints;
mod isolation;
mod load;
mod log;
mod onlooker;
pub mod plane;
mod ports;
mod room;
mod scenario;
mod seen;
mod shoppers;
mod story;
mod summary;
pub mod tether;
mod timeline;
mod world;

use std::io::IsTerminal as _;
use std::path::PathBuf;
use std::time::Duration;

use clap::ValueEnum;
use database::{DatabaseStory, Installed};
use ports::{Block, PLANES};
use room::DemoDir;
use scenario::Scenario;
use story::Story;
use summary::succeeded;
use timeline::Timeline;
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::exit::{Exit, Failure};
use crate::{Context, print_json};
pub use world::Fault;

/// The timing of the demo's health checks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Profile {
    /// Every second; 200 ms apart while in doubt; down after 3 failures
    #[default]
    Default,
    /// Every 100 ms, timeout 100 ms; down after 2 failures
    Fast,
}

/// Arguments.
#[derive(Clone, Debug, clap::Args)]
pub struct DemoArgs {
    /// Exit when the demo is over. The exit code is 0 only if every step was verified from outside
    #[arg(long)]
    once: bool,
    /// Move a real PostgreSQL, which must be installed, and count the rows that are lost
    #[arg(long, conflicts_with_all = ["fault", "profile"])]
    database: bool,
    /// Find a page of the standby that secretly needs the active site. Needs nftables, and no root
    #[arg(long, conflicts_with_all = ["database", "fault", "profile", "stay"])]
    isolation: bool,
    /// How the active plane fails
    #[arg(long, value_enum, default_value_t)]
    fault: Fault,
    /// How often health checks run
    #[arg(long, value_enum, default_value_t)]
    profile: Profile,
    /// Keep the cluster running after the demo, also without a terminal
    #[arg(long, conflicts_with = "once")]
    stay: bool,
    /// Create all files in this directory and keep them. It must be missing or empty
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
}

/// Interval at which the demo checks which plane serves users, once its scenario has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(super) fn run(args: DemoArgs, context: &Context) -> Result<Exit, Failure> {
    if args.isolation {
        isolation::enter_namespace()?;
    }
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .map_err(|error| Failure::failed(format!("cannot start the async runtime: {error}"), ""))?;
    // Child processes die with the thread that started them, so all are started from this future
    // and none from a task.
    runtime.block_on(demo(args, context.shared.json))
}

async fn demo(args: DemoArgs, json: bool) -> Result<Exit, Failure> {
    let installed = args.database.then(Installed::find).transpose()?;
    let mut timeline = Timeline::start(json);
    if args.database {
        timeline.wrap();
        timeline.event("biplane demo: PostgreSQL, two agents, three controllers and a gateway");
    } else if args.isolation {
        timeline.wrap();
        timeline.event("biplane demo: two planes and an agent, in a network namespace");
    } else {
        timeline.event(
            "biplane demo: three controllers, a gateway, two planes and their users, on loopback",
        );
    }
    let stop = Stop::listen()?;
    let block = Block::claim()?;
    let room = DemoDir::make(args.keep.clone(), block.base())?;
    timeline.event(&format!("ports from {}, files in {}", block.base(), room.path().display()));
    if args.keep.is_none() {
        timeline.event(
            "at the end, keys and data are deleted, and the logs stay (--keep DIR keeps all)",
        );
    }
    let stays =
        args.stay || (!args.once && !args.isolation && !json && std::io::stdout().is_terminal());
    let show = Show { room, stop, stays, json };
    match installed {
        Some(installed) => {
            let story = DatabaseStory::prepare(installed, block, &show.room, timeline);
            show.run(story).await
        }
        None if args.isolation => {
            let story = isolation::IsolationStory::prepare(block, &show.room, timeline);
            show.run(story).await
        }
        None => {
            let story = Story::prepare(&args, block, &show.room, timeline);
            show.run(story).await
        }
    }
}

/// One run of the demo, with either scenario.
struct Show {
    room: DemoDir,
    stop: Stop,
    /// Whether the cluster keeps running after the scenario.
    stays: bool,
    json: bool,
}

impl Show {
    /// Plays the scenario, and then stops every process, however the scenario has ended.
    async fn run(self, story: Result<impl Scenario, Failure>) -> Result<Exit, Failure> {
        let Self { room, mut stop, stays, json } = self;
        let mut story = story.inspect_err(|_| room.leave())?;
        let played = tokio::select! {
            played = story.play() => played,
            () = stop.wanted() => Err(Failure::failed("the demo was interrupted", "")),
        };
        let ended = match played {
            Ok(()) if stays && succeeded(story.steps()) => tokio::select! {
                ended = stay(&mut story, &room) => ended,
                // After the scenario, a signal is the normal way to exit.
                () = stop.wanted() => Ok(()),
            },
            played => played,
        };
        story.end().await;
        room.leave();
        let path = room.path();
        story
            .timeline()
            .event(&format!("all processes are stopped; the logs are in {}", path.display()));
        ended?;
        if json {
            print_json(story.summary())?;
        }
        if succeeded(story.steps()) {
            return Ok(Exit::Done);
        }
        let next =
            format!("read the logs of the processes in {}", path.join(files::LOGS).display());
        Err(Failure::failed("a step of the demo failed", next))
    }
}

/// Prints commands to try, then each change of the active plane. Returns only on an error.
async fn stay(story: &mut impl Scenario, room: &DemoDir) -> Result<(), Failure> {
    let (url, minutes) = crate::console::link(story.reach()).await?;
    story.timeline().text(&format!(
        "\nOpen the console. Your browser will warn that it does not know the demo's CA.\n\n{url}\n\n\
         The link logs in once, within {minutes} minutes. `biplane console` prints another.\n"
    ));
    let hints = story.hints(&room.path().join(files::CLIENT));
    story.timeline().text(&format!("\nTry it, in another terminal:\n\n{}\n", hints.join("\n")));
    story.timeline().text("\nCtrl-C ends everything.\n");
    let mut shown = None;
    loop {
        story.alive().map_err(|why| Failure::failed(why, ""))?;
        if let Some(plane) = story.serving().filter(|plane| Some(*plane) != shown) {
            shown = Some(plane);
            story.timeline().event(&format!("users are served by {}", PLANES[plane]));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Listens for SIGINT and SIGTERM.
struct Stop {
    interrupt: Signal,
    terminate: Signal,
}

impl Stop {
    fn listen() -> Result<Self, Failure> {
        let listen = |kind| {
            signal(kind)
                .map_err(|error| Failure::failed(format!("cannot handle signals: {error}"), ""))
        };
        Ok(Self {
            interrupt: listen(SignalKind::interrupt())?,
            terminate: listen(SignalKind::terminate())?,
        })
    }

    async fn wanted(&mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
        }
    }
}
