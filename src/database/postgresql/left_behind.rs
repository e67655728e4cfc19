//! Finds what a primary has and replication does not carry: unlogged tables and sequences, and logical slots.

use tokio_postgres::Client;

use super::session::rows;
use super::{Result, Server};
use crate::engine::{EngineError, Finding, Severity};

/// Maximum number of names in a finding.
const NAMED: usize = 8;

/// Lists the unlogged tables of a database that have pages, and the unlogged sequences that none of them owns. It takes no lock.
/// A table whose rows were deleted counts, because it may be a queue that has rows again when the primary stops.
const RELATIONS: &str = "
    SELECT nspname || '.' || relname AS name, relname, current_database() AS datname
      FROM pg_class AS class JOIN pg_namespace AS space ON space.oid = relnamespace
     WHERE relpersistence = 'u' AND CASE relkind
           WHEN 'r' THEN (pg_stat_file(pg_relation_filepath(class.oid), true)).size > 0
           WHEN 'S' THEN NOT EXISTS (
               SELECT FROM pg_depend JOIN pg_class AS owner ON owner.oid = refobjid
                WHERE classid = 'pg_class'::regclass AND objid = class.oid
                  AND refclassid = 'pg_class'::regclass AND owner.relpersistence = 'u')
           END
     ORDER BY name";

/// Lists the other databases with unlogged relations. Each of those has an init fork, which is empty only for a table. A
/// tablespace may be a mount point with a closed `lost+found`. PostgreSQL expects so many files that it would compile this.
const OTHER_DATABASES: &str = "
    SET LOCAL jit = off;
    WITH space AS MATERIALIZED (
        SELECT concat_ws('/', 'pg_tblspc', link, version) AS path
          FROM pg_ls_dir('pg_tblspc') AS link, pg_ls_dir('pg_tblspc/' || link, true, false) AS version
         WHERE starts_with(version, 'PG_')
        UNION ALL SELECT 'base'
    ), fork AS MATERIALIZED (
        SELECT datname, concat_ws('/', path, oid, file) AS path
          FROM space, pg_database, pg_ls_dir(path || '/' || oid, true, false) AS file
         WHERE datname <> current_database() AND right(file, 5) = '_init'
    )
    SELECT datname, bool_or((pg_stat_file(path, true)).size = 0
                            AND (pg_stat_file(left(path, -5), true)).size > 0) AS has_pages
      FROM fork GROUP BY datname ORDER BY datname";

const LOGICAL_SLOTS: &str = "
    SELECT slot_name FROM pg_replication_slots AS slot
     WHERE slot_type = 'logical' AND NOT temporary AND wal_status IS DISTINCT FROM 'lost'
       AND NOT coalesce((to_jsonb(slot) ->> 'failover')::bool, false)
     ORDER BY slot_name";

/// A database with unlogged relations, of which only the files have been seen.
struct Unentered {
    name: String,
    has_pages: bool,
}

/// The data that a move would lose, and that the operator has not called disposable.
#[derive(Default)]
pub(crate) struct LeftBehind {
    relations: Vec<String>,
    databases: Vec<Unentered>,
    slots: Vec<String>,
}

async fn relations(client: &Client, disposable: &[String]) -> Result<Vec<String>> {
    let mut found = rows(client, RELATIONS).await?;
    found.retain(|row| {
        let names = ["name", "relname", "datname"].map(|it| row.text(it));
        !disposable.iter().any(|it| names.contains(&it.as_str()))
    });
    Ok(found.iter().map(|it| it.text("name").to_owned()).collect())
}

impl LeftBehind {
    /// Looks at the server that `client` is connected to. A standby has nothing.
    pub(crate) async fn find(client: &Client, disposable: &[String]) -> Result<Self> {
        if rows(client, "SELECT true WHERE NOT pg_is_in_recovery()").await?.is_empty() {
            return Ok(Self::default());
        }
        let mut found = Self { relations: relations(client, disposable).await?, ..Self::default() };
        for row in rows(client, OTHER_DATABASES).await? {
            let name = row.text("datname").to_owned();
            found.databases.push(Unentered { name, has_pages: row.is("has_pages") });
        }
        let slots = rows(client, LOGICAL_SLOTS).await?;
        found.slots.extend(slots.iter().map(|it| it.text("slot_name").to_owned()));
        found.databases.retain(|it| !disposable.contains(&it.name));
        found.slots.retain(|it| !disposable.contains(it));
        Ok(found)
    }

    pub(crate) fn findings(self) -> Vec<Finding> {
        let Self { mut relations, databases, slots } = self;
        let databases = databases.iter().filter(|it| it.has_pages);
        relations.extend(databases.map(|it| format!("those of the database {}", it.name)));
        let finding = |what: &str, names: &[String], remedy: &str| Finding {
            severity: Severity::StaysBehind,
            text: format!("a move would {what}: {}", names[..names.len().min(NAMED)].join(", ")),
            advice: format!(
                "{remedy}. To accept the loss, name them in `disposable` in agent.toml on both hosts, and restart the agents"
            ),
        };
        let mut findings = Vec::new();
        if !relations.is_empty() {
            let remedy = "run ALTER TABLE … SET LOGGED, or TRUNCATE a table that is empty";
            findings.push(finding("reset these unlogged tables and sequences", &relations, remedy));
        }
        if !slots.is_empty() {
            let remedy = "drop them, or from PostgreSQL 17 on, create them with `failover`";
            findings.push(finding("leave these logical slots behind", &slots, remedy));
        }
        findings
    }

    /// Returns the finding for a primary that could not be asked. No planned move may rest on a guess.
    pub(crate) fn unknown(EngineError(why): EngineError) -> Vec<Finding> {
        let text = format!("the agent cannot tell what a move would leave behind: {why}");
        vec![Finding { severity: Severity::StaysBehind, text, advice: "correct that".to_owned() }]
    }
}

impl Server {
    /// Also enters the other databases with unlogged relations, as far as `pg_hba.conf` allows.
    pub(super) async fn left_behind(&self, client: &Client) -> Result<Vec<Finding>> {
        let disposable = &self.settings.disposable;
        let mut found = LeftBehind::find(client, disposable).await?;
        for database in std::mem::take(&mut found.databases) {
            let Ok(session) = self.enter_local(&database.name).await else {
                found.databases.push(database);
                continue;
            };
            let names = relations(&session.client, disposable).await?;
            found.relations.extend(names.iter().map(|it| format!("{it} in {}", database.name)));
        }
        Ok(found.findings())
    }
}
