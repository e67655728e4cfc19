//! Counts the copies of each page during an isolation drill. They are kept apart from the usual results
//! of mirroring, because the cut makes them fail on purpose.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use biplane_kernel::drill::limits::PAGES_JUDGED;
use biplane_kernel::drill::{PageCopies, Pages, RoundCopies};
use biplane_model::{CutRound, GroupName, whole_ms};
use tokio::time::Instant;

use crate::limits;
use crate::mirrored::{Agreement, Pair};

/// Time between two copies of a page, so that busy pages leave room for rare ones.
const PAUSE: Duration = Duration::from_millis(500);
/// The same for a page that works. It may still fail when a cache expires.
const LONG_PAUSE: Duration = Duration::from_secs(3);

/// A page of a group. Several pages can have one name, but each gets its own copies.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct PageKey {
    pub(crate) group: GroupName,
    /// A hash of the whole path, without ids.
    pub(crate) path: u64,
}

/// How much a drill needs a copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Need {
    /// The page is requested repeatedly, and not yet known to work.
    Urgent,
    /// A crawler's requests are of this kind.
    Spare,
}

#[derive(Debug)]
struct Page {
    name: String,
    copies: PageCopies,
    copied: Option<Instant>,
    is_repeated: bool,
}

#[derive(Debug)]
struct Round {
    round: CutRound,
    pages: HashMap<PageKey, Page>,
}

impl Round {
    /// Forgets the pages that say least, if the table is full.
    fn make_room(&mut self) {
        if self.pages.len() >= limits::UNDER_CUT_PAGES {
            self.pages.retain(|_, it| it.copies.failed > 0 || it.is_repeated);
            // Half must go, or every request would search the table.
            let mut excess = self.pages.len().saturating_sub(limits::UNDER_CUT_PAGES / 2);
            for most_failures in [0, 1, u32::MAX] {
                self.pages.retain(|_, it| {
                    let goes = excess > 0 && it.copies.failed <= most_failures;
                    excess -= usize::from(goes);
                    !goes
                });
            }
        }
    }
}

/// The copies of the latest round.
#[derive(Debug, Default)]
pub(crate) struct UnderCut(Mutex<Option<Round>>);

impl UnderCut {
    fn latest(&self) -> MutexGuard<'_, Option<Round>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes a request. If its page is due for a copy, returns the slot that `admit` gives.
    pub(crate) fn slot_for<Slot>(
        &self,
        round: CutRound,
        key: &PageKey,
        name: &str,
        now: Instant,
        admit: impl FnOnce(Need) -> Option<Slot>,
    ) -> Option<Slot> {
        let mut latest = self.latest();
        latest.take_if(|it| it.round < round);
        let latest = latest.get_or_insert_with(|| Round { round, pages: HashMap::new() });
        if latest.round != round {
            return None;
        }
        let is_repeated = latest.pages.contains_key(key);
        if !is_repeated {
            latest.make_room();
        }
        let page = latest.pages.entry(key.clone()).or_insert_with(|| Page {
            name: String::new(),
            copies: PageCopies::default(),
            copied: None,
            is_repeated,
        });
        name.clone_into(&mut page.name);
        page.is_repeated = is_repeated;
        let works = page.copies.in_a_row >= PageCopies::ENOUGH;
        let pause = if works { LONG_PAUSE } else { PAUSE };
        if page.copied.is_some_and(|at| now < at + pause) {
            return None;
        }
        let slot = admit(if is_repeated && !works { Need::Urgent } else { Need::Spare })?;
        page.copied = Some(now);
        Some(slot)
    }

    pub(crate) fn record(&self, round: CutRound, key: &PageKey, pair: Pair) {
        let mut latest = self.latest();
        let latest = latest.as_mut().filter(|it| it.round == round);
        let Some(Page { copies, .. }) = latest.and_then(|it| it.pages.get_mut(key)) else { return };
        let is_alike = pair.agreement() == Agreement::Alike;
        let allowed = 2 * pair.active.wait().unwrap_or_default() + limits::UNDER_CUT_SLOWER;
        let late = pair.standby.wait().filter(|wait| is_alike && *wait > allowed);
        if is_alike && late.is_none() {
            copies.served += 1;
            copies.in_a_row += 1;
        } else {
            (copies.failed, copies.in_a_row) = (copies.failed + 1, 0);
            copies.status = pair.standby.status().filter(|_| !is_alike);
            // The first time is kept, so that the result does not change with each copy.
            copies.slow_ms = late.map(|wait| copies.slow_ms.unwrap_or_else(|| whole_ms(wait)));
        }
    }

    /// Returns the counts of the `current` round, and forgets those of another drill.
    pub(crate) fn report(&self, current: Option<CutRound>) -> Option<RoundCopies> {
        let mut latest = self.latest();
        latest.take_if(|it| current.is_none_or(|current| current.drill != it.round.drill));
        let Round { round, pages } = latest.as_ref()?;
        let mut by_name: BTreeMap<(&GroupName, &String), Vec<PageCopies>> = BTreeMap::new();
        for (key, page) in pages {
            by_name.entry((&key.group, &page.name)).or_default().push(page.copies);
        }
        let mut named =
            Vec::from_iter(by_name.iter().map(|(it, all)| (it, PageCopies::together(all))));
        named.sort_by_key(|(_, it)| Reverse((it.failed, it.served)));
        let mut all = Pages::new();
        for (&(group, name), copies) in named.into_iter().take(PAGES_JUDGED) {
            all.entry(group.clone()).or_default().insert(name.clone(), copies);
        }
        Some(RoundCopies { round: *round, pages: all })
    }
}

#[cfg(test)]
mod tests {
    use biplane_kernel::drill::{CutScope, PageResult};
    use biplane_model::DrillId;

    use super::*;
    use crate::lane::RequestOutcome;

    const ROUND: CutRound = CutRound { drill: DrillId { index: 1, nth: 0 }, number: 0 };

    /// Requests a page that the active plane serves in 10 ms.
    fn request(copies: &UnderCut, now: Instant, path: u64, name: &str, status: u16, took_ms: u64) {
        let key = PageKey { group: GroupName::new("shop").unwrap(), path };
        let outcome = |status, ms| RequestOutcome::Status(status, Duration::from_millis(ms));
        if copies.slot_for(ROUND, &key, name, now, Some).is_some() {
            copies.record(
                ROUND,
                &key,
                Pair { active: outcome(200, 10), standby: outcome(status, took_ms) },
            );
        }
    }

    fn three_times() -> [Instant; 3] {
        [0, 1, 2].map(|nth| Instant::now() + nth * PAUSE)
    }

    fn result(copies: &UnderCut, name: &str) -> PageResult {
        copies.report(Some(ROUND)).unwrap().pages["shop"][name].result(CutScope::All)
    }

    #[test]
    fn crawler_and_busy_neighbour_do_not_push_out_a_page_that_fails() {
        let copies = UnderCut::default();
        let mut crawled = 100..;
        for now in three_times() {
            for path in crawled.by_ref().take(2 * limits::UNDER_CUT_PAGES) {
                request(&copies, now, path, &format!("/products/{path}"), 200, 10);
                request(&copies, now, 1, "/api/v1/account/*", 200, 10);
            }
            request(&copies, now, 2, "/api/v1/account/*", 500, 10);
        }
        assert_eq!(result(&copies, "/api/v1/account/*"), PageResult::Fails { status: Some(500) });
        assert!(copies.latest().as_ref().unwrap().pages.len() <= limits::UNDER_CUT_PAGES);
    }

    #[test]
    fn page_that_waits_for_a_timeout_is_slow_and_one_at_a_distance_is_not() {
        let copies = UnderCut::default();
        for now in three_times() {
            request(&copies, now, 1, "/resolver", 200, 1_010);
            request(&copies, now, 2, "/far", 200, 400);
        }
        assert_eq!(result(&copies, "/resolver"), PageResult::Slow { took_ms: 1_010 });
        assert_eq!(result(&copies, "/far"), PageResult::Works);
    }
}
