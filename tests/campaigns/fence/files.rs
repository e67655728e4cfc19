//! Generates the configuration files of a round.
//!
//! A round is one run of the fencing suite, on a fresh cluster. A store is a test server that logs
//! the writes of an exclusive group. In gateway rounds, gateways hold the leases and forward the
//! writes.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use biplane_harness::cluster::{PLANES, file_head, on_host};
use biplane_harness::installation::Installation;
use biplane_harness::network::Host;
use biplane_harness::process::own_program;

use super::BIPLANE;

/// The hosts of the two gateways. Faults affect only the first.
pub(crate) const GATEWAYS: [Host; 2] = [Host::Gateway, Host::Store];
/// The port on which each plane responds to health checks.
pub(crate) const CHECKED: u16 = 9001;
/// The port on which a store accepts writes. The store has its own host, or in gateway rounds there
/// is one on each plane.
pub(crate) const STORE: u16 = 9100;
/// The port on which the gateways accept users in `tcp` mode.
pub(crate) const FRONT: u16 = 8001;
/// The port on which they accept users in `http` mode.
pub(crate) const HTTP_FRONT: u16 = 8002;

/// The setup of a round's cluster and lease holders.
#[derive(Clone, Debug)]
pub(crate) struct Shape {
    /// The group's `lease` table, as inline TOML.
    pub(crate) lease: String,
    /// The group's mode: `ask` or `auto`.
    pub(crate) mode: &'static str,
    /// Whether agents run on the planes.
    pub(crate) agents: bool,
    /// Whether clients write through two gateways to a store on each plane.
    pub(crate) gateway: bool,
    /// The path of `nft` if the holders use a packet-filter fence (kernel gate).
    pub(crate) gate: Option<PathBuf>,
    /// The contents of the `[timing]` table.
    pub(crate) timing: &'static str,
}

/// Creates the cluster's files with `biplane init`, and the files of the agents and gateways.
pub(crate) fn make(dir: &Path, shape: &Shape) -> Result<Installation, String> {
    let files = Installation::init(BIPLANE, dir, &cluster_file(shape), &[])?;
    for plane in 0..2 {
        files.write_settings(&agent(plane), &agent_file(&files, plane, shape))?;
    }
    for (number, host) in GATEWAYS.iter().enumerate() {
        files.write_settings(&gateway(number), &gateway_file(*host, shape))?;
    }
    Ok(files)
}

/// Returns the name of a plane's agent.
pub(crate) fn agent(plane: usize) -> String {
    format!("agent-{}", PLANES[plane])
}

/// Returns the name of a gateway.
pub(crate) fn gateway(number: usize) -> String {
    format!("edge-{}", number + 1)
}

/// Returns the Unix socket on which a plane's agent serves applications.
pub(crate) fn socket(files: &Installation, plane: usize) -> PathBuf {
    files.cluster().join(format!("{}.sock", PLANES[plane]))
}

/// Returns the pid file of the writer that a plane's `activate` hook started.
pub(crate) fn writer_pid(files: &Installation, plane: usize) -> PathBuf {
    files.root().join(format!("{}.pid", PLANES[plane]))
}

/// Returns the store's log of writes. In gateway rounds, each plane's store appends its plane's
/// name to this path.
pub(crate) fn taken(files: &Installation) -> PathBuf {
    files.root().join("taken")
}

/// Returns the configuration of an agent whose hooks start and stop a writer.
fn agent_file(files: &Installation, plane: usize, shape: &Shape) -> String {
    let (name, pid) = (PLANES[plane], writer_pid(files, plane));
    let (pid, own) = (pid.display(), own_program());
    let store = Host::Store.address();
    let log = files.log(&format!("writer-{name}"));
    let activate = format!(
        "{} write {name} $BIPLANE_EPOCH {store}:{STORE} >>{} 2>&1 & echo $! > {pid}",
        own.display(),
        log.display()
    );
    // `ss -K` discards the data that the killed writer left in its sockets.
    let fence = format!(
        "test -f {pid} || exit 0; p=$(cat {pid}); kill -9 $p 2>/dev/null; \
             while test -d /proc/$p && ! grep -q ') Z' /proc/$p/stat; do sleep 0.002; done; \
             ss -K dst {store} >/dev/null 2>&1; rm -f {pid}"
    );
    let shell = |script: &str| format!("[\"/bin/sh\", \"-c\", {script:?}]");
    let mut text = format!(
        "plane = \"{name}\"\ndata_dir = \"agent-{name}\"\nsocket = \"{name}.sock\"\nkill_hooks_by = \"process-group\"\n\
             [groups.db]\nactivate = {}\nfence = {}\n",
        shell(&activate),
        shell(&fence),
    );
    if let Some(nft) = &shape.gate {
        let _ = writeln!(text, "[kernel_gate]\nnft = \"{}\"", nft.display());
        for protocol in ["tcp", "udp"] {
            let _ = writeln!(
                text,
                "[[kernel_gate.passes]]\ngroup = \"db\"\nprotocol = \"{protocol}\"\naddress = \"{store}\"\nport = {STORE}"
            );
        }
    }
    text
}

fn gateway_file(host: Host, shape: &Shape) -> String {
    let mut text = format!(
        "admin = \"127.0.0.1:7460\"\n\
         [[listen]]\naddress = \"{address}:{FRONT}\"\nroute = \"db\"\n\
         [[listen]]\naddress = \"{address}:{HTTP_FRONT}\"\nroute = \"db\"\nmode = \"http\"\n",
        address = host.address()
    );
    if let Some(nft) = &shape.gate {
        let _ = writeln!(text, "[kernel_gate]\nnft = \"{}\"", nft.display());
        for (plane, name) in PLANES.iter().enumerate() {
            let address = Host::Plane(plane).address();
            let _ = writeln!(
                text,
                "[[kernel_gate.passes]]\ngroup = \"db\"\nplane = \"{name}\"\naddress = \"{address}\"\nport = {STORE}"
            );
        }
    }
    text
}

fn cluster_file(shape: &Shape) -> String {
    let mut text = file_head("fence", |node| on_host(Host::Node(node).address()));
    let both = |port: u16| {
        let of = |plane| format!("{}:{port}", Host::Plane(plane).address());
        format!("{{ east = \"{}\", west = \"{}\" }}", of(0), of(1))
    };
    let _ = write!(
        text,
        "[services.db]\nendpoints = {}\n[services.db.checks.port]\nkind = \"tcp\"\ninterval = \"150ms\"\n\
         fast_interval = \"50ms\"\ntimeout = \"100ms\"\nfall = 2\nrise = 1\n\
         [groups.db]\nservices = [\"db\"]\nkind = \"exclusive\"\nhome = \"east\"\nmode = \"{}\"\ndwell = \"0s\"\n\
         budget = {{ switches = 1000, window = \"1h\" }}\nflap_limit = {{ downs = 100, window = \"1s\" }}\nlease = {}\n\
         [routes.db]\ngroup = \"db\"\nupstream = {}\n",
        both(CHECKED),
        shape.mode,
        shape.lease,
        both(STORE),
    );
    let _ = writeln!(text, "[timing]\n{}", shape.timing);
    text
}
