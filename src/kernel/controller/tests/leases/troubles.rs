//! What people are told of agents that are not well, are silent, or never said that they had stopped.

use super::*;
use crate::lease::Unwell;
use crate::ledger::AlarmKind;

/// What the alarms of agents that stand say.
fn alarms(trio: &Trio) -> Vec<String> {
    let view = trio.view(1);
    let open = view.ledger.alarms_kept().open.values();
    let agents = open.filter(|alarm| alarm.condition.kind == AlarmKind::Agent);
    agents.map(|alarm| alarm.condition.text.legacy()).collect()
}

fn because(trio: &Trio) -> String {
    trio.view(1).status(trio.now).groups[0].because.clone()
}

/// They go on for so long.
fn live(trio: &mut Trio, agents: &mut [&mut Agent], seconds: u64) {
    for _ in 0..2 * seconds {
        trio.run(ms(500));
        for agent in agents.iter_mut() {
            agent.turn(trio, 2);
        }
    }
}

/// What a member is asked by who stands by: the agent of the test asks only for what it may have.
fn stands_by(trio: &mut Trio, agent: &Agent) {
    let renewal = Renewal {
        holder: agent.holder.clone(),
        seq: 1,
        group: group("shop"),
        plane: agent.plane.clone(),
        epoch: crate::domain::Epoch { generation: 1, counter: 1 },
        lease: terms().lease,
        keep: false,
    };
    let reply = trio.ask_action(3, Action::Renew([renewal].into()));
    assert!(matches!(reply, Response::Renewed(_)), "{reply:?}");
}

fn says(trio: &mut Trio, agent: &Agent, stopped: bool) {
    let epoch = trio.view(1).routes[&group("shop")].epoch;
    let unwell = Unwell { plane: agent.plane.clone(), epoch, stopped };
    let (holder, unwell) = (agent.holder.clone(), [(group("shop"), unwell)].into());
    let reply = trio.ask_action(2, Action::Started { holder, acts: BTreeMap::new(), unwell });
    assert!(matches!(&reply, Response::Leases { refused } if refused.is_empty()), "{reply:?}");
    trio.run(ms(100));
}

#[test]
fn a_service_that_its_agent_has_stopped_is_not_said_to_act_and_is_an_alarm() {
    let (mut trio, mut east, west) = with_agents(Mode::Ask, terms());
    assert_eq!(because(&trio), "the active plane is healthy");
    says(&mut trio, &east, false);
    assert!(
        because(&trio).contains("check of agent agent-e on host-1 fails"),
        "{}",
        because(&trio)
    );
    let lease = |trio: &Trio| trio.view(1).status(trio.now).groups[0].lease.clone().expect("one");
    assert!(lease(&trio).words().contains("1 of agent-e running"));
    says(&mut trio, &east, true);
    let said = because(&trio);
    assert!(
        said.starts_with("agent agent-e on host-1 has stopped shop, because its check failed"),
        "{said}"
    );
    assert!(lease(&trio).words().contains("0 of agent-e running"));
    assert_eq!(lease(&trio).holders[0].trouble.as_deref(), Some("stopped"));
    trio.run_until("an alarm", |t| alarms(t).iter().any(|text| text.contains("has stopped shop")));
    // It asks for nothing any more, and is not called silent for that; who stands by is heard.
    for _ in 0..10 {
        trio.run(secs(4));
        stands_by(&mut trio, &west);
    }
    assert_eq!(alarms(&trio).len(), 1, "{:?}", alarms(&trio));
    // At another epoch it is well.
    east.hold.leave();
    east.turn(&mut trio, 2);
    go(&mut trio, "west", SwitchKind::Planned);
    trio.run_until("the alarm is over", |t| alarms(t).is_empty());
}

#[test]
fn of_an_agent_that_dies_people_are_told_before_a_switch_and_after_it_until_it_is_there_again() {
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
        // The east's agent is killed, and its service runs on.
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
            warnings.len() == 1 && warnings[0].contains("may still be running there"),
            "{warnings:?}"
        );
        trio.run_until("an alarm", |t| alarms(t).len() == 1);
        go(&mut trio, "west", SwitchKind::Planned);
        until(&mut trio, &mut [&mut west], "verified");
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
fn nobody_takes_the_name_of_an_agent_that_lives_elsewhere() {
    let (mut trio, mut east, mut west) = with_agents(Mode::Ask, terms());
    live(&mut trio, &mut [&mut east, &mut west], 6);
    let host = |name: &str| HostName::new(name).expect("a good name");
    let copied = Agent::new("agent-e", 9, "west");
    let moved = Agent::new("agent-e", 10, "east");
    // At another member than the one that it asks, too.
    for member in [1, 2, 3] {
        assert!(!copied.register_at(&mut trio, (member, host("host-1"))), "{member}");
        assert!(!moved.register_at(&mut trio, (member, host("host-9"))), "{member}");
    }
    live(&mut trio, &mut [&mut east, &mut west], 6);
    assert!(east.acts(trio.now));
    // Nor one that is started beside it, without its disk.
    let beside = Agent::new("agent-e", 11, "east");
    assert!(!beside.register(&mut trio, 1));
    // When it has been silent for a while another host may take its place; what it had started may run on.
    trio.run(secs(13));
    assert!(moved.register_at(&mut trio, (3, host("host-9"))));
    let left = trio.view(3).ledger.unreturned().clone();
    assert!(left.contains_key(&host("host-1")), "{left:?}");
    // A person who says that it is gone does not take the seat of the one that came.
    let name = east.holder.name.clone();
    for (removed, seats) in [(false, 1), (true, 0)] {
        let reply =
            trio.ask_action(3, Action::RemoveHolder { name: name.clone(), reason: String::new() });
        assert!(matches!(reply, Response::Done), "{reply:?}");
        let view = trio.view(3);
        let tenure = view.ledger.tenure(&group("shop")).expect("it is exclusive");
        let live = |standing| standing == crate::lease::RegistrationState::Live {};
        let of = tenure
            .seats()
            .iter()
            .filter(|(seat, known)| seat.holder.name == name && live(known.standing));
        assert_eq!(of.count(), seats, "{removed}");
    }
}

#[test]
fn so_many_holders_are_remembered_and_no_more() {
    let (mut trio, ..) = with_agents(Mode::Ask, terms());
    let node = trio.nodes.values_mut().next().expect("a node");
    let holder = |n: usize| Holder {
        name: HolderName::new(&format!("a{n}")).expect("a good name"),
        run: Run(n as u128),
    };
    let known = |controller: &Controller| {
        let sizes = controller.sizes();
        sizes.iter().find(|size| size.of == "holders heard").expect("it is there").is
    };
    assert!(known(&node.controller) < limits::HOLDERS_HEARD);
    node.controller
        .soft
        .holders
        .on_holders(&node.controller.cx, (0..=limits::HOLDERS_HEARD).map(holder).collect());
    assert_eq!(known(&node.controller), limits::HOLDERS_HEARD);
}
