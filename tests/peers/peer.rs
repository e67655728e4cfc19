//! The peers, what befalls them while the plane that clients are on is well, and what is common to them when they run.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use biplane_harness::process::Process;
use rustix::process::{Pid, Signal, kill_process_group};

use super::network::{Host, MOVED};
use super::{booth, controllers, etcd, keepalived};

/// The plane that clients are on.
pub(crate) const ACTIVE: usize = 0;

/// Who moves clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Peer {
    Biplane,
    Keepalived,
    Etcd,
    Booth,
}

impl Peer {
    pub(crate) const ALL: [Self; 4] = [Self::Biplane, Self::Keepalived, Self::Etcd, Self::Booth];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Biplane => "Biplane",
            Self::Keepalived => "keepalived",
            Self::Etcd => "etcd-lease",
            Self::Booth => "booth",
        }
    }

    /// After so long it does again what it does in turn: it checks, or renews.
    pub(crate) const fn turn(self) -> Duration {
        match self {
            Self::Booth => Duration::from_secs(5),
            _ => Duration::from_secs(1),
        }
    }

    /// How long a fault lasts: what the peer would do at the end of a lease or a ticket, it does in that time.
    pub(crate) const fn watched(self) -> Duration {
        match self {
            Self::Booth => Duration::from_secs(12),
            _ => Duration::from_secs(8),
        }
    }

    /// Starts it. Clients are on the active plane some time later.
    pub(crate) fn start(self, fault: Fault, dir: &Path) -> Result<Running, String> {
        match self {
            Self::Biplane => controllers::start(fault, dir),
            Self::Keepalived => keepalived::start(dir),
            Self::Etcd => etcd::start(dir),
            Self::Booth => booth::start(dir),
        }
    }
}

/// What befalls a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// One of those who watch sees or hears the active plane no more.
    OneWay,
    /// Who holds for the active plane is cut off from those who decide; all of them see the planes as far as they look.
    Partition,
    /// And the active plane with it. Where the holder stands on the plane, that is what `Partition` does already.
    Site,
    /// The agent on the active plane stands still.
    AgentStop,
    /// A gateway does, through which one of the clients comes.
    GatewayStop,
}

impl Fault {
    pub(crate) const ALL: [Self; 5] =
        [Self::OneWay, Self::Partition, Self::Site, Self::AgentStop, Self::GatewayStop];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::OneWay => "oneway",
            Self::Partition => "partition",
            Self::Site => "partition, with the plane",
            Self::AgentStop => "agentstop",
            Self::GatewayStop => "agentstop of a gateway",
        }
    }

    pub(crate) fn befalls(self, peer: Peer) -> bool {
        peer == Peer::Biplane || !matches!(self, Self::Site | Self::GatewayStop)
    }
}

/// Ways that are cut: from a host, to a host.
pub(crate) type Ways = Vec<(Host, Host)>;

/// A peer that runs.
#[derive(Debug)]
pub(crate) struct Running {
    /// Where each client comes in.
    pub(crate) doors: [SocketAddr; 2],
    pub(crate) oneway: Ways,
    pub(crate) partition: Ways,
    pub(crate) site: Ways,
    /// Who stands still if somebody does. The others live as long as the round.
    pub(crate) holder: Process,
}

impl Running {
    /// The door of those who move an address.
    pub(crate) fn moved_address() -> [SocketAddr; 2] {
        [(MOVED, super::clients::PORT).into(); 2]
    }

    pub(crate) fn strike(&self, fault: Fault) -> Result<(), String> {
        match fault {
            Fault::OneWay => super::network::cut(&self.oneway),
            Fault::Partition => super::network::cut(&self.partition),
            Fault::Site => super::network::cut(&self.site),
            Fault::AgentStop | Fault::GatewayStop => {
                // With all that it started: some leave the work to a child.
                let holder = i32::try_from(self.holder.id()).ok().and_then(Pid::from_raw);
                let holder = holder.ok_or("no process has this id")?;
                kill_process_group(holder, Signal::STOP).map_err(|error| error.to_string())
            }
        }
    }
}
