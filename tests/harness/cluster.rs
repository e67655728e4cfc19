//! The layout that all test clusters share (three controllers in three sites, and two planes), and
//! helpers that write their files.

use std::fmt::Write as _;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::process::run;

/// The names of the nodes.
pub const NODES: [&str; 3] = ["a", "b", "c"];
/// The names of the planes.
pub const PLANES: [&str; 2] = ["east", "west"];
/// The port for traffic between members, when each node has its own host.
pub const MEMBER: u16 = 7410;
/// The API port, when each node has its own host.
pub const API: u16 = 7400;
/// The DNS port, when each node has its own host.
pub const DNS: u16 = 53;

/// Returns the start of a cluster file: the name, planes and members. `addresses` maps a node to
/// its member, API and DNS addresses.
pub fn file_head(cluster: &str, addresses: impl Fn(usize) -> [SocketAddr; 3]) -> String {
    let mut text = format!("cluster = \"{cluster}\"\n");
    for plane in PLANES {
        let _ = writeln!(text, "[planes.{plane}]\nsite = \"{plane}\"");
    }
    for (node, (name, site)) in NODES.iter().zip(["east", "west", "third"]).enumerate() {
        let (id, [member, api, dns]) = (node + 1, addresses(node));
        let _ = writeln!(
            text,
            "[members.{name}]\nid = {id}\nsite = \"{site}\"\nmember = \"{member}\"\napi = \"{api}\"\ndns = \"{dns}\""
        );
    }
    text
}

/// Returns the addresses that [`file_head`] needs for a node with its own host.
pub fn on_host(host: Ipv4Addr) -> [SocketAddr; 3] {
    [MEMBER, API, DNS].map(|port| (host, port).into())
}

/// Runs `biplane init DIR --cluster-file FILE MORE…`.
pub fn init(mut biplane: Command, dir: &Path, file: &Path, more: &[&str]) -> Result<(), String> {
    run(biplane.arg("init").arg(dir).arg("--cluster-file").arg(file).args(more)).map(drop)
}

/// Writes a plane's nginx configuration under `dir`, and appends the arguments that run nginx to
/// the `setpriv` command. nginx runs as a single process, so that one signal reaches all of it, and
/// dies with the thread that starts it.
pub fn nginx(
    setpriv: &mut Command,
    plane: usize,
    addresses: &[SocketAddr],
    dir: &Path,
) -> Result<(), String> {
    let name = PLANES[plane];
    let home = dir.join(format!("nginx-{name}"));
    std::fs::create_dir_all(&home).map_err(|error| format!("{}: {error}", home.display()))?;
    let path = |file: &str| home.join(file).display().to_string();
    let (pid, log, file) = (path("pid"), path("error.log"), home.join("nginx.conf"));
    let mut text = format!(
        "daemon off;\nmaster_process off;\npid {pid};\nerror_log {log} warn;\nevents {{}}\nhttp {{\naccess_log off;\n"
    );
    for kind in ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"] {
        let _ = writeln!(text, "{kind}_temp_path {};", path(kind));
    }
    for address in addresses {
        let _ = writeln!(
            text,
            "server {{ listen {address}; location / {{ add_header X-Plane {name} always; \
             add_header X-Got-Proto $http_x_forwarded_proto; return 200 \"{name}\\n\"; }} }}"
        );
    }
    setpriv.args(["--pdeathsig", "KILL", "nginx", "-c"]).arg(&file).args(["-e", &log]);
    write(&file, &(text + "}\n"))
}

/// Checks that, according to `status`, every controller sees the first service up on both planes.
pub fn is_up(status: &Value) -> Result<(), String> {
    for plane in PLANES {
        let shown = &status["groups"][0]["services"][0]["planes"][plane];
        let reports = shown["reports"].as_object().into_iter().flatten();
        if shown["verdict"] != "up" || reports.filter(|seen| seen.1 == "up").count() < 3 {
            return Err(format!("{plane}: {shown}"));
        }
    }
    Ok(())
}

/// Returns the index of the leader in `status`, which may give its name or its id.
pub fn leader(status: &Value) -> Result<usize, String> {
    let leader = &status["leader"];
    let found = (0..NODES.len()).find(|&node| *leader == NODES[node] || *leader == node + 1);
    found.ok_or_else(|| format!("the leader is {leader}"))
}

/// Writes a file. The error includes the path.
pub fn write(path: &Path, text: &str) -> Result<(), String> {
    std::fs::write(path, text).map_err(|error| format!("{}: {error}", path.display()))
}
