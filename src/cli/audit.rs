//! `biplane audit head | export | verify`: exports the audit log and verifies its hash chain.

use std::fs::File;
use std::io::BufReader;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use serde::Serialize;

mod file;
mod judge;

use biplane_files::PRIVATE;
use biplane_kernel::ledger::{Audit, AuditHead, AuditLine, AuditPage};
use biplane_runtime::clock::Clock;
use file::{ExportWriter, FORMAT, Footer, Header};
use judge::{Verified, judge};

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::{Context, block_on, eprint_line, output, print, print_json};

/// Commands on the audit log.
#[derive(Debug, clap::Subcommand)]
pub enum AuditCommand {
    /// Print the newest hash of the chain. Keep it to prove later that nothing before it was changed
    Head,
    /// Write the audit log to a new file
    Export {
        /// The file
        file: PathBuf,
        /// First log index to export
        #[arg(long, value_name = "INDEX", default_value_t = 0)]
        from: u64,
    },
    /// Check that an exported file is complete and unchanged
    Verify {
        /// The file
        file: PathBuf,
        /// A hash from `biplane audit head` that the file must contain
        #[arg(long, value_name = "HEAD")]
        head: Vec<String>,
    },
}

pub(super) fn run(command: AuditCommand, context: &Context) -> Result<Exit, Failure> {
    match command {
        AuditCommand::Head => {
            let reach = Reach::open(&context.shared)?;
            let head: AuditHead = block_on(reach.client.get_json("/v1/audit/head"))??;
            if context.shared.json {
                print_json(&head)?;
            } else {
                print(&format!("{}\n", head.head));
                eprint_line(&format!(
                    "biplane: {} entries, the last is {}",
                    head.count, head.index
                ));
            }
            Ok(Exit::Done)
        }
        AuditCommand::Export { file, from } => {
            let reach = Reach::open(&context.shared)?;
            let mut out = create(&file)?;
            let exported = block_on(export(&reach, &mut out, &file, from))?;
            if exported.is_err() {
                // An incomplete export is useless, and would block a retry under the same name.
                let _ = std::fs::remove_file(&file);
            }
            let exported = exported?;
            output(context.shared.json, &exported, || exported.words(&file))?;
            Ok(if exported.gaps.is_empty() { Exit::Done } else { Exit::Failed })
        }
        AuditCommand::Verify { file, head } => verify(&file, &head, context),
    }
}

/// The result of an export.
#[derive(Debug, Default, Serialize)]
struct Exported {
    entries: u64,
    first: Option<u64>,
    last: Option<u64>,
    head: String,
    /// Indices of the entries that are followed by a gap that no controller can fill.
    gaps: Vec<u64>,
    /// The chain hash before the first exported entry: that of the empty log, or of an entry that
    /// was not exported.
    begins_after: Option<String>,
}

impl Exported {
    fn words(&self, file: &Path) -> String {
        let first = self.first.unwrap_or_default();
        let last = self.last.unwrap_or_default();
        let mut text = format!(
            "{} entries, {first} to {last}, written to {}\nhead {}\n",
            self.entries,
            file.display(),
            self.head
        );
        let beginning = Audit::default().head;
        if self.begins_after.as_ref().is_some_and(|before| **before != *beginning) {
            text.push_str(&format!("entries before entry {first} are not included\n"));
        }
        for gap in &self.gaps {
            text.push_str(&format!("entries after entry {gap} are missing at every controller\n"));
        }
        text
    }
}

fn create(file: &Path) -> Result<ExportWriter, Failure> {
    let created = File::options().write(true).create_new(true).mode(PRIVATE).open(file);
    let created = created.map_err(|error| {
        let next = "name a new file in a directory that you may write to";
        Failure::failed(format!("{}: {error}", file.display()), next)
    })?;
    Ok(ExportWriter::new(created))
}

async fn export(
    reach: &Reach,
    out: &mut ExportWriter,
    file: &Path,
    from: u64,
) -> Result<Exported, Failure> {
    let head: AuditHead = reach.client.get_json("/v1/audit/head").await?;
    let status: biplane_kernel::controller::Status = reach.client.get_json("/v1/status").await?;
    let full = |error: std::io::Error| {
        Failure::failed(format!("{}: {error}", file.display()), "check the disk")
    };
    let cluster = status.cluster;
    let header = Header { biplane_audit: FORMAT, cluster, exported_at: Clock.wall() };
    out.line(&header).map_err(full)?;
    let mut done = Exported { head: head.head.clone(), ..Exported::default() };
    let mut next = from;
    let mut before: Option<String> = None;
    while next <= head.index {
        let lines = longest_page(reach, next, before.as_deref(), &head).await?;
        let Some(last) = lines.last() else { break };
        next = last.index + 1;
        for line in &lines {
            done.begins_after.get_or_insert_with(|| line.before.clone());
            if before.as_ref().is_some_and(|before| *before != line.before) {
                done.gaps.push(done.last.unwrap_or_default());
            }
            before = Some(line.head.clone());
            done.entries += 1;
            done.first.get_or_insert(line.index);
            done.last = Some(line.index);
            out.line(line).map_err(full)?;
        }
    }
    if before.as_ref().is_some_and(|last| *last != head.head) {
        done.gaps.push(done.last.unwrap_or_default());
    }
    let footer = Footer { end: head, entries: Some(done.entries), first: done.first };
    out.line(&footer).map_err(full)?;
    out.end().map_err(full)?;
    Ok(done)
}

/// Fetches the longest gapless page, starting at `from`, that any controller has.
async fn longest_page(
    reach: &Reach,
    from: u64,
    before: Option<&str>,
    head: &AuditHead,
) -> Result<Vec<AuditLine>, Failure> {
    let mut best: Vec<AuditLine> = Vec::new();
    let mut refused = None;
    for client in reach.each().await {
        match client.get_json::<AuditPage>(&format!("/v1/audit?from={from}")).await {
            Ok(page) => {
                let lines = gapless_prefix(page.lines, before, head.index);
                if lines.len() > best.len() {
                    best = lines;
                }
                if !best.is_empty() && best.len() >= PAGE_ENOUGH {
                    return Ok(best);
                }
                if best.last().is_some_and(|last| last.index >= head.index) {
                    return Ok(best);
                }
            }
            Err(error) => refused = Some(error),
        }
    }
    if !best.is_empty() {
        return Ok(best);
    }
    // Every controller has a gap here. Continue with the entries after it, if any.
    for client in reach.each().await {
        match client.get_json::<AuditPage>(&format!("/v1/audit?from={from}")).await {
            Ok(page) if !page.lines.is_empty() => {
                return Ok(gapless_prefix(page.lines, None, head.index));
            }
            Ok(_) => {}
            Err(error) => refused = Some(error),
        }
    }
    refused.map_or(Ok(Vec::new()), |error| Err(error.into()))
}

/// Number of lines at which an audit export accepts a page without asking other controllers for a
/// longer one.
const PAGE_ENOUGH: usize = 100;

/// Returns the leading lines that form an unbroken chain from the hash `before`, up to index
/// `until`.
fn gapless_prefix(lines: Vec<AuditLine>, before: Option<&str>, until: u64) -> Vec<AuditLine> {
    let mut part: Vec<AuditLine> = Vec::new();
    for line in lines {
        let last = part.last().map(|line| line.head.as_str()).or(before);
        if line.index > until || last.is_some_and(|last| last != line.before) {
            break;
        }
        part.push(line);
    }
    part
}

fn verify(file: &Path, noted: &[String], context: &Context) -> Result<Exit, Failure> {
    let opened = File::open(file).map_err(|error| {
        Failure::failed(
            format!("{}: {error}", file.display()),
            "name a file that `biplane audit export` wrote",
        )
    })?;
    let verified = judge(BufReader::new(opened), noted);
    if context.shared.json {
        print_json(&verified)?;
    } else {
        let first = verified.first.unwrap_or_default();
        let last = verified.last.unwrap_or_default();
        for fault in &verified.faults {
            print(&format!("{fault}\n"));
        }
        if verified.faults.is_empty() {
            let Verified { entries, head, .. } = &verified;
            print(&format!(
                "complete and unchanged: {entries} entries, {first} to {last}\nhead {head}\n"
            ));
        }
    }
    if verified.faults.is_empty() {
        return Ok(Exit::Done);
    }
    Err(Failure::failed(
        format!("{} is incomplete or was changed", file.display()),
        "export the log again and compare; `biplane audit head` prints its newest hash",
    ))
}

#[cfg(test)]
mod tests;
