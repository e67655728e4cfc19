//! Positions in the WAL, and the timelines that lead to them.

use std::fmt;
use std::str::FromStr;

use crate::engine::EngineError;

/// A log sequence number: a byte position in the WAL.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Lsn(pub(crate) u64);

impl FromStr for Lsn {
    type Err = EngineError;

    fn from_str(text: &str) -> Result<Self, EngineError> {
        let half = |half| u32::from_str_radix(half, 16).ok().map(u64::from);
        let parsed =
            text.split_once('/').and_then(|(high, low)| Some(half(high)? << 32 | half(low)?));
        parsed.map(Self).ok_or_else(|| EngineError(format!("`{text}` is not a WAL position")))
    }
}

impl fmt::Display for Lsn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:X}/{:X}", self.0 >> 32, self.0 & 0xFFFF_FFFF)
    }
}

/// The WAL from one promotion on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Timeline {
    pub(crate) number: u32,
    pub(crate) begin: Lsn,
}

/// A server's timeline with its ancestors.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Lineage {
    /// The system identifier, which `initdb` chose.
    pub(crate) system: u64,
    /// Oldest first.
    ancestors: Vec<Timeline>,
    pub(crate) current: Timeline,
}

/// How a server's lineage relates to the primary's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Relation {
    Same,
    /// The primary has left the server's timeline at this position.
    Ancestor(Lsn),
    /// The server has a timeline that the primary lacks. They share the WAL before this position.
    Diverged(Lsn),
    Unrelated,
}

pub(crate) fn history_file_name(timeline: u32) -> String {
    format!("{timeline:08X}.history")
}

impl Lineage {
    /// Parses the history file of timeline `number`. Each line names an ancestor and its end.
    pub(crate) fn parse(system: u64, number: u32, history: &str) -> Result<Self, EngineError> {
        let damaged = || {
            EngineError(format!(
                "pg_wal/{} is missing or damaged: copy it from the other server or the archive",
                history_file_name(number)
            ))
        };
        let (mut ancestors, mut begin) = (Vec::new(), Lsn(0));
        let lines = history.lines().map(str::trim);
        for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let mut words = line.split_whitespace();
            let number = words.next().and_then(|word| word.parse().ok()).ok_or_else(damaged)?;
            ancestors.push(Timeline { number, begin });
            begin = words.next().and_then(|word| word.parse().ok()).ok_or_else(damaged)?;
        }
        if number > 1 && ancestors.is_empty() {
            return Err(damaged());
        }
        Ok(Self { system, ancestors, current: Timeline { number, begin } })
    }

    /// Returns the name for `DatabaseState::history`. Two servers that were promoted separately can
    /// have the same timeline number, so the name includes where the timeline began.
    pub(crate) fn name(&self) -> String {
        format!("{}:{}@{}", self.system, self.current.number, self.current.begin)
    }

    /// Returns the timeline's number in the `name` of another lineage, if that is of the same database.
    pub(super) fn timeline_named(&self, name: &str) -> Option<u32> {
        name.strip_prefix(&format!("{}:", self.system))?.split_once('@')?.0.parse().ok()
    }

    /// Returns each timeline, oldest first, with its end. The current one has no end.
    pub(crate) fn spans(&self) -> impl Iterator<Item = (Timeline, Option<Lsn>)> {
        let all = || self.ancestors.iter().copied().chain([self.current]);
        all().zip(all().skip(1).map(|next| Some(next.begin)).chain([None]))
    }

    pub(crate) fn relation_to(&self, primary: &Self) -> Relation {
        let shared = self.spans().zip(primary.spans()).take_while(|(own, other)| own.0 == other.0);
        match shared.last().filter(|_| self.system == primary.system) {
            None => Relation::Unrelated,
            Some(((_, None), (_, None))) => Relation::Same,
            Some(((_, None), (_, Some(end)))) => Relation::Ancestor(end),
            Some(((_, Some(own)), (_, other))) => Relation::Diverged(own.min(other.unwrap_or(own))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lineages_are_compared_by_fork_points_and_not_by_numbers() {
        let of = |number, history| Lineage::parse(7, number, history).unwrap();
        let (first, second) = (of(1, ""), of(2, "1\t0/50\tno recovery target specified\n"));
        let (twin, third) = (of(2, "1\t0/40\tx\n"), of(3, "1\t0/50\tx\n\n2\t1/0\tx\n"));
        assert_ne!(second.name(), twin.name());
        assert_eq!(second.relation_to(&second), Relation::Same);
        assert_eq!(first.relation_to(&third), Relation::Ancestor(Lsn(0x50)));
        assert_eq!(second.relation_to(&third), Relation::Ancestor(Lsn(1 << 32)));
        assert_eq!(second.relation_to(&twin), Relation::Diverged(Lsn(0x40)));
        assert_eq!(third.relation_to(&first), Relation::Diverged(Lsn(0x50)));
        assert_eq!(Lineage::parse(8, 1, "").unwrap().relation_to(&first), Relation::Unrelated);
        assert!(Lineage::parse(7, 2, "").is_err());
    }
}
