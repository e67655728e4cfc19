//! The reasons for guards: the health of a plane, rules and holds.

use super::entry::{Entry, build, catalogue};

catalogue! {
    all_services_up(critical) = "all {critical} critical services up";
    hold_asks() = "the group asks a person first";
    hold_both_down() = "both planes are bad: switching cannot help";
    hold_budget(used, left_ms) = "budget: {used} automatic switchovers used, {left_ms:left} until one is free";
    hold_degraded() = "the active plane is degraded, not out";
    hold_dwell(left_ms) = "dwell: {left_ms:left} left since the last change";
    hold_frozen(why) = "the group is frozen: {why}";
    hold_in_flight() = "a switchover of this group is under way";
    hold_no_data() = "too few observers can see the active plane";
    hold_not_enough_down() = "fewer critical services are down than the group demands";
    hold_observed() = "the group is only observed";
    hold_one_site_voted() = "the ballots against the active plane do not come from two sites";
    hold_partial() = "observers disagree about the active plane: a path is broken";
    hold_rule(rule, why) = "rule `{rule}`: {why}";
    hold_shared_down(service) = "`{service}`, which both planes use, is down: switching cannot help";
    hold_target_drained(why) = "the target is drained: {why}";
    hold_target_not_good(health) = "the target is not known to be good: {health}";
    hold_target_unstable() = "the target flapped too often: unstable (`biplane ack` of that alarm takes it as calm)";
    hold_too_few_sites() = "automation is off: observers stand at fewer than three sites";
    outage_rehearsed(critical) = "an outage is rehearsed (all {critical} critical services up)";
    plane_health(health, plane) = "{health} on {plane}";
    rule_at_least(left, groups, from, count) = "{left} of {groups} would be left on {from}, and {count} have to stay";
    rule_at_most(count, groups, to, there) = "at most {count} of {groups} may be on {to}[, and {there} is]";
    rule_gate(first, to) = "{first} goes to {to} first";
    service_not_up(up, critical, service, verdict) = "{up} of {critical} critical services up; {service} {verdict}";
}
