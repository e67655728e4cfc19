//! Oracle for guarantee P3 (never empty): every DNS answer for a group's name contains an address.

use biplane_model::GroupName;

use super::{Finding, Oracle};

#[derive(Clone, Debug, Default)]
pub(super) struct NeverEmpty;

impl Oracle for NeverEmpty {
    fn name(&self) -> &'static str {
        "never_empty"
    }

    fn answered(&mut self, node: usize, group: &GroupName, plane: Option<usize>) -> Finding {
        match plane {
            Some(_) => Ok(()),
            None => Err(format!("node {} answers {group} with no address", node + 1)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::group;

    #[test]
    fn detects_dns_answer_without_address() {
        let mut oracle = NeverEmpty;
        assert_eq!(oracle.answered(1, &group("shop"), Some(0)), Ok(()));
        let what = oracle.answered(1, &group("shop"), None).expect_err("it is empty");
        assert_eq!(what, "node 2 answers shop with no address");
    }
}
