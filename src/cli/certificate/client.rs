//! `biplane certificate NAME`: issues the first certificate of a client or an observer.

use std::fs::OpenOptions;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use biplane_model::{AccessRole, MemberName, PrincipalName};

use super::authority_dir;
use crate::exit::{Exit, Failure};
use crate::token::{day_of, in_days};
use crate::{Context, print, print_json};

/// Arguments of `biplane certificate` without a subcommand.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct ClientArgs {
    /// Name of the person or program. Records of its actions show it
    #[arg(required = true, value_parser = PrincipalName::new)]
    name: Option<PrincipalName>,
    /// viewer, proposer, gateway, operator or admin
    #[arg(long, value_name = "ROLE", required_unless_present = "observer")]
    role: Option<AccessRole>,
    /// Issue the certificate of an observer. It gives no access to the API
    #[arg(long, conflicts_with = "role")]
    observer: bool,
    /// Name of the cluster
    #[arg(long, required = true, value_name = "NAME", value_parser = MemberName::new)]
    cluster: Option<MemberName>,
    /// Directory with ca.crt and ca.key, as `biplane init` wrote them
    #[arg(long, value_name = "DIR", default_value = ".")]
    authority: PathBuf,
    /// Lifetime in days
    #[arg(long, value_name = "N", default_value_t = 365, value_parser = clap::value_parser!(u16).range(1..=3650))]
    days: u16,
}

/// Creates `NAME.crt` and `NAME.key` in the current directory, without contacting a controller.
pub(super) fn run(args: &ClientArgs, context: &Context) -> Result<Exit, Failure> {
    let ClientArgs { name: Some(name), role, observer: _, cluster: Some(cluster), authority, days } =
        args
    else {
        return Err(Failure::usage(
            "NAME or --cluster is missing",
            "see `biplane certificate --help`",
        ));
    };
    let authority = authority_dir::open(authority)?;
    let until = day_of(in_days(*days));
    let issued = match role {
        Some(role) => authority.issue_client(cluster.as_str(), name, *role, until),
        None => {
            // A name that the cluster file does not accept would make a useless certificate.
            let name = MemberName::new(name.as_str()).map_err(|error| {
                Failure::usage(error.to_string(), "see `biplane certificate --help`")
            })?;
            authority.issue_observer(cluster.as_str(), name.as_str(), until)
        }
    };
    let issued = issued?;
    let until = authority_dir::granted_until(&authority, until);
    let files = [
        (format!("{name}.crt"), issued.certificate, 0o644),
        (format!("{name}.key"), issued.key, 0o600),
    ];
    for (file, text, mode) in &files {
        write_new(Path::new(file), text, *mode)?;
    }
    if context.shared.json {
        return print_json(&serde_json::json!({ "certificate": files[0].0, "key": files[1].0 }))
            .map(|()| Exit::Done);
    }
    let place = match role {
        Some(_) => "client.toml, instead of token",
        None => "observer.toml",
    };
    print(&format!(
        "created {name}.crt and {name}.key, valid until {until}\nadd to {place}:\n  \
         certificate = \"{name}.crt\"\n  key = \"{name}.key\"\n"
    ));
    Ok(Exit::Done)
}

fn write_new(path: &Path, text: &str, mode: u32) -> Result<(), Failure> {
    let made = OpenOptions::new().write(true).create_new(true).mode(mode).open(path);
    made.and_then(|mut file| file.write_all(text.as_bytes()).and_then(|()| file.sync_all()))
        .map_err(|error| {
            Failure::failed(
                format!("{}: {error}", path.display()),
                "move the existing file away, or choose another name",
            )
        })
}
