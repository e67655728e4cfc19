//! P1, where the far side refuses older epochs: whatever writes there, watched or not, early or late, of each epoch one plane does.

use std::collections::BTreeMap;

use biplane_kernel::domain::{Epoch, GroupName};

use super::{Finding, Oracle};

/// The newest epoch at which a store took a write of each group, and from which plane.
#[derive(Debug, Default)]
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
    fn an_epoch_that_two_planes_write_at_is_found() {
        let epoch = |counter| Epoch { generation: 1, counter };
        let (mut oracle, shop) = (EpochOwner::default(), group("shop"));
        assert_eq!(oracle.took(&shop, 0, epoch(3)), Ok(()));
        assert_eq!(oracle.took(&shop, 1, epoch(4)), Ok(()));
        assert!(oracle.took(&shop, 0, epoch(4)).is_err());
    }
}
