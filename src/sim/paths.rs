//! The true state of the paths from users to the planes: through each gateway, and to each plane's
//! address in DNS answers.

use std::collections::BTreeMap;

use biplane_model::{GroupName, labelled};

/// The way in which users reach a plane.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Via {
    /// Through the gateway with this index.
    Gateway(usize),
    /// Directly to the address in a DNS answer.
    Dns,
}

labelled! {
    /// The state of a path. Health checks take other paths and are not affected.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum PathState {
        /// The path leads to its plane.
        Open = "open",
        /// Nothing passes, as with a firewall or a wrong port.
        Blocked = "blocked",
        /// The path leads to the other plane, as with a wrong address.
        Crossed = "crossed",
        /// Checks pass and users' connections are refused, as with a full connection table.
        Saturated = "saturated",
    }
}

/// The paths that are not open, keyed by their intended plane.
#[derive(Clone, Debug, Default)]
pub struct Paths(BTreeMap<(Via, usize), PathState>);

impl Paths {
    /// Changes one path.
    pub fn set(&mut self, via: Via, plane: usize, state: PathState) {
        if state == PathState::Open {
            self.0.remove(&(via, plane));
        } else {
            self.0.insert((via, plane), state);
        }
    }

    /// Returns the state of one path.
    pub fn state(&self, via: Via, plane: usize) -> PathState {
        self.0.get(&(via, plane)).copied().unwrap_or(PathState::Open)
    }

    /// Returns the paths that are not open.
    pub fn faulty(&self) -> Vec<(Via, usize)> {
        self.0.keys().copied().collect()
    }

    /// Returns whether every path is open.
    pub fn all_open(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the plane that a check of this path reaches, if any.
    pub fn check_arrives(&self, via: Via, plane: usize) -> Option<usize> {
        match self.state(via, plane) {
            PathState::Open | PathState::Saturated => Some(plane),
            PathState::Crossed => Some(1 - plane),
            PathState::Blocked => None,
        }
    }

    /// Returns the plane that a user on this path reaches, if any.
    pub fn user_arrives(&self, via: Via, plane: usize) -> Option<usize> {
        self.check_arrives(via, plane).filter(|_| self.state(via, plane) != PathState::Saturated)
    }
}

/// One request, as the user's client saw it.
#[derive(Clone, Debug)]
pub struct Visit {
    /// The group that the user wanted.
    pub group: GroupName,
    pub via: Via,
    /// The plane that the gateway's route or the DNS answer named.
    pub sent_to: usize,
    /// The plane that answered.
    pub answered_by: Option<usize>,
    /// Whether the answer was free of errors.
    pub ok: bool,
}
