//! The ordinary conditions that every trial assumes, and how long users and operators wait. They
//! are printed with every result.

use biplane_config::limits::words;

use crate::disk::DiskLatency;
use crate::network::NetworkConditions;
use crate::queue::{MS, Micros, SECOND};

/// The network between controllers: sites within one country, with an occasional retransmission.
pub(super) const NETWORK: NetworkConditions = NetworkConditions {
    delay_min: 500,
    delay_spread: 30 * MS,
    loss: 0,
    duplicates: 0,
    replay: 0,
    held: 2,
    held_for: 200 * MS,
};

/// Disks that are shared with other writers.
pub(super) const DISK: DiskLatency =
    DiskLatency { min: 300, spread: 5 * MS, stalls: 3, stall: 200 * MS };

/// Most round trips to a plane take less than this.
pub(super) const PROBE_SPREAD: Micros = 60 * MS;
/// Lost probes per thousand.
pub(super) const PROBE_LOSS: u32 = 5;

/// Average interval between pauses of a controller, as from a host migration or a flush of the disk
/// cache.
pub(super) const PAUSE_EVERY: Micros = 5 * SECOND;
/// Maximum duration of a controller's pause.
pub(super) const PAUSE: Micros = 200 * MS;

/// Minimum duration of a service's pause, as from a garbage collection.
pub(super) const HICCUP_MIN: Micros = 300 * MS;
/// Maximum duration of a service's pause.
pub(super) const HICCUP_MAX: Micros = SECOND;
/// Interval between two pauses of a service.
pub(super) const HICCUP_EVERY: Micros = 15 * SECOND;

/// Duration of the flapping trial, in which whichever plane has the traffic fails.
pub(super) const FLAPPING_DURATION: Micros = 120 * SECOND;
/// Maximum acceptable number of switchovers in the flapping trial.
pub(super) const MAX_MOVES: usize = 3;

/// Maximum acceptable wait for the users of a dead plane.
pub(super) const MAX_USER_WAIT: Micros = 60 * SECOND;
/// Time from the first outage to the second.
pub(super) const SECOND_OUTAGE: Micros = 150 * SECOND;

/// Time that an operator takes to answer an approval request.
pub(super) const APPROVAL_DELAY: Micros = 300 * SECOND;

/// Formats a simulated duration for readers.
pub(super) fn format_duration(time: Micros) -> String {
    let micros = !time.is_multiple_of(MS);
    if micros { format!("{time} us") } else { words(std::time::Duration::from_millis(time / MS)) }
}

/// Returns the table of assumptions, as (subject, assumption) rows.
pub fn ordinary() -> Vec<(&'static str, String)> {
    let most = |min: Micros, spread: Micros| {
        format!("{} to {}", format_duration(min), format_duration(min + spread))
    };
    vec![
        (
            "between members",
            format!(
                "{} one way, mostly short; {} in 1000 messages {} later",
                most(NETWORK.delay_min, NETWORK.delay_spread),
                NETWORK.held,
                format_duration(NETWORK.held_for)
            ),
        ),
        (
            "disks",
            format!(
                "{} a write; {} in 1000 stall for up to {}",
                most(DISK.min, DISK.spread),
                DISK.stalls,
                format_duration(DISK.stall)
            ),
        ),
        (
            "members",
            format!(
                "one hangs for up to {} every {}",
                format_duration(PAUSE),
                format_duration(PAUSE_EVERY)
            ),
        ),
        (
            "probes",
            format!(
                "up to {} for an answer, mostly short; {PROBE_LOSS} in 1000 are lost",
                format_duration(PROBE_SPREAD)
            ),
        ),
        (
            "a hiccup",
            format!(
                "a service does not answer for {} to {}",
                format_duration(HICCUP_MIN),
                format_duration(HICCUP_MAX)
            ),
        ),
        (
            "a plane dies",
            format!("users are served again within {}", format_duration(MAX_USER_WAIT)),
        ),
        (
            "it dies again",
            format!(
                "the other one, {} after the first and once that is healthy again",
                format_duration(SECOND_OUTAGE)
            ),
        ),
        (
            "a fault that follows",
            format!(
                "a plane fails under traffic and recovers without it: no more than {MAX_MOVES} moves in {}",
                format_duration(FLAPPING_DURATION)
            ),
        ),
        ("a person", format!("answers {} after being asked", format_duration(APPROVAL_DELAY))),
    ]
}
