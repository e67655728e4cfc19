//! Detects controllers that send heartbeats but take no part in consensus, because the leader's
//! messages do not reach them or they stay behind the log. They look alive, yet losing one more
//! controller may end the quorum.

use std::collections::BTreeMap;

use biplane_model::{MemberId, Moment, Reason, reasons};
use serde::{Deserialize, Serialize};

use super::peers::Peers;
use crate::controller::{Context, limits};

/// The leader's record of one controller's progress.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct ControllerProgress {
    /// When the controller last responded to a Raft message.
    answered: Moment,
    /// A log index that the controller has yet to apply, and when this leader set that mark.
    mark: (u64, Moment),
}

/// The progress of each controller from which the leader receives heartbeats.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Reach(BTreeMap<MemberId, ControllerProgress>);

impl Reach {
    /// Records a controller's Raft response.
    pub(crate) fn answered(&mut self, controller: MemberId, now: Moment) {
        if let Some(reached) = self.0.get_mut(&controller) {
            reached.answered = now;
        }
    }

    /// Updates each controller's progress. Controllers that are silent or report that they left
    /// consensus are skipped, as they have their own alarms.
    pub(crate) fn watch(&mut self, cx: &Context, peers: &Peers) {
        let now = cx.now;
        let index = cx.ledger.index();
        self.0.retain(|id, _| cx.roster().get(*id).is_some());
        for controller in cx.roster().config().members.keys().filter(|id| **id != cx.me) {
            let known = &mut self.0;
            if peers.is_silent(cx, *controller) || peers.apart().contains(controller) {
                known.remove(controller);
                continue;
            }
            let applied = peers.applied().get(controller).copied().unwrap_or_default();
            let fresh = ControllerProgress { answered: now, mark: (index, now) };
            let reached = known.entry(*controller).or_insert(fresh);
            if applied >= reached.mark.0 {
                reached.mark = (index, now);
            }
        }
    }

    /// Returns an alarm text if the controller sends heartbeats but does not respond to Raft or
    /// catch up.
    pub(crate) fn out_of_touch(
        &self,
        cx: &Context,
        peers: &Peers,
        controller: MemberId,
    ) -> Option<Reason> {
        let reached = self.0.get(&controller)?;
        let name = &cx.roster().get(controller)?.name;
        let me = &cx.roster().get(cx.me)?.name;
        let long = |since: Moment| cx.now.since(since) >= limits::UNREACHED;
        if long(reached.answered) {
            let address = &cx.roster().get(controller)?.member_address;
            return Some(reasons::controller_one_way(&me, &name, &address));
        }
        let applied = peers.applied().get(&controller).copied().unwrap_or_default();
        long(reached.mark.1).then(|| {
            let lag = cx.ledger.index().saturating_sub(applied);
            reasons::controller_lagging(&name, &lag, &me)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;

    #[test]
    fn live_member_must_also_respond_and_catch_up() {
        let mut f = Fixture::new(shared());
        let controller = MemberId(2);
        let mut reach = Reach::default();
        let mut peers = Peers::default();
        peers.record_contact(controller, f.cx.now);
        reach.watch(&f.cx, &peers);
        f.pass(limits::UNREACHED);
        assert!(
            reach
                .out_of_touch(&f.cx, &peers, controller)
                .unwrap()
                .legacy()
                .contains("cannot reach")
        );
        reach.answered(controller, f.cx.now);
        assert!(
            reach
                .out_of_touch(&f.cx, &peers, controller)
                .unwrap()
                .legacy()
                .contains("entries behind")
        );
        peers.record_contact(controller, f.cx.now);
        peers.on_heartbeat(controller, f.cx.ledger.index(), 1);
        reach.watch(&f.cx, &peers);
        assert_eq!(reach.out_of_touch(&f.cx, &peers, controller), None);
    }
}
