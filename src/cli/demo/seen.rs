//! Checks on the status that the cluster itself reports. They do not replace the demo's checks as a
//! user, through the gateway and DNS.

use biplane_kernel::controller::{
    ControllerState, DatabaseSummary, Explanation, GroupStatus, Status,
};
use biplane_kernel::health::Verdict;

use super::ports::NODES;
use crate::client::reach::Reach;

/// Conditions (guards) that need not be met in a healthy cluster, and so are ignored.
const IGNORED_CONDITIONS: [&str; 3] = ["source", "mode", "sites"];

/// A snapshot of the cluster's status and of the group's state from `/v1/explain`.
#[derive(Clone, Debug)]
pub(super) struct ClusterSnapshot {
    status: Status,
    group: Explanation,
}

impl ClusterSnapshot {
    /// Fetches a snapshot from the controllers.
    pub(super) async fn at(reach: &Reach, group: &str) -> Result<Self, String> {
        let asked = reach.client.get_json::<Status>("/v1/status").await;
        let status = asked.map_err(|error| error.to_string())?;
        let path = format!("/v1/explain/{group}");
        let group = reach.client.get_json(&path).await.map_err(|error| error.to_string())?;
        Ok(Self { status, group })
    }

    fn group(&self) -> &GroupStatus {
        &self.group.group
    }

    /// Returns the group's database.
    pub(super) fn database(&self) -> Result<&DatabaseSummary, String> {
        self.group().database.as_ref().ok_or_else(|| "the group has no database".to_owned())
    }

    /// Returns the leader's name.
    pub(super) fn leader(&self) -> Option<&str> {
        self.status.leader.as_ref().map(biplane_model::MemberName::as_str)
    }

    /// Describes the cluster's current decision about the group.
    pub(super) fn decision_text(&self) -> String {
        format!("{}: {}", self.group().decision, self.group().because)
    }

    /// Checks that there is a quorum and a leader, and `count` controllers of which none is
    /// unreachable (`lost`) or cut off from the other sites (`isolated`).
    pub(super) fn all_controllers_are_there(&self, count: usize) -> Result<(), String> {
        if !self.status.quorum || self.status.leader.is_none() {
            return Err("no leader yet".to_owned());
        }
        if self.status.members.len() != count {
            return Err(format!("{} of {count} controllers", self.status.members.len()));
        }
        let away =
            self.status.members.iter().find(|m| m.isolated || m.role == ControllerState::Lost);
        away.map_or(Ok(()), |controller| {
            let what = if controller.isolated { "isolated" } else { "lost" };
            Err(format!("{} is {what}", controller.name))
        })
    }

    /// Checks that every service is up on both planes, according to every observer.
    pub(super) fn all_verdicts_are_up(&self) -> Result<(), String> {
        for service in &self.group().services {
            for (plane, seen) in &service.planes {
                let odd = seen
                    .reports
                    .iter()
                    .find(|(_, state)| **state != biplane_model::HealthState::Up);
                if let Some((controller, state)) = odd {
                    return Err(format!(
                        "{controller} reports {} as {state} on {plane}",
                        service.name
                    ));
                }
                if seen.verdict != Verdict::Up {
                    return Err(format!("{} is {} on {plane}", service.name, seen.verdict));
                }
            }
        }
        Ok(())
    }

    /// Checks that no condition would block an automatic switchover.
    pub(super) fn nothing_holds(&self) -> Result<(), String> {
        let hindrance = |guard: &str| !IGNORED_CONDITIONS.contains(&guard);
        let closed = self.group.guards.iter().find(|g| !g.open && hindrance(&g.guard));
        closed.map_or(Ok(()), |guard| Err(format!("{}: {}", guard.guard, guard.value)))
    }

    /// Checks that `plane` is the group's active plane.
    pub(super) fn route_is(&self, plane: &str) -> Result<(), String> {
        let now = self.group().plane.as_str();
        if now == plane { Ok(()) } else { Err(format!("the route leads to {now}")) }
    }
}

/// Returns the name of a controller's DNS server for the timeline.
pub(super) fn dns_word(node: usize) -> String {
    format!("the DNS server of controller {}", NODES[node])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn look() -> ClusterSnapshot {
        let group = serde_json::json!({
            "name": "shop", "plane": "east", "epoch": "1.1", "mode": "auto", "decision": "stay",
            "because": "well", "frozen": null, "switchover": null, "services": [{
                "name": "web", "critical": true,
                "planes": {"east": {"verdict": "up", "reports": {"a": "up", "b": "up"}}}}],
        });
        let status = serde_json::json!({
            "cluster": "demo", "node": "a", "leader": "a", "quorum": true, "term": 1,
            "applied": 1, "ledger_time": 0, "config_version": 1, "warnings": [], "planes": [],
            "members": [{"id": 1, "name": "a", "site": "a", "role": "leader", "isolated": false}],
            "groups": [group], "gateways": [],
        });
        let explained = serde_json::json!({
            "group": group, "would_switch_if": [], "last": null, "probes": {},
            "guards": [{"guard": "source", "open": false, "value": ""},
                       {"guard": "budget", "open": true, "value": ""}],
        });
        ClusterSnapshot {
            status: serde_json::from_value(status).unwrap(),
            group: serde_json::from_value(explained).unwrap(),
        }
    }

    #[test]
    fn healthy_cluster_passes_all_checks() {
        let look = look();
        assert_eq!(look.all_controllers_are_there(1), Ok(()));
        assert_eq!(look.all_verdicts_are_up(), Ok(()));
        assert_eq!(look.nothing_holds(), Ok(()));
        assert_eq!(look.route_is("east"), Ok(()));
    }

    #[test]
    fn failed_checks_name_their_cause() {
        let mut bad = look();
        bad.status.members[0].role = "lost".to_owned();
        assert!(bad.all_controllers_are_there(1).unwrap_err().contains("a is lost"));
        bad.status.quorum = false;
        assert!(bad.all_controllers_are_there(1).is_err());
        bad.group.guards[1].open = false;
        assert!(bad.nothing_holds().unwrap_err().contains("budget"));
        assert!(bad.route_is("west").unwrap_err().contains("east"));
        for seen in bad.group.group.services[0].planes.values_mut() {
            seen.reports.values_mut().for_each(|s| *s = biplane_model::HealthState::Unknown);
        }
        assert!(bad.all_verdicts_are_up().unwrap_err().contains("unknown"));
    }
}
