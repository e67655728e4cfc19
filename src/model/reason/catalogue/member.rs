//! Reasons about controllers, observers and the cluster time.

use super::entry::{Entry, build, catalogue};

catalogue! {
    certificate_expired(name) =
        "the certificate of controller {name} has expired, so the others reject it; renew it: \
         docs/guides/access-control.md"
        => "the certificate of {name} has expired, so the controllers reject it: run `biplane certificate renew {name}`";
    certificate_expiring(name, days) =
        "the certificate of controller {name} expires in {days} days, and then the others reject it; renew it: \
         docs/guides/access-control.md"
        => "the certificate of {name} expires in {days} days, and then the controllers reject it: run \
            `biplane certificate renew {name}`";
    certificate_files_rejected(name, why) =
        "controller {name} does not use its changed certificate files, and keeps the old ones: {why}"
        => "controller {name} cannot use its changed files: {why}";
    clock_ahead(name, ms) =
        "the clock of controller {name} differs by {ms} ms: records and expiry times use the leader's clock"
        => "the clock of {name} is {ms:spoken} ahead of the cluster's time: repair the time service of its host";
    clock_behind(name, ms) =
        "the clock of controller {name} differs by -{ms} ms: records and expiry times use the leader's clock"
        => "the clock of {name} is {ms:spoken} behind the cluster's time: repair the time service of its host";
    controller_apart(name) = "controller {name} runs, but takes no part in consensus: its log says why";
    controller_isolated(name) = "controller {name} cannot reach other sites: its votes do not count";
    controller_lagging(name, lag, leader) =
        "controller {name} answers, but stays {lag} entries behind the log: until it has caught up, the loss of one more \
         controller may end the quorum. Check its disk and its load, and whether large packets from {leader} reach it \
         (`ping -M do -s 1400`)";
    controller_one_way(leader, name, address) =
        "{leader} receives messages from controller {name}, but cannot reach it at {address}: it takes no part in \
         consensus, and the loss of one more controller may end the quorum. Check that {name} listens there (`member` in \
         cluster.toml, `member_listen` in its node.toml), and that no firewall blocks connections from {leader}"
        => "{leader} receives messages from controller {name}, but cannot reach it at {address}: it takes no part in \
            consensus, and the loss of one more controller may end the quorum. Check that {name} listens there (`peer` in \
            cluster.toml, `peer_listen` in its controller.toml), and that no firewall blocks connections from {leader}";
    controller_unreachable(name) = "controller {name} is unreachable; its health reports are ignored";
    dns_answer_unexpected() = "it said something else" => "its answer was unexpected";
    dns_behind(name, group, plane, epoch, to, current) =
        "the DNS server of controller {name} still sends users of {group} to {plane} (epoch {epoch}), but the route is to \
         {to} (epoch {current}): check its log and its connection to the other controllers; stop it if this lasts";
    dns_unconfirmed(name, group, plane, why) =
        "Biplane cannot confirm that the DNS server of controller {name} sends users of {group} to {plane}: {why}. If it \
         answers users, they may be sent to the old plane: check whether it runs, and stop it if this lasts";
    invalid_tokens(name) = "controller {name} gets requests with invalid tokens: see `biplane events`";
    member_cloned(role, name, addresses) =
        "two processes run as {role} {name}, and connect from {addresses}: was its host or its data directory cloned? \
         Stop the clone, and remove its data directory: the two can vote twice";
    observer_isolated(name) = "standalone observer {name} cannot reach other sites: its votes do not count";
    observer_returned(name) = "{name} is heard again" => "{name} is reachable again";
    observer_silent(name) = "{name} fell silent" => "{name} is unreachable";
    observer_unreachable(name) = "standalone observer {name} is unreachable; its health reports are ignored";
    store_missing(name) =
        "the store of controller {name} was deleted or moved. The controller still votes, but could not start again: move \
         its data directory back, or run `biplane member replace {name} --living --address HOST --out DIR` before it stops"
        => "the store of controller {name} was deleted or moved. The controller still votes, but could not start again: move \
            its data directory back, or run `biplane controller replace {name} --living --address HOST --out DIR` before it stops";
    store_overwritten(name) =
        "another program has overwritten the store of controller {name}, which has lost votes: stop the controller, do not \
         start it again, and run `biplane member replace {name} --out DIR`"
        => "another program has overwritten the store of controller {name}, which has lost votes: stop the controller, do not \
            start it again, and run `biplane controller replace {name} --out DIR`";
    store_replaced(name) =
        "another file has taken the place of the store of controller {name}. The controller still votes from the original, \
         and must not start on a copy: move the original back, or run \
         `biplane member replace {name} --living --address HOST --out DIR`"
        => "another file has taken the place of the store of controller {name}. The controller still votes from the original, \
            and must not start on a copy: move the original back, or run \
            `biplane controller replace {name} --living --address HOST --out DIR`";
    store_unusable(name, why) =
        "controller {name} could not open its store again after a restart: {why}. Check the owner and mode of its data \
         directory and of the files in it, and how it is mounted";
    time_returned(wrong) =
        "the controllers' clocks jumped forward again, so the corrections for {wrong:time} are undone";
    time_rewound(from, to) =
        "the cluster's time is set back from {from:time} to {to:time}, to match the clocks of a majority of the \
         controllers";
}
