//! Parses `[comparison]`: the settings of the plane comparison, and the queries that measure what
//! users experience.

use std::collections::BTreeMap;

use biplane_kernel::ledger::{ComparisonSettings, Metric, MetricLabels, MetricSource};
use biplane_model::{Endpoint, PlaneName};

use super::super::host::endpoint;
use super::super::limits;
use super::super::reader::Section;
use super::groups::{self, Groups};
use super::{checks, endpoints};

pub(super) fn read(
    top: &Section<'_>,
    planes: Option<&[PlaneName; 2]>,
    groups: &Groups,
) -> ComparisonSettings {
    let Some(section) = top.section("comparison") else { return ComparisonSettings::default() };
    let window = section.time("window", &limits::COMPARISON_WINDOW);
    let learn = section.number("learn", &limits::COMPARISON_LEARN);
    let learn = learn.and_then(|it| u32::try_from(it).ok()).unwrap_or(ComparisonSettings::LEARN);
    let exclude = groups::read_group_list(&section, "exclude", groups);
    let prometheus = section.section("prometheus").and_then(|table| {
        let source = read_source(&table, planes);
        table.finish();
        source.map(Box::new)
    });
    section.finish();
    ComparisonSettings { window, learn, exclude, prometheus }
}

fn read_source(section: &Section<'_>, planes: Option<&[PlaneName; 2]>) -> Option<MetricSource> {
    let endpoints = read_servers(section, planes);
    let request = checks::read_query_request(section);
    let queries = read_queries(section);
    let labels = read_labels(section);
    Some(MetricSource { endpoints: endpoints?, request: request?, queries, labels })
}

fn read_servers(
    section: &Section<'_>,
    planes: Option<&[PlaneName; 2]>,
) -> Option<BTreeMap<PlaneName, Endpoint>> {
    let one = section.parsed_or_none("endpoint", "\"HOST:PORT\"", endpoint);
    let each = section.section("endpoints").map(|table| endpoints(table, planes));
    if section.has("endpoint") == section.has("endpoints") {
        let what = match section.has("endpoint") {
            true => "cannot be combined with `endpoints`",
            false => "is missing: where the queries are sent",
        };
        let write = "write either endpoint = \"HOST:PORT\" for both planes, or endpoints = { PLANE = \"HOST:PORT\", … }";
        section.fault(&section.place_of("endpoint"), "endpoint", what.to_owned(), write);
    }
    let both = |one: Endpoint| Some(planes?.iter().map(|it| (it.clone(), one.clone())).collect());
    one.map_or_else(|| each.flatten(), both)
}

fn read_queries(section: &Section<'_>) -> BTreeMap<Metric, String> {
    let read = |(key, metric)| {
        // A long query may span several lines, which are joined with spaces.
        let joined = |text: &str| {
            let lines: Vec<&str> = text.trim().lines().map(str::trim).collect();
            if lines.len() > 1 && text.contains('#') {
                return Err("has several lines and a `#`: remove comments from it".to_owned());
            }
            checks::short_line(&lines.join(" "), limits::CHECK_TEXT.max)
        };
        Some((metric, section.parsed_or_none(key, "a query in PromQL", joined)?))
    };
    if !Metric::ALL.iter().any(|(key, _)| section.has(key)) {
        let write = "write at least one of `latency`, `requests`, `failures` and `calls`";
        section.fault(&section.place, "latency", "is missing: there is no query".to_owned(), write);
    }
    if section.has("failures") && !section.has("requests") {
        let what = "needs `requests`: failures are compared as a share of all requests".to_owned();
        section.fault(
            &section.place_of("failures"),
            "failures",
            what,
            "write a query for `requests`",
        );
    }
    Metric::ALL.into_iter().filter_map(read).collect()
}

fn read_labels(section: &Section<'_>) -> MetricLabels {
    let table = section.section("labels");
    let [service, plane, client, server] = ["service", "plane", "client", "server"].map(|key| {
        let name = |text: &str| checks::short_line(text, limits::CHECK_TEXT.max);
        let own = table.as_ref().and_then(|it| it.parsed_or_none(key, "the name of a label", name));
        own.unwrap_or_else(|| key.to_owned())
    });
    table.inspect(Section::finish);
    MetricLabels { service, plane, client, server }
}
