//! Reasons about standing splits.

use super::entry::{Entry, build, catalogue};

catalogue! {
    split_blocks_change(why) = "this change needs the group on one plane, but {why}";
    split_complete(home_share, home, share, to) = "the split is in force: {home_share} % on {home}, {share} % on {to}";
    split_in_force(group) =
        "both planes have users of {group}: `biplane switch {group} --to PLANE` moves them all to one";
    split_needs_paths() = "its split cannot return until users can reach both planes";
    split_not_configured(group) = "{group} has no `split` in the cluster file";
    split_step_not_compared(home, target) =
        "gateways counted only {home} and {target} connections, so the health checks decided";
    split_unchanged(group) = "the users of {group} are split as configured already";
}
