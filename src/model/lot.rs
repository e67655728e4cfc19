//! Assigns users to buckets (lots), which decide who is sent to the other plane during a gradual
//! shift or a split.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::PlaneName;

/// Number of buckets (lots) for a gradual shift. Each holds a hundredth of a percent of the users.
pub const LOTS: u64 = 10_000;

/// Returns the bucket of a user's address, below [`LOTS`], for the seed `draw`. A shift moves the
/// users in the lowest buckets, so a user who is moved at a small share stays moved at every larger
/// one.
///
/// Users behind one address share a bucket. So do those of one IPv6 /64 network, in which a host
/// may change its address at will.
pub fn lot(address: IpAddr, draw: &[u8]) -> u64 {
    match address.to_canonical() {
        IpAddr::V4(v4) => lot_of_key(&v4.octets(), draw),
        IpAddr::V6(v6) => lot_of_key(&v6.octets()[..8], draw),
    }
}

/// Returns the bucket of a user who is identified by `key`, such as the value of a cookie. Every
/// gateway of every version must compute the same one.
///
/// The bytes are mixed as in FNV-1a and finalised as in MurmurHash3, so that similar keys are
/// uncorrelated.
pub fn lot_of_key(key: &[u8], draw: &[u8]) -> u64 {
    let mix = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
    let hash = draw.iter().chain(key).fold(0xcbf2_9ce4_8422_2325, mix);
    let hash = (hash ^ (hash >> 33)).wrapping_mul(0xff51_afd7_ed55_8ccd);
    let hash = (hash ^ (hash >> 33)).wrapping_mul(0xc4ce_b9fe_1a85_ec53);
    (hash ^ (hash >> 33)) % LOTS
}

/// The end of the range of buckets that a route's share takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ShareEnd {
    Lowest,
    Highest,
}

impl ShareEnd {
    /// Returns the end for a route to `plane`. The `home` of a split always has the highest buckets,
    /// so a user's plane depends only on the percentages, and not on which plane failed last.
    pub fn of(plane: &PlaneName, home: Option<&PlaneName>) -> Self {
        if home.is_some_and(|home| home != plane) { Self::Highest } else { Self::Lowest }
    }

    /// Returns whether a share of `percent` includes the bucket `lot`.
    pub fn includes(self, percent: u8, lot: u64) -> bool {
        let lots = u64::from(percent) * LOTS / 100;
        match self {
            Self::Lowest => lot < lots,
            Self::Highest => lot + lots >= LOTS,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, Ipv6Addr};

    use super::*;

    #[test]
    fn shares_of_neighbouring_addresses_are_accurate_within_one_percent() {
        let address = |n: u32| IpAddr::V4(Ipv4Addr::from(0x0a00_0000 + n));
        let lots: Vec<u64> = (0..20_000).map(|n| lot(address(n), b"shop")).collect();
        for share in [1, 5, 25, 50, 75] {
            let below = lots.iter().filter(|lot| **lot < share * LOTS / 100).count();
            let expected = usize::try_from(share * 200).expect("small");
            assert!(below.abs_diff(expected) < 200, "{share} %: {below} instead of {expected}");
        }
        let other = (0..20_000).filter(|n| lot(address(*n), b"pay") == lots[*n as usize]).count();
        assert!(other < 20, "each group has a draw of its own: {other}");
    }

    #[test]
    fn split_gives_each_bucket_the_same_plane_from_either_side() {
        for (percent, lot) in (1..100).flat_map(|it| (0..LOTS).map(move |lot| (it, lot))) {
            let leaves_home = ShareEnd::Lowest.includes(percent, lot);
            assert_ne!(leaves_home, ShareEnd::Highest.includes(100 - percent, lot));
        }
    }

    #[test]
    fn lots_of_keys_never_change_between_versions() {
        let lots = ["", "tester-1", "user-42"].map(|key| lot_of_key(key.as_bytes(), b"shop"));
        assert_eq!(lots, [267, 632, 7683]);
    }

    #[test]
    fn lot_is_same_within_ipv6_network_and_for_mapped_ipv4() {
        let host = |last: u16| IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 1, 2, 3, 4, 5, last));
        assert_eq!(lot(host(1), b""), lot(host(2), b""));
        let v4 = Ipv4Addr::new(192, 0, 2, 7);
        assert_eq!(lot(v4.into(), b""), lot(v4.to_ipv6_mapped().into(), b""));
    }
}
