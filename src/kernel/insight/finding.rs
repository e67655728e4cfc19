//! The result types of the plane comparison.
//!
//! It measures in fixed periods, called *windows*. A *culprit* is a service that got worse by more
//! than the services it calls can explain.

use serde::{Deserialize, Serialize};

use super::culprits::Culprit;

/// The metric that is compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Signal {
    /// Median latency, in microseconds.
    Latency,
    /// The rate of failed requests, in parts per million.
    Failures,
}

/// The result of the comparison after a window.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Assessment {
    /// No service has had enough windows with readings from both planes.
    Learning {
        /// The highest number of windows that any service has learned.
        windows: u32,
        /// The number of windows required.
        needed: u32,
    },
    /// Nothing is unusual.
    Normal,
    /// One plane is worse than usual and worse than the other, so leaving it would help.
    Worse {
        /// The index of the plane, 0 or 1.
        plane: usize,
        finding: Finding,
    },
    /// Both planes are worse than usual, so a switchover would not help.
    Shared { finding: Finding },
}

impl Assessment {
    /// Returns the plane that is worse, if there is one.
    pub const fn worse_plane(&self) -> Option<usize> {
        match self {
            Self::Worse { plane, .. } => Some(*plane),
            Self::Learning { .. } | Self::Normal | Self::Shared { .. } => None,
        }
    }

    /// Returns the finding, if anything is unusual.
    pub const fn finding(&self) -> Option<&Finding> {
        match self {
            Self::Worse { finding, .. } | Self::Shared { finding } => Some(finding),
            Self::Learning { .. } | Self::Normal => None,
        }
    }
}

/// The evidence of a problem, from the service that shows it best. Values are in the unit of the
/// signal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// The index of the service: the likeliest culprit among the unusual ones.
    pub service: usize,
    /// The metric that is unusual.
    pub signal: Signal,
    /// The current values, by plane.
    pub values: [u64; 2],
    /// The usual values at this load, by plane.
    pub usual: [u64; 2],
    /// Number of windows for which the result has held, including those needed to confirm it.
    pub windows: u32,
    /// One to three likely culprits, the likeliest first.
    pub culprits: Vec<Culprit>,
}

impl Finding {
    /// Returns the usual value of plane 0 minus that of plane 1.
    pub fn usual_difference(&self) -> i64 {
        super::level::difference(self.usual[0], self.usual[1])
    }
}

/// The location of a problem, according to one signal of one service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Place {
    /// Only on the plane with this index.
    Plane(u8),
    /// On both planes.
    Both,
}

/// A problem in one signal of one service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Evidence {
    pub(super) place: Place,
    /// Whether the problem has lasted long enough to be reported.
    pub(super) confirmed: bool,
    /// Number of windows since the problem began.
    pub(super) windows: u32,
    pub(super) values: Values,
}

impl Evidence {
    pub(super) fn rise(&self) -> i64 {
        self.values.rise(self.place)
    }
}

/// The current and usual values of one signal, by plane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Values {
    pub(super) now: [u64; 2],
    pub(super) usual: [u64; 2],
}

impl Values {
    /// Returns how much more one plane has risen than the other or, for `Both`, the rise that they
    /// share.
    pub(super) fn rise(&self, place: Place) -> i64 {
        let rise = |plane: usize| super::level::difference(self.now[plane], self.usual[plane]);
        match place {
            Place::Plane(0) => rise(0).saturating_sub(rise(1)),
            Place::Plane(_) => rise(1).saturating_sub(rise(0)),
            Place::Both => rise(0).min(rise(1)),
        }
    }
}
