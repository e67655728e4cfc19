//! Collects the results of mirrored requests for the controllers, for each group's standby plane.

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};

use biplane_kernel::controller::limits::MIRROR_PATHS_REPORTED;
use biplane_kernel::controller::{CopyCounts, MirrorReport, PathCopies};
use biplane_kernel::served::{Traffic, plane_index};
use biplane_model::{Epoch, GroupName, PlaneName, RouteEntry};
use tokio::time::Instant;

use crate::lane::RequestOutcome;
use crate::limits;

/// How the standby plane's response compares with the active plane's. See [`CopyCounts`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Agreement {
    Alike,
    Different,
    Worse,
    Better,
}

impl Agreement {
    pub(crate) const fn label(self) -> &'static str {
        match self {
            Self::Alike => "alike",
            Self::Different => "different",
            Self::Worse => "worse",
            Self::Better => "better",
        }
    }

    const fn count_in(self, counts: &mut CopyCounts) {
        match self {
            Self::Alike => counts.alike += 1,
            Self::Different => counts.different += 1,
            Self::Worse => counts.worse += 1,
            Self::Better => counts.better += 1,
        }
    }
}

/// The outcomes of one request on both planes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pair {
    pub(crate) active: RequestOutcome,
    pub(crate) standby: RequestOutcome,
}

impl Pair {
    pub(crate) fn agreement(self) -> Agreement {
        let grade = |outcome| match RequestOutcome::status(outcome) {
            // The planes' validators may differ, so a conditional request may get any of these.
            Some(200 | 206 | 304) => (0, 200),
            Some(status @ ..400) => (0, status),
            Some(status @ 400..500) => (1, status),
            _ => (2, 500),
        };
        match (grade(self.active), grade(self.standby)) {
            ((active, _), (standby, _)) if standby > active => Agreement::Worse,
            ((active, _), (standby, _)) if standby < active => Agreement::Better,
            (active, standby) if active == standby => Agreement::Alike,
            _ => Agreement::Different,
        }
    }
}

/// The latest copies of a path, from its first disagreement on. A repaired path is cleared by its
/// next copies, without waiting for the window to pass.
#[derive(Debug)]
struct PathHistory {
    latest: VecDeque<(Instant, Agreement)>,
    /// The disagreement to show: the last one of the more frequent kind.
    example: Pair,
}

impl PathHistory {
    fn counts(&self) -> CopyCounts {
        let mut counts = CopyCounts::default();
        self.latest.iter().for_each(|(_, agreement)| agreement.count_in(&mut counts));
        counts
    }

    fn disagreements(&self) -> usize {
        self.latest.iter().filter(|(_, agreement)| *agreement != Agreement::Alike).count()
    }

    fn add(&mut self, pair: Pair, now: Instant) {
        let agreement = pair.agreement();
        if self.latest.len() >= limits::MIRROR_PATH_COPIES {
            self.latest.pop_front();
        }
        self.latest.push_back((now, agreement));
        let counts = self.counts();
        let prevailing =
            if counts.different > counts.worse { Agreement::Different } else { Agreement::Worse };
        if agreement == prevailing {
            self.example = pair;
        }
    }
}

/// The results of one group.
#[derive(Debug)]
struct Results {
    totals: Traffic,
    /// The counts of each [`limits::MIRROR_SLOT`] with its start, oldest first.
    slots: VecDeque<(Instant, CopyCounts)>,
    paths: BTreeMap<String, PathHistory>,
}

impl Results {
    const fn new(epoch: Epoch) -> Self {
        let totals = Traffic { epoch, planes: BTreeMap::new() };
        Self { totals, slots: VecDeque::new(), paths: BTreeMap::new() }
    }

    fn forget_old(&mut self, now: Instant) {
        let is_recent = |at: &Instant| now.saturating_duration_since(*at) < limits::MIRROR_WINDOW;
        self.slots.retain(|(began, _)| is_recent(began));
        self.paths.retain(|_, history| {
            history.latest.retain(|(at, _)| is_recent(at));
            history.disagreements() > 0
        });
    }

    fn add(&mut self, paths: &[String], pair: Pair, now: Instant) {
        if self.slots.back().is_none_or(|(began, _)| now >= *began + limits::MIRROR_SLOT) {
            self.forget_old(now);
            self.slots.push_back((now, CopyCounts::default()));
        }
        if let Some((_, counts)) = self.slots.back_mut() {
            pair.agreement().count_in(counts);
        }
        for path in paths {
            if !self.paths.contains_key(path) {
                if pair.agreement() == Agreement::Alike {
                    continue;
                }
                self.make_room();
            }
            let new = || PathHistory { latest: VecDeque::new(), example: pair };
            self.paths.entry(path.clone()).or_insert_with(new).add(pair, now);
        }
    }

    /// Drops the path with the fewest disagreements if there is no room for another.
    fn make_room(&mut self) {
        if self.paths.len() >= limits::MIRROR_PATHS
            && let Some((least, _)) = self.paths.iter().min_by_key(|(_, it)| it.disagreements())
        {
            self.paths.remove(&least.clone());
        }
    }

    fn report(&mut self, now: Instant) -> MirrorReport {
        self.forget_old(now);
        let mut recent = CopyCounts::default();
        self.slots.iter().for_each(|(_, counts)| recent.add(counts));
        let mut worst: Vec<_> = self.paths.iter().collect();
        worst.sort_by_cached_key(|(_, history)| Reverse(history.disagreements()));
        let paths = worst.into_iter().take(MIRROR_PATHS_REPORTED).map(|(path, history)| {
            let seen = PathCopies {
                copies: history.counts(),
                active_status: history.example.active.status(),
                standby_status: history.example.standby.status(),
            };
            (path.clone(), seen)
        });
        MirrorReport { totals: self.totals.clone(), recent, paths: paths.collect() }
    }
}

/// The results of all groups, for each plane as the active one. A drill must not erase what is known
/// about the standby.
#[derive(Debug, Default)]
pub(crate) struct Mirrored(Mutex<BTreeMap<GroupName, [Results; 2]>>);

impl Mirrored {
    fn groups(&self) -> MutexGuard<'_, BTreeMap<GroupName, [Results; 2]>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records a request that went to the entry's plane and to `standby`, under each of `paths`.
    pub(crate) fn record(
        &self,
        entry: &RouteEntry,
        standby: &PlaneName,
        paths: &[String],
        pair: Pair,
    ) {
        let mut groups = self.groups();
        let Some(results) = results_at(&mut groups, entry) else { return };
        for (plane, outcome) in [(&entry.plane, pair.active), (standby, pair.standby)] {
            results.totals.planes.entry(plane.clone()).or_default().count(outcome.wait());
        }
        // The fault of a drill says nothing about the standby plane.
        if entry.fault.is_none() {
            results.add(paths, pair, Instant::now());
        }
    }

    /// Returns the reports for the groups of these entries, and forgets all other groups.
    pub(crate) fn reports<'a>(
        &self,
        entries: impl Iterator<Item = &'a RouteEntry>,
    ) -> BTreeMap<GroupName, MirrorReport> {
        let mut groups = self.groups();
        let report = |entry: &RouteEntry| {
            Some((entry.group.clone(), results_at(&mut groups, entry)?.report(Instant::now())))
        };
        let reports: BTreeMap<_, _> = entries.filter_map(report).collect();
        groups.retain(|group, _| reports.contains_key(group));
        reports
    }
}

/// Returns the results for the entry's epoch, or `None` if a later epoch has begun.
fn results_at<'a>(
    groups: &'a mut BTreeMap<GroupName, [Results; 2]>,
    entry: &RouteEntry,
) -> Option<&'a mut Results> {
    let new = || [Results::new(entry.epoch), Results::new(entry.epoch)];
    let both = groups.entry(entry.group.clone()).or_insert_with(new);
    for results in both.iter_mut().filter(|it| it.totals.epoch < entry.epoch) {
        results.totals = Traffic { epoch: entry.epoch, planes: BTreeMap::new() };
    }
    Some(&mut both[plane_index(entry, &entry.plane)]).filter(|it| it.totals.epoch == entry.epoch)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Returns a pair of statuses, in which 0 stands for a timeout.
    fn pair(active: u16, standby: u16) -> Pair {
        let outcome = |status| match status {
            0 => RequestOutcome::Timeout,
            status => RequestOutcome::Status(status, Duration::ZERO),
        };
        Pair { active: outcome(active), standby: outcome(standby) }
    }

    #[test]
    fn statuses_are_compared_by_how_well_they_serve_the_user() {
        for (active, standby, expected) in [
            (304, 200, "alike"),
            (503, 0, "alike"),
            (404, 404, "alike"),
            (200, 302, "different"),
            (403, 404, "different"),
            (200, 404, "worse"),
            (404, 500, "worse"),
            (200, 0, "worse"),
            (500, 200, "better"),
        ] {
            assert_eq!(pair(active, standby).agreement().label(), expected, "{active} {standby}");
        }
    }

    #[test]
    fn repaired_path_is_cleared_by_its_next_copies_and_old_counts_expire() {
        let (mut results, now) =
            (Results::new(Epoch { generation: 1, counter: 1 }), Instant::now());
        let cart = ["/cart".to_owned()];
        (0..100).for_each(|_| results.add(&cart, pair(200, 500), now));
        assert_eq!(results.report(now).paths["/cart"].standby_status, Some(500));
        let later = now + limits::MIRROR_WINDOW / 2;
        (0..limits::MIRROR_PATH_COPIES).for_each(|_| results.add(&cart, pair(200, 200), later));
        let report = results.report(later);
        assert_eq!((report.paths.len(), report.recent.worse), (0, 100));
        let recent = results.report(now + limits::MIRROR_WINDOW).recent;
        assert_eq!((recent.alike, recent.worse), (limits::MIRROR_PATH_COPIES as u64, 0));
    }

    #[test]
    fn many_rare_paths_do_not_displace_a_failing_one() {
        let (mut results, now) =
            (Results::new(Epoch { generation: 1, counter: 1 }), Instant::now());
        (0..5).for_each(|_| results.add(&["/cart".to_owned()], pair(200, 500), now));
        for number in 0..2 * limits::MIRROR_PATHS {
            results.add(&[format!("/a{number}")], pair(200, 404), now);
        }
        assert_eq!(results.paths.len(), limits::MIRROR_PATHS);
        let reported = results.report(now).paths;
        assert!(reported.len() == MIRROR_PATHS_REPORTED && reported.contains_key("/cart"));
    }
}
