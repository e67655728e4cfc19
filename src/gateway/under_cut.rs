//! Counts the copies of each page during an isolation drill. They are kept apart from the usual results
//! of mirroring, because the cut makes them fail on purpose.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use biplane_kernel::drill::limits::PAGES_JUDGED;
use biplane_kernel::drill::{PageCopies, Pages, RoundCopies};
use biplane_model::{CutRound, GroupName};
use tokio::time::Instant;

use crate::mirrored::{Agreement, Pair};

/// Time between two copies of a page, so that busy pages leave room for rare ones.
const PAUSE: Duration = Duration::from_millis(500);
/// The same for a page that works. It may still fail when a cache expires.
const LONG_PAUSE: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
struct Page {
    copies: PageCopies,
    copied: Option<Instant>,
}

#[derive(Debug)]
struct Round {
    round: CutRound,
    pages: BTreeMap<(GroupName, String), Page>,
}

/// The copies of the latest round.
#[derive(Debug, Default)]
pub(crate) struct UnderCut(Mutex<Option<Round>>);

impl UnderCut {
    fn latest(&self) -> MutexGuard<'_, Option<Round>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether a page is due for a copy.
    pub(crate) fn is_due(
        &self,
        round: CutRound,
        group: &GroupName,
        path: &str,
        now: Instant,
    ) -> bool {
        let mut latest = self.latest();
        latest.take_if(|it| it.round < round);
        let latest = latest.get_or_insert_with(|| Round { round, pages: BTreeMap::new() });
        let key = (group.clone(), path.to_owned());
        if latest.round != round
            || (latest.pages.len() >= PAGES_JUDGED && !latest.pages.contains_key(&key))
        {
            return false;
        }
        let page = latest.pages.entry(key).or_default();
        let pause = if page.copies.in_a_row >= PageCopies::ENOUGH { LONG_PAUSE } else { PAUSE };
        let is_due = page.copied.is_none_or(|at| at + pause <= now);
        if is_due {
            page.copied = Some(now);
        }
        is_due
    }

    pub(crate) fn record(&self, round: CutRound, group: &GroupName, path: &str, pair: Pair) {
        let mut latest = self.latest();
        let latest = latest.as_mut().filter(|it| it.round == round);
        let Some(Page { copies, .. }) =
            latest.and_then(|it| it.pages.get_mut(&(group.clone(), path.to_owned())))
        else {
            return;
        };
        if pair.agreement() == Agreement::Alike {
            copies.served += 1;
            copies.in_a_row += 1;
        } else {
            (copies.failed, copies.in_a_row) = (copies.failed + 1, 0);
            copies.status = pair.standby.status();
        }
    }

    /// Returns the counts of the `current` round, and forgets those of another drill.
    pub(crate) fn report(&self, current: Option<CutRound>) -> Option<RoundCopies> {
        let mut latest = self.latest();
        latest.take_if(|it| current.is_none_or(|current| current.drill != it.round.drill));
        let Round { round, pages } = latest.as_ref()?;
        let mut all = Pages::new();
        for ((group, path), page) in pages {
            all.entry(group.clone()).or_default().insert(path.clone(), page.copies);
        }
        Some(RoundCopies { round: *round, pages: all })
    }
}
