//! `biplane init`: turns the arguments into options for [`init`].

use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use biplane_config::ClusterText;
use biplane_model::{Address, MemberId, MemberName, SiteName};
use biplane_runtime::clock::Clock;

use crate::exit::{Exit, Failure};
use crate::setup::init::{InitError, InitOptions, InitReport, NewMember, entropy_needed, init};
use crate::setup::kubernetes::Kubernetes;
use crate::setup::public_site::{PublicSite, SiteAddress, SiteOptions};
use crate::token::{day_of, in_days};
use crate::{Context, print};

/// Arguments of `biplane init`.
#[derive(Debug, clap::Args)]
pub struct InitArgs {
    /// Directory to write to. It must be missing or empty
    dir: PathBuf,
    /// The controllers: NAME or NAME=HOST, separated by commas. Without hosts, all run on this machine. A host is an IP
    /// address or a DNS name, without a port; use --cluster-file for ports of your own
    #[arg(long = "controllers", value_name = "LIST")]
    #[arg(value_delimiter = ',', default_value = "a,b,c")]
    members: Vec<String>,
    /// The sites of the controllers, in the same order
    #[arg(long, value_name = "LIST", value_delimiter = ',', default_value = "east,west,third")]
    sites: Vec<String>,
    /// Name of the cluster
    #[arg(long, value_name = "NAME", default_value = "biplane")]
    cluster: String,
    /// Cluster file or directory to use instead of a template. It names the controllers
    #[arg(long, value_name = "FILE", conflicts_with_all = ["members", "sites", "cluster"])]
    cluster_file: Option<PathBuf>,
    /// Lifetime of the controllers' certificates in days. `status` warns before they expire
    #[arg(long, value_name = "N", default_value_t = 3650, value_parser = clap::value_parser!(u16).range(1..=36_500))]
    certificate_days: u16,
    /// Write the files of the production guide for the site with this DNS name. The first two hosts of --controllers each get
    /// a gateway, a web front end, an API and PostgreSQL
    #[arg(long, value_name = "NAME", value_parser = SiteAddress::parse, conflicts_with_all = ["cluster_file", "kubernetes"])]
    public_site: Option<SiteAddress>,
    #[command(flatten)]
    site_options: SiteOptions,
    /// Also write values and Secrets for the Helm chart, for each site. Without hosts in --controllers, they are for a trial in
    /// one Kubernetes cluster
    #[arg(long)]
    kubernetes: bool,
    /// Namespace of the Helm releases
    #[arg(long, value_name = "NAME", default_value = "biplane", requires = "kubernetes", value_parser = MemberName::new)]
    namespace: MemberName,
    /// Container image of Biplane in your registry [default: biplane:VERSION]
    #[arg(long, value_name = "IMAGE", requires = "kubernetes")]
    image: Option<String>,
}

pub(crate) fn run(args: InitArgs, context: &Context) -> Result<Exit, Failure> {
    let kubernetes = args
        .kubernetes
        .then(|| Kubernetes { namespace: args.namespace.clone(), image: args.image.clone() });
    let (public_site, site_options) = (args.public_site.clone(), args.site_options.clone());
    let options = match &args.cluster_file {
        Some(file) => of_file(args.dir.clone(), file, args.certificate_days)?,
        None => of_arguments(args, kubernetes.as_ref())?,
    };
    let dir = options.dir.display().to_string();
    let mut advice = Advice {
        before: format!("edit {dir}/cluster.toml (planes, services, groups, routes), then run"),
        after: format!("optional, a gateway: biplane gateway {dir}/gateway.toml"),
    };
    let report = match (&kubernetes, public_site) {
        (_, Some(address)) => {
            let next =
                "give three hosts at three sites: --controllers a=ADDRESS,b=ADDRESS,c=ADDRESS";
            let site = PublicSite::new(address, &options.members, site_options);
            advice.before = format!("read {dir}/cluster.toml, then run");
            "then install the hosts: docs/guides/production.md".clone_into(&mut advice.after);
            site.map_err(|what| Failure::usage(what, next))?.init(options)
        }
        (Some(kubernetes), None) => {
            check_reachable(kubernetes, &options.members)?;
            if kubernetes.is_trial(&options.members) {
                "for a trial in one Kubernetes cluster, run".clone_into(&mut advice.before);
            }
            "guide: docs/guides/kubernetes.md".clone_into(&mut advice.after);
            kubernetes.init(options)
        }
        (None, None) => init(&options),
    };
    show(&report.map_err(|error| refused(&error))?, &advice, context);
    Ok(Exit::Done)
}

/// The lines around the next commands.
struct Advice {
    before: String,
    after: String,
}

/// Refuses an address at which controllers in other pods or at other sites could not connect.
fn check_reachable(kubernetes: &Kubernetes, controllers: &[NewMember]) -> Result<(), Failure> {
    let is_local = |controller: &&NewMember| {
        let host = controller.member.endpoint().host;
        host == "localhost"
            || host == kubernetes.service(controller.name.as_str())
            || controller.member.socket().is_some_and(|at| at.ip().is_loopback())
    };
    match controllers.iter().find(is_local) {
        Some(controller) if !kubernetes.is_trial(controllers) => Err(Failure::usage(
            format!("controller `{}` has no address that other sites can reach", controller.name),
            "give each controller the address of its load balancer; for a trial, leave out all hosts in --controllers",
        )),
        _ => Ok(()),
    }
}

/// Builds the options from an existing cluster file, which names the controllers.
fn of_file(dir: PathBuf, file: &Path, days: u16) -> Result<InitOptions, Failure> {
    let text = ClusterText::read(file)?;
    let checked = text.parse()?;
    let text = text.into_text();
    let members = checked.cluster.members.values().map(NewMember::from);
    let members: Vec<NewMember> = members.collect();
    let entropy = entropy(entropy_needed(members.len()));
    let cluster = checked.cluster.name.clone();
    let certificates_until = day_of(in_days(days));
    Ok(InitOptions { dir, cluster, members, cluster_toml: Some(text), entropy, certificates_until })
}

fn of_arguments(args: InitArgs, kubernetes: Option<&Kubernetes>) -> Result<InitOptions, Failure> {
    let InitArgs { dir, members, sites, cluster, certificate_days, .. } = args;
    let bad = |what: String| Failure::usage(what, "see `biplane init --help`");
    let cluster = MemberName::new(&cluster).map_err(|error| bad(error.to_string()))?;
    for (at, controller) in members.iter().enumerate() {
        let name = |controller: &str| controller.split('=').next().unwrap_or_default().to_owned();
        if members[..at].iter().any(|other| name(other) == name(controller)) {
            return Err(bad(format!("controller `{}` is listed twice", name(controller))));
        }
    }
    if members.len().is_multiple_of(2) {
        let count = members.len();
        return Err(bad(format!(
            "{count} controllers: the number must be odd; use three in production"
        )));
    }
    if sites.len() < members.len() {
        let what = format!("{} controllers, but only {} sites", members.len(), sites.len());
        return Err(bad(what));
    }
    let members = members
        .iter()
        .zip(&sites)
        .zip(1_u16..)
        .map(|((controller, site), number)| {
            new_controller(controller, site, number, kubernetes).map_err(bad)
        })
        .collect::<Result<Vec<_>, _>>()?;
    let entropy = entropy(entropy_needed(members.len()));
    let certificates_until = day_of(in_days(certificate_days));
    Ok(InitOptions { dir, cluster, members, cluster_toml: None, entropy, certificates_until })
}

/// Returns at least `bytes` random bytes.
pub(crate) fn entropy(bytes: usize) -> Vec<u8> {
    let mut entropy = Vec::new();
    while entropy.len() < bytes {
        entropy.extend(Clock.entropy());
    }
    entropy
}

fn refused(error: &InitError) -> Failure {
    Failure::failed(error.to_string(), "")
}

/// Parses `NAME=HOST`, which has the default ports, or `NAME`. That is at its Service in
/// Kubernetes, or else on localhost, with ports offset by `number`.
fn new_controller(
    text: &str,
    site: &str,
    number: u16,
    kubernetes: Option<&Kubernetes>,
) -> Result<NewMember, String> {
    let (name, host) = text.split_once('=').map_or((text, None), |(n, h)| (n, Some(h.to_owned())));
    if host.is_none() && name.contains(['.', ':']) {
        return Err(format!("give the controller at {name} a name, such as a={name}"));
    }
    let name = MemberName::new(name).map_err(|error| error.to_string())?;
    let (host, [controller, api, dns]) =
        match host.or_else(|| Some(kubernetes?.service(name.as_str()))) {
            Some(host) => (host, [7410, 7400, 53]),
            None => ("127.0.0.1".to_owned(), [7410, 7400, 7420].map(|port| port + number)),
        };
    Ok(NewMember {
        name,
        id: MemberId(u64::from(number)),
        site: SiteName::new(site).map_err(|error| error.to_string())?,
        member: address(&host, controller)?,
        api: Some(address(&host, api)?),
        dns: Some(address(&host, dns)?),
    })
}

fn address(host: &str, port: u16) -> Result<Address, String> {
    if let Ok(ip) = host.parse::<IpAddr>() {
        return Ok(SocketAddr::new(ip, port).into());
    }
    if Address::try_from(host.to_owned()).is_ok() {
        return Err(format!(
            "`{host}` has a port: write only the address. To choose the ports, use a cluster file: \
             `biplane init DIR --cluster-file FILE`"
        ));
    }
    Address::try_from(format!("{host}:{port}"))
        .map_err(|_| format!("`{host}` is not an IP address or a DNS name"))
}

fn show(report: &InitReport, advice: &Advice, context: &Context) {
    if context.shared.json {
        let json = serde_json::json!({
            "dir": report.dir, "next": report.next, "warnings": report.warnings,
        });
        return crate::print_unwrapped(&format!("{json}\n"));
    }
    let mut text = format!("created {}\n", report.dir.display());
    for warning in &report.warnings {
        text.push_str(&format!("warning: {warning}\n"));
    }
    text.push_str(&format!("\nnext: {}\n", advice.before));
    for command in &report.next {
        text.push_str(&format!("  {command}\n"));
    }
    text.push_str(&format!("{}\n", advice.after));
    print(&text);
}
