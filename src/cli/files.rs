//! `biplane files`: lists, restores and discards the files that only this host had.

use std::path::{Path, PathBuf};

use biplane_database::files::SetAside;
use biplane_runtime::agent::FileStore;
use biplane_runtime::config::parse_agent;
use serde::Serialize;

use crate::client::reach;
use crate::exit::{Exit, Failure};
use crate::output::render::{printable, wrapped};
use crate::serve::node::on_runtime;
use crate::{Context, output};

/// Number of names that `list` shows of each set, unless one set is named.
const NAMES_SHOWN: usize = 10;

/// Commands on the files that a host has set aside.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum FilesCommand {
    /// List the files that only this host had, and that a copy has set aside
    List(Selection),
    /// Move files that were set aside to the active plane. None is replaced there
    Restore(Selection),
    /// Delete one set of files for good
    Discard {
        /// Configuration file of the agent on this host
        #[arg(value_name = "agent.toml")]
        file: PathBuf,
        /// The set, as `biplane files list` names it
        set: String,
    },
}

#[derive(Clone, Debug, clap::Args)]
pub struct Selection {
    /// Configuration file of the agent on this host
    #[arg(value_name = "agent.toml")]
    file: PathBuf,
    /// Only this set, as `biplane files list` names it
    set: Option<String>,
}

/// The `--json` output for one set.
#[derive(Debug, Serialize)]
struct Listed {
    #[serde(flatten)]
    set: SetAside,
    /// The files that it has, or still has after the command.
    files: Vec<String>,
    /// The number of files that the command has restored or deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    moved: Option<usize>,
    #[serde(skip)]
    summary: String,
}

fn unreadable(error: &std::io::Error) -> Failure {
    Failure::failed(
        format!("cannot read or change what is set aside: {error}"),
        "run this as root, on the agent's host",
    )
}

fn names(set: &SetAside) -> Result<Vec<String>, Failure> {
    Ok(set
        .files()
        .map_err(|error| unreadable(&error))?
        .iter()
        .map(|it| it.display().to_string())
        .collect())
}

pub(crate) fn run(command: &FilesCommand, context: &Context) -> Result<Exit, Failure> {
    let (path, id) = match command {
        FilesCommand::List(it) | FilesCommand::Restore(it) => (&it.file, it.set.as_ref()),
        FilesCommand::Discard { file, set } => (file, Some(set)),
    };
    let file = parse_agent(path, &reach::read(path)?)?;
    let stores = FileStore::all(&file);
    if stores.is_empty() {
        let what = format!("{} has no store with engine = \"files\"", path.display());
        return Err(Failure::failed(what, "name the agent.toml of the application's host"));
    }
    let mut all = Vec::new();
    for store in stores {
        let sets = store.set_aside().map_err(|error| unreadable(&error))?;
        for set in sets.into_iter().filter(|it| id.is_none_or(|id| it.id == *id)) {
            all.push(carry_out(command, store, set)?);
        }
    }
    if let Some(id) = id.filter(|_| all.is_empty()) {
        let next = format!("`biplane files list {}` shows the sets", path.display());
        return Err(Failure::failed(format!("this host has no set `{}`", printable(id)), next));
    }
    let shown = if id.is_some() { usize::MAX } else { NAMES_SHOWN };
    output(context.shared.json, &all, || text(&all, path, shown))?;
    Ok(Exit::Done)
}

fn carry_out(
    command: &FilesCommand,
    store: FileStore<'_>,
    set: SetAside,
) -> Result<Listed, Failure> {
    let count = names(&set)?.len();
    let (moved, summary) = match command {
        FilesCommand::List(_) => (None, format!("{count} file(s) of {}", set.path)),
        FilesCommand::Restore(_) => {
            let next = "nothing is lost: repair that, and repeat the command";
            let restored = on_runtime(async {
                store.restore(&set).await.map_err(|why| Failure::failed(why, next))
            })?;
            let (moved, plane) = (count - restored.left, restored.plane);
            let left = (restored.left > 0).then(|| {
                format!("; {} stay here, because {plane} has files of these names", restored.left)
            });
            (
                Some(moved),
                format!(
                    "{moved} file(s) are back in {} on {plane}{}",
                    set.path,
                    left.unwrap_or_default()
                ),
            )
        }
        FilesCommand::Discard { .. } => {
            set.discard().map_err(|error| unreadable(&error))?;
            (Some(count), format!("{count} file(s) of {} are deleted", set.path))
        }
    };
    Ok(Listed { files: names(&set)?, set, moved, summary })
}

fn text(all: &[Listed], agent: &Path, shown: usize) -> String {
    let mut text = String::new();
    for Listed { set, files, summary, .. } in all {
        text += &wrapped(&printable(&format!("{}: {summary}", set.id)), "    ");
        if !files.is_empty() {
            text += &format!("  in {}\n", printable(&set.directory.display().to_string()));
        }
        text.extend(files.iter().take(shown).map(|it| format!("    {}\n", printable(it))));
        if files.len() > shown {
            text += &format!("    and {} more; name the set to see all\n", files.len() - shown);
        }
    }
    let agent = agent.display();
    if all.is_empty() {
        text += "this host has set no files aside\n";
    } else if all.iter().any(|it| !it.files.is_empty()) {
        if all.iter().all(|it| it.moved.is_none()) {
            text +=
                "First delete from the set what must not come back, such as queues and indexes.\n";
            text += &format!(
                "to bring back those that the active plane lacks:\n  biplane files restore {agent}\n"
            );
        }
        text += "A file stays here if the active plane has one of its name, even an older one.\n";
        text += "Compare the two, and copy this one there by hand if you want it.\n";
        text += &format!("to delete a set for good: biplane files discard {agent} SET\n");
    }
    text
}
