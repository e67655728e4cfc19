//! Changes the server's settings, and keeps its own files through a rewind or a copy.
//!
//! Settings are written to `postgresql.auto.conf` directly, because `ALTER SYSTEM` needs a running
//! server and may be disabled.

use std::collections::BTreeMap;
use std::os::unix::fs::{MetadataExt as _, lchown, symlink};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::record::Record;
use super::{Result, Server, files};
use crate::engine::EngineError;
use crate::tool;

pub(super) const AUTO_CONF: &str = "postgresql.auto.conf";

/// Maximum size of a file in PostgreSQL's data directory that counts as configuration, in bytes.
const CONFIGURATION_FILE_BYTES: u64 = 1 << 20;

/// Maximum number of configuration files in PostgreSQL's data directory.
const CONFIGURATION_FILES: usize = 256;

/// Returns the name that a line of a configuration file sets, and the rest of the line.
pub(super) fn split(line: &str) -> (&str, &str) {
    let line = line.trim_start();
    let (name, rest) = line.split_at(line.find([' ', '\t', '=']).unwrap_or(line.len()));
    (name, rest.trim_start_matches([' ', '\t', '=']))
}

/// Returns the last value that a configuration file gives to `name`.
pub(super) fn value(text: &str, name: &str) -> Option<String> {
    let (_, rest) = text.lines().map(split).rfind(|(key, _)| key.eq_ignore_ascii_case(name))?;
    let Some(quoted) = rest.strip_prefix('\'') else {
        return rest.split([' ', '\t', '#']).next().map(str::to_owned);
    };
    let (mut value, mut characters) = (String::new(), quoted.chars().peekable());
    loop {
        value.push(match characters.next()? {
            '\\' => characters.next()?,
            '\'' if characters.next_if_eq(&'\'').is_none() => return Some(value),
            other => other,
        });
    }
}

/// Returns the configuration file `old` without `name`. Other lines keep their bytes, whatever their encoding.
fn without_setting(old: &[u8], name: &str) -> Vec<u8> {
    let sets = |line: &[u8]| split(&String::from_utf8_lossy(line)).0.eq_ignore_ascii_case(name);
    old.split_inclusive(|byte| *byte == b'\n')
        .filter(|line| !sets(line))
        .flatten()
        .copied()
        .collect()
}

/// Returns the configuration file `old` with `name` set to `new`.
fn with_setting(old: &[u8], name: &str, new: &str) -> Vec<u8> {
    let mut text = without_setting(old, name);
    if text.last().is_some_and(|byte| *byte != b'\n') {
        text.push(b'\n');
    }
    let quoted = new.replace('\\', "\\\\").replace('\'', "''").replace('\n', "\\n");
    text.extend(format!("{name} = '{quoted}'\n").bytes());
    text
}

/// The files in the data directory that are not data: settings, access rules and certificates.
#[derive(Debug, Default, Serialize, Deserialize)]
struct OwnFiles(BTreeMap<PathBuf, OwnFile>);

impl Record for OwnFiles {
    const FILE: &str = "configuration.json";
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum OwnFile {
    Directory,
    Link(PathBuf),
    File { mode: u32, bytes: Vec<u8> },
}

/// Returns whether an entry at the top of the data directory holds data, state or logs.
fn is_data(name: &str, is_directory: bool) -> bool {
    let prefixes = ["backup_", "tablespace_map", "biplane.", "pgsql_tmp", "PG_VERSION"];
    let names =
        ["base", "global", "log", "lost+found", "postmaster.pid", "promote", "current_logfiles"];
    names.contains(&name)
        || prefixes.iter().any(|prefix| name.starts_with(prefix))
        || name.ends_with(".signal")
        || (is_directory && name.starts_with("pg_"))
}

fn is_log(name: &str) -> bool {
    name == "logfile" || [".log", ".csv", ".json", ".gz"].iter().any(|end| name.ends_with(end))
}

impl OwnFiles {
    fn read(data_dir: &Path) -> Result<Self> {
        let (mut found, mut directories) = (BTreeMap::new(), vec![PathBuf::new()]);
        while let Some(directory) = directories.pop() {
            for name in files::names(&data_dir.join(&directory))? {
                let relative = directory.join(&name);
                let path = data_dir.join(&relative);
                let at_top = directory.as_os_str().is_empty();
                if is_log(&name) || (at_top && is_data(&name, path.is_dir())) {
                    continue;
                }
                let Ok(metadata) = path.symlink_metadata() else { continue };
                let file = if metadata.is_dir() {
                    directories.push(relative.clone());
                    OwnFile::Directory
                } else if metadata.is_symlink() {
                    OwnFile::Link(path.read_link().map_err(files::cannot("read", &path))?)
                } else if metadata.is_file() && metadata.len() <= CONFIGURATION_FILE_BYTES {
                    let bytes = files::read(&path)?.unwrap_or_default();
                    OwnFile::File { mode: metadata.mode() & 0o777, bytes }
                } else {
                    continue;
                };
                found.insert(relative, file);
                if found.len() > CONFIGURATION_FILES {
                    return Err(EngineError(format!(
                        "{} has more than {CONFIGURATION_FILES} files that are not PostgreSQL's, \
                         such as {}: move them elsewhere",
                        data_dir.display(),
                        path.display()
                    )));
                }
            }
        }
        Ok(Self(found))
    }
}

impl Server {
    /// Writes settings, and returns whether any has changed. A running server needs a reload.
    pub(super) fn configure(&self, settings: &[(&str, &str)]) -> Result<bool> {
        let path = self.file(AUTO_CONF);
        let old = files::read(&path)?.unwrap_or_default();
        let mut new = old.clone();
        for (name, wanted) in settings {
            if value(&String::from_utf8_lossy(&new), name).as_deref() != Some(wanted) {
                new = with_setting(&new, name, wanted);
            }
        }
        if new != old {
            files::write_with_mode(&path, &new, Some(self.owner()?), self.file_mode())?;
        }
        Ok(new != old)
    }

    /// Removes a setting, so that the value in the administrator's files applies.
    pub(super) fn unconfigure(&self, name: &str) -> Result<()> {
        let path = self.file(AUTO_CONF);
        let new = without_setting(&files::read(&path)?.unwrap_or_default(), name);
        files::write_with_mode(&path, &new, Some(self.owner()?), self.file_mode())
    }

    /// Returns a setting's value in `postgresql.auto.conf`, unless it is missing or empty.
    pub(super) fn configured(&self, name: &str) -> Result<Option<String>> {
        let text = files::read_text(&self.file(AUTO_CONF))?.unwrap_or_default();
        Ok(value(&text, name).filter(|it| !it.is_empty()))
    }

    /// Returns the value that a setting would have after a start.
    pub(super) async fn setting_at_start(&self, name: &str) -> Result<String> {
        let mut postgres = self.programs()?.command("postgres");
        // PostgreSQL takes `-C` as a mere question only if it comes first.
        let printed =
            tool::output(postgres.args(["-C", name]).args(self.server_arguments())).await?;
        Ok(printed.trim_end_matches('\n').to_owned())
    }

    /// Returns the mode of the server's files, which its group may be allowed to read for backups.
    pub(super) fn file_mode(&self) -> u32 {
        self.data_dir().metadata().map_or(0o600, |metadata| metadata.mode() & 0o640)
    }

    pub(super) fn save_own_files(&self) -> Result<()> {
        self.records.store(&OwnFiles::read(self.data_dir())?)
    }

    /// Replaces the primary's files with the saved ones. Returns false if none were saved.
    pub(super) fn restore_own_files(&self) -> Result<bool> {
        let Some(OwnFiles(saved)) = self.records.load()? else { return Ok(false) };
        let owner = self.owner()?;
        for (relative, file) in OwnFiles::read(self.data_dir())?.0 {
            if !matches!(file, OwnFile::Directory) {
                files::remove(&self.file(relative))?;
            }
        }
        for (relative, file) in saved {
            let path = self.file(relative);
            let created = match file {
                OwnFile::File { mode, bytes } => {
                    files::write_with_mode(&path, &bytes, Some(owner), mode)?;
                    continue;
                }
                OwnFile::Directory => std::fs::create_dir_all(&path),
                OwnFile::Link(target) => symlink(target, &path),
            };
            let owned = created.and_then(|()| lchown(&path, Some(owner.uid), None));
            owned.map_err(files::cannot("restore", &path))?;
        }
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn any_value_is_read_back_and_other_lines_stay(wanted in "[ -~é]*") {
            let old = b"# \xe9\nPort 1\nport=2\nportal = 'x'";
            let new = with_setting(old, "port", &wanted);
            assert!(new.starts_with(b"# \xe9\nportal = 'x'\nport = "));
            assert_eq!(value(&String::from_utf8_lossy(&new), "port"), Some(wanted));
        }
    }
}
