//! Reasons that the leader records for the steps of a switchover.

use super::entry::{Entry, build, catalogue};

catalogue! {
    activation_timed_out(to, epoch, start_ms, why, id) =
        "{to} may act since epoch {epoch}, and after {start_ms:exact} {why}, then `biplane switchover retry {id}`"
        => "{to} has been active since epoch {epoch}, but after {start_ms:exact} {why}, then run `biplane switchover \
            retry {id}`";
    advice_accept_loss(to, id) =
        "the switchover continues when {to} has caught up; or accept the loss of the missing data: `biplane switchover \
         skip {id} --accept-loss TIME`";
    advice_certify_fence(group) =
        "`biplane explain {group}` names their hosts: get these agents running, or, if the hosts are certainly off, run \
         `biplane switch {group} --certify-fenced PLANE`";
    advice_remove_agent(group, host, name) =
        "end all processes of {group} on {host}, or switch that host off, and then run `biplane agent remove {name}`";
    advice_repair_target(to, from, group) =
        "repair {to}, and the switchover continues; or return to {from}: `biplane switch {group} --to {from} --forced`";
    agents_not_stopped() =
        "its agents have not confirmed that they stopped, and no timeout ends this wait (on_loss = \"keep\")";
    before_hook_failed(text) = "hook `before` failed: {text}";
    catch_up_timed_out(within_ms, why, max_lag_ms) =
        "replication lag: after {within_ms:span} {why}; max_lag is {max_lag_ms:span}";
    front_door(endpoint, why) = "front door {endpoint}[ ({why})]" => "public endpoint {endpoint}[ ({why})]";
    hook_output_invalid(first) = "its first line is no span of time like 350ms or 12s: `{first}`"
        => "its first line is not a duration such as 350ms or 12s: `{first}`";
    hook_receipt_mismatch() = "its receipt is another's" => "the result belongs to another operation";
    hook_removed() = "there is none any more" => "the hook is no longer configured";
    member(name) = "member {name}" => "controller {name}";
    no_active_plane(group, why, advice) = "{group} has no active plane: {why}: {advice}";
    no_agent_registered() = "no agent is registered there: start one";
    no_gateway_follows(to, worst) =
        "the route is to {to}, but no gateway follows it ({worst}): check the gateways, or switch by hand";
    no_holder_started(seats) =
        "none of its {seats} lease holders has reported the service as started: check the hooks of their agents";
    precheck_condition_changed(why) = "a condition has changed since the switchover was accepted: {why}";
    precheck_failed(service, verdict, to) = "precheck: {service} is {verdict} on {to}";
    precheck_route_changed(base) = "the route has changed since epoch {base}";
    precheck_source_well(plane) = "{plane} is well again, and has kept its lease";
    precheck_timed_out() =
        "the observers did not confirm in time that the target is up (and, for an automatic switchover, that the source \
         has failed)";
    prechecks() = "prechecks of a switchover";
    routed_back(outcome, from) = "{outcome}: routed back to {from}";
    target_service_unhealthy(service, verdict, to) = "{service} is {verdict} on {to}";
    target_unconfirmed() = "the observers did not confirm in time that the target is up";
    unverified(missing) = "not verified in time ({missing})";
    unverified_exclusive(missing, to) =
        "not verified in time ({missing}), and a rollback would lose what {to} wrote: make sure that these follow the \
         route, or switch by hand"
        => "not verified in time ({missing}), and a rollback would lose what {to} wrote: make sure that these follow the \
            route, then retry the switchover";
    unverified_source_down(missing, from) =
        "not verified in time ({missing}), and {from} is not up, so there is no rollback: make sure that these follow the \
         route, or switch by hand"
        => "not verified in time ({missing}), and {from} is not up, so there is no rollback: make sure that these follow the \
            route, then retry the switchover";
    verified(to) = "verified: users are sent to {to}";
    verified_with_late_gateways(to, worst) = "verified: users are sent to {to}; {worst}";
}
