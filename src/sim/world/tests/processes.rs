//! Tests of processes that crash, pause or are replayed.

use super::*;

#[test]
fn every_kind_of_crash_trigger_kills_a_process() {
    for doom in [CrashPoint::AfterOutputs(3), CrashPoint::InWrite, CrashPoint::AfterVote] {
        let mut world = World::new(Params::fair(5));
        world.act_at(SECOND / 100, Action::Doom { who: ProcessSelector::All, doom, down: SECOND });
        world.run_until(5 * SECOND, |_| {});
        assert!(world.counts().of(Class::Crash) >= 1, "{doom:?}");
        assert_eq!(world.violation(), None);
    }
}

#[test]
fn failover_succeeds_when_leader_pauses_after_reading_its_clock() {
    let mut world = World::new(Params::fair(6));
    let pause = Action::Pause { who: ProcessSelector::Leader, span: 3 * SECOND, after_read: true };
    world.act_at(6 * SECOND, pause);
    world.act_at(7 * SECOND, sick(0, ServiceState::Dead));
    world.run_until(30 * SECOND, |_| {});
    assert_eq!(world.violation(), None);
    assert_eq!(world.counts().of(Class::PauseAfterRead), 1);
    let on = view_of(&world, 1).routes[&group("shop")].plane.clone();
    assert_eq!(on, plane(PLANES[1]));
}

#[test]
fn replay_detects_outputs_that_differ_from_recording() {
    let boot = Boot {
        me: MemberId(1),
        founders: None,
        cluster: Arc::new(cluster(&Shape::default())),
        text: Arc::from(""),
        certificate_until: None,
        recovered: biplane_kernel::consensus::Recovered::default(),
        seed: 1,
        log_entries: 100,
        ruleset: biplane_kernel::ledger::RULESET,
        raise: biplane_kernel::controller::Raise::AtOnce,
        learned: Default::default(),
    };
    let mut controller = Controller::start(Moment::ZERO, boot.clone()).expect("an empty disk");
    let mut faithful = Recorder::new(Moment::ZERO, boot.clone());
    let mut forgetful = Recorder::new(Moment::ZERO, boot);
    for step in 0..200u64 {
        let now = Moment::from_micros(step * 50_000);
        faithful.took(now, &Input::TimePassed);
        if step != 150 {
            forgetful.took(now, &Input::TimePassed);
        }
        controller.handle(now, Input::TimePassed);
        while let Some(output) = controller.poll() {
            faithful.gave(&output);
            forgetful.gave(&output);
        }
    }
    assert_eq!(faithful.replay(), Ok(()));
    assert_violation(forgetful.replay(), "other outputs");
}
