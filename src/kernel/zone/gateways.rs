//! The addresses of a name that leads to all working gateways.

use std::collections::BTreeMap;
use std::net::IpAddr;

use biplane_model::PlaneName;

/// Returns the addresses in the order of an answer. It has all of a family's addresses rather
/// than none, unless those of IPv6 can be left to IPv4.
///
/// The active plane's site comes first, which saves its users a round trip. A browser races the
/// first address of each family, and would wait for minutes if both were at a lost site. So the
/// IPv4 addresses, which browsers try second, begin with the other site.
pub(crate) fn gateway_answer(
    gateways: &BTreeMap<PlaneName, Vec<IpAddr>>,
    active: &PlaneName,
    withdrawn: &[IpAddr],
) -> Vec<IpAddr> {
    let family = |is_of_family: fn(&IpAddr) -> bool| {
        let all = gateways.iter().flat_map(|(plane, ips)| ips.iter().map(move |ip| (plane, *ip)));
        let mut all: Vec<_> = all.filter(|(_, ip)| is_of_family(ip)).collect();
        if gateways
            .values()
            .flatten()
            .any(|ip| (is_of_family(ip) || ip.is_ipv4()) && !withdrawn.contains(ip))
        {
            all.retain(|(_, ip)| !withdrawn.contains(ip));
        }
        all.sort_by_key(|(plane, _)| *plane != active);
        all
    };
    let (ipv6, mut ipv4) = (family(IpAddr::is_ipv6), family(IpAddr::is_ipv4));
    if let Some((first, _)) = ipv6.first() {
        ipv4.sort_by_key(|(plane, _)| plane == first);
    }
    ipv6.into_iter().chain(ipv4).map(|(_, ip)| ip).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(east: &str, west: &str, withdrawn: &str) -> String {
        let ips =
            |text: &str| Vec::from_iter(text.split_whitespace().map(|it| it.parse().unwrap()));
        let plane = |name| PlaneName::new(name).unwrap();
        let gateways = [(plane("east"), ips(east)), (plane("west"), ips(west))].into();
        let answer = gateway_answer(&gateways, &plane("west"), &ips(withdrawn));
        Vec::from_iter(answer.iter().map(ToString::to_string)).join(" ")
    }

    #[test]
    fn active_site_comes_first_and_the_families_begin_at_different_sites() {
        assert_eq!(answer("10.0.0.1", "10.0.0.2", ""), "10.0.0.2 10.0.0.1");
        assert_eq!(answer("10.0.0.1 ::1", "10.0.0.2 ::2", ""), "::2 ::1 10.0.0.1 10.0.0.2");
        assert_eq!(answer("10.0.0.1 ::1", "10.0.0.2 ::2", "::2"), "::1 10.0.0.2 10.0.0.1");
    }

    #[test]
    fn last_ipv4_address_is_never_withdrawn() {
        assert_eq!(answer("10.0.0.1", "10.0.0.2", "10.0.0.2"), "10.0.0.1");
        assert_eq!(answer("10.0.0.1", "10.0.0.2", "10.0.0.1 10.0.0.2"), "10.0.0.2 10.0.0.1");
        assert_eq!(answer("10.0.0.1 ::1", "10.0.0.2", "10.0.0.1 ::1"), "10.0.0.2");
        assert_eq!(answer("::1", "::2", "::1 ::2"), "::2 ::1");
    }
}
