//! Checks one file in the context of its directory, and keeps the mistakes of other files apart.

use std::collections::BTreeSet;
use std::path::Path;

use super::{Contents, Directory, Part, claims, is_shared, join};
use crate::{Checked, ClusterText, Fault, Faults};

/// The result of checking one file of a directory.
#[derive(Debug)]
pub struct PartFindings {
    /// The errors of this file, and those that it causes in others.
    pub faults: Option<Faults>,
    /// The text and settings of the directory without `broken`, if that rest is valid.
    pub checked: Option<(ClusterText, Checked)>,
    /// The names of the other files that have errors.
    pub broken: BTreeSet<String>,
}

impl Directory {
    /// Checks `file`, for which [`Self::around`] has returned this directory.
    pub fn check_part(&self, file: &Path) -> PartFindings {
        let unread = self.unread.iter().filter_map(|(file, _)| file.file_name());
        let broken = unread.map(|name| name.to_string_lossy().into_owned()).collect();
        let mut found = PartFindings { faults: None, checked: None, broken };
        let Some(index) = self.part_named(file) else { return found };
        let own = &self.parts[index];
        let all: Vec<&Part> = self.parts.iter().collect();
        let mut reviews = claims::review(&self.path, &all);
        let in_the_way = all.iter().zip(&reviews).filter(|(_, review)| review.is_in_the_way);
        found.broken.extend(in_the_way.map(|(part, _)| part.name.clone()));
        found.broken.remove(&own.name);
        found.faults = self.listed(&[own], vec![reviews.swap_remove(index)]);
        if found.faults.is_some() {
            return found;
        }
        let mut text = self.text_without(|part| found.broken.contains(&part.name));
        let mut parsed = text.parse();
        if let Err(faults) = &parsed {
            found.faults = self.caused_by(own, faults, &found.broken);
            let files: BTreeSet<&str> = faults.list().iter().map(|it| faults.file_of(it)).collect();
            let faulty = all.iter().filter(|part| files.contains(self.shown(part).as_str()));
            if found.faults.is_none() {
                found.broken.extend(faulty.map(|part| part.name.clone()));
                found.broken.remove(&own.name);
                // Warnings and keys without effect are found only in valid settings.
                text = self.text_without(|part| found.broken.contains(&part.name));
                parsed = text.parse();
            }
        }
        found.checked = parsed.ok().map(|checked| (text, checked));
        found
    }

    /// Returns the name by which messages refer to `file`.
    pub fn name_of(&self, file: &Path) -> String {
        self.path.join(file.file_name().unwrap_or_default()).display().to_string()
    }

    fn shown(&self, part: &Part) -> String {
        self.name_of(Path::new(&part.name))
    }

    fn text_without(&self, is_left_out: impl Fn(&Part) -> bool) -> ClusterText {
        let parts: Vec<&Part> = self.parts.iter().filter(|part| !is_left_out(part)).collect();
        self.text_of(join::joined(&parts))
    }

    /// Returns those of `faults` that are in `own`, or that do not occur without it. They were found
    /// without the files `broken`.
    fn caused_by(&self, own: &Part, faults: &Faults, broken: &BTreeSet<String>) -> Option<Faults> {
        let identity = |faults: &Faults, fault: &Fault| {
            // An error of a shared table is shown in the first file that adds to it.
            let is_of_all = fault.path.is_empty() || is_shared(&[&fault.path]);
            let place = || (faults.file_of(fault).to_owned(), faults.position(fault).line);
            (fault.path.clone(), (!is_of_all).then(place))
        };
        // Without the head, little else can be checked, so that comparison would prove nothing.
        let without = (own.contents != Contents::Head).then(|| {
            let rest = self.text_without(|it| it.name == own.name || broken.contains(&it.name));
            let others = rest.parse().err();
            let each = others.iter().flat_map(|all| all.list().iter().map(move |it| (all, it)));
            each.map(|(all, fault)| identity(all, fault)).collect::<BTreeSet<_>>()
        });
        let left_out = self.parts.iter().filter(|part| broken.contains(&part.name));
        let missing: BTreeSet<String> = left_out.flat_map(claims::names).collect();
        let shown = self.shown(own);
        faults.only(|fault| {
            let is_own = match &without {
                Some(without) => !without.contains(&identity(faults, fault)),
                None => faults.file_of(fault) == shown || fault.place.is_empty(),
            };
            is_own && !missing.contains(faults.source_of(fault).trim_matches(['"', '\'']))
        })
    }
}
