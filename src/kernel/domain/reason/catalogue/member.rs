//! Reasons about controllers and observers.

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
        "controller {name} does not use its changed certificate files, and keeps the old ones: {why}";
    clock_ahead(name, ms) =
        "the clock of controller {name} differs by {ms} ms: records and expiry times use the leader's clock";
    clock_behind(name, ms) =
        "the clock of controller {name} differs by -{ms} ms: records and expiry times use the leader's clock";
    controller_apart(name) = "controller {name} runs, but takes no part in consensus: its log says why";
    controller_isolated(name) = "controller {name} cannot reach other sites: its votes do not count";
    controller_lagging(name, lag, leader) =
        "controller {name} answers, but stays {lag} entries behind the log: until it has caught up, the loss of one more \
         controller may end the quorum. Check its disk and its load, and whether large packets from {leader} reach it \
         (`ping -M do -s 1400`)";
    controller_one_way(leader, name, address) =
        "{leader} receives messages from controller {name}, but cannot reach it at {address}: it takes no part in \
         consensus, and the loss of one more controller may end the quorum. Check that {name} listens there (`member` in \
         cluster.toml, `member_listen` in its node.toml), and that no firewall blocks connections from {leader}";
    controller_unreachable(name) = "controller {name} is unreachable; its health reports are ignored";
    dns_answer_unexpected() = "it said something else" => "its answer was unexpected";
    dns_behind(name, group, plane, epoch, to, current) =
        "the DNS server of controller {name} still sends users of {group} to {plane} (epoch {epoch}), but the route is to \
         {to} (epoch {current}): check its log and its connection to the other controllers; stop it if this lasts";
    dns_unconfirmed(name, group, plane, why) =
        "Biplane cannot confirm that the DNS server of controller {name} sends users of {group} to {plane}: {why}. If it \
         answers users, they may be sent to the old plane: check whether it runs, and stop it if this lasts";
    invalid_tokens(name) = "controller {name} gets requests with invalid tokens: see `biplane events`";
    observer_isolated(name) = "standalone observer {name} cannot reach other sites: its votes do not count";
    observer_returned(name) = "{name} is heard again" => "{name} is reachable again";
    observer_silent(name) = "{name} fell silent" => "{name} is unreachable";
    observer_unreachable(name) = "standalone observer {name} is unreachable; its health reports are ignored";
}
