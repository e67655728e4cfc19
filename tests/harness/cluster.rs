//! What all test clusters have in common: three controllers in three sites, two planes, and the files for them.

use std::fmt::Write as _;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::process::run;

/// The nodes, in order.
pub const NODES: [&str; 3] = ["a", "b", "c"];
/// The planes, in order.
pub const PLANES: [&str; 2] = ["east", "west"];
/// The port for members, where each node has a host of its own.
pub const MEMBER: u16 = 7410;
/// The port of the API there.
pub const API: u16 = 7400;
/// The port of DNS there.
pub const DNS: u16 = 53;

/// The start of a cluster file: name, planes and members. `addresses` gives those of a node for members, the API and DNS.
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

/// The addresses for [`file_head`] of a node with a host of its own.
pub fn on_host(host: Ipv4Addr) -> [SocketAddr; 3] {
    [MEMBER, API, DNS].map(|port| (host, port).into())
}

/// Runs `biplane init DIR --cluster-file FILE MORE…`.
pub fn init(mut biplane: Command, dir: &Path, file: &Path, more: &[&str]) -> Result<(), String> {
    run(biplane.arg("init").arg(dir).arg("--cluster-file").arg(file).args(more)).map(drop)
}

/// Writes a plane's nginx settings below `dir`, and adds to `setpriv` the arguments that run it. It is one process, so that one
/// signal reaches all of it, and it ends with the thread that starts it.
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
            "server {{ listen {address}; location / {{ add_header X-Plane {name} always; return 200 \"{name}\\n\"; }} }}"
        );
    }
    setpriv.args(["--pdeathsig", "KILL", "nginx", "-c"]).arg(&file).args(["-e", &log]);
    write(&file, &(text + "}\n"))
}

/// Whether a status shows that every controller sees the first service up on both planes.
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

/// The node that a status shows as the leader, by name or by id.
pub fn leader(status: &Value) -> Result<usize, String> {
    let leader = &status["leader"];
    let found = (0..NODES.len()).find(|&node| *leader == NODES[node] || *leader == node + 1);
    found.ok_or_else(|| format!("the leader is {leader}"))
}

/// Writes a file.
pub fn write(path: &Path, text: &str) -> Result<(), String> {
    std::fs::write(path, text).map_err(|error| format!("{}: {error}", path.display()))
}
