//! Addresses that name servers gave, and for how long they are used.

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::Instant;

use super::kept::Known;
use super::limits;
use super::lookup::{Answer, Found};

/// What came of a question, for all who wait for it.
#[derive(Clone, Debug)]
pub(super) struct Outcome {
    /// When it was asked.
    pub(super) asked: Instant,
    pub(super) answer: Result<Vec<IpAddr>, Answer>,
}

/// Where the outcome of a question will be.
pub(super) type Awaited = watch::Receiver<Option<Outcome>>;

/// What is known of each name.
#[derive(Debug, Default)]
pub(super) struct Book {
    names: HashMap<String, Entry>,
    /// When somebody was last told that older addresses are used.
    told: Option<Instant>,
}

#[derive(Debug)]
struct Entry {
    used: Instant,
    v4: Vec<IpAddr>,
    v6: Vec<IpAddr>,
    /// When name servers last gave addresses.
    learned: Instant,
    good_for: Duration,
    /// Which `resolv.conf` was in force.
    setup: u64,
    /// They said since that there is no such name.
    gone: bool,
    /// When a question last ended without an answer, if none came since.
    failed: Option<Instant>,
    asking: Option<Awaited>,
}

/// The last known addresses of a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Last {
    pub(super) addresses: Vec<IpAddr>,
    pub(super) age: Duration,
}

/// What whoever wants addresses does next.
#[derive(Debug)]
pub(super) enum Next {
    /// Use these.
    Take(Last),
    /// Wait for the answer to the question that is under way, and not long if there are older addresses.
    Wait(Awaited, Option<Last>),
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
            failed: None,
            asking: None,
        }
    }

    fn addresses(&self) -> Vec<IpAddr> {
        self.v4.iter().chain(&self.v6).copied().collect()
    }

    fn last(&self, now: Instant) -> Option<Last> {
        let last = Last { addresses: self.addresses(), age: now.duration_since(self.learned) };
        (!last.addresses.is_empty()).then_some(last)
    }
}

impl Book {
    /// What is to be done by one who needs the addresses of a name now. `ask` starts a question; at most one is under way for a name.
    pub(super) fn look(
        &mut self,
        name: &str,
        setup: u64,
        now: Instant,
        ask: impl FnOnce() -> Awaited,
    ) -> Next {
        if !self.names.contains_key(name) {
            self.make_room();
        }
        let entry = self.names.entry(name.to_owned()).or_insert_with(|| Entry::new(now));
        entry.used = now;
        // A question ends without an outcome when the runtime that it ran on does.
        let asking = entry.asking.take().filter(|asking| asking.has_changed().is_ok());
        let last = entry.last(now).filter(|_| !entry.gone);
        if let Some(last) = last.as_ref().filter(|_| entry.setup == setup) {
            let fresh = last.age < entry.good_for;
            let since_failed = entry.failed.map(|at| now.duration_since(at));
            if fresh || since_failed.is_some_and(|since| since < limits::SILENCE) {
                // Half the time is over: whoever comes later finds a new answer, and waits for none.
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

    /// The last known addresses, even of a name that is gone.
    pub(super) fn last(&self, name: &str, now: Instant) -> Option<Last> {
        self.names.get(name)?.last(now)
    }

    /// Every name with its last known addresses, in order.
    pub(super) fn known(&self) -> Known {
        let there = self.names.iter().filter(|(_, entry)| !entry.gone);
        let known = there.map(|(name, entry)| (name.clone(), entry.addresses()));
        let mut known: Known = known.filter(|(_, addresses)| !addresses.is_empty()).collect();
        known.sort();
        known
    }

    /// Takes what a former process knew. It is asked for anew at once, and used until somebody answers.
    pub(super) fn restore(&mut self, setup: u64, known: Known) {
        let now = Instant::now();
        for (name, addresses) in known.into_iter().take(limits::NAMES) {
            let (v4, v6) = addresses.into_iter().partition(IpAddr::is_ipv4);
            self.names.entry(name).or_insert(Entry { v4, v6, setup, ..Entry::new(now) });
        }
    }

    /// Takes addresses; gives all that are good now. Of a family that nobody said anything about the last ones stay.
    pub(super) fn learn(&mut self, name: &str, setup: u64, found: Found) -> Vec<IpAddr> {
        let now = Instant::now();
        let mut unknown = Entry::new(now);
        // Forgotten meanwhile: whoever waits gets the answer all the same.
        let entry = self.names.get_mut(name).unwrap_or(&mut unknown);
        let first = |found: Vec<IpAddr>| found.into_iter().take(limits::ADDRESSES).collect();
        if let Some(v4) = found.v4 {
            entry.v4 = first(v4);
        }
        if let Some(v6) = found.v6 {
            entry.v6 = first(v6);
        }
        (entry.learned, entry.good_for, entry.setup) = (now, found.good_for, setup);
        (entry.gone, entry.failed) = (false, None);
        entry.addresses()
    }

    /// A question has ended.
    pub(super) fn settle(
        &mut self,
        name: &str,
        setup: u64,
        answer: Answer,
    ) -> Result<Vec<IpAddr>, Answer> {
        let settled = match answer {
            Answer::Found(found) => Ok(self.learn(name, setup, found)),
            answer => Err(answer),
        };
        let now = Instant::now();
        let Some(entry) = self.names.get_mut(name) else { return settled };
        entry.asking = None;
        let unsure = match &settled {
            Ok(_) => return settled,
            // It speaks against the name, but only if nobody knew better before.
            Err(Answer::No { sure, .. }) => !sure && !entry.addresses().is_empty() && !entry.gone,
            Err(_) => true,
        };
        entry.gone |= !unsure;
        entry.failed = unsure.then_some(now);
        let last = entry.last(now).filter(|_| unsure);
        if let (Some(last), Err(answer)) = (last, &settled) {
            self.tell(name, last.age, answer, now);
        }
        settled
    }

    fn tell(&mut self, name: &str, age: Duration, answer: &Answer, now: Instant) {
        if self.told.is_some_and(|told| now.duration_since(told) < limits::TELL_AGAIN) {
            return;
        }
        self.told = Some(now);
        let names = self.names.values().filter(|entry| entry.failed.is_some()).count();
        let why = match answer {
            Answer::No { why, .. } | Answer::Unknown(why) => why.as_str(),
            Answer::Found(_) => "",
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

    /// A further name takes the place of the one used longest ago.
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
    fn so_many_names_are_remembered_and_one_more_takes_the_place_of_the_oldest() {
        let mut book = Book::default();
        let name = |number: usize| format!("plane-{number}.test");
        let start = Instant::now();
        // None is used at the same time as another.
        let mut use_name = |number: usize, at: usize| {
            let now = start + Duration::from_micros(u64::try_from(at).expect("small"));
            book.look(&name(number), 1, now, || watch::channel(None).1);
            let v4 = Some(vec![[192, 0, 2, 1].into()]);
            let good_for = Duration::from_secs(60);
            book.learn(&name(number), 1, Found { v4, v6: None, good_for });
            let lost = |number: &usize| book.last(&name(*number), Instant::now()).is_none();
            (0..limits::NAMES + 1).filter(lost).collect::<Vec<_>>()
        };
        (0..limits::NAMES - 1).for_each(|number| drop(use_name(number, number)));
        assert_eq!(use_name(limits::NAMES - 1, limits::NAMES), [limits::NAMES]);
        // One that is known takes nobody's place.
        assert_eq!(use_name(0, limits::NAMES + 1), [limits::NAMES]);
        assert_eq!(use_name(limits::NAMES, limits::NAMES + 2), [1]);
    }
}
