//! Parses times and numbers in the formats that spreadsheets and exports commonly use.

use jiff::fmt::temporal::Pieces;
use jiff::tz::Offset;

/// Parses a date with an optional time, as in RFC 3339 or `31.01.2026 12:00`, into Unix seconds.
/// The default time zone is UTC.
pub fn date_time(text: &str) -> Option<f64> {
    let (date, rest) = text.split_at_checked(10)?;
    let date = match date.split('.').collect::<Vec<_>>()[..] {
        [day, month, year] if year.len() == 4 => format!("{year}-{month}-{day}"),
        _ => date.replace(['/', '.'], "-"),
    };
    let clock = if rest.is_empty() { "00:00" } else { rest.strip_prefix(['T', 't', ' '])? };
    let end = clock.find(|c: char| !c.is_ascii_digit() && c != ':').unwrap_or(clock.len());
    let (clock, rest) = clock.split_at(end);
    // Spreadsheets leave out leading zeros.
    let clock = Vec::from_iter(clock.split(':').map(|part| format!("{part:0>2}"))).join(":");
    let zone = rest.trim_start_matches(|c: char| c.is_ascii_digit() || ".,".contains(c));
    // `jiff` takes at most nanoseconds.
    let fraction = &rest[..(rest.len() - zone.len()).min(".123456789".len())];
    let zone = zone.trim().trim_end_matches("UTC").trim_end_matches("GMT");
    let text = format!("{date}T{clock}{fraction}{zone}");
    let pieces = Pieces::parse(&text).ok()?;
    // A zone's name, as in `12:00[Europe/Berlin]`, must not be read as UTC.
    if !clock.contains(':') || pieces.time_zone_annotation().is_some() {
        return None;
    }
    let offset = pieces.to_numeric_offset().unwrap_or(Offset::UTC);
    let time = offset.to_timestamp(pieces.date().to_datetime(pieces.time()?)).ok()?;
    Some(time.as_duration().as_secs_f64())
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
        assert_eq!(date_time("01.01.1970 1:00:00,5"), Some(3_600.5));
        assert_eq!(date_time("1970-01-01 0:1:2.5000000000"), Some(62.5));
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
