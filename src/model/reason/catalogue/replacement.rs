//! Reasons about replacing a controller or changing its address.

use super::entry::{Entry, build, catalogue};

catalogue! {
    controller_admitted(name) = "controller {name} has joined as a learner: it receives the log, and does not vote yet";
    controller_moved(name, address, by) = "controller {name} moved to {address}, by {by}";
    controller_replaced(name, id, old, old_id) = "controller {name} (id {id}) has replaced {old} (id {old_id}), and votes";
    controller_still_answers(name) =
        "controller {name} still answers: check the name. Stop it and wait a few seconds, or add --living";
    member_id_used(id, next) = "id {id} is not new, and an id is used only once: choose {next}";
    no_replacement() = "no controller is being replaced";
    not_one_controller() =
        "the file must exchange exactly one controller for one with a new id: apply other changes first, with \
         `biplane config apply`";
    not_only_addresses() =
        "the file must differ only in the addresses of this controller: apply other changes first, with \
         `biplane config apply`";
    only_controller(name) = "controller {name} is the only one: use `biplane backup` and `biplane restore` instead";
    others_no_majority(name, lost) =
        "the controllers other than {name} are no majority, because {lost} is unreachable: start or replace {lost} first";
    replacement_cancelled(name, by, reason) = "the replacement by controller {name} was cancelled, by {by}[: {reason}]";
    replacement_past_return(name) = "controller {name} votes already: let the replacement end, then replace {name} again";
    replacement_planned(name, id, old_id, by, reason) =
        "controller {name} (id {id}) is to replace id {old_id}, by {by}[: {reason}]";
    replacement_promoted(name, by, reason) = "controller {name} is to vote as soon as it can, by {by}[: {reason}]";
    replacement_rests(name, why) =
        "the replacement by controller {name} began more than a day ago, and blocks changes of the configuration: {why}";
    replacement_under_way(name) =
        "the replacement by the new controller {name} is under way: wait until it has ended, or run `biplane member cancel`"
        => "the replacement by the new controller {name} is under way: wait until it has ended, or run `biplane controller cancel`";
    site_shared(other, site) =
        "controller {other} is at site {site} too, so the loss of that site would take both: choose another site, or add \
         --accept-site";
    step_outdated() = "the replacement is no longer at that step";
    waits_for_log(name) = "{name} is catching up with the log";
    waits_for_majority(name) = "controller {name} is unreachable, and the change needs its vote: start it";
    waits_for_person(name) = "{name} is held as a learner: run `biplane member promote {name}`"
        => "{name} is held as a learner: run `biplane controller promote {name}`";
    waits_for_start(name, address) = "{name} is unreachable at {address}: copy its directory to the host, and start it";
    waits_for_step() = "the next step follows within seconds";
    waits_for_switchover() = "a switchover or a vote on health is under way";
    waits_for_warning(why, name) = "{why}. Correct that, or run `biplane member promote {name}`"
        => "{why}. Correct that, or run `biplane controller promote {name}`";
}
