//! The controllers' side of a renewal: it is answered from a state that a quorum confirmed after it had arrived (rule 3). The
//! round of confirmation is the one of linearizable reads; one serves all that have gathered.

use super::renewal::{Answer, Refusal, Renewal};
use super::tenure::GroupLease;
use crate::domain::GroupName;

/// Answers renewals from a state that holds everything that was committed before they arrived.
pub fn answer<'a>(
    renewals: impl IntoIterator<Item = Renewal>,
    mut tenure: impl FnMut(&GroupName) -> Option<&'a GroupLease>,
) -> Vec<Answer> {
    let mut judge = |renewal: Renewal| {
        let judged = tenure(&renewal.group).ok_or(Refusal::NoGroup {});
        match judged.and_then(|tenure| tenure.judge(&renewal)) {
            Ok(()) => Answer::Granted(renewal),
            Err(why) => Answer::Refused(renewal, why),
        }
    };
    renewals.into_iter().map(&mut judge).collect()
}
