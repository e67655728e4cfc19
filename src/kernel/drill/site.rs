//! The drills of a whole plane: the isolation drill and the site drill.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use biplane_model::{
    DrillId, EvacuationId, GroupName, HolderName, LedgerTime, PlaneName, Reason, Reasons, Stamp,
    Verdict, WallTime, named, reasons, whole_ms,
};
use serde::{Deserialize, Serialize};

use super::cut::{AddressFamily, Crossing, Cut, CutExtent, NamedCrossing, PageResult};
use super::limits;
use crate::schedule::ScheduleSpec;

named! {
    /// The kind of a drill of a whole plane.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum SiteDrillKind {
        /// They stay on the active plane. The standby is cut off from it, and gets copies of requests.
        Isolation = "isolation",
        /// All groups move to the plane in steps, stay, and return.
        Site = "site",
    }
}

named! {
    /// The state of a drill of a whole plane.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum SiteDrillState {
        /// The groups move to the plane.
        Moving = "moving",
        /// All groups have arrived, and the other plane's databases become standbys.
        Settling = "settling",
        /// The plane is being tested.
        Staying = "staying",
        /// One server at a time is cut off, to find what each broken page needs.
        Searching = "searching",
        /// The groups return.
        Returning = "returning",
        /// The drill has ended and has a verdict.
        Ended = "ended",
    }
}

/// Maximum number of groups or pages that a sentence names.
const NAMED: usize = 10;

/// The choices of an operator or a schedule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteDrillWish {
    pub kind: SiteDrillKind,
    /// The plane to test. If absent, it is the one with fewer groups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plane: Option<PlaneName>,
    pub stay_ms: u64,
    /// The time for which a site drill keeps each share of the users.
    pub step_ms: u64,
    /// Whether the plane is cut off during the stay.
    pub cuts: bool,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
}

impl SiteDrillWish {
    /// Returns the defaults of a kind.
    pub fn of(kind: SiteDrillKind) -> Self {
        let cuts = kind == SiteDrillKind::Isolation;
        let stay_ms = whole_ms(if cuts { limits::STAY } else { limits::SITE_STAY });
        let step_ms = whole_ms(limits::SITE_STEP);
        Self { kind, plane: None, stay_ms, step_ms, cuts, reason: String::new() }
    }

    pub const fn longest_stay(&self) -> Duration {
        if self.cuts { limits::CUT_MAX } else { limits::STAY_MAX }
    }
}

/// One `[[site_drills]]` table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegularSiteDrill {
    pub when: ScheduleSpec,
    pub wish: SiteDrillWish,
}

/// The results of pages, by group and path. `*` stands for a segment that looks like an id.
pub type Pages<T> = BTreeMap<GroupName, BTreeMap<String, T>>;

/// The search for what a page needs that has failed under the cut.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct BrokenPage {
    /// The latest result in the present round.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latest: Option<PageResult>,
    /// Whether the page has worked since it last failed. Only then does a failure say something about a
    /// server.
    pub has_recovered: bool,
    /// Whether the page has gone on failing without any cut.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fails_uncut: bool,
    /// The servers without each of which the page fails.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub needs: BTreeSet<Crossing>,
}

/// The highest load that a plane has carried in a site drill.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct CarriedLoad {
    /// The requests of each group in a minute. A connection in `tcp` mode counts as one.
    pub per_minute: BTreeMap<GroupName, u64>,
    /// The mean number of HTTP requests that the plane was working on, in thousandths.
    pub in_flight_milli: u64,
}

impl CarriedLoad {
    pub fn total(&self) -> u64 {
        self.per_minute.values().fold(0, |sum, rate| sum.saturating_add(*rate))
    }

    /// Returns a limit on requests in flight that lets this load pass. Requests arrive at random, so
    /// their number exceeds its mean by two standard deviations only rarely.
    pub fn suggested_limit(&self) -> Option<u64> {
        let mean = self.in_flight_milli;
        let deviation = mean.saturating_mul(1_000).isqrt();
        (mean > 0).then(|| mean.saturating_add(2 * deviation).div_ceil(1_000).max(2))
    }
}

/// A drill of a whole plane: `GET /v1/site-drills/{id}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct SiteDrill {
    /// The id of the drill. No drill of a group has the same.
    pub id: DrillId,
    /// The kind of drill.
    pub kind: SiteDrillKind,
    /// The plane under test.
    pub plane: PlaneName,
    /// The other plane.
    pub home: PlaneName,
    /// The requester of the drill.
    pub by: String,
    /// The reason that the requester gave.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// For a scheduled drill, the time at which it was due.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scheduled: Option<WallTime>,
    /// The length of the test, in milliseconds.
    pub stay_ms: u64,
    /// Whether the plane is cut off from `home` during the test.
    pub cuts: bool,
    /// The version of the configuration.
    pub config: u64,
    /// The current state.
    pub state: SiteDrillState,
    /// The start time.
    pub began: Stamp,
    /// The start of the test.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stayed: Option<Stamp>,
    /// The end time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended: Option<Stamp>,
    /// The end of the present wait.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<LedgerTime>,
    /// The evacuation that moves the groups of a site drill.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evacuation: Option<EvacuationId>,
    /// The groups that an isolation drill leaves out, because they are scaled down on the plane.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub asleep: BTreeSet<GroupName>,
    /// The groups that took part. Empty in a record of version 0.3.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub groups: BTreeSet<GroupName>,
    /// What was cut off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub extent: Option<CutExtent>,
    /// The present cut.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cut: Option<Cut>,
    /// The agents that made the cut.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub agents: BTreeSet<HolderName>,
    /// Whether one of them ran a hook, whose effect Biplane cannot see.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub by_hook: bool,
    /// The plane's hosts in the cluster file on which none of these agents runs.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub hosts_without_agent: BTreeSet<String>,
    /// The servers of `home` to which the plane's hosts connected during the cut.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub crossings: Vec<NamedCrossing>,
    /// The number of `crossings` that were cut alone.
    #[serde(default)]
    pub searched: usize,
    /// The result of each copied page under the whole cut.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub pages: Pages<PageResult>,
    /// The pages that failed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub broken: Pages<BrokenPage>,
    /// The load of a site drill.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub load: Option<CarriedLoad>,
    /// The result. It is set before the groups have returned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verdict: Option<Verdict>,
    /// The reason for the verdict.
    #[serde(default, skip_serializing_if = "Reason::is_empty")]
    pub why: Reason,
    /// The failures that the drill has found.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<DrillFinding>,
    /// What the drill has not tested.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_tested: Vec<String>,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

/// Something that has failed on the plane under test.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct DrillFinding {
    /// The affected group.
    pub group: GroupName,
    /// The page, if only one has failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub page: Option<String>,
    /// Whether the plane was cut off at the time.
    pub under_cut: bool,
    /// A description.
    pub text: Reason,
}

impl SiteDrill {
    /// Returns the record in its API form, with each reason rendered as text.
    pub fn shown(&self) -> Self {
        let mut shown = self.clone();
        shown.reasons.render("why", &mut shown.why);
        for (place, finding) in shown.findings.iter_mut().enumerate() {
            shown.reasons.render(&format!("findings.{place}.text"), &mut finding.text);
        }
        shown.not_tested = self.gaps().iter().map(ToString::to_string).collect();
        shown
    }

    /// Returns the pages of a group that the plane served under the cut.
    pub fn tested(&self, group: &GroupName) -> impl Iterator<Item = &String> {
        let pages = self.pages.get(group).filter(|_| self.uncut().next().is_none());
        let pages = pages.into_iter().flatten();
        pages.filter(|(_, result)| **result == PageResult::Works).map(|(page, _)| page)
    }

    /// Returns the servers that the hosts have used in an address family that the cut lacks.
    pub fn uncut(&self) -> impl Iterator<Item = &NamedCrossing> {
        self.crossings.iter().filter(|it| {
            let mut networks = self.extent.iter().flat_map(|extent| &extent.networks);
            self.extent.is_some() && !networks.any(|net| net.contains(it.crossing.server.ip()))
        })
    }

    /// Returns whether a page is slow without the cut too, as on a standby that is far from its database.
    pub(crate) fn is_always_slow(&self, group: &GroupName, path: &str) -> bool {
        matches!(self.pages.get(group).and_then(|it| it.get(path)), Some(PageResult::Slow { .. }))
            && self.broken.get(group).and_then(|it| it.get(path)).is_some_and(|it| it.fails_uncut)
    }

    /// Returns whether the group existed at the time, and was awake.
    pub fn involves(&self, group: &GroupName) -> bool {
        // A record without `groups` names those that had users or copies.
        self.groups.contains(group)
            || self.pages.contains_key(group)
            || (self.groups.is_empty()
                && self.load.as_ref().is_some_and(|it| it.per_minute.contains_key(group)))
    }

    /// Returns the verdict for one group, or `None` if the drill has no evidence about it.
    pub fn verdict_for(&self, group: &GroupName) -> Option<Verdict> {
        if self.findings.iter().any(|it| it.group == *group) {
            return Some(Verdict::Failed);
        }
        self.verdict.filter(|verdict| {
            self.involves(group)
                && self.findings.is_empty()
                && match verdict {
                    Verdict::Refused => false,
                    Verdict::Succeeded if self.kind == SiteDrillKind::Isolation => {
                        self.tested(group).next().is_some()
                    }
                    _ => true,
                }
        })
    }

    /// Returns whether an isolation drill has run to its end without testing a page.
    pub fn is_unverified(&self) -> bool {
        self.verdict == Some(Verdict::Succeeded)
            && self.kind == SiteDrillKind::Isolation
            && self.pages.keys().all(|group| self.tested(group).next().is_none())
    }

    /// Returns what the test has left out.
    pub(crate) fn gaps(&self) -> Vec<Reason> {
        if self.stayed.is_none() {
            return Vec::new();
        }
        let mut gaps = Vec::new();
        if self.kind == SiteDrillKind::Isolation {
            let without_page = self.groups.iter().filter(|it| self.tested(it).next().is_none());
            let groups = Vec::from_iter(without_page.filter(|_| self.findings.is_empty()));
            if let Some(named) = groups.chunks(NAMED).next() {
                let more = groups.len().checked_sub(NAMED).filter(|more| *more > 0);
                gaps.push(reasons::untested_groups(&named.to_vec(), &more));
            }
            let broken =
                self.broken.iter().flat_map(|(group, it)| it.iter().map(move |it| (group, it)));
            let slow = broken.filter(|(group, (path, _))| self.is_always_slow(group, path));
            let slow = Vec::from_iter(slow.map(|(_, (path, _))| path).take(NAMED));
            gaps.extend((!slow.is_empty()).then(|| reasons::untested_slow(&slow)));
            gaps.push(reasons::untested_by_copies());
        } else if !self.cuts {
            gaps.push(reasons::untested_without_cut(&self.plane, &self.home));
        }
        if self.by_hook {
            gaps.push(reasons::untested_hook());
        } else if let Some(CutExtent { networks, proved }) = &self.extent {
            let families: BTreeSet<_> =
                networks.iter().map(|it| AddressFamily::of(it.parts().0)).collect();
            gaps.extend(
                (&families - proved).iter().map(|it| reasons::untested_family(&it.as_str())),
            );
        }
        if !self.hosts_without_agent.is_empty() {
            gaps.push(reasons::untested_hosts(&self.hosts_without_agent));
        }
        if !self.asleep.is_empty() {
            gaps.push(reasons::untested_asleep(&self.asleep));
        }
        gaps
    }

    /// Returns the verdict for display, or the state until the drill has ended.
    pub fn result(&self) -> &'static str {
        match self.verdict.filter(|_| self.ended.is_some()) {
            Some(_) if self.is_unverified() => "not verified",
            verdict => verdict.map_or(self.state.as_str(), Verdict::as_str),
        }
    }
}

biplane_model::text_fields!(SiteDrillKind);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggested_limit_leaves_room_for_chance() {
        let limit = |in_flight_milli| {
            CarriedLoad { in_flight_milli, ..CarriedLoad::default() }.suggested_limit()
        };
        assert_eq!([0, 10, 1_400, 100_000].map(limit), [None, Some(2), Some(4), Some(120)]);
    }
}
