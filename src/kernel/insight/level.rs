//! A logarithmic scale for latency. A value on it is called a level, and a difference of levels is
//! a ratio of latencies.

/// Size of one bucket on the logarithmic latency scale. Eight buckets make a doubling, so each is
/// 9 % wide.
pub(super) const BUCKET: i64 = 1 << 16;
/// Size of one doubling on the logarithmic latency scale.
pub const DOUBLING: i64 = 8 * BUCKET;

/// Returns the level of `number`: its binary logarithm times [`DOUBLING`]. Zero is treated as one.
pub fn level(number: u64) -> i64 {
    let whole = number.max(1).ilog2();
    // The mantissa, from 1 to 2 with 31 fractional bits. Each squaring yields one more bit of the
    // logarithm.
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

/// The inverse of `level`, accurate to 0.05 %. Levels outside the scale are clamped.
pub fn from_level(level: i64) -> u64 {
    let level = level.clamp(0, 64 * DOUBLING - 1);
    let whole = level / DOUBLING;
    let part = level % DOUBLING;
    // A cubic approximation of 2^x for x from 0 to 1, with 16 fractional bits.
    let power =
        [14_824, 45_555, 65_536].iter().fold(5_157, |sum, term| term + sum * part / DOUBLING);
    let rounded = ((i128::from(power) << whole) + (1 << 15)) >> 16;
    u64::try_from(rounded).unwrap_or(u64::MAX)
}

/// Converts a level, or a difference of levels, to `i32` for storage, saturating.
pub(super) fn stored(level: i64) -> i32 {
    i32::try_from(level).unwrap_or(if level < 0 { i32::MIN } else { i32::MAX })
}

/// Updates a moving average: moves `mean` by 1/`steps` of its distance to `value`.
pub(super) fn update_mean(mean: &mut i32, value: i64, steps: u16) {
    *mean = stored(i64::from(*mean) + (value - i64::from(*mean)) / i64::from(steps.max(1)));
}

/// Returns `a - b`, saturating at the bounds of `i64`.
pub(super) fn difference(a: u64, b: u64) -> i64 {
    a.checked_signed_diff(b).unwrap_or(if a > b { i64::MAX } else { i64::MIN })
}
