//! Mounts a store's volume, and changes it between source and standby. All of this blocks.

use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::sync::Arc;

use super::owners::Mapping;
use super::place::OWN;
use super::pool::{CopyId, Diverged, Left, Notes, in_snapshot};
use super::send::{Sending, Taken};
use super::settings::OwnersBy;
use super::state::{Attachment, Writes};
use super::sys::Access;
use super::tree::About as _;
use super::volume::{Layout, Volume};
use super::wire::Transfer;
use super::{Files, locked, now};
use crate::engine::EngineError;

/// The record that version 0.4.0 kept in `data_dir`. A store that has it was in use before it had a volume.
pub(super) const RSYNC_RECORD: &str = "files.json";

/// Time for which a former source keeps the files that no gateway has confirmed.
const UNCONFIRMED_KEPT_MS: u64 = 7 * super::past::DAY;

pub(super) fn new_history() -> u64 {
    RandomState::new().hash_one(now())
}

impl Files {
    /// Reads a volume that is mounted, and changes nothing. So it suits a process other than the agent.
    pub(super) fn find(&self) -> io::Result<()> {
        let Ok(_changing) = self.changing.try_lock() else { return Ok(()) };
        let attachment = match Layout::read(&self.settings, &self.directory)? {
            Some(layout) if layout.is_mounted()? => {
                Attachment::Mounted(Arc::new(Volume::open(layout, &self.directory)?))
            }
            Some(_) => return Ok(()),
            None => Attachment::None,
        };
        if !self.status().is_attached {
            self.set_attachment(attachment);
        }
        Ok(())
    }

    pub(super) fn set_attachment(&self, attachment: Attachment) {
        self.change(|it| it.attachment = attachment);
        self.begin_sending();
    }

    /// Forgets what was sent, so the next copy is made whether or not anything seems to have changed. After a power
    /// loss, Btrfs replays its log without counting that as a change.
    pub(super) fn begin_sending(&self) {
        self.change(|status| {
            let next = status.volume().map_or(0, |it| it.pool.next_number());
            status.sending = Sending::from(next);
            status.confirmations.begin_again();
            if status.writes != Writes::Open {
                status.writes = Writes::Closed(next);
            }
        });
    }

    /// Mounts the volume if there is one, and makes the directories show what this host's role demands.
    pub(super) fn attach(&self) -> io::Result<()> {
        let _changing = locked(&self.changing);
        if !self.status().is_attached {
            match self.mount() {
                Ok(attachment) => self.set_attachment(attachment),
                Err(error) => {
                    let discard = self.settings.command("discard");
                    let why = format!(
                        "the volume is not mounted: {error}. Repair that, or if it is lost for good, run `{discard} volume`"
                    );
                    self.set_attachment(Attachment::Failed(why.clone()));
                    return Err(io::Error::other(why));
                }
            }
            self.change(|it| (it.is_attached, it.is_unsealed) = (true, true));
        }
        self.volume().map_or(Ok(()), |it| self.show(&it))
    }

    fn mount(&self) -> io::Result<Attachment> {
        let Some(layout) = Layout::read(&self.settings, &self.directory)? else {
            return Ok(Attachment::None);
        };
        layout.mount()?;
        let volume = Volume::open(layout, &self.directory)?;
        // A full volume must still be mounted, so that an operator can make room in it.
        if let Err(error) = volume.pool.tidy().and_then(|()| volume.change_places(|_| {})) {
            tracing::warn!("cannot clear up in the volume: {error}");
        }
        if volume.pool.read(|it| it.is_source) {
            volume.pool.place_local()?;
        }
        // A move into the volume was interrupted.
        volume.places().values().filter(|it| !it.is_inside).try_for_each(|it| volume.hide(it))?;
        Ok(Attachment::Mounted(Arc::new(volume)))
    }

    /// Returns the mapping for the volume's owners, by this host's present users.
    pub(super) fn mapping(&self, volume: &Volume) -> Mapping {
        match self.settings.owners {
            OwnersBy::Name => volume.pool.read(|it| it.notes.owners.clone()).mapping(),
            OwnersBy::Number => Mapping::default(),
        }
    }

    /// Shows `live`, or a standby's newest copy. The caller holds `changing`.
    pub(super) fn show(&self, volume: &Volume) -> io::Result<()> {
        let pool = &volume.pool;
        if pool.read(|it| it.is_source) {
            let access =
                if self.status().is_following { Access::ReadOnly } else { Access::Writable };
            let (live, mapping) = (pool.live(), pool.read(|it| it.mapping.clone()));
            self.status().shown = None;
            return volume
                .inside()
                .iter()
                .try_for_each(|(name, it)| volume.show((name, it), &live, &mapping, access));
        }
        pool.newest().map_or(Ok(()), |it| self.show_copy(volume, it))
    }

    fn show_copy(&self, volume: &Volume, newest: CopyId) -> io::Result<()> {
        let copy = volume.pool.copy(&newest);
        let has = |name: &str| copy.join(in_snapshot(name)).is_dir();
        let paths = self.settings.paths.iter();
        let missing =
            Vec::from_iter(paths.filter(|it| !volume.has_inside(&it.name) && has(&it.name)));
        let mounts = super::mounts::Mounts::read()?;
        let own = volume.own_mount(&mounts)?;
        if missing.is_empty()
            && self.status().shown == Some(newest)
            && volume.inside().values().all(|it| it.cover(&mounts, &own).is_some())
        {
            return Ok(());
        }
        let mapping = self.mapping(volume);
        self.renumber_local(volume, &mapping)?;
        for path in missing {
            std::fs::create_dir_all(&path.path).about(&path.name)?;
            self.take_local_along(volume, &path.name, &volume.place_for(path)?)?;
            volume.set_inside(&path.name, true)?;
            self.change(|it| it.is_unsealed = true);
        }
        for (name, place) in &volume.inside() {
            if has(name) {
                volume.show((name, place), &copy, &mapping, Access::ReadOnly)?;
            } else if !self.settings.names().contains(name) {
                // It has left the active host's volume, and a promotion could not mount it.
                place.set_immutable(false)?;
                volume.set_inside(name, false)?;
                volume.hide(place)?;
            }
        }
        self.status().shown = Some(newest);
        Ok(())
    }

    /// Makes this host the source. Directories without a volume are used as they are.
    pub(super) fn take_over(&self) -> io::Result<()> {
        self.attach()?;
        let _changing = locked(&self.changing);
        let Some(volume) = self.volume().filter(|it| !it.pool.read(|it| it.is_source)) else {
            return Ok(());
        };
        let Some(copy) = volume.pool.newest() else {
            if volume.inside().is_empty() {
                return Ok(());
            }
            return Err(io::Error::other("this host has no whole copy of the files"));
        };
        volume.pool.make_live(&volume.pool.copy(&copy))?;
        let mapping = self.mapping(&volume);
        volume.pool.change(|it| {
            (it.history, it.is_source, it.last_dropped) = (Some(new_history()), true, 0);
            (it.mapping, it.left) = (mapping, None);
        })?;
        self.begin_sending();
        self.show(&volume)
    }

    /// Checks that the application can start on its files. A new store's few files first move into a volume.
    pub async fn prepare_start(&self) -> Result<(), EngineError> {
        self.check_directories().await?;
        Ok(self.blocking(Self::move_in_unasked).await?)
    }

    /// Checks that the files are there, so that nothing starts on an empty mount point.
    pub async fn check_directories(&self) -> Result<(), EngineError> {
        let check = self.blocking(|files| {
            files.attach()?;
            let record = files.directory.join(RSYNC_RECORD);
            let Some(text) = super::tree::if_there(std::fs::read(&record))?.filter(|_| files.volume().is_none()) else { return Ok(()) };
            let known: serde_json::Value = serde_json::from_slice(&text).about(record)?;
            let is_lost = |it: &&super::CopiedPath| known["paths"].get(&it.name).is_some() && !it.path.join(OWN).is_dir();
            files.settings.paths.iter().find(is_lost).map_or(Ok(()), |it| {
                let name = &it.name;
                Err(io::Error::other(format!("{name} is not mounted, or has been replaced: mount it, or accept it as it is with `mkdir -p {name}/{OWN}`")))
            })
        });
        Ok(check.await?)
    }

    pub(super) fn source_volume(&self) -> io::Result<Arc<Volume>> {
        let why = || {
            io::Error::other(format!(
                "the files are not in a volume on the active plane: there, run `{}`",
                self.settings.command("move-in")
            ))
        };
        self.status().source().cloned().ok_or_else(why)
    }

    /// Returns whether a former source is known to have no write beyond `base`.
    pub(super) fn has_nothing_beyond(
        &self,
        volume: &Volume,
        base: Option<CopyId>,
    ) -> io::Result<bool> {
        let last: Option<Taken> = self.status().sending.last;
        last.filter(|it| Some(it.copy) == base)
            .map_or(Ok(false), |it| self.is_unchanged(volume, it))
    }

    /// Makes this host the standby of another history, whose first copy has arrived. It keeps the writes which that history lacks.
    /// The caller holds `changing`.
    pub(super) fn join_history(
        &self,
        volume: &Volume,
        first: &Transfer,
        notes: Option<Notes>,
    ) -> io::Result<()> {
        let (pool, base) = (&volume.pool, first.base);
        let was_source = pool.read(|it| it.history.filter(|_| it.is_source));
        let own = match was_source {
            Some(_) if self.has_nothing_beyond(volume, base)? => None,
            Some(_) => {
                let copy = self.status().next_copy(volume);
                pool.take(copy, &pool.live())?;
                Some(copy)
            }
            None => pool.newest().filter(|it| Some(*it) != base),
        };
        let left = own.map(|it| it.history).or(was_source);
        let is_unconfirmed = self.status().entry.as_ref().is_some_and(|it| it.is_unconfirmed)
            && was_source.is_some()
            && pool.read(|it| it.has_gateway);
        let kept_until = is_unconfirmed.then(|| now().0 + UNCONFIRMED_KEPT_MS);
        pool.change(|it| {
            (it.history, it.is_source, it.last_dropped) = (Some(first.copy.history), false, 0);
            it.diverged.extend(own.map(|copy| Diverged { copy, base, files: None, kept_until }));
            it.left = left.map(|history| Left { history, files: own.is_none().then_some(0) });
            // This host's excluded directories must still be found in its `live`.
            let local = std::mem::take(&mut it.notes.local);
            it.notes = notes.unwrap_or_default();
            if was_source.is_some() {
                it.notes.local.extend(local);
            }
        })?;
        pool.add(first.copy);
        self.begin_sending();
        self.show(volume)?;
        pool.drop_live()
    }
}
