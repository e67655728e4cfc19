//! Oracle for stale DNS answers: a server that could have learned of a newer route answers with it
//! within a bound. After a switchover, users thus see an old answer for at most that bound plus the
//! resolvers' cache time.
//!
//! It also checks that some server answers as long as resolvers can reach a live one.

use biplane_model::GroupName;

use super::{Finding, Oracle};
use crate::queue::{MS, Micros, SECOND};

/// Time for a server to notice that it is cut off (the longest election timeout), and to learn the
/// newer route from other controllers or gateways.
const BOUND: Micros = 3 * SECOND;
/// Time for which queries may go unanswered. A server refuses queries in favour of one with newer
/// data, and needs this long to notice that the other is gone, or to poll the others after it
/// starts.
const SETTLES: Micros = 3 * SECOND;

#[derive(Clone, Debug, Default)]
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
    fn detects_stale_or_missing_answers_after_the_bound() {
        let mut oracle = OldAnswers;
        assert_eq!(oracle.sent_back(1, &group("shop"), BOUND), Ok(()));
        let what = oracle.sent_back(1, &group("shop"), BOUND + MS).expect_err("it is old");
        assert!(what.contains("node 2") && what.contains("3001 ms"), "{what}");
        assert_eq!(oracle.unanswered(&group("shop"), 0, 9 * SETTLES), Ok(()));
        assert_eq!(oracle.unanswered(&group("shop"), 2, SETTLES), Ok(()));
        assert!(oracle.unanswered(&group("shop"), 2, SETTLES + 1).is_err());
    }
}
