//! Reads the file or directory that `config diff` and `config apply` send to the cluster.

use std::path::Path;

use biplane_config::{ClusterText, Contents, Directory, is_joined};

use crate::eprint_line;
use crate::exit::Failure;
use crate::output::render::printable;
use crate::setup::config_check;

/// A valid configuration from this machine.
pub(super) struct Submitted {
    pub(super) source: ClusterText,
    /// The warnings that the reviewer of a diff must see.
    pub(super) beyond_teams: Vec<String>,
    /// The directory whose other files are left out, if this may be only its head.
    head_of: Option<Directory>,
}

impl Submitted {
    /// Reads and validates a configuration, and prints its warnings. For a dry run, the file of a team
    /// is read with the rest of its directory.
    pub(super) fn read(path: &Path, dry_run: bool) -> Result<Self, Failure> {
        let mut source = ClusterText::read(path)?;
        let mut parsed = source.parse();
        let mut head_of = if path.is_dir() { None } else { Directory::around(path) };
        let is_team = parsed.is_err() && Contents::of(source.text()) != Contents::Head;
        if let Some(directory) = head_of.take_if(|_| is_team) {
            let (file, dir) = (path.display(), directory.path().display());
            if !dry_run {
                return Err(Failure::failed(
                    format!("{file} is only a part of the configuration: nothing has changed"),
                    format!("apply all its files: `biplane config apply {dir}`"),
                ));
            }
            eprint_line(&printable(&format!("note: comparing all files of {dir}")));
            source = directory.joined()?;
            parsed = source.parse();
        }
        if parsed.is_err()
            && !path.is_dir()
            && head_of.is_none()
            && let Some(cause) = Directory::why_apart(path, source.text())
        {
            return Err(cause.into());
        }
        let checked =
            parsed.map_err(|faults| match head_of.as_ref().filter(|it| it.has_teams()) {
                Some(directory) => {
                    let dir = directory.path().display();
                    Failure::failed(
                        faults.to_string(),
                        format!("if it is only a part, name the directory {dir}"),
                    )
                }
                None => faults.into(),
            })?;
        let idle = config_check::idle_warnings(checked.idle.as_ref());
        let beyond_teams = source.beyond_teams(&checked.cluster);
        let others = checked.warnings.into_iter().filter(|it| !beyond_teams.contains(it));
        for warning in others.chain(idle) {
            eprint_line(&format!("warning: {}", printable(&warning)));
        }
        Ok(Self { source, beyond_teams, head_of })
    }

    /// Returns the error for removing `groups`, if this may be one file of a directory. `active` is the
    /// text of the active configuration.
    pub(super) fn refusal_to_remove(
        &self,
        groups: &[&str],
        active: Option<&str>,
    ) -> Option<Failure> {
        let defines_one = |directory: &&Directory| {
            directory.names().iter().any(|name| groups.contains(&name.as_str()))
        };
        let dir = match self.head_of.as_ref().filter(defines_one) {
            _ if groups.is_empty() => return None,
            Some(directory) => format!("`biplane config apply {}`", directory.path().display()),
            // The output of `config show` has all files of the directory.
            None if active.is_some_and(is_joined) && !is_joined(self.source.text()) => {
                "the whole directory".to_owned()
            }
            None => return None,
        };
        Some(Failure::failed(
            "one file cannot remove groups, because the configuration is kept in a directory",
            format!("use {dir}, or name each group to remove with --allow-removal"),
        ))
    }
}
