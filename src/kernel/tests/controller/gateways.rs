//! Helpers that deliver gateway reports to a trio, and a test of counting lost connections.

use biplane_model::{Epoch, GroupName};

use super::*;

impl Trio {
    /// Reports to all controllers that this process of `edge-1` follows `epoch`.
    pub(super) fn gateway_says(&mut self, process: u64, epoch: Epoch) {
        self.gateway_reports("edge-1", process, BTreeMap::from([(group("shop"), epoch)]), 0);
    }

    /// Like `gateway_says`, with the number of connections lost so far.
    pub(super) fn gateway_lost(&mut self, epoch: Epoch, lost: u64) {
        self.gateway_reports("edge-1", 1, BTreeMap::from([(group("shop"), epoch)]), lost);
    }

    /// Like `gateway_says`, for the gateway `name`.
    pub(super) fn other_gateway_says(&mut self, name: &str, epoch: Epoch) {
        self.gateway_reports(name, 1, BTreeMap::from([(group("shop"), epoch)]), 0);
    }

    /// Sends the sign-off of `edge-1`: a report without groups.
    pub(super) fn gateway_leaves(&mut self, process: u64) {
        self.gateway_reports("edge-1", process, BTreeMap::new(), 0);
    }

    fn gateway_reports(
        &mut self,
        name: &str,
        process: u64,
        groups: BTreeMap<GroupName, Epoch>,
        lost: u64,
    ) {
        let report = GatewayReport {
            gateway: GatewayName::new(name).expect("a good name"),
            incarnation: Incarnation(process),
            groups,
            connections_failed: lost,
            lost: [(group("shop"), lost)].into(),
            traffic: BTreeMap::new(),
            users: BTreeMap::new(),
            served: BTreeMap::new(),
            credential: None,
            drained: BTreeMap::new(),
        };
        self.all_hear(&report);
    }

    /// Delivers a gateway's report to every controller.
    pub(super) fn all_hear(&mut self, report: &GatewayReport) {
        for id in self.nodes.keys() {
            self.inputs.push_back((*id, Input::Gateway(report.clone())));
        }
    }
}

#[test]
fn lost_connections_are_recorded_despite_leader_change() {
    let mut trio = Trio::steady(Mode::Ask);
    let epoch = |t: &Trio| t.nodes.values().next().map(|_| t.view(2).routes[&group("shop")].epoch);
    let old = epoch(&trio).expect("it lives");
    // Report losses from before the first report, from long before the switchover, and from just
    // before it.
    trio.gateway_lost(old, 5);
    trio.run(Duration::from_secs(1));
    trio.gateway_lost(old, 7);
    trio.run(limits::LOSSES_BEFORE + limits::LOSSES_STEP * 2);
    trio.gateway_lost(old, 8);
    trio.run(Duration::from_millis(100));
    let reply = trio.ask(1, switch("shop", Some("west"), SwitchKind::Planned));
    assert!(matches!(reply, Response::Accepted { .. }), "{reply:?}");
    trio.run_until("moved", |t| t.all_on("west"));
    let new = epoch(&trio).expect("it lives");
    trio.gateway_lost(new, 11);
    let last = |t: &Trio, id: u64| {
        let last = t.view(id).ledger.switchovers().values().next_back().cloned();
        last.map(|last| (last.state, last.impact.connections_lost))
    };
    trio.run_until("done", |t| last(t, 2).is_some_and(|(state, _)| state.ended()));
    assert_eq!(last(&trio, 2).map(|(_, lost)| lost), Some(None), "more may come");
    let leader = trio.leader().expect("a leader");
    trio.kill(leader);
    let other = trio.nodes.keys().find(|id| **id != leader).expect("three").0;
    trio.run_until("counted", |t| last(t, other).is_some_and(|(_, lost)| lost == Some(4)));
}
