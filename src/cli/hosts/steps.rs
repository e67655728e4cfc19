//! The steps that the operator's program sends to its copy on a host, and the answers. Both are the same build.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::probe::{Probe, Transport};

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Step {
    /// Answered with a [`Survey`].
    Survey(Questions),
    /// Answered with the peers that were not reached.
    Probe(Probe),
    Install(Install),
    /// Starts a service, or makes it use what was installed.
    Refresh(Service),
    /// Stops all services for good, and deletes the keys.
    Retire,
}

/// A systemd unit that Biplane looks after, in the order of their starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Service {
    Network,
    Controller,
    Agent,
    Gateway,
}

impl Service {
    pub(super) const ALL: [Self; 4] = [Self::Network, Self::Controller, Self::Agent, Self::Gateway];

    pub(super) const fn unit(self) -> &'static str {
        match self {
            Self::Network => "wg-quick@biplane.service",
            Self::Controller => "biplane-controller.service",
            Self::Agent => "biplane-database-agent.service",
            Self::Gateway => "biplane-gateway.service",
        }
    }

    /// Returns the file without which a host does not run this service.
    pub(super) const fn file(self) -> &'static str {
        match self {
            Self::Network => "/etc/wireguard/biplane.conf",
            Self::Controller => "/etc/biplane/controller.toml",
            Self::Agent => "/etc/biplane/agent.toml",
            Self::Gateway => "/etc/biplane/gateway.toml",
        }
    }
}

impl fmt::Display for Service {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Network => "WireGuard",
            Self::Controller => "the controller",
            Self::Agent => "the agent",
            Self::Gateway => "the gateway",
        })
    }
}

/// The action that a service needs before it uses the installed files and program. A later one includes the earlier.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Need {
    Reload,
    NewProcess,
    Start,
}

/// The SHA-256 of a file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Digest(pub(super) String);

impl Digest {
    pub(super) fn of(bytes: &[u8]) -> Self {
        Self(hex::encode(Sha256::digest(bytes)))
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Questions {
    /// The address at which others reach this host.
    pub(super) public: IpAddr,
    /// That of another host.
    pub(super) peer: IpAddr,
    pub(super) files: Vec<PathBuf>,
    /// The application's units.
    pub(super) units: Vec<String>,
}

/// The state of a host.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Survey {
    /// `ID` and `VERSION_ID` of `os-release`, with a space between them.
    pub(super) system: String,
    /// Milliseconds since 1970, at the end of the survey.
    pub(super) clock_ms: i64,
    /// The address at which packets to the public one arrive. They differ behind NAT.
    pub(super) local: IpAddr,
    /// The destinations of its IPv4 routes, as `ip` prints them.
    pub(super) routes: Vec<String>,
    pub(super) listeners: Vec<Listener>,
    pub(super) can_run_wireguard: bool,
    pub(super) has_btrfs: bool,
    /// The Debian packages, of those that Biplane may need, that are not installed.
    pub(super) lacking_packages: BTreeSet<String>,
    pub(super) lacking_units: Vec<String>,
    /// The version of Biplane's package, if it is installed whole.
    pub(super) package: Option<String>,
    /// Whose host this is, if `setup` has ever changed it.
    pub(super) owner: Option<String>,
    pub(super) has_controller_data: bool,
    /// The files that exist, of those in the question and those that were installed earlier.
    pub(super) files: BTreeMap<PathBuf, InstalledFile>,
    /// The services that do not run, or not with what is installed.
    pub(super) needs: BTreeMap<Service, Need>,
}

impl Survey {
    pub(super) fn runs(&self, service: Service) -> bool {
        self.needs.get(&service) != Some(&Need::Start)
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct InstalledFile {
    pub(super) digest: Digest,
    /// Whether this content differs from all that `apply` has written there.
    pub(super) is_edited: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Listener {
    pub(super) transport: Transport,
    pub(super) address: SocketAddr,
    pub(super) program: Option<String>,
}

/// Changes a host's packages and files. It starts and stops nothing.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Install {
    pub(super) owner: String,
    /// The version under which the program that takes this step is installed.
    pub(super) package: Option<String>,
    pub(super) other_packages: Vec<String>,
    pub(super) write: BTreeMap<PathBuf, HostFile>,
    pub(super) delete: Vec<PathBuf>,
    /// Permits the controller's first start.
    pub(super) birth_token: Option<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct HostFile {
    pub(super) bytes: Vec<u8>,
    pub(super) readers: Readers,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Readers {
    Root,
    /// The controller and the gateway run as the user `biplane`.
    RootAndBiplane,
}
