//! `biplane database`: commands for the databases that Biplane fails over.

mod check;
mod order;
mod rejoin;

use std::io::{IsTerminal as _, stderr, stdin};

use biplane_kernel::controller::{DatabaseSummary, GroupStatus};
use biplane_model::{GroupName, ServiceName};

use crate::exit::{Exit, Failure};
use crate::{Context, eprint_line};

/// Commands on databases.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum DatabaseCommand {
    /// Check on a database host whether its server could switch over and rejoin. It changes nothing
    Check(check::CheckArgs),
    /// Let a former primary discard the transactions that the new primary lacks, and become its standby
    Rejoin(rejoin::RejoinArgs),
    /// Tell the agents to leave a server alone for a time. It moves only if the primary is lost
    Maintain(order::MaintainArgs),
    /// Restart the standby, and wait until it streams again
    Restart(order::RestartArgs),
    /// Replace the standby's data by a fresh copy
    Rebuild(order::RebuildArgs),
}

pub(crate) fn run(command: DatabaseCommand, context: &Context) -> Result<Exit, Failure> {
    match command {
        DatabaseCommand::Check(args) => check::run(&args, context),
        DatabaseCommand::Rejoin(args) => rejoin::run(args, context),
        DatabaseCommand::Maintain(args) => order::maintain(args, context),
        DatabaseCommand::Restart(args) => order::restart(args, context),
        DatabaseCommand::Rebuild(args) => order::rebuild(args, context),
    }
}

/// Finds the database `name`, or else that of the group `name`.
pub(crate) fn named<'a>(
    groups: &'a [GroupStatus],
    name: &ServiceName,
) -> Result<(&'a GroupName, &'a DatabaseSummary), Failure> {
    let all = || groups.iter().filter_map(|group| Some((&group.name, group.database.as_ref()?)));
    let by_group = || all().find(|(group, _)| group.as_str() == name.as_str());
    all()
        .find(|(_, it)| it.name == *name || it.stores.iter().any(|it| it.name == *name))
        .or_else(by_group)
        .ok_or_else(|| {
            Failure::failed(
                format!("there is no database `{name}`"),
                "`biplane status` lists the databases",
            )
        })
}

/// Asks a question at the terminal, and returns whether the answer is yes.
pub(crate) async fn is_confirmed(question: &str) -> bool {
    if !(stdin().is_terminal() && stderr().is_terminal()) {
        return false;
    }
    eprint_line(&format!("{question} Type yes to go on:"));
    // Read on another thread, so that the runtime keeps serving the connection to the controller.
    let typed = tokio::task::spawn_blocking(|| stdin().lines().next()?.ok()).await;
    let typed = typed.ok().flatten().map(|line| line.trim().to_lowercase());
    matches!(typed.as_deref(), Some("yes" | "y"))
}
