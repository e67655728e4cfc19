//! Watches this controller's cluster file. A changed file is read only to report whether it differs
//! from the active configuration. After a configuration change through the log, the controller
//! rewrites the file, unless an operator has edited it meanwhile. A directory is never written.

use std::fs::{self};
use std::io::{self};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use biplane_config::{ClusterText, Directory};
use biplane_files::{Draft, PRIVATE};
use biplane_kernel::controller::View;
use biplane_kernel::ledger::{Cluster, Ledger};
use tokio::sync::watch;

use crate::limits::CLUSTER_FILE_EVERY;
use crate::node::inbox::Inbox;

type Views = watch::Receiver<Option<Arc<View>>>;

/// The modification time and size of a file, or of a directory and each of its files.
type FileVersion = Vec<(SystemTime, u64)>;

/// The watcher's evidence about whether the file was modified after the last configuration change.
#[derive(Clone, Copy)]
struct Seen {
    /// Whether the file has changed while the configuration has not. This needs no clock.
    edited: bool,
    /// By how many milliseconds this host's clock, which dates the file, is ahead of cluster time.
    clock_ms: i64,
}

/// The result of checking the cluster file.
enum ClusterFileCheck {
    /// The configuration in the file.
    Parsed(Arc<Cluster>),
    /// The file held an earlier configuration, and was updated to this version.
    Written(u64),
    /// The file holds an earlier configuration and cannot be written. Carries the active
    /// configuration and the error.
    Behind(Arc<Cluster>, String),
}

/// Polls the file and notifies the kernel when it changes. Runs until the future is dropped.
pub(crate) async fn watch(file: PathBuf, inbox: Inbox, views: Views) {
    let mut turn = tokio::time::interval(CLUSTER_FILE_EVERY);
    turn.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut last = (polled(&file).await, 0);
    loop {
        turn.tick().await;
        // Without a quorum, this controller's configuration may be stale.
        let in_touch = views.borrow().clone().filter(|view| {
            // Leave the file of a replaced controller alone. The new configuration does not list
            // this controller, and the cluster may still need it to run.
            view.in_quorum && !view.ledger.members().retired.contains_key(&view.member)
        });
        let Some(ledger) = in_touch.map(|view| Arc::clone(&view.ledger)) else { continue };
        let now = (polled(&file).await, ledger.config_version());
        if now == last {
            continue;
        }
        let edited = last.1 == now.1;
        last.clone_from(&now);
        let path = file.clone();
        let own = views.borrow().as_ref().and_then(|view| view.cards.get(&view.member).copied());
        let seen = Seen { edited, clock_ms: own.map_or(0, |own| own.clock_ms) };
        let found =
            tokio::task::spawn_blocking(move || check_and_update(&path, &ledger, seen)).await;
        let shown = file.display();
        let version_now = views.borrow().as_ref().map(|view| view.ledger.config_version());
        match found {
            // The kernel would warn that the file differs from a configuration that came into force
            // meanwhile. The next tick updates the file.
            Ok(Ok(ClusterFileCheck::Parsed(_))) if version_now != Some(now.1) => {}
            Ok(Ok(ClusterFileCheck::Parsed(cluster))) => inbox.cluster_file(cluster),
            Ok(Ok(ClusterFileCheck::Written(version))) => {
                tracing::info!(
                    "{shown} was updated to configuration {version}, which is now in force"
                );
                // Read the new file on the next tick.
                last.0.clear();
            }
            Ok(Ok(ClusterFileCheck::Behind(in_force, why))) => {
                tracing::info!(
                    "{shown} holds an older configuration and cannot be updated ({why}): the cluster's configuration stays in force"
                );
                inbox.cluster_file(in_force);
            }
            Ok(Err(why)) => tracing::warn!("the changed cluster file {shown} is not used: {why}"),
            Err(error) => {
                tracing::error!(%error, "reading the cluster file ended in a panic: this is a bug")
            }
        }
    }
}

async fn polled(file: &Path) -> FileVersion {
    let file = file.to_owned();
    tokio::task::spawn_blocking(move || file_version(&file)).await.unwrap_or_default()
}

fn file_version(file: &Path) -> FileVersion {
    let inside =
        if file.is_dir() { Directory::files(file).unwrap_or_default() } else { Vec::new() };
    let all = inside.iter().map(PathBuf::as_path).chain([file]);
    let found = all.filter_map(|file| fs::metadata(file).ok());
    found.filter_map(|found| Some((found.modified().ok()?, found.len()))).collect()
}

fn check_and_update(file: &Path, ledger: &Ledger, seen: Seen) -> Result<ClusterFileCheck, String> {
    let own = ClusterText::read(file).map_err(|error| error.to_string())?;
    let read = |text: &ClusterText| {
        let checked = text.parse().map_err(|faults| faults.to_string())?;
        Ok::<_, String>(Arc::new(checked.cluster))
    };
    let Some(newer) = newer(file, own.text(), ledger, seen) else {
        return read(&own).map(ClusterFileCheck::Parsed);
    };
    match replace(file, newer) {
        Ok(()) => Ok(ClusterFileCheck::Written(ledger.config_version())),
        Err(error) => {
            let in_force = read(&ClusterText::of_file(file, newer.to_owned()))?;
            Ok(ClusterFileCheck::Behind(in_force, error.to_string()))
        }
    }
}

/// Returns the active configuration's text if the file holds an earlier configuration and has not
/// been modified since the change.
fn newer<'a>(file: &Path, text: &str, ledger: &'a Ledger, seen: Seen) -> Option<&'a str> {
    let kept = ledger.configs();
    let in_force = kept.get(&ledger.config_version())?;
    let earlier = kept.range(..ledger.config_version()).any(|(_, earlier)| earlier.text == text);
    let (changed, _) = file_version(file).into_iter().max()?;
    let changed = changed.duration_since(UNIX_EPOCH).ok()?.as_millis();
    let untouched =
        !seen.edited && changed < u128::from(in_force.at.0.saturating_add_signed(seen.clock_ms));
    (text != in_force.text && earlier && untouched).then_some(in_force.text.as_str())
}

/// Replaces the file atomically, preserving its owner and mode.
fn replace(file: &Path, text: &str) -> io::Result<()> {
    if file.is_dir() {
        return Err(io::ErrorKind::IsADirectory.into());
    }
    let file = fs::canonicalize(file)?;
    let next = file.with_extension(format!("new-{}", std::process::id()));
    let draft = Draft::create(&next, PRIVATE)?;
    draft.copy_access(&fs::metadata(&file)?)?;
    draft.replace(&file, text.as_bytes())
}
