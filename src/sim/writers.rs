//! On which planes something acts for an exclusive group, as one sees it who looks at what is written.

use std::collections::BTreeMap;

use biplane_kernel::domain::GroupName;

use super::queue::{MS, Micros};

/// A plane rests when nothing was written there for so long.
const PAUSE: Micros = 200 * MS;

/// When something was last written for a group on a plane that acts.
#[derive(Debug, Default)]
pub struct Writers(BTreeMap<(GroupName, usize), Micros>);

impl Writers {
    /// Something was written. Whether the plane had rested before.
    pub fn wrote(&mut self, now: Micros, group: &GroupName, plane: usize) -> bool {
        self.0.insert((group.clone(), plane), now).is_none()
    }

    /// One that rests since the last look.
    pub fn rests(&mut self, now: Micros) -> Option<(GroupName, usize)> {
        let rests = self.0.iter().find(|(_, last)| now - **last > PAUSE);
        let rests = rests.map(|(key, _)| key.clone());
        rests.inspect(|key| {
            self.0.remove(key);
        })
    }

    /// Whether something acts there.
    pub fn acts(&self, group: &GroupName, plane: usize) -> bool {
        self.0.contains_key(&(group.clone(), plane))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::group;

    #[test]
    fn a_plane_rests_when_nothing_was_written_for_a_while() {
        let (mut writers, shop) = (Writers::default(), group("shop"));
        assert!(writers.wrote(5, &shop, 0) && !writers.wrote(6, &shop, 0));
        assert!(writers.acts(&shop, 0) && !writers.acts(&shop, 1));
        assert_eq!(writers.rests(6 + PAUSE), None);
        assert_eq!(writers.rests(7 + PAUSE), Some((shop.clone(), 0)));
        assert!(!writers.acts(&shop, 0) && writers.rests(9 + PAUSE).is_none());
    }
}
