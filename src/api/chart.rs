//! `GET /v1/groups/{name}/chart`: a group's traffic and health over time, as the responding
//! controller has recorded them, and its switchovers and drills in that time.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use biplane_kernel::drill::DrillKind;
use biplane_kernel::ledger::Ledger;
use biplane_kernel::switchover::Step;
use biplane_model::{GroupName, MemberName, PlaneName, WallTime};
use serde::{Deserialize, Serialize};

use super::ApiState;
use super::extract::Named;
use super::limits::{CHART_DEFAULT_MS, CHART_MARKS};
use super::listing::{Listing, Parameter, Parameters};
use super::problem::{Problem, ProblemKind};
use super::read::no_such_group;

/// The data of a group's charts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Chart {
    /// The name of the group.
    pub group: GroupName,
    /// The controller that has recorded the data.
    pub controller: Option<MemberName>,
    /// The planes, in the order of the configuration.
    pub planes: Vec<PlaneName>,
    /// The requested time.
    #[serde(flatten)]
    pub period: Period,
    /// The controller's measurements of that time.
    #[serde(flatten)]
    pub recorded: Recorded,
    /// The group's switchovers and drills in that time, oldest first.
    pub marks: Vec<ChartMark>,
}

/// A period of cluster time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Period {
    /// The start.
    pub from: WallTime,
    /// The end.
    pub until: WallTime,
}

/// One controller's measurements of a group. It keeps them in memory only.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Recorded {
    /// The controller has nothing from before this time: its start, or a day ago.
    pub since: WallTime,
    /// The requests or connections that gateways have counted. Absent if they have reported none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gateways: Option<ChartSeries>,
    /// The controller's own health checks of the critical services. Absent if it has recorded none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checks: Option<ChartSeries>,
    /// Whether `gateways` or `checks` is absent because the controller records too many other groups.
    pub over_limit: bool,
    /// The group's health on each plane, oldest first. Times that the controller knows nothing about
    /// are left out.
    pub health: BTreeMap<PlaneName, Vec<HealthPeriod>>,
}

/// The measurements of one source, in steps of equal length.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ChartSeries {
    /// The length of a step in milliseconds.
    pub step_ms: u64,
    /// The usual time between two measurements in milliseconds. If it is longer than a step, some
    /// steps are missing although nothing is wrong.
    pub every_ms: u64,
    /// The start of each step, oldest first. A step without a measurement is left out. The newest
    /// step may not be over yet.
    pub at: Vec<WallTime>,
    /// The values on each plane.
    pub planes: BTreeMap<PlaneName, ChartValues>,
}

/// The values of one plane. Each list has one entry for each step.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ChartValues {
    /// The number of requests, connections or checks, including those that failed.
    pub requests: Vec<u32>,
    /// The number of them that failed.
    pub failed: Vec<u32>,
    /// Requests or connections a second. Empty for health checks.
    pub per_second: Vec<f32>,
    /// The median response time in microseconds, or null if nothing was answered.
    pub median_us: Vec<Option<u32>>,
    /// The 99th percentile of the response times in microseconds, or null if nothing was answered.
    pub p99_us: Vec<Option<u32>>,
}

/// A period in which a group's health on a plane did not change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct HealthPeriod {
    /// The period.
    #[serde(flatten)]
    pub period: Period,
    /// The health during that period.
    pub health: ChartHealth,
}

/// The health of a group on a plane: usually the worst verdict on its critical services.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ChartHealth {
    /// All critical services are up.
    Up,
    /// The checks pass, but gateways see users fail.
    UsersFail,
    /// Too few observers can check a service.
    NoData,
    /// The observers disagree about a service.
    Partial,
    /// A service is degraded.
    Degraded,
    /// A service is down.
    Down,
    /// The standby plane is scaled down on purpose.
    Asleep,
    /// The plane is being woken.
    Waking,
}

/// A switchover or a drill on the time axis.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ChartMark {
    /// The id of the switchover or the drill.
    pub id: String,
    /// The kind of event.
    pub kind: MarkKind,
    /// When the route changed, or when the drill began.
    pub at: WallTime,
    /// When the drill ended. Absent for a switchover, and while the drill runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended: Option<WallTime>,
    /// The target plane.
    pub to: PlaneName,
}

/// The kind of event that a mark shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum MarkKind {
    /// The route changed because a plane had failed.
    Failover,
    /// The route changed for another reason, such as a planned switch or a drill.
    Switchover,
    /// The route changed back, because a switchover was undone.
    Rollback,
    /// A drill, other than a dry run.
    Drill,
}

/// The time that a request asks for.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct ChartQuery {
    from: Option<u64>,
    until: Option<u64>,
    last_ms: Option<u64>,
}

const MILLISECONDS: &str = r#"{"type": "integer", "minimum": 0}"#;

impl Parameters for ChartQuery {
    const ALL: &[Parameter] = &[
        ("from", MILLISECONDS, "The start, in milliseconds since 1970"),
        ("until", MILLISECONDS, "The end, in milliseconds since 1970. The default is now"),
        ("last_ms", MILLISECONDS, "The length, instead of `from`. The default is an hour"),
    ];
}

impl ChartQuery {
    fn period(&self, now: WallTime) -> Result<Period, Problem> {
        let malformed = |why, next| Problem::new(ProblemKind::Malformed, why, next);
        if self.from.is_some() && self.last_ms.is_some() {
            return Err(malformed("`from` and `last_ms` both set the start", "leave one out"));
        }
        let until = self.until.unwrap_or(now.0);
        let length = self.last_ms.unwrap_or(CHART_DEFAULT_MS);
        let from = self.from.unwrap_or_else(|| until.saturating_sub(length));
        if from >= until {
            let next = "give a start before the end, both in milliseconds since 1970";
            return Err(malformed("the chart would cover no time", next));
        }
        Ok(Period { from: WallTime(from), until: WallTime(until) })
    }
}

pub(super) async fn one(
    State(state): State<Arc<ApiState>>,
    Named(name): Named,
    Listing(query, seen): Listing<ChartQuery>,
) -> Result<Response, Problem> {
    let period = query.period(state.backend.wall())?;
    let view = Arc::clone(seen.view());
    seen.answer(move |_, _| {
        let config = view.cluster.as_deref();
        let known = GroupName::new(&name).ok().zip(config);
        let known = known.filter(|(group, config)| config.groups.contains_key(group));
        let (group, config) = known.ok_or_else(|| no_such_group(&name, config))?;
        Ok(Chart {
            controller: config.name_of(view.member).cloned(),
            planes: config.planes.iter().map(|plane| plane.name.clone()).collect(),
            period,
            recorded: state.backend.recorded(&group, period),
            marks: marks(&view.ledger, &group, period),
            group,
        })
    })
    .await
}

/// Returns the newest marks of a group that lie in `period`, oldest first.
fn marks(ledger: &Ledger, group: &GroupName, period: Period) -> Vec<ChartMark> {
    let mut marks = Vec::new();
    for switchover in ledger.switchovers().values().filter(|it| it.group == *group) {
        let step = |name: &str| switchover.steps.iter().find(|it| it.step == name);
        let Some(routed) = step(Step::Routed.as_str()).or_else(|| step(Step::Verifying.as_str()))
        else {
            continue;
        };
        let mark = |kind, at, to: &PlaneName| {
            let id = switchover.id.to_string();
            ChartMark { id, kind, at, ended: None, to: to.clone() }
        };
        let failed = switchover.kind.by_ballots() && switchover.drill.is_none();
        let kind = if failed { MarkKind::Failover } else { MarkKind::Switchover };
        marks.push(mark(kind, routed.wall, &switchover.to));
        marks.extend(
            step(Step::Undone.as_str())
                .map(|it| mark(MarkKind::Rollback, it.wall, &switchover.from)),
        );
    }
    let drills = ledger.drills().kept.values();
    for drill in drills.filter(|it| it.group == *group && it.kind != DrillKind::DryRun) {
        marks.push(ChartMark {
            id: drill.id.to_string(),
            kind: MarkKind::Drill,
            at: drill.began.wall,
            ended: drill.ended.map(|ended| ended.wall),
            to: drill.to.clone(),
        });
    }
    marks.retain(|mark| {
        let runs = mark.kind == MarkKind::Drill && mark.ended.is_none();
        mark.at <= period.until && (runs || mark.ended.unwrap_or(mark.at) >= period.from)
    });
    marks.sort_by_key(|mark| mark.at);
    marks.split_off(marks.len().saturating_sub(CHART_MARKS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn period_defaults_to_last_hour_and_must_not_be_empty() {
        let now = 10_000_000;
        let period = |from, until, last_ms| {
            let period = ChartQuery { from, until, last_ms }.period(WallTime(now));
            period.ok().map(|it| [it.from.0, it.until.0])
        };
        assert_eq!(period(None, None, None), Some([6_400_000, now]));
        assert_eq!(period(None, Some(900), Some(100)), Some([800, 900]));
        assert_eq!(period(None, None, Some(u64::MAX)), Some([0, now]));
        assert_eq!(period(Some(5), Some(u64::MAX), None), Some([5, u64::MAX]));
        assert_eq!(period(Some(now), None, None), None);
        assert_eq!(period(None, None, Some(0)), None);
        assert_eq!(period(Some(5), None, Some(5)), None);
    }
}
