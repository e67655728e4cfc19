//! Keeps a volume mounted, its image large enough, and its snapshots from filling the disk.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::io;
use std::time::Duration;

use biplane_model::{Concern, ConcernKind};
use tokio::time::{Instant, sleep};

use super::backing::run;
use super::link::IN_TRANSIT;
use super::pool::CopyId;
use super::sets::differences;
use super::settings::OwnersBy;
use super::state::{Attachment, Status, Topic};
use super::tree::if_there;
use super::volume::Volume;
use super::{Files, locked, now, past, sys, wire};

/// Time between two rounds of upkeep. A standby's directories show a new copy this often.
const TEND_EVERY: Duration = Duration::from_secs(1);
/// Time between two looks at the room, in which writers must not use up an image's headroom.
const ROOM_EVERY: Duration = Duration::from_millis(100);
/// Time between two looks for what only an operator changes.
const REVIEW_EVERY: Duration = Duration::from_secs(5);
/// A source's snapshots that hold less than this are not worth a copy of everything.
const HELD_MIN: u64 = 16 << 20;
/// The longest wait for the room of deleted snapshots. Btrfs frees none in which a process still has a file or directory open.
const FREED_WITHIN: &str = "20s";

/// Deletes copies, except those that are being sent. Returns the ids of the subvolumes that have gone.
fn delete_copies<'a>(
    volume: &Volume,
    copies: impl Iterator<Item = &'a CopyId>,
) -> io::Result<Vec<u64>> {
    let mut deleted = Vec::new();
    for copy in copies {
        let subvolume = if_there(sys::subvolume(&volume.pool.copy(copy)))?;
        match volume.pool.delete(copy) {
            Ok(()) => deleted.extend(subvolume.map(|it| it.id)),
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {}
            Err(error) => return Err(error),
        }
    }
    if !deleted.is_empty() {
        sys::wake_cleaner(&volume.pool.root)?;
    }
    Ok(deleted)
}

/// Waits until the room of these deleted subvolumes is free. Returns whether there are any.
fn await_room(volume: &Volume, deleted: &[u64]) -> io::Result<bool> {
    if deleted.is_empty() {
        return Ok(false);
    }
    let ids = Vec::from_iter(deleted.iter().map(u64::to_string));
    let mut arguments: Vec<&dyn AsRef<OsStr>> =
        vec![&FREED_WITHIN, &"btrfs", &"subvolume", &"sync", &volume.pool.root];
    arguments.extend(ids.iter().map(|it| -> &dyn AsRef<OsStr> { it }));
    if let Err(error) = run("timeout", &arguments) {
        tracing::debug!(%error, "the room of deleted snapshots is not free yet");
    }
    volume.pool.sync().map(|()| true)
}

impl Files {
    /// Runs until the future is dropped.
    pub(super) async fn keep_tending(&self) {
        let (mut reviewed_at, mut warnings, mut last) = (None::<Instant>, Vec::new(), None);
        loop {
            let concern = |kind, error: io::Error| Concern::new(kind, error.to_string(), "");
            let failure = match self.blocking(Self::attach).await {
                // A copy that cannot be shown could not be promoted either.
                Err(error) => Some(concern(ConcernKind::Loss, error)),
                Ok(()) => {
                    self.blocking(Self::tend).await.err().map(|it| concern(ConcernKind::Error, it))
                }
            };
            if let Some(why) = failure.as_ref().filter(|_| failure != last) {
                tracing::error!("{why}");
            }
            if reviewed_at.is_none_or(|it| it.elapsed() > REVIEW_EVERY) {
                warnings = self.blocking(|files| Ok(files.warnings())).await.unwrap_or_default();
                reviewed_at = Some(Instant::now());
            }
            self.status()
                .concerns
                .insert(Topic::Upkeep, failure.iter().chain(&warnings).cloned().collect());
            last = failure;
            sleep(TEND_EVERY).await;
        }
    }

    fn tend(&self) -> io::Result<()> {
        let Some(volume) = self.volume() else { return Ok(()) };
        let is_unsealed = self.status().is_unsealed;
        if is_unsealed && let Ok(_moving) = self.moving.try_lock() {
            self.seal(&volume)?;
        }
        let (has_gateway, clock) = (self.status().confirmations.were_asked_for, now().0);
        // Both hosts' clocks must run ahead before that deletes a set.
        let now = volume.pool.newest().map_or(0, |it| it.time.min(clock));
        volume.pool.change(|record| {
            record.has_gateway |= has_gateway;
            record.diverged.retain(|it| it.kept_until.is_none_or(|until| now < until));
        })?;
        self.thin(&volume)?;
        self.count_diverged(&volume)
    }

    fn warnings(&self) -> Vec<Concern> {
        let warning =
            |text: String, advice: String| Concern::new(ConcernKind::Warning, text, advice);
        // No error, because a standby's copy can take over without the key.
        let key = wire::read_seed(&self.settings.key).err();
        let mut all = Vec::from_iter(
            key.map(|it| warning(it.0, "give both hosts the same file as `key`".to_owned())),
        );
        if self.has_old_sets() {
            let advice = format!("run `{}` there", self.settings.command("list"));
            all.push(warning(
                "files that only this host had were set aside before the upgrade".to_owned(),
                advice,
            ));
        }
        let Some(volume) = self.volume() else { return all };
        let owners = volume.pool.read(|it| it.notes.owners.clone());
        let missing = Vec::from_iter(
            owners.missing().into_iter().filter(|_| self.settings.owners == OwnersBy::Name),
        );
        if !missing.is_empty() {
            let text = format!("files belong to {}, whom this host lacks", missing.join(", "));
            all.push(warning(
                text,
                "create those users and groups, or the files keep their numbers".to_owned(),
            ));
        }
        for name in volume.inside().keys().filter(|it| !self.settings.names().contains(it)) {
            let advice = format!(
                "to take it out, run `{}`, and then `move-in`",
                self.settings.command("move-out")
            );
            all.push(warning(
                format!("{name} has left `paths`, and is still in the volume"),
                advice,
            ));
        }
        all
    }

    /// Returns the copies that neither age nor a lack of room removes.
    fn needed(&self, volume: &Volume) -> BTreeSet<CopyId> {
        let mut needed =
            BTreeSet::from_iter(volume.pool.newest().into_iter().chain(self.incoming_parent()));
        volume.pool.read(|it| {
            needed.extend(it.diverged.iter().flat_map(|it| [Some(it.copy), it.base]).flatten())
        });
        let (history, is_source) = volume.pool.read(|it| (it.history, it.is_source));
        let status = self.status();
        needed.extend(status.shown.into_iter().chain(status.sending.confirmed));
        if !is_source {
            return needed;
        }
        // Until the standby has said which copy it has, that may be the one from before the promotion, or one since.
        let (copies, confirmed) = (volume.pool.copies(), status.sending.confirmed);
        if confirmed.is_none() {
            needed.extend(copies.iter().rfind(|it| Some(it.history) != history));
        }
        let own = copies.iter().filter(|it| Some(it.history) == history).rev().take(IN_TRANSIT + 1);
        needed.extend(own.take_while(|it| Some(**it) != confirmed));
        needed
    }

    /// Deletes the copies that are no longer needed.
    fn thin(&self, volume: &Volume) -> io::Result<()> {
        let (pool, clock) = (&volume.pool, now().0);
        let changing = locked(&self.changing);
        let (copies, mut needed) = (pool.copies(), self.needed(volume));
        let (own, bursts) =
            pool.read(|it| (it.history.filter(|_| it.is_source), it.bursts.clone()));
        // The day begins with the next copy, because an idle application's last one can be much older.
        let is_recent = |copy: &CopyId| {
            copies.range(copy..).nth(1).is_none_or(|next| next.time + past::DAY > clock)
        };
        needed.extend(bursts.iter().map(|it| it.copy).filter(is_recent));
        // The standby keeps the past. A source's snapshots would take the application's room.
        let sent = copies.iter().filter(|it| Some(it.history) == own).copied();
        let expired = BTreeSet::from_iter(past::expired(&copies, clock).into_iter().chain(sent));
        drop(changing);
        delete_copies(volume, expired.difference(&needed)).map(drop)
    }

    /// Deletes the oldest part of the past, and waits until its room is free. Returns whether there was any.
    fn give_up_past(&self, volume: &Volume, share: usize) -> io::Result<bool> {
        let past = Vec::from_iter(volume.pool.copies().difference(&self.needed(volume)).copied());
        await_room(volume, &delete_copies(volume, past.iter().take(past.len().div_ceil(share)))?)
    }

    /// Removes a copy that has failed, and what may have made it fail.
    pub(super) fn clear_up_after(
        &self,
        volume: &Volume,
        parent: Option<CopyId>,
        cause: Option<io::ErrorKind>,
    ) -> io::Result<()> {
        volume.pool.drop_partial_copies()?;
        sys::wake_cleaner(&volume.pool.root)?;
        match (cause, parent) {
            // Another task makes the room, because a promotion waits for this one.
            (Some(io::ErrorKind::StorageFull), _) => {
                self.status().lacks_room = true;
                Ok(())
            }
            (Some(io::ErrorKind::PermissionDenied), Some(parent)) => {
                volume.pool.clear_flags(&parent)
            }
            _ => Ok(()),
        }
    }

    /// Runs until the future is dropped. Growth has a loop of its own, so that nothing delays it.
    pub(super) async fn keep_room(&self) {
        let growth = async {
            loop {
                let failure = self
                    .blocking(|files| files.volume().map_or(Ok(()), |it| it.fit(0)))
                    .await
                    .err();
                if let Some(error) = failure {
                    tracing::warn!("the volume's image cannot change its size: {error}");
                    sleep(REVIEW_EVERY).await;
                }
                sleep(ROOM_EVERY).await;
            }
        };
        let shortage = async {
            loop {
                let began = Instant::now();
                if let Err(error) = self.blocking(Self::make_room).await {
                    tracing::debug!(%error, "cannot make room in the volume");
                }
                sleep((5 * ROOM_EVERY).max(began.elapsed())).await;
            }
        };
        tokio::join!(growth, shortage);
    }

    fn make_room(&self) -> io::Result<()> {
        let Some(volume) = self.volume() else {
            let mut status = self.status();
            status.concerns.remove(&Topic::Room);
            status.unwritable = if let Attachment::Failed(why) = &status.attachment {
                Some(why.clone())
            } else {
                None
            };
            return Ok(());
        };
        if self.status().lacks_room {
            let made = self.give_up_past(&volume, 2);
            // The copies that have failed meanwhile did not have that room yet.
            self.status().lacks_room = false;
            made?;
        }
        // Btrfs shows writes as used room only after a commit, and without copies, that comes twice a minute.
        if self.status().fails_to_copy()
            && let Err(error) = volume.pool.sync()
        {
            tracing::debug!(%error, "the volume's room may be smaller than it shows");
        }
        let room = volume.backing.room()?;
        let makes_way = room.is_tight()
            && !room.is_read_only
            && (self.give_up_past(&volume, 4)?
                || (room.is_critical() && self.give_up_parent(&volume)?));
        let is_used = !volume.inside().is_empty();
        let mut status = self.status();
        status.unwritable = match () {
            () if is_used && room.is_read_only => {
                Some("Btrfs has made the volume read-only, and `dmesg` says why".to_owned())
            }
            () if is_used && room.is_full() && !makes_way => Some("the volume is full".to_owned()),
            () => None,
        };
        let tight = Concern::new(
            ConcernKind::Warning,
            "the volume's disk is nearly full, so no past is kept",
            "make room, or discard an original",
        );
        status.concerns.insert(Topic::Room, Vec::from_iter(room.is_tight().then_some(tight)));
        Ok(())
    }

    /// While copies fail, the source's snapshots hold on to all that the application deletes. Without them, the next copy
    /// has everything, so they go only if that helps. Returns whether they did.
    fn give_up_parent(&self, volume: &Volume) -> io::Result<bool> {
        let pool = &volume.pool;
        let diverged = pool.read(|it| Vec::from_iter(it.diverged.iter().map(|it| it.copy)));
        let own = Vec::from_iter(pool.copies().into_iter().filter(|it| !diverged.contains(it)));
        if own.is_empty()
            || !self.status().fails_to_copy()
            || self.held_by_snapshots(volume, &own)? < HELD_MIN
        {
            return Ok(false);
        }
        let (changing, last) = (locked(&self.changing), pool.next_number() - 1);
        if !self.status().fails_to_copy() {
            return Ok(false);
        }
        let mut deleted = delete_copies(volume, own.iter())?;
        // A copy that waits for the standby's return ends now.
        self.change(|Status { sending, .. }| {
            (sending.confirmed, sending.quiet_since, sending.is_wanted) = (None, None, true);
            sending.round += 1;
        });
        drop(changing);
        // Its snapshots hold the most, and a fast writer fills the rest of the volume within seconds.
        std::thread::sleep(ROOM_EVERY);
        let changing = locked(&self.changing);
        if self.status().fails_to_copy() {
            let left = pool.copies();
            deleted.extend(delete_copies(volume, own.iter().filter(|it| left.contains(it)))?);
        }
        drop(changing);
        if !await_room(volume, &deleted)? {
            return Ok(false);
        }
        tracing::warn!(
            "the volume is nearly full, so its snapshots are deleted: the next copy sends all files"
        );
        pool.change(|it| it.last_dropped = last).map(|()| true)
    }

    /// Returns at most how many bytes these snapshots keep that `live` no longer has.
    fn held_by_snapshots(&self, volume: &Volume, copies: &[CopyId]) -> io::Result<u64> {
        let (live, mut bytes) = (volume.pool.live(), 0);
        for copy in copies {
            differences(&volume.pool.copy(copy), Some(&live), &BTreeSet::new(), |_, found| {
                bytes += found.0.stx_blocks * 512;
                self.check_running()
            })?;
        }
        Ok(bytes)
    }
}
