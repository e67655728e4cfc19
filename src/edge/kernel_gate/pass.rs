//! The selection of the packets that pass only under a lease.

use std::net::IpAddr;
use std::num::NonZeroU16;
use std::path::PathBuf;

use biplane_kernel::domain::{GroupName, PlaneName, labelled};

/// The subject of a lease: a group on a plane.
pub type Way = (GroupName, PlaneName);

labelled! {
    /// A transport protocol with ports.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Protocol {
        Tcp = "tcp",
        Udp = "udp",
    }
}

/// A port whose packets, in both directions through this host, pass only under a lease.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pass {
    /// The group and plane whose lease lets the packets pass.
    pub way: Way,
    pub protocol: Protocol,
    /// The address of the port: this host's, or that of a data store. `None` means any address of
    /// this host.
    pub address: Option<IpAddr>,
    pub port: NonZeroU16,
}

/// The settings of the packet-filter fence in a process's configuration file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GateSettings {
    /// The path of the `nft` program.
    pub nft: PathBuf,
    /// The ports that are open only under a lease. Never empty.
    pub passes: Vec<Pass>,
}
