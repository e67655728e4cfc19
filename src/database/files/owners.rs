//! Gives files the same owners by name on both hosts, whose numbers may differ.
//!
//! A volume keeps the numbers that its files were first written with. Each copy names those in use, and a host that
//! numbers them differently mounts the volume with a permutation.

use std::collections::{BTreeMap, BTreeSet};

use nix::unistd::{Gid, Group, Uid, User};
use serde::{Deserialize, Serialize};

/// Maximum number of users, and of groups, that get a name. Further ones keep their numbers.
const OWNERS_MAX: usize = 10_000;

/// The numbers of some owners in a volume.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Numbers {
    pub(super) users: BTreeSet<u32>,
    pub(super) groups: BTreeSet<u32>,
}

/// The name of each number in the volume, on the host that first wrote a file with it.
type Names = BTreeMap<u32, Option<String>>;

/// The owners of a volume's files. A number without a name, such as a container's, keeps that number on both hosts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Owners {
    users: Names,
    groups: Names,
}

/// The number on this host for each number in the volume that differs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Permutation(BTreeMap<u32, u32>);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Mapping {
    pub(super) users: Permutation,
    pub(super) groups: Permutation,
}

fn user_number(name: &str) -> Option<u32> {
    Some(User::from_name(name).ok()??.uid.as_raw())
}

fn group_number(name: &str) -> Option<u32> {
    Some(Group::from_name(name).ok()??.gid.as_raw())
}

impl Owners {
    /// Adds the names that this host has for `numbers`, while it shows the volume by `mapping`.
    pub(super) fn learn(&mut self, numbers: &Numbers, mapping: &Mapping) {
        learn(&mut self.users, &numbers.users, |it| {
            Some(User::from_uid(Uid::from_raw(mapping.users.on_host(it))).ok()??.name)
        });
        learn(&mut self.groups, &numbers.groups, |it| {
            Some(Group::from_gid(Gid::from_raw(mapping.groups.on_host(it))).ok()??.name)
        });
    }

    pub(super) fn mapping(&self) -> Mapping {
        Mapping {
            users: Permutation::of(&self.users, user_number),
            groups: Permutation::of(&self.groups, group_number),
        }
    }

    /// Returns the users and groups that this host lacks.
    pub(super) fn missing(&self) -> BTreeSet<&str> {
        let users = self.users.values().flatten().filter(|it| user_number(it).is_none());
        let groups = self.groups.values().flatten().filter(|it| group_number(it).is_none());
        users.chain(groups).map(String::as_str).collect()
    }
}

/// The first name stays: the other host may have given the same number to another user.
fn learn(known: &mut Names, numbers: &BTreeSet<u32>, name_of: impl Fn(u32) -> Option<String>) {
    for number in numbers {
        if !known.contains_key(number) && known.len() < OWNERS_MAX {
            let name =
                name_of(*number).filter(|name| !known.values().flatten().any(|it| it == name));
            known.insert(*number, name);
        }
    }
}

impl Mapping {
    pub(super) fn is_identity(&self) -> bool {
        self.users.0.is_empty() && self.groups.0.is_empty()
    }
}

impl Permutation {
    fn of(named: &Names, number_of: impl Fn(&str) -> Option<u32>) -> Self {
        let (mut pairs, mut taken) = (BTreeMap::new(), BTreeSet::new());
        for (in_volume, name) in named {
            // Two names can share a number.
            let on_host = name.as_deref().and_then(&number_of).filter(|it| taken.insert(*it));
            pairs.extend(on_host.map(|it| (*in_volume, it)));
        }
        // A number that a name has displaced gets one that has become free, so that it returns unchanged.
        let displaced = taken.iter().filter(|it| !pairs.contains_key(it));
        let freed = pairs.keys().filter(|it| !taken.contains(it));
        let swaps = Vec::from_iter(displaced.copied().zip(freed.copied()));
        pairs.extend(swaps);
        pairs.retain(|in_volume, on_host| in_volume != on_host);
        Self(pairs)
    }

    fn on_host(&self, in_volume: u32) -> u32 {
        self.0.get(&in_volume).copied().unwrap_or(in_volume)
    }

    /// Returns the text for `uid_map` or `gid_map`.
    pub(super) fn ranges(&self) -> String {
        let unchanged = |from: u32, until: u32| {
            if from < until { format!("{from} {from} {}\n", until - from) } else { String::new() }
        };
        let (mut text, mut next) = (String::new(), 0);
        let pairs =
            Vec::from_iter(self.0.iter().map(|(in_volume, on_host)| (*in_volume, *on_host)));
        for run in pairs.chunk_by(|one, other| (one.0 + 1, one.1.wrapping_add(1)) == *other) {
            let ((in_volume, on_host), length) = (run[0], run.len() as u32);
            text += &format!("{}{in_volume} {on_host} {length}\n", unchanged(next, in_volume));
            next = in_volume.saturating_add(length);
        }
        text + &unchanged(next, u32::MAX)
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::btree_map;
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn number_without_a_name_makes_way_and_returns() {
        let mut named = Names::new();
        learn(&mut named, &[3000, 3001].into(), |it| (it == 3001).then(|| "bob".to_owned()));
        learn(&mut named, &[3000].into(), |_| Some("ann".to_owned()));
        let permutation = Permutation::of(&named, |_| Some(3000));
        assert_eq!(
            permutation.ranges(),
            "0 0 3000\n3000 3001 1\n3001 3000 1\n3002 3002 4294964293\n"
        );
    }

    #[test]
    fn users_that_are_shifted_alike_take_one_line() {
        let named = Names::from_iter((1_000..1_400).map(|it| (it, Some(it.to_string()))));
        let permutation = Permutation::of(&named, |name| Some(name.parse::<u32>().unwrap() + 1));
        assert_eq!(
            permutation.ranges(),
            "0 0 1000\n1000 1001 400\n1400 1000 1\n1401 1401 4294965894\n"
        );
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn every_name_gets_its_number_and_no_two_owners_merge(there in btree_map(0..12u32, "[a-h]", 0..8), here in btree_map(0..12u32, "[a-h]", 0..8)) {
            let by_name = |it: BTreeMap<u32, String>| BTreeMap::from_iter(it.into_iter().map(|(number, name)| (name, number)));
            let (there, here) = (by_name(there), by_name(here));
            let permutation = Permutation::of(&there.iter().map(|(name, number)| (*number, Some(name.clone()))).collect(), |name| here.get(name).copied());
            for (name, number) in there.iter().filter(|(name, _)| here.contains_key(*name)) {
                prop_assert_eq!(permutation.on_host(*number), here[name]);
            }
            prop_assert_eq!(BTreeSet::from_iter((0..12).map(|it| permutation.on_host(it))), BTreeSet::from_iter(0..12));
        }
    }
}
