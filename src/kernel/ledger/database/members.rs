//! Lets each member of a Patroni site have its own agent. Since ruleset 14.
//!
//! All of them hold the plane's lease, but a guarantee binds only the agent that gave it. So an agent
//! *claims* the plane before its server is promoted: it has a withdrawal of the guarantee logged.

use std::time::Duration;

use biplane_model::{DatabaseRole, EngineKind, GroupName, PlaneName};
use serde::{Deserialize, Serialize};

use crate::lease::{DatabaseReport, Holder};
use crate::ledger::{Ledger, Ruleset};

/// Time for which an agent's report of an election inside its site holds a failover. It repeats that report
/// every 10 s.
const ELECTION_BELIEVED: Duration = Duration::from_secs(12);

/// Time for which a failover stays held after such an election. The site's load balancer must find the new
/// leader before any health check can pass.
const NEW_LEADER_FOUND: Duration = Duration::from_secs(6);

/// The last report that gave or withdrew a guarantee.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Claim {
    pub(super) holder: Holder,
    pub(super) seq: u64,
}

impl Claim {
    /// Returns whether this claim makes a report about replication out of date.
    pub(super) fn outdates(&self, holder: &Holder, report: &DatabaseReport) -> bool {
        report.replication.as_ref().is_some_and(|it| {
            if self.holder == *holder { report.seq <= self.seq } else { it.guarantee.is_some() }
        })
    }
}

impl Ledger {
    /// Returns whether a plane of the group's database may have several agents.
    pub(crate) fn has_members(&self, group: &GroupName) -> bool {
        self.has(Ruleset::V14)
            && self.database(group).is_some_and(|(it, _)| it.engine == EngineKind::Patroni)
    }

    /// Returns whether the site on `plane` may yet replace its primary by itself. Its agents report it as
    /// stopped once Patroni has had its time.
    pub(crate) fn awaits_local_failover(&self, group: &GroupName, plane: &PlaneName) -> bool {
        let lease = self.tenure(group).filter(|_| self.has_members(group));
        let Some((lease, (_, status))) = lease.zip(self.database(group)) else { return false };
        let has_several_agents = lease
            .active()
            .is_some_and(|(active, epoch)| active == plane && lease.acting(plane, epoch).0 > 1);
        let is_within = |at, span| self.time.since(at) < span;
        has_several_agents
            && status.servers.get(plane).is_some_and(|last| match last.report.state.role {
                DatabaseRole::Unresponsive => is_within(last.at, ELECTION_BELIEVED),
                DatabaseRole::Primary => {
                    status.elected_at.is_some_and(|at| is_within(at, NEW_LEADER_FOUND))
                }
                _ => false,
            })
    }
}
