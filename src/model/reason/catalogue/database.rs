//! Reasons about databases.

use super::entry::{Entry, build, catalogue};

catalogue! {
    database_archive_fails(concern) = "a planned move would leave WAL that is not archived: {concern}";
    database_cannot_take_over(why) = "the standby cannot take over in time: {why}";
    database_catch_up_timed_out(within_ms, why) = "replication lag: after {within_ms:span} {why}";
    database_concern(name, plane, concern) = "{name} on {plane}: {concern}";
    database_engine_takes_no_order(name, engine) =
        "Biplane restarts and rebuilds only PostgreSQL and MySQL servers, and the engine of {name} is `{engine}`";
    database_forked_is_not_rebuilt(name, plane) =
        "{name} on {plane} has transactions that the primary lacks: run `biplane database rejoin {name}` first";
    database_has_crashed(database, plane) =
        "{database} on {plane} has stopped by itself and has not run since, so the move does not return there";
    database_in_maintenance(name, plane, until, by, reason) =
        "{name}[ on {plane}] is in maintenance until {until:time}, by {by}[ ({reason})]; `biplane database maintain {name} --end` ends it";
    database_leaves_data_behind(concern) = "a planned move would lose data: {concern}";
    database_loss_unknown(plane) = "there is no evidence of which writes {plane} has";
    database_maintenance_began(by, name, plane, until, reason) =
        "{by} puts {name}[ on {plane}] into maintenance until {until:time}[: {reason}]";
    database_may_lose(plane, bound) = "{plane} may lack the writes of up to {bound}";
    database_missing(group) = "{group} has no database: add it under `databases` in the cluster file";
    database_no_such_fork(name) = "no server of {name} has this fork, or it has changed since";
    database_not_adopted(name, plane) = "no agent has run the primary of {name} on {plane} yet";
    database_not_caught_up(name, plane, within_ms) =
        "{name} on {plane} did not catch up within {within_ms:span}, so the primary was left running";
    database_not_promoted(name, plane, within_ms, note) =
        "{name} on {plane} did not take over within {within_ms:span}[ ({note})]";
    database_not_writing(name, plane, note) = "{name} on {plane} accepts no writes[ ({note})]";
    database_old_report() = "a newer report about this server is in the log";
    database_order_ended(order, name, by) = "the {order} of {name} has ended[, by {by}]";
    database_order_given(by, order, name, plane, reason) = "{by} orders a {order} of {name} on {plane}[: {reason}]";
    database_order_lapsed(order, name) = "the time for the {order} of {name} is over";
    database_order_pending(order, name, plane) = "the {order} of {name}[ on {plane}] has not been carried out yet";
    database_order_waits(name, why) = "{name} takes no order now: {why}";
    database_rejoin_allowed(by, name, plane, reason) =
        "{by} allows {name} on {plane} to discard the transactions that the primary lacks[: {reason}]";
    database_return_given_up(plane, other) =
        "no report proves that {plane} has accepted no write, so the move continues; if its host is lost, switch to {other} with --forced --accept-loss any";
    database_second_agent(other) =
        "a database has one agent on each plane, and {other} is registered there: if its host is off for good, run \
         `biplane holder remove {other}`"
        => "a database has one agent on each plane, and {other} is registered there: if its host is off for good, run \
            `biplane agent remove {other}`";
    database_start_awaited(name, note) = "{name} has not become the primary there[ ({note})]: correct that";
    database_stopped_by_a_move(plane) =
        "users are still routed to {plane}, but a switchover has stopped the database there; to start it again, abort that switchover, or switch with --forced";
    database_target_behind(name, plane, lag_ms, max_loss) =
        "{name} on {plane} was {lag_ms:lag} behind, and its primary cannot guarantee max_loss ({max_loss})";
    database_target_no_standby(name, plane, role) = "{name} on {plane} is not a standby: it is {role}";
    database_target_not_following(name, plane, primary) =
        "{name} on {plane} is not known to follow the primary on {primary}";
    database_target_silent(name, plane) = "no agent on {plane} has reported on {name}";
    database_transactions_lost(id, transactions, plane, saved) =
        "{id} lost {transactions} transaction(s) that only {plane} had[; they are saved there in {saved}]"
        => "{id} lost {transactions} transaction(s) that only {plane} had[; that host will keep a copy in {saved}]";
    database_transactions_unacknowledged(id, transactions, plane, saved) =
        "after {id}, {plane} gives up {transactions} transaction(s) that its standby had not confirmed[, and keeps a copy in {saved}]";
    database_was_down(name, plane) = "the database {name} has failed on {plane}";
    hold_local_failover() = "Patroni is choosing another leader in the active site";
    hold_target_lacks_data(why) = "the move could lose data: {why}";
    lag_blocks_fence(plane, lag_ms, max_lag_ms) =
        "{plane} is {lag_ms:lag} behind, and max_lag is {max_lag_ms:lag}";
}
