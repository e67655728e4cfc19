//! Reasons about gradual shifts.

use super::entry::{Entry, build, catalogue};

catalogue! {
    more_failures(failed, total, home_failed, home_total) =
        "{failed} of {total} failed, {home_failed} of {home_total} where they come from"
        => "{failed} of {total} failed, compared with {home_failed} of {home_total} on the source plane";
    no_samples() = "no gateway counts its connections: check the new plane yourself";
    share_routed(share, group, plane, epoch) = "{share} % of {group} on {plane} since epoch {epoch}";
    shift_cannot_finish(why) = "the last users cannot go: {why}" => "the remaining users cannot move: {why}";
    shift_complete(to) = "all users are on {to}";
    shift_frozen_on_failed_plane(share, group, to, id) =
        "{share} % of {group} are on {to}, which is down, and the group is frozen: `biplane shift abort {id}` sends them \
         back";
    shift_of_exclusive_group(group) = "{group} is exclusive: one plane acts for it at a time"
        => "{group} is exclusive: it runs on one plane at a time";
    shift_overdue(id, share, group, plane) =
        "a freeze holds {id} with {share} % of {group} on {plane}: thaw the group, or abort the shift";
    shift_paused(id, share, to, why) = "{id} paused with {share} % on {to}: {why}";
    shift_paused_by(by) = "{by} wants to look" => "requested by {by}";
    shift_resumed(id, by) = "{id} goes on, by {by}" => "{id} resumed by {by}";
    shift_started(id, group, home, to, by, reason) = "{id} begun: {group} from {home} to {to}, by {by}[: {reason}]"
        => "{id} started: {group} from {home} to {to}, by {by}[: {reason}]";
    shift_step_skipped(id, by) = "{id} takes the next step, by {by}" => "{id} advanced to the next step by {by}";
    shift_steps_invalid() = "its steps do not climb from 1 to 99 %"
        => "its steps must increase, and be between 1 and 99 %";
    shift_switchover_failed(id, state, reason) = "{id}, which was to take the last users, {state}[: {reason}]"
        => "the final switchover {id} is {state:ending}[: {reason}]";
    shift_target_drained(to) = "{to} is drained" => "{to} is excluded as a target";
    shift_target_unhealthy(group, to, health) = "{group} is not well on {to}: {health}"
        => "{group} is unhealthy on {to}: {health}";
    shift_target_worse(to, why) = "{to} is worse: {why}";
    shift_turned_back(id, why) = "{id} turns back: {why}" => "{id} is rolling back: {why}";
    shift_undecided(what, id) =
        "{what}; `biplane shift resume {id}` waits for more, with `--next` it takes the next step";
    shift_waiting(id, share, group, to, why) =
        "{id} waits for a person, with {share} % of {group} on {to}: {why}; `biplane shift resume`, or `abort`";
    shift_with_before_hook() = "its hook `before` readies a plane for users, and would come after the first"
        => "the group has a hook `before`, which would run only after the first users had moved";
    shift_without_routes(group) = "no gateway and no DNS name sends the users of {group} anywhere"
        => "{group} has no gateway route and no DNS name";
    slower_answers(median_us, home_median_us) =
        "half of its answers took up to {median_us:micros}, {home_median_us:micros} where they come from"
        => "its median response time is up to {median_us:micros}, compared with {home_median_us:micros} on the source \
            plane";
    success_rate_too_low(plane, answered, all, permille, id) =
        "{plane} answered {answered} of {all} connections successfully, and the next step needs {permille:tenths} %; \
         `biplane shift resume {id}` waits for that, and with `--next` it takes the next step now";
    too_few_samples(home, target, wanted) =
        "gateways counted {home} and {target} connections, and {wanted} on each plane are wanted"
        => "gateways counted {home} and {target} connections, and each plane needs {wanted}";
    too_many_shifts(limit) = "{limit} shifts go on" => "{limit} shifts are already in progress";
    trial_not_compared() = "it was ended before the planes were compared";
    trial_succeeded(share, to) = "{share} % of the users were served by {to} as at home"
        => "{to} served {share} % of the users as well as the source plane";
}
