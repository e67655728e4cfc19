//! Tests of what the console uses: the overview, the progress of a verification, and requests with
//! idempotency keys.

use biplane_kernel::drill::DrillKind;
use biplane_kernel::health::Verdict;
use biplane_model::ServiceName;

use super::*;

pub(super) fn overview(trio: &Trio, at: u64, page: &GroupPage) -> Overview {
    trio.view(at).overview(trio.now, page)
}

fn keyed(trio: &mut Trio, at: u64, key: &str, action: &Action) -> Response {
    let request = ClientRequest::new(RequestId(9_000), "ann".to_owned(), action.clone());
    let request = ClientRequest { key: Some(key.to_owned()), ..request };
    trio.inputs.push_back((MemberId(at), Input::Request(request)));
    trio.run_until("a reply", |t| t.replies.contains_key(&9_000));
    trio.replies.remove(&9_000).expect("it was just seen")
}

#[test]
fn overview_of_idle_cluster_does_not_change() {
    let mut trio = Trio::steady(Mode::Auto);
    let before = overview(&trio, 2, &GroupPage::default());
    trio.run(Duration::from_millis(7_350));
    assert_eq!(overview(&trio, 2, &GroupPage::default()), before);
    assert_eq!(before.counts, Counts { groups: 1, matching: 1, ..Counts::default() });
    assert!(before.members.iter().all(|controller| controller.api.is_some()));
}

#[test]
fn approval_request_includes_its_evidence() {
    let mut trio = Trio::steady(Mode::Ask);
    trio.set_plane("east", false);
    trio.run(Duration::from_secs(5));
    let shown = overview(&trio, 3, &GroupPage::default());
    let [OpenAsk { ask, expires, group }] = &shown.asks[..] else { panic!("{shown:?}") };
    assert!(*expires > trio.view(3).wall && ask.to == plane("west") && group.unhealthy);
    let east = &group.health[&plane("east")];
    let west = &group.health[&plane("west")];
    assert_eq!((east.verdict.as_str(), east.votes, east.up), ("down", 3, 0));
    assert_eq!(east.worst, ServiceName::new("web").ok());
    assert!(west.since.is_some() && east.since > west.since, "{east:?} {west:?}");
    assert_eq!((shown.counts.asks, shown.counts.unhealthy), (1, 1));
    assert!(
        shown
            .events
            .iter()
            .any(|event| event.text == "web is down on east; check tcp: connection refused")
    );
}

#[test]
fn groups_are_paged_with_troubled_ones_first() {
    let mut cluster = settings::cluster(Mode::Observe);
    let shop = cluster.groups[&group("shop")].clone();
    let web = cluster.services.clone();
    let web = web.into_values().next().expect("one service");
    for number in 100..160 {
        let service = ServiceName::new(&format!("s{number}")).expect("a good name");
        cluster.services.insert(service.clone(), web.clone());
        let services = vec![service];
        let like_shop = biplane_kernel::ledger::Group { services, ..shop.clone() };
        settings::add_group(&mut cluster, &format!("g{number}"), like_shop);
    }
    let mut trio = Trio::steady_of(cluster);
    let groups = vec![group("g159")];
    let reason = String::new();
    trio.ask_action(1, Action::Freeze { groups, on: true, reason, for_ms: None, abort: false });
    let names = |page: GroupPage| -> Vec<String> {
        overview(&trio, 1, &page).groups.iter().map(|row| row.name.to_string()).collect()
    };
    let first = names(GroupPage::default());
    assert_eq!((first.len(), &*first[0], &*first[1]), (limits::OVERVIEW_GROUPS, "g159", "g100"));
    assert_eq!(names(GroupPage { skip: 59, ..GroupPage::default() }), ["g158", "shop"]);
    assert_eq!(names(GroupPage { search: " HO".to_owned(), ..GroupPage::default() }), ["shop"]);
}

#[test]
fn every_controller_shows_what_verification_waits_for() {
    let mut trio = Trio::steady(Mode::Ask);
    let old = trio.view(1).routes[&group("shop")].epoch;
    trio.gateway_says(1, old);
    trio.ask(1, switch("shop", Some("west"), SwitchKind::Planned));
    trio.run(Duration::from_secs(1));
    let waiting = |trio: &Trio, at| {
        let shown = overview(trio, at, &GroupPage::default());
        (shown.switchovers[0].handover.waiting_for.clone(), shown.gateways[0].behind)
    };
    for at in 1..=3 {
        let (whom, behind) = waiting(&trio, at);
        assert!(whom.len() == 1 && whom[0].starts_with("gateway") && behind == 1, "{whom:?}");
    }
    trio.gateway_says(1, trio.view(1).routes[&group("shop")].epoch);
    trio.run_until("done", |t| t.last_state() == "done");
    trio.run(Duration::from_millis(100));
    assert_eq!(waiting(&trio, 2), (Vec::new(), 0));
    trio.run(limits::OVERVIEW_RECENT);
    assert_eq!(overview(&trio, 2, &GroupPage::default()).switchovers, []);
}

#[test]
fn drill_resent_with_same_key_starts_once() {
    let mut trio = Trio::steady(Mode::Ask);
    let drill = |stay_ms| {
        Action::Drill(DrillRequest {
            fault: biplane_kernel::drill::FaultRequest::default(),
            group: group("shop"),
            kind: DrillKind::DryRun,
            goal_ms: None,
            stay_ms,
            overrides: BTreeSet::new(),
            reason: String::new(),
        })
    };
    let ids = [1, 2, 3].map(|at| match keyed(&mut trio, at, "k", &drill(1)) {
        Response::Drill { drill } => drill,
        other => panic!("{other:?}"),
    });
    assert_eq!(ids, [ids[0]; 3]);
    let other = keyed(&mut trio, 2, "k", &drill(2));
    assert!(matches!(&other, Response::Refused(it) if it.kind == RefusalKind::Unprocessable));
    assert_eq!(trio.view(1).drills().len(), 1);
    keyed(&mut trio, 1, "another", &drill(1));
    assert_eq!(trio.view(1).drills().len(), 2);
}

#[test]
fn metrics_cover_members_and_verdicts_of_groups_without_own_gauges() {
    let mut trio = Trio::steady(Mode::Observe);
    trio.set_plane("east", false);
    trio.run(Duration::from_secs(5));

    let (status, further) = trio.view(1).gauge_status(trio.now, 0);
    assert_eq!((status.members.len(), status.groups.len(), further.count), (3, 0, 1));
    assert_eq!(further.verdicts[&plane("east")], BTreeSet::from([Verdict::Down]));
    assert_eq!(further.verdicts[&plane("west")], BTreeSet::from([Verdict::Up]));

    let (status, further) = trio.view(1).gauge_status(trio.now, 1);
    assert_eq!((status.groups.len(), further.count), (1, 0));
}
