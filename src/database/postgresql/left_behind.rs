//! Finds what a primary has and replication does not carry: the rows of unlogged tables, and logical slots.

use tokio_postgres::Client;

use super::Result;
use super::session::rows;
use crate::engine::{Finding, Severity};

/// Maximum number of tables that a finding names.
const NAMED: usize = 8;

/// Lists the unlogged tables of the agent's database that have pages. It takes no lock on them.
const OWN_TABLES: &str = "
    SELECT format('%I.%I', nspname, relname) AS quoted, nspname || '.' || relname AS name, relname,
           current_database() AS datname
      FROM pg_class AS class JOIN pg_namespace AS space ON space.oid = relnamespace
     WHERE relpersistence = 'u' AND relkind = 'r' AND NOT pg_is_in_recovery()
       AND (pg_stat_file(pg_relation_filepath(class.oid), true)).size > 0
     ORDER BY name";

/// Lists the other databases with such tables. The agent may not enter those, but sees their files: an unlogged relation has
/// an init fork, which is empty only for a table.
const OTHER_DATABASES: &str = "
    WITH place AS (
        SELECT datname, 'base/' || oid AS directory FROM pg_database
        UNION ALL
        SELECT datname, concat_ws('/', 'pg_tblspc', space, version, oid)
          FROM pg_database, pg_ls_dir('pg_tblspc') AS space,
               pg_ls_dir('pg_tblspc/' || space, true, false) AS version
    ), fork AS MATERIALIZED (
        SELECT datname, directory || '/' || file AS path FROM place, pg_ls_dir(directory, true, false) AS file
         WHERE datname <> current_database() AND NOT pg_is_in_recovery() AND right(file, 5) = '_init'
    )
    SELECT DISTINCT datname FROM fork
     WHERE (pg_stat_file(path, true)).size = 0 AND (pg_stat_file(left(path, -5), true)).size > 0
     ORDER BY datname";

const LOGICAL_SLOTS: &str = "
    SELECT slot_name FROM pg_replication_slots AS slot
     WHERE slot_type = 'logical' AND NOT temporary AND NOT pg_is_in_recovery()
       AND wal_status IS DISTINCT FROM 'lost'
       AND NOT coalesce((to_jsonb(slot) ->> 'failover')::bool, false)
     ORDER BY slot_name";

/// Checks the server that `client` is connected to. `disposable` names the tables, databases and slots that may be lost.
pub(crate) async fn left_behind(client: &Client, disposable: &[String]) -> Result<Vec<Finding>> {
    let is_needed = |name: &str| disposable.iter().all(|it| it != name);
    let mut tables = Vec::new();
    for table in rows(client, OWN_TABLES).await? {
        if tables.len() < NAMED
            && ["name", "relname", "datname"].into_iter().all(|it| is_needed(table.text(it)))
            && has_rows(client, table.text("quoted")).await
        {
            tables.push(table.text("name").to_owned());
        }
    }
    let databases = rows(client, OTHER_DATABASES).await?;
    let databases = databases.iter().map(|it| it.text("datname")).filter(|it| is_needed(it));
    tables.extend(databases.map(|it| format!("those of the database {it}")));
    let slots = rows(client, LOGICAL_SLOTS).await?;
    let slots =
        Vec::from_iter(slots.iter().map(|it| it.text("slot_name")).filter(|it| is_needed(it)));

    let mut findings = Vec::new();
    let mut add = |text: String, remedy: &str| {
        let advice = format!(
            "{remedy}. To accept the loss, name them in `disposable` in agent.toml on both hosts"
        );
        findings.push(Finding { severity: Severity::StaysBehind, text, advice });
    };
    if !tables.is_empty() {
        let text = format!("a move would empty these unlogged tables: {}", tables.join(", "));
        add(text, "run ALTER TABLE … SET LOGGED, or TRUNCATE");
    }
    if !slots.is_empty() {
        let text = format!("a move would leave these logical slots behind: {}", slots.join(", "));
        add(text, "drop them, or from PostgreSQL 17 on, create them with `failover`");
    }
    Ok(findings)
}

/// A table that is locked counts as having rows.
async fn has_rows(client: &Client, quoted: &str) -> bool {
    let query = format!("SET LOCAL lock_timeout = 100; SELECT true FROM ONLY {quoted} LIMIT 1");
    !rows(client, &query).await.is_ok_and(|it| it.is_empty())
}
