//! Time types. This module reads no clock: `runtime/clock.rs` creates each [`Moment`] from a real
//! clock, and `sim` from simulated time.

use std::fmt;
use std::ops::Add;
use std::time::Duration;

use jiff::SignedDuration;
use jiff::civil::{Date, DateTime};
use serde::{Deserialize, Serialize};

/// A point on one process's monotonic clock, in microseconds since an arbitrary start.
///
/// Moments of different processes are never compared.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Moment(u64);

impl Moment {
    /// The start of the clock.
    pub const ZERO: Self = Self(0);
    /// A moment later than all others, used to mean "never".
    pub const NEVER: Self = Self(u64::MAX);

    pub const fn from_micros(micros: u64) -> Self {
        Self(micros)
    }

    pub const fn as_micros(self) -> u64 {
        self.0
    }

    /// Returns the time elapsed since `earlier`, saturating at zero.
    pub const fn since(self, earlier: Self) -> Duration {
        Duration::from_micros(self.0.saturating_sub(earlier.0))
    }
}

impl Add<Duration> for Moment {
    type Output = Self;

    fn add(self, rhs: Duration) -> Self {
        let micros = u64::try_from(rhs.as_micros()).unwrap_or(u64::MAX);
        Self(self.0.saturating_add(micros))
    }
}

/// The reason for a wake-up that a state machine requests. Every wake-up has one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Timer {
    /// A Raft tick is due.
    ConsensusTick,
    /// A probe is due.
    Probe,
    /// An observer sends the leader a heartbeat, which identifies its current reports.
    Heartbeat,
    /// The leader checks for observers that have gone silent.
    ObserverSilence,
    /// The leader logs an entry to advance ledger time, because a timer such as a cooldown depends
    /// on that time.
    LedgerTick,
    /// A switchover step reaches its deadline.
    SwitchoverStep,
    /// A client request times out.
    Request,
    /// A disk write has been in flight for too long.
    SlowDisk,
    /// An alarm notification is due, or failed logins must be written to the log.
    Notify,
}

/// Time in milliseconds as recorded in the replicated log. It can lag behind real time, but never
/// runs ahead by more than clock drift.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(transparent)]
pub struct LedgerTime(pub u64);

impl LedgerTime {
    /// Returns the time elapsed since `earlier`, saturating at zero.
    pub const fn since(self, earlier: Self) -> Duration {
        Duration::from_millis(self.0.saturating_sub(earlier.0))
    }
}

impl Add<Duration> for LedgerTime {
    type Output = Self;

    fn add(self, rhs: Duration) -> Self {
        let millis = whole_ms(rhs);
        Self(self.0.saturating_add(millis))
    }
}

/// Formats a duration in configuration syntax: `200ms`, `5s`, `10m`, `1h`. Fractions of a
/// millisecond are dropped.
pub fn span_words(span: Duration) -> String {
    let millis = span.as_millis();
    match millis {
        0 => "0s".to_owned(),
        _ if millis.is_multiple_of(3_600_000) => format!("{}h", millis / 3_600_000),
        _ if millis.is_multiple_of(60_000) => format!("{}m", millis / 60_000),
        _ if millis.is_multiple_of(1000) => format!("{}s", millis / 1000),
        _ => format!("{millis}ms"),
    }
}

/// Formats a duration for display: `999 ms`, `9.9 s`, `2 min 5 s`, `3 h 20 min`.
pub fn spoken_span(span: Duration) -> String {
    let two = |large: u64, large_unit: &str, small: u64, small_unit: &str| match small {
        0 => format!("{large} {large_unit}"),
        _ => format!("{large} {large_unit} {small} {small_unit}"),
    };
    let secs = span.as_secs();
    match secs {
        0 => format!("{} ms", span.as_millis()),
        1..10 => format!("{secs}.{} s", span.subsec_millis() / 100),
        10..60 => format!("{secs} s"),
        60..3600 => two(secs / 60, "min", secs % 60, "s"),
        3600..86_400 => two(secs / 3600, "h", secs / 60 % 60, "min"),
        _ => two(secs / 86_400, "d", secs / 3600 % 24, "h"),
    }
}

/// Milliseconds since 1970-01-01T00:00:00Z on a wall clock or in cluster time. Used for everything
/// that has a date, such as records, schedules and the expiry of tokens.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(transparent)]
pub struct WallTime(pub u64);

impl fmt::Display for WallTime {
    /// Formats the time as RFC 3339, in UTC and with milliseconds.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // A wrong clock can lie beyond the year 9999, where jiff's range ends. The Gregorian
        // calendar repeats every 400 years, so whole cycles are added to the year afterwards.
        const CYCLE_MS: u64 = 146_097 * 86_400_000;
        let within_cycle = SignedDuration::from_millis((self.0 % CYCLE_MS).cast_signed());
        let time = UNIX_EPOCH.saturating_add(within_cycle);
        let year = u64::from(time.year().unsigned_abs()) + self.0 / CYCLE_MS * 400;
        write!(f, "{year:04}{}.{:03}Z", time.strftime("-%m-%dT%H:%M:%S"), self.0 % 1000)
    }
}

impl WallTime {
    /// Parses a date `YYYY-MM-DD` from 1970 to 9999, and returns midnight UTC at its start.
    pub fn of_date(text: &str) -> Option<Self> {
        let shape = |(at, byte): (usize, u8)| {
            if at == 4 || at == 7 { byte == b'-' } else { byte.is_ascii_digit() }
        };
        if text.len() != 10 || !text.bytes().enumerate().all(shape) {
            return None;
        }
        let midnight = DateTime::from(text.parse::<Date>().ok()?);
        u64::try_from(midnight.duration_since(UNIX_EPOCH).as_millis()).ok().map(Self)
    }
}

const UNIX_EPOCH: DateTime = DateTime::constant(1970, 1, 1, 0, 0, 0, 0);

/// Formats a replication lag of `ms` milliseconds, in seconds if it is a whole number of them.
pub fn lag_in_words(ms: u128) -> String {
    if ms.is_multiple_of(1_000) { format!("{}s", ms / 1_000) } else { format!("{ms}ms") }
}

/// Returns `span` in milliseconds, rounded down and saturating at `u64::MAX`.
pub fn whole_ms(span: Duration) -> u64 {
    span.as_millis().try_into().unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wall_time_prints_as_rfc_3339() {
        assert_eq!(WallTime(0).to_string(), "1970-01-01T00:00:00.000Z");
        assert_eq!(WallTime(951_827_696_789).to_string(), "2000-02-29T12:34:56.789Z");
        assert_eq!(WallTime(253_402_300_800_000).to_string(), "10000-01-01T00:00:00.000Z");
    }

    #[test]
    fn date_parses_to_midnight_and_invalid_dates_are_rejected() {
        for day in ["1970-01-01", "2000-02-29", "2026-11-26", "2100-03-01", "9999-12-31"] {
            let at = WallTime::of_date(day).expect("a day");
            assert_eq!(at.to_string(), format!("{day}T00:00:00.000Z"));
        }
        for none in
            ["2026-02-29", "2026-13-01", "1969-12-31", "2026-1-1", "20261126", "", "2026-11-31"]
        {
            assert_eq!(WallTime::of_date(none), None, "{none}");
        }
    }

    #[test]
    fn moment_arithmetic_saturates() {
        assert_eq!(Moment::NEVER + Duration::from_secs(1), Moment::NEVER);
        assert_eq!(Moment::ZERO.since(Moment::NEVER), Duration::ZERO);
    }
}
