//! Looks at this host, and changes nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv6Addr, SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};

use serde::Deserialize;

use super::record::{self, Record};
use super::{CONTROLLER_DATA, about, output_of, services, succeeds};
use crate::hosts::fleet::clock_ms;
use crate::hosts::probe::{Transport, on_all_addresses};
use crate::hosts::steps::{Digest, InstalledFile, Listener, Questions, Service, Survey};

pub(super) fn take(questions: &Questions) -> io::Result<Survey> {
    let _lock = record::lock()?;
    let record = Record::read()?;
    let has_module = |name| {
        Path::new("/sys/module").join(name).exists() || succeeds(&["modprobe", "--dry-run", name])
    };
    let has_wireguard = has_module("wireguard");
    let mut packages = vec!["wireguard-tools", "btrfs-progs", "iptables", "ca-certificates"];
    // `wg-quick` falls back to this, as in a container.
    packages.extend((!has_wireguard).then_some("wireguard-go"));
    let is_unknown = |unit: &&String| !succeeds(&["systemctl", "cat", "--", unit]);
    Ok(Survey {
        system: system(&fs::read_to_string("/etc/os-release").unwrap_or_default()),
        local: local_address(questions)?,
        routes: routes()?,
        listeners: output_of(&["ss", "-Hlntup"])?.lines().filter_map(listener).collect(),
        can_run_wireguard: has_wireguard || Path::new("/dev/net/tun").exists(),
        has_btrfs: fs::read_to_string("/proc/filesystems")?.contains("btrfs")
            || has_module("btrfs"),
        lacking_packages: packages
            .into_iter()
            .filter(|it| installed_version(it).is_none())
            .map(String::from)
            .collect(),
        lacking_units: questions.units.iter().filter(is_unknown).cloned().collect(),
        package: installed_version("biplane"),
        has_controller_data: fs::read_dir(CONTROLLER_DATA).is_ok_and(|mut it| it.next().is_some()),
        files: files(&record, &questions.files)?,
        needs: Service::ALL
            .into_iter()
            .filter_map(|it| Some((it, services::need(&record, it)?)))
            .collect(),
        owner: record.owner,
        clock_ms: clock_ms(),
    })
}

fn system(os_release: &str) -> String {
    let value = |key| {
        os_release
            .lines()
            .find_map(|it| it.strip_prefix(key))
            .unwrap_or("unknown")
            .trim_matches('"')
    };
    format!("{} {}", value("ID="), value("VERSION_ID="))
}

fn installed_version(package: &str) -> Option<String> {
    let state = output_of(&[
        "dpkg-query",
        "--show",
        "--showformat=${db:Status-Status} ${Version}",
        package,
    ])
    .ok()?;
    state.strip_prefix("installed ").map(String::from)
}

/// Returns the public address if this host has it, and otherwise the one from which it would send to its peer.
fn local_address(Questions { public, peer, .. }: &Questions) -> io::Result<IpAddr> {
    // Connecting a UDP socket sends nothing.
    let source_for = |address: &IpAddr| {
        let socket = UdpSocket::bind(on_all_addresses(*address, 0))?;
        socket.connect((*address, 1)).and_then(|()| socket.local_addr()).map(|it| it.ip())
    };
    if source_for(public).is_ok_and(|it| it == *public) {
        return Ok(*public);
    }
    source_for(peer)
        .map_err(|error| io::Error::other(format!("it has no route to {peer}: {error}")))
}

fn routes() -> io::Result<Vec<String>> {
    #[derive(Deserialize)]
    struct Route {
        dst: String,
    }
    let routes: Vec<Route> =
        serde_json::from_str(&output_of(&["ip", "-4", "-json", "route", "show", "table", "all"])?)?;
    Ok(routes.into_iter().map(|it| it.dst).collect())
}

/// Parses a line of `ss`, such as `udp UNCONN 0 0 127.0.0.53%lo:53 0.0.0.0:* users:(("systemd-resolve",pid=1,fd=13))`.
fn listener(line: &str) -> Option<Listener> {
    let mut words = line.split_whitespace();
    let transport = if words.next()? == "tcp" { Transport::Tcp } else { Transport::Udp };
    let (host, port) = words.nth(3)?.rsplit_once(':')?;
    let host = host.split('%').next()?.trim_matches(['[', ']']);
    let ip: IpAddr = if host == "*" { Ipv6Addr::UNSPECIFIED.into() } else { host.parse().ok()? };
    let program = line.split('"').nth(1).map(String::from);
    Some(Listener {
        transport,
        address: SocketAddr::new(ip.to_canonical(), port.parse().ok()?),
        program,
    })
}

fn files(record: &Record, asked: &[PathBuf]) -> io::Result<BTreeMap<PathBuf, InstalledFile>> {
    let mut files = BTreeMap::new();
    for path in BTreeSet::from_iter(record.files.keys().chain(asked)) {
        let digest = match fs::read(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            bytes => Digest::of(&bytes.map_err(about(path))?),
        };
        let is_edited = record.files.get(path).is_none_or(|written| !written.contains(&digest));
        files.insert(path.clone(), InstalledFile { digest, is_edited });
    }
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_form_of_a_listener_is_read() {
        let read = |line| {
            listener(line)
                .map(|it| format!("{} {} {:?}", it.transport, it.address, it.program))
                .unwrap()
        };
        assert_eq!(
            read(
                r#"udp UNCONN 0 0 127.0.0.53%lo:53 0.0.0.0:* users:(("systemd-resolve",pid=1,fd=13))"#
            ),
            r#"UDP 127.0.0.53:53 Some("systemd-resolve")"#
        );
        assert_eq!(read("tcp LISTEN 0 511 *:80 *:*"), "TCP [::]:80 None");
        assert_eq!(read("udp UNCONN 0 0 [fe80::1]%eth0:546 [::]:*"), "UDP [fe80::1]:546 None");
        assert_eq!(read("tcp LISTEN 0 50 [::ffff:127.0.0.1]:80 *:*"), "TCP 127.0.0.1:80 None");
    }
}
