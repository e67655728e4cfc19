//! The IP addresses that a driver's target gets for each plane.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use biplane_kernel::domain::PlaneName;

use super::interface::{Failure, Wanted};

/// The address records of one DNS name, or the endpoints of a service.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Addresses {
    /// The DNS name, in lower case and without the final dot; empty for endpoints.
    pub name: String,
    /// The TTL in seconds.
    pub ttl: u32,
    /// The addresses of each plane. If the map is empty, the upstream addresses of the gateway
    /// route are used.
    pub planes: BTreeMap<PlaneName, BTreeSet<IpAddr>>,
}

impl Addresses {
    /// Returns the addresses of a plane. Fails if it has none.
    pub(super) fn of(
        &self,
        wanted: &Wanted,
        plane: &PlaneName,
    ) -> Result<BTreeSet<IpAddr>, Failure> {
        let found = if self.planes.is_empty() {
            wanted.upstream.get(plane).and_then(|upstream| upstream.ip()).map(|ip| [ip].into())
        } else {
            self.planes.get(plane).cloned()
        };
        found.filter(|found: &BTreeSet<IpAddr>| !found.is_empty()).ok_or_else(|| {
            Failure::Invalid(format!(
                "plane {plane} has no IP address: add it to `addresses` in driver.toml"
            ))
        })
    }

    /// Checks that every plane of the route has an address.
    pub(super) fn check(&self, wanted: &Wanted) -> Result<(), Failure> {
        wanted.weights.keys().try_for_each(|plane| self.of(wanted, plane).map(drop))
    }

    /// Returns the name of the TXT record that holds the stamp.
    pub(super) fn stamp_name(&self) -> String {
        stamp_name(&self.name)
    }
}

/// Returns the name of the TXT record that holds the stamp of `name`.
pub(super) fn stamp_name(name: &str) -> String {
    format!("_biplane.{name}")
}

/// Returns the DNS record type for an address.
pub(super) const fn record_type(address: &IpAddr) -> &'static str {
    if address.is_ipv4() { "A" } else { "AAAA" }
}

#[cfg(test)]
mod tests {
    use super::super::interface::tests::wanted;
    use super::*;

    #[test]
    fn check_rejects_standby_plane_without_ip_address() {
        let mut wanted = wanted(1, "east", 0);
        let mut addresses = Addresses::default();
        assert_eq!(addresses.check(&wanted), Ok(()));
        wanted.upstream.get_mut("west").unwrap().host = "lb.example".to_owned();
        assert!(addresses.check(&wanted).unwrap_err().to_string().contains("plane west"));
        addresses.planes.insert(wanted.plane.clone(), BTreeSet::new());
        assert!(addresses.of(&wanted, &wanted.plane).is_err());
    }
}
