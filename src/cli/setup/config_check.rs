//! `biplane config check`: reads configuration files as their processes would, and reports every
//! error.

use std::path::{Path, PathBuf};

use biplane_config::{
    Checked, ClusterText, Contents, Directory, Fault, Faults, PartFindings, Position, ReadError,
    read_text,
};
use biplane_runtime::config::{
    parse_agent, parse_client, parse_driver, parse_gateway, parse_node, parse_observer,
};
use serde::Serialize;

use crate::client::reach;
use crate::exit::{Exit, Failure};
use crate::output::render::printable;
use crate::serve::driver;
use crate::setup::programs::{self, Source};
use crate::setup::start_check::{self, Findings};
use crate::setup::{check_files, controller_file, tls_files};
use crate::{Context, eprint_line, print};

/// The finding for a file whose credentials are all missing.
const NO_CREDENTIALS: &str = "its credentials were not checked, because none of them exists on this machine: check the file \
                              on the host of its process";

/// The `--json` output for one file.
#[derive(Debug, Default, Serialize)]
struct FileReport {
    file: String,
    ok: bool,
    faults: Vec<FaultReport>,
    /// Includes the notes on a cluster file, because scripts for earlier releases look for them here.
    warnings: Vec<String>,
    /// Descriptions of the settings, and what could not be checked here. They do not fail `--strict`.
    notes: Vec<String>,
}

/// One error. Line and column start at 1, and are absent if the file could not be read.
#[derive(Debug, Serialize)]
struct FaultReport {
    /// The file that has the error, if that is not the one that was named.
    #[serde(skip_serializing_if = "Option::is_none")]
    file: Option<String>,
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
        let CheckedFile { report, text } = check(&controller_file::find(file), strict);
        words.push_str(&text);
        reports.push(report);
    }
    if context.shared.json {
        let json = serde_json::to_string_pretty(&reports)
            .map_err(|error| Failure::failed(error.to_string(), ""))?;
        crate::print_unwrapped(&format!("{json}\n"));
    } else {
        print(&words);
        // Use standard error, because scripts that check files for other hosts compare the output.
        for report in reports.iter().filter(|it| it.notes.iter().any(|it| it == NO_CREDENTIALS)) {
            eprint_line(&format!("note: {}: {NO_CREDENTIALS}", printable(&report.file)));
        }
    }
    Ok(if reports.iter().all(|report| report.ok) { Exit::Done } else { Exit::Failed })
}

/// Judges a file as its process would. Returns warnings about keys without effect, which the
/// process accepts, or else the faults as text.
pub(crate) fn accepted(file: &Path) -> Result<Vec<String>, String> {
    let found = findings_alone(&controller_file::find(file)).map_err(|error| match error {
        ReadError::Invalid(faults) => format!("{faults}\n"),
        unreadable => format!("{}\n", Failure::from(unreadable)),
    })?;
    Ok(idle_warnings(found.idle.as_ref()).iter().map(|warning| printable(warning)).collect())
}

/// Returns one line for each key without effect in a cluster file.
pub(crate) fn idle_warnings(idle: Option<&Faults>) -> Vec<String> {
    let Some(idle) = idle else { return Vec::new() };
    let warning = |fault: &Fault| {
        let Fault { path, what, write, .. } = fault;
        format!("{}:{}: `{path}`: {what}; {write}", idle.file_of(fault), idle.position(fault).line)
    };
    idle.list().iter().map(warning).collect()
}

/// Checks the certificates that a valid file names. Returns the reason why its process could not
/// start or would be rejected by its peers.
pub(crate) fn tls_fault_of(file: &Path) -> Option<String> {
    let file = &controller_file::find(file);
    let text = reach::read(file).ok()?;
    let fault = match kind_of(file, &text) {
        "controller" => tls_files::of_node(&parse_node(file, &text).ok()?),
        "observer" => tls_files::of_observer(&parse_observer(file, &text).ok()?),
        "gateway" => tls_files::of_ca(&parse_gateway(file, &text).ok()?.ca),
        "agent" => tls_files::of_ca(&parse_agent(file, &text).ok()?.ca),
        "driver" => tls_files::of_ca(&parse_driver(file, &text).ok()?.ca),
        _ => None,
    };
    fault.map(|fault| printable(&fault))
}

/// The result for one file, for `--json` and for the terminal.
struct CheckedFile {
    report: FileReport,
    text: String,
}

fn check(file: &Path, strict: bool) -> CheckedFile {
    let name = file.display().to_string();
    let shown_name = printable(&name);
    let found = findings_of(file);
    if found.is_err()
        && let Some(stranger) = file_of_a_process_in(file)
    {
        let what = format!("{name} is no directory of cluster files, because it has {stranger}");
        let next = format!("check its files one by one: `biplane config check {name}/*.toml`");
        return unchecked(name, Failure::failed(what, next));
    }
    match found {
        Ok(Findings { mut warnings, mut notes, lacks_credentials, idle: None }) => {
            if lacks_credentials && strict {
                warnings.push(NO_CREDENTIALS.to_owned());
            }
            let to_correct: Vec<_> = warnings.iter().filter(|it| !notes.contains(it)).collect();
            let ok = !strict || to_correct.is_empty();
            let verdict = if ok { "ok" } else { "failed, because --strict allows no warnings" };
            let mut words = format!("{shown_name}: {verdict}\n");
            for warning in to_correct {
                words.push_str(&format!("  warning: {}\n", printable(warning)));
            }
            for note in &notes {
                words.push_str(&format!("  note: {}\n", printable(note)));
            }
            if lacks_credentials && !strict {
                notes.push(NO_CREDENTIALS.to_owned());
            }
            let report = FileReport { file: name, ok, faults: Vec::new(), warnings, notes };
            CheckedFile { report, text: words }
        }
        Err(ReadError::Invalid(faults)) | Ok(Findings { idle: Some(faults), .. }) => {
            let list = faults.list().iter().map(|fault| of_fault(&name, &faults, fault)).collect();
            let report = FileReport { file: name, faults: list, ..FileReport::default() };
            CheckedFile { report, text: format!("{faults}\n") }
        }
        Err(unreadable) => unchecked(name, unreadable.into()),
    }
}

/// Reports a file whose contents could not be checked at all.
fn unchecked(name: String, failure: Failure) -> CheckedFile {
    let text = format!("{failure}\n");
    let Failure { what, next: write, .. } = failure;
    let fault =
        FaultReport { file: None, line: None, column: None, path: String::new(), what, write };
    CheckedFile {
        report: FileReport { file: name, faults: vec![fault], ..FileReport::default() },
        text,
    }
}

/// Returns the name of a file in `dir` that belongs to a process or a client, as `init` writes them.
fn file_of_a_process_in(dir: &Path) -> Option<&'static str> {
    ["client.toml", "controller.toml", "gateway.toml", "agent.toml"].into_iter().find(|name| {
        let file = dir.join(name);
        let kind = read_text(&file).ok().and_then(|text| certain_kind(&file, &text));
        kind.is_some_and(|kind| kind != "cluster")
    })
}

fn of_fault(name: &str, faults: &Faults, fault: &Fault) -> FaultReport {
    let Position { line, column } = faults.position(fault);
    FaultReport {
        file: Some(faults.file_of(fault)).filter(|file| *file != name).map(str::to_owned),
        line: Some(line),
        column: Some(column),
        path: fault.path.clone(),
        what: fault.what.clone(),
        write: fault.write.clone(),
    }
}

/// Detects the kind of a file from the start of its name, or else from its contents.
fn kind_of(file: &Path, text: &str) -> &'static str {
    const KINDS: [&str; 6] = ["cluster", "gateway", "agent", "client", "observer", "driver"];
    let name = file.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    if let Some(kind) = KINDS.iter().find(|kind| name.starts_with(*kind)) {
        return kind;
    }
    if name.starts_with("node") {
        return "controller";
    }
    let text = text.trim_start_matches('\u{feff}');
    let has = |key: &str| text.lines().any(|line| line.trim_start().starts_with(key));
    match () {
        () if has("[planes") || has("[controllers") || has("[members") => "cluster",
        () if name == controller_file::NAME && has("cluster") => "controller",
        () if has("[[listen]]") => "gateway",
        () if has("[targets") => "driver",
        () if has("data_dir") && has("plane") => "agent",
        () if has("data_dir") && has("observer") => "observer",
        () if has("data_dir") => "controller",
        // A cluster file with dotted keys has `controllers.NAME`, and a client's file has a list.
        () if has("controllers")
            && !has("controllers.")
            && Contents::of(text) != Contents::Head =>
        {
            "client"
        }
        () => "cluster",
    }
}

/// Returns the kind of a file if there is no doubt: its name and contents agree, or it is valid.
pub(crate) fn certain_kind(file: &Path, text: &str) -> Option<&'static str> {
    let kind = kind_of(file, text);
    let agree = file.file_stem()? == kind && kind_of(Path::new(""), text) == kind;
    (agree || of_file(file, text).is_ok()).then_some(kind)
}

/// Returns the findings or errors of a file or a directory, as a process would read it.
fn findings_alone(path: &Path) -> Result<Findings, ReadError> {
    if path.is_dir() {
        let source = ClusterText::read(path)?;
        return Ok(of_cluster(&source, source.parse().map_err(ReadError::Invalid)?));
    }
    of_file(path, &read_text(path)?).map_err(ReadError::Invalid)
}

/// Like `findings_alone`, but a part of a directory is checked together with the other parts.
fn findings_of(path: &Path) -> Result<Findings, ReadError> {
    if path.is_dir() {
        let mut found = findings_alone(path)?;
        found.notes.extend(Directory::inventory(path));
        return Ok(found);
    }
    let text = read_text(path)?;
    let (alone, contents) = (of_file(path, &text), Contents::of(&text));
    // The name of a team's file, such as `clients.toml`, says nothing about its kind.
    let is_only_team = contents != Contents::Head && kind_of(path, &text) == "cluster";
    let Some(directory) = Directory::around(path).filter(|it| is_only_team || it.has_teams())
    else {
        return alone.map_err(|faults| {
            Directory::why_apart(path, &text).unwrap_or(ReadError::Invalid(faults))
        });
    };
    let dir = directory.path().display().to_string();
    let (mut found, note) = match alone {
        // A file that is valid alone may be in use alone, whatever lies beside it.
        Ok(found) => {
            let fits = directory.joined().is_ok_and(|all| all.parse().is_ok());
            (
                found,
                (!fits).then(|| {
                    format!("it is valid alone, but `biplane config check {dir}` finds errors")
                }),
            )
        }
        Err(_) => {
            let found = of_part(path, &directory, contents).map_err(ReadError::Invalid)?;
            let note = || format!("it is valid only together with the other files of {dir}");
            (found, (contents == Contents::Head).then(note))
        }
    };
    found.notes.extend(note);
    Ok(found)
}

/// Checks one file in the context of its directory, and keeps only the findings about this file.
fn of_part(file: &Path, directory: &Directory, contents: Contents) -> Result<Findings, Faults> {
    let PartFindings { faults, checked, broken } = directory.check_part(file);
    faults.map_or(Ok(()), Err)?;
    let (name, dir) = (directory.name_of(file), directory.path().display());
    let is_complete = checked.is_some() && broken.is_empty();
    let mut found = checked.map(|(text, checked)| of_cluster(&text, checked)).unwrap_or_default();
    found.idle = found.idle.and_then(|idle| idle.only(|fault| idle.file_of(fault) == name));
    // A warning without a file is about the sites and controllers, which the head defines.
    let is_own = |warning: &String| {
        warning.starts_with(&format!("{name}:"))
            || (contents == Contents::Head && !warning.contains(".toml:"))
    };
    found.warnings.retain(is_own);
    found.notes.retain(is_own);
    if !is_complete {
        let names = Vec::from_iter(broken).join(", ");
        found.notes.push(format!(
            "the check is incomplete, and {dir} cannot be applied, because of errors in {}: `biplane config check {dir}` \
             shows them",
            if names.is_empty() { "other files" } else { &names }
        ));
    }
    Ok(found)
}

fn of_cluster(source: &ClusterText, checked: Checked) -> Findings {
    let (cluster, places) = (&checked.cluster, source.places());
    let hints = [programs::of_members(cluster), check_files::of_nodes(cluster)];
    let hints = || hints.iter().flatten().map(|hint| places.before(hint));
    Findings {
        warnings: checked.warnings.into_iter().chain(hints()).collect(),
        notes: checked.notes.into_iter().chain(hints()).collect(),
        lacks_credentials: false,
        idle: checked.idle,
    }
}

/// Parses a file according to its kind, and returns its findings or errors.
fn of_file(file: &Path, text: &str) -> Result<Findings, Faults> {
    let source = &Source { file, text };
    match kind_of(file, text) {
        "controller" => parse_node(file, text).map(|node| {
            let mut found =
                start_check::of_node(source, &node).and(programs::of_node(file, text, &node));
            // Only a note: a script that runs `sed -i` on the link must still pass `--strict`.
            found.notes.extend(controller_file::differing_copy(file, text));
            found
        }),
        "observer" => parse_observer(file, text).map(|it| start_check::of_observer(source, &it)),
        "gateway" => parse_gateway(file, text).map(|it| start_check::of_gateway(source, &it)),
        "agent" => parse_agent(file, text).map(|agent| {
            start_check::of_agent(source, &agent).and(programs::of_agent(file, text, &agent))
        }),
        "driver" => parse_driver(file, text)
            .map(|driver| start_check::of_driver(source, &driver).and(driver::warnings(&driver))),
        "client" => parse_client(file, text).map(|it| start_check::of_client(source, &it)),
        _ => {
            let source = ClusterText::of_file(file, text.to_owned());
            Ok(of_cluster(&source, source.parse()?))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_kind_is_detected_from_name_or_contents() {
        let kind = |name: &str, text: &str| kind_of(Path::new(name), text);
        assert_eq!(kind("a/node-1.toml", "[planes.east]"), "controller");
        let gateway = "name = \"x\"\ncontrollers = []\ndata_dir = \"data\"\n[[listen]]\n";
        assert_eq!(kind("edge.toml", gateway), "gateway");
        assert_eq!(kind("mine.toml", "controllers = []\n"), "client");
        assert_eq!(kind("mine.toml", " data_dir = \"data\"\n"), "controller");
        assert_eq!(kind("mine.toml", "observer = \"x\"\ndata_dir = \"data\"\n"), "observer");
        assert_eq!(kind("mine.toml", "cluster = \"x\"\n[planes.east]"), "cluster");
        assert_eq!(kind("mine.toml", "data_dir = \"data\"\n[targets.dns]"), "driver");
        assert_eq!(kind("mine.toml", ""), "cluster");
        assert_eq!(kind("mine.toml", "cluster = 'x'\ncontrollers = { a.id = 1 }"), "cluster");
        assert_eq!(kind("mine.toml", "controllers.a.id = 1"), "cluster");
    }

    /// Writes the example cluster file into `dir`, with `check` as a further health check.
    fn cluster_with(dir: &Path, check: &str) -> PathBuf {
        let file = dir.join("cluster.toml");
        let example = include_str!("../../../config/cluster.toml");
        std::fs::write(&file, format!("{example}\n[services.web.checks.more]\n{check}\n")).unwrap();
        file
    }

    #[test]
    fn key_without_effect_fails_config_check_but_only_warns_before_an_upgrade() {
        let dir = tempfile::tempdir().unwrap();
        let file = cluster_with(dir.path(), "kind = \"http\"\ntls_verify = true");
        assert!(!check(&file, false).report.ok);
        let warnings = accepted(&file).unwrap();
        assert!(matches!(&warnings[..], [one] if one.contains("more.tls_verify`")), "{warnings:?}");
        assert!(accepted(&cluster_with(dir.path(), "kind = \"none\"")).is_err());
    }

    #[test]
    fn programs_and_files_of_other_hosts_are_notes_and_stay_in_json_warnings() {
        let dir = tempfile::tempdir().unwrap();
        for more in [
            "kind = \"exec\"\nprogram = \"/opt/check\"",
            "kind = \"http\"\ntls = true\nca = \"/opt/ca.crt\"",
        ] {
            let CheckedFile { report, text: words } = check(&cluster_with(dir.path(), more), true);
            assert!(report.ok && !words.contains("warning:"), "{words}");
            assert_eq!((report.warnings.len(), &report.warnings), (1, &report.notes));
            assert!(words.contains("  note: `services.web.checks.more"), "{words}");
        }
    }

    #[test]
    fn lack_of_all_credentials_is_a_note_and_a_warning_if_strict() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("client.toml");
        let text = "controllers = [\"127.0.0.1:7400\"]\nca = \"ca.crt\"\ntoken = \"token\"\n";
        std::fs::write(&file, text).unwrap();
        let (lenient, strict) = (check(&file, false).report, check(&file, true).report);
        assert!(lenient.ok && !strict.ok && !check(&file, true).text.contains(": ok"));
        assert_eq!((lenient.warnings.len(), strict.notes.len()), (0, 0));
        assert_eq!([lenient.notes, strict.warnings], [[NO_CREDENTIALS]; 2]);
    }
}
