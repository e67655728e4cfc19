//! The controller's side of a renewal. The reply must not come from stale state, so a quorum first
//! confirms that the state is current, as for a linearizable read in Raft. One confirmation serves
//! all renewals that arrived before it began.

use biplane_model::GroupName;

use super::group_lease::GroupLease;
use super::renewal::{Refusal, Renewal, RenewalReply};

/// Grants or refuses each renewal. `tenure` must look up leases in a state that includes everything
/// committed before the renewals arrived.
pub fn answer<'a>(
    renewals: impl IntoIterator<Item = Renewal>,
    mut lease: impl FnMut(&GroupName) -> Option<&'a GroupLease>,
) -> Vec<RenewalReply> {
    let mut judge = |renewal: Renewal| {
        let judged = lease(&renewal.group).ok_or(Refusal::NoGroup {});
        match judged.and_then(|lease| lease.judge(&renewal)) {
            Ok(()) => RenewalReply::Granted(renewal),
            Err(why) => RenewalReply::Refused(renewal, why),
        }
    };
    renewals.into_iter().map(&mut judge).collect()
}
