//! Oracle for guarantee P1 (single writer) at a store that rejects older epochs: each epoch is
//! written by only one plane. This covers all writes, including late ones and those that no agent
//! supervises.

use std::collections::BTreeMap;

use biplane_model::{Epoch, GroupName};

use super::{Finding, Oracle};

/// For each group, the newest epoch at which the store accepted a write, and the plane that wrote.
#[derive(Clone, Debug, Default)]
pub(super) struct EpochOwner(BTreeMap<GroupName, (Epoch, usize)>);

impl Oracle for EpochOwner {
    fn name(&self) -> &'static str {
        "epoch_owner"
    }

    fn took(&mut self, group: &GroupName, plane: usize, epoch: Epoch) -> Finding {
        match self.0.insert(group.clone(), (epoch, plane)) {
            Some((known, by)) if epoch == known && plane != by => Err(format!(
                "planes {by} and {plane} both write for {group} at epoch {epoch}: no store can tell them apart"
            )),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::group;

    #[test]
    fn detects_two_planes_writing_at_one_epoch() {
        let epoch = |counter| Epoch { generation: 1, counter };
        let mut oracle = EpochOwner::default();
        let shop = group("shop");
        assert_eq!(oracle.took(&shop, 0, epoch(3)), Ok(()));
        assert_eq!(oracle.took(&shop, 1, epoch(4)), Ok(()));
        assert!(oracle.took(&shop, 0, epoch(4)).is_err());
    }
}
