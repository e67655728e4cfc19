//! Tracks whether a controller's routes are up to date with the cluster's.

use std::time::{Duration, Instant};

use super::limits::{CONFIRM_WAIT, CONFIRMED_FOR, SUSPENSION_GAP};

/// The freshness of a controller's routes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// The controller is in the quorum, or has just read the routes from one that is.
    Current,
    /// The controller has just started or resumed, and waits for a confirmation.
    Checking,
    /// The routes have been unconfirmed for this long; [`Duration::MAX`] if they were never
    /// confirmed.
    Stale(Duration),
}

/// Derives the [`Standing`] from linearizable reads. A read confirms the routes only if it began
/// after the last start, suspension or loss of quorum.
#[derive(Debug)]
pub struct Contact {
    /// The time of the last call of [`Self::look`].
    looked: Instant,
    /// The start of the process, or the end of its last suspension.
    woke: Instant,
    /// When the controller's own state last became suspect, or `None` if a later read has confirmed
    /// it.
    doubted: Option<Instant>,
    /// The start of the last read that another controller served.
    elsewhere: Option<Instant>,
    /// The last time at which the routes were current.
    current: Option<Instant>,
}

impl Contact {
    /// Creates the tracker for a process that starts at `now`.
    pub const fn new(now: Instant) -> Self {
        Self { looked: now, woke: now, doubted: Some(now), elsewhere: None, current: None }
    }

    /// Returns whether the controller's own state needs a confirmation.
    pub const fn doubts(&self) -> bool {
        self.doubted.is_some()
    }

    /// Records that this controller's kernel served a read that began at `asked`.
    pub fn confirmed_here(&mut self, asked: Instant) {
        self.doubted.take_if(|doubted| *doubted <= asked);
    }

    /// Records that another controller served a read that began at `asked`.
    pub fn confirmed_elsewhere(&mut self, asked: Instant) {
        if asked >= self.woke {
            self.elsewhere = self.elsewhere.max(Some(asked));
        }
    }

    /// Returns the current standing. Call it several times a second, because a long gap between
    /// calls counts as a suspension.
    pub fn look(&mut self, now: Instant, in_quorum: bool) -> Standing {
        if now.saturating_duration_since(self.looked) >= SUSPENSION_GAP {
            *self = Self { current: self.current, ..Self::new(now) };
        }
        self.looked = now;
        if !in_quorum {
            self.doubted = Some(now);
        }
        let age = |then| now.saturating_duration_since(then);
        if !self.doubts() || self.elsewhere.is_some_and(|asked| age(asked) < CONFIRMED_FOR) {
            self.current = Some(now);
            Standing::Current
        } else if age(self.woke) < CONFIRM_WAIT {
            Standing::Checking
        } else {
            Standing::Stale(self.current.map_or(Duration::MAX, age))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STEP: Duration = Duration::from_millis(100);

    /// Polls `contact` every `STEP` for `span`, and returns the last standing.
    fn run(contact: &mut Contact, now: &mut Instant, span: Duration, in_quorum: bool) -> Standing {
        let end = *now + span;
        loop {
            *now += STEP;
            let standing = contact.look(*now, in_quorum);
            if *now >= end {
                return standing;
            }
        }
    }

    #[test]
    fn quorum_without_read_does_not_confirm_routes_after_start() {
        let mut now = Instant::now();
        let mut contact = Contact::new(now);
        assert_eq!(run(&mut contact, &mut now, STEP, true), Standing::Checking);
        assert_eq!(run(&mut contact, &mut now, CONFIRM_WAIT, true), Standing::Stale(Duration::MAX));
        contact.confirmed_here(now);
        assert_eq!(run(&mut contact, &mut now, CONFIRM_WAIT, true), Standing::Current);
    }

    #[test]
    fn read_begun_before_suspension_does_not_confirm_routes() {
        let before = Instant::now();
        let mut contact = Contact::new(before);
        contact.confirmed_here(before);
        contact.confirmed_elsewhere(before);
        let woke = before + SUSPENSION_GAP;
        assert_eq!(contact.look(woke, true), Standing::Checking);
        contact.confirmed_here(before);
        contact.confirmed_elsewhere(before);
        assert_eq!(contact.look(woke, true), Standing::Checking);
        contact.confirmed_here(woke);
        assert_eq!(contact.look(woke, true), Standing::Current);
    }

    #[test]
    fn controller_outside_quorum_is_current_while_peer_confirms_routes() {
        let mut now = Instant::now();
        let mut contact = Contact::new(now);
        contact.confirmed_here(now);
        assert_eq!(run(&mut contact, &mut now, CONFIRM_WAIT, true), Standing::Current);
        assert_eq!(run(&mut contact, &mut now, STEP, false), Standing::Stale(STEP));
        contact.confirmed_elsewhere(now);
        assert_eq!(run(&mut contact, &mut now, CONFIRMED_FOR - STEP, false), Standing::Current);
        assert_eq!(run(&mut contact, &mut now, STEP, false), Standing::Stale(STEP));
        assert!(contact.doubts());
    }
}
