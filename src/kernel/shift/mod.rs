//! Shifts (F2): users move to the other plane a share at a time, and go back where it serves them worse.
//!
//! What comes next is a table; whether the other plane is worse is a comparison of what gateways counted of both.

mod compare;
mod record;
mod table;
mod tally;
mod windows;

pub use compare::{Look, needed, worse};
pub use record::{Compared, Found, Rung, Seen, Shift, Tried};
pub use table::{Event, State, TABLE, picture};
pub use tally::{BUCKETS, Tally, Traffic, Waits};
pub use windows::Windows;

/// The usual course of a shift, and its bounds.
pub mod limits {
    use std::time::Duration;

    /// Of a hundred users so many are on the other plane, one step after the other; then all.
    pub const STEPS: [u8; 4] = [1, 5, 25, 50];
    /// Most steps of one gradual shift.
    pub const STEPS_MAX: usize = 20;
    /// Default time for which the planes are compared at each step.
    pub const BAKE: Duration = Duration::from_secs(5 * 60);
    /// Longest time for which the planes can be compared at each step.
    pub const BAKE_MAX: Duration = Duration::from_secs(7 * 24 * 3600);
    /// Default number of connections that each plane must answer before a step counts as compared.
    pub const ANSWERS: u64 = 1_000;
    /// Smallest number of answered connections that can be required. Fewer cannot show a failure rate of a few per cent.
    pub const ANSWERS_LEAST: u64 = 500;
    /// Largest number of answered connections that can be required. A comparison never needs more.
    pub const ANSWERS_MOST: u64 = 1_000_000;
    /// Most time windows in which the failures of a step are counted, to detect bursts. At this number, the windows become
    /// twice as long. They start at one second.
    pub const WINDOWS: usize = 256;
    /// Shortest time window in which failures are counted.
    pub const WINDOW: Duration = Duration::from_secs(1);
    /// A step without enough answers waits for a person after this many times its planned duration.
    pub const BAKES: u32 = 4;
    /// Pause between two steps on the way back. The plane that receives the users again needs time to warm up.
    pub const BACK_PACE: Duration = Duration::from_secs(10);
}

crate::domain::text_fields!(State);
