//! Limits of leases.

use std::time::Duration;

/// Maximum configurable clock drift, in parts per million. A higher value would not constrain a
/// real clock.
pub const DRIFT_PPM: u32 = 100_000;
/// Maximum number of processes registered for one group, including removed ones that may still run.
/// Further registrations are refused.
pub const REGISTERED: usize = 1_000;
/// Maximum number of groups that an agent or gateway reports in one message.
pub const GROUPS_TOGETHER: usize = 1_000;
/// Maximum number of its earlier processes that an agent or gateway can name in one message. A
/// message with more is refused.
pub const RUNS_TOGETHER: usize = 64;
/// Maximum number of earlier processes that are remembered for a registered process. None of them
/// can replace it.
pub const RUNS_FOLLOWED: usize = 64;
/// Maximum number of outstanding renewals per group for which an agent or gateway still accepts a
/// reply.
pub const RENEWALS_SENT: usize = 16;
/// Factor by which a standby agent renews less often than an active one.
pub const STANDBY_RENEW_FACTOR: u32 = 10;
/// Maximum number of the primary's positions that its agent remembers. Beyond it, every second one
/// is dropped, which can only overstate the lag.
pub const POSITIONS: usize = 1_024;
/// Maximum number of a drill's test rows in one report.
pub const MARKS: usize = 16;
/// Maximum number of failed units, and of timers, in one report.
pub const UNITS: usize = 256;
/// Time that a database gets for its checkpoint and its archive, before a planned move holds users all the same.
pub const MOVE_PREPARED_WITHIN: Duration = Duration::from_secs(3);
