//! Parses times and numbers in the formats that spreadsheets and exports commonly use.

use biplane_model::WallTime;

/// Parses a date with an optional time, as in RFC 3339 or `31.01.2026 12:00`, into Unix seconds.
/// The default time zone is UTC.
pub fn date_time(text: &str) -> Option<f64> {
    let (date, rest) = text.split_at_checked(10)?;
    let date = match date.split('.').collect::<Vec<_>>()[..] {
        [day, month, year] if year.len() == 4 => format!("{year}-{month}-{day}"),
        _ => date.replace(['/', '.'], "-"),
    };
    let midnight = (WallTime::of_date(&date)?.0 / 1_000) as f64;
    if rest.is_empty() {
        return Some(midnight);
    }
    let rest = rest.strip_prefix(['T', 't', ' '])?;
    let end = rest.find(|c: char| !c.is_ascii_digit() && !":.,".contains(c)).unwrap_or(rest.len());
    let (clock, zone) = rest.split_at(end);
    let offset = match zone.trim() {
        "" | "Z" | "z" | "UTC" | "GMT" => 0.0,
        zone => {
            let sign = if zone.starts_with('-') { -1.0 } else { 1.0 };
            let digits = zone.strip_prefix(['+', '-'])?.replace(':', "");
            let (hours, minutes) = digits.split_at_checked(2)?;
            sign * of_day(&format!("{hours}:{minutes:0>2}"))?
        }
    };
    Some(midnight + of_day(clock)? - offset)
}

/// Parses `H:MM` or `H:MM:SS.fff` into seconds since midnight.
fn of_day(clock: &str) -> Option<f64> {
    let mut parts = clock.splitn(3, ':');
    let hours = parts.next()?.parse::<u8>().ok()?;
    let minutes = parts.next()?.parse::<u8>().ok()?;
    let seconds =
        parts.next().map_or(Some(0.0), |part| part.replace(',', ".").parse::<f64>().ok())?;
    (hours < 24 && minutes < 60 && seconds < 61.0)
        .then(|| f64::from(hours) * 3_600.0 + f64::from(minutes) * 60.0 + seconds)
}

/// Returns whether a cell is empty or holds a marker for a missing value, such as `NaN`.
pub(super) fn is_missing(cell: &str) -> bool {
    const WORDS: [&str; 10] =
        ["", "nan", "null", "none", "na", "n/a", "#n/a", "inf", "infinity", "undefined"];
    let word = cell.trim_start_matches(['+', '-', '–']);
    WORDS.iter().any(|known| word.eq_ignore_ascii_case(known))
}

/// The decimal mark of a file. The other character may serve as thousands separator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mark {
    Point,
    Comma,
}

impl Mark {
    /// Infers the decimal mark from a cell. Returns `None` if the cell is ambiguous, like `1,234`.
    pub(super) fn of(cell: &str) -> Option<Self> {
        if !cell.contains(['.', ',']) {
            return None;
        }
        match (Self::Point.number(cell), Self::Comma.number(cell)) {
            (Some(_), None) => Some(Self::Point),
            (None, Some(_)) => Some(Self::Comma),
            _ => None,
        }
    }

    /// Parses a cell as a finite number with this decimal mark.
    pub(super) fn number(self, cell: &str) -> Option<f64> {
        let (decimal, thousands) = if self == Self::Point { ('.', ',') } else { (',', '.') };
        let plain = |text: &str| text.parse().ok().filter(|number: &f64| number.is_finite());
        if !cell.contains(thousands)
            && let Some(number) = plain(cell)
        {
            return Some(number);
        }
        let (sign, digits) = cell.strip_prefix(['-', '−']).map_or(("", cell), |rest| ("-", rest));
        let (whole, fraction) =
            digits.split_once(decimal).map_or((digits, None), |(a, b)| (a, Some(b)));
        let groups: Vec<&str> =
            whole.split([thousands, ' ', '\'', '’', '\u{a0}', '\u{202f}']).collect();
        let grouped = (1..=3).contains(&groups[0].len())
            && !groups[0].starts_with('0')
            && groups[1..]
                .iter()
                .all(|group| group.len() == 3 && group.bytes().all(|byte| byte.is_ascii_digit()));
        let fraction = fraction.map_or_else(String::new, |fraction| format!(".{fraction}"));
        plain(&format!("{sign}{}{fraction}", groups.concat()))
            .filter(|_| groups.len() == 1 || grouped)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn date_time_accepts_common_formats_and_rejects_invalid_ones() {
        for text in [
            "2024-03-01T12:30:00Z",
            "2024-03-01 12:30",
            "01.03.2024 12:30",
            "2024/03/01 12:30:00.000 UTC",
            "2024-03-01t14:00:00+01:30",
            "2024-03-01T07:30:00-0500",
            "2024-03-01 13:30:00+01",
        ] {
            assert_eq!(date_time(text), Some(1_709_296_200.0), "{text}");
        }
        assert_eq!(date_time("1970-01-02"), Some(86_400.0));
        for text in
            ["01/03/2024", "2024-02-30", "2024-03-01T25:00", "2024-03-01 1:00 PM", "2024-03-0é"]
        {
            assert_eq!(date_time(text), None, "{text}");
        }
    }

    #[test]
    fn number_is_parsed_with_the_given_decimal_mark() {
        for (cell, point, comma) in [
            ("-1.5e3", Some(-1_500.0), None),
            ("1,5E-3", None, Some(0.001_5)),
            ("1,234", Some(1_234.0), Some(1.234)),
            ("0.125", Some(0.125), None),
            ("1.234,5", None, Some(1_234.5)),
            ("−1 234.5", Some(-1_234.5), None),
            ("1e999", None, None),
            ("12 ms", None, None),
        ] {
            assert_eq!(
                (Mark::Point.number(cell), Mark::Comma.number(cell)),
                (point, comma),
                "{cell}"
            );
        }
    }
}
