//! Infers from the observed writes on which planes an exclusive group is active.

use std::collections::BTreeMap;

use biplane_model::GroupName;

use super::queue::{MS, Micros};

/// A plane counts as idle after this long without a write.
const PAUSE: Micros = 200 * MS;

/// The time of the last write for each group and active plane.
#[derive(Clone, Debug, Default)]
pub struct Writers(BTreeMap<(GroupName, usize), Micros>);

impl Writers {
    /// Records a write, and returns whether the plane was idle before.
    pub fn wrote(&mut self, now: Micros, group: &GroupName, plane: usize) -> bool {
        self.0.insert((group.clone(), plane), now).is_none()
    }

    /// Removes and returns one group and plane that has become idle.
    pub fn rests(&mut self, now: Micros) -> Option<(GroupName, usize)> {
        let rests = self.0.iter().find(|(_, last)| now - **last > PAUSE);
        let rests = rests.map(|(key, _)| key.clone());
        rests.inspect(|key| {
            self.0.remove(key);
        })
    }

    /// Returns whether the group is writing on this plane.
    pub fn acts(&self, group: &GroupName, plane: usize) -> bool {
        self.0.contains_key(&(group.clone(), plane))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::group;

    #[test]
    fn plane_becomes_idle_after_pause_without_writes() {
        let mut writers = Writers::default();
        let shop = group("shop");
        assert!(writers.wrote(5, &shop, 0) && !writers.wrote(6, &shop, 0));
        assert!(writers.acts(&shop, 0) && !writers.acts(&shop, 1));
        assert_eq!(writers.rests(6 + PAUSE), None);
        assert_eq!(writers.rests(7 + PAUSE), Some((shop.clone(), 0)));
        assert!(!writers.acts(&shop, 0) && writers.rests(9 + PAUSE).is_none());
    }
}
