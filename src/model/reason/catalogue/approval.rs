//! Reasons about approval requests.

use super::entry::{Entry, build, catalogue};

catalogue! {
    active_plane_recovered() = "the active plane is healthy again";
    approval_carried_out(id, switchover) = "{id} carried out as {switchover}";
    approval_certified(id, by) = "{id} certified: approved by {by}";
    approval_denied(id, by, reason) = "{id} denied by {by}[: {reason}]";
    approval_ended(id, why) = "{id} over: {why}" => "{id} closed: {why}";
    approval_expired() = "nobody answered in time" => "the request expired without an answer";
    approval_granted(id, by, reason) = "{id} approved by {by}[: {reason}]";
    approval_in_state(id, state) = "{id} {state}";
    approval_requested(id, question) = "{id}: {question}";
    approval_superseded(switchover) = "{switchover} moves the group";
    approve_fence(plane, group, fence, to, cause) =
        "is {plane} fenced for {group} (fence {fence}), so that {to} may act? {cause}"
        => "is {plane} fenced for {group} (fence {fence}), so that {to} may become active? {cause}";
    approve_move(group, to, cause) = "may {group} be moved to {to}? {cause}";
    approved_author(by, approver) = "{by}, approved by {approver}";
    approved_but_held(held) = "approved, but {held}";
    approved_but_unconfirmed() =
        "approved, but the observers, asked anew, did not say in time that the active plane is out and the other one up"
        => "approved, but the observers did not confirm in time that the active plane has failed and the other one is \
            healthy";
    approved_by(by, id) = "{by} approved {id}";
    config_changed() = "the configuration has changed since" => "the configuration has changed since the request";
    fence_ended() = "the fence that it was about has ended" => "the fence has already ended";
    move_denied(by, id, group, to) = "{by} denied {id}: `biplane switch {group} --to {to}` moves it anyway";
    move_proposed(by, switchover_kind, skipped, accept_loss, reason) =
        "{by} wants it ({switchover_kind})[, and not to wait for {skipped}][, and to lose {accept_loss} at the most][: {reason}]"
        => "{by} requests the switchover ({switchover_kind})[, skipping {skipped}][, with accepted data loss \
            {accept_loss}][: {reason}]";
    proposal_replaced(by) = "{by} wants something else" => "{by} replaced it with another request";
    route_changed() = "the route has changed since" => "the route has changed since the request";
}
