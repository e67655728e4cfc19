//! Oracle for cluster time: wrong wall clocks of a minority of the controllers never reach the log,
//! and after the clocks of a majority have jumped, the log returns to their time.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::controller::View;
use biplane_model::{MemberId, WallTime};

use super::{Book, Committed, End, Finding, Oracle, majority};
use crate::queue::{MS, Micros, SECOND};
use crate::troubles::Trouble;

/// The error that late messages may cause.
const TOLERANCE: Micros = 5 * SECOND;
/// Time without faults after which every controller has heard all clocks.
const CLOCKS_KNOWN: Micros = 12 * SECOND;
/// How far the log's wall time may stay ahead of the clocks without being set back.
const SMALL_LEAD: Micros = 30 * SECOND;
/// Time after the last jump within which the log must have been set back.
const RECOVERY: Micros = 40 * SECOND;

/// The true wall time, and the jumps of the controllers' clocks.
#[derive(Clone, Debug, Default)]
pub struct WallClocks {
    /// The time on every clock when the run began.
    start: WallTime,
    /// The offset of each node whose clock has jumped, in milliseconds.
    offsets: BTreeMap<usize, i64>,
    /// The true times of the first and the last jump.
    jumps: Option<(Micros, Micros)>,
}

impl WallClocks {
    /// Creates clocks that all show `start` when the run begins.
    pub fn starting_at(start: WallTime) -> Self {
        Self { start, ..Self::default() }
    }

    /// Returns by how many milliseconds `wall` is ahead of the true time `at`.
    fn lead_ms(&self, wall: WallTime, at: Micros) -> i128 {
        i128::from(wall.0) - i128::from(self.start.0) - i128::from(at / MS)
    }
}

impl Book {
    /// Records a jump of a node's wall clock.
    pub fn step_wall(&mut self, at: Micros, node: usize, by_ms: i64) {
        let clocks = &mut self.wall_clocks;
        let offset = clocks.offsets.entry(node).or_default();
        *offset = offset.saturating_add(by_ms);
        clocks.jumps = Some((clocks.jumps.map_or(at, |(first, _)| first), at));
        if !self.has_true_time() {
            self.wall_began = None;
        }
    }

    /// Returns whether the cluster must have the true time: at most one clock has ever jumped, and
    /// only after the first entry with a wall time was written.
    fn has_true_time(&self) -> bool {
        let Some((first, _)) = self.wall_clocks.jumps else { return true };
        let dated = self.chain.iter().find(|entry| entry.envelope.is_some());
        self.wall_clocks.offsets.len() == 1 && dated.is_some_and(|entry| entry.born < first)
    }
}

/// Returns the permitted error at `at`, in milliseconds. Controllers advance the time with their
/// monotonic clocks, which drift.
fn tolerance_ms(book: &Book, at: Micros) -> i128 {
    i128::from(TOLERANCE / MS) + i128::from(at / MS) * i128::from(book.worst_ppm) / 1_000_000
}

/// The node of each controller that has published its state.
#[derive(Clone, Debug, Default)]
pub(super) struct ClusterTime {
    nodes: BTreeMap<MemberId, usize>,
}

impl Oracle for ClusterTime {
    fn name(&self) -> &'static str {
        "cluster_time"
    }

    fn published(&mut self, _book: &Book, _at: Micros, node: usize, view: &View) -> Finding {
        self.nodes.insert(view.member, node);
        Ok(())
    }

    fn committed(&mut self, book: &Book, entry: &Committed) -> Finding {
        let Some(envelope) = &entry.envelope else { return Ok(()) };
        let lead_ms = book.wall_clocks.lead_ms(envelope.wall, entry.born);
        // Late messages, and a process that has heard no other clock yet, make the time lag.
        let knows_all_clocks =
            book.calm_since.is_some_and(|since| since + CLOCKS_KNOWN <= entry.born);
        // A leader dates an entry when it proposes it, but orders its write only once its disk has room.
        let was_held =
            book.troubles.any_since(entry.born.saturating_sub(SECOND), |it| it == Trouble::Disk);
        let error_ms = if knows_all_clocks && !was_held { lead_ms.abs() } else { lead_ms };
        if error_ms > tolerance_ms(book, entry.born) && book.has_true_time() {
            return Err(format!(
                "entry {} is dated {}, {lead_ms} ms from the true time, although a majority of the clocks is right",
                entry.index, envelope.wall
            ));
        }
        Ok(())
    }

    fn ended(&mut self, book: &Book, end: &End<'_>) -> Finding {
        let clocks = &book.wall_clocks;
        if !end.rested || clocks.jumps.is_none_or(|(_, last)| last + RECOVERY > end.at) {
            return Ok(());
        }
        let running: BTreeSet<MemberId> = end.healthy.iter().map(|view| view.member).collect();
        for view in end.healthy.iter() {
            let Some(config) = view.ledger.config() else { continue };
            let voters = config.members.keys().filter(|id| running.contains(*id));
            let nodes = voters.filter_map(|id| self.nodes.get(id));
            let mut offsets: Vec<i64> =
                nodes.map(|node| clocks.offsets.get(node).copied().unwrap_or_default()).collect();
            offsets.sort_unstable();
            let Some(offset) = offsets.get(majority(config.members.len()) - 1) else { continue };
            let allowed_ms =
                i128::from(*offset) + i128::from(SMALL_LEAD / MS) + tolerance_ms(book, end.at);
            let ledger = &view.ledger;
            let windows = config.freezes.keys().map(|name| ledger.freeze_begun(name));
            let drills = ledger.groups().values().flat_map(|it| [it.drilled, it.scheduled]);
            let latest = windows.chain(drills).flatten().fold(ledger.wall(), WallTime::max);
            if clocks.lead_ms(latest, end.at) > allowed_ms {
                return Err(format!(
                    "the state holds the time {latest}, which is ahead of a majority of the clocks"
                ));
            }
        }
        Ok(())
    }
}
