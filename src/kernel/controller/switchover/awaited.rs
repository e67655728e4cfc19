//! Whom each verification still waits for. Only the leader knows; it tells the others, so that every controller can show it.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::controller::peer::PeerMessage;
use crate::controller::{Context, Sink, limits};
use crate::domain::{Moment, SwitchoverId};
use crate::ledger::HEALTH_SINCE;

/// By switchover: the DNS servers, gateways and public endpoints that do not show its route yet, in words.
pub(crate) type AwaitedShown = BTreeMap<SwitchoverId, Vec<String>>;

/// What the leader said last.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Awaited {
    shown: Arc<AwaitedShown>,
    next_look: Moment,
}

impl Awaited {
    /// It may name switchovers that have ended since.
    pub(crate) fn shown(&self) -> Arc<AwaitedShown> {
        Arc::clone(&self.shown)
    }

    /// Whether the leader is to tell again. Frames may be lost, so it repeats itself.
    pub(crate) fn is_due(&self, cx: &Context) -> bool {
        cx.now >= self.next_look && cx.ledger.ruleset() >= HEALTH_SINCE
    }

    /// At the leader.
    pub(crate) fn report_to_members(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        awaited: AwaitedShown,
    ) {
        self.next_look = cx.now + limits::AWAITED_EVERY;
        if !awaited.is_empty() {
            out.broadcast(cx, &PeerMessage::Awaited(awaited.clone()));
        }
        self.on_member_report(out, awaited);
    }

    pub(crate) fn on_member_report(&mut self, out: &mut Sink, awaited: AwaitedShown) {
        if *self.shown != awaited && awaited.len() <= limits::AWAITED_TOLD {
            self.shown = Arc::new(awaited);
            out.view_changed();
        }
    }
}
