//! Reasons about the proof of a standby plane: isolation drills, site drills, and the way back of an
//! evacuation.

use super::entry::{Entry, build, catalogue};

catalogue! {
    capacity_expired(plane, when) = "the last site drill of {plane} was {when}, so its capacity is unknown";
    capacity_never_shown(plane) = "no site drill has shown that {plane} can carry all users";
    capacity_of_group(percent, group) = "only {percent} % of that of {group}";
    capacity_shown(plane, percent, days, when, least, limit) =
        "{plane} carried {percent} % of the {days}-day peak, {when}[, but {least}][; a limit of {limit} requests in flight lets that load pass]";
    conntrack_filling(agent, percent) = "the conntrack table of agent {agent}'s host is {percent} % full, and a full one drops users' packets";
    crossing_named(address, service) = "{address}[ ({service})]";
    crossings_untested(plane, other, crossings, more) =
        "{plane} connects to {crossings}[ and {more} more] on {other}, and no drill has shown that it works without them";
    cut_agent_fails(agent, why) = "agent {agent} cannot make the cut: {why}";
    cut_agent_silent(agent) = "agent {agent} does not confirm the cut";
    cut_lacks_family(home, family, servers) =
        "the cut covers no {family} address of {home}, but the hosts used {servers}: add its {family} network to `networks`, or \
         these servers to `may_cross` if they are elsewhere";
    cut_needs_controllers(name) = "a cut needs all controllers, and {name} is unreachable";
    cut_unconfirmed(plane) = "not all agents of {plane} have confirmed the cut in time: see their logs";
    cut_users_failed(group, plane, what) = "users of {group} began to fail on {plane}: {what}";
    cut_without_agent(plane) = "no agent on {plane} has the table `isolation` in its agent.toml";
    cut_without_networks(plane) = "the cluster file shows no address that belongs only to {plane}: give the plane `networks`";
    drill_found(what, id, when) = "{what} ({id}, {when})";
    evacuation_returned(id, group, plane) = "{id}: {group} is back on {plane}";
    evacuation_returns(id) = "the way back of {id}";
    evacuation_stays_away(id, group, why) = "{id}: {group} does not return: {why}";
    evacuation_stopped(id, why) = "{id} has stopped: {why}";
    evacuation_superseded(id) = "{id} has begun";
    isolation_by_hook(shown) = "{shown}, if the hook has really cut it off";
    isolation_doubts(pages, plane, id) = "some copies of {pages} failed on {plane} during {id}, but too few to name a cause";
    isolation_expired(plane, home, when) = "{plane} was last tested without {home} {when}";
    isolation_left_out(group, plane, id) = "{id} did not test {group} on {plane}, where it was asleep or not yet set up";
    isolation_no_page(group, plane, id) = "{id} tested no page of {group} on {plane}, only its health checks";
    isolation_passed(plane, pages, stay_ms, home, hosts) =
        "{plane} passed its health checks for {stay_ms:spoken} without {home}[, and served {pages}]; the cut was made by {hosts}";
    isolation_shown(plane, what, stay_ms, home, when, id, uncut) =
        "{plane} {what} for {stay_ms:spoken} without {home}, {when} ({id})[; no agent ran on {uncut}]";
    pages_counted(count) = "{count} of its pages";
    scheduled_site_drill_failed(id, drill_kind, result, why) = "the scheduled {drill_kind} drill {id} ended as {result}: {why}";
    served_slowly(now_ms, before_ms) = "responses took {now_ms:spoken}, against {before_ms:spoken} before";
    served_worse(group, plane, what) = "users of {group} were served worse on {plane}: {what}";
    site_drill_carried(plane, stay_ms, home, per_minute) =
        "{plane} carried all groups for {stay_ms:spoken}[ without {home}][, with up to {per_minute} requests a minute]";
    site_drill_config_changed() = "the configuration has changed";
    site_drill_group(group, why) = "{group}: {why}";
    site_drill_has_users(group, plane) = "{group} has users on {plane}, or is about to";
    site_drill_left(why, plane, groups) = "{why}; still on {plane}: {groups}";
    site_drill_moves_nothing(plane) = "all groups are on {plane} already";
    site_drill_plane_excluded(plane) = "{plane} is excluded as a target";
    site_drill_started(id, drill_kind, plane, by, reason) = "{id} started: {drill_kind} drill of {plane}, by {by}[: {reason}]";
    site_drill_stays(id, plane, home) = "{id}: all groups are on {plane}[, which is cut off from {home}]";
    site_drill_unfinished(drill_kind, id, result, why) = "the last {drill_kind} drill, {id}, ended as {result}: {why}";
    site_drill_unhealthy(group, plane, health) = "{group} is not healthy on {plane}: {health}";
    site_drill_users_fail(group) = "users of {group} fail";
    standby_page_broken(page, group, plane, status) = "{page} of {group} fails on {plane}[ with status {status}], also without the cut";
    untested_asleep(groups) = "the groups that were asleep: {groups}";
    untested_by_copies() =
        "writes, the load, pages that are not listed, and needs that pass the cut: of a cache, of a restart, through \
         a third site or a public address, on connections that the other plane opens, or of root on the cluster \
         file's services";
    untested_family(family) = "that the cut holds for {family}, because not every agent got a reply to its test";
    untested_groups(groups, more) = "any page of {groups}[ and {more} more]";
    untested_hook() = "that the hook has really cut anything";
    untested_hosts(hosts) = "the hosts without an agent: {hosts}";
    untested_slow(pages) = "the pages that are slow even without the cut: {pages}";
    untested_without_cut(plane, home) = "whether {plane} needs {home}";
    without_site(home, what, needs, suspects) =
        "without {home}, {what}[; it needs {needs}][; the hosts had connections to {suspects}]";
    without_site_page(page, group, plane, status) = "{page} of {group} fails on {plane}[ with status {status}]";
    without_site_slow(page, group, plane, took_ms) = "{page} of {group} takes {took_ms:spoken} on {plane}";
}
