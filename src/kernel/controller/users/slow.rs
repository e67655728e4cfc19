//! Controllers tell each other in which groups their plane comparison finds the active plane worse.
//! If a majority does, the leader proposes a shift away from that plane (a relief).

use std::collections::{BTreeMap, BTreeSet};

use biplane_model::{Collect as _, DrillId, Epoch, GroupName, MemberId, Moment, Reason, reasons};
use serde::{Deserialize, Serialize};

use crate::controller::compare::learned::Learned;
use crate::controller::paths::registry::pass_on;
use crate::controller::peer::PeerMessage;
use crate::controller::{Context, Sink, limits};
use crate::ledger::{Command, ReliefCommand};

/// One controller's finding against a group's active plane.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Finding {
    /// The epoch of the route at that time.
    epoch: Epoch,
    /// The drill whose fault was injected at that time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    drill: Option<DrillId>,
    text: Reason,
}

/// A controller's findings from its last window, and when they arrived.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct ReceivedFindings {
    at: Moment,
    findings: BTreeMap<GroupName, Finding>,
}

/// The findings of all controllers. Every controller keeps them, because any may lead next.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct SlowPlanes {
    /// The revision of this controller's comparison that it has shared.
    shared: u64,
    #[serde(rename = "heard")]
    received: BTreeMap<MemberId, ReceivedFindings>,
    /// Whether findings have arrived that the leader has not counted yet.
    changed: bool,
}

impl SlowPlanes {
    /// Shares this controller's findings once in each window, if any group has `when_slow`.
    pub(crate) fn share(&mut self, cx: &Context, out: &mut Sink, learned: &Learned) {
        if std::mem::replace(&mut self.shared, learned.revision()) == learned.revision() {
            return;
        }
        let Some(config) = cx.ledger.config() else { return };
        let mut watched =
            config.groups.iter().filter(|(_, group)| group.policy.when_slow.is_some()).peekable();
        if watched.peek().is_none() {
            return;
        }
        let findings = watched.filter_map(|(group, _)| {
            let text = learned.against_active_plane(&cx.ledger, group)?;
            let (epoch, drill) = (cx.ledger.routes().get(group)?.epoch, cx.ledger.injecting(group));
            Some((group.clone(), Finding { epoch, drill, text }))
        });
        let findings: BTreeMap<_, _> = findings.take(limits::SLOW_GROUPS).collect_map();
        pass_on(cx, out, &findings, PeerMessage::Slow);
        self.on_findings(cx, cx.me, findings);
    }

    pub(crate) fn on_findings(
        &mut self,
        cx: &Context,
        controller: MemberId,
        findings: BTreeMap<GroupName, Finding>,
    ) {
        let Some(config) = cx.ledger.config() else { return };
        self.received.insert(controller, ReceivedFindings { at: cx.now, findings });
        self.received.retain(|id, received| {
            config.members.values().any(|controller| controller.id == *id)
                && cx.now.since(received.at) < config.comparison.window * 2
        });
        self.changed = true;
    }

    /// Proposes the reliefs that the guards allow, and closes the approval requests of those that a
    /// majority no longer calls for.
    pub(crate) fn propose(&mut self, cx: &Context, out: &mut Sink, learned: &Learned) {
        if !std::mem::take(&mut self.changed) {
            return;
        }
        let found = self.received.values().flat_map(|received| received.findings.keys());
        for group in found.collect::<BTreeSet<_>>() {
            let command = self.relief(cx, group, learned);
            if let Some(command) = command.filter(|it| cx.ledger.relief_start(it).is_some()) {
                out.propose(Command::Relieve(command));
            }
        }
        let controllers = cx.ledger.config().map_or(0, |config| config.members.len());
        for ask in cx.ledger.asks().values().filter(|ask| ask.state.live() && ask.shifts.is_some())
        {
            let content = self.received.values().filter(|it| !it.findings.contains_key(&ask.group));
            if content.count() * 2 > controllers {
                out.propose(Command::AskOver { ask: ask.id, why: reasons::relief_needless() });
            }
        }
    }

    fn relief(&self, cx: &Context, group: &GroupName, learned: &Learned) -> Option<ReliefCommand> {
        let base = cx.ledger.routes().get(group)?.epoch;
        let drill = cx.ledger.injecting(group);
        let findings = self.received.iter().filter_map(|(controller, received)| {
            Some((
                *controller,
                received.findings.get(group).filter(|it| (it.epoch, it.drill) == (base, drill))?,
            ))
        });
        Some(ReliefCommand {
            group: group.clone(),
            base,
            drill,
            finding: findings.clone().next()?.1.text.clone(),
            members: findings.map(|(controller, _)| controller).collect_set(),
            capacity_proven: learned.standby_has_capacity(&cx.ledger, group),
        })
    }
}
