//! P1, single writer: of an exclusive group one plane writes. What is watched are writes as they arrive, in true time, and not
//! anybody's gate: none comes at an older epoch than one that came before, and an epoch is one plane's.

use std::collections::BTreeMap;

use biplane_kernel::domain::{Epoch, GroupName};

use super::{Finding, Oracle};
use crate::queue::Micros;

/// The newest write of each group: its epoch, its plane, and when it came.
#[derive(Debug, Default)]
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
