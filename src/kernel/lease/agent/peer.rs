//! The exchange between the two agents of a database. The primary's agent learns the standby's
//! position. With `on_loss = "peer"`, it also gets its lease renewed while no controller answers.

use biplane_model::{ConcernKind, DatabaseRole, Moment};

use super::Agent;
use super::database::POLL_INTERVAL;
use super::held::AgentGroup;
use crate::lease::database::{PeerReply, PeerRequest};
use crate::lease::held_lease::Phase;
use crate::lease::renewal::{Holder, Renewal};

/// Number of renewal intervals without a controller's grant after which the other agent is asked.
/// Its promise delays a promotion, so it is not asked for while the controllers answer.
const MISSED_RENEWALS: u32 = 2;

impl Agent {
    /// Answers the other plane's agent. `now` must be read after the request has arrived. Returns
    /// `None` if this agent has no database in that group.
    pub fn answer_peer(&mut self, request: PeerRequest, now: Moment) -> Option<PeerReply> {
        let held = self.groups.get_mut(&request.group)?;
        let server = held.server.as_mut()?;
        server.has_met_peer = true;
        let (mut state, stores) = (server.state.clone(), server.stores.clone());
        state.concerns.retain(|it| it.kind == ConcernKind::Loss);
        let promised = request.renewal.as_ref().is_some_and(|renewal| held.promise(renewal, now));
        Some(PeerReply { request, promised, state, stores })
    }
}

impl AgentGroup {
    fn promise(&mut self, renewal: &Renewal, now: Moment) -> bool {
        let Some(entry) = &self.entry else { return false };
        let Some(database) = entry.database.as_ref().filter(|it| it.peer) else { return false };
        // `promise` outlasts only a lease that is no longer than the one in this entry.
        let covered = renewal.lease <= entry.length && !renewal.keep;
        let revoked = entry.fence.is_some() && renewal.epoch <= entry.epoch;
        covered
            && !revoked
            && self.cleared
            && self.speaks_for_site(now)
            && self.hold.promise(renewal, now + database.promise)
    }

    /// Returns the request to send to the other agent now, if one is due.
    pub(super) fn peer_request(&mut self, holder: &Holder, now: Moment) -> Option<PeerRequest> {
        let (Phase::Starting { epoch } | Phase::Acting { epoch }) = self.hold.phase() else {
            return None;
        };
        let entry = self.entry.as_ref()?;
        let database = entry.database.as_ref()?;
        let server = self.server.as_mut().filter(|server| server.ask_at <= now)?;
        server.ask_at = now + POLL_INTERVAL;
        let missed = entry.renew * MISSED_RENEWALS;
        let alone = database.peer && server.granted_at.is_none_or(|at| now.since(at) > missed);
        let renewal = if alone { self.hold.renew(epoch, now) } else { None };
        let group = self.hold.group().clone();
        Some(PeerRequest { holder: holder.clone(), group, epoch, renewal })
    }

    pub(super) fn on_peer_reply(&mut self, reply: &PeerReply, now: Moment) {
        if let Some(server) = &mut self.server {
            (server.peer_heard_at, server.has_met_peer) = (now, true);
            let is_whole =
                matches!(reply.state.role, DatabaseRole::Standby | DatabaseRole::Stopped);
            server.successor_seen_at = is_whole.then_some(now);
        }
        let guarantor = self.server.as_mut().and_then(|server| server.guarantor.as_mut());
        if let Some(guarantor) = guarantor.filter(|it| it.epoch() == reply.request.epoch) {
            guarantor.compare(&reply.state, &reply.stores, now);
        }
        if let Some(renewal) = reply.request.renewal.as_ref().filter(|_| reply.promised) {
            self.hold.extended(renewal, now);
        }
    }
}
