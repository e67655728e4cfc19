//! A fence ends what it names, for good, and nothing else: no process of a host asks again for an epoch that its disk knows to be
//! fenced, and none that may act at a newer epoch stops for the fence of an older one.

use biplane_kernel::domain::{Epoch, GroupName};

use super::{Finding, Oracle};
use crate::holders::holder_name;

#[derive(Debug, Default)]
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
