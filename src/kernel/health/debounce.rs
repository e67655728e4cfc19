//! Debounces one observer's probe results for one target.

use biplane_model::HealthState;
use serde::{Deserialize, Serialize};

/// Hysteresis: `fall` consecutive failures make a target down, and `rise` consecutive successes
/// make it up.
///
/// The state starts as unknown, and the same thresholds apply to the first change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Debounce {
    fall: u32,
    rise: u32,
    state: HealthState,
    passed: bool,
    streak: u32,
}

impl Debounce {
    /// Thresholds of zero are raised to one.
    pub fn new(fall: u32, rise: u32) -> Self {
        Self {
            fall: fall.max(1),
            rise: rise.max(1),
            state: HealthState::Unknown,
            passed: false,
            streak: 0,
        }
    }

    /// Records a result, and returns the new state if it changed.
    pub fn on(&mut self, passed: bool) -> Option<HealthState> {
        self.streak = if passed == self.passed { self.streak.saturating_add(1) } else { 1 };
        self.passed = passed;
        let (needed, state) =
            if passed { (self.rise, HealthState::Up) } else { (self.fall, HealthState::Down) };
        if self.streak < needed || self.state == state {
            return None;
        }
        self.state = state;
        Some(state)
    }

    /// Resets the state to unknown.
    pub fn forget(&mut self) {
        *self = Self::new(self.fall, self.rise);
    }

    /// Returns the debounced state, which is never `Degraded`.
    pub const fn state(&self) -> HealthState {
        self.state
    }

    /// Returns whether the last probe passed, or `None` before the first result.
    pub fn last(&self) -> Option<bool> {
        (self.streak > 0).then_some(self.passed)
    }

    /// Returns the number of consecutive results that equal the last one.
    pub const fn streak(&self) -> u32 {
        self.streak
    }

    /// Returns the threshold that applies to the current streak.
    pub const fn needed(&self) -> u32 {
        if self.passed { self.rise } else { self.fall }
    }

    /// Returns whether the last result contradicts the state, or the state is unknown.
    pub fn disagrees(&self) -> bool {
        match self.state {
            HealthState::Up => self.last() == Some(false),
            HealthState::Down => self.last() == Some(true),
            HealthState::Unknown | HealthState::Degraded => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn state_is_unknown_until_enough_results_agree() {
        let mut debounce = Debounce::new(3, 2);
        assert_eq!(debounce.on(true), None);
        assert_eq!(debounce.on(false), None);
        assert_eq!(debounce.on(false), None);
        assert_eq!(debounce.state(), HealthState::Unknown);
        assert!(debounce.disagrees());
        assert_eq!(debounce.on(false), Some(HealthState::Down));
        assert!(!debounce.disagrees());
        assert_eq!(debounce.on(true), None);
        assert!(debounce.disagrees());
        assert_eq!(debounce.on(true), Some(HealthState::Up));
    }

    proptest! {
        #[test]
        fn state_follows_the_last_streak_that_reached_its_threshold(
            fall in 1u32..5,
            rise in 1u32..5,
            results in prop::collection::vec(any::<bool>(), 0..60),
        ) {
            let mut debounce = Debounce::new(fall, rise);
            let mut expected = HealthState::Unknown;
            for (index, passed) in results.iter().enumerate() {
                let run = results[..=index].iter().rev().take_while(|r| *r == passed).count();
                let before = expected;
                if *passed && run >= rise as usize {
                    expected = HealthState::Up;
                } else if !passed && run >= fall as usize {
                    expected = HealthState::Down;
                }
                let changed = debounce.on(*passed);
                prop_assert_eq!(debounce.state(), expected);
                prop_assert_eq!(changed, (expected != before).then_some(expected));
            }
        }
    }
}
