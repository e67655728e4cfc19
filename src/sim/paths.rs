//! The true state of the paths from users to the planes: through each gateway, and to each plane's address in DNS answers.

use std::collections::BTreeMap;

use biplane_kernel::domain::{GroupName, labelled};

/// How users travel to a plane.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Via {
    /// Through the gateway at this place.
    Gateway(usize),
    /// Straight to the address in a DNS answer.
    Dns,
}

labelled! {
    /// What happens on a path. Health checks take other paths, and see none of this.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum PathState {
        /// It leads to its plane.
        Open = "open",
        /// Nothing passes, as with a firewall or a wrong port.
        Blocked = "blocked",
        /// It leads to the other plane, as with a wrong address.
        Crossed = "crossed",
        /// Checks pass and users' connections are refused, as with a full connection table.
        Saturated = "saturated",
    }
}

/// The paths that are not open, by the plane for which they are meant.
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

    /// The state of one path.
    pub fn state(&self, via: Via, plane: usize) -> PathState {
        self.0.get(&(via, plane)).copied().unwrap_or(PathState::Open)
    }

    /// The paths that are not open.
    pub fn faulty(&self) -> Vec<(Via, usize)> {
        self.0.keys().copied().collect()
    }

    /// Whether every path is open.
    pub fn all_open(&self) -> bool {
        self.0.is_empty()
    }

    /// The plane at which a check of this path arrives.
    pub fn check_arrives(&self, via: Via, plane: usize) -> Option<usize> {
        match self.state(via, plane) {
            PathState::Open | PathState::Saturated => Some(plane),
            PathState::Crossed => Some(1 - plane),
            PathState::Blocked => None,
        }
    }

    /// The plane at which a user on this path arrives.
    pub fn user_arrives(&self, via: Via, plane: usize) -> Option<usize> {
        self.check_arrives(via, plane).filter(|_| self.state(via, plane) != PathState::Saturated)
    }
}

/// One request, as the user's client saw it.
#[derive(Clone, Debug)]
pub struct Visit {
    /// The group that the user wanted.
    pub group: GroupName,
    /// The path.
    pub via: Via,
    /// The plane that the gateway's route or the DNS answer named.
    pub sent_to: usize,
    /// The plane that answered.
    pub answered_by: Option<usize>,
    /// Whether the answer was free of errors.
    pub ok: bool,
}
