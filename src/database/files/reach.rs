//! Finds the data that no copy has: behind a link, in a mount or a subvolume, or written elsewhere.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Component, Path, PathBuf};
use std::time::Duration;

use biplane_model::{Concern, ConcernKind};
use rustix::fs::FileType;
use tokio::time::{Instant, sleep, timeout};

use super::Files;
use super::mounts::Mounts;
use super::pool::{LocalDirectory, in_snapshot};
use super::staging::is_staging;
use super::state::Topic;
use super::tree::{self, Next};
use super::volume::Volume;

/// Maximum number of links, subvolumes and flagged files that are noted, each.
pub(super) const NOTED: usize = 1_000;
/// Time between two looks at what is known.
const JUDGE_EVERY: Duration = Duration::from_secs(2);
/// A walk of a tree that has changed is followed by a pause this many times as long, or by a tenth of it for a new link.
const IDLE_FACTOR: u32 = 200;
/// A file that is written elsewhere counts once it has lasted this long.
const LASTING: Duration = Duration::from_secs(5);
/// Nothing below these outlasts a boot, or is meant to move. Each start of Debian's PHP-FPM writes to dpkg's records.
const PASSING: [&str; 7] =
    ["/dev", "/proc", "/run", "/sys", "/var/cache", "/var/lib/dpkg", "/var/log"];
/// Root's files below these are software or its settings, which each host has.
const INSTALLED: [&str; 9] =
    ["/bin", "/boot", "/etc", "/lib", "/lib64", "/nix", "/opt", "/sbin", "/usr"];

/// The findings of a walk of `live`. Paths are those that the application sees.
#[derive(Clone, Debug, Default)]
pub(super) struct Survey {
    /// The links that leave their directory of the store, by their targets.
    links: BTreeMap<PathBuf, PathBuf>,
    subvolumes: Vec<PathBuf>,
    /// The directories that `exclude` names, and that snapshots have all the same, by their paths in `live`.
    pub(super) copied: Vec<String>,
    /// A file that `exclude` names.
    copied_file: Option<PathBuf>,
}

#[derive(Debug, Default)]
pub(super) struct Reach {
    survey: Survey,
    /// The end of the last walk, and the time that it took.
    walked: Option<(Instant, Duration)>,
    has_changed: bool,
    has_new_link: bool,
    /// A file that the application has written outside the volume, for each such directory.
    written: BTreeMap<PathBuf, (PathBuf, Instant)>,
}

impl Reach {
    pub(super) const fn note_copy(&mut self, has_outward_link: bool) {
        self.has_changed = true;
        self.has_new_link |= has_outward_link;
    }

    pub(super) fn note_written(&mut self, file: PathBuf) {
        if let Some(directory) = file.parent().filter(|_| self.written.len() < NOTED) {
            self.written.entry(directory.to_owned()).or_insert_with(|| (file, Instant::now()));
        }
    }

    fn is_walk_due(&self) -> bool {
        let Some((at, took)) = self.walked else { return true };
        (self.has_new_link && at.elapsed() > took * IDLE_FACTOR / 10)
            || (self.has_changed && at.elapsed() > took * IDLE_FACTOR)
    }
}

/// Returns whether a link at `path` below a directory points above that directory.
fn leaves(path: &Path, target: &Path) -> bool {
    let step = |depth: usize, part| match part {
        Component::Normal(_) => Some(depth + 1),
        Component::CurDir => Some(depth),
        Component::ParentDir => depth.checked_sub(1),
        Component::RootDir | Component::Prefix(_) => None,
    };
    target.components().try_fold(path.iter().count() - 1, step).is_none()
}

fn quoted<'a>(paths: impl Iterator<Item = &'a Path>) -> String {
    Vec::from_iter(paths.map(|it| format!("{:?}", it.display().to_string()))).join(", ")
}

impl Files {
    /// Runs until the future is dropped.
    pub(super) async fn keep_surveying(&self) {
        loop {
            let source = {
                let status = self.status();
                status.source().cloned().filter(|_| status.is_attached && !status.is_following)
            };
            let concerns = match source {
                Some(volume) => self.blocking(move |files| files.judge_reach(&volume)).await,
                None => {
                    self.status().reach = Reach::default();
                    Ok(Vec::new())
                }
            };
            match concerns {
                Ok(concerns) => drop(self.status().concerns.insert(Topic::Reach, concerns)),
                Err(error) => tracing::debug!(%error, "cannot look for data outside the volume"),
            }
            sleep(JUDGE_EVERY / 20).await;
            let _ = timeout(
                JUDGE_EVERY,
                self.until(|it| (it.reach.has_new_link && it.reach.is_walk_due()).then_some(())),
            )
            .await;
        }
    }

    /// Walks `live`, and notes for the standby what the stream of a copy lacks.
    pub(super) fn survey(&self, volume: &Volume) -> io::Result<Survey> {
        let (mut survey, mut local, mut flags) =
            (Survey::default(), BTreeMap::new(), BTreeMap::new());
        let (excluded, mounts) = (self.settings.excluded(), Mounts::read()?);
        let mut staging = BTreeSet::new();
        for (name, place) in volume.inside() {
            let top = in_snapshot(&name);
            let root = File::open(volume.pool.live().join(&top))?;
            tree::walk(&root, |path, found| {
                let text = || top.join(path).to_str().map(str::to_owned);
                if excluded.is_match(path) {
                    match text() {
                        Some(text) if found.is_subvolume() => {
                            _ = local.insert(text, LocalDirectory::like(found))
                        }
                        _ if mounts.at(&place.path.join(path)).is_some() => {}
                        Some(text) if found.is_directory() && is_staging(path) => {
                            staging.extend((staging.len() < NOTED).then_some(text))
                        }
                        Some(text) if found.is_directory() => survey.copied.push(text),
                        _ => _ = survey.copied_file.get_or_insert_with(|| place.path.join(path)),
                    }
                    return Ok(Next::Skip);
                }
                if found.is_subvolume() {
                    survey.subvolumes.push(place.path.join(path));
                    return Ok(Next::Skip);
                }
                if !found.flags().is_empty() && flags.len() < NOTED {
                    flags.extend(text().map(|it| (it, found.flags().bits())));
                }
                if found.kind() == FileType::Symlink
                    && let Ok(target) = fs::read_link(volume.pool.live().join(&top).join(path))
                    && leaves(path, &target)
                    && (survey.links.len() < NOTED / 10
                        || (survey.links.len() < NOTED
                            && self.outside_target(volume, &place.path.join(path)).is_some()))
                {
                    let link = place.path.join(path);
                    let key = if target.is_absolute() { target } else { link.clone() };
                    survey.links.entry(key).or_insert(link);
                }
                self.check_running().map(|()| Next::Enter)
            })?;
        }
        let _changing = super::locked(&self.changing);
        let has_news = volume.pool.read(|it| {
            it.is_source
                && (it.notes.flags != flags
                    || it.notes.staging != staging
                    || local.iter().any(|(path, like)| it.notes.local.get(path) != Some(like)))
        });
        if has_news {
            volume.pool.change(|it| {
                (it.notes.flags, it.notes.staging) = (flags, staging);
                it.notes.local.extend(local.into_iter().take(NOTED));
            })?;
            self.change(|it| it.sending.is_wanted = true);
        }
        Ok(survey)
    }

    /// Returns whether a path is in one of the group's stores, or the operator has accepted its loss.
    pub(super) fn is_covered(&self, volume: &Volume, path: &Path) -> bool {
        let settings = &self.settings;
        let named = settings
            .outside
            .iter()
            .chain(&settings.other_stores)
            .chain(settings.paths.iter().map(|it| &it.path));
        let real = named.flat_map(|it| [Some(it.clone()), fs::canonicalize(it).ok()]).flatten();
        let mut all = volume
            .inside()
            .into_values()
            .map(|it| it.path)
            .chain(PASSING.map(PathBuf::from))
            .chain(real);
        all.any(|it| path.starts_with(it))
    }

    /// Returns the data outside the volume that a link leads to.
    fn outside_target(&self, volume: &Volume, link: &Path) -> Option<PathBuf> {
        let target = fs::canonicalize(link).ok()?;
        let found = fs::metadata(&target).ok()?;
        let is_installed = found.uid() == 0 && INSTALLED.iter().any(|it| target.starts_with(it));
        let is_data =
            (found.is_dir() || found.is_file()) && !is_installed && target != Path::new("/tmp");
        (is_data && !self.is_covered(volume, &target) && !self.is_accepted(link)).then_some(target)
    }

    fn is_accepted(&self, path: &Path) -> bool {
        self.settings.outside.iter().any(|it| path.starts_with(it))
    }

    fn judge_reach(&self, volume: &Volume) -> io::Result<Vec<Concern>> {
        if self.status().reach.is_walk_due() {
            let began = Instant::now();
            self.change(|it| (it.reach.has_changed, it.reach.has_new_link) = (false, false));
            let survey = self.survey(volume)?;
            self.change(|it| {
                (it.reach.survey, it.reach.walked) =
                    (survey, Some((Instant::now(), began.elapsed())))
            });
        }
        let (survey, written) = {
            let status = self.status();
            (status.reach.survey.clone(), status.reach.written.clone())
        };
        let mut concerns = Vec::new();
        for link in survey.links.values() {
            if let Some(target) = self.outside_target(volume, link) {
                let text = format!(
                    "{} is a link to {}, which no copy has",
                    link.display(),
                    target.display()
                );
                let directory =
                    if target.is_dir() { &target } else { target.parent().unwrap_or(&target) };
                concerns.push(self.unreached(text, Some(directory), &target));
            }
        }
        let (mounts, excluded) = (Mounts::read()?, self.settings.excluded());
        let own = volume.own_mount(&mounts)?;
        for place in volume.inside().values() {
            let is_excluded = |it: &Path| {
                it.strip_prefix(&place.path)
                    .is_ok_and(|it| it.ancestors().any(|it| excluded.is_match(it)))
            };
            for mount in mounts.below(&place.path) {
                let is_own = mount.device == own.device && mount.root.starts_with(&own.root);
                if !is_own && !is_excluded(&mount.point) && !self.is_accepted(&mount.point) {
                    let text = format!(
                        "{} is a mount of its own, which no copy has",
                        mount.point.display()
                    );
                    concerns.push(self.unreached(text, None, &mount.point));
                }
            }
        }
        for path in survey.subvolumes.iter().filter(|it| it.exists() && !self.is_accepted(it)) {
            concerns.push(self.unreached(
                format!("{} is a subvolume of its own, which no copy has", path.display()),
                None,
                path,
            ));
        }
        for (directory, (file, since)) in written {
            if !fs::symlink_metadata(&file).is_ok_and(|it| it.is_file()) {
                self.status().reach.written.remove(&directory);
            } else if since.elapsed() > LASTING {
                let text =
                    format!("the application writes to {}, which no copy has", file.display());
                concerns.push(self.unreached(text, Some(&directory), &directory));
            }
        }
        concerns.truncate(3);
        if let Some(path) = survey.copied.first() {
            let text = format!(
                "{} is copied, because it is newer than the volume or than its pattern in `exclude`",
                path.trim_start_matches(super::pool::FILES)
            );
            concerns.push(Concern::new(
                ConcernKind::Warning,
                text,
                format!("run `{}` there", self.settings.command("move-in")),
            ));
        }
        if let Some(path) = survey.copied_file {
            let text = format!(
                "{} is copied, because only whole directories can be excluded",
                path.display()
            );
            concerns.push(Concern::new(
                ConcernKind::Warning,
                text,
                "exclude its directory, or remove the pattern from `exclude`",
            ));
        }
        Ok(concerns)
    }

    /// The advice has the lines that include a directory, and that accept the loss of `accepted`.
    fn unreached(&self, text: String, directory: Option<&Path>, accepted: &Path) -> Concern {
        let outside = quoted(self.settings.outside.iter().map(PathBuf::as_path).chain([accepted]));
        let include = match directory.filter(|it| !super::is_of_the_host(it)) {
            Some(directory) => {
                let paths = quoted(
                    self.settings.paths.iter().map(|it| Path::new(&it.name)).chain([directory]),
                );
                format!("include it with `paths = [{paths}]`")
            }
            None => "move its files into an ordinary directory of `paths`".to_owned(),
        };
        let advice = format!(
            "{include}, or accept its loss with `outside = [{outside}]`. Write that in both agent.toml, and restart the agents"
        );
        Concern::new(ConcernKind::Loss, text, advice)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn link_leaves_only_if_it_climbs_above_the_top_or_is_absolute() {
        let leaves = |path: &str, target: &str| leaves(Path::new(path), Path::new(target));
        assert!(leaves("up", "/data") && leaves("a/up", "../../data") && leaves("up", "a/../../x"));
        assert!(!leaves("a/up", "../data") && !leaves("up", "./a/../b"));
    }
}
