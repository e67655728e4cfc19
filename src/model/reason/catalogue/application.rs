//! Reasons about applications: their processes, their further stores, and a drill's journey.

use super::entry::{Entry, build, catalogue};

catalogue! {
    application_apart(group, plane, database, other) =
        "{group} is on {plane}, and its database {database} on {other}, so each query crosses between the sites";
    application_broken(group, plane, why) = "{group} does not work on {plane}[: {why}]";
    application_drill_failed(drill, why) = "drill {drill} did not pass, and none has since: {why}";
    application_failed_on_both(group, plane) = "{group} has failed on {plane} too, so a move would not help";
    application_follower_failed(group, why) = "{group}, which follows this group, does not serve there: {why}";
    application_follower_lags(group, why) = "{group} follows this group, and its data is not ready: {why}";
    application_health_unproven(group, plane, why) =
        "a failure of {group} would move nobody: {why}. Correct `health` in agent.toml on {plane} and on the other plane, \
         and restart both agents";
    application_move_failed(switchover, why) = "switchover {switchover} failed: {why}";
    application_not_started(group, plane, why) = "{group} did not start on {plane}[: {why}]";
    application_not_stopped(group, plane, why) = "{group} did not stop cleanly on {plane}, so it stays there[: {why}]";
    application_start_repeated(why) = "{why}. Its agent keeps trying, and users are served once it starts";
    application_stop_unconfirmed(group, plane, within_ms) =
        "the agent on {plane} did not confirm the stop of {group} within {within_ms:span}, so it stays there";
    application_unit_failed(unit, group) =
        "{unit} of {group} has failed, and `journalctl -u {unit}` on the active host says why. Start it again, or run \
         `systemctl reset-failed {unit}` for a job";
    journey_failed(call, plane, why) = "the journey failed on {plane}, at `{call}`: {why}";
    journey_passed(why) = "[{why}; ]the journey read what it wrote, on both planes";
    store_files_forked(name, plane) =
        "{name} on {plane} has files that the active plane may lack: it is no standby until `biplane database rejoin {name}` \
         lets it set them aside";
    store_files_set_aside(id, files, plane, saved) =
        "after {id}, {files} file(s) that only {plane} had were set aside[ there in {saved}]";
    store_files_wait(name, plane, files) =
        "{name} on {plane} has set aside {files} file(s) that the active plane lacked: on that host, run \
         `biplane files list /etc/biplane/agent.toml`, and restore or discard those that are left"
        => "{name} on {plane} has set aside {files} file(s) that the active plane lacked: run `biplane files list {name}`, and restore or \
         discard them";
    store_has_no_files(group, store) = "{group} has no store {store} with engine = \"files\"";
    store_is_asked(by, action, name, plane, set, reason) = "{by} orders `files {action}` for {name}[ on {plane}][, set {set}][: {reason}]";
    store_is_busy(group, action) = "`biplane files {action}` is still at work for {group}: wait for its end";
    store_lacks_last_copy(name, plane) = "{plane} has not received the last copy of {name}";
    store_loss(name, loss) = "of {name}, {loss}";
    store_not_reported(name, plane) = "the agent on {plane} does not report on {name}: add [databases.{name}] to its agent.toml, and restart it";
}
