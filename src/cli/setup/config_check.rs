//! `biplane config check`: reads configuration files as their processes would, and reports every
//! error.

use std::path::{Path, PathBuf};

use biplane_config::{
    Fault, Faults, Position, parse_agent, parse_client, parse_cluster, parse_driver, parse_gateway,
    parse_node, parse_observer,
};
use serde::Serialize;

use crate::client::reach;
use crate::exit::{Exit, Failure};
use crate::output::render::printable;
use crate::serve::driver;
use crate::setup::check_files;
use crate::setup::programs::{self, Source};
use crate::setup::start_check;
use crate::setup::tls_files;
use crate::{Context, print};

/// The `--json` output for one file.
#[derive(Debug, Serialize)]
struct FileReport {
    file: String,
    ok: bool,
    faults: Vec<FaultReport>,
    warnings: Vec<String>,
}

/// One error. Line and column start at 1, and are absent if the file could not be read.
#[derive(Debug, Serialize)]
struct FaultReport {
    #[serde(skip_serializing_if = "Option::is_none")]
    line: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    column: Option<usize>,
    path: String,
    what: String,
    write: String,
}

/// Checks the files. With `strict`, a warning fails the check too.
pub(crate) fn run(files: &[PathBuf], strict: bool, context: &Context) -> Result<Exit, Failure> {
    let mut reports = Vec::new();
    let mut words = String::new();
    for file in files {
        let (report, text) = check(file);
        words.push_str(&text);
        reports.push(report);
    }
    if context.shared.json {
        let json = serde_json::to_string_pretty(&reports)
            .map_err(|error| Failure::failed(error.to_string(), ""))?;
        print(&format!("{json}\n"));
    } else {
        print(&words);
    }
    let passes = |report: &FileReport| report.ok && (!strict || report.warnings.is_empty());
    Ok(if reports.iter().all(passes) { Exit::Done } else { Exit::Failed })
}

/// Returns the faults of a file as text, or `None` if it is valid.
pub(crate) fn faults_of(file: &Path) -> Option<String> {
    let (report, words) = check(file);
    (!report.ok).then_some(words)
}

/// Checks the certificates that a valid file names. Returns the reason why its process could not
/// start or would be rejected by its peers.
pub(crate) fn tls_fault_of(file: &Path) -> Option<String> {
    let text = reach::read(file).ok()?;
    let fault = match kind_of(file, &text) {
        "node" => tls_files::of_node(&parse_node(file, &text).ok()?),
        "observer" => tls_files::of_observer(&parse_observer(file, &text).ok()?),
        "gateway" => tls_files::of_ca(&parse_gateway(file, &text).ok()?.ca),
        "agent" => tls_files::of_ca(&parse_agent(file, &text).ok()?.ca),
        "driver" => tls_files::of_ca(&parse_driver(file, &text).ok()?.ca),
        _ => None,
    };
    fault.map(|fault| printable(&fault))
}

fn check(file: &Path) -> (FileReport, String) {
    let name = file.display().to_string();
    let told = printable(&name);
    match reach::read_or(file).map(|read| read.and_then(|text| warnings_of(file, &name, &text))) {
        Ok(Ok(warnings)) => {
            let mut words = format!("{told}: ok\n");
            for warning in &warnings {
                words.push_str(&format!("  warning: {}\n", printable(warning)));
            }
            (FileReport { file: name, ok: true, faults: Vec::new(), warnings }, words)
        }
        Ok(Err(faults)) => {
            let list = faults.list().iter().map(|fault| of_fault(&faults, fault)).collect();
            let report = FileReport { file: name, ok: false, faults: list, warnings: Vec::new() };
            (report, format!("{faults}\n"))
        }
        Err(failure) => {
            let words = format!("{failure}\n");
            let Failure { what, next: write, .. } = failure;
            let fault = FaultReport { line: None, column: None, path: String::new(), what, write };
            let report =
                FileReport { file: name, ok: false, faults: vec![fault], warnings: Vec::new() };
            (report, words)
        }
    }
}

fn of_fault(faults: &Faults, fault: &Fault) -> FaultReport {
    let Position { line, column } = faults.position(fault);
    FaultReport {
        line: Some(line),
        column: Some(column),
        path: fault.path.clone(),
        what: fault.what.clone(),
        write: fault.write.clone(),
    }
}

/// Detects the kind of a file from the start of its name, or else from its contents.
fn kind_of(file: &Path, text: &str) -> &'static str {
    const KINDS: [&str; 7] =
        ["cluster", "node", "gateway", "agent", "client", "observer", "driver"];
    let name = file.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    if let Some(kind) = KINDS.iter().find(|kind| name.starts_with(*kind)) {
        return kind;
    }
    let has = |key: &str| text.lines().any(|line| line.trim_start().starts_with(key));
    match () {
        () if has("[planes") || has("[members") => "cluster",
        () if has("[[listen]]") => "gateway",
        () if has("[targets") => "driver",
        () if has("data_dir") && has("plane") => "agent",
        () if has("data_dir") && has("observer") => "observer",
        () if has("data_dir") => "node",
        () if has("controllers") => "client",
        () => "cluster",
    }
}

/// Parses a file according to its kind, and returns its warnings or errors.
fn warnings_of(file: &Path, name: &str, text: &str) -> Result<Vec<String>, Faults> {
    let source = &Source { file, text };
    match kind_of(file, text) {
        "node" => parse_node(file, text).map(|node| {
            [start_check::of_node(source, &node), programs::of_node(file, text, &node)].concat()
        }),
        "observer" => parse_observer(file, text).map(|it| start_check::of_observer(source, &it)),
        "gateway" => parse_gateway(file, text).map(|it| start_check::of_gateway(source, &it)),
        "agent" => parse_agent(file, text).map(|agent| {
            [start_check::of_agent(source, &agent), programs::of_agent(file, text, &agent)].concat()
        }),
        "driver" => parse_driver(file, text).map(|driver| {
            [start_check::of_driver(source, &driver), driver::warnings(&driver)].concat()
        }),
        "client" => parse_client(file, text).map(|it| start_check::of_client(source, &it)),
        _ => {
            let checked = parse_cluster(name, text)?;
            if let Some(idle) = checked.idle {
                return Err(idle);
            }
            let mut warnings = checked.warnings;
            warnings.extend(programs::of_members(&checked.cluster));
            warnings.extend(check_files::of_nodes(&checked.cluster));
            Ok(warnings)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_kind_is_detected_from_name_or_contents() {
        let kind = |name: &str, text: &str| kind_of(Path::new(name), text);
        assert_eq!(kind("a/node-1.toml", "[planes.east]"), "node");
        let gateway = "name = \"x\"\ncontrollers = []\ndata_dir = \"data\"\n[[listen]]\n";
        assert_eq!(kind("edge.toml", gateway), "gateway");
        assert_eq!(kind("mine.toml", "controllers = []\n"), "client");
        assert_eq!(kind("mine.toml", " data_dir = \"data\"\n"), "node");
        assert_eq!(kind("mine.toml", "observer = \"x\"\ndata_dir = \"data\"\n"), "observer");
        assert_eq!(kind("mine.toml", "cluster = \"x\"\n[planes.east]"), "cluster");
        assert_eq!(kind("mine.toml", "data_dir = \"data\"\n[targets.dns]"), "driver");
        assert_eq!(kind("mine.toml", ""), "cluster");
    }
}
