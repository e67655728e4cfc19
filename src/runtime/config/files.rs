//! Parses the local files `controller.toml`, `observer.toml` and `gateway.toml`. Relative paths are
//! resolved against the file's directory.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use biplane_api::OidcSettings;
use biplane_config::reader::{Reader, Section, path};
use biplane_config::renamed::{CONTROLLER, PEER_LISTEN};
use biplane_config::taken::ListenAddresses;
use biplane_config::{Faults, limits};
use biplane_gateway::{AccessLogTarget, Listen};
use biplane_io::packet_filter::GateSettings;
use biplane_kernel::controller::Raise;
use biplane_model::{
    Address, DeviceName, GatewayName, HostName, MemberName, NotifyName, RequestFields, SiteName,
};
use biplane_net::identity::CompanyFiles;
use biplane_net::outbound::Proxy;
use biplane_net::secret_hosts::SecretHosts;

use super::AcmeSettings;
use super::console::read_console;
use super::hosts::read_secret_hosts;
use super::lifecycle::{BackupSettings, read_backup, read_raise};
use super::listen::read_listen;
use super::listen_address::listen_address;
use super::oidc::read_oidc;
use super::packet_filter::read_kernel_gate;
use super::proxy::read_proxy;
use super::pull::{PullSettings, read_pull};
use super::secondaries::{SecondarySettings, read_secondaries};

/// The logging settings of a process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogSettings {
    /// Whether to log in JSON.
    pub json: bool,
    /// A filter, for example `info` or `info,biplane_gateway=debug`.
    pub filter: String,
}

/// The settings in `controller.toml`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeSettings {
    /// This controller's name in the cluster file.
    pub member: MemberName,
    /// The cluster file.
    pub cluster: PathBuf,
    /// The directory of the controller's store.
    pub data_dir: PathBuf,
    /// The cluster's CA certificate.
    pub ca: PathBuf,
    /// This controller's certificate.
    pub certificate: PathBuf,
    /// The certificate's private key.
    pub key: PathBuf,
    /// The file with the hashes of API tokens.
    pub tokens: PathBuf,
    /// The listen address for other controllers. Defaults to the address in the cluster file.
    pub member_listen: Option<SocketAddr>,
    /// The listen address for the API, with the same default.
    pub api_listen: Option<SocketAddr>,
    /// The listen address for DNS, with the same default.
    pub dns_listen: Option<SocketAddr>,
    /// The number of threads that serve DNS over UDP.
    pub dns_threads: usize,
    /// The local settings, such as secrets, of each alarm receiver.
    pub notify: BTreeMap<NotifyName, LocalNotify>,
    /// The proxy for webhooks and the identity provider, if any.
    pub proxy: Option<Arc<Proxy>>,
    /// The programs of fencing devices, each with its arguments.
    pub devices: BTreeMap<DeviceName, Vec<String>>,
    /// The size limit of the audit log. 0 disables it.
    pub audit_mib: u64,
    /// The size limit of the replay journal. 0 disables it.
    pub journal_mib: u64,
    /// Directories from which checks may run programs. If empty, no program runs.
    pub exec: Vec<PathBuf>,
    /// Directories whose files checks may send as secrets.
    pub secrets: Vec<PathBuf>,
    /// The hosts that may get this process's secrets.
    pub secret_hosts: SecretHosts,
    /// The settings of scheduled backups, if enabled.
    pub backup: Option<BackupSettings>,
    /// A separate certificate to present to browsers, if any.
    pub console: Option<CompanyFiles>,
    /// Single sign-on, if enabled.
    pub oidc: Option<Arc<OidcSettings>>,
    /// The pull interfaces, which proxies poll for the active plane, if enabled.
    pub pull: Option<PullSettings>,
    /// The DNS servers that may transfer this controller's zones, by name.
    pub secondaries: BTreeMap<String, SecondarySettings>,
    /// When the controller raises the ruleset after an upgrade.
    pub raise: Raise,
    pub log: LogSettings,
}

/// The settings in `observer.toml`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObserverSettings {
    /// This observer's name in the cluster file.
    pub observer: MemberName,
    /// The cluster file, which gives the controllers' addresses.
    pub cluster: PathBuf,
    /// The directory that stores the observer's incarnation (its count of starts).
    pub data_dir: PathBuf,
    /// The cluster's CA certificate.
    pub ca: PathBuf,
    /// This observer's certificate.
    pub certificate: PathBuf,
    /// The certificate's private key.
    pub key: PathBuf,
    /// Directories from which checks may run programs. If empty, no program runs.
    pub exec: Vec<PathBuf>,
    /// Directories whose files checks may send as secrets.
    pub secrets: Vec<PathBuf>,
    /// The hosts that may get this process's secrets.
    pub secret_hosts: SecretHosts,
    pub log: LogSettings,
}

/// One controller's local settings for an alarm receiver.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LocalNotify {
    /// The file with the secret that signs messages.
    pub secret: Option<PathBuf>,
    /// The file with the credential for the receiver: a routing key, a bearer token or the secret
    /// part of its URL.
    pub token: Option<PathBuf>,
    /// The CA for a webhook's certificate. Defaults to the system's CAs.
    pub ca: Option<PathBuf>,
    /// The program and its arguments.
    pub program: Vec<String>,
    /// The extra headers and the basic authentication for a webhook.
    pub fields: RequestFields,
}

/// The settings in `gateway.toml`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GatewaySettings {
    pub name: GatewayName,
    /// The site at which the gateway runs, if the file names it.
    pub site: Option<SiteName>,
    /// The addresses that NAT translates to this host.
    pub public_addresses: Vec<IpAddr>,
    /// The controllers' API addresses.
    pub controllers: Vec<Address>,
    /// The cluster's CA certificate.
    pub ca: PathBuf,
    /// The file with the API token.
    pub token: PathBuf,
    /// The listeners, each with its routes.
    pub listen: Vec<Listen>,
    pub(crate) acme: Option<AcmeSettings>,
    /// The limits on requests in flight.
    pub limits: Vec<biplane_gateway::LimitSettings>,
    /// The address at which the gateway serves its health, routes and metrics.
    pub admin: SocketAddr,
    /// Timeout for connecting to a plane, after which the gateway tries the other plane.
    pub connect_timeout: Duration,
    /// Maximum number of concurrent connections.
    pub connections: usize,
    /// Grace period for open connections when the process is stopped.
    pub stop_timeout: Duration,
    /// Grace period for open connections after a switchover, or after another process has taken over.
    pub drain_timeout: Duration,
    pub access_log: Option<AccessLogTarget>,
    /// The name by which fencing devices know this host. Defaults to the gateway's name.
    pub host: Option<HostName>,
    /// The directory that stores the last routes and a record of this gateway's processes. A new
    /// process also uses it to take over.
    pub data_dir: Option<PathBuf>,
    /// The packet-filter fence: traffic that passes this host only while the gateway holds a lease.
    pub kernel_gate: Option<GateSettings>,
    pub log: LogSettings,
}

/// The default directory for the secrets of checks.
const SECRETS: &str = "/etc/biplane/secrets";
/// The default admin address of a gateway.
const GATEWAY_ADMIN: SocketAddr = SocketAddr::new(IpAddr::V4(std::net::Ipv4Addr::LOCALHOST), 7460);

/// Parses `controller.toml`. `file` names it in errors, and relative paths are resolved against its
/// directory.
pub fn parse_node(file: &Path, text: &str) -> Result<NodeSettings, Faults> {
    let at = |section: &Section<'_>, key, write| path(file, section, key, write);
    Reader::read(&file.display().to_string(), text, |top| {
        let controller = top.parsed(
            top.key(CONTROLLER),
            "the controller's name under [controllers] in the cluster file",
            MemberName::new,
        );
        let cluster = at(top, "cluster", "the path of cluster.toml");
        let data_dir = at(top, "data_dir", "the path of a directory");
        let ca = at(top, "ca", "the path of ca.crt");
        let certificate = at(top, "certificate", "the path of the controller's certificate");
        let key = at(top, "key", "the path of the controller's key");
        let tokens = at(top, "tokens", "the path of the file with hashed tokens");
        let listen = |key| top.parsed_or_none(key, "ADDRESS:PORT", listen_address);
        let member_listen = listen(top.key(PEER_LISTEN));
        let api_listen = listen("api_listen");
        let dns_listen = listen("dns_listen");
        let mut taken = ListenAddresses::on_one_host();
        for (key, address) in [
            (top.key(PEER_LISTEN), member_listen),
            ("api_listen", api_listen),
            ("dns_listen", dns_listen),
        ] {
            address.into_iter().for_each(|address| taken.take(top, key, "", address.into()));
        }
        let pull = read_pull(top, &mut taken);
        let threads = top.number("dns_threads", &limits::DNS_THREADS);
        let notify = read_notify(file, top);
        let proxy = read_proxy(file, top);
        let devices = read_devices(top);
        let audit_mib = top.number("audit_mib", &limits::AUDIT_MIB);
        let journal_mib = top.number("journal_mib", &limits::JOURNAL_MIB);
        let exec = read_exec(top);
        let secrets = read_secrets(top);
        let secret_hosts = read_secret_hosts(top);
        let log = read_log(top);
        let backup = read_backup(file, top);
        let raise = read_raise(top);
        let console = read_console(file, top);
        let oidc = read_oidc(file, top);
        let secondaries = read_secondaries(file, top);
        Some(NodeSettings {
            member: controller?,
            cluster: cluster?,
            data_dir: data_dir?,
            ca: ca?,
            certificate: certificate?,
            key: key?,
            tokens: tokens?,
            member_listen,
            api_listen,
            dns_listen,
            dns_threads: usize::try_from(threads?).ok()?,
            notify,
            proxy,
            devices,
            audit_mib: audit_mib?,
            journal_mib: journal_mib?,
            exec,
            secrets,
            secret_hosts,
            backup,
            console,
            oidc,
            pull,
            secondaries,
            raise,
            log,
        })
    })
}

/// Parses `observer.toml`.
pub fn parse_observer(file: &Path, text: &str) -> Result<ObserverSettings, Faults> {
    Reader::read(&file.display().to_string(), text, |top| {
        let name = "the observer's name in the cluster file";
        let observer = top.parsed("observer", name, MemberName::new);
        let cluster = path(file, top, "cluster", "the path of cluster.toml");
        let data_dir = path(file, top, "data_dir", "the path of a directory");
        let ca = path(file, top, "ca", "the path of ca.crt");
        let certificate = path(file, top, "certificate", "the path of the observer's certificate");
        let key = path(file, top, "key", "the path of the observer's key");
        let exec = read_exec(top);
        let secrets = read_secrets(top);
        let secret_hosts = read_secret_hosts(top);
        let log = read_log(top);
        Some(ObserverSettings {
            observer: observer?,
            cluster: cluster?,
            data_dir: data_dir?,
            ca: ca?,
            certificate: certificate?,
            key: key?,
            exec,
            secrets,
            secret_hosts,
            log,
        })
    })
}

fn read_notify(file: &Path, top: &Section<'_>) -> BTreeMap<NotifyName, LocalNotify> {
    let mut all = BTreeMap::new();
    for (name, section) in biplane_config::cluster::named_sections(top, "notify", NotifyName::new) {
        let secret = path_or_none(file, &section, "secret");
        let token = path_or_none(file, &section, "token");
        let ca = path_or_none(file, &section, "ca");
        let program = read_program(&section, "/usr/local/bin/page");
        let fields = biplane_config::cluster::read_of_receiver(file, &section);
        section.finish();
        all.insert(name.value, LocalNotify { secret, token, ca, program, fields });
    }
    all
}

/// Reads the key `program`: the absolute path of a local program, followed by its arguments.
fn read_program(section: &Section<'_>, example: &str) -> Vec<String> {
    let write = format!("a program and its arguments, for example [\"{example}\"]");
    let program: Vec<_> = section.list("program", &write);
    if let Some(first) = program.first()
        && !Path::new(&first.value).is_absolute()
    {
        let what = format!("`{}` is not an absolute path", first.value);
        section.fault(&first.place, "program", what, "write the absolute path of the program");
    }
    program.into_iter().map(|word| word.value).collect()
}

fn read_devices(top: &Section<'_>) -> BTreeMap<DeviceName, Vec<String>> {
    let mut all = BTreeMap::new();
    for (name, section) in biplane_config::cluster::named_sections(top, "devices", DeviceName::new)
    {
        let program = read_program(&section, "/usr/local/sbin/fence-ipmi");
        if section.is_empty("program") {
            let what = "has no program".to_owned();
            let write = "write program = [\"/PATH\", …], or leave the table out";
            section.fault(&section.place, "program", what, write);
        }
        section.finish();
        all.insert(name.value, program);
    }
    all
}

pub(super) fn path_or_none(
    file: &Path,
    section: &Section<'_>,
    key: &'static str,
) -> Option<PathBuf> {
    section.has(key).then(|| path(file, section, key, "the path of a file")).flatten()
}

/// Parses `gateway.toml`.
pub fn parse_gateway(file: &Path, text: &str) -> Result<GatewaySettings, Faults> {
    Reader::read(&file.display().to_string(), text, |top| {
        let name = top.parsed("name", "a name for this gateway", GatewayName::new);
        let site = read_site(top);
        let public_addresses = read_public_addresses(top);
        let controllers = read_controllers(top);
        let ca = path(file, top, "ca", "the path of ca.crt");
        let token = path(file, top, "token", "the path of a file that holds a token");
        let admin = top.parsed_or_none("admin", "ADDRESS:PORT", listen_address);
        let admin = admin.unwrap_or(GATEWAY_ADMIN);
        let data_dir = path_or_none(file, top, "data_dir");
        let mut acme = AcmeSettings::read(file, top, data_dir.as_deref());
        let listen = read_listen(file, top, admin, &mut acme);
        let in_flight = super::in_flight::read_limits(top, &listen);
        let connect_timeout = top.time("connect_timeout", &limits::CONNECT_TIMEOUT);
        let connections = top.number("connections", &limits::GATEWAY_CONNECTIONS);
        let stop_timeout = top.time("stop_timeout", &limits::STOP_TIMEOUT);
        let drain_timeout = top.time("drain_timeout", &limits::DRAIN_TIMEOUT);
        let access_log = read_access_log(file, top);
        let host = top.parsed_or_none("host", "the name of this host", HostName::new);
        let kernel_gate = read_kernel_gate(top, None);
        let log = read_log(top);
        Some(GatewaySettings {
            name: name?,
            site,
            public_addresses,
            controllers,
            ca: ca?,
            token: token?,
            listen,
            acme: (!acme.names.is_empty()).then_some(acme),
            limits: in_flight,
            admin,
            connect_timeout,
            connections: usize::try_from(connections?).ok()?,
            stop_timeout,
            drain_timeout,
            access_log,
            host,
            data_dir,
            kernel_gate,
            log,
        })
    })
}

pub(super) fn read_site(top: &Section<'_>) -> Option<SiteName> {
    top.parsed_or_none("site", "the name of its site, as in the cluster file", SiteName::new)
}

fn read_public_addresses(top: &Section<'_>) -> Vec<IpAddr> {
    const KEY: &str = "public_addresses";
    const WRITE: &str = "a list of IP addresses without ports, for example [\"203.0.113.5\"]";
    let mut addresses = Vec::new();
    for item in top.list(KEY, WRITE) {
        match item.value.parse() {
            Ok(address) => addresses.push(address),
            Err(_) => {
                let what = format!("`{}` is not an IP address", item.value);
                top.fault(&item.place, KEY, what, &format!("write {WRITE}"));
            }
        }
    }
    addresses
}

fn read_access_log(file: &Path, top: &Section<'_>) -> Option<AccessLogTarget> {
    top.parsed_or_none("access_log", "a path, or \"-\" for standard output", |text| match text {
        // Under systemd, standard output is a socket, which cannot be opened by its path.
        "-" | "stdout" | "/dev/stdout" => Ok(AccessLogTarget::StandardOutput),
        "" | "off" | "none" => Err("is not a path; without this key, there is no access log"),
        _ => Ok(AccessLogTarget::File(file.with_file_name("").join(text))),
    })
}

fn read_exec(top: &Section<'_>) -> Vec<PathBuf> {
    let write = "a list of absolute paths, for example [\"/usr/lib/biplane/checks\"]";
    read_directories(top, "exec", &limits::EXEC_DIRS, write, "allow every program on this machine")
}

fn read_secrets(top: &Section<'_>) -> Vec<PathBuf> {
    if !top.has("secrets") {
        return vec![PathBuf::from(SECRETS)];
    }
    let write = format!("a list of absolute paths, for example [\"{SECRETS}\"]");
    read_directories(
        top,
        "secrets",
        &limits::SECRET_DIRS,
        &write,
        "allow checks to send every file on this machine",
    )
}

/// Reads a list of permitted directories. They must be absolute, so that the permission does not
/// depend on the location of the configuration file.
fn read_directories(
    top: &Section<'_>,
    key: &'static str,
    limit: &limits::NumberLimit,
    write: &str,
    would: &str,
) -> Vec<PathBuf> {
    let list = top.list(key, write);
    let most = limit.max;
    if u64::try_from(list.len()).unwrap_or(u64::MAX) > most {
        let what = format!("names {} directories; the limit is {most}", list.len());
        top.fault(
            &top.place_of(key),
            key,
            what,
            "remove some, or write a directory that contains several",
        );
    }
    let mut dirs = Vec::new();
    for item in list {
        let dir = PathBuf::from(&item.value);
        if !dir.is_absolute() || dir.parent().is_none() {
            let what = match dir.is_absolute() {
                true => format!("would {would}"),
                false => format!("`{}` is not the absolute path of a directory", item.value),
            };
            top.fault(&item.place, key, what, &format!("write {write}"));
        }
        dirs.push(dir);
    }
    dirs
}

pub(super) fn read_controllers(top: &Section<'_>) -> Vec<Address> {
    let list = top.list("controllers", "a list of the controllers' API addresses");
    if top.is_empty("controllers") {
        let place = top.place_of("controllers");
        let what = "names no controller".to_owned();
        top.fault(&place, "controllers", what, "write [\"HOST:PORT\", …]");
    }
    let mut controllers = Vec::new();
    let mut lines: BTreeMap<Address, usize> = BTreeMap::new();
    for item in list {
        match Address::try_from(item.value) {
            Ok(address) => {
                if let Some(line) = lines.get(&address) {
                    let what = format!("{address} is listed twice (line {line})");
                    top.fault(&item.place, "controllers", what, "write each controller once");
                }
                lines.entry(address.clone()).or_insert_with(|| top.line_of(&item.place));
                controllers.push(address);
            }
            Err(error) => top.fault(&item.place, "controllers", error, "write \"HOST:PORT\""),
        }
    }
    controllers
}

pub(super) fn read_log(top: &Section<'_>) -> LogSettings {
    let default = LogSettings { json: false, filter: "info".to_owned() };
    let Some(section) = top.section("log") else { return default };
    let json = section.choice("format", &[("text", false), ("json", true)]);
    let filter = section.parsed_or_none("level", "error, warn, info, debug or trace", log_level);
    section.finish();
    LogSettings { json, filter: filter.unwrap_or(default.filter) }
}

/// Parses a log level or a filter such as `info,biplane_gateway=debug`. Common synonyms for levels
/// are accepted too.
fn log_level(text: &str) -> Result<String, String> {
    const LEVELS: [(&str, &str); 13] = [
        ("off", "off"),
        ("error", "error"),
        ("err", "error"),
        ("critical", "error"),
        ("fatal", "error"),
        ("warn", "warn"),
        ("warning", "warn"),
        ("notice", "info"),
        ("info", "info"),
        ("debug", "debug"),
        ("verbose", "debug"),
        ("trace", "trace"),
        ("all", "trace"),
    ];
    let word = text.trim().to_ascii_lowercase();
    if let Some((_, level)) = LEVELS.iter().find(|(known, _)| *known == word) {
        return Ok((*level).to_owned());
    }
    let several = text.contains([',', '=', '[']);
    match tracing_subscriber::EnvFilter::builder().parse(text) {
        Ok(_) if several => Ok(text.to_owned()),
        _ => Err(format!("`{text}` is not a log level")),
    }
}
