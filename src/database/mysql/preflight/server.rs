//! Checks the privileges, settings and plugins of one server.

use biplane_model::ConcernKind;

use super::Findings;
use crate::engine::Severity;
use crate::mysql::concerns;
use crate::mysql::fence::shows_purposes;
use crate::mysql::session::{Failure, Row, Session};
use crate::mysql::snapshot::Snapshot;

/// The privileges that any step needs, by the objects that they are granted on.
const PRIVILEGES: [(&str, &[&str]); 3] = [
    (
        "*.*",
        &[
            "BACKUP_ADMIN",
            "CLONE_ADMIN",
            "CONNECTION_ADMIN",
            "EVENT",
            "PROCESS",
            "RELOAD",
            "REPLICATION CLIENT",
            "REPLICATION SLAVE",
            "REPLICATION_SLAVE_ADMIN",
            "SYSTEM_USER",
            "SYSTEM_VARIABLES_ADMIN",
        ],
    ),
    ("performance_schema.*", &["SELECT"]),
    ("biplane.*", &["CREATE", "DELETE", "INSERT", "SELECT"]),
];

/// A server that has answered.
pub(super) struct Server {
    pub(super) name: String,
    pub(super) session: Session,
    pub(super) variables: Row,
    pub(super) snapshot: Snapshot,
}

impl Server {
    /// Checks a server by itself, and returns it for the checks that need more.
    pub(super) async fn check(
        name: &str,
        session: Result<Session, Failure>,
        is_synchronous: bool,
        findings: &mut Findings,
    ) -> Option<Self> {
        let mut session = findings.require(session)?;
        check_privileges(name, &findings.require(session.rows("SHOW GRANTS").await)?, findings);
        let variables = findings.require(session.variables("SHOW GLOBAL VARIABLES").await)?;
        check_settings(name, &variables, is_synchronous, findings);
        check_plugins(name, &variables, is_synchronous, findings);
        if !findings.require(shows_purposes(&mut session).await)? {
            let advice = "set performance_schema = ON in its option file";
            findings.error(format!("{name} does not show the variables of sessions"), advice);
        }
        let filter = concerns::binlog_filter(&mut session, name, ConcernKind::Error).await;
        let filter = findings.require(filter).flatten();
        findings.0.extend(filter.map(Into::into));
        let snapshot = findings.require(Snapshot::read(&mut session).await)?;
        findings.passed(format!("{name} runs MySQL {} with GTIDs", variables.text("version")));
        Some(Self { name: name.to_owned(), session, variables, snapshot })
    }
}

fn check_privileges(name: &str, grants: &[Row], findings: &mut Findings) {
    let grants: Vec<_> = grants.iter().flat_map(Row::values).collect();
    let mut statements = Vec::new();
    for (object, needed) in PRIVILEGES {
        let is_missing = |privilege: &&str| !grants.iter().any(|it| gives(it, privilege, object));
        let missing: Vec<_> = needed.iter().copied().filter(is_missing).collect();
        if !missing.is_empty() {
            statements.push(format!("GRANT {} ON {object} TO the user", missing.join(", ")));
        }
    }
    if statements.is_empty() {
        findings.passed(format!("the user has all privileges on {name}"));
    } else {
        let advice = format!("on the primary, {}", statements.join("; "));
        findings.error(format!("the user lacks privileges on {name}"), advice);
    }
}

/// Returns whether a line of `SHOW GRANTS` gives `privilege` on `object`.
fn gives(grant: &str, privilege: &str, object: &str) -> bool {
    let parts = grant.strip_prefix("GRANT ").and_then(|rest| rest.split_once(" ON "));
    let Some((privileges, rest)) = parts else { return false };
    let on = rest.split(" TO ").next().unwrap_or_default().replace(['`', '"', '\\'], "");
    (on == "*.*" || on == object)
        && privileges.split(',').any(|it| [privilege, "ALL PRIVILEGES"].contains(&it.trim()))
}

fn check_settings(name: &str, variables: &Row, is_synchronous: bool, findings: &mut Findings) {
    use Severity::{Error, Warning};
    let for_no_loss = if is_synchronous { Error } else { Warning };
    let mut rules = vec![
        (Error, "log_bin", "ON", "it cannot be a source"),
        (Error, "log_replica_updates", "ON", "it cannot pass on what it has received"),
        (Error, "sync_binlog", "1", "a crash can remove transactions that the standby has"),
        (for_no_loss, "innodb_flush_log_at_trx_commit", "1", "a crash can lose commits"),
        (for_no_loss, "relay_log_recovery", "OFF", "a restart discards the relay log"),
        (Error, "replica_skip_errors", "OFF", "it drops transactions that fail as a replica"),
        (Error, "offline_mode", "OFF", "it refuses applications"),
        (Warning, "replica_exec_mode", "STRICT", "the servers' rows can drift apart unnoticed"),
        (Warning, "replica_preserve_commit_order", "ON", "a crashed replica can have gaps"),
        (Warning, "binlog_format", "ROW", "the servers' rows can drift apart"),
    ];
    if is_synchronous {
        rules.push((Warning, "sync_relay_log", "1", "a power cut can lose what it has received"));
    }
    for (severity, variable, wanted, effect) in rules {
        let found = variables.text(variable);
        if variables.has(variable) && found != wanted {
            let text = format!("{name} has {variable} = {found}, so {effect}");
            findings.add(severity, text, format!("set {variable} = {wanted} in its option file"));
        }
    }
}

fn check_plugins(name: &str, variables: &Row, is_synchronous: bool, findings: &mut Findings) {
    let mut plugins = vec![("clone", "mysql_clone", "clone_valid_donor_list")];
    if is_synchronous {
        plugins.push(("rpl_semi_sync_source", "semisync_source", "rpl_semi_sync_source_enabled"));
        plugins.push((
            "rpl_semi_sync_replica",
            "semisync_replica",
            "rpl_semi_sync_replica_enabled",
        ));
    }
    for (plugin, library, _) in plugins.into_iter().filter(|it| !variables.has(it.2)) {
        let advice = format!(
            "run INSTALL PLUGIN {plugin} SONAME '{library}.so' there; \
             on a replica, turn super_read_only off for that statement"
        );
        findings.error(format!("{name} lacks the plugin {plugin}"), advice);
    }
    if variables.is_on("rpl_semi_sync_master_enabled") {
        let advice = "replace rpl_semi_sync_master and rpl_semi_sync_slave by \
             rpl_semi_sync_source and rpl_semi_sync_replica";
        findings.error(format!("{name} uses the old semi-synchronous plugins"), advice);
    }
}
