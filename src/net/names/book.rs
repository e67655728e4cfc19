//! The cache of resolved addresses, and the rules for how long they are used.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::Instant;

use super::kept::KnownAddresses;
use super::limits;
use super::lookup::{Families, Resolution, ResolvedAddresses};

/// The result of a lookup, shared by all callers that wait for it.
#[derive(Clone, Debug)]
pub(super) struct Outcome {
    /// The time at which the lookup started.
    pub(super) asked: Instant,
    pub(super) answer: Result<Vec<IpAddr>, Resolution>,
}

/// A receiver for the outcome of a lookup in flight.
pub(super) type Awaited = watch::Receiver<Option<Outcome>>;

/// The cached addresses of each name.
#[derive(Debug, Default)]
pub(super) struct AddressCache {
    names: HashMap<String, Entry>,
    /// The names whose absence is cached. Any other name must be seen as soon as it is back.
    pub(super) sleeping: HashSet<String>,
    /// The time of the last warning that stale addresses are in use.
    last_warning: Option<Instant>,
}

#[derive(Debug)]
struct Entry {
    used: Instant,
    v4: Vec<IpAddr>,
    v6: Vec<IpAddr>,
    /// The time at which name servers last returned addresses.
    learned: Instant,
    good_for: Duration,
    /// The version of `resolv.conf` under which the addresses were learned.
    setup: u64,
    /// Whether name servers have since reported that the name does not exist.
    gone: bool,
    /// The last lookup's negative answer, if it was certain.
    absence: Option<Absence>,
    /// The time of the last inconclusive lookup, unless a later one was conclusive.
    failed: Option<Instant>,
    asking: Option<Awaited>,
}

#[derive(Debug)]
struct Absence {
    why: String,
    until: Instant,
    /// The version of `resolv.conf` under which the name was not found.
    setup: u64,
}

/// The last known addresses of a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct LastKnown {
    pub(super) addresses: Vec<IpAddr>,
    pub(super) age: Duration,
}

/// The next step for a caller that needs addresses.
#[derive(Debug)]
pub(super) enum Next {
    /// Use these addresses.
    Take(LastKnown),
    /// The name has no address, for this reason.
    Absent(String),
    /// Wait for the lookup in flight, but only briefly if there are older addresses.
    Wait(Awaited, Option<LastKnown>),
}

impl Entry {
    fn new(now: Instant) -> Self {
        Self {
            used: now,
            v4: Vec::new(),
            v6: Vec::new(),
            learned: now,
            good_for: Duration::ZERO,
            setup: 0,
            gone: false,
            absence: None,
            failed: None,
            asking: None,
        }
    }

    fn addresses(&self) -> Vec<IpAddr> {
        self.v4.iter().chain(&self.v6).copied().collect()
    }

    fn last(&self, now: Instant) -> Option<LastKnown> {
        let last = LastKnown { addresses: self.addresses(), age: now.duration_since(self.learned) };
        (!last.addresses.is_empty()).then_some(last)
    }
}

impl AddressCache {
    /// Decides the next step for a caller that needs the addresses of a name. `ask` starts a
    /// lookup; at most one is in flight for each name.
    pub(super) fn look(
        &mut self,
        name: &str,
        setup: u64,
        now: Instant,
        ask: impl FnOnce(Families) -> Awaited,
    ) -> Next {
        if !self.names.contains_key(name) {
            self.make_room();
        }
        let entry = self.names.entry(name.to_owned()).or_insert_with(|| Entry::new(now));
        entry.used = now;
        let absence = entry.absence.as_ref().filter(|it| it.setup == setup && now < it.until);
        if let Some(absence) = absence.filter(|_| self.sleeping.contains(name)) {
            return Next::Absent(absence.why.clone());
        }
        let families = if entry.gone { Families::Ipv4First } else { Families::Together };
        let ask = || ask(families);
        // A lookup ends without an outcome if its runtime has shut down.
        let asking = entry.asking.take().filter(|asking| asking.has_changed().is_ok());
        let last = entry.last(now).filter(|_| !entry.gone);
        if let Some(last) = last.as_ref().filter(|_| entry.setup == setup) {
            let fresh = last.age < entry.good_for;
            let since_failed = entry.failed.map(|at| now.duration_since(at));
            if fresh || since_failed.is_some_and(|since| since < limits::STALE_ONLY_PERIOD) {
                // Refresh in the background after half of the TTL, so that later callers need not
                // wait.
                let due = 2 * last.age >= entry.good_for
                    && since_failed.is_none_or(|since| since >= limits::RETRY);
                entry.asking = asking.or_else(|| due.then(ask));
                return Next::Take(last.clone());
            }
        }
        let asking = asking.unwrap_or_else(ask);
        entry.asking = Some(asking.clone());
        Next::Wait(asking, last)
    }

    /// Returns the last known addresses, even of a name that no longer exists.
    pub(super) fn last(&self, name: &str, now: Instant) -> Option<LastKnown> {
        self.names.get(name)?.last(now)
    }

    /// Returns every existing name with its last known addresses, sorted.
    pub(super) fn known(&self) -> KnownAddresses {
        let there = self.names.iter().filter(|(_, entry)| !entry.gone);
        let known = there.map(|(name, entry)| (name.clone(), entry.addresses()));
        let mut known: KnownAddresses =
            known.filter(|(_, addresses)| !addresses.is_empty()).collect();
        known.sort();
        known
    }

    /// Loads the addresses that an earlier process stored. Each name is looked up again on first
    /// use, and these addresses serve until a name server responds.
    pub(super) fn restore(&mut self, setup: u64, known: KnownAddresses) {
        let now = Instant::now();
        for (name, addresses) in known.into_iter().take(limits::NAMES) {
            let (v4, v6) = addresses.into_iter().partition(IpAddr::is_ipv4);
            self.names.entry(name).or_insert(Entry { v4, v6, setup, ..Entry::new(now) });
        }
    }

    /// Stores new addresses, and returns all current ones. A family without an answer keeps its
    /// last addresses.
    pub(super) fn learn(
        &mut self,
        name: &str,
        setup: u64,
        found: ResolvedAddresses,
    ) -> Vec<IpAddr> {
        let now = Instant::now();
        let mut unknown = Entry::new(now);
        // If the name was evicted in the meantime, waiting callers still get the result.
        let entry = self.names.get_mut(name).unwrap_or(&mut unknown);
        let first = |found: Vec<IpAddr>| found.into_iter().take(limits::ADDRESSES).collect();
        if let Some(v4) = found.v4 {
            entry.v4 = first(v4);
        }
        if let Some(v6) = found.v6 {
            entry.v6 = first(v6);
        }
        (entry.learned, entry.good_for, entry.setup) = (now, found.good_for, setup);
        (entry.gone, entry.absence, entry.failed) = (false, None, None);
        entry.addresses()
    }

    /// Records the result of a lookup.
    pub(super) fn settle(
        &mut self,
        name: &str,
        setup: u64,
        answer: Resolution,
    ) -> Result<Vec<IpAddr>, Resolution> {
        let settled = match answer {
            Resolution::Found(found) => Ok(self.learn(name, setup, found)),
            answer => Err(answer),
        };
        let now = Instant::now();
        let Some(entry) = self.names.get_mut(name) else { return settled };
        entry.asking = None;
        entry.absence = match &settled {
            Err(Resolution::No { why, sure: true, good_for }) => {
                Some(Absence { why: why.clone(), until: now + *good_for, setup })
            }
            _ => None,
        };
        let unsure = match &settled {
            Ok(_) => return settled,
            // A negative answer is uncertain if an earlier server failed to respond. It does not
            // override addresses that are already known.
            Err(Resolution::No { sure, .. }) => {
                !sure && !entry.addresses().is_empty() && !entry.gone
            }
            Err(_) => true,
        };
        entry.gone |= !unsure;
        entry.failed = unsure.then_some(now);
        let last = entry.last(now).filter(|_| unsure);
        if let (Some(last), Err(answer)) = (last, &settled) {
            self.warn_stale(name, last.age, answer, now);
        }
        settled
    }

    fn warn_stale(&mut self, name: &str, age: Duration, answer: &Resolution, now: Instant) {
        if self.last_warning.is_some_and(|last_warning| {
            now.duration_since(last_warning) < limits::STALE_WARNING_INTERVAL
        }) {
            return;
        }
        self.last_warning = Some(now);
        let names = self.names.values().filter(|entry| entry.failed.is_some()).count();
        let why = match answer {
            Resolution::No { why, .. } | Resolution::Unknown(why) => why.as_str(),
            Resolution::Found(_) => "",
        };
        let age_s = age.as_secs();
        tracing::warn!(
            name,
            age_s,
            names,
            why,
            "no name server resolves this name: its last known addresses are used"
        );
    }

    /// Evicts the least recently used name if the cache is full.
    fn make_room(&mut self) {
        if self.names.len() < limits::NAMES {
            return;
        }
        let oldest = self.names.iter().min_by_key(|(_, entry)| entry.used);
        if let Some(oldest) = oldest.map(|(name, _)| name.clone()) {
            self.names.remove(&oldest);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_cache_evicts_least_recently_used_name() {
        let mut book = AddressCache::default();
        let name = |number: usize| format!("plane-{number}.test");
        let start = Instant::now();
        // Each name is used at a different time.
        let mut use_name = |number: usize, at: usize| {
            let now = start + Duration::from_micros(u64::try_from(at).expect("small"));
            book.look(&name(number), 1, now, |_| watch::channel(None).1);
            let v4 = Some(vec![[192, 0, 2, 1].into()]);
            let good_for = Duration::from_secs(60);
            book.learn(&name(number), 1, ResolvedAddresses { v4, v6: None, good_for });
            let lost = |number: &usize| book.last(&name(*number), Instant::now()).is_none();
            (0..limits::NAMES + 1).filter(lost).collect::<Vec<_>>()
        };
        (0..limits::NAMES - 1).for_each(|number| drop(use_name(number, number)));
        assert_eq!(use_name(limits::NAMES - 1, limits::NAMES), [limits::NAMES]);
        // A name that is already cached evicts nothing.
        assert_eq!(use_name(0, limits::NAMES + 1), [limits::NAMES]);
        assert_eq!(use_name(limits::NAMES, limits::NAMES + 2), [1]);
    }
}
