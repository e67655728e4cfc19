//! Chooses the time between the starts of two copies, while no move or response waits for one.
//!
//! A database's scattered writes cut its files into many extents. After each snapshot, Btrfs counts the references to all
//! of those again, on both hosts. That work depends on the number of copies, and hardly on their size, so copies without a
//! rest would take the disk from the application.

use std::time::Duration;

use biplane_model::MaxLoss;

/// The usual time. Each copy costs the application a commit of its volume.
const COPY_EVERY: Duration = Duration::from_millis(400);
/// A copy with this many scattered writes is followed by a rest.
const SCATTERED: u64 = 100;
/// The next copy then starts after this multiple of the time that the last one took.
const TIME_PARTS: u32 = 4;
/// It starts no later than `max_loss` divided by this, so that a rest adds little to the lag that ends the guarantee.
const LOSS_PARTS: u32 = 10;
/// With `max_loss = "none"`, a lag of 3 s ends the guarantee.
const SYNCHRONOUS_EVERY: Duration = Duration::from_secs(1);

/// Returns the time from the start of a copy until the next may start.
pub(super) fn period(took: Duration, scattered: u64, max_loss: MaxLoss) -> Duration {
    if scattered < SCATTERED {
        return COPY_EVERY;
    }
    let longest = match max_loss {
        MaxLoss::None => SYNCHRONOUS_EVERY,
        MaxLoss::AtMost(span) => span / LOSS_PARTS,
    };
    (took * TIME_PARTS).min(longest).max(COPY_EVERY)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn period_ms(took_ms: u64, scattered: u64, max_loss_s: u64) -> u128 {
        let max_loss = MaxLoss::AtMost(Duration::from_secs(max_loss_s));
        period(Duration::from_millis(took_ms), scattered, max_loss).as_millis()
    }

    #[test]
    fn slow_upload_and_quick_database_get_no_rest() {
        assert_eq!([period_ms(3_000, 2, 60), period_ms(80, 900, 60)], [400, 400]);
    }

    #[test]
    fn busy_database_rests_within_a_tenth_of_max_loss() {
        let periods =
            [period_ms(1_000, 900, 60), period_ms(2_000, 900, 60), period_ms(2_000, 900, 10)];
        assert_eq!(periods, [4_000, 6_000, 1_000]);
    }
}
