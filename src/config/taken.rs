//! Detects conflicting listen addresses in a file. The error names the key that used the address
//! first.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

use biplane_model::Address;

use super::reader::Section;

/// The key that uses an address.
#[derive(Debug)]
struct Owner {
    address: Address,
    key: &'static str,
    /// A phrase that names the section, such as " of controller `a`". Empty at the top level.
    of: String,
    path: String,
    /// The line, unless the address is a default that the file omits.
    line: Option<String>,
}

/// The listen addresses seen so far.
#[derive(Debug, Default)]
pub struct ListenAddresses {
    owners: Vec<Owner>,
    /// Whether all addresses are on one host. If so, a wildcard address conflicts with every
    /// address on the same port.
    one_host: bool,
}

impl ListenAddresses {
    /// Creates an empty set for the file of a single process.
    pub const fn on_one_host() -> Self {
        Self { owners: Vec::new(), one_host: true }
    }

    /// Registers the address under `key`, and records an error if it is already in use. `of` is a
    /// phrase that names the section.
    pub fn take(&mut self, section: &Section<'_>, key: &'static str, of: &str, address: Address) {
        let place = section.place_of(key);
        let met = |owner: &&Owner| {
            owner.address == address
                || (self.one_host && wildcard_conflict(&owner.address, &address))
        };
        // Port 0 selects any free port, so it never conflicts.
        if let Some(owner) = self.owners.iter().find(met).filter(|_| address.port() != 0) {
            let Owner { key: other, line, .. } = owner;
            let of = if owner.path == section.path { "" } else { &owner.of };
            let line = line.as_ref().map(|line| format!(" ({line})")).unwrap_or_default();
            let what = if owner.address == address {
                format!("{address} is `{other}`{of} too{line}")
            } else {
                format!("{address} takes the port of {}, `{other}`{of}{line}", owner.address)
            };
            let is_any = |it: &Address| it.socket().is_some_and(|it| it.ip().is_unspecified());
            let write = if owner.address != address && is_any(&owner.address) && is_any(&address) {
                "keep only the one with [::], which includes IPv4"
            } else {
                "write another port or address"
            };
            section.fault(&place, key, what, write);
        }
        let line = section.has(key).then(|| section.named_line(&place));
        let of = of.to_owned();
        let path = section.path.clone();
        self.owners.push(Owner { address, key, of, path, line });
    }
}

/// Returns whether one host cannot listen on both addresses, because the port is the same and one
/// is a wildcard.
fn wildcard_conflict(one: &Address, other: &Address) -> bool {
    let (Some(one), Some(other)) = (one.socket(), other.socket()) else { return false };
    let all = |address: SocketAddr| match address {
        SocketAddr::V4(address) => {
            *address.ip() == Ipv4Addr::UNSPECIFIED && other.is_ipv4() && one.is_ipv4()
        }
        SocketAddr::V6(address) => *address.ip() == Ipv6Addr::UNSPECIFIED,
    };
    one.port() == other.port() && (all(one) || all(other))
}
