//! `biplane backtest`: runs the detection rules over a user's own history. It needs no cluster.

mod credentials;
mod prometheus;

use std::fs::File;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use biplane_backtest::{self as backtest, Options, Report};
use biplane_files::{decode_ascii, read_bytes};
use biplane_kernel::insight::LEARNING_WINDOWS;
use serde::Serialize;

use crate::exit::{Exit, Failure};
use crate::{Context, print, print_json};

/// Maximum size of a history file, in bytes.
const FILE_BYTES: u64 = 64 << 20;

/// Options of `biplane backtest`.
#[derive(Clone, Debug, clap::Args)]
pub struct BacktestArgs {
    /// History to read: `second,value` lines, a table of two planes, or incidents as JSON. `-` reads standard input
    #[arg(value_name = "FILE", required_unless_present = "prometheus", conflicts_with = "Source")]
    file: Option<PathBuf>,
    /// Call relations for the likely culprits, such as web=cart,pay. Repeat it for each caller
    #[arg(long, value_name = "CALLER=CALLEES", value_parser = parse_calls)]
    calls: Vec<(String, Vec<String>)>,
    /// Windows that the plane comparison learns before it reports
    #[arg(long, value_name = "N", default_value_t = LEARNING_WINDOWS, value_parser = clap::value_parser!(u32).range(2..))]
    learn: u32,
    /// Requests of a service on a plane in one row, where a table has `failed` columns but no `requests` columns
    #[arg(long, value_name = "N", default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..))]
    requests: u64,
    #[command(flatten)]
    source: prometheus::Source,
    #[command(flatten)]
    credentials: credentials::Credentials,
}

fn parse_calls(text: &str) -> Result<(String, Vec<String>), String> {
    let (caller, callees) = text.split_once('=').unwrap_or_default();
    let callees: Vec<String> = callees.split(',').map(|name| name.trim().to_owned()).collect();
    if caller.trim().is_empty() || callees.iter().any(String::is_empty) {
        return Err("write a caller and its callees, such as web=cart,pay".to_owned());
    }
    Ok((caller.trim().to_owned(), callees))
}

#[derive(Serialize)]
struct Output {
    #[serde(flatten)]
    report: Report,
    /// Notes on assumptions and on skipped input.
    notes: Vec<String>,
}

pub(super) fn run(args: &BacktestArgs, context: &Context) -> Result<Exit, Failure> {
    let mut notes = Vec::new();
    let options = Options { calls: &args.calls, learn: args.learn, requests: args.requests };
    let report = match &args.file {
        Some(path) => of_file(path, options, &mut notes)?,
        None => {
            backtest::judge(args.source.fetch(&args.credentials, &mut notes)?, options, &mut notes)?
        }
    };
    if !args.calls.is_empty() && !matches!(report, Report::Planes(_)) {
        notes.push("--calls has no effect: this history does not compare two planes.".to_owned());
    }
    if context.shared.json {
        print_json(&Output { report, notes })?;
    } else {
        print(&report.text());
        notes.iter().for_each(|note| print(&backtest::paragraph(&format!("Note: {note}"))));
    }
    Ok(Exit::Done)
}

fn of_file(path: &Path, options: Options<'_>, notes: &mut Vec<String>) -> Result<Report, Failure> {
    let report = read(path).and_then(|text| Ok(backtest::judge_file(text, options, notes)?));
    report.map_err(|failure| match failure.exit {
        Exit::Usage => failure,
        _ => Failure { what: format!("{}: {}", path.display(), failure.what), ..failure },
    })
}

impl From<backtest::Failure> for Failure {
    fn from(backtest::Failure { what, next, of_options }: backtest::Failure) -> Self {
        if of_options { Self::usage(what, next) } else { Self::failed(what, next) }
    }
}

fn read(path: &Path) -> Result<String, Failure> {
    let bytes = if path == Path::new("-") {
        read_bytes(std::io::stdin(), FILE_BYTES)
    } else {
        File::open(path).and_then(|file| read_bytes(file, FILE_BYTES))
    };
    bytes.and_then(|bytes| decode_ascii(&bytes)).map_err(|error| match error.kind() {
        ErrorKind::FileTooLarge => Failure::failed(
            format!("the file is longer than {} MiB", FILE_BYTES >> 20),
            "export a shorter time, or fewer columns",
        ),
        ErrorKind::InvalidData => Failure::failed(error.to_string(), "export the history again"),
        _ => Failure::failed(
            error.to_string(),
            "check the path, and that this user may read the file",
        ),
    })
}
