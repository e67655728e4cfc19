//! Reasons that tell operators about the data of a database: in alarms, readiness checks, approval
//! requests and drills.

use super::entry::{Entry, build, catalogue};

catalogue! {
    data_advice_accept_loss(to, id, limit) =
        "the switchover continues when {to} is known to have the data; or accept the loss: `biplane switchover skip {id} \
         --accept-loss {limit}`";
    data_advice_host_off(group, from, to) =
        "start the agent on {from}; or switch its host off, and run `biplane switch {group} --to {to} --forced --accept-loss any --host-is-off`";
    data_agent_silent(name, plane) = "the agent on {plane} has stopped reporting on {name}";
    data_agent_unreachable(agent, host, name) =
        "agent {agent} on {host} has stopped reporting. If {name} is the primary there, it stops when its lease ends. \
         Restart the agent; if it is running, its log says why the controllers do not hear it"
        => "agent {agent} on {host} has stopped reporting. If {name} is a primary with a guarantee there, it stops when its lease ends. \
         Restart the agent; if it is running, its log says why the controllers do not hear it";
    data_agents_apart(primary, standby, address) =
        "{standby} streams, but the agent on {primary} has no position from it: check that it reaches the agent at {address}";
    data_approval_pending(request, loss) = "{request}; {loss}";
    data_drill_checked(why, rows) = "[{why}; ]all {rows} test rows were found";
    data_drill_no_row(name, plane, within_ms) =
        "the agent on {plane} reported no test row in {name} within {within_ms:span}: its log says why";
    data_drill_row_lost(name, written, missing) =
        "data was lost: {name} on {missing} lacks the test row that was written on {written}";
    data_drill_unchecked(why) =
        "[{why}; ]data was not checked, because no test row was reported: that needs a working `mark` hook";
    data_fork(name, plane, extent, saved, next) =
        "{name} on {plane} has {extent} that the primary lacks[, saved there in {saved}]: {next}"
        => "{name} on {plane} has {extent} that the primary lacks: {next}[. That host will keep a copy in {saved}]";
    data_fork_counted(transactions) = "{transactions} transaction(s)";
    data_fork_discarded() = "it has permission to rejoin, and discards them";
    data_fork_uncounted() = "an unknown number of transactions";
    data_fork_waits(name) = "it is no standby until `biplane database rejoin {name}` lets it discard them";
    data_group_held(group, why, loss, to) =
        "{group} is not moved: {why}[; {loss}]; to accept the loss: `biplane switch {group} --to {to} --forced \
         --accept-loss any`";
    data_held_by_lone_primary(group, why, advice) =
        "{group} is not moved: {why}; its primary may still be writing: {advice}";
    data_home_recovered(to, healthy_ms) = "{to} has been healthy for {healthy_ms:span}";
    data_loss_bounded(bound, estimate_ms) =
        "the move loses at most the writes of the last {bound}[, by the last known lag about {estimate_ms:span}]";
    data_loss_none() = "the move loses no acknowledged write";
    data_loss_only_unconfirmed() = "the move loses no write that a gateway has confirmed";
    data_loss_unbounded(estimate_ms) =
        "the loss of data has no known bound[; the last known lag was {estimate_ms:span}]";
    data_no_guarantee(name, why, group) =
        "{name} cannot fail over without risking data: {why}; `biplane ready {group}` says what to do";
    data_no_primary(name) = "no plane has the lease of {name}";
    data_not_adopted(name, plane, note) =
        "no agent has run the primary of {name} on {plane} yet[ ({note})]: run `biplane database check agent.toml` there, \
         and start the agent; if the primary is on the other plane, switch the group there"
        => "no agent has run the primary of {name} on {plane} yet[ ({note})]: run `biplane database check /etc/biplane/agent.toml` there, \
         and start the agent; if the primary is on the other plane, switch the group there";
    data_not_streaming(name, standby, primary) = "{name} on {standby} is not connected to the primary on {primary}";
    data_primary_may_run(plane) =
        "a primary on {plane} may run on without its lease, because no guarantee is known, and its agent has not confirmed a stop";
    data_server_note(why, note) = "{why}[ ({note})]";
    data_standby_behind(name, standby, lag_ms, address) =
        "{name} on {standby} is {lag_ms:span} behind, or the primary's agent does not reach the agent at {address}";
    data_state_unknown(name, plane, note) =
        "the agent on {plane} cannot read the state of {name}[ ({note})]: run `biplane database check agent.toml` there"
        => "the agent on {plane} cannot read the state of {name}[ ({note})]: run `biplane database check /etc/biplane/agent.toml` there";
    data_synchronous_suspended(why) = "synchronous commits are suspended: {why}";
    data_unconfirmed(name, primary) = "the agent on {primary} has not confirmed yet that the standby of {name} keeps up";
}
