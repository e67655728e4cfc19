//! Converts floats of any magnitude to the integers that the kernel's anomaly detection rules take,
//! and back.

/// The integer to which the largest value is scaled.
const FULL: f64 = 4e18;

/// A common scale factor for a set of numbers. The rules give the same results at any factor.
#[derive(Clone, Copy, Debug)]
pub(super) struct Scale {
    largest: f64,
}

impl Scale {
    /// Chooses a scale for finite numbers. Values are capped at 10^12 times the median, so that an
    /// outlier cannot erase the differences between the others.
    pub(super) fn of(numbers: impl Iterator<Item = f64>) -> Self {
        let mut sizes: Vec<f64> = numbers.map(f64::abs).filter(|size| *size > 0.0).collect();
        sizes.sort_unstable_by(f64::total_cmp);
        Self {
            largest: sizes.last().map_or(1.0, |largest| largest.min(sizes[sizes.len() / 2] * 1e12)),
        }
    }

    pub(super) fn whole(self, number: f64) -> i64 {
        ((number / self.largest).clamp(-1.0, 1.0) * FULL).round() as i64
    }

    /// Converts a scaled integer back, rounded to six significant digits.
    pub(super) fn back(self, whole: i64) -> f64 {
        rounded(whole as f64 / FULL * self.largest, 6)
    }
}

/// Rounds to `digits` significant digits.
pub(super) fn rounded(number: f64, digits: usize) -> f64 {
    let text = format!("{number:.*e}", digits - 1);
    text.parse().ok().filter(|short: &f64| short.is_finite()).unwrap_or(number)
}
