//! `biplane backup`: saves the state of a cluster to a file, or checks such a file.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use biplane_edge::storage::{read_backup, write_whole};
use biplane_kernel::domain::spoken_span;
use biplane_kernel::ledger::{Backup, BackupHeader};
use biplane_runtime::clock::Clock;

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::{Context, block_on, print, print_exactly, print_json};

/// Arguments of `biplane backup`.
#[derive(Debug, clap::Args)]
pub struct BackupArgs {
    /// The backup file. An older backup of this name is replaced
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
        print(&format!("{} {done}\n{}", args.file.display(), described(&backup)));
    }
    Ok(Exit::Done)
}

/// Fetches a backup, verifies it, and writes it.
pub(super) async fn save(reach: &Reach, file: &Path, stale: bool) -> Result<Backup, Failure> {
    let path = if stale { "/v1/backup?stale=true" } else { "/v1/backup" };
    let bytes = reach.client.get_bytes(path).await.map_err(|error| match error.status() {
        Some(404) => Failure::failed(
            "the controller that answered runs a version without backups",
            "upgrade the controllers; `controllers` in client.toml may also name only upgraded ones",
        ),
        Some(503) if !stale => Failure {
            next: "bring the quorum back, or add --stale for the state that one controller knows".to_owned(),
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
    write(file, &bytes)?;
    Ok(backup)
}

/// Writes a backup. Refuses to overwrite anything but an empty file or an intact backup.
pub(super) fn write(file: &Path, bytes: &[u8]) -> Result<(), Failure> {
    let failed = |why: String, next| Failure::failed(format!("{}: {why}", file.display()), next);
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

/// Reads and verifies a backup.
pub(super) fn read(file: &Path) -> Result<Backup, Failure> {
    read_backup(file).map_err(|error| {
        let next = match error.kind() {
            io::ErrorKind::InvalidData => "use another backup, or the version that wrote this one",
            _ => "check the path, and that this user may read the file",
        };
        Failure::failed(format!("{}: {error}", file.display()), next)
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
