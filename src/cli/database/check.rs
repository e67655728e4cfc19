//! `biplane database check`: checks on a database's host whether it could switch over and rejoin.

use std::path::PathBuf;

use biplane_database::{Finding, Severity};
use biplane_model::ServiceName;
use biplane_runtime::agent::{PreflightError, preflight};
use biplane_runtime::config::parse_agent;
use serde::Serialize;

use crate::client::reach;
use crate::exit::{Exit, Failure};
use crate::output::show::readiness::judged;
use crate::serve::node::on_runtime;
use crate::{Context, output};

/// Arguments of `biplane database check`.
#[derive(Clone, Debug, clap::Args)]
pub struct CheckArgs {
    /// Configuration file of the agent on this host
    #[arg(value_name = "agent.toml")]
    file: PathBuf,
}

/// The `--json` output for one database.
#[derive(Debug, Serialize)]
struct Checked {
    database: ServiceName,
    /// Whether no finding is an error.
    ok: bool,
    findings: Vec<Line>,
}

/// One finding.
#[derive(Debug, Serialize)]
struct Line {
    /// `ok`, `warning` or `error`.
    severity: &'static str,
    text: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    next: String,
}

impl Checked {
    /// Puts the worst findings last, so that they stay visible on a terminal.
    fn new((database, mut findings): (ServiceName, Vec<Finding>)) -> Self {
        findings.sort_by_key(|finding| finding.severity);
        let ok = findings.iter().all(|finding| finding.severity < Severity::Error);
        let line = |Finding { severity, text, advice }| {
            let severity = match severity {
                Severity::Ok => "ok",
                Severity::Warning => "warning",
                Severity::Error | Severity::StaysBehind => "error",
            };
            Line { severity, text, next: advice }
        };
        Self { database, ok, findings: findings.into_iter().map(line).collect() }
    }

    fn text(&self) -> String {
        let verdict = if self.ok { "no errors" } else { "NOT READY: correct the errors" };
        let lines = self.findings.iter().map(|it| judged(it.severity, &it.text, &it.next));
        let name = &self.database;
        format!("database {name}\n{}{name}: {verdict}\n", lines.collect::<String>())
    }
}

pub(super) fn run(CheckArgs { file }: &CheckArgs, context: &Context) -> Result<Exit, Failure> {
    let settings = parse_agent(file, &reach::read(file)?)?;
    let found = on_runtime(async {
        preflight(&settings).await.map_err(|error| match error {
            PreflightError::Api(error) => error.into(),
            other => Failure::failed(other.to_string(), ""),
        })
    })?;
    if found.is_empty() {
        return Err(Failure::failed(
            format!("{} has no database", file.display()),
            "add a table [databases.NAME] to it and to the cluster file: docs/guides/databases.md",
        ));
    }
    let all: Vec<Checked> = found.into_iter().map(Checked::new).collect();
    output(context.shared.json, &all, || all.iter().map(Checked::text).collect())?;
    Ok(if all.iter().all(|it| it.ok) { Exit::Done } else { Exit::Failed })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checked(severities: &[Severity]) -> Checked {
        let finding = |severity: &Severity| Finding {
            severity: *severity,
            text: "wal_log_hints is off, so the server cannot be rewound. ".repeat(3),
            advice: "turn it on".to_owned(),
        };
        Checked::new((
            ServiceName::new("orders").unwrap(),
            severities.iter().map(finding).collect(),
        ))
    }

    #[test]
    fn only_an_error_fails_the_check_and_it_comes_last() {
        assert!(checked(&[Severity::Ok, Severity::Warning]).ok);
        let failed = checked(&[Severity::Error, Severity::Ok]);
        assert!(!failed.ok);
        let text = failed.text();
        assert!(
            text.find("  ok ") < text.find("  error ") && text.contains("next: turn it on"),
            "{text}"
        );
        assert!(text.lines().all(|line| line.chars().count() < 80), "{text}");
    }
}
