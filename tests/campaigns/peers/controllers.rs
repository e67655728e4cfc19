//! The Biplane setup: three controllers, and one gateway for each of the two clients. Only the
//! gateways' route moves between the planes. Rounds that pause an agent also run one on each plane.

use std::fmt::Write as _;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

use biplane_harness::cluster::{NODES, PLANES, file_head, is_up, leader, on_host};
use biplane_harness::installation::Installation;
use biplane_harness::process::run;
use biplane_harness::wait::try_until;
use serde_json::Value;

use super::BIPLANE;
use super::clients::PORT;
use super::network::{Host, apart};
use super::peer::{Fault, Running};
use super::round::{DATA, LIMIT};

const HOSTS: [Host; 3] = [Host::Node(0), Host::Node(1), Host::Node(2)];

/// The end of the cluster file: the settings of the health check, and the group.
///
/// The check has the same interval and timeout as the etcd agents (`lease_agent.rs`), but runs over
/// the network, where a single failure is not conclusive. The members use their default timers, and
/// the lease is as short as those allow.
const GROUP: &str = "kind = \"http\"\npath = \"/health\"\ninterval = \"300ms\"\nfast_interval = \"300ms\"\n\
    timeout = \"300ms\"\nfall = 2\nrise = 2\n\
    [groups.shop]\nservices = [\"shop\"]\nkind = \"exclusive\"\nhome = \"east\"\nmode = \"auto\"\ndwell = \"0s\"\n\
    budget = { switches = 1000, window = \"1h\" }\nflap_limit = { downs = 100, window = \"1s\" }\n\
    lease = { length = \"3s\", stop = \"300ms\", renew = \"200ms\", timeout = \"150ms\", enforcement = \"bounded\" }\n";

fn cluster_file() -> String {
    let mut text = file_head("peers", |node| on_host(HOSTS[node].address()));
    let [east, west] = [0, 1].map(|plane| Host::Plane(plane).address());
    let both = format!("{{ east = \"{east}:{PORT}\", west = \"{west}:{PORT}\" }}");
    let _ = write!(
        text,
        "[routes.shop]\ngroup = \"shop\"\nupstream = {both}\n[services.shop]\nendpoints = {both}\n\
         [services.shop.checks.health]\n{GROUP}"
    );
    text
}

fn gateway_file(edge: u8) -> String {
    let address = Host::Edge(edge).address();
    format!(
        "admin = \"127.0.0.1:7460\"\n[[listen]]\naddress = \"{address}:{PORT}\"\nroute = \"shop\"\n"
    )
}

/// Returns an agent's configuration. Its hooks do nothing, because the service runs on both planes,
/// as it does for the other compared tools.
fn agent_file(plane: &str) -> String {
    format!(
        "plane = \"{plane}\"\ndata_dir = \"agent-{plane}\"\n[groups.shop]\nactivate = [\"/bin/true\"]\nfence = [\"/bin/true\"]\n"
    )
}

pub(crate) fn start(fault: Fault, dir: &Path) -> Result<Running, String> {
    let files = Installation::init(BIPLANE, &dir.join(DATA), &cluster_file(), &[])?;
    let files = files.with_logs_in(dir);
    for (node, name) in NODES.iter().enumerate() {
        files.start(HOSTS[node].command(), &["node"], &files.node_file(node), name)?;
    }
    // Slow down polling, because each check starts a process.
    let look = || is_up(&status(&files)?);
    try_until(LIMIT, || look().inspect_err(|_| sleep(Duration::from_millis(100))))?;
    let start = |host: Host, role: &str, name: &str, settings: &str| {
        files.write_settings(name, settings)?;
        files.start(host.command(), &[role], &files.settings(name), name)
    };
    let gateway =
        |edge: u8| start(Host::Edge(edge), "gateway", &format!("edge-{edge}"), &gateway_file(edge));
    let agent = |plane: u8| {
        let name = PLANES[usize::from(plane)];
        start(Host::Plane(plane), "agent", &format!("agent-{name}"), &agent_file(name))
    };
    let mut holder = gateway(0)?;
    gateway(1)?;
    if fault == Fault::AgentStop {
        holder = agent(0)?;
        agent(1)?;
    }
    let leader = HOSTS[leader(&status(&files)?)?];
    // Choose the worst case: every cut affects the leader, and a partition puts the first gateway
    // on the leader's side.
    let members: Vec<Host> = HOSTS.into_iter().filter(|node| *node != leader).collect();
    let far = [&members[..], &[Host::Edge(1), Host::Plane(1)]].concat();
    Ok(Running {
        endpoints: [0, 1].map(|edge| (Host::Edge(edge).address(), PORT).into()),
        oneway: vec![(leader, Host::Plane(0))],
        partition: apart(&[leader, Host::Edge(0)], &members),
        site: apart(&[leader, Host::Edge(0), Host::Plane(0)], &far),
        holder,
    })
}

fn status(files: &Installation) -> Result<Value, String> {
    let mut command = Host::Client(0).command();
    let output =
        run(command.arg(BIPLANE).args(["status", "--json"]).env("BIPLANE_DIR", files.cluster()))?;
    serde_json::from_str(&output).map_err(|error| format!("{error}: {output}"))
}
