//! Derives the state of a service on a plane from the states of its checks.

use biplane_model::{HealthState, labelled};

use super::Require;

labelled! {
    /// The state of one check on one plane.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum CheckState {
        /// There is no valid result.
        Unknown = "unknown",
        /// The check passes.
        Up = "up",
        /// The check passes, but exceeds its latency limit.
        Slow = "slow",
        /// The check fails.
        Down = "down",
    }
}

/// Evaluates `require` in three-valued logic. The result is `Unknown` unless every possible state
/// of the unknown checks gives the same result.
///
/// - `Down`: the requirement cannot be met.
/// - `Up`: it is met, and every check passes in time.
/// - `Degraded`: it is met, but some check is down or slow. Never with `Require::Sufficient`.
///
/// A required count is clamped between one and the number of checks.
pub fn evaluate(require: Require, checks: impl IntoIterator<Item = CheckState>) -> HealthState {
    let mut unknown = 0_usize;
    let mut up = 0_usize;
    let mut slow = 0_usize;
    let mut down = 0_usize;
    for check in checks {
        match check {
            CheckState::Unknown => unknown += 1,
            CheckState::Up => up += 1,
            CheckState::Slow => slow += 1,
            CheckState::Down => down += 1,
        }
    }
    let all = unknown + up + slow + down;
    if all == 0 {
        return HealthState::Unknown;
    }
    let needed = match require {
        Require::All => all,
        Require::Any => 1,
        Require::AtLeast(count) | Require::Sufficient(count) => count.clamp(1, all),
    };
    if up + slow + unknown < needed {
        HealthState::Down
    } else if up + slow < needed {
        HealthState::Unknown
    } else if matches!(require, Require::Sufficient(_)) {
        HealthState::Up
    } else if slow + down > 0 {
        HealthState::Degraded
    } else if unknown == 0 {
        HealthState::Up
    } else {
        HealthState::Unknown
    }
}

#[cfg(test)]
mod tests {
    use CheckState::{Down, Slow, Unknown, Up};

    use super::*;

    /// Returns all sequences of `length` elements from `states`.
    fn lists(states: &[CheckState], length: usize) -> Vec<Vec<CheckState>> {
        let mut lists = vec![Vec::new()];
        for _ in 0..length {
            lists = lists
                .iter()
                .flat_map(|list| states.iter().map(|state| [list.as_slice(), &[*state]].concat()))
                .collect();
        }
        lists
    }

    /// A reference implementation for lists without unknown checks.
    fn evaluate_known(require: Require, checks: &[CheckState]) -> HealthState {
        let passing = checks.iter().filter(|check| **check != Down).count();
        let holds = match require {
            Require::All => passing == checks.len(),
            Require::Any => passing >= 1,
            Require::AtLeast(count) | Require::Sufficient(count) => passing >= count,
        };
        match (holds, checks.iter().all(|check| *check == Up)) {
            (false, _) => HealthState::Down,
            (true, true) => HealthState::Up,
            (true, false) => HealthState::Degraded,
        }
    }

    #[test]
    fn result_is_known_only_if_all_values_of_unknown_checks_agree() {
        for length in 1..=4 {
            let mut requires = vec![Require::All, Require::Any];
            requires.extend((1..=length).map(Require::AtLeast));
            for require in requires {
                for list in lists(&[Unknown, Up, Slow, Down], length) {
                    let answers: Vec<HealthState> = lists(&[Up, Slow, Down], length)
                        .into_iter()
                        .filter(|other| {
                            other.iter().zip(&list).all(|(o, l)| *l == Unknown || o == l)
                        })
                        .map(|completion| evaluate_known(require, &completion))
                        .collect();
                    let agreed = answers.iter().all(|answer| *answer == answers[0]);
                    let expected = if agreed { answers[0] } else { HealthState::Unknown };
                    assert_eq!(
                        evaluate(require, list.iter().copied()),
                        expected,
                        "{require:?} {list:?}"
                    );
                }
            }
        }
    }

    #[test]
    fn two_sufficient_checks_decide_without_the_third() {
        let of = |checks: [CheckState; 3]| evaluate(Require::Sufficient(2), checks);
        for third in [Unknown, Up, Slow, Down] {
            assert_eq!(of([Up, Up, third]), HealthState::Up);
            assert_eq!(of([Down, Down, third]), HealthState::Down);
        }
        assert_eq!(of([Up, Down, Unknown]), HealthState::Unknown);
    }

    #[test]
    fn required_count_is_clamped_to_the_number_of_checks() {
        assert_eq!(evaluate(Require::AtLeast(9), [Up, Up]), HealthState::Up);
        assert_eq!(evaluate(Require::AtLeast(0), [Down, Down]), HealthState::Down);
        assert_eq!(evaluate(Require::All, []), HealthState::Unknown);
    }
}
