//! Runs the quick start for a database and the guide to PostgreSQL on two hosts, each with systemd
//! and Debian's PostgreSQL.

use rustix::process::getuid;

use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Await, Do, InputOf, Page, Replace, Run, Until};
use super::tour::run_tour;

pub(super) const TOUR: &[&[Step]] =
    &[HOSTS, SET_UP, SWITCH, FAIL_OVER, REJOIN, MAINTAIN, BACK_UP, RESTORE, MAJOR_UPGRADE, END];

const HOSTS: &[Step] = &[
    Do("for file in shop database_hosts postgresql; do . \"$TESTS/$file.sh\"; done"),
    Do("install -d -o postgres backups && boot_host east && boot_host west"),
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
    // Only with a time can a failover lose a row, which the guide then gets back.
    Replace("[databases.orders]", "[databases.orders]\nmax_loss = '10s'"),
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
    // Its agent does not know of the failover.
    Do("! on west 'systemctl start postgresql@15-main && pg_isready' && ! sql west 'SELECT'"),
    Do("on west 'grep \"Biplane lets only\" /var/log/postgresql/*.log'"),
];

const REJOIN: &[Step] = &[
    Do("ip link set west up"),
    Until("biplane status | grep 'forked, with [1-9]'"),
    Do("on west 'grep -r --include=records.txt COMMIT /var/lib/biplane-agent'"),
    Page("postgresql"),
    InputOf("cp -a", "on west"),
    Do("on west 'runuser -u postgres -- psql -h /tmp -p 5433 -Atc \"TABLE t\"' | grep -x 3"),
    Do(
        "on west 'cd /; runuser -u postgres -- /usr/lib/postgresql/15/bin/pg_ctl -D ~postgres/lost stop'",
    ),
    // The command asks for confirmation only at a terminal.
    Replace("orders", "orders --yes"),
    Await("biplane database rejoin"),
    Until("has_role west standby"),
    // With the unit that the guide names, the primary outlives its agent.
    Do("before=$(started_at east) && on east 'systemctl restart biplane-database-agent'"),
    Until("has_role east primary"),
    Do("[ \"$(started_at east)\" = \"$before\" ] && sql east 'INSERT INTO t VALUES (5)'"),
    Until("has_rows west 1,2,4,5"),
];

const READY: Step = Until("biplane status | grep 'loses at most' && ! biplane status | grep ERROR");

const MAINTAIN: &[Step] = &[
    Page("database-maintenance"),
    Run("minor upgrade"),
    Do("on west 'systemctl stop postgresql@15-main' && sleep 4 && has_role west stopped"),
    Do("{ biplane switch orders --to west --forced 2>&1 || true; } | grep maintenance"),
    Run("--end"),
    READY,
];

/// The settings for the archive need a restart of both servers. It ends with the primary on east.
const BACK_UP: &[Step] = &[
    Page("postgresql"),
    InputOf("repo1-path", "on_both"),
    Page("database-maintenance"),
    InputOf("limits.conf", "on_both"),
    Await("biplane database restart"),
    Until("sql east 'SHOW max_connections' | grep -x 200"),
    Page("postgresql"),
    InputOf("stanza-create", "on west"),
    READY,
    Do("biplane switch orders --to east && sql east 'INSERT INTO t VALUES (6)'"),
    Page("database-maintenance"),
    Replace("orders", "orders --yes"),
    Await("biplane database rebuild"),
    Until("on west 'grep \"restore command end: completed\" /var/log/pgbackrest/main-restore.log'"),
    Until("has_rows west 1,2,4,5,6"),
    READY,
];

/// The backup is older than the last move, so the restore needs the archive of both primaries.
const RESTORE: &[Step] = &[
    Do("sleep 1; time=$(sql east 'SELECT now()'); sleep 1; sql east 'DELETE FROM t'"),
    Until("sql west 'SELECT count(*) FROM t' | grep -x 0"),
    Run("--reason \"restore\""),
    InputOf("--type=time", "{ echo \"TIME='$time'\"; cat; } | on east"),
    Until("sql east 'SELECT pg_is_in_recovery()' | grep -x f && has_rows east 1,2,4,5,6"),
    Run("--end"),
    Until("biplane database rejoin orders --yes"),
    Until("has_rows west 1,2,4,5,6"),
    READY,
    // The restore has left its target in the settings.
    Until("biplane switch orders --to west"),
    Do("sql west 'INSERT INTO t VALUES (7)'"),
    Until("has_rows east 1,2,4,5,6,7 && has_role east standby"),
    READY,
];

const MAJOR_UPGRADE: &[Step] = &[
    Do("install_postgresql_18"),
    Run("PostgreSQL 18"),
    InputOf("pg_upgradecluster", "on west"),
    InputOf("pg_createcluster", "on east"),
    InputOf("sed -i", "on_both"),
    Run("--end"),
    Until("sql west 'INSERT INTO t VALUES (8)'"),
    Until("has_rows east 1,2,4,5,6,7,8 && sql east 'SHOW server_version' | grep ^18"),
    READY,
    Until("biplane switch orders --to east"),
];

const END: &[Step] = &[Until("remove_hosts")];

const TOOLS: &[&str] =
    &["/lib/systemd/systemd", "nsenter", "pg_ctlcluster", "pgbackrest", "openssl", "curl"];

/// With `BIPLANE_POSTGRESQL_18`, the directory of that version, it also upgrades to it.
#[test]
#[ignore = "needs root, systemd, Debian's PostgreSQL 15, pgBackRest, openssl and curl"]
fn postgresql_guides_lead_through_failover_maintenance_and_restore() {
    assert!(getuid().is_root(), "this test needs root");
    let upgrades = std::env::var_os("BIPLANE_POSTGRESQL_18").is_some();
    let upgrade = if upgrades { MAJOR_UPGRADE } else { &[] };
    let (before, _) = TOUR.split_at(TOUR.len() - 2);
    in_own_namespaces(|| run_tour(&[before, &[upgrade, END]].concat(), TOOLS));
}
