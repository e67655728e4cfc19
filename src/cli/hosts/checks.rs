//! Finds all that would keep a host from working, before anything is changed.

use std::net::{IpAddr, SocketAddr};

use super::fleet::{Machine, together};
use super::inventory::{API_PORT, Inventory, Network, PEER_PORT};
use super::probe::{Probe, Transport, on_all_addresses};
use super::steps::{Listener, Service, Step};
use super::wanted::Port;
use super::wireguard;
use crate::exit::Failure;
use crate::output::render::{listed, millis};

const SYSTEMS: [&str; 4] = ["debian 12", "debian 13", "ubuntu 22.04", "ubuntu 24.04"];
/// The controllers raise an alarm from 1 s, but a reading over SSH is less exact than theirs.
const CLOCKS_APART_MS: u64 = 2_000;

/// Returns each obstacle, with its remedy. Only what does not run yet is checked: the controllers watch the rest.
pub(super) fn obstacles(
    inventory: &Inventory,
    machines: &[Machine<'_>],
) -> Result<Vec<String>, Failure> {
    let mut found = Vec::from_iter(machines.iter().flat_map(obstacles_on));
    found.extend(clock(machines));
    if !found.is_empty() {
        // The probes need the ports.
        return Ok(found);
    }
    found.extend(way_to_api(machines)?);
    found.extend(match inventory.network {
        Network::Wireguard => way_of_wireguard(machines)?,
        Network::Existing => private_way(machines)?,
    });
    Ok(found)
}

pub(super) fn refuse(obstacles: &[String]) -> Result<(), Failure> {
    if obstacles.is_empty() {
        return Ok(());
    }
    Err(Failure::failed(
        obstacles.join("\n"),
        "repeat the command afterwards. It has changed no host",
    ))
}

fn obstacles_on(Machine { name, wanted, found, .. }: &Machine<'_>) -> Vec<String> {
    let begins = |service| wanted.has(service) && !found.runs(service);
    let mut obstacles = Vec::new();
    if found.owner.is_none() && !SYSTEMS.contains(&found.system.as_str()) {
        obstacles.push(format!(
            "{name} runs {}: use Debian 12 or 13, or Ubuntu 22.04 or 24.04",
            found.system
        ));
    }
    if begins(Service::Network) && !found.can_run_wireguard {
        obstacles.push(format!("the kernel of {name} has neither WireGuard nor /dev/net/tun: boot another, or use --private"));
    }
    if begins(Service::Agent) && wanted.copies_files && !found.has_btrfs {
        obstacles.push(format!("the kernel of {name} has no Btrfs, which the copies of files need: boot one that has it"));
    }
    if !found.lacking_units.is_empty() {
        obstacles.push(format!(
            "{name} has no unit {}: install the application there",
            listed(&found.lacking_units)
        ));
    }
    for port in wanted.ports.iter().filter(|it| begins(it.service)) {
        let Some(taken) = found.listeners.iter().find(|it| collides(port, it)) else { continue };
        let (program, service) = (taken.program.as_deref().unwrap_or("the kernel"), port.service);
        obstacles.push(format!(
            "on {name}, {program} listens at {} by {}, and {service} needs that port: move it to another",
            taken.address, taken.transport
        ));
    }
    obstacles
}

fn collides(port: &Port, listener: &Listener) -> bool {
    let (wanted, taken) = (port.address.ip(), listener.address.ip());
    // A socket on all addresses of IPv6 may have those of IPv4 too.
    let covers =
        |one: IpAddr, other: IpAddr| one.is_unspecified() && (one.is_ipv6() || other.is_ipv4());
    port.transport == listener.transport
        && port.address.port() == listener.address.port()
        && (wanted == taken || covers(wanted, taken) || covers(taken, wanted))
}

fn clock(machines: &[Machine<'_>]) -> Option<String> {
    if machines.iter().all(|it| it.found.runs(Service::Controller)) {
        return None;
    }
    let behind = machines.iter().min_by_key(|it| it.ahead_ms)?;
    let ahead = machines.iter().max_by_key(|it| it.ahead_ms)?;
    let apart = ahead.ahead_ms.abs_diff(behind.ahead_ms);
    (apart > CLOCKS_APART_MS).then(|| {
        let (ahead, behind, apart) = (ahead.name, behind.name, millis(apart));
        format!("the clock of {ahead} is {apart} ahead of that of {behind}: run `timedatectl set-ntp true` on both")
    })
}

fn way_to_api(machines: &[Machine<'_>]) -> Result<Vec<String>, Failure> {
    let new = machines.iter().filter(|it| !it.found.runs(Service::Controller));
    let found = together(new, |Machine { name, host, link, .. }| {
        let (transport, listen) = (Transport::Tcp, on_all_addresses(host.public, API_PORT));
        let api = SocketAddr::new(host.public, API_PORT);
        let here = Probe {
            transport,
            listen: on_all_addresses(host.public, 0),
            peers: vec![api],
            visitors: 0,
        };
        let there = Step::Probe(Probe { transport, listen, peers: Vec::new(), visitors: 1 });
        let silent = std::thread::scope(|scope| {
            let visit = scope.spawn(|| here.run());
            link.take::<Vec<SocketAddr>>(&there)?;
            visit
                .join()
                .expect("it cannot panic")
                .map_err(|error| Failure::failed(error.to_string(), ""))
        })?;
        Ok((!silent.is_empty()).then(|| {
            format!("this machine cannot reach {name} at {api}: open TCP port {API_PORT} there")
        }))
    })?;
    Ok(found.into_iter().flatten().collect())
}

fn way_of_wireguard(machines: &[Machine<'_>]) -> Result<Vec<String>, Failure> {
    let is_new = |it: &Machine<'_>| !it.found.runs(Service::Network);
    let address = |it: &Machine<'_>| SocketAddr::new(it.host.public, wireguard::PORT);
    let listen = |it: &Machine<'_>| on_all_addresses(it.host.public, wireguard::PORT);
    let blocked = probe_new_hosts(machines, Transport::Udp, &is_new, &listen, &address)?;
    let remedy = format!(
        "open UDP port {} between the hosts, in their firewalls and those of their providers",
        wireguard::PORT
    );
    Ok(Vec::from_iter(
        blocked.map(|ways| format!("WireGuard's packets do not get {ways}: {remedy}")),
    ))
}

/// Tries the private addresses of the hosts whose controller does not run yet.
pub(super) fn private_way(machines: &[Machine<'_>]) -> Result<Vec<String>, Failure> {
    let is_new = |it: &Machine<'_>| !it.found.runs(Service::Controller);
    let address = |it: &Machine<'_>| SocketAddr::new(it.host.private, PEER_PORT);
    let blocked = probe_new_hosts(machines, Transport::Tcp, &is_new, &address, &address)?;
    let remedy = match machines.iter().any(|it| it.wanted.has(Service::Network)) {
        true => {
            "let the hosts' firewalls accept all on the interface `biplane`, as `ufw allow in on biplane` does"
        }
        false => "let the hosts' firewalls accept all between these addresses",
    };
    Ok(Vec::from_iter(
        blocked
            .map(|ways| format!("at the private addresses, no connection gets {ways}: {remedy}")),
    ))
}

/// Has every host visit each new one, and names the ways that are blocked.
fn probe_new_hosts(
    machines: &[Machine<'_>],
    transport: Transport,
    is_new: &(dyn Fn(&Machine<'_>) -> bool + Sync),
    listen: &(dyn Fn(&Machine<'_>) -> SocketAddr + Sync),
    address: &(dyn Fn(&Machine<'_>) -> SocketAddr + Sync),
) -> Result<Option<String>, Failure> {
    if !machines.iter().any(is_new) {
        return Ok(None);
    }
    let ways = together(machines, |from| {
        let targets = || machines.iter().filter(|it| it.name != from.name && is_new(it));
        let (listen, visitors) = match is_new(from) {
            true => (listen(from), machines.len() - 1),
            false => (on_all_addresses(listen(from).ip(), 0), 0),
        };
        let probe = Probe { transport, listen, peers: targets().map(address).collect(), visitors };
        let silent: Vec<SocketAddr> = from.link.take(&Step::Probe(probe))?;
        let missed = targets().filter(|it| silent.contains(&address(it)));
        Ok(Vec::from_iter(missed.map(|to| format!("from {} to {}", from.name, to.name))))
    })?;
    let ways = ways.concat();
    Ok((!ways.is_empty()).then(|| listed(ways)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn port_is_free_beside_a_listener_at_another_address() {
        let collide = |wanted: &str, taken: &str| {
            let transport = Transport::Udp;
            let port =
                Port { service: Service::Controller, transport, address: wanted.parse().unwrap() };
            collides(&port, &Listener { transport, address: taken.parse().unwrap(), program: None })
        };
        assert!(!collide("192.0.2.1:53", "127.0.0.53:53"), "systemd-resolved");
        assert!(!collide("192.0.2.1:53", "0.0.0.0:54"));
        assert!(!collide("[2001:db8::1]:53", "0.0.0.0:53"));
        assert!(collide("192.0.2.1:53", "192.0.2.1:53"));
        assert!(collide("192.0.2.1:53", "[::]:53"));
        assert!(collide("[::]:80", "127.0.0.1:80"));
    }
}
