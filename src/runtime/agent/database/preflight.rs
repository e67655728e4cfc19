//! Checks whether the databases of an agent could switch over and rejoin. It takes no lock and
//! changes nothing, so it works beside a running agent, and before one has run.

use std::path::PathBuf;
use std::sync::Arc;

use biplane_api::client::ApiError;
use biplane_database::{EngineSettings, Finding, Severity};
use biplane_io::agent::DatabaseFiles;
use biplane_kernel::controller::RouteTable;
use biplane_kernel::lease::{DatabaseEntry, HookKind, LeaseEntry};
use biplane_model::{Address, DatabaseRole, DatabaseState, EngineKind, GroupName, ServiceName};

use crate::config::AgentSettings;

use super::{Database, mismatch};
use crate::agent::hooks::HookRunner;
use crate::agent::{AgentError, access};
use crate::clock::Clock;
use crate::limits::LEASE_REPEATED;

/// An error that prevents all checks.
#[derive(Debug, thiserror::Error)]
pub enum PreflightError {
    /// The agent's token or CA certificate cannot be read.
    #[error(transparent)]
    Access(#[from] AgentError),
    /// No controller gave the cluster's settings.
    #[error(transparent)]
    Api(#[from] ApiError),
    /// The engine's temporary directory cannot be created.
    #[error("cannot create {}: {why}; set TMPDIR to a writable directory", dir.display())]
    Directory { dir: PathBuf, why: std::io::Error },
}

/// Returns the findings about each database of the agent.
///
/// # Errors
/// Fails if the cluster's settings cannot be read with the agent's token.
pub async fn preflight(
    settings: &AgentSettings,
) -> Result<Vec<(ServiceName, Vec<Finding>)>, PreflightError> {
    let table: RouteTable =
        access::client(settings, LEASE_REPEATED)?.get_json("/v1/routes").await?;
    let hooks = Arc::new(HookRunner::unrecorded(Arc::new(settings.clone())));
    let groups = crate::agent::group::open(settings, &hooks, |_| true);
    let mut all = Vec::new();
    for (group, own) in &settings.databases {
        // A directory that this user created in `data_dir` might be closed to the agent.
        let is_new = !DatabaseFiles::new(&settings.data_dir, group).engine_dir().is_dir();
        let scratch = (is_new && own.engine.is_some()).then(Scratch::create).transpose()?;
        let directory = scratch.as_ref().map(|it| it.0.clone());
        let Some(parts) = groups.get(group) else { continue };
        let Some(database) =
            Database::open(settings, group, &hooks, Arc::clone(&parts.lease), directory)
        else {
            continue;
        };
        let mut findings = check(settings, &database, table.leases.get(group)).await;
        if let Some(units) = parts.units() {
            findings.extend(units.preflight().await.err().map(|why| problem(&why)));
        }
        all.push((own.name.clone(), findings));
    }
    // The cluster file may have a database in a group for which `agent.toml` has plain hooks.
    for group in settings.groups.keys().filter(|group| !settings.databases.contains_key(*group)) {
        let Some(entry) = table.leases.get(group) else { continue };
        if let (Some(cluster), Some(why)) = (&entry.database, mismatch(settings, group, entry)) {
            all.push((cluster.name.clone(), vec![problem(&why)]));
        }
    }
    Ok(all)
}

async fn check(
    settings: &AgentSettings,
    database: &Database,
    entry: Option<&LeaseEntry>,
) -> Vec<Finding> {
    let group = &database.group;
    if let Some(why) = entry.and_then(|entry| mismatch(settings, group, entry)) {
        return vec![problem(&why)];
    }
    database.follow_entry(entry);
    if let Some(concern) = database.unlisted_endpoint() {
        return vec![concern.into()];
    }
    let cluster = entry.and_then(|entry| entry.database.as_deref());
    let (Some(entry), Some(cluster), Ok(topology)) = (entry, cluster, database.topology()) else {
        let text = format!("the cluster has no exclusive group {group}");
        let advice = "add the database to the cluster file, and `biplane config apply` it";
        return vec![finding(Severity::Error, text, advice)];
    };
    let engine =
        format!("the cluster file and agent.toml both say \"{}\"", cluster.engine.as_str());
    let mut findings = vec![finding(Severity::Ok, engine, "")];
    findings.extend(check_listener(settings, cluster));
    let state = database.state().await;
    findings.push(check_role(settings, entry, cluster.adopted, &state));
    let engine = settings.databases.get(group).and_then(|own| own.engine.as_ref());
    if let Some(EngineSettings::Patroni(patroni)) = engine {
        findings.extend(check_other_controllers(patroni.api.len(), entry.keep));
    }
    match &database.engine {
        Some(engine) => findings.extend(engine.preflight(&topology).await),
        None => findings.extend(check_hooks(database, group)),
    }
    let mut concerns = state.concerns;
    concerns.retain(|it| findings.iter().all(|known| known.text != it.text));
    findings.extend(concerns.into_iter().map(Finding::from));
    findings
}

fn check_listener(settings: &AgentSettings, cluster: &DatabaseEntry) -> Option<Finding> {
    let (listen, address) = (settings.listen?, cluster.agents.get(&settings.plane)?);
    let (port, is_remote) = match address {
        Address::Socket(address) => (address.port(), !address.ip().is_loopback()),
        Address::Named(name) => (name.port, name.host.as_str() != "localhost"),
    };
    if port == listen.port() && !(is_remote && listen.ip().is_loopback()) {
        return Some(finding(Severity::Ok, format!("the agent listens for {address}"), ""));
    }
    let text = format!("the agent listens at {listen}, but the other plane asks at {address}");
    let advice = "correct `listen` in agent.toml or `agents` in the cluster file, unless a port is forwarded";
    // A load balancer on the host of a member needs another port than that member's agent.
    let severity =
        if cluster.engine == EngineKind::Patroni { Severity::Warning } else { Severity::Error };
    Some(finding(severity, text, advice))
}

fn check_role(
    settings: &AgentSettings,
    entry: &LeaseEntry,
    adopted: bool,
    state: &DatabaseState,
) -> Finding {
    let note = state.note.as_ref().map(|note| format!(" ({note})")).unwrap_or_default();
    let role = format!("this server's role is {}{note}", state.role.as_str());
    let Some(active) = &entry.plane else {
        let text = format!("{role}, and a switchover is in progress");
        return finding(Severity::Warning, text, "check again when it has ended");
    };
    let text = format!("{role}, and {active} is the active plane");
    let advice = match (state.role, *active == settings.plane) {
        (DatabaseRole::Primary, true) | (DatabaseRole::Standby, false) => {
            return finding(Severity::Ok, text, "");
        }
        (DatabaseRole::Unknown | DatabaseRole::Unresponsive, _) => {
            "make sure that the agent can query the server"
        }
        (DatabaseRole::Forked, _) => {
            "review its extra transactions, then run `biplane database rejoin`"
        }
        (DatabaseRole::Stopped | DatabaseRole::Rejoining, false) => {
            return finding(
                Severity::Warning,
                text,
                "the agent makes it a standby: check again then",
            );
        }
        _ if adopted => "start the agent, and follow `biplane status`",
        (DatabaseRole::Primary | DatabaseRole::Standby, _) => {
            "if `preferred_plane` was wrong, start both agents, which leave the servers as they are, and \
             `biplane switch` to the primary's plane. Changing `preferred_plane` does not move the group"
        }
        _ => "start the primary",
    };
    finding(Severity::Error, text, advice)
}

/// The end of a lease proves nothing about Patroni members that outlive the agent's host. `keep` is
/// whether a failover waits for a confirmation instead.
fn check_other_controllers(controllers: usize, keep: bool) -> Option<Finding> {
    let text = "if only this host fails, a leader on another member keeps writing after a failover";
    let advice = "run an agent on every member, as docs/guides/patroni.md shows, or give the group lease = { on_loss = \"keep\" }";
    (controllers > 1 && !keep).then(|| finding(Severity::Warning, text.to_owned(), advice))
}

fn check_hooks(database: &Database, group: &GroupName) -> Vec<Finding> {
    let missing = database.hooks.missing(group);
    let missing =
        missing.map(|why| finding(Severity::Error, why, "correct the path in agent.toml"));
    let unmarked = (!database.can(HookKind::Mark)).then(|| {
        let text = "there is no hook `mark`, so a drill cannot prove that no write is lost";
        finding(Severity::Warning, text.to_owned(), "add the hook to agent.toml")
    });
    missing.into_iter().chain(unmarked).collect()
}

fn finding(severity: Severity, text: String, advice: &str) -> Finding {
    Finding { severity, text, advice: advice.to_owned() }
}

/// Converts a message of the form `problem: advice`.
fn problem(message: &str) -> Finding {
    let (text, advice) = message.split_once(": ").unwrap_or((message, ""));
    finding(Severity::Error, text.to_owned(), advice)
}

/// A temporary directory, which is removed when this value is dropped.
struct Scratch(PathBuf);

impl Scratch {
    fn create() -> Result<Self, PreflightError> {
        let dir = std::env::temp_dir().join(format!("biplane-check-{:x}", Clock.seed()));
        match std::fs::create_dir(&dir) {
            Ok(()) => Ok(Self(dir)),
            Err(why) => Err(PreflightError::Directory { dir, why }),
        }
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patroni_site_with_several_members_is_warned_of_a_lease_that_expires() {
        assert!(check_other_controllers(2, false).is_some());
        assert!(check_other_controllers(2, true).is_none());
        assert!(check_other_controllers(1, false).is_none());
    }
}
