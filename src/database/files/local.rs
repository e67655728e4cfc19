//! A standby's excluded directories, which wait in its volume until it is promoted. The callers hold `changing`.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use globset::GlobSet;
use rustix::fs::{CWD, RenameFlags, renameat_with};

use super::Files;
use super::mirror::{Mirror, path_of};
use super::owners::Mapping;
use super::place::Place;
use super::pool::{self, in_snapshot};
use super::sys::{self, Access};
use super::tree::{Found, if_there, open_below, open_directory};
use super::volume::Volume;

fn open_view(directory: &Path, mapping: &Mapping, access: Access) -> io::Result<File> {
    open_directory(&sys::view(directory, mapping, access)?.into(), ".")
}

fn have_same_owner(one: &File, other: &File) -> io::Result<bool> {
    let (Found(one), Found(other)) = (Found::at(one, "")?, Found::at(other, "")?);
    Ok(one.stx_uid == other.stx_uid && one.stx_gid == other.stx_gid)
}

impl Files {
    /// Copies this host's own excluded directories into the volume, before that covers their place.
    pub(super) fn take_local_along(
        &self,
        volume: &Volume,
        name: &str,
        place: &Place,
    ) -> io::Result<()> {
        let (pool, beneath) = (&volume.pool, File::open(place.beneath())?);
        let mapping = pool.read(|it| it.mapping.clone());
        pool.park_local()?;
        for path in pool.read(|it| it.notes.local.clone()).keys() {
            let Ok(below) = Path::new(path).strip_prefix(in_snapshot(name)) else { continue };
            let Some(from) = if_there(open_below(&beneath, below))? else { continue };
            // The standby is of more use without it than not at all.
            if let Err(error) = self.park(volume, path, from, &mapping) {
                let directory = place.path.join(below);
                tracing::warn!(
                    "{} stays only in the original, which `biplane files list` names: {error}",
                    directory.display()
                );
            }
        }
        // The next process repeats a copy that the agent's end has cut short.
        self.check_running()
    }

    /// Keeps their owners when the volume's numbers get another meaning, as after the active host has made a new volume.
    pub(super) fn renumber_local(&self, volume: &Volume, mapping: &Mapping) -> io::Result<()> {
        let pool = &volume.pool;
        let before = pool.read(|it| it.mapping.clone());
        if before == *mapping {
            return Ok(());
        }
        pool.park_local()?;
        for path in pool.read(|it| it.notes.local.clone()).keys() {
            let parked = pool.parked(path);
            let Some(from) = if_there(open_view(&parked, &before, Access::ReadOnly))? else {
                continue;
            };
            if !have_same_owner(&from, &open_view(&parked, mapping, Access::ReadOnly)?)?
                && let Err(error) = self.park(volume, path, from, mapping)
            {
                tracing::warn!(
                    "correct the owners in {}, an excluded directory: {error}",
                    parked.display()
                );
            }
        }
        self.check_running()?;
        pool.change(|it| it.mapping.clone_from(mapping))
    }

    /// Replaces the excluded directory `path` by a copy of `from`, in one step.
    fn park(&self, volume: &Volume, path: &str, from: File, mapping: &Mapping) -> io::Result<()> {
        let (draft, parked) = (volume.pool.work("local"), volume.pool.parked(path));
        let bytes = self.size_of(&path_of(&from))?;
        volume.backing.room()?.check(bytes)?;
        volume.fit(bytes)?;
        sys::create_subvolume(&draft)?;
        let replace = || {
            let to = open_view(&draft, mapping, Access::Writable)?;
            Mirror::new(from, to, &GlobSet::empty(), &|_| self.check_running()).finish()?;
            if !parked.exists() {
                return fs::rename(&draft, &parked);
            }
            Ok(renameat_with(CWD, &draft, CWD, &parked, RenameFlags::EXCHANGE)?)
        };
        let replaced = replace();
        pool::destroy(&draft)?;
        replaced
    }
}
