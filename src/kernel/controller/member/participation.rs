//! Whether this member can take part in consensus, and whether what it shows is current.
//!
//! A write that takes longer than an election makes the node report that it is out of touch, and makes a leader hand over. After
//! [`STUCK_ELECTIONS`] times as long, the node takes no part in consensus until the write ends: to its peers it is a paused process.
//! A failed disk is final.
//!
//! A node may also hear its leader and get no entries, on a path that loses large packets (RFC 2923, section 2.1). It reports that it
//! is out of touch while it has not applied what another member had applied an election ago.

use std::collections::VecDeque;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::controller::{Context, Level, Sink};
use crate::domain::Moment;

/// A write that takes this many times `election_max` makes its node stop serving consensus.
const STUCK_ELECTIONS: u32 = 10;

/// What a node shows of itself while it waits for its disk.
pub(crate) const SLOW_DISK: &str =
    "a write of this node takes longer than an election: it shows what it last knew";

/// What a node shows of itself while it is behind.
pub(crate) const BEHIND: &str =
    "this node receives messages, but no log entries: it shows what it last knew";

/// How far another member was when it was ahead of this node.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct FurthestMember {
    index: u64,
    since: Moment,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Participation {
    /// Writes under way: their numbers, and when they were ordered.
    persists: VecDeque<(u64, Moment)>,
    /// Why this node left consensus, if it did.
    left: Option<String>,
    disk_stuck: bool,
    ahead: FurthestMember,
}

impl Participation {
    pub(crate) fn writes(&self) -> usize {
        self.persists.len()
    }

    pub(crate) fn on_write(&mut self, number: u64, now: Moment) {
        self.persists.push_back((number, now));
    }

    pub(crate) fn on_persisted(&mut self, number: u64) {
        while self.persists.front().is_some_and(|(first, _)| *first <= number) {
            self.persists.pop_front();
        }
    }

    /// Whether this node takes no part in consensus.
    pub(crate) const fn stands_apart(&self) -> bool {
        self.left.is_some() || self.disk_stuck
    }

    /// Why a request cannot be served here, if this node stands apart.
    pub(crate) fn why_apart(&self) -> Option<String> {
        let left = self.left.as_ref().map(|why| format!("this node has left consensus: {why}"));
        left.or_else(|| self.disk_stuck.then(|| "this node's disk does not answer".to_owned()))
    }

    /// Whether a write has been under way for longer than an election: what this node shows may be old.
    pub(crate) fn waits_for_disk(&self, cx: &Context) -> bool {
        self.writes_for_longer_than(cx, cx.timing().election_max)
    }

    fn writes_for_longer_than(&self, cx: &Context, limit: Duration) -> bool {
        let oldest = self.persists.front();
        oldest.is_some_and(|(_, at)| cx.now.since(*at) > limit)
    }

    /// For good: until the process starts again.
    pub(crate) fn leave(&mut self, out: &mut Sink, kind: &'static str, why: String) {
        let text = format!("this node has left consensus and shows what it last knew: {why}");
        out.event(Level::Error, kind, None, text);
        self.left.get_or_insert(why);
        out.view_changed();
    }

    /// Another member, which takes part in consensus, has applied the log up to here.
    pub(crate) fn on_applied_elsewhere(&mut self, cx: &Context, index: u64, by_leader: bool) {
        let here = cx.ledger.index();
        // What the leader has not is in nobody's log, whoever showed it: his data directory may be a later copy.
        if by_leader && index <= here {
            self.ahead = FurthestMember::default();
        }
        if self.ahead.index <= here && index > here {
            self.ahead = FurthestMember { index, since: cx.now };
        }
    }

    /// Whether this node has for longer than an election not come as far as another one was.
    pub(crate) fn is_behind(&self, cx: &Context) -> bool {
        cx.ledger.index() < self.ahead.index
            && cx.now.since(self.ahead.since) > cx.timing().election_max
    }

    /// Stands apart while the disk is stuck. Returns whether that changed.
    pub(crate) fn watch_disk(&mut self, cx: &Context, out: &mut Sink) -> bool {
        // A disk that failed has said so; what is under way there never ends.
        if self.left.is_some() {
            return false;
        }
        let slow = cx.timing().election_max;
        let stuck = self.writes_for_longer_than(cx, slow * STUCK_ELECTIONS);
        let changed = stuck != self.disk_stuck;
        if changed {
            self.disk_stuck = stuck;
            out.view_changed();
            let (level, text) = if stuck {
                (
                    Level::Error,
                    "a disk write hangs: this node takes no part in consensus until it completes",
                )
            } else {
                (Level::Info, "the disk answers again: this node serves consensus")
            };
            out.event(level, "disk-stuck", None, text.to_owned());
        }
        changed
    }
}
