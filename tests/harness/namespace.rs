//! Named network namespaces, and the hub that carries and filters the packets between them.

use std::fs::File;
use std::io::Write as _;
use std::os::fd::AsFd as _;
use std::process::{Command, Stdio};

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use crate::process::run_words;

/// The hub's namespace.
const HUB: &str = "hub";
/// Where namespaces are mounted.
const PLACE: &str = "/run/netns";

/// Makes the first namespace. This process must have a mount namespace of its own, with which all of them end.
pub fn make_hub() -> Result<(), String> {
    std::fs::create_dir_all(PLACE).map_err(|error| format!("{PLACE}: {error}"))?;
    run_words(&["mount", "-t", "tmpfs", "none", PLACE])?;
    run_words(&["ip", "netns", "add", HUB])
}

/// Puts this thread, and those that it starts, into a namespace.
pub fn enter(name: &str) -> Result<(), String> {
    let path = format!("{PLACE}/{name}");
    let place = File::open(&path).map_err(|error| format!("{path}: {error}"))?;
    move_into_link_name_space(place.as_fd(), Some(LinkNameSpaceType::Network))
        .map_err(|error| format!("{path}: {error}"))
}

/// A command that runs in a namespace. It becomes the program: its process id is the program's.
pub fn command(name: &str) -> Command {
    let mut command = Command::new("nsenter");
    command.arg(format!("--net={PLACE}/{name}")).arg("--");
    command
}

/// A command that runs on the hub.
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
