//! Parses `follows`, which keeps a group on the plane of another group, its leader.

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
        let Some(leader) = read_leader(section, databases, groups) else { continue };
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

/// Returns the group that `follows` names, directly or by its database.
fn read_leader(
    section: &Section<'_>,
    databases: &Databases<'_>,
    groups: &Groups,
) -> Option<GroupName> {
    let text = section.text_or_none("follows", "the name of a group or a database")?;
    if groups.faulty.contains(&text.value) {
        return None;
    }
    let named = groups.sound.get_key_value(text.value.as_str()).map(|(group, _)| group);
    let of_database = || {
        let found = databases.iter().find(|(_, database)| database.name.as_str() == text.value);
        found.map(|(group, _)| group)
    };
    let leader = named.or_else(of_database).cloned();
    if leader.is_none() {
        let what = format!("there is no group or database `{}`", text.value);
        section.fault(&text.place, "follows", what, &groups.instead(&text.value, "groups"));
    }
    leader
}
