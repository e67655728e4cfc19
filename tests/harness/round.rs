//! Runs the rounds of a campaign, a test suite that repeats independent runs (rounds). The campaign
//! re-executes its own program in new namespaces for each round, which prints its result as JSON.

use std::path::Path;
use std::process::{Command, ExitCode, Stdio};

use serde_json::Value;

use crate::process::{own_program, run, run_words};

/// The programs that every campaign needs, each with its Debian package.
const TOOLS: [(&str, &str); 6] = [
    ("ip", "iproute2"),
    ("mount", "mount"),
    ("nft", "nftables"),
    ("nsenter", "util-linux"),
    ("setpriv", "util-linux"),
    ("unshare", "util-linux"),
];

/// The namespaces that a round gets in addition to its mount namespace, as options of `unshare`.
#[derive(Clone, Copy, Debug)]
pub struct Isolation(&'static [&'static str]);

impl Isolation {
    /// Only a mount namespace. Each child must arrange to die with the round.
    pub const MOUNTS: Self = Self(&[]);
    /// A PID namespace too, so that every process that the round started ends with it.
    pub const PROCESSES: Self = Self(&["--pid", "--fork", "--kill-child", "--mount-proc"]);

    /// Checks that this machine can create the namespaces and has the required programs. `tools`
    /// lists additional programs, each with its Debian package.
    pub fn can_run(self, tools: &[(&str, &str)]) -> Result<(), String> {
        if !rustix::process::getuid().is_root() {
            return Err("network namespaces need root".to_owned());
        }
        for (tool, package) in TOOLS.iter().chain(tools) {
            run_words(&["sh", "-c", "command -v \"$1\"", "sh", tool])
                .map_err(|_| format!("`{tool}` is missing; in Debian: {package}"))?;
        }
        let probe =
            run(Command::new("unshare").args(["--mount", "--net"]).args(self.0).arg("true"));
        probe.map(drop).map_err(|why| format!("namespaces cannot be made here: {why}"))
    }

    /// Creates a round's directory, and returns the command that runs this program with `words` and
    /// that directory as arguments.
    pub fn command(self, words: &[&str], dir: &Path) -> Result<Command, String> {
        std::fs::create_dir_all(dir).map_err(|error| format!("{}: {error}", dir.display()))?;
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL", "unshare", "--mount", "--propagation", "private"]);
        command.args(self.0).arg("--").arg(own_program()).args(words).arg(dir).stdin(Stdio::null());
        Ok(command)
    }
}

/// Runs a round and returns the result that it passed to [`report`].
pub fn result_of(round: &mut Command) -> Result<Value, String> {
    let ended =
        round.stderr(Stdio::inherit()).output().map_err(|error| format!("setpriv: {error}"))?;
    let output = String::from_utf8_lossy(&ended.stdout);
    let result = output.lines().last().and_then(|line| serde_json::from_str(line).ok());
    result.ok_or_else(|| format!("the round gave no result: {}", ended.status))
}

/// Prints a round's result for the campaign, or its error. Called in the round's process.
pub fn report(result: Result<Value, String>) -> ExitCode {
    match result {
        Ok(value) => {
            println!("{value}");
            ExitCode::SUCCESS
        }
        Err(why) => {
            eprintln!("the round broke off: {why}");
            ExitCode::FAILURE
        }
    }
}
