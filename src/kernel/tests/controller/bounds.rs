//! Tests of each limit, at the limit and one beyond it.
//!
//! A command's *weight* is its approximate size.

use biplane_kernel::ledger::{Command, Envelope};
use biplane_kernel::switchover::{Event, State};
use biplane_model::ServiceName;

use super::settings::many;
use super::*;

/// Returns a running trio with this many groups and both planes up.
fn steady(groups: usize, mode: Mode) -> Trio {
    let mut trio = Trio::of(many(groups, mode));
    trio.run_until("configured", Trio::configured);
    trio.run(Duration::from_secs(3));
    trio
}

/// Returns the commands of each log entry.
fn logged(trio: &Trio) -> Vec<Vec<Command>> {
    let entries = &trio.disks[&MemberId(1)].entries;
    let commands = |data: &bytes::Bytes| Envelope::decode(data).expect("an envelope").0.commands;
    entries
        .iter()
        .filter(|entry| !entry.data.is_empty())
        .map(|entry| commands(&entry.data))
        .collect()
}

/// Returns the number of groups in each logged decision.
fn decisions(trio: &Trio) -> Vec<usize> {
    let of = |command: &Command| match command {
        Command::Decide { moves, .. } => Some(moves.len()),
        _ => None,
    };
    logged(trio).iter().flatten().filter_map(of).collect()
}

#[test]
fn decisions_beyond_batch_limit_go_into_second_command() {
    for (groups, expected) in
        [(limits::BATCH, vec![limits::BATCH]), (limits::BATCH + 1, vec![limits::BATCH, 1])]
    {
        let mut trio = steady(groups, Mode::Auto);
        trio.set_plane("east", false);
        trio.run_until("decided", |trio| decisions(trio).iter().sum::<usize>() == groups);
        assert_eq!(decisions(&trio), expected);
    }
}

#[test]
fn many_groups_leave_a_lost_plane_without_a_step_for_each_route_and_are_verified() {
    // More than get their first query at once.
    let groups = limits::EFFECTS;
    let mut trio = steady(groups, Mode::Auto);
    trio.set_plane("east", false);
    trio.run_until("all are done", |trio| {
        let ledger = &trio.view(1).ledger;
        ledger.switchovers().values().filter(|it| it.state == State::Done).count() == groups
    });
    let steps = logged(&trio).into_iter().flatten().filter_map(|command| match command {
        Command::Advance { event, .. } => Some(event),
        _ => None,
    });
    assert_eq!(Vec::from_iter(BTreeSet::from_iter(steps)), [Event::Verify, Event::Verified]);
    let ledger = trio.view(1).ledger;
    assert!(ledger.routes().values().all(|route| route.plane == plane("west")));
    assert!(ledger.switchovers().values().all(|it| !it.impact.failed_checks.is_empty()));
    assert!(ledger.outages().all(|it| it.end.is_some() && !it.failed_checks.is_empty()));
}

#[test]
fn groups_that_fail_one_after_another_share_log_entries() {
    let groups = 2 * limits::PACED_FROM;
    let mut cluster = many(groups, Mode::Auto);
    for (port, service) in (1..).zip(cluster.services.values_mut()) {
        for target in service.checks.values_mut().flat_map(|check| check.targets.values_mut()) {
            Arc::make_mut(target).endpoint.port = port;
        }
    }
    let mut trio = Trio::of(cluster);
    trio.run_until("configured", Trio::configured);
    trio.run(Duration::from_secs(3));
    let (before, failed) = (trio.view(1).applied, trio.now);
    trio.set_plane("east", false);
    trio.run_until("all have left", |trio| {
        trio.views().all(|view| view.routes.values().all(|route| route.plane == plane("west")))
    });
    let gap = limits::ENTRY_GAP_PER_GROUP * u32::try_from(groups).expect("few");
    let allowed =
        u128::from(limits::ENTRY_BURST) + trio.now.since(failed).as_micros() / gap.as_micros();
    let entries = trio.view(1).applied - before;
    assert!(u128::from(entries) <= allowed, "{entries} entries in {:?}", trio.now.since(failed));
    assert!(trio.now.since(failed) < Duration::from_secs(2), "{:?}", trio.now.since(failed));
}

#[test]
fn effects_beyond_limit_wait_for_free_slot() {
    // Three DNS servers are queried for each group.
    let groups = limits::EFFECTS / 3 + 2;
    let mut trio = steady(groups, Mode::Auto);
    trio.set_plane("east", false);
    trio.lost_receipts = usize::MAX;
    let under_way =
        |trio: &Trio| trio.nodes.values().map(|node| node.size("effects under way")).max();
    trio.run_until("as many as may", |trio| under_way(trio) == Some(limits::EFFECTS));
    for _ in 0..50 {
        trio.run(Duration::from_millis(10));
        assert!(under_way(&trio) <= Some(limits::EFFECTS));
    }
    trio.lost_receipts = 0;
    trio.run_until("all is verified", |trio| {
        let switchovers = trio.view(1).ledger.switchovers().clone();
        switchovers.len() == groups && switchovers.values().all(|s| s.state.ended())
    });
}

#[test]
fn approval_requests_beyond_limit_wait_for_next_check() {
    let groups = limits::ASKS_LOOKED_AT + 1;
    let mut trio = steady(groups, Mode::Ask);
    trio.set_plane("east", false);
    let live = |trio: &Trio| {
        let asks = trio.view(1).ledger.asks().clone();
        asks.values().filter(|ask| ask.state.live()).count()
    };
    trio.run_until("people are asked", |trio| live(trio) == groups);
    // Remove the cause of the requests.
    trio.set_plane("east", true);
    trio.run_until("all are over", |trio| live(trio) == 0);
    let over = |entry: &Vec<Command>| {
        entry.iter().filter(|command| matches!(command, Command::AskOver { .. })).count()
    };
    let mut entries: Vec<usize> = logged(&trio).iter().map(over).filter(|over| *over > 0).collect();
    // The batches alternate, so their order depends on when the plane recovered.
    entries.sort_unstable();
    assert_eq!(entries, [1, limits::ASKS_LOOKED_AT]);
}

#[test]
fn observer_sends_samples_for_bounded_number_of_services() {
    for services in [limits::EXPLAINED_SERVICES, limits::EXPLAINED_SERVICES + 1] {
        let mut cluster = settings::cluster(Mode::Auto);
        let web = ServiceName::new("web").expect("a good name");
        let shop = cluster.groups.get_mut(&group("shop")).expect("it is there");
        for number in 1..services {
            let name = ServiceName::new(&format!("s-{number}")).expect("a good name");
            shop.services.push(name.clone());
            cluster.services.insert(name, cluster.services[&web].clone());
        }
        let mut trio = Trio::of(cluster);
        trio.run_until("configured", Trio::configured);
        trio.run(Duration::from_secs(3));
        let reply = trio.ask_action(2, Action::Explain(group("shop")));
        let Response::Read(view) = reply else { panic!("{reply:?}") };
        let explained = view.explain(trio.now, &group("shop")).expect("a known group");
        for (name, observer) in &explained.observers {
            assert_eq!(observer.reports.len(), services, "{name}");
            let reported = observer.checks.as_ref().expect("it answered").len();
            assert_eq!(reported, limits::EXPLAINED_SERVICES, "{name}");
        }
    }
}

fn entry(trio: &mut Trio, reason: String) {
    let leader = trio.leader().expect("a steady trio has one").0;
    let action =
        Action::Freeze { groups: Vec::new(), on: true, reason, for_ms: None, abort: false };
    assert!(matches!(trio.ask_action(leader, action), Response::Done));
}

/// Returns the size of the leader's log, in entries and in bytes.
fn log_of(trio: &Trio) -> (usize, usize) {
    let leader = trio.leader().expect("a steady trio has one");
    let consensus = testing::consensus(&trio.nodes[&leader].controller);
    (consensus.log_entries(), consensus.log_bytes())
}

#[test]
fn log_is_compacted_at_entry_limit() {
    let mut trio = Trio::new(Mode::Auto);
    trio.log_entries = 2 * biplane_kernel::consensus::limits::TAIL as usize;
    (1..=3).for_each(|id| trio.restart(MemberId(id)));
    trio.run_until("a leader with a configuration", |t| t.leader().is_some() && t.configured());
    trio.run(Duration::from_secs(5));
    let before = log_of(&trio).0;
    let mut most = before;
    while log_of(&trio).0 >= most {
        most = log_of(&trio).0;
        assert!(most <= trio.log_entries, "{most}");
        entry(&mut trio, "one more".to_owned());
    }
    assert!(most >= trio.log_entries - 1, "it is compacted no sooner: {most}");
}

#[test]
fn log_is_compacted_at_byte_limit() {
    let mut trio = Trio::steady(Mode::Auto);
    let step = 1 << 20;
    let mut most = log_of(&trio).1;
    while log_of(&trio).1 >= most {
        most = log_of(&trio).1;
        assert!(most <= limits::LOG_BYTES, "{most}");
        entry(&mut trio, "x".repeat(step));
    }
    assert!(most + step + 1_000 > limits::LOG_BYTES, "it is compacted no sooner: {most}");
}
