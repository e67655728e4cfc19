//! Tracks whether this controller can take part in consensus, and whether its state is current.
//!
//! A write that takes longer than an election timeout makes the node report that it has no quorum,
//! and makes a leader hand over. After [`STUCK_ELECTIONS`] times as long, the node takes no part in
//! consensus until the write ends: to its peers it is a paused process. A disk failure is
//! permanent. If the others form no faster quorum, stepping aside gains nothing, and both times are
//! [`STUCK_ELECTIONS`] times as long.
//!
//! A node may also receive heartbeats but no entries, on a path that drops large packets (RFC 2923,
//! section 2.1). It reports that it has no quorum while it has not applied what another controller
//! had applied an election timeout ago.

use std::collections::VecDeque;
use std::time::Duration;

use biplane_model::Moment;
use serde::{Deserialize, Serialize};

use crate::controller::{Context, Level, Sink};

/// A node stops taking part in consensus while a disk write has taken more than this many times
/// `election_max`.
const STUCK_ELECTIONS: u32 = 10;

/// The warning that a node shows while it waits for its disk.
pub(crate) const SLOW_DISK: &str =
    "a write of this controller takes longer than an election: it shows what it last knew";

/// The warning that a node shows while it is behind the log.
pub(crate) const BEHIND: &str =
    "this controller receives messages, but no log entries: it shows what it last knew";

/// The applied index of a controller that was ahead of this node, and when that was reported.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct FurthestController {
    index: u64,
    since: Moment,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Participation {
    /// Writes in flight, each with its number and start time.
    persists: VecDeque<(u64, Moment)>,
    /// Why this node left consensus, if it did.
    left: Option<String>,
    disk_stuck: bool,
    ahead: FurthestController,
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

    /// Returns whether this node takes no part in consensus ("stands apart").
    pub(crate) const fn stands_apart(&self) -> bool {
        self.left.is_some() || self.disk_stuck
    }

    /// Returns why this node cannot serve requests, if it takes no part in consensus.
    pub(crate) fn why_apart(&self) -> Option<String> {
        let left =
            self.left.as_ref().map(|why| format!("this controller has left consensus: {why}"));
        left.or_else(|| {
            self.disk_stuck.then(|| "this controller's disk does not answer".to_owned())
        })
    }

    /// Returns whether a write has taken longer than an election timeout, so that this node's state
    /// may be stale.
    pub(crate) fn waits_for_disk(&self, cx: &Context) -> bool {
        self.writes_for_longer_than(cx, cx.timing().election_max)
    }

    fn writes_for_longer_than(&self, cx: &Context, limit: Duration) -> bool {
        let limit = if cx.speeds.is_disk_needed() { limit * STUCK_ELECTIONS } else { limit };
        let oldest = self.persists.front();
        oldest.is_some_and(|(_, at)| cx.now.since(*at) > limit)
    }

    /// Leaves consensus until the process is restarted.
    pub(crate) fn leave(&mut self, out: &mut Sink, kind: &'static str, why: String) {
        let text = format!("this controller has left consensus and shows what it last knew: {why}");
        out.event(Level::Error, kind, None, text);
        self.left.get_or_insert(why);
        out.view_changed();
    }

    /// Records that another participating controller has applied the log up to `index`.
    pub(crate) fn on_applied_elsewhere(&mut self, cx: &Context, index: u64, by_leader: bool) {
        let here = cx.ledger.index();
        // The leader's log is authoritative. Another controller may claim more if its data
        // directory is a later copy.
        if by_leader && index <= here {
            self.ahead = FurthestController::default();
        }
        if self.ahead.index <= here && index > here {
            self.ahead = FurthestController { index, since: cx.now };
        }
    }

    /// Returns whether this node has failed for longer than an election timeout to reach an index
    /// that another controller had applied.
    pub(crate) fn is_behind(&self, cx: &Context) -> bool {
        cx.ledger.index() < self.ahead.index
            && cx.now.since(self.ahead.since) > cx.timing().election_max
    }

    /// Suspends participation while the disk is stuck. Returns whether that state changed.
    pub(crate) fn watch_disk(&mut self, cx: &Context, out: &mut Sink) -> bool {
        // A disk failure has already been reported, and its pending writes never complete.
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
                    "a disk write hangs: this controller takes no part in consensus until it completes",
                )
            } else {
                (Level::Info, "the disk answers again: this controller serves consensus")
            };
            out.event(level, "disk-stuck", None, text.to_owned());
        }
        changed
    }
}
