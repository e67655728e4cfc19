//! Loads the settings, certificates and tokens that a controller needs to start.

use std::collections::BTreeMap;
use std::fmt;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;

use biplane_api::{self as api, CheckCertificate};
use biplane_io::device::Devices;
use biplane_io::dns::Transfers;
use biplane_io::notify::{self, Notifier};
use biplane_io::probe::ProbeSettings;
use biplane_io::telemetry::Metrics;
use biplane_io::transport::Identify;
use biplane_kernel::controller::{Raise, View};
use biplane_kernel::ledger::{Cluster, Member};
use biplane_model::{AccessRole, Address, Principal, PrincipalName};
use biplane_net::headers::RequestHeaders;
use biplane_net::identity::{
    IdentityError, TlsFiles, chain_ends, member_server_name, peer_client, peer_member, read_secret,
    read_token, webhook_tls,
};

use crate::config::{BackupSettings, NodeSettings, PullSettings};
use tokio::sync::watch;

use crate::certificates::Certificates;
use crate::limits::PROBES;
use crate::node::NodeError;
use crate::node::console_certificate::ConsoleCertificate;
use crate::node::dns::transfers;
use crate::node::secrets::Secrets;

/// Everything that [`crate::node::Node::start`] needs.
#[derive(Clone)]
pub struct NodeParts {
    /// This controller's entry in the cluster file.
    pub member: Member,
    /// The parsed cluster file.
    pub cluster: Arc<Cluster>,
    /// The source of the cluster file, or empty if there is none.
    pub text: Arc<str>,
    /// The directory of the store. Before the first start it holds the birth token, a file that
    /// permits creating an empty store.
    pub data_dir: PathBuf,
    /// The listen address for other controllers.
    pub member_listen: SocketAddr,
    /// The listen address of the API, or `None` for a witness.
    pub api_listen: Option<SocketAddr>,
    /// The listen address for DNS over UDP and TCP, or `None` for a witness.
    pub dns_listen: Option<SocketAddr>,
    /// This controller's certificate and the CAs that it trusts.
    pub certificates: Certificates,
    /// A separate certificate for browsers, if configured.
    pub console: Option<ConsoleCertificate>,
    /// Maps a certificate to its controller.
    pub identify: Identify,
    /// The tokens from the local token file, and the secrets for receivers of alarms.
    pub secrets: Secrets,
    /// Authenticates API clients by certificate.
    pub check_certificate: CheckCertificate,
    /// The fencing devices.
    pub devices: Devices,
    pub api_limits: api::Limits,
    /// Number of threads that serve DNS over UDP.
    pub dns_threads: usize,
    /// Size limit of the audit log in MiB, or 0 to disable it.
    pub audit_mib: u64,
    /// Size limit of the replay journal in MiB, or 0 to disable it.
    pub journal_mib: u64,
    /// The concurrency of health checks, and the programs that they may run.
    pub probes: ProbeSettings,
    /// The process's metrics, if it has any.
    pub metrics: Option<Metrics>,
    /// The settings of scheduled backups, if enabled.
    pub backup: Option<BackupSettings>,
    /// The settings of the pull interfaces, if enabled.
    pub pull: Option<PullSettings>,
    /// The zone transfers, if there are secondaries.
    pub transfers: Option<Arc<Transfers>>,
    /// When to raise the ruleset after an upgrade.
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
    /// Reads the certificates, key and tokens. Listen addresses that `controller.toml` omits default to
    /// those in the cluster file.
    ///
    /// # Errors
    ///
    /// Fails if the controller is not in the cluster file, or if a file cannot be used.
    pub fn read(
        settings: &NodeSettings,
        cluster: Arc<Cluster>,
        metrics: Option<Metrics>,
    ) -> Result<Self, NodeError> {
        let name = &settings.member;
        let controllers = Arc::new(cluster.without_groups());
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
                    "controller.toml names a zone that the cluster file does not have: check `zones`"
                );
            }
        }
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
            identify: identify(Arc::clone(&controllers)),
            secrets: Secrets::read(settings, member.api_address.is_some())?,
            check_certificate: check_certificate(&controllers),
            devices: Devices::new(settings.devices.clone()),
            api_limits: api::Limits::default(),
            dns_threads: settings.dns_threads,
            audit_mib: settings.audit_mib,
            journal_mib: settings.journal_mib,
            probes: ProbeSettings {
                in_flight: PROBES,
                exec: settings.exec.clone(),
                secrets: settings.secrets.clone(),
                secret_hosts: settings.secret_hosts.clone(),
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

/// Returns the address to bind for an advertised address. For a host name, that is all interfaces,
/// because the name may resolve to another address at any time.
fn listens_at(address: &Address) -> SocketAddr {
    address.socket().unwrap_or_else(|| (Ipv4Addr::UNSPECIFIED, address.port()).into())
}

/// Reads this controller's local settings and secrets for notification targets.
pub fn notifier(settings: &NodeSettings) -> Result<Notifier, NodeError> {
    // A wrong `SSL_CERT_FILE` must not stop a controller. `webhook_tls` logs it, and the periodic
    // check of each `https` receiver reports that there are no trusted CAs.
    let system = webhook_tls(None).unwrap_or_default();
    let mut all = BTreeMap::new();
    for (name, local) in &settings.notify {
        let secret = local.secret.as_deref().map(read_secret).transpose()?;
        // These files come from the receiver, so the usual advice on creating them is wrong.
        let unusable = |key, error: IdentityError| NodeError::ReceiverFile {
            name: name.clone(),
            key,
            why: error.without_advice(),
        };
        let token = local.token.as_deref().map(read_token).transpose();
        let token = token.map_err(|error| unusable("token", error))?;
        let tls =
            local.ca.as_deref().map_or_else(|| Ok(system.clone()), |ca| webhook_tls(Some(ca)));
        let tls = tls.map_err(|error| unusable("ca", error))?;
        let program = local.program.clone();
        let headers = RequestHeaders::read(&local.fields)
            .map_err(|error| NodeError::Receiver { name: name.clone(), error })?;
        let hosts = settings.secret_hosts.clone();
        all.insert(name.clone(), notify::Local { secret, token, tls, program, headers, hosts });
    }
    if let Some(proxy) = &settings.proxy {
        proxy.check_files().map_err(NodeError::Proxy)?;
    }
    Ok(Notifier::new(all).with_tls(system).with_proxy(settings.proxy.clone()))
}

/// Reads the certificates and checks that they are this controller's. With another member's, the
/// controller would start, but every peer would reject it.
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
    let member = member.name.to_string();
    let cluster = cluster.name.to_string();
    Err(IdentityError::NotMine { file, member, cluster }.into())
}

/// Authenticates API clients by the name in their certificate. Other controllers get read-only
/// access, so that they can follow the routes while they are out of contact.
fn check_certificate(cluster: &Arc<Cluster>) -> CheckCertificate {
    let cluster = Arc::clone(cluster);
    Arc::new(move |shown| {
        let until = chain_ends(shown);
        let of = cluster.name.as_str();
        let controller = || {
            let controllers =
                cluster.members.values().map(|controller| (controller.id, &controller.name));
            let name = cluster.name_of(peer_member(shown, controllers, of)?)?;
            let name = PrincipalName::new(&format!("member-{name}")).ok()?;
            Some(Principal::new(name, AccessRole::Viewer))
        };
        Some((peer_client(shown, of).or_else(controller)?, until))
    })
}

/// Authenticates other controllers against the configuration in the log. Until the log has one,
/// uses `of_file`, the check against the cluster file.
pub(crate) fn check_certificate_against_log(
    of_file: CheckCertificate,
    views: watch::Receiver<Option<Arc<View>>>,
) -> CheckCertificate {
    Arc::new(move |shown| {
        let active = views.borrow().as_ref().and_then(|view| view.cluster.clone());
        active.map_or_else(|| of_file(shown), |cluster| check_certificate(&cluster)(shown))
    })
}

/// Identifies a controller by the name in its certificate, according to the cluster file.
fn identify(cluster: Arc<Cluster>) -> Identify {
    Arc::new(move |chain| {
        let controllers =
            cluster.members.values().map(|controller| (controller.id, &controller.name));
        peer_member(chain, controllers, cluster.name.as_str())
    })
}
