//! `biplane recover`: rebuilds a cluster after a majority of its disks is lost.
//!
//! The surviving store with the newest log is turned into a backup, which is then restored. A store
//! is never forced to continue alone, because two old disks that came back would form a second
//! cluster.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use biplane_kernel::ledger::{Backup, Cluster, replay_store};
use biplane_model::MemberName;
use biplane_storage::{STORE_FILE, StoreError, Survivor};

use super::{NewCluster, Plan, authority, files, report};
use crate::exit::{Exit, Failure};
use crate::{Context, backup, print};

/// Arguments of `biplane recover`.
#[derive(Debug, clap::Args)]
pub struct RecoverArgs {
    /// Data directory of a controller that is left. Stop it first; it can never start again. Can be repeated
    #[arg(long, value_name = "DIR", required = true)]
    from: Vec<PathBuf>,
    /// Controllers whose data is lost for good, separated by commas
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = MemberName::new)]
    lost: Vec<MemberName>,
    #[command(flatten)]
    new: NewCluster,
}

pub(crate) fn run(args: &RecoverArgs, context: &Context) -> Result<Exit, Failure> {
    files::check_empty(&args.new.out)?;
    let opened = args.from.iter().map(|dir| Ok((dir.as_path(), open(dir)?)));
    let survivors = opened.collect::<Result<Vec<_>, Failure>>()?;
    let best = survivors.iter().max_by_key(|(_, store)| store.last());
    let (dir, best) =
        best.ok_or_else(|| Failure::usage("no data directory is named", "add --from DIR"))?;
    let unusable = |why: String| {
        Failure::failed(format!("{}: {why}", dir.display()), "restore a backup instead")
    };
    let (ledger, records) =
        replay_store(&best.recovered).map_err(|error| unusable(error.to_string()))?;
    let config = ledger.config().cloned();
    let last_entry = ledger.wall();
    let found = config.zip(Backup::of(ledger, last_entry));
    let (config, backup) = found.ok_or_else(|| unusable("it holds no configuration".to_owned()))?;
    check_members(&config, best, &survivors, &args.lost)?;
    let other_ca = authority::differs_from_survivor(&args.new.authority, dir);
    if !context.shared.json {
        let lost: Vec<&str> = args.lost.iter().map(MemberName::as_str).collect();
        print(&format!("{} has the newest log:\n{}", dir.display(), backup::described(&backup)));
        print(&format!("later entries that only {} had are lost\n", lost.join(" and ")));
        if best.sealed {
            print(
                "warning: an earlier recovery has used it. If that cluster ran, its log is lost\n",
            );
        }
        // Print the warning now, because a run that only shows the routes ends before the report.
        if let Some(warning) = &other_ca {
            print(&format!("warning: {warning}\n"));
        }
    }

    let mut plan = Plan::new(&args.new, &backup, (false, false), context)?;
    plan.warnings.extend(other_ca);
    plan.claim_generation()?;
    let file = dir.join("recovered.backup");
    backup::write(&file, &backup.to_bytes())?;
    for (dir, store) in &survivors {
        let failed = |error| Failure::failed(format!("cannot seal {}: {error}", dir.display()), "");
        store.seal(plan.lineage).map_err(failed)?;
        if !context.shared.json {
            print(&format!("sealed {}: no controller starts on it again\n", dir.display()));
        }
    }
    files::write(&plan, Some((dir, &records)))?;
    if !context.shared.json {
        print(&format!("wrote {}\n", file.display()));
    }
    report::print_done(&plan, context)
}

fn open(dir: &Path) -> Result<Survivor, Failure> {
    let failed = |why: &str, next| Failure::failed(format!("{}: {why}", dir.display()), next);
    if matches!(dir.join(STORE_FILE).try_exists(), Ok(false)) {
        return Err(failed(
            "there is no store",
            "name the `data_dir` of a controller that has its data",
        ));
    }
    Survivor::open(dir).map_err(|error| match error {
        StoreError::InUse => {
            failed("the store is in use", "stop its controller, and name each directory once")
        }
        StoreError::Corrupt(why) => failed(
            &format!("the store is corrupt: {why}"),
            "leave it out, and name its controller with --lost",
        ),
        error => failed(&error.to_string(), ""),
    })
}

/// Checks that every controller either survived or is declared lost, and that the survivors have no
/// quorum of their own.
fn check_members(
    config: &Cluster,
    best: &Survivor,
    survivors: &[(&Path, Survivor)],
    lost: &[MemberName],
) -> Result<(), Failure> {
    let mut named = BTreeSet::new();
    let mut able = 0;
    for (dir, store) in survivors {
        let ours =
            (&store.identity.cluster, store.lineage) == (&best.identity.cluster, best.lineage);
        let controller = config.members.get(&store.identity.member).filter(|_| ours);
        if !controller.is_some_and(|controller| named.insert(&controller.name)) {
            let what =
                format!("{} is a copy, or belongs to another cluster or generation", dir.display());
            return Err(Failure::failed(
                what,
                "name one directory for each controller that is left",
            ));
        }
        able += usize::from(!store.sealed);
    }
    if config.voting().reached(able) {
        return Err(Failure::failed(
            format!(
                "{able} of {} controllers have their data: that is a majority",
                config.members.len()
            ),
            "start them. Nothing is lost, and the cluster needs no recovery",
        ));
    }
    let all = config.members.values().map(|controller| &controller.name);
    let missing: Vec<&str> =
        all.filter(|name| !named.contains(name)).map(MemberName::as_str).collect();
    let declared: BTreeSet<&str> = lost.iter().map(MemberName::as_str).collect();
    if declared == missing.iter().copied().collect() {
        return Ok(());
    }
    Err(Failure::failed(
        format!(
            "--lost must name exactly the controllers without a --from: {}",
            missing.join(", ")
        ),
        format!(
            "if they are only down, start them instead: a recovery loses data. If their disks are gone, add --lost {}",
            missing.join(",")
        ),
    ))
}
