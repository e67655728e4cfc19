//! Tests of gateways that are lost or removed, or follow a route that the log does not have.

use biplane_kernel::ledger::AlarmKind;

use super::alarms::{alarm_of, notified_phases, with_pager};
use super::*;

fn remove_gateway(trio: &mut Trio, name: &str) -> Response {
    let name = GatewayName::new(name).expect("a good name");
    trio.ask_action(2, Action::RemoveGateway { name, reason: "sold".to_owned() })
}

#[test]
fn lost_gateway_alarm_survives_restarts_until_gateway_reports() {
    let mut trio = with_pager(Mode::Auto);
    let epoch = trio.view(1).routes[&group("shop")].epoch;
    trio.gateway_says(1, epoch);
    let lost = |t: &Trio| {
        let node = t.nodes.keys().next().expect("a node").0;
        t.view(node).alarms().iter().any(|alarm| alarm.kind == AlarmKind::GatewayLost)
    };
    trio.run_until("an alarm", lost);
    trio.run(limits::GATEWAY_FORGOTTEN * 2);
    assert!(lost(&trio), "it is as dead as before");
    // Restarted controllers have never seen the gateway, and keep the alarm from the log.
    for id in 1..=3 {
        trio.kill(MemberId(id));
        trio.restart(MemberId(id));
        trio.run(Duration::from_secs(20));
        assert!(lost(&trio));
    }
    assert_eq!(notified_phases(&trio, "gateway-lost"), ["raised"]);
    trio.gateway_says(2, epoch);
    trio.run_until("none", |t| !lost(t));
}

#[test]
fn gateway_that_signs_off_raises_no_alarm() {
    let mut trio = with_pager(Mode::Auto);
    let epoch = trio.view(1).routes[&group("shop")].epoch;
    trio.gateway_says(1, epoch);
    trio.gateway_leaves(1);
    trio.run(Duration::from_secs(30));
    assert_eq!(alarm_of(&trio, AlarmKind::GatewayLost), None);
    // The alarm also clears for a gateway that was lost, came back and signed off.
    trio.gateway_says(2, epoch);
    trio.run_until("an alarm", |t| alarm_of(t, AlarmKind::GatewayLost).is_some());
    trio.gateway_says(3, epoch);
    trio.gateway_leaves(3);
    trio.run_until("none", |t| alarm_of(t, AlarmKind::GatewayLost).is_none());
}

#[test]
fn operator_can_remove_lost_gateway_but_not_live_one() {
    let mut trio = with_pager(Mode::Auto);
    let epoch = trio.view(1).routes[&group("shop")].epoch;
    let kind = |reply: &Response| match reply {
        Response::Refused(refusal) => Some(refusal.kind),
        _ => None,
    };
    let unknown = remove_gateway(&mut trio, "edge-9");
    assert_eq!(kind(&unknown), Some(RefusalKind::NotFound), "{unknown:?}");
    trio.gateway_says(1, epoch);
    let lives = remove_gateway(&mut trio, "edge-1");
    assert_eq!(kind(&lives), Some(RefusalKind::Conflict), "{lives:?}");
    trio.run_until("an alarm", |t| alarm_of(t, AlarmKind::GatewayLost).is_some());
    assert!(matches!(remove_gateway(&mut trio, "edge-1"), Response::Done));
    assert_eq!(alarm_of(&trio, AlarmKind::GatewayLost), None);
    trio.run(Duration::from_secs(30));
    assert_eq!(alarm_of(&trio, AlarmKind::GatewayLost), None);
    for node in 1..=3 {
        assert!(trio.view(node).status(trio.now).gateways.is_empty());
    }
}

#[test]
fn gateway_ahead_of_log_raises_alarm_and_route_epoch() {
    let mut trio = with_pager(Mode::Auto);
    let own = trio.view(1).routes[&group("shop")].epoch;
    let newer = biplane_model::Epoch { counter: own.counter + 3, ..own };
    let now = |t: &Trio| t.view(1).routes[&group("shop")].epoch;
    for _ in 0..limits::GATEWAY_BEHIND.as_secs() - 1 {
        trio.gateway_says(1, newer);
        trio.run(Duration::from_secs(1));
    }
    assert_eq!((alarm_of(&trio, AlarmKind::Ahead), now(&trio)), (None, own), "it may be this node");
    for _ in 0..4 {
        trio.gateway_says(1, newer);
        trio.run(Duration::from_secs(1));
    }
    assert_eq!(now(&trio), newer.next());
    assert!(trio.all_on("east"), "nobody else is moved");
    assert_eq!(notified_phases(&trio, "ahead"), ["raised"]);
    trio.gateway_says(1, newer.next());
    trio.run_until("none", |t| alarm_of(t, AlarmKind::Ahead).is_none());
}

#[test]
fn epoch_is_not_raised_for_unhealthy_plane_and_alarm_advises() {
    let mut trio = with_pager(Mode::Observe);
    let own = trio.view(1).routes[&group("shop")].epoch;
    trio.set_plane("east", false);
    for _ in 0..20 {
        trio.gateway_says(1, own.next());
        trio.run(Duration::from_secs(1));
    }
    assert_eq!(trio.view(1).routes[&group("shop")].epoch, own);
    let alarms = trio.view(1).alarms();
    let ahead = alarms.iter().find(|alarm| alarm.kind == AlarmKind::Ahead).expect("an alarm");
    assert!(ahead.text.contains("Each `biplane switch shop` raises it by one"), "{}", ahead.text);
}

#[test]
fn gateway_on_old_epoch_raises_alarm_until_it_follows() {
    let mut trio = Trio::steady(Mode::Ask);
    let old = trio.view(1).routes[&group("shop")].epoch;
    let reply = trio.ask(1, switch("shop", Some("west"), SwitchKind::Planned));
    assert!(matches!(reply, Response::Accepted { .. }), "{reply:?}");
    trio.run_until("moved", |t| t.all_on("west"));
    let new = trio.view(1).routes[&group("shop")].epoch;
    let stays = |trio: &mut Trio, seconds: u64| {
        for _ in 0..seconds {
            trio.gateway_says(1, old);
            trio.run(Duration::from_secs(1));
        }
    };
    stays(&mut trio, limits::GATEWAY_BEHIND.as_secs() - 1);
    assert_eq!(alarm_of(&trio, AlarmKind::GatewayBehind), None, "it may be on its way");
    stays(&mut trio, 4);
    let alarms = trio.view(1).alarms();
    let behind = alarms.iter().find(|alarm| alarm.kind == AlarmKind::GatewayBehind);
    let behind = behind.expect("an alarm");
    let text = format!(
        "edge-1 follows outdated routes; for shop, it follows epoch {old} instead of {new}"
    );
    assert!(behind.text.contains(&text), "{}", behind.text);
    trio.gateway_says(1, new);
    trio.run_until("none", |t| alarm_of(t, AlarmKind::GatewayBehind).is_none());
}
