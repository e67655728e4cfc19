//! Follows a running switchover, drill, shift or evacuation until it ends.

use std::time::{Duration, Instant};

use biplane_edge::api::client::{ApiClient, ApiError};
use biplane_kernel::controller::SwitchoverRecord;
use serde::de::DeserializeOwned;

use super::exit::{Exit, Failure};
use super::say;

/// Time between two requests: short for a person, and no load for a controller.
const EVERY: Duration = Duration::from_millis(50);

/// Whether it ended in time.
#[derive(Debug)]
pub(super) enum Ended {
    /// It did.
    Yes(Box<SwitchoverRecord>),
    /// It still runs, or no controller responds.
    NotYet,
}

/// Whether nothing more happens in this state.
pub(super) fn is_final(state: &str) -> bool {
    matches!(state, "done" | "undone" | "stuck" | "overtaken")
}

/// Polls until the switchover ends, for `limit` at most; every answer goes to `tell`. Controllers may come and
/// go meanwhile: only a refusal ends it early.
pub(super) async fn until_ended(
    client: &ApiClient,
    id: &str,
    limit: Duration,
    mut tell: impl FnMut(&SwitchoverRecord),
) -> Result<Ended, Failure> {
    let path = format!("/v1/switchovers/{id}");
    let began = Instant::now();
    let mut told = false;
    loop {
        match client.get_json::<SwitchoverRecord>(&path).await {
            Ok(record) => {
                tell(&record);
                if is_final(&record.state) {
                    return Ok(Ended::Yes(Box::new(record)));
                }
            }
            Err(error) if passes(&error) => {
                if !std::mem::replace(&mut told, true) {
                    say(&format!(
                        "biplane: cannot follow {id} now ({error}); it continues as soon as a majority of the controllers is \
                         available"
                    ));
                }
            }
            Err(error) => return Err(error.into()),
        }
        if began.elapsed() >= limit {
            return Ok(Ended::NotYet);
        }
        tokio::time::sleep(EVERY).await;
    }
}

/// The longest time without an answer while a record is followed: an election may be running.
const PATIENCE: Duration = Duration::from_secs(60);

/// A record that is followed.
#[derive(Debug)]
pub(super) struct Followed<'a> {
    /// Where it is read.
    pub(super) path: String,
    /// Its kind and id, as in "shift g120-0".
    pub(super) what: String,
    /// The command that shows it.
    pub(super) shown_by: &'a str,
    /// Time between two requests.
    pub(super) every: Duration,
}

/// Polls until `rests`, which gets every answer, returns true: nothing more happens without a person.
pub(super) async fn until_it_rests<T: DeserializeOwned>(
    client: &ApiClient,
    Followed { path, what, shown_by, every }: Followed<'_>,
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
            Err(error) if passes(&error) && silent.elapsed() < PATIENCE => {}
            Err(error) if passes(&error) => {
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

/// Whether another try may succeed: no controller responds, or none can answer at the moment.
pub(super) fn passes(error: &ApiError) -> bool {
    matches!(error, ApiError::Unreachable(_)) || error.status().is_some_and(|status| status >= 500)
}

#[cfg(test)]
mod tests {
    use biplane_edge::api::{Problem, ProblemKind};

    use super::*;

    #[test]
    fn a_cluster_that_elects_a_leader_is_waited_for_and_a_refusal_is_not() {
        let problem = |kind| ApiError::Problem(Box::new(Problem::new(kind, "", "")));
        assert!(passes(&ApiError::Unreachable(Vec::new())));
        assert!(passes(&problem(ProblemKind::Unavailable)));
        assert!(!passes(&problem(ProblemKind::NotFound)));
    }
}
