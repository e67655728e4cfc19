//! Recovery from a full disk. The store accepts no more writes until it is reopened, so the
//! controller keeps serving what it knows and waits for free space. It then exits, so that its
//! supervisor restarts it.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;
use std::time::Duration;

use biplane_storage::STORE_FILE;
use tokio::sync::watch;

use crate::limits::{FREE_SPACE_POLL_EVERY, ROOM_BYTES};

/// A temporary file that is written to test for free space.
const PROBE_FILE: &str = "room.probe";

/// Waits until the disk has been full and has space again. Never returns if the disk never fills
/// up.
pub(crate) async fn wait_for_space_after_full(data_dir: &Path, mut full: watch::Receiver<bool>) {
    if full.wait_for(|full| *full).await.is_err() {
        std::future::pending::<()>().await;
    }
    wait(data_dir, FREE_SPACE_POLL_EVERY).await;
}

/// Polls at intervals of `pause` until there is space.
async fn wait(data_dir: &Path, pause: Duration) {
    loop {
        tokio::time::sleep(pause).await;
        let dir = data_dir.to_owned();
        if matches!(
            tokio::task::spawn_blocking(move || has_room(&dir, ROOM_BYTES)).await,
            Ok(Ok(()))
        ) {
            return;
        }
    }
}

/// Checks that a file `more` bytes longer than the store can be written, because a file size limit
/// also counts as a full disk.
fn has_room(dir: &Path, more: usize) -> io::Result<()> {
    let path = dir.join(PROBE_FILE);
    let written = write_probe(&path, fs::metadata(dir.join(STORE_FILE))?.len(), more);
    let removed = fs::remove_file(&path);
    written.and(removed)
}

/// Writes `more` bytes at offset `from`. The file is sparse up to there, so that part takes no
/// space.
fn write_probe(path: &Path, from: u64, more: usize) -> io::Result<()> {
    let mut file = File::create(path)?;
    file.set_len(from)?;
    io::Seek::seek(&mut file, io::SeekFrom::End(0))?;
    let block = [0xb1_u8; 64 << 10];
    for at in (0..more).step_by(block.len()) {
        file.write_all(&block[..block.len().min(more - at)])?;
    }
    file.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn space_probe_detects_unwritable_directory_and_leaves_no_file() {
        let dir = tempfile::tempdir().unwrap();
        assert!(has_room(dir.path(), 1).is_err(), "there is no store");
        fs::write(dir.path().join(STORE_FILE), [1; 5000]).unwrap();
        has_room(dir.path(), ROOM_BYTES).unwrap();
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
        fs::create_dir(dir.path().join(PROBE_FILE)).unwrap();
        assert!(has_room(dir.path(), 1).is_err(), "it cannot be written");
    }

    #[tokio::test]
    async fn wait_ends_only_after_full_disk_has_space_again() {
        let dir = tempfile::tempdir().unwrap();
        let (reported, full) = watch::channel(false);
        let short = Duration::from_millis(20);
        assert!(
            tokio::time::timeout(short, wait_for_space_after_full(dir.path(), full)).await.is_err()
        );
        drop(reported);
        let path = dir.path().to_owned();
        let waits = tokio::spawn(async move { wait(&path, Duration::from_millis(5)).await });
        tokio::time::sleep(short).await;
        assert!(!waits.is_finished(), "it cannot write there");
        fs::write(dir.path().join(STORE_FILE), [1; 5000]).unwrap();
        tokio::time::timeout(Duration::from_secs(20), waits).await.unwrap().unwrap();
    }
}
