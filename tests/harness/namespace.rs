//! Named network namespaces, and the hub namespace that routes and filters the packets between
//! them.

use std::fs::File;
use std::io::Write as _;
use std::os::fd::AsFd as _;
use std::process::{Command, Stdio};

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use crate::process::run_words;

/// The name of the hub's namespace.
const HUB: &str = "hub";
/// The directory in which named namespaces are mounted.
const PLACE: &str = "/run/netns";

/// Creates the hub's namespace. This process must have its own mount namespace, so that all network
/// namespaces go away with it.
pub fn make_hub() -> Result<(), String> {
    std::fs::create_dir_all(PLACE).map_err(|error| format!("{PLACE}: {error}"))?;
    run_words(&["mount", "-t", "tmpfs", "none", PLACE])?;
    run_words(&["ip", "netns", "add", HUB])
}

/// Moves this thread, and any threads that it spawns later, into a network namespace.
pub fn enter(name: &str) -> Result<(), String> {
    let path = format!("{PLACE}/{name}");
    let place = File::open(&path).map_err(|error| format!("{path}: {error}"))?;
    move_into_link_name_space(place.as_fd(), Some(LinkNameSpaceType::Network))
        .map_err(|error| format!("{path}: {error}"))
}

/// Returns a command that runs a program in a namespace. `nsenter` execs the program, so the
/// child's pid is the program's.
pub fn command(name: &str) -> Command {
    let mut command = Command::new("nsenter");
    command.arg(format!("--net={PLACE}/{name}")).arg("--");
    command
}

/// Returns a command that runs a program on the hub.
pub fn on_hub() -> Command {
    command(HUB)
}

/// Runs an nftables script on the hub, as one transaction.
pub fn filter(text: &str) -> Result<(), String> {
    let mut command = on_hub();
    command.args(["nft", "-f", "-"]).stdin(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().map_err(|error| format!("nft: {error}"))?;
    let mut input = child.stdin.take().expect("it is piped");
    input.write_all(text.as_bytes()).map_err(|error| format!("nft: {error}"))?;
    drop(input);
    let ended = child.wait_with_output().map_err(|error| format!("nft: {error}"))?;
    if ended.status.success() {
        return Ok(());
    }
    Err(format!("nft: {}: {text}", String::from_utf8_lossy(&ended.stderr)))
}
