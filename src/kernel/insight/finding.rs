//! What the plane comparison answers.

use serde::{Deserialize, Serialize};

use super::culprits::Culprit;

/// What is compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Signal {
    /// Median latency. Its values are microseconds.
    Latency,
    /// The share of failed requests. Its values are parts per million.
    Failures,
}

/// The result of the comparison after a window.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Assessment {
    /// No service has had enough windows with readings from both planes.
    Learning {
        /// Windows learned, of the service that has most.
        windows: u32,
        /// Windows that it takes.
        needed: u32,
    },
    /// Nothing unusual.
    Normal,
    /// One plane is worse than usual and worse than the other one: moving away from it would help.
    Worse {
        /// 0 or 1.
        plane: usize,
        /// The evidence.
        finding: Finding,
    },
    /// Both planes are worse than usual: switching would not cure it.
    Shared {
        /// The evidence.
        finding: Finding,
    },
}

impl Assessment {
    /// The plane that is worse, if one is.
    pub const fn worse_plane(&self) -> Option<usize> {
        match self {
            Self::Worse { plane, .. } => Some(*plane),
            Self::Learning { .. } | Self::Normal | Self::Shared { .. } => None,
        }
    }

    /// The evidence, if something is unusual.
    pub const fn finding(&self) -> Option<&Finding> {
        match self {
            Self::Worse { finding, .. } | Self::Shared { finding } => Some(finding),
            Self::Learning { .. } | Self::Normal => None,
        }
    }
}

/// The service that shows a problem best. Values have the unit of the signal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// Its index: the likeliest culprit among the services that are unusual.
    pub service: usize,
    /// What is unusual.
    pub signal: Signal,
    /// The present values, by plane.
    pub values: [u64; 2],
    /// The usual values at this load, by plane.
    pub usual: [u64; 2],
    /// For how many windows the result has held, with those that it took to confirm it.
    pub windows: u32,
    /// One to three likely culprits, the likeliest first.
    pub culprits: Vec<Culprit>,
}

impl Finding {
    /// The usual value of plane 0 minus that of plane 1.
    pub fn usual_difference(&self) -> i64 {
        super::level::difference(self.usual[0], self.usual[1])
    }
}

/// Where one signal of one service places a problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Place {
    /// On this plane only.
    Plane(u8),
    /// On both.
    Both,
}

/// A problem in one signal of one service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Evidence {
    pub(super) place: Place,
    /// Whether it has lasted long enough to be reported.
    pub(super) confirmed: bool,
    /// Windows since it began.
    pub(super) windows: u32,
    pub(super) values: Values,
}

impl Evidence {
    pub(super) fn rise(&self) -> i64 {
        self.values.rise(self.place)
    }
}

/// Present and usual values of one signal, by plane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Values {
    pub(super) now: [u64; 2],
    pub(super) usual: [u64; 2],
}

impl Values {
    /// The rise on one plane beyond that on the other, or the rise that both have.
    pub(super) fn rise(&self, place: Place) -> i64 {
        let rise = |plane: usize| super::level::difference(self.now[plane], self.usual[plane]);
        match place {
            Place::Plane(0) => rise(0).saturating_sub(rise(1)),
            Place::Plane(_) => rise(1).saturating_sub(rise(0)),
            Place::Both => rise(0).min(rise(1)),
        }
    }
}
