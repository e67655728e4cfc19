//! The host's side of `setup` and `apply`. It runs as root, reads one step from standard input, and prints the answer.

mod install;
mod package;
mod record;
mod services;
mod survey;

use std::io;
use std::path::Path;
use std::process::{Command, Stdio};

use serde::Serialize;

use super::steps::Step;
use crate::exit::{Exit, Failure};
use crate::print_exactly;

/// The controller's data directory, which its unit names too.
const CONTROLLER_DATA: &str = "/var/lib/biplane";
/// Lines of a failed program's output that its error has.
const LINES_SHOWN: usize = 6;

pub(super) fn run() -> Result<Exit, Failure> {
    let step: Step = serde_json::from_reader(io::stdin().lock()).map_err(|error| {
        Failure::usage(format!("this is no step: {error}"), "use `biplane apply`")
    })?;
    match step {
        Step::Survey(questions) => answer(survey::take(&questions)),
        Step::Probe(probe) => answer(probe.run()),
        Step::Install(order) => answer(install::run(&order)),
        Step::Refresh(service) => answer(services::refresh(service)),
        Step::Retire => answer(services::retire()),
    }
    Ok(Exit::Done)
}

fn answer<T: Serialize>(result: io::Result<T>) {
    let line = serde_json::to_string(&result.map_err(|error| error.to_string()));
    print_exactly(&format!("{}\n", line.unwrap_or_else(|error| error.to_string())));
}

fn command(words: &[&str]) -> Command {
    let mut command = Command::new(words[0]);
    command.args(&words[1..]).stdin(Stdio::null());
    command
        .env("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
        .env("LC_ALL", "C");
    // After an installation, needrestart would restart other services on Ubuntu.
    command.env("DEBIAN_FRONTEND", "noninteractive").env("NEEDRESTART_SUSPEND", "1");
    command
}

/// Runs a program, which must succeed, and returns its output.
fn output_of(words: &[&str]) -> io::Result<String> {
    let output = command(words).output().map_err(about(Path::new(words[0])))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    let lines = Vec::from_iter(printed.lines());
    let last = &lines[lines.len().saturating_sub(LINES_SHOWN)..];
    Err(io::Error::other(format!("`{}` has failed:\n{}", words.join(" "), last.join("\n"))))
}

fn succeeds(words: &[&str]) -> bool {
    output_of(words).is_ok()
}

fn about(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
