//! A sequence in short vectors, so that an insertion or a removal moves few items.

/// Items in a full run. Inserting into a full run splits it in two.
const FULL: usize = 64;
/// Neighbours with no more items than this, together, become one run.
const HALF: usize = FULL / 2;

/// Where an item is, or would be inserted. Valid until the sequence changes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Position {
    pub(super) run: usize,
    pub(super) at: usize,
}

/// No run is empty, and any two neighbours hold more than [`HALF`] items. So the number of runs
/// follows the number of items, whatever was inserted and removed before.
#[derive(Debug)]
pub(super) struct Runs<T> {
    runs: Vec<Vec<T>>,
    len: usize,
}

/// The derive would compile the much longer `Vec::clone` twice for each type of map.
impl<T: Clone> Clone for Runs<T> {
    fn clone(&self) -> Self {
        let (mut runs, mut rest) = (Vec::with_capacity(self.runs.len()), self.runs());
        while let [run, after @ ..] = rest {
            let (mut copy, mut items) = (Vec::with_capacity(run.len()), run.as_slice());
            while let [item, after @ ..] = items {
                _ = copy.insert_mut(copy.len(), item.clone());
                items = after;
            }
            _ = runs.insert_mut(runs.len(), copy);
            rest = after;
        }
        Self { runs, len: self.len }
    }
}

impl<T> Runs<T> {
    pub(super) const fn new() -> Self {
        Self { runs: Vec::new(), len: 0 }
    }

    pub(super) const fn len(&self) -> usize {
        self.len
    }

    pub(super) fn runs(&self) -> &[Vec<T>] {
        &self.runs
    }

    /// For changing items in place. The caller must not change the length of a run.
    pub(super) fn runs_mut(&mut self) -> &mut [Vec<T>] {
        &mut self.runs
    }

    pub(super) fn into_runs(self) -> Vec<Vec<T>> {
        self.runs
    }

    /// The position after the last item.
    pub(super) fn end(&self) -> Position {
        match self.runs() {
            [] => Position::default(),
            [before @ .., last] => Position { run: before.len(), at: last.len() },
        }
    }

    pub(super) fn last(&self) -> Option<&T> {
        self.runs.last()?.last()
    }

    pub(super) fn get(&self, Position { run, at }: Position) -> &T {
        &self.runs()[run].as_slice()[at]
    }

    pub(super) fn get_mut(&mut self, Position { run, at }: Position) -> &mut T {
        &mut self.runs_mut()[run].as_mut_slice()[at]
    }

    pub(super) fn insert(&mut self, Position { mut run, mut at }: Position, item: T) -> &mut T {
        if self.len == 0 {
            self.runs = Vec::with_capacity(1);
            // Most maps have an entry for each of two planes.
            self.runs.insert(0, Vec::with_capacity(2));
        } else if self.runs()[run].len() == FULL {
            let upper = self.runs_mut()[run].split_off(HALF);
            self.runs.insert(run + 1, upper);
            if at > HALF {
                (run, at) = (run + 1, at - HALF);
            }
        }
        self.len += 1;
        self.runs_mut()[run].insert_mut(at, item)
    }

    pub(super) fn remove(&mut self, Position { run, at }: Position) -> T {
        let item = self.runs_mut()[run].remove(at);
        self.len -= 1;
        self.merge_around(run);
        item
    }

    /// Visits the items in order. `keep` is not generic, so that all callers share one copy of this.
    pub(super) fn retain(&mut self, keep: &mut dyn FnMut(&mut T) -> bool) {
        let (mut kept, mut next) = (0, 0);
        self.len = 0;
        let runs = self.runs.as_mut_slice();
        while next < runs.len() {
            let mut run = std::mem::take(&mut runs[next]);
            next += 1;
            run.retain_mut(&mut *keep);
            self.len += run.len();
            if kept > 0 && runs[kept - 1].len() + run.len() <= HALF {
                runs[kept - 1].append(&mut run);
            } else if !run.is_empty() {
                runs[kept] = run;
                kept += 1;
            }
        }
        self.runs.truncate(kept);
    }

    /// Takes the items from this position on.
    pub(super) fn split_off(&mut self, Position { run, at }: Position) -> Self {
        if self.len == 0 {
            return Self::new();
        }
        let mut upper = Self { runs: self.runs.split_off(run + 1), len: 0 };
        upper.runs.insert(0, self.runs_mut()[run].split_off(at));
        for run in &upper.runs {
            upper.len += run.len();
        }
        self.len -= upper.len;
        self.merge_around(run);
        upper.merge_around(0);
        upper
    }

    /// Restores the invariants after this run has shrunk.
    fn merge_around(&mut self, run: usize) {
        let len = self.runs()[run].len();
        if len == 0 {
            self.runs.remove(run);
            return;
        }
        for left in [run, run.wrapping_sub(1)] {
            let Some([lower, upper, ..]) = self.runs.as_mut_slice().get_mut(left..) else {
                continue;
            };
            if lower.len() + upper.len() <= HALF {
                lower.append(upper);
                self.runs.remove(left + 1);
            }
        }
    }

    /// Panics unless the invariants hold.
    #[cfg(test)]
    pub(super) fn check(&self) {
        let lens: Vec<usize> = self.runs.iter().map(Vec::len).collect();
        assert_eq!(lens.iter().sum::<usize>(), self.len);
        assert!(lens.iter().all(|len| (1..=FULL).contains(len)), "{lens:?}");
        assert!(lens.windows(2).all(|pair| pair[0] + pair[1] > HALF), "{lens:?}");
    }
}
