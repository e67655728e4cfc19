//! Oracle for guarantee P1 (single writer): only one plane writes for an exclusive group. It checks
//! the writes as they arrive in true time, not the state of any agent. No write has an older epoch
//! than an earlier write, and each epoch belongs to one plane.

use std::collections::BTreeMap;

use biplane_model::{Epoch, GroupName};

use super::{Finding, Oracle};
use crate::queue::Micros;

/// The epoch, plane and arrival time of each group's newest write.
#[derive(Clone, Debug, Default)]
pub(super) struct SingleWriter(BTreeMap<GroupName, (Epoch, usize, Micros)>);

impl Oracle for SingleWriter {
    fn name(&self) -> &'static str {
        "single_writer"
    }

    fn wrote(
        &mut self,
        at: Micros,
        group: &GroupName,
        plane: usize,
        (epoch, asked): (Epoch, bool),
    ) -> Finding {
        let newest = self.0.entry(group.clone()).or_insert((epoch, plane, at));
        let (known, by, when) = *newest;
        if epoch < known || (epoch == known && plane != by) {
            let how = if asked { "asks its agent and" } else { "goes on and" };
            return Err(format!(
                "plane {plane} {how} writes for {group} at epoch {epoch}, {} µs after plane {by} did at epoch {known}",
                at - when
            ));
        }
        *newest = (epoch, plane, at);
        Ok(())
    }
}
