//! `biplane demo`: runs a cluster on one machine, with real processes, disks and faults.
//!
//! `ports` assigns the addresses and `files` writes the configuration. `child` and `world` run the
//! processes, and `load` and `log` simulate users. `story` holds the steps of the scenario, and
//! `summary` its results.

mod child;
mod files;
mod hints;
mod load;
mod log;
mod onlooker;
pub mod plane;
mod ports;
mod room;
mod seen;
mod story;
mod summary;
mod tell;
mod world;

use std::io::IsTerminal as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::ValueEnum;
use load::Load;
use log::{ClientLog, Destination};
use ports::{Block, PLANES};
use room::DemoDir;
use story::Story;
use summary::Summary;
use tell::Timeline;
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::{Context, print_json};
pub use world::Fault;
use world::World;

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
    let mut timeline = Timeline::start(json);
    timeline.event(
        "biplane demo: three controllers, a gateway, two planes and their users, on loopback",
    );
    let mut stop = Stop::listen()?;
    let block = Block::claim()?;
    let room = DemoDir::make(args.keep.clone(), block.base())?;
    timeline.event(&format!("ports from {}, files in {}", block.base(), room.path().display()));
    if args.keep.is_none() {
        timeline.event(
            "at the end, keys and data are deleted, and the logs stay (--keep DIR keeps all)",
        );
    }
    files::write(room.path(), &block, args.profile)?;
    let csv = room.path().join("client.csv");
    let log = ClientLog::create(&csv, PLANES).map_err(|error| {
        Failure::failed(
            format!("cannot write {}: {error}", csv.display()),
            "choose another directory with --keep DIR",
        )
    })?;
    let mut story = Story {
        reach: Reach::in_directory(&room.path().join(files::CLIENT))?,
        world: World::new(block, room.path()),
        log: Arc::new(log),
        timeline,
        summary: Summary { log: csv.display().to_string(), ..Summary::default() },
        fault: args.fault,
    };
    let stays = args.stay || (!args.once && !json && std::io::stdout().is_terminal());
    let played = tokio::select! {
        played = play(&mut story, &room) => played,
        () = stop.wanted() => Err(Failure::failed("the demo was interrupted", "")),
    };
    let ended = match played {
        Ok(load) if stays && story.summary.ok() => tokio::select! {
            ended = stay(&mut story, &room, load) => ended,
            // After the scenario, a signal is the normal way to exit.
            () = stop.wanted() => Ok(()),
        },
        Ok(_) => Ok(()),
        Err(failure) => Err(failure),
    };
    story.world.end().await;
    room.leave();
    story
        .timeline
        .event(&format!("all processes are stopped; the logs are in {}", room.path().display()));
    ended?;
    if json {
        print_json(&story.summary)?;
    }
    if story.summary.ok() {
        return Ok(Exit::Done);
    }
    let next =
        format!("read the logs of the processes in {}", room.path().join(files::LOGS).display());
    Err(Failure::failed("a step of the demo failed", next))
}

/// Runs the scenario and prints the summary. Returns the load generator, which is still running.
async fn play(story: &mut Story, room: &DemoDir) -> Result<Load, Failure> {
    story.world.start().await.map_err(|why| {
        Failure::failed(why, format!("see {}", room.path().join(files::LOGS).display()))
    })?;
    let load = Load::start(&story.world.block, &story.log);
    // The summary records any failure.
    let _ = story.run().await;
    story.summary.requests = story.log.requests().into();
    story.log.flush().map_err(|why| {
        let next = "check that the disk has free space";
        Failure::failed(format!("the client's log is incomplete: {why}"), next)
    })?;
    let text = story.summary.render();
    story.timeline.text(&text);
    Ok(load)
}

/// Prints commands to try, then each change of the active plane. Returns only on an error.
async fn stay(story: &mut Story, room: &DemoDir, _load: Load) -> Result<(), Failure> {
    let (url, minutes) = crate::console::link(&story.reach).await?;
    story.timeline.text(&format!(
        "\nOpen the console. Your browser will warn that it does not know the demo's CA.\n\n{url}\n\n\
         The link logs in once, within {minutes} minutes. `biplane console` prints another.\n"
    ));
    let hints = hints::lines(&story.world.block, &room.path().join(files::CLIENT));
    story.timeline.text(&format!("\nTry it, in another terminal:\n\n{}\n", hints.join("\n")));
    story.timeline.text("\nCtrl-C ends everything.\n");
    let mut shown = None;
    loop {
        story.world.alive().map_err(|why| Failure::failed(why, ""))?;
        let since = story.log.now().saturating_sub(POLL_INTERVAL * 3);
        let plane = story.log.agreed(Destination::Gateway, since, 5);
        if plane.is_some() && plane != shown {
            shown = plane;
            let name = plane.map_or("no plane", |plane| PLANES[plane]);
            story.timeline.event(&format!("users are served by {name}"));
        }
        // Write errors were reported earlier, and nothing here depends on the file.
        let _ = story.log.flush();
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
