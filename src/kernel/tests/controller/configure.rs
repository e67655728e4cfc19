//! Tests of configuration changes, including changes during a switchover.

use super::cluster::Trio;
use super::settings::cluster;
use super::*;

fn configure_action(cluster: Cluster, text: &str, dry_run: bool) -> Action {
    Action::Configure(Arc::new(ConfigRequest {
        text: text.to_owned(),
        cluster: Arc::new(cluster),
        base: None,
        dry_run,
        reason: "a test".to_owned(),
    }))
}

/// Returns the test configuration with a longer `verify_timeout`.
fn slower() -> Cluster {
    let mut slower = cluster(Mode::Ask);
    slower.timing.verify_timeout += Duration::from_secs(1);
    slower
}

/// A confirmation round that is in flight when the configuration changes is refused. It must be
/// proposed again, or the switchover would wait for ever.
#[test]
fn switchover_completes_despite_concurrent_configuration_change() {
    for delay in 0..40 {
        let mut trio = Trio::steady(Mode::Ask);
        let leader = trio.leader().expect("steady");
        let at = |number, action| {
            let principal = "operator".to_owned();
            Input::Request(ClientRequest::new(RequestId(number), principal, action))
        };
        let moved = switch("shop", Some("west"), SwitchKind::Planned);
        trio.feed(leader, at(1_000, Action::Switch(moved)));
        trio.run(Duration::from_micros(500 * delay));
        trio.feed(leader, at(1_001, configure_action(slower(), "slower", false)));
        trio.run_until("configured", |t| t.view(1).ledger.config_version() == 2);
        trio.run_until("done", |t| t.last_state() == "done" && t.all_on("west"));
        trio.run(Duration::from_secs(5));
        assert!(trio.all_on("west"), "after {delay}");
    }
}

#[test]
fn failover_completes_despite_concurrent_configuration_change() {
    for delay in 0..20 {
        let mut trio = Trio::steady(Mode::Auto);
        trio.set_plane("east", false);
        trio.run(Duration::from_millis(25 * delay));
        let mut new = cluster(Mode::Auto);
        new.timing.verify_timeout += Duration::from_secs(1);
        let reply = trio.ask_action(2, configure_action(new, "slower", false));
        assert!(matches!(reply, Response::Configured { version: 2, changed: true }), "{reply:?}");
        trio.run_until("done", |t| t.last_state() == "done" && t.all_on("west"));
    }
}

#[test]
fn plan_notes_only_a_changed_address() {
    let mut trio = Trio::steady(Mode::Ask);
    let mut moved = slower();
    let controller = moved.members.values_mut().next().unwrap();
    controller.member_address = biplane_model::Address::Socket(([192, 0, 2, 9], 7410).into());
    for (cluster, notes) in [(slower(), 0), (moved, 1)] {
        let plan = trio.ask_action(3, configure_action(cluster, "new", true));
        let Response::ConfigPlan(plan) = plan else { panic!("{plan:?}") };
        assert_eq!(plan.notes.iter().filter(|it| it.contains("another address")).count(), notes);
    }
}

#[test]
fn dry_run_and_identical_text_change_nothing() {
    let mut trio = Trio::steady(Mode::Ask);
    let plan = trio.ask_action(3, configure_action(slower(), "slower", true));
    let Response::ConfigPlan(plan) = plan else { panic!("{plan:?}") };
    assert_eq!((plan.version, plan.all, plan.obstacle), (1, 1, None));
    assert_eq!(plan.changes[0].path, "timing.verify_timeout");
    assert_eq!(trio.view(3).ledger.config_version(), 1);
    let first = trio.ask_action(2, configure_action(slower(), "slower", false));
    assert!(matches!(first, Response::Configured { version: 2, changed: true }), "{first:?}");
    let again = trio.ask_action(3, configure_action(slower(), "slower", false));
    assert!(matches!(again, Response::Configured { version: 2, changed: false }), "{again:?}");
}

#[test]
fn plan_recognises_active_configuration_and_stale_base() {
    let mut trio = Trio::steady(Mode::Ask);
    trio.ask_action(2, configure_action(slower(), "slower", false));
    let mut plan = |base: u64, text: &str| {
        let Action::Configure(operation) = configure_action(slower(), text, true) else {
            unreachable!()
        };
        let operation = ConfigRequest { base: Some(base), ..operation.as_ref().clone() };
        let reply = trio.ask_action(3, Action::Configure(Arc::new(operation)));
        let Response::ConfigPlan(plan) = reply else { panic!("{reply:?}") };
        assert_eq!((plan.version, plan.all), (2, 0));
        (plan.in_force, plan.obstacle)
    };
    let stale = "based on configuration 1, but 2 is in force".to_owned();
    assert_eq!(plan(2, "slower"), (true, None));
    assert_eq!(plan(1, "slower"), (true, None), "the same request, sent again");
    assert_eq!(plan(2, "# slower"), (false, None));
    assert_eq!(plan(1, "# slower"), (false, Some(stale)));
}

#[test]
fn configuration_at_size_limit_is_accepted_and_larger_refused() {
    let mut trio = Trio::steady(Mode::Ask);
    let refusal = |trio: &mut Trio, at: u64, len: usize| {
        let reply = trio.ask_action(at, configure_action(slower(), &"#".repeat(len), false));
        let Response::Refused(refusal) = reply else { return None };
        assert_eq!(refusal.kind, RefusalKind::Unprocessable);
        assert_eq!(trio.view(1).ledger.config_version(), 1);
        Some(refusal.why)
    };
    let why = refusal(&mut trio, 1, limits::COMMAND_BYTES).expect("the settings have no room");
    let bytes = why.legacy().split_whitespace().find_map(|word| word.parse::<usize>().ok());
    let beside = bytes.expect("it says how many") - limits::COMMAND_BYTES;
    let most = limits::COMMAND_BYTES - beside;
    let leader = trio.leader().expect("steady").0;
    // Use a follower, so that the command must be forwarded to the leader.
    let from = leader % 3 + 1;
    assert!(refusal(&mut trio, from, most + 1).is_some());
    assert_eq!(refusal(&mut trio, from, most), None);
    assert_eq!(trio.view(1).ledger.config_version(), 2);
}

#[test]
fn removed_group_is_forgotten() {
    let mut trio = Trio::steady(Mode::Observe);
    trio.set_plane("east", false);
    trio.run(Duration::from_secs(3));
    let mut none = cluster(Mode::Observe);
    none.groups.clear();
    none.zones.clear();
    none.services.clear();
    let reply = trio.ask_action(1, configure_action(none, "none", false));
    assert!(matches!(reply, Response::Configured { version: 2, .. }), "{reply:?}");
    // The group's alarm is cleared within the first seconds.
    trio.run(Duration::from_secs(10));
    let index = trio.view(1).ledger.index();
    trio.run(Duration::from_secs(60));
    assert_eq!(trio.view(1).ledger.index(), index, "nothing is logged any more");
    assert!(trio.views().all(|view| view.routes.is_empty() && view.zones.is_empty()));
}

#[test]
fn changed_configuration_is_in_memory_once_when_the_file_has_followed() {
    let mut trio = Trio::steady(Mode::Ask);
    trio.ask_action(1, configure_action(slower(), "# slower", false));
    trio.run_until("the change", |trio| trio.view(1).ledger.config_version() == 2);
    let file = Arc::new(slower());
    trio.feed(MemberId(1), Input::ClusterFile(Arc::clone(&file)));
    let controller = &trio.nodes[&MemberId(1)].controller;
    assert!(Arc::ptr_eq(controller.ledger().config().expect("configured"), &file));
    assert!(testing::first_file(controller).groups.is_empty());
    assert_eq!(testing::first_file(controller).members, file.members);
    assert!(!testing::file_differs(controller));
}
