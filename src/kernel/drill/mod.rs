//! Drills: a practice switchover and the return from it. This module defines their state machine
//! and their record.

mod abort;
mod data;
mod fault;
mod record;
mod regular;
mod table;

pub use abort::AbortRule;
pub use data::{DrillData, TestRow};
pub use fault::{DrillFault, FaultRequest};
pub use record::{Drill, DrillKind};
pub use regular::RegularDrill;
pub use table::{Event, State, TABLE, picture};

/// Time and retry limits of drills.
pub mod limits {
    use std::time::Duration;

    /// Default time for which a drill keeps a group on the other plane.
    pub const STAY: Duration = Duration::from_secs(60);
    /// Longest time for which a drill can keep a group on the other plane. A longer stay needs a
    /// switchover.
    pub const STAY_MAX: Duration = Duration::from_secs(7 * 24 * 3600);
    /// Pause before another attempt to return a group to the plane on which its drill began.
    pub const HOME_PAUSE: Duration = Duration::from_secs(10);
    /// Number of failed attempts to return a group after a drill before an operator must step in.
    pub const HOME_TRIES: u32 = 30;
    /// An outage drill fails if no failover is decided within this time.
    pub const DECIDED_WITHIN: Duration = Duration::from_secs(60);
    /// Default time after which the errors of a drill end.
    pub const ERRORS_FOR: Duration = Duration::from_secs(60);
    /// Default time after which the delays of a drill end. A slow plane is left in steps.
    pub const DELAY_FOR: Duration = Duration::from_secs(5 * 60);
    /// Longest time for which gateways inject the fault of a drill.
    pub const FAULT_MAX: Duration = Duration::from_secs(15 * 60);
    /// Time after the end of a drill's fault in which gateways may still report its failures.
    pub const FAULT_OBSERVED: Duration = Duration::from_secs(10);
    /// Default percentage of requests that a drill fails, unless twice `max_errors` is more.
    pub const ERRORS_PERCENT: u8 = 20;
    /// Default time by which a drill delays requests.
    pub const DELAY: Duration = Duration::from_millis(500);
    /// Longest time by which a drill can delay a request.
    pub const DELAY_MAX: Duration = Duration::from_secs(60);
    /// A drill of a database fails if a primary's test row is not reported within this time.
    pub const ROW_WITHIN: Duration = Duration::from_secs(30);
    /// A drill goes on without test rows if a database's hooks report none within this time.
    pub const HOOK_ROW_WITHIN: Duration = Duration::from_secs(10);
    /// Time for which the plane that a database has left may fail its checks while it rejoins.
    pub const REJOIN_GRACE: Duration = Duration::from_secs(30);
    /// Time after its stay for which a drill waits until the old primary is a standby with the data.
    pub const STANDBY_WITHIN: Duration = Duration::from_secs(10 * 60);
}

biplane_model::text_fields!(DrillKind);
