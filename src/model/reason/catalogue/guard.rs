//! Reasons that hold back an automatic switchover: plane health, safety rules and the conditions
//! (guards) of the policy.

use super::entry::{Entry, build, catalogue};

catalogue! {
    all_services_up(critical) = "all {critical} critical services up"
        => "{critical} of {critical} critical services up";
    hold_asks() = "the group asks a person first" => "a failover of this group needs approval";
    hold_both_down() = "both planes are bad: switching cannot help"
        => "both planes are unhealthy: switching cannot help";
    hold_budget(used, left_ms) = "budget: {used} automatic switchovers used, {left_ms:left} until one is free";
    hold_degraded() = "the active plane is degraded, not out" => "the active plane is degraded, but has not failed";
    hold_dwell(left_ms) = "dwell: {left_ms:left} left since the last change"
        => "cooldown: {left_ms:left} left";
    hold_failover_due() = "the active plane has failed, and its failover comes first";
    hold_frozen(why) = "the group is frozen: {why}" => "the group is frozen[: {why}]";
    hold_in_flight() = "a switchover of this group is under way";
    hold_no_data() = "too few observers can see the active plane";
    hold_no_way_out(plane, why) = "no failover could leave {plane} again: {why}";
    hold_not_enough_down() = "fewer critical services are down than the group demands"
        => "fewer critical services are down than `out_when` requires";
    hold_observed() = "the group is only observed" => "automatic failover is off for this group (mode `observe`)";
    hold_one_site_voted() = "the ballots against the active plane do not come from two sites"
        => "the health votes against the active plane do not come from two sites";
    hold_overdue() = "the move has missed its deadline";
    hold_partial() = "observers disagree about the active plane: a path is broken"
        => "observers disagree about the active plane: a network path is broken";
    hold_rule(rule, why) = "rule `{rule}`: {why}";
    hold_shared_down(service) = "`{service}`, which both planes use, is down: switching cannot help";
    hold_target_drained(why) = "the target is drained: {why}" => "the target is excluded[: {why}]";
    hold_target_not_good(health) = "the target is not known to be good: {health}"
        => "the target is not known to be healthy: {health}";
    hold_target_unstable() = "the target flapped too often: unstable (`biplane ack` of that alarm takes it as calm)"
        => "the target flapped too often (acknowledging the alarm `unstable` allows it again)";
    hold_too_few_sites() = "automation is off: observers stand at fewer than three sites"
        => "automation is off: observers are at fewer than three sites";
    hold_unproven(service) =
        "the checks of `{service}` have changed, and have not passed on the active plane since: correct a mistake with \
         `biplane config apply`, or run `biplane switch` if the plane has failed";
    outage_rehearsed(critical) = "an outage is rehearsed (all {critical} critical services up)"
        => "a drill simulates an outage ({critical} of {critical} critical services up)";
    plane_health(health, plane) = "{health} on {plane}";
    rule_at_least(left, groups, from, count) = "{left} of {groups} would be left on {from}, and {count} have to stay";
    rule_at_most(count, groups, to, there) = "at most {count} of {groups} may be on {to}[, and {there} is]"
        => "at most {count} of {groups} may be on {to}[ (already there: {there})]";
    rule_gate(first, to) = "{first} goes to {to} first" => "{first} must move to {to} first";
    rule_room_kept(to, groups) = "the room on {to} is kept for {groups}, which may have to fail over too";
    service_not_up(up, critical, service, verdict) = "{up} of {critical} critical services up; {service} {verdict}";
}
