//! Tests of slow and stuck disks, and of controllers that fall behind.

use super::*;

#[test]
fn node_with_stuck_disk_leaves_consensus_until_write_completes() {
    let mut trio = Trio::steady(Mode::Auto);
    let old = trio.leader().expect("a steady trio has one");
    trio.stalled = Some(old);
    // Fail the plane, so that there is something to write.
    trio.set_plane("east", false);
    trio.run_until("another leader", |t| t.leader().is_some_and(|leader| leader != old));
    trio.run_until("the route on west at the others", |t| {
        t.nodes
            .iter()
            .filter(|(id, _)| **id != old)
            .all(|(_, node)| node.controller.view().routes[&group("shop")].plane == plane("west"))
    });
    // Wait for ten election timeouts of one second, plus the time until the next write.
    trio.run(Duration::from_secs(15));
    let view = trio.view(old.0);
    assert!(!view.in_quorum);
    assert!(view.warnings.iter().any(|w| w.contains("disk does not answer")), "{view:?}");
    assert!(view.apart.contains(&old));
    let other = (1..=3).find(|id| *id != old.0).expect("two others");
    let shown = trio.view(other).status(trio.now);
    let shown_role = |id: MemberId| {
        shown
            .members
            .iter()
            .find(|controller| controller.id == id)
            .map(|controller| controller.role.clone())
    };
    assert_eq!(shown_role(old).as_deref(), Some("apart"), "{shown:?}");
    assert!(shown.warnings.iter().any(|w| w.contains("takes no part in consensus")), "{shown:?}");
    assert!(trio.view(other).ledger.observers()[&old].lost, "it has no vote meanwhile");
    let refused = trio.ask_action(old.0, Action::Read);
    assert!(matches!(refused, Response::Refused(_)), "{refused:?}");
    trio.release_disk();
    trio.run_until("it caught up", |t| t.all_on("west") && t.view(old.0).in_quorum);
    assert!(trio.trace.iter().any(|line| line.contains("a disk write hangs")));
    assert!(trio.trace.iter().any(|line| line.contains("answers again")));
    trio.run_until("its votes count again", |t| {
        t.views().all(|view| view.apart.is_empty() && !view.ledger.observers()[&old].lost)
    });
}

/// The early report sends gateways and resolvers to other nodes long before the slow node leaves
/// consensus.
#[test]
fn node_with_slow_disk_reports_it_may_be_stale() {
    let mut trio = Trio::steady(Mode::Auto);
    let leader = trio.leader().expect("a steady trio has one");
    let slow = (1..=3).map(MemberId).find(|id| *id != leader).expect("two others");
    trio.stalled = Some(slow);
    trio.set_plane("east", false);
    trio.run_until("it is behind", |t| !t.view(slow.0).in_quorum);
    let view = trio.view(slow.0);
    assert!(view.apart.is_empty(), "it serves consensus: {view:?}");
    assert!(view.warnings.iter().any(|w| w.contains("longer than an election")), "{view:?}");
    let output = view.status(trio.now).warnings;
    assert!(output.iter().any(|w| w.contains("ask another controller")), "{output:?}");
    assert!(!output.iter().any(|w| w.contains("no quorum")), "there is one: {output:?}");
    assert_eq!(view.routes[&group("shop")].plane, plane("east"), "nobody is to follow it");
    trio.run_until("the route on west at the leader", |t| {
        t.view(leader.0).routes[&group("shop")].plane == plane("west")
    });
    trio.release_disk();
    trio.run_until("it caught up", |t| t.all_on("west") && t.view(slow.0).in_quorum);
    assert!(trio.view(slow.0).warnings.iter().all(|w| !w.contains("longer than an election")));
}

/// Heartbeats arrive but entries do not, as on a path that drops large packets.
#[test]
fn node_with_heartbeats_but_no_entries_reports_being_behind() {
    let mut trio = Trio::steady(Mode::Auto);
    let leader = trio.leader().expect("a steady trio has one");
    let narrow = (1..=3).map(MemberId).find(|id| *id != leader).expect("two others");
    trio.network.narrow = Some(narrow);
    trio.set_plane("east", false);
    trio.run_until("it says that it is out of touch", |t| !t.view(narrow.0).in_quorum);
    let view = trio.view(narrow.0);
    assert!(view.warnings.iter().any(|w| w.contains("but no log entries")), "{view:?}");
    let output = view.status(trio.now).warnings;
    assert!(output.iter().any(|w| w.contains("large packets")), "{output:?}");
    assert!(!output.iter().any(|w| w.contains("no quorum")), "there is one: {output:?}");
    trio.network.narrow = None;
    trio.run_until("it caught up", |t| t.all_on("west") && t.view(narrow.0).in_quorum);
    assert!(trio.view(narrow.0).warnings.iter().all(|w| !w.contains("no log entries")));
}

#[test]
fn finished_switchover_emits_done_event_on_each_node() {
    let mut trio = Trio::steady(Mode::Auto);
    trio.set_plane("east", false);
    trio.run_until("done", |t| t.last_state() == "done");
    let ends = trio.trace.iter().filter(|line| line.contains(" switchover-done ")).count();
    assert_eq!(ends, 3, "one at each node: {:#?}", trio.trace);
}

#[test]
fn cooldown_expires_in_idle_cluster_which_then_logs_nothing() {
    let mut trio = Trio::steady(Mode::Auto);
    trio.set_plane("east", false);
    trio.run_until("done", |t| t.last_state() == "done");
    let cooldown = |trio: &Trio| {
        let explained = trio.view(1).explain(trio.now, &group("shop")).expect("a group");
        explained
            .guards
            .into_iter()
            .find(|condition| condition.guard == "dwell")
            .expect("it is listed")
    };
    assert!(!cooldown(&trio).open, "{:?}", cooldown(&trio));
    trio.run(limits::DWELL_TICK + Duration::from_secs(1));
    assert!(cooldown(&trio).open, "{:?}", cooldown(&trio));
    // Wait for longer than a confirmation round can stay open.
    trio.run(Duration::from_secs(20));
    let quiet = trio.view(1).applied;
    trio.run(Duration::from_secs(30));
    assert_eq!(trio.view(1).applied, quiet, "a quiet cluster writes nothing");
}

/// If all controllers pause together, the leader continues in its old term. Ledger timers must then
/// see the time that has passed.
#[test]
fn ledger_time_advances_when_leader_resumes_in_same_term() {
    let mut trio = Trio::steady(Mode::Auto);
    let leader = trio.leader().expect("a steady trio has one");
    let term = trio.view(leader.0).term;
    trio.stalled = Some(leader);
    trio.set_plane("east", false);
    // Pause all three controllers while a write is in flight.
    let writes = |trio: &Trio| trio.nodes[&leader].size("writes under way") > 0;
    trio.run_until("a write", writes);
    let before = trio.view(leader.0).ledger.time();
    let still = Duration::from_secs(20);
    trio.now = trio.now + still;
    trio.feed(leader, Input::TimePassed);
    assert!(
        !testing::leads(&trio.nodes[&leader].controller),
        "its disk has not answered for that long"
    );
    trio.release_disk();
    trio.run_until("it leads again", |t| testing::leads(&t.nodes[&leader].controller));
    assert_eq!(trio.view(leader.0).term, term);
    trio.run_until("it wrote", |t| t.view(leader.0).ledger.time() > before);
    trio.run(Duration::from_secs(1));
    let view = trio.view(leader.0);
    assert!(view.ledger.time().since(before) >= still, "{:?}", view.ledger.time());
}
