//! `biplane certificate renew`: issues new keys and certificates for controllers and observers. It
//! needs no connection, so it also works after all certificates have expired.

use std::path::{Path, PathBuf};

use biplane_kernel::ledger::Cluster;
use biplane_model::MemberName;
use serde::Serialize;

use super::authority_dir::{self, BUNDLE, PUBLIC, SECRET};
use crate::exit::{Exit, Failure};
use crate::output::table::Table;
use crate::setup::init::hosts_of;
use crate::token::{day_of, in_days};
use crate::{Context, print, print_json};

/// Arguments of `biplane certificate renew`.
#[derive(Debug, clap::Args)]
pub(super) struct RenewArgs {
    /// Controllers and observers to renew [default: all]
    #[arg(value_name = "NAME", value_parser = MemberName::new)]
    names: Vec<MemberName>,
    /// Directory with ca.crt and ca.key, as `biplane init` wrote them
    #[arg(long, value_name = "DIR", default_value = ".")]
    authority: PathBuf,
    /// Cluster file with their names and addresses [default: cluster.toml in the authority's directory]
    #[arg(long, value_name = "FILE")]
    cluster_file: Option<PathBuf>,
    #[command(flatten)]
    output: OutputArgs,
}

/// Where new certificates go, and how long they last.
#[derive(Debug, clap::Args)]
pub(super) struct OutputArgs {
    /// Write a directory for each name here, and replace the files in it [default: the authority's directory]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Lifetime in days
    #[arg(long, value_name = "N", default_value_t = 3650, value_parser = clap::value_parser!(u16).range(1..=36_500))]
    days: u16,
}

/// The new files of one controller or observer.
#[derive(Debug, Serialize)]
pub(super) struct Renewed {
    name: MemberName,
    /// The host of a controller. `None` for an observer, whose host is not in the cluster file.
    host: Option<String>,
    certificate: PathBuf,
    key: PathBuf,
    /// The day on which the certificate expires.
    until: String,
}

pub(super) fn run(args: &RenewArgs, context: &Context) -> Result<Exit, Failure> {
    let file = args.cluster_file.clone().unwrap_or_else(|| args.authority.join("cluster.toml"));
    let cluster = authority_dir::cluster(&file)?;
    let known: Vec<&str> = cluster.all_observers().map(|(_, name, _)| name.as_str()).collect();
    if let Some(name) = args.names.iter().find(|name| !known.contains(&name.as_str())) {
        return Err(Failure::failed(
            format!("{} has no controller or observer `{name}`", file.display()),
            format!(
                "name one of {}, or pass the current file with --cluster-file; `biplane config show` prints it",
                known.join(", ")
            ),
        ));
    }
    let renewed = renew(&args.authority, &cluster, &args.names, &args.output)?;
    if context.shared.json {
        print_json(&serde_json::json!({ "renewed": renewed }))?;
    } else {
        print(&described(&renewed));
    }
    Ok(Exit::Done)
}

/// Renews the certificates of `names`, or of all controllers and observers if `names` is empty.
pub(super) fn renew(
    dir: &Path,
    cluster: &Cluster,
    names: &[MemberName],
    output: &OutputArgs,
) -> Result<Vec<Renewed>, Failure> {
    let authority = authority_dir::open(dir)?;
    let day = day_of(in_days(output.days));
    let until = authority_dir::granted_until(&authority, day);
    let of = cluster.name.as_str();
    let mut renewed = Vec::new();
    for (id, name, _) in cluster.all_observers() {
        if !names.is_empty() && !names.contains(name) {
            continue;
        }
        let controller = cluster.members.get(&id);
        let (stem, issued) = match controller {
            Some(controller) => {
                let hosts = hosts_of(controller.api_address.as_ref(), &controller.member_address);
                ("member", authority.issue_member(of, name.as_str(), &hosts, day)?)
            }
            None => ("observer", authority.issue_observer(of, name.as_str(), day)?),
        };
        let certificate = format!("{stem}.crt");
        let key = format!("{stem}.key");
        let place = output.out.as_deref().unwrap_or(dir).join(name.as_str());
        let files = [
            (BUNDLE, authority.issued.certificate.as_str(), PUBLIC),
            (key.as_str(), issued.key.as_str(), SECRET),
            (certificate.as_str(), issued.certificate.as_str(), PUBLIC),
        ];
        authority_dir::replace(&place, &files)?;
        renewed.push(Renewed {
            name: name.clone(),
            host: controller.map(|controller| controller.member_address.endpoint().host),
            certificate: place.join(certificate),
            key: place.join(key),
            until: until.clone(),
        });
    }
    Ok(renewed)
}

/// Formats the new files as a table, followed by the next step.
pub(super) fn described(renewed: &[Renewed]) -> String {
    let mut table = Table::new(&["NAME", "HOST", "VALID UNTIL", "FILES"]);
    for Renewed { name, host, certificate, key, until } in renewed {
        let files = format!("{} {}", certificate.display(), key.display());
        table.row([
            name.to_string(),
            host.as_deref().unwrap_or("-").to_owned(),
            until.clone(),
            files,
        ]);
    }
    table.render() + "copy both files to each host; a running process loads them within seconds\n"
}
