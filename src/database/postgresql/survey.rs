//! The checks of one running server that are the same with and without Patroni.

use tokio_postgres::Client;

use super::Result;
use super::session::rows;
use crate::engine::Finding;
use crate::engine::Severity::{self, Error, Warning};

/// A check that fails if its query returns a text in the column `found`.
struct Rule {
    severity: Severity,
    /// The oldest major version that can run the query.
    since: u32,
    query: &'static str,
    /// It follows the server's name, and is followed by what was found.
    text: &'static str,
    advice: &'static str,
}

const RULES: [Rule; 7] = [
    Rule {
        severity: Warning,
        since: 13,
        // The agent may enter only one database, but sees the init forks of all.
        query: "
            SELECT string_agg(CASE WHEN datname <> current_database()
                THEN 'those of the database ' || datname
                ELSE (SELECT string_agg(oid::regclass::text, ', ') FROM (SELECT oid FROM pg_class
                       WHERE relpersistence = 'u' AND relkind = 'r' ORDER BY relname LIMIT 8) AS few)
                END, ', ') AS found
              FROM pg_database AS database WHERE NOT pg_is_in_recovery() AND EXISTS (
                SELECT FROM pg_ls_dir('base/' || database.oid, true, false) AS file
                 WHERE file LIKE '%init' AND file <> 'pg_internal.init')",
        text: "has unlogged tables, which every move and every drill empties",
        advice: "to keep their rows, run ALTER TABLE … SET LOGGED",
    },
    Rule {
        severity: Warning,
        since: 13,
        query: "
            SELECT string_agg(slot_name, ', ' ORDER BY slot_name) AS found
              FROM pg_replication_slots AS slot
             WHERE slot_type = 'logical' AND NOT temporary AND NOT pg_is_in_recovery()
               AND NOT coalesce((to_jsonb(slot) ->> 'failover')::bool, false)",
        text: "has logical slots whose consumers will not follow a move",
        advice: "from PostgreSQL 17 on, create them with `failover`. Otherwise create them again on \
            the new primary, and let their consumers take a new snapshot",
    },
    Rule {
        severity: Error,
        since: 13,
        // A valid setting that waits for a restart has this error too.
        query: "
            SELECT string_agg(sourcefile || ':' || sourceline, ', ') AS found FROM pg_file_settings
             WHERE error <> 'setting could not be applied'",
        text: "would not start again, because its configuration has errors",
        advice: "correct them; pg_file_settings describes each",
    },
    Rule {
        severity: Error,
        since: 13,
        query: "
            SELECT string_agg(name, ', ') AS found FROM pg_settings
             WHERE pg_is_in_recovery() AND setting <> '' AND name IN ('recovery_target',
                'recovery_target_lsn', 'recovery_target_name', 'recovery_target_time',
                'recovery_target_xid')",
        text: "would stop its replay at a recovery target",
        advice: "remove that setting, and restart it",
    },
    Rule {
        severity: Error,
        since: 13,
        query: "
            SELECT sourcefile AS found FROM pg_file_settings
             WHERE applied AND name = 'default_transaction_read_only'
               AND lower(setting) IN ('on', 'true', 'yes', '1')",
        text: "refuses writes even as the primary, because of default_transaction_read_only in",
        advice: "remove that setting",
    },
    Rule {
        severity: Warning,
        since: 13,
        query: "SELECT nullif(setting, '') AS found FROM pg_settings WHERE name = 'promote_trigger_file'",
        text: "promotes itself without a lease when this file appears",
        advice: "remove promote_trigger_file",
    },
    Rule {
        severity: Warning,
        since: 15,
        query: "
            SELECT string_agg(datname, ', ') AS found FROM pg_database
             WHERE datcollversion <> pg_database_collation_actual_version(oid)",
        text: "sorts text with another version of the C library or ICU than built the indexes of",
        advice: "run the same operating system on both hosts, or REINDEX after each move",
    },
];

/// Checks the server that `client` is connected to, and calls it `name`.
pub(crate) async fn survey(client: &Client, name: &str, major: u32) -> Result<Vec<Finding>> {
    let mut findings = Vec::new();
    for Rule { severity, query, text, advice, .. } in RULES.iter().filter(|it| it.since <= major) {
        let row = rows(client, query).await?.pop();
        if let Some(found) = row.as_ref().map(|it| it.text("found")).filter(|it| !it.is_empty()) {
            let (text, advice) = (format!("{name} {text}: {found}"), (*advice).to_owned());
            findings.push(Finding { severity: *severity, text, advice });
        }
    }
    Ok(findings)
}
