//! `biplane setup`, `biplane apply` and `biplane host`: make three hosts match the cluster's directory, over SSH.
//!
//! The same program runs at both ends. The operator's sends [steps](steps), and its copy on the host
//! [carries them out](on_host). So no name, path or secret ever passes through a remote shell.

pub(crate) mod apply;
mod checks;
mod fleet;
mod inventory;
mod on_host;
mod plan;
mod probe;
pub(crate) mod ready;
mod receiver;
mod records;
mod replace;
pub(crate) mod setup;
mod ssh;
mod steps;
mod take_over;
mod wanted;
mod wireguard;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::{Duration, Instant};

use serde::de::DeserializeOwned;

use crate::client::client_dir::DirSources;
use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::output::capture::printed_by;
use crate::{Context, GlobalOptions, block_on, print};

/// Time for which a command waits until the cluster can take its next step.
const PATIENCE: Duration = Duration::from_secs(60);

/// Commands on hosts.
#[derive(Debug, clap::Subcommand)]
pub enum HostCommand {
    /// Bring in a new host for one that is lost or leaving
    Replace(replace::ReplaceArgs),
    /// Carries out one step of `setup` or `apply` on this host
    #[command(hide = true)]
    Step,
}

pub(crate) fn run(command: &HostCommand, context: &Context) -> Result<Exit, Failure> {
    match command {
        HostCommand::Replace(args) => replace::run(args, context),
        HostCommand::Step => on_host::run(),
    }
}

/// The operator's side: the cluster's directory, its API, and the terminal.
struct Operator {
    dir: PathBuf,
    json: bool,
}

impl Operator {
    fn of(context: &Context) -> Result<Self, Failure> {
        let dir = DirSources::of_this_process(context.shared.dir.clone()).directory()?;
        // Messages name the directory that people edit, not the link that `setup` has made to it.
        let dir = std::fs::read_link(&dir).ok().filter(|it| it.is_absolute()).unwrap_or(dir);
        Ok(Self { dir, json: context.shared.json })
    }

    fn say(&self, line: &str) {
        if !self.json {
            print(&format!("{line}\n"));
        }
    }

    /// Runs another command of this program. Its output appears only in the error, if it fails.
    fn command(&self, words: &[&str]) -> Result<(), Failure> {
        let (result, printed) = printed_by(|| self.run(words));
        let failure = match result {
            Ok(Exit::Done) => return Ok(()),
            Ok(exit) => Failure { exit, ..Failure::failed("it was refused", "") },
            Err(failure) => failure,
        };
        let details = [printed.out, printed.err].concat();
        let what = format!("`biplane {}`: {}\n{details}", words.join(" "), failure.what);
        Err(Failure { what: what.trim_end().to_owned(), ..failure })
    }

    /// Like `command`, for one that may ask a question, or that takes long.
    fn command_aloud(&self, words: &[&str]) -> Result<(), Failure> {
        if self.json {
            return self.command(words);
        }
        match self.run(words)? {
            Exit::Done => Ok(()),
            exit => {
                let what = format!("`biplane {}` has failed", words.join(" "));
                Err(Failure { exit, ..Failure::failed(what, "the lines above say why") })
            }
        }
    }

    fn run(&self, words: &[&str]) -> Result<Exit, Failure> {
        let line = ["biplane"].iter().chain(words).map(OsString::from);
        let parsed = crate::parse(line).map_err(|error| Failure::usage(error.to_string(), ""))?;
        let shared = GlobalOptions { dir: Some(self.dir.clone()), ..GlobalOptions::default() };
        crate::run(parsed.command, &Context { shared })
    }

    fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, Failure> {
        let reach = Reach::in_directory(&self.dir)?;
        Ok(block_on(reach.client.get_json(path))??)
    }

    /// Repeats `attempt` until it succeeds. If that takes a while, says what it waits for.
    fn until<T>(
        &self,
        what: &str,
        mut attempt: impl FnMut() -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let (began, mut has_told) = (Instant::now(), false);
        loop {
            match attempt() {
                Err(_) if began.elapsed() < PATIENCE => {}
                result => return result,
            }
            if began.elapsed() > Duration::from_secs(2) && !has_told {
                has_told = true;
                self.say(&format!("waiting for {what}"));
            }
            sleep(Duration::from_millis(300));
        }
    }
}

/// Returns a path as a word of a command line, which no option can be taken for.
fn word(path: &Path) -> String {
    Path::new(".").join(path).to_string_lossy().into_owned()
}
