//! `biplane driver FILE`: loads the configuration, then runs a driver or checks its targets.

use std::path::PathBuf;

use biplane_drivers::{Accounts, TargetSettings};
use biplane_io::telemetry::Metrics;
use biplane_kernel::driver::Inspection;
use biplane_runtime::config::{DriverSettings, parse_driver};
use biplane_runtime::driver;
use biplane_runtime::shutdown::{outlive_hangups, stop_on_signals};
use serde::Serialize;

use crate::exit::{Exit, Failure};
use crate::output::render::{printable, wrapped};
use crate::serve::node::{on_runtime, start_log};
use crate::{Context, print, print_json};

/// Arguments of `biplane driver`.
#[derive(Debug, clap::Args)]
pub struct DriverArgs {
    /// Configuration file of the driver
    #[arg(value_name = "driver.toml")]
    file: PathBuf,
    /// Read each target and check the permissions, then exit. Changes nothing
    #[arg(long)]
    check: bool,
}

/// The result of `--check` for one target.
#[derive(Debug, Serialize)]
struct TargetCheck<'a> {
    target: &'a str,
    ok: bool,
    state: &'static str,
    detail: String,
    warnings: &'a [String],
    /// The source of the target's AWS credentials.
    #[serde(skip_serializing_if = "Option::is_none")]
    credentials: Option<String>,
}

pub(crate) fn run(args: &DriverArgs, context: &Context) -> Result<Exit, Failure> {
    let text = super::read_file(&args.file)?;
    let settings = parse_driver(&args.file, &text)
        .map_err(|faults| super::refusal("driver", &args.file, &text, faults))?;
    if args.check {
        return check(&settings, context);
    }
    start_log(&settings.log)?;
    let metrics = Metrics::install().map_err(failed)?;
    on_runtime(async {
        let stop = stop_on_signals().map_err(failed)?;
        outlive_hangups("reads `ca` and `token` again; driver.toml is read only at the start")
            .map_err(failed)?;
        driver::run(settings, metrics, stop).await.map_err(failed)
    })?;
    Ok(Exit::Done)
}

/// Returns a warning for each target whose files this host cannot use, and for each provider
/// account with too many zones. Used by `biplane config check`.
pub(crate) fn warnings(settings: &DriverSettings) -> Vec<String> {
    let of = |target: &TargetSettings| {
        Some(format!("`targets.{}`: {}", target.name, target.check_files().err()?))
    };
    // Targets need an async runtime to read their files.
    let files = on_runtime(async { Ok(settings.targets.iter().filter_map(of).collect()) });
    let proxy = settings.targets.iter().find_map(|target| target.proxy.as_ref());
    let proxy = proxy.and_then(|proxy| proxy.check_files().err());
    let proxy = proxy.map(|error| format!("`proxy.basic_auth`: {error}")).into_iter().collect();
    [files.unwrap_or_default(), proxy, Accounts::warnings(&settings.targets)].concat()
}

fn failed(error: impl std::fmt::Display) -> Failure {
    Failure::failed(error.to_string(), "")
}

fn check(settings: &DriverSettings, context: &Context) -> Result<Exit, Failure> {
    let results = on_runtime(async { driver::check(settings).await.map_err(failed) })?;
    let mut all = Vec::new();
    for (target, result) in settings.targets.iter().zip(&results) {
        let (state, detail) = match result {
            Ok((inspection, _)) => {
                let (state, detail) = describe(*inspection, context.shared.json);
                (state, detail.to_owned())
            }
            Err(failure) => (failure.word(), failure.to_string()),
        };
        let warnings = result.as_ref().map_or(&[][..], |(_, warnings)| warnings);
        let (ok, credentials) = (result.is_ok(), target.credentials_source());
        all.push(TargetCheck { target: &target.name, ok, state, detail, warnings, credentials });
    }
    if context.shared.json {
        print_json(&all)?;
    } else {
        for TargetCheck { target, ok, state, detail, warnings, credentials } in &all {
            let word = if *ok { "ok" } else { state };
            print(&wrapped(&format!("{target}: {word}: {}", printable(detail)), "  "));
            if let Some(source) = credentials {
                print(&wrapped(&format!("{target}: credentials: {}", printable(source)), "  "));
            }
            for warning in *warnings {
                print(&wrapped(&format!("{target}: warning: {}", printable(warning)), "  "));
            }
        }
    }
    Ok(if results.iter().all(Result::is_ok) { Exit::Done } else { Exit::Failed })
}

/// Returns the `state` and `detail` of a target that could be read.
const fn describe(inspection: Inspection, json: bool) -> (&'static str, &'static str) {
    match inspection {
        // Scripts may compare the text in JSON, so it stays as released.
        Inspection::InSync if json => ("in-sync", "it serves the route"),
        Inspection::InSync => ("in-sync", "it holds the route"),
        Inspection::Differs => ("differs", "the driver would write the route"),
        Inspection::Ahead => ("ahead", "it has a newer epoch than the route"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_keeps_the_released_detail() {
        assert_eq!(describe(Inspection::InSync, true), ("in-sync", "it serves the route"));
    }
}
