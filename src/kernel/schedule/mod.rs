//! Schedules (F1): when something is done by itself, by the calendar of a time zone.
//!
//! The rules of time zones change with the version of this program. So who leads says when it is time, and the log holds that
//! moment; no member finds it out for itself as it applies an entry.

mod cron;

#[cfg(test)]
mod tests;

use cron::Cron;
use jiff::civil::{Date, DateTime};
use jiff::tz::{TimeZone, TimeZoneDatabase};
use jiff::{Timestamp, ToSpan as _};
use serde::{Deserialize, Serialize};

use crate::domain::{Reason, WallTime, reasons};

/// So far ahead the next time is looked for: the 29th of February may be eight years away.
const DAYS_AHEAD: usize = 9 * 366;

/// A part of the calendar, by the clocks of the schedule's time zone: `2026-12-20`, or `2026-12-20T18:00`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Window {
    /// From here on.
    pub from: String,
    /// Until here; a day without a time does not belong to it.
    pub to: String,
}

/// When, as a person wrote it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Written {
    /// `MINUTE HOUR DAY MONTH WEEKDAY`.
    pub at: String,
    /// The name of a time zone, as IANA has them.
    pub zone: String,
    /// Only in these, if there are any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub only: Vec<Window>,
    /// Not in these.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub except: Vec<Window>,
}

/// The five fields that a short form such as `@weekly` stands for; any other text as it is. Members of every version read the fields.
pub fn in_full(at: &str) -> &str {
    cron::in_full(at)
}

/// What of a schedule cannot be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unusable {
    /// The key: `at`, `zone`, `only` or `except`.
    pub key: &'static str,
    /// What is wrong.
    pub what: String,
}

/// When, as a calendar tells it.
#[derive(Clone, Debug)]
pub struct Schedule {
    cron: Cron,
    zone: TimeZone,
    only: Vec<(DateTime, DateTime)>,
    except: Vec<(DateTime, DateTime)>,
}

impl Schedule {
    /// What was written.
    ///
    /// # Errors
    /// Every part that cannot be used, or that names no time at all.
    pub fn read(written: &Written) -> Result<Self, Vec<Unusable>> {
        let Written { at, zone, only, except } = written;
        let mut faults = Vec::new();
        let mut note = |key: &'static str, what: String| faults.push(Unusable { key, what });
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
            return Err(vec![Unusable { key: "at", what }]);
        }
        Ok(schedule)
    }

    /// The first time after this one. A time that clocks skip in spring is as much later as they skip; one that comes twice in
    /// autumn is the first of the two.
    pub fn next(&self, after: WallTime) -> Option<WallTime> {
        let now = Timestamp::from_millisecond(i64::try_from(after.0).ok()?).ok()?;
        // Skipped times of the day before may be later than this.
        let first = now.to_zoned(self.zone.clone()).date().yesterday().ok()?;
        first.series(1.day()).take(DAYS_AHEAD).filter(|day| self.cron.falls_on(*day)).find_map(
            |day| {
                let times =
                    self.cron.times().filter_map(|(hour, minute)| self.moment(day, hour, minute));
                times.filter(|at| *at > after).min()
            },
        )
    }

    fn moment(&self, day: Date, hour: i8, minute: i8) -> Option<WallTime> {
        let zoned = day.at(hour, minute, 0, 0).to_zoned(self.zone.clone()).ok()?;
        u64::try_from(zoned.timestamp().as_millisecond()).ok().map(WallTime)
    }

    /// Why nothing is done at this time though the schedule names it, in words.
    pub fn barred(&self, at: WallTime) -> Option<Reason> {
        let local = Timestamp::from_millisecond(i64::try_from(at.0).ok()?).ok()?;
        let local = local.to_zoned(self.zone.clone()).datetime();
        let within = |window: &&(DateTime, DateTime)| (window.0..window.1).contains(&local);
        if let Some((from, to)) = self.except.iter().find(within) {
            return Some(reasons::schedule_excepted(&short(*from), &short(*to)));
        }
        let outside = !self.only.is_empty() && !self.only.iter().any(|window| within(&window));
        outside.then(reasons::schedule_outside_windows)
    }

    /// A time as the clocks of its zone show it.
    pub fn local(&self, at: WallTime) -> String {
        let zoned = i64::try_from(at.0).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
        let zoned = zoned.map(|at| at.to_zoned(self.zone.clone()));
        zoned.map_or_else(|| at.to_string(), |at| at.strftime("%a %Y-%m-%d %H:%M %Z").to_string())
    }
}

/// Without the seconds, and without midnight.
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
        let (begins, ends) = (read(from)?, read(to)?);
        if begins < ends { Ok((begins, ends)) } else { Err(format!("{to} is not after {from}")) }
    };
    written.iter().map(window).collect()
}
