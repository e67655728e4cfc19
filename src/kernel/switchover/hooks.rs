//! Programs that a switchover runs on the host of the leader, what came of them, and what an operator may do to it.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::domain::{LedgerTime, PlaneName, WallTime, millis, named};
use crate::domain::{Reason, lag_in_words};

named! {
    /// Which.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum Hook {
        /// Before anything is changed. Of a planned switchover only; one that does not end well ends it.
        Before = "before",
        /// How far the target's data is behind the source's. Its first line of output is a span of time: `0s`, `350ms`, `12s`.
        Replication = "replication",
        /// After everything is verified.
        After = "after",
    }
}

/// A program, and how long it may take.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HookProgram {
    /// An absolute path and arguments; no shell reads them. It runs only on nodes that allow its directory.
    pub program: Vec<String>,
    /// Killed after this long.
    pub timeout: Duration,
}

/// Begins the legacy sentence of the outcome of a switchover whose target did not catch up in time.
pub const LAGGED: &str = "replication lag";

/// How far behind a target may be when it is opened.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replication {
    /// Says how far.
    pub program: HookProgram,
    /// At most so far.
    pub max_lag: Duration,
    /// For so long a planned switchover waits for that while nobody acts, before it goes back.
    pub within: Duration,
    /// So often it is asked while no switchover is under way: what was said last is all that is known when the source dies.
    pub every: Duration,
}

/// The programs of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hooks {
    /// Before a planned switchover changes anything.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<HookProgram>,
    /// After any that is done.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<HookProgram>,
    /// Of an exclusive group: before its target is opened.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replication: Option<Replication>,
}

impl Hooks {
    /// Whether there is none.
    pub const fn is_empty(&self) -> bool {
        self.before.is_none() && self.after.is_none() && self.replication.is_none()
    }

    /// One of them.
    pub fn get(&self, hook: Hook) -> Option<&HookProgram> {
        match hook {
            Hook::Before => self.before.as_ref(),
            Hook::Replication => self.replication.as_ref().map(|replication| &replication.program),
            Hook::After => self.after.as_ref(),
        }
    }
}

/// What came of one, as the record keeps it: of several attempts the last.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HookNote {
    /// Whether it ended well.
    pub passed: bool,
    /// How it ended, in words.
    pub text: Reason,
    /// Of `replication`: how far the target was behind; absent when that is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_ms: Option<u64>,
    /// Of `replication`: the entry that fenced; it was run after that was applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fence: Option<u64>,
    /// Who went on without it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub skipped_by: Option<String>,
    /// Ledger time.
    pub at: LedgerTime,
    /// Wall clock of the leader that logged it.
    pub wall: WallTime,
}

/// How far a plane's data was behind that of the plane that acts, as it was said last between switchovers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownLag {
    /// The plane that is behind.
    pub plane: PlaneName,
    /// By so many milliseconds.
    pub lag_ms: u64,
    /// Ledger time.
    pub at: LedgerTime,
    /// Wall clock of the leader that logged it.
    pub wall: WallTime,
}

/// The hooks of a record.
pub type HookNotes = BTreeMap<Hook, HookNote>;

/// How much of what the source wrote a person is ready to lose.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AcceptedLoss {
    /// What was written in so many milliseconds at the most.
    AtMost(#[serde(with = "millis")] Duration),
    /// Whatever it is, known or not.
    Any,
}

impl AcceptedLoss {
    /// Whether it covers a target that is so far behind, or of which that is not known.
    pub fn covers(self, lag_ms: Option<u64>) -> bool {
        match (self, lag_ms) {
            (Self::Any, _) => true,
            (Self::AtMost(most), Some(lag)) => Duration::from_millis(lag) <= most,
            (Self::AtMost(_), None) => false,
        }
    }
}

impl fmt::Display for AcceptedLoss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AtMost(most) => f.write_str(&lag_in_words(most.as_millis())),
            Self::Any => f.write_str("any"),
        }
    }
}

impl FromStr for AcceptedLoss {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text == "any" {
            return Ok(Self::Any);
        }
        let span = parse_lag(text).map(|ms| Self::AtMost(Duration::from_millis(ms)));
        span.ok_or_else(|| format!("`{text}` is not a duration: write 12s, 350ms, 2m, or any"))
    }
}

/// Reads a span of time as a `replication` hook says it: a whole number with `ms`, `s`, `m` or `h`; in milliseconds.
pub fn parse_lag(text: &str) -> Option<u64> {
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    let (number, unit) = text.split_at(digits);
    let number: u64 = number.parse().ok()?;
    let factor = match unit {
        "ms" => 1,
        "s" => 1_000,
        "m" => 60_000,
        "h" => 3_600_000,
        _ => return None,
    };
    number.checked_mul(factor)
}

named! {
    /// What an operator does to a switchover.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum Intervention {
        /// The step at which it is stuck is done again.
        Retry = "retry",
        /// What it waits for is not waited for any more.
        Skip = "skip",
        /// It ends where it began, as far as nothing would be lost by that.
        Abort = "abort",
        /// Nothing more is done until it is resumed; it gives way to any other.
        Pause = "pause",
        /// It goes on, from its prechecks.
        Resume = "resume",
    }
}

impl FromStr for Intervention {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|what| what.as_str() == text);
        found.ok_or_else(|| {
            format!("`{text}` is not an action: write retry, skip, abort, pause or resume")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lag_is_a_whole_number_with_its_unit() {
        let read = ["0s", "350ms", "12s", "2m", "1h"].map(parse_lag);
        assert_eq!(read, [Some(0), Some(350), Some(12_000), Some(120_000), Some(3_600_000)]);
        for text in
            ["", "12", "s", "-1s", "1.5s", "1 s", "99999999999999999999s", "6000000000000000h"]
        {
            assert_eq!(parse_lag(text), None, "{text}");
        }
    }

    #[test]
    fn what_is_accepted_covers_so_much_and_not_a_millisecond_more() {
        let accepted: AcceptedLoss = "12s".parse().expect("a span");
        assert!(accepted.covers(Some(12_000)) && !accepted.covers(Some(12_001)));
        assert!(!accepted.covers(None), "who accepts 12 s does not accept what nobody knows");
        let any: AcceptedLoss = "any".parse().expect("a word");
        assert!(any.covers(None) && any.covers(Some(u64::MAX)));
        assert_eq!((accepted.to_string(), any.to_string()), ("12s".to_owned(), "any".to_owned()));
        assert!("soon".parse::<AcceptedLoss>().is_err());
    }
}
