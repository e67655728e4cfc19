//! Parses durations such as `500ms`, `1.5s`, `1h30m` or `2 hours`.
//!
//! `jiff` refuses `1.5d` and `1H`, which configuration files may contain.

use std::time::Duration;

/// The lower-case spellings of each unit, with its length in nanoseconds. The longest unit comes
/// first.
const UNITS: &[(&[&str], u64)] = &[
    (&["d", "day", "days"], 86_400_000_000_000),
    (&["h", "hr", "hrs", "hour", "hours"], 3_600_000_000_000),
    (&["m", "min", "mins", "minute", "minutes"], 60_000_000_000),
    (&["s", "sec", "secs", "second", "seconds"], 1_000_000_000),
    (&["ms", "msec", "msecs", "millisecond", "milliseconds"], 1_000_000),
];
/// Maximum number of decimal places in a duration.
const DIGITS: usize = 9;

/// Parses a duration of whole milliseconds, written as numbers with units, longest unit first.
///
/// Returns `None` if the text is invalid or ambiguous, like a number without a unit, or `1M`, which
/// means a month elsewhere.
pub fn duration(text: &str) -> Option<Duration> {
    let mut rest = text.trim();
    let mut nanos = 0_u64;
    let mut next_unit = 0;
    while !rest.is_empty() {
        let end = rest.find(|c: char| !c.is_ascii_digit() && c != '.')?;
        let (number, after) = rest.split_at(end);
        let after = after.trim_start();
        let end = after.find(|c: char| !c.is_ascii_alphabetic()).unwrap_or(after.len());
        let (word, after) = after.split_at(end);
        let (at, length) = unit(word).filter(|(at, _)| *at >= next_unit)?;
        nanos = nanos.checked_add(multiply_decimal(number, length)?)?;
        next_unit = at + 1;
        rest = after.trim_start();
    }
    let whole = next_unit > 0 && nanos.is_multiple_of(1_000_000);
    whole.then(|| Duration::from_nanos(nanos))
}

/// Returns the index of a unit in `UNITS`, and its length.
fn unit(word: &str) -> Option<(usize, u64)> {
    if word == "M" {
        return None;
    }
    let word = word.to_ascii_lowercase();
    let at = UNITS.iter().position(|(words, _)| words.contains(&word.as_str()))?;
    Some((at, UNITS[at].1))
}

/// Multiplies `length` by a decimal number such as `1.5`. Returns `None` unless the result is an
/// exact `u64`.
fn multiply_decimal(number: &str, length: u64) -> Option<u64> {
    let (whole, part) = number.split_once('.').unwrap_or((number, "0"));
    if part.is_empty() || part.len() > DIGITS {
        return None;
    }
    let whole = whole.parse::<u64>().ok()?.checked_mul(length)?;
    let scale = 10_u128.pow(u32::try_from(part.len()).ok()?);
    let part = u128::from(part.parse::<u64>().ok()?) * u128::from(length);
    let part = part.is_multiple_of(scale).then_some(part / scale)?;
    whole.checked_add(u64::try_from(part).ok()?)
}

#[cfg(test)]
mod tests {
    use biplane_model::span_words;
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn common_duration_spellings_are_accepted() {
        for (text, millis) in [
            ("200ms", 200),
            ("0s", 0),
            ("1.5s", 1_500),
            ("0.5h", 1_800_000),
            ("1h30m", 5_400_000),
            ("1h 30m", 5_400_000),
            ("1d2h3m4s5ms", 93_784_005),
            ("500 ms", 500),
            ("1min", 60_000),
            ("30sec", 30_000),
            ("2 hours", 7_200_000),
            ("1 day", 86_400_000),
            ("1H", 3_600_000),
            ("10S", 10_000),
            (" 5s\u{a0}", 5_000),
        ] {
            assert_eq!(duration(text), Some(Duration::from_millis(millis)), "{text}");
        }
    }

    #[test]
    fn ambiguous_or_malformed_durations_are_rejected() {
        for text in [
            "",
            " ",
            "5",
            "1M",
            "s",
            "-1s",
            "+1s",
            "1,5s",
            "1.s",
            ".5s",
            "1.2.3s",
            "1m1h",
            "1s1s",
            "1us",
            "0.5ms",
            "1.0005s",
            "1e3s",
            "٣s",
            "1 s 2",
            "2w",
            "99999999999999999999s",
            "300000000000d",
            "1.0000000001h",
        ] {
            assert_eq!(duration(text), None, "{text}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(500))]

        #[test]
        fn formatted_durations_round_trip(millis in 0_u64..100_000_000_000) {
            let span = Duration::from_millis(millis);
            prop_assert_eq!(duration(&span_words(span)), Some(span));
        }

        #[test]
        fn arbitrary_text_never_panics(text in "[0-9.a-zA-Z \u{a0}é]{0,40}") {
            let _ = duration(&text);
        }
    }
}
