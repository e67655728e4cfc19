//! `biplane init --public-site`: the files of the deployment in `docs/guides/production.md`.
//!
//! There are three hosts, each with a controller. The first two also have a plane: a gateway, the application, and
//! PostgreSQL with its agent. The third has Alertmanager.

mod application;

use std::fmt::{self, Write as _};
use std::fs;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use biplane_config::cluster::domain_name;
use biplane_model::Address;
use biplane_net::acme::AccountKey;
use biplane_net::identity::new_token;
use biplane_runtime::clock::Clock;
use biplane_runtime::config::parse_agent;

use super::init::{InitError, InitOptions, InitReport, NewMember, Writer};
use super::init::{SharedGateway, controller_tables, init_with_tokens, template_head};
use crate::setup::controller_file;
use application::Application;

const ALERTMANAGER: &str = include_str!("../../../config/alertmanager.yml");

/// The name of a public site, such as `www.example.com`.
#[derive(Clone, Debug)]
pub(crate) struct SiteAddress {
    label: String,
    domain: String,
}

impl SiteAddress {
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        if text.contains(['/', ':']) || text.parse::<IpAddr>().is_ok() {
            return Err("write only the DNS name, such as www.example.com".to_owned());
        }
        let name = domain_name(text)?;
        match name.split_once('.').filter(|(_, domain)| domain.contains('.')) {
            Some((label, domain)) => {
                Ok(Self { label: label.to_owned(), domain: domain.to_owned() })
            }
            None => Err(format!(
                "a domain itself cannot be an alias of another name: write www.{name}, and redirect {name} to it"
            )),
        }
    }

    /// Returns the zone that is delegated to the controllers.
    fn zone(&self) -> String {
        format!("gslb.{}", self.domain)
    }
}

impl fmt::Display for SiteAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.label, self.domain)
    }
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct SiteOptions {
    /// The major version of PostgreSQL on those hosts
    #[arg(long, value_name = "VERSION", default_value_t = 15, value_parser = major_version, requires = "public_site")]
    postgresql: u16,
    /// Let the gateways get their certificates from Let's Encrypt, whose terms of service you accept with this option. Without it,
    /// they need your own site.crt and site.key
    #[arg(long, requires = "public_site")]
    acme: bool,
    /// Lead the name only to the gateway of the active plane, instead of to both
    #[arg(long, requires = "public_site")]
    active_gateway_only: bool,
    #[command(flatten)]
    application: Application,
}

impl SiteOptions {
    pub(crate) const fn has_acme(&self) -> bool {
        self.acme
    }
}

fn major_version(text: &str) -> Result<u16, &'static str> {
    let major = text.parse().map_err(|_| "write only the major version, such as 15")?;
    if major < 13 { Err("Biplane needs PostgreSQL 13 or later") } else { Ok(major) }
}

/// One of the three hosts.
pub(super) struct Host {
    controller: NewMember,
    /// Where the other hosts reach it.
    ip: IpAddr,
    /// Where users reach it.
    public: IpAddr,
}

impl Host {
    fn has_private_network(&self) -> bool {
        self.ip != self.public
    }

    fn at(&self, port: u16) -> SocketAddr {
        SocketAddr::new(self.ip, port)
    }
}

/// The layout of a public site.
pub(crate) struct PublicSite {
    address: SiteAddress,
    hosts: [Host; 3],
    options: SiteOptions,
    has_alertmanager: bool,
}

impl PublicSite {
    /// Fails unless the controllers have three addresses at three sites.
    pub(crate) fn new(
        address: SiteAddress,
        controllers: &[NewMember],
        options: SiteOptions,
    ) -> Result<Self, String> {
        let host = |controller: &NewMember| {
            let ip = controller.member.socket().map(|at| at.ip()).filter(|ip| !ip.is_loopback());
            let lacks = || {
                format!("controller `{}` has no IP address that users can reach", controller.name)
            };
            let ip = ip.ok_or_else(lacks)?;
            let public = controller.dns.as_ref().and_then(Address::socket).map_or(ip, |at| at.ip());
            Ok(Host { controller: controller.clone(), ip, public })
        };
        let hosts: Vec<Host> = controllers.iter().map(host).collect::<Result<_, String>>()?;
        let hosts: [Host; 3] =
            hosts.try_into().map_err(|_| "a public site has exactly three controllers")?;
        for (one, other) in [(0, 1), (0, 2), (1, 2)].map(|(a, b)| (&hosts[a], &hosts[b])) {
            if one.ip == other.ip || one.controller.site == other.controller.site {
                let names = (&one.controller.name, &other.controller.name);
                return Err(format!(
                    "controllers `{}` and `{}` share a host or a site",
                    names.0, names.1
                ));
            }
        }
        let site = Self { address, hosts, options, has_alertmanager: true };
        // The agent's own parser judges the units and the paths, before any file is written.
        let checked = parse_agent(Path::new("agent.toml"), &site.agent_file(&site.hosts[0]));
        checked.map_err(|faults| {
            format!("the options would give an agent.toml that cannot be used:\n{faults}")
        })?;
        Ok(site)
    }

    pub(crate) fn without_alertmanager(self) -> Self {
        Self { has_alertmanager: false, ..self }
    }

    fn planes(&self) -> &[Host] {
        &self.hosts[..2]
    }

    /// Writes what `init` writes, and into each controller's directory the other files of its host.
    pub(crate) fn init(&self, options: InitOptions) -> Result<InitReport, InitError> {
        let options = InitOptions { cluster_toml: Some(self.cluster_file(&options)), ..options };
        let (mut secrets, mut tokens) = (Vec::new(), String::new());
        let application = &self.options.application;
        let shared =
            [("db.password", application.has_database()), ("files.key", application.has_files())];
        let shared = Vec::from_iter(
            shared
                .into_iter()
                .filter(|(_, is_used)| *is_used)
                .map(|(file, _)| (file, new_token(Clock.entropy()).1)),
        );
        let account_key = self.options.acme.then(AccountKey::generate).transpose()?;
        for Host { controller: NewMember { name, site, .. }, .. } in self.planes() {
            // The cut of an isolation drill affects all groups, so the agent's token is not limited to `db`.
            for process in ["gateway", "agent"] {
                let (token, hash) = new_token(Clock.entropy());
                let _ = writeln!(tokens, "{process}-{site} gateway {hash}");
                secrets.push((format!("{name}/{process}.token"), token));
            }
            secrets.extend(
                shared.iter().map(|(file, secret)| (format!("{name}/{file}"), secret.clone())),
            );
            secrets.extend(
                account_key
                    .as_ref()
                    .map(|pem| (format!("{name}/acme.key"), pem.trim_end().to_owned())),
            );
        }
        let report = init_for_hosts(&options, &tokens)?;
        let writer = Writer { dir: &options.dir };
        for (file, secret) in secrets {
            writer.secret(&file, &format!("{secret}\n"))?;
        }
        for host in self.planes() {
            let name = &host.controller.name;
            writer.public(&format!("{name}/gateway.toml"), &self.gateway_file(host))?;
            writer.public(&format!("{name}/agent.toml"), &self.agent_file(host))?;
            if !application.moves_as_one() {
                writer.public(&format!("{name}/db.env"), &self.database_variables(host))?;
            }
        }
        if self.has_alertmanager {
            writer.public(
                &format!("{}/alertmanager.yml", self.hosts[2].controller.name),
                ALERTMANAGER,
            )?;
        }
        writer.public("delegation.zone", &self.delegation())?;
        let next = vec![format!("biplane config check {}/cluster.toml", options.dir.display())];
        // The file has only notes, which that command prints as such.
        Ok(InitReport { next, warnings: Vec::from_iter(application.warning()), ..report })
    }

    /// Returns an inline table with a value for each plane.
    fn per_plane(&self, value: impl Fn(&Host) -> String) -> String {
        let entry = |host: &Host| format!("{} = {}", host.controller.site, value(host));
        format!("{{ {} }}", self.planes().iter().map(entry).collect::<Vec<_>>().join(", "))
    }

    fn cluster_file(&self, options: &InitOptions) -> String {
        let (zone, label) = (self.address.zone(), &self.address.label);
        let [first, second, _] = self.hosts.each_ref().map(|host| &host.controller.site);
        let name_servers: String = (1..)
            .zip(&self.hosts)
            .map(|(number, host)| format!("\"ns{number}.{zone}\" = [\"{}\"]\n", host.public))
            .collect();
        let (public_name, ip) = (&self.address, |host: &Host| format!("[\"{}\"]", host.public));
        let (mut gateways, mut addresses) = (String::new(), String::new());
        let leads_to = if self.options.active_gateway_only {
            addresses.extend(
                self.planes()
                    .iter()
                    .map(|host| format!("{} = {}\n", host.controller.site, ip(host))),
            );
            "the gateway of the active plane"
        } else {
            gateways =
                format!("# Each gateway serves either plane.\ngateways = {}\n", self.per_plane(ip));
            "all working gateways of the group"
        };
        let common = format!(
            "# The controllers check each gateway's certificate for this name.\npublic_name = \"{public_name}\"\n{gateways}"
        );
        let endpoints = |port| self.per_plane(|host| format!("\"{}\"", host.at(port)));
        let application = self.options.application.cluster_tables(first, &common, endpoints);
        let (cluster, controllers) = (&options.cluster, controller_tables(&options.members));
        let mut receiver = String::new();
        if self.has_alertmanager {
            let address = self.hosts[2].at(9093);
            receiver = format!(
                "\n[notify.alertmanager]\nwebhook = \"http://{address}/api/v2/alerts\"\nalive = \"1m\"\n"
            );
        }
        format!(
            r#"# The cluster file: the same on every controller. Guide: docs/guides/production.md
# Edit it before the first start. Later changes need `biplane config apply`.
cluster = "{cluster}"

[planes.{first}]
site = "{first}"
[planes.{second}]
site = "{second}"

{controllers}
{application}
[zones."{zone}".name_servers]
{name_servers}
# The name leads to {leads_to}.
[zones."{zone}".names."{label}.{zone}"]
group = "app"
{addresses}{receiver}"#
        )
    }

    /// Returns the keys with which a gateway or an agent reaches the controllers, its own first.
    fn access(&self, host: &Host, token: &str) -> String {
        let others = self.hosts.iter().filter(|it| it.ip != host.ip);
        let api = |it: &Host| Some(it.at(it.controller.api.as_ref()?.port()));
        let addresses = [host].into_iter().chain(others).filter_map(api);
        let list: Vec<String> = addresses.map(|at| format!("\"{at}\"")).collect();
        format!("controllers = [{}]\nca = \"ca.crt\"\ntoken = \"{token}\"", list.join(", "))
    }

    fn gateway_file(&self, host: &Host) -> String {
        let (site, access) = (&host.controller.site, self.access(host, "gateway.token"));
        let certificates = match self.options.acme {
            true => format!("acme = [\"{}\"]", self.address),
            false => {
                r#"certificates = [{ certificate = "site.crt", key = "site.key" }]"#.to_owned()
            }
        };
        let application = &self.options.application;
        let rules = if application.is_example() {
            "rules = [{ path = \"/api\", route = \"api\" }]\n"
        } else {
            ""
        };
        let to_database =
            if application.moves_as_one() { String::new() } else { database_listeners(host) };
        let mut public = String::new();
        if host.has_private_network() {
            public = format!("public_addresses = [\"{}\"]\n", host.public);
        }
        format!(
            r#"# The gateway of site {site}. docs/reference/configuration.md explains every key.
name = "gateway-{site}"
site = "{site}"
{public}{access}
data_dir = "/var/lib/biplane-gateway"

[[listen]]
address = "[::]:80"
mode = "http"
route = "web"
redirect_to_https = true

[[listen]]
address = "[::]:443"
mode = "http"
route = "web"
{rules}{certificates}
{to_database}"#
        )
    }

    /// Returns libpq's variables for an application on this host: its own gateway, and then the other.
    fn database_variables(&self, host: &Host) -> String {
        let other = &self.hosts[usize::from(host.ip == self.hosts[0].ip)];
        format!("PGHOST=127.0.0.1,{}\nPGPORT=6432\n", other.ip)
    }

    fn agent_file(&self, host: &Host) -> String {
        let (site, access) = (&host.controller.site, self.access(host, "agent.token"));
        let application = &self.options.application;
        let tables = application.agent_tables(host.ip, self.options.postgresql);
        let name = if application.moves_as_one() { "app" } else { "db" };
        let host_name = &host.controller.name;
        let mut listen = String::new();
        if host.has_private_network() {
            listen = format!("listen = \"{}\"\n", host.at(7470));
        }
        format!(
            r#"# The agent on {site}. docs/reference/configuration.md explains every key.
name = "{name}-{site}"
host = "{host_name}"
plane = "{site}"
{access}
data_dir = "/var/lib/biplane-agent"
{listen}{tables}"#
        )
    }

    /// Returns the records that the domain's own DNS provider needs.
    fn delegation(&self) -> String {
        let (SiteAddress { label, domain }, zone) = (&self.address, self.address.zone());
        let mut text = String::new();
        for (number, host) in (1..).zip(&self.hosts) {
            let kind = if host.public.is_ipv6() { "AAAA" } else { "A" };
            let _ = writeln!(text, "{zone}. NS ns{number}.{zone}.");
            let _ = writeln!(text, "ns{number}.{zone}. {kind} {}", host.public);
        }
        text + &format!("{label}.{domain}. CNAME {label}.{zone}.\n")
    }
}

/// Writes the files of three controllers that have no group yet.
pub(crate) fn init_without_application(options: InitOptions) -> Result<InitReport, InitError> {
    init_for_hosts(&InitOptions { cluster_toml: Some(template_head(&options)), ..options }, "")
}

/// Like `init`, for hosts that have the package. Each gateway has its own file and token.
fn init_for_hosts(options: &InitOptions, tokens: &str) -> Result<InitReport, InitError> {
    let report = init_with_tokens(options, tokens, SharedGateway::None)?;
    let writer = Writer { dir: &options.dir };
    for controller in &options.members {
        use_installed_paths(&writer, controller)?;
    }
    let unused = options.dir.join("gateway.toml");
    fs::remove_file(&unused).map_err(|error| writer.fault(unused, error))?;
    Ok(report)
}

fn database_listeners(host: &Host) -> String {
    let for_other_site = host.at(6432);
    format!(
        r#"
# The application connects here, and gets the primary.
[[listen]]
address = "127.0.0.1:6432"
route = "db"

# The other site's application connects here while its own gateway is down. Open this port only to that host.
[[listen]]
address = "{for_other_site}"
route = "db"
"#
    )
}

/// Points a controller's `controller.toml` to where the guide installs its files.
fn use_installed_paths(writer: &Writer<'_>, controller: &NewMember) -> Result<(), InitError> {
    let path = writer.dir.join(controller.name.as_str()).join(controller_file::NAME);
    let edited = fs::read_to_string(&path).and_then(|text| {
        let text = text.replace("\"../cluster.toml\"", "\"cluster.toml\"");
        fs::write(&path, text.replace("data_dir = \"data\"", "data_dir = \"/var/lib/biplane\""))
    });
    edited.map_err(|error| writer.fault(path, error))
}

#[cfg(test)]
mod tests {
    use biplane_config::parse_cluster;
    use biplane_model::{MemberId, MemberName, SiteName};
    use biplane_runtime::config::{parse_agent, parse_gateway};

    use super::*;

    fn controllers(hosts: [&str; 3]) -> Vec<NewMember> {
        let controller = |((name, host), id): ((&str, &str), u64)| {
            let at = |port| SocketAddr::new(host.parse().unwrap(), port).into();
            NewMember {
                name: MemberName::new(name).unwrap(),
                id: MemberId(id),
                site: SiteName::new(&format!("site-{name}")).unwrap(),
                member: at(7410),
                api: Some(at(7400)),
                dns: Some(at(53)),
            }
        };
        ["a", "b", "c"].into_iter().zip(hosts).zip(1..).map(controller).collect()
    }

    fn site(controllers: &[NewMember]) -> Result<PublicSite, String> {
        PublicSite::new(
            SiteAddress::parse("WWW.Example.com.")?,
            controllers,
            SiteOptions {
                postgresql: 17,
                acme: true,
                active_gateway_only: false,
                application: Application::default(),
            },
        )
    }

    #[test]
    fn files_parse_without_a_warning_for_both_kinds_of_address() {
        for hosts in
            [["192.0.2.1", "192.0.2.2", "192.0.2.3"], ["2001:db8::1", "2001:db8::2", "2001:db8::3"]]
        {
            let temp = tempfile::tempdir().unwrap();
            let options = InitOptions {
                certificates_until: (2099, 1, 1),
                dir: temp.path().to_owned(),
                cluster: MemberName::new("shop").unwrap(),
                members: controllers(hosts),
                cluster_toml: None,
                entropy: (0..=255).collect(),
            };
            site(&options.members).unwrap().init(options).unwrap();
            let read = |name: &str| fs::read_to_string(temp.path().join(name)).unwrap();
            let checked = parse_cluster("cluster.toml", &read("cluster.toml")).unwrap();
            assert_eq!(checked.warnings, checked.notes);
            assert_eq!(checked.cluster.zones["gslb.example.com"].name_servers.len(), 3);
            let gateway = parse_gateway(temp.path(), &read("b/gateway.toml")).unwrap();
            assert_eq!(gateway.site.unwrap().as_str(), "site-b");
            assert_eq!(gateway.controllers[0].endpoint().host, hosts[1]);
            parse_agent(temp.path(), &read("a/agent.toml")).unwrap();
            assert_eq!(read("a/db.password"), read("b/db.password"));
            assert_eq!(read("a/acme.key"), read("b/acme.key"));
            assert!(checked.cluster.zones["gslb.example.com"].names[0].all_gateways);
            assert_ne!(read("a/gateway.token"), read("b/gateway.token"));
            assert!(
                read("delegation.zone").ends_with("www.example.com. CNAME www.gslb.example.com.\n")
            );
        }
    }

    #[test]
    fn each_description_of_an_application_gives_files_without_a_warning() {
        #[derive(clap::Parser)]
        struct Words {
            #[arg(long, default_value = "given")]
            public_site: String,
            #[command(flatten)]
            options: SiteOptions,
        }
        let members = controllers(["192.0.2.1", "192.0.2.2", "192.0.2.3"]);
        let site = |words: &str| {
            let words = <Words as clap::Parser>::try_parse_from(
                format!("init --public-site x {words}").split_whitespace(),
            );
            PublicSite::new(
                SiteAddress::parse("www.example.com")?,
                &members,
                words.map_err(|it| it.to_string())?.options,
            )
        };
        for (words, stores) in [
            ("--port 3000 --health /up?a=\"b\"", 0),
            ("--port 3000 --units web,job.timer", 1),
            ("--port 3000 --units web --files /srv/a\"b,/etc/web/", 2),
            ("--port 3000 --units web --files /srv/a --no-database", 1),
        ] {
            let site = site(words).unwrap();
            let options = InitOptions {
                certificates_until: (2099, 1, 1),
                dir: std::path::PathBuf::new(),
                cluster: MemberName::new("shop").unwrap(),
                members: members.clone(),
                cluster_toml: None,
                entropy: Vec::new(),
            };
            let checked = parse_cluster("cluster.toml", &site.cluster_file(&options)).unwrap();
            assert_eq!(checked.warnings, checked.notes, "{words}");
            assert_eq!(
                checked.cluster.groups["app"].database.as_ref().map_or(0, |it| it.stores().count()),
                stores,
                "{words}"
            );
            let gateway = site.gateway_file(&site.hosts[0]);
            assert!(
                !gateway.contains("api") && gateway.contains("6432") == (stores == 0),
                "{gateway}"
            );
        }
        for words in [
            "--units web",
            "--port 3000 --files /srv",
            "--port 443",
            "--port 1 --units a/b",
            "--port 1 --units worker@",
            "--port 1 --units a --files /etc",
            "--port 1 --units a --files data",
        ] {
            assert!(site(words).is_err(), "{words}");
        }
    }

    #[test]
    fn layout_that_cannot_work_is_refused() {
        for name in ["example.com", "https://www.example.com", "192.0.2.1", "www.exa mple.com"] {
            assert!(SiteAddress::parse(name).is_err(), "{name}");
        }
        for third in ["192.0.2.1", "127.0.0.1"] {
            assert!(site(&controllers(["192.0.2.1", "192.0.2.2", third])).is_err(), "{third}");
        }
    }
}
