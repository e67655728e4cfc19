//! `biplane backup`: saves the state of a cluster to a file, or checks such a file.

use std::io::{self, IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use biplane_kernel::ledger::{Backup, BackupHeader};
use biplane_model::spoken_span;
use biplane_runtime::clock::Clock;
use biplane_storage::{read_backup, read_backup_from, write_whole};

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::{Context, block_on, eprint_line, print, print_exactly, print_json};

/// The file name that stands for standard input or output.
const PIPE: &str = "-";

/// Arguments of `biplane backup`.
#[derive(Debug, clap::Args)]
pub struct BackupArgs {
    /// The backup file. An older backup of this name is replaced. `-` is standard output, or standard input with --check
    file: PathBuf,
    /// Do not write the file: read it as a restore would, and show what it holds
    #[arg(long)]
    check: bool,
    /// With --check: print only the cluster file in the backup
    #[arg(long, requires = "check")]
    show_config: bool,
    /// Let one controller answer from its own state, which may be old. This works without a quorum
    #[arg(long, conflicts_with = "check")]
    stale: bool,
}

pub(super) fn run(args: &BackupArgs, context: &Context) -> Result<Exit, Failure> {
    if args.file == Path::new(PIPE) && !args.check {
        return to_standard_output(args, context);
    }
    let backup = if args.check {
        read(&args.file)?
    } else {
        block_on(save(&Reach::open(&context.shared)?, &args.file, args.stale))??
    };
    if args.show_config {
        let none =
            || Failure::failed("the backup has no text of its cluster file", "use your own copy");
        print_exactly(config_text(&backup).ok_or_else(none)?);
    } else if context.shared.json {
        print_json(&serde_json::json!({ "file": args.file, "backup": backup.header }))?;
    } else {
        let done = if args.check { "is complete" } else { "is written" };
        print(&format!("{} {done}\n{}", source(&args.file), described(&backup)));
    }
    Ok(Exit::Done)
}

/// Writes a backup to standard output, and its description to standard error.
fn to_standard_output(args: &BackupArgs, context: &Context) -> Result<Exit, Failure> {
    if io::stdout().is_terminal() {
        let next = "name a file, or redirect standard output";
        return Err(Failure::usage("a backup is not written to a terminal", next));
    }
    if context.shared.json {
        let what = "`backup -` and --json both need standard output";
        return Err(Failure::usage(what, "name a file, or leave out --json"));
    }
    let (backup, bytes) = block_on(fetch(&Reach::open(&context.shared)?, args.stale))??;
    let mut out = io::stdout().lock();
    // `print` ignores a closed pipe. Here it is an error, because it leaves an incomplete backup.
    out.write_all(&bytes).and_then(|()| out.flush()).map_err(|error| {
        Failure::failed(
            format!("cannot write the backup to standard output: {error}"),
            "discard the incomplete output, and check the program or file that receives it",
        )
    })?;
    eprint_line(&format!(
        "the backup is written to standard output\n{}",
        described(&backup).trim_end()
    ));
    Ok(Exit::Done)
}

/// Fetches a backup, verifies it, and writes it.
pub(super) async fn save(reach: &Reach, file: &Path, stale: bool) -> Result<Backup, Failure> {
    let (backup, bytes) = fetch(reach, stale).await?;
    write(file, &bytes)?;
    Ok(backup)
}

/// Fetches and verifies a backup. Returns it with the bytes that the controller sent.
async fn fetch(reach: &Reach, stale: bool) -> Result<(Backup, Vec<u8>), Failure> {
    let path = if stale { "/v1/backup?stale=true" } else { "/v1/backup" };
    let bytes = reach.client.get_bytes(path).await.map_err(|error| match error.status() {
        Some(503) if !stale => Failure {
            next: "bring the quorum back, or add --stale for the state that one controller knows"
                .to_owned(),
            ..error.into()
        },
        _ => error.into(),
    })?;
    let backup = Backup::from_bytes(&bytes).map_err(|error| {
        Failure::failed(
            format!("the controller's backup cannot be used: {error}"),
            "use the controllers' version",
        )
    })?;
    Ok((backup, bytes.into()))
}

/// Writes a backup. Refuses to overwrite anything but an empty file or an intact backup.
pub(super) fn write(file: &Path, bytes: &[u8]) -> Result<(), Failure> {
    let failed = |why: String, next| Failure::failed(format!("{}: {why}", file.display()), next);
    if file == Path::new(PIPE) {
        let why = "this command cannot write its backup to standard output".to_owned();
        return Err(failed(why, "name a file"));
    }
    if let Ok(found) = std::fs::metadata(file)
        && !(found.is_file() && (found.len() == 0 || read_backup(file).is_ok()))
    {
        return Err(failed(
            "it exists, and is no intact backup".to_owned(),
            "name another file, or remove it",
        ));
    }
    let next = "name a file in a directory that you may write to";
    write_whole(file, bytes).map_err(|error| failed(error.to_string(), next))
}

/// Names the place that a backup is read from.
fn source(file: &Path) -> String {
    if file == Path::new(PIPE) { "standard input".to_owned() } else { file.display().to_string() }
}

/// Reads and verifies a backup, from standard input if `file` is `-`.
pub(super) fn read(file: &Path) -> Result<Backup, Failure> {
    let piped = file == Path::new(PIPE);
    let read = if piped { read_backup_from(io::stdin().lock()) } else { read_backup(file) };
    read.map_err(|error| {
        let next = match error.kind() {
            io::ErrorKind::InvalidData => "use another backup, or the version that wrote this one",
            _ => "check the path, and that this user may read the file",
        };
        Failure::failed(format!("{}: {error}", source(file)), next)
    })
}

/// Returns the text of the active configuration in a backup.
pub(super) fn config_text(backup: &Backup) -> Option<&str> {
    let ledger = &backup.ledger;
    ledger.configs().get(&ledger.config_version()).map(|kept| kept.text.as_str())
}

/// Describes the contents and the age of a backup.
pub(super) fn described(Backup { header, ledger }: &Backup) -> String {
    let BackupHeader { cluster, generation, index, ruleset, made_at, .. } = header;
    let age = spoken_span(Duration::from_millis(Clock.wall().0.saturating_sub(made_at.0)));
    let tokens = ledger.tokens().values().filter(|token| token.revoked.is_none()).count();
    format!(
        "  cluster {cluster}, generation {generation}, log {index}, ruleset {ruleset}\n  \
         as of {made_at}, {age} ago\n  \
         configuration {}, groups {}, tokens {tokens}, switchovers {}\n",
        ledger.config_version(),
        ledger.groups().len(),
        ledger.switchovers().len(),
    )
}
