//! Reasons from what users get at the gateways: a plane that fails them, serves them slowly or
//! has no way in, while its health checks pass.

use super::entry::{Entry, build, catalogue};

catalogue! {
    approve_relief(group, to, cause) = "may users of {group} try {to}, and all move there if it serves them better? {cause}";
    relief_approved(ask, by, shift) = "{ask} was approved by {by}, and started shift {shift}";
    relief_cause(agreeing, controllers, finding) = "{agreeing} of {controllers} controllers find that {finding}";
    relief_held(cause, hold) = "{cause}; it does not start by itself: {hold}";
    relief_needless() = "most controllers no longer find the active plane worse";
    relief_not_better(target, source) = "users are not served better: {target}; {source}";
    relief_served(plane, median, failed, all) = "on {plane} the median is {median:micros}, and {failed} of {all} failed";
    relief_too_few(home, target, wanted) =
        "gateways counted {home} and {target} connections, and each plane needs {wanted}; if users share an address, tell \
            them apart with `sticky`";
    relief_turned_off() = "`when_slow` is no longer \"auto\"";
    suspected_by_users() = "gateways report that users fail";
    suspected_by_way_in() = "its DNS address does not answer";
    users_control(passed, all, plane) = "{passed} of {all} passed on {plane} again";
    users_evidence_ended(plane) = "gateways no longer report that users fail on {plane}";
    users_fail(plane, results, gateways) = "users fail on {plane}: {results} (gateways: {gateways})";
    users_fail_behind_checks(critical) = "all {critical} critical services up, but users' requests fail"
        => "the health checks pass, but users' requests fail";
    users_failed_before(switchover, plane) =
        "{switchover} left {plane} because users failed there while its checks passed, so the checks cannot show that it is \
            repaired";
    users_retried(passed, all, plane, other) = "{passed} of {all} requests that failed on {plane} passed on {other}";
    users_sampled(failed, all, plane, other_failed, other_all, other) =
        "in a random sample, {failed} of {all} failed on {plane} and {other_failed} of {other_all} on {other}";
    way_in_dead(address, plane, controllers, why) = "the DNS address {address} of {plane} does not answer the controllers {controllers}: {why}";
    way_in_evidence_ended(plane) = "the DNS address of {plane} no longer counts against it";
}
