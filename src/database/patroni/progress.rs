//! How far a server has come, and which of its WAL another server lacks.

use crate::postgresql::timeline::{Lineage, Relation};

/// The WAL of one timeline from `begin` to `end`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Stretch {
    pub(super) timeline: u32,
    pub(super) begin: u64,
    pub(super) end: u64,
}

/// A position in the WAL, with the timelines that lead to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Progress {
    pub(super) lineage: Lineage,
    pub(super) position: u64,
}

impl Progress {
    /// `file` is the text of the history file of `timeline`.
    pub(super) fn new(system: i64, timeline: u32, file: &str, position: u64) -> Option<Self> {
        let lineage = Lineage::parse(system.cast_unsigned(), timeline, file).ok()?;
        Some(Self { lineage, position })
    }

    pub(super) fn history(&self) -> String {
        self.lineage.name()
    }

    /// Names this exact point.
    pub(super) fn name(&self) -> String {
        format!("{} {}", self.history(), self.position)
    }

    /// Returns the WAL after the position `from`.
    pub(super) fn since(&self, from: u64) -> Vec<Stretch> {
        let stretches = self.lineage.spans().map(|(timeline, end)| Stretch {
            timeline: timeline.number,
            begin: timeline.begin.0.max(from),
            end: end.map_or(self.position, |end| end.0),
        });
        stretches.filter(|it| it.begin < it.end).collect()
    }

    /// Returns the WAL that this server has and `primary` lacks, or nothing if they are copies of
    /// different databases.
    pub(super) fn beyond(&self, primary: &Self) -> Option<Vec<Stretch>> {
        match self.lineage.relation_to(&primary.lineage) {
            Relation::Same => Some(self.since(primary.position)),
            Relation::Ancestor(shared) | Relation::Diverged(shared) => Some(self.since(shared.0)),
            Relation::Unrelated => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_wal_after_the_last_shared_point_is_beyond() {
        let at = |timeline, file, position| Progress::new(7, timeline, file, position).unwrap();
        let stretch = |timeline, begin, end| Stretch { timeline, begin, end };
        let primary = at(2, "1\t0/50\tno recovery target specified\n", 0x90);
        assert_eq!(at(1, "", 0x50).beyond(&primary).unwrap(), []);
        assert_eq!(at(2, "1 0/50 x", 0x60).beyond(&primary).unwrap(), []);
        assert_eq!(at(1, "", 0x60).beyond(&primary).unwrap(), [stretch(1, 0x50, 0x60)]);
        let twin = at(2, "1 0/58 x", 0x70);
        assert_ne!(twin.history(), primary.history());
        assert_eq!(
            twin.beyond(&primary).unwrap(),
            [stretch(1, 0x50, 0x58), stretch(2, 0x58, 0x70)]
        );
        assert_eq!(at(2, "1 0/40 x", 0x48).beyond(&primary).unwrap(), [stretch(2, 0x40, 0x48)]);
        assert_eq!(Progress::new(7, 2, "", 0x60), None);
    }
}
