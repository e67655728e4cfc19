//! Hooks that a switchover runs on the leader's host, their results, and the ways in which an
//! operator can intervene in a switchover.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use biplane_model::{LedgerTime, PlaneName, Reason, WallTime, lag_in_words, millis, named};
use serde::{Deserialize, Serialize};

named! {
    /// The kind of hook.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum Hook {
        /// Runs before a planned switchover changes anything. If it fails, the switchover ends.
        Before = "before",
        /// Measures how far the target's data lags behind the source's. Its first line of output is
        /// a duration: `0s`, `350ms`, `12s`.
        Replication = "replication",
        /// Runs after the switchover is done.
        After = "after",
        /// Scales up the plane to which the group is about to move.
        Wake = "wake",
        /// Runs when a switchover whose `before` hook has begun is undone or replaced.
        Undo = "undo",
        /// Writes or reads something as a user does, in a drill.
        Journey = "journey",
    }
}

/// A hook's program and timeout.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HookProgram {
    /// An absolute path and arguments, not interpreted by a shell. The program runs only on
    /// controllers that allow its directory.
    pub program: Vec<String>,
    /// The program is killed after this time.
    pub timeout: Duration,
}

/// The limit on the target's replication lag at activation, and how the lag is measured.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replication {
    /// The program that prints the lag.
    pub program: HookProgram,
    pub max_lag: Duration,
    /// How long a planned switchover waits for the target to catch up, with neither plane active,
    /// before it is undone.
    pub within: Duration,
    /// Interval for measuring the lag between switchovers. If the source dies, the last measurement
    /// is all that is known.
    pub every: Duration,
}

/// How a standby plane that is scaled down is woken.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wake {
    /// The program that scales the plane up.
    pub program: HookProgram,
    /// The waking fails unless the plane is healthy this long after it began.
    pub within: Duration,
}

/// The hooks of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hooks {
    /// Runs before a planned switchover changes anything.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<HookProgram>,
    /// Runs after any completed switchover.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<HookProgram>,
    /// Runs before the target of an exclusive group is activated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replication: Option<Replication>,
    /// Runs before users move to the standby plane, which may be scaled down. Since ruleset 12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wake: Option<Wake>,
    /// Takes back what `before` has begun. Since ruleset 14.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undo: Option<HookProgram>,
    /// Writes and reads as a user does, before, during and after a drill. Since ruleset 14.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub journey: Option<HookProgram>,
}

impl Hooks {
    pub const fn is_empty(&self) -> bool {
        self.before.is_none()
            && self.after.is_none()
            && self.replication.is_none()
            && self.wake.is_none()
            && self.undo.is_none()
            && self.journey.is_none()
    }

    /// Returns the program of `hook`, if one is configured.
    pub fn get(&self, hook: Hook) -> Option<&HookProgram> {
        match hook {
            Hook::Before => self.before.as_ref(),
            Hook::Replication => self.replication.as_ref().map(|replication| &replication.program),
            Hook::After => self.after.as_ref(),
            Hook::Undo => self.undo.as_ref(),
            Hook::Journey => self.journey.as_ref(),
            Hook::Wake => self.wake.as_ref().map(|wake| &wake.program),
        }
    }
}

/// The recorded result of a hook's last attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HookNote {
    /// Whether the hook succeeded.
    pub passed: bool,
    /// A description of how the hook ended.
    pub text: Reason,
    /// For `replication`: the target's lag, or `None` if it is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_ms: Option<u64>,
    /// For `replication`: the index of the fencing entry. The hook ran after that entry was
    /// applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fence: Option<u64>,
    /// The operator who skipped the hook, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub skipped_by: Option<String>,
    pub at: LedgerTime,
    /// The cluster time at which the result was logged.
    pub wall: WallTime,
}

/// The last replication lag of the standby plane that was measured between switchovers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownLag {
    /// The lagging plane.
    pub plane: PlaneName,
    pub lag_ms: u64,
    pub at: LedgerTime,
    /// The cluster time at which the measurement was logged.
    pub wall: WallTime,
}

/// The hook results of a switchover.
pub type HookNotes = BTreeMap<Hook, HookNote>;

/// The loss of the source's writes that an operator accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AcceptedLoss {
    /// At most the writes of this period. Serialised in milliseconds.
    AtMost(#[serde(with = "millis")] Duration),
    /// Any loss, even if the lag is unknown.
    Any,
}

impl AcceptedLoss {
    /// Returns whether this lag is acceptable. `None` means that the lag is unknown.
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

/// Parses the output of a `replication` hook, an integer followed by `ms`, `s`, `m` or `h`, into
/// milliseconds.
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
    /// An operator's action on a switchover.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum Intervention {
        /// Repeats the step at which the switchover is stuck.
        Retry = "retry",
        /// Stops waiting for the current step and continues.
        Skip = "skip",
        /// Ends the switchover on its original plane, provided that no data would be lost.
        Abort = "abort",
        /// Suspends the switchover until it is resumed. Any other switchover may replace it.
        Pause = "pause",
        /// Continues the switchover from its prechecks.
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
    fn lag_is_parsed_as_integer_with_unit() {
        let read = ["0s", "350ms", "12s", "2m", "1h"].map(parse_lag);
        assert_eq!(read, [Some(0), Some(350), Some(12_000), Some(120_000), Some(3_600_000)]);
        for text in
            ["", "12", "s", "-1s", "1.5s", "1 s", "99999999999999999999s", "6000000000000000h"]
        {
            assert_eq!(parse_lag(text), None, "{text}");
        }
    }

    #[test]
    fn accepted_loss_covers_lag_up_to_its_limit() {
        let accepted: AcceptedLoss = "12s".parse().expect("a span");
        assert!(accepted.covers(Some(12_000)) && !accepted.covers(Some(12_001)));
        assert!(!accepted.covers(None), "who accepts 12 s does not accept what nobody knows");
        let any: AcceptedLoss = "any".parse().expect("a word");
        assert!(any.covers(None) && any.covers(Some(u64::MAX)));
        assert_eq!((accepted.to_string(), any.to_string()), ("12s".to_owned(), "any".to_owned()));
        assert!("soon".parse::<AcceptedLoss>().is_err());
    }
}
