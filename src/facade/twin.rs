//! The replay of a controller's journal.

pub use biplane_replay::{Difference, Outcome, ReplayedEvent, Report, SegmentReport, replay};

#[doc(hidden)]
#[deprecated(note = "use `ReplayedEvent`")]
pub type Told<'a> = ReplayedEvent<'a>;

pub mod what_if {
    pub use biplane_replay::what_if::{
        Comparison, Course, Error, GroupComparison, HoldPeriod, Moved, Outage, Recording, compare,
    };

    pub mod limits {
        pub use biplane_replay::what_if::limits::{GAP, SAMPLES, SHORTEST_HOLD, WARM_UP};
    }

    #[doc(hidden)]
    #[deprecated(note = "use `HoldPeriod`")]
    pub type Held = HoldPeriod;
}
