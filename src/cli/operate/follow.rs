//! Follows a running switchover, drill, shift or evacuation until it ends.

use std::time::{Duration, Instant};

use biplane_api::client::{ApiClient, ApiError};
use biplane_kernel::controller::SwitchoverRecord;
use serde::de::DeserializeOwned;

use crate::eprint_line;
use crate::exit::{Exit, Failure};

/// Interval at which the command line polls a running switchover. It feels immediate, and puts
/// little load on a controller.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The result of waiting for a switchover.
#[derive(Debug)]
pub(crate) enum WaitOutcome {
    /// The switchover ended in time.
    Yes(Box<SwitchoverRecord>),
    /// The switchover is still running, or no controller responds.
    NotYet,
}

/// Returns whether a switchover in this state makes no further progress.
pub(crate) fn is_final(state: &str) -> bool {
    matches!(state, "done" | "undone" | "stuck" | "overtaken")
}

/// Polls until the switchover ends, for at most `limit`, and passes every response to `tell`.
/// Transient errors are retried; only a refusal ends the wait early.
pub(crate) async fn until_ended(
    client: &ApiClient,
    id: &str,
    limit: Duration,
    mut on_progress: impl FnMut(&SwitchoverRecord),
) -> Result<WaitOutcome, Failure> {
    let path = format!("/v1/switchovers/{id}");
    let began = Instant::now();
    let mut has_printed = false;
    loop {
        match client.get_json::<SwitchoverRecord>(&path).await {
            Ok(record) => {
                on_progress(&record);
                if is_final(&record.state) {
                    return Ok(WaitOutcome::Yes(Box::new(record)));
                }
            }
            Err(error) if is_transient(&error) => {
                if !std::mem::replace(&mut has_printed, true) {
                    eprint_line(&format!(
                        "biplane: cannot follow {id} now ({error}); it continues as soon as a majority of the controllers is \
                         available"
                    ));
                }
            }
            Err(error) => return Err(error.into()),
        }
        if began.elapsed() >= limit {
            return Ok(WaitOutcome::NotYet);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Maximum time without a response while the command line follows a drill, shift or evacuation. It
/// leaves room for a leader election.
const UNREACHABLE_TIMEOUT: Duration = Duration::from_secs(60);

/// Describes a record to poll.
#[derive(Debug)]
pub(crate) struct PollTarget<'a> {
    /// The API path of the record.
    pub(crate) path: String,
    /// The kind and id of the record, as in "shift g120-0".
    pub(crate) what: String,
    /// The command that shows the record.
    pub(crate) shown_by: &'a str,
    /// The polling interval.
    pub(crate) every: Duration,
}

/// Polls a record and passes every response to `rests`, until that returns true because the record
/// has ended or waits for an operator.
pub(crate) async fn poll_until_settled<T: DeserializeOwned>(
    client: &ApiClient,
    PollTarget { path, what, shown_by, every }: PollTarget<'_>,
    mut rests: impl FnMut(&T) -> bool,
) -> Result<T, Failure> {
    let mut silent = Instant::now();
    loop {
        match client.get_json::<T>(&path).await {
            Ok(record) => {
                silent = Instant::now();
                if rests(&record) {
                    return Ok(record);
                }
            }
            Err(error) if is_transient(&error) && silent.elapsed() < UNREACHABLE_TIMEOUT => {}
            Err(error) if is_transient(&error) => {
                return Err(Failure {
                    exit: Exit::Unknown,
                    what: format!("cannot follow {what}: {error}"),
                    next: format!("it continues without this command; check it again: {shown_by}"),
                });
            }
            Err(error) => return Err(error.into()),
        }
        tokio::time::sleep(every).await;
    }
}

/// Returns whether a retry may succeed: no controller is reachable, or the response was a 5xx.
pub(crate) fn is_transient(error: &ApiError) -> bool {
    matches!(error, ApiError::Unreachable(_)) || error.status().is_some_and(|status| status >= 500)
}

#[cfg(test)]
mod tests {
    use biplane_api::{Problem, ProblemKind};

    use super::*;

    #[test]
    fn unavailable_cluster_is_transient_but_not_found_is_not() {
        let problem = |kind| ApiError::Problem(Box::new(Problem::new(kind, "", "")));
        assert!(is_transient(&ApiError::Unreachable(Vec::new())));
        assert!(is_transient(&problem(ProblemKind::Unavailable)));
        assert!(!is_transient(&problem(ProblemKind::NotFound)));
    }
}
