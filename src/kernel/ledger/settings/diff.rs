//! Computes the differences between two configurations, as keys of the cluster file with their old
//! and new values.

use std::collections::BTreeSet;

use biplane_model::{Collect as _, GroupName};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::apply::with_addresses_of;
use super::as_written::{as_written, key_as_written};
use super::cluster::Cluster;
use crate::ledger::limits::CHANGES_SHOWN;

/// The key of a list whose order matters. It is always shown as changed as a whole.
const ORDERED_LIST_KEY: &str = "args";

/// One difference between two configurations. Values are the JSON form of the cluster file:
/// durations are strings such as `5s`, endpoints are `HOST:PORT`, and tables are objects. If both
/// `was` and `is` are absent, only the order of the entries has changed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Change {
    /// The key as written in the cluster file, for example `services.web.checks.page.fall` or
    /// `zones."shop.example".ttl`.
    pub path: String,
    /// The old value. Absent if the key is new.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub was: Option<Value>,
    /// The new value. Absent if the key was removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is: Option<Value>,
    /// For a list, the added elements. If `removed` is empty too, the list has changed as a whole.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub added: Vec<Value>,
    /// For a list, the removed elements.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed: Vec<Value>,
}

/// Returns up to [`CHANGES_SHOWN`] differences, sorted by path, and their total number. The
/// controllers' addresses are ignored.
pub fn changes(old: &Cluster, new: &Cluster) -> (Vec<Change>, usize) {
    changes_with_renames(old, new, [])
}

/// Like [`changes`], for groups with an old and a new name. A rename is one change, from name to
/// name, instead of a removed and an added table.
pub(super) fn changes_with_renames<'a>(
    old: &Cluster,
    new: &Cluster,
    renames: impl IntoIterator<Item = (&'a GroupName, &'a GroupName)>,
) -> (Vec<Change>, usize) {
    let new = with_addresses_of(new.clone(), old);
    let mut found = Vec::new();
    let mut written = as_written(old);
    for (from, to) in renames {
        if let Some(groups) = written.get_mut("groups").and_then(Value::as_object_mut)
            && let Some(table) = groups.remove(from.as_str())
        {
            groups.insert(to.to_string(), table);
            let path = format!("groups.{}", key_as_written(from.as_str()));
            let [was, is] = [from, to].map(|name| Some(name.as_str().into()));
            found.push(Change { path, was, is, ..Change::default() });
        }
    }
    let mut next = as_written(&new);
    attribute_endpoints(&mut written, &mut next);
    tables("", &written, &next, &mut found);
    found.extend(order_only_changes(old, &new, &found));
    found.sort_by(|one, other| one.path.cmp(&other.path));
    let all = found.len();
    found.truncate(CHANGES_SHOWN);
    (found, all)
}

/// Moves a service's endpoints into its checks if they differ, unless all checks change with them.
/// The settings do not record which endpoints the file gave to the service itself, so a new check
/// with its own could otherwise read as a change of the service's.
fn attribute_endpoints(old: &mut Map<String, Value>, new: &mut Map<String, Value>) {
    let (Some(Value::Object(old)), Some(new)) = (old.get_mut("services"), new.get_mut("services"))
    else {
        return;
    };
    for (name, was) in old {
        let Some(is) = new.get_mut(name).filter(|is| is["endpoints"] != was["endpoints"]) else {
            continue;
        };
        let checks = |service: &Value| service["checks"].as_object().cloned().unwrap_or_default();
        let (before, after) = (checks(was), checks(is));
        let all_follow = before.values().chain(after.values()).all(|it| it["endpoints"].is_null());
        if !all_follow || !before.keys().any(|check| after.contains_key(check)) {
            [was, is]
                .into_iter()
                .filter_map(Value::as_object_mut)
                .for_each(move_endpoints_to_checks);
        }
    }
}

fn move_endpoints_to_checks(service: &mut Map<String, Value>) {
    let endpoints = service.remove("endpoints").unwrap_or_default();
    let checks = service.get_mut("checks").and_then(Value::as_object_mut).into_iter();
    for check in checks.flat_map(Map::values_mut).filter_map(Value::as_object_mut) {
        check.entry("endpoints").or_insert_with(|| endpoints.clone());
    }
}

/// Returns a change for each table in which only the order differs. Order matters for the planes,
/// and for the servers and names of a zone.
fn order_only_changes(old: &Cluster, new: &Cluster, found: &[Change]) -> Vec<Change> {
    let mut paths = Vec::new();
    if old.planes != new.planes {
        paths.push("planes".to_owned());
    }
    let zones = new
        .zones
        .iter()
        .filter(|(origin, zone)| old.zones.get(*origin).is_some_and(|old| old != *zone));
    paths.extend(zones.map(|(origin, _)| format!("zones.{}", key_as_written(origin))));
    paths.retain(|path| !found.iter().any(|change| change.path.starts_with(path)));
    paths.into_iter().map(|path| Change { path, ..Change::default() }).collect()
}

fn tables(path: &str, was: &Map<String, Value>, is: &Map<String, Value>, found: &mut Vec<Change>) {
    let keys: BTreeSet<&String> = was.keys().chain(is.keys()).collect_set();
    for key in keys {
        let written = key_as_written(key);
        let path = if path.is_empty() { written } else { format!("{path}.{written}") };
        match (was.get(key), is.get(key)) {
            (Some(was), Some(is)) if was == is => {}
            (Some(Value::Object(was)), Some(Value::Object(is))) => tables(&path, was, is, found),
            // If a table of tables is added or removed, report each inner table separately.
            (was, is) if holds_tables(was) || holds_tables(is) => {
                let of = |value: Option<&Value>| value.and_then(Value::as_object).cloned();
                tables(&path, &of(was).unwrap_or_default(), &of(is).unwrap_or_default(), found);
            }
            (was, is) => found.push(change(path, key, was, is)),
        }
    }
}

/// Returns whether the value is a table that contains only tables, like `groups` or `zones`.
fn holds_tables(value: Option<&Value>) -> bool {
    let table = value.and_then(Value::as_object);
    table.is_some_and(|table| !table.is_empty() && table.values().all(Value::is_object))
}

fn change(path: String, key: &str, was: Option<&Value>, is: Option<&Value>) -> Change {
    let lists = was.and_then(Value::as_array).zip(is.and_then(Value::as_array));
    let (added, removed) = match lists {
        Some((was, is)) if key != ORDERED_LIST_KEY => elements(was, is),
        _ => (Vec::new(), Vec::new()),
    };
    Change { path, was: was.cloned(), is: is.cloned(), added, removed }
}

/// Returns the added and the removed elements of a list. Both are empty if they would not describe
/// the whole change.
fn elements(was: &[Value], is: &[Value]) -> (Vec<Value>, Vec<Value>) {
    // The lists in the cluster file contain strings.
    let texts =
        |list: &[Value]| -> BTreeSet<String> { list.iter().map(Value::to_string).collect_set() };
    let before = texts(was);
    let after = texts(is);
    let beside = |list: &[Value], other: &BTreeSet<String>, inside: bool| -> Vec<Value> {
        list.iter().filter(|one| other.contains(&one.to_string()) == inside).cloned().collect()
    };
    let repeated = before.len() < was.len() || after.len() < is.len();
    if repeated || beside(was, &after, true) != beside(is, &before, true) {
        return (Vec::new(), Vec::new());
    }
    (beside(is, &before, false), beside(was, &after, false))
}
