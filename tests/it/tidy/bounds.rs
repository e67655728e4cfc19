//! Generates `docs/reference/bounds.md` from the fixed limits (bounds) that the sources declare.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use super::source::Source;

/// The file with the configuration's limits, which are documented in `configuration.md` instead.
const CONFIGURATION: &str = "src/config/limits.rs";
/// A constant outside a `limits` module is a bound if its name contains one of these words.
const WORDS: &[&str] = &[
    "MAX",
    "BYTES",
    "KEPT",
    "CHARS",
    "LONGEST",
    "FAULTS",
    "CANDIDATES",
    "EVENTS",
    "GROUPS",
    "SHOWN",
];
/// The integer types that a bound on a size can have. A bound on a time is a `Duration`.
const NUMBERS: &[&str] = &["usize", "u16", "u32", "u64", "i32", "i64"];

/// A fixed limit, with its value and doc comment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Bound {
    /// The file's path below `src/` without the extension, a space, and the limit's name.
    pub(super) key: String,
    value: String,
    says: String,
}

/// Returns all bounds in one source file.
pub(super) fn bounds(source: &Source) -> Vec<Bound> {
    let Source { path, .. } = source;
    let outside = path.starts_with("src/sim/") || path == CONFIGURATION || path.contains("/tests");
    if outside || path.ends_with("/compat.rs") || path.starts_with("src/facade/") {
        return Vec::new();
    }
    let module = path.trim_start_matches("src/").trim_end_matches(".rs");
    let module = module.trim_end_matches("/mod").trim_end_matches("/lib");
    let all_of_it = path.ends_with("/limits.rs");
    let (mut found, mut doc, mut in_limits) = (Vec::new(), Vec::new(), false);
    let mut in_default = false;
    let mut fields: BTreeMap<String, String> = BTreeMap::new();
    for line in source.text().split("#[cfg(test)]\nmod tests {").next().unwrap_or_default().lines()
    {
        match line {
            "pub mod limits {" => in_limits = true,
            _ if line.starts_with("impl Default for ") && line.ends_with("Limits {") => {
                in_default = true;
            }
            "}" => (in_limits, in_default) = (false, false),
            _ => {}
        }
        let line = line.trim();
        if let Some(output) = line.strip_prefix("/// ") {
            doc.push(output.to_owned());
            continue;
        }
        let expected = doc.join(" ");
        doc.clear();
        if let Some((name, kind, value)) = constant(line) {
            let named = name.split('_').any(|word| WORDS.contains(&word));
            let is_time = kind == "Duration";
            let bounds = is_time || NUMBERS.contains(&kind);
            if bounds && (all_of_it || in_limits || (named && !is_time)) {
                let key = format!("{module} {name}");
                found.push(Bound { key, value: value.to_owned(), says: expected });
            }
        } else if let Some((name, value)) = field(line) {
            if in_default {
                let (key, expected) =
                    (format!("{module} {name}"), fields.remove(name).unwrap_or_default());
                found.push(Bound { key, value: value.to_owned(), says: expected });
            } else if !expected.is_empty() {
                fields.insert(name.to_owned(), expected);
            }
        }
    }
    found
}

/// Parses a one-line constant into its name, type and value.
fn constant(line: &str) -> Option<(&str, &str, &str)> {
    let (front, rest) = line.strip_suffix(';')?.split_once("const ")?;
    let (name, rest) = rest.split_once(": ")?;
    let (kind, value) = rest.split_once(" = ")?;
    (front.is_empty() || front.starts_with("pub")).then_some((name, kind, value))
}

/// Parses a one-line field into its name and its type or value.
fn field(line: &str) -> Option<(&str, &str)> {
    let (name, rest) = line.trim_start_matches("pub ").strip_suffix(',')?.split_once(": ")?;
    name.bytes().all(|b| b.is_ascii_lowercase() || b == b'_').then_some((name, rest))
}

/// Returns an error for each bound without a doc comment.
pub(super) fn undocumented(bounds: &[Bound]) -> Vec<String> {
    let silent = bounds.iter().filter(|bound| bound.says.is_empty());
    silent.map(|bound| format!("{} has no doc comment", bound.key)).collect()
}

/// Renders the page.
pub(super) fn page(bounds: &[Bound]) -> String {
    let mut page = String::from(
        "# Internal limits\n\nFixed limits of the program, generated from its sources. For limits that you can configure, see \
         [Configuration](configuration.md).\n\n\
         To update this page, run `REWRITE=1 cargo test --test it tidy`.\n",
    );
    let mut last = "";
    for Bound { key, value, says: expected } in bounds {
        let (module, name) = key.split_once(' ').expect("a module and a name");
        if module != last {
            let _ = write!(page, "\n## `{module}`\n\n| name | value | what |\n|---|---|---|\n");
            last = module;
        }
        let expected = expected.replace('|', "\\|");
        let _ = writeln!(page, "| `{name}` | `{value}` | {expected} |");
    }
    page
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(path: &str, text: &str) -> Vec<(String, String)> {
        let bounds = bounds(&Source::new(path, text));
        bounds.into_iter().map(|bound| (bound.key, bound.value)).collect()
    }

    #[test]
    fn bounds_are_found_in_limits_modules_and_by_name() {
        let one = |key: &str, value: &str| vec![(key.to_owned(), value.to_owned())];
        let text = "/// Seats.\npub const SEATS: usize = 1 << 3;\n";
        assert_eq!(found("src/io/x/limits.rs", text), one("io/x/limits SEATS", "1 << 3"));
        assert_eq!(found("src/io/x/mod.rs", text), []);
        let inner = "pub mod limits {\n    /// Seats.\n    pub const SEATS: u32 = 8;\n}\n";
        assert_eq!(found("src/io/x/mod.rs", inner), one("io/x SEATS", "8"));
        let named = "const NAME_MAX: usize = 9;\nconst MAXIMAL: usize = 1;\n";
        assert_eq!(found("src/io/x/y.rs", named), one("io/x/y NAME_MAX", "9"));
        assert_eq!(found("src/sim/y.rs", named), []);
        let settings = "pub struct Limits {\n    /// Seats.\n    pub seats: usize,\n}\n\
                        impl Default for Limits {\n        seats: 7,\n}\n";
        assert_eq!(found("src/io/x/limits.rs", settings), one("io/x/limits seats", "7"));
    }
}
