//! Reasons from what users get at the gateways: a plane that fails them, serves them slowly or
//! has no way in, while its health checks pass.

use super::entry::{Entry, build, catalogue};

catalogue! {
    answers_changed(group, plane, paths) =
        "{plane} has begun to redirect or refuse requests of {group}: {paths}. The other plane cannot show whether that is a \
            fault. If it is one, read the logs on {plane}. Otherwise this ends within an hour, or with `judge = false` in a rule \
            for the path";
    answers_changed_path(path, status) = "{path} gets {status}";
    answers_few_clients(group, plane) =
        "requests of a few clients of {group} keep failing on {plane}. That pages no one and moves nothing. Find them in the \
            gateways' access logs. If one is a proxy, add it to `trusted_proxies`; if a path is broken on purpose, give it a rule \
            with `judge = false`";
    answers_hidden(group, plane, since, what, state) =
        "{plane} fails requests of {group} since {since:time}, and retries hide most of that from users: {what}. {state}";
    answers_maintenance(group, plane) =
        "{plane} gives the users of {group} a maintenance page while the group is frozen, so no one is paged. After the work, \
            run `biplane thaw {group}`";
    answers_moving(other, operation) = "Biplane is moving the users to {other} with {operation}";
    answers_staying(why, plane) = "The group stays, because {why}. Read the logs of its services on {plane}";
    approve_relief(group, to, cause) = "may users of {group} try {to}, and all move there if it serves them better? {cause}";
    failing(percent, requests, how, routes) = "{percent} % of {requests} fail, mostly {how}[ ({routes})]";
    failing_for_clients(what, clients) = "{what}, for at least {clients} clients";
    failing_paths() = "the requests for some paths";
    failing_requests() = "the requests";
    failing_writes() = "the writes";
    failure_cut() = "with responses that break off";
    failure_limit() = "at the gateways' limit `in_flight`";
    failure_no_response() = "without a response";
    failure_server_error() = "with server errors";
    failure_timeout() = "with timeouts";
    failure_unusual() = "with redirects or 4xx statuses where successes are usual";
    fault_with_one_credential(group, name) =
        "the gateways of {group} share the credential `{name}`, so they count as one witness: give each a token of its own";
    impact_counted(first, last, failed, requests, saved) =
        "from {first:time} to {last:time}, {failed} of {requests} requests failed for users[, and retries saved {saved} more]";
    impact_none(requests) = "none of the {requests} requests at the gateways failed";
    impact_unknown(gateways) = "what users got at {gateways} is unknown, because of a restart or missing reports";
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
    stays_below_max_errors(percent) = "less than `max_errors` ({percent} %) of all requests fail";
    stays_exclusive() = "only health checks move an exclusive group";
    stays_needs_approval(group) = "a move needs approval (`biplane approve {group}`)";
    stays_other_down(plane) = "{plane} is not healthy either";
    stays_other_no_better(plane, failed, all) = "{plane} is no better: {failed} of {all} requests in a sample got no success there";
    stays_trial_frozen(shift, group) = "a freeze holds shift {shift} at its step (`biplane thaw {group}`)";
    stays_unproven(plane) = "the gateways have not shown yet that {plane} would serve them better";
    stays_without_max_errors() = "the group has no `max_errors`";
    suspected_by_users() = "gateways report that users fail";
    suspected_by_way_in() = "its DNS address does not answer";
    trial_compared(failed, all, target, before, source) =
        "{failed} of {all} requests failed on {target}, against {before:ppm} on {source} before";
    trial_failed_before(plane, at, why) = "{plane} was tried at {at:time}: {why}";
    trial_moved(group, from, to, watched_ms) =
        "{group} has moved from {from} to {to} as a trial; for {watched_ms:spoken}, Biplane takes its users back if they are worse off";
    trial_no_better(counts) = "users are not served better: {counts}";
    trial_not_repeated(plane, at, why) =
        "{plane} was tried at {at:time}, and nothing has changed since: {why}";
    trial_paused(tried, again) = "{tried}; the next trial may begin at {again:time}";
    trial_source_recovered(plane, failed, all) = "{plane} has recovered: {failed} of {all} requests failed there";
    trial_taken_back(switchover, counts) = "users are worse off since {switchover}, even with retries: {counts}";
    trial_turned_off() = "`max_errors` may no longer move the group by itself";
    users_checked(failed, all, plane, other_failed, other) =
        "a gateway without users requested the failing pages {all} times: {failed} failed on {plane}, and {other_failed} on {other}";
    users_control(passed, all, plane) = "{passed} of {all} passed on {plane} again";
    users_evidence_ended(plane) = "gateways no longer report that users fail on {plane}";
    users_fail(plane, results, gateways) = "users fail on {plane}: {results} (gateways: {gateways})";
    users_fail_after_move(what) = "since the move, {what}";
    users_fail_at_limit(group, plane, since, what) =
        "users of {group} fail on {plane} since {since:time}: {what}. Find the pages that keep {plane} busy, add servers, or raise \
            `in_flight` in gateway.toml";
    users_fail_behind_checks(critical) = "all {critical} critical services up, but users' requests fail"
        => "the health checks pass, but users' requests fail";
    users_fail_moving(group, plane, since, what, other, operation) =
        "users of {group} fail on {plane} since {since:time}: {what}. Biplane is moving them to {other} with {operation}: \
            `biplane explain {group}` shows how far it is";
    users_fail_on_paths(alarm) = "{alarm}. If a path fails on purpose, give it a rule with `judge = false` in gateway.toml";
    users_fail_staying(group, plane, since, what, why) =
        "users of {group} fail on {plane} since {since:time}: {what}. The group stays, because {why}. Read the logs of its \
            services on {plane}";
    users_failed_before(switchover, plane) =
        "{switchover} left {plane} because users failed there while its checks passed, so the checks cannot show that it is \
            repaired";
    users_failures_began(plane, what) = "users fail on {plane}: {what}";
    users_failures_ended(impact) = "users are served again: {impact}";
    users_one_credential(name) = "these gateways share the credential `{name}`, so they count as one witness";
    users_only_clients_fail(failed, requests) = "{failed} of {requests} requests fail; they come from the group's only one or two clients";
    users_retried(passed, all, plane, other) = "{passed} of {all} requests that failed on {plane} passed on {other}";
    users_sampled(failed, all, plane, other_failed, other_all, other) =
        "in a random sample, {failed} of {all} failed on {plane} and {other_failed} of {other_all} on {other}";
    users_unconfirmed() = "no second gateway has confirmed this";
    users_untested(failed, all, other) = "{failed} of the last {all} requests failed, and only a move can test them on {other}";
    way_in_dead(address, plane, controllers, why) = "the DNS address {address} of {plane} does not answer the controllers {controllers}: {why}";
    way_in_evidence_ended(plane) = "the DNS address of {plane} no longer counts against it";
    worse_path(path) = "requests for {path}";
    worse_requests() = "requests";
    worse_than(failed, all, what, plane, share, other) = "{failed} of {all} {what} failed on {plane}, against {share:ppm} on {other}";
    worse_writes() = "writes";
}
