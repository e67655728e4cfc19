//! `biplane replay --what-if`: simulates a recorded incident under another policy.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use biplane_model::WallTime;
use biplane_replay::what_if::{Comparison, Course, Error, Recording, compare};

use super::policy::{self, Setting, setting};
use super::{no_journal, quietly, unreadable};
use crate::exit::{Exit, Failure};
use crate::output;
use crate::output::render::{millis, printable, wrapped};
use crate::output::table::Table;
use crate::setup::config::lines;

/// Maximum number of groups whose timelines a what-if replay prints. The table and `--json` include
/// all groups.
const GROUPS_SHOWN: usize = 20;
/// Maximum number of lines per timeline in a what-if replay. `--json` includes all of them.
const EVENTS_SHOWN: usize = 30;

/// The options that ask for a what-if replay.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct WhatIfArgs {
    /// Show what would have happened with this cluster file, beside what happened
    #[arg(long, value_name = "FILE", conflicts_with = "tell")]
    what_if: Option<PathBuf>,
    /// Show what would have happened with this setting, for example fall=5 or groups.shop.mode=auto. It changes the file of
    /// --what-if, or else the recorded one. May be repeated
    #[arg(long, value_name = "KEY=VALUE", value_parser = setting, conflicts_with = "tell")]
    set: Vec<Setting>,
    /// Show what would have happened had an operator approved each request after this time [default: the recorded answers]
    #[arg(long, value_name = "TIME", value_parser = delay, conflicts_with = "tell")]
    approve_after: Option<Duration>,
}

fn delay(text: &str) -> Result<Duration, String> {
    let delay = biplane_config::duration(text);
    delay.ok_or_else(|| format!("`{text}` is not a time: write for example 0s, 90s or 5m"))
}

impl WhatIfArgs {
    /// Returns whether any what-if option is given.
    pub(super) const fn are_given(&self) -> bool {
        self.what_if.is_some() || !self.set.is_empty() || self.approve_after.is_some()
    }
}

pub(super) fn run(journal: &Path, args: &WhatIfArgs, json: bool) -> Result<Exit, Failure> {
    // Read the file first, so that an error in it is reported before a long journal is read.
    let file = args.what_if.as_deref().map(policy::read).transpose()?;
    let read = quietly(|| Recording::read(journal));
    let (report, recording) = read.map_err(|error| unreadable(journal, &error))?;
    if report.segments.is_empty() {
        return Err(no_journal(journal));
    }
    let recording = recording.map_err(failure)?;
    let (text, cluster) = file.unwrap_or_else(|| policy::recorded(&recording));
    let policy = policy::changed(&text, cluster, &args.set)?;
    let comparison = compare(&recording, &policy, args.approve_after).map_err(failure)?;
    output(json, &comparison, || self::text(&comparison))?;
    Ok(Exit::Done)
}

fn failure(error: Error) -> Failure {
    let next = match error {
        Error::Unusable(_) => {
            "use the journal of another controller, and the version that wrote it"
        }
        Error::TooLong => "copy the segments of the incident to another directory, and replay that",
        Error::NoIncident { .. } => {
            "use a journal that covers the incident; `journal_mib` sets its size"
        }
        Error::OtherCluster(_) => {
            "start from the file that was active then, or use --set without a file"
        }
        Error::Simulation(_) => "keep the journal and the policy, and report this",
    };
    let what: Vec<String> = error.to_string().lines().map(printable).collect();
    Failure::failed(what.join("\n"), next)
}

fn text(comparison: &Comparison) -> String {
    let Comparison { controller, from, to, changes, all_changes, groups, warnings, assumptions } =
        comparison;
    let mut text = format!("Journal of controller {controller}\nfrom {from} to {to}\n\n");
    for warning in warnings {
        let _ = writeln!(text, "{}", wrapped(&format!("Warning: {}", printable(warning)), "  "));
    }
    text += if changes.is_empty() {
        "The policy is the recorded one.\n"
    } else {
        "Changed settings:\n"
    };
    for line in changes.iter().flat_map(lines) {
        let _ = writeln!(text, "  {}", printable(&line));
    }
    if *all_changes > changes.len() {
        let _ = writeln!(text, "  and {} more", all_changes - changes.len());
    }
    let mut table = Table::new(&["GROUP", "RECORDED", "BASELINE", "WHAT IF"]);
    for it in groups {
        table.row([
            it.group.to_string(),
            total(&it.recorded),
            total(&it.baseline),
            total(&it.what_if),
        ]);
    }
    text += "\nTime without service (baseline: the recorded policy in the simulator):\n";
    text += &table.render();
    let one_day = from.to_string().get(..10) == to.to_string().get(..10);
    for it in groups.iter().take(GROUPS_SHOWN) {
        let _ = write!(text, "\n{}, as recorded:\n{}", it.group, timeline(&it.recorded, one_day));
        let _ = write!(text, "{}, what if:\n{}", it.group, timeline(&it.what_if, one_day));
    }
    if groups.len() > GROUPS_SHOWN {
        let _ = writeln!(text, "\n--json shows the other {} groups.", groups.len() - GROUPS_SHOWN);
    }
    text += "\nAssumptions:\n";
    for assumption in assumptions {
        text += &wrapped(&format!("- {assumption}"), "  ");
    }
    text
}

fn total(course: &Course) -> String {
    let more = if course.is_cut_short() { " or more" } else { "" };
    format!("{}{more}", millis(course.without_service_ms))
}

/// Formats the outages, blocked failovers and switchovers of a group in time order.
fn timeline(course: &Course, one_day: bool) -> String {
    let mut events: Vec<(WallTime, String)> = Vec::new();
    events
        .extend(course.moves.iter().map(|it| (it.at, format!("moves to {} ({})", it.to, it.kind))));
    events.extend(course.outages.iter().map(|it| {
        let end = if it.ongoing { ", until the journal ends" } else { "" };
        (it.at, format!("no service on {} for {}{end}", it.plane, millis(it.ms)))
    }));
    let held = course
        .holds
        .iter()
        .map(|it| (it.at, format!("held for {}: {}", millis(it.ms), printable(&it.why))));
    events.extend(held);
    events.sort_by_key(|(at, _)| *at);
    let mut text = String::new();
    for (at, event) in events.iter().take(EVENTS_SHOWN) {
        // Show the time as `19:32:20.5`, with the date only if the journal spans several days.
        let at = at.to_string().replace('T', " ");
        let at = at.get(if one_day { 11 } else { 0 }..21).unwrap_or(&at);
        let indent = " ".repeat(at.len() + 4);
        let line = wrapped(&format!("{}{event}", "_".repeat(indent.len())), &indent);
        let _ = write!(text, "  {at}  {}", &line[indent.len()..]);
    }
    if events.len() > EVENTS_SHOWN {
        let _ = writeln!(text, "  and {} more: see --json", events.len() - EVENTS_SHOWN);
    }
    if events.is_empty() {
        text += "  stays on a healthy plane\n";
    } else if course.moves.is_empty() && course.holds.is_empty() {
        text += "  stays: the failure is too short or too late for a decision (`fall`)\n";
    }
    text
}
