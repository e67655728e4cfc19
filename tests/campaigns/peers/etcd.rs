//! The etcd setup: three members, and an agent on each plane that holds the floating address while
//! it holds a key in etcd (`lease_agent.rs`).

use std::path::Path;

use biplane_harness::process::{Process, own_program};
use biplane_harness::wait::try_until;

use super::addresses::held_by;
use super::lease_agent::CLIENTS;
use super::network::{Host, apart};
use super::peer::Running;
use super::round::{DATA, LIMIT};

/// The port for traffic between etcd members.
const MEMBERS: u16 = 2380;
const NODES: [Host; 3] = [Host::Node(0), Host::Node(1), Host::Node(2)];

pub(crate) fn start(dir: &Path) -> Result<Running, String> {
    for node in NODES {
        member(node, dir)?;
    }
    let agent = |plane: u8| {
        let mut command = Host::Plane(plane).command();
        command.arg(own_program()).args(["lease-agent", &format!("plane-{plane}")]);
        Process::start(&mut command, &dir.join(format!("agent-{plane}.log")))
    };
    let holder = agent(0)?;
    // The first agent to ask gets the key, and clients must start on east.
    try_until(LIMIT, || held_by(0))?;
    agent(1)?;
    let east = Host::Plane(0);
    Ok(Running {
        endpoints: Running::moved_address(),
        oneway: vec![(east, NODES[0])],
        partition: apart(&[east], &[NODES[0], NODES[1], NODES[2], Host::Plane(1)]),
        site: Vec::new(),
        holder,
    })
}

fn member(node: Host, dir: &Path) -> Result<Process, String> {
    let name = |node: Host| format!("etcd-{}", node.address());
    let at = |node: Host, port: u16| format!("http://{}:{port}", node.address());
    let all = NODES.map(|node| format!("{}={}", name(node), at(node, MEMBERS))).join(",");
    let mut command = node.command();
    command.args(["etcd", "--log-level", "warn", "--name", &name(node), "--initial-cluster", &all]);
    command.arg("--data-dir").arg(dir.join(DATA).join(name(node)));
    for (option, port) in [
        ("--listen-client-urls", CLIENTS),
        ("--advertise-client-urls", CLIENTS),
        ("--listen-peer-urls", MEMBERS),
        ("--initial-advertise-peer-urls", MEMBERS),
    ] {
        command.args([option, &at(node, port)]);
    }
    Process::start(&mut command, &dir.join(format!("{}.log", name(node))))
}
