//! Descriptions of the steps that a switchover will take. They are fixed, so no choice is left at
//! execution time.

use biplane_model::{Reason, reasons};
/// The steps of a planned switchover.
pub const PLANNED_STEPS: &[&str] = &[
    "precheck: a majority of observers confirm that every critical service is up on the target",
    "route: change the group's route at a new epoch; DNS and gateways follow",
    "verify: ask every DNS server, every gateway and the public endpoint for the new epoch",
];

/// The steps of a forced switchover.
pub const FORCED_STEPS: &[&str] = &[
    "route: change the group's route at a new epoch; DNS and gateways follow, old connections are cut",
    "verify: ask every DNS server, every gateway and the public endpoint for the new epoch",
];

/// The steps of a planned switchover of an exclusive group.
pub const PLANNED_STEPS_EXCLUSIVE: &[&str] = &[
    "precheck: a majority of observers confirm that every critical service is up on the target",
    "fence: stop renewing leases; wait until each holder confirms the stop or its lease expires",
    "activate: check the target again, and make it active at a new epoch; its holders start",
    "route: DNS and gateways follow",
    "verify: ask every DNS server, every gateway and the public endpoint for the new epoch",
];

/// The steps of a forced switchover of an exclusive group.
pub const FORCED_STEPS_EXCLUSIVE: &[&str] = &[
    "fence: stop renewing leases; wait until each holder confirms the stop or its lease expires, even with --forced",
    "activate: make the target active at a new epoch; its holders start",
    "route: DNS and gateways follow, old connections are cut",
    "verify: ask every DNS server, every gateway and the public endpoint for the new epoch",
];

/// Returns the prechecks that a forced switchover skips, as its record lists them.
pub fn forced_skips() -> Vec<Reason> {
    vec![reasons::skipped_target_verdict(), reasons::skipped_drain(), reasons::skipped_flap_limit()]
}
