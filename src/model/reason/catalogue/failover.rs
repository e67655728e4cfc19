//! Reasons for failover and failback alarms.

use super::entry::{Entry, build, catalogue};

catalogue! {
    failback() = "way home" => "failback";
    failback_started(group, from, to, reason) = "{group} goes home from {from} to {to}[: {reason}]"
        => "{group} fails back from {from} to {to}[: {reason}]";
    failover() = "failover";
    failover_done(group, from, to, outage_ms) =
        "{group} has moved from {from} to {to}, and is served there[, {outage_ms:spoken} after the fault at the most]"
        => "{group} has moved from {from} to {to}, and is served there[, at most {outage_ms:spoken} after the fault]";
    failover_group_removed(group) = "{group} is not moved any more: it is not in the configuration"
        => "the switchover of {group} has ended: the group was removed from the configuration";
    failover_overtaken(what, group, to, reason) =
        "another move took the place of the {what} of {group} to {to}[: {reason}]"
        => "another switchover superseded the {what} of {group} to {to}[: {reason}]";
    failover_served(group, from, to, detected_ms, outage_ms) =
        "{group} has moved from {from} to {to}, and is served there[, {detected_ms:spoken} after the fault was \
         detected][ and at most {outage_ms:spoken} after it began]";
    failover_started(group, from, to, reason) = "{group} fails over from {from} to {to}[: {reason}]";
    failover_stuck(what, group, from, to, reason, id) =
        "the {what} of {group} from {from} to {to} is stuck, and a person has to act[: {reason}]; `biplane explain {id}` \
         says more"
        => "the {what} of {group} from {from} to {to} is stuck and needs an operator[: {reason}]; see `biplane explain \
            {id}`";
    failover_undone(what, group, to, from, reason) =
        "the {what} of {group} to {to} did not work, and its route leads to {from} again[: {reason}]; `biplane explain \
         {group}` says how it is now"
        => "the {what} of {group} to {to} failed and was rolled back to {from}[: {reason}]; see `biplane explain \
            {group}`";
    failovers_done(count, way, outage_ms, stuck, unfinished) =
        "{count} groups have moved from {way}, and are served there[, {outage_ms:spoken} after the fault at the most][; \
         {stuck}][; {unfinished}]; `biplane status` shows all"
        => "{count} groups have moved from {way}, and are served there[, at most {outage_ms:spoken} after the fault][; \
            {stuck}][; {unfinished}]; `biplane status` shows all";
    failovers_served(count, way, detected_ms, outage_ms, stuck, unfinished) =
        "{count} groups have moved from {way}, and are served there[, {detected_ms:spoken} after the fault was \
         detected][ and at most {outage_ms:spoken} after it began][; {stuck}][; {unfinished}]; `biplane status` shows all";
    failovers_started(count, from, to, groups) =
        "{count} groups and maybe more fail over from {from} to {to}: {groups}; `biplane status` shows all"
        => "at least {count} groups fail over from {from} to {to}: {groups}; `biplane status` shows all";
    failovers_stuck(count, groups) = "{count} {count:is} stuck, and a person has to act: {groups}"
        => "{count} {count:is} stuck and waiting for an operator: {groups}";
    failovers_unfinished(count, groups) = "{count} did not move to the end: {groups}"
        => "{count} did not complete the switchover: {groups}";
    services_down(services, count, from, votes, observers) =
        "{services} {count:is} down on {from} ({votes} of {observers} observers)";
}
