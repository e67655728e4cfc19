//! Brings numbers of any size to the whole numbers that the kernel's rules take, and back.

/// The largest value is scaled to this whole number.
const FULL: f64 = 4e18;

/// One factor for a set of numbers. The rules give the same results at any factor.
#[derive(Clone, Copy, Debug)]
pub(super) struct Scale {
    largest: f64,
}

impl Scale {
    /// For finite numbers. Those above 10^12 times the median count as that, so that a freak value leaves the others apart.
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

    /// The number again, to six digits.
    pub(super) fn back(self, whole: i64) -> f64 {
        rounded(whole as f64 / FULL * self.largest, 6)
    }
}

/// Rounds to `digits` significant digits.
pub(super) fn rounded(number: f64, digits: usize) -> f64 {
    let text = format!("{number:.*e}", digits - 1);
    text.parse().ok().filter(|short: &f64| short.is_finite()).unwrap_or(number)
}
