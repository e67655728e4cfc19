//! Tests of the alarms and status for agents that are unhealthy or silent, or never confirmed their
//! stop.

use biplane_kernel::lease::Unwell;
use biplane_kernel::ledger::AlarmKind;

use super::*;

/// Returns the texts of the open agent alarms.
fn alarms(trio: &Trio) -> Vec<String> {
    let view = trio.view(1);
    let open = view.ledger.alarms_kept().open.values();
    let agents = open.filter(|alarm| alarm.condition.kind == AlarmKind::Agent);
    agents.map(|alarm| alarm.condition.text.legacy()).collect()
}

fn because(trio: &Trio) -> String {
    trio.view(1).status(trio.now).groups[0].because.clone()
}

/// Runs the agents for this many seconds.
fn live(trio: &mut Trio, agents: &mut [&mut Agent], seconds: u64) {
    for _ in 0..2 * seconds {
        trio.run(ms(500));
        for agent in agents.iter_mut() {
            agent.turn(trio, 2);
        }
    }
}

/// Sends a renewal for a standby agent, as a real one would. The simulated agent only renews while
/// its plane is active.
fn stands_by(trio: &mut Trio, agent: &Agent) {
    let renewal = Renewal {
        holder: agent.holder.clone(),
        seq: 1,
        group: group("shop"),
        plane: agent.plane.clone(),
        epoch: biplane_model::Epoch { generation: 1, counter: 1 },
        lease: terms().lease,
        keep: false,
    };
    let reply = trio.ask_action(3, Action::Renew([renewal].into()));
    assert!(matches!(reply, Response::Renewed(_)), "{reply:?}");
}

fn report_unhealthy(trio: &mut Trio, agent: &Agent, stopped: bool) {
    let epoch = trio.view(1).routes[&group("shop")].epoch;
    let unwell = Unwell { plane: agent.plane.clone(), epoch, stopped };
    let holder = agent.holder.clone();
    let unwell = [(group("shop"), unwell)].into();
    let reply = trio.ask_action(
        2,
        Action::Started { processes: BTreeMap::new(), holder, acts: BTreeMap::new(), unwell },
    );
    assert!(matches!(&reply, Response::Leases { refused } if refused.is_empty()), "{reply:?}");
    trio.run(ms(100));
}

#[test]
fn service_stopped_by_agent_shows_as_inactive_and_alarms() {
    let (mut trio, mut east, west) = with_agents(Mode::Ask, terms());
    assert_eq!(because(&trio), "the active plane is healthy");
    report_unhealthy(&mut trio, &east, false);
    assert!(
        because(&trio).contains("check of agent agent-e on host-1 fails"),
        "{}",
        because(&trio)
    );
    let lease = |trio: &Trio| trio.view(1).status(trio.now).groups[0].lease.clone().expect("one");
    assert!(lease(&trio).words().contains("1 of agent-e running"));
    report_unhealthy(&mut trio, &east, true);
    let output = because(&trio);
    assert!(
        output.starts_with("agent agent-e on host-1 has stopped shop, because its check failed"),
        "{output}"
    );
    assert!(lease(&trio).words().contains("0 of agent-e running"));
    assert_eq!(lease(&trio).holders[0].trouble.as_deref(), Some("stopped"));
    trio.run_until("an alarm", |t| alarms(t).iter().any(|text| text.contains("has stopped shop")));
    // The stopped agent sends no more renewals, but is not reported as silent. The standby agent
    // stays in contact.
    for _ in 0..10 {
        trio.run(secs(4));
        stands_by(&mut trio, &west);
    }
    assert_eq!(alarms(&trio).len(), 1, "{:?}", alarms(&trio));
    // The alarm ends with the next epoch.
    east.hold.leave();
    east.turn(&mut trio, 2);
    start_switch(&mut trio, "west", SwitchKind::Planned);
    trio.run_until("the alarm is over", |t| alarms(t).is_empty());
}

#[test]
fn dead_agent_is_reported_until_it_returns_or_is_removed() {
    for removed in [false, true] {
        let (mut trio, mut east, mut west) = with_agents(Mode::Ask, terms());
        live(&mut trio, &mut [&mut east, &mut west], 10);
        stands_by(&mut trio, &west);
        let plan = |trio: &mut Trio| {
            let dry = SwitchRequest {
                dry_run: true,
                ..switch("shop", Some("west"), SwitchKind::Planned)
            };
            match trio.ask(1, dry) {
                Response::Plan(plan) => plan,
                other => panic!("{other:?}"),
            }
        };
        assert_eq!(plan(&mut trio).warnings, Vec::<String>::new());
        // East's agent is killed, while its service keeps running.
        for _ in 0..5 {
            trio.run(secs(4));
            stands_by(&mut trio, &west);
        }
        assert!(
            because(&trio).starts_with("agent agent-e on host-1 has stopped reporting"),
            "{}",
            because(&trio)
        );
        let warnings = plan(&mut trio).warnings;
        assert!(
            warnings.len() == 1 && warnings[0].contains("stops there when its lease ends"),
            "{warnings:?}"
        );
        trio.run_until("an alarm", |t| alarms(t).len() == 1);
        start_switch(&mut trio, "west", SwitchKind::Planned);
        run_until_step(&mut trio, &mut [&mut west], "verified");
        let never = |trio: &Trio| {
            alarms(trio)
                .iter()
                .any(|text| text.contains("never confirmed that it had stopped shop"))
        };
        trio.run_until("another alarm", never);
        let lease = trio.view(1).status(trio.now).groups[0].lease.clone().expect("one");
        assert_eq!(lease.unreturned.len(), 1);
        assert_eq!(lease.unreturned[0].host.as_str(), "host-1");
        if removed {
            let name = east.holder.name.clone();
            let reply = trio.ask_action(3, Action::RemoveHolder { name, reason: String::new() });
            assert!(matches!(reply, Response::Done), "{reply:?}");
        } else {
            let again = Agent::new("agent-e", 3, "east");
            assert!(again.register(&mut trio, 1));
        }
        trio.run_until("nothing of it may run", |t| !never(t));
        assert!(trio.view(1).ledger.unreturned().is_empty());
    }
}

#[test]
fn name_of_running_agent_cannot_be_taken() {
    let (mut trio, mut east, mut west) = with_agents(Mode::Ask, terms());
    live(&mut trio, &mut [&mut east, &mut west], 6);
    let host = |name: &str| HostName::new(name).expect("a good name");
    let copied = Agent::new("agent-e", 9, "west");
    let moved = Agent::new("agent-e", 10, "east");
    // Every controller refuses, not only the one at which the agent renews.
    for controller in [1, 2, 3] {
        assert!(!copied.register_at(&mut trio, (controller, host("host-1"))), "{controller}");
        assert!(!moved.register_at(&mut trio, (controller, host("host-9"))), "{controller}");
    }
    live(&mut trio, &mut [&mut east, &mut west], 6);
    assert!(east.acts(trio.now));
    // A second agent on the same host, without the first one's disk, is refused too.
    let beside = Agent::new("agent-e", 11, "east");
    assert!(!beside.register(&mut trio, 1));
    // After a period of silence another host may take over the name. The old service may still be
    // running.
    trio.run(secs(13));
    assert!(moved.register_at(&mut trio, (3, host("host-9"))));
    let left = trio.view(3).ledger.unreturned().clone();
    assert!(left.contains_key(&host("host-1")), "{left:?}");
    // The first removal only clears the old agent's record and leaves the new one registered.
    let name = east.holder.name.clone();
    for (removed, holders) in [(false, 1), (true, 0)] {
        let reply =
            trio.ask_action(3, Action::RemoveHolder { name: name.clone(), reason: String::new() });
        assert!(matches!(reply, Response::Done), "{reply:?}");
        let view = trio.view(3);
        let lease = view.ledger.tenure(&group("shop")).expect("it is exclusive");
        let live = |standing| standing == biplane_kernel::lease::RegistrationState::Live {};
        let of = lease
            .seats()
            .iter()
            .filter(|(holder, known)| holder.holder.name == name && live(known.standing));
        assert_eq!(of.count(), holders, "{removed}");
    }
}
