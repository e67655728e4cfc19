//! Tests of what `status` and `explain` show in an incident: missing controllers, stuck switchovers
//! and stale state.

use biplane_model::Epoch;

use super::*;

fn status(trio: &Trio, id: u64) -> Status {
    trio.view(id).status(trio.now)
}

fn role(status: &Status, id: u64) -> &str {
    let controller = status.members.iter().find(|controller| controller.id == MemberId(id));
    controller.expect("a controller").role.as_str()
}

#[test]
fn never_seen_and_silent_members_are_shown_as_lost() {
    let mut trio = Trio::new(Mode::Auto);
    trio.kill(MemberId(3));
    trio.run_until("a leader with a configuration", |t| t.leader().is_some() && t.configured());
    trio.run(Duration::from_secs(4));
    for id in [1, 2] {
        let shown = status(&trio, id);
        assert_eq!(role(&shown, 3), "lost", "as {id} sees it");
        let warnings = shown.warnings.join("; ");
        assert!(warnings.contains("has received nothing from it since starting"), "{warnings}");
    }
    trio.restart(MemberId(3));
    trio.run(Duration::from_secs(4));
    assert_eq!(status(&trio, 1).warnings, Vec::<String>::new());
    trio.kill(MemberId(2));
    trio.run(Duration::from_secs(4));
    let shown = status(&trio, 1);
    assert_eq!(role(&shown, 2), "lost");
    assert!(shown.warnings.join("").contains("stopped responding"), "{:?}", shown.warnings);
}

#[test]
fn node_without_quorum_shows_cut_off_time_and_lost_members() {
    let mut trio = Trio::steady(Mode::Auto);
    trio.run(Duration::from_secs(5));
    trio.kill(MemberId(1));
    trio.kill(MemberId(2));
    let refused_after = |trio: &mut Trio| {
        let began = trio.now;
        assert!(matches!(trio.ask_action(3, Action::Read), Response::Refused(_)));
        trio.now.since(began)
    };
    assert!(refused_after(&mut trio) >= Duration::from_secs(5), "a quorum may come back");
    trio.run(Duration::from_secs(20));
    let waited = refused_after(&mut trio);
    assert!(waited < Duration::from_millis(2500), "as long as two elections take: {waited:?}");
    let Response::Read(view) = trio.ask_action(3, Action::Look) else { panic!("a view") };
    let shown = view.status(trio.now);
    let cut_off = shown.cut_off_ms.expect("it has no quorum");
    assert!((20_000..30_000).contains(&cut_off), "{cut_off}");
    assert_eq!((role(&shown, 1), role(&shown, 2)), ("lost", "lost"));
}

#[test]
fn stuck_switchover_is_shown_until_next_switch() {
    let mut trio = Trio::steady(Mode::Ask);
    trio.silent_dns = true;
    trio.set_plane("east", false);
    trio.run(Duration::from_secs(3));
    trio.ask(1, switch("shop", Some("west"), SwitchKind::Planned));
    trio.run_until("stuck", |t| t.last_state() == "stuck");
    let shown = status(&trio, 2);
    let id = trio.view(2).switchovers().next().expect("there is one").id;
    assert_eq!(shown.groups[0].switchover.as_ref(), Some(&id));
    let warning = shown.warnings.join("");
    assert!(warning.contains(&id) && warning.contains("is stuck"), "{warning}");
    trio.silent_dns = false;
    trio.set_plane("east", true);
    trio.run(Duration::from_secs(3));
    trio.ask(1, switch("shop", Some("east"), SwitchKind::Planned));
    trio.run_until("done", |t| t.last_state() == "done");
    trio.run_until("no alarm", |t| t.view(2).alarms().is_empty());
    assert_eq!(status(&trio, 2).warnings, Vec::<String>::new());
    assert_eq!(status(&trio, 2).groups[0].switchover, None);
}

#[test]
fn undone_switch_records_reason() {
    let mut trio = Trio::steady(Mode::Ask);
    trio.silent_dns = true;
    trio.ask(1, switch("shop", Some("west"), SwitchKind::Planned));
    trio.run_until("undone", |t| t.last_state() == "undone");
    let outcome = trio.view(1).switchovers().next().expect("there is one").outcome;
    assert!(outcome.contains("not verified in time (controller"), "{outcome}");
    assert!(outcome.ends_with("routed back to east"), "{outcome}");
}

#[test]
fn explanation_of_healthy_group_lists_every_unmet_condition() {
    let mut trio = Trio::steady(Mode::Ask);
    let drain =
        Action::Drain { plane: plane("west"), on: true, reason: "works".to_owned(), for_ms: None };
    assert!(matches!(trio.ask_action(1, drain), Response::Done));
    let conditions = |trio: &Trio| {
        let reported = trio.view(1).explain(trio.now, &group("shop")).expect("a group");
        reported.would_switch_if.join("; ")
    };
    let reported = conditions(&trio);
    for part in [
        "a critical service is down",
        "the plane is allowed as a target again (`biplane include`)",
        "mode is auto",
    ] {
        assert!(reported.contains(part), "{reported}");
    }
    assert!(
        !reported.contains("observers agree") && !reported.contains("second site"),
        "{reported}"
    );
}

#[test]
fn duplicate_gateway_name_warns_and_departed_gateway_is_not_awaited() {
    let mut trio = Trio::steady(Mode::Ask);
    let old: Epoch = trio.view(1).routes[&group("shop")].epoch;
    trio.gateway_says(2, old);
    trio.gateway_says(1, old);
    trio.run(Duration::from_millis(100));
    let warnings = status(&trio, 1).warnings.join("");
    assert!(warnings.contains("two processes use the gateway name"), "{warnings}");
    trio.gateway_leaves(2);
    trio.run(Duration::from_millis(100));
    let carries = |id| trio.view(id).gateways.values().any(|(groups, _)| !groups.is_empty());
    assert!(!(1..=3).any(carries));
    let begun = trio.now;
    trio.ask(1, switch("shop", Some("west"), SwitchKind::Planned));
    trio.run_until("done", |t| t.last_state() == "done");
    assert!(trio.now.since(begun) < Duration::from_secs(2));
}

#[test]
fn restart_does_not_repeat_old_events() {
    let mut trio = Trio::steady(Mode::Ask);
    trio.ask(1, switch("shop", Some("west"), SwitchKind::Planned));
    trio.run_until("done", |t| t.last_state() == "done");
    trio.run(Duration::from_secs(2));
    let reported = |trio: &Trio, from: usize| {
        let lines = trio.trace[from..].iter();
        lines.filter(|line| line.contains("switchover") && line.contains("done")).count()
    };
    assert!(reported(&trio, 0) >= 3, "each told it when it happened: {:?}", trio.trace);
    trio.kill(MemberId(2));
    let from = trio.trace.len();
    trio.restart(MemberId(2));
    trio.run(Duration::from_secs(3));
    assert_eq!(trio.view(2).switchovers().next().expect("there is one").state, "done");
    assert_eq!(reported(&trio, from), 0, "{:?}", &trio.trace[from..]);
}

#[test]
fn idle_cluster_keeps_publishing_status_messages_of_members() {
    let mut trio = Trio::steady(Mode::Auto);
    trio.run(Duration::from_secs(5));
    let index = trio.view(1).ledger.index();
    trio.run(3 * limits::CARD);
    assert_eq!(trio.view(1).ledger.index(), index, "nothing happened");
    for view in trio.views() {
        assert_eq!(view.cards.len(), 3, "{:?}", view.cards);
        let age = trio.now.since(view.heard.values().copied().max().expect("others were heard"));
        assert!(age <= limits::CARD, "what was published is {age:?} old");
    }
}
