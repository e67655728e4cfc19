//! `hosts.toml`: how the operator reaches each host, and the addresses from which its files follow.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;

use biplane_model::{MemberId, MemberName};
use serde::{Deserialize, Serialize};

use super::ssh::Destination;
use crate::certificate::authority_dir::{self, PUBLIC};
use crate::client::reach;
use crate::exit::Failure;
use crate::setup::new_cluster::entropy;

pub(super) const FILE: &str = "hosts.toml";
pub(super) const API_PORT: u16 = 7400;
pub(super) const PEER_PORT: u16 = 7410;
pub(super) const DNS_PORT: u16 = 53;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Inventory {
    /// Tells this cluster's hosts from those of another with the same name.
    pub(super) id: String,
    pub(super) network: Network,
    pub(super) hosts: BTreeMap<MemberName, Host>,
}

/// The network that carries the traffic between the private addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Network {
    Wireguard,
    Existing,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Host {
    pub(super) ssh: Destination,
    pub(super) controller: MemberId,
    pub(super) public: IpAddr,
    /// Where packets to the public address arrive. They differ behind NAT.
    pub(super) local: IpAddr,
    pub(super) private: IpAddr,
}

impl Inventory {
    pub(super) fn new(network: Network, hosts: BTreeMap<MemberName, Host>) -> Self {
        Self { id: hex::encode(&entropy(4)[..4]), network, hosts }
    }

    pub(super) fn read(dir: &Path) -> Result<Self, Failure> {
        let file = dir.join(FILE);
        if !file.exists() {
            return Err(Failure::failed(
                format!(
                    "{} has no {FILE}, so its hosts were not set up by `biplane setup`",
                    dir.display()
                ),
                "name them once with `biplane setup DIR NAME=HOST…`, or use `biplane config apply` for the cluster file alone",
            ));
        }
        let next = "docs/guides/hosts.md explains its keys";
        let inventory: Self = toml::from_str(&reach::read(&file)?).map_err(|error| {
            Failure::failed(format!("{}: {}", file.display(), error.to_string().trim_end()), next)
        })?;
        if inventory.hosts.len() != 3 {
            return Err(Failure::failed(format!("{} must have three hosts", file.display()), next));
        }
        Ok(inventory)
    }

    pub(super) fn write(&self, dir: &Path) -> Result<(), Failure> {
        let text = toml::to_string(self).map_err(|error| Failure::failed(error.to_string(), ""))?;
        let text = format!(
            "# The hosts that `biplane apply` changes. Guide: docs/guides/hosts.md\n{text}"
        );
        authority_dir::replace(dir, &[(FILE, &text, PUBLIC)])
    }

    pub(super) fn others(&self, name: &MemberName) -> impl Iterator<Item = (&MemberName, &Host)> {
        self.hosts.iter().filter(move |(other, _)| *other != name)
    }

    /// Returns the mark that a host keeps, so that it never gets the files of another.
    pub(super) fn owner(&self, name: &MemberName) -> String {
        format!("{name} (controller {}) of cluster {}", self.hosts[name].controller, self.id)
    }
}
