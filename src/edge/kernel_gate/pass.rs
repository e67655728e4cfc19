//! Which packets a lease lets pass.

use std::net::IpAddr;
use std::num::NonZeroU16;
use std::path::PathBuf;

use biplane_kernel::domain::{GroupName, PlaneName, labelled};

/// What a lease is of: a group on a plane.
pub type Way = (GroupName, PlaneName);

labelled! {
    /// A transport that has ports.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Protocol {
        /// TCP.
        Tcp = "tcp",
        /// UDP.
        Udp = "udp",
    }
}

/// All packets to this port and from it, through this host.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pass {
    /// Whose lease lets them pass.
    pub way: Way,
    /// The transport.
    pub protocol: Protocol,
    /// The address that the port is at: this host's, or that of a store; none: whichever this host has.
    pub address: Option<IpAddr>,
    /// The port.
    pub port: NonZeroU16,
}

/// What a process's file says of its gate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GateSettings {
    /// The program `nft`.
    pub nft: PathBuf,
    /// What passes under a lease alone; not empty.
    pub passes: Vec<Pass>,
}
