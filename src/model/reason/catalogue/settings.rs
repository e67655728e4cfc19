//! Reasons about configuration changes.

use super::entry::{Entry, build, catalogue};

catalogue! {
    after_hook_pending(id) = "the hook `after` of {id} has not ended";
    config_applied(version, by, reason) = "configuration {version} in force, by {by}[: {reason}]";
    first_leader() = "the first leader";
    group_left_configuration(group, plane) = "group {group} is removed; it was on {plane}";
    group_renamed(from, group, plane, epoch) = "group {from} is renamed to {group}, and stays on {plane} at epoch {epoch}";
    group_resumed(group, plane, epoch) = "group {group} is back, and resumes on {plane} at epoch {epoch}";
    groups_changed(count) = "{count} more groups are removed, renamed or back";
    initial_cluster_file() = "the cluster file at the start";
    rename_exclusive(group) = "`{group}` cannot be renamed in one step, because agents hold the lease of an exclusive group under its name";
    rename_held(group, why) = "`{group}` cannot be renamed at present: {why}";
    setting_cluster_name() = "the cluster's name";
    setting_consensus_timing() = "the times of consensus (tick, heartbeat, election_min, election_max)"
        => "the consensus timers (tick, heartbeat, election_min, election_max)";
    setting_dns_name(name) = "the name {name}";
    setting_group_kind(name) = "the kind of group `{name}`";
    setting_members() = "the members' ids, names and roles"
        => "the controllers' ids, names and roles";
    setting_planes() = "the planes' names and their order";
    setting_route(name) = "the route `{name}`";
    setting_service_data(name) = "the newest data of `{name}`";
}
