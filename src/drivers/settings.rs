//! The settings of targets, and the construction of a target from them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use biplane_kernel::driver::{Failure, Inspection, Timing, Wanted};
use biplane_model::{Address, GatewayName, PlaneName, ServiceName, Url};
use biplane_net::identity::{TsigKey, webhook_tls};
use biplane_net::names::Names;
use biplane_net::outbound::{Outbound, Proxy};

use super::addresses::{Addresses, Destination};
use super::aws::CredentialSettings;
use super::disk::{EpochOnDisk, read_setting};
use super::external::External;
use super::file::FileTarget;
use super::http::Http;
use super::interface::Target;
use super::kubernetes::Kubernetes;
use super::replicas::{Replica, Replicas};
use super::rfc2136::Rfc2136;
use super::route53::Accounts;
use super::template::Template;

/// One table `[targets.NAME]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TargetSettings {
    /// The target's name in driver.toml, in logs and in metrics.
    pub name: String,
    /// The name under which the controllers know the target: `DRIVER-TARGET`.
    pub gateway: GatewayName,
    /// The route that the target follows.
    pub route: ServiceName,
    /// Whether a switchover is not done until this target has the new route.
    pub required: bool,
    pub timing: Timing,
    pub kind: Kind,
    /// The driver's proxy, which the kinds that speak HTTP use.
    pub proxy: Option<Arc<Proxy>>,
}

/// The kinds of targets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A name on a DNS server with dynamic updates.
    Rfc2136(Rfc2136Settings),
    /// A file that a program on this host reads.
    File(FileSettings),
    /// A program or a webhook that implements the driver's JSON protocol.
    External {
        transport: Transport,
        /// Whether the driver stores the epoch, because the program or webhook cannot.
        epoch_on_disk: bool,
    },
    /// An object in a Kubernetes cluster.
    Kubernetes(KubernetesSettings),
    /// A name in Amazon Route 53.
    Route53(Route53Settings),
}

/// The settings for `kind = "rfc2136"`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rfc2136Settings {
    /// The servers that accept updates for the zone. There is at least one.
    pub servers: Vec<Address>,
    /// The zone, without the final dot.
    pub zone: String,
    /// The file with the TSIG key.
    pub key: PathBuf,
    pub records: Addresses,
}

/// The settings for `kind = "file"`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileSettings {
    /// The template, which is read at each use.
    pub template: PathBuf,
    /// The file to write.
    pub file: PathBuf,
    /// The plane of this host, for templates that use its role.
    pub plane: Option<PlaneName>,
    /// The command that validates the file; empty for none.
    pub check: Vec<Template>,
    /// The command that makes the program read the file; empty for none.
    pub reload: Vec<Template>,
    /// The command that queries the program for the route it serves; empty for none.
    pub verify: Vec<Template>,
    /// The text that `verify` must print.
    pub expect: Option<Template>,
    /// The runtime socket of HAProxy, if the file is one of its maps.
    pub haproxy: Option<HaproxySocket>,
}

/// A `stats socket` of HAProxy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HaproxySocket {
    Unix(PathBuf),
    Tcp(Address),
}

/// How an external driver is called.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Transport {
    /// A program with its arguments.
    Program(Vec<String>),
    /// A signed POST.
    Webhook {
        url: Url,
        /// The file with the signing secret.
        secret: PathBuf,
        /// The CA of the server's certificate. `None` uses the system's CAs.
        ca: Option<PathBuf>,
    },
}

/// The settings for `kind = "httproute"`, `"endpointslice"` and `"dnsendpoint"`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KubernetesSettings {
    /// The API server.
    pub url: Url,
    /// The CA of the server's certificate. `None` uses the system's CAs.
    pub ca: Option<PathBuf>,
    /// The file with the bearer token.
    pub token: PathBuf,
    /// The namespace of the object.
    pub namespace: String,
    /// The name of the object.
    pub name: String,
    /// The kind of the object, and the values to write to it.
    pub object: KubernetesObject,
}

/// The objects that a driver can change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KubernetesObject {
    /// Weights of the backends; the value is each plane's backend, as `NAME` or `NAMESPACE/NAME`.
    HttpRoute(BTreeMap<PlaneName, String>),
    /// The endpoints of a Service without a selector.
    EndpointSlice(Addresses),
    /// Records for external-dns.
    DnsEndpoint(Addresses),
}

/// The settings for `kind = "route53"`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Route53Settings {
    /// The API endpoint.
    pub url: Url,
    /// The region that requests are signed for.
    pub region: String,
    /// The ID of the hosted zone.
    pub zone_id: String,
    pub credentials: CredentialSettings,
    /// A label. Targets with the same one share a request budget.
    pub account: Option<String>,
    pub records: Addresses,
}

impl TargetSettings {
    /// Builds the target with a request budget of its own.
    pub fn open(&self, data_dir: &Path, names: &Names) -> Box<dyn Target> {
        self.open_in(&mut Accounts::for_inspection(), data_dir, names)
    }

    /// Builds the target. Reads no file and opens no connection yet. Open all targets of `accounts`
    /// before the first call to any.
    pub fn open_in(
        &self,
        accounts: &mut Accounts,
        data_dir: &Path,
        names: &Names,
    ) -> Box<dyn Target> {
        let timeout = self.timing.timeout;
        let state = |ending: &str| data_dir.join(format!("{}.{ending}", self.name));
        let on_disk =
            |inner| -> Box<dyn Target> { Box::new(EpochOnDisk::new(state("epoch"), inner)) };
        let outbound = Outbound::new(names.clone(), self.proxy.clone());
        let http = |ca: Option<PathBuf>| Http::new(outbound.clone(), ca, timeout);
        match self.kind.clone() {
            Kind::Rfc2136(settings) => {
                let open = |server: &Address| -> Box<dyn Target> {
                    let (server, settings) = (server.clone(), settings.clone());
                    Box::new(Rfc2136 { server, settings, names: names.clone(), timeout })
                };
                if let [server] = &settings.servers[..] {
                    return open(server);
                }
                let replica = |it: &Address| Replica { name: it.to_string(), target: open(it) };
                Box::new(Replicas {
                    servers: settings.servers.iter().map(replica).collect(),
                    timeout,
                })
            }
            Kind::File(settings) => {
                let pending = state("pending");
                let names = names.clone();
                on_disk(Box::new(FileTarget { settings, pending, names, timeout }))
            }
            Kind::External { transport, epoch_on_disk } => {
                let http = match &transport {
                    Transport::Webhook { ca, .. } => http(ca.clone()),
                    Transport::Program(_) => http(None),
                };
                let name = self.name.clone();
                let external = Box::new(External { name, transport, epoch_on_disk, http, timeout });
                if epoch_on_disk { on_disk(external) } else { external }
            }
            Kind::Kubernetes(settings) => {
                Box::new(Kubernetes { http: http(settings.ca.clone()), settings })
            }
            Kind::Route53(settings) => Box::new(accounts.open(settings, &outbound, timeout)),
        }
    }

    /// Returns what an operator should know although the inspection passed with the result `found`.
    pub fn warnings(&self, wanted: &Wanted, found: Inspection) -> Vec<String> {
        let mut all = Vec::new();
        let other = wanted.upstream.keys().find(|plane| **plane != wanted.plane);
        if let Some(key) = other.and_then(|other| self.kind.same_address_from(wanted, other)) {
            all.push(format!(
                "both planes have the same address, so a switchover moves no users: correct {key}"
            ));
        }
        if !self.kind.has_weights() && wanted.serving().count() > 1 {
            let plane = &wanted.plane;
            let why = match self.kind {
                Kind::Route53(_) => "a CNAME cannot be weighted against other records",
                _ => "this kind has no weights",
            };
            all.push(format!(
                "both planes have a share of the users, but {why}: it sends all to {plane}"
            ));
        }
        if let Kind::File(FileSettings { haproxy: None, file, verify, .. }) = &self.kind
            && (verify.is_empty() || found != Inspection::InSync)
        {
            let next = match verify.is_empty() {
                true => "set `verify` if the program can tell what it serves",
                false => "`verify` shows that once a driver has written the route",
            };
            all.push(format!("not checked whether a program loads {}: {next}", file.display()));
        }
        all
    }

    /// Returns the file with the authorities that verify the target's server, if it uses one.
    pub fn ca(&self) -> Option<&Path> {
        match &self.kind {
            Kind::Kubernetes(KubernetesSettings { url, ca, .. })
            | Kind::External { transport: Transport::Webhook { url, ca, .. }, .. } => {
                ca.as_deref().filter(|_| url.tls)
            }
            Kind::Rfc2136(_) | Kind::File(_) | Kind::External { .. } | Kind::Route53(_) => None,
        }
    }

    /// Names the source of the target's AWS credentials, if it has one. Contacts nothing.
    pub fn credentials_source(&self) -> Option<String> {
        let Kind::Route53(settings) = &self.kind else { return None };
        settings.credentials.source().ok().map(|source| source.to_string())
    }

    /// Checks that the template, key, credentials and CA files named in the settings can be read.
    ///
    /// # Errors
    /// Fails if a file is missing or invalid.
    pub fn check_files(&self) -> Result<(), Failure> {
        if let Some(ca) = self.ca().filter(|ca| webhook_tls(Some(ca)).is_err()) {
            let why = format!("{} (`ca`) is not a readable certificate", ca.display());
            return Err(Failure::Invalid(why));
        }
        match &self.kind {
            Kind::Rfc2136(it) => {
                TsigKey::read(&it.key).map(drop).map_err(|error| Failure::Denied(error.to_string()))
            }
            Kind::File(it) => Template::read(&it.template).map(drop),
            Kind::External { transport: Transport::Webhook { secret, .. }, .. } => {
                read_setting(secret, "secret").map(drop)
            }
            Kind::Kubernetes(it) => read_setting(&it.token, "token").map(drop),
            Kind::Route53(it) => it.credentials.check_files(),
            Kind::External { .. } => Ok(()),
        }
    }
}

impl Kind {
    /// Returns whether the target can be given a share for each plane.
    pub fn has_weights(&self) -> bool {
        match self {
            Self::Route53(settings) => !settings.records.is_mixed(),
            _ => self.addresses().is_none(),
        }
    }

    /// Returns what the target gets for each plane, if its kind has the setting `addresses`.
    pub const fn addresses(&self) -> Option<&Addresses> {
        match self {
            Self::Rfc2136(Rfc2136Settings { records, .. })
            | Self::Route53(Route53Settings { records, .. })
            | Self::Kubernetes(KubernetesSettings {
                object:
                    KubernetesObject::EndpointSlice(records) | KubernetesObject::DnsEndpoint(records),
                ..
            }) => Some(records),
            Self::File(_) | Self::Kubernetes(_) | Self::External { .. } => None,
        }
    }

    /// Returns the setting that gives the active plane and `other` the same address, if one does.
    fn same_address_from(&self, wanted: &Wanted, other: &PlaneName) -> Option<&'static str> {
        const UPSTREAM: &str = "`upstream` of the route";
        if let Some(records) = self.addresses() {
            let own = records
                .of(wanted, &wanted.plane)
                .ok()
                .filter(|_| !records.leads_to_gateways(wanted))?;
            let key = match own {
                Destination::Alias(_) => "`aliases` in driver.toml",
                _ => "`addresses` in driver.toml, or `upstream` of the route",
            };
            return (own.hosts() == records.of(wanted, other).ok()?.hosts()).then_some(key);
        }
        match self {
            Self::File(FileSettings { plane: None, haproxy: None, .. }) => {
                (wanted.upstream.get(&wanted.plane) == wanted.upstream.get(other))
                    .then_some(UPSTREAM)
            }
            // The others may select a plane by its name, and routers share one address on purpose.
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::interface::tests::wanted;
    use super::*;

    fn target(kind: Kind) -> TargetSettings {
        let time = Duration::from_secs(1);
        TargetSettings {
            name: "t".to_owned(),
            gateway: GatewayName::new("d-t").unwrap(),
            route: ServiceName::new("web").unwrap(),
            required: false,
            timing: Timing { timeout: time, interval: time, permission_interval: time },
            kind,
            proxy: None,
        }
    }

    fn warnings(kind: Kind, wanted: &Wanted, found: Inspection) -> String {
        target(kind).warnings(wanted, found).concat()
    }

    #[test]
    fn check_of_files_finds_an_unusable_ca() {
        let dir = tempfile::tempdir().unwrap();
        let secret = dir.path().join("secret");
        std::fs::write(&secret, "0123456789abcdef").unwrap();
        let (url, ca) = (Url::parse("https://127.0.0.1/").unwrap(), Some(secret.clone()));
        let kubernetes = Kind::Kubernetes(KubernetesSettings {
            url: url.clone(),
            ca: ca.clone(),
            token: secret.clone(),
            namespace: "shop".to_owned(),
            name: "web".to_owned(),
            object: KubernetesObject::EndpointSlice(Addresses::default()),
        });
        let transport = Transport::Webhook { url, secret, ca };
        for kind in [kubernetes, Kind::External { transport, epoch_on_disk: false }] {
            let output = target(kind).check_files().unwrap_err().to_string();
            assert!(output.contains("(`ca`) is not a readable certificate"), "{output}");
        }
    }

    #[test]
    fn dns_name_with_one_address_for_both_planes_causes_a_warning() {
        let kind = Kind::Rfc2136(Rfc2136Settings {
            servers: Vec::new(),
            zone: String::new(),
            key: PathBuf::new(),
            records: Addresses::default(),
        });
        let mut route = wanted(1, "east", 0);
        assert_eq!(warnings(kind.clone(), &route, Inspection::InSync), "");
        // The ports still differ, but DNS has none.
        route.upstream.get_mut("west").unwrap().host = "192.0.2.20".to_owned();
        assert!(warnings(kind, &route, Inspection::InSync).contains("same address"));
    }

    #[test]
    fn file_causes_a_warning_unless_verify_has_shown_that_it_is_loaded() {
        for (verifies, found, warns) in [
            (false, Inspection::InSync, true),
            (true, Inspection::Differs, true),
            (true, Inspection::InSync, false),
        ] {
            let kind = Kind::File(FileSettings {
                template: PathBuf::new(),
                file: PathBuf::from("web.conf"),
                plane: None,
                check: Vec::new(),
                reload: Vec::new(),
                verify: verifies
                    .then(|| Template::parse("/bin/true").unwrap())
                    .into_iter()
                    .collect(),
                expect: None,
                haproxy: None,
            });
            let output = warnings(kind, &wanted(1, "east", 0), found);
            assert_eq!(output.contains("not checked whether a program loads web.conf"), warns);
        }
    }
}
