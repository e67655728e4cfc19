//! The IP addresses or the host name that a driver's target gets for each plane.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use biplane_kernel::driver::{Failure, Wanted, detail};
use biplane_model::PlaneName;

/// The records of one DNS name, or the endpoints of a service.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Addresses {
    /// The DNS name, in lower case and without the final dot; empty for endpoints.
    pub name: String,
    /// The TTL in seconds.
    pub ttl: u32,
    /// The destination of each plane. If the map is empty, the IP addresses of the route's
    /// upstreams are used.
    pub planes: BTreeMap<PlaneName, Destination>,
}

/// Where a target sends the users of one plane. Host names are in lower case and have no final dot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Destination {
    /// A and AAAA records, or the endpoints of a service.
    Ips(BTreeSet<IpAddr>),
    /// A CNAME record with this host name.
    Cname(String),
    /// An alias record of Route 53.
    Alias(Alias),
}

/// The AWS resource that an alias record leads to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Alias {
    /// The resource's DNS name.
    pub name: String,
    /// The ID of the hosted zone that holds that name.
    pub zone_id: String,
    /// Whether an AAAA alias is written beside the A alias.
    pub ipv6: bool,
}

impl Destination {
    /// Returns the type of each record set, with its values.
    pub(super) fn records(&self) -> BTreeMap<&'static str, Vec<String>> {
        let mut records = BTreeMap::<_, Vec<String>>::new();
        let mut add = |kind, value: String| records.entry(kind).or_default().push(value);
        match self {
            Self::Ips(ips) => {
                for ip in ips {
                    add(if ip.is_ipv4() { "A" } else { "AAAA" }, ip.to_string());
                }
            }
            Self::Cname(host) => add("CNAME", host.clone()),
            Self::Alias(Alias { name, ipv6, .. }) => {
                add("A", name.clone());
                if *ipv6 {
                    add("AAAA", name.clone());
                }
            }
        }
        records
    }

    /// Returns the hosts that users reach, as a health check would name them.
    pub fn hosts(&self) -> Vec<String> {
        match self {
            Self::Ips(ips) => ips.iter().map(ToString::to_string).collect(),
            Self::Cname(host) => vec![host.clone()],
            Self::Alias(alias) => vec![without_dualstack(&alias.name).to_owned()],
        }
    }

    pub(super) const fn is_cname(&self) -> bool {
        matches!(self, Self::Cname(_))
    }
}

impl Addresses {
    /// Returns the destination of a plane. Fails if it has none.
    pub(super) fn of(&self, wanted: &Wanted, plane: &PlaneName) -> Result<Destination, Failure> {
        if self.leads_to_gateways(wanted) {
            return Ok(Destination::Ips(wanted.gateways.iter().copied().collect()));
        }
        let upstream = wanted.upstream.get(plane).filter(|_| self.planes.is_empty());
        let of_upstream = || Some(Destination::Ips([upstream?.ip()?].into()));
        let found = self.planes.get(plane).cloned().or_else(of_upstream);
        found.filter(|found| !found.hosts().is_empty()).ok_or_else(|| {
            Failure::Invalid(match upstream {
                // The name of an upstream may be internal, so it is never published unasked.
                Some(upstream) if !self.name.is_empty() => format!(
                    "the upstream of plane {plane} is the host name {}: write the IP addresses or \
                     the host name that users should get into `addresses` in driver.toml",
                    upstream.host
                ),
                _ => {
                    format!("plane {plane} has no IP address: add it to `addresses` in driver.toml")
                }
            })
        })
    }

    /// Returns whether this is a DNS name that leads to all working gateways, whichever plane is active.
    pub(super) fn leads_to_gateways(&self, wanted: &Wanted) -> bool {
        !self.name.is_empty() && self.planes.is_empty() && !wanted.gateways.is_empty()
    }

    /// Checks that every plane of the route has a destination.
    pub(super) fn check(&self, wanted: &Wanted) -> Result<(), Failure> {
        wanted.weights.keys().try_for_each(|plane| self.of(wanted, plane).map(drop))
    }

    /// Returns whether some plane gets a CNAME.
    pub(super) fn has_cname(&self) -> bool {
        self.planes.values().any(Destination::is_cname)
    }

    /// Returns whether one plane gets a CNAME and another does not. A name cannot have the records
    /// of both at once.
    pub(super) fn is_mixed(&self) -> bool {
        self.has_cname() && !self.planes.values().all(Destination::is_cname)
    }

    /// Checks that the first write may replace a CNAME to `host`. It may if `host` is a plane's:
    /// otherwise the record belongs to someone else, and users would be moved to another service.
    pub(super) fn check_takeover_of_cname(&self, host: &str) -> Result<(), Failure> {
        if self.is_host_of_plane(host) {
            return Ok(());
        }
        Err(Failure::Invalid(format!(
            "{} is a CNAME of {}, which is no plane's host: write that host into `addresses` in \
             driver.toml, or remove the record",
            self.name,
            detail(&plain(host))
        )))
    }

    /// Returns whether `host`, in any spelling, is a plane's host name.
    pub(super) fn is_host_of_plane(&self, host: &str) -> bool {
        let host = plain(host);
        let mut known = self.planes.values().flat_map(Destination::hosts);
        known.any(|known| without_dualstack(&known) == without_dualstack(&host))
    }

    /// Returns the failure for a name that needs a CNAME, but has records of the type `kind`.
    pub(super) fn cname_conflict(&self, kind: &str) -> Failure {
        Failure::Invalid(format!(
            "{} has {} records, and a CNAME cannot stand beside them: move them to another name, \
             or give each plane IP addresses",
            self.name,
            detail(kind)
        ))
    }

    /// Returns the name of the TXT record that holds the stamp.
    pub(super) fn stamp_name(&self) -> String {
        stamp_name(&self.name)
    }
}

/// Returns the name of the TXT record that holds the stamp of `name`. It is a name of its own, so
/// `name` can be a CNAME.
pub(super) fn stamp_name(name: &str) -> String {
    format!("_biplane.{name}")
}

/// Returns a DNS name in lower case and without the final dot.
pub(super) fn plain(name: &str) -> String {
    name.trim_end_matches('.').to_ascii_lowercase()
}

/// Returns the name of an AWS load balancer without the prefix that adds its IPv6 addresses.
fn without_dualstack(host: &str) -> &str {
    host.strip_prefix("dualstack.").unwrap_or(host)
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
        addresses.name = "shop.example".to_owned();
        assert!(addresses.check(&wanted).unwrap_err().to_string().contains("host name lb.example"));
        addresses.planes.insert(wanted.plane.clone(), Destination::Ips(BTreeSet::new()));
        assert!(addresses.of(&wanted, &wanted.plane).is_err());
    }

    #[test]
    fn name_without_addresses_leads_to_the_working_gateways() {
        let gateways = [1, 2].map(|last| IpAddr::from([203, 0, 113, last]));
        let both = Wanted { gateways: gateways.into(), ..wanted(1, "east", 0) };
        let name = Addresses { name: "shop.example".to_owned(), ..Addresses::default() };
        assert_eq!(name.of(&both, &both.plane), Ok(Destination::Ips(gateways.into())));
        assert_ne!(Addresses::default().of(&both, &both.plane), name.of(&both, &both.plane));
        // The stamp keeps a driver that has missed a withdrawal from undoing it.
        assert_ne!(both.config(), Wanted { gateways: vec![gateways[0]], ..both }.config());
    }

    #[test]
    fn only_a_cname_to_a_plane_is_taken_over() {
        let planes = [(wanted(1, "east", 0).plane, Destination::Cname("lb.example".to_owned()))];
        let addresses = Addresses { planes: planes.into(), ..Addresses::default() };
        for host in ["lb.example", "LB.Example.", "dualstack.lb.example."] {
            assert_eq!(addresses.check_takeover_of_cname(host), Ok(()));
        }
        assert!(addresses.check_takeover_of_cname("other.lb.example").is_err());
    }
}
