//! Generates `docs/reference/configuration.md` from its template,
//! `tests/data/config/reference/page.md`.
//!
//! | in the template | meaning |
//! |---|---|
//! | `{{timing.tick}}` | two cells: the allowed values and the default of this entry of `limits` |
//! | `{{timing.tick:values}}`, `:min`, `:max`, `:size` | the allowed values, one limit, or the upper limit as a size |
//! | `<!-- node.log agent.log -->` | the following rows are keys of these tables. `CHECK` is a service's check |

use std::time::Duration;

use biplane_api::Limits;
use biplane_config::limits::{NUMBERS, TIMES, words};
use biplane_io::{packet_filter, probe};
use biplane_kernel::{consensus, controller, ledger};

use super::keys::CHECK;

/// The path of the template.
pub(super) const TEMPLATE: &str = "tests/data/config/reference/page.md";

/// A table row that documents a key.
#[derive(Clone, Debug)]
pub(super) struct Row {
    /// The key's path, in the notation of the `keys` module.
    pub(super) path: String,
    pub(super) values: String,
    pub(super) default: String,
}

/// Expands the template, and returns the page with the key rows of its tables.
pub(super) fn generate(template: &str) -> (String, Vec<Row>) {
    let (mut page, mut rows, mut tables) = (String::new(), Vec::new(), Vec::new());
    for line in template.lines().map(fill) {
        if let Some(paths) = line.strip_prefix("<!-- ").and_then(|rest| rest.strip_suffix(" -->")) {
            tables = paths.split(' ').map(|path| path.replace("CHECK", CHECK)).collect();
            continue;
        }
        if !line.starts_with('|') {
            tables.clear();
        }
        if let [_, keys, values, default, ..] =
            line.split('|').map(str::trim).collect::<Vec<_>>()[..]
        {
            for key in keys.split('`').skip(1).step_by(2) {
                rows.extend(tables.iter().map(|table| Row {
                    path: format!("{table}.{key}"),
                    values: values.to_owned(),
                    default: default.to_owned(),
                }));
            }
        }
        page += &line;
        page.push('\n');
    }
    (page, rows)
}

fn fill(line: &str) -> String {
    let Some((before, rest)) = line.split_once("{{") else { return line.to_owned() };
    let (inside, after) = rest.split_once("}}").unwrap();
    let (name, part) = inside.split_once(':').unwrap_or((inside, "cells"));
    let text = limit(name, part).unwrap_or_else(|| panic!("{TEMPLATE}: `{inside}` is not known"));
    format!("{before}{text}{}", fill(after))
}

fn limit(name: &str, part: &str) -> Option<String> {
    let (kind, min, max, default) = match TIMES.iter().find(|limit| limit.key == name) {
        Some(it) => {
            ("time", time(it.min), time(it.max), it.default.map(|it| format!("\"{}\"", time(it))))
        }
        None => {
            let known = NUMBERS.iter().find(|limit| limit.key == name);
            let known = known.map(|it| (it.min, it.max, it.default));
            let (min, max, default) = known.or_else(|| Some((0, fixed(name)?, None)))?;
            if part == "size" {
                return Some(size(max));
            }
            ("integer", number(min), number(max), default.map(|it| it.to_string()))
        }
    };
    match part {
        "cells" => Some(format!("{kind}, {min} to {max} | `{}`", default?)),
        "values" => Some(format!("{kind}, {min} to {max}")),
        "min" => Some(min),
        "max" => Some(max),
        _ => None,
    }
}

/// Looks up a limit that is defined outside the parser of the configuration files.
fn fixed(name: &str) -> Option<u64> {
    let api = Limits::default();
    let limit = match name {
        "api connections" => api.connections,
        "api connections of an address" => api.connections_per_address,
        "api watchers" => api.watchers,
        "consoles" => api.consoles,
        "body" => probe::limits::BODY_BYTES,
        "configuration" => consensus::limits::PROPOSAL_BYTES,
        "configurations kept" => ledger::limits::CONFIGS_KEPT,
        "configurations kept in bytes" => ledger::limits::CONFIGS_BYTES,
        "drills at once" => ledger::limits::DRILLS_AT_ONCE,
        "drills kept" => ledger::limits::DRILLS_KEPT,
        "events kept" => ledger::limits::EVENTS_KEPT,
        "gateways" => controller::limits::GATEWAYS,
        "passes" => packet_filter::limits::PASSES,
        "reason" => ledger::limits::REASON_MAX,
        "switchovers kept" => ledger::limits::SWITCHOVERS_KEPT,
        "tokens" => ledger::limits::TOKENS,
        _ => return None,
    };
    limit.try_into().ok()
}

/// Formats a duration for the page. A multiple of whole days becomes, for example, `7d`.
pub(super) fn time(span: Duration) -> String {
    const DAY: u128 = 86_400_000;
    let millis = span.as_millis();
    if millis > DAY && millis.is_multiple_of(DAY) {
        format!("{}d", millis / DAY)
    } else {
        words(span)
    }
}

/// Formats a number for the page, such as `86,400` or `2^31 − 1`.
pub(super) fn number(value: u64) -> String {
    match value {
        0..1000 => value.to_string(),
        _ if value > 1 << 30 && (value + 1).is_power_of_two() => {
            format!("2^{} − 1", value.count_ones())
        }
        _ => format!("{},{:03}", number(value / 1000), value % 1000),
    }
}

fn size(bytes: u64) -> String {
    let units = [(20, "MiB"), (10, "KiB"), (0, "bytes")];
    let (shift, unit) = units.iter().find(|(shift, _)| bytes.is_multiple_of(1 << shift)).unwrap();
    format!("{} {unit}", number(bytes >> shift))
}
