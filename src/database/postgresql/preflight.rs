//! Checks whether a switchover and a rejoin would work, in both directions.

use std::time::Duration;

use biplane_model::{ConcernKind, MaxLoss};
use tokio::time::timeout;

use super::control::CAPACITIES;
use super::session::{Row, Session, failure};
use super::survey::survey;
use super::synchronous::{is_foreign, weak_commit_levels};
use super::{Result, Server, concerns, files};
use crate::engine::{EngineError, Finding, Scope, Severity, Topology};
use crate::tool;

/// The oldest major version of PostgreSQL that can change its primary without a restart.
const OLDEST_MAJOR: u32 = 13;

/// The `wal_keep_size` below which the preflight warns, in megabytes.
const ADVISED_WAL_KEEP_MB: u64 = 1_024;

/// Time in which all preflight checks of PostgreSQL must end.
const PREFLIGHT_TIME: Duration = Duration::from_secs(40);

const PROGRAMS: [&str; 5] = ["pg_controldata", "pg_waldump", "pg_rewind", "pg_basebackup", "psql"];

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
           (SELECT string_agg(slot_name, ', ' ORDER BY slot_name) FROM pg_replication_slots AS slot
             WHERE NOT active AND slot_name <> 'biplane_standby'
               AND NOT coalesce((to_jsonb(slot) ->> 'synced')::bool, false)
               AND (pg_is_in_recovery() OR current_setting('max_slot_wal_keep_size', true) = '-1'))
               AS idle_slots,
           (SELECT string_agg(concat(application_name, ' (slot ' || slot_name || ')'), ', '
                              ORDER BY application_name)
                   FILTER (WHERE application_name <> 'biplane_standby')
              FROM pg_stat_replication LEFT JOIN pg_replication_slots ON active_pid = pid
             WHERE slot_type IS DISTINCT FROM 'logical' AND NOT pg_is_in_recovery()
               AND application_name NOT IN ('biplane', 'pg_basebackup')
            HAVING count(*) > 1) AS receivers,
           (SELECT string_agg(slot_name, ', ' ORDER BY slot_name) FROM pg_replication_slots AS slot
             WHERE (to_jsonb(slot) ->> 'failover')::bool AND NOT temporary) AS failover_slots,
           (SELECT string_agg(slot_name, ', ' ORDER BY slot_name) FROM pg_replication_slots
            WHERE NOT temporary AND NOT pg_is_in_recovery() AND slot_name <> 'biplane_standby'
              AND NOT EXISTS (SELECT FROM pg_stat_replication WHERE pid = active_pid AND application_name = 'biplane_standby')
              AND EXISTS (SELECT FROM pg_file_settings WHERE name = 'max_slot_wal_keep_size' AND setting LIKE E'%\\tMB')) AS bound_slots,
           current_setting('restore_command') <> '' AS restores,
           current_setting('recovery_end_command') <> '' AS has_end_command,
           current_setting('archive_mode') AS archive_mode,
           current_setting('archive_library', true) <> '' AS archives_by_library,
           current_setting('wal_level') AS wal_level,
           current_setting('shared_preload_libraries') AS shared_preload_libraries,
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
    pub(super) async fn preflight(&self, topology: &Topology, scope: Scope) -> Vec<Finding> {
        let mut findings = Findings::default();
        let ended = timeout(PREFLIGHT_TIME, self.check(topology, scope, &mut findings)).await;
        let ended = ended.unwrap_or_else(|_| Err(EngineError("a server did not answer".into())));
        findings.require(ended, "correct this, and repeat the check");
        findings.0
    }

    async fn check(
        &self,
        topology: &Topology,
        scope: Scope,
        findings: &mut Findings,
    ) -> Result<()> {
        let user = &self.settings.login.user;
        let access = format!(
            "check the password, and let pg_hba.conf on both servers admit {user} from both hosts \
             and from 127.0.0.1, for the database {} and for replication. \
             If it demands TLS, set `tls` in agent.toml",
            self.settings.database
        );
        self.check_start(findings).await;
        if self.runs_replaced_program() {
            let text = "PostgreSQL runs a program that an update has replaced";
            findings.add(
                Severity::Warning,
                text,
                "its agent restarts a standby. For a primary, run `biplane switch`",
            );
        }
        if let Some(path) = self.directory_set_aside() {
            findings.add(
                Severity::Warning,
                format!("{} takes room beside the data", path.display()),
                "delete it when you no longer need that fork",
            );
        }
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
            if session.is_none() || (scope == Scope::Own && address == &topology.own) {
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
            if is_own || scope == Scope::Both {
                check_settings(name, &session, &facts, topology.max_loss, findings).await?;
            }
            if is_own {
                self.check_own_start(&facts, findings);
                findings.0.extend(self.left_behind(&session.client).await?);
            }
            if is_own && facts.is("standby") {
                findings.0.extend(self.check_needs(&session, &topology.other).await?);
            }
            servers.push((session, facts));
        }
        if let [own, other] = servers.as_slice()
            && (scope == Scope::Both || own.1.is("standby"))
        {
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
        if self.debian_environment().is_none() {
            Self::check_unit_tests_flag(unit, findings).await;
        }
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

    /// Checks that a unit tests for the flag `closed`. Debian's are barred in another way.
    async fn check_unit_tests_flag(unit: &str, findings: &mut Findings) {
        let text = tool::output(tool::command("systemctl").args(["cat", "--", unit])).await;
        let is_it =
            |line: &str| line.starts_with("AssertPathExists=!") && line.ends_with("/closed");
        if text.is_ok_and(|text| !text.lines().any(|line| is_it(line.trim()))) {
            let text = format!("{unit} would start a former primary that has lost its power");
            let advice = format!(
                "with `systemctl edit {unit}`, add to [Unit], for the agent's data_dir and the group: \
                 AssertPathExists=!DATA_DIR/databases/GROUP/engine/closed"
            );
            findings.add(Severity::Warning, text, &advice);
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
    let what = format!("keeps WAL for unused slots: {slots}");
    let advice = if facts.is("standby") {
        "drop them there. The agent does so before they fill the disk"
    } else {
        "drop them, or set max_slot_wal_keep_size"
    };
    flag(!slots.is_empty(), Warning, &what, advice);
    let slots = facts.text("bound_slots");
    let what = format!("gives up these slots before their WAL fills half of its disk: {slots}");
    flag(!slots.is_empty(), Warning, &what, "to choose another bound, set max_slot_wal_keep_size");
    let what = "has a restore_command: a promotion does not use it, and restarts the server if a call hangs";
    flag(
        facts.is("restores") && facts.is("standby"),
        Warning,
        what,
        "give that command a short timeout, or remove it",
    );
    let what = "has a recovery_end_command, for which a promotion waits only one second";
    flag(facts.is("has_end_command"), Warning, what, "let nothing depend on its end");
    let receivers = facts.text("receivers");
    let what = format!("sends WAL to receivers that the agents do not move: {receivers}");
    let advice = "let them connect through a gateway, and create their slots again after a move. A \
         replica can also stay where it is, and follow through the standby";
    flag(!receivers.is_empty(), Warning, &what, advice);
    let by_library = facts.is("archives_by_library") && facts.text("archive_mode") == "on";
    let what = "uses archive_library, so the agent cannot archive its last WAL after a move";
    flag(by_library, Warning, what, "set archive_mode = always on both servers");
    let what = "has its own synchronous_standby_names, which a switchover would not keep";
    let advice = "remove it, and set max_loss = \"none\" in the cluster file";
    flag(is_foreign(facts.text("waits_for")), Error, what, advice);
    for level in weak_commit_levels(session).await? {
        let unflushed = ["off", "false", "no", "0"].contains(&level.to_lowercase().as_str());
        let kind =
            if max_loss == MaxLoss::None { ConcernKind::Error } else { ConcernKind::Warning };
        if max_loss == MaxLoss::None || unflushed {
            findings.0.push(concerns::weak_commits(kind, name, &level).into());
        }
    }
    findings.0.extend(survey(&session.client, name, facts.get("major")?).await?);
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
    if own.is("standby") != other.is("standby") {
        let mut pair = [(own_session, own), (other_session, other)];
        pair.sort_by_key(|(_, facts)| facts.is("standby"));
        let [(primary_session, primary), (standby_session, standby)] = pair;
        check_capacities(primary_session, standby_session, findings).await?;
        check_likeness(primary, standby, findings);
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

/// Checks that each server can replay the other's WAL. A move restarts the primary, which then has
/// the values in its files.
async fn check_capacities(
    primary: &Session,
    standby: &Session,
    findings: &mut Findings,
) -> Result<()> {
    let at_start = "SELECT coalesce((SELECT setting FROM pg_file_settings WHERE name = $1
        ORDER BY seqno DESC LIMIT 1), current_setting($1))";
    for name in CAPACITIES.iter().map(|it| it.setting) {
        let next = primary.client.query_one(at_start, &[&name]).await.and_then(|it| it.try_get(0));
        let values =
            [primary.setting(name).await?, next.map_err(failure)?, standby.setting(name).await?];
        let [Ok(now), Ok(next), Ok(on_standby)] = values.map(|it| it.parse::<u64>()) else {
            continue;
        };
        if on_standby < now {
            let text = format!("{name} is {on_standby} on the standby, and {now} on the primary");
            let advice = "raise it on the standby, and restart that: it cannot replay with less";
            findings.add(Severity::Error, text, advice);
        } else if next < on_standby {
            let text = format!(
                "{name} is {on_standby} on the standby, so after a move the old primary could not \
                 replay with its {next}"
            );
            findings.add(Severity::Error, text, "write the same value in the settings of both");
        }
    }
    Ok(())
}

/// Checks that the standby would do as the primary does.
fn check_likeness(primary: &Row, standby: &Row, findings: &mut Findings) {
    if primary.text("archive_mode") != "off" && standby.text("archive_mode") == "off" {
        let text = "the primary archives its WAL, but the standby would not after a move";
        let advice = "give the standby the same archive_mode and archive_command, and restart it";
        findings.add(Severity::Error, text, advice);
    }
    for name in ["wal_level", "shared_preload_libraries"] {
        let (here, there) = (primary.text(name), standby.text(name));
        if here != there {
            let text = format!("{name} is '{here}' on the primary, and '{there}' on the standby");
            findings.add(Severity::Warning, text, "use one value");
        }
    }
    let copied: Vec<_> = standby.text("failover_slots").split(", ").collect();
    let slots = primary.text("failover_slots").split(", ");
    let missing: Vec<_> = slots.filter(|it| !it.is_empty() && !copied.contains(it)).collect();
    if !missing.is_empty() {
        let text = format!("the standby has no copy of the failover slots {}", missing.join(", "));
        let advice = "set sync_replication_slots and hot_standby_feedback to on, on both servers. \
             The copy appears once the consumer has caught up";
        findings.add(Severity::Error, text, advice);
    }
}
