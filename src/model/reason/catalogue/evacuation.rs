//! Reasons about evacuations.

use super::entry::{Entry, build, catalogue};

catalogue! {
    evacuation_ended(id, moved, plane, left) = "{id} is over: {moved} left {plane}, {left} stay"
        => "{id} has ended: {moved} left {plane}, {left} stayed";
    evacuation_group_moving() = "it is moving" => "its switchover is in progress";
    evacuation_shift_frozen() =
        "a shift has users there, and the group is frozen: `biplane shift abort` sends them home"
        => "a shift has users there, and the group is frozen: `biplane shift abort` sends them back";
    evacuation_started(id, plane, by, reason) = "{id} begun: all leave {plane}, by {by}[: {reason}]"
        => "{id} started: evacuation of {plane}, by {by}[: {reason}]";
    evacuation_switchover_ended(id, state, outcome) = "{id} {state}[: {outcome}]"
        => "{id} {state:ending}[: {outcome}]";
    evacuation_switchover_stuck(id, outcome) = "{id} stuck, and a person has to act[: {outcome}]"
        => "{id} is stuck and needs an operator[: {outcome}]";
    evacuation_switchover_unknown() = "its switchover is not known any more"
        => "the record of its switchover is no longer kept";
    no_other_plane() = "there is no other plane";
}
