//! Notices when a plane begins to redirect or refuse a route's requests, and keeps what copies of them
//! get on the other plane. The past only says that something has changed. The other plane says
//! whether that is a fault.

use std::time::Duration;

use biplane_model::Moment;

use super::clients::Clients;
use super::limits;

/// Evidence is counted in eighths of a bit.
const BIT: u16 = 8;
/// The evidence of a change: three refusals in a row on a route that always succeeds.
const CHANGED: u16 = 11 * BIT;
/// With fewer answers, a route's share of refusals is too uncertain for anything but a run of them.
const YOUNG: u16 = 32;
/// The number of answers at which a mix is halved, so that old ones fade.
const MIX_MAX: u16 = 256;
/// The time between two copies of a route's requests, until they agree.
const COPY_SOON: Duration = Duration::from_millis(250);
/// The same afterwards. The other plane may still get the release, or break.
const COPY_AGAIN: Duration = Duration::from_secs(2);

/// The classes of the statuses below 500, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Class {
    Success,
    Redirect,
    Refusal,
}

/// The number of answers in each [`Class`].
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Mix(pub(super) [u16; 3]);

impl Mix {
    pub(super) fn all(self) -> u16 {
        self.0.iter().sum()
    }

    pub(super) fn is_valid(self) -> bool {
        self.0.iter().all(|it| *it < MIX_MAX)
    }

    pub(super) fn is_young(self) -> bool {
        self.all() < YOUNG
    }

    pub(super) fn add(&mut self, more: Self) {
        self.0 = std::array::from_fn(|class| self.0[class] + more.0[class]);
        while self.all() >= MIX_MAX {
            self.0 = self.0.map(|count| count / 2);
        }
    }

    /// Returns the log-likelihood ratio of an answer that is no better than `class`, if half of the
    /// better ones had become that bad. One of the better ones weighs one bit against it.
    fn evidence(self, class: Class) -> u16 {
        let (all, bad) = (u64::from(self.all()), self.0[class as usize..].iter().sum::<u16>());
        // With a share p of such answers, the ratio is (1 + p) / 2p. The small constants keep it finite
        // for p = 0, and the kernel has no floats: log2(x^8) is log2(x) in eighths of a bit.
        let sixteenths =
            (16 * (2 * all + 2 * u64::from(bad) + 3) / (4 * u64::from(bad) + 2)).min(240);
        let eighths = u16::try_from(sixteenths.pow(8).ilog2()).unwrap_or(0).saturating_sub(4 * BIT);
        if self.is_young() && eighths < BIT { 0 } else { eighths }
    }

    /// Returns whether at most a third of the answers were as bad as this.
    pub(super) fn is_rare(self, class: Class) -> bool {
        class != Class::Success && self.evidence(class) >= BIT
    }

    /// Returns whether so few were as bad as this that a change explains nearly all such answers.
    pub(super) fn is_exceptional(self, class: Class) -> bool {
        self.evidence(class) >= 2 * BIT
    }
}

/// How the other plane has answered the copy of a request that was redirected or refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyResult {
    /// With a success.
    Served,
    /// With the same status, so the cause is the clients or a release.
    Alike,
    /// Both planes want a login. Sessions may have expired, or the other plane may never have had them.
    BothWantLogin,
    /// With another failure.
    Different,
}

impl CopyResult {
    /// Compares the status of a request with that of its copy, if the copy got a whole response.
    pub fn of(status: u16, of_copy: Option<u16>) -> Self {
        match of_copy {
            Some(..300 | 304) => Self::Served,
            Some(401 | 403) if of_copy == Some(status) => Self::BothWantLogin,
            _ if of_copy == Some(status) => Self::Alike,
            _ => Self::Different,
        }
    }
}

/// One plane's answers for a route, since they were last as usual. This is Page's cumulative sum.
#[derive(Clone, Debug, Default)]
pub(super) struct Drift {
    /// The evidence of more redirects or refusals, and of more refusals.
    evidence: [u16; 2],
    /// The answers, which do not become usual ones while there is evidence.
    pub(super) held: Mix,
    /// When the evidence became sufficient.
    pub(super) changed_at: Option<Moment>,
    /// The clients that were redirected or refused.
    pub(super) clients: Clients,
    /// The number of such answers that users have got, and that do not count as failed so far.
    pub(super) uncounted: u32,
    /// The latest results, newest first.
    copies: [Option<CopyResult>; 3],
    next_copy: Moment,
}

impl Drift {
    /// Adds an answer. Returns the answers that have turned out to be as usual.
    pub(super) fn add(&mut self, now: Moment, usual: Mix, class: Class) -> Option<Mix> {
        for (sum, bound) in self.evidence.iter_mut().zip([Class::Redirect, Class::Refusal]) {
            let more = if class >= bound { usual.evidence(bound) } else { 0 };
            *sum = match more {
                0 if usual.is_young() => 0,
                0 if class < bound => sum.saturating_sub(BIT),
                _ => (*sum + more).min(2 * CHANGED),
            };
        }
        let mut one = Mix::default();
        one.0[class as usize] = 1;
        self.held.add(one);
        if self.has_changed_to(class) {
            self.changed_at.get_or_insert(now);
        }
        if self.evidence != [0; 2] {
            return None;
        }
        let held = std::mem::take(&mut self.held);
        let usual = if self.changed_at.is_some() { one } else { held };
        // Copies go on for a route that is usually refused.
        if class < Class::Refusal || self.changed_at.is_some() {
            *self = Self::default();
        }
        Some(usual)
    }

    /// Returns whether answers of this class have become clearly more frequent.
    pub(super) fn has_changed_to(&self, class: Class) -> bool {
        self.evidence[..class as usize].iter().any(|sum| *sum >= CHANGED)
    }

    /// Takes the other plane's word that the route should succeed.
    pub(super) fn confirm(&mut self, now: Moment) {
        self.evidence = [CHANGED; 2];
        self.changed_at.get_or_insert(now);
    }

    /// Returns whether the change is old enough to count as the route's new behaviour.
    pub(super) fn is_old(&self, now: Moment) -> bool {
        self.changed_at.is_some_and(|at| now.since(at) > limits::USUAL_KEPT)
    }

    /// Returns whether a copy may be sent now.
    pub(super) fn take_copy(&mut self, now: Moment) -> bool {
        let is_due = now >= self.next_copy;
        if is_due {
            self.next_copy = now + if self.copies[1].is_none() { COPY_SOON } else { COPY_AGAIN };
        }
        is_due
    }

    pub(super) const fn add_copy(&mut self, result: CopyResult) {
        self.copies = [Some(result), self.copies[0], self.copies[1]];
    }

    /// Returns the result of two of the last three copies.
    pub(super) fn copied(&self) -> Option<CopyResult> {
        let [first, second, third] = self.copies;
        if first == second || first == third { first } else { second.filter(|_| second == third) }
    }
}
