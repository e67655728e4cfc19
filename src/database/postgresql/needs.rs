//! Checks that a standby's host has what each database needs from it: locales, and the libraries of extensions.
//! Replication works without them, so otherwise their lack would show only after a failover.

use biplane_model::Address;

use super::session::Session;
use super::{Result, Server};
use crate::engine::{Finding, Severity};

/// Maximum number of databases that are entered, the newest first.
const DATABASES: usize = 256;

/// Each row is a statement that fails if the host lacks something, and the name of that.
const PROBES: &str = "
    SELECT DISTINCT format('LOAD %L', probin) AS probe, 'the library ' || probin AS need
      FROM pg_proc JOIN pg_language AS language ON language.oid = prolang WHERE lanname = 'c'
    UNION
    SELECT format('SELECT ''a'' < ''b'' COLLATE %s', objid), 'the collation ' || objid
      FROM (SELECT DISTINCT attcollation::regcollation::text AS objid FROM pg_attribute WHERE attcollation <> 0
            UNION SELECT refobjid::regcollation::text FROM pg_depend WHERE refclassid = 'pg_collation'::regclass) AS used";

fn lack(database: &str, what: &str, advice: &str) -> Finding {
    let text = format!("the database {database} would not work on this standby: {what}");
    Finding { severity: Severity::Error, text, advice: advice.to_owned() }
}

impl Server {
    /// `own` is a session on this host's standby. Only what works on the primary is demanded.
    pub(super) async fn check_needs(
        &self,
        own: &Session,
        primary: &Address,
    ) -> Result<Vec<Finding>> {
        let all = format!(
            "SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2 AND NOT datistemplate ORDER BY oid DESC LIMIT {DATABASES}"
        );
        let mut findings = Vec::new();
        for row in own.rows(&all).await? {
            findings.extend(self.first_lack(row.text("datname"), primary).await);
        }
        Ok(findings)
    }

    async fn first_lack(&self, database: &str, primary: &Address) -> Option<Finding> {
        let session = match self.enter_local(database).await {
            Ok(session) => session,
            // pg_hba.conf may admit the agent to only one database, which says nothing about the application.
            Err(error) if error.0.contains("pg_hba.conf") => return None,
            Err(error) => {
                self.enter_at(primary, database).await.ok()?;
                let advice = "give this host the locales of the other one, and run `biplane database restart`";
                return Some(lack(database, error.0.rsplit("PostgreSQL says: ").next()?, advice));
            }
        };
        // The database may have been dropped meanwhile.
        for row in session.rows(PROBES).await.ok()? {
            let probe = row.text("probe");
            if session.run(probe).await.is_err()
                && self.enter_at(primary, database).await.ok()?.run(probe).await.is_ok()
            {
                let advice = "install the extensions and locales of the other host here, and give both the same shared_preload_libraries";
                return Some(lack(
                    database,
                    &format!("it cannot use {}", row.text("need")),
                    advice,
                ));
            }
        }
        None
    }
}
