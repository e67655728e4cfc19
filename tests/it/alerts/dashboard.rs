//! Checks `docs/grafana-dashboard.json`: its metrics, labels and variables exist, and Prometheus
//! parses its queries.

use std::process::Command;

use biplane_io::telemetry::MetricKind;
use serde_json::{Value, json};

use super::rules::{Rule, Series};
use super::{path, row_of, unknown_series_and_labels};
use crate::evidence::TestDir;

/// The dashboard's path, relative to the crate's directory.
const FILE: &str = "docs/grafana-dashboard.json";
/// Labels that a scrape adds to every series. `cluster` is the optional label from
/// `docs/guides/monitoring.md`.
const SCRAPE_LABELS: &[&str] = &["cluster", "instance", "job"];
/// Grafana's built-in variables that queries may use. The value of each is a duration.
const INTERVALS: &[&str] = &["__interval", "__rate_interval"];
/// The identifiers in queries that are neither Biplane metrics nor labels. Add a PromQL function
/// here before using it in the dashboard.
const OTHER_WORDS: &str = "and by clamp_min count histogram_quantile label_replace label_values \
                           max min offset on or rate sum time up vector";

/// The query of a panel or of a variable.
struct Query {
    /// The expression, named after its panel or variable.
    rule: Rule,
    legend: String,
}

impl Query {
    fn new(name: &str, expr: &str, legend: &str) -> Self {
        let rule = Rule { name: name.to_owned(), expr: expr.to_owned(), ..Rule::default() };
        Self { rule, legend: legend.to_owned() }
    }

    /// Returns an error for each unknown metric or label in the query and its legend.
    fn faults(&self) -> Vec<String> {
        let Rule { name, expr, .. } = &self.rule;
        let series = self.rule.series();
        let is_label = |word: &str| series.iter().any(|series| has_label(series, word));
        let mut faults: Vec<String> = series.iter().flat_map(selector_faults).collect();
        // Check every identifier outside string literals. This also covers misspelled metrics that
        // `series` does not find, and the labels in `by (…)` and `on (…)`.
        let words = expr.split('"').step_by(2).flat_map(|code| code.split(ends_word));
        for word in words.filter(|word| word.starts_with(char::is_alphabetic)) {
            let is_other = OTHER_WORDS.split(' ').any(|other| other == word);
            if !(is_other || is_label(word) || row_of(word).is_some()) {
                faults.push(format!("{word} is no metric, and no label of a metric in this query"));
            }
        }
        for part in self.legend.split("{{").skip(1) {
            let label = part.split("}}").next().unwrap_or_default().trim();
            if !is_label(label) {
                faults.push(format!("no metric has the label {label} of the legend"));
            }
        }
        faults.iter().map(|fault| format!("{name}: {fault}")).collect()
    }

    /// Converts the query to plain PromQL that `promtool` can parse: unwraps `label_values` and
    /// substitutes the interval variables. Other variables occur inside strings, and can stay.
    fn promql(&self) -> String {
        let expr = self.rule.expr.as_str();
        let listed = expr.strip_prefix("label_values(").and_then(|rest| rest.rsplit_once(','));
        let mut promql = listed.map_or(expr, |(selector, _)| selector).to_owned();
        for interval in INTERVALS {
            promql = promql.replace(&format!("${interval}"), "1m");
        }
        promql
    }
}

/// Returns whether `c` ends an identifier. `$` does not, so that a variable is one word.
fn ends_word(c: char) -> bool {
    !(c.is_ascii_alphanumeric() || c == '_' || c == '$')
}

fn has_label(series: &Series, label: &str) -> bool {
    let Some(row) = row_of(&series.name) else { return false };
    let has_buckets = row.kind == MetricKind::Histogram && series.name.ends_with("_bucket");
    SCRAPE_LABELS.contains(&label)
        || row.labels.split(", ").any(|known| known == label)
        || (has_buckets && label == "le")
}

/// Returns an error for each label that the series does not have, and for each literal value that a
/// label never takes.
fn selector_faults(series: &Series) -> Vec<String> {
    let name = &series.name;
    let mut faults = Vec::new();
    for (label, values) in &series.labels {
        // `Series` splits a matcher at `=`, which leaves the `!` of `!=` and the `~` of `=~`
        // behind.
        let label = label.trim_end_matches('!');
        let values = values.trim_start_matches(['~', '"']);
        if !has_label(series, label) {
            faults.push(format!("{name} has no label {label}"));
        } else if !(values.starts_with('$') || SCRAPE_LABELS.contains(&label)) {
            for value in values.split('|') {
                let single = Query::new("selector", &format!("{name}{{{label}=\"{value}\"}}"), "");
                faults.extend(unknown_series_and_labels(&single.rule));
            }
        }
    }
    faults
}

fn dashboard() -> Value {
    serde_json::from_str(&std::fs::read_to_string(path(FILE)).unwrap()).unwrap()
}

/// Returns the array, or an empty slice for any other value.
fn list(value: &Value) -> &[Value] {
    value.as_array().map(Vec::as_slice).unwrap_or_default()
}

/// Returns the string, or `""` for any other value.
fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Returns all panels except rows, including the panels nested in collapsed rows.
fn panels(dashboard: &Value) -> Vec<&Value> {
    let top = list(&dashboard["panels"]);
    let collapsed = top.iter().flat_map(|row| list(&row["panels"]));
    top.iter().chain(collapsed).filter(|panel| panel["type"] != "row").collect()
}

fn queries(dashboard: &Value) -> Vec<Query> {
    let mut queries = Vec::new();
    for panel in panels(dashboard) {
        for target in list(&panel["targets"]) {
            let expr = target["expr"].as_str().expect("a target has an expression");
            queries.push(Query::new(text(&panel["title"]), expr, text(&target["legendFormat"])));
        }
    }
    for variable in list(&dashboard["templating"]["list"]) {
        if variable["type"] == "query" {
            let expr = variable["query"].as_str().expect("the query of a variable is a string");
            queries.push(Query::new(text(&variable["name"]), expr, ""));
        }
    }
    assert!(queries.len() > 20, "the queries were not found");
    queries
}

/// Returns the variables that the dashboard uses but does not declare. A use is `$name`, `${name}`
/// or a panel's `repeat` field.
fn undeclared(dashboard: &Value) -> Vec<String> {
    let variables = list(&dashboard["templating"]["list"]);
    let whole = dashboard.to_string();
    let named = whole.split('$').skip(1).map(|rest| rest.trim_start_matches('{'));
    let named = named.filter_map(|rest| rest.split(ends_word).next());
    let repeated = panels(dashboard).into_iter().filter_map(|panel| panel["repeat"].as_str());
    let mut faults = Vec::new();
    for name in named.chain(repeated) {
        let is_declared = variables.iter().any(|variable| variable["name"] == name);
        // `$__all` is Grafana's built-in value for the option "All" of a variable.
        if !(is_declared || INTERVALS.contains(&name) || name == "__all") {
            faults.push(name.to_owned());
        }
    }
    faults
}

#[test]
fn dashboard_names_only_metrics_and_labels_that_exist() {
    let faults: Vec<String> = queries(&dashboard()).iter().flat_map(Query::faults).collect();
    assert!(faults.is_empty(), "{faults:#?}");
}

#[test]
fn unknown_name_in_dashboard_query_is_detected() {
    for (expr, legend) in [
        ("biplane_quorums", ""),
        ("biplan_quorum", ""),
        ("biplane_quorum_count", ""),
        ("biplane_persist_seconds", ""),
        ("biplane_quorum{group=~\"$group\"} and biplane_route_epoch", ""),
        ("biplane_alarms{kind=~\"held|asks\"}", ""),
        ("sum by (group) (biplane_verdict)", ""),
        ("sum by (le) (biplane_persist_seconds_sum)", ""),
        ("biplane_verdict", "{{service}} of {{group}}"),
    ] {
        let faults = Query::new("wrong", expr, legend).faults();
        assert_eq!(faults.len(), 1, "{expr}: {faults:#?}");
    }
}

#[test]
fn dashboard_declares_its_variables() {
    let faults = undeclared(&dashboard());
    assert!(faults.is_empty(), "{faults:?}");
    let wrong = json!({ "panels": [{ "title": "$one ${two} $__interval", "repeat": "three" }] });
    assert_eq!(undeclared(&wrong), ["one", "two", "three"]);
}

#[test]
#[ignore = "needs promtool"]
fn promtool_parses_every_query_of_the_dashboard() {
    crate::process::require_programs(&["promtool"]);
    // Write a rules file as JSON, which is valid YAML. Each query has its own group, so that an
    // error names the panel.
    let mut groups = Vec::new();
    for (index, query) in queries(&dashboard()).iter().enumerate() {
        let rule = json!({ "record": format!("query_{index}"), "expr": query.promql() });
        groups.push(json!({ "name": format!("{index} {}", query.rule.name), "rules": [rule] }));
    }
    let dir = TestDir::new();
    let file = dir.path().join("rules.yml");
    std::fs::write(&file, json!({ "groups": groups }).to_string()).unwrap();
    let ended = Command::new("promtool").args(["check", "rules"]).arg(&file).output().unwrap();
    assert!(ended.status.success(), "{ended:?}");
}
