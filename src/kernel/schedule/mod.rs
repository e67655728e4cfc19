//! Schedules: cron expressions evaluated in a time zone.
//!
//! The bundled time zone rules differ between versions of this program. So the leader decides when
//! a schedule is due and logs that time. Controllers never compute it while they apply an entry.

mod cron;

#[cfg(test)]
mod tests;

use biplane_model::{Reason, WallTime, reasons};
use cron::Cron;
use jiff::civil::{Date, DateTime};
use jiff::tz::{TimeZone, TimeZoneDatabase};
use jiff::{Timestamp, ToSpan as _};
use serde::{Deserialize, Serialize};

/// Number of days searched for the next time of a schedule. The next 29 February can be eight years
/// away.
const DAYS_AHEAD: usize = 9 * 366;

/// A date range in the schedule's time zone. Each bound is written as `2026-12-20` or
/// `2026-12-20T18:00`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Window {
    /// Start of the range, inclusive.
    pub from: String,
    /// End of the range, exclusive. A date without a time excludes that whole day.
    pub to: String,
}

/// A schedule as written in the configuration, before parsing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduleSpec {
    /// A cron expression: `MINUTE HOUR DAY MONTH WEEKDAY`.
    pub at: String,
    /// An IANA time zone name.
    pub zone: String,
    /// If not empty, the schedule applies only within these ranges.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub only: Vec<Window>,
    /// Ranges in which the schedule does not apply.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub except: Vec<Window>,
}

/// Expands a short form such as `@weekly` to its five fields, and returns any other text unchanged.
/// Controllers of every version can read the five fields.
pub fn in_full(at: &str) -> &str {
    cron::in_full(at)
}

/// An error in one key of a schedule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScheduleError {
    /// The key: `at`, `zone`, `only` or `except`.
    pub key: &'static str,
    /// The error message.
    pub what: String,
}

/// A parsed schedule.
#[derive(Clone, Debug)]
pub struct Schedule {
    cron: Cron,
    zone: TimeZone,
    only: Vec<(DateTime, DateTime)>,
    except: Vec<(DateTime, DateTime)>,
}

impl Schedule {
    /// Parses a schedule.
    ///
    /// # Errors
    ///
    /// Returns an error for every invalid key, or for an expression that never matches.
    pub fn read(written: &ScheduleSpec) -> Result<Self, Vec<ScheduleError>> {
        let ScheduleSpec { at, zone, only, except } = written;
        let mut faults = Vec::new();
        let mut note = |key: &'static str, what: String| faults.push(ScheduleError { key, what });
        let cron: Option<Cron> = at.parse().map_err(|what| note("at", what)).ok();
        let zone = TimeZoneDatabase::bundled().get(zone).map_err(|_| {
            let what =
                format!("`{zone}` is not a time zone: write UTC, or a name such as Europe/Berlin");
            note("zone", what);
        });
        let only = windows(only).map_err(|what| note("only", what));
        let except = windows(except).map_err(|what| note("except", what));
        let (Some(cron), Ok(zone), Ok(only), Ok(except)) = (cron, zone, only, except) else {
            return Err(faults);
        };
        let schedule = Self { cron, zone, only, except };
        if schedule.next(WallTime(0)).is_none() {
            let what = format!("`{at}` never comes: no month has that day");
            return Err(vec![ScheduleError { key: "at", what }]);
        }
        Ok(schedule)
    }

    /// Returns the first scheduled time after `after`. A local time that is skipped in spring moves
    /// later by the length of the gap. A local time that occurs twice in autumn matches only the
    /// first time.
    pub fn next(&self, after: WallTime) -> Option<WallTime> {
        let now = Timestamp::from_millisecond(i64::try_from(after.0).ok()?).ok()?;
        // A skipped time of the previous day may have moved past `after`.
        let first = now.to_zoned_datetime(self.zone.clone()).date().yesterday().ok()?;
        first.series(1.day()).take(DAYS_AHEAD).filter(|day| self.cron.falls_on(*day)).find_map(
            |day| {
                let times =
                    self.cron.times().filter_map(|(hour, minute)| self.moment(day, hour, minute));
                times.filter(|at| *at > after).min()
            },
        )
    }

    fn moment(&self, day: Date, hour: i8, minute: i8) -> Option<WallTime> {
        let zoned = day.at(hour, minute, 0, 0).to_zoned_datetime(self.zone.clone()).ok()?;
        u64::try_from(zoned.timestamp().as_millisecond()).ok().map(WallTime)
    }

    /// Returns why `only` or `except` rules out this time, or `None` if it is allowed.
    pub fn barred(&self, at: WallTime) -> Option<Reason> {
        let local = Timestamp::from_millisecond(i64::try_from(at.0).ok()?).ok()?;
        let local = local.to_zoned_datetime(self.zone.clone()).datetime();
        let within = |window: &&(DateTime, DateTime)| (window.0..window.1).contains(&local);
        if let Some((from, to)) = self.except.iter().find(within) {
            return Some(reasons::schedule_excepted(&short(*from), &short(*to)));
        }
        let outside = !self.only.is_empty() && !self.only.iter().any(|window| within(&window));
        outside.then(reasons::schedule_outside_windows)
    }

    /// Formats a time in the schedule's time zone.
    pub fn local(&self, at: WallTime) -> String {
        let zoned = i64::try_from(at.0).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
        let zoned = zoned.map(|at| at.to_zoned_datetime(self.zone.clone()));
        zoned.map_or_else(|| at.to_string(), |at| at.strftime("%a %Y-%m-%d %H:%M %Z").to_string())
    }
}

/// Formats a time without seconds, and as a bare date at midnight.
fn short(at: DateTime) -> String {
    let midnight = at.time() == jiff::civil::Time::midnight();
    at.strftime(if midnight { "%Y-%m-%d" } else { "%Y-%m-%dT%H:%M" }).to_string()
}

fn windows(written: &[Window]) -> Result<Vec<(DateTime, DateTime)>, String> {
    let read = |text: &str| {
        let day = || text.parse::<Date>().map(|day| day.at(0, 0, 0, 0));
        let at = if text.contains('T') { text.parse() } else { day() };
        at.map_err(|_| format!("`{text}` is not a date: write 2026-12-20, or 2026-12-20T18:00"))
    };
    let window = |Window { from, to }: &Window| {
        let begins = read(from)?;
        let ends = read(to)?;
        if begins < ends { Ok((begins, ends)) } else { Err(format!("{to} is not after {from}")) }
    };
    written.iter().map(window).collect()
}
