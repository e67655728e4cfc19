//! Oracle for guarantee P10 (bounded): no collection in a controller grows beyond its limit.

use biplane_kernel::controller::Size;

use super::{Finding, Oracle};

/// Checks the sizes of a controller's collections many times a second.
#[derive(Clone, Debug, Default)]
pub(super) struct Memory;

impl Oracle for Memory {
    fn name(&self) -> &'static str {
        "memory"
    }

    fn hears_turns(&self) -> bool {
        true
    }

    fn turned(&mut self, node: usize, sizes: &[Size]) -> Finding {
        match sizes.iter().find(|size| size.is > size.at_most) {
            Some(Size { of, is, at_most }) => {
                Err(format!("node {} keeps {is} {of}; the limit is {at_most}", node + 1))
            }
            None => Ok(()),
        }
    }
}
