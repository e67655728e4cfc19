//! Sets of time spans.

/// Half-open spans `from..to` in milliseconds. They are sorted and non-empty, and neither overlap
/// nor touch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Spans(Vec<(u64, u64)>);

impl FromIterator<(u64, u64)> for Spans {
    /// Builds the union of the given spans, which may be unsorted and may overlap.
    fn from_iter<I: IntoIterator<Item = (u64, u64)>>(spans: I) -> Self {
        let mut all: Vec<_> = spans.into_iter().filter(|(from, to)| from < to).collect();
        all.sort();
        let mut merged: Vec<(u64, u64)> = Vec::new();
        for (from, to) in all {
            match merged.last_mut() {
                Some(last) if from <= last.1 => last.1 = last.1.max(to),
                _ => merged.push((from, to)),
            }
        }
        Self(merged)
    }
}

impl Spans {
    /// Records whether a condition holds from `at` on. Times must not decrease. An open span ends
    /// at `u64::MAX`.
    pub(super) fn set(&mut self, at: u64, on: bool) {
        match self.0.last_mut() {
            Some((from, u64::MAX)) if !on && at <= *from => drop(self.0.pop()),
            Some((_, to @ u64::MAX)) if !on => *to = at,
            Some((_, to)) if on && *to >= at => *to = u64::MAX,
            _ if on => self.0.push((at, u64::MAX)),
            _ => {}
        }
    }

    /// Returns the times that are in at least `count` of the sets.
    pub(super) fn in_at_least<'a>(count: usize, sets: impl IntoIterator<Item = &'a Self>) -> Self {
        let edges = sets.into_iter().flat_map(Self::iter);
        let mut edges: Vec<_> = edges.flat_map(|(from, to)| [(from, true), (to, false)]).collect();
        edges.sort();
        let mut found = Self::default();
        let mut depth = 0_usize;
        for (at, begins) in edges {
            depth = if begins { depth + 1 } else { depth - 1 };
            found.set(at, depth >= count.max(1));
        }
        found
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (u64, u64)> + '_ {
        self.0.iter().copied()
    }

    pub(super) fn last(&self) -> Option<(u64, u64)> {
        self.0.last().copied()
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the span that contains this time.
    pub(super) fn around(&self, at: u64) -> Option<(u64, u64)> {
        let place = self.0.partition_point(|span| span.0 <= at).checked_sub(1)?;
        Some(self.0[place]).filter(|(_, to)| at < *to)
    }

    /// Returns whether one span contains all of `from..to`.
    pub(super) fn covers(&self, from: u64, to: u64) -> bool {
        self.around(from).is_some_and(|span| to <= span.1)
    }

    pub(super) fn contains(&self, at: u64) -> bool {
        self.around(at).is_some()
    }

    /// Returns the set with each span extended by `ms` at both ends.
    pub(super) fn widened(&self, ms: u64) -> Self {
        self.iter().map(|(from, to)| (from.saturating_sub(ms), to.saturating_add(ms))).collect()
    }

    pub(super) fn or(&self, other: &Self) -> Self {
        self.iter().chain(other.iter()).collect()
    }

    pub(super) fn and(&self, other: &Self) -> Self {
        Self::in_at_least(2, [self, other])
    }

    pub(super) fn without(&self, other: &Self) -> Self {
        let starts = std::iter::once(0).chain(other.iter().map(|(_, to)| to));
        let ends = other.iter().map(|(from, _)| from).chain([u64::MAX]);
        self.and(&starts.zip(ends).collect())
    }
}

#[cfg(test)]
mod tests {
    use biplane_model::bits::mix;

    use super::*;

    #[test]
    fn set_operations_match_pointwise_evaluation() {
        for seed in 0..300 {
            let drawn = |set: u64| -> Vec<(u64, u64)> {
                let number = |nth| mix(seed * 100 + set * 20 + nth);
                (0..4)
                    .map(|nth| (number(nth) % 40, number(nth) % 40 + number(nth + 9) % 9))
                    .collect()
            };
            let lists = [0, 1, 2].map(drawn);
            let [a, b, c] = lists.clone().map(Spans::from_iter);
            let results = [a.or(&b), a.and(&b), a.without(&b), Spans::in_at_least(2, [&a, &b, &c])];
            for at in 0..50 {
                let has = |list: &Vec<_>| list.iter().any(|(from, to)| (*from..*to).contains(&at));
                let [a, b, c] = lists.each_ref().map(has);
                let wanted = [a || b, a && b, a && !b, (a && b) || (c && (a || b))];
                assert_eq!(results.each_ref().map(|set| set.contains(at)), wanted, "{seed} {at}");
            }
            for result in results {
                assert_eq!(result, result.iter().collect(), "{seed}: spans are merged");
            }
        }
    }
}
