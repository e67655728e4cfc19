//! The compared tools (peers), the faults that are injected while the active plane stays healthy,
//! and the handle to a running peer.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use biplane_harness::process::Process;
use rustix::process::{Pid, Signal, kill_process_group};

use super::network::{FLOATING_ADDRESS, Host};
use super::{booth, controllers, etcd, keepalived};

/// The plane on which the clients start.
pub(crate) const ACTIVE: usize = 0;

/// A failover tool under comparison.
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

    /// Returns the period of the peer's health checks or renewals.
    pub(crate) const fn turn(self) -> Duration {
        match self {
            Self::Booth => Duration::from_secs(5),
            _ => Duration::from_secs(1),
        }
    }

    /// Returns how long a fault lasts. This is long enough for the peer to react to the end of a
    /// lease, or of Booth's equivalent, a ticket.
    pub(crate) const fn watched(self) -> Duration {
        match self {
            Self::Booth => Duration::from_secs(12),
            _ => Duration::from_secs(8),
        }
    }

    /// Starts the peer. Clients reach the active plane some time later.
    pub(crate) fn start(self, fault: Fault, dir: &Path) -> Result<Running, String> {
        match self {
            Self::Biplane => controllers::start(fault, dir),
            Self::Keepalived => keepalived::start(dir),
            Self::Etcd => etcd::start(dir),
            Self::Booth => booth::start(dir),
        }
    }
}

/// A fault that is injected into a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// A one-way cut: one of the monitoring nodes loses contact with the active plane.
    OneWay,
    /// The process that holds the active plane's lease, ticket or address is partitioned from the
    /// nodes that decide. Health checks of the planes are unaffected.
    Partition,
    /// Like `Partition`, with the active plane on the holder's side. For peers whose holder runs on
    /// the plane, `Partition` already does that.
    Site,
    /// The agent on the active plane is paused.
    AgentStop,
    /// The gateway of one of the clients is paused.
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

    pub(crate) fn applies_to(self, peer: Peer) -> bool {
        peer == Peer::Biplane || !matches!(self, Self::Site | Self::GatewayStop)
    }
}

/// The `(from, to)` directions to cut.
pub(crate) type Ways = Vec<(Host, Host)>;

/// A running peer, with the cuts that implement each network fault for it.
#[derive(Debug)]
pub(crate) struct Running {
    /// The address to which each client connects.
    pub(crate) endpoints: [SocketAddr; 2],
    pub(crate) oneway: Ways,
    pub(crate) partition: Ways,
    pub(crate) site: Ways,
    /// The process that the pause faults stop. The other processes live as long as the round.
    pub(crate) holder: Process,
}

impl Running {
    /// Returns the clients' endpoints for the peers that move the floating address.
    pub(crate) fn moved_address() -> [SocketAddr; 2] {
        [(FLOATING_ADDRESS, super::clients::PORT).into(); 2]
    }

    pub(crate) fn strike(&self, fault: Fault) -> Result<(), String> {
        match fault {
            Fault::OneWay => super::network::cut(&self.oneway),
            Fault::Partition => super::network::cut(&self.partition),
            Fault::Site => super::network::cut(&self.site),
            Fault::AgentStop | Fault::GatewayStop => {
                // Pause the whole process group, because some peers do their work in a child
                // process.
                let holder = i32::try_from(self.holder.id()).ok().and_then(Pid::from_raw);
                let holder = holder.ok_or("no process has this id")?;
                kill_process_group(holder, Signal::STOP).map_err(|error| error.to_string())
            }
        }
    }
}
