//! What the drills of a plane have shown, for as long as it holds.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use biplane_model::{DrillId, GroupName, PlaneName, Reason, Verdict, WallTime, reasons};
use serde::{Deserialize, Serialize};

use crate::drill::{DrillFinding, SiteDrill, SiteDrillKind, limits};
use crate::ledger::limits::DRILLED_WITHIN;
use crate::ledger::{Ledger, Ruleset};

/// A failure that no later drill has refuted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenFinding {
    pub drill: DrillId,
    pub kind: SiteDrillKind,
    pub at: WallTime,
    pub finding: DrillFinding,
    /// The shortest stay that refutes it. A failure without a known server may have come late, when a
    /// cache expired.
    #[serde(default)]
    pub stay_ms: u64,
    /// Whether a later drill has passed without requests for the page.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_untested: bool,
}

/// A drill that has passed, and when.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Passed {
    pub at: WallTime,
    pub drill: Arc<SiteDrill>,
    /// The groups that it has tested.
    pub groups: BTreeSet<GroupName>,
}

/// The evidence about one plane.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proofs {
    pub open: Vec<OpenFinding>,
    /// The last drill that passed under the cut.
    pub isolated: Option<Passed>,
    /// The site drill that passed with the highest load, unless one has failed since.
    pub carried: Option<Passed>,
    /// The last drill of each kind, if it began its test and neither passed nor found a cause. Since
    /// ruleset 14.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unfinished: Vec<Arc<SiteDrill>>,
}

/// How a site drill's load compares with the groups' peaks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeakShare {
    /// The percentage of all peaks together. More load than a group's peak does not count.
    pub percent: u64,
    /// The group with the lowest percentage of its own peak.
    pub least: (u64, GroupName),
}

impl Ledger {
    pub fn proofs(&self, plane: &PlaneName) -> Option<&Proofs> {
        self.standby.records.proofs.get(plane)
    }

    /// Returns the age at which a passed drill no longer counts.
    pub fn proof_lasts(&self) -> Duration {
        self.config().and_then(|config| config.goals.drill).unwrap_or(DRILLED_WITHIN)
    }

    pub fn has_expired(&self, at: WallTime, now: WallTime) -> bool {
        u128::from(now.0.saturating_sub(at.0)) > self.proof_lasts().as_millis()
    }

    /// Returns whether a record about `name` concerns `group`, which may have been renamed.
    pub fn is_or_was(&self, group: &GroupName, name: &GroupName) -> bool {
        group == name || self.groups().get(group).is_some_and(|it| it.former_names.contains(name))
    }

    /// Returns `None` if gateways have counted no peak.
    pub fn peak_share(&self, drill: &SiteDrill, now: WallTime) -> Option<PeakShare> {
        let peaks = self.peaks().iter().filter(|(group, _)| self.routes().contains_key(*group));
        let peaks = peaks.map(|(group, it)| (group, u128::from(it.highest(now))));
        let (mut covered, mut all, mut least) = (0, 0, None::<(u64, &GroupName)>);
        let percent = |part: u128, whole: u128| u64::try_from(part * 100 / whole).unwrap_or(100);
        for (group, peak) in peaks.filter(|(_, peak)| *peak > 0) {
            let rate = drill.load.as_ref().and_then(|load| load.per_minute.get(group));
            let carried = rate.map_or(0, |rate| u128::from(*rate)).min(peak);
            (covered, all) = (covered + carried, all + peak);
            let own = (percent(carried, peak), group);
            least = Some(least.map_or(own, |least| least.min(own)));
        }
        let (lowest, group) = least?;
        Some(PeakShare { percent: percent(covered, all), least: (lowest, group.clone()) })
    }
}

impl PeakShare {
    pub const fn is_enough(&self) -> bool {
        self.least.0 >= limits::PEAK_SHOWN_PERCENT
    }
}

/// Says what a drill without findings has tested.
pub(super) fn passed(drill: &SiteDrill) -> Reason {
    let SiteDrill { plane, stay_ms, home, .. } = drill;
    if drill.kind == SiteDrillKind::Site {
        let per_minute = drill.load.as_ref().map(|load| load.total());
        return reasons::site_drill_carried(
            plane,
            stay_ms,
            &drill.cuts.then_some(home),
            &per_minute,
        );
    }
    let pages: usize = drill.pages.keys().map(|group| drill.tested(group).count()).sum();
    let pages = (pages > 0).then(|| reasons::pages_counted(&pages));
    reasons::isolation_passed(plane, &pages, stay_ms, home, &drill.agents)
}

/// Updates the evidence about the plane of a drill whose test is over.
pub(super) fn record(ledger: &mut Ledger, drill: &Arc<SiteDrill>) {
    let at = ledger.wall;
    let mut proofs = ledger.proofs(&drill.plane).cloned().unwrap_or_default();
    let groups = ledger.routes().keys();
    let names: BTreeSet<&GroupName> =
        ledger.groups().values().flat_map(|it| &it.former_names).chain(groups).collect();
    proofs.open.retain_mut(|open| {
        let is_forgotten = open.is_untested && ledger.has_expired(open.at, at);
        names.contains(&open.finding.group) && !is_forgotten && stays_open(ledger, open, drill)
    });
    proofs.open.extend(drill.findings.iter().cloned().map(|finding| OpenFinding {
        drill: drill.id,
        kind: drill.kind,
        at,
        stay_ms: stay_to_refute(drill, &finding, at),
        finding,
        is_untested: false,
    }));
    proofs.open.drain(..proofs.open.len().saturating_sub(limits::PAGES_JUDGED));
    let groups = ledger.routes().keys().filter(|it| !drill.asleep.contains(*it)).cloned();
    let passed = (drill.verdict == Some(Verdict::Succeeded)).then(|| Passed {
        at,
        drill: Arc::clone(drill),
        groups: groups.collect(),
    });
    let has_begun = drill.stayed.is_some() || drill.evacuation.is_some();
    if has_begun && ledger.has(Ruleset::V14) {
        proofs.unfinished.retain(|it| it.kind != drill.kind);
        let is_unfinished = passed.is_none() && drill.findings.is_empty();
        proofs.unfinished.extend(is_unfinished.then(|| Arc::clone(drill)));
    }
    if drill.findings.iter().any(|it| it.under_cut) {
        proofs.isolated = None;
    } else if drill.cuts && passed.is_some() {
        proofs.isolated.clone_from(&passed);
    }
    if drill.kind == SiteDrillKind::Site {
        if !drill.findings.is_empty() {
            proofs.carried = None;
        } else if passed.is_some() && !outweighs(ledger, proofs.carried.as_ref(), drill) {
            proofs.carried = passed;
        }
    }
    Arc::make_mut(&mut ledger.standby.records).proofs.insert(drill.plane.clone(), proofs);
}

fn stay_to_refute(drill: &SiteDrill, finding: &DrillFinding, now: WallTime) -> u64 {
    let page = finding.page.as_ref().and_then(|path| drill.broken.get(&finding.group)?.get(path));
    let is_prompt = page.is_some_and(|it| it.fails_uncut || !it.needs.is_empty());
    let stayed = drill.stayed.filter(|_| finding.under_cut && !is_prompt);
    stayed.map_or(0, |it| now.0.saturating_sub(it.wall.0).min(drill.stay_ms))
}

/// A quiet drill does not replace a busy one in the first half of that one's time.
fn outweighs(ledger: &Ledger, earlier: Option<&Passed>, drill: &SiteDrill) -> bool {
    let total = |it: &SiteDrill| it.load.as_ref().map(|load| load.total());
    earlier.is_some_and(|earlier| {
        let age = u128::from(ledger.wall.0.saturating_sub(earlier.at.0));
        total(&earlier.drill) > total(drill) && age < ledger.proof_lasts().as_millis() / 2
    })
}

/// Returns whether an earlier finding outlasts this drill, and marks it if it was not tested.
fn stays_open(ledger: &Ledger, open: &mut OpenFinding, drill: &SiteDrill) -> bool {
    if drill.stay_ms < open.stay_ms {
        return true;
    }
    let DrillFinding { group, page, under_cut, .. } = &open.finding;
    let is_about = |name: &GroupName| ledger.is_or_was(name, group);
    let has_passed = drill.verdict == Some(Verdict::Succeeded)
        && (drill.cuts || !under_cut)
        && !drill.asleep.iter().any(is_about);
    // Copies do not test what failed for users: writes, and the load.
    let is_repeated = drill.kind == SiteDrillKind::Site || open.kind == SiteDrillKind::Isolation;
    let replaces =
        |it: &DrillFinding| is_about(&it.group) && it.page == *page && (it.under_cut || !under_cut);
    if is_repeated && drill.findings.iter().any(replaces) {
        return false;
    }
    let Some(page) = page else { return !(has_passed && is_repeated) };
    let is_whole = has_passed || drill.searched > 0;
    let mut groups = drill.pages.keys().filter(|it| is_about(it));
    open.is_untested |= has_passed;
    !(is_whole && groups.any(|it| drill.tested(it).any(|tested| tested == page)))
}
