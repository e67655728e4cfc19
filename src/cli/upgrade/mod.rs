//! `biplane upgrade`: checks a cluster before each step of an upgrade, and makes the upgrade final.

mod check;

use std::path::PathBuf;

use biplane_api::FinishBody;
use biplane_kernel::controller::UpgradeStatus;
use biplane_kernel::ledger::PREVIOUS_RULESET;
use biplane_model::MemberName;

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::{Context, backup, block_on, print, print_json};

/// Commands of an upgrade.
#[derive(Debug, clap::Subcommand)]
pub enum UpgradeCommand {
    /// Run this with the new program: check that it can join the cluster, and show which controller is next
    Check {
        /// Local files that the new program must accept, such as controller.toml
        #[arg(value_name = "FILE")]
        files: Vec<PathBuf>,
        /// Check that the quorum can spare this controller now, even if it is upgraded or not the next one. Others
        /// count only if they answer this command
        #[arg(long, value_name = "NAME", value_parser = MemberName::new)]
        restart: Option<MemberName>,
    },
    /// Write a backup, then put the new ruleset in force. After that, the old version cannot run
    Finish {
        /// Controllers that are lost for good, and cannot say which version they run; separated by commas
        #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = MemberName::new)]
        lost: Vec<MemberName>,
        /// Where to write the backup [default: before-ruleset-N.backup]
        #[arg(long, value_name = "FILE")]
        backup: Option<PathBuf>,
    },
}

pub(super) fn run(command: UpgradeCommand, context: &Context) -> Result<Exit, Failure> {
    let reach = Reach::open(&context.shared)?;
    match command {
        UpgradeCommand::Check { files, restart } => {
            block_on(check::run(&reach, &files, restart.as_ref(), context))?
        }
        UpgradeCommand::Finish { lost, backup } => block_on(finish(&reach, lost, backup, context))?,
    }
}

async fn finish(
    reach: &Reach,
    lost: Vec<MemberName>,
    file: Option<PathBuf>,
    context: &Context,
) -> Result<Exit, Failure> {
    let status: UpgradeStatus = reach.client.get_json("/v1/upgrade").await?;
    if let Some(name) = lost.iter().find(|name| !status.known.contains_key(*name)) {
        let known: Vec<&str> = status.known.keys().map(MemberName::as_str).collect();
        let what = format!("the cluster has no controller `{name}`");
        return Err(Failure::failed(what, format!("name one of {}", known.join(", "))));
    }
    let mut ruleset = status.known.values().flatten().copied().fold(status.ruleset, u32::max);
    if status.ruleset < PREVIOUS_RULESET {
        // The upgrade to 0.4.0 comes first, and controllers that still run it know no more.
        ruleset = ruleset.min(PREVIOUS_RULESET);
    }
    let json = context.shared.json;
    let mut written = None;
    if ruleset > status.ruleset {
        let file = file.unwrap_or_else(|| format!("before-ruleset-{ruleset}.backup").into());
        backup::save(reach, &file, false).await?;
        if !json {
            print(&format!("wrote {}: keep it, it is the only way back\n", file.display()));
        }
        written = Some(file);
        let body = FinishBody { ruleset, lost: lost.into_iter().collect() };
        let sent = reach.client.post_json::<_, ()>("/v1/upgrade/finish", &body, None).await;
        let doubt = "the ruleset may or may not have been raised";
        sent.map_err(|error| Failure::in_doubt(error, doubt, "it is safe to repeat the command"))?;
    }
    if json {
        print_json(&serde_json::json!({ "ruleset": ruleset, "backup": written }))?;
    } else {
        let which = if ruleset == PREVIOUS_RULESET { " to 0.4.0" } else { "" };
        print(&format!("the upgrade{which} is finished: the cluster uses ruleset {ruleset}\n"));
    }
    Ok(Exit::Done)
}
