//! Renders the plane comparison for the API.

use biplane_model::{Collect as _, GroupName, PlaneName, Reasons, ServiceName, reasons, whole_ms};

use super::advice;
use super::group::{GapKind, GroupComparisonState, compared_services};
use super::shown::{
    Advice, Capacity, ComparisonResult, ComparisonSummary, GroupComparison, MeasuredBy,
    ServiceMeasured,
};
use crate::controller::View;
use crate::insight::{self, Side, Unusual};
use crate::ledger::Cluster;

impl View {
    /// Returns the comparison of every compared group, sorted by name. Serves `GET /v1/comparison`.
    pub fn comparisons(&self) -> impl Iterator<Item = GroupComparison> {
        self.learned.groups.iter().filter_map(|group| self.group_comparison(&group.name))
    }

    /// Returns the comparison of one group, or `None` if it is not compared.
    pub fn group_comparison(&self, group: &GroupName) -> Option<GroupComparison> {
        let config = self.cluster.as_deref()?;
        let compared = self.learned.group(group)?;
        let active = self.routes.get(group)?.plane.clone();
        let standby = config.other_plane(&active)?.clone();
        let names: Vec<&ServiceName> = compared_services(config.groups.get(group)?).collect();
        let services = compared.measurements().filter_map(|(source, service, planes)| {
            let planes = config.planes.iter().zip(planes);
            let planes =
                planes.filter_map(|(plane, seen)| Some((plane.name.clone(), seen?))).collect_map();
            Some(ServiceMeasured { service: (*names.get(service)?).clone(), source, planes })
        });
        let advice = advice::now(&self.ledger, &self.learned, group).map(Advice::from);
        Some(GroupComparison {
            group: group.clone(),
            summary: ComparisonSummary { advice, ..self.comparison_summary(group)? },
            window_ms: whole_ms(config.comparison.window),
            services: services.collect(),
            capacity: self.capacity(config, compared, &standby),
            mirror: compared.mirror().cloned(),
            remarks: remarks(compared, &names, &active),
            problems: self.learned.problems.clone(),
            active,
            standby,
        })
    }

    /// Returns a warning if `to` may not be able to carry the group's load in the next hour.
    /// Returns `None` if it has served that load before, or the load is unknown.
    pub fn capacity_warning(&self, group: &GroupName, to: &PlaneName) -> Option<String> {
        self.learned.capacity_warning(&self.ledger, group, to).map(|it| it.to_string())
    }

    pub(crate) fn comparison_summary(&self, group: &GroupName) -> Option<ComparisonSummary> {
        let config = self.cluster.as_deref()?;
        let compared = self.learned.group(group)?;
        let Some(found) = compared.found() else {
            let calm = if compared.is_learning() {
                ComparisonResult::Learning
            } else {
                ComparisonResult::Usual
            };
            return Some(
                self.failing(config, compared, calm).unwrap_or_else(|| ComparisonSummary::of(calm)),
            );
        };
        let active = &self.routes.get(group)?.plane;
        let plane = found.plane.map(|plane| config.planes[plane].name.clone());
        let result = match &plane {
            Some(plane) if plane == active => ComparisonResult::ActiveWorse,
            Some(_) => ComparisonResult::StandbyWorse,
            None => ComparisonResult::Shared,
        };
        let mut all =
            compared.findings().into_iter().filter_map(|it| advice::described(config, group, it));
        let (mut finding, mut culprits) = all.next()?;
        if let Some((second, others)) = all.next() {
            finding = reasons::two_findings(&finding, &second);
            culprits.truncate(1);
            culprits.extend(others.into_iter().take(1));
            culprits.dedup();
        }
        let standby =
            config.other_plane(active).filter(|_| result == ComparisonResult::ActiveWorse);
        Some(ComparisonSummary {
            result,
            plane,
            since: compared.since,
            finding: Some(finding.to_string()),
            culprits,
            advice: advice::now(&self.ledger, &self.learned, group).map(Advice::from),
            capacity_warning: standby.and_then(|standby| self.capacity_warning(group, standby)),
            reasons: Reasons::of("finding", &finding),
        })
    }

    /// Returns a summary if many user requests fail on the active plane, even though the standby
    /// plane has no traffic to compare with.
    fn failing(
        &self,
        config: &Cluster,
        compared: &GroupComparisonState,
        result: ComparisonResult,
    ) -> Option<ComparisonSummary> {
        let group = &compared.name;
        let gap = compared.gap(config.plane_index(&self.routes.get(group)?.plane)?)?;
        let of_users = gap.by != MeasuredBy::Checks && matches!(gap.what, GapKind::Failures(..));
        let finding = advice::describe_gap(config, group, gap).filter(|_| of_users)?;
        Some(ComparisonSummary {
            finding: Some(finding.to_string()),
            advice: advice::now(&self.ledger, &self.learned, group).map(Advice::from),
            reasons: Reasons::of("finding", &finding),
            ..ComparisonSummary::of(result)
        })
    }

    fn capacity(
        &self,
        config: &Cluster,
        compared: &GroupComparisonState,
        standby: &PlaneName,
    ) -> Option<Capacity> {
        let (load, (capacity, text)) =
            (compared.load.as_ref()?, self.learned.capacity(config, &compared.name, standby)?);
        let (enough, expected_milli) = match capacity {
            insight::Capacity::Enough { needed, .. } => (true, needed),
            insight::Capacity::NotProven { needed, .. } => (false, needed),
            insight::Capacity::Unknown => return None,
        };
        let planes = config.planes.iter().enumerate();
        Some(Capacity {
            unit: load.unit().as_str().to_owned(),
            expected_milli,
            proven_milli: planes
                .filter_map(|(at, it)| Some((it.name.clone(), load.served(at)?)))
                .collect_map(),
            enough,
            text: text.to_string(),
        })
    }
}

/// Returns remarks on unusually high latencies and unusually high or low load. Low latency needs no
/// remark.
fn remarks(
    compared: &GroupComparisonState,
    names: &[&ServiceName],
    active: &PlaneName,
) -> Vec<String> {
    let rank = |Unusual { side, days, record, .. }: &Unusual| match (side, record) {
        (Side::High, true) => reasons::value_highest(days),
        (Side::Low, true) => reasons::value_lowest(days),
        (Side::High, false) => reasons::value_above(days),
        (Side::Low, false) => reasons::value_below(days),
    };
    let slow = compared.unusual.iter().filter(|(_, it)| it.side == Side::High).filter_map(
        |(service, it)| {
            Some(reasons::unusual_latency(
                names.get(*service)?,
                active,
                &it.value.unsigned_abs(),
                &rank(it),
            ))
        },
    );
    let load = compared.load.iter().filter_map(|load| {
        let it = load.unusual()?;
        Some(reasons::unusual_load(&it.value.unsigned_abs(), &load.unit().as_str(), &rank(&it)))
    });
    slow.chain(load).filter(|_| compared.current).map(|it| it.to_string()).collect()
}
