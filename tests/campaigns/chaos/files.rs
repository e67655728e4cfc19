//! Generates the files of a run: the cluster file, the directory that `biplane init` creates, and
//! the settings of the name server.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use biplane_harness::cluster::{NODES, PLANES, file_head, on_host, write};
use biplane_harness::installation::Installation;
use biplane_harness::network::Host;
use biplane_harness::process::run_words;
use biplane_net::identity::Authority;

use super::receiver;
use super::world::NAMES;

/// Each group's name, its services, and the port on which the gateway serves it.
pub(crate) const GROUPS: [(&str, &[&str], u16); 2] =
    [("shop", &["web", "cart"], 8001), ("mail", &["post"], 8002)];
/// The DNS zone that contains the groups' names.
const ZONE: &str = "chaos.test";

/// Returns the DNS name that a group's users resolve.
pub(crate) fn name(group: usize) -> String {
    format!("{}.{ZONE}", GROUPS[group].0)
}

/// Returns the address that DNS gives for a group while the group is on this plane.
pub(crate) fn address(plane: usize) -> [u8; 4] {
    Host::Plane(plane).address().octets()
}

/// Returns the port of a service, which is the same on both planes.
pub(crate) fn port(service: &str) -> u16 {
    let all = GROUPS.iter().flat_map(|group| group.1);
    9_001 + u16::try_from(all.take_while(|name| **name != service).count()).expect("few services")
}

/// Creates the cluster's files with `biplane init`, and gives each node the webhook's secret.
pub(crate) fn make(dir: &Path, biplane: &Path) -> Result<Installation, String> {
    let files = Installation::init(biplane, dir, &cluster_file(), &[])?;
    let secret = dir.join("secret");
    write(&secret, "of the suite's own webhook")?;
    let pager = format!("\n[notify.pager]\nsecret = \"{}\"\n", secret.display());
    for node in 0..NODES.len() {
        Installation::edit(&files.node_file(node), |text| text + &pager)?;
    }
    Ok(files)
}

/// Puts the gateway's listener for a group into `http` mode.
pub(crate) fn use_http_mode(files: &Installation, group: usize) -> Result<(), String> {
    let route = format!("\nroute = \"{}\"\n", GROUPS[group].0);
    let in_http_mode = format!("{route}mode = \"http\"\n");
    Installation::edit(&files.settings("gateway"), |text| text.replace(&route, &in_http_mode))
}

/// Replaces a node's certificate with an expired one, and sets the valid one aside.
pub(crate) fn end_certificate(files: &Installation, node: usize) -> Result<(), String> {
    let read = |path: PathBuf| {
        std::fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))
    };
    let (own, cluster) = (files.node(node), files.cluster());
    let authority = Authority::open(&read(cluster.join("ca.crt"))?, &read(cluster.join("ca.key"))?);
    let authority = authority.map_err(|error| error.to_string())?;
    let address = [Host::Node(node).address().to_string()];
    // This expiry date is in the past on any machine.
    let issued = authority.issue_member("chaos", NODES[node], &address, (2024, 1, 1));
    let issued = issued.map_err(|error| error.to_string())?;
    for (file, text) in [("member.crt", issued.certificate), ("member.key", issued.key)] {
        let good = own.join(format!("{file}.good"));
        std::fs::rename(own.join(file), &good).map_err(|error| error.to_string())?;
        write(&own.join(file), &text)?;
    }
    Ok(())
}

/// Restores the node's valid certificate.
pub(crate) fn mend_certificate(files: &Installation, node: usize) -> Result<(), String> {
    let own = files.node(node);
    ["member.crt", "member.key"].iter().try_for_each(|file| {
        let good = own.join(format!("{file}.good"));
        std::fs::rename(&good, own.join(file)).map_err(|error| error.to_string())
    })
}

/// Writes the name server's settings and returns their path. Each plane's name has both an A
/// and an AAAA record.
pub(crate) fn name_server(files: &Installation) -> Result<PathBuf, String> {
    let mut text = format!(
        "server:\n  username: \"\"\n  chroot: \"\"\n  directory: \"{}\"\n  pidfile: \"\"\n  use-syslog: no\n  interface: {}\n  \
             access-control: 10.77.0.0/16 allow\n  local-zone: \"planes.test.\" static\n",
        files.root().display(),
        Host::Plane(NAMES).address(),
    );
    for (plane, name) in PLANES.iter().enumerate() {
        let (four, six) = (Host::Plane(plane).address(), plane + 1);
        for record in [format!("A {four}"), format!("AAAA fd77::{six}")] {
            let _ = writeln!(text, "  local-data: \"{name}.planes.test. 1 IN {record}\"");
        }
    }
    let file = files.root().join("names.conf");
    write(&file, &text)?;
    Ok(file)
}

/// Makes all hosts use `server` as their name server.
pub(crate) fn resolve_by(files: &Installation, server: Host) -> Result<(), String> {
    let file = files.root().join("resolv.conf");
    write(&file, &format!("nameserver {}\noptions timeout:1 attempts:1\n", server.address()))?;
    run_words(&["mount", "--bind", &file.display().to_string(), "/etc/resolv.conf"])
}

/// Returns a cluster file with three sites, automatic failover, frequent health checks, and policy
/// conditions that never block a failover for long.
fn cluster_file() -> String {
    let mut text = file_head("chaos", |node| on_host(Host::Node(node).address()));
    let both = |service: &str| {
        let of = |plane: usize| format!("{}.planes.test:{}", PLANES[plane], port(service));
        format!("{{ east = \"{}\", west = \"{}\" }}", of(0), of(1))
    };
    let _ = writeln!(
        text,
        "[zones.\"{ZONE}\"]\nttl = 1\nname_servers = {{ \"ns.{ZONE}\" = {:?} }}",
        [0, 1, 2].map(|node| Host::Node(node).address().to_string())
    );
    for (group, (name_of, services, front_door)) in GROUPS.iter().enumerate() {
        for service in *services {
            let _ = writeln!(
                text,
                "[services.{service}]\nendpoints = {}\n[services.{service}.checks.page]\nkind = \"http\"\npath = \"/\"\n\
                 body_contains = \"${{plane}}\"\n\
                 interval = \"300ms\"\nfast_interval = \"150ms\"\ntimeout = \"500ms\"\nfall = 3\nrise = 2",
                both(service)
            );
        }
        let _ = writeln!(
            text,
            "[groups.{name_of}]\nservices = {services:?}\nmode = \"auto\"\ndwell = \"0s\"\n\
             budget = {{ switches = 1000, window = \"1h\" }}\nflap_limit = {{ downs = 50, window = \"1s\" }}\n\
             [routes.{name_of}]\ngroup = \"{name_of}\"\nupstream = {}\nfront_door = \"{}:{front_door}\"\n\
             [zones.\"{ZONE}\".names.\"{}\"]\ngroup = \"{name_of}\"\neast = [\"{}\"]\nwest = [\"{}\"]",
            both(services[0]),
            Host::Gateway.address(),
            name(group),
            Host::Plane(0).address(),
            Host::Plane(1).address(),
        );
    }
    let _ = writeln!(text, "[notify.pager]\nwebhook = \"http://{}/\"", receiver::address());
    text.push_str(
        "[timing]\ntick = \"10ms\"\nheartbeat = \"50ms\"\nelection_min = \"300ms\"\nelection_max = \"600ms\"\n\
         observer_silence = \"1500ms\"\nreference_interval = \"500ms\"\nverify_timeout = \"3s\"\nrequest_timeout = \"2s\"\n",
    );
    text
}
