//! `biplane init`: creates all files of a new cluster in one directory.
//!
//! These are the cluster file, the files of clients and gateways, and a directory for each
//! controller with its certificate, its key and its birth token (which permits its first start on
//! an empty data directory).

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Write as _};
use std::net::IpAddr;
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use biplane_config::parse_cluster;
use biplane_kernel::ledger::{Cluster, Member, Observer};
use biplane_model::{Address, MemberId, MemberName, SiteName};
use biplane_net::identity::{Authority, IdentityError, new_token};
use biplane_runtime::clock::Clock;
use biplane_storage::{BIRTH_TOKEN_FILE, birth_token};

use crate::setup::controller_file;

/// A controller of the new cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewMember {
    pub name: MemberName,
    /// The Raft id.
    pub id: MemberId,
    pub site: SiteName,
    /// The address at which other controllers reach this one.
    pub member: Address,
    /// The API address, or `None` for a witness.
    pub api: Option<Address>,
    /// The DNS address, or `None` for a witness.
    pub dns: Option<Address>,
}

impl From<&Member> for NewMember {
    fn from(controller: &Member) -> Self {
        Self {
            name: controller.name.clone(),
            id: controller.id,
            site: controller.site.clone(),
            member: controller.member_address.clone(),
            api: controller.api_address.clone(),
            dns: controller.dns_address.clone(),
        }
    }
}

/// Options of a new cluster.
#[derive(Clone, Debug)]
pub struct InitOptions {
    /// The controllers' certificates expire at the start of this day, given as year, month and day.
    pub certificates_until: (i32, u8, u8),
    /// The output directory. It must be missing or empty.
    pub dir: PathBuf,
    /// The cluster's name.
    pub cluster: MemberName,
    pub members: Vec<NewMember>,
    /// The text of a cluster file to use instead of the template.
    pub cluster_toml: Option<String>,
    /// Random bytes: 32 each for the admin and gateway tokens, then 16 for each controller's birth
    /// token.
    pub entropy: Vec<u8>,
}

/// The result of a successful `init`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InitReport {
    /// The directory that was written.
    pub dir: PathBuf,
    /// The commands to run next.
    pub next: Vec<String>,
    /// Warnings about the cluster file.
    pub warnings: Vec<String>,
}

/// An error from `init`.
#[derive(Debug, thiserror::Error)]
pub enum InitError {
    /// The directory is not empty.
    #[error("{0} is not empty: `init` only writes into an empty directory. Choose another one")]
    NotEmpty(PathBuf),
    /// The cluster file is invalid.
    #[error("{0}")]
    Cluster(String),
    /// A file could not be written.
    #[error("{path}: {error}. Some files may already exist: remove {dir} before you try again")]
    Write {
        path: PathBuf,
        error: io::Error,
        /// The output directory, which may be partly written.
        dir: PathBuf,
    },
    /// A certificate could not be created.
    #[error(transparent)]
    Identity(#[from] IdentityError),
}

/// The admin address in `gateway.toml`.
pub(crate) const GATEWAY_ADMIN: &str = "127.0.0.1:7460";

/// The contents of a witness's `tokens` file.
pub(crate) const NO_TOKENS: &str = "# A witness serves no API, so it needs no tokens.\n";

/// Returns the number of random bytes that `init` needs for this many controllers.
pub const fn entropy_needed(controllers: usize) -> usize {
    64 + 16 * controllers
}

/// Creates the directory. Checks the cluster file first, so that an invalid one leaves no files
/// behind.
pub fn init(options: &InitOptions) -> Result<InitReport, InitError> {
    init_with_tokens(options, "", SharedGateway::Token)
}

/// Whether there is a token for any gateway. A layout that gives each its own has none.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SharedGateway {
    Token,
    None,
}

/// Like [`init`], with `more_tokens` as further lines of each token file.
pub(crate) fn init_with_tokens(
    options: &InitOptions,
    more_tokens: &str,
    gateway: SharedGateway,
) -> Result<InitReport, InitError> {
    assert!(options.entropy.len() >= entropy_needed(options.members.len()), "enough entropy");
    let text = options.cluster_toml.clone().unwrap_or_else(|| template(options));
    let checked =
        parse_cluster("cluster.toml", &text).map_err(|f| InitError::Cluster(f.to_string()))?;
    let writer = Writer { dir: &options.dir };
    writer.claim()?;
    writer.public("cluster.toml", &text)?;
    let authority = Authority::create(options.cluster.as_str())?.issuing_at(Clock.wall());
    writer.public("ca.crt", &authority.issued.certificate)?;
    writer.secret("ca.key", &authority.issued.key)?;
    let admin = write_token(&writer, "token", &options.entropy[..32])?;
    let gateway = match gateway {
        SharedGateway::Token => format!(
            "gateway gateway {}\n",
            write_token(&writer, "gateway.token", &options.entropy[32..64])?
        ),
        SharedGateway::None => String::new(),
    };
    let tokens = format!(
        "# NAME ROLE SHA256 [groups=A,B] [until=YYYY-MM-DD]; `biplane token create` creates more, without this file\n\
         admin admin {admin}\n{gateway}{more_tokens}"
    );
    let (births, _) = options.entropy[64..].as_chunks::<16>();
    for (controller, birth) in options.members.iter().zip(births) {
        let birth = birth_token(birth, checked.cluster.members.keys().copied());
        let tokens = if controller.api.is_some() { &tokens } else { NO_TOKENS };
        write_controller(&writer, &authority, options, controller, tokens, &birth)?;
    }
    for observer in checked.cluster.observers.values() {
        write_observer(&writer, &authority, options, observer)?;
    }
    write_clients(&writer, options, &checked.cluster)?;
    Ok(InitReport {
        dir: options.dir.clone(),
        next: next_commands(options, &checked.cluster),
        warnings: checked.warnings,
    })
}

/// Creates a token, writes it to `file`, and returns its hash.
pub(crate) fn write_token(
    writer: &Writer<'_>,
    file: &str,
    entropy: &[u8],
) -> Result<String, InitError> {
    let mut bytes = [0; 32];
    bytes.copy_from_slice(entropy);
    let (token, hash) = new_token(bytes);
    writer.secret(file, &format!("{token}\n"))?;
    Ok(hash)
}

/// Returns the hosts to name in the certificate of a controller with these addresses.
pub(crate) fn hosts_of(api: Option<&Address>, controller: &Address) -> Vec<String> {
    let mut hosts: Vec<String> =
        api.into_iter().chain([controller]).map(|at| at.endpoint().host).collect();
    hosts.dedup();
    hosts
}

pub(crate) fn write_controller(
    writer: &Writer<'_>,
    authority: &Authority,
    options: &InitOptions,
    controller: &NewMember,
    tokens: &str,
    birth: &str,
) -> Result<(), InitError> {
    let name = &controller.name;
    let cluster = options.cluster.as_str();
    let hosts = hosts_of(controller.api.as_ref(), &controller.member);
    let issued =
        authority.issue_member(cluster, name.as_str(), &hosts, options.certificates_until)?;
    writer.dir(name.as_str())?;
    writer.dir(&format!("{name}/data"))?;
    writer.public(&format!("{name}/member.crt"), &issued.certificate)?;
    writer.secret(&format!("{name}/member.key"), &issued.key)?;
    writer.public(&format!("{name}/ca.crt"), &authority.issued.certificate)?;
    writer.secret(&format!("{name}/tokens"), tokens)?;
    writer.secret(&format!("{name}/data/{BIRTH_TOKEN_FILE}"), &format!("{birth}\n"))?;
    let node = node_toml(name, "../cluster.toml");
    writer.public(&format!("{name}/{}", controller_file::NAME), &node)
}

/// Returns the `controller.toml` of a controller whose files are in the same directory.
pub(crate) fn node_toml(name: &MemberName, cluster_file: &str) -> String {
    format!(
        "# A controller. docs/reference/configuration.md explains every key.\n\
         controller = \"{name}\"\ncluster = \"{cluster_file}\"\ndata_dir = \"data\"\nca = \"ca.crt\"\n\
         certificate = \"member.crt\"\nkey = \"member.key\"\ntokens = \"tokens\"\n"
    )
}

pub(crate) fn write_observer(
    writer: &Writer<'_>,
    authority: &Authority,
    options: &InitOptions,
    observer: &Observer,
) -> Result<(), InitError> {
    let name = &observer.name;
    let cluster = options.cluster.as_str();
    let issued = authority.issue_observer(cluster, name.as_str(), options.certificates_until)?;
    writer.dir(name.as_str())?;
    writer.public(&format!("{name}/observer.crt"), &issued.certificate)?;
    writer.secret(&format!("{name}/observer.key"), &issued.key)?;
    writer.public(&format!("{name}/ca.crt"), &authority.issued.certificate)?;
    let text = format!(
        "# A standalone observer. docs/reference/configuration.md explains every key.\n\
         observer = \"{name}\"\ncluster = \"../cluster.toml\"\ndata_dir = \"data\"\nca = \"ca.crt\"\n\
         certificate = \"observer.crt\"\nkey = \"observer.key\"\n"
    );
    writer.public(&format!("{name}/observer.toml"), &text)
}

pub(crate) fn write_clients(
    writer: &Writer<'_>,
    options: &InitOptions,
    cluster: &Cluster,
) -> Result<(), InitError> {
    let controllers: Vec<String> = options
        .members
        .iter()
        .filter_map(|controller| Some(format!("\"{}\"", controller.api.as_ref()?)))
        .collect();
    let controllers = format!("controllers = [{}]", controllers.join(", "));
    let client = format!("{controllers}\nca = \"ca.crt\"\ntoken = \"token\"\n");
    writer.public("client.toml", &client)?;
    let mut gateway = format!(
        "# A gateway. Give it a listener for each route that you add. docs/reference/configuration.md explains every key.\n\
         name = \"gateway-1\"           # unique for each gateway\n\
         # site = \"east\"              # where it runs, if its address does not show that\n\
         admin = \"{GATEWAY_ADMIN}\"    # unique for each gateway of a host\n\
         {controllers}\nca = \"ca.crt\"\ntoken = \"gateway.token\"\n\
         data_dir = \"gateway-1\"       # unique for each gateway; keep it across restarts\n"
    );
    let doors = cluster.routes.values().filter_map(|route| route.front_door.as_ref());
    let taken: BTreeSet<String> = doors.map(ToString::to_string).collect();
    // With controllers on several hosts, users connect from other hosts.
    let local =
        |controller: &NewMember| controller.member.socket().is_some_and(|at| at.ip().is_loopback());
    let host = if options.members.iter().all(local) { "127.0.0.1" } else { "0.0.0.0" };
    let free = (7480_u16..).map(|port| format!("{host}:{port}"));
    let mut free = free.filter(|address| !taken.contains(address));
    for (route, settings) in &cluster.routes {
        let address = settings.front_door.as_ref().map(ToString::to_string).or_else(|| free.next());
        let Some(address) = address else { break };
        let _ = write!(gateway, "\n[[listen]]\naddress = \"{address}\"\nroute = \"{route}\"\n");
    }
    if let Some(route) = cluster.routes.keys().next_back() {
        let _ = write!(
            gateway,
            "# mode = \"http\"             # retries on the other plane; needed for max_errors, sticky, mirror and drills with faults\n\n\
             # Rehearse the standby plane with copies of safe requests (docs/guides/gradual-shifts.md):\n\
             # [upstreams.{route}]\n# mirror = {{ paths = [\"/products\"], percent = 5 }}\n"
        );
    }
    if cluster.routes.is_empty() {
        gateway.push_str("# [[listen]]\n# address = \"0.0.0.0:80\"\n# route = \"NAME\"  # a route of the cluster file\n");
    }
    writer.public("gateway.toml", &gateway)
}

fn next_commands(options: &InitOptions, cluster: &Cluster) -> Vec<String> {
    let dir = options.dir.display();
    let mut names = options.members.iter().map(|controller| controller.name.as_str());
    let first = names.next().unwrap_or("a");
    let others: Vec<&str> = names.collect();
    let mut next = vec![
        format!("biplane config check {dir}/cluster.toml"),
        if others.is_empty() {
            format!("biplane controller {dir}/{first}/controller.toml")
        } else {
            let others = others.join(", ");
            format!("biplane controller {dir}/{first}/controller.toml   # also {others}")
        },
        format!("biplane --dir {dir} status"),
    ];
    let observer = |observer: &Observer| {
        format!(
            "biplane observer {dir}/{}/observer.toml   # on the host from which it checks",
            observer.name
        )
    };
    next.extend(cluster.observers.values().map(observer));
    next
}

/// The commented keys of the template's group that act on what users get.
const OPTIONS_OF_USERS: &str = "\
    # If the application keeps nothing on its disk, gateways may also try the other plane with writes and in tcp mode:\n\
    # both_planes_write = true\n\
    # Act on what users get while the health checks pass (docs/guides/partial-outages.md):\n\
    # max_errors = 5        # try the other plane if 5 % of the requests fail; needs gateways with mode = \"http\"\n\
    # when_slow = \"ask\"     # try the other plane with some users if this one is slow; or \"auto\"\n\
    # Or keep users on both planes, and choose them by a cookie (docs/guides/split.md):\n\
    # split = { east = 50, west = 50 }\n\
    # sticky = { cookie = \"uid\" }\n\
    # pin = { west = [\"tester-1\"] }\n";

/// The commented key of the template's group for a standby that is scaled down.
const SLEEPING_STANDBY: &str = "\
    # Or scale the standby down, and let Biplane wake it (docs/guides/switchover-hooks.md):\n\
    # hooks = { wake = [\"/usr/lib/biplane/scale-up\"] }\n";

/// Returns the `mode` line of the template's group, with its comment. With fewer than three sites
/// the mode is `ask`, because `auto` would neither fail over nor request an approval.
fn mode(controllers: &[NewMember]) -> &'static str {
    let sites: BTreeSet<&SiteName> =
        controllers.iter().map(|controller| &controller.site).collect();
    if sites.len() >= 3 {
        "# auto: if the active plane fails and the other one is healthy, fail over at once. ask: wait for approval.\n\
         mode = \"auto\"\n"
    } else {
        "# ask: if the active plane fails, wait for approval. auto: fail over at once; needs observers at three sites.\n\
         mode = \"ask\"\n"
    }
}

/// Returns the entries of `name_servers` in the example zone: one for each host on which a
/// controller serves DNS.
fn name_servers(controllers: &[NewMember]) -> String {
    let hosts =
        controllers.iter().filter_map(|controller| Some(controller.dns.as_ref()?.endpoint().host));
    let hosts: BTreeSet<String> = hosts.collect();
    let entry = |(host, number): (&String, u32)| match host.parse::<IpAddr>() {
        Ok(address) => format!("\"ns{number}.gslb.example.test\" = [\"{address}\"]"),
        Err(_) => format!("\"{host}\" = []"),
    };
    hosts.iter().zip(1..).map(entry).collect::<Vec<_>>().join(", ")
}

/// Returns the start of a cluster file: the given controllers, and two example planes.
pub(super) fn template_head(options: &InitOptions) -> String {
    format!(
        "# The cluster file: the same on every controller. docs/reference/configuration.md explains every key.\n\
         # Edit planes, services, groups and zones before the first start: then the first leader stores this file\n\
         # in the replicated log.\ncluster = \"{}\"\n\n\
         [planes.east]\nsite = \"east\"\n[planes.west]\nsite = \"west\"\n\n{}",
        options.cluster,
        controller_tables(&options.members)
    )
}

/// Returns the `[controllers.NAME]` tables of a cluster file.
pub(super) fn controller_tables(controllers: &[NewMember]) -> String {
    let mut text = String::new();
    for member in controllers {
        let NewMember { name, id, site, member, api, dns } = member;
        let _ = write!(
            text,
            "[controllers.{name}]\nid = {id}\nsite = \"{site}\"\npeer = \"{member}\"\n"
        );
        for (key, address) in [("api", api), ("dns", dns)] {
            if let Some(address) = address {
                let _ = writeln!(text, "{key} = \"{address}\"");
            }
        }
    }
    text
}

/// Returns a cluster file for the user to edit, with the given controllers, two example planes and
/// one example service.
fn template(options: &InitOptions) -> String {
    let mut text = template_head(options);
    text.push_str(
        "\n[services.web]\nendpoints = { east = \"127.0.0.11:7490\", west = \"127.0.0.12:7490\" }\n\
         [services.web.checks.page]\nkind = \"http\"\npath = \"/\"\n\n\
         [groups.web]\nservices = [\"web\"]\n",
    );
    text.push_str(mode(&options.members));
    text.push_str(OPTIONS_OF_USERS);
    text.push_str(SLEEPING_STANDBY);
    let _ = write!(
        text,
        "\n# Gateways send users to the endpoints of the service, and the DNS name below has their addresses.\n\
         [routes.web]\ngroup = \"web\"\n\n\
         # A DNS name that follows the group. Every controller answers for its zone: delegate the zone to them, and\n\
         # make www of your domain a CNAME of this name (docs/guides/dns.md).\n\
         # [zones.\"gslb.example.test\"]\n# ttl = 5\n# name_servers = {{ {} }}\n\
         # rname = \"hostmaster.example.test\"\n\
         # [zones.\"gslb.example.test\".names.\"www.gslb.example.test\"]\n# group = \"web\"\n",
        name_servers(&options.members),
    );
    text
}

/// Writes files into one directory. Secrets are readable only by their owner.
pub(crate) struct Writer<'a> {
    pub(crate) dir: &'a Path,
}

impl Writer<'_> {
    pub(super) fn fault(&self, path: PathBuf, error: io::Error) -> InitError {
        InitError::Write { path, error, dir: self.dir.to_owned() }
    }

    pub(crate) fn claim(&self) -> Result<(), InitError> {
        match fs::read_dir(self.dir) {
            Ok(mut entries) => {
                if entries.next().is_some() {
                    return Err(InitError::NotEmpty(self.dir.to_owned()));
                }
                Ok(())
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let made = DirBuilder::new().mode(0o700).recursive(true).create(self.dir);
                made.map_err(|error| self.fault(self.dir.to_owned(), error))
            }
            Err(error) => Err(self.fault(self.dir.to_owned(), error)),
        }
    }

    fn dir(&self, name: &str) -> Result<(), InitError> {
        let path = self.dir.join(name);
        DirBuilder::new().mode(0o700).create(&path).map_err(|error| self.fault(path, error))
    }

    pub(crate) fn public(&self, name: &str, text: &str) -> Result<(), InitError> {
        self.write(name, text, 0o644)
    }

    pub(crate) fn secret(&self, name: &str, text: &str) -> Result<(), InitError> {
        self.write(name, text, 0o600)
    }

    fn write(&self, name: &str, text: &str, mode: u32) -> Result<(), InitError> {
        let path = self.dir.join(name);
        let written =
            OpenOptions::new().write(true).create_new(true).mode(mode).open(&path).and_then(
                |mut file: File| file.write_all(text.as_bytes()).and_then(|()| file.sync_all()),
            );
        written.map_err(|error| self.fault(path, error))
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use biplane_kernel::ledger::Mode;
    use biplane_runtime::config::{parse_client, parse_gateway, parse_node};

    use super::*;

    fn options(dir: &Path) -> InitOptions {
        let controller = |id: u16, name: &str, site: &str| NewMember {
            name: MemberName::new(name).unwrap(),
            id: MemberId(u64::from(id)),
            site: SiteName::new(site).unwrap(),
            member: std::net::SocketAddr::from(([127, 0, 0, 1], 7410 + id)).into(),
            api: Some(std::net::SocketAddr::from(([127, 0, 0, 1], 7400 + id)).into()),
            dns: Some(std::net::SocketAddr::from(([127, 0, 0, 1], 7420 + id)).into()),
        };
        InitOptions {
            dir: dir.to_owned(),
            cluster: MemberName::new("shop").unwrap(),
            members: vec![
                controller(1, "a", "east"),
                controller(2, "b", "west"),
                controller(3, "c", "third"),
            ],
            cluster_toml: None,
            entropy: (0..=255).collect(),
            certificates_until: (2099, 1, 1),
        }
    }

    #[test]
    fn generated_files_parse_and_secrets_are_private() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path().join("new");
        let report = init(&options(&dir)).unwrap();
        assert_eq!(report.next.len(), 3);
        let read = |name: &str| fs::read_to_string(dir.join(name)).unwrap();
        for name in ["a", "b", "c"] {
            let file = dir.join(name).join("controller.toml");
            let node = parse_node(&file, &read(&format!("{name}/controller.toml"))).unwrap();
            assert!(node.certificate.exists() && node.key.exists() && node.tokens.exists());
            assert!(node.data_dir.join(BIRTH_TOKEN_FILE).exists());
        }
        assert_ne!(read("a/data/birth-token"), read("b/data/birth-token"));
        let cluster = parse_cluster("cluster.toml", &read("cluster.toml")).unwrap().cluster;
        assert!(cluster.groups.values().all(|group| group.policy.mode == Mode::Auto));
        parse_client(&dir.join("client.toml"), &read("client.toml")).unwrap();
        parse_gateway(&dir.join("gateway.toml"), &read("gateway.toml")).unwrap();
        for secret in
            ["ca.key", "token", "gateway.token", "a/member.key", "b/tokens", "c/data/birth-token"]
        {
            let mode = fs::metadata(dir.join(secret)).unwrap().permissions().mode();
            assert_eq!(mode & 0o777, 0o600, "{secret}");
        }
    }

    #[test]
    fn template_uses_ask_mode_with_fewer_than_three_sites() {
        let all = options(Path::new("/nowhere"));
        for (sites, wanted) in [(1, Mode::Ask), (2, Mode::Ask), (3, Mode::Auto)] {
            let mut members = all.members.clone();
            for place in sites..members.len() {
                members[place].site = members[0].site.clone();
            }
            let text = template(&InitOptions { members, ..all.clone() });
            let cluster = parse_cluster("cluster.toml", &text).unwrap().cluster;
            assert!(cluster.groups.values().all(|group| group.policy.mode == wanted), "{text}");
        }
    }

    #[test]
    fn template_lists_addresses_once_and_controllers_as_name_servers() {
        let mut options = options(Path::new("/nowhere"));
        let hosts = ["192.0.2.10", "[2001:db8::10]", "c.example"];
        for (controller, host) in options.members.iter_mut().zip(hosts) {
            controller.dns = Some(Address::try_from(format!("{host}:53")).unwrap());
        }
        let text = template(&options);
        assert_eq!(text.matches("127.0.0.12").count(), 1);
        let (head, zone) = text.split_at(text.find("# [zones").unwrap());
        let checked = parse_cluster("cluster.toml", &(head.to_owned() + &zone.replace("# ", "")));
        let checked = checked.unwrap();
        assert_eq!(checked.warnings, Vec::<String>::new());
        let servers = &checked.cluster.zones["gslb.example.test"].name_servers;
        let servers: Vec<_> =
            servers.iter().map(|it| format!("{} {:?}", it.name, it.addresses)).collect();
        let wanted = [
            "ns1.gslb.example.test [192.0.2.10]",
            "ns2.gslb.example.test [2001:db8::10]",
            "c.example []",
        ];
        assert_eq!(servers, wanted);
    }

    #[test]
    fn non_empty_directory_is_refused_and_left_unchanged() {
        let temp = tempfile::tempdir().unwrap();
        fs::write(temp.path().join("mine"), "x").unwrap();
        assert!(matches!(init(&options(temp.path())), Err(InitError::NotEmpty(_))));
        assert_eq!(fs::read_dir(temp.path()).unwrap().count(), 1);
    }

    #[test]
    fn invalid_cluster_file_creates_no_files() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path().join("new");
        let faulty = InitOptions { cluster_toml: Some("cluster = 1".to_owned()), ..options(&dir) };
        assert!(matches!(init(&faulty), Err(InitError::Cluster(_))));
        assert!(!dir.exists());
    }
}
