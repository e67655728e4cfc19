//! The state of a store that ends with the agent's process, and what the agent reads of it.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use biplane_model::{
    Concern, ConcernKind, DatabaseRole, DatabaseState, FilesAnswer, Fork, ServiceName,
};
use tokio::time::{Instant, timeout};

use super::confirm::Confirmations;
use super::pool::{CopyId, Record};
use super::reach::Reach;
use super::send::{Sending, Taken};
use super::volume::Volume;
use super::{Files, StoreEntry, sys};

/// Time without a word from the source after which a standby is no longer streaming.
const HEARD_WITHIN: Duration = Duration::from_secs(5);
/// Time for the proof that nothing has changed. After it, a copy is made instead.
const LOOK_WITHIN: Duration = Duration::from_millis(300);
/// A proof that takes longer has committed the writes of others on the same file system.
const IDLE_LOOK: Duration = Duration::from_millis(3);
/// The pause after such a proof, so that their disk is not worn.
const LOOK_PAUSE: Duration = Duration::from_millis(700);

/// Whether the application may write to this host's files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Writes {
    /// So a new process begins, because it may take over a running application.
    #[default]
    Open,
    /// The copy with this number is the first that begins after the last write.
    Closed(u64),
}

#[derive(Debug, Default)]
pub(super) enum Attachment {
    #[default]
    Unknown,
    /// The store has no volume on this host.
    None,
    Mounted(Arc<Volume>),
    Failed(String),
}

/// The task that has found some concerns, and will withdraw them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Topic {
    Listener,
    Upkeep,
    Room,
    Reach,
    Order(ServiceName),
}

#[derive(Debug, Default)]
pub(super) struct Status {
    pub(super) entry: Option<StoreEntry>,
    pub(super) attachment: Attachment,
    /// Whether this process has mounted the volume, rather than only read it.
    pub(super) is_attached: bool,
    pub(super) writes: Writes,
    /// Whether the agent has made this host the standby since it was last activated.
    pub(super) is_following: bool,
    /// The fork that an operator has let this host set aside.
    pub(super) permitted: Option<String>,
    pub(super) is_forked: bool,
    pub(super) sending: Sending,
    pub(super) confirmations: Confirmations,
    /// The last time at which a source has spoken to this standby.
    pub(super) heard_at: Option<Instant>,
    /// The progress of a long copy to this host, or why the last one failed.
    pub(super) receiving: Option<String>,
    /// The copy that a standby's directories show.
    pub(super) shown: Option<CopyId>,
    /// Whether files may lie beneath the mounts that are not in an original yet.
    pub(super) is_unsealed: bool,
    /// Why the directories did not move into a volume by themselves.
    pub(super) not_moved: Option<String>,
    /// Whether a copy to this host has just failed for lack of room.
    pub(super) lacks_room: bool,
    pub(super) unwritable: Option<String>,
    pub(super) reach: Reach,
    pub(super) concerns: BTreeMap<Topic, Vec<Concern>>,
    /// The answer to the order with this log index.
    pub(super) answer: Option<(u64, FilesAnswer)>,
    pub(super) has_stopped: bool,
}

fn history_name(history: u64) -> String {
    format!("{history:016x}")
}

impl Status {
    pub(super) const fn volume(&self) -> Option<&Arc<Volume>> {
        match &self.attachment {
            Attachment::Mounted(volume) => Some(volume),
            Attachment::Unknown | Attachment::None | Attachment::Failed(_) => None,
        }
    }

    /// Returns the volume, if the application's files are in its `live`.
    pub(super) fn source(&self) -> Option<&Arc<Volume>> {
        self.volume().filter(|it| it.pool.read(|it| it.is_source) && !it.inside().is_empty())
    }

    pub(super) fn is_active(&self) -> bool {
        self.entry.as_ref().is_some_and(|it| it.is_active)
    }

    /// Returns whether this host runs the application, or may at any moment.
    pub(super) fn is_serving(&self) -> bool {
        self.is_active() && self.writes == Writes::Open
    }

    pub(super) fn fails_to_copy(&self) -> bool {
        self.source().is_some() && !self.is_following && self.sending.failure.is_some()
    }

    fn fork_id(&self) -> Option<String> {
        self.source()?.pool.read(|it| it.history).map(history_name)
    }

    pub(super) fn may_rejoin(&self) -> bool {
        self.entry.as_ref().is_some_and(|it| it.rejoins) || self.permitted == self.fork_id()
    }

    pub(super) fn is_heard(&self) -> bool {
        self.is_following && self.heard_at.is_some_and(|it| it.elapsed() < HEARD_WITHIN)
    }
}

/// The position of a source, as far as it is known without asking the file system.
enum Known {
    Position(Option<u64>),
    /// That snapshot's number, if nothing has changed since.
    Unless(Taken),
}

impl Files {
    pub(super) async fn read_state(&self) -> DatabaseState {
        if matches!(self.status().attachment, Attachment::Unknown) {
            // The state then has the reason.
            let _ = self.blocking(Self::find).await;
        }
        let mut state = self.state_of(&self.status());
        let source = self.status().source().cloned();
        if let Some(volume) = source.filter(|_| state.role == DatabaseRole::Primary) {
            state.position = self.position(volume).await;
        }
        state
    }

    /// Returns a number whose copy has every write so far, and sees to it that this copy is made.
    async fn position(&self, volume: Arc<Volume>) -> Option<u64> {
        let known = {
            let status = self.status();
            let is_awaited = status.entry.as_ref().is_some_and(|it| it.is_awaited);
            let Sending { is_taking, is_wanted, quiet_since, look_at, .. } = status.sending;
            match quiet_since {
                _ if is_taking && !is_wanted => Known::Position(None),
                Some(_) if !is_wanted && !is_awaited && look_at > Some(Instant::now()) => {
                    Known::Position(None)
                }
                Some(taken) if !is_wanted => Known::Unless(taken),
                Some(_) | None => Known::Position(Some(status.sending.next)),
            }
        };
        let position = match known {
            Known::Position(None) => return None,
            Known::Position(Some(next)) => next,
            Known::Unless(taken) => {
                let look = self.blocking(move |files| files.is_unchanged(&volume, taken));
                if matches!(timeout(LOOK_WITHIN, look).await, Ok(Ok(true))) {
                    return Some(taken.copy.number);
                }
                taken.copy.number + 1
            }
        };
        self.change(|it| it.sending.is_wanted |= it.sending.next <= position);
        Some(position)
    }

    /// The sync also brings in the writes to mapped files. It costs no write if there are none.
    pub(super) fn is_unchanged(&self, volume: &Volume, since: Taken) -> io::Result<bool> {
        let began = Instant::now();
        volume.pool.sync()?;
        let is_unchanged = sys::subvolume(&volume.pool.live())?.changed_in == since.changed_in;
        self.status().sending.look_at = (began.elapsed() > IDLE_LOOK).then(|| began + LOOK_PAUSE);
        Ok(is_unchanged)
    }

    fn state_of(&self, status: &Status) -> DatabaseState {
        let mut concerns = Vec::from_iter(status.concerns.values().flatten().cloned());
        let mut state = match (&status.attachment, status.source()) {
            (Attachment::Unknown, _) => DatabaseState {
                note: Some("the volume is not mounted yet".to_owned()),
                ..DatabaseState::default()
            },
            (Attachment::Failed(why), _) => DatabaseState {
                note: Some(why.clone()),
                ..DatabaseState::of_role(DatabaseRole::Stopped)
            },
            (_, Some(volume)) => Self::state_of_source(status, volume.pool.read(|it| it.history)),
            (_, None) => self.state_of_other(status),
        };
        if state.role == DatabaseRole::Primary
            || (status.source().is_some() && !status.is_following)
        {
            concerns.extend(self.not_moved_in(status));
        }
        let has_diverged =
            |it: &Record| it.diverged.iter().any(|it| it.files.is_some() && it.needs_operator());
        if status.volume().is_some_and(|it| it.pool.read(has_diverged)) {
            let advice = format!("run `{}` there", self.settings.command("list"));
            concerns.push(Concern::new(
                ConcernKind::Warning,
                "files that only this host had are set aside",
                advice,
            ));
        }
        state.concerns = concerns;
        state
    }

    fn state_of_source(status: &Status, history: Option<u64>) -> DatabaseState {
        let Sending { failure, progress, .. } = &status.sending;
        let own = failure
            .as_ref()
            .map(|why| format!("the last copy failed: {why}"))
            .or_else(|| progress.clone());
        let (role, position) = match status.writes {
            Writes::Open => (DatabaseRole::Primary, None),
            Writes::Closed(_) if status.is_forked => (DatabaseRole::Forked, None),
            Writes::Closed(_) if status.is_heard() => (DatabaseRole::Rejoining, None),
            Writes::Closed(last) => (DatabaseRole::Stopped, Some(last)),
        };
        DatabaseState {
            role,
            position,
            history: history.map(history_name).unwrap_or_default(),
            synchronous: role == DatabaseRole::Primary && status.is_synchronous(),
            fork: status.fork_id().filter(|_| status.is_forked).map(|id| Fork {
                id,
                transactions: None,
                saved: None,
            }),
            note: if status.is_following { status.receiving.clone() } else { own },
            ..DatabaseState::default()
        }
    }

    fn state_of_other(&self, status: &Status) -> DatabaseState {
        let is_shown = |volume: &&Arc<Volume>| {
            self.settings.paths.iter().all(|it| volume.has_inside(&it.name))
        };
        let copy = status.volume().filter(is_shown).and_then(|it| Some((it, it.pool.newest()?)));
        let Some((volume, copy)) = copy else {
            // Without a volume, only the lease says which host has the real files.
            let is_plain = status.volume().is_none_or(|it| it.inside().is_empty());
            let role = match () {
                () if status.is_serving() && is_plain => DatabaseRole::Primary,
                () if status.is_following => DatabaseRole::Rejoining,
                () => DatabaseRole::Stopped,
            };
            let waits = || "it waits for its first copy".to_owned();
            let note = status.is_following.then(|| status.receiving.clone().unwrap_or_else(waits));
            let synchronous = role == DatabaseRole::Primary && status.is_synchronous();
            return DatabaseState { note, synchronous, ..DatabaseState::of_role(role) };
        };
        let fork = volume.pool.read(|record| {
            let left = record.left?;
            let kept = record.diverged.iter().find(|it| it.copy.history == left.history);
            // A path raises the alarm that asks for a decision.
            let saved = kept
                .filter(|it| it.needs_operator())
                .map(|it| volume.pool.copy(&it.copy).display().to_string());
            Some(Fork { id: history_name(left.history), transactions: left.files, saved })
        });
        DatabaseState {
            role: DatabaseRole::Standby,
            history: history_name(copy.history),
            position: Some(copy.number),
            streaming: status.is_heard(),
            fork,
            note: status.receiving.clone(),
            ..DatabaseState::default()
        }
    }

    fn not_moved_in(&self, status: &Status) -> Option<Concern> {
        let mut paths = self.settings.paths.iter();
        let path =
            paths.find(|it| status.volume().is_none_or(|volume| !volume.has_inside(&it.name)))?;
        let why = status.not_moved.as_ref().map(|why| format!(" ({why})")).unwrap_or_default();
        Some(Concern::new(
            ConcernKind::Loss,
            format!("{} is not in a volume, so it is not copied{why}", path.name),
            format!("on that host, run `{}`", self.settings.command("move-in")),
        ))
    }
}
