//! Decides which removals of a new configuration `--allow-removal` allows.
//!
//! Controllers of every version describe a removal only by a sentence. One that is not recognised
//! here is never allowed.

use biplane_config::keys_of;
use biplane_kernel::ledger::{Cluster, key_as_written};

/// How the sentences begin, each with the key of what is removed. `$1` and `$2` match names.
const FORMS: [(&str, &[&str]); 24] = [
    ("group $1", &["groups", "$1"]),
    ("service $1", &["services", "$1"]),
    ("database $1 of group $2", &["databases", "$1"]),
    ("route $1", &["routes", "$1"]),
    ("zone $1", &["zones", "$1"]),
    ("DNS name $1", &["names", "$1"]),
    ("$2 record of $1", &["records", "$1"]),
    ("receiver $1", &["notify", "$1"]),
    ("freeze window $1", &["freezes", "$1"]),
    ("safety rule $1", &["rules", "$1"]),
    ("fencing device $1", &["devices", "$1"]),
    ("observer $1", &["observers", "$1"]),
    ("check $2 of service $1", &["services", "$1", "checks", "$2"]),
    ("the failover when service $1", &["services", "$1", "critical"]),
    ("the lease of group $1", &["groups", "$1", "kind"]),
    ("the automatic failover of group $1", &["groups", "$1", "mode"]),
    ("the rule that group $1 stays", &["groups", "$1", "follows"]),
    ("the two-person rule of group $1", &["groups", "$1", "two_persons"]),
    ("the ownership of group $1", &["groups", "$1", "team"]),
    ("the pages of receiver $1", &["notify", "$1", "severity"]),
    ("the drill requirement of group $1", &["groups", "$1", "drill_requirement"]),
    ("the limit on what database $1 loses", &["databases", "$1", "max_loss"]),
    ("the approval before an old primary of database $1", &["databases", "$1", "rejoin"]),
    ("epoch $2 of group $2 on route $1", &["routes", "$1", "group"]),
];

/// The key of a thing or a safeguard that a configuration removes, such as `groups.blog` or
/// `groups.shop.two_persons`.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Subject(Vec<String>);

impl Subject {
    pub(super) fn of(removal: &str) -> Option<Self> {
        FORMS.iter().find_map(|(form, key)| {
            let (mut words, mut names) = (removal.split([' ', ':']), ["", ""]);
            for wanted in form.split(' ') {
                match (wanted, words.next()?) {
                    ("$1", word) => names[0] = word,
                    ("$2", word) => names[1] = word,
                    (wanted, word) if wanted == word => {}
                    _ => return None,
                }
            }
            // The name of a whole thing ends its sentence, or comes before a colon.
            if key.len() == 2 && words.next().is_some_and(|word| !word.is_empty()) {
                return None;
            }
            let filled = key.iter().map(|part| match *part {
                "$1" => names[0],
                "$2" => names[1],
                part => part,
            });
            Some(Self(filled.map(str::to_owned).collect()))
        })
    }

    /// Returns the table and the name, if a whole thing is removed.
    fn thing(&self) -> Option<(&str, &str)> {
        match &self.0[..] {
            [table, name] => Some((table, name)),
            _ => None,
        }
    }

    /// Returns the name, if a group is removed.
    pub(super) fn group(&self) -> Option<&str> {
        self.thing().filter(|(table, _)| *table == "groups").map(|(_, name)| name)
    }

    /// Returns the value of `--allow-removal` that allows just this.
    fn argument(&self) -> String {
        match self.thing() {
            Some(("zones" | "names" | "records", name)) => name.to_owned(),
            _ => self.0.iter().map(|key| key_as_written(key)).collect::<Vec<_>>().join("."),
        }
    }

    /// A plain name allows only the removal of a whole thing. It may stay in a pipeline for years, and
    /// must not let a namesake lose its safeguards.
    fn is_named(&self, given: &str) -> bool {
        self.thing().is_some_and(|(_, name)| name == given)
            || keys_of(given).is_some_and(|keys| keys == self.0)
    }

    /// Returns the groups or the zone of `active` that this is a part of.
    fn owners(&self, active: &Cluster) -> Vec<Self> {
        let Some((table, name)) = self.thing() else { return Vec::new() };
        let owner = |table: &str, name: &str| Self(vec![table.to_owned(), name.to_owned()]);
        let mut owners = Vec::new();
        for (group, settings) in &active.groups {
            let has = match table {
                "services" | "databases" => {
                    settings.services.iter().any(|it| it.as_str() == name)
                        || settings.database.as_ref().is_some_and(|it| it.name.as_str() == name)
                }
                "routes" => active.routes.get(name).is_some_and(|route| route.group == *group),
                _ => false,
            };
            owners.extend(has.then(|| owner("groups", group.as_str())));
        }
        for (origin, zone) in &active.zones {
            let follows = zone.names.iter().find(|it| table == "names" && it.name == name);
            owners.extend(follows.map(|it| owner("groups", it.group.as_str())));
            if follows.is_some() || (table == "records" && zone.fixed.records.contains_key(name)) {
                owners.push(owner("zones", origin));
            }
        }
        owners
    }
}

/// The removals that `--allow-removal` does not allow.
#[derive(Debug, Default)]
pub(super) struct Unallowed {
    pub(super) removals: Vec<String>,
    /// The values of `--allow-removal` that would allow them, as far as any does.
    pub(super) arguments: Vec<String>,
}

/// Returns those of `removals` that no name in `allowed` covers. The name of a group or a zone that
/// is removed also covers its parts in the configuration `active`.
pub(super) fn unallowed(
    removals: &[String],
    allowed: &[String],
    active: Option<&Cluster>,
) -> Unallowed {
    let subjects: Vec<Option<Subject>> = removals.iter().map(|it| Subject::of(it)).collect();
    let is_allowed = |subject: &Subject| allowed.iter().any(|name| subject.is_named(name));
    let mut found = Unallowed::default();
    for (removal, subject) in removals.iter().zip(&subjects) {
        if let Some(subject) = subject {
            let mut owners = active.map(|active| subject.owners(active)).unwrap_or_default();
            owners.retain(|owner| subjects.iter().flatten().any(|removed| removed == owner));
            if is_allowed(subject) || owners.iter().any(is_allowed) {
                continue;
            }
            if owners.is_empty() && !found.arguments.contains(&subject.argument()) {
                found.arguments.push(subject.argument());
            }
        }
        found.removals.push(removal.clone());
    }
    found
}
