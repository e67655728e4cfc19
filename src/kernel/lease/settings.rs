//! The configuration of an exclusive group.

use std::time::Duration;

use biplane_model::named;
use serde::{Deserialize, Serialize};

use super::terms::Terms;

named! {
    /// The mechanism that stops a plane from serving after its lease has ended.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    pub enum Enforcement {
        /// Only the agent enforces the lease. If the agent's process is paused, the service keeps
        /// running.
        Cooperative = "cooperative",
        /// A gateway stops forwarding traffic. If its process is paused between the lease check and
        /// a write, it still delivers the data that it had already read.
        Bounded = "bounded",
        /// The receiving side rejects older epochs, a fencing device cuts off the hosts, or a timer
        /// in the packet filter blocks the traffic.
        Strong = "strong",
    }
}

/// The settings of an exclusive group, which runs on one plane at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exclusive {
    pub terms: Terms,
    pub enforcement: Enforcement,
    /// Timeout for the holders of a newly activated plane to start the service.
    pub start: Duration,
    /// Timeout for one renewal's round trip to a controller.
    pub timeout: Duration,
}
