//! Saves the baselines that the plane comparison has learned, so that they survive a restart, and
//! exports them as metrics.
//!
//! The file is a cache. Without it, the controller learns again.

use std::io::{ErrorKind, Read as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use biplane_files::write_through;
use biplane_io::telemetry::{LABELLED_GROUPS, record_comparison};
use biplane_kernel::controller::{Learned, View};
use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior, interval};

use crate::limits::{GAUGES_EVERY, LEARNED_BYTES, LEARNED_SAVED_EVERY};

/// The file's name in the data directory.
const FILE: &str = "comparison.json";

/// Returns the state that an earlier process saved, or an empty one if the file is missing or
/// unreadable.
pub(crate) fn load(data_dir: &Path) -> Arc<Learned> {
    let file = data_dir.join(FILE);
    let mut bytes = Vec::new();
    let read =
        std::fs::File::open(&file).and_then(|it| it.take(LEARNED_BYTES).read_to_end(&mut bytes));
    let learned = match read {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Learned::default()),
        Err(error) => Err(error.to_string()),
        Ok(_) => Learned::from_json(&bytes).map_err(|error| error.to_string()),
    };
    Arc::new(learned.unwrap_or_else(|why| {
        tracing::warn!(
            "cannot read {}: {why}. The comparison of the planes learns again",
            file.display()
        );
        Learned::default()
    }))
}

/// Writes the file. A failure is logged.
pub(crate) async fn save(data_dir: &Path, learned: Arc<Learned>) {
    let file = data_dir.join(FILE);
    let write = move || {
        if let Err(error) = write_through(&file, &file.with_extension("new"), &learned.to_json()) {
            tracing::warn!(
                "cannot write {}: {error}. After a restart, the comparison of the planes learns again",
                file.display()
            );
        }
    };
    // The closure logs its own failure.
    let _ = tokio::task::spawn_blocking(write).await;
}

/// Updates the gauges after each comparison window and saves periodically, until the future is
/// dropped.
pub(crate) async fn save_periodically(
    data_dir: PathBuf,
    views: watch::Receiver<Option<Arc<View>>>,
) {
    let mut turn = interval(GAUGES_EVERY);
    turn.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut shown = None;
    let mut saved = Instant::now();
    loop {
        turn.tick().await;
        let Some(view) = views.borrow().clone() else { continue };
        if shown.replace(view.learned.revision()) == Some(view.learned.revision()) {
            continue;
        }
        record_comparison(view.comparisons().take(LABELLED_GROUPS));
        if saved.elapsed() >= LEARNED_SAVED_EVERY {
            saved = Instant::now();
            save(&data_dir, Arc::clone(&view.learned)).await;
        }
    }
}
