//! Gradual shifts: users move to the other plane in steps, and move back if it serves them worse.
//!
//! A transition table defines the steps. Whether the target is worse is decided by comparing the
//! gateways' counts for both planes.

mod compare;
mod record;
mod relief;
mod table;
mod trial;
mod windows;

pub use compare::{ComparisonStage, much_worse, required_answers, worse};
pub use record::{
    Compared, PlaneTrafficSummary, Shift, ShiftStep, StepComparisonResult, TrialResult,
};
pub use relief::{Relief, judge_relief, relief_steps};
pub use table::{Event, State, TABLE, picture};
pub(crate) use trial::{
    REPEATED_TRIAL_STEP, TRIAL_REQUESTS, TRIAL_STEPS, TrialTerms, allows_steps, judge_trial,
};
pub use windows::Windows;

pub use crate::served::{BUCKETS, Tally, Traffic, Waits, WorstClient};

/// In a request for a shift, the last step that stands for the group's configured split. Older
/// versions refuse it as an invalid step, whereas they would ignore a flag and move all users.
pub const SPLIT_STEP: u8 = u8::MAX;

/// Defaults and limits of gradual shifts.
pub mod limits {
    use std::time::Duration;

    /// Default percentages of users on the target at each step. After the last step, all users
    /// move.
    pub const STEPS: [u8; 4] = [1, 5, 25, 50];
    /// Maximum number of steps in a gradual shift.
    pub const STEPS_MAX: usize = 20;
    /// Default time for which the planes are compared at each step.
    pub const BAKE: Duration = Duration::from_secs(5 * 60);
    /// Maximum time for which the planes can be compared at each step.
    pub const BAKE_MAX: Duration = Duration::from_secs(7 * 24 * 3600);
    /// Default number of connections that each plane must answer before a step counts as compared.
    pub const ANSWERS: u64 = 1_000;
    /// Smallest number of answered connections that can be required. Fewer cannot show a failure
    /// rate of a few per cent.
    pub const ANSWERS_LEAST: u64 = 500;
    /// Largest number of answered connections that can be required. A comparison never needs more.
    pub const ANSWERS_MOST: u64 = 1_000_000;
    /// Maximum number of time windows in which a step's failures are counted to detect bursts.
    /// Windows start at one second, and double in length when this number is reached.
    pub const WINDOWS: usize = 256;
    /// Shortest time window in which failures are counted.
    pub const WINDOW: Duration = Duration::from_secs(1);
    /// A step with too few answered connections pauses for an operator after this multiple of its
    /// planned duration.
    pub const BAKES: u32 = 4;
    /// Pause between two steps of a rollback. The plane that receives the users again needs time to
    /// warm up.
    pub const BACK_PACE: Duration = Duration::from_secs(10);
    /// Shortest duration of a step of a shift away from a slow plane.
    pub const RELIEF_BAKE: Duration = Duration::from_secs(10);
    /// Number of connections that each plane must answer in such a step.
    pub const RELIEF_ANSWERS: u64 = 100;
    /// Longest extension of such a step while the target is not shown to be better, or a plane gets
    /// no connections.
    pub const RELIEF_PATIENCE: Duration = Duration::from_secs(30);
    /// Longest extension of such a step while it has too few connections.
    pub const RELIEF_WAIT: Duration = Duration::from_secs(5 * 60);
    /// Shortest duration of a step of a shift away from a plane that fails its users.
    pub const TRIAL_BAKE: Duration = Duration::from_secs(4);
    /// Longest extension of such a step while it has too few requests.
    pub const TRIAL_WAIT: Duration = Duration::from_secs(60);
    /// The same for the small first step of a trial that is repeated.
    pub const REPEATED_TRIAL_WAIT: Duration = Duration::from_secs(30);
    /// The pause after a trial that has failed. It doubles with each further one.
    pub const TRIAL_PAUSE: Duration = Duration::from_secs(60);
    /// The longest such pause.
    pub const TRIAL_PAUSE_MAX: Duration = Duration::from_secs(16 * 60);
    /// Shortest time between two shifts away from a slow plane, or between their approval requests.
    pub const RELIEF_PAUSE: Duration = Duration::from_secs(15 * 60);
}

biplane_model::text_fields!(State);
