//! Parses `[oidc]` in `controller.toml`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::str::FromStr;
use std::sync::Arc;

use biplane_api::{ConsoleUrl, Grant, Issuer, OidcSettings};
use biplane_config::limits;
use biplane_config::reader::{Placed, Section};
use biplane_model::{AccessRole, GroupName, MemberName, NameError, TeamName};

use super::files::path_or_none;

const ROLES: &str = "\"viewer\", \"proposer\", \"operator\" or \"admin\"";

pub(super) fn read_oidc(file: &Path, top: &Section<'_>) -> Option<Arc<OidcSettings>> {
    let section = top.section("oidc")?;
    let write = "the provider's issuer, for example \"https://id.example.com/realms/staff\"";
    let issuer = section.parsed("issuer", write, Issuer::from_str);
    let client_id = section.parsed("client_id", "the id of the client at the provider", filled);
    let client_secret = path_or_none(file, &section, "client_secret");
    let ca = path_or_none(file, &section, "ca");
    let scopes = read_scopes(&section);
    let claim = section.parsed_or_none("claim", "the name of a claim, such as \"groups\"", filled);
    let roles = read_roles(&section);
    let lifetime = section.time("lifetime", &limits::LOGIN_LIFETIME);
    let consoles = read_consoles(&section);
    section.finish();
    Some(Arc::new(OidcSettings {
        issuer: issuer?,
        client_id: client_id?,
        client_secret,
        ca,
        scopes,
        claim: claim.unwrap_or_else(|| "groups".to_owned()),
        roles,
        lifetime,
        consoles,
    }))
}

fn filled(text: &str) -> Result<String, &'static str> {
    Some(text.trim().to_owned()).filter(|text| !text.is_empty()).ok_or("is empty")
}

/// Reads the scopes beside `openid`, which is always requested.
fn read_scopes(section: &Section<'_>) -> Vec<String> {
    if !section.has("scopes") {
        return vec!["email".to_owned(), "profile".to_owned()];
    }
    let list = section.list("scopes", "a list such as [\"email\", \"profile\", \"groups\"]");
    let scopes = list.iter().flat_map(|item| item.value.split_whitespace());
    scopes.filter(|scope| *scope != "openid").map(str::to_owned).collect()
}

fn read_roles(oidc: &Section<'_>) -> BTreeMap<String, Grant> {
    let mut table = oidc.section("roles");
    let values = table.as_mut().map(Section::keys).unwrap_or_default();
    let most = limits::OIDC_ROLES.max;
    // A key of the wrong type has been reported already.
    if values.is_empty() && (table.is_some() || !oidc.has("roles")) {
        let write = "write [oidc.roles] with lines such as \"sre\" = \"operator\"";
        oidc.fault(&oidc.place_of("roles"), "roles", "gives nobody a role".to_owned(), write);
    } else if values.len() as u64 > most {
        let what = format!("has {} entries; the limit is {most}", values.len());
        oidc.fault(&oidc.place_of("roles"), "roles", what, "list teams instead of people");
    }
    let read = |value: Placed<String>| {
        let grant = read_grant(table.as_ref()?, &value)?;
        Some((value.value, grant))
    };
    values.into_iter().filter_map(read).collect()
}

/// Reads `"operator"` or `{ role = "operator", teams = ["pay"], groups = ["shop"] }`.
fn read_grant(roles: &Section<'_>, value: &Placed<String>) -> Option<Grant> {
    let Some(section) = roles.table_named(value) else {
        let role = roles.parsed_named(value, ROLES, role)?;
        return Some(Grant { role, groups: BTreeSet::new(), teams: BTreeSet::new() });
    };
    let role = section.parsed("role", ROLES, role);
    let groups = read_limit(&section, "groups", role, GroupName::new);
    let teams = read_limit(&section, "teams", role, TeamName::new);
    section.finish();
    Some(Grant { role: role?, groups, teams })
}

/// Reads the groups or teams to which a role is limited.
fn read_limit<N: Ord>(
    section: &Section<'_>,
    key: &'static str,
    role: Option<AccessRole>,
    name: fn(&str) -> Result<N, NameError>,
) -> BTreeSet<N> {
    let mut names = BTreeSet::new();
    for item in section.list(key, &format!("a list of {key} of the cluster file")) {
        match name(&item.value) {
            Ok(name) => drop(names.insert(name)),
            Err(why) => section.fault(
                &item.place,
                key,
                why.to_string(),
                "write it as the cluster file does",
            ),
        }
    }
    let refuse = |what: &str, write: &str| {
        section.fault(&section.place_of(key), key, what.to_owned(), write)
    };
    if section.has(key) && section.is_empty(key) {
        refuse("is empty", &format!("write the {key}, or remove this key to allow all"));
    } else if role == Some(AccessRole::Admin) && !names.is_empty() {
        refuse("cannot limit an admin", "remove this key, or write role = \"operator\"");
    }
    names
}

fn role(text: &str) -> Result<AccessRole, String> {
    let role = text.parse().ok().filter(|role| *role != AccessRole::Gateway);
    role.ok_or_else(|| format!("`{text}` is not a role for people"))
}

fn read_consoles(oidc: &Section<'_>) -> BTreeMap<MemberName, ConsoleUrl> {
    let Some(mut table) = oidc.section("consoles") else { return BTreeMap::new() };
    let mut consoles = BTreeMap::new();
    for key in table.keys() {
        let url = table.parsed_named(&key, "\"https://HOST:PORT\"", ConsoleUrl::from_str);
        if consoles.values().any(|other| Some(other) == url.as_ref()) {
            let what = "has the URL of another controller".to_owned();
            table.fault(&key.place, &key.value, what, "leave out a name that controllers share");
        }
        match MemberName::new(&key.value) {
            Ok(name) => consoles.extend(url.map(|url| (name, url))),
            Err(why) => table.fault(&key.place, &key.value, why.to_string(), "name a controller"),
        }
    }
    consoles
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::parse_node;

    const KEYS: &str = "issuer = 'https://id.example.com'\nclient_id = 'biplane'\n\
                        roles = { sre = 'admin', shop = { role = 'operator', groups = ['shop'] } }\n";

    fn read(keys: &str) -> Result<Arc<OidcSettings>, String> {
        let text = format!("{}[oidc]\n{keys}", include_str!("../../../config/controller.toml"));
        let node = parse_node(Path::new("/etc/biplane/controller.toml"), &text);
        node.map(|node| node.oidc.unwrap()).map_err(|faults| faults.list()[0].what.clone())
    }

    #[test]
    fn scopes_and_consoles_are_normalised() {
        let more = "scopes = ['openid email', 'groups']\nconsoles.a = 'https://A.Example.com:443/'";
        let settings = read(&format!("{KEYS}{more}")).unwrap();
        assert_eq!(settings.scopes, ["email", "groups"]);
        assert_eq!(settings.consoles.values().next().unwrap().to_string(), "https://a.example.com");
        assert_eq!((settings.claim.as_str(), settings.roles["shop"].groups.len()), ("groups", 1));
    }

    #[test]
    fn unsafe_or_useless_settings_are_refused() {
        for (old, new, expected) in [
            ("https://id", "http://id", "must begin with https://"),
            (".com'", ".com/.well-known/openid-configuration'", "discovery document"),
            ("https://", "https://ann:secret@", "no login"),
            ("'biplane'", "' '", "is empty"),
            ("roles =", "# roles =", "gives nobody a role"),
            ("'admin'", "'gateway'", "not a role for people"),
            ("'operator'", "'admin'", "cannot limit an admin"),
            ("['shop']", "[]", "is empty"),
            ("groups =", "group =", "is not known"),
            ("roles =", "consoles = { a = 'https://x', b = 'https://X' }\nroles =", "of another"),
            ("roles =", "consoles.a = 'https://a;b'\nroles =", "no valid host name"),
            ("roles =", "consoles.a = 'https://a/biplane'\nroles =", "only a host and a port"),
        ] {
            let output = read(&KEYS.replace(old, new)).unwrap_err();
            assert!(output.contains(expected), "{new}: {output}");
        }
    }
}
