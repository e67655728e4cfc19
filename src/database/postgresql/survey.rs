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

const RULES: [Rule; 6] = [
    Rule {
        severity: Error,
        since: 13,
        // The agent writes a tab before the unit of its own limit. The alarm comes when a slot has used half of that.
        query: "
            SELECT string_agg(slot_name || CASE wal_status WHEN 'lost' THEN ' (given up)' ELSE '' END,
                              ', ' ORDER BY slot_name) AS found
              FROM pg_replication_slots
             WHERE NOT temporary AND NOT pg_is_in_recovery()
               AND slot_name::text NOT IN ('biplane_standby', current_setting('primary_slot_name'))
               AND (wal_status = 'lost'
                    OR safe_wal_size < pg_size_bytes(current_setting('max_slot_wal_keep_size')) / 2)
               AND EXISTS (SELECT FROM pg_file_settings
                            WHERE name = 'max_slot_wal_keep_size' AND setting LIKE E'%\\tMB')",
        text: "has slots that are about to pass the agent's limit on WAL, or have passed it",
        advice: "let their consumers catch up, or set max_slot_wal_keep_size yourself. Drop a slot that is \
            given up, and let its consumer begin anew",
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
