//! `biplane database`: commands for the databases that Biplane fails over.

mod check;
mod rejoin;

use crate::Context;
use crate::exit::{Exit, Failure};

/// Commands on databases.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum DatabaseCommand {
    /// Check on a database host whether its server could switch over and rejoin. It changes nothing
    Check(check::CheckArgs),
    /// Let a former primary discard the transactions that the new primary lacks, and become its standby
    Rejoin(rejoin::RejoinArgs),
}

pub(crate) fn run(command: DatabaseCommand, context: &Context) -> Result<Exit, Failure> {
    match command {
        DatabaseCommand::Check(args) => check::run(&args, context),
        DatabaseCommand::Rejoin(args) => rejoin::run(args, context),
    }
}
