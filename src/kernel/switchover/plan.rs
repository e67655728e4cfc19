//! What a switchover will do, in words: nothing is left to choose at execution time.

use crate::kernel::domain::{Reason, reasons};
/// The steps of a planned switchover.
pub const PLANNED_STEPS: &[&str] = &[
    "precheck: a majority of observers, asked anew, see every critical service up on the target",
    "route: change the group's route at a new epoch; DNS and gateways follow",
    "verify: ask every DNS server, every gateway and the front door for the new epoch",
];

/// The steps of a forced one.
pub const FORCED_STEPS: &[&str] = &[
    "route: change the group's route at a new epoch; DNS and gateways follow, old connections are cut",
    "verify: ask every DNS server, every gateway and the front door for the new epoch",
];

/// The steps of a planned switchover of an exclusive group.
pub const PLANNED_STEPS_EXCLUSIVE: &[&str] = &[
    "precheck: a majority of observers, asked anew, see every critical service up on the target",
    "fence: nobody is granted anything any more; whoever acts stops, and says so, or its lease is waited for",
    "activate: the target, asked about anew, may act at a new epoch; its holders start",
    "route: DNS and gateways follow",
    "verify: ask every DNS server, every gateway and the front door for the new epoch",
];

/// The steps of a forced one.
pub const FORCED_STEPS_EXCLUSIVE: &[&str] = &[
    "fence: nobody is granted anything any more; whoever acts stops, and says so, or its lease is waited for: no force skips that",
    "activate: the target may act at a new epoch; its holders start",
    "route: DNS and gateways follow, old connections are cut",
    "verify: ask every DNS server, every gateway and the front door for the new epoch",
];

/// The steps of an automatic one.
pub const AUTOMATIC_STEPS: &[&str] = FORCED_STEPS;

/// What a forced switchover skips, as its record lists it.
pub fn forced_skips() -> Vec<Reason> {
    vec![reasons::skipped_target_verdict(), reasons::skipped_drain(), reasons::skipped_flap_limit()]
}
