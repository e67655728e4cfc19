//! The settings that say which ports are open only while a lease is held.

use std::net::IpAddr;
use std::num::NonZeroU16;
use std::path::PathBuf;

use biplane_model::{GroupName, PlaneName, labelled};

/// One group on one plane. Each lease is granted for one such pair.
pub type Way = (GroupName, PlaneName);

labelled! {
    /// A transport protocol with ports.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Protocol {
        Tcp = "tcp",
        Udp = "udp",
    }
}

/// A fenced port: this host lets packets to and from it pass only while a lease is held.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pass {
    /// The group and plane whose lease lets the packets pass.
    pub way: Way,
    pub protocol: Protocol,
    /// The IP address that the port belongs to: one of this host, or that of a remote data store.
    /// `None` means any address of this host.
    pub address: Option<IpAddr>,
    pub port: NonZeroU16,
    /// The networks whose connections to the port pass without a lease, each as an address and a
    /// prefix length.
    pub allow_from: Vec<(IpAddr, u8)>,
}

/// The settings of the packet-filter fence in a process's configuration file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GateSettings {
    /// The path of the `nft` program.
    pub nft: PathBuf,
    /// The ports that are open only while a lease is held. Never empty.
    pub passes: Vec<Pass>,
}
