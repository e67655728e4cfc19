//! A store's volume on this host: where it is, and what its directories show.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use super::backing::{Backing, check_host};
use super::locked;
use super::mirror::Progress;
use super::mounts::{Mount, Mounts};
use super::owners::Mapping;
use super::place::{OWN, Place, create_private};
use super::pool::{Pool, in_snapshot};
use super::settings::{CopiedPath, FilesSettings};
use super::sys::{self, Access};
use super::tree::{About as _, if_there};

const LAYOUT: &str = "volume.json";
/// Time for which an image keeps the room that it has taken for a known number of bytes.
const RESERVED_FOR: Duration = Duration::from_secs(600);

/// The file `volume.json` in the store's part of `data_dir`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Layout {
    backing: Backing,
    /// By their names in `paths`. One that is removed there stays, or its files would vanish at the next boot.
    places: BTreeMap<String, Place>,
}

#[derive(Debug)]
pub(super) struct Volume {
    pub(super) backing: Backing,
    pub(super) pool: Pool,
    places: Mutex<BTreeMap<String, Place>>,
    file: PathBuf,
    /// Held while the image changes its size. It has the time at which it last grew for a known number of bytes.
    resizing: Mutex<Option<Instant>>,
}

impl Layout {
    fn of_file(file: &Path) -> io::Result<Option<Self>> {
        if_there(fs::read(file))?.map(|it| serde_json::from_slice(&it).about(file)).transpose()
    }

    /// Reads the store's layout, or else the copy that one of its directories has.
    pub(super) fn read(settings: &FilesSettings, directory: &Path) -> io::Result<Option<Self>> {
        if let Some(layout) = Self::of_file(&directory.join(LAYOUT))? {
            return Ok(Some(layout));
        }
        let is_roots =
            |it: &Path| fs::symlink_metadata(it).is_ok_and(|it| it.uid() == 0 && !it.is_symlink());
        for place in settings.paths.iter().filter_map(|it| Place::of(it).ok()) {
            for own in [place.own(), place.path.join(OWN)] {
                if is_roots(&own) && is_roots(&own.join(LAYOUT)) {
                    return Self::of_file(&own.join(LAYOUT));
                }
            }
        }
        Ok(None)
    }

    pub(super) fn is_mounted(&self) -> io::Result<bool> {
        Ok(Mounts::read()?.at(&self.backing.point()).is_some())
    }

    /// Forgets a volume that is lost, and opens its directories. It deletes no data.
    pub(super) fn forget(&self, directory: &Path) -> io::Result<()> {
        if self.backing.exists() {
            return Err(io::Error::other(format!(
                "the volume still exists: repair or remove {}",
                self.backing.path().display()
            )));
        }
        for place in self.places.values().filter(|it| it.path.exists()) {
            place.pin()?;
            place.set_immutable(false)?;
            if_there(fs::remove_file(place.own().join(LAYOUT)))?;
            place.unpin()?;
        }
        if_there(fs::remove_file(directory.join(LAYOUT))).map(drop)
    }

    pub(super) fn mount(&self) -> io::Result<()> {
        let mounts = Mounts::read()?;
        for (name, place) in self.places.iter().filter(|(_, it)| !it.is_pinned(&mounts)) {
            // Otherwise the agent would hold on to the empty directory under a disk that comes later.
            if !place.path.join(OWN).join(LAYOUT).exists() && !self.backing.exists() {
                return Err(io::Error::other(format!("the disk of {name} is missing")));
            }
            fs::create_dir_all(&place.path).about(name)?;
            place.pin()?;
        }
        self.backing.mount()
    }
}

/// A unit's sandbox would keep the agent's mounts from the application.
fn check_namespace(settings: &FilesSettings) -> io::Result<()> {
    let namespace = |process: &str| fs::read_link(format!("/proc/{process}/ns/mnt")).ok();
    if !settings.units.is_empty() && namespace("1").is_some_and(|it| Some(it) != namespace("self"))
    {
        let why = "the agent's mounts would not reach the application: run it as biplane-database-agent.service, without a sandbox";
        return Err(io::Error::other(why));
    }
    Ok(())
}

impl Volume {
    /// Opens a volume that is mounted.
    pub(super) fn open(Layout { backing, places }: Layout, directory: &Path) -> io::Result<Self> {
        Ok(Self {
            pool: Pool::open(backing.point())?,
            backing,
            places: Mutex::new(places),
            file: directory.join(LAYOUT),
            resizing: Mutex::default(),
        })
    }

    /// Creates a volume with room for `bytes`. No directory is in it yet.
    pub(super) fn create(
        settings: &FilesSettings,
        directory: &Path,
        bytes: u64,
        progress: Progress<'_>,
    ) -> io::Result<Self> {
        if !rustix::process::geteuid().is_root() {
            return Err(io::Error::other(
                "only root can mount a volume: run the agent as biplane-database-agent.service",
            ));
        }
        check_host()?;
        check_namespace(settings)?;
        let first = settings.paths.first().ok_or(io::ErrorKind::InvalidInput)?;
        let place = Place::of(first)?;
        place.pin()?;
        let backing =
            Backing::at(&settings.volume.clone().unwrap_or_else(|| place.own()), &settings.label)?;
        backing.create(bytes, progress)?;
        backing.mount()?;
        let volume = Self::open(
            Layout { backing, places: [(first.name.clone(), place)].into() },
            directory,
        )?;
        volume.pool.tidy()?;
        volume.fit(bytes)?;
        volume.change_places(|_| {})?;
        Ok(volume)
    }

    /// Deletes a volume that no directory is in.
    pub(super) fn remove(&self) -> io::Result<()> {
        self.pool.clear()?;
        for place in self.places().values() {
            if_there(fs::remove_file(place.own().join(LAYOUT)))?;
        }
        fs::remove_file(&self.file)?;
        biplane_files::sync_parent(&self.file)?;
        self.backing.remove()?;
        for place in self.places().values() {
            place.unpin()?;
            // It stays while it has an original.
            let _ = fs::remove_dir(place.path.join(OWN));
        }
        Ok(())
    }

    /// Sizes an image for its writers, and for `coming` bytes.
    pub(super) fn fit(&self, coming: u64) -> io::Result<()> {
        let mut reserved_at = locked(&self.resizing);
        if coming > 0 {
            *reserved_at = Some(Instant::now());
        }
        let may_shrink = reserved_at.is_none_or(|it| it.elapsed() > RESERVED_FOR);
        self.backing.fit(coming, may_shrink)
    }

    pub(super) fn places(&self) -> BTreeMap<String, Place> {
        locked(&self.places).clone()
    }

    pub(super) fn inside(&self) -> BTreeMap<String, Place> {
        let mut places = self.places();
        places.retain(|_, it| it.is_inside);
        places
    }

    pub(super) fn has_inside(&self, name: &str) -> bool {
        locked(&self.places).get(name).is_some_and(|it| it.is_inside)
    }

    /// Stores the layout. The file in `data_dir` decides, so it comes last.
    pub(super) fn change_places(
        &self,
        change: impl FnOnce(&mut BTreeMap<String, Place>),
    ) -> io::Result<()> {
        let mut places = self.places();
        change(&mut places);
        let layout = Layout { backing: self.backing.clone(), places };
        let bytes = serde_json::to_vec(&layout)?;
        create_private(self.file.parent().unwrap_or(&self.file))?;
        for file in
            layout.places.values().map(|it| it.own().join(LAYOUT)).chain([self.file.clone()])
        {
            if fs::read(&file).ok().as_ref() != Some(&bytes) {
                biplane_files::write_through(&file, &file.with_extension("next"), &bytes)
                    .about(&file)?;
            }
        }
        *locked(&self.places) = layout.places;
        Ok(())
    }

    pub(super) fn set_inside(&self, name: &str, is_inside: bool) -> io::Result<()> {
        self.change_places(|all| {
            all.get_mut(name).into_iter().for_each(|it| it.is_inside = is_inside)
        })
    }

    /// Returns the place of one of `paths`, and adds it to the layout if it is new.
    pub(super) fn place_for(&self, path: &CopiedPath) -> io::Result<Place> {
        if let Some(place) = self.inside().remove(&path.name) {
            return Ok(place);
        }
        let place = Place::of(path)?;
        let overlaps =
            |it: &Place| it.path.starts_with(&place.path) || place.path.starts_with(&it.path);
        if let Some((other, _)) =
            self.places().iter().find(|(name, it)| **name != path.name && overlaps(it))
        {
            return Err(io::Error::other(format!(
                "{} overlaps with {other}: correct `paths`",
                path.name
            )));
        }
        place.pin()?;
        self.change_places(|all| _ = all.insert(path.name.clone(), place.clone()))?;
        Ok(place)
    }

    pub(super) fn own_mount(&self, mounts: &Mounts) -> io::Result<Mount> {
        mounts
            .at(&self.pool.root)
            .cloned()
            .ok_or_else(|| io::Error::other("the volume was unmounted"))
    }

    /// Shows a subvolume's files at their place, unless they are there. A running application keeps its mount.
    pub(super) fn show(
        &self,
        (name, place): (&str, &Place),
        subvolume: &Path,
        mapping: &Mapping,
        access: Access,
    ) -> io::Result<()> {
        let (mounts, tree) = (Mounts::read()?, subvolume.join(in_snapshot(name)));
        let pool = self.own_mount(&mounts)?;
        let root = pool.root.join(tree.strip_prefix(&self.pool.root).unwrap_or(&tree));
        let is_shown =
            |it: &Mount| it.root == root && it.is_read_only == (access == Access::ReadOnly);
        if place.cover(&mounts, &pool).is_some_and(is_shown) {
            return Ok(());
        }
        place.show(
            &pool,
            Some(&sys::view(&tree, mapping, access).about(format!("cannot mount {name}"))?),
        )
    }

    pub(super) fn hide(&self, place: &Place) -> io::Result<()> {
        place.show(&self.own_mount(&Mounts::read()?)?, None)
    }
}
