//! Reasons about groups that follow another, and about drivers' targets that a switchover needs.

use super::entry::{Entry, build, catalogue};

catalogue! {
    follower_apart(group, plane, leader, why) =
        "{group} is still on {plane}, although it follows {leader}: {why}";
    follower_held(group, leader, to) =
        "{group} is unhealthy, but stays with {leader}, which it follows: repair it, or move both with \
         `biplane switch {leader} --to {to}`";
    follower_unverified(missing, leader) =
        "the new route is not confirmed by {missing}; it is not rolled back, because the group follows {leader}";
    follows_leader(leader, plane) = "it follows {leader}, which is on {plane}";
    hold_follower_not_up(group, plane, why) = "{group} follows this group, and is not up on {plane}: {why}";
    hold_follows(leader) = "the group follows {leader}, and moves only with it";
    required_target_silent(target) =
        "the required target {target} has no driver that reports: start its driver, or run \
         `biplane gateway remove {target}` if it is gone for good";
    required_target_unconfirmed(target, plane, why, id) =
        "the required target {target} has not confirmed the route to {plane}[: {why}]; see its driver's log, then run \
         `biplane switchover retry {id}`";
}
