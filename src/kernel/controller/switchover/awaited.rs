//! Tracks what each verification is waiting for. Only the leader knows this, so it sends it to the
//! other controllers for display.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::{Moment, SwitchoverId};
use serde::{Deserialize, Serialize};

use crate::controller::peer::PeerMessage;
use crate::controller::{Context, Sink, limits};

/// For each switchover, descriptions of the DNS servers, gateways and public endpoints that do not
/// follow its route yet.
pub(crate) type AwaitedShown = BTreeMap<SwitchoverId, Vec<String>>;

/// The leader's latest report of what verifications are waiting for.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Awaited {
    shown: Arc<AwaitedShown>,
    next_look: Moment,
}

impl Awaited {
    /// Returns the latest report. It may include switchovers that have since ended.
    pub(crate) fn shown(&self) -> Arc<AwaitedShown> {
        Arc::clone(&self.shown)
    }

    /// Returns whether the leader should send the report again. It repeats it because frames may be
    /// lost.
    pub(crate) fn is_due(&self, cx: &Context) -> bool {
        cx.now >= self.next_look
    }

    /// Stores the leader's own report and sends it to the other controllers.
    pub(crate) fn report_to_controllers(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        awaited: AwaitedShown,
    ) {
        self.next_look = cx.now + limits::AWAITED_EVERY;
        if !awaited.is_empty() {
            out.broadcast(cx, &PeerMessage::Awaited(awaited.clone()));
        }
        self.on_controller_report(out, awaited);
    }

    pub(crate) fn on_controller_report(&mut self, out: &mut Sink, awaited: AwaitedShown) {
        if *self.shown != awaited && awaited.len() <= limits::AWAITED_TOLD {
            self.shown = Arc::new(awaited);
            out.view_changed();
        }
    }
}
