//! Writes `hosts.toml` for a cluster that was set up by hand, so that `apply` can change its hosts. No host changes.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use biplane_config::parse_cluster;
use biplane_kernel::ledger::Member;
use biplane_model::{Address, MemberName};

use super::Operator;
use super::fleet;
use super::inventory::{Host, Inventory, Network};
use super::ssh::{Destination, Link};
use super::steps::{Digest, Questions, Step, Survey};
use super::wanted::{CLUSTER_FILE, SETTINGS_DIR, cluster_text, forget_birth_token};
use crate::client::reach;
use crate::exit::Failure;

const KEY_FILE: &str = "member.key";

/// Returns the file by which a host without a record is recognised.
pub(super) fn key_on_host() -> PathBuf {
    Path::new(SETTINGS_DIR).join(KEY_FILE)
}

/// Returns whether a host that `apply` has never changed runs the controller with this key.
pub(super) fn has_controller(found: &Survey, key: &[u8]) -> bool {
    let has_key = found.files.get(&key_on_host()).is_some_and(|it| it.digest == Digest::of(key));
    has_key && found.has_controller_data && found.owner.is_none()
}

pub(super) fn run(
    operator: &Operator,
    destinations: &BTreeMap<&MemberName, &Destination>,
) -> Result<(), Failure> {
    let (dir, shown) = (&operator.dir, operator.dir.display());
    let members = parse_cluster(CLUSTER_FILE, &cluster_text(dir)?)?.cluster.members;
    if members.len() != destinations.len()
        || members.values().any(|it| !destinations.contains_key(&it.name))
    {
        let what = format!("the cluster in {shown} has other controllers than these three");
        return Err(Failure::failed(what, "give each host the name of its controller"));
    }
    let links = fleet::connect(operator, destinations.iter().map(|(name, ssh)| (*name, *ssh)))?;
    let mut hosts = BTreeMap::new();
    for (member, next) in members.values().zip(members.values().cycle().skip(1)) {
        let (name, ssh) = (&member.name, destinations[&member.name]);
        let host = host_of(dir, member, ssh, &links[name], private_address(next)?)?;
        hosts.insert(name.clone(), host);
    }
    // The guide copies them, so the directory still has tokens that are used up.
    hosts.keys().try_for_each(|name| forget_birth_token(dir, name))?;
    Inventory::new(Network::Existing, hosts).write(dir)
}

fn private_address(member: &Member) -> Result<IpAddr, Failure> {
    member.member_address.socket().map(|it| it.ip()).ok_or_else(|| {
        Failure::failed(
            format!("controller {} has a DNS name as its address", member.name),
            "`apply` needs IP addresses, so go on copying this cluster's files yourself",
        )
    })
}

fn host_of(
    dir: &Path,
    member: &Member,
    ssh: &Destination,
    link: &Link,
    peer: IpAddr,
) -> Result<Host, Failure> {
    let (name, private) = (&member.name, private_address(member)?);
    let public =
        member.dns_address.as_ref().and_then(Address::socket).map_or(private, |it| it.ip());
    let questions = Questions { public, peer, files: vec![key_on_host()], units: Vec::new() };
    let found: Survey = link.take(&Step::Survey(questions))?;
    let key = dir.join(name.as_str()).join(KEY_FILE);
    if !has_controller(&found, reach::read(&key)?.as_bytes()) {
        return Err(Failure::failed(
            format!("{ssh} has not run controller {name} with the key {}", key.display()),
            "name that controller's host, or copy its renewed key and certificate there. For new hosts, choose an empty directory",
        ));
    }
    Ok(Host { ssh: ssh.clone(), controller: member.id, public, local: found.local, private })
}
