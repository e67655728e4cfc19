//! Writes a backup before a ruleset is raised. After the raise, that backup is the only way to
//! downgrade.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use biplane_files::write_through;
use biplane_kernel::controller::View;
use biplane_kernel::ledger::{Backup, Ledger, PREVIOUS_RULESET};
use biplane_model::WallTime;
use biplane_storage::read_backup;
use tokio::sync::watch;

/// Writes the backup into the data directory once a raise is foreseeable, and
/// again with the last state before the raise. Runs until the controller stops.
pub(crate) async fn back_up_before_upgrade(
    data_dir: PathBuf,
    mut views: watch::Receiver<Option<Arc<View>>>,
) {
    let mut before: Option<Arc<View>> = None;
    while views.changed().await.is_ok() {
        let Some(view) = views.borrow_and_update().clone() else { continue };
        let ruleset = view.ledger.ruleset();
        let was = before.replace(Arc::clone(&view));
        let (next, ledger) = match (was, foreseen(&view)) {
            (Some(was), _) if was.ledger.ruleset() < ruleset && was.cluster.is_some() => {
                (ruleset, Arc::clone(&was.ledger))
            }
            (was, Some(next)) if was.as_deref().and_then(foreseen) != Some(next) => {
                (next, Arc::clone(&view.ledger))
            }
            _ => continue,
        };
        let file = data_dir.join(format!("before-ruleset-{next}.backup"));
        let now = view.wall;
        // `write` logs its own failure.
        let _ =
            tokio::task::spawn_blocking(move || write(&file, Ledger::clone(&ledger), now)).await;
    }
}

/// Returns the ruleset that a leader may put in force at any time. A new cluster has no version to
/// go back to.
fn foreseen(view: &View) -> Option<u32> {
    let ruleset = view.ledger.ruleset();
    if view.cluster.is_some() && ruleset < PREVIOUS_RULESET {
        return Some(PREVIOUS_RULESET);
    }
    view.upgrade.ready.map(|(next, _)| next).filter(|next| *next > ruleset)
}

fn write(file: &Path, ledger: Ledger, now: WallTime) {
    let Some(backup) = Backup::of(ledger, now) else { return };
    // A restarted process reapplies old entries, which must not overwrite a newer backup.
    if read_backup(file).is_ok_and(|kept| kept.header.index >= backup.header.index) {
        return;
    }
    let file_name = file.display();
    let ruleset = backup.header.ruleset;
    match write_through(file, &file.with_extension("new"), &backup.to_bytes()) {
        Ok(()) => {
            tracing::info!("wrote {file_name}: a backup under ruleset {ruleset}, for a downgrade")
        }
        Err(error) => tracing::error!(
            "cannot write {file_name}: {error}. Run `biplane backup FILE` before the upgrade is finished"
        ),
    }
}
