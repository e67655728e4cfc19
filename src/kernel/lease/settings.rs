//! What the cluster file says of an exclusive group.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::terms::Terms;
use crate::domain::named;

named! {
    /// What keeps a plane from acting whose lease has ended.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    pub enum Enforcement {
        /// An agent alone: what it watches goes on while the agent is paused.
        Cooperative = "cooperative",
        /// A gateway: paused between its check and its write it delivers what it had read.
        Bounded = "bounded",
        /// The far side refuses older epochs, a device has cut the hosts off, or a kernel's timer closes the way.
        Strong = "strong",
    }
}

/// An exclusive group: one plane may act.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exclusive {
    /// The terms of its leases.
    pub terms: Terms,
    /// What keeps a plane from acting after its lease.
    pub enforcement: Enforcement,
    /// How long the holders of a plane that may act are waited for until they do.
    pub start: Duration,
    /// How long one renewal may take on its way to a member and back.
    pub timeout: Duration,
}
