//! Tests of recovery from lost, late and reordered messages, and of queue limits.

use biplane_model::Epoch;

use super::*;

#[test]
fn lost_reports_and_votes_are_resent_until_logged() {
    let mut trio = Trio::steady(Mode::Auto);
    let leader = trio.leader().expect("a leader");
    let others: Vec<MemberId> = trio.nodes.keys().copied().filter(|id| *id != leader).collect();
    trio.network.mute = others.into_iter().collect();
    trio.set_plane("east", false);
    trio.run(Duration::from_millis(1_500));
    assert!(trio.all_on("east"), "one of three was heard");
    trio.network.mute.clear();
    trio.run_until("the route on west", |t| t.all_on("west"));
}

#[test]
fn backoff_from_faulty_observer_does_not_delay_real_failover() {
    let mut trio = Trio::steady(Mode::Auto);
    trio.blind.insert(MemberId(2));
    // The faulty observer's reports drive the backoff between confirmation rounds to its maximum.
    trio.run(Duration::from_secs(240));
    assert!(trio.all_on("east"));
    for _ in 0..3 {
        // Wait until no confirmation round is open.
        trio.run_until("a pause", |t| {
            t.nodes.values().all(|n| n.controller.ledger().questions().values().all(|q| !q.open))
        });
        trio.run(Duration::from_secs(2));
    }
    let before = trio.now;
    trio.set_plane("east", false);
    trio.run_until("the route on west", |t| t.all_on("west"));
    let took = trio.now.since(before);
    assert!(took < Duration::from_secs(8), "{took:?}");
}

#[test]
fn timed_out_read_leaves_no_state_behind() {
    let mut trio = Trio::steady(Mode::Auto);
    trio.kill(MemberId(2));
    trio.kill(MemberId(3));
    for _ in 0..5 {
        let reply = trio.ask_action(1, Action::Read);
        assert!(matches!(&reply, Response::Refused(r) if r.kind == RefusalKind::Unavailable));
    }
    let node = &trio.nodes[&MemberId(1)];
    let reads = &node.checkpoint()["reads"];
    assert_eq!(node.size("reads"), 0, "{reads}");
    assert_eq!(reads["confirmed"], serde_json::json!([]));
}

#[test]
fn request_beyond_pending_limit_is_refused() {
    let mut trio = Trio::steady(Mode::Auto);
    trio.kill(MemberId(2));
    trio.kill(MemberId(3));
    let now = trio.now;
    let controller = &mut trio.nodes.get_mut(&MemberId(1)).expect("a member").controller;
    let last = RequestId(limits::REQUESTS as u64);
    let mut refused = Vec::new();
    for id in 0..=last.0 {
        let principal = "operator".to_owned();
        let request = ClientRequest::new(RequestId(id), principal, Action::Read);
        controller.handle(now, Input::Request(request));
        while let Some(output) = controller.poll() {
            if let Output::Reply { id, .. } = output {
                refused.push(id);
            }
        }
    }
    assert_eq!(refused, [last], "all up to the limit wait for a quorum");
}

#[test]
fn gateway_beyond_table_limit_is_not_stored() {
    let mut trio = Trio::steady(Mode::Auto);
    let now = trio.now;
    let controller = &mut trio.nodes.get_mut(&MemberId(1)).expect("a member").controller;
    for number in 0..=limits::GATEWAYS {
        assert_eq!(testing::gateway_reports(controller).len(), number, "all up to the limit");
        let report = GatewayReport {
            gateway: GatewayName::new(&format!("edge-{number}")).expect("a good name"),
            incarnation: Incarnation(1),
            groups: ["shop", "made-up"]
                .map(|name| (group(name), Epoch { generation: 1, counter: 1 }))
                .into(),
            connections_failed: 0,
            lost: BTreeMap::new(),
            traffic: BTreeMap::new(),
            users: BTreeMap::new(),
            served: BTreeMap::new(),
            credential: None,
            drained: BTreeMap::new(),
        };
        controller.handle(now, Input::Gateway(report));
    }
    assert_eq!(testing::gateway_reports(controller).len(), limits::GATEWAYS, "and no more");
    let kept = testing::gateway_reports(controller).iter().map(|report| report.groups.len()).max();
    assert_eq!(kept, Some(1), "what it says of groups that there are not is not kept");
}
