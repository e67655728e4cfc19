//! DNS never sends users back for long: a server that could have known of a newer route answers with it within a bound, so
//! after a switch an old answer is seen for that bound and the time that resolvers keep it. And as long as a server lives
//! that resolvers can ask, one of them answers.

use biplane_kernel::domain::GroupName;

use super::{Finding, Oracle};
use crate::queue::{MS, Micros, SECOND};

/// Until a server notices that it is out of touch (the longest election), and hears of the newer route by another way.
const BOUND: Micros = 3 * SECOND;
/// Until a server notices that the one that it defers to is gone, or has looked at the others after its start.
const SETTLES: Micros = 3 * SECOND;

/// It looks at answers one by one.
#[derive(Debug, Default)]
pub(super) struct OldAnswers;

impl Oracle for OldAnswers {
    fn name(&self) -> &'static str {
        "old_answers"
    }

    fn sent_back(&mut self, node: usize, group: &GroupName, late: Micros) -> Finding {
        if late <= BOUND {
            return Ok(());
        }
        Err(format!(
            "the DNS server of node {} still answers with an old route of {group}, {} ms after it could have known better",
            node + 1,
            late / MS
        ))
    }

    fn unanswered(&mut self, group: &GroupName, lives: usize, steady: Micros) -> Finding {
        if lives == 0 || steady <= SETTLES {
            return Ok(());
        }
        Err(format!(
            "no DNS server answers for {group}, and {lives} have lived in the resolvers' reach for {} ms",
            steady / MS
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::group;

    #[test]
    fn an_old_answer_is_found_after_its_time_and_so_is_silence() {
        let mut oracle = OldAnswers;
        assert_eq!(oracle.sent_back(1, &group("shop"), BOUND), Ok(()));
        let what = oracle.sent_back(1, &group("shop"), BOUND + MS).expect_err("it is old");
        assert!(what.contains("node 2") && what.contains("3001 ms"), "{what}");
        assert_eq!(oracle.unanswered(&group("shop"), 0, 9 * SETTLES), Ok(()));
        assert_eq!(oracle.unanswered(&group("shop"), 2, SETTLES), Ok(()));
        assert!(oracle.unanswered(&group("shop"), 2, SETTLES + 1).is_err());
    }
}
