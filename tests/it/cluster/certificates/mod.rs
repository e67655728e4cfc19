//! Tests replacing certificates while real processes run.

mod alarms;
mod check;
mod company;
mod outside;
mod reload;
mod renew;
mod rotate;
mod secrets;

use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;

use biplane_net::identity::{Authority, Issued, api_client_tls};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ClientConnection, StreamOwned};

use super::super::process::{Running, until};
use super::super::world::{LIMIT, NODES, World};

const FAR: (i32, u8, u8) = (2099, 1, 1);
const PAST: (i32, u8, u8) = (2020, 1, 1);

pub(super) fn read(world: &World, file: &str) -> String {
    fs::read_to_string(world.file(file)).unwrap()
}

/// Overwrites a file in place, as `cp` does.
fn write(world: &World, file: &str, text: &str) {
    fs::write(world.file(file), text).unwrap();
}

fn append(world: &World, file: &str, text: &str) {
    write(world, file, &(read(world, file) + text));
}

fn authority(world: &World) -> Authority {
    Authority::open(&read(world, "ca.crt"), &read(world, "ca.key")).unwrap()
}

fn of_member(authority: &Authority, name: &str, until: (i32, u8, u8)) -> Issued {
    authority.issue_member("world", name, &["127.0.0.1".to_owned()], until).unwrap()
}

/// Writes `STEM.crt` and `STEM.key`.
fn install(world: &World, stem: &str, issued: &Issued) {
    write(world, &format!("{stem}.crt"), &issued.certificate);
    write(world, &format!("{stem}.key"), &issued.key);
}

pub(super) fn with_observer(text: String) -> String {
    text + "\n[observers.probe]\nid = 101\nsite = \"fourth\"\n"
}

/// Makes the group exclusive, with checks, elections and leases that tolerate a busy machine. Only
/// a bug in Biplane can then cause a failover.
pub(super) fn with_tolerant_timers(text: String) -> String {
    let lease = "{ length = \"15s\", start = \"5s\" }";
    let changes = [
        ("fall = 3", "fall = 10".to_owned()),
        ("mode = \"auto\"", format!("mode = \"auto\"\nkind = \"exclusive\"\nlease = {lease}")),
    ];
    changes.iter().fold(text, |text, (from, to)| {
        assert!(text.contains(from), "{from}");
        text.replace(from, to)
    })
}

/// Gives the gateway its own copy of the CA bundle, `gateway-ca.crt`.
fn own_ca_for_gateway(world: &World) {
    write(world, "gateway-ca.crt", &read(world, "ca.crt"));
    write(
        world,
        "gateway.toml",
        &read(world, "gateway.toml").replace("\"ca.crt", "\"gateway-ca.crt"),
    );
}

/// Starts `agent-PLANE` with `PLANE-ca.crt` and `PLANE.token`. Its hooks append their names to
/// `PLANE.hooks`.
pub(super) fn start_agent(world: &World, plane: &str) -> Running {
    write(world, &format!("{plane}-ca.crt"), &read(world, "ca.crt"));
    if !world.file(&format!("{plane}.token")).exists() {
        write(world, &format!("{plane}.token"), &read(world, "gateway.token"));
    }
    let log = world.file(&format!("{plane}.hooks"));
    let hook = |name: &str| {
        format!("{name} = [\"/bin/sh\", \"-c\", \"echo {name} >> {}\"]\n", log.display())
    };
    let client = read(world, "client.toml");
    let controllers = client.lines().next().unwrap();
    let text = format!(
        "name = \"agent-{plane}\"\nplane = \"{plane}\"\n{controllers}\nca = \"{plane}-ca.crt\"\ntoken = \"{plane}.token\"\n\
         data_dir = \"agent-{plane}\"\nsocket = \"{plane}.sock\"\nkill_hooks_by = \"process-group\"\n[groups.shop]\n{}{}",
        hook("activate"),
        hook("fence")
    );
    let file = format!("agent-{plane}.toml");
    write(world, &file, &text);
    let mut agent = Running::biplane(&["agent", world.file(&file).to_str().unwrap()]);
    agent.wait_for_line("the agent has started", LIMIT);
    agent
}

/// Starts the driver `lb` with `driver.token`. Its first target, `lb-file`, writes the active plane
/// to `lb.plane`. Each entry of `more` has the name and the keys of another target.
pub(super) fn start_driver(world: &World, more: &[(&str, &str)]) -> Running {
    write(world, "driver.token", &read(world, "gateway.token"));
    write(world, "plane.tmpl", "{{plane}}");
    let client = read(world, "client.toml");
    let controllers = client.lines().next().unwrap();
    let routes = world.api().get("/v1/routes").unwrap();
    let route = routes["routes"].as_object().unwrap().keys().next().unwrap();
    let head = format!(
        "name = 'lb'\nowner = 'test'\n{controllers}\nca = 'ca.crt'\ntoken = 'driver.token'\n\
         data_dir = 'lb'\nadmin = '127.0.0.11:{}'\n",
        world.gateway_admin().port()
    );
    let first = [("file", "kind = 'file'\ntemplate = 'plane.tmpl'\nfile = 'lb.plane'")];
    let targets = first.iter().chain(more);
    let tables =
        targets.map(|(name, keys)| format!("[targets.{name}]\nroute = '{route}'\n{keys}\n"));
    write(world, "driver.toml", &(head + &tables.collect::<String>()));
    let mut driver = Running::biplane(&["driver", world.file("driver.toml").to_str().unwrap()]);
    driver.wait_for_line("driver started", LIMIT);
    driver
}

/// Waits until the east agent runs its service, and returns the hooks that have run.
pub(super) fn east_is_active(world: &World) -> String {
    until(LIMIT, || {
        let hooks = fs::read_to_string(world.file("east.hooks")).unwrap_or_default();
        if hooks.ends_with("activate\n") { Ok(hooks) } else { Err(hooks) }
    })
}

type Stream = StreamOwned<ClientConnection, TcpStream>;

fn connect(tls: Arc<ClientConfig>, address: SocketAddr) -> Result<Stream, String> {
    let mut connection = ClientConnection::new(tls, ServerName::from(address.ip())).unwrap();
    let mut socket = TcpStream::connect(address).map_err(|error| error.to_string())?;
    socket.set_read_timeout(Some(LIMIT)).unwrap();
    while connection.is_handshaking() {
        connection.complete_io(&mut socket).map_err(|error| error.to_string())?;
    }
    Ok(StreamOwned::new(connection, socket))
}

/// Waits until the API of a controller presents this certificate.
fn presents(world: &World, node: usize, certificate: &str) {
    let wanted = CertificateDer::from_pem_slice(certificate.as_bytes()).unwrap();
    until(LIMIT, || {
        let stream =
            connect(api_client_tls(&world.file("ca.crt")).unwrap(), world.api_address(node))?;
        let same = stream.conn.peer_certificates().is_some_and(|chain| chain[0] == wanted);
        same.then_some(()).ok_or_else(|| format!("{} presents another certificate", NODES[node]))
    });
}

/// Waits until the status shows exactly `count` certificates whose remaining validity is in `days`.
fn wait_for_certificate_days(world: &World, count: usize, days: std::ops::RangeInclusive<i64>) {
    until(LIMIT, || {
        let status = world.api().get("/v1/status")?;
        let members = status["members"].as_array().ok_or("no members")?;
        let left = members.iter().filter_map(|member| member["certificate_days"].as_i64());
        let found = left.filter(|left| days.contains(left)).count();
        if found == count { Ok(()) } else { Err(status["members"].to_string()) }
    });
}

/// Runs a command that must succeed.
pub(super) fn done(world: &World, args: &[&str]) -> String {
    let (code, output) = world.biplane(args);
    assert_eq!(code, Some(0), "{args:?}: {output}");
    output
}
