//! One connection of the source to the standby. While responses wait, a copy begins before the last has arrived, so the
//! snapshot, the way and the standby's work overlap.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use biplane_model::MaxLoss;
use tokio::io::{ReadHalf, WriteHalf};
use tokio::time::{Instant, timeout, timeout_at};

use super::outgoing::{Failure, Outgoing};
use super::pool::{CopyId, Notes};
use super::send::{PROGRESS_AFTER, Route, Snapshot, progress_of};
use super::state::Status;
use super::wire::{self, Ending, Reply, Request, Stream, Transfer};
use super::{Files, locked, pace};

/// Maximum number of copies that the standby has yet to answer.
pub(super) const IN_TRANSIT: usize = 3;
/// Time between two signs of life on an idle connection.
const PING_EVERY: Duration = Duration::from_secs(1);

/// A connection to the standby, as it was welcomed.
pub(super) struct Link {
    pub(super) stream: Stream,
    /// The newest copy that both hosts have.
    pub(super) common: Option<CopyId>,
    /// The standby's newest copy.
    pub(super) newest: Option<CopyId>,
    /// The bytes of the interrupted copy that have arrived.
    pub(super) arrived: u64,
    /// Whether the next stream is to have no parent.
    pub(super) must_send_all: bool,
}

/// A copy that has begun.
struct Begun {
    outgoing: Outgoing,
    snapshot: Snapshot,
    at: Instant,
}

/// The copies on their way. They outlive a connection, so that a large one can go on over the next.
#[derive(Default)]
pub(super) struct Transit {
    /// The copy whose stream is being written.
    current: Option<Begun>,
    /// The copies before it that the standby has yet to answer, oldest first.
    unanswered: Mutex<VecDeque<Begun>>,
}

impl Transit {
    /// Keeps only the copy of which the standby has a part, if that can go on. Returns it, with the bytes that have arrived.
    pub(super) fn resume(&mut self, partial: Option<(CopyId, u64)>) -> Option<(CopyId, u64)> {
        let Self { current, unanswered } = std::mem::take(self);
        let (copy, arrived) = partial?;
        let mut all = std::mem::take(&mut *locked(&unanswered)).into_iter().chain(current);
        self.current =
            all.find(|it| it.outgoing.transfer.copy == copy && it.outgoing.reaches(arrived));
        self.current.as_ref().and(partial)
    }
}

impl Status {
    /// Returns the time at which the next copy begins, unless something changes before.
    fn next_copy_at(&self, unanswered: &VecDeque<Begun>) -> Option<Instant> {
        if !self.sending.is_wanted {
            return None;
        }
        let is_awaited =
            self.is_in_a_hurry() || (self.confirmations.need_snapshot() && self.is_synchronous());
        let Some(last) = unanswered.back() else {
            return Some(
                self.sending.rests_until.filter(|_| !is_awaited).unwrap_or_else(Instant::now),
            );
        };
        // Copies that follow each other closely would only queue on the standby.
        let step = self.sending.took? / IN_TRANSIT as u32;
        (is_awaited && unanswered.len() < IN_TRANSIT).then_some(last.at + step)
    }
}

/// The writing half of a link.
struct Sender<'a> {
    files: &'a Files,
    route: &'a Route,
    writer: WriteHalf<Stream>,
    unanswered: &'a Mutex<VecDeque<Begun>>,
    /// The copy on which the next builds. It may still be on its way.
    base: Option<CopyId>,
    must_send_all: bool,
    notes: Option<Notes>,
}

impl Sender<'_> {
    async fn run(
        mut self,
        current: &mut Option<Begun>,
        mut arrived: u64,
    ) -> Result<Infallible, Failure> {
        loop {
            if let Some(begun) = current {
                self.send(begun, std::mem::take(&mut arrived)).await?;
                locked(self.unanswered).extend(current.take());
            }
            while timeout(PING_EVERY, Self::await_turn(self.files, self.unanswered)).await.is_err()
            {
                if locked(self.unanswered).is_empty() {
                    wire::send(&mut self.writer, &Request::Ping)
                        .await
                        .map_err(Failure::Connection)?;
                }
            }
            *current = Some(self.begin().await?);
        }
    }

    async fn await_turn(files: &Files, unanswered: &Mutex<VecDeque<Begun>>) {
        let mut changes = files.changes.subscribe();
        loop {
            let due = files.status().next_copy_at(&locked(unanswered));
            // The sender of the changes lives as long as `files`.
            match due {
                Some(at) if at <= Instant::now() => return,
                Some(at) => _ = timeout_at(at, changes.changed()).await,
                None => _ = changes.changed().await,
            }
        }
    }

    async fn begin(&self) -> Result<Begun, Failure> {
        let (at, volume, base) = (Instant::now(), Arc::clone(&self.route.volume), self.base);
        let parent = base.filter(|_| !self.must_send_all);
        let taken = self.files.blocking(move |files| files.take_snapshot(&volume, base, parent));
        let (snapshot, transfer) = taken.await?;
        let volume = &self.route.volume;
        let outgoing = Outgoing::start(volume, &volume.pool.copy(&transfer.copy), transfer)?;
        Ok(Begun { outgoing, snapshot, at })
    }

    async fn send(&mut self, begun: &mut Begun, arrived: u64) -> Result<(), Failure> {
        let (Transfer { copy, bytes, .. }, at) = (begun.outgoing.transfer.clone(), begun.at);
        let files = self.files;
        let progress = |sent| {
            if at.elapsed() > PROGRESS_AFTER {
                let sending = &mut files.status().sending;
                (sending.failure, sending.progress) =
                    (None, Some(progress_of("sent", sent, bytes)));
            }
        };
        begun.outgoing.send_stream(&mut self.writer, arrived, progress).await?;
        let changes = &begun.outgoing.changes;
        let (volume, owners) = (Arc::clone(&self.route.volume), changes.owners.clone());
        let learned = files.blocking(move |_| {
            volume.pool.change(|it| it.notes.owners.learn(&owners, &it.mapping))?;
            Ok(volume.pool.read(|it| it.notes.clone()))
        });
        let notes = learned.await?;
        files.change(|it| it.reach.note_copy(changes.has_outward_link));
        let is_new = self.notes.replace(notes.clone()).is_none_or(|it| it != notes);
        let ending = Ending { notes: is_new.then_some(notes), touched: changes.touched() };
        let end = Request::End(Box::new(ending));
        wire::send(&mut self.writer, &end).await.map_err(Failure::Connection)?;
        (self.base, self.must_send_all) = (Some(copy), false);
        Ok(())
    }
}

impl Files {
    /// Sends copies until that fails.
    pub(super) async fn use_link(
        &self,
        route: &Route,
        link: Link,
        transit: &mut Transit,
    ) -> Failure {
        let Link { stream, common, newest, arrived, must_send_all } = link;
        let Transit { current, unanswered } = transit;
        let (reader, writer) = tokio::io::split(stream);
        let sender = Sender {
            files: self,
            route,
            writer,
            unanswered,
            base: common,
            must_send_all,
            notes: None,
        };
        // A refusal explains why a write fails.
        let Err(failure) = tokio::select! {
            biased;
            ended = self.read_replies(reader, unanswered, newest) => ended,
            ended = sender.run(current, arrived) => ended,
        };
        failure
    }

    /// Each reply names the standby's newest copy.
    async fn read_replies(
        &self,
        mut reader: ReadHalf<Stream>,
        unanswered: &Mutex<VecDeque<Begun>>,
        mut known: Option<CopyId>,
    ) -> Result<Infallible, Failure> {
        loop {
            let reply: Reply<Option<CopyId>> =
                wire::receive(&mut reader).await.map_err(Failure::Connection)?;
            let newest = reply.map_err(Failure::Ended)?;
            let arrived =
                locked(unanswered).pop_front_if(|it| Some(it.outgoing.transfer.copy) == newest);
            match arrived {
                Some(begun) => self.note_arrival(&begun),
                None if newest == known => self.status().sending.failure = None,
                None => {
                    return Err(Failure::Connection(io::Error::other("the standby has changed")));
                }
            }
            known = newest;
        }
    }

    fn note_arrival(&self, Begun { outgoing, snapshot, at }: &Begun) {
        self.change(|Status { sending, confirmations, entry, .. }| {
            let (took, max_loss) =
                (at.elapsed(), entry.as_ref().map_or(MaxLoss::None, |it| it.max_loss));
            confirmations.note_copied(snapshot.ticket);
            (sending.confirmed, sending.arrived) =
                (Some(snapshot.taken.copy), Some(snapshot.taken));
            sending.took = Some(took);
            sending.rests_until =
                Some(*at + pace::period(took, outgoing.changes.scattered, max_loss));
            (sending.failure, sending.progress) = (None, None);
        });
    }
}
