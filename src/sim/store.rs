//! A simulated application store that uses the epoch as a fencing token: it refuses writes with an
//! older epoch than the newest it has accepted. This makes fencing safe despite pauses and late
//! messages.

use std::collections::BTreeMap;

use biplane_model::{Epoch, GroupName};

use super::writers::Writers;

/// The application writes of exclusive groups in a simulation.
#[derive(Clone, Debug, Default)]
pub struct ExclusiveWrites {
    /// The planes that are writing.
    pub writers: Writers,
    pub store: Store,
}

/// The outcome of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteOutcome {
    /// Accepted, like earlier writes of its epoch and plane.
    Again,
    /// Accepted, as the first write of its epoch and plane.
    First,
    /// Refused, like the previous refused write, which had the same epoch.
    Refused,
    /// Refused, with another epoch than the previous refused write.
    FirstRefused,
}

/// The newest accepted write of one group, and the last refused epoch.
#[derive(Clone, Copy, Debug)]
struct Newest {
    epoch: Epoch,
    plane: usize,
    refused: Option<Epoch>,
}

/// The store of all groups.
#[derive(Clone, Debug, Default)]
pub struct Store(BTreeMap<GroupName, Newest>);

impl Store {
    /// Accepts or refuses a write.
    pub fn write(&mut self, group: &GroupName, plane: usize, epoch: Epoch) -> WriteOutcome {
        let Some(newest) = self.0.get_mut(group) else {
            self.0.insert(group.clone(), Newest { epoch, plane, refused: None });
            return WriteOutcome::First;
        };
        if epoch < newest.epoch {
            let known = newest.refused.replace(epoch) == Some(epoch);
            return if known { WriteOutcome::Refused } else { WriteOutcome::FirstRefused };
        }
        if (epoch, plane) == (newest.epoch, newest.plane) {
            return WriteOutcome::Again;
        }
        (newest.epoch, newest.plane) = (epoch, plane);
        WriteOutcome::First
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::group;

    #[test]
    fn write_with_older_epoch_is_refused_from_any_plane() {
        let epoch = |counter| Epoch { generation: 1, counter };
        let mut store = Store::default();
        let shop = group("shop");
        let mut write = |plane, counter| store.write(&shop, plane, epoch(counter));
        assert_eq!((write(0, 4), write(0, 4)), (WriteOutcome::First, WriteOutcome::Again));
        assert_eq!(write(1, 6), WriteOutcome::First);
        assert_eq!((write(0, 4), write(0, 4)), (WriteOutcome::FirstRefused, WriteOutcome::Refused));
        assert_eq!(write(1, 5), WriteOutcome::FirstRefused);
        assert_eq!(write(1, 6), WriteOutcome::Again);
        assert_eq!(write(0, 6), WriteOutcome::First, "it knows epochs, and not whose they are");
    }
}
