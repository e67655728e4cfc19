//! Reasons about databases.

use super::entry::{Entry, build, catalogue};

catalogue! {
    database_catch_up_timed_out(within_ms, why) = "replication lag: after {within_ms:span} {why}";
    database_loss_unknown(plane) = "there is no evidence of which writes {plane} has";
    database_may_lose(plane, bound) = "{plane} may lack the writes of up to {bound}";
    database_missing(group) = "{group} has no database: add it under `databases` in the cluster file";
    database_no_such_fork(name) = "no server of {name} has this fork, or it has changed since";
    database_not_adopted(name, plane) = "no agent has run the primary of {name} on {plane} yet";
    database_old_report() = "a newer report about this server is in the log";
    database_rejoin_allowed(by, name, plane, reason) =
        "{by} allows {name} on {plane} to discard the transactions that the primary lacks[: {reason}]";
    database_second_agent(other) =
        "a database has one agent on each plane, and {other} is registered there: if its host is off for good, run \
         `biplane holder remove {other}`"
        => "a database has one agent on each plane, and {other} is registered there: if its host is off for good, run \
            `biplane agent remove {other}`";
    database_target_behind(name, plane, lag_ms, max_loss) =
        "{name} on {plane} was {lag_ms:lag} behind, and its primary cannot guarantee max_loss ({max_loss})";
    database_target_no_standby(name, plane, role) = "{name} on {plane} is not a standby: it is {role}";
    database_target_not_following(name, plane, primary) =
        "{name} on {plane} is not known to follow the primary on {primary}";
    database_target_silent(name, plane) = "no agent on {plane} has reported on {name}";
    database_transactions_lost(id, transactions, plane, saved) =
        "{id} lost {transactions} transaction(s) that only {plane} had[; they are saved there in {saved}]";
    hold_target_lacks_data(why) = "the move could lose data: {why}";
    lag_blocks_fence(plane, lag_ms, max_lag_ms) =
        "{plane} is {lag_ms:lag} behind, and max_lag is {max_lag_ms:lag}";
}
