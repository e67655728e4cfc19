//! Reasons for switchover records and events.

use super::entry::{Entry, build, catalogue};

catalogue! {
    awaiting_approval() = "a person was asked" => "it waited for approval";
    ends_operation(id, by) = "{id}, by {by}, goes on, and this ends it" => "this ends {id}, which {by} started";
    ends_proposal(by, group, to, id) = "{by} has proposed to move {group} to {to} ({id}), and this ends that"
        => "this cancels the request of {by} to move {group} to {to} ({id})";
    failback_given_up(id, group, plane, why) =
        "the failback {id} failed, and is not repeated: {why}. Repair {plane}, then run `biplane switch {group} --to {plane}`";
    home_recovered(to, minutes) = "{to} has been well for {minutes} min"
        => "{to} has been healthy for {minutes} min";
    hook_failed(id, hook, reason) = "{id} hook `{hook}` failed[: {reason}]";
    hook_skipped() = "skipped";
    ignores_drain(to, by, since, why) =
        "{to} is drained[ by {by} since {since:time}][ ({why})]: a forced switch goes there anyway"
        => "{to} is excluded[ by {by} since {since:time}][ ({why})]: a forced switch goes there anyway";
    ignores_flapping(to) = "{to} went down so often of late that Biplane would not go there"
        => "{to} has flapped too often to be the target of an automatic failover";
    ignores_freeze(group, by, since, why) =
        "{group} is frozen[ by {by} since {since:time}][ ({why})]: a manual switch moves it anyway";
    lag(lag_ms) = "it is {lag_ms:lag} behind";
    lag_not_asked() = "nobody has asked how far it is behind" => "its replication lag has not been measured";
    lag_unknown(text) = "how far it is behind is not known: {text}" => "its replication lag is unknown: {text}";
    loss_accepted(loss) = "catch-up: a loss of {loss} is accepted";
    operator_aborted(by, reason) = "aborted by {by}[: {reason}]";
    operator_intervened(id, done) = "{id} {done}";
    operator_paused(by, reason) = "paused by {by}[: {reason}]";
    operator_resumed(by, reason) = "resumed by {by}[: {reason}]";
    operator_retried(by, reason) = "tried again by {by}[: {reason}]" => "retried by {by}[: {reason}]";
    operator_skipped(by, reason) = "what it waited for was skipped by {by}[: {reason}]"
        => "wait skipped by {by}[: {reason}]";
    overtaken_by(id) = "overtaken by {id}" => "replaced by {id}";
    replaces_switchover(id, by, state) = "{id}, by {by}, is {state}, and this takes its place"
        => "this replaces switchover {id} (started by {by}, now {state})";
    return_after_failover(switchover, plane) =
        "{switchover} was a failover from {plane}, which a drill does not take back";
    return_target_down(plane, why) = "{plane} is down: {why}";
    routed(group, plane, epoch) = "{group} on {plane} since epoch {epoch}";
    skipped_before_hook() = "hook `before`";
    skipped_drain() = "drain of the target";
    skipped_flap_limit() = "flap limit of the target";
    skipped_rule(rule) = "rule {rule}";
    skipped_start_report() = "the word of a holder that it acts" => "confirmation that the service has started";
    skipped_stop_of_host(plane) =
        "the stop on {plane}, whose host is confirmed to be off";
    skipped_stop_report(name, host) = "the word of {name} on {host} that it had stopped"
        => "confirmation that {name} on {host} has stopped";
    skipped_target_verdict() = "target verdict";
    skipped_verification() = "verification";
    switchover_changed(id, state, outcome, drill) = "{id} {state}[: {outcome}][ (an exercise: {drill})]"
        => "{id} {state:ending}[: {outcome}][ (drill {drill})]";
    switchover_expired(id, group, plane) =
        "{id} was given up at its deadline, so {group} stays on {plane}: `biplane explain {id}` has its steps";
    switchover_overdue(id, group, state) =
        "{id} of {group} is still {state} after its deadline: `biplane explain {id}` says what it waits for; resume or abort it";
    switchover_overtaken(old, id) = "{old} overtaken by {id}" => "{old} cancelled: replaced by {id}";
    switchover_started(id, group, from, to, switchover_kind, by, cause, drill) =
        "{id} begun: {group} from {from} to {to}, {switchover_kind}, by {by}[: {cause}][ (an exercise: {drill})]"
        => "{id} started: {group} from {from} to {to}, {switchover_kind}, by {by}[: {cause}][ (drill {drill})]";
}
