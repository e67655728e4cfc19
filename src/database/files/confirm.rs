//! Tells gateways when the standby has the writes behind a response. That makes files synchronous for their users.
//!
//! Each waiting response gets the next *ticket*. A snapshot covers all tickets that were given before it began, so any
//! number of responses share one.

use std::time::Duration;

use biplane_model::MaxLoss;
use tokio::time::{Instant, sleep, timeout};

use super::Files;
use super::state::{Status, Writes};
use crate::engine::EngineError;

/// Time for which a response still waits once the application has been stopped. A host that is cut off gets no answer.
const LAST_COPY_WITHIN: Duration = Duration::from_secs(2);
/// Time between two looks at what wakes no task, such as a full volume.
const LOOK_EVERY: Duration = Duration::from_millis(200);
const STOPPED: &str = "the application was stopped before the standby had its files";

/// The responses that wait for a copy.
#[derive(Debug, Default)]
pub(super) struct Confirmations {
    /// Whether responses wait, once a step has said so.
    pub(super) waits: Option<bool>,
    /// The last time at which this process made the files the application's.
    pub(super) activated_at: Option<Instant>,
    /// Whether a gateway has asked this process.
    pub(super) were_asked_for: bool,
    /// The last ticket that was given, the last that a snapshot covers, and the last that the standby has.
    given: u64,
    taken: u64,
    copied: u64,
}

impl Confirmations {
    /// Returns whether a response waits for a snapshot that has not begun.
    pub(super) const fn need_snapshot(&self) -> bool {
        self.given > self.taken
    }

    /// Returns the last ticket that a snapshot covers if it begins now.
    pub(super) const fn begin_snapshot(&mut self) -> u64 {
        self.taken = self.given;
        self.given
    }

    pub(super) fn note_copied(&mut self, ticket: u64) {
        self.copied = self.copied.max(ticket);
    }

    /// Lets the responses whose copy has failed wait for another.
    pub(super) const fn begin_again(&mut self) {
        self.taken = self.copied;
    }
}

impl Status {
    /// A new process waits, because the log may rely on its predecessor's guarantee.
    pub(super) fn is_synchronous(&self) -> bool {
        let may_lose = self.entry.as_ref().is_some_and(|it| it.max_loss != MaxLoss::None);
        self.confirmations.waits.unwrap_or(!may_lose)
    }

    /// Behind a volume that can make no copy, the database would lag, and so end the guarantee that a failover needs.
    pub(super) fn holds_commits(&self) -> bool {
        let is_broken = self.unwritable.is_some() && (self.fails_to_copy() || !self.is_attached);
        // A new process has yet to find its volume.
        let will_copy = !self.is_attached || self.route().is_some();
        self.is_synchronous() && will_copy && !is_broken
    }

    /// Returns `None` while the response must wait.
    fn verdict(&self, ticket: u64, answered_at: Instant) -> Option<Result<(), &'static str>> {
        // A power loss or a failover may have taken the write, and no later copy would show that.
        if self.is_following || self.confirmations.activated_at > Some(answered_at) {
            return Some(Err("the application has moved or restarted since it answered"));
        }
        if self.confirmations.copied >= ticket {
            return Some(Ok(()));
        }
        match self.writes {
            _ if self.is_synchronous() => None,
            Writes::Open => Some(Ok(())),
            Writes::Closed(_) => Some(Err(STOPPED)),
        }
    }
}

impl Files {
    fn take_ticket(&self) -> u64 {
        let (ticket, is_first) = {
            let mut status = self.status();
            let is_first = !status.confirmations.need_snapshot();
            status.confirmations.given += 1;
            (status.confirmations.given, is_first)
        };
        // A change wakes all that wait.
        if is_first {
            self.change(|it| it.sending.is_wanted |= it.confirmations.need_snapshot());
        }
        ticket
    }

    /// Like `confirm`, for a database's commits. Most follow no write to a file, and then need no snapshot.
    pub(super) async fn await_copy(&self) {
        let (volume, on_standby) = {
            let status = self.status();
            if !status.holds_commits() {
                return;
            }
            // While others wait for a copy, a look would only delay theirs.
            let is_idle = status.confirmations.copied >= status.confirmations.given;
            (status.source().cloned(), status.sending.on_standby().filter(|_| is_idle))
        };
        if let Some((volume, taken)) = volume.zip(on_standby)
            && let Ok(true) = self.blocking(move |files| files.is_unchanged(&volume, taken)).await
        {
            return;
        }
        let ticket = self.take_ticket();
        let may_pass =
            |it: &Status| (it.confirmations.copied >= ticket || !it.holds_commits()).then_some(());
        while timeout(LOOK_EVERY, self.until(may_pass)).await.is_err() {}
    }

    /// Waits until a failover would keep all that was written before this call, or until no failover may rely on the
    /// standby. The application has answered at `answered_at`.
    pub async fn confirm(&self, answered_at: Instant) -> Result<(), EngineError> {
        self.status().confirmations.were_asked_for = true;
        let ticket = self.take_ticket();
        let gives_up = async {
            self.until(|it| (it.writes != Writes::Open).then_some(())).await;
            sleep(LAST_COPY_WITHIN).await;
        };
        let verdict = tokio::select! {
            verdict = self.until(|it| it.verdict(ticket, answered_at)) => verdict,
            () = gives_up => Err(STOPPED),
        };
        verdict.map_err(|why| EngineError(why.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ticket(status: &mut Status) -> u64 {
        status.confirmations.given += 1;
        status.confirmations.given
    }

    #[test]
    fn only_a_snapshot_that_began_after_the_answer_releases_it() {
        let (mut status, now) = (Status::default(), Instant::now());
        let (first, second) = (ticket(&mut status), ticket(&mut status));
        let covered = status.confirmations.begin_snapshot();
        let late = ticket(&mut status);
        assert_eq!(status.verdict(first, now), None);
        status.confirmations.note_copied(covered);
        let verdicts = [first, second, late].map(|it| status.verdict(it, now));
        assert_eq!(verdicts, [Some(Ok(())), Some(Ok(())), None]);
        assert!(status.confirmations.need_snapshot());
    }

    #[test]
    fn withdrawal_releases_responses_only_while_the_application_runs() {
        let (mut status, now) = (Status::default(), Instant::now());
        let waiting = ticket(&mut status);
        status.confirmations.waits = Some(false);
        assert_eq!(status.verdict(waiting, now), Some(Ok(())));
        status.writes = Writes::Closed(1);
        assert!(status.verdict(waiting, now).unwrap().is_err());
    }

    #[test]
    fn answer_from_before_an_activation_is_never_confirmed() {
        let (mut status, now) = (Status::default(), Instant::now());
        let waiting = ticket(&mut status);
        status.confirmations.activated_at = Some(now + Duration::from_secs(1));
        status.confirmations.note_copied(waiting);
        assert!(status.verdict(waiting, now).unwrap().is_err());
    }
}
