//! Reasons about leases, agents and fencing.

use super::entry::{Entry, build, catalogue};

catalogue! {
    active_plane_without_agent(group, plane) =
        "no agent of {group} is registered on {plane}, which has its users and its lease, so the service is \
         probably down. Start the agent; if it is running, its log says why it cannot register";
    agent_cannot_stop(name, host, why) = "agent {name} on {host} could not stop it[: {why}]";
    agent_check_failing(name, host, group) =
        "the check of agent {name} on {host} fails, but {group} keeps running: see what is wrong with {group} there";
    agent_silent(name, host, group, plane) =
        "agent {name} on {host} has stopped reporting. {group} may still be running there, and a switch away from {plane} \
         will not stop it. Restart the agent; if it is running, its log says why its reports are rejected";
    agent_silent_under_guard(name, host, group) =
        "agent {name} on {host} has stopped reporting, so {group} stops there when its lease ends. Restart the agent; if \
         it is running, its log says why the controllers do not hear it";
    agent_stop_unconfirmed(name, host, group, more) =
        "agent {name} on {host} never confirmed that it had stopped {group}[ and {more} more], and another plane is \
         active now: make sure that nothing of it runs there, or start that agent, which stops it; if the host is gone \
         for good, `biplane holder remove {name}`"
        => "agent {name} on {host} never confirmed that it had stopped {group}[ and {more} more], and has lost \
            its lease: make sure that nothing of it runs there, or start that agent, which stops it; if the host is gone \
            for good, `biplane agent remove {name}`";
    agent_stopped_service(name, host, group) =
        "agent {name} on {host} has stopped {group}, because its check failed. Repair the service and restart the agent, \
         or run `biplane switch {group}` if the other plane is healthy";
    device_asked(device, host, group) = "device {device} is asked to cut off {host}, for {group}";
    device_confirmed(host, device, reason) = "{host} is cut off, says device {device}[: {reason}]"
        => "device {device} confirmed that {host} is cut off[: {reason}]";
    device_confirmed_late() = "it confirmed after its deadline, so the time of the cut-off is unknown";
    device_failed(device, host, reason) = "device {device} did not cut off {host}[: {reason}]";
    device_failing(device, host, groups, why) =
        "fencing device {device} has not cut off {host}, where {groups} may still be running: {why}. Biplane tries again. \
         Otherwise make sure that the host is off, and confirm it: `biplane switch GROUP --certify-fenced PLANE`";
    device_host_shared(plane) =
        "an agent of plane {plane} runs there too, as `host` in its agent.toml says: one of the two is wrong"
        => "an agent of plane {plane} runs there too: check `host` in the agent.toml of both agents";
    device_timed_out() = "it gave no answer before its deadline";
    fence_certified(by, hosts, reason) = "{by} says that nobody acts on {hosts} any more[: {reason}]"
        => "{by} confirms that the service has stopped on {hosts}[: {reason}]";
    group_name_freed(group) = "nobody acts for {group} any more: its name is free"
        => "{group} no longer runs anywhere: its name is free";
    group_name_not_free(group, hosts, plane) =
        "{group} is no longer exclusive, but it may still be running on {hosts}, so its name is not free. Make sure that \
         these hosts are off, then run `biplane switch {group} --certify-fenced {plane}`";
    holder_removed(name, removed, by, reason) = "holder {name} removed from {removed} groups, by {by}[: {reason}]";
    holder_unhealthy(group, plane, epoch, agent) =
        "{group} on {plane} is not well at epoch {epoch}, and acts on: the check of agent {agent} failed"
        => "{group} on {plane} is unhealthy at epoch {epoch}, and keeps running: the check of agent {agent} failed";
    holder_unhealthy_stopped(group, plane, epoch, agent) =
        "{group} on {plane} is not well at epoch {epoch}, and was stopped: the check of agent {agent} failed"
        => "{group} on {plane} is unhealthy at epoch {epoch}, and was stopped: the check of agent {agent} failed";
    holders_accounted_for() = "everybody who could act has stopped, or is cut off"
        => "every lease holder has stopped or is cut off";
    lag_too_high(plane, lag_ms, group, max_lag_ms) =
        "{plane} is {lag_ms:lag} behind for {group}: a planned switchover would be rolled back, and any other would wait \
         until it is at most {max_lag_ms:lag} behind";
    lag_unmeasured(group, why) =
        "the replication lag of {group} is unknown: {why}: a switchover would wait; check the program of its \
         `replication`"
        => "the replication lag of {group} is unknown: {why}: a failover would wait; check the program of its \
            `replication`";
    lease_dissolved(group) = "nobody acts for {group} by a lease any more" => "{group} no longer runs under a lease";
    leases_expired() = "the end of every lease was waited for" => "every lease has expired";
    lost_holder_removed(name, by, reason) =
        "nothing of holder {name} runs where it was lost, as {by} says[: {reason}]"
        => "{by} confirms that the services of the lost holder {name} have stopped[: {reason}]";
    made_exclusive(config_version) = "configuration {config_version} made it exclusive";
    no_plane_may_run(group) = "{group} may run on neither plane: `biplane switch {group} --to PLANE --forced`";
    no_standby_agent(group, to) =
        "no agent of {group} is registered on {to}, so the service would not start there. Start `biplane agent` on its \
         hosts; if it is running, its log says why it is rejected"
        => "no agent of {group} is registered on {to}, so the service would not start there. Start the agent's unit on its \
         hosts; if it is running, its log says why it is rejected";
    plane_activated(plane, group, epoch, proof, unconfirmed) =
        "{plane} may act for {group} at epoch {epoch}: {proof}[; {unconfirmed}]"
        => "{plane} is active for {group} at epoch {epoch}: {proof}[; {unconfirmed}]";
    standby_agent_silent(name, host, group, plane) =
        "agent {name} on {host} has stopped reporting, so it would not start {group} on {plane} after a failover. \
         Restart the agent; if it is running, its log says why its reports are rejected";
    standby_agents_silent(group, to) =
        "all agents of {group} on {to} have stopped reporting, so the service would not start there. Restart `biplane agent` \
         on its hosts; if it is running, read its log"
        => "all agents of {group} on {to} have stopped reporting, so the service would not start there. Restart the agent's unit \
         on its hosts; if it is running, read its log";
    stop_unconfirmed(name, host, more) = "{name} on {host}[ and {more} more] never said that it had stopped"
        => "{name} on {host}[ and {more} more] never confirmed that it had stopped";
    users_on_inactive_plane(group, plane, users) =
        "{group} may run on {plane}, but its users are sent to {users}: `biplane switch {group} --to {plane}`, or --to \
         {users} --forced";
}
