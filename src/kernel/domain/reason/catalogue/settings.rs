//! Reasons about configuration changes.

use super::entry::{Entry, build, catalogue};

catalogue! {
    config_applied(version, by, reason) = "configuration {version} in force, by {by}[: {reason}]";
    first_leader() = "the first leader";
    initial_cluster_file() = "the cluster file at the start";
    setting_cluster_name() = "the cluster's name";
    setting_consensus_timing() = "the times of consensus (tick, heartbeat, election_min, election_max)"
        => "the consensus timers (tick, heartbeat, election_min, election_max)";
    setting_dns_name(name) = "the name {name}";
    setting_group_kind(name) = "the kind of group `{name}`";
    setting_members() = "the members' ids, names and roles";
    setting_planes() = "the planes' names and their order";
    setting_route(name) = "the route `{name}`";
}
