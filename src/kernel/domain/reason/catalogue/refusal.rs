//! The reasons for refused commands.

use super::entry::{Entry, build, catalogue};

catalogue! {
    already_configured() = "the cluster has a configuration already";
    already_there(plane) = "the group is on `{plane}` already";
    ask_answered(ask, state) = "ask {ask} is {state} already";
    ask_open(ask) = "another person has said so, and {ask} waits for an approval";
    drill_ended(drill) = "drill {drill} has ended";
    evacuating(evacuation) = "{evacuation} goes on: one plane is left at a time";
    group_kind_locked(group, why) = "the kind of group `{group}` cannot be changed now: {why}";
    key_reused(key) = "the idempotency key `{key}` was used for another request";
    lease_again() = "this very process was removed or followed by another one: start it again, then register";
    lease_done() = "that fence is done already";
    lease_fencing(plane) = "plane {plane} is being fenced: nobody may register there before a plane is activated";
    lease_full(limit) = "{limit} processes are registered, or were and are waited for";
    lease_keeps() =
        "its holders go on until they are fenced (on_loss = \"keep\"): only their word, or a device's, ends that fence";
    lease_nobody_waited_for() = "nobody who is known is waited for there: only time ends that fence";
    lease_not_active(epoch) = "that plane may not act at epoch {epoch}";
    lease_not_asked() = "no device was asked that, or it was asked anew since: its answer comes too late";
    lease_not_done() = "that fence is not done: its holders may still act";
    lease_not_fenced() = "no fence of this group stands";
    lease_old_epoch(epoch, last) = "epoch {epoch} is not newer than {last}";
    lease_other_fence(named, stands) =
        "that is about the fence of entry {named}, and the one of entry {stands} stands";
    lease_unaccounted(left) = "{left} processes are not accounted for";
    lease_unknown() = "the log knows no such process";
    may_have_written(plane) =
        "plane {plane} could act: what it wrote would be lost on the way back, unless a person knows better";
    name_taken(name) = "the name `{name}` was given to a token before";
    needs_ruleset(ruleset) =
        "it has parts that need ruleset {ruleset}, and a member runs a version that does not know it";
    no_evacuation() = "no plane is being left";
    no_loss_named() = "the target is not caught up, and no loss is accepted";
    no_proof() = "nothing says that nobody acts on the plane that was fenced";
    no_such_alarm(alarm) = "there is no open alarm {alarm}";
    no_such_ask(ask) = "there is no ask {ask}";
    no_such_device(device, host) = "no device `{device}` is configured to cut off `{host}` for that group";
    no_such_drill(drill) = "there is no drill {drill}";
    no_such_group(group) = "there is no group `{group}`";
    no_such_plane(plane) = "there is no plane `{plane}`";
    no_such_rule(rule) = "there is no rule `{rule}`";
    no_such_shift(shift) = "there is no shift {shift}";
    no_such_switchover(switchover) = "there is no switchover {switchover}";
    no_way_back(plane) = "users were never sent to {plane}: there is no way back to it";
    not_active(plane) = "plane {plane} may not act";
    not_configured() = "the cluster has no configuration yet";
    not_exclusive(group) = "group `{group}` is not exclusive";
    not_prepared() = "its hook `before` has not ended well";
    other_configuration(version) = "configuration {version} is not in force";
    question_closed(question) = "the question {question} is closed";
    same_person(ask) = "whoever certified or proposed what {ask} is about does not approve of it, too";
    scoped_admin() = "an admin may do all: there is no admin of some groups";
    self_revocation() = "nobody revokes himself";
    services_in_use(switchover, group) = "switchover {switchover} is using services of group `{group}` that would go";
    setting_fixed(what) = "{what} cannot be changed while the cluster runs";
    stale_configuration(base, current) = "based on configuration {base}, but {current} is in force";
    stale_epoch(base, current) = "based on epoch {base}, but the route is at {current}";
    stale_report(member) = "older than what member {member} said before";
    still_fenced(group) = "`{group}` was exclusive, and somebody may still act for it";
    target_behind(why) = "the target is not caught up: {why}";
    target_not_up(health) = "the target is not up: {health}";
    too_many_tokens(limit) =
        "there are {limit} tokens already, revoked ones among them, and none whose time is long over";
    two_persons(group) = "two persons have to want a move of `{group}`";
    unknown_command(why) = "this version does not know the command: {why}";
    would_move(what, from, group, to) =
        "{what} is on `{from}`, and by the route of group `{group}` it would be on `{to}`";
    wrong_shift_state(shift, state) = "shift {shift} is {state}";
    wrong_switchover_state(state) = "the switchover is {state}";
}
