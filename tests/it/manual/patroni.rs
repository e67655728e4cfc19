//! Runs the guide to Patroni on two hosts, each with its own Patroni, etcd and PostgreSQL.

use rustix::process::getuid;

use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Await, Do, InputOf, Page, Replace, Until};
use super::tour::run_tour;

pub(super) const TOUR: &[&[Step]] = &[HOSTS, SET_UP, SWITCH, FAIL_OVER];

const HOSTS: &[Step] = &[
    Do("for file in shop database_hosts patroni; do . \"$TESTS/$file.sh\"; done"),
    Do("boot_member east 192.0.2"),
    Do("boot_member west 198.51.100 'standby_cluster: { host: 192.0.2.50, port: 5432 }'"),
    Until("on_both <<< 'systemctl is-system-running'"),
    Do("connect east 192.0.2.1 192.0.2.{50,51} && connect west 198.51.100.1 198.51.100.{50,51}"),
    Do("start_member east"),
    Until("on east 'curl -f 192.0.2.51:8008/primary'"),
    Do("sql east 'CREATE TABLE t (n int); INSERT INTO t VALUES (1)' && start_member west"),
    Do("start_empty_cluster"),
    Until("has_rows west 1 && on west 'curl -f 198.51.100.51:8008/standby-leader'"),
    Until("biplane config show"),
];

const SET_UP: &[Step] = &[
    Page("patroni"),
    InputOf("CREATE ROLE", "on east \"PGUSER=postgres $(cat)\""),
    InputOf("edit-config", "at_both_sites"),
    InputOf("biplane config apply", "bash -e"),
    Do("for at in east west; do put $at agent.token < agent.token; done"),
    Do("for at in east west; do put $at ca.crt < prod/ca.crt; done"),
    InputOf("biplane database check", "at_both_sites"),
    InputOf("biplane agent", "at_both_sites"),
    Until("biplane status | grep 'loses at most'"),
];

const SWITCH: &[Step] = &[
    Await("biplane switch"),
    Until("sql west 'INSERT INTO t VALUES (2)'"),
    Until("has_rows east 1,2 && has_role east standby"),
    Until("biplane status | grep 'loses at most'"),
];

/// The west is cut off, and commits one more row before its agent fences it.
const FAIL_OVER: &[Step] = &[
    Do("ip link set west down && sql west 'INSERT INTO t VALUES (3)'"),
    Until("biplane approve $(request)"),
    Until("sql east 'INSERT INTO t VALUES (4)'"),
    Do("! sql west 'INSERT INTO t VALUES (5)' && ip link set west up"),
    Until("biplane status | grep 'forked, with [1-9]'"),
    Until("has_rows west 1,2,3"),
    // The command asks for confirmation only at a terminal.
    Replace("orders", "orders --yes"),
    Await("biplane database rejoin"),
    Until("has_rows west 1,2,4 && has_role west standby"),
    Until("remove_hosts"),
];

#[test]
#[ignore = "needs root, systemd, Patroni, etcd, Debian's PostgreSQL 15 and curl"]
fn patroni_guide_leads_through_switch_failover_and_rejoin() {
    assert!(getuid().is_root(), "this test needs root");
    in_own_namespaces(|| {
        run_tour(TOUR, &["/lib/systemd/systemd", "nsenter", "patroni", "etcd", "curl"]);
    });
}
