//! The results of mirroring: gateways copy a sample of users' safe requests to the standby plane,
//! and compare its responses with those of the active plane.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use biplane_model::{Collect as _, GroupName, Moment, PlaneName, Reason, Reasons, Route, reasons};
use serde::{Deserialize, Serialize};

use crate::controller::limits;
use crate::controller::paths::received::PathReports;
use crate::shift::Traffic;

/// A path needs this many copies with one result before it is named.
const PATH_COPIES: u64 = 5;
/// A path is named if at least one in this many of its latest copies has that result.
const PATH_ONE_IN: u64 = 4;

/// Copies of requests, by how the standby plane's response compares with the active plane's.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct CopyCounts {
    /// Both planes gave the same status, or both failed.
    pub alike: u64,
    /// The statuses differ, but neither is worse, such as 200 and 302.
    pub different: u64,
    /// The standby plane did worse: no response or 5xx instead of 4xx, or any of these instead of a
    /// success.
    pub worse: u64,
    /// The standby plane did better in the same sense.
    pub better: u64,
}

impl CopyCounts {
    /// Returns the number of copies.
    pub fn all(&self) -> u64 {
        [self.different, self.worse, self.better].into_iter().fold(self.alike, u64::saturating_add)
    }

    /// Adds other counts to these.
    pub const fn add(&mut self, other: &Self) {
        self.alike = self.alike.saturating_add(other.alike);
        self.different = self.different.saturating_add(other.different);
        self.worse = self.worse.saturating_add(other.worse);
        self.better = self.better.saturating_add(other.better);
    }

    fn is_frequent(&self, count: u64) -> bool {
        count >= PATH_COPIES && count.saturating_mul(PATH_ONE_IN) >= self.all()
    }

    /// Returns whether a path fails on the standby plane. Errors that both planes have at random
    /// make each of them worse about equally often.
    fn fails(&self) -> bool {
        self.is_frequent(self.worse) && self.worse >= self.better.saturating_mul(PATH_ONE_IN)
    }
}

/// The latest copies of one path on which the planes have disagreed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct PathCopies {
    /// The results of the latest copies.
    pub copies: CopyCounts,
    /// The active plane's status at the last disagreement. Absent if it did not respond.
    pub active_status: Option<u16>,
    /// The standby plane's status at the last disagreement. Absent if it did not respond.
    pub standby_status: Option<u16>,
}

/// One gateway's results of mirroring for one group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct MirrorReport {
    /// The outcomes and response times of the copied requests on both planes, since the route's
    /// epoch began.
    pub totals: Traffic,
    /// The copies of the last ten minutes.
    pub recent: CopyCounts,
    /// The paths with the most disagreements. `*` stands for a segment that looks like an id.
    #[serde(default)]
    pub paths: BTreeMap<String, PathCopies>,
}

/// How the standby plane has answered copies of users' requests in the last ten minutes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct MirrorSummary {
    /// The plane that got the copies.
    pub plane: PlaneName,
    /// The copies of all gateways.
    pub copies: CopyCounts,
    /// The paths that fail on the standby plane and work on the active one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub failing: BTreeMap<String, PathCopies>,
    /// The paths on which the standby plane gives another status that is no error.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub differing: BTreeMap<String, PathCopies>,
    /// The result as a sentence.
    pub text: String,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

impl MirrorSummary {
    /// Sums the gateways' reports for the route's epoch. Returns `None` if no gateway mirrors the
    /// group.
    pub(crate) fn of(
        reports: &PathReports,
        now: Moment,
        (group, route): (&GroupName, &Route),
        standby: &PlaneName,
    ) -> Option<Self> {
        let mut mirrored = reports.carriers(now).filter_map(|it| it.mirrored.get(group)).peekable();
        mirrored.peek()?;
        let current = mirrored.filter(|it| it.totals.epoch == route.epoch);
        Some(Self::sum(current, &route.plane, standby))
    }

    fn sum<'a>(
        reports: impl Iterator<Item = &'a MirrorReport>,
        active: &PlaneName,
        standby: &PlaneName,
    ) -> Self {
        let mut copies = CopyCounts::default();
        let mut paths: BTreeMap<&str, PathCopies> = BTreeMap::new();
        for report in reports {
            copies.add(&report.recent);
            for (path, seen) in &report.paths {
                paths
                    .entry(path)
                    .and_modify(|sum| sum.copies.add(&seen.copies))
                    .or_insert_with(|| seen.clone());
            }
        }
        let mut summary = Self {
            plane: standby.clone(),
            copies,
            failing: named_paths(&paths, CopyCounts::fails),
            differing: named_paths(&paths, |it| it.is_frequent(it.different) && !it.fails()),
            text: String::new(),
            reasons: Reasons::default(),
        };
        let text = summary.reason(active);
        (summary.text, summary.reasons) = (text.to_string(), Reasons::of("text", &text));
        summary
    }

    /// Returns the share of the copies that the planes answered alike, in parts per million.
    pub(crate) fn alike_ppm(&self) -> u64 {
        let ppm = u128::from(self.copies.alike) * 1_000_000 / u128::from(self.copies.all().max(1));
        u64::try_from(ppm).unwrap_or(u64::MAX)
    }

    /// Describes the result.
    pub(crate) fn reason(&self, active: &PlaneName) -> Reason {
        let requests = self.copies.all();
        if requests == 0 {
            return reasons::mirror_idle(&self.plane);
        }
        let failing = self.failing.iter().map(|(path, seen)| match seen.standby_status {
            Some(status) => reasons::mirror_path_fails(path, &u64::from(status)),
            None => reasons::mirror_path_silent(path),
        });
        let differing = self.differing.iter().map(|(path, seen)| {
            let [status, expected] =
                [seen.standby_status, seen.active_status].map(|it| it.map(u64::from));
            reasons::mirror_path_differs(path, &status, &expected)
        });
        let paths: Vec<Reason> = failing.chain(differing).collect();
        reasons::mirror_result(&self.plane, &self.alike_ppm(), &requests, active, &paths)
    }
}

/// Returns the worst of the paths that are `wanted`. A path is left out if one below it explains it.
fn named_paths(
    paths: &BTreeMap<&str, PathCopies>,
    wanted: impl Fn(&CopyCounts) -> bool,
) -> BTreeMap<String, PathCopies> {
    let mut found: Vec<_> = paths.iter().filter(|(_, it)| wanted(&it.copies)).collect();
    found.sort_by_key(|(_, it)| Reverse(it.copies.worse.max(it.copies.different)));
    found.truncate(limits::MIRROR_PATHS_REPORTED);
    let is_explained = |path: &str| {
        let below = format!("{}/", path.trim_end_matches('/'));
        found.iter().any(|(other, _)| **other != path && other.starts_with(&below))
    };
    let own = found.iter().filter(|(path, _)| !is_explained(path));
    own.take(limits::PATHS_NAMED)
        .map(|(path, it)| ((**path).to_owned(), (*it).clone()))
        .collect_map()
}

#[cfg(test)]
mod tests {
    use biplane_model::Epoch;

    use super::*;
    use crate::controller::tests::fixture::plane;

    fn counts([alike, different, worse, better]: [u64; 4]) -> CopyCounts {
        CopyCounts { alike, different, worse, better }
    }

    /// Describes the reports of two gateways that have each seen these copies.
    fn twice(recent: [u64; 4], paths: &[(&str, [u64; 4], Option<u16>)]) -> String {
        let path = |(path, copies, standby_status): &(&str, [u64; 4], Option<u16>)| {
            let (copies, standby_status) = (counts(*copies), *standby_status);
            ((*path).to_owned(), PathCopies { copies, active_status: Some(200), standby_status })
        };
        let report = MirrorReport {
            totals: Traffic { epoch: Epoch { generation: 1, counter: 1 }, planes: BTreeMap::new() },
            recent: counts(recent),
            paths: paths.iter().map(path).collect(),
        };
        MirrorSummary::sum([&report, &report].into_iter(), &plane("east"), &plane("west")).text
    }

    #[test]
    fn gateways_add_up_and_only_the_deepest_failing_path_is_named() {
        let paths = [
            ("/", [5, 0, 3, 0], Some(500)),
            ("/api/cart", [0, 0, 3, 0], Some(500)),
            ("/me", [0, 9, 0, 0], Some(302)),
        ];
        assert_eq!(
            twice([5_988, 9, 3, 0], &paths),
            "west answered 99.8 % of 12000 copied requests as east did; /api/cart fails there \
             with status 500; /me has status 302 there instead of 200"
        );
    }

    #[test]
    fn rare_errors_and_errors_on_both_planes_name_no_path() {
        let paths = [("/rare", [28, 0, 4, 0], None), ("/both", [10, 0, 12, 10], None)];
        assert!(twice([38, 0, 16, 10], &paths).ends_with("as east did"));
    }
}
