//! Tests of the oracles for a run's whole history: the audit log, memory limits and
//! linearizability.

use biplane_kernel::controller::Size;

use super::*;

/// Returns a finished world and its audit records.
fn trail() -> (World, Vec<AuditRecord>) {
    let world = world_after_two_failovers();
    let links = links_of(&world);
    (world, links)
}

fn feed_audit_oracle(links: &[AuditRecord]) -> (Box<dyn Oracle>, Finding) {
    let mut oracle = plain("audit");
    let finding = links.iter().try_for_each(|link| oracle.audited(0, link));
    (oracle, finding)
}

#[test]
fn detects_changed_skipped_or_forked_audit_record() {
    let (world, links) = trail();
    assert!(links.len() > 20);
    let (mut oracle, finding) = feed_audit_oracle(&links);
    assert_eq!(finding, Ok(()));
    let view = view_of(&world, 0);
    let given: Vec<_> = links.iter().filter(|link| link.index <= view.applied).cloned().collect();
    let (mut shown, _) = feed_audit_oracle(&given);
    assert_eq!(shown.published(&world.env.book, 0, 0, &view), Ok(()));
    let mut older = view;
    older.applied = links[5].index;
    assert_violation(shown.published(&world.env.book, 0, 0, &older), "shows a trail of");

    let mut changed = links.clone();
    changed[7].data = Bytes::from("another");
    assert_violation(feed_audit_oracle(&changed).1, "is not that of its bytes");
    assert_violation(oracle.audited(1, &changed[7]), "another link");
    let mut forked = links.clone();
    forked[7].before.clone_from(&links[5].head);
    assert_violation(feed_audit_oracle(&forked).1, "another head than that of the entry before");
    assert_violation(feed_audit_oracle(&[&links[..7], &links[8..]].concat()).1, "another head");

    let (mut oracle, _) = feed_audit_oracle(&links);
    assert_eq!(oracle.audited(1, &links[0]), Ok(()));
    assert_violation(oracle.audited(1, &links[2]), "skips the link");
    assert_violation(oracle.audited(1, &links[1]), "after");
}

#[test]
fn audit_log_continues_from_end_of_snapshot() {
    let (_, links) = trail();
    let (mut oracle, _) = feed_audit_oracle(&links);
    let mut book = Book::new(NODES);
    let snapshot = biplane_kernel::consensus::SnapshotRecord {
        index: links[3].index,
        term: 1,
        membership: biplane_kernel::consensus::Membership::default(),
        data: Bytes::new(),
    };
    let taken = PersistBatch { snapshot: Some(snapshot.clone()), ..PersistBatch::default() };
    assert_eq!(oracle.ordered(&book, 1, &taken), Ok(()));
    // A second snapshot arrives before the first entry after the first snapshot is applied.
    let mut next = snapshot.clone();
    next.index = links[5].index;
    let next = PersistBatch { snapshot: Some(next), ..PersistBatch::default() };
    assert_eq!(oracle.ordered(&book, 1, &next), Ok(()));
    assert_eq!(oracle.audited(1, &links[4]), Ok(()));
    let recovered = biplane_kernel::consensus::Recovered {
        snapshot: Some(snapshot),
        ..biplane_kernel::consensus::Recovered::default()
    };
    book.started(1, MemberId(2), &recovered);
    assert_eq!(oracle.started(&book, 1), Ok(()));
    assert_violation(oracle.audited(1, &links[5]), "skips the link");
}

#[test]
fn detects_applied_entry_without_audit_record() {
    let (world, links) = trail();
    let entry = world.env.book.committed(links[3].index).expect("it is there");
    assert_eq!(feed_audit_oracle(&links).0.committed(&world.env.book, entry), Ok(()));
    assert_violation(
        feed_audit_oracle(&links[..3]).0.committed(&world.env.book, entry),
        "no audit trail has it",
    );
    let other = Committed { term: entry.term + 1, ..entry.clone() };
    assert_violation(
        feed_audit_oracle(&links).0.committed(&world.env.book, &other),
        "the entry of term",
    );
}

#[test]
fn detects_collection_above_its_limit() {
    let size = |is| Size { of: "things", is, at_most: 7 };
    assert_eq!(plain("memory").turned(0, &[size(0), size(7)]), Ok(()));
    assert_violation(
        plain("memory").turned(0, &[size(0), size(8)]),
        "keeps 8 things; the limit is 7",
    );
}

/// Returns a world in which operators switched, froze and read, and the linearizability oracle that
/// watched it.
fn used() -> (World, Box<dyn Oracle>) {
    let mut world = World::new(Params::fair(3));
    let switch = ClientOperation::Switch {
        group: group("shop"),
        to: Some(plane("west")),
        forced: false,
        loss: None,
        is_host_off: false,
    };
    world.act_at(6 * SECOND, ask(0, switch));
    world.act_at(
        9 * SECOND,
        ask(1, ClientOperation::Freeze { groups: vec![group("shop")], on: true }),
    );
    for at in [5, 8, 10] {
        world.act_at(at * SECOND, ask(2, ClientOperation::Read));
    }
    let mut oracle = plain("linearizable");
    let mut seen = 0;
    world.run_until(12 * SECOND, |world| {
        for entry in &world.env.book.chain[seen..] {
            assert_eq!(oracle.committed(&world.env.book, entry), Ok(()));
        }
        seen = world.env.book.chain.len();
        if let Some(view) = world.view(0) {
            assert_eq!(oracle.published(&world.env.book, world.env.now, 0, view), Ok(()));
        }
    });
    assert_eq!(world.violation(), None);
    (world, oracle)
}

#[test]
fn accepts_linearizable_history_and_rejects_altered_ones() {
    let (world, mut oracle) = used();
    let history = &world.clients.history;
    assert!(history.iter().all(Op::settled), "{history:?}");
    let mut reported =
        |history: &[Op]| oracle.ended(&world.env.book, &end_of(history, Vec::new(), true));
    assert_eq!(reported(history), Ok(()));
    // The requests, in order: read, switch, read, freeze, read.
    let with = |place: usize, received: Option<&ClientResponse>| {
        let mut history = history.clone();
        history[place].heard = received.cloned();
        history
    };
    assert_violation(reported(&with(4, history[2].heard.as_ref())), "explains request 4");
    assert_violation(reported(&with(2, history[0].heard.as_ref())), "explains");
    assert_violation(reported(&with(0, history[2].heard.as_ref())), "explains");
    let made_up = ClientResponse::Accepted { switchover: "s7-0".to_owned() };
    assert_violation(reported(&with(1, Some(&made_up))), "no controller shows it");
    assert_violation(reported(&with(3, Some(&ClientResponse::Refused))), "explains request 4");
    assert_eq!(reported(&with(3, None)), Ok(()), "who heard nothing may have frozen it");
    assert_eq!(reported(&with(1, Some(&ClientResponse::Unknown))), Ok(()));
}
