//! The text of a cluster's configuration, from one file or joined from a directory.

use std::path::Path;

use biplane_kernel::ledger::Cluster;
use toml::de::{DeTable, DeValue};

use crate::cluster::{self, Checked};
use crate::directory::{Directory, is_shared, reach};
use crate::fault::{Fault, Faults};
use crate::origins::{BANNER, Origin, Origins};
use crate::text::{ReadError, read_text};
use crate::{key_in_use, line_of, syntax};

/// The text that a cluster stores, and where its lines come from.
#[derive(Clone, Debug)]
pub struct ClusterText {
    /// Names the file or the directory in messages.
    name: String,
    text: String,
    origins: Origins,
}

impl ClusterText {
    /// Reads a cluster file, or joins the files of a directory.
    pub fn read(path: &Path) -> Result<Self, ReadError> {
        if path.is_dir() {
            return Directory::read(path)?.joined();
        }
        Ok(Self::of_file(path, read_text(path)?))
    }

    /// Takes the text of one file. Messages name that file, even if the text was joined once.
    pub fn of_file(file: &Path, text: String) -> Self {
        Self { name: file.display().to_string(), text, origins: Origins::default() }
    }

    /// Takes a text that a client has sent or that the cluster has stored. Messages name the files
    /// that it was joined from, or else `name`.
    pub fn received(name: &str, text: String) -> Self {
        Self::joined(name, Path::new(""), text)
    }

    pub(crate) fn joined(name: &str, dir: &Path, text: String) -> Self {
        Self { name: name.to_owned(), origins: Origins::of(&text, dir), text }
    }

    pub fn text(&self) -> &str {
        &self.text
    }

    pub fn into_text(self) -> String {
        self.text
    }

    /// Parses the text. For a directory, a warning about a table begins with its file and line.
    pub fn parse(&self) -> Result<Checked, Faults> {
        let mut checked = cluster::parse_with_origins(&self.name, &self.text, &self.origins)?;
        let places = self.places();
        for warning in checked.warnings.iter_mut().chain(&mut checked.notes) {
            *warning = places.before(warning);
        }
        checked.warnings.extend(reach::warnings(&checked.cluster, &places));
        Ok(checked)
    }

    /// Returns those warnings of `parse` that are about a team's file which reaches beyond its team.
    pub fn beyond_teams(&self, cluster: &Cluster) -> Vec<String> {
        reach::warnings(cluster, &self.places())
    }

    /// Returns `FILE:LINE` for the value at a key path, or only the name if there is no such value.
    pub fn place_of(&self, keys: &[&str]) -> String {
        line_of(&self.text, keys).map_or_else(|| self.name.clone(), |line| self.at_line(line))
    }

    /// Prepares to find many keys in the files of a directory. For one file, it finds none.
    pub fn places(&self) -> Places<'_> {
        let top = (!self.origins.is_empty()).then(|| syntax::parse(&self.text, |_| {}));
        let top = top.flatten().map(toml::Spanned::into_inner).unwrap_or_default();
        let breaks = self.text.match_indices('\n').map(|(at, _)| at).collect();
        Places { source: self, top, breaks }
    }

    pub(crate) fn faults(&self, faults: Vec<Fault>) -> Faults {
        Faults::new(&self.name, &self.text, faults, 0).with_origins(&self.origins)
    }

    fn at_line(&self, line: usize) -> String {
        match self.origins.of_line(line) {
            Some(origin) => origin.to_string(),
            None => format!("{}:{line}", self.name),
        }
    }
}

/// Returns whether a text was joined from a directory, even if it was edited afterwards.
pub fn is_joined(text: &str) -> bool {
    text.trim_start_matches('\u{feff}').starts_with(BANNER.trim_end())
}

/// Finds the file and line of keys in a joined text.
#[derive(Debug)]
pub struct Places<'a> {
    source: &'a ClusterText,
    top: DeTable<'a>,
    /// The byte offsets of the line feeds.
    breaks: Vec<usize>,
}

impl Places<'_> {
    /// Returns `FILE:LINE` for a key path. For a key that is not written, returns that of its table,
    /// unless several files may share this table.
    pub fn of(&self, keys: &[&str]) -> Option<String> {
        self.of_written(keys).or_else(|| match keys {
            // A database implies a group and a service of its name.
            ["groups" | "services", name, ..] => self.of_written(&["databases", name]),
            _ => None,
        })
    }

    fn of_written(&self, keys: &[&str]) -> Option<String> {
        let (mut table, mut found) = (Some(&self.top), None);
        for depth in 1..=keys.len() {
            let Some((key, value)) = table.and_then(|table| {
                table.get_key_value(key_in_use(&keys[..depth], |key| table.contains_key(key)))
            }) else {
                found = found.filter(|_| !is_shared(&keys[..depth - 1]));
                break;
            };
            (table, found) = (value.get_ref().as_table(), Some(key.span().start));
        }
        let start = found?;
        Some(self.source.at_line(1 + self.breaks.partition_point(|at| *at < start)))
    }

    /// Returns where a table or key is written. Several files may add to a shared table or a list.
    pub(crate) fn written(&self, keys: &[&str]) -> Vec<Origin<'_>> {
        let Some((last, outer)) = keys.split_last() else { return Vec::new() };
        let table =
            outer.iter().try_fold(&self.top, |table, key| table.get(*key)?.get_ref().as_table());
        let Some((key, value)) = table.and_then(|it| it.get_key_value(*last)) else {
            return Vec::new();
        };
        let starts: Vec<usize> = match value.get_ref() {
            DeValue::Table(inner) if is_shared(keys) => {
                inner.keys().map(|it| it.span().start).collect()
            }
            DeValue::Array(items) => items.iter().map(|it| it.span().start).collect(),
            _ => vec![key.span().start],
        };
        let line = |start: usize| 1 + self.breaks.partition_point(|at| *at < start);
        starts.into_iter().filter_map(|it| self.source.origins.of_line(line(it))).collect()
    }

    /// Like [`Self::of`], for a dotted key such as `zones."shop.example".ttl`.
    pub fn of_dotted(&self, dotted: &str) -> Option<String> {
        self.of(&keys_of(dotted)?.iter().map(String::as_str).collect::<Vec<_>>())
    }

    /// Puts the file and line before a warning that begins with the dotted key of its subject.
    pub fn before(&self, warning: &str) -> String {
        let subject = warning.split(' ').next().unwrap_or_default().trim_matches(['`', ':', ',']);
        match self.of_dotted(subject).filter(|_| subject.contains('.')) {
            Some(place) => format!("{place}: {warning}"),
            None => warning.to_owned(),
        }
    }
}

/// Splits a dotted key.
pub fn keys_of(dotted: &str) -> Option<Vec<String>> {
    let line = format!("{dotted} = 0");
    let top = DeValue::Table(DeTable::parse(&line).ok()?.into_inner());
    let (mut keys, mut value) = (Vec::new(), &top);
    while let Some((key, inner)) = value.as_table().and_then(|table| table.iter().next()) {
        keys.push(key.get_ref().to_string());
        value = inner.get_ref();
    }
    Some(keys)
}
