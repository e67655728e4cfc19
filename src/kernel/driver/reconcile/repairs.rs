//! Detects a target that needs repairs again and again, because another tool writes to it.

use std::collections::VecDeque;
use std::time::Duration;

use crate::driver::limits;
use biplane_model::Moment;

#[derive(Debug)]
pub(super) struct Repairs {
    /// The times of the last repairs, at most `limits::REPAIRS`.
    times: VecDeque<Moment>,
    /// The target counts as contested until it has stayed in sync up to this time.
    contested_until: Option<Moment>,
}

impl Repairs {
    pub(super) const fn new() -> Self {
        Self { times: VecDeque::new(), contested_until: None }
    }

    pub(super) const fn is_contested(&self) -> bool {
        self.contested_until.is_some()
    }

    /// Records a repair. `interval` is the time between two reads of the target.
    pub(super) fn record(&mut self, now: Moment, interval: Duration) {
        let window = limits::REPAIRS_WINDOW.max(interval * 4);
        self.times.retain(|at| now.since(*at) <= window);
        if self.times.len() == limits::REPAIRS {
            self.times.pop_front();
        }
        self.times.push_back(now);
        if self.times.len() == limits::REPAIRS {
            // Wait for two of the other tool's periods, so that the alarm does not close between
            // its writes.
            let gaps = self.times.iter().skip(1).zip(&self.times).map(|(b, a)| b.since(*a));
            let period = gaps.max().unwrap_or_default().max(interval);
            self.contested_until = Some(now + period * 2);
        }
    }

    /// Records that a read found the target in sync.
    pub(super) fn held(&mut self, now: Moment) {
        if self.contested_until.take_if(|until| now > *until).is_some() {
            self.times.clear();
        }
    }

    /// Resets the count for a new route. A contested target stays contested.
    pub(super) fn restart(&mut self) {
        if !self.is_contested() {
            self.times.clear();
        }
    }
}
