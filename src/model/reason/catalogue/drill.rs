//! Reasons about drills and their schedules.

use super::entry::{Entry, build, catalogue};

catalogue! {
    active_plane_unhealthy(health) = "the active plane is not well: {health}"
        => "the active plane is unhealthy: {health}";
    drill_arrived(id, group, to) = "{id}: {group} is on {to}";
    drill_cannot_override() = "a rehearsed outage overrides no rule: the quorum moves the group"
        => "an outage drill cannot override a rule: it follows the failover policy";
    drill_check_failed(why) = "the check of `abort` fails: {why}";
    drill_connections_failed(failed, all, seconds) = "{failed} of {all} connections failed there within {seconds} s";
    drill_connections_lost(count, seconds) = "gateways lost {count} connections within {seconds} s";
    drill_could_not_return(two, plane) =
        "{two}, and the drill could not bring the group back: {plane} is excluded as a target, or flaps";
    drill_cut_short(id, why) = "{id}: {why}";
    drill_denied(by, id) = "{by} denied {id}";
    drill_ended_away(why, group, plane) = "{why}; {group} is on {plane}";
    drill_frozen(reason) = "the group is frozen[: {reason}]";
    drill_goal_missed(done, took_ms, goal_ms) = "{done} after {took_ms} ms; the goal is {goal_ms} ms";
    drill_home_down(home, health) = "{home} is out: {health}" => "{home} has failed: {health}";
    drill_late(to, within_ms) = "users were not served by {to} within {within_ms:span}";
    drill_leader_changed(id) = "{id}: another leader decides" => "{id}: a new leader has taken over";
    drill_left_group_away(id, group, to, home) =
        "{id} has left {group} on {to}: `biplane switch {group} --to {home}` switches it back";
    drill_license_expired(group, within_ms) =
        "no drill of {group} has succeeded within {within_ms:span}, so a failover needs a person's approval; run `biplane \
         drill start {group}`";
    drill_must_return(drill, group, plane) =
        "drill {drill} must bring {group} back to {plane}: the group needs two people to stay away, and this would prevent its return";
    drill_no_new_leader() = "no other member took over from the leader in time"
        => "no other controller took over from the leader in time";
    drill_not_due(group, at) = "no drill of {group} is due at {at:time}";
    drill_not_moved(why) = "nobody was moved: {why}" => "the group was not moved: {why}";
    drill_of_dependency(id, group, other) = "{id} goes on, and {group} and {other} depend on each other"
        => "{id} is in progress, and {group} and {other} depend on each other";
    drill_outbound_ended(state, reason) = "the way there ended {state}[: {reason}]"
        => "the switchover to the other plane is {state:ending}[: {reason}]";
    drill_over(id) = "{id} has ended";
    drill_overdue(group, within_ms) =
        "no drill of {group} has succeeded within {within_ms:span}; run `biplane drill start {group}`";
    drill_return_ended(state, reason) = "the way home ended {state}[: {reason}]"
        => "the switchover back is {state:ending}[: {reason}]";
    drill_return_failed(why) = "it could not be brought home: {why}" => "the group could not switch back: {why}";
    drill_returns(id, reason) = "{id} ends[: {reason}]";
    drill_skipped(group, why) = "a drill of {group} was due and is skipped: {why}";
    drill_start_missed(due, within_ms) = "it was due on {due}, but could not start within {within_ms:span}";
    drill_started(id, drill_kind, group, by, reason) = "{id} begun: {drill_kind} of {group}, by {by}[: {reason}]"
        => "{id} started: {drill_kind} of {group}, by {by}[: {reason}]";
    drill_stay_over() = "its stay is over" => "its time on the other plane is over";
    drill_stay_too_long(why, max_ms) = "{why}: alone, it stays away for {max_ms:span} at most"
        => "{why}: without a second person, a drill may stay for at most {max_ms:span}";
    drill_steps_skipped(skipped) = "not waited for: {skipped}" => "skipped: {skipped}";
    drill_target_unhealthy(group, to, health) = "{group} was not well on {to}: {health}"
        => "{group} was unhealthy on {to}: {health}";
    drill_took(done, took_ms) = "{done} after {took_ms} ms";
    drill_votes_missing() = "the observers, asked anew, did not say enough in time"
        => "too few health votes arrived in time";
    dry_run_passed() = "nothing would keep a planned switchover from beginning"
        => "nothing would prevent a planned switchover";
    during_drill(id, text) = "drill {id}: {text}";
    fault_below_max_errors(percent, max_errors) =
        "errors in {percent} % of the requests are within max_errors = {max_errors}, so Biplane would not act: raise `--percent`";
    fault_below_median(percent) =
        "a delay of {percent} % of the requests does not move their median, so Biplane would not notice it: raise `--percent` above 50";
    fault_delay(percent, plane, delay_ms, for_ms) =
        "gateways delay {percent} % of the requests for {plane} by {delay_ms:span}, for at most {for_ms:span}";
    fault_errors(percent, plane, for_ms) = "gateways fail {percent} % of the requests for {plane}, for at most {for_ms:span}";
    fault_not_approved(ask) = "nobody approved {ask} in time";
    fault_not_escaped(noticed_ms, for_ms, why) =
        "the fault was noticed after {noticed_ms} ms, but the users had not left its plane when it ended after {for_ms:span}[: {why}]";
    fault_not_noticed(for_ms) =
        "the fault was not noticed within {for_ms:span}; check that enough users sent requests through the gateways";
    fault_noticed(id, after_ms, evidence) = "{id}: its fault was noticed after {after_ms} ms: {evidence}";
    fault_over() = "the drill whose delays caused it has ended";
    fault_shift_ended(shift, why) = "{shift} did not move the users: {why}";
    fault_target_excluded(plane) = "{plane} was excluded as a target";
    fault_while_learning(group) =
        "the comparison does not know the usual response times of {group} on both planes yet, so Biplane would not notice a \
         delay: wait until `mirror` has copied requests for some minutes";
    fault_with_one_gateway(group) =
        "only one gateway in `http` mode carries {group}, and Biplane acts only on errors that two gateways see: start another";
    fault_withdrawn(id, plane) = "{id}: gateways stop injecting its fault on {plane}";
    fault_without_gateway(group) =
        "no gateway of this version carries {group} in `http` mode, so nothing can inject the fault: write mode = \"http\" in \
         gateway.toml, or choose the kind `outage`";
    fault_without_max_errors(group) =
        "{group} has no `max_errors`, so Biplane would not act on the errors: set it in the cluster file";
    fault_without_mirror(group) =
        "no requests of {group} reach both planes, so Biplane would not notice a delay: set `mirror` in gateway.toml";
    fault_without_when_slow(group) =
        "{group} has no `when_slow`, so Biplane would not act on the delay: set it in the cluster file";
    new_leader_decided() = "another leader decided" => "a new leader took over";
    plane_lags(plane, lag_ms) = "{plane} is {lag_ms:lag} behind";
    schedule_excepted(from, to) = "`except` has {from} to {to}" => "`except` excludes {from} to {to}";
    schedule_outside_windows() = "it is in none of the times of `only`" => "it is outside the periods in `only`";
    scheduled_drill_failed(id, verdict, why, group) =
        "scheduled drill {id} {verdict}: {why}; `biplane drill plan {group}` shows what prevents another one";
    too_many_drills(limit) = "{limit} drills go on" => "{limit} drills are already in progress";
    users_served(to) = "users were served by {to}";
}
