//! Pure functions that render the plane comparison as text.

use biplane_kernel::controller::{
    Advice, ComparisonResult, ComparisonSummary, GroupComparison, GroupStatus, Measurement,
};
use biplane_model::{GroupName, ServiceName};

use super::{push, section};
use crate::output::render::{micros, printable, wrapped};
use crate::output::table::Table;

/// Maximum number of groups whose findings `status` shows in full.
const FINDINGS: usize = 5;

/// Formats `label: text`, wrapped for a terminal.
pub(crate) fn labelled(label: &str, text: &str) -> String {
    wrapped(&printable(&format!("{label}: {text}")), "  ")
}

/// Formats the advice on whether to switch, and any warning that the target may not carry the load.
pub(crate) fn advice(advice: Option<&Advice>, capacity: Option<&str>) -> String {
    let advice = advice.map(|it| labelled("advice", &it.text));
    advice.into_iter().chain(capacity.map(|it| labelled("warning", it))).collect()
}

/// Renders only the advice, unless the comparison has found something.
pub(super) fn brief(compared: &GroupComparison) -> String {
    let ComparisonSummary { result, finding, advice: advised, capacity_warning, .. } =
        &compared.summary;
    if result.is_unusual() || finding.is_some() {
        return format!("\n{}", group(compared));
    }
    advice(advised.as_ref(), capacity_warning.as_deref())
}

fn summary(group: &GroupName, summary: &ComparisonSummary) -> String {
    let ComparisonSummary { result, plane, since, finding, culprits, .. } = summary;
    let plane = plane.as_ref().map_or("", |plane| plane.as_str());
    let result = match result {
        _ if finding.is_some() && !result.is_unusual() => "its requests fail on a plane".to_owned(),
        ComparisonResult::Learning => "still learning how its planes usually differ".to_owned(),
        ComparisonResult::Usual => "its planes differ no more than usual".to_owned(),
        ComparisonResult::ActiveWorse => format!("the active plane {plane} is worse"),
        ComparisonResult::StandbyWorse => format!("the standby plane {plane} is worse"),
        ComparisonResult::Shared => "both planes are worse than usual".to_owned(),
    };
    let since = since.map(|at| format!(", since {at}")).unwrap_or_default();
    let mut text = labelled(group.as_str(), &format!("{result}{since}"));
    text.extend(finding.as_ref().map(|it| labelled("measured", it)));
    if !culprits.is_empty() {
        let names: Vec<&str> = culprits.iter().map(ServiceName::as_str).collect();
        let label = if names.len() > 1 { "likely culprits" } else { "likely culprit" };
        text.push_str(&labelled(label, &names.join(", then ")));
    }
    text.push_str(&advice(summary.advice.as_ref(), summary.capacity_warning.as_deref()));
    let helps = summary.advice.as_ref().is_some_and(|it| it.helps == Some(true));
    if helps && summary.result == ComparisonResult::ActiveWorse {
        text.push_str(&labelled(
            "next",
            &format!("`biplane switch {group}`; Biplane acts on this only with `when_slow`"),
        ));
    }
    text
}

/// Renders a paragraph for each group with an unusual result, starting with those whose users are
/// affected. `status` prints this last, so that it stays visible on a small terminal.
pub(super) fn findings(groups: &[GroupStatus]) -> String {
    let all = groups.iter().filter_map(|group| Some((&group.name, group.comparison.as_ref()?)));
    let mut unusual: Vec<_> = all.filter(|(_, it)| it.finding.is_some()).collect();
    unusual.sort_by_key(|(_, it)| it.result == ComparisonResult::StandbyWorse);
    let mut text = String::new();
    for (group, compared) in unusual.iter().take(FINDINGS) {
        text.push('\n');
        text.push_str(&summary(group, compared));
    }
    if let Some(more @ 1..) = unusual.len().checked_sub(FINDINGS) {
        push(&mut text, &format!("\n{more} more groups are unusual: `biplane compare` shows them"));
    }
    text
}

/// Renders one line of counts for `status`, so that "nothing unusual" can be told from "nothing
/// compared".
pub(super) fn totals(groups: &[GroupStatus]) -> String {
    let compared = || groups.iter().filter_map(|group| group.comparison.as_ref());
    let all = || compared().filter(|it| it.finding.is_none()).map(|it| it.result);
    let counts = [
        (compared().filter(|it| it.finding.is_some()).count(), "unusual (see the end)"),
        (all().filter(|it| *it == ComparisonResult::Usual).count(), "as usual"),
        (all().filter(|it| *it == ComparisonResult::Learning).count(), "still learning"),
    ];
    let counted = |(count, what): (usize, &str)| {
        let noun = if count == 1 { "group" } else { "groups" };
        (count > 0).then(|| format!("{count} {noun} {what}"))
    };
    let parts: Vec<String> = counts.into_iter().filter_map(counted).collect();
    if parts.is_empty() { String::new() } else { labelled("plane comparison", &parts.join(", ")) }
}

fn cell(measured: Option<&Measurement>) -> String {
    let Some(Measurement { latency_us, requests, failures }) = measured else {
        return "no data".to_owned();
    };
    let failed = (*failures > 0).then(|| format!("{failures} of {requests} failed"));
    latency_us.map(micros).into_iter().chain(failed).collect::<Vec<_>>().join(", ")
}

/// Renders one group with its measurements.
pub(super) fn group(compared: &GroupComparison) -> String {
    let GroupComparison { group, active, standby, capacity, .. } = compared;
    let mut text =
        summary(group, &ComparisonSummary { capacity_warning: None, ..compared.summary.clone() });
    text.extend(compared.mirror.as_ref().map(|it| labelled("mirror", &it.text)));
    let unknown = "unknown, because no gateway and no query has reported load for long enough";
    text.push_str(&labelled("capacity", capacity.as_ref().map_or(unknown, |it| &it.text)));
    text.extend(compared.remarks.iter().map(|it| labelled("remark", it)));
    text.extend(compared.problems.iter().map(|it| labelled("warning", it)));
    let [one, other] = [active, standby].map(|plane| plane.as_str().to_uppercase());
    let mut table = Table::new(&["SERVICE", "SOURCE", &format!("{one} (ACTIVE)"), &other]);
    for measured in &compared.services {
        let [one, other] = [active, standby].map(|plane| cell(measured.planes.get(plane)));
        table.row([measured.service.to_string(), measured.source.as_str().to_owned(), one, other]);
    }
    section(&mut text, &table);
    text
}

/// Renders the output of `biplane compare`. Groups with an unusual result come first.
pub(crate) fn groups(groups: &[GroupComparison]) -> String {
    if groups.is_empty() {
        return "no group is compared: see `exclude` under [comparison] in cluster.toml\n"
            .to_owned();
    }
    let (unusual, others): (Vec<_>, Vec<_>) =
        groups.iter().partition(|it| it.summary.result.is_unusual());
    unusual.into_iter().chain(others).map(group).collect::<Vec<_>>().join("\n")
}
