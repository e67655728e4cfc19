//! `biplane explain`: shows why a group switched or did not, or the details of one switchover.

use biplane_api::summary::{Scope, Severity};
use biplane_kernel::controller::{Explanation, SwitchoverRecord};
use biplane_model::{
    AlarmId, AskId, DrillId, EvacuationId, GroupName, OutageId, ShiftId, SwitchoverId,
};
use serde::Serialize;

use crate::client::reach;
use crate::exit::{Exit, Failure};
use crate::inspect::summary;
use crate::inspect::trouble::Trouble;
use crate::output::render::printable;
use crate::output::show;
use crate::{Context, block_on, print, print_json, typed};

/// Arguments.
#[derive(Clone, Debug, clap::Args)]
pub struct ExplainArgs {
    /// A group, the id of a switchover, or `last` for the newest switchover
    #[arg(value_name = "last|ID|GROUP")]
    subject: String,
    /// Read the argument as a group, even if it looks like `last` or an id
    #[arg(long)]
    group: bool,
    /// Let one controller answer from its own state, which may be old. This also happens when there is no quorum
    #[arg(long)]
    stale: bool,
    /// Also show the steps and votes, every condition, and what each observer reports
    #[arg(long, short)]
    details: bool,
    /// Like --details, with the last results of all health checks, including those that pass
    #[arg(long)]
    samples: bool,
}

/// Formats the checks that were failing when the switchover began.
fn failed_checks_text(record: &SwitchoverRecord) -> String {
    let checks = record.impact.failed_checks.iter();
    let lines: Vec<String> =
        checks.map(|it| format!("  {}\n", printable(&it.to_string()))).collect();
    if lines.is_empty() {
        String::new()
    } else {
        format!("\nfailed checks of that time:\n{}", lines.concat())
    }
}

/// The subject of an explanation.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Subject {
    Switchover(String),
    Group(GroupName),
}

impl ExplainArgs {
    fn subject(&self) -> Result<Subject, Failure> {
        let word = self.subject.as_str();
        if !self.group && (word == "last" || word.parse::<SwitchoverId>().is_ok()) {
            return Ok(Subject::Switchover(word.to_owned()));
        }
        let group = typed::name::<GroupName>(word).map_err(|error| {
            Failure::usage(error.to_string(), "`biplane status` lists the groups")
        })?;
        Ok(Subject::Group(group))
    }
}

/// The `--json` output for a switchover: its record, and the current state of its group if that
/// still exists.
#[derive(Serialize)]
struct SwitchoverJson {
    #[serde(flatten)]
    record: SwitchoverRecord,
    #[serde(skip_serializing_if = "Option::is_none")]
    now: Option<Explanation>,
}

/// Fetches the explanation and prints it.
pub(crate) fn run(args: &ExplainArgs, context: &Context) -> Result<Exit, Failure> {
    let subject = args.subject()?;
    let reach = reach::Reach::open(&context.shared)?;
    let json = context.shared.json;
    let details = args.details || args.samples;
    let refused = match subject {
        Subject::Switchover(id) => {
            let path = format!("/v1/switchovers/{id}");
            let (record, refused) = block_on(reach.read::<SwitchoverRecord>(&path, args.stale))??;
            // Also fetch the group's current state, which often still shows the cause of the
            // switchover.
            let path = format!("/v1/explain/{}", record.group);
            // If the first request found no quorum, do not wait for one again.
            let stale = args.stale || refused.is_some();
            let now = block_on(reach.read::<Explanation>(&path, stale))?.ok();
            let now = now.map(|(explanation, _)| explanation);
            if json {
                print_json(&SwitchoverJson { record, now })?
            } else {
                if id == "last" {
                    print(&Trouble::of_cluster(&reach)?);
                }
                print(&current_problems(&reach, &record.group, Severity::Critical, stale));
                let text = if details { show::switchover } else { show::switchover_summary };
                print(&(text(&record) + &failed_checks_text(&record)));
                // Omit the switchover that was just printed.
                if let Some(now) = now.filter(|_| details).map(|now| without(now, &record.id)) {
                    print(&format!("\nThe group now:\n{}", show::explanation(&now, args.samples)));
                }
            }
            refused
        }
        Subject::Group(group) => {
            let path = format!("/v1/explain/{group}");
            let asked = block_on(reach.read::<Explanation>(&path, args.stale))?;
            let (explained, refused) = asked.map_err(|error| {
                let elsewhere = hint_for_id(group.as_str()).filter(|_| error.status() == Some(404));
                let Failure { exit, what, next } = Failure::from(error);
                Failure { exit, what, next: elsewhere.unwrap_or(next) }
            })?;
            if json {
                print_json(&explained)?
            } else {
                if refused.is_some() {
                    print(
                        "NO QUORUM: the cluster decides nothing, and no switchover is possible; this is the last state that \
                         one controller knew\n",
                    );
                }
                let stale = args.stale || refused.is_some();
                let problems =
                    current_problems(&reach, &explained.group.name, Severity::Notice, stale);
                print(&problems);
                print(&if details {
                    show::explanation(&explained, args.samples)
                } else {
                    show::explanation_summary(&explained, &problems)
                });
            }
            refused
        }
    };
    if !json && !details {
        print("\n--details shows the steps and votes, and all conditions\n");
    }
    refused.map_or(Ok(Exit::Done), Err)
}

/// Formats the current problems of the group, which are printed first.
fn current_problems(
    reach: &reach::Reach,
    group: &GroupName,
    least: Severity,
    stale: bool,
) -> String {
    let found = summary::fetch(reach, Scope::Group(group), stale);
    found.map(|it| show::summary::of_group(&it, group, least)).unwrap_or_default()
}

/// If `word` is the id of another kind of record, returns a hint that names the command for it.
fn hint_for_id(word: &str) -> Option<String> {
    let (what, command) = if word.parse::<DrillId>().is_ok() {
        ("a drill", format!("drill report {word}"))
    } else if word.parse::<ShiftId>().is_ok() {
        ("a shift", format!("shift status {word}"))
    } else if word.parse::<OutageId>().is_ok() {
        ("an outage", format!("report {word}"))
    } else if word.parse::<AskId>().is_ok() {
        ("an approval request", "pending --all".to_owned())
    } else if word.parse::<AlarmId>().is_ok() {
        ("an alarm", "alarms".to_owned())
    } else if word.parse::<EvacuationId>().is_ok() {
        ("an evacuation", "events".to_owned())
    } else {
        return None;
    };
    Some(format!("{word} looks like the id of {what}: `biplane {command}` shows it"))
}

fn without(mut explanation: Explanation, shown: &str) -> Explanation {
    explanation.last = explanation.last.filter(|last| last.id != shown);
    explanation
}

#[cfg(test)]
mod tests {
    use super::*;

    fn subject(word: &str, group: bool) -> Result<Subject, Failure> {
        let subject = word.to_owned();
        ExplainArgs { subject, group, stale: false, details: false, samples: false }.subject()
    }

    #[test]
    fn argument_is_parsed_as_switchover_or_group() {
        let shop = Subject::Group(GroupName::new("shop").unwrap());
        assert_eq!(subject("shop", false), Ok(shop));
        assert_eq!(subject("last", false), Ok(Subject::Switchover("last".to_owned())));
        assert_eq!(subject("s12-0", false), Ok(Subject::Switchover("s12-0".to_owned())));
    }

    #[test]
    fn group_flag_allows_a_group_named_last() {
        assert_eq!(subject("last", true), Ok(Subject::Group(GroupName::new("last").unwrap())));
    }

    #[test]
    fn other_ids_get_a_hint_to_the_right_command() {
        let reported = |word| hint_for_id(word).unwrap_or_default();
        assert!(reported("d12-0").contains("`biplane drill report d12-0`"));
        assert!(reported("g12-0").contains("`biplane shift status g12-0`"));
        assert!(reported("p12-0").contains("`biplane pending --all`"));
        assert!(reported("a12-0").contains("`biplane alarms`"));
        assert!(reported("v12-0").contains("`biplane events`"));
        assert_eq!(hint_for_id("shop"), None);
    }

    #[test]
    fn invalid_name_is_a_usage_error() {
        assert_eq!(subject("../etc", false).unwrap_err().exit, Exit::Usage);
    }
}
