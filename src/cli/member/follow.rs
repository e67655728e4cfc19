//! Sends a membership request, and follows the replacement of a controller.

use std::time::Duration;

use biplane_api::client::{ApiError, ApiResponse};
use biplane_kernel::controller::MemberChanges;
use biplane_kernel::ledger::ReplacementStep;
use biplane_model::{MemberId, MemberName};
use serde::Serialize;

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::output::render;
use crate::{Context, print, print_json};

pub(super) const CHANGES: &str = "/v1/members/changes";
/// Interval at which the command line polls the replacement of a controller.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Number of consecutive polls of a replacement that may fail, for example during an election.
const MAX_FAILED_POLLS: u32 = 5;

/// The state of a replacement to wait for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ReplacementGoal {
    /// The new controller is a learner that has received the log.
    Learns,
    /// The new controller votes.
    Votes,
    /// The new controller has been removed after a cancellation.
    Gone,
}

pub(super) async fn changes(reach: &Reach) -> Result<MemberChanges, ApiError> {
    reach.client.get_json(CHANGES).await
}

pub(super) async fn request(
    reach: &Reach,
    path: &str,
    body: &(impl Serialize + Sync),
) -> Result<(), Failure> {
    match reach.client.post_json::<_, ()>(path, body, None).await {
        Ok(ApiResponse { .. }) => Ok(()),
        Err(ApiError::UnknownOutcome { why, .. }) => Err(unknown(&why)),
        Err(error) => Err(error.into()),
    }
}

fn unknown(why: &dyn std::fmt::Display) -> Failure {
    Failure {
        exit: Exit::Unknown,
        what: format!("{why}: the change may or may not go on"),
        next: "`biplane controller list` shows it".to_owned(),
    }
}

/// Polls a replacement until it reaches `aim`, and prints each change in what it is waiting for.
pub(super) async fn until(
    reach: &Reach,
    (name, id): (&MemberName, MemberId),
    aim: ReplacementGoal,
    context: &Context,
) -> Result<Exit, Failure> {
    let mut last_printed = String::new();
    let mut failed = 0;
    let (state, text) = loop {
        match changes(reach).await {
            Err(error) if failed == MAX_FAILED_POLLS => return Err(unknown(&error)),
            Err(_) => failed += 1,
            Ok(MemberChanges { replacement: Some(it), .. }) if it.id == id => {
                failed = 0;
                if aim == ReplacementGoal::Learns
                    && it.step == ReplacementStep::Learner
                    && it.has_log
                {
                    let next = format!("to give it its vote: biplane controller promote {name}");
                    break (
                        "learner",
                        format!(
                            "controller {name} (id {id}) has the log, and is held as a learner\n{next}"
                        ),
                    );
                }
                let line = format!("{}: {}", it.step.as_str(), it.waits_for);
                if line != last_printed && aim != ReplacementGoal::Gone && !context.shared.json {
                    print(&render::wrapped(&render::printable(&line), "  "));
                }
                last_printed = line;
            }
            Ok(changes) if !changes.retired.contains_key(&id) => {
                break (
                    "voter",
                    format!("controller {name} (id {id}) votes: the replacement is done"),
                );
            }
            Ok(_) if aim == ReplacementGoal::Gone => {
                break (
                    "cancelled",
                    format!(
                        "the replacement is cancelled: the files of {name} (id {id}) are of no use any more"
                    ),
                );
            }
            Ok(_) => {
                let what = format!("the replacement by controller {name} was cancelled");
                return Err(Failure::failed(what, "`biplane events` shows who cancelled it"));
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    };
    if context.shared.json {
        print_json(&serde_json::json!({ "name": name, "id": id, "state": state }))?;
    } else {
        print(&format!("{text}\n"));
    }
    Ok(Exit::Done)
}
