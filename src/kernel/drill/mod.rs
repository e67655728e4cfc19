//! Drills (F2): a move that is practised, and the way home. What comes next is a table, and what is known of one is its record.

mod abort;
mod record;
mod regular;
mod table;

pub use abort::AbortRule;
pub use record::{Drill, DrillKind};
pub use regular::RegularDrill;
pub use table::{Event, State, TABLE, picture};

/// How long things of a drill may take.
pub mod limits {
    use std::time::Duration;

    /// Default time for which a drill keeps a group on the other plane.
    pub const STAY: Duration = Duration::from_secs(60);
    /// Longest time for which a drill can keep a group on the other plane. A longer stay needs a switchover.
    pub const STAY_MAX: Duration = Duration::from_secs(7 * 24 * 3600);
    /// Pause before another attempt to return a group to its preferred plane after a drill.
    pub const HOME_PAUSE: Duration = Duration::from_secs(10);
    /// Number of failed attempts to return a group after a drill before a person is needed.
    pub const HOME_TRIES: u32 = 30;
    /// A rehearsed outage fails if no decision is made within this time.
    pub const DECIDED_WITHIN: Duration = Duration::from_secs(60);
}

crate::domain::text_fields!(DrillKind);
