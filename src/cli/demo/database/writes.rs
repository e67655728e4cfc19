//! The record of the database client's writes, and the figures that follow from it.

use std::collections::BTreeSet;
use std::time::Duration;

use biplane_model::whole_ms;
use serde::Serialize;

use crate::demo::ports::PLANES;

/// One attempt to commit a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Write {
    pub(super) id: i64,
    /// The time of the answer or the failure.
    pub(super) at: Duration,
    /// The plane that acknowledged it. Without one, the row may or may not be committed.
    pub(super) plane: Option<usize>,
}

/// The client's writes, oldest first.
#[derive(Clone, Debug, Default)]
pub(super) struct Writes(Vec<Write>);

/// A move of the database, as the client saw it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct Measured {
    /// The longest time between two acknowledged writes.
    pub(super) pause_ms: u64,
    /// The number of acknowledged rows that the new primary lacks.
    pub(super) rows_lost: u64,
    /// The time from the oldest of these rows to the old primary's last acknowledgement.
    pub(super) lost_span_ms: u64,
    /// The number of rows that the new primary lacks, and for which the client got an error or no
    /// answer. The old primary may have committed them.
    pub(super) rows_in_doubt: u64,
}

impl Writes {
    pub(super) fn push(&mut self, write: Write) {
        self.0.push(write);
    }

    fn acknowledged(&self) -> impl DoubleEndedIterator<Item = &Write> {
        self.0.iter().filter(|write| write.plane.is_some())
    }

    pub(super) fn rows_acknowledged(&self) -> u64 {
        self.acknowledged().count() as u64
    }

    /// Returns the plane that acknowledged the last `count` writes, if they all came after `since`.
    pub(super) fn agreed(&self, since: Duration, count: usize) -> Option<usize> {
        let last = &self.0[self.0.len().checked_sub(count)?..];
        let plane = last.first().filter(|write| write.at >= since)?.plane;
        plane.filter(|_| last.iter().all(|write| write.plane == plane))
    }

    /// Returns the acknowledged writes that are not among `rows`.
    pub(super) fn missing(&self, rows: &BTreeSet<i64>) -> Vec<Write> {
        self.acknowledged().filter(|write| !rows.contains(&write.id)).copied().collect()
    }

    /// Measures a move away from the plane `from` that began at `since`. `rows` must have been read
    /// from the new primary after the last of these writes.
    pub(super) fn measure(&self, since: Duration, from: usize, rows: &BTreeSet<i64>) -> Measured {
        let pairs = self.acknowledged().zip(self.acknowledged().skip(1));
        let pauses = pairs.filter(|(_, next)| next.at >= since).map(|(it, next)| next.at - it.at);
        let lost = self.missing(rows);
        let last = self.acknowledged().rfind(|write| write.plane == Some(from));
        let span = lost.first().zip(last).map(|(first, last)| last.at.saturating_sub(first.at));
        let in_doubt = |it: &&Write| it.at >= since && it.plane.is_none() && !rows.contains(&it.id);
        Measured {
            pause_ms: whole_ms(pauses.max().unwrap_or_default()),
            rows_lost: lost.len() as u64,
            lost_span_ms: whole_ms(span.unwrap_or_default()),
            rows_in_doubt: self.0.iter().filter(in_doubt).count() as u64,
        }
    }

    /// Formats the writes as CSV.
    pub(super) fn csv(&self) -> String {
        let line = |Write { id, at, plane }: &Write| {
            format!("{id},{},{}\n", whole_ms(*at), plane.map_or("", |plane| PLANES[plane]))
        };
        let head = "id,answered_ms,acknowledged_by\n".to_owned();
        std::iter::once(head).chain(self.0.iter().map(line)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the rows 1 to 4 from plane 0, a failure, and two rows from plane 1.
    fn writes() -> Writes {
        let old = [0, 9_000, 9_020, 9_050].map(|ms| (ms, Some(0)));
        let rest = [(9_060, None), (12_050, Some(1)), (12_070, Some(1))];
        let write = |((ms, plane), id)| Write { id, at: Duration::from_millis(ms), plane };
        Writes(old.into_iter().chain(rest).zip(1..).map(write).collect())
    }

    #[test]
    fn only_acknowledged_rows_count_as_lost_and_earlier_pauses_are_ignored() {
        let measured = writes().measure(Duration::from_millis(9_010), 0, &[1, 2, 6, 7].into());
        let meant = Measured { pause_ms: 3_000, rows_lost: 2, lost_span_ms: 30, rows_in_doubt: 1 };
        assert_eq!(measured, meant);
        let whole = writes().measure(Duration::from_millis(9_010), 0, &(1..=7).collect());
        assert_eq!(whole, Measured { pause_ms: 3_000, ..Measured::default() });
    }

    #[test]
    fn plane_is_confirmed_only_by_recent_writes_without_a_failure() {
        assert_eq!(writes().agreed(Duration::ZERO, 2), Some(1));
        assert_eq!(writes().agreed(Duration::ZERO, 3), None);
        assert_eq!(writes().agreed(Duration::from_secs(13), 2), None);
        assert_eq!(Writes::default().agreed(Duration::ZERO, 1), None);
    }
}
