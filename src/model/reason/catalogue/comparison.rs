//! Reasons from comparing the latency and failure rates of the two planes: which is worse, whether
//! a plane has enough capacity, and whether a switchover would help.

use super::entry::{Entry, build, catalogue};

catalogue! {
    both_fail(service, plane, share, other, other_share, usual, other_usual) =
        "{service} fails {share:ppm} of requests on {plane} and {other_share:ppm} on {other} (usually {usual:ppm} and \
            {other_usual:ppm})";
    both_slow(service, plane, latency, other, other_latency, usual, other_usual) =
        "{service} takes {latency:micros} on {plane} and {other_latency:micros} on {other} (usually {usual:micros} and \
            {other_usual:micros})";
    capacity_enough(plane, served, unit, needed) =
        "{plane} has served {served:milli} {unit} a second well, and the next hour may need {needed:milli}"
        => "{plane} has served {served:milli} {unit} a second well; the recent peak plus a margin is {needed:milli}";
    capacity_unproven(plane, group, served, unit, needed) =
        "{plane} may not carry {group}: it has served at most {served:milli} {unit} a second well, and the next hour may \
            need {needed:milli}"
        => "{plane} is untested at the load of {group}: it has served at most {served:milli} {unit} a second well; the recent \
            peak plus a margin is {needed:milli}";
    capacity_untried(plane, group, unit, needed) =
        "{plane} may not carry {group}: no load has been measured there, and the next hour may need {needed:milli} {unit} \
            a second"
        => "{plane} is untested at the load of {group}: no load has been measured there; the recent peak plus a margin is \
            {needed:milli} {unit} a second";
    gap_in_failures(service, failed, requests, plane) = "{service} has just failed {failed} of {requests} times on {plane}";
    gap_in_latency(service, latency, plane, other_latency, other) =
        "{service} takes {latency:micros} on {plane} and {other_latency:micros} on {other}";
    gateway_traffic(group) = "gateway traffic of {group}";
    mirror_idle(plane) = "no request has been copied to {plane} recently";
    mirror_path_differs(path, status, expected) = "{path} has status {status} there instead of {expected}";
    mirror_path_fails(path, status) = "{path} fails there with status {status}";
    mirror_path_silent(path) = "{path} gets no response there";
    mirror_result(plane, share, requests, other, paths) =
        "{plane} answered {share:ppm} of {requests} copied requests as {other} did[; {paths:clauses}]";
    mirror_traffic(group) = "mirrored traffic of {group}";
    plane_fails(service, plane, share, other, other_share, usual, other_usual) =
        "{service} fails on {plane}: {share:ppm} of requests, against {other_share:ppm} on {other} (usually {usual:ppm} and \
            {other_usual:ppm})";
    plane_slow(service, plane, latency, other, other_latency, usual, other_usual) =
        "{service} is slow on {plane}: {latency:micros}, against {other_latency:micros} on {other} (usually {usual:micros} \
            and {other_usual:micros})";
    plane_worse(group, finding, culprits, advice) = "{group}: {finding}[; likely culprits: {culprits}][; {advice}]";
    switch_helps(to, why) = "switching to {to} would help: {why}";
    switch_may_help(to, why) = "it is not known whether switching to {to} would help: {why}";
    switch_no_help(to, why) = "switching to {to} would not help: {why}";
    switch_no_known_fault(to) = "switching to {to} would cure no known fault"
        => "Biplane knows of no fault that switching to {to} would avoid";
    two_findings(one, other) = "{one}; {other}";
    unusual_latency(service, plane, latency, rank) = "{service} takes {latency:micros} on {plane}: {rank}";
    unusual_load(rate, unit, rank) = "the load is {rate:milli} {unit} a second: {rank}";
    value_above(days) = "above its usual range of {days} days";
    value_below(days) = "below its usual range of {days} days";
    value_highest(days) = "the highest in {days} days";
    value_lowest(days) = "the lowest in {days} days";
    why_both_worse() = "both planes are worse than usual";
    why_dependency_down(service) = "both planes need {service}, which is down";
    why_learning() = "both planes are healthy, and the comparison is still learning";
    why_not_compared() = "both planes are healthy, and the group is not compared";
    why_only_down(plane, other) = "{plane} is unhealthy, and {other} is healthy";
    why_only_worse(plane) = "only {plane} is worse than usual";
    why_rehearsed(plane) = "this is a drill, and {plane} has not really failed";
    why_uncertain(plane, health) = "on {plane}, {health}";
    why_unhealthy(plane) = "{plane} is not healthy";
    why_usual() = "both planes are healthy, and differ no more than usual";
    why_worse_but(plane, objection) = "{plane} is worse than usual, but {objection}";
}
