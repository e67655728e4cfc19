//! Checks that the configuration reference matches the reader (the parser of the TOML files) in its
//! keys, allowed values, defaults and required keys.

use std::sync::LazyLock;

use biplane_config::duration;
use toml::{Table, Value};

use super::keys::{self, Keys, MINIMAL};
use super::page::{self, Row, TEMPLATE};
use super::root;

static KEYS: LazyLock<Keys> = LazyLock::new(keys::all);

fn text(path: &str) -> String {
    std::fs::read_to_string(root().join(path)).unwrap()
}

fn rows() -> Vec<Row> {
    page::generate(&text(TEMPLATE)).1
}

fn assert_none(faults: impl IntoIterator<Item = String>) {
    let faults: Vec<String> = faults.into_iter().collect();
    assert!(faults.is_empty(), "correct {TEMPLATE}:\n{}", faults.join("\n"));
}

fn key_faults(rows: &[Row]) -> Vec<String> {
    let count = |path: &str| rows.iter().filter(|row| row.path == path).count();
    let missing = KEYS.iter().filter(|(path, key)| !key.only_table && count(path) != 1);
    let missing = missing.map(|(path, _)| format!("{path}: has {} rows", count(path)));
    let unknown = rows.iter().filter(|row| !KEYS.contains_key(&row.path));
    missing.chain(unknown.map(|row| format!("{}: the reader has no such key", row.path))).collect()
}

/// Compares a row's allowed values with the reader's advice for a wrong value, and describes any
/// mismatch.
fn value_fault(row: &Row) -> Option<String> {
    let advice = &KEYS.get(&row.path)?.advice;
    let range = |start| advice.strip_prefix(start)?.split_once(" to ");
    let agrees = if let Some((min, max)) = range("write a time from ") {
        let time = |text: &str| page::time(duration(text.trim_matches('"')).unwrap());
        row.values == format!("time, {} to {}", time(min), time(max))
    } else if let Some((min, max)) = range("write a whole number from ") {
        let number = |text: &str| page::number(text.parse().unwrap());
        row.values == format!("integer, {} to {}", number(min), number(max))
    } else if advice == "write true or false" {
        row.values == "boolean"
    } else {
        let listed: Vec<&str> = row.values.split('"').skip(1).step_by(2).collect();
        listed == keys::words(advice)
    };
    (!agrees).then(|| format!("{}: the page says {}, the reader: {advice}", row.path, row.values))
}

/// Parses the minimal file with the key `path` set to `value`, or removed for `None`. The error
/// lists the keys that the reader rejects.
fn read_with(path: &str, value: Option<Value>) -> Result<String, Vec<String>> {
    // These tables need a group with another `kind` and `mode`.
    let apart = [".lease.", ".replication.", ".failback."].iter().any(|table| path.contains(table));
    let path = path.replace("groups.NAME", if apart { "groups.y" } else { "groups.x" });
    let path = path.replace("observers.NAME", "observers.y").replace("TYPE", "txt");
    let path = path.replace("databases.NAME.", "databases.z.");
    let (tables, key) = path.rsplit_once('.').unwrap();
    let mut tables = tables.split('.');
    let file = tables.next().unwrap();
    let mut content = MINIMAL[file].clone();
    if path == "gateway.listen[].mode" {
        content.as_table_mut().unwrap().retain(|key, _| !["upstreams", "limits"].contains(&key));
    }
    let table = tables.fold(&mut content, |outer, name| {
        // In the minimal files, a check has the name of its kind. Other names are `x`.
        let kind = name.strip_prefix("NAME(").map(|kind| kind.trim_end_matches(')'));
        let inner =
            kind.unwrap_or_else(|| if name == "NAME" { "x" } else { name.trim_end_matches("[]") });
        let inner =
            outer.as_table_mut().unwrap().entry(inner).or_insert_with(|| Table::new().into());
        if name.ends_with("[]") { &mut inner[0] } else { inner }
    });
    let (table, key) = (table.as_table_mut().unwrap(), key.replace("PLANE", "x"));
    if path == "gateway.listen[].mode" {
        // These keys need the mode `http`.
        table.retain(|key, _| !["certificates", "rules"].contains(&key));
    }
    if ["cluster.site_drills[].step", "cluster.site_drills[].cut"].contains(&path.as_str()) {
        table.insert("kind".to_owned(), "site".into());
    }
    match value {
        Some(value) => table.insert(key, value),
        None => table.remove(&key),
    };
    keys::read(file, content.as_table().unwrap())
        .map_err(|faults| faults.list().iter().map(|fault| fault.path.clone()).collect())
}

/// Checks a row's default. Omitting a required key must fail, and writing out a default that is a
/// TOML value must change nothing.
fn default_fault(row: &Row) -> Option<String> {
    let Row { path, default, .. } = row;
    let literal = default.strip_prefix('`').and_then(|rest| rest.strip_suffix('`'));
    let agrees = match literal.and_then(|literal| literal.parse::<Value>().ok()) {
        Some(value) => {
            let (without, with) = (read_with(path, None), read_with(path, Some(value)));
            without.is_ok() && without == with
        }
        None if default == "required" => {
            let key = path.rsplit('.').next()?.replace("PLANE", "x");
            read_with(path, None).is_err_and(|keys| keys.iter().any(|it| it.ends_with(&key)))
        }
        None if default.starts_with("required ") => true,
        None => read_with(path, None).is_ok(),
    };
    (!agrees).then(|| format!("{path}: the default is not {default}"))
}

#[test]
fn reference_page_matches_expanded_template() {
    let (path, page) = ("docs/reference/configuration.md", page::generate(&text(TEMPLATE)).0);
    if std::env::var_os("REWRITE").is_some() {
        std::fs::write(root().join(path), &page).unwrap();
    }
    assert!(text(path) == page, "{path} differs: edit {TEMPLATE}, and run with REWRITE=1");
}

#[test]
fn reference_page_lists_exactly_the_known_keys() {
    assert_none(key_faults(&rows()));
}

#[test]
fn reference_page_lists_the_allowed_values() {
    assert_none(rows().iter().filter_map(value_fault));
}

#[test]
fn reference_page_lists_the_actual_defaults() {
    for (file, content) in &*MINIMAL {
        keys::read(file, content.as_table().unwrap()).unwrap();
    }
    assert_none(rows().iter().filter_map(default_fault));
}

#[test]
fn missing_row_and_unknown_key_are_detected() {
    let rows = rows();
    for path in rows.iter().map(|row| &row.path).filter(|path| !KEYS[*path].only_table).step_by(7) {
        let others: Vec<Row> = rows.iter().filter(|row| row.path != *path).cloned().collect();
        assert_eq!(key_faults(&others), [format!("{path}: has 0 rows")]);
    }
    let of_another_kind = page::generate("<!-- CHECK(tcp) -->\n| `path` | text | none | |").1;
    let faults = key_faults(&[rows, of_another_kind].concat());
    assert_eq!(faults, [format!("{}(tcp).path: the reader has no such key", keys::CHECK)]);
}

#[test]
fn wrong_values_and_defaults_are_detected() {
    let template = "<!-- cluster.groups.NAME -->\n\
        | `cooldown` | {{timing.tick}} | the limits of another key |\n\
        | `on_switch` | `\"drain\"` | `\"cut\"` | one word is missing |\n\
        | `two_persons` | text | required | it is an optional boolean |\n\
        <!-- cluster.zones.NAME -->\n\
        | `ttl` | {{zones.fixed_ttl}} | the limits of another key |";
    let rows = page::generate(template).1;
    assert_eq!(rows.iter().filter_map(value_fault).count(), 4);
    assert_eq!(rows.iter().filter_map(default_fault).count(), 4);
}
