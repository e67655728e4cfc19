//! Parses the keys of `[databases.NAME]` in `agent.toml` for `engine = "files"`.

use std::path::{Component, Path};

use biplane_config::reader::{Section, path};
use biplane_database::files::{CopiedPath, FilesSettings, OwnersBy, is_of_the_host};

use crate::config::files::path_or_none;

/// Maximum number of directories in one store. Each has its own mounts.
const PATHS_MAX: usize = 32;

pub(super) fn overlaps(one: &Path, other: &Path) -> bool {
    one.starts_with(other) || other.starts_with(one)
}

/// Returns why a directory cannot be copied, if it cannot.
fn against_copying(directory: &Path) -> Option<String> {
    let shown = directory.display();
    if directory.components().any(|it| it == Component::ParentDir)
        || shown.to_string().contains(char::is_control)
    {
        return Some(format!(
            "`{}` has `..` or a control character",
            shown.to_string().escape_debug()
        ));
    }
    is_of_the_host(directory).then(|| format!("{shown} also holds files that belong to each host"))
}

pub(super) fn read(file: &Path, section: &Section<'_>) -> Option<FilesSettings> {
    let write = "a list of directories, for example [\"/var/lib/gitea\"]";
    let mut paths: Vec<CopiedPath> = Vec::new();
    for written in section.list("paths", write) {
        let name: std::path::PathBuf = Path::new(&written.value).components().collect();
        let directory = file.parent().unwrap_or_else(|| Path::new("")).join(&name);
        let overlapping = paths.iter().find(|it| overlaps(&it.path, &directory));
        let overlapping =
            overlapping.map(|it| format!("{} overlaps with {}", name.display(), it.name));
        match against_copying(&name).or(overlapping) {
            _ if written.value.is_empty() => {
                section.fault(&written.place, "paths", "has an empty path".to_owned(), write)
            }
            Some(why) => section.fault(
                &written.place,
                "paths",
                why,
                "name only the application's own directories, each once",
            ),
            None => paths.push(CopiedPath { name: name.display().to_string(), path: directory }),
        }
    }
    if section.is_empty("paths") || paths.len() > PATHS_MAX {
        let what = format!("must name between 1 and {PATHS_MAX} directories");
        section.fault(&section.place_of("paths"), "paths", what, &format!("write {write}"));
    }
    let exclude =
        section.list("exclude", "a list of patterns for directories, for example [\"/log/\"]");
    let outside =
        section.list("outside", "a list of paths, for example [\"/var/lib/php/sessions\"]");
    let beside =
        |written: &str| std::path::absolute(file.with_file_name(written)).unwrap_or_default();
    let owners =
        section.choice("owners", &[("name", OwnersBy::Name), ("number", OwnersBy::Number)]);
    let volume = path_or_none(file, section, "volume");
    if let Some(path) =
        paths.iter().find(|it| volume.as_ref().is_some_and(|volume| volume.starts_with(&it.path)))
    {
        let write = "leave `volume` out: by default, it lies on that directory's disk";
        section.fault(
            &section.place_of("volume"),
            "volume",
            format!("is inside {}", path.name),
            write,
        );
    }
    let key = path(file, section, "key", "the path of a file with a secret that both hosts share");
    Some(FilesSettings {
        paths,
        exclude: exclude.into_iter().map(|it| it.value).collect(),
        outside: outside
            .iter()
            .filter(|it| !it.value.is_empty())
            .map(|it| beside(&it.value))
            .collect(),
        volume,
        owners,
        key: key?,
        file: std::path::absolute(file).unwrap_or_else(|_| file.to_owned()),
        ..FilesSettings::default()
    })
}
