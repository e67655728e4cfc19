//! Reasons about freezes and excluded (drained) planes.

use super::entry::{Entry, build, catalogue};

catalogue! {
    aborted_by_freeze(by) = "aborted by a freeze of {by}" => "aborted because {by} froze the group";
    all_frozen(by, reason) = "all groups frozen, by {by}[: {reason}]";
    all_thawed(by, reason) = "all groups thawed, by {by}[: {reason}]";
    drain_expired(plane) = "{plane} may be chosen again: the drain's time is over"
        => "{plane} is allowed as a target again: the drain has expired";
    freeze_expired(group) = "{group} thawed: the freeze's time is over" => "{group} thawed: the freeze has expired";
    freeze_window(name) = "freeze window {name}";
    freeze_window_not_due(name, at) = "no freeze window `{name}` is due at {at:time}";
    freezes_expired(count) = "{count} groups thawed: the freeze's time is over"
        => "{count} groups thawed: the freeze has expired";
    group_frozen(group, by, reason) = "{group} frozen, by {by}[: {reason}]";
    group_thawed(group, by, reason) = "{group} thawed, by {by}[: {reason}]";
    plane_drained(plane, by, reason) = "{plane} drained, by {by}[: {reason}]"
        => "{plane} excluded as a target, by {by}[: {reason}]";
    plane_undrained(plane, by, reason) = "{plane} may be chosen again, by {by}[: {reason}]"
        => "{plane} is allowed as a target again, by {by}[: {reason}]";
}
