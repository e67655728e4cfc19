//! `biplane setup`: writes the directory of a new cluster for three hosts, and applies it.

use std::collections::BTreeMap;
use std::fs;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::str::FromStr;

use biplane_model::{MemberId, MemberName, SiteName};

use super::apply::{ApplyArgs, Change};
use super::fleet::{self, Links, together};
use super::inventory::{self, API_PORT, DNS_PORT, Host, Inventory, Network, PEER_PORT};
use super::plan::check_unused;
use super::probe::on_all_addresses;
use super::receiver::{self, Receiver};
use super::ssh::Destination;
use super::wanted::CLUSTER_FILE;
use super::{Operator, take_over, wireguard};
use crate::certificate::authority_dir::{self, PUBLIC, SECRET, unwritten};
use crate::client::client_dir::DirSources;
use crate::client::reach;
use crate::exit::{Exit, Failure};
use crate::setup::controller_file;
use crate::setup::init::{InitOptions, NewMember, entropy_needed};
use crate::setup::new_cluster::entropy;
use crate::setup::public_site::{PublicSite, SiteAddress, SiteOptions, init_without_application};
use crate::token::{day_of, in_days};
use crate::{Context, print_json, typed};

const CLUSTER: &str = "biplane";
const SITES: [&str; 3] = ["east", "west", "third"];
const CERTIFICATE_DAYS: u16 = 3650;
pub(super) const DELEGATION: &str = "delegation.zone";

/// Arguments of `biplane setup`.
#[derive(Debug, clap::Args)]
pub struct SetupArgs {
    /// Directory for the cluster's files and keys. Missing or empty for a new cluster, or that of a cluster that you have set up by hand
    #[arg(value_name = "DIR")]
    dir: PathBuf,
    /// Three hosts at three sites, each as NAME=USER@HOST or NAME=ALIAS from ~/.ssh/config. The first two are the planes
    #[arg(value_name = "NAME=HOST", num_args = 3, required = true)]
    hosts: Vec<OfHost<Destination>>,
    /// The addresses at which users and the other hosts reach them [default: those to which ssh connects]
    #[arg(long, value_name = "NAME=ADDRESS,…", value_delimiter = ',')]
    public: Vec<OfHost<IpAddr>>,
    /// Use these addresses of an existing private network instead of WireGuard
    #[arg(long, value_name = "NAME=ADDRESS,…", value_delimiter = ',')]
    private: Vec<OfHost<IpAddr>>,
    /// The webhook that gets the alarms, such as one of Slack, Discord or PagerDuty. It is sent a test
    #[arg(long, value_name = "URL")]
    notify: Option<String>,
    /// A file with the receiver's routing key or bearer token
    #[arg(long, value_name = "FILE", requires = "notify")]
    notify_token: Option<PathBuf>,
    /// Serve the site with this DNS name. Its application must be installed on the first two hosts
    #[arg(long, value_name = "NAME", value_parser = SiteAddress::parse, requires = "no_database")]
    public_site: Option<SiteAddress>,
    #[command(flatten)]
    site_options: SiteOptions,
    /// The site's certificate, followed by its intermediates
    #[arg(long, value_name = "FILE", requires_all = ["public_site", "key"], conflicts_with = "acme")]
    certificate: Option<PathBuf>,
    /// The key of that certificate
    #[arg(long, value_name = "FILE", requires = "certificate")]
    key: Option<PathBuf>,
}

/// `NAME=VALUE` on the command line.
#[derive(Clone, Debug)]
struct OfHost<T> {
    name: MemberName,
    value: T,
}

impl<T: FromStr<Err: ToString>> FromStr for OfHost<T> {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, value) = text
            .split_once('=')
            .ok_or_else(|| format!("give the host a name, such as a={text}"))?;
        let name = typed::name(name).map_err(|error| error.to_string())?;
        Ok(Self { name, value: value.trim().parse().map_err(|error: T::Err| error.to_string())? })
    }
}

fn given(list: &[OfHost<IpAddr>], name: &MemberName) -> Option<IpAddr> {
    list.iter().find(|it| it.name == *name).map(|it| it.value)
}

pub(crate) fn run(args: &SetupArgs, context: &Context) -> Result<Exit, Failure> {
    args.check()?;
    let operator = Operator { dir: args.dir.clone(), json: context.shared.json };
    if args.dir.join(inventory::FILE).exists() {
        repeat(args, &operator)?;
    } else if args.dir.join(CLUSTER_FILE).exists() {
        return adopt(args, &operator);
    } else {
        begin(args, &operator)?;
    }
    conclude(args, &operator)
}

impl SetupArgs {
    fn check(&self) -> Result<(), Failure> {
        let bad = |what: String| Err(Failure::usage(what, "see `biplane setup --help`"));
        let names = Vec::from_iter(self.hosts.iter().map(|it| &it.name));
        if let Some(name) =
            names.iter().find(|name| names.iter().filter(|it| it == name).count() > 1)
        {
            return bad(format!("two hosts have the name `{name}`"));
        }
        if let Some(other) =
            self.public.iter().chain(&self.private).find(|it| !names.contains(&&it.name))
        {
            return bad(format!("`{}` is none of the three hosts", other.name));
        }
        if !self.private.is_empty() && names.iter().any(|it| given(&self.private, it).is_none()) {
            return bad("--private needs an address for each host".to_owned());
        }
        if self.public_site.is_some() && self.certificate.is_none() && !self.site_options.has_acme()
        {
            return bad(
                "the site needs a certificate: add --acme, or --certificate and --key".to_owned()
            );
        }
        Ok(())
    }

    fn destinations(&self) -> impl Iterator<Item = (&MemberName, &Destination)> {
        self.hosts.iter().map(|it| (&it.name, &it.value))
    }
}

/// Goes on with the files that an earlier run has written.
fn repeat(args: &SetupArgs, operator: &Operator) -> Result<(), Failure> {
    let (inventory, dir) = (Inventory::read(&args.dir)?, args.dir.display());
    if args
        .destinations()
        .any(|(name, ssh)| inventory.hosts.get(name).is_none_or(|it| it.ssh != *ssh))
    {
        let next = "choose another directory. To exchange a host of that cluster, use `biplane host replace`";
        return Err(Failure::failed(format!("{dir} has a cluster on other hosts"), next));
    }
    operator.say(&format!("{dir} exists, so its files count, and not the options"));
    let links = fleet::connect(operator, args.destinations())?;
    Change::prepare(operator, &inventory, &links, ApplyArgs::default())?.make(operator)
}

/// The first `apply` may be an upgrade, for which the operator chooses the time.
fn adopt(args: &SetupArgs, operator: &Operator) -> Result<Exit, Failure> {
    let dir = args.dir.display();
    operator.say(&format!("{dir} has a cluster, so its files count, and not the options"));
    take_over::run(operator, &args.destinations().collect())?;
    let option = if make_default(&args.dir) { String::new() } else { format!(" --dir {dir}") };
    operator.say(&format!(
        "\nThe hosts are in {dir}/{}. They and their network have not changed.\n\nnext: biplane{option} apply --dry-run",
        inventory::FILE
    ));
    if operator.json {
        print_json(&serde_json::json!({ "dir": args.dir }))?;
    }
    Ok(Exit::Done)
}

/// The directory appears whole, and only after all checks have passed.
fn begin(args: &SetupArgs, operator: &Operator) -> Result<(), Failure> {
    if fs::read_dir(&args.dir).map_or_else(|_| args.dir.exists(), |mut it| it.next().is_some()) {
        let what =
            format!("{} is not empty, and was not written by `biplane setup`", args.dir.display());
        return Err(Failure::failed(what, "choose another directory"));
    }
    let dir = std::path::absolute(&args.dir).map_err(|error| unwritten(&args.dir, &error))?;
    let parent = dir.parent().unwrap_or(&dir);
    let draft_name = format!(".{}.biplane-draft", dir.file_name().unwrap_or_default().display());
    // An interrupted command may have left it. No host has its keys.
    let _ = fs::remove_dir_all(parent.join(&draft_name));
    let create = |()| tempfile::Builder::new().prefix(&draft_name).rand_bytes(0).tempdir_in(parent);
    let draft = fs::create_dir_all(parent).and_then(create);
    let draft = draft.map_err(|error| unwritten(parent, &error))?;
    let drafting = Operator { dir: draft.path().join("cluster"), json: operator.json };

    let public = public_addresses(args)?;
    let links = fleet::connect(operator, args.destinations())?;
    operator.say("checking the hosts");
    let inventory = inventory_of(args, &public, &links)?;
    write_files(args, &inventory, &drafting.dir)?;
    let change = Change::prepare(&drafting, &inventory, &links, ApplyArgs::default())?;
    let placed = fs::rename(&drafting.dir, &dir).and_then(|()| biplane_files::sync_parent(&dir));
    placed.map_err(|error| unwritten(&dir, &error))?;
    drop(draft);
    change.make(operator)
}

fn public_addresses(args: &SetupArgs) -> Result<BTreeMap<MemberName, IpAddr>, Failure> {
    let mut all = BTreeMap::new();
    for (name, ssh) in args.destinations() {
        let address = given(&args.public, name).map_or_else(|| ssh.address(), Ok)?;
        check_public(name, address, all.iter().map(|(name, address)| (name, *address)))?;
        all.insert(name.clone(), address);
    }
    Ok(all)
}

/// Fails unless the other hosts could reach `name` at this address.
pub(super) fn check_public<'a>(
    name: &MemberName,
    address: IpAddr,
    others: impl IntoIterator<Item = (&'a MemberName, IpAddr)>,
) -> Result<(), Failure> {
    let bad = |what| Err(Failure::failed(what, "give the host's address with --public"));
    if address.is_loopback() || address.is_unspecified() {
        return bad(format!("no other host can reach {name} at {address}"));
    }
    for (other, its_address) in others {
        if its_address == address {
            return bad(format!("{other} and {name} have the same address, {address}"));
        }
        if its_address.is_ipv4() != address.is_ipv4() {
            return bad(format!(
                "{other} at {its_address} and {name} at {address} need the same version of IP"
            ));
        }
    }
    Ok(())
}

fn inventory_of(
    args: &SetupArgs,
    public: &BTreeMap<MemberName, IpAddr>,
    links: &Links,
) -> Result<Inventory, Failure> {
    let surveys =
        together(args.hosts.iter().zip(args.hosts.iter().cycle().skip(1)), |(host, next)| {
            let found =
                fleet::first_look(&links[&host.name], public[&host.name], public[&next.name])?;
            check_unused(&host.value, &found).map(|()| found)
        })?;
    let (network, private) = if args.private.is_empty() {
        let used = Vec::from_iter(surveys.iter().flat_map(|it| &it.routes).map(String::as_str));
        let free = wireguard::free_addresses(&used).ok_or_else(|| {
            Failure::failed(
                "the hosts have routes to all networks that WireGuard could take",
                "use one of them with --private",
            )
        })?;
        (Network::Wireguard, free)
    } else {
        (
            Network::Existing,
            args.hosts.iter().filter_map(|it| given(&args.private, &it.name)).collect(),
        )
    };
    let mut hosts = BTreeMap::new();
    for (place, (name, ssh)) in args.destinations().enumerate() {
        let (controller, local) = (MemberId(place as u64 + 1), surveys[place].local);
        hosts.insert(
            name.clone(),
            Host {
                ssh: ssh.clone(),
                controller,
                public: public[name],
                local,
                private: private[place],
            },
        );
    }
    Ok(Inventory::new(network, hosts))
}

fn write_files(args: &SetupArgs, inventory: &Inventory, dir: &Path) -> Result<(), Failure> {
    write_files_of_init(args, inventory, dir)?;
    let cluster_file = reach::read(&dir.join(CLUSTER_FILE))?;
    let token = args.notify_token.as_deref().map(reach::read).transpose()?;
    let receiver =
        args.notify.as_ref().map(|url| Receiver::new(&cluster_file, url, token)).transpose()?;
    if let Some(Receiver { cluster_table, .. }) = &receiver {
        authority_dir::replace(dir, &[(CLUSTER_FILE, &(cluster_file + cluster_table), PUBLIC)])?;
    }
    for (name, host) in &inventory.hosts {
        let own = dir.join(name.as_str());
        // DNS at one address leaves 127.0.0.53 to systemd-resolved.
        let (api, dns) =
            (on_all_addresses(host.public, API_PORT), SocketAddr::new(host.local, DNS_PORT));
        let mut text = reach::read(&own.join(controller_file::NAME))?;
        text += &format!(
            "api_listen = \"{api}\"\ndns_listen = \"{dns}\"\n\n[backup]\ndirectory = \"/var/backups/biplane\"\n"
        );
        if let Some(Receiver { controller_table, secrets, .. }) = &receiver {
            text += controller_table;
            secrets
                .iter()
                .try_for_each(|it| authority_dir::replace(&own, &[(&it.file, &it.text, SECRET)]))?;
        }
        authority_dir::replace(&own, &[(controller_file::NAME, &text, PUBLIC)])?;
        if let (Some(certificate), Some(key), true) =
            (&args.certificate, &args.key, own.join("gateway.toml").exists())
        {
            let files = [
                ("site.crt", &*reach::read(certificate)?, PUBLIC),
                ("site.key", &*reach::read(key)?, SECRET),
            ];
            authority_dir::replace(&own, &files)?;
        }
        if inventory.network == Network::Wireguard {
            wireguard::write_key(&own)?;
        }
    }
    inventory.write(dir)
}

fn write_files_of_init(args: &SetupArgs, inventory: &Inventory, dir: &Path) -> Result<(), Failure> {
    let member = |(OfHost { name, .. }, site): (&OfHost<Destination>, &str)| {
        let Host { controller, public, private, .. } = inventory.hosts[name];
        NewMember {
            name: name.clone(),
            id: controller,
            site: SiteName::new(site).expect("it is a name"),
            member: SocketAddr::new(private, PEER_PORT).into(),
            api: Some(SocketAddr::new(public, API_PORT).into()),
            dns: Some(SocketAddr::new(public, DNS_PORT).into()),
        }
    };
    let options = InitOptions {
        certificates_until: day_of(in_days(CERTIFICATE_DAYS)),
        dir: dir.to_owned(),
        cluster: typed::name(CLUSTER).map_err(|error| Failure::failed(error.to_string(), ""))?,
        members: args.hosts.iter().zip(SITES).map(member).collect(),
        cluster_toml: None,
        entropy: entropy(entropy_needed(SITES.len())),
    };
    let written = match &args.public_site {
        None => init_without_application(options),
        Some(address) => {
            PublicSite::new(address.clone(), &options.members, args.site_options.clone())
                .map_err(|what| Failure::usage(what, "see `biplane setup --help`"))?
                .without_alertmanager()
                .init(options)
        }
    };
    written.map(drop).map_err(|error| Failure::failed(error.to_string(), ""))
}

/// Tests the receiver, and says what is left to do.
fn conclude(args: &SetupArgs, operator: &Operator) -> Result<Exit, Failure> {
    let dir = args.dir.display();
    let is_default = make_default(&args.dir);
    let has_receiver = reach::read(&args.dir.join(CLUSTER_FILE))?
        .contains(&format!("[notify.{}]", receiver::NAME));
    if has_receiver {
        operator.command(&["notify", "test", receiver::NAME]).map_err(|failure| Failure {
            next: format!("the cluster runs, but its alarms would reach no one. Correct [notify.{}] in {dir}, and repeat the command", receiver::NAME),
            ..failure
        })?;
        operator.say("the receiver has accepted a test from each controller");
    }
    let records = fs::read_to_string(args.dir.join(DELEGATION)).unwrap_or_default();
    operator.say(&format!(
        "\nThe cluster runs. Keep {dir} safe: it has all keys, and the hosts' files."
    ));
    if !has_receiver {
        operator.say("`ready` fails until the cluster has a receiver: see docs/guides/alerting.md");
    }
    if !records.is_empty() {
        operator.say(&format!("\nAdd these records at your DNS provider:\n{}", records.trim_end()));
    }
    let option = if is_default { String::new() } else { format!(" --dir {dir}") };
    operator.say(&format!(
        "\nnext: biplane{option} {}",
        if records.is_empty() { "status" } else { "ready" }
    ));
    if operator.json {
        print_json(
            &serde_json::json!({ "dir": args.dir, "records": Vec::from_iter(records.lines()), "paged": has_receiver }),
        )?;
    }
    Ok(Exit::Done)
}

/// Lets commands find the operator's first cluster without `--dir`. Returns whether they find this one.
fn make_default(dir: &Path) -> bool {
    let (sources, dir) =
        (DirSources::of_this_process(None), fs::canonicalize(dir).unwrap_or_default());
    if let Some(link) = sources.default_directory() {
        // Both fail if there is a default already, or no home. The advice then has `--dir`.
        let _ = link.parent().map(fs::create_dir_all);
        let _ = std::os::unix::fs::symlink(&dir, &link);
    }
    sources.directory().is_ok_and(|found| fs::canonicalize(found).is_ok_and(|it| it == dir))
}
