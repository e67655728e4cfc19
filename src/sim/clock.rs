//! A simulated machine's clocks. The monotonic clock starts anywhere and drifts a little, and the
//! wall clock can be stepped.

use biplane_model::{Moment, WallTime};

use super::queue::Micros;

/// The initial wall clock time, 2023-11-14T22:13:20Z.
const WALL_START_MS: u64 = 1_700_000_000_000;

/// Returns the initial time of a wall clock that is `ahead` of the others.
pub const fn wall_at(ahead: Micros) -> WallTime {
    WallTime(WALL_START_MS + ahead / 1000)
}

/// The clocks of one machine.
#[derive(Clone, Debug)]
pub struct Clock {
    base_true: Micros,
    base_local: u64,
    /// Drift relative to true time, in parts per million.
    ppm: i64,
    wall_skew_ms: i64,
}

impl Clock {
    /// Creates a clock that shows `local` at true time `now`.
    pub const fn new(now: Micros, local: u64, ppm: i64) -> Self {
        Self { base_true: now, base_local: local, ppm, wall_skew_ms: 0 }
    }

    /// Reads the monotonic clock at true time `now`.
    pub fn read(&self, now: Micros) -> Moment {
        let past = signed(now.saturating_sub(self.base_true));
        let local = signed(self.base_local) + past + parts(past, self.ppm, 1_000_000);
        Moment::from_micros(u64::try_from(local).unwrap_or(u64::MAX))
    }

    /// Returns the first true time at which the clock shows at least `moment`, or `None` if it
    /// never does.
    pub fn when(&self, moment: Moment) -> Option<Micros> {
        // A stopped clock never advances, and no run lasts until `FAR`.
        if moment.as_micros() > FAR || self.ppm <= -1_000_000 {
            return None;
        }
        let ahead = signed(moment.as_micros()) - signed(self.base_local);
        let guess = parts(ahead, 1_000_000, 1_000_000 + self.ppm);
        let guess = u64::try_from(guess.max(0)).ok()?;
        let mut at = self.base_true.checked_add(guess)?;
        while self.read(at) < moment {
            at = at.checked_add(1)?;
        }
        // A slow clock sometimes shows the same value twice.
        while at > self.base_true && self.read(at - 1) >= moment {
            at -= 1;
        }
        Some(at)
    }

    /// Changes the rate without a jump.
    pub fn set_rate(&mut self, now: Micros, ppm: i64) {
        self.base_local = self.read(now).as_micros();
        self.base_true = now;
        self.ppm = ppm;
    }

    /// Stops the clock and returns its previous rate.
    pub fn stop(&mut self, now: Micros) -> i64 {
        let before = self.ppm;
        self.set_rate(now, -1_000_000);
        before
    }

    /// Restarts the monotonic clock at `local`, as after a reboot.
    pub const fn reboot(&mut self, now: Micros, local: u64) {
        self.base_true = now;
        self.base_local = local;
    }

    /// Steps the wall clock.
    pub const fn step_wall(&mut self, by_ms: i64) {
        self.wall_skew_ms = self.wall_skew_ms.saturating_add(by_ms);
    }

    /// Reads the wall clock at true time `now`.
    pub fn wall(&self, now: Micros) -> WallTime {
        WallTime((WALL_START_MS + now / 1000).saturating_add_signed(self.wall_skew_ms))
    }
}

/// A time beyond any clock reading of a run, about 70,000 years.
const FAR: u64 = 1 << 61;

fn signed(micros: u64) -> i64 {
    i64::try_from(micros.min(FAR)).unwrap_or(i64::MAX)
}

/// Returns `micros * times / of`. The values of a run fit in 64 bits, and a 128-bit division takes
/// ten times as long.
fn parts(micros: i64, times: i64, of: i64) -> i64 {
    micros.checked_mul(times).map_or_else(
        || {
            let whole = i128::from(micros) * i128::from(times) / i128::from(of);
            i64::try_from(whole).unwrap_or(i64::MAX)
        },
        |product| product / of,
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::queue::SECOND;

    #[test]
    fn stopped_clock_resumes_without_jump() {
        let mut clock = Clock::new(0, 1000, 0);
        let rate = clock.stop(500);
        assert_eq!((clock.read(500), clock.read(9_000)), (clock.read(700), clock.read(700)));
        assert_eq!(clock.when(Moment::from_micros(1501)), None);
        clock.set_rate(10_000, rate);
        assert_eq!(clock.read(10_001), Moment::from_micros(1501));
    }

    #[test]
    fn when_returns_first_time_at_which_clock_shows_moment() {
        for ppm in [-5000, -1, 0, 1, 5000] {
            let clock = Clock::new(77, 123_456, ppm);
            for past in [0, 1, 999, 3 * SECOND + 7] {
                let moment = Moment::from_micros(123_456 + past);
                let at = clock.when(moment).expect("it comes");
                assert!(clock.read(at) >= moment);
                assert!(at <= 77 || clock.read(at - 1) < moment, "{ppm} {past}");
            }
        }
        assert_eq!(Clock::new(0, 0, 0).when(Moment::NEVER), None);
    }

    #[test]
    fn rate_change_does_not_make_clock_jump() {
        let mut clock = Clock::new(0, 10, 0);
        let before = clock.read(SECOND);
        clock.set_rate(SECOND, 4000);
        assert_eq!(clock.read(SECOND), before);
        assert_eq!(clock.read(2 * SECOND).since(before).as_micros(), 1_004_000);
    }
}
