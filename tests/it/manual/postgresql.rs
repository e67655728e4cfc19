//! Runs the quick start for a database and the guide to PostgreSQL on two hosts, each with systemd
//! and Debian's PostgreSQL.

use rustix::process::getuid;

use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Await, Do, InputOf, Page, Replace, Run, Until};
use super::tour::run_tour;

pub(super) const TOUR: &[&[Step]] = &[HOSTS, SET_UP, SWITCH, FAIL_OVER, REJOIN];

const HOSTS: &[Step] = &[
    Do("for file in shop database_hosts postgresql; do . \"$TESTS/$file.sh\"; done"),
    Do("boot_host east && boot_host west"),
    Until("on_both <<< 'systemctl is-system-running'"),
    Do("connect east 192.0.2.1 192.0.2.50 && connect west 198.51.100.1 198.51.100.50"),
    Do("start_primary && start_standby && before=$(started_at east && started_at west)"),
    Do("start_empty_cluster"),
    Until("biplane config show"),
];

const SET_UP: &[Step] = &[
    Page("docs/quick-start/database"),
    InputOf("CREATE ROLE", "on east"),
    Do("on east 'cat /etc/biplane/orders.password' | put west /etc/biplane/orders.password"),
    InputOf("start.conf", "on_both"),
    InputOf("biplane config apply", "bash -e"),
    Run("biplane token create"),
    InputOf("controllers =", "install_agent_files"),
    InputOf("biplane database check", "cat > check.sh"),
    Until("on_both < check.sh"),
    InputOf("systemctl enable", "on_both"),
    Until("biplane status | grep 'loses at most'"),
    // The adoption restarts no server.
    Do("[ \"$(started_at east && started_at west)\" = \"$before\" ]"),
];

const SWITCH: &[Step] = &[
    Do("sql east 'INSERT INTO t VALUES (1)'"),
    Await("biplane switch"),
    Until("sql west 'INSERT INTO t VALUES (2)'"),
    Until("has_rows east 1,2 && has_role east standby"),
    Until("on east 'systemctl is-active postgresql@15-main'"),
    Until("biplane status | grep 'loses at most'"),
];

/// The west is cut off, and commits one more row before its agent stops it.
const FAIL_OVER: &[Step] = &[
    Do("ip link set west down && sql west 'INSERT INTO t VALUES (3)'"),
    Until("sql east 'INSERT INTO t VALUES (4)'"),
    Do("! sql west 'SELECT' && has_rows east 1,2,4"),
];

const REJOIN: &[Step] = &[
    Do("ip link set west up"),
    Until("biplane status | grep 'forked, with [1-9]'"),
    Do("on west 'grep -r --include=records.txt COMMIT /var/lib/biplane-agent'"),
    Page("postgresql"),
    InputOf("cp -a", "on west"),
    Do("on west 'runuser -u postgres -- psql -p 5433 -Atc \"TABLE t\"' | grep -x 3"),
    // The command asks for confirmation only at a terminal.
    Replace("orders", "orders --yes"),
    Await("biplane database rejoin"),
    Until("has_role west standby"),
    // With the unit that the guide names, the primary outlives its agent.
    Do("before=$(started_at east) && on east 'systemctl restart biplane-database-agent'"),
    Until("has_role east primary"),
    Do("[ \"$(started_at east)\" = \"$before\" ] && sql east 'INSERT INTO t VALUES (5)'"),
    Until("has_rows west 1,2,4,5"),
    Until("remove_hosts"),
];

#[test]
#[ignore = "needs root, systemd, Debian's PostgreSQL 15, openssl and curl"]
fn postgresql_guide_leads_through_switch_failover_and_rejoin() {
    assert!(getuid().is_root(), "this test needs root");
    in_own_namespaces(|| {
        run_tour(TOUR, &["/lib/systemd/systemd", "nsenter", "pg_ctlcluster", "openssl", "curl"]);
    });
}
