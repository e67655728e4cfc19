//! Keeps a copy of a server's old data during a clone, which deletes that first. The primary may be lost meanwhile.

use std::fs;
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, chown};
use std::path::{Path, PathBuf};

use tokio::task::spawn_blocking;

use super::follow::quote_path;
use super::session::Session;

/// Each copy must leave this much of the disk free, in bytes.
const SPARE: u64 = 256 << 20;
const SIZE: &str = "SELECT SUM(ALLOCATED_SIZE) AS bytes FROM information_schema.INNODB_TABLESPACES";

/// The directory beside the server's own, which has `data` once the copy is whole.
struct Kept {
    data_dir: PathBuf,
    directory: PathBuf,
}

impl Kept {
    async fn of(session: &mut Session) -> io::Result<Self> {
        let row = session
            .row("SELECT @@datadir AS path")
            .await
            .map_err(|it| io::Error::other(it.text))?;
        let data_dir = Path::new(row.text("path")).canonicalize()?;
        Ok(Self { directory: data_dir.with_added_extension("before-rebuild"), data_dir })
    }

    async fn remove(&self) -> io::Result<()> {
        let directory = self.directory.clone();
        match spawn_blocking(move || fs::remove_dir_all(directory)).await? {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }

    async fn fill(&self, session: &mut Session, needed: u64) -> io::Result<()> {
        self.remove().await?;
        fs::DirBuilder::new().mode(0o700).create(&self.directory)?;
        let owner = self.data_dir.metadata()?;
        chown(&self.directory, Some(owner.uid()), Some(owner.gid()))?;
        let disk = rustix::fs::statvfs(&self.directory)?;
        if disk.f_bavail.saturating_mul(disk.f_frsize) < needed.saturating_add(SPARE) {
            return Err(io::Error::other("its disk has no room for both"));
        }
        let unfinished = self.directory.join("unfinished");
        let copied =
            session.run(&format!("CLONE LOCAL DATA DIRECTORY = {}", quote_path(&unfinished))).await;
        copied.map_err(|it| io::Error::other(it.text))?;
        fs::rename(unfinished, self.directory.join("data"))
    }
}

/// Copies the server's data where there is room, unless an interrupted clone has done that.
pub(super) async fn keep(session: &mut Session, donor: &mut Session) {
    let copied: io::Result<()> = async {
        let kept = Kept::of(session).await?;
        if kept.directory.join("data").exists() {
            return Ok(());
        }
        let mut needed = 0;
        for server in [&mut *session, donor] {
            needed = needed.max(
                server.row(SIZE).await.map_err(|it| io::Error::other(it.text))?.number("bytes"),
            );
        }
        let filled = kept.fill(session, needed).await;
        if filled.is_err() {
            kept.remove().await?;
        }
        filled
    }
    .await;
    if let Err(error) = copied {
        tracing::warn!(
            "the standby's data is deleted before the copy, because it cannot be kept beside that: {error}"
        );
    }
}

/// Deletes that copy, once the server has the new data.
pub(super) async fn discard(session: &mut Session) {
    let Ok(kept) = Kept::of(session).await else { return };
    if let Err(error) = kept.remove().await {
        tracing::warn!("the rebuild has ended, so delete {}: {error}", kept.directory.display());
    }
}
