//! Stable sorting with one copy of the algorithm. The standard sort is compiled again for each type and each comparison.

use std::cmp::Ordering;

/// Sorts a slice as the standard `sort` methods do. Those are faster for long lists of numbers.
pub trait Order<T> {
    /// Like `sort_by`.
    fn order_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// Like `sort_by_key`.
    fn order_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.order_by(|one, other| key(one).cmp(&key(other)));
    }

    /// Like `sort`.
    fn order(&mut self)
    where
        T: Ord,
    {
        self.order_by(T::cmp);
    }
}

impl<T> Order<T> for [T] {
    fn order_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        for (one, other) in swaps(self.len(), &mut |one, other| compare(&self[one], &self[other])) {
            self.swap(one, other);
        }
    }
}

/// The swaps that sort so many items: fewer than one for each.
fn swaps(len: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<(usize, usize)> {
    let mut swaps = Vec::new();
    if (1..len).all(|at| compare(at - 1, at).is_le()) {
        return swaps;
    }
    let mut source: Vec<usize> = (0..len).collect();
    source.sort_by(|one, other| compare(*one, *other));
    for start in 0..len {
        // The item of `start` travels along its cycle, and leaves each place with its final item.
        let mut at = start;
        loop {
            let next = std::mem::replace(&mut source[at], at);
            if next == start {
                break;
            }
            swaps.push((at, next));
            at = next;
        }
    }
    swaps
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_short_list_gets_the_order_of_the_standard_sort() {
        for len in 0..=6 {
            for digits in 0..5_u32.pow(len) {
                let mut ours: Vec<_> =
                    (0..len).map(|at| (digits / 5_u32.pow(at) % 5, at)).collect();
                let mut standard = ours.clone();
                ours.order_by_key(|(key, _)| *key);
                standard.sort_by_key(|(key, _)| *key);
                assert_eq!(ours, standard);
            }
        }
    }
}
