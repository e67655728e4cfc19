//! Builds the policy of a what-if replay, which simulates a recorded incident under other settings.
//! The policy is a given or recorded cluster file, with the changes of `--set`.

use std::path::Path;

use biplane_config::{ClusterText, Faults, key_in_use, parse_cluster};
use biplane_kernel::ledger::{Cluster, as_written};
use biplane_replay::what_if::Recording;
use toml::{Table, Value};

use crate::exit::Failure;
use crate::output::render::printable;
use crate::setup::toml_values;

/// Keys that apply to all health checks when given without a path. Other bare keys apply to all
/// groups.
const CHECK_KEYS: [&str; 6] = ["interval", "fast_interval", "timeout", "fall", "rise", "slow"];
/// Tables whose keys are names. `--set` never adds to them, so a misspelt name is an error.
const NAME_KEYED_TABLES: [&str; 5] = ["groups", "services", "checks", "zones", "routes"];

/// One `--set KEY=VALUE`.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Setting {
    path: Vec<String>,
    value: Value,
}

/// Parses `KEY=VALUE`. A value that is not TOML is a string, so `5s` needs no quotes.
pub(super) fn setting(text: &str) -> Result<Setting, String> {
    let wrong = || "write KEY=VALUE, for example fall=5 or groups.shop.mode=auto".to_owned();
    let (key, value) = text.split_once('=').ok_or_else(wrong)?;
    let mut quoted = false;
    let parts = key.split(|c| {
        quoted ^= c == '"';
        c == '.' && !quoted
    });
    let mut path: Vec<String> =
        parts.map(|part| part.trim().trim_matches('"').to_owned()).collect();
    let value = value.trim();
    if value.is_empty() || path.iter().any(String::is_empty) {
        return Err(wrong());
    }
    let all: &[&str] = match path[0].as_str() {
        key if CHECK_KEYS.contains(&key) => &["services", "*", "checks", "*"],
        "budget" | "flap_limit" => &["groups", "*"],
        _ if path.len() == 1 => &["groups", "*"],
        _ => &[],
    };
    path.splice(..0, all.iter().map(|part| (*part).to_owned()));
    Ok(Setting { path, value: value.parse().unwrap_or_else(|_| Value::from(value)) })
}

/// Reads a cluster file, and returns its text and its settings.
pub(super) fn read(file: &Path) -> Result<(String, Cluster), Failure> {
    let text = ClusterText::read(file)?;
    let cluster = text.parse()?.cluster;
    Ok((text.into_text(), cluster))
}

/// Returns the text and the settings of the recorded cluster file.
pub(super) fn recorded(recording: &Recording) -> (String, Cluster) {
    let cluster = recording.cluster();
    let written = || toml_values::lines(&as_written(cluster)).join("\n");
    (recording.cluster_file().map_or_else(written, str::to_owned), cluster.clone())
}

/// Applies `settings` to a cluster file, and validates the result like any other file.
pub(super) fn changed(
    text: &str,
    cluster: Cluster,
    settings: &[Setting],
) -> Result<Cluster, Failure> {
    if settings.is_empty() {
        return Ok(cluster);
    }
    let mut table: Table = text.parse().map_err(|error| {
        let what = format!("--set cannot change the cluster file: {error}");
        Failure::failed(what, "edit a copy of the file, and pass it with --what-if")
    })?;
    // Make `preferred_plane` explicit. It defaults to the first plane in the file, and a parsed table loses
    // that order.
    for (name, group) in &cluster.groups {
        let written = table.get_mut("groups").and_then(|groups| groups.get_mut(name.as_str()));
        if let Some(written) = written.and_then(Value::as_table_mut) {
            let path = ["groups", name.as_str(), "preferred_plane"];
            let key = key_in_use(&path, |key| written.contains_key(key));
            written.entry(key).or_insert_with(|| group.home.as_str().into());
        }
    }
    for Setting { path, value } in settings {
        set(&mut table, &[], path, value).map_err(|why| {
            let what = printable(&format!("--set {}: {why}", path.join(".")));
            Failure::usage(what, "use the names of the cluster file, or * for all of them")
        })?;
    }
    let mut changed = parse_cluster("--set", &table.to_string()).map_err(invalid)?.cluster;
    if changed.planes[0].name == cluster.planes[1].name {
        changed.planes.reverse();
    }
    Ok(changed)
}

/// Lists the errors by key, because their line numbers would refer to generated text.
fn invalid(faults: Faults) -> Failure {
    let shown = faults.list().iter().take(5);
    let lines = shown.map(|fault| {
        let advice =
            if fault.write.is_empty() { String::new() } else { format!("; {}", fault.write) };
        format!("\n  {}", printable(&format!("{}: {}{advice}", fault.path, fault.what)))
    });
    let what = format!("--set makes the configuration invalid{}", lines.collect::<String>());
    Failure::usage(what, "correct the value, or also set the keys that depend on it")
}

/// Sets `value` at `path` below `table`. `above` is the path of `table` itself.
fn set(table: &mut Table, above: &[&str], path: &[String], value: &Value) -> Result<(), String> {
    let Some((key, rest)) = path.split_first() else { return Ok(()) };
    let key = key_in_use(&[above, &[key]].concat(), |key| table.contains_key(key));
    if rest.is_empty() {
        table.insert(key.to_owned(), value.clone());
        return Ok(());
    }
    let parent = above.last().copied().unwrap_or_default();
    // Keys and names alternate, so a group that is named `routes` is not such a table.
    let named = above.len() % 2 == 1 && NAME_KEYED_TABLES.contains(&parent);
    if !named && key != "*" {
        table.entry(key).or_insert_with(|| Table::new().into());
    }
    let mut found = false;
    for (name, inner) in table.iter_mut().filter(|(name, _)| key == "*" || *name == key) {
        let inner = inner.as_table_mut().ok_or_else(|| format!("`{name}` is not a table"))?;
        set(inner, &[above, &[name]].concat(), rest, value)?;
        found = true;
    }
    if found { Ok(()) } else { Err(format!("the cluster file has no `{key}` in [{parent}]")) }
}

#[cfg(test)]
mod tests {
    use biplane_kernel::ledger::changes;
    use biplane_model::bits::mix;

    use super::*;

    const EXAMPLE: &str = include_str!("../../../config/cluster.toml");

    /// Returns the changes that `settings` make to a file, as `KEY=VALUE`.
    fn changes_of(text: &str, settings: &[&str]) -> Result<Vec<String>, String> {
        let before = parse_cluster("cluster.toml", text).map_err(|it| it.to_string())?.cluster;
        let settings: Vec<_> =
            settings.iter().map(|text| setting(text)).collect::<Result<_, _>>()?;
        let after = changed(text, before.clone(), &settings).map_err(|failure| failure.what)?;
        let (changes, _) = changes(&before, &after);
        Ok(changes
            .iter()
            .map(|it| format!("{}={}", it.path, it.is.clone().unwrap_or_default()))
            .collect())
    }

    #[test]
    fn setting_changes_only_its_own_keys() {
        let cases: [(&str, &[&str]); 6] = [
            ("mode=ask", &["groups.shop.mode=\"ask\""]),
            (" groups.*.dwell = \"5s\"", &["groups.shop.dwell=\"5s\""]),
            ("cooldown=5s", &["groups.shop.dwell=\"5s\""]),
            ("budget.switches=9", &[r#"groups.shop.budget={"switches":9,"window":"1h"}"#]),
            ("zones.\"gslb.example.com\".ttl=1", &["zones.\"gslb.example.com\".ttl=1"]),
            (
                "fall=1",
                &[
                    "services.search.checks.port.fall=1",
                    "services.web.checks.page.fall=1",
                    "services.web.checks.port.fall=1",
                ],
            ),
        ];
        for (setting, wanted) in cases {
            assert_eq!(changes_of(EXAMPLE, &[setting]).unwrap(), wanted, "{setting}");
        }
    }

    #[test]
    fn plane_order_and_line_endings_cause_no_extra_changes() {
        let text = EXAMPLE.replace("preferred_plane = \"east\"", "").replace("east", "zurich");
        let text = text.replace('\n', "\r\n");
        assert_eq!(changes_of(&text, &["mode=ask"]).unwrap(), ["groups.shop.mode=\"ask\""]);
    }

    #[test]
    fn invalid_setting_is_named_in_the_error() {
        for (setting, expected) in [
            ("mode", "write KEY=VALUE"),
            ("groups..mode=ask", "write KEY=VALUE"),
            ("groups.shpo.mode=ask", "no `shpo` in [groups]"),
            ("groups.shop.mode.x=ask", "`mode` is not a table"),
            ("mode=sometimes", "groups.shop.mode: "),
            ("dwel=5s", "groups.shop.dwel"),
            ("fall=30", "timing.question_window: is too short"),
        ] {
            let error = changes_of(EXAMPLE, &[setting]).unwrap_err();
            assert!(error.contains(expected), "{setting}: {error}");
        }
    }

    #[test]
    fn random_settings_never_panic() {
        let parts =
            ["groups", "shop", "*", ".", ".", "=", "\"", "fall", "[", "{a=1}", "é", "\n", "1"];
        for seed in 0..300_u64 {
            let part = |nth: u64| parts[usize::try_from(mix(seed * 8 + nth) % 13).unwrap()];
            let text: String = (0..7).map(part).collect();
            let Ok(Setting { path, value }) = setting(&text) else { continue };
            let mut table: Table = "groups.shop.mode = 1".parse().unwrap();
            if set(&mut table, &[], &path, &value).is_ok() {
                assert!(table.to_string().parse::<Table>().is_ok(), "{text:?}");
            }
        }
    }
}
