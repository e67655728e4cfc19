//! `biplane replay`: replays a controller's journal and checks that it yields the same outputs.

mod policy;
mod what_if;

use std::io;
use std::path::{Path, PathBuf};

use biplane_model::WallTime;
use biplane_replay::{Outcome, ReplayedEvent, Report, SegmentReport, replay};
use biplane_storage::journal::End;
use serde_json::{Value, json};

use crate::exit::{Exit, Failure};
use crate::output::render::printable;
use crate::output::table::Table;
use crate::{Context, print, print_json};

/// Arguments.
#[derive(Clone, Debug, clap::Args)]
pub struct ReplayArgs {
    /// Data directory of a controller, or the journal in it. The controller may be running
    #[arg(value_name = "DIR")]
    journal: PathBuf,
    /// Print the events that the controller logged at the time
    #[arg(long)]
    tell: bool,
    #[command(flatten)]
    what_if: what_if::WhatIfArgs,
}

pub(super) fn run(args: &ReplayArgs, context: &Context) -> Result<Exit, Failure> {
    let json = context.shared.json;
    if args.what_if.are_given() {
        return what_if::run(&args.journal, &args.what_if, json);
    }
    let mut events = Vec::new();
    let mut print_event = |one: ReplayedEvent<'_>| {
        if args.tell && json {
            events.push(event_json(&one));
        } else if args.tell {
            print(&event_line(&one));
        }
    };
    let report = quietly(|| replay(&args.journal, &mut print_event));
    let report = report.map_err(|error| unreadable(&args.journal, &error))?;
    if report.segments.is_empty() {
        return Err(no_journal(&args.journal));
    }
    if json {
        let mut value = serde_json::to_value(&report).map_err(|error| Failure {
            exit: Exit::Bug,
            ..Failure::failed(error.to_string(), "")
        })?;
        value["same"] = Value::Bool(report.is_good());
        if args.tell {
            value["told"] = Value::Array(events);
        }
        print_json(&value)?;
    } else {
        print(&text(&report));
    }
    Ok(if report.is_good() { Exit::Done } else { Exit::Failed })
}

fn unreadable(dir: &Path, error: &io::Error) -> Failure {
    Failure::failed(
        format!("{}: {error}", dir.display()),
        "name a controller's data directory (`data_dir` in controller.toml), as a user who may read it",
    )
}

fn no_journal(dir: &Path) -> Failure {
    Failure::failed(
        format!("there is no journal in {}", dir.display()),
        "name a controller's data directory; it has no journal if `journal_mib` in controller.toml is 0",
    )
}

/// Runs `act` with panic messages suppressed. If the controller panicked, the replay panics too,
/// and the report shows it.
fn quietly<T>(act: impl FnOnce() -> T) -> T {
    let hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(|_| {}));
    let done = act();
    std::panic::set_hook(hook);
    done
}

fn event_line(replayed: &ReplayedEvent<'_>) -> String {
    let ReplayedEvent { member, at, input, event } = replayed;
    let group = event.group.as_ref().map_or_else(String::new, |group| format!("{group}: "));
    let text = printable(&event.text);
    format!("{at}  controller {member}  input {input:<8}  {:<10}  {group}{text}\n", event.kind)
}

fn event_json(replayed: &ReplayedEvent<'_>) -> Value {
    let ReplayedEvent { member, at, input, event } = replayed;
    json!({
        "member": member, "at": at, "input": input, "kind": event.kind, "group": event.group, "text": event.text,
    })
}

fn text(report: &Report) -> String {
    let mut table = Table::new(&["segment", "from", "to", "inputs", "starts with", "ends", ""]);
    let mut notes = String::new();
    for segment in &report.segments {
        table.row([
            segment.file.trim_end_matches(".journal").to_owned(),
            time(segment.from),
            time(segment.to),
            segment.inputs.to_string(),
            if segment.from_start { "process start".to_owned() } else { "saved state".to_owned() },
            end(segment).to_owned(),
            outcome(segment).to_owned(),
        ]);
        for note in notes_of(segment) {
            notes +=
                &format!("{}: {}\n", segment.file.trim_end_matches(".journal"), printable(&note));
        }
    }
    let gap = if notes.is_empty() { "" } else { "\n" };
    format!("{}\n{notes}{gap}{}\n", table.render(), sentence(report))
}

fn time(at: WallTime) -> String {
    if at == WallTime::default() { "–".to_owned() } else { at.to_string() }
}

const fn end(segment: &SegmentReport) -> &'static str {
    match (&segment.end, &segment.outcome) {
        (Some(End::Continued), _) => "continued",
        (Some(End::Gap), _) => "gap",
        (Some(End::Stopped), _) => "stopped",
        (Some(End::Panicked), _) => "panicked",
        (None, Outcome::Same) => "open",
        (None, _) => "–",
    }
}

const fn outcome(segment: &SegmentReport) -> &'static str {
    match segment.outcome {
        Outcome::Same => "same",
        Outcome::Differs => "DIFFERS",
        Outcome::Unreadable => "UNREADABLE",
        Outcome::Gone => "gone",
    }
}

fn notes_of(segment: &SegmentReport) -> Vec<String> {
    let mut notes = Vec::new();
    if let Some(gap) = &segment.gap {
        notes.push(format!("{} inputs are missing before it: {}", gap.inputs, gap.why));
    }
    if let Some(build) = &segment.other_build {
        notes.push(format!("written by another build ({build})"));
    }
    notes.extend(segment.trouble.clone());
    if let Some(difference) = &segment.difference {
        notes.push(difference.to_string());
    }
    notes
}

/// Summarises the report in a sentence.
fn sentence(report: &Report) -> String {
    let of = |outcome| report.segments.iter().filter(move |segment| segment.outcome == outcome);
    let inputs: u64 = report.segments.iter().map(|segment| segment.inputs).sum();
    let segments = report.segments.len();
    let differ = of(Outcome::Differs).count();
    let unreadable = of(Outcome::Unreadable).count();
    let gaps = report.segments.iter().filter(|segment| segment.gap.is_some()).count();
    let gaps = if gaps == 0 {
        String::new()
    } else {
        format!(" {gaps} gaps: the missing inputs were not checked.")
    };
    if differ == 0 && unreadable == 0 {
        return format!(
            "{inputs} inputs in {segments} segment{} gave the same outputs again.{gaps}",
            if segments == 1 { "" } else { "s" }
        );
    }
    let mut parts = Vec::new();
    if differ > 0 {
        let other = of(Outcome::Differs).all(|segment| segment.other_build.is_some());
        parts.push(if other {
            format!(
                "{differ} of {segments} segments differ, but all of them were written by another build, which may behave \
                 differently. Replay them with that build."
            )
        } else {
            format!(
                "{differ} of {segments} segments differ, and this build wrote at least one of them. This is a bug: keep the \
                 journal and report it."
            )
        });
    }
    if unreadable > 0 {
        parts.push(format!("{unreadable} of {segments} segments cannot be read completely."));
    }
    parts.join(" ") + &gaps
}
