//! What a node is made of: its settings, with every file read.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;

use biplane_config::{BackupSettings, NodeSettings, PullSettings};
use biplane_edge::api::{self, CheckCertificate};
use biplane_edge::device::Devices;
use biplane_edge::dns::Transfers;
use biplane_edge::identity::{
    IdentityError, TlsFiles, Tokens, certificate_ends, member_server_name, peer_client,
    peer_member, read_secret, read_token, webhook_tls,
};
use biplane_edge::notify::{self, Notifier};
use biplane_edge::probe::ProbeSettings;
use biplane_edge::telemetry::Metrics;
use biplane_edge::transport::Identify;
use biplane_kernel::controller::{Raise, View};
use biplane_kernel::domain::{AccessRole, Address, Principal, PrincipalName};
use biplane_kernel::ledger::{Cluster, Member};
use tokio::sync::watch;

use super::certificates::Certificates;
use super::console_certificate::ConsoleCertificate;
use super::limits::PROBES;
use super::node::NodeError;
use super::node_dns::transfers;

/// All that [`super::node::Node::start`] needs.
#[derive(Clone)]
pub struct NodeParts {
    /// Which member it is.
    pub member: Member,
    /// The cluster file.
    pub cluster: Arc<Cluster>,
    /// Its text; empty if it has none.
    pub text: Arc<str>,
    /// Where its store is, or its birth token.
    pub data_dir: PathBuf,
    /// Where it listens for members.
    pub member_listen: SocketAddr,
    /// Where it listens for clients of the API; a witness does not.
    pub api_listen: Option<SocketAddr>,
    /// Where it answers DNS, by UDP and TCP; a witness does not.
    pub dns_listen: Option<SocketAddr>,
    /// Its certificate, and the authorities that it trusts.
    pub certificates: Certificates,
    /// The certificate that it shows to browsers, if it has a second one.
    pub console: Option<ConsoleCertificate>,
    /// Which member a certificate belongs to.
    pub identify: Identify,
    /// Its own token file.
    pub tokens: Arc<Tokens>,
    /// Which clients may come in by a certificate.
    pub check_certificate: CheckCertificate,
    /// Tells others of alarms.
    pub notifier: Notifier,
    /// Cuts hosts off.
    pub devices: Devices,
    /// Bounds of the API.
    pub api_limits: api::Limits,
    /// Threads that answer DNS by UDP.
    pub dns_threads: usize,
    /// MiB that its audit trail may take; 0 for none.
    pub audit_mib: u64,
    /// MiB that its journal may take; 0 for none.
    pub journal_mib: u64,
    /// How much it probes at once, and which programs it may run for it.
    pub probes: ProbeSettings,
    /// The process's metrics, if it has any.
    pub metrics: Option<Metrics>,
    /// Its scheduled backups, if it makes any.
    pub backup: Option<BackupSettings>,
    /// Its pull interfaces, if it serves any.
    pub pull: Option<PullSettings>,
    /// Its zone transfers, if it has secondaries.
    pub transfers: Option<Arc<Transfers>>,
    /// When it raises the ruleset after an upgrade.
    pub raise: Raise,
}

impl fmt::Debug for NodeParts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NodeParts")
            .field("member", &self.member)
            .field("data_dir", &self.data_dir)
            .finish_non_exhaustive()
    }
}

impl NodeParts {
    /// Reads certificates, key and tokens. Where `node.toml` names no address to listen at, it is the one in the
    /// cluster file.
    ///
    /// # Errors
    /// The cluster file does not know the member, or a file cannot be used.
    pub fn read(
        settings: &NodeSettings,
        cluster: Arc<Cluster>,
        metrics: Option<Metrics>,
    ) -> Result<Self, NodeError> {
        let name = &settings.member;
        let member = cluster.members.values().find(|member| member.name == *name).cloned();
        let member = member.ok_or_else(|| NodeError::NoMember(name.clone()))?;
        let files = TlsFiles {
            ca: settings.ca.clone(),
            certificate: settings.certificate.clone(),
            key: settings.key.clone(),
        };
        for (key, is_set, served) in [
            ("api_listen", settings.api_listen.is_some(), &member.api_address),
            ("dns_listen", settings.dns_listen.is_some(), &member.dns_address),
            ("[secondaries]", !settings.secondaries.is_empty(), &member.dns_address),
            ("[pull]", settings.pull.is_some(), &member.api_address),
        ] {
            if is_set && served.is_none() {
                return Err(NodeError::Witness { member: name.clone(), key });
            }
        }
        for (secondary, settings) in &settings.secondaries {
            for zone in settings.zones.iter().filter(|zone| !cluster.zones.contains_key(*zone)) {
                tracing::warn!(
                    secondary,
                    zone,
                    "node.toml names a zone that the cluster file does not have: check `zones`"
                );
            }
        }
        // Nobody comes in where there is no API.
        let tokens = match member.api_address {
            Some(_) => Tokens::load(&settings.tokens)?,
            None => Tokens::default(),
        };
        Ok(Self {
            data_dir: settings.data_dir.clone(),
            member_listen: settings
                .member_listen
                .unwrap_or_else(|| listens_at(&member.member_address)),
            api_listen: settings.api_listen.or_else(|| member.api_address.as_ref().map(listens_at)),
            dns_listen: settings.dns_listen.or_else(|| member.dns_address.as_ref().map(listens_at)),
            certificates: certificates(files, &member, &cluster)?,
            console: (settings.console.clone().map(ConsoleCertificate::read).transpose())
                .map_err(NodeError::Console)?,
            identify: identify(Arc::clone(&cluster)),
            tokens: Arc::new(tokens),
            check_certificate: check_certificate(&cluster),
            notifier: notifier(settings)?,
            devices: Devices::new(settings.devices.clone()),
            api_limits: api::Limits::default(),
            dns_threads: settings.dns_threads,
            audit_mib: settings.audit_mib,
            journal_mib: settings.journal_mib,
            probes: ProbeSettings {
                in_flight: PROBES,
                exec: settings.exec.clone(),
                secrets: settings.secrets.clone(),
                ..ProbeSettings::default()
            },
            member,
            cluster,
            text: Arc::from(""),
            backup: settings.backup.clone(),
            pull: settings.pull.clone(),
            transfers: transfers(settings).map_err(NodeError::Secondaries)?,
            raise: settings.raise,
            metrics,
        })
    }
}

/// Where a member listens that is reached at this address: who is reached by a name may get another address any time, and
/// listens on all of them.
fn listens_at(address: &Address) -> SocketAddr {
    address.socket().unwrap_or_else(|| (Ipv4Addr::UNSPECIFIED, address.port()).into())
}

/// Reads what this node alone knows of those who are to be told of alarms.
pub fn notifier(settings: &NodeSettings) -> Result<Notifier, NodeError> {
    let mut all = BTreeMap::new();
    for (name, local) in &settings.notify {
        let secret = local.secret.as_deref().map(read_secret).transpose()?;
        let token = local.token.as_deref().map(read_token).transpose()?;
        let tls = webhook_tls(local.ca.as_deref())?;
        let program = local.program.clone();
        all.insert(name.clone(), notify::Local { secret, token, tls, program });
    }
    Ok(Notifier::new(all).with_tls(webhook_tls(None)?))
}

/// A node with another member's certificate would start, and be turned away by everybody.
fn certificates(
    files: TlsFiles,
    member: &Member,
    cluster: &Cluster,
) -> Result<Certificates, NodeError> {
    let file = files.certificate.display().to_string();
    let name = member_server_name(member.name.as_str(), cluster.name.as_str());
    let api = member.api_address.as_ref().map(|address| address.endpoint().host);
    let certificates =
        Certificates::read(files, [name.clone()].into_iter().chain(api).collect(), true)?;
    if certificates.own.get().is_for(&name) {
        return Ok(certificates);
    }
    let (member, cluster) = (member.name.to_string(), cluster.name.to_string());
    Err(IdentityError::NotMine { file, member, cluster }.into())
}

/// By the name in its certificate. Another member may look, and change nothing: it follows the routes while it is out of touch.
fn check_certificate(cluster: &Arc<Cluster>) -> CheckCertificate {
    let cluster = Arc::clone(cluster);
    Arc::new(move |shown| {
        let until = shown.first().and_then(certificate_ends);
        let of = cluster.name.as_str();
        let member = || {
            let members = cluster.members.values().map(|member| (member.id, &member.name));
            let name = cluster.name_of(peer_member(shown, members, of)?)?;
            let name = PrincipalName::new(&format!("member-{name}")).ok()?;
            Some(Principal { name, role: AccessRole::Viewer, groups: BTreeSet::new() })
        };
        Some((peer_client(shown, of).or_else(member)?, until))
    })
}

/// The other controllers are those of the log, once it has a configuration.
pub(super) fn by_the_log(
    of_file: CheckCertificate,
    views: watch::Receiver<Option<Arc<View>>>,
) -> CheckCertificate {
    Arc::new(move |shown| {
        let active = views.borrow().as_ref().and_then(|view| view.cluster.clone());
        active.map_or_else(|| of_file(shown), |cluster| check_certificate(&cluster)(shown))
    })
}

/// By the name in its certificate; members and cluster are those of the cluster file.
fn identify(cluster: Arc<Cluster>) -> Identify {
    Arc::new(move |chain| {
        let members = cluster.members.values().map(|member| (member.id, &member.name));
        peer_member(chain, members, cluster.name.as_str())
    })
}
