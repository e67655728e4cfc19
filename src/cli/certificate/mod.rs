//! `biplane certificate`: issues, lists and renews certificates, and replaces the authority.

pub(super) mod authority_dir;
mod census;
mod client;
mod renew;
mod rotate;
mod rotation;

pub(super) use authority_dir::open as open_authority;
pub(super) use census::incompatible_controllers;

use std::ffi::OsString;

use crate::Context;
use crate::exit::{Exit, Failure};

/// Arguments of `biplane certificate`.
#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub struct CertificateArgs {
    #[command(flatten)]
    client: client::ClientArgs,
    #[command(subcommand)]
    command: Option<CertificateCommand>,
}

#[derive(Debug, clap::Subcommand)]
enum CertificateCommand {
    /// Show which authorities each process and client trusts, and when its certificate or token expires
    List,
    /// Make new keys and certificates for controllers and observers. Needs no running controller
    Renew(renew::RenewArgs),
    /// Replace the authority of a running cluster, in three steps
    #[command(subcommand)]
    RotateCa(rotate::RotateCommand),
}

pub(super) fn run(args: &CertificateArgs, context: &Context) -> Result<Exit, Failure> {
    match &args.command {
        None => client::run(&args.client, context),
        Some(CertificateCommand::Renew(args)) => renew::run(args, context),
        Some(CertificateCommand::List) => census::list(context),
        Some(CertificateCommand::RotateCa(command)) => rotate::run(command, context),
    }
}

/// Supports clients named like a subcommand, as in `certificate renew --role viewer`. For such a
/// command line, returns the arguments with the name moved behind `--`.
pub(super) fn with_name_last(args: &[OsString]) -> Option<Vec<OsString>> {
    let at = args.iter().position(|word| word == "certificate")? + 1;
    let name = args.get(at)?.to_str()?;
    let issues = |word: &OsString| {
        word == "--observer" || word == "--role" || word.as_encoded_bytes().starts_with(b"--role=")
    };
    let taken = ["help", "list", "renew", "rotate-ca"].contains(&name);
    (taken && args.iter().any(issues))
        .then(|| [&args[..at], &args[at + 1..], &["--".into(), name.into()]].concat())
}
