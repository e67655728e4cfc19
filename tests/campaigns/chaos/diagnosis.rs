//! Collects diagnostics from a cluster that did not converge, while it is still running.

use std::fmt::Write as _;
use std::process::Command;

use biplane_harness::cluster::{NODES, PLANES, write};
use biplane_harness::namespace::on_hub;
use biplane_harness::network::{Host, Network};

use super::api::Api;
use super::files::GROUPS;
use super::world::World;

/// Maximum number of bytes recorded from the start of each command's output.
const MAX_OUTPUT_BYTES: usize = 20_000;

/// Writes the state of the network, the processes and the groups to `diagnosis` in the run's
/// directory.
pub(crate) fn take(world: &World, apis: &[Api]) -> Result<(), String> {
    let mut text = String::new();
    let mut report = |title: &str, output: String| {
        let _ = writeln!(text, "=== {title}\n{output}");
    };
    report("filter", command_output(on_hub().args(["nft", "list", "ruleset"])));
    report("hub", command_output(on_hub().args(["sh", "-c", "ip neigh; ip -s link; ip route"])));
    let hosts = (0..PLANES.len())
        .map(|plane| (PLANES[plane], Host::Plane(plane)))
        .chain((0..NODES.len()).map(|node| (NODES[node], Host::Node(node))))
        .chain([("gateway", Host::Gateway)]);
    for (name, host) in hosts {
        let look = "ip neigh; ss -tanp | head -400";
        report(name, command_output(Network::command(host).args(["sh", "-c", look])));
    }
    for (name, pid) in world.pids() {
        let look = "cat /proc/$1/stat /proc/$1/wchan /proc/$1/stack; ls /proc/$1/fd | wc -l";
        let pid = pid.to_string();
        report(name, command_output(Command::new("sh").args(["-c", look, "sh", &pid])));
    }
    for (api, node) in apis.iter().zip(NODES) {
        for (group, ..) in GROUPS {
            let reported = api.get(&format!("/v1/explain/{group}?stale=true"));
            report(
                &format!("{group}, by {node}"),
                reported.map_or_else(|e| e.to_string(), |v| format!("{v:#}")),
            );
        }
    }
    write(&world.files.root().join("diagnosis"), &text)
}

fn command_output(command: &mut Command) -> String {
    match command.output() {
        Ok(ended) => {
            let all = [ended.stdout, ended.stderr].concat();
            String::from_utf8_lossy(&all[..all.len().min(MAX_OUTPUT_BYTES)]).into_owned()
        }
        Err(error) => error.to_string(),
    }
}
