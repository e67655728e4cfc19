//! Decides which tables the files of a directory may share. Any other table, such as a group with
//! all its subtables, belongs to one file, so that the owner of a file controls what it defines.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::Range;
use std::path::Path;

use biplane_kernel::ledger::key_as_written;
use toml::de::DeTable;

use super::Part;
use crate::reader::FAULTS;
use crate::{Fault, syntax};

/// The top-level tables whose keys are names.
const COLLECTIONS: [&str; 14] = [
    "controllers",
    "databases",
    "devices",
    "freezes",
    "groups",
    "members",
    "notify",
    "observers",
    "planes",
    "references",
    "routes",
    "rules",
    "services",
    "zones",
];
/// The list of tables to which each file may add.
const SHARED_LIST: &str = "site_drills";

/// Returns whether several files may put tables into the table at `path`.
pub(crate) fn is_shared(path: &[&str]) -> bool {
    match path {
        [table] => COLLECTIONS.contains(table),
        [] | ["zones", _] | ["zones", _, "names" | "records"] => true,
        _ => false,
    }
}

/// The kind of a TOML file, judged by its top-level keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Contents {
    /// It names a cluster or its planes: a whole cluster file, or the head of a directory.
    Head,
    /// It has only tables such as `[groups.NAME]`, like the file of a team.
    Tables,
    /// It is the local file of a process or a client.
    OfProcess,
    Other,
}

impl Contents {
    /// Judges a text, which may have syntax errors.
    pub fn of(text: &str) -> Self {
        let top = syntax::readable(text);
        let lists_controllers = top.get("controllers").is_some_and(|it| it.get_ref().is_array());
        let is_table = |key: &str| is_shared(&[key]) || key == SHARED_LIST;
        if top.contains_key("data_dir") || lists_controllers {
            Self::OfProcess
        } else if top.contains_key("cluster") {
            Self::Head
        } else if !top.is_empty() && top.keys().all(|key| is_table(key.get_ref())) {
            Self::Tables
        } else if top.contains_key("planes") {
            Self::Head
        } else {
            Self::Other
        }
    }
}

/// How a file uses a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Use {
    /// It adds to a shared table or list.
    Adds,
    /// It defines the value, or the settings of a zone.
    Defines,
    /// It writes a shared table or list as one value, which other files cannot extend.
    Closes,
}

#[derive(Debug)]
struct Claim {
    path: Vec<String>,
    how: Use,
    place: Range<usize>,
}

fn collect(text: &str, table: &DeTable<'_>, path: &[&str], claims: &mut Vec<Claim>) {
    let claim = |path: &[&str], how, place| Claim {
        path: path.iter().map(|key| (*key).to_owned()).collect(),
        how,
        place,
    };
    let mut of_zone: Option<Range<usize>> = None;
    for (key, value) in table {
        let name: &str = key.get_ref();
        let inner = [path, &[name]].concat();
        let written = text.get(value.span()).unwrap_or_default();
        if is_shared(&inner) {
            let table = value.get_ref().as_table();
            let is_open = table.is_some() && !written.starts_with('{');
            claims.push(claim(&inner, if is_open { Use::Adds } else { Use::Closes }, key.span()));
            table.into_iter().for_each(|table| collect(text, table, &inner, claims));
        } else if inner == [SHARED_LIST] {
            let how = if written.starts_with("[[") { Use::Adds } else { Use::Closes };
            claims.push(claim(&inner, how, key.span()));
        } else if matches!(path, ["zones", _]) {
            of_zone = of_zone.into_iter().chain([key.span()]).min_by_key(|place| place.start);
        } else {
            claims.push(claim(&inner, Use::Defines, key.span()));
        }
    }
    claims.extend(of_zone.map(|place| claim(path, Use::Defines, place)));
}

/// Returns the names of the things that a file defines, as far as its syntax errors allow.
pub(super) fn names(part: &Part) -> Vec<String> {
    let mut claims = Vec::new();
    collect(&part.text, &syntax::readable(&part.text), &[], &mut claims);
    claims
        .into_iter()
        .filter(|it| it.how == Use::Defines)
        .filter_map(|mut it| it.path.pop())
        .collect()
}

/// The faults that keep one file from being joined.
#[derive(Debug, Default)]
pub(super) struct Review {
    pub(super) faults: Vec<Fault>,
    /// Whether the file must be left out before the others can be joined.
    pub(super) is_in_the_way: bool,
}

/// Finds the syntax errors of each file, and the tables that two files define. Such a table is an
/// error in both, since either may be the wrong one.
pub(super) fn review(dir: &Path, parts: &[&Part]) -> Vec<Review> {
    let mut reviews: Vec<Review> = parts.iter().map(|_| Review::default()).collect();
    // The settings of a zone are claimed apart from the table that holds its names.
    let mut owners: BTreeMap<(Vec<String>, bool), (usize, Claim)> = BTreeMap::new();
    let mut conflicts = 0;
    for (index, part) in parts.iter().enumerate() {
        let Review { faults, is_in_the_way } = &mut reviews[index];
        let top = syntax::parse(&part.text, |fault| {
            faults.extend((faults.len() < FAULTS).then_some(fault));
        });
        *is_in_the_way = !faults.is_empty();
        let mut claims = Vec::new();
        top.iter().for_each(|top| collect(&part.text, top.get_ref(), &[], &mut claims));
        for claim in claims {
            let (owner, first) = match owners.entry((claim.path.clone(), claim.how == Use::Defines))
            {
                Entry::Occupied(known) => &*known.into_mut(),
                Entry::Vacant(free) => {
                    free.insert((index, claim));
                    continue;
                }
            };
            let how = claim.how.max(first.how);
            reviews[index].is_in_the_way |= how != Use::Adds;
            if how != Use::Adds && conflicts < FAULTS {
                conflicts += 1;
                reviews[index].faults.push(conflict(
                    &claim,
                    first,
                    &place(dir, parts[*owner], first),
                ));
                reviews[*owner].faults.push(conflict(first, &claim, &place(dir, part, &claim)));
            }
        }
    }
    reviews
}

fn place(dir: &Path, part: &Part, claim: &Claim) -> String {
    let breaks = part.text.bytes().take(claim.place.start).filter(|byte| *byte == b'\n');
    format!("{}:{}", dir.join(&part.name).display(), 1 + breaks.count())
}

/// Returns the error for a conflict of `own` with `other`, which is written at `there`.
fn conflict(own: &Claim, other: &Claim, there: &str) -> Fault {
    let path = own.path.iter().map(|key| key_as_written(key)).collect::<Vec<_>>().join(".");
    let header = if path == SHARED_LIST { format!("[[{path}]]") } else { format!("[{path}]") };
    let (what, write) = match (own.how, other.how) {
        (Use::Closes, _) => (
            format!("is one value here, so {there} cannot add to it"),
            format!("write it under the header {header}"),
        ),
        (_, Use::Closes) => (
            format!("is one value in {there}, so this file cannot add to it"),
            format!("write it under the header {header} there"),
        ),
        _ => (format!("is defined in {there} too"), "keep all of it in one file".to_owned()),
    };
    Fault { place: own.place.clone(), path, what, write }
}
