//! Oracle for guarantee P5 (durable):
//!
//! - An entry published as applied is on a majority of the disks, and on the publisher's own.
//! - A request that was acknowledged to a client stays in the log.
//! - The order of the log agrees with the real-time order that clients saw.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_kernel::controller::View;
use biplane_kernel::ledger::{
    AbortEvacuationCommand, Cluster, Command, DrillCommand, EvacuateCommand, InterveneCommand,
    MemberCommand, ShiftCommand, SteerCommand,
};

use super::{Book, Committed, End, Finding, Oracle, majority};
use crate::client::{ClientOperation, ClientResponse, Op};
use crate::queue::Micros;

/// The position of each client command in the log.
#[derive(Clone, Debug)]
pub(super) struct Durable {
    members: usize,
    /// The log indices of each request, keyed by its reason text, which identifies it. There may be
    /// several, because a refused request can be retried.
    logged: BTreeMap<String, Vec<u64>>,
}

impl Durable {
    pub(super) fn new(cluster: &Arc<Cluster>) -> Self {
        Self { members: cluster.members.len(), logged: BTreeMap::new() }
    }

    /// Returns the position of a request in the log order, or `None` if no response confirmed that
    /// it took effect.
    fn place(&self, op: &Op) -> Result<Option<u64>, String> {
        let logged = self.logged.get(&op.reason()).map_or(&[][..], Vec::as_slice);
        match &op.heard {
            Some(ClientResponse::Read { applied, .. }) => Ok(Some(*applied)),
            Some(ClientResponse::Accepted { switchover }) => {
                let named = switchover.strip_prefix('s').and_then(|s| s.split('-').next());
                let index = named.and_then(|index| index.parse().ok());
                let index = index.filter(|index| logged.contains(index)).ok_or_else(|| {
                    format!(
                        "request {} was answered with {switchover}, but the log holds it at {logged:?}",
                        op.serial
                    )
                })?;
                Ok(Some(index))
            }
            // This request has no reason text by which to find it in the log.
            Some(ClientResponse::Done) if op.wish == ClientOperation::FinishUpgrade => Ok(None),
            Some(ClientResponse::Done) => Ok(Some(*logged.first().ok_or_else(|| lost(op))?)),
            Some(ClientResponse::Refused | ClientResponse::Unknown) | None => Ok(None),
        }
    }
}

fn lost(op: &Op) -> String {
    format!("request {} ({}) was acknowledged and is not in the log", op.serial, op.reason())
}

impl Oracle for Durable {
    fn name(&self) -> &'static str {
        "durable"
    }

    fn committed(&mut self, book: &Book, entry: &Committed) -> Finding {
        let on = |node: &&super::book::NodeBook| node.durable.reaches(entry.index, entry.term);
        let disks = book.nodes.iter().filter(on).count();
        if entry.term != 0 && disks < majority(self.members) {
            return Err(format!(
                "the entry {} of term {} was applied while {disks} of {} disks held it",
                entry.index, entry.term, self.members
            ));
        }
        let Some(envelope) = &entry.envelope else { return Ok(()) };
        for command in &envelope.commands {
            let reason = match command {
                Command::Switch(switch) | Command::Propose(switch) => &switch.reason,
                Command::SiteDrill(drill) => &drill.wish.reason,
                Command::Reconfigure(config) => &config.reason,
                Command::Freeze { reason, .. }
                | Command::Drain { reason, .. }
                | Command::RemoveHolder { reason, .. }
                | Command::Certify { reason, .. }
                | Command::Rejoin { reason, .. }
                | Command::Order { reason, .. }
                | Command::RemoveGateway { reason, .. }
                | Command::Members(MemberCommand::Request { reason, .. })
                | Command::Intervene(InterveneCommand { reason, .. })
                | Command::Drill(DrillCommand { reason, .. })
                | Command::AbortDrill { reason, .. }
                | Command::Evacuate(EvacuateCommand { reason, .. })
                | Command::AbortEvacuation(AbortEvacuationCommand { reason, .. })
                | Command::Shift(ShiftCommand { reason, .. })
                | Command::Steer(SteerCommand { reason, .. })
                | Command::Answer { reason, .. } => reason,
                _ => continue,
            };
            self.logged.entry(reason.clone()).or_default().push(entry.index);
        }
        Ok(())
    }

    fn published(&mut self, book: &Book, _at: Micros, node: usize, view: &View) -> Finding {
        let Some(entry) = book.committed(view.applied) else { return Ok(()) };
        let here = &book.nodes[node];
        let name = node + 1;
        let applied = view.applied;
        if entry.term != 0 && !here.durable.reaches(applied, entry.term) {
            return Err(format!(
                "node {name} shows index {applied} as applied, and its own disk does not hold it"
            ));
        }
        if here.commit < applied {
            return Err(format!(
                "node {name} shows index {applied} as applied, and after a restart would know of {} only",
                here.commit
            ));
        }
        Ok(())
    }

    fn ended(&mut self, _book: &Book, end: &End<'_>) -> Finding {
        // Each event is (time, is a response, log index, request number). At equal times, requests
        // sort before responses.
        let mut events: Vec<(Micros, bool, u64, usize)> = Vec::new();
        let mut floors: Vec<u64> = vec![0; end.history.len()];
        for (number, op) in end.history.iter().enumerate() {
            let Some(place) = self.place(op)? else { continue };
            let Some(answered) = op.answered else { continue };
            events.push((op.asked, false, place, number));
            events.push((answered, true, place, number));
        }
        events.sort();
        let mut highest = 0;
        for (_, answer, place, number) in events {
            if !answer {
                floors[number] = highest;
                continue;
            }
            if place < floors[number] {
                let op = &end.history[number];
                return Err(format!(
                    "request {} is at index {place} of the log, but index {} was acknowledged to a \
                     client before it was asked",
                    op.serial, floors[number]
                ));
            }
            highest = highest.max(place);
        }
        Ok(())
    }
}
