//! The controller's side of a renewal. The reply comes from a state that a quorum confirmed after
//! the renewal arrived. This uses the quorum round of linearizable reads, and one round serves all
//! waiting renewals.

use super::renewal::{Refusal, Renewal, RenewalReply};
use super::tenure::GroupLease;
use crate::domain::GroupName;

/// Grants or refuses each renewal. `tenure` must look up leases in a state that includes everything
/// committed before the renewals arrived.
pub fn answer<'a>(
    renewals: impl IntoIterator<Item = Renewal>,
    mut tenure: impl FnMut(&GroupName) -> Option<&'a GroupLease>,
) -> Vec<RenewalReply> {
    let mut judge = |renewal: Renewal| {
        let judged = tenure(&renewal.group).ok_or(Refusal::NoGroup {});
        match judged.and_then(|tenure| tenure.judge(&renewal)) {
            Ok(()) => RenewalReply::Granted(renewal),
            Err(why) => RenewalReply::Refused(renewal, why),
        }
    };
    renewals.into_iter().map(&mut judge).collect()
}
