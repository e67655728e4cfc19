//! A minimal parser for `docs/alerts.yml`. It relies on each `expr` and each `for` being on a
//! single line.

use super::path;

/// The file's path, relative to the crate's directory.
const FILE: &str = "docs/alerts.yml";

/// An alerting rule.
#[derive(Clone, Debug, Default)]
pub(super) struct Rule {
    pub(super) name: String,
    pub(super) expr: String,
    pub(super) severity: String,
    pub(super) wait: String,
    /// The rule's full YAML text.
    pub(super) text: String,
}

/// A series in an expression, with its label matchers.
#[derive(Clone, Debug)]
pub(super) struct Series {
    pub(super) name: String,
    pub(super) labels: Vec<(String, String)>,
}

/// Reads the rules file.
pub(super) fn text() -> String {
    std::fs::read_to_string(path(FILE)).unwrap()
}

/// Returns all rules, in file order.
pub(super) fn rules() -> Vec<Rule> {
    text().split("      - alert: ").skip(1).map(Rule::of).collect()
}

/// Returns the rules file with every non-zero `for` replaced by `wait`, so that alerts fire
/// quickly.
pub(super) fn hurried(wait: &str) -> String {
    let line = |line: &str| match line.split_once("for: ") {
        Some((indent, time)) if indent.trim().is_empty() && time != "0s" => {
            format!("{indent}for: {wait}\n")
        }
        _ => format!("{line}\n"),
    };
    text().lines().map(line).collect()
}

impl Rule {
    fn of(text: &str) -> Self {
        let value = |key: &str| {
            let line = text.lines().find_map(|line| line.trim().strip_prefix(key));
            line.unwrap_or_default().trim().to_owned()
        };
        let severity = value("labels: { severity:").trim_end_matches(" }").to_owned();
        Self {
            name: text.lines().next().unwrap_or_default().trim().to_owned(),
            expr: value("expr:"),
            severity,
            wait: value("for:"),
            text: text.to_owned(),
        }
    }

    /// Returns the Biplane series in the rule's expression.
    pub(super) fn series(&self) -> Vec<Series> {
        let starts = self.expr.match_indices("biplane_").map(|(at, _)| &self.expr[at..]);
        starts.map(Series::of).collect()
    }
}

impl Series {
    fn of(text: &str) -> Self {
        let end = text.find(|c: char| !(c.is_ascii_alphanumeric() || c == '_'));
        let (name, rest) = text.split_at(end.unwrap_or(text.len()));
        let inside = rest.strip_prefix('{').and_then(|rest| rest.split('}').next());
        let matchers = inside.unwrap_or_default().split(',').filter(|part| !part.is_empty());
        let label = |matcher: &str| {
            let (label, value) = matcher.split_once('=').expect("label=\"value\"");
            (label.trim().to_owned(), value.trim_matches('"').to_owned())
        };
        Self { name: name.to_owned(), labels: matchers.map(label).collect() }
    }
}
