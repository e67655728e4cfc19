//! Causes the faults whose messages the guides show, and compares these messages with the real
//! ones.

use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Await, Do, Fails, InputOf, OutputOf, Page, Replace, Run, Until};
use super::tour::run_tour;

pub(super) const TOUR: &[&[Step]] = &[CLUSTER, RECEIVERS, SHIFT, FAILOVER, NO_QUORUM];

const CLUSTER: &[Step] = &[
    Do(". \"$TESTS/shop.sh\" && . \"$TESTS/incident.sh\" && start_planes && create_cluster"),
    Do("sed -i 's/^mode = .*/mode = \"auto\"/' prod/cluster.toml && start_slow_route"),
    Page("alerting"),
    InputOf("hmac.new", "cat > verify.py && start_receiver"),
    Replace("60s", "10s"),
    InputOf("pager.example", "cat >> prod/cluster.toml"),
    Run("/dev/urandom"),
    InputOf("secret = \"pager", "add_receiver && echo prod/[abc] | xargs -n 1 cp pager.secret"),
    Until("curl -f 192.0.2.20:8080 && curl -f 198.51.100.20:8080 && curl -k https://127.0.0.1"),
    Do("start_controllers a b && b=$! && start_controllers c && c=$!"),
    Do("sed -i '1 i connect_timeout = \"10s\"' prod/gateway.toml"),
    Do("biplane gateway prod/gateway.toml 2> gateway.log &"),
];

/// Adds two receivers to the configuration files. The changed cluster file is not applied, so these
/// receivers get only the alarms from `notify test`.
const RECEIVERS: &[Step] = &[
    Until("healthy 1"),
    InputOf("chat.example", "cat >> prod/cluster.toml"),
    InputOf("tickets.example/api", "cat >> prod/cluster.toml"),
    Do("echo T0/B0 | tee prod/a/chat.token prod/b/chat.token prod/c/chat.token"),
    Do("printf '[notify.chat]\\ntoken = \"chat.token\"' | add_receiver"),
    Do("echo [notify.tickets] | add_receiver"),
    Replace("/etc/biplane", "prod/a"),
    Replace("--controller controller.toml", "--controller prod/a/controller.toml; [ $? = 1 ]"),
    Run("notify test"),
];

const SHIFT: &[Step] = &[
    Page("gradual-shifts"),
    Until("curl -f 127.0.0.1:7480"),
    Until("biplane shift plan shop | grep 'no obstacles'"),
    Do("biplane shift start shop --steps 25,50 --no-wait"),
    Until("biplane shift status | grep 'west is worse' || { send_users; false; }"),
    // Requests from before the rollback may end after it.
    Replace("east   0         0", "east …"),
    Replace("west   0         0", "west …"),
    Await("shift status"),
];

const FAILOVER: &[Step] = &[
    Page("alerting"),
    Replace("shop-prod", "biplane"),
    Replace("\"a\"", "…"),
    OutputOf("open_alarms", "cat messages"),
    Do("rm -r east"),
    OutputOf("has moved", "grep '^{' messages | jq -r .text"),
    Replace("shop-prod", "biplane"),
    Replace(",\n ", ","),
    OutputOf("POST /hooks", "cat messages"),
    Page("timer-validation"),
    Replace("/var/lib/biplane", "prod/a/data"),
    Await("--tell"),
    Replace("/var/lib/biplane", "prod/a/data"),
    Await("same outputs"),
    Replace("/var/lib/biplane", "prod/a/data"),
    Await("--approve-after"),
];

const NO_QUORUM: &[Step] = &[Do("kill -9 $b $c"), Page("troubleshooting"), Fails("NO QUORUM")];

#[test]
#[ignore = "needs namespaces, python3, curl, openssl and jq"]
fn faults_cause_the_messages_that_the_guides_show() {
    in_own_namespaces(|| run_tour(TOUR, &["python3", "curl", "openssl", "jq"]));
}
