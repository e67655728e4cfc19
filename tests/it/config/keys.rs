//! Finds every key that the configuration reader (the parser of the TOML files) knows, from the
//! reader's own errors.
//!
//! For an unknown key, the reader lists the keys that it has looked up in that table. The search
//! puts an unknown key into the top table of each file, and then into a table below each listed
//! key. It also tries each allowed word, because `kind` and other keys decide which keys the reader
//! looks up.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::LazyLock;

use biplane::config::{self, Fault, Faults};
use biplane_kernel::zone::RECORD_TYPES;
use toml::{Table, Value};

/// The kinds of configuration file.
const FILES: [&str; 7] = ["cluster", "node", "observer", "gateway", "agent", "driver", "client"];
/// A key that resembles no real one, so the reader lists all keys instead of suggesting one.
const UNKNOWN: &str = "zzzzzzzzzzzz";
/// A value that the reader rejects for almost every key, with advice on what it expects.
const WRONG: &str = "?";
/// The key path of a service's health check.
pub(super) const CHECK: &str = "cluster.services.NAME.checks.NAME";
/// Tables that accept the same `kind` and keys as a service's check. The reference page lists those
/// keys only once.
const LIKE_CHECKS: [&str; 2] =
    ["cluster.groups.NAME.abort.check", "cluster.routes.NAME.public_endpoint"];

/// A valid file of each kind, without the keys that have a default.
pub(super) static MINIMAL: LazyLock<Table> =
    LazyLock::new(|| include_str!("../../data/config/reference/minimal.toml").parse().unwrap());

/// A key that the reader knows.
#[derive(Debug)]
pub(super) struct Key {
    /// The reader's advice for a wrong value; empty if it accepts any text.
    pub(super) advice: String,
    /// Whether the value must be a table with further keys.
    pub(super) only_table: bool,
}

/// Keys by path, such as `gateway.listen[].route` or
/// `cluster.services.NAME.checks.NAME(http).path`.
pub(super) type Keys = BTreeMap<String, Key>;

/// Parses `content` as a file of the kind `file`, and returns the `Debug` text of all its settings.
pub(super) fn read(file: &str, content: &Table) -> Result<String, Faults> {
    let (name, text) = (Path::new(file), content.to_string());
    Ok(match file {
        "cluster" => format!("{:?}", config::parse_cluster(file, &text)?.cluster),
        "node" => format!("{:?}", config::parse_node(name, &text)?),
        "observer" => format!("{:?}", config::parse_observer(name, &text)?),
        "gateway" => format!("{:?}", config::parse_gateway(name, &text)?),
        "agent" => format!("{:?}", config::parse_agent(name, &text)?),
        "driver" => format!("{:?}", config::parse_driver(name, &text)?),
        "client" => format!("{:?}", config::parse_client(name, &text)?),
        _ => panic!("`{file}` is not one of {FILES:?}"),
    })
}

/// Extracts the allowed values from advice such as `write "a" or "b"`.
pub(super) fn words(advice: &str) -> Vec<&str> {
    let quoted: Vec<&str> = advice.split('"').skip(1).step_by(2).collect();
    let is_word = |word: &&str| word.chars().all(|c| c.is_alphanumeric() || "-_".contains(c));
    if advice.starts_with("write \"") && quoted.iter().all(is_word) { quoted } else { Vec::new() }
}

/// The ways in which a key can contain tables: one table, a table of named tables, or an array of
/// tables.
#[derive(Clone, Copy)]
enum Shape {
    Table,
    Named,
    List,
}

/// The location of a table in a configuration file.
#[derive(Clone)]
struct TableLocation {
    file: &'static str,
    /// The table's path on the reference page.
    name: String,
    /// The table's path in error messages, with a trailing dot.
    prefix: String,
    /// The table's content in the minimal valid file.
    valid: Option<&'static Value>,
    /// The enclosing tables, outermost first, each with the key that leads to the next.
    around: Vec<(Table, String, Shape)>,
}

impl TableLocation {
    fn below(&self, content: &Table, key: &str, name: &str, shape: Shape) -> Self {
        let (on_page, in_errors) = match shape {
            Shape::Table => ("", ""),
            Shape::Named => (".NAME", ".x"),
            Shape::List => ("[]", "[0]"),
        };
        let is_record = self.name.ends_with(".records.NAME") && RECORD_TYPES.contains(&key);
        let name = if is_record { format!("{}.TYPE", self.name) } else { name.to_owned() };
        let mut around = self.around.clone();
        around.push((content.clone(), key.to_owned(), shape));
        let prefix = format!("{}{key}{in_errors}.", self.prefix);
        let valid = self.valid.and_then(|table| table.get(key)).and_then(|value| match shape {
            Shape::Table => Some(value),
            Shape::Named => value.get("x"),
            Shape::List => value.get(0),
        });
        Self { file: self.file, name: name + on_page, prefix, valid, around }
    }

    /// Parses a file in which this table has `content`, and returns the first error about `key`.
    fn error(&self, content: Table, key: &str) -> Option<Fault> {
        let mut file = self.around.iter().rev().fold(content, |inner, (outer, key, shape)| {
            let value = match shape {
                Shape::Table => inner.into(),
                Shape::Named => with(&Table::new(), "x", inner).into(),
                Shape::List => Value::from(vec![inner]),
            };
            with(outer, key, value)
        });
        if self.file == "cluster" {
            let planes: Table = "east.site = 'a'\nwest.site = 'b'".parse().unwrap();
            file.entry("planes").or_insert_with(|| planes.into());
        }
        let path = format!("{}{key}", self.prefix);
        read(self.file, &file).err()?.list().iter().find(|fault| fault.path == path).cloned()
    }

    /// Returns the keys that the reader looks up when this table has `content`.
    fn known(&self, content: &Table) -> Vec<String> {
        let advice = self.error(with(content, UNKNOWN, 1), UNKNOWN).map(|fault| fault.write);
        let list = advice.as_deref().and_then(|advice| advice.strip_prefix("known here: "));
        list.into_iter().flat_map(|list| list.split(", ")).map(str::to_owned).collect()
    }

    fn advice(&self, content: &Table, key: &str) -> String {
        self.error(with(content, key, WRONG), key).map(|fault| fault.write).unwrap_or_default()
    }

    /// Returns the contents that may change which keys the reader looks up: the empty table, each
    /// key with a wrong value and with each allowed value, and the valid content.
    fn variants(&self) -> Vec<Variant> {
        let empty = Table::new();
        let mut contents = vec![(None, empty.clone())];
        for key in self.known(&empty) {
            contents.push((None, with(&empty, &key, WRONG)));
            for word in words(&self.advice(&empty, &key)) {
                let is_kind = key == "kind" || key == "engine";
                contents.push((is_kind.then(|| word.to_owned()), with(&empty, &key, word)));
            }
        }
        contents.extend(self.valid.and_then(Value::as_table).map(|valid| (None, valid.clone())));
        let variant = |(kind, content)| Variant { kind, known: self.known(&content), content };
        contents.into_iter().map(variant).collect()
    }

    fn search(&self, keys: &mut Keys) {
        let variants = self.variants();
        let mut names: BTreeMap<String, (&str, Vec<&Table>)> = BTreeMap::new();
        for Variant { kind, content, known } in &variants {
            for key in known {
                let kinds = || variants.iter().filter(|other| other.kind.is_some());
                let has_key = kinds().filter(|other| other.known.contains(key)).count();
                let shown = if matches!(&**key, "east" | "west") { "PLANE" } else { key };
                let name = match kind {
                    _ if has_key == 0 || has_key == kinds().count() => self.name.clone(),
                    Some(kind) => format!("{}({kind})", self.name),
                    None => continue,
                };
                let entry = names.entry(format!("{name}.{shown}"));
                entry.or_insert_with(|| (key, Vec::new())).1.push(content);
            }
        }
        for (name, (key, contents)) in names {
            let below = |content| {
                [Shape::Table, Shape::Named, Shape::List]
                    .map(|shape| self.below(content, key, &name, shape))
            };
            let mut tables = contents.iter().copied().flat_map(below);
            let table = tables.find(|table| !table.known(&Table::new()).is_empty());
            let advice = self.advice(contents[0], key);
            let wants_table = advice == "write a table" || advice.contains("a list of tables");
            let only_table = table.is_some() && wants_table;
            if let Some(table) = table {
                table.search(keys);
            }
            keys.insert(name, Key { advice, only_table });
        }
    }
}

/// A possible content of a table, and the keys that the reader looks up for it.
struct Variant {
    kind: Option<String>,
    content: Table,
    known: Vec<String>,
}

fn with(table: &Table, key: &str, value: impl Into<Value>) -> Table {
    let mut table = table.clone();
    table.insert(key.to_owned(), value.into());
    table
}

/// Returns all keys of all kinds of file.
pub(super) fn all() -> Keys {
    let mut keys = Keys::new();
    for file in FILES {
        let (name, prefix) = (file.to_owned(), String::new());
        TableLocation { file, name, prefix, valid: MINIMAL.get(file), around: Vec::new() }
            .search(&mut keys);
    }
    // Extracts the key below a table: both `TABLE(http).path` and `TABLE.path` yield `path`.
    let below = |path: &str, table| Some(path.strip_prefix(table)?.split_once('.')?.1.to_owned());
    let of_a_kind = keys.keys().filter(|path| path.starts_with(&format!("{CHECK}(")));
    let shared: Vec<String> =
        of_a_kind.filter_map(|path| below(path, CHECK)).chain(["kind".to_owned()]).collect();
    keys.retain(|path, _| {
        !LIKE_CHECKS.iter().any(|table| below(path, table).is_some_and(|key| shared.contains(&key)))
    });
    keys
}
