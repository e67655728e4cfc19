//! Hands the groups with files to the other plane before their host shuts down, and a database after an update.
//!
//! The agent starts a unit that does nothing, and comes after the application, the agent and its neighbours. systemd
//! therefore stops it before them, and its stop command asks for a planned move.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use biplane_api::client::ApiClient;
use biplane_api::{HandOverBody, HandOverCause};
use biplane_kernel::controller::RouteTable;
use biplane_model::GroupName;
use biplane_net::program::{HANDING_OVER, command};
use futures_util::future::join_all;
use serde::de::IgnoredAny;
use tokio::time::{sleep, timeout};

use super::database::Database;
use super::files::FileStore;
use super::{AgentError, access};
use crate::config::AgentSettings;
use crate::limits::{AGENT_POLL_EVERY, LEASE_REPEATED};

const UNIT: &str = "biplane-hand-over.service";
const UNITS: &str = "/run/systemd/system";
/// Time for the move. The shutdown then goes on.
const WITHIN: Duration = Duration::from_secs(90);
/// The shortest and the longest time between two attempts to move a primary for an update.
const UPDATE_RETRY: (Duration, Duration) = (Duration::from_secs(10), Duration::from_hours(6));

/// Returns whether systemd is shutting this host down.
pub(super) async fn is_shutting_down() -> bool {
    let asked = command("systemctl").arg("is-system-running").kill_on_drop(true).output();
    matches!(timeout(Duration::from_secs(1), asked).await, Ok(Ok(it)) if it.stdout.starts_with(b"stopping"))
}

/// Returns whether systemd stops this process's unit, and does not restart it.
pub(super) async fn is_stopped_for_good() -> bool {
    if std::env::var_os("INVOCATION_ID").is_none() {
        return false;
    }
    let cgroups = std::fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let Some(unit) = cgroups.split(['/', '\n']).rfind(|it| it.ends_with(".service")) else {
        return false;
    };
    let jobs = timeout(
        Duration::from_secs(1),
        super::units::systemctl(&["list-jobs", "--no-legend"], [unit]),
    )
    .await;
    matches!(jobs, Ok(Ok(jobs)) if jobs.split_whitespace().nth(2) == Some("stop"))
}

/// Returns one word of a unit's command.
pub(super) fn quoted(path: &Path) -> String {
    serde_json::Value::from(path.to_string_lossy())
        .to_string()
        .replace('%', "%%")
        .replace('$', "$$")
}

fn unit_text(settings: &AgentSettings, program: &Path, file: &Path) -> String {
    let mut after = BTreeSet::from(
        ["biplane-agent", "biplane-controller", "biplane-database-agent", "biplane-gateway"]
            .map(|it| format!("{it}.service")),
    );
    for FileStore { group, .. } in FileStore::all(settings) {
        after.extend(settings.applications.get(&group).into_iter().flat_map(|it| it.units.clone()));
        after.extend(settings.units_of_stores(&group));
    }
    format!(
        "# Written by Biplane's agent.\n[Unit]\nDescription=Biplane's hand-over before a shutdown\nAfter={}\n\
         [Service]\nType=oneshot\nRemainAfterExit=yes\nExecStop={} agent --hand-over {}\nTimeoutStopSec={}\n",
        Vec::from_iter(after).join(" "),
        quoted(program),
        quoted(file),
        WITHIN.as_secs() + 10,
    )
}

/// Starts the unit, if the agent has files and runs under systemd.
pub(super) async fn install(settings: Arc<AgentSettings>, file: std::path::PathBuf) {
    if FileStore::all(&settings).is_empty() || std::env::var_os("NOTIFY_SOCKET").is_none() {
        return;
    }
    let installed = async {
        let text = unit_text(&settings, &std::env::current_exe()?, &std::path::absolute(file)?);
        let path = Path::new(UNITS).join(UNIT);
        if std::fs::read_to_string(&path).ok().as_ref() != Some(&text) {
            std::fs::write(path, text)?;
            command("systemctl").arg("daemon-reload").output().await?;
        }
        let started = command("systemctl").args(["start", "--no-block", UNIT]).output().await?;
        let why = || std::io::Error::other(String::from_utf8_lossy(&started.stderr).into_owned());
        started.status.success().then_some(()).ok_or_else(why)
    };
    if let Err(error) = installed.await {
        tracing::warn!("cannot start {UNIT}, so a shutdown of this host is a failover: {error}");
    }
}

/// The unit's stop command. If a group stays, the agent still sends its last copy before it exits.
///
/// # Errors
/// Fails if the agent's token or CA certificate cannot be read.
pub async fn hand_over(settings: &AgentSettings) -> Result<(), AgentError> {
    if !is_shutting_down().await {
        return Ok(());
    }
    let client = access::client(settings, LEASE_REPEATED)?;
    if let Err(error) = std::fs::write(HANDING_OVER, "") {
        tracing::warn!("cannot write {HANDING_OVER}, so nothing is handed over: {error}");
        return Ok(());
    }
    let groups = BTreeSet::from_iter(FileStore::all(settings).into_iter().map(|it| it.group));
    let moves = groups.iter().map(async |group| {
        let moved =
            timeout(WITHIN, move_away(settings, &client, group, HandOverCause::Shutdown)).await;
        if let Err(why) =
            moved.unwrap_or_else(|_| Err(format!("the move has not ended within {WITHIN:?}")))
        {
            tracing::warn!(%group, "the group was not handed over: {why}");
        }
    });
    join_all(moves).await;
    Ok(())
}

/// Has a primary restarted after an update of its program, by a planned move. Runs until the future is dropped.
pub(super) async fn keep_updating(
    settings: Arc<AgentSettings>,
    group: GroupName,
    database: Arc<Database>,
) {
    let mut pause = UPDATE_RETRY.0;
    loop {
        sleep(pause).await;
        if !database.needs_move_for_update() {
            pause = UPDATE_RETRY.0;
            continue;
        }
        let moved = async {
            let client =
                access::client(&settings, LEASE_REPEATED).map_err(|error| error.to_string())?;
            move_away(&settings, &client, &group, HandOverCause::Update).await
        };
        if let Ok(Err(why)) = timeout(WITHIN, moved).await {
            tracing::warn!(%group, "the primary keeps running a program that an update has replaced: {why}");
        }
        pause = (pause * 2).min(UPDATE_RETRY.1);
    }
}

async fn move_away(
    settings: &AgentSettings,
    client: &ApiClient,
    group: &GroupName,
    cause: HandOverCause,
) -> Result<(), String> {
    let mut has_asked = false;
    loop {
        let table: RouteTable =
            client.get_json("/v1/routes").await.map_err(|error| error.to_string())?;
        let Some(entry) = table.leases.get(group) else { return Ok(()) };
        let is_moving = entry.plane.is_none()
            || entry.processes.is_some_and(|it| it.awaited_by.is_some())
            || entry.database.as_ref().is_some_and(|it| it.catch_up.is_some());
        match entry.plane.as_ref() == Some(&settings.plane) {
            _ if is_moving => sleep(AGENT_POLL_EVERY).await,
            false => return Ok(()),
            true if has_asked => {
                return Err("the move was called off; `biplane explain last` says why".to_owned());
            }
            true => {
                tracing::info!(%group, "this host hands the group over, because it {cause}");
                let (path, body) = (
                    format!("/v1/groups/{group}/hand-over"),
                    HandOverBody { plane: settings.plane.clone(), cause },
                );
                client
                    .post_json::<_, IgnoredAny>(&path, &body, None)
                    .await
                    .map_err(|error| error.to_string())?;
                has_asked = true;
                // The table of another controller can be a moment behind.
                sleep(Duration::from_secs(1)).await;
            }
        }
    }
}
