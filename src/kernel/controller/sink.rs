//! Collects the work that a controller's components produce: outputs for the runtime and commands
//! for the log.
//!
//! The *outbox* holds the commands that the leader has yet to hand to consensus, and a command's
//! *weight* is its approximate size.

use std::collections::VecDeque;
use std::time::Duration;

use biplane_model::{GroupName, MemberId};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::peer::PeerMessage;
use super::{Context, Effect, EffectId, EffectOrder, Event, Level, Output, Traffic, limits};
use crate::ledger::{Command, ConfigCommand, StandbyNews};

/// The location of the leader, to which commands must be sent.
#[derive(Clone, Copy, Debug)]
pub(crate) enum LeaderAt {
    Here,
    Member(MemberId),
    Unknown,
}

/// Outputs and commands, each in the order in which they were added.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Sink {
    #[serde(skip)]
    outputs: VecDeque<Output>,
    effects_ordered: u64,
    /// Commands that this leader has yet to hand to consensus.
    outbox: Vec<Command>,
    /// Total weight of the commands from observers and clients queued since the outbox was last
    /// empty.
    foreign_weight: usize,
    /// Whether the entry being applied was committed before this process started.
    replaying: bool,
    view_changed: bool,
}

impl Sink {
    pub(crate) fn push(&mut self, output: Output) {
        self.outputs.push_back(output);
    }

    pub(crate) const fn outputs(&mut self) -> &mut VecDeque<Output> {
        &mut self.outputs
    }

    pub(crate) fn is_drained(&self) -> bool {
        self.outputs.is_empty()
    }

    /// Logs an event. A restart does not repeat old events, except the configuration in force.
    pub(crate) fn event(
        &mut self,
        level: Level,
        kind: &'static str,
        group: Option<GroupName>,
        text: String,
    ) {
        if !self.replaying || kind == "config" {
            self.push(Output::Event(Event { level, kind, text, group }));
        }
    }

    pub(crate) const fn set_replaying(&mut self, replaying: bool) {
        self.replaying = replaying;
    }

    pub(crate) const fn is_replaying(&self) -> bool {
        self.replaying
    }

    /// Requests that a new snapshot of the state (`View`) be published at the end of the turn.
    pub(crate) const fn view_changed(&mut self) {
        self.view_changed = true;
    }

    pub(crate) fn take_view_changed(&mut self) -> bool {
        std::mem::take(&mut self.view_changed)
    }

    pub(crate) fn send(&mut self, to: MemberId, frame: Bytes) {
        self.push(Output::Send { to, frame, traffic: Traffic::Normal });
    }

    /// Sends to every other controller.
    pub(super) fn broadcast(&mut self, cx: &Context, message: &PeerMessage) {
        let frame = message.encode();
        cx.others().for_each(|to| self.send(to, frame.clone()));
    }

    /// Requests external work (an effect) from the runtime. Its result will carry the returned id.
    pub(crate) fn perform(&mut self, effect: Effect, timeout: Duration) -> EffectId {
        self.effects_ordered += 1;
        let id = EffectId(self.effects_ordered);
        self.push(Output::Perform(EffectOrder { id, effect, timeout }));
        id
    }

    /// Queues a command from an observer or client, or drops it if the outbox is full. The sender
    /// retries dropped commands.
    pub(crate) fn offer(&mut self, command: Command) {
        let weight = self.foreign_weight + weight_of(&command);
        if self.outbox.len() < limits::OUTBOX && weight <= limits::OUTBOX_WEIGHT {
            self.foreign_weight = weight;
            if let Command::Upgrade(upgrade) = &command {
                // Log `Raise`, which activates the new ruleset, first, so that an older controller
                // halts there instead of skipping an unknown command.
                self.outbox.push(Command::Raise { ruleset: upgrade.ruleset });
            }
            self.outbox.push(command);
        }
    }

    /// Queues one of the leader's own commands. These are never dropped, because they would not be
    /// resent. There are at most a few per group, since the leader remembers each proposal until it
    /// is applied.
    pub(crate) fn propose(&mut self, command: Command) {
        self.outbox.push(command);
    }

    /// Queues commands here or forwards them to the leader. Returns false if no leader is known.
    pub(crate) fn submit(&mut self, to: LeaderAt, commands: Vec<Command>) -> bool {
        match to {
            LeaderAt::Here => commands.into_iter().for_each(|command| self.offer(command)),
            LeaderAt::Member(leader) => {
                for message in PeerMessage::forward(&commands) {
                    self.send(leader, message.encode());
                }
            }
            LeaderAt::Unknown => return false,
        }
        true
    }

    pub(crate) fn commands(&self) -> &[Command] {
        &self.outbox
    }

    /// Removes and returns as many of the oldest commands as fit in one log entry.
    pub(crate) fn take_batch(&mut self) -> Vec<Command> {
        self.outbox.drain(..batch_len(&self.outbox)).collect()
    }

    /// Puts a batch that Raft did not accept back at the front of the outbox.
    pub(crate) fn put_back(&mut self, batch: Vec<Command>) {
        self.outbox.splice(..0, batch);
    }

    pub(crate) fn clear_commands(&mut self) {
        self.outbox.clear();
        self.foreign_weight = 0;
    }
}

/// Returns how many of the leading commands fit in one log entry.
pub(super) fn batch_len(commands: &[Command]) -> usize {
    let mut weight = 0;
    for (place, command) in commands.iter().enumerate() {
        if matches!(command, Command::Raise { .. }) {
            // `Raise` gets its own entry: later commands are applied under the new ruleset or not
            // at all.
            return place.max(1);
        }
        weight += weight_of(command);
        if weight > limits::ENTRY_WEIGHT && place > 0 {
            return place;
        }
    }
    commands.len()
}

/// Returns the approximate size of a command, as the number of services or groups that it mentions.
fn weight_of(command: &Command) -> usize {
    match command {
        Command::Report { states, .. } | Command::Ballot { states, .. } => states.len(),
        Command::Faults { faults, .. } => faults.iter().map(|it| it.services.len()).sum(),
        Command::Question { groups, .. } | Command::Freeze { groups, .. } => groups.len(),
        Command::Decide { moves, .. } | Command::Ask { moves, .. } => moves.len(),
        Command::Alarms { raised, cleared } => raised.len() + cleared.len(),
        Command::Register { groups, after, .. } => 4 + groups.len() + after.len(),
        Command::Started { acts, unwell, processes, .. } => {
            4 + acts.len() + unwell.len() + 8 * processes.len()
        }
        Command::Return { fences, after, resigns, .. } => {
            4 + fences.len() + after.len() + resigns.len()
        }
        Command::Standby(StandbyNews::Peaks(groups)) => 4 + groups.len(),
        Command::Standby(StandbyNews::Carried { load, .. }) => 4 + load.per_minute.len(),
        Command::Standby(StandbyNews::Seen { pages, crossings, .. }) => {
            4 + crossings.len() + pages.values().map(|pages| pages.len()).sum::<usize>()
        }
        Command::Database { stores, .. } => 32 + 16 * stores.len(),
        Command::ForgetSeats { seats, .. } => seats.len(),
        Command::AskDevice { fences, .. }
        | Command::Confirm { fences, .. }
        | Command::DeviceFailed { fences, .. } => 4 + fences.len(),
        Command::Configure(cluster) => cluster.services.len() + cluster.groups.len(),
        Command::Reconfigure(ConfigCommand { cluster, text, .. }) => {
            cluster.services.len() + cluster.groups.len() + text.len() / TEXT_PER_SERVICE
        }
        Command::Members(command) => command.file().map_or(4, |file| {
            file.cluster.services.len()
                + file.cluster.groups.len()
                + file.text.len() / TEXT_PER_SERVICE
        }),
        Command::ConfigText { text, .. } => text.len() / TEXT_PER_SERVICE,
        Command::Tick {}
        | Command::Slow { .. }
        | Command::Token { .. }
        | Command::AskOver { .. }
        | Command::Answer { .. }
        | Command::Acknowledge { .. }
        | Command::Notified { .. }
        | Command::LoginsFailed { .. }
        | Command::Raise { .. }
        | Command::Upgrade(_)
        | Command::Rejoin { .. }
        | Command::Order { .. }
        | Command::RemoveHolder { .. }
        | Command::RemoveGateway { .. }
        | Command::Outrank { .. }
        | Command::Certify { .. }
        | Command::Dissolve { .. }
        | Command::ObserverLost { .. }
        | Command::Switch(_)
        | Command::Propose(_)
        | Command::Intervene(_)
        | Command::Drill(_)
        | Command::AbortDrill { .. }
        | Command::Shift(_)
        | Command::Evacuate(_)
        | Command::SiteDrill(_)
        | Command::Standby(_)
        | Command::AbortEvacuation(_)
        | Command::Compared { .. }
        | Command::Steer(_)
        | Command::HookEnded { .. }
        | Command::WakeEnded { .. }
        | Command::Scheduled { .. }
        | Command::FreezeWindow { .. }
        | Command::RewindTime { .. }
        | Command::Lag { .. }
        | Command::UsersFail { .. }
        | Command::Impact { .. }
        | Command::TrialFailed { .. }
        | Command::WayIn { .. }
        | Command::Withdraw { .. }
        | Command::HoldUsers { .. }
        | Command::Relieve(_)
        | Command::Lost { .. }
        | Command::CutShort { .. }
        | Command::JourneyCalled { .. }
        | Command::Advance { .. }
        | Command::Work { .. }
        | Command::Drain { .. } => 4,
    }
}

/// Number of bytes of configuration text that count as one service when a command's size is
/// estimated.
const TEXT_PER_SERVICE: usize = 100;

#[cfg(test)]
mod tests {
    use biplane_model::{Incarnation, ServiceName, StatePair};

    use super::*;

    fn report(services: usize) -> Command {
        let name = |at: usize| ServiceName::new(&format!("s{at}")).expect("a good name");
        Command::Report {
            observer: MemberId(2),
            incarnation: Incarnation(1),
            seq: 1,
            isolated: false,
            states: (0..services).map(|at| (name(at), StatePair::default())).collect(),
        }
    }

    #[test]
    fn full_outbox_still_accepts_leaders_own_commands() {
        let mut out = Sink::default();
        for _ in 0..=limits::OUTBOX {
            out.offer(Command::Tick {});
        }
        assert_eq!(out.commands().len(), limits::OUTBOX);
        out.propose(Command::Tick {});
        assert_eq!(out.commands().len(), limits::OUTBOX + 1);
    }

    #[test]
    fn outbox_bounds_total_weight_of_offered_commands() {
        let most = report(limits::OUTBOX_WEIGHT / 4);
        let mut out = Sink::default();
        for _ in 0..4 {
            out.offer(most.clone());
        }
        assert_eq!(out.commands().len(), 4, "up to the limit");
        out.offer(report(1));
        assert_eq!(out.commands().len(), 4, "one beyond it");
        out.propose(report(1));
        assert_eq!(out.commands().len(), 5, "its own it keeps");
    }

    #[test]
    fn entry_weight_is_bounded_and_oversized_command_goes_alone() {
        let half = limits::ENTRY_WEIGHT / 2;
        assert_eq!(batch_len(&[report(half), report(half)]), 2);
        assert_eq!(batch_len(&[report(half), report(half + 1)]), 1);
        assert_eq!(batch_len(&[report(2 * limits::ENTRY_WEIGHT), report(1)]), 1);
    }
}
