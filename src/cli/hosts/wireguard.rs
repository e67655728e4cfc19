//! The private network between the hosts: its keys, its addresses, and the file of `wg-quick`.

use std::fmt::Write as _;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use biplane_model::MemberName;
use biplane_runtime::clock::Clock;
use curve25519_dalek::MontgomeryPoint;
use ipnet::{IpNet, Ipv4Net};

use super::inventory::Inventory;
use crate::certificate::authority_dir::{self, SECRET};
use crate::client::reach;
use crate::exit::Failure;

/// The private key, in a host's directory.
pub(super) const KEY_FILE: &str = "wireguard.key";
/// It is not WireGuard's usual port, which a VPN of the user's may have.
pub(super) const PORT: u16 = 7411;
/// `wg-quick` would derive it from the local link, whose jumbo frames do not cross the internet. With WireGuard's
/// 80 bytes, this fits the 1,460 of the narrowest common cloud.
const MTU: u16 = 1380;
/// The first that no host has a route to is taken.
const NETWORKS: [Ipv4Addr; 4] = [
    Ipv4Addr::new(10, 77, 74, 0),
    Ipv4Addr::new(172, 30, 74, 0),
    Ipv4Addr::new(192, 168, 174, 0),
    Ipv4Addr::new(198, 19, 74, 0),
];

/// Returns three private addresses that hide none of these routes but the default.
pub(super) fn free_addresses(routes: &[&str]) -> Option<Vec<IpAddr>> {
    let network =
        |route: &&str| route.parse().ok().or_else(|| route.parse::<IpAddr>().ok().map(IpNet::from));
    let used: Vec<IpNet> = routes.iter().filter_map(network).collect();
    let is_free =
        |network: &IpNet| !used.iter().any(|it| it.contains(network) || network.contains(it));
    let mut networks = NETWORKS.into_iter().map(|it| IpNet::V4(Ipv4Net::new_assert(it, 29)));
    Some(networks.find(is_free)?.hosts().take(3).collect())
}

/// Gives the host with the directory `dir` a new key.
pub(super) fn write_key(dir: &Path) -> Result<(), Failure> {
    let text = BASE64_STANDARD.encode(Clock.entropy()) + "\n";
    authority_dir::replace(dir, &[(KEY_FILE, &text, SECRET)])
}

fn read_key(dir: &Path, name: &MemberName) -> Result<[u8; 32], Failure> {
    let file = dir.join(name.as_str()).join(KEY_FILE);
    let bytes = BASE64_STANDARD.decode(reach::read(&file)?.trim()).unwrap_or_default();
    bytes.try_into().map_err(|_| {
        Failure::failed(
            format!("{} is no key of WireGuard", file.display()),
            "`wg genkey` prints a new one",
        )
    })
}

fn public_key(private: [u8; 32]) -> String {
    BASE64_STANDARD.encode(MontgomeryPoint::mul_base_clamped(private).as_bytes())
}

/// Returns a host's file for `wg-quick`.
pub(super) fn settings(
    dir: &Path,
    inventory: &Inventory,
    name: &MemberName,
) -> Result<String, Failure> {
    let (own, key) =
        (IpNet::from(inventory.hosts[name].private), BASE64_STANDARD.encode(read_key(dir, name)?));
    let mut text = format!(
        "# `biplane apply` writes this file from hosts.toml.\n\
         [Interface]\nAddress = {own}\nListenPort = {PORT}\nMTU = {MTU}\nPrivateKey = {key}\n"
    );
    for (other, host) in inventory.others(name) {
        let (key, endpoint) =
            (public_key(read_key(dir, other)?), SocketAddr::new(host.public, PORT));
        // The keepalive holds NAT and stateful firewalls open.
        let _ = write!(
            text,
            "\n# {other}\n[Peer]\nPublicKey = {key}\nEndpoint = {endpoint}\nAllowedIPs = {}\nPersistentKeepalive = 15\n",
            IpNet::from(host.private)
        );
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn private_addresses_hide_no_network_of_a_host() {
        let first = |routes: &[&str]| free_addresses(routes).map(|it| it[0].to_string());
        assert_eq!(first(&["default", "10.0.0.0/24"]).unwrap(), "10.77.74.1");
        assert_eq!(first(&["10.0.0.0/8"]).unwrap(), "172.30.74.1");
        assert_eq!(first(&["10.77.74.2", "172.16.0.0/12"]).unwrap(), "192.168.174.1");
        assert_eq!(first(&["10.0.0.0/8", "128.0.0.0/1"]), None);
    }
}
