//! Divides the work among the agents of a site with several servers. The site's own software elects the leader.
//!
//! Each agent holds the plane's lease for its own server. Only the leader's agent starts, gives the guarantee, and
//! promises the other plane not to promote. So a new leader first has the last guarantee withdrawn, and waits for
//! the last promise to end.

use std::time::Duration;

use biplane_model::{DatabaseRole, Duty, GroupName, Moment};

use super::Agent;
use super::held::AgentGroup;
use crate::lease::Phase;
use crate::lease::database::Guarantor;

/// Age up to which a reading that shows a server as its site's leader lets its agent promise not to promote.
const LEAD_FRESH: Duration = Duration::from_secs(2);
/// Time within which an agent knows that its server has become the leader of its site, or has ceased to be.
const LEAD_KNOWN: Duration = Duration::from_secs(5);
/// Time for which a new leader's question about its promotion waits for its agent.
const LEAD_AWAITED: Duration = Duration::from_secs(18);

/// Time that the leader's agent has to stop a revoked site, before the other agents do.
const LEADER_STOPS_IN: Duration = Duration::from_secs(2);

impl Agent {
    /// Returns for how long a server that asks whether it may be promoted should wait for this agent to start.
    pub fn time_to_start(&self, group: &GroupName, now: Moment) -> Duration {
        let waiting = self
            .groups
            .get(group)
            .filter(|it| it.hold.phase() == (Phase::Stopped {}) && it.has_lease(now));
        match waiting.map(AgentGroup::duty) {
            Some(Duty::Leader) => LEAD_AWAITED,
            Some(Duty::Deputy | Duty::Spare) => LEAD_KNOWN,
            Some(Duty::Sole) | None => Duration::ZERO,
        }
    }

    /// Returns whether the controllers wait for this plane to stop. At any other stop, another of its servers may go on.
    pub fn is_revoked(&self, group: &GroupName) -> bool {
        self.groups.get(group).is_some_and(|it| it.hold.owed().is_some())
    }
}

impl AgentGroup {
    pub(super) fn duty(&self) -> Duty {
        self.server.as_ref().map_or(Duty::Sole, |it| it.local.duty)
    }

    fn has_lease(&self, now: Moment) -> bool {
        self.hold.granted_until().is_some_and(|ends| ends > now)
    }

    /// Returns whether this agent's promise not to promote covers its whole site.
    pub(super) fn speaks_for_site(&self, now: Moment) -> bool {
        let read_at = self.server.as_ref().and_then(|it| it.read_at);
        match self.duty() {
            Duty::Sole => true,
            Duty::Leader => read_at.is_some_and(|at| now.since(at) < LEAD_FRESH),
            Duty::Deputy | Duty::Spare => false,
        }
    }

    /// Returns whether another member accepts writes. It may have no agent, so this one confirms no stop meanwhile.
    pub(super) fn sees_other_primary(&self) -> bool {
        self.duty() == Duty::Spare
            && self.server.as_ref().is_some_and(|it| it.state.role == DatabaseRole::Primary)
    }

    /// Returns whether this agent may make the site a standby. With an old lease table, a deputy would fence the
    /// primary of another member.
    pub(super) fn may_follow(&self, now: Moment) -> bool {
        match self.duty() {
            Duty::Sole | Duty::Leader => true,
            Duty::Deputy => {
                self.seated
                    && self.entry.as_ref().is_some_and(|it| now.since(self.answered_at) < it.length)
            }
            Duty::Spare => false,
        }
    }

    /// Follows the site's choice of its leader. It must precede `review_database`, which withdraws the guarantee.
    pub(super) fn review_duty(&mut self, now: Moment) {
        let quiet_for =
            self.server.as_ref().and_then(|it| it.quiet).map(|quiet| now.since(quiet.since));
        if self.hold.owed().is_some()
            && self.sees_other_primary()
            && quiet_for > Some(LEADER_STOPS_IN)
        {
            (self.cleared, self.unleased) = (false, true);
        }
        let (duty, has_lease) = (self.duty(), self.has_lease(now));
        let (Some(server), Some(entry)) = (&mut self.server, &self.entry) else { return };
        let Some(database) = entry.database.as_deref().filter(|_| duty != Duty::Sole) else {
            return;
        };
        if server.state.role == DatabaseRole::Primary
            && entry.plane.as_ref() == Some(self.hold.plane())
        {
            server.primary_in = Some(entry.epoch);
        }
        // A site that has had a primary in this epoch has outlasted its promises.
        if duty != Duty::Leader && database.adopted && server.primary_in != Some(entry.epoch) {
            self.hold.keep_promises_until(now + LEAD_KNOWN + database.promise);
        }
        match (self.hold.phase(), duty) {
            (Phase::Stopped {}, Duty::Leader) => {
                if has_lease
                    && database.adopted
                    && server.claimed_in.replace(entry.epoch) != Some(entry.epoch)
                {
                    let mut last = Guarantor::vouching(entry.epoch, database.max_loss);
                    last.withdraw(server.reporter.seq());
                    server.guarantor = server
                        .guarantor
                        .take()
                        .filter(|it| it.binding().is_some() && it.epoch() == entry.epoch)
                        .or(Some(last));
                }
            }
            // This server has stopped in time, so the logged guarantee holds until a leader withdraws it.
            (Phase::Stopped {}, _) => {
                (server.guarantor, server.claimed_in, server.restart_at) = (None, None, None)
            }
            (Phase::Starting { .. } | Phase::Acting { .. }, Duty::Spare) => self.stop_at_once(now),
            _ => server.claimed_in = None,
        }
    }
}
