//! Pure functions that format text and durations.

use std::time::Duration;

use biplane_model::legible::one_line;
pub(crate) use biplane_model::legible::wrapped;

/// Joins items with commas.
pub(crate) fn listed(items: impl IntoIterator<Item = impl ToString>) -> String {
    Vec::from_iter(items.into_iter().map(|it| it.to_string())).join(", ")
}
use biplane_model::spoken_span;

/// Returns untrusted text as one line, without control characters that could affect a terminal.
pub(crate) fn printable(text: &str) -> String {
    one_line(text)
}

/// Formats a duration: `0 ms`, `85 ms`, `1.2 s`, `45 s`, `2 min 5 s`, `3 h 20 min`, `2 d 4 h`.
pub(crate) fn duration(duration: Duration) -> String {
    spoken_span(duration)
}

/// Formats milliseconds like [`duration`].
pub(crate) fn millis(millis: u64) -> String {
    duration(Duration::from_millis(millis))
}

/// Formats signed milliseconds like [`duration`]: `+0 ms`, `-400 d`.
pub(crate) fn offset(ms: i64) -> String {
    format!("{}{}", if ms < 0 { '-' } else { '+' }, millis(ms.unsigned_abs()))
}

/// Formats microseconds like [`duration`], with one decimal below ten milliseconds: `1.5 ms`.
pub(crate) fn micros(us: u64) -> String {
    if us < 10_000 {
        return format!("{}.{} ms", us / 1_000, us / 100 % 10);
    }
    millis(us / 1_000)
}

pub(crate) const fn yes_no(yes: bool) -> &'static str {
    if yes { "yes" } else { "no" }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_have_a_sign_and_a_suitable_unit() {
        assert_eq!([0, -40, 400 * 86_400_000].map(offset), ["+0 ms", "-40 ms", "+400 d"]);
    }

    #[test]
    fn durations_are_formatted_in_suitable_units() {
        let cases = [
            (0, "0 ms"),
            (999, "999 ms"),
            (1_000, "1.0 s"),
            (9_999, "9.9 s"),
            (59_999, "59 s"),
            (60_000, "1 min"),
            (125_000, "2 min 5 s"),
            (3_600_000, "1 h"),
            (12_000_000, "3 h 20 min"),
            (187_200_000, "2 d 4 h"),
        ];
        for (given, text) in cases {
            assert_eq!(millis(given), text);
        }
    }
}
