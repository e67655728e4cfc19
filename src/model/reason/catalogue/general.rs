//! Reasons that several features share.

use super::entry::{Entry, build, catalogue};

catalogue! {
    aborted_by(by) = "aborted by {by}";
    author(by, reason) = "{by}[: {reason}]";
    ended_with_verdict(id, verdict, reason) = "{id} {verdict}[: {reason}]";
    first_names(names, more) = "{names}[ and {more} more]";
    group_removed() = "the group is gone" => "the group was removed";
    in_progress(id) = "{id} goes on" => "{id} is in progress";
    interrupted_by_switchover(id, switchover_kind, reason) = "{id} ({switchover_kind}) came in between[: {reason}]"
        => "switchover {id} ({switchover_kind}) took over[: {reason}]";
    on_behalf_of(id, reason) = "{id}[: {reason}]";
    operation_aborted(id, by) = "{id} aborted by {by}";
    several(reasons) = "{reasons:clauses}";
    switchover_in_state(id, state) = "{id} is {state}"
        => "{id} is {state:ending}";
}
