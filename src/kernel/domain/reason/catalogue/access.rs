//! The reasons for tokens and logins.

use super::entry::{Entry, build, catalogue};

catalogue! {
    logins_failed(count, name, from) = "{count} failed logins at {name}, the last from {from}";
    token_created(name, role, by) = "token of {name} made, {role}, by {by}"
        => "token {name} created with role {role}, by {by}";
    token_dropped(name, expired, for_whom) =
        "token of {name}, expired since {expired:time}, dropped: its place is needed for {for_whom}"
        => "token {name}, which expired at {expired:time}, was deleted to make room for {for_whom}";
    token_expiring(name, days) =
        "token {name} expires in {days} days: create another one, give it to the users of this one, and revoke this one";
    token_revoked(name, by) = "{name} revoked, by {by}";
}
