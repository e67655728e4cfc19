//! The source's side: it copies all directories again and again, and once more after its last write.

use std::sync::Arc;
use std::time::Duration;

use biplane_model::Address;
use biplane_net::names::Names;
use futures_util::future::join_all;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::record::Point;
use super::rsync::{Mode, Sender};
use super::tree::{DRILL_FILE, Nanos, SetAside, Tree};
use super::wire::{self, CONNECT, Hello, Key, Purpose, Reply};
use super::{Files, FilesSettings, StoreEntry, Writes, blocking};
use crate::engine::EngineError;

/// The shortest pause between two copies.
const PAUSE_MIN: Duration = Duration::from_secs(1);
/// A pause is this many times as long as a copy takes, as far as `max_loss` allows.
const IDLE_FACTOR: u32 = 9;
/// Delay before the copy for a planned move. The agent must first read the position that this copy reaches.
const CATCH_UP_DELAY: Duration = Duration::from_millis(600);
/// Delay before the last copy is tried again. Users wait for it.
const LAST_COPY_RETRY: Duration = Duration::from_millis(300);

/// Makes one connection's exchange with the agent at `address`.
pub(super) async fn transfer(
    settings: &FilesSettings,
    address: &Address,
    path: &str,
    purpose: Purpose,
    sender: Option<Sender>,
) -> Reply {
    let key = Key::read(&settings.key).map_err(|error| error.0)?;
    let exchange = async {
        let connect = async {
            let socket = Names::of_system()
                .socket(address, Instant::now() + CONNECT)
                .await
                .map_err(std::io::Error::other)?;
            key.connect(TcpStream::connect(socket).await?).await
        };
        let mut stream = timeout(CONNECT, connect).await??;
        let features = sender.as_ref().map(|it| it.features.clone());
        wire::send(
            &mut stream,
            &Hello { paths: settings.names(), path: path.to_owned(), purpose, features },
        )
        .await?;
        let accepted: Reply = wire::receive(&mut stream).await?;
        let Some(sender) = sender.filter(|_| accepted.is_ok()) else { return Ok(accepted) };
        let sent = sender.run(&mut stream).await?;
        wire::send(&mut stream, &sent).await?;
        let received: Reply = wire::receive(&mut stream).await?;
        std::io::Result::Ok(sent.and(received))
    };
    exchange
        .await
        .unwrap_or_else(|error| Err(format!("the agent at {address} cannot be reached: {error}")))
}

/// Moves files that were set aside to the source at `address`. Returns the number of those that stay, because the
/// source has other files of their names.
pub async fn restore(
    settings: &FilesSettings,
    set: &SetAside,
    address: &Address,
) -> Result<usize, EngineError> {
    let sender = Sender::start(&set.directory, Mode::AddMissing, &[]);
    transfer(
        settings,
        address,
        &set.path,
        Purpose::Restore,
        Some(sender.await.map_err(EngineError)?),
    )
    .await
    .map_err(EngineError)?;
    let failed = |error| EngineError(format!("cannot read {}: {error}", set.directory.display()));
    let left = set.files().map_err(failed)?.len();
    if left == 0 {
        set.discard().map_err(failed)?;
    }
    Ok(left)
}

impl Files {
    /// Runs until the future is dropped.
    pub(super) async fn keep_sending(self: &Arc<Self>) {
        let mut due = Instant::now();
        let mut last_catch_up = None;
        let mut has_copied = false;
        let mut changes = self.entry.subscribe();
        loop {
            let entry = changes.borrow_and_update().clone();
            let catch_up = entry.as_ref().and_then(|it| it.catch_up);
            if std::mem::replace(&mut last_catch_up, catch_up) != catch_up && catch_up.is_some() {
                sleep(CATCH_UP_DELAY).await;
                due = Instant::now();
            }
            if let Some(entry) = entry.filter(|it| it.is_adopted && Instant::now() >= due) {
                // Users wait for the copy after the last write, so an earlier one must not delay it.
                let pause = tokio::select! {
                    biased;
                    () = self.hurry.notified() => continue,
                    pause = self.copy_if_source(&entry) => pause,
                };
                // The agent may have read no position before the first copy began, and then needs a second one for its guarantee.
                let is_steady = std::mem::replace(&mut has_copied, pause > PAUSE_MIN);
                due = Instant::now() + if is_steady { pause } else { pause.min(PAUSE_MIN) };
            }
            let next = if Instant::now() < due { due } else { Instant::now() + PAUSE_MIN };
            tokio::select! {
                _ = timeout_at(next, changes.changed()) => {}
                () = self.hurry.notified() => due = Instant::now(),
            }
        }
    }

    /// Returns the pause before the next copy.
    async fn copy_if_source(self: &Arc<Self>, entry: &StoreEntry) -> Duration {
        let Some(record) = self.record() else { return PAUSE_MIN };
        let (writes, is_following) = self.live(|it| (it.writes, it.is_following));
        let is_due = match writes {
            Writes::Open => {
                entry.is_active && (record.source.is_some() || record.history.is_empty())
            }
            Writes::Closed(last) => {
                record.source.is_some()
                    && !is_following
                    && record.complete(&self.settings.names()) < Some(last)
            }
        };
        if !is_due {
            return PAUSE_MIN;
        }
        let began = Instant::now();
        let result = self.copy(&entry.other).await;
        let took = began.elapsed();
        let failure = result.err();
        if let Some(why) = failure.as_ref().filter(|_| self.live(|it| it.failure != failure)) {
            tracing::warn!("the files were not copied: {why}; trying again");
        }
        self.live(|live| {
            live.copy_time = if failure.is_none() { Some(took) } else { live.copy_time };
            live.failure.clone_from(&failure);
        });
        match (failure, writes) {
            (Some(_), Writes::Closed(_)) if entry.is_moving => LAST_COPY_RETRY,
            (Some(_), _) => PAUSE_MIN,
            // A write can wait for the rest of one copy, the pause and another copy.
            (None, _) => (took * IDLE_FACTOR)
                .min((entry.max_loss.span() / 2).saturating_sub(took * 2))
                .max(PAUSE_MIN),
        }
    }

    async fn copy(self: &Arc<Self>, standby: &Address) -> Reply {
        // A file that changes during the copy may not arrive, so only older ones count as on both
        // hosts.
        let began = Nanos::before_next_change();
        // The number is on disk before the copy begins, so that none is used twice after a crash.
        let begin = self.change_record(|files, record| {
            if record.history.is_empty() {
                files.take_over(record)?;
            }
            files.check_markers(record)?;
            let source = record
                .source
                .as_mut()
                .ok_or_else(|| EngineError("this host has become the standby".to_owned()))?;
            source.next += 1;
            Ok((
                Point { history: record.history.clone(), copy: source.next - 1 },
                source.parent.clone(),
            ))
        });
        let (point, parent) = begin.await.map_err(|error| error.0)?;
        let copies = join_all(
            self.trees
                .iter()
                .map(|tree| self.copy_tree(tree, standby, point.clone(), parent.clone())),
        )
        .await;
        copies.into_iter().collect::<Reply>()?;
        let end = self.change_record(move |_, record| {
            for path in record.paths.values_mut().filter(|_| record.history == point.history) {
                (path.copy, path.shared_until) = (Some(point.copy), began);
            }
            Ok(())
        });
        end.await.map_err(|error| error.0)
    }

    async fn copy_tree(
        &self,
        tree: &Tree,
        standby: &Address,
        point: Point,
        parent: Option<Point>,
    ) -> Reply {
        let own = tree.clone();
        let is_empty = blocking(move || own.is_empty())
            .await
            .map_err(|error| format!("cannot read {}: {error}", tree.name))?;
        // rsync deletes nothing that is excluded. A drill's test rows must arrive all the same.
        let others = if is_empty { vec!["*".to_owned()] } else { self.settings.exclude.clone() };
        let exclude = [vec![format!("+ /{DRILL_FILE}")], others].concat();
        let sender = Sender::start(&tree.root, Mode::Mirror, &exclude).await?;
        let purpose = Purpose::Copy { point, parent, is_empty };
        transfer(&self.settings, standby, &tree.name, purpose, Some(sender))
            .await
            .map_err(|why| format!("{}: {why}", tree.name))
    }
}
