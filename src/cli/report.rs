//! `biplane report`: writes an incident report for a switchover or an outage, with the user impact
//! and the recovery times against the goals.

mod audit;
pub(crate) mod chart;
mod data;
mod incident;
mod months;
mod outage;
mod write;

use std::time::Duration;

use biplane_api::ConfigBody;
use biplane_api::client::ApiError;
use biplane_config::parse_cluster;
use biplane_kernel::controller::{GroupStatus, SwitchoverRecord};
use biplane_kernel::ledger::{Goals, Outage};
use biplane_kernel::switchover::{FAILBACK, Origin};
use biplane_model::{GroupName, OutageId, SwitchoverId};
use clap::ValueEnum;
use incident::{Incident, Month};

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::inspect::trouble::{self, Trouble};
use crate::operate::freeze::span;
use crate::{Context, block_on, print, print_json};

/// Arguments of `biplane report`.
#[derive(Clone, Debug, clap::Args)]
pub struct ReportArgs {
    /// The switchover, for example s120-0, the outage, for example o120-0, or `last` for the newest of either
    #[arg(value_name = "last|ID", default_value = "last")]
    which: String,
    /// Output format
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    format: Format,
    /// Goals for the times until an outage is detected, located and over for users [default: `[goals]` of the cluster file,
    /// or 1m,5m,10m]
    #[arg(long, value_name = "TIME,TIME,TIME", value_parser = goals)]
    goals: Option<Goals>,
    /// Show outages by month instead of one switchover: how many met the goals, and the outage minutes with and without
    /// failover. With `--goals`, only stored switchovers count
    #[arg(long)]
    months: bool,
    /// List the stored outages, with or without a switchover
    #[arg(long, conflicts_with = "months")]
    outages: bool,
    /// Write one report for auditors: goals, outages, drills, open findings, and what was not tested
    #[arg(long, conflicts_with_all = ["months", "outages", "which"])]
    audit: bool,
    /// The first day of the report for auditors, in UTC [default: the oldest record]
    #[arg(long, value_name = "YYYY-MM-DD", requires = "audit", value_parser = audit::day)]
    from: Option<biplane_model::WallTime>,
    /// Its last day [default: today]
    #[arg(long, value_name = "YYYY-MM-DD", requires = "audit", value_parser = audit::day)]
    to: Option<biplane_model::WallTime>,
}

/// The output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Format {
    /// For a terminal.
    Text,
    /// Markdown.
    Md,
    /// For programs.
    Json,
    /// A page.
    Html,
}

fn goals(text: &str) -> Result<Goals, String> {
    let spans: Vec<Duration> = text.split(',').map(span).collect::<Result<_, _>>()?;
    let [detect, locate, recover] = spans[..] else {
        return Err("write three times, for example 1m,5m,10m".to_owned());
    };
    if detect > locate || locate > recover {
        return Err("each time must be at least as long as the one before it".to_owned());
    }
    Ok(Goals { detect, locate, recover, drill: None })
}

pub(super) fn run(args: ReportArgs, context: &Context) -> Result<Exit, Failure> {
    let ReportArgs { which, format, goals, months, outages, audit, from, to } = args;
    let format = if context.shared.json { Format::Json } else { format };
    let reach = Reach::open(&context.shared)?;
    if audit {
        let period = audit::Period::of_days(from, to)?;
        let goals = goals.unwrap_or_else(|| configured(&reach));
        audit::print(&block_on(audit::fetch(&reach))??, period, &goals, format)?;
        return reach.shown();
    }
    if outages {
        let all: Vec<Outage> = block_on(reach.show("/v1/outages"))??;
        match format {
            Format::Json => print_json(&all)?,
            _ => print(&outage::list(&all, format)),
        }
        return reach.shown();
    }
    if months {
        let counted = block_on(reach.show("/v1/months"))??;
        let months = match goals {
            None => Month::counted(counted),
            Some(goals) => {
                let all: Vec<SwitchoverRecord> = block_on(reach.show("/v1/switchovers"))??;
                let mut months = Month::of(&all, &goals);
                months.iter_mut().for_each(|month| month.add_times(&counted));
                months
            }
        };
        if format == Format::Json {
            print_json(&months)?;
        } else {
            print(&months::write(&months, format));
        }
        return reach.shown();
    }
    let goals = goals.unwrap_or_else(|| configured(&reach));
    let record = block_on(find(&reach, &which))?;
    // For `last`, JSON has the current problems of all groups.
    let last = which == "last";
    let only = record.as_ref().ok().map(Record::group).filter(|_| !last);
    let now = Trouble::now(&reach, only)?;
    let mut incident = match record {
        Ok(Record::Switchover(it)) => Incident { now, ..Incident::of(&it, &goals) },
        Ok(Record::Outage(it)) => Incident { now, ..Incident::of_outage(&it, &goals) },
        Err(error) if last && error.status() == Some(404) && !now.is_empty() => {
            let now = CurrentProblems { now };
            match format {
                Format::Text => print(&trouble::text(&now.now)),
                Format::Md => crate::print_unwrapped(&write::now_as_markdown(&now.now)),
                Format::Html => crate::print_unwrapped(&write::now_as_page(&now.now)),
                Format::Json => print_json(&now)?,
            }
            return reach.shown();
        }
        Err(error) if error.status() == Some(404) && !last => {
            let next = "`biplane switchover list` and `biplane report --outages` list the ids; `last` is the newest";
            return Err(Failure { next: next.to_owned(), ..error.into() });
        }
        Err(error) => return Err(error.into()),
    };
    // The group may have been removed since, so an error is ignored.
    let group = block_on(reach.show::<GroupStatus>(&format!("/v1/groups/{}", incident.group)))?;
    incident.summary.extend(group.ok().as_ref().and_then(data::exposure));
    if format != Format::Json {
        incident.leave_out_other_groups();
    }
    match format {
        Format::Text => print(&(Trouble::of_cluster(&reach)? + &write::text(&incident))),
        Format::Md => crate::print_unwrapped(&write::markdown(&incident)),
        Format::Html => {
            crate::print_unwrapped(&write::html(&incident, &chart_of(&reach, &incident)))
        }
        Format::Json => print_json(&incident)?,
    }
    reach.shown()
}

/// Returns the chart from an incident's first stage to its last.
fn chart_of(reach: &Reach, incident: &Incident) -> String {
    let (Some(first), Some(last)) = (incident.stages.first(), incident.stages.last()) else {
        return String::new();
    };
    let goes_on = incident.outage_id.is_some() && last.stage != "recovered";
    chart::around(reach, &incident.group, first.at, (!goes_on).then_some(last.at))
}

/// The record from which a report is made.
enum Record {
    Switchover(Box<SwitchoverRecord>),
    Outage(Box<Outage>),
}

impl Record {
    fn group(&self) -> &GroupName {
        match self {
            Self::Switchover(record) => &record.group,
            Self::Outage(outage) => &outage.group,
        }
    }
}

/// Fetches the record that `which` names. `last` is the newest switchover, unless an outage began
/// after it, or it took users back during an outage.
async fn find(reach: &Reach, which: &str) -> Result<Record, ApiError> {
    let outage = async || reach.show::<Outage>(&format!("/v1/outages/{which}")).await.map(Box::new);
    if which.parse::<OutageId>().is_ok() {
        return outage().await.map(Record::Outage);
    }
    let switchover = reach.show::<SwitchoverRecord>(&format!("/v1/switchovers/{which}")).await;
    let decided_in = match &switchover {
        _ if which != "last" => None,
        Ok(record) => record.id.parse::<SwitchoverId>().ok().map(|id| id.index),
        Err(error) => (error.status() == Some(404)).then_some(0),
    };
    // The request for the last outage fails if there was none.
    if let Some(index) = decided_in
        && let Ok(outage) = outage().await
        && (outage.id.index > index || switchover.as_ref().is_ok_and(|it| returns_in(it, &outage)))
    {
        return Ok(Record::Outage(outage));
    }
    switchover.map(|record| Record::Switchover(Box::new(record)))
}

fn returns_in(record: &SwitchoverRecord, outage: &Outage) -> bool {
    let is_during = |at| outage.end.is_none_or(|end| end.when.wall >= at);
    let is_return = |it| matches!(it, Origin::Failback | Origin::TakeBack);
    record.origin.map_or(record.by == FAILBACK, is_return)
        && record.group == outage.group
        && record.steps.first().is_some_and(|step| is_during(step.wall))
}

/// The `--json` output if there are current problems but no switchover yet.
#[derive(serde::Serialize)]
struct CurrentProblems {
    now: Vec<Trouble>,
}

/// Returns the goals of the active configuration, or the defaults if it cannot be read.
fn configured(reach: &Reach) -> Goals {
    let asked = block_on(reach.show::<ConfigBody>("/v1/config"));
    let text = asked.ok().and_then(Result::ok).and_then(|config| config.text);
    let read = text.and_then(|text| parse_cluster("cluster.toml", &text).ok());
    read.map(|checked| checked.cluster.goals).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn goals_must_be_three_non_decreasing_durations() {
        let minutes = |minutes: u64| Duration::from_secs(60 * minutes);
        let detect = minutes(1);
        let locate = minutes(5);
        let recover = minutes(10);
        assert_eq!(goals("1m,5m,10m"), Ok(Goals { detect, locate, recover, drill: None }));
        for bad in ["1m", "1m,5m", "5m,1m,10m", "1m,5m,4m", "a,b,c", "1m,5m,10m,20m"] {
            assert!(goals(bad).is_err(), "{bad}");
        }
    }
}
