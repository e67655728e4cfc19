//! A node whose disk was full. Its store takes no more writes until it is opened anew, so it shows what it knows and waits until there is
//! room again; then its process ends, and whoever supervises it starts it again.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;
use std::time::Duration;

use biplane_edge::storage::STORE_FILE;
use tokio::sync::watch;

use super::limits::{ROOM_BYTES, ROOM_LOOK};

/// What is written to see whether there is room. It is removed at once.
const PROBE_FILE: &str = "room.probe";

/// Waits until the disk was full and has room again; for ever where it never is.
pub(super) async fn again(data_dir: &Path, mut full: watch::Receiver<bool>) {
    if full.wait_for(|full| *full).await.is_err() {
        std::future::pending::<()>().await;
    }
    wait(data_dir, ROOM_LOOK).await;
}

/// Looks from time to time until there is room.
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

/// Whether a file as long as the store, and so many bytes longer, can be written there: a limit of a file's size counts as a full disk, too.
fn has_room(dir: &Path, more: usize) -> io::Result<()> {
    let path = dir.join(PROBE_FILE);
    let written = write_probe(&path, fs::metadata(dir.join(STORE_FILE))?.len(), more);
    let removed = fs::remove_file(&path);
    written.and(removed)
}

/// What lies before the last bytes is a hole, which takes no room.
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
    fn room_is_where_so_much_more_can_be_written_and_nothing_stays() {
        let dir = tempfile::tempdir().unwrap();
        assert!(has_room(dir.path(), 1).is_err(), "there is no store");
        fs::write(dir.path().join(STORE_FILE), [1; 5000]).unwrap();
        has_room(dir.path(), ROOM_BYTES).unwrap();
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
        fs::create_dir(dir.path().join(PROBE_FILE)).unwrap();
        assert!(has_room(dir.path(), 1).is_err(), "it cannot be written");
    }

    #[tokio::test]
    async fn who_was_never_full_waits_for_ever_and_who_was_until_there_is_room() {
        let dir = tempfile::tempdir().unwrap();
        let (told, full) = watch::channel(false);
        let short = Duration::from_millis(20);
        assert!(tokio::time::timeout(short, again(dir.path(), full)).await.is_err());
        drop(told);
        let path = dir.path().to_owned();
        let waits = tokio::spawn(async move { wait(&path, Duration::from_millis(5)).await });
        tokio::time::sleep(short).await;
        assert!(!waits.is_finished(), "it cannot write there");
        fs::write(dir.path().join(STORE_FILE), [1; 5000]).unwrap();
        tokio::time::timeout(Duration::from_secs(20), waits).await.unwrap().unwrap();
    }
}
