//! Tests of the oracles for operators' features, such as hooks, drills, shifts and notifications.

use biplane_kernel::controller::{Effect, HookOrder};
use biplane_kernel::drill::DrillKind;
use biplane_kernel::switchover::{Hook, Intervention};
use biplane_model::EventId;

use super::*;
use crate::action::Outsider;
use crate::cluster::OptionalPolicies;
use crate::programs::HookBehaviour;

/// Returns the view at the next index, with its ledger edited as JSON.
fn changed(view: &View, how: impl FnOnce(&mut serde_json::Value)) -> View {
    let mut ledger = serde_json::to_value(view.ledger.as_ref()).expect("it is written");
    how(&mut ledger);
    let ledger = Arc::new(serde_json::from_value(ledger).expect("as it was written"));
    View { ledger, applied: view.applied + 1, ..view.clone() }
}

/// Returns the only value of a JSON object.
fn only(object: &mut serde_json::Value) -> &mut serde_json::Value {
    let object = object.as_object_mut().expect("an object");
    assert_eq!(object.len(), 1, "{object:?}");
    object.values_mut().next().expect("it is there")
}

/// Runs a world of this shape with these actions, whose times are in milliseconds.
fn world_of(shape: Shape, actions: impl IntoIterator<Item = (Micros, Action)>) -> World {
    let mut world = World::new(Params { shape, ..Params::fair(3) });
    actions.into_iter().for_each(|(at, action)| world.act_at(at * MS, action));
    world.run_until(14 * SECOND, |_| {});
    assert_eq!(world.findings(), []);
    world
}

fn switch() -> ClientOperation {
    ClientOperation::Switch {
        group: group("shop"),
        to: None,
        forced: false,
        loss: None,
        is_host_off: false,
    }
}

#[test]
fn detects_paused_switchover_that_continues() {
    let hangs = Action::Program { hook: Hook::Before, does: HookBehaviour::Hangs };
    let pause = ClientOperation::Intervene { what: Intervention::Pause, loss: None };
    let shape = Shape { hooks: true, ..Shape::default() };
    let done = [(5_900, hangs), (6_000, ask(0, switch())), (7_000, ask(0, pause))];
    let world = world_of(shape, done);
    let view = view_of(&world, 0);
    let goes_on = |step: &'static str| {
        let mut oracle = plain("paused");
        assert_eq!(show(oracle.as_mut(), &world, &view), Ok(()));
        let view = changed(&view, |ledger| {
            let steps = only(&mut ledger["switchovers"])["steps"].as_array_mut().expect("a list");
            let mut next = steps.last().expect("it was paused").clone();
            assert_eq!(next["step"], "paused");
            next["step"] = step.into();
            steps.push(next);
        });
        oracle.published(&world.env.book, 0, 0, &view)
    };
    assert_violation(goes_on("routed"), "continued to `routed`");
    assert_violation(goes_on("resumed"), "operators resumed it 0 times");
}

/// Returns the effect that runs the `after` hook of the only switchover.
fn after_hook(view: &View) -> Effect {
    let s = view.ledger.switchovers().values().next().expect("a switchover");
    Effect::Hook(Box::new(HookOrder {
        hook: Hook::After,
        program: Vec::new(),
        switchover: Some(s.id),
        group: s.group.to_string(),
        from: s.from.to_string(),
        to: s.to.to_string(),
        kind: s.kind.to_string(),
        epoch: s.base,
        reason: String::new(),
        drill: None,
    }))
}

#[test]
fn detects_switchover_that_ignores_its_hooks() {
    let shape = Shape { hooks: true, ..Shape::default() };
    let world = world_of(shape, [(6_000, ask(0, switch()))]);
    let view = view_of(&world, 0);
    assert_eq!(view.routes[&group("shop")].plane, plane("west"));
    let mut oracle = plain("programs");
    assert_eq!(oracle.performed(0, Some(&view), &after_hook(&view)), Ok(()));
    assert_eq!(oracle.published(&world.env.book, 0, 0, &view), Ok(()));
    assert_violation(
        plain("programs").published(&world.env.book, 0, 0, &view),
        "neither run nor queued",
    );
    let queued =
        changed(&view, |ledger| only(&mut ledger["switchovers"])["owes_after"] = true.into());
    assert_eq!(plain("programs").published(&world.env.book, 0, 0, &queued), Ok(()));
    let failed = changed(&view, |ledger| {
        only(&mut ledger["switchovers"])["hooks"]["before"]["passed"] = false.into();
    });
    assert_violation(
        plain("programs").published(&world.env.book, 0, 0, &failed),
        "had not succeeded",
    );
}

#[test]
fn detects_switchover_without_second_operator() {
    let arranged = OptionalPolicies { two_persons: true, ..OptionalPolicies::default() };
    let shape = Shape { arranged, ..Shape::default() };
    let propose = ClientOperation::Propose { group: group("shop"), to: None };
    let approve = ClientOperation::Answer { approve: true, own: false };
    let world = world_of(shape, [(6_000, ask(0, propose)), (7_000, ask(0, approve))]);
    let view = view_of(&world, 0);
    assert_eq!(view.routes[&group("shop")].plane, plane("west"));
    assert_eq!(show(plain("two_persons").as_mut(), &world, &view), Ok(()));
    // Rewrite the log so that the operator who requested the switchover also approves it.
    let mut oracle = plain("two_persons");
    for entry in &world.env.book.chain {
        let mut entry = entry.clone();
        for command in entry.envelope.iter_mut().flat_map(|envelope| &mut envelope.commands) {
            if let Command::Answer { by, .. } = command {
                "operator".clone_into(by);
            }
        }
        assert_eq!(oracle.committed(&world.env.book, &entry), Ok(()));
    }
    assert_violation(oracle.published(&world.env.book, 0, 0, &view), "without a second person");
}

#[test]
fn detects_rollback_to_unhealthy_plane() {
    let who = ProcessSelector::All;
    let from = Outsider::Door;
    let shut = Action::CutApi { who, from, on: true, span: None };
    let mut world = world_of(Shape::default(), [(5_900, shut), (6_000, ask(0, switch()))]);
    let view = view_of(&world, 0);
    let back = |world: &World| plain("way_back").published(&world.env.book, 0, 0, &view);
    assert_eq!(back(&world), Ok(()));
    world.env.book.reports = oracle::Reports::default();
    assert_violation(back(&world), "which is not up");
}

#[test]
fn detects_incorrect_evacuation_record() {
    let shape = Shape { two_groups: true, ..Shape::default() };
    let world = world_of(shape, [(6_000, ask(0, ClientOperation::Evacuate(plane("east"))))]);
    let view = view_of(&world, 0);
    let mut oracle = plain("evacuations");
    assert_eq!(oracle.published(&world.env.book, 0, 0, &view), Ok(()));
    let forgets = changed(&view, |ledger| {
        let moved = only(&mut ledger["evacuations"])["moved"].as_array_mut().expect("a list");
        assert_eq!(moved.pop(), Some("shop".into()));
    });
    assert_violation(oracle.published(&world.env.book, 0, 0, &forgets), "has forgotten shop");
    let stays = changed(&view, |ledger| {
        let evacuation = only(&mut ledger["evacuations"]);
        evacuation["moved"] = serde_json::json!(["mail"]);
        evacuation["left"] = serde_json::json!({ "shop": "no reason" });
    });
    assert_violation(
        plain("evacuations").published(&world.env.book, 0, 0, &stays),
        "says that shop stayed",
    );
    let mut there = view;
    let routes = Arc::make_mut(&mut there.routes);
    routes.get_mut(&group("mail")).expect("it is there").plane = plane("east");
    assert_violation(
        plain("evacuations").published(&world.env.book, 0, 0, &there),
        "and it is there",
    );
}

#[test]
fn detects_lost_notification() {
    // The alarm's receivers are unreachable.
    let who = ProcessSelector::All;
    let from = Outsider::Clients;
    let shut = Action::CutApi { who, from, on: true, span: None };
    let world = world_of(
        Shape { dwell: Duration::ZERO, ..Shape::default() },
        [(5_900, shut), (6_000, sick(0, ServiceState::Dead))],
    );
    let view = view_of(&world, 0);
    let kept = view.ledger.alarms_kept();
    let (target, _) = kept.told.first_key_value().expect("somebody is to be told");
    let waiting: Vec<EventId> = kept.notices.iter().map(|notice| notice.id).collect();
    let last = *waiting.last().expect("there is something to tell");
    let reported = changed(&view, |ledger| {
        *only(&mut ledger["alarms"]["told"]) = serde_json::to_value(last).expect("an id");
    });
    let mut oracle = plain("delivered");
    assert_eq!(oracle.published(&world.env.book, 0, 0, &view), Ok(()));
    assert_violation(
        oracle.published(&world.env.book, 0, 0, &reported),
        "never received the notification",
    );
    let mut oracle = plain("delivered");
    assert_eq!(oracle.published(&world.env.book, 0, 0, &view), Ok(()));
    for notice in waiting {
        assert_eq!(oracle.notified(target, notice), Ok(()));
    }
    assert_eq!(oracle.published(&world.env.book, 0, 0, &reported), Ok(()));
    let gone = changed(&view, |ledger| ledger["alarms"]["notices"] = serde_json::json!([]));
    let mut oracle = plain("delivered");
    assert_eq!(oracle.published(&world.env.book, 0, 0, &view), Ok(()));
    assert_violation(oracle.published(&world.env.book, 0, 0, &gone), "no longer queued");
}

#[test]
fn detects_dns_answers_that_differ_from_route() {
    let shift = ClientOperation::Shift { group: group("shop"), bake_ms: 60_000 };
    let world = world_of(Shape::default(), [(6_000, ask(0, shift))]);
    let view = view_of(&world, 0);
    assert_eq!(view.routes[&group("shop")].share, 10);
    assert_eq!(plain("weights").published(&world.env.book, 0, 0, &view), Ok(()));
    let with = |how: fn(&mut biplane_model::Route)| {
        let mut view = view.clone();
        how(Arc::make_mut(&mut view.routes).get_mut(&group("shop")).expect("it is there"));
        plain("weights").published(&world.env.book, 0, 0, &view)
    };
    assert_violation(with(|route| route.share = 0), "are sent elsewhere, and its route says 0 %");
    assert_violation(with(|route| route.plane = plane("west")), "does not lead to west");
}

#[test]
fn detects_scheduled_drill_started_twice_or_missed() {
    let arranged = OptionalPolicies { drills: true, ..OptionalPolicies::default() };
    let shape = Shape { arranged, ..Shape::default() };
    let mut world = World::new(Params { shape, ahead: 32 * SECOND, ..Params::fair(3) });
    world.run_until(40 * SECOND, |_| {});
    assert_eq!(world.findings(), []);
    let view = view_of(&world, 0);
    let mut oracle = plain("calendar");
    assert_eq!(oracle.published(&world.env.book, 0, 0, &view), Ok(()));
    let end = |view: &View| End { at: world.env.now, ..end_of(&[], vec![view.clone()], true) };
    assert_eq!(oracle.ended(&world.env.book, &end(&view)), Ok(()));
    let twice = changed(&view, |ledger| {
        let drills = ledger["drills"]["kept"].as_object_mut().expect("an object");
        let (id, mut drill) = drills.clone().into_iter().next().expect("it began");
        let other = id.replace("d", "d9");
        drill["id"] = other.clone().into();
        drills.insert(other, drill);
    });
    assert_violation(oracle.published(&world.env.book, 0, 0, &twice), "both began for");
    let never = changed(&view, |ledger| ledger["groups"]["shop"]["scheduled"] = 1.into());
    assert_violation(oracle.ended(&world.env.book, &end(&never)), "was passed over");
}

#[test]
fn detects_drill_that_returns_too_early() {
    let kind = DrillKind::Switch;
    let stay_ms = 2_000;
    let drill = ClientOperation::Drill { group: group("shop"), kind, stay_ms };
    let world = world_of(Shape::default(), [(6_000, ask(0, drill))]);
    let view = view_of(&world, 0);
    assert_eq!(show(plain("drills").as_mut(), &world, &view), Ok(()));
    let early =
        changed(&view, |ledger| only(&mut ledger["drills"]["kept"])["stay_ms"] = 9_000.into());
    assert_violation(show(plain("drills").as_mut(), &world, &early), "did not stay away");
}
