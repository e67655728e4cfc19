//! Cron expressions in the format of crontab(5): `MINUTE HOUR DAY MONTH WEEKDAY`.
//!
//! `cronexpr` refuses steps such as `*/90`, so a stored freeze window or drill would never come.

use std::str::FromStr;

use jiff::civil::Date;

/// The range of a cron field and the names of its values.
struct Field {
    name: &'static str,
    least: u32,
    most: u32,
    names: &'static [&'static str],
}

const FIELDS: [Field; 5] = [
    Field { name: "minute", least: 0, most: 59, names: &[] },
    Field { name: "hour", least: 0, most: 23, names: &[] },
    Field { name: "day of the month", least: 1, most: 31, names: &[] },
    Field {
        name: "month",
        least: 1,
        most: 12,
        names: &[
            "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
        ],
    },
    // Both 0 and 7 mean Sunday.
    Field {
        name: "day of the week",
        least: 0,
        most: 7,
        names: &["sun", "mon", "tue", "wed", "thu", "fri", "sat"],
    },
];

/// The short forms of crontab(5) and their expansions.
const SHORT_FORMS: [(&str, &str); 7] = [
    ("@yearly", "0 0 1 1 *"),
    ("@annually", "0 0 1 1 *"),
    ("@monthly", "0 0 1 * *"),
    ("@weekly", "0 0 * * 0"),
    ("@daily", "0 0 * * *"),
    ("@midnight", "0 0 * * *"),
    ("@hourly", "0 * * * *"),
];

/// Expands a short form such as `@weekly` to its five fields, and returns any other text unchanged.
pub(super) fn in_full(text: &str) -> &str {
    let short = SHORT_FORMS.iter().find(|(short, _)| short.eq_ignore_ascii_case(text.trim()));
    short.map_or(text, |(_, full)| full)
}

/// A parsed cron expression.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Cron {
    /// For each field, a bit set of the matching values.
    fields: [u64; 5],
    /// Whether the day-of-month and the day-of-week field each begin with `*`.
    every: [bool; 2],
}

impl Cron {
    /// Returns whether the expression matches this day. If both day fields are restricted, either
    /// may match.
    pub(super) fn falls_on(&self, day: Date) -> bool {
        let has = |field: usize, value: i8| self.fields[field] >> value & 1 == 1;
        let of_month = has(2, day.day());
        let of_week = has(4, day.weekday().to_sunday_zero_offset());
        let day_fits =
            if self.every.contains(&true) { of_month && of_week } else { of_month || of_week };
        has(3, day.month()) && day_fits
    }

    /// Returns the matching times of day as (hour, minute), in order.
    pub(super) fn times(&self) -> impl Iterator<Item = (i8, i8)> {
        let [minutes, hours, ..] = self.fields;
        let of = |set: u64, most: i8| (0..=most).filter(move |value| set >> value & 1 == 1);
        of(hours, 23).flat_map(move |hour| of(minutes, 59).map(move |minute| (hour, minute)))
    }
}

impl FromStr for Cron {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text.trim_start().starts_with('@') {
            let known = SHORT_FORMS.map(|(short, _)| short).join(", ");
            return Err(format!(
                "`{text}` is not a crontab(5) schedule; its short forms are {known}"
            ));
        }
        let parts: Vec<&str> = text.split_whitespace().collect();
        let parts: [&str; 5] = parts.try_into().map_err(|parts: Vec<&str>| {
            format!("has {} fields and not the five MINUTE HOUR DAY MONTH WEEKDAY", parts.len())
        })?;
        let mut fields = [0; 5];
        for ((part, field), set) in parts.iter().zip(&FIELDS).zip(&mut fields) {
            *set = field.read(part)?;
        }
        fields[4] |= fields[4] >> 7 & 1;
        let every = [parts[2].starts_with('*'), parts[4].starts_with('*')];
        Ok(Self { fields, every })
    }
}

impl Field {
    fn read(&self, text: &str) -> Result<u64, String> {
        text.split(',').try_fold(0, |set, part| Ok(set | self.read_part(part)?))
    }

    /// Parses `*`, `3` or `1-5`, each with an optional step as in `*/15`, into a bit set.
    fn read_part(&self, part: &str) -> Result<u64, String> {
        let wrong = |what: &str| format!("`{part}` is no {}: {what}", self.name);
        let (range, step) = part.split_once('/').map_or((part, None), |(a, b)| (a, Some(b)));
        let step = match step.map(str::parse::<u32>) {
            None => 1,
            Some(Ok(step)) if step > 0 => step,
            Some(_) => return Err(wrong("a step is a number above 0")),
        };
        let value = |text: &str| {
            let named = self.names.iter().position(|name| name.eq_ignore_ascii_case(text));
            let named = named.and_then(|at| u32::try_from(at).ok()).map(|at| at + self.least);
            let value = named.or_else(|| text.parse().ok());
            let fits = value.filter(|value| (self.least..=self.most).contains(value));
            fits.ok_or_else(|| wrong(&format!("write {} to {}", self.least, self.most)))
        };
        let (from, to) = match range.split_once('-') {
            _ if range == "*" => (self.least, self.most),
            Some((from, to)) => (value(from)?, value(to)?),
            None if part.contains('/') => (value(range)?, self.most),
            None => (value(range)?, value(range)?),
        };
        if from > to {
            return Err(wrong("it ends before it begins"));
        }
        let steps = (from..=to).step_by(usize::try_from(step).unwrap_or(usize::MAX));
        Ok(steps.fold(0, |set, value| set | 1 << value))
    }
}
