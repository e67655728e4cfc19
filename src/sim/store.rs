//! A store that refuses what comes at an older epoch than the newest that it took: with it a fence is strong, whatever stands
//! still, goes on or comes late.

use std::collections::BTreeMap;

use biplane_kernel::domain::{Epoch, GroupName};

use super::writers::Writers;

/// What a world has of writes for exclusive groups.
#[derive(Debug, Default)]
pub struct Written {
    /// Where something acts.
    pub writers: Writers,
    /// What refuses those of older epochs.
    pub store: Store,
}

/// What became of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Taken {
    /// It was taken, like others of its epoch from its plane before.
    Again,
    /// It was taken, the first of its epoch from its plane.
    First,
    /// It was refused, like others of its epoch.
    Refused,
    /// It was refused, the first of its epoch.
    FirstRefused,
}

/// What the store knows of one group.
#[derive(Clone, Copy, Debug)]
struct Newest {
    epoch: Epoch,
    plane: usize,
    refused: Option<Epoch>,
}

/// The store of all groups.
#[derive(Debug, Default)]
pub struct Store(BTreeMap<GroupName, Newest>);

impl Store {
    /// A write arrives.
    pub fn write(&mut self, group: &GroupName, plane: usize, epoch: Epoch) -> Taken {
        let Some(newest) = self.0.get_mut(group) else {
            self.0.insert(group.clone(), Newest { epoch, plane, refused: None });
            return Taken::First;
        };
        if epoch < newest.epoch {
            let known = newest.refused.replace(epoch) == Some(epoch);
            return if known { Taken::Refused } else { Taken::FirstRefused };
        }
        if (epoch, plane) == (newest.epoch, newest.plane) {
            return Taken::Again;
        }
        (newest.epoch, newest.plane) = (epoch, plane);
        Taken::First
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::group;

    #[test]
    fn what_is_older_than_the_newest_is_refused_whoever_writes_it() {
        let epoch = |counter| Epoch { generation: 1, counter };
        let (mut store, shop) = (Store::default(), group("shop"));
        let mut write = |plane, counter| store.write(&shop, plane, epoch(counter));
        assert_eq!((write(0, 4), write(0, 4)), (Taken::First, Taken::Again));
        assert_eq!(write(1, 6), Taken::First);
        assert_eq!((write(0, 4), write(0, 4)), (Taken::FirstRefused, Taken::Refused));
        assert_eq!(write(1, 5), Taken::FirstRefused);
        assert_eq!(write(1, 6), Taken::Again);
        assert_eq!(write(0, 6), Taken::First, "it knows epochs, and not whose they are");
    }
}
