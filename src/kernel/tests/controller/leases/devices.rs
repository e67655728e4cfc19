//! Tests of fencing devices with three controllers: when they are called, and which responses
//! count.
//!
//! Instead of a device, two operators can *certify* that the plane has stopped.

use biplane_kernel::ledger::{AlarmKind, Device};
use biplane_model::{AskId, DeviceName};

use super::*;

const TIMEOUT: Duration = secs(4);

impl Trio {
    /// Responds to the oldest pending device request.
    fn answer_device(&mut self, outcome: Result<&str, &str>) {
        let (controller, _, id, host) = self.devices_asked.remove(0);
        let output = |output: &str| ReceiptOutcome::CutOff { host, said: output.to_owned() };
        let outcome = outcome.map(output).map_err(str::to_owned);
        self.inputs
            .push_back((controller, Input::Receipt(Receipt { id: EffectId(id.0), outcome })));
    }
}

/// Returns an exclusive group with agents and a fencing device for east's host. With `keep`, leases
/// never expire.
fn with_device(mode: Mode, keep: bool) -> (Trio, Agent, Agent) {
    let terms = Terms { keep, ..terms() };
    let mut cluster = exclusive(mode, terms);
    let hosts = [HostName::new("host-1").expect("a good name")].into();
    let device = Device { hosts, groups: BTreeSet::new(), timeout: TIMEOUT, after: ms(500) };
    cluster.devices.insert(rack(), device);
    agents_of(Trio::of(cluster), terms)
}

fn rack() -> DeviceName {
    DeviceName::new("rack").expect("a good name")
}

/// Returns the holders' grace period: their stop time plus the device's `after`.
fn grace() -> Duration {
    terms().stop + ms(500)
}

/// Returns the number of unanswered device requests.
fn asked(trio: &Trio) -> usize {
    trio.devices_asked.len()
}

fn record(trio: &Trio) -> SwitchoverRecord {
    trio.view(1).switchovers().next().expect("there is one")
}

/// Starts a switchover away from a silent holder. Returns the time from the fence to the first
/// device request.
fn until_asked(trio: &mut Trio, kind: SwitchKind) -> Duration {
    start_switch(trio, "west", kind);
    trio.run_until("the fence", |t| has_taken_step(t, "fencing"));
    let fenced = trio.now;
    trio.run_until("a request to the device", |t| asked(t) > 0);
    trio.now.since(fenced)
}

#[test]
fn cutting_off_silent_host_opens_target_before_lease_expires() {
    for keep in [false, true] {
        let (mut trio, _silent, mut west) = with_device(Mode::Ask, keep);
        let after = until_asked(&mut trio, SwitchKind::Forced);
        assert!(after + ms(50) >= grace() && after < grace() + ms(200), "{after:?}");
        let group = group("shop");
        let plane = plane("east");
        let orders = &trio.devices_asked[0].1;
        assert_eq!((&orders[0].group, &orders[0].plane, orders.len()), (&group, &plane, 1));
        trio.run(ms(300));
        assert_eq!((trio.last_state().as_str(), asked(&trio)), ("fencing", 1));
        trio.answer_device(Ok("chassis power is off"));
        let opened = run_until_step(&mut trio, &mut [&mut west], "fenced");
        assert!(opened < ms(200), "{opened:?}");
        run_until_step(&mut trio, &mut [&mut west], "verified");
        assert!(west.acts(trio.now) && trio.all_on("west"));
        let fencing = &record(&trio).fencing[..];
        assert_eq!(fencing.len(), 1);
        assert!(fencing[0].done && fencing[0].said == "chassis power is off", "{fencing:?}");
    }
}

#[test]
fn holder_that_confirmed_stop_is_not_cut_off() {
    let (mut trio, mut east, mut west) = with_device(Mode::Ask, true);
    start_switch(&mut trio, "west", SwitchKind::Forced);
    run_until_step(&mut trio, &mut [&mut east, &mut west], "verified");
    trio.run(secs(5));
    assert_eq!(asked(&trio), 0);
}

/// A planned switchover is not urgent, so a merely slow holder is not cut off. The device is called
/// only if leases never expire, and only after the full lease time.
#[test]
fn planned_switch_uses_device_only_after_lease_time() {
    let (mut trio, _silent, mut west) = with_device(Mode::Ask, true);
    let after = until_asked(&mut trio, SwitchKind::Planned);
    // Allow for the granularity of the test's clock steps.
    assert!(after + ms(50) >= terms().wait() && after < terms().wait() + ms(600), "{after:?}");
    trio.answer_device(Ok(""));
    run_until_step(&mut trio, &mut [&mut west], "verified");

    let (mut trio, _silent, mut west) = with_device(Mode::Ask, false);
    start_switch(&mut trio, "west", SwitchKind::Planned);
    run_until_step(&mut trio, &mut [&mut west], "verified");
    assert_eq!(asked(&trio), 0, "the lease has ended by itself");
}

/// An agent's configuration file was copied, so the agent names the wrong host. Trusting that name
/// could cut off the target plane.
#[test]
fn host_with_target_agent_is_not_cut_off_and_alarms() {
    let (mut trio, _silent, _west) = with_device(Mode::Ask, true);
    let copied = Agent::new("agent-copied", 9, "west");
    assert!(copied.register_on(&mut trio, HostName::new("host-1").expect("a good name")));
    start_switch(&mut trio, "west", SwitchKind::Forced);
    trio.run_until("an alarm", |t| {
        let kept = t.view(1).ledger.alarms_kept().clone();
        let reported = kept.of_kind(AlarmKind::DeviceFailed).next();
        reported.is_some_and(|alarm| {
            alarm.condition.text.legacy().contains("an agent of plane west runs there")
        })
    });
    trio.run(secs(10));
    assert_eq!((trio.last_state().as_str(), asked(&trio)), ("fencing", 0));
}

#[test]
fn no_host_is_cut_off_while_the_target_is_down() {
    let (mut trio, _silent, _west) = with_device(Mode::Ask, true);
    start_switch(&mut trio, "west", SwitchKind::Planned);
    trio.run_until("the fence", |t| has_taken_step(t, "fencing"));
    trio.set_plane("east", false);
    trio.set_plane("west", false);
    trio.run(secs(20));
    assert_eq!((trio.last_state().as_str(), asked(&trio)), ("fencing", 0));
    trio.set_plane("west", true);
    trio.run_until("a request to the device", |t| asked(t) > 0);
}

#[test]
fn failing_device_raises_alarm_and_is_retried_with_backoff() {
    let (mut trio, _silent, mut west) = with_device(Mode::Ask, true);
    until_asked(&mut trio, SwitchKind::Forced);
    let mut pauses = Vec::new();
    for _ in 0..7 {
        trio.answer_device(Err("`/fence`: exit status 1: chassis power is on"));
        let failed = trio.now;
        trio.run_until("another request", |t| asked(t) > 0);
        pauses.push(trio.now.since(failed).as_millis() / 1_000);
    }
    assert_eq!(pauses, [1, 2, 4, 8, 16, 30, 30]);
    let kept = trio.view(1).ledger.alarms_kept().clone();
    let alarm = kept.of_kind(AlarmKind::DeviceFailed).next().expect("an alarm");
    let text = &alarm.condition.text;
    assert!(
        text.legacy().contains("rack has not cut off host-1")
            && text.legacy().contains("power is on"),
        "{text}"
    );
    assert!(text.legacy().contains("--certify-fenced"), "{text}");
    let failed = record(&trio).fencing;
    assert!(failed.len() == 7 && failed.iter().all(|fencing| !fencing.done), "{failed:?}");
    trio.answer_device(Ok("off"));
    run_until_step(&mut trio, &mut [&mut west], "verified");
    trio.run(secs(10));
    let kept = trio.view(1).ledger.alarms_kept().clone();
    assert_eq!(kept.of_kind(AlarmKind::DeviceFailed).count(), 0);
}

#[test]
fn device_requests_beyond_concurrency_limit_wait() {
    let host = |n: usize| HostName::new(&format!("host-{n}")).expect("a good name");
    let mut cluster = exclusive(Mode::Ask, Terms { keep: true, ..terms() });
    let hosts = (0..=limits::DEVICES_AT_ONCE).map(host).collect();
    let device = Device { hosts, groups: BTreeSet::new(), timeout: TIMEOUT, after: ms(500) };
    cluster.devices.insert(rack(), device);
    let mut trio = Trio::of(cluster);
    trio.run_until("the configuration", Trio::configured);
    trio.run(secs(2));
    for n in 0..=limits::DEVICES_AT_ONCE {
        let agent = Agent::new(&format!("agent-{n}"), 10 + n as u128, "east");
        assert!(agent.register_on(&mut trio, host(n)));
    }
    until_asked(&mut trio, SwitchKind::Forced);
    trio.run(secs(1));
    assert_eq!(asked(&trio), limits::DEVICES_AT_ONCE);
    trio.answer_device(Ok("off"));
    trio.run(secs(1));
    assert_eq!(asked(&trio), limits::DEVICES_AT_ONCE, "the last has a place");
}

#[test]
fn device_response_after_deadline_does_not_count() {
    let (mut trio, _silent, mut west) = with_device(Mode::Ask, true);
    until_asked(&mut trio, SwitchKind::Forced);
    trio.run(TIMEOUT + ms(100));
    trio.answer_device(Ok("off"));
    trio.run(ms(200));
    assert_eq!(trio.last_state(), "fencing");
    let output = record(&trio).fencing.pop().expect("it failed").said;
    assert!(output.contains("after its deadline"), "{output}");
    // A request without a response is abandoned and repeated.
    trio.run_until("another request", |t| asked(t) > 0);
    let first = trio.devices_asked.remove(0);
    trio.run_until("a third request", |t| asked(t) > 0);
    let second = std::mem::replace(&mut trio.devices_asked[0], first);
    trio.answer_device(Ok("off"));
    trio.run(ms(200));
    assert_eq!(trio.last_state(), "fencing", "that was given up");
    trio.devices_asked.push(second);
    trio.answer_device(Ok("off"));
    run_until_step(&mut trio, &mut [&mut west], "fenced");
}

#[test]
fn device_response_to_deposed_leader_does_not_count() {
    let (mut trio, _silent, mut west) = with_device(Mode::Ask, true);
    until_asked(&mut trio, SwitchKind::Forced);
    let first = trio.leader().expect("a leader");
    let old = trio.devices_asked.remove(0);
    assert_eq!(old.0, first);
    // Make the leader step down, so that another controller takes over.
    trio.inputs.push_back((first, Input::Stopping));
    trio.run_until("another leader", |t| t.leader().is_some_and(|leader| leader != first));
    trio.run_until("its request", |t| asked(t) > 0);
    let new = std::mem::replace(&mut trio.devices_asked[0], old);
    trio.answer_device(Ok("off"));
    trio.run(ms(500));
    assert_eq!(trio.last_state(), "fencing");
    trio.devices_asked.push(new);
    trio.answer_device(Ok("off"));
    run_until_step(&mut trio, &mut [&mut west], "fenced");
}

#[test]
fn certifying_fence_requires_two_operators() {
    let (mut trio, _silent, mut west) = with_agents(Mode::Ask, Terms { keep: true, ..terms() });
    start_switch(&mut trio, "west", SwitchKind::Forced);
    trio.run_until("the fence", |t| has_taken_step(t, "fencing"));
    let certify = |plane_name: &str, fence| Action::Certify {
        group: group("shop"),
        plane: plane(plane_name),
        fence,
        reason: "pulled the plug".to_owned(),
    };
    for (action, why) in
        [(certify("west", None), "no fence"), (certify("east", Some(1)), "entry 1")]
    {
        let reply = trio.ask_action(2, action);
        assert!(
            matches!(&reply, Response::Refused(refusal) if refusal.why.legacy().contains(why)),
            "{reply:?}"
        );
    }
    let Response::Asked { ask } = trio.ask_action(2, certify("east", None)) else {
        panic!("it is asked")
    };
    let approve = |ask: AskId| Action::Answer { ask, approve: true, reason: "so did I".to_owned() };
    let own = trio.ask_action(3, approve(ask));
    assert!(
        matches!(&own, Response::Refused(refusal) if refusal.why.legacy().contains("certified")),
        "{own:?}"
    );
    trio.run(secs(20));
    assert_eq!(trio.last_state(), "fencing");
    let kept = trio.view(1).ledger.alarms_kept().clone();
    let alarm = kept.of_kind(AlarmKind::Ask).next().expect("an alarm");
    assert!(
        alarm.condition.text.legacy().contains("is east fenced for shop"),
        "{}",
        alarm.condition.text
    );
    let second = trio.ask_action_by("another", 3, approve(ask));
    assert!(matches!(second, Response::Done), "{second:?}");
    run_until_step(&mut trio, &mut [&mut west], "verified");
    let fencing = record(&trio).fencing.pop().expect("it is in the record");
    assert_eq!(fencing.certified_by.as_deref(), Some("operator"));
    assert_eq!(fencing.approved_by.as_deref(), Some("another"));
    assert!(fencing.done && fencing.device.is_none());
    let status = trio.view(1).ask(ask).expect("it is kept");
    assert_eq!(status.state, "certified");
}

#[test]
fn pending_certification_is_void_once_fence_ends() {
    let (mut trio, mut east, mut west) = with_agents(Mode::Ask, Terms { keep: true, ..terms() });
    start_switch(&mut trio, "west", SwitchKind::Forced);
    trio.run_until("the fence", |t| has_taken_step(t, "fencing"));
    let group = group("shop");
    let plane = plane("east");
    let reason = String::new();
    let certify = Action::Certify { group, plane, fence: None, reason };
    let Response::Asked { ask } = trio.ask_action(2, certify.clone()) else { panic!("asked") };
    let Response::Asked { ask: again } = trio.ask_action(2, certify) else { panic!("asked") };
    assert_eq!(ask, again, "said twice by the same person");
    run_until_step(&mut trio, &mut [&mut east, &mut west], "verified");
    let answer = Action::Answer { ask, approve: true, reason: String::new() };
    let late = trio.ask_action_by("another", 3, answer);
    assert!(matches!(&late, Response::Refused(_)), "{late:?}");
    assert_eq!(trio.view(1).ask(ask).expect("it is kept").state, "over");
}

/// The next switchover adopts an existing fence without a log entry of its own.
#[test]
fn device_is_called_again_for_adopted_fence() {
    let (mut trio, _silent, mut west) = with_device(Mode::Ask, true);
    until_asked(&mut trio, SwitchKind::Forced);
    trio.answer_device(Err("no answer"));
    trio.run_until("its failure in the log", |t| !record(t).fencing.is_empty());
    start_switch(&mut trio, "west", SwitchKind::Forced);
    trio.run_until("another request", |t| asked(t) > 0);
    trio.answer_device(Ok(""));
    run_until_step(&mut trio, &mut [&mut west], "verified");
}

/// Undoing also uses the device if leases never expire, and raises an alarm meanwhile.
#[test]
fn undo_uses_device_if_leases_never_expire() {
    let (mut trio, _silent, _west) = with_device(Mode::Ask, true);
    start_switch(&mut trio, "west", SwitchKind::Planned);
    trio.run_until("the fence", |t| has_taken_step(t, "fencing"));
    assert!(matches!(intervene(&mut trio, Intervention::Abort, None), Response::Done));
    trio.run_until("the way back", |t| has_taken_step(t, "undoing"));
    trio.run_until("an alarm", |t| {
        let view = t.view(1);
        let mut open = view.ledger.alarms_kept().open.values();
        open.any(|alarm| alarm.condition.text.legacy().contains("no timeout ends this wait"))
    });
    trio.run_until("a request to the device", |t| asked(t) > 0);
    trio.answer_device(Ok(""));
    trio.run_until("the end", |t| t.last_state() == "undone");
}

#[test]
fn removed_groups_name_is_freed_after_fence_is_certified() {
    let (mut trio, _lost, _west) = with_agents(Mode::Ask, Terms { keep: true, ..terms() });
    let mut without = exclusive(Mode::Ask, terms());
    without.groups.remove(&group("shop"));
    without.zones.clear();
    let text = "without".to_owned();
    let reason = String::new();
    let cluster = Arc::new(without);
    let operation = ConfigRequest { text, cluster, base: None, dry_run: false, reason };
    let taken = trio.ask_action(2, Action::Configure(Arc::new(operation)));
    assert!(matches!(taken, Response::Configured { changed: true, .. }), "{taken:?}");
    trio.run(secs(10));
    let alarms = trio.view(1).alarms();
    let alarm = alarms.iter().find(|alarm| alarm.subject == "name of shop").expect("an alarm");
    assert!(alarm.text.contains("--certify-fenced east"), "{}", alarm.text);
    let reason = "pulled the plug".to_owned();
    let fence = None;
    let certify = Action::Certify { group: group("shop"), plane: plane("east"), fence, reason };
    let Response::Asked { ask } = trio.ask_action(2, certify) else { panic!("it is asked") };
    let approve = Action::Answer { ask, approve: true, reason: String::new() };
    assert!(matches!(trio.ask_action_by("another", 3, approve), Response::Done));
    trio.run(secs(10));
    assert!(trio.view(1).ledger.tenure(&group("shop")).is_none(), "its name is free");
    assert!(trio.view(1).alarms().iter().all(|alarm| alarm.subject != "name of shop"));
}
