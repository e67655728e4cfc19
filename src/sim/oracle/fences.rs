//! Oracle for fences: a fence is a log entry that permanently ends the leases of the epoch that it
//! names, but not those of a newer epoch. An agent never renews an epoch that its disk records as
//! fenced, and never stops at a newer epoch because an older one was fenced.

use biplane_model::{Epoch, GroupName};

use super::{Finding, Oracle};
use crate::holders::holder_name;

#[derive(Clone, Debug, Default)]
pub(super) struct Fences;

impl Oracle for Fences {
    fn name(&self) -> &'static str {
        "fences"
    }

    fn renews(&mut self, agent: usize, group: &GroupName, epoch: Epoch, kept: Epoch) -> Finding {
        if epoch > kept {
            return Ok(());
        }
        let agent = holder_name(agent);
        Err(format!(
            "{agent} asks for {group} at epoch {epoch}, although its disk records that {kept} was fenced"
        ))
    }

    fn told(
        &mut self,
        agent: usize,
        group: &GroupName,
        (held, fenced): (Epoch, Epoch),
        goes_on: bool,
    ) -> Finding {
        if goes_on {
            return Ok(());
        }
        let agent = holder_name(agent);
        Err(format!(
            "{agent} may act for {group} at epoch {held}, and stops for a fence of epoch {fenced}"
        ))
    }
}
