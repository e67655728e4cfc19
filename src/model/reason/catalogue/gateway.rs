//! Reasons about gateways and their epochs.

use super::entry::{Entry, build, catalogue};

catalogue! {
    addresses_outdated(parties, more, addresses) =
        "`controllers` is outdated in the files of {parties}[ and {more} more]. They use the addresses that they have \
         learned, and would miss them after a loss of their `data_dir`: write {addresses} there";
    epoch_implausible() = "that is no epoch that it could have had" => "the group cannot have reached that epoch";
    epoch_kept(group, why) = "the epoch of {group} stays: {why}" => "the epoch of {group} was not raised: {why}";
    epoch_kept_exclusive() = "it is exclusive";
    epoch_kept_moving() = "it is being moved" => "its switchover is in progress";
    epoch_not_raised(why, group, name, follows) =
        "Biplane does not raise the epoch automatically ({why}). Each `biplane switch {group}` raises it by one: {name} \
         follows again above {follows}";
    epoch_raised(group, plane, epoch, above) =
        "{group} on {plane} since epoch {epoch}: a gateway followed epoch {above}, which this log does not hold";
    epoch_will_be_raised(group, name) = "{group} gets a newer epoch now, and {name} follows again";
    gateway(name) = "gateway {name}";
    gateway_ahead(name, follows, group, more, current, next) =
        "gateway {name} follows epoch {follows} of {group}[ and {more} more], but the cluster is at epoch {current}: data \
         directories were restored from copies. Its users stay on the route of epoch {follows}: {next}";
    gateway_behind(name, groups, group, follows, current) =
        "gateway {name} follows outdated routes[ of {groups} groups]; for {group}, it follows epoch {follows} instead of \
         {current}: its users may still be on the old plane; check its log, and restart it";
    gateway_full(name, why) =
        "gateway {name} is full: {why}. Addresses that hold little are served first. Block that one, list it in \
         `trusted_proxies` if it is a proxy, or raise the limit";
    gateway_name_shared(name) =
        "more than one gateway or driver has reported as {name}, and one that stops leaves its users on an old route: give \
         each its own `name`, start those that have stopped, and then run `biplane gateway remove {name}`";
    gateway_on_old_epoch(name, epoch) = "gateway {name} still follows epoch {epoch}";
    gateway_removed(name, by, reason) = "gateway {name} removed by {by}[: {reason}]";
    gateway_unreachable(name) =
        "gateway {name} is unreachable: check its log and its connection to the API. If it is gone for good: `biplane \
         gateway remove {name}`";
    gateways_on_old_epochs(count, name, epoch) =
        "{count} gateways follow old routes; {name} has the oldest, of epoch {epoch}";
    more_gateways(more) = "{more} more gateways";
}
