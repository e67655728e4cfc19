//! Reads a host's files, ports and units from the cluster's directory.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use biplane_config::ClusterText;
use biplane_model::MemberName;
use biplane_storage::BIRTH_TOKEN_FILE;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::inventory::{API_PORT, DNS_PORT, Inventory, Network, PEER_PORT};
use super::probe::{Transport, on_all_addresses};
use super::steps::{HostFile, Readers, Service};
use super::wireguard;
use crate::certificate::authority_dir::unwritten;
use crate::client::reach;
use crate::exit::Failure;
use crate::setup::config_check;

pub(super) const SETTINGS_DIR: &str = "/etc/biplane";
pub(super) const CLUSTER_FILE: &str = "cluster.toml";
/// Only the agent reads these, and it runs as root.
pub(super) const AGENTS_FILES: [&str; 4] =
    ["agent.toml", "agent.token", "db.password", "files.key"];
/// Settings, keys and certificates are far below these limits.
const FILE_BYTES: u64 = 4 << 20;
const FILES: usize = 1_000;

pub(super) struct Wanted {
    pub(super) files: BTreeMap<PathBuf, HostFile>,
    /// The directory has it until a host does.
    pub(super) birth_token: Option<String>,
    pub(super) ports: Vec<Port>,
    /// The application's units, which its agent starts.
    pub(super) units: Vec<String>,
    pub(super) copies_files: bool,
    pub(super) has_database: bool,
}

/// Where a service will listen.
pub(super) struct Port {
    pub(super) service: Service,
    pub(super) transport: Transport,
    pub(super) address: SocketAddr,
}

/// The keys of `agent.toml` and `gateway.toml` that say what a host must offer.
#[derive(Default, Deserialize)]
#[serde(default)]
struct AgentNeeds {
    listen: Option<SocketAddr>,
    groups: BTreeMap<String, GroupNeeds>,
    databases: BTreeMap<String, StoreNeeds>,
}

#[derive(Deserialize)]
struct GroupNeeds {
    #[serde(default)]
    units: Vec<String>,
}

#[derive(Deserialize)]
struct StoreNeeds {
    engine: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct GatewayNeeds {
    listen: Vec<ListenerNeeds>,
}

#[derive(Deserialize)]
struct ListenerNeeds {
    address: SocketAddr,
    #[serde(default)]
    certificates: Vec<BTreeMap<String, PathBuf>>,
}

pub(super) fn birth_token_file(dir: &Path, name: &MemberName) -> PathBuf {
    dir.join(name.as_str()).join("data").join(BIRTH_TOKEN_FILE)
}

/// Keeps any further host from starting under the id of this one's controller.
pub(super) fn forget_birth_token(dir: &Path, name: &MemberName) -> Result<(), Failure> {
    let token = birth_token_file(dir, name);
    if !token.exists() {
        return Ok(());
    }
    let removed = fs::remove_file(&token).and_then(|()| biplane_files::sync_parent(&token));
    removed.map_err(|error| unwritten(&token, &error))
}

/// Returns the text of the cluster file, if it is valid.
pub(super) fn cluster_text(dir: &Path) -> Result<String, Failure> {
    let text = ClusterText::read(&dir.join(CLUSTER_FILE))?;
    text.parse()?;
    Ok(text.into_text())
}

impl Wanted {
    /// Fails if a process would reject one of the files.
    pub(super) fn read(
        dir: &Path,
        inventory: &Inventory,
        name: &MemberName,
    ) -> Result<Self, Failure> {
        let (own, host) = (dir.join(name.as_str()), &inventory.hosts[name]);
        check(&own.join("controller.toml"))?;
        let agent: AgentNeeds = needs_of(&own.join("agent.toml"))?;
        let gateway: GatewayNeeds = needs_of(&own.join("gateway.toml"))?;
        let named =
            gateway.listen.iter().flat_map(|it| &it.certificates).flat_map(BTreeMap::values);
        if let Some(file) =
            named.filter(|it| it.is_relative()).map(|it| own.join(it)).find(|it| !it.exists())
        {
            return Err(Failure::failed(
                format!("{} is missing", file.display()),
                "the gateway needs it: copy it there",
            ));
        }

        let mut files = BTreeMap::new();
        read_files(&own, Path::new(""), &mut files).map_err(|error| {
            Failure::failed(
                format!("{}: {error}", own.display()),
                "keep only the host's settings and keys there",
            )
        })?;
        let cluster =
            HostFile { bytes: cluster_text(dir)?.into_bytes(), readers: Readers::RootAndBiplane };
        files.insert(Path::new(SETTINGS_DIR).join(CLUSTER_FILE), cluster);

        let tcp = |service, address| Port { service, transport: Transport::Tcp, address };
        let udp = |service, address| Port { service, transport: Transport::Udp, address };
        let mut ports = vec![
            tcp(Service::Controller, on_all_addresses(host.public, API_PORT)),
            tcp(Service::Controller, (host.private, PEER_PORT).into()),
            tcp(Service::Controller, (host.local, DNS_PORT).into()),
            udp(Service::Controller, (host.local, DNS_PORT).into()),
        ];
        ports.extend(agent.listen.map(|it| tcp(Service::Agent, it)));
        ports.extend(gateway.listen.iter().map(|it| tcp(Service::Gateway, it.address)));
        if inventory.network == Network::Wireguard {
            let bytes = wireguard::settings(dir, inventory, name)?.into_bytes();
            files
                .insert(Service::Network.file().into(), HostFile { bytes, readers: Readers::Root });
            ports.push(udp(Service::Network, on_all_addresses(host.public, wireguard::PORT)));
        }
        let token = birth_token_file(dir, name);
        Ok(Self {
            files,
            birth_token: token.exists().then(|| reach::read(&token)).transpose()?,
            ports,
            units: agent.groups.into_values().flat_map(|it| it.units).collect(),
            copies_files: agent.databases.values().any(|it| it.engine == "files"),
            has_database: agent.databases.values().any(|it| it.engine != "files"),
        })
    }

    pub(super) fn has(&self, service: Service) -> bool {
        self.files.contains_key(Path::new(service.file()))
    }
}

fn check(file: &Path) -> Result<(), Failure> {
    let fault = config_check::accepted(file).err().or_else(|| config_check::tls_fault_of(file));
    fault.map_or(Ok(()), |it| {
        Err(Failure::failed(it.trim_end(), "correct that; no host was changed"))
    })
}

fn needs_of<T: DeserializeOwned + Default>(file: &Path) -> Result<T, Failure> {
    if !file.exists() {
        return Ok(T::default());
    }
    check(file)?;
    toml::from_str(&reach::read(file)?)
        .map_err(|error| Failure::failed(format!("{}: {error}", file.display()), ""))
}

/// Adds the files in `top/below`, without those that editors leave, and those that are not for `/etc/biplane`.
fn read_files(top: &Path, below: &Path, files: &mut BTreeMap<PathBuf, HostFile>) -> io::Result<()> {
    for entry in fs::read_dir(top.join(below))? {
        let name = entry?.file_name();
        let (path, name) = (below.join(&name), name.to_string_lossy());
        let is_among = |names: &[&str]| names.iter().any(|it| path == Path::new(it));
        if name.starts_with(['.', '#'])
            || name.ends_with('~')
            || is_among(&["data", wireguard::KEY_FILE])
        {
            continue;
        }
        let about = |error| io::Error::other(format!("{}: {error}", path.display()));
        let found = fs::metadata(top.join(&path)).map_err(about)?;
        if found.is_dir() {
            read_files(top, &path, files)?;
            continue;
        }
        if !found.is_file() || found.len() > FILE_BYTES || files.len() >= FILES {
            let limits = format!(
                "a host gets at most {FILES} ordinary files of {} MiB each",
                FILE_BYTES >> 20
            );
            return Err(about(io::Error::other(limits)));
        }
        // A copy of the agent's secret, such as db.password.old, is as secret.
        let is_agents = AGENTS_FILES.iter().any(|it| name.starts_with(it));
        let readers = if is_agents { Readers::Root } else { Readers::RootAndBiplane };
        let bytes = fs::read(top.join(&path)).map_err(about)?;
        files.insert(Path::new(SETTINGS_DIR).join(&path), HostFile { bytes, readers });
    }
    Ok(())
}
