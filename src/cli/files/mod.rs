//! `biplane files`: lists and brings back the sets that the hosts keep, and moves files into and out of their volume.

mod stores;
mod text;

use std::io::{IsTerminal as _, stderr, stdin};

use biplane_model::{
    AnswerState, FileSet, FilesAction, FilesRequest, PlaneName, ServiceName, SetKind,
};
use serde::Serialize;

use crate::database::is_confirmed;
use crate::exit::{Exit, Failure};
use crate::output::render::printable;
use crate::{Context, block_on, output, typed};
use stores::{Answered, Stores};

/// Commands on an application's files.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum FilesCommand {
    /// List the sets that the hosts keep: earlier moments, and files that only one host had
    List {
        #[command(flatten)]
        target: Target,
        /// Show this set's files that have since been changed or deleted
        set: Option<String>,
    },
    /// Add a set's files that the active plane lacks. Nothing that exists is changed
    Restore {
        #[command(flatten)]
        target: Target,
        /// The set, as `biplane files list` names it [default: all that have diverged]
        set: Option<String>,
        /// Only this file or directory. It can be repeated
        #[arg(long, value_name = "PATH")]
        only: Vec<String>,
    },
    /// Stop the application, put all its files back as they were in a set, and start it. The present files become a set
    RollBack(OneSet),
    /// Delete a set for good
    Discard(OneSet),
    /// Move the directories into a volume, so that they are copied. The application stops only for the last changes
    MoveIn(Target),
    /// Move the directories back to the host's own disk. They are then no longer copied
    MoveOut(Target),
}

#[derive(Clone, Debug, clap::Args)]
pub struct Target {
    /// A group or a store. On an agent's host, its agent.toml instead asks only that host, and needs no controller
    #[arg(value_name = "GROUP|agent.toml")]
    name: String,
    /// Ask only this plane's agent
    #[arg(long, value_name = "PLANE", value_parser = typed::name::<PlaneName>)]
    plane: Option<PlaneName>,
    /// Reason, stored in the audit log
    #[arg(long, value_name = "TEXT", default_value = "")]
    reason: String,
}

#[derive(Clone, Debug, clap::Args)]
pub struct OneSet {
    #[command(flatten)]
    target: Target,
    /// The set, as `biplane files list` names it
    set: String,
    /// Do not ask at a terminal
    #[arg(long)]
    yes: bool,
}

/// The `--json` output for one set.
#[derive(Debug, Serialize)]
struct Listed<'a> {
    store: &'a ServiceName,
    plane: &'a PlaneName,
    #[serde(flatten)]
    set: &'a FileSet,
}

impl FilesCommand {
    /// Returns what a person at a terminal must confirm.
    fn question(&self) -> Option<String> {
        match self {
            Self::RollBack(OneSet { set, yes: false, .. }) => Some(format!(
                "Stop the application, and put all its files back to {}?",
                printable(set)
            )),
            Self::Discard(OneSet { set, yes: false, .. }) => {
                Some(format!("Delete {} for good?", printable(set)))
            }
            _ => None,
        }
    }

    fn parts(&self) -> (&Target, FilesRequest) {
        let (target, action, set, only) = match self {
            Self::List { target, set } => (target, FilesAction::List, set.as_ref(), &[][..]),
            Self::Restore { target, set, only } => {
                (target, FilesAction::Restore, set.as_ref(), &only[..])
            }
            Self::RollBack(OneSet { target, set, .. }) => {
                (target, FilesAction::RollBack, Some(set), &[][..])
            }
            Self::Discard(OneSet { target, set, .. }) => {
                (target, FilesAction::Discard, Some(set), &[][..])
            }
            Self::MoveIn(target) => (target, FilesAction::MoveIn, None, &[][..]),
            Self::MoveOut(target) => (target, FilesAction::MoveOut, None, &[][..]),
        };
        (target, FilesRequest { action, set: set.cloned(), only: only.to_vec() })
    }
}

pub(crate) fn run(command: &FilesCommand, context: &Context) -> Result<Exit, Failure> {
    let (target, request) = command.parts();
    let answers = block_on(async {
        let stores = Stores::open(target, context).await?;
        let question =
            command.question().filter(|_| stdin().is_terminal() && stderr().is_terminal());
        if let Some(question) = question
            && !is_confirmed(&question).await
        {
            return Err(Failure::failed("that was not confirmed: nothing has changed", ""));
        }
        carry_out(&stores, target, &request).await
    })??;
    let json = context.shared.json;
    if request.action != FilesAction::List {
        output(json, &answers, || text::results(&answers, &target.name, request.action))?;
        return Ok(Exit::Done);
    }
    let listed = answers.iter().flat_map(|Answered { store, plane, answer }| {
        answer.sets.iter().map(move |set| Listed { store, plane, set })
    });
    output(json, &Vec::from_iter(listed), || {
        text::list(&answers, &target.name, request.set.is_some())
    })?;
    Ok(Exit::Done)
}

async fn carry_out(
    stores: &Stores,
    target: &Target,
    request: &FilesRequest,
) -> Result<Vec<Answered>, Failure> {
    let no_such_set = |id: &str| {
        if id == "volume" {
            let next =
                format!("`biplane files move-out {}` takes the files out of it", target.name);
            return Failure::failed("no host that answers has a volume that is out of use", next);
        }
        let next = format!("`biplane files list {}` shows the sets", target.name);
        Failure::failed(format!("no host that answers has a set `{}`", printable(id)), next)
    };
    let list = FilesRequest { action: FilesAction::List, set: None, only: Vec::new() };
    let hosts = match (request.action, &request.set) {
        (FilesAction::List, id) => {
            let mut answers = stores.ask_all(request).await?;
            if let Some(id) = id {
                answers.retain(|it| !it.answer.sets.is_empty());
                answers.first().ok_or_else(|| no_such_set(id))?;
            }
            return Ok(answers);
        }
        (FilesAction::MoveIn | FilesAction::MoveOut, _) => stores.for_move(),
        // A volume that cannot be mounted is in no list.
        (FilesAction::Discard, Some(id)) if id == "volume" && stores.is_one_host() => {
            stores.for_move()
        }
        (_, id) => {
            let is_wanted =
                |it: &FileSet| id.as_ref().map_or(it.kind == SetKind::Diverged, |id| it.id == *id);
            let mut holders = stores.ask_all(&list).await?;
            let all = Vec::from_iter(holders.iter().map(Answered::host));
            holders.retain(|it| it.answer.sets.iter().any(is_wanted));
            match id {
                Some(id) if holders.is_empty() => return Err(no_such_set(id)),
                // Both hosts can have the same moment, and it must come back only once.
                Some(_) if request.action != FilesAction::Discard => vec![holders[0].host()],
                None if holders.is_empty() && !stores.are_all(&all) => {
                    let what = "no host that answers has a diverged set";
                    return Err(Failure::failed(what, "repeat this when the other host is back"));
                }
                None if holders.is_empty() => all.into_iter().take(1).collect(),
                Some(_) | None => holders.iter().map(Answered::host).collect(),
            }
        }
    };
    let mut answers = Vec::new();
    for host in hosts {
        let answered = stores.ask(&host, request).await?;
        if answered.answer.state == AnswerState::Failed {
            return Err(Failure::failed(text::line(&answered), ""));
        }
        answers.push(answered);
    }
    Ok(answers)
}
