//! Latency on a logarithmic scale, where a difference is a ratio.

/// One bucket on the scale. Eight make a doubling, so each is 9 % wide.
pub(super) const BUCKET: i64 = 1 << 16;
/// One doubling on the scale.
pub(super) const DOUBLING: i64 = 8 * BUCKET;

/// The level of a number: its binary logarithm in [`DOUBLING`]s. Zero counts as one.
pub(super) fn level(number: u64) -> i64 {
    let whole = number.max(1).ilog2();
    // From 1 to 2, with 31 binary places. Each squaring yields the next place of the logarithm.
    let mut rest = (number.max(1) << (63 - whole)) >> 32;
    let mut level = i64::from(whole) * DOUBLING;
    for place in 1..=12 {
        rest = (rest * rest) >> 31;
        if rest >> 32 != 0 {
            rest >>= 1;
            level += DOUBLING >> place;
        }
    }
    level
}

/// The number at a level, to within 0.05 %. Levels past either end of the scale count as that end.
pub(super) fn number(level: i64) -> u64 {
    let level = level.clamp(0, 64 * DOUBLING - 1);
    let (whole, part) = (level / DOUBLING, level % DOUBLING);
    // A cubic through 2^x for x from 0 to 1, with 16 binary places.
    let power =
        [14_824, 45_555, 65_536].iter().fold(5_157, |sum, term| term + sum * part / DOUBLING);
    let rounded = ((i128::from(power) << whole) + (1 << 15)) >> 16;
    u64::try_from(rounded).unwrap_or(u64::MAX)
}

/// A level, or a difference of levels, as it is stored.
pub(super) fn stored(level: i64) -> i32 {
    i32::try_from(level).unwrap_or(if level < 0 { i32::MIN } else { i32::MAX })
}

/// Moves a stored mean one step of so many towards a value.
pub(super) fn follow(mean: &mut i32, value: i64, steps: u16) {
    *mean = stored(i64::from(*mean) + (value - i64::from(*mean)) / i64::from(steps.max(1)));
}

/// `a - b`, or the nearest number that fits.
pub(super) fn difference(a: u64, b: u64) -> i64 {
    a.checked_signed_diff(b).unwrap_or(if a > b { i64::MAX } else { i64::MIN })
}
