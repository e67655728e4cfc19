//! `biplane restore` and `biplane recover`: create the files of a new cluster with the state of the
//! old one. Both work without a running cluster, and change nothing until every check has passed.

mod authority;
mod cluster_file;
mod files;
mod generation;
mod recover;
mod report;
mod routes;

use std::path::PathBuf;

pub(super) use recover::{RecoverArgs, run as recover};

use biplane_kernel::ledger::{AuditRecord, Backup, Ledger, Restore};
use biplane_model::Lineage;
use biplane_net::identity::Authority;
use biplane_runtime::clock::Clock;
use cluster_file::NewFile;
use routes::RouteArgs;

use crate::certificate::authority_dir::cut_short;
use crate::exit::{Exit, Failure};
use crate::setup::new_cluster::entropy;
use crate::{Context, backup, print};

/// Arguments of `biplane restore`.
#[derive(Debug, clap::Args)]
pub struct RestoreArgs {
    /// The backup
    file: PathBuf,
    #[command(flatten)]
    new: NewCluster,
    /// Rehearse: the new cluster gets another name and its own CA, so it cannot disturb the one that runs
    #[arg(long, conflicts_with_all = ["authority", "kubernetes"])]
    isolated: bool,
    /// Keep the backup's ruleset, so that the version from before an upgrade can run the new cluster
    #[arg(long)]
    keep_ruleset: bool,
}

/// Options of the new cluster, shared by `restore` and `recover`.
#[derive(Debug, clap::Args)]
struct NewCluster {
    /// Directory for the files of the new cluster. It must be missing or empty
    out: PathBuf,
    /// Directory with ca.crt, ca.key and the controllers' token files, as `biplane init` wrote them
    #[arg(long, value_name = "DIR", default_value = ".")]
    authority: PathBuf,
    /// Cluster file with other controllers or addresses [default: the one in the backup]
    #[arg(long, value_name = "FILE")]
    cluster_file: Option<PathBuf>,
    /// The cluster runs with the Helm chart: also write its Secrets, and print the steps for it
    #[arg(long)]
    kubernetes: bool,
    #[command(flatten)]
    routes: RouteArgs,
    /// Your name, stored in the audit log [default: $USER]
    #[arg(long, value_name = "NAME")]
    by: Option<String>,
    /// Reason, stored in the audit log
    #[arg(long, value_name = "TEXT", default_value = "")]
    reason: String,
}

/// A restore that has passed every check.
struct Plan<'a> {
    new: &'a NewCluster,
    backup: &'a Backup,
    isolated: bool,
    authority: Authority,
    file: NewFile,
    lineage: Lineage,
    /// The initial replicated state of the new cluster.
    ledger: Ledger,
    record: AuditRecord,
    /// Warnings about the arguments, for the report.
    warnings: Vec<String>,
}

pub(super) fn run(args: &RestoreArgs, context: &Context) -> Result<Exit, Failure> {
    files::check_empty(&args.new.out)?;
    let backup = backup::read(&args.file)?;
    if !context.shared.json {
        print(&format!("{}:\n{}", args.file.display(), backup::described(&backup)));
    }
    let plan = Plan::new(&args.new, &backup, (args.isolated, args.keep_ruleset), context)?;
    plan.claim_generation()?;
    files::write(&plan, None)?;
    report::print_done(&plan, context)
}

impl<'a> Plan<'a> {
    fn new(
        new: &'a NewCluster,
        backup: &'a Backup,
        (isolated, keep_ruleset): (bool, bool),
        context: &Context,
    ) -> Result<Self, Failure> {
        let last = if isolated { 0 } else { generation::last(&new.authority)? };
        let looked = new.routes.look(&backup.ledger)?;
        // A gateway may know of a restore that is not counted in the authority's directory.
        let last = last.max(backup.header.generation).max(looked.generation());
        let generation = last.saturating_add(1);
        let file = NewFile::new(backup, new.cluster_file.as_deref(), generation, isolated)?;
        let (authority, warnings) = if isolated {
            (Authority::create(file.cluster.name.as_str())?, Vec::new())
        } else {
            let authority = crate::certificate::open_authority(&new.authority)?;
            file.check_controllers_stopped(backup, new.kubernetes)?;
            let warnings = [
                authority::of_another_cluster(&new.authority, &backup.ledger),
                cut_short(&authority, files::certificates_until()),
                new.routes.unchecked(&backup.ledger, &looked),
            ];
            (authority, warnings.into_iter().flatten().collect())
        };
        let mut random = [0; 12];
        random.copy_from_slice(&entropy(12)[..12]);
        let lineage = Lineage::new(generation, random);
        let user = || std::env::var("USER").ok().filter(|user| !user.is_empty());
        let restore = Restore {
            lineage,
            name: file.cluster.name.clone(),
            members: file.cluster.members.clone(),
            text: file.text.clone(),
            routes: new.routes.confirmed(&backup.ledger, &looked, context)?,
            keep_ruleset,
            at: Clock.wall(),
            by: new.by.clone().or_else(user).unwrap_or_else(|| "an operator".to_owned()),
            reason: new.reason.clone(),
        };
        let restored = restore.apply(&backup.ledger);
        let (ledger, record) = restored.map_err(|error| Failure::failed(error.to_string(), ""))?;
        Ok(Self { new, backup, isolated, authority, file, lineage, ledger, record, warnings })
    }

    /// Records the generation as used, so that no later restore gets it again. Must be called
    /// before the first new store is written.
    fn claim_generation(&self) -> Result<(), Failure> {
        if self.isolated {
            return Ok(());
        }
        generation::claim(&self.new.authority, self.lineage.generation())
    }
}
