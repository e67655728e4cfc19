//! Keys that have a new name. The old names work too, and the API still uses them.

/// A key with two names.
#[derive(Clone, Copy, Debug)]
pub struct RenamedKey {
    pub(crate) name: &'static str,
    pub(crate) old: &'static str,
}

const fn renamed(name: &'static str, old: &'static str) -> RenamedKey {
    RenamedKey { name, old }
}

pub(crate) const CONTROLLERS: RenamedKey = renamed("controllers", "members");
pub(crate) const PEER: RenamedKey = renamed("peer", "member");
pub(crate) const COOLDOWN: RenamedKey = renamed("cooldown", "dwell");
pub(crate) const DRILL_REQUIREMENT: RenamedKey = renamed("drill_requirement", "license");
pub(crate) const PREFERRED_PLANE: RenamedKey = renamed("preferred_plane", "home");
pub(crate) const PUBLIC_ENDPOINT: RenamedKey = renamed("public_endpoint", "front_door");

// Keys of `controller.toml`.
pub const CONTROLLER: RenamedKey = renamed("controller", "member");
pub const PEER_LISTEN: RenamedKey = renamed("peer_listen", "member_listen");

/// The renamed keys of the cluster file's `[SECTION.NAME]` tables, each with its section.
const OF_NAMED_TABLES: [(&str, RenamedKey); 5] = [
    (CONTROLLERS.name, PEER),
    ("groups", COOLDOWN),
    ("groups", DRILL_REQUIREMENT),
    ("groups", PREFERRED_PLANE),
    ("routes", PUBLIC_ENDPOINT),
];

/// Returns the names of the key at `path` in a cluster file, if it has two.
fn at(path: &[&str]) -> Option<RenamedKey> {
    let is_named = |key: RenamedKey, name: &str| name == key.name || name == key.old;
    match *path {
        [key] => is_named(CONTROLLERS, key).then_some(CONTROLLERS),
        [section, _, key] => {
            let section = current_key(&[section]);
            let mut all = OF_NAMED_TABLES.into_iter();
            all.find(|(of, it)| *of == section && is_named(*it, key)).map(|(_, it)| it)
        }
        _ => None,
    }
}

/// Returns the current name of the last key of `path` in a cluster file.
pub fn current_key<'a>(path: &[&'a str]) -> &'a str {
    at(path).map_or_else(|| path.last().copied().unwrap_or_default(), |key| key.name)
}

/// Returns the last key of `path` in a cluster file, by the name that its table uses. `has` tells
/// whether the table has a key.
pub fn key_in_use<'a>(path: &[&'a str], has: impl Fn(&str) -> bool) -> &'a str {
    at(path).map_or_else(|| current_key(path), |key| key.in_use(has))
}

impl RenamedKey {
    /// Returns the old name if a table has only that, and the current name otherwise.
    pub(crate) fn in_use(self, has: impl Fn(&str) -> bool) -> &'static str {
        if has(self.old) && !has(self.name) { self.old } else { self.name }
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::parse_cluster;

    fn example() -> String {
        let text = include_str!("../../config/cluster.toml");
        text.replace("# drill_requirement =", "drill_requirement =")
    }

    fn with_old_names(text: &str, keys: &[RenamedKey]) -> String {
        keys.iter().fold(text.to_owned(), |text, RenamedKey { name, old }| {
            let changed = text.replace(&format!("\n{name} ="), &format!("\n{old} ="));
            let changed = changed.replace(&format!("[{name}."), &format!("[{old}."));
            assert_ne!(changed, text, "the example has no `{name}`");
            changed
        })
    }

    #[test]
    fn cluster_file_with_old_names_has_the_same_settings() {
        let parsed = |text: &str| parse_cluster("cluster.toml", text).unwrap().cluster;
        for key in OF_NAMED_TABLES.map(|(_, key)| key).into_iter().chain([CONTROLLERS]) {
            assert_eq!(parsed(&with_old_names(&example(), &[key])), parsed(&example()), "{key:?}");
        }
    }

    #[test]
    fn both_names_of_a_key_in_one_table_are_an_error() {
        let text = example().replace("\ncooldown =", "\ndwell = \"5s\"\ncooldown =");
        let error = parse_cluster("cluster.toml", &text).unwrap_err().to_string();
        assert!(error.contains("is the old name of `cooldown`"), "{error}");
    }

    #[test]
    fn names_that_users_chose_are_not_renamed() {
        assert_eq!(current_key(&["groups", "home", "home"]), "preferred_plane");
        assert_eq!(current_key(&["groups", "home"]), "home");
        assert_eq!(current_key(&["services", "web", "home"]), "home");
    }
}
