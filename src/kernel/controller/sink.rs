//! Where the parts of a controller put what they want done: outputs for the shell, and commands for the log.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::peer::PeerMessage;
use super::{Context, Effect, EffectId, EffectOrder, Event, Level, Output, Traffic, limits};
use crate::domain::{GroupName, MemberId};
use crate::ledger::{Command, ConfigCommand};

/// Where commands have to go to be logged.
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
    /// The weight of others' commands since the outbox was last empty.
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

    /// Asks for a new view to be published at the end of the turn.
    pub(crate) const fn view_changed(&mut self) {
        self.view_changed = true;
    }

    pub(crate) fn take_view_changed(&mut self) -> bool {
        std::mem::take(&mut self.view_changed)
    }

    pub(crate) fn send(&mut self, to: MemberId, frame: Bytes) {
        self.push(Output::Send { to, frame, traffic: Traffic::Normal });
    }

    /// Sends to every other member.
    pub(super) fn broadcast(&mut self, cx: &Context, message: &PeerMessage) {
        let frame = message.encode();
        cx.others().for_each(|to| self.send(to, frame.clone()));
    }

    /// Orders an effect. Its receipt will carry the returned id.
    pub(crate) fn perform(&mut self, effect: Effect, timeout: Duration) -> EffectId {
        self.effects_ordered += 1;
        let id = EffectId(self.effects_ordered);
        self.push(Output::Perform(EffectOrder { id, effect, timeout }));
        id
    }

    /// Takes a command of an observer or a client, who sends it again if it is dropped.
    pub(crate) fn offer(&mut self, command: Command) {
        let weight = self.foreign_weight + weight_of(&command);
        if self.outbox.len() < limits::OUTBOX && weight <= limits::OUTBOX_WEIGHT {
            self.foreign_weight = weight;
            if let Command::Upgrade(upgrade) = &command {
                // An older member must halt at the raise, and not pass over a command that it does not know.
                self.outbox.push(Command::Raise { ruleset: upgrade.ruleset });
            }
            self.outbox.push(command);
        }
    }

    /// Takes a command of the leader's own, which nobody would send again. There are at most a few for each
    /// group: what was proposed is remembered until it is applied.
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

    /// Takes as many of the oldest commands as fit one entry.
    pub(crate) fn take_batch(&mut self) -> Vec<Command> {
        self.outbox.drain(..batch_len(&self.outbox)).collect()
    }

    /// Returns a batch that consensus did not take.
    pub(crate) fn put_back(&mut self, batch: Vec<Command>) {
        self.outbox.splice(..0, batch);
    }

    pub(crate) fn clear_commands(&mut self) {
        self.outbox.clear();
        self.foreign_weight = 0;
    }
}

/// How many of the commands fit one entry.
pub(super) fn batch_len(commands: &[Command]) -> usize {
    let mut weight = 0;
    for (place, command) in commands.iter().enumerate() {
        if matches!(command, Command::Raise { .. }) {
            // Alone: what follows it is applied by the new rules, or not at all.
            return place.max(1);
        }
        weight += weight_of(command);
        if weight > limits::ENTRY_WEIGHT && place > 0 {
            return place;
        }
    }
    commands.len()
}

/// Of how many services or groups a command speaks, about.
fn weight_of(command: &Command) -> usize {
    match command {
        Command::Report { states, .. } | Command::Ballot { states, .. } => states.len(),
        Command::Faults { faults, .. } => faults.iter().map(|it| it.services.len()).sum(),
        Command::Question { groups, .. } | Command::Freeze { groups, .. } => groups.len(),
        Command::Decide { moves, .. } | Command::Ask { moves, .. } => moves.len(),
        Command::Alarms { raised, cleared } => raised.len() + cleared.len(),
        Command::Register { groups, after, .. } => 4 + groups.len() + after.len(),
        Command::Started { acts, unwell, .. } => 4 + acts.len() + unwell.len(),
        Command::Return { fences, after, resigns, .. } => {
            4 + fences.len() + after.len() + resigns.len()
        }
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
        | Command::Token { .. }
        | Command::AskOver { .. }
        | Command::Answer { .. }
        | Command::Acknowledge { .. }
        | Command::Notified { .. }
        | Command::LoginsFailed { .. }
        | Command::Raise { .. }
        | Command::Upgrade(_)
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
        | Command::AbortEvacuation(_)
        | Command::Compared { .. }
        | Command::Steer(_)
        | Command::HookEnded { .. }
        | Command::Scheduled { .. }
        | Command::FreezeWindow { .. }
        | Command::Lag { .. }
        | Command::Lost { .. }
        | Command::CutShort { .. }
        | Command::Advance { .. }
        | Command::Drain { .. } => 4,
    }
}

/// Bytes of a configuration's text that weigh as much as one service of a report.
const TEXT_PER_SERVICE: usize = 100;
