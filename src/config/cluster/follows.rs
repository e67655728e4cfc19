//! Parses the keys that name another group: `follows` and `needs`.

use std::collections::BTreeSet;

use biplane_model::GroupName;

use super::databases::Databases;
use super::groups::Groups;
use crate::reader::{Placed, Section};
use crate::renamed::PREFERRED_PLANE;

/// Sets `follows` and `home` of each group in `sections` that has the key.
pub(super) fn read(
    sections: &[(Placed<GroupName>, Section<'_>)],
    databases: &Databases<'_>,
    groups: &mut Groups,
) {
    let followers: Vec<_> = sections.iter().filter(|(_, it)| it.has("follows")).collect();
    for (name, section) in &followers {
        let text = section.text_or_none("follows", "the name of a group or a database");
        let leader = text.and_then(|text| find_group(section, "follows", &text, databases, groups));
        let Some(leader) = leader else { continue };
        let refuse = |key, what: String, write: &str| {
            section.fault(&section.place_of(key), key, what, write);
        };
        if leader == name.value {
            refuse("follows", format!("`{leader}` is this group itself"), "name another group");
            continue;
        }
        if followers.iter().any(|(other, _)| other.value == leader) {
            let what = format!("group `{leader}` follows a group itself");
            refuse("follows", what, "name a group that has no `follows`");
            continue;
        }
        if databases.contains_key(&name.value) {
            let what = "a group with a database moves only when its standby is ready".to_owned();
            refuse("follows", what, "let the other group follow this one");
        }
        for key in ["failback", "drill"].into_iter().filter(|key| section.has(key)) {
            let what = format!("has no effect: the group moves only with `{leader}`");
            refuse(key, what, &format!("move it to [groups.{leader}]"));
        }
        let Some(home) = groups.sound.get(&leader).map(|it| it.value.home.clone()) else {
            continue;
        };
        let Some(group) = groups.sound.get_mut(&name.value).map(|it| &mut it.value) else {
            continue;
        };
        let key = section.key(PREFERRED_PLANE);
        if section.has(key) && group.home != home {
            let what =
                format!("differs from the preferred plane of group `{leader}`, which is {home}");
            refuse(key, what, &format!("leave `{key}` out"));
        }
        group.home = home;
        group.follows = Some(leader);
    }
}

/// Sets `needs` of each group in `sections` that has the key.
pub(super) fn read_needs(
    sections: &[(Placed<GroupName>, Section<'_>)],
    databases: &Databases<'_>,
    groups: &mut Groups,
) {
    for (name, section) in sections {
        let mut needs = BTreeSet::new();
        for text in section.list("needs", "a list of databases or exclusive groups") {
            let Some(needed) = find_group(section, "needs", &text, databases, groups) else {
                continue;
            };
            if needed == name.value {
                section.fault(
                    &text.place,
                    "needs",
                    format!("`{needed}` is this group itself"),
                    "remove it",
                );
            } else if groups.sound.get(&needed).is_some_and(|it| it.value.exclusive.is_none()) {
                let what = format!("`{needed}` is a shared group, which moves without a pause");
                section.fault(
                    &text.place,
                    "needs",
                    what,
                    "name only databases and exclusive groups",
                );
            }
            needs.insert(needed);
        }
        if let Some(group) = groups.sound.get_mut(&name.value) {
            group.value.needs = Vec::from_iter(needs);
        }
    }
}

/// Returns the group that `text` names, directly or by its database.
fn find_group(
    section: &Section<'_>,
    key: &str,
    text: &Placed<String>,
    databases: &Databases<'_>,
    groups: &Groups,
) -> Option<GroupName> {
    if groups.faulty.contains(&text.value) {
        return None;
    }
    let named = groups.sound.get_key_value(text.value.as_str()).map(|(group, _)| group);
    let of_database = || {
        let found = databases.iter().find(|(_, database)| database.has_store(&text.value));
        found.map(|(group, _)| group)
    };
    let found = named.or_else(of_database).cloned();
    if found.is_none() {
        let what = format!("there is no group or database `{}`", text.value);
        section.fault(&text.place, key, what, &groups.instead(section, &text.value, "groups"));
    }
    found
}
