//! Texts of the API that a client acts on. The ledger never stores them.

use super::entry::{Entry, build, catalogue};

catalogue! {
    advice_closest_name(meant, then) = "did you mean `{meant}`? {then}";
    advice_list(list) = "GET {list} lists them all";
    advice_read_stale() = "ask another node, or add ?stale=true for this node's last known state"
        => "ask another controller, or add ?stale=true for this one's last known state";
    no_credentials() = "there is no Authorization header";
    no_quorum(effect) = "no quorum: {effect}";
    no_such_path(path) = "there is nothing at {path}";
    too_many_logins(from, why) = "too many failed logins from {from}; the last one: {why}";
}
