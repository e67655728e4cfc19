//! Checks whether a switchover and a rejoin would work, in both directions.

use std::time::Duration;

use biplane_model::MaxLoss;
use tokio::time::timeout;

use super::session::{Row, Session};
use super::synchronous::{is_foreign, weak_commit_levels};
use super::{Result, Server, files};
use crate::engine::{EngineError, Finding, Severity, Topology};
use crate::tool;

/// The oldest major version of PostgreSQL that can change its primary without a restart.
const OLDEST_MAJOR: u32 = 13;

/// The `wal_keep_size` below which the preflight warns, in megabytes.
const ADVISED_WAL_KEEP_MB: u64 = 1_024;

/// Time in which all preflight checks of PostgreSQL must end.
const PREFLIGHT_TIME: Duration = Duration::from_secs(40);

const PROGRAMS: [&str; 5] = ["pg_controldata", "pg_waldump", "pg_rewind", "pg_basebackup", "psql"];

/// A standby does not start with a lower value of these than its primary has.
const CAPACITIES: [&str; 5] = [
    "max_connections",
    "max_wal_senders",
    "max_worker_processes",
    "max_prepared_transactions",
    "max_locks_per_transaction",
];

const FACTS: &str = "
    SELECT pg_is_in_recovery() AS standby,
           (SELECT system_identifier FROM pg_control_system()) AS system,
           current_setting('server_version_num')::int / 10000 AS major,
           current_setting('data_checksums') = 'on' OR current_setting('wal_log_hints') = 'on'
               AS hints,
           current_setting('full_page_writes') AS full_pages,
           current_setting('fsync') AS fsync,
           current_setting('hot_standby') AS hot_standby,
           current_setting('wal_level') <> 'minimal'
               AND current_setting('max_wal_senders')::int >= 3 AS sends,
           (SELECT setting FROM pg_settings WHERE name = 'wal_keep_size') AS keep_mb,
           current_setting('recovery_min_apply_delay') <> '0' AS delayed,
           current_setting('synchronous_standby_names') AS waits_for,
           current_setting('config_file') AS config_file,
           EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming') AS receives,
           EXISTS (SELECT FROM pg_stat_replication WHERE state IN ('streaming', 'catchup'))
               AS has_standby,
           (SELECT string_agg(slot_name, ', ') FROM pg_replication_slots WHERE NOT active
               AND current_setting('max_slot_wal_keep_size', true) = '-1') AS idle_slots,
           (SELECT string_agg(name, ', ') FROM pg_settings WHERE source = 'command line'
               AND name NOT IN ('config_file', 'data_directory')) AS options";

#[derive(Debug, Default)]
struct Findings(Vec<Finding>);

impl Findings {
    fn add(&mut self, severity: Severity, text: impl Into<String>, advice: &str) {
        self.0.push(Finding { severity, text: text.into(), advice: advice.to_owned() });
    }

    fn pass(&mut self, text: impl Into<String>) {
        self.add(Severity::Ok, text, "");
    }

    /// Adds an error if `result` is one.
    fn require<T>(&mut self, result: Result<T>, advice: &str) -> Option<T> {
        result.map_err(|error| self.add(Severity::Error, error.0, advice)).ok()
    }
}

impl Server {
    pub(super) async fn preflight(&self, topology: &Topology) -> Vec<Finding> {
        let mut findings = Findings::default();
        let ended = timeout(PREFLIGHT_TIME, self.check(topology, &mut findings)).await;
        let ended = ended.unwrap_or_else(|_| Err(EngineError("a server did not answer".into())));
        findings.require(ended, "correct this, and repeat the check");
        findings.0
    }

    async fn check(&self, topology: &Topology, findings: &mut Findings) -> Result<()> {
        let user = &self.settings.login.user;
        let access = format!(
            "check the password, and let pg_hba.conf on both servers admit {user} from both hosts \
             and from 127.0.0.1, for the database {} and for replication",
            self.settings.database
        );
        self.check_start(findings).await;
        let other = findings.require(self.connect_to(&topology.other).await, &access);
        let programs = match &other {
            Some(other) if self.is_empty()? => {
                if self.connect_to(&topology.own).await.is_ok() {
                    let text = format!(
                        "a server runs at {}, but the data directory is empty",
                        topology.own
                    );
                    findings.add(
                        Severity::Error,
                        text,
                        "correct `data_dir` or `plane` in agent.toml",
                    );
                } else {
                    let advice = "the agent will fill it with a copy of the primary";
                    findings.add(Severity::Warning, "the data directory is empty", advice);
                }
                self.programs_of(other.row(FACTS).await?.get("major")?)?
            }
            _ => self.programs()?,
        };
        let directory = programs.directory.display();
        match PROGRAMS.iter().find(|name| !programs.directory.join(name).is_file()) {
            Some(name) => {
                let advice = "install PostgreSQL's server and client programs, or set `bin_dir`";
                findings.add(Severity::Error, format!("{directory} lacks {name}"), advice);
            }
            None => findings.pass(format!("PostgreSQL's programs are in {directory}")),
        }
        let own = if self.postmaster()?.is_some() {
            findings.require(self.connect_local().await, &access)
        } else {
            let text = "PostgreSQL is not running here, so its settings were not checked";
            findings.add(Severity::Warning, text, "repeat the check when it runs");
            None
        };
        for (address, session) in [(&topology.other, &other), (&topology.own, &own)] {
            if session.is_none() {
                continue;
            }
            match self.try_replication(&programs, address).await {
                Ok(()) => findings.pass(format!("{address} accepts replication from this host")),
                Err(error) if address == &topology.other => {
                    findings.add(Severity::Error, error.0, &access)
                }
                // Only the other host can tell whether it is admitted here.
                Err(error) => {
                    let advice = "run this check on the other host, which must be able to connect";
                    findings.add(Severity::Warning, error.0, advice);
                }
            }
        }
        let mut servers = Vec::new();
        for (is_own, session) in [(true, own), (false, other)] {
            let name = if is_own { "this server" } else { "the other server" };
            let Some(session) = session else { continue };
            if session.setting("is_superuser").await? != "on" {
                let advice = "on the primary, give that role the attribute SUPERUSER";
                findings.add(Severity::Error, format!("{user} is no superuser on {name}"), advice);
                continue;
            }
            let facts = session.row(FACTS).await?;
            check_settings(name, &session, &facts, topology.max_loss, findings).await?;
            if is_own {
                self.check_own_start(&facts, findings);
            }
            servers.push((session, facts));
        }
        if let [own, other] = servers.as_slice() {
            check_pair(own, other, findings).await?;
        }
        Ok(())
    }

    /// Checks that only the agent starts the server. An old primary that starts by itself accepts
    /// writes beside the new one.
    async fn check_start(&self, findings: &mut Findings) {
        let start_conf = self.outside_config_file().map(|file| file.with_file_name("start.conf"));
        if let Some(path) = start_conf
            && let Ok(Some(text)) = files::read_text(&path)
            && text.lines().any(|line| line.split('#').next().map(str::trim) == Some("auto"))
        {
            let advice = format!("replace auto with manual in {}", path.display());
            findings.add(Severity::Error, "PostgreSQL starts when the host boots", &advice);
        }
        let Some(unit) = &self.settings.unit else {
            if std::fs::exists("/run/systemd/system").unwrap_or(false) {
                let text =
                    "without `unit`, PostgreSQL ends when systemd stops the agent that started it";
                findings.add(Severity::Warning, text, "set `unit` in agent.toml");
            }
            return;
        };
        let mut show = tool::command("systemctl");
        show.args(["show", "--property=LoadState,UnitFileState", "--", unit]);
        let advice = "correct `unit` in agent.toml, or remove it";
        let Some(properties) = findings.require(tool::output(&mut show).await, advice) else {
            return;
        };
        let has_line = |wanted| properties.lines().any(|line| line == wanted);
        if !has_line("LoadState=loaded") {
            findings.add(Severity::Error, format!("systemd cannot load {unit}"), advice);
        } else if has_line("UnitFileState=enabled") {
            let advice = format!("run `systemctl disable {unit}`");
            findings.add(Severity::Error, format!("{unit} starts when the host boots"), &advice);
        } else {
            findings.pass(format!("{unit} is not enabled"));
        }
    }

    /// Checks that the agent would start the server as it runs now.
    fn check_own_start(&self, facts: &Row, findings: &mut Findings) {
        let expected = self.outside_config_file().unwrap_or_else(|| self.file("postgresql.conf"));
        let used = facts.text("config_file");
        if expected.canonicalize().ok() != std::fs::canonicalize(used).ok() {
            let text = format!("the server reads {used}, and not {}", expected.display());
            findings.add(Severity::Error, text, "set `config_file` in agent.toml");
        }
        let options = facts.text("options");
        if self.settings.unit.is_none() && !options.is_empty() {
            let text =
                format!("the agent would start the server without its options for {options}");
            findings.add(Severity::Warning, text, "move them to postgresql.conf");
        }
    }
}

async fn check_settings(
    name: &str,
    session: &Session,
    facts: &Row,
    max_loss: MaxLoss,
    findings: &mut Findings,
) -> Result<()> {
    use Severity::{Error, Warning};
    let before = findings.0.len();
    let mut flag = |found: bool, severity, what: &str, advice| {
        if found {
            findings.add(severity, format!("{name} {what}"), advice);
        }
    };
    let old = facts.get::<u32>("major")? < OLDEST_MAJOR;
    flag(old, Error, "is older than PostgreSQL 13", "upgrade both servers");
    let advice = "set wal_level = replica and max_wal_senders = 10, and restart it";
    flag(!facts.is("sends"), Error, "cannot feed a standby and a copy", advice);
    let advice = "set hot_standby = on";
    flag(!facts.is("hot_standby"), Error, "accepts no connections as a standby", advice);
    flag(!facts.is("fsync"), Error, "may lose commits in a crash", "set fsync = on");
    let rewinds = facts.is("hints") && facts.is("full_pages");
    let advice = "set wal_log_hints = on and full_page_writes = on, and restart it";
    flag(!rewinds, Warning, "cannot be rewound, and needs a full copy after a failover", advice);
    let keeps = facts.get("keep_mb").unwrap_or(0);
    let what = format!("keeps only {keeps} MB of WAL for a standby that was away");
    flag(keeps < ADVISED_WAL_KEEP_MB, Warning, &what, "set wal_keep_size = '1GB' or more");
    let advice = "remove recovery_min_apply_delay";
    flag(facts.is("delayed"), Warning, "delays its replay, which slows a promotion", advice);
    let slots = facts.text("idle_slots");
    let what = format!("keeps WAL without limit for unused slots: {slots}");
    flag(!slots.is_empty(), Warning, &what, "drop them, or set max_slot_wal_keep_size");
    let what = "has its own synchronous_standby_names, which a switchover would not keep";
    let advice = "remove it, and set max_loss = \"none\" in the cluster file";
    flag(is_foreign(facts.text("waits_for")), Error, what, advice);
    for level in weak_commit_levels(session).await? {
        let what = format!("has synchronous_commit = {level} for itself, a user or a database");
        let unflushed = ["off", "false", "no", "0"].contains(&level.to_lowercase().as_str());
        let severity = if max_loss == MaxLoss::None { Error } else { Warning };
        let advice = "set it to on: otherwise a failover can lose commits that are not counted";
        flag(max_loss == MaxLoss::None || unflushed, severity, &what, advice);
    }
    if findings.0.len() == before {
        findings.pass(format!("the settings of {name} allow a switchover and a rewind"));
    }
    Ok(())
}

async fn check_pair(
    (own_session, own): &(Session, Row),
    (other_session, other): &(Session, Row),
    findings: &mut Findings,
) -> Result<()> {
    if ["system", "major"].iter().any(|fact| own.text(fact) != other.text(fact)) {
        let advice = "check `endpoints`, or make the standby with pg_basebackup from the primary";
        findings.add(Severity::Error, "the servers are not copies of one database", advice);
        return Ok(());
    }
    for name in CAPACITIES {
        let (here, there) = (own_session.setting(name).await?, other_session.setting(name).await?);
        if here != there {
            let text = format!("{name} is {here} here and {there} on the other server");
            let advice = "use one value: a standby does not run with less than its primary has";
            findings.add(Severity::Error, text, advice);
        }
    }
    let (primary, standby, role) =
        if own.is("standby") { (other, own, "standby") } else { (own, other, "primary") };
    if own.is("standby") == other.is("standby") {
        let advice = "check `endpoints`: one server must be the primary, and the other its standby";
        findings.add(Severity::Error, format!("each of the two servers is a {role}"), advice);
    } else if primary.is("has_standby") && standby.is("receives") {
        findings.pass(format!("this server is the {role}, and replication runs"));
    } else {
        findings.add(Severity::Warning, "the standby does not stream", "see the standby's log");
    }
    Ok(())
}
