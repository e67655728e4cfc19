//! The source's side: it sends a snapshot whenever something has changed, and one more after its last write.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use biplane_model::Address;
use indicatif::HumanBytes;
use tokio::time::{Instant, sleep, timeout};

use super::link::{Link, Transit};
use super::outgoing::Failure;
use super::pool::{self, CopyId};
use super::roles::new_history;
use super::state::{Status, Writes};
use super::sys::{self, Access};
use super::volume::Volume;
use super::wire::{self, Purpose, Reply, Transfer, Welcome};
use super::{Files, deep, locked, staging};

/// Delay before the standby is asked again.
const RETRY: Duration = Duration::from_millis(200);
/// The longest delay after copies that have failed. It doubles with each, so that no link is filled in vain.
const RETRY_MAX: Duration = Duration::from_secs(30);
/// After this many streams in a row that Btrfs could not make or apply, the next builds on no parent.
const BROKEN_STREAMS: u32 = 3;
/// The word by which the error of such a stream is recognised.
const BROKEN_STREAM: &str = "ERROR";
/// A copy shows its progress after this time.
pub(super) const PROGRESS_AFTER: Duration = Duration::from_secs(2);
/// Time for which a host that shuts down keeps trying a last copy that fails.
const LAST_COPY_PATIENCE: Duration = Duration::from_secs(3);

/// A snapshot of `live`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Taken {
    pub(super) copy: CopyId,
    /// The last transaction that had changed `live`.
    pub(super) changed_in: u64,
}

/// The state of a source's copies.
#[derive(Debug, Default)]
pub(super) struct Sending {
    /// The number of the next snapshot.
    pub(super) next: u64,
    /// Whether `next` has been given as a position, so that its copy must be made.
    pub(super) is_wanted: bool,
    pub(super) is_taking: bool,
    pub(super) last: Option<Taken>,
    /// `last`, if it has found no change. While the application writes, a proof would only cost another commit.
    pub(super) quiet_since: Option<Taken>,
    /// The earliest time for the next proof.
    pub(super) look_at: Option<Instant>,
    /// The newest copy that the standby is known to have.
    pub(super) confirmed: Option<CopyId>,
    /// The last snapshot whose arrival the standby has answered.
    pub(super) arrived: Option<Taken>,
    pub(super) took: Option<Duration>,
    /// The earliest time for a copy that nobody waits for.
    pub(super) rests_until: Option<Instant>,
    pub(super) failure: Option<String>,
    pub(super) progress: Option<String>,
    pub(super) deep: Deep,
    /// Counting this up ends a run of `btrfs send`, whose snapshots cannot be deleted meanwhile.
    pub(super) round: u64,
}

/// The directories that are too deep for the stream.
#[derive(Clone, Debug)]
pub(super) enum Deep {
    Known(Vec<PathBuf>),
    /// A copy has met one, so the next searches for them.
    Unknown,
}

impl Default for Deep {
    fn default() -> Self {
        Self::Known(Vec::new())
    }
}

impl Sending {
    /// Returns the snapshot that the standby is known to have as its newest.
    pub(super) fn on_standby(&self) -> Option<Taken> {
        self.arrived.filter(|it| Some(it.copy) == self.confirmed)
    }
}

impl From<u64> for Sending {
    fn from(next: u64) -> Self {
        Self { next, is_wanted: true, ..Self::default() }
    }
}

/// A snapshot for the standby.
#[derive(Clone, Copy, Debug)]
pub(super) struct Snapshot {
    pub(super) taken: Taken,
    /// The last of the waiting responses whose writes it has.
    pub(super) ticket: u64,
}

/// Where a source sends its copies.
#[derive(Clone)]
pub(super) struct Route {
    pub(super) volume: Arc<Volume>,
    standby: Address,
    history: Option<u64>,
    round: u64,
}

impl Status {
    /// Returns the id for the source's next snapshot. The caller holds `changing`.
    pub(super) fn next_copy(&mut self, volume: &Volume) -> CopyId {
        let history = volume.pool.read(|it| it.history).unwrap_or_default();
        let number = self.sending.next;
        (self.sending.next, self.sending.quiet_since) = (number + 1, None);
        CopyId { time: super::now().0, history, number }
    }

    pub(super) fn route(&self) -> Option<Route> {
        let entry = self
            .entry
            .as_ref()
            .filter(|it| it.is_adopted && self.is_attached && !self.is_following)?;
        let volume = Arc::clone(self.source()?);
        Some(Route {
            history: volume.pool.read(|it| it.history),
            volume,
            standby: entry.other.clone(),
            round: self.sending.round,
        })
    }

    pub(super) fn is_in_a_hurry(&self) -> bool {
        self.writes != Writes::Open || self.entry.as_ref().is_some_and(|it| it.is_awaited)
    }

    pub(super) fn owes_last_copy(&self) -> bool {
        let Writes::Closed(last) = self.writes else { return false };
        self.route().is_some_and(|route| {
            self.sending
                .confirmed
                .is_none_or(|it| Some(it.history) != route.history || it.number < last)
        })
    }
}

/// Returns the newest of this host's copies that the other host has too.
pub(super) fn newest_common(volume: &Volume, welcome: &Welcome) -> Option<CopyId> {
    let own = volume.pool.copies();
    let common = welcome.copies.iter().filter(|it| own.contains(it));
    common.max_by_key(|it| (Some(**it) == welcome.newest, it.time)).copied()
}

impl Files {
    /// Runs until the future is dropped.
    pub(super) async fn keep_sending(&self) {
        loop {
            let route = self.until(Status::route).await;
            let has_changed = |status: &Status| {
                let is_same = |it: Route| {
                    it.history == route.history
                        && it.standby == route.standby
                        && it.round == route.round
                };
                (!status.route().is_some_and(is_same)).then_some(())
            };
            tokio::select! {
                () = self.until(has_changed) => {}
                () = self.keep_sending_to(&route) => {}
            }
        }
    }

    /// Waits until the standby has the last write of a source that has stopped, unless it cannot get it.
    pub async fn await_last_copy(&self) {
        let began = Instant::now();
        while self.status().owes_last_copy() {
            if self.status().sending.failure.is_some() && began.elapsed() > LAST_COPY_PATIENCE {
                return;
            }
            sleep(RETRY / 4).await;
        }
    }

    async fn keep_sending_to(&self, route: &Route) {
        let (mut transit, mut pause, mut broken) = (Transit::default(), RETRY, 0);
        loop {
            let confirmed = self.status().sending.confirmed;
            let (why, has_ended) = match self.connect(route, &mut transit).await {
                Err(why) => (why, false),
                Ok(mut link) => {
                    link.must_send_all = broken >= BROKEN_STREAMS;
                    let failure = self.use_link(route, link, &mut transit).await;
                    if matches!(failure, Failure::LongPath) {
                        self.status().sending.deep = Deep::Unknown;
                    }
                    broken = match &failure {
                        _ if self.status().sending.confirmed != confirmed => 0,
                        Failure::Ended(why) if why.contains(BROKEN_STREAM) => broken + 1,
                        Failure::Ended(_) => 0,
                        Failure::Inflated => BROKEN_STREAMS,
                        Failure::Connection(_) | Failure::LongPath => broken,
                    };
                    let has_ended = !matches!(failure, Failure::Connection(_));
                    if has_ended {
                        transit = Transit::default();
                        self.status().sending.is_wanted = true;
                    }
                    (failure.to_string(), has_ended)
                }
            };
            let is_in_a_hurry = {
                let mut status = self.status();
                if status.sending.failure.replace(why.clone()).is_none() {
                    tracing::info!("the files were not copied: {why}; trying again");
                }
                status.sending.progress = None;
                if status.sending.confirmed != confirmed {
                    pause = RETRY;
                }
                status.is_in_a_hurry()
            };
            if !has_ended {
                sleep(RETRY).await;
                continue;
            }
            pause = (pause * 2).min(RETRY_MAX);
            // A move that begins gets an attempt at once.
            let _ = timeout(
                pause,
                self.until(|it| (it.is_in_a_hurry() && !is_in_a_hurry).then_some(())),
            )
            .await;
        }
    }

    /// Gives up the copies in transit that cannot go on.
    async fn connect(&self, route: &Route, transit: &mut Transit) -> Reply<Link> {
        let (stream, welcome) = wire::greet(&self.settings, &route.standby).await?;
        if let Some(why) = welcome.refusal {
            return Err(why);
        }
        let next = self.status().sending.next;
        if welcome.newest.is_some_and(|it| Some(it.history) == route.history && it.number >= next) {
            // This host's disk was set back, so its numbers no longer mean what the standby's do.
            let volume = Arc::clone(&route.volume);
            let renamed =
                self.blocking(move |_| volume.pool.change(|it| it.history = Some(new_history())));
            renamed.await.map_err(|error| error.to_string())?;
            self.begin_sending();
            return Err("the standby has later copies than this host has made".to_owned());
        }
        let (resumed, arrived) = transit.resume(welcome.partial).unzip();
        let (common, newest) = (newest_common(&route.volume, &welcome), welcome.newest);
        let Status { sending, confirmations, .. } = &mut *self.status();
        confirmations.begin_again();
        sending.is_wanted |= confirmations.need_snapshot()
            || sending.last.is_none_or(|it| Some(it.copy) != resumed.or(newest));
        sending.confirmed = common.filter(|it| Some(*it) == newest);
        sending.rests_until = None;
        Ok(Link { stream, common, newest, arrived: arrived.unwrap_or(0), must_send_all: false })
    }

    pub(super) fn take_snapshot(
        &self,
        volume: &Volume,
        base: Option<CopyId>,
        parent: Option<CopyId>,
    ) -> io::Result<(Snapshot, Transfer)> {
        let _changing = locked(&self.changing);
        if !volume.pool.read(|it| it.is_source) {
            return Err(io::Error::other("this host has become the standby"));
        }
        // One step takes the number and the wish, so a fence gets either this snapshot or another.
        let (copy, ticket) = self.change(|status| {
            let copy = status.next_copy(volume);
            (status.sending.is_taking, status.sending.is_wanted) = (true, false);
            (copy, status.confirmations.begin_snapshot())
        });
        let taken = self.snapshot_live(volume, copy).map(|changed_in| Taken { copy, changed_in });
        self.change(|Status { sending, confirmations, .. }| {
            sending.is_taking = false;
            let Ok(taken) = taken else { return };
            let before = sending.last.replace(taken);
            sending.quiet_since =
                before.is_some_and(|it| it.changed_in == taken.changed_in).then_some(taken);
            // A request that has changed nothing need not wait for the standby.
            if sending.on_standby().is_some_and(|it| it.changed_in == taken.changed_in) {
                confirmations.note_copied(ticket);
            }
        });
        let snapshot = Snapshot { taken: taken?, ticket };
        let parent = parent.filter(|it| volume.pool.copies().contains(it));
        let bytes = if parent.is_some() { 0 } else { self.size_of_live(volume)? };
        Ok((snapshot, Transfer { copy, base, parent, bytes, purpose: Purpose::Copy }))
    }

    /// Takes a snapshot that `btrfs send` can read, and returns the last transaction that had changed `live`.
    pub(super) fn snapshot_live(&self, volume: &Volume, copy: CopyId) -> io::Result<u64> {
        let pool = &volume.pool;
        let known = match self.status().sending.deep.clone() {
            Deep::Known(places) => Some(places),
            Deep::Unknown => None,
        };
        let staged = self.staged(volume);
        let is_flat = known.as_ref().is_some_and(Vec::is_empty);
        if is_flat && staged.is_empty() {
            pool.take(copy, &pool.live())?;
            return Ok(sys::subvolume(&pool.copy(&copy))?.changed_in);
        }
        let folded = pool.work("folded");
        pool::destroy(&folded)?;
        if !is_flat {
            deep::prepare(&pool.live())?;
        }
        sys::snapshot(&pool.live(), &folded, Access::Writable)?;
        let changed_in = sys::subvolume(&folded)?.changed_in;
        staging::empty(&folded, &staged);
        if !is_flat {
            let places = deep::fold(&folded, known)?;
            self.status().sending.deep = Deep::Known(places);
        }
        pool.take(copy, &folded)?;
        pool::destroy(&folded)?;
        Ok(changed_in)
    }
}

/// Describes a long copy. Only a first copy has a known size.
pub(super) fn progress_of(verb: &str, bytes: u64, of: u64) -> String {
    if of == 0 {
        return format!("{} of a large copy {verb}", HumanBytes(bytes));
    }
    format!("first copy: {} of about {} {verb}", HumanBytes(bytes), HumanBytes(of.max(bytes)))
}
