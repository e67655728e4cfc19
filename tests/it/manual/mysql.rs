//! Runs the guide to MySQL with two real servers, each on a host with the guide's address and paths.

use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Await, Do, InputOf, Page, Replace, Run, Until};
use super::tour::run_tour;

pub(super) const TOUR: &[&[Step]] = &[SERVERS, AGENTS, SWITCH, FAILOVER];

const SERVERS: &[Step] = &[
    Page("mysql"),
    Do("for file in shop database_hosts mysql; do . \"$TESTS/$file.sh\"; done"),
    Do("add_host east && add_host west"),
    Do("start_servers && insert east 1"),
    InputOf("[mysqld]", "tee -a {east,west}/etc/mysql/my.cnf"),
    InputOf("CREATE USER", "on east"),
    InputOf("STOP REPLICA", "on west"),
    Do("insert east 2"),
    Until("has west 1,2"),
];

const AGENTS: &[Step] = &[
    Do("start_empty_cluster"),
    Until("biplane config show"),
    // Only with a time can a failover lose a row, which the guide then gets back.
    Replace("[databases.orders]", "[databases.orders]\nmax_loss = '10s'"),
    InputOf("biplane config apply", "bash -e"),
    InputOf("controllers =", "cat > east/etc/biplane/agent.toml"),
    Do("copy_files"),
    InputOf("biplane database check", "on_both"),
    InputOf("systemctl enable", "on_both"),
    Until("biplane status | grep 'loses at most'"),
];

const SWITCH: &[Step] = &[
    Do("insert east 3"),
    Await("biplane switch orders"),
    Do("has west 1,2,3 && insert west 4 && ! insert east 5"),
    Until("has_role east standby && has east 1,2,3,4"),
];

const FAILOVER: &[Step] = &[
    Until("biplane status | grep 'loses at most'"),
    // West commits one more row after it is cut off.
    Do("ip link set west down && insert west 6"),
    Until("has_role east primary && insert east 7"),
    Do("ip link set west up"),
    Until("biplane status | grep forked"),
    Do("grep -ra '@1=6' west/var/lib/biplane-agent"),
    Replace("rejoin orders", "rejoin orders --yes"),
    Run("biplane database rejoin"),
    Until("has_role west standby && has west 1,2,3,4,7"),
];

#[test]
#[ignore = "needs namespaces, MySQL and curl"]
fn mysql_keeps_its_rows_through_switch_failover_and_rejoin() {
    in_own_namespaces(|| run_tour(TOUR, &["mysqld", "mysql", "curl"]));
}
