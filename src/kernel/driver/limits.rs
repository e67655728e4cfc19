//! Limits of a driver's decisions.

use std::time::Duration;

/// Pause after the second consecutive failure. It doubles with each further failure; the first
/// failure is retried at once.
pub const BACKOFF_FIRST: Duration = Duration::from_millis(100);
/// Maximum pause between two attempts on a target that does not respond.
pub const BACKOFF_MAX: Duration = Duration::from_secs(2);
/// Maximum pause that a busy target can request.
pub const BUSY_MAX: Duration = Duration::from_secs(60);
/// Maximum number of characters of a target's own error text in a message.
pub const DETAIL_CHARS: usize = 300;
/// Number of consecutive permission checks without a result that raises an alarm.
pub const INCONCLUSIVE_CHECKS: u32 = 3;
/// Maximum number of further reads after a write that the target does not show yet. The pause
/// before each doubles, from `READ_BACK_PAUSE`.
pub const READ_BACKS: u32 = 4;
/// Pause before the second read after a write.
pub const READ_BACK_PAUSE: Duration = Duration::from_millis(25);
/// Number of repairs of one target within `REPAIRS_WINDOW` that raises an alarm.
pub const REPAIRS: usize = 3;
/// Time for which a repair is counted. If four times the target's `interval` is longer, that
/// applies.
pub const REPAIRS_WINDOW: Duration = Duration::from_secs(900);
