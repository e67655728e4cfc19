//! Records when each verdict last changed, and emits events for the changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::{GroupName, PlaneName, ServiceName, WallTime, reasons, whole_ms};

use super::state::{RecordedVerdict, VoteStore};
use crate::health::Verdict;
use crate::ledger::settings::unproven::note_passed;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{Applied, EventKind, Evidence, Ruleset, limits};
use crate::policy::PlaneSum;
use crate::switchover::FailedCheck;

/// The default for a service without a recorded verdict.
const UNSEEN: RecordedVerdict = RecordedVerdict { is: Verdict::NoData, since: None, changes: 0 };

/// A change of a verdict that gets an event.
struct VerdictChange {
    service: ServiceName,
    plane: usize,
    now: RecordedVerdict,
}

impl Ledger {
    /// Returns the time at which the verdict from the reports last changed, if that is known.
    pub fn verdict_since(&self, service: &ServiceName, plane: usize) -> Option<WallTime> {
        self.votes.standing.get(service)?[plane].since
    }

    /// Returns the planes on which enough critical services are down to meet the group's
    /// `out_when`. The revision of the route table rises whenever the result can change.
    pub(crate) fn planes_down(&self, group: &GroupName) -> Vec<PlaneName> {
        let config = self.config().filter(|_| self.has(Ruleset::V12));
        let Some((config, group)) = config.zip(self.settings.group(group)) else {
            return Vec::new();
        };
        let is_critical =
            |name: &&ServiceName| config.services.get(*name).is_some_and(|it| it.critical);
        let is_down = |plane: &usize| {
            let critical = group.services.iter().filter(is_critical);
            let down = critical.filter(|name| self.recorded_down(name)[*plane]).count();
            PlaneSum { down, ..PlaneSum::default() }.out(group.out_when, false)
        };
        (0..2).filter(is_down).map(|plane| config.planes[plane].name.clone()).collect()
    }

    /// Returns for each plane whether a service is down by checks that have passed before.
    fn recorded_down(&self, service: &ServiceName) -> [bool; 2] {
        let verdicts = self.votes.standing.get(service).unwrap_or(&[UNSEEN; 2]);
        [0, 1].map(|plane| verdicts[plane].is == Verdict::Down && !self.is_unproven(service, plane))
    }
}

impl VoteStore {
    /// Dates the last change of each verdict no later than `now`.
    pub(crate) fn rewind(&mut self, now: WallTime) {
        for verdict in Arc::make_mut(&mut self.standing).values_mut().flatten() {
            verdict.since = verdict.since.map(|since| since.min(now));
        }
    }
}

/// Records the verdicts that this entry has changed, and emits their events. `ruleset` is the one
/// that was in force before the entry.
pub(crate) fn note_verdicts(ledger: &mut Ledger, entry: &mut Entry, ruleset: u32) {
    if !ledger.has(Ruleset::V10) {
        return;
    }
    let Some(config) = ledger.config().cloned() else { return };
    let raised = ruleset < Ruleset::V10.number();
    let affects_all =
        |it| matches!(it, &(Applied::Lost(_) | Applied::Configured | Applied::Members));
    let services: BTreeSet<&ServiceName> = if raised || entry.applied.iter().any(affects_all) {
        if ledger.votes.standing.keys().any(|name| !config.services.contains_key(name)) {
            let standing = Arc::make_mut(&mut ledger.votes.standing);
            standing.retain(|name, _| config.services.contains_key(name));
        }
        config.services.keys().collect()
    } else {
        let reported = entry.applied.iter().flat_map(|it| match it {
            Applied::Reported(_, services) => services.as_slice(),
            _ => &[],
        });
        reported.filter(|name| config.services.contains_key(*name)).collect()
    };
    let mut changes = Vec::new();
    let mut down_changed = ruleset < Ruleset::V12.number();
    for service in services {
        let before = ledger.recorded_down(service);
        record(ledger, service, raised, &mut changes);
        note_passed(ledger, service);
        down_changed |= before != ledger.recorded_down(service);
    }
    if down_changed && ledger.has(Ruleset::V12) && !config.routes.is_empty() {
        ledger.routing.revise(entry.index);
    }
    if ledger.has(Ruleset::V13) && entry.applied.iter().any(|it| matches!(it, Applied::Configured))
    {
        drop_expected_gaps(ledger, &mut changes);
    }
    let planes = config.planes.each_ref().map(|plane| &plane.name);
    if changes.len() <= limits::VERDICTS_TOLD {
        changes.iter().for_each(|change| emit_verdict_change(ledger, entry, planes, change));
    } else {
        emit_grouped_changes(ledger, entry, planes, &changes);
    }
}

/// A new configuration discards the results of the checks that it changes. The gap until the next
/// results is neither an event nor flapping. The verdict still says that there is no data.
fn drop_expected_gaps(ledger: &mut Ledger, changes: &mut Vec<VerdictChange>) {
    for gap in changes.extract_if(.., |it| it.now.is == Verdict::NoData) {
        if let Some(verdicts) = Arc::make_mut(&mut ledger.votes.standing).get_mut(&gap.service) {
            verdicts[gap.plane].changes = 0;
        }
    }
}

fn record(
    ledger: &mut Ledger,
    service: &ServiceName,
    raised: bool,
    changes: &mut Vec<VerdictChange>,
) {
    let before = ledger.votes.standing.get(service).copied().unwrap_or([UNSEEN; 2]);
    for (plane, (was, is)) in before.into_iter().zip(ledger.verdicts(service)).enumerate() {
        if was.is == is {
            continue;
        }
        let lasted = was.since.map_or(u64::MAX, |since| ledger.wall.0.saturating_sub(since.0));
        let earlier = if lasted >= whole_ms(limits::VERDICT_STABLE) { 0 } else { was.changes };
        let since = (!raised).then_some(ledger.wall);
        let now = RecordedVerdict { is, since, changes: earlier.saturating_add(1) };
        let standing = Arc::make_mut(&mut ledger.votes.standing);
        standing.entry(service.clone()).or_insert([UNSEEN; 2])[plane] = now;
        // A new service that is up needs no event.
        let expected = was == UNSEEN && is == Verdict::Up;
        if !raised && !expected && now.changes <= limits::VERDICT_CHANGES_TOLD + 1 {
            changes.push(VerdictChange { service: service.clone(), plane, now });
        }
    }
}

fn emit_verdict_change(
    ledger: &mut Ledger,
    entry: &mut Entry,
    planes: [&PlaneName; 2],
    change: &VerdictChange,
) {
    let VerdictChange { service, plane, now } = change;
    let checks = ledger.failed_checks_of(service, *plane, Evidence::Reports);
    let plane = planes[*plane];
    let text = match now.is {
        _ if now.changes > limits::VERDICT_CHANGES_TOLD => {
            reasons::verdict_flapping(service, plane, &limits::VERDICT_STABLE)
        }
        Verdict::NoData => reasons::verdict_unknown(service, plane),
        Verdict::Up => reasons::verdict_changed(service, &now.is, plane),
        Verdict::Partial => {
            reasons::verdict_split(service, plane).with_detail(FailedCheck::brief(&checks))
        }
        Verdict::Degraded | Verdict::Down => reasons::verdict_changed(service, &now.is, plane)
            .with_detail(FailedCheck::brief(&checks)),
    };
    let group = ledger.group_of(service).cloned();
    ledger.emit(entry, EventKind::Health, group, text);
}

/// Emits one event per plane and verdict, so that a failing plane cannot push all other events out
/// of the event log.
fn emit_grouped_changes(
    ledger: &mut Ledger,
    entry: &mut Entry,
    planes: [&PlaneName; 2],
    changes: &[VerdictChange],
) {
    let mut alike: BTreeMap<(usize, Verdict), Vec<&VerdictChange>> = BTreeMap::new();
    for change in changes {
        alike.entry((change.plane, change.now.is)).or_default().push(change);
    }
    for ((plane, verdict), all) in alike {
        if let [change] = all[..] {
            emit_verdict_change(ledger, entry, planes, change);
            continue;
        }
        let named: Vec<_> = all.iter().take(limits::VERDICTS_TOLD).map(|it| &it.service).collect();
        let more = Some(all.len() - named.len()).filter(|more| *more > 0);
        let services = reasons::first_names(&named, &more);
        let text = reasons::verdicts_changed(&all.len(), &verdict, planes[plane], &services);
        let failed = all.iter().filter(|_| verdict != Verdict::Up).take(limits::FAILED_CHECKS_KEPT);
        let checks = failed.filter_map(|it| {
            ledger.failed_checks_of(&it.service, plane, Evidence::Reports).into_iter().next()
        });
        let text = text.with_detail(FailedCheck::brief(&checks.collect::<Vec<_>>()));
        let group = ledger.group_of(&all[0].service);
        let group = group.filter(|_| all.iter().all(|it| ledger.group_of(&it.service) == group));
        ledger.emit(entry, EventKind::Health, group.cloned(), text);
    }
}
