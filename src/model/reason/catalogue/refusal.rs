//! Reasons for refusing a command.

use super::entry::{Entry, build, catalogue};

catalogue! {
    already_configured() = "the cluster has a configuration already" => "the cluster already has a configuration";
    already_there(plane) = "the group is on `{plane}` already" => "the group is already on `{plane}`";
    ask_answered(ask, state) = "ask {ask} is {state} already" => "approval request {ask} is already {state}";
    ask_open(ask) = "another person has said so, and {ask} waits for an approval"
        => "another person has already requested this, and {ask} is waiting for approval";
    drill_ended(drill) = "drill {drill} has ended";
    evacuating(evacuation) = "{evacuation} goes on: one plane is left at a time"
        => "{evacuation} is in progress: only one plane can be evacuated at a time";
    group_kind_locked(group, why) = "the kind of group `{group}` cannot be changed now: {why}";
    key_reused(key) = "the idempotency key `{key}` was used for another request"
        => "the idempotency key[ `{key}`] was used for another request";
    lease_again() = "this very process was removed or followed by another one: start it again, then register"
        => "this process was removed or replaced: restart it, so that it registers again";
    lease_done() = "that fence is done already" => "that fence is already complete";
    lease_fencing(plane) = "plane {plane} is being fenced: nobody may register there before a plane is activated"
        => "plane {plane} is being fenced: no process can register there until a plane is activated";
    lease_full(limit) = "{limit} processes are registered, or were and are waited for"
        => "the limit of {limit} registered processes is reached, including removed ones that may still run";
    lease_keeps() =
        "its holders go on until they are fenced (on_loss = \"keep\"): only their word, or a device's, ends that fence"
        => "its holders run until they are fenced (on_loss = \"keep\"): they or a fencing device must confirm the stop";
    lease_nobody_waited_for() = "nobody who is known is waited for there: only time ends that fence"
        => "that fence waits for no known holder: it ends when the leases expire";
    lease_not_active(epoch) = "that plane may not act at epoch {epoch}"
        => "that plane is not active at epoch {epoch}";
    lease_not_asked() = "no device was asked that, or it was asked anew since: its answer comes too late"
        => "the answer matches no current request to a fencing device";
    lease_not_done() = "that fence is not done: its holders may still act"
        => "that fence is not complete: its holders may still be running";
    lease_not_fenced() = "no fence of this group stands" => "this group is not being fenced";
    lease_old_epoch(epoch, last) = "epoch {epoch} is not newer than {last}";
    lease_other_fence(named, stands) =
        "that is about the fence of entry {named}, and the one of entry {stands} stands"
        => "the request names fence {named}, but the current fence is {stands}";
    lease_unaccounted(left) = "{left} processes are not accounted for";
    lease_unknown() = "the log knows no such process" => "this process is not registered";
    may_have_written(plane) =
        "plane {plane} could act: what it wrote would be lost on the way back, unless a person knows better"
        => "plane {plane} has been active: a rollback could lose what it wrote";
    name_taken(name) = "the name `{name}` was given to a token before";
    needs_ruleset(ruleset) =
        "it has parts that need ruleset {ruleset}, and a member runs a version that does not know it"
        => "it needs ruleset {ruleset}, and a controller runs a version that does not support it";
    no_evacuation() = "no plane is being left" => "no evacuation is in progress";
    no_loss_named() = "the target is not caught up, and no loss is accepted";
    no_proof() = "nothing says that nobody acts on the plane that was fenced"
        => "there is no proof that the service has stopped on the fenced plane";
    no_such_alarm(alarm) = "there is no open alarm {alarm}";
    no_such_ask(ask) = "there is no ask {ask}" => "there is no approval request {ask}";
    no_such_device(device, host) = "no device `{device}` is configured to cut off `{host}` for that group";
    no_such_drill(drill) = "there is no drill {drill}";
    no_such_group(group) = "there is no group `{group}`";
    no_such_plane(plane) = "there is no plane `{plane}`";
    no_such_rule(rule) = "there is no rule `{rule}`";
    no_such_shift(shift) = "there is no shift {shift}";
    no_such_switchover(switchover) = "there is no switchover {switchover}";
    no_such_team(team) = "no group has the team `{team}`";
    no_way_back(plane) = "users were never sent to {plane}: there is no way back to it"
        => "users were never sent to {plane}, so the group cannot roll back to it";
    not_active(plane) = "plane {plane} may not act" => "plane {plane} is not active";
    not_configured() = "the cluster has no configuration yet";
    not_exclusive(group) = "group `{group}` is not exclusive";
    not_prepared() = "its hook `before` has not ended well" => "its hook `before` has not succeeded";
    other_configuration(version) = "configuration {version} is not in force";
    proposal_denied(by, ask) =
        "{by} denied this switchover in {ask}: a proposer can request it again when that request has expired";
    proposer_is_no_second_person(group) =
        "a switchover of `{group}` needs two operators, and a proposer does not count as one";
    proposer_only_proposes(name) =
        "`{name}` has the role proposer: it can only request approval of a planned switchover, without overrides";
    question_closed(question) = "the question {question} is closed" => "confirmation round {question} is closed";
    same_person(ask) = "whoever certified or proposed what {ask} is about does not approve of it, too"
        => "the person who made request {ask} cannot also approve it";
    scoped_admin() = "an admin may do all: there is no admin of some groups"
        => "an admin token cannot be limited to groups";
    self_revocation() = "nobody revokes himself" => "you cannot revoke your own token";
    services_in_use(switchover, group) = "switchover {switchover} is using services of group `{group}` that would go"
        => "switchover {switchover} is using services of group `{group}` that this change removes";
    setting_fixed(what) = "{what} cannot be changed while the cluster runs";
    stale_configuration(base, current) = "based on configuration {base}, but {current} is in force";
    stale_epoch(base, current) = "based on epoch {base}, but the route is at {current}";
    stale_report(member) = "older than what member {member} said before"
        => "the report is older than the last one from controller {member}";
    still_fenced(group) = "`{group}` was exclusive, and somebody may still act for it"
        => "`{group}` was exclusive, and its service may still be running";
    target_behind(why) = "the target is not caught up: {why}";
    target_not_up(health) = "the target is not up: {health}";
    too_many_own_proposals(name, limit) =
        "`{name}` has reached the limit of {limit} approval requests within `ask_expires`";
    too_many_proposals(limit) =
        "proposers have reached the limit of {limit} approval requests within `ask_expires`";
    too_many_tokens(limit) =
        "there are {limit} tokens already, revoked ones among them, and none whose time is long over"
        => "the limit of {limit} tokens is reached, including revoked ones, and none has been expired long enough to \
            delete";
    two_persons(group) = "two persons have to want a move of `{group}`"
        => "a switchover of `{group}` needs the approval of a second person";
    unknown_command(why) = "this version does not know the command: {why}";
    would_move(what, from, group, to) =
        "{what} is on `{from}`, and by the route of group `{group}` it would be on `{to}`"
        => "{what} is on `{from}`, but the route of group `{group}` would move it to `{to}`";
    wrong_shift_state(shift, state) = "shift {shift} is {state}";
    wrong_switchover_state(state) = "the switchover is {state}"
        => "the switchover is {state:ending}";
}
