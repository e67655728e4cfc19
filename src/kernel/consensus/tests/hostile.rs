//! Tests against a member that sends arbitrary messages: no member may panic or use unbounded
//! memory.

use proptest::prelude::*;
use raft::eraftpb as pb;
use raft::eraftpb::MessageType as Kind;

use super::super::codec::encode;
use super::wire::{append, possible, snapshot};
use super::*;

/// Returns a cluster and a victim that, for `kind` 0 to 3, leads, follows, campaigns, or is writing
/// a snapshot.
fn scene(kind: u64) -> (Trio, u64) {
    let (mut trio, leader) = Trio::with_leader(kind);
    for word in ["a", "b", "c", "d", "e", "f"] {
        trio.propose(leader, word);
    }
    trio.run(5);
    let follower = trio.others(leader)[0];
    match kind {
        0 => return (trio, leader),
        1 => drop(trio.compact(follower, 3)),
        2 => {
            trio.cut.insert(follower);
            trio.until("it stands for election", |trio| {
                trio.nodes[&follower].consensus.leader().is_none()
            });
        }
        _ => {
            trio.node(follower).slow_disk = true;
            let term = trio.nodes[&follower].consensus.term();
            let message = snapshot(term, 1_000, vec![1, 2, 3], vec![7; 100]);
            assert_eq!(step(&mut trio, message, leader, follower), Ok(()));
            trio.pump(follower);
        }
    }
    (trio, follower)
}

fn step(trio: &mut Trio, mut message: pb::Message, from: u64, to: u64) -> Result<(), WireError> {
    (message.from, message.to) = (from, to);
    trio.node(to).consensus.step(MemberId(from), &encode(&message), |_| Ok(()))
}

/// Ticks the victim and completes a write. Its log is not checked, because forged messages may have
/// corrupted it.
fn tick_victim(trio: &mut Trio, victim: u64) {
    let node = trio.node(victim);
    node.consensus.tick();
    while let Some(output) = node.consensus.poll() {
        if let ConsensusOutput::Persist(batch) = output {
            node.writes.push_back(batch);
        }
    }
    if !node.slow_disk
        && let Some(batch) = node.writes.pop_front()
    {
        node.consensus.persisted(batch.number);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn forged_well_formed_messages_never_panic(
        kind in 0..4_u64,
        lies in prop::collection::vec((possible(), 0..3_u64, any::<bool>()), 1..30),
    ) {
        let (mut trio, victim) = scene(kind);
        let liar = trio.others(victim)[0];
        for (mut lie, term, near) in lies {
            if near && lie.term > 0 {
                lie.term = (trio.nodes[&victim].consensus.term() + term).saturating_sub(1).max(1);
            }
            let _ = step(&mut trio, lie, liar, victim);
            tick_victim(&mut trio, victim);
        }
        trio.node(victim).slow_disk = false;
        for _ in 0..40 {
            tick_victim(&mut trio, victim);
        }
    }

    #[test]
    fn corrupted_real_messages_never_panic(
        kind in 0..4_u64,
        changes in prop::collection::vec((any::<prop::sample::Index>(), any::<prop::sample::Index>(), any::<u8>()), 1..60),
    ) {
        let (mut trio, victim) = scene(kind);
        let real: Vec<_> = trio.trace.iter().filter(|(_, to, _)| *to == victim).cloned().collect();
        for (which, at, byte) in changes {
            let (from, _, bytes) = &real[which.index(real.len())];
            let mut changed = bytes.to_vec();
            let at = at.index(changed.len());
            changed[at] = byte;
            let _ = trio.node(victim).consensus.step(MemberId(*from), &changed.into(), |_| Ok(()));
            tick_victim(&mut trio, victim);
        }
        for _ in 0..40 {
            tick_victim(&mut trio, victim);
        }
    }
}

fn heartbeat(term: u64, commit: u64) -> pb::Message {
    pb::Message { msg_type: Kind::MsgHeartbeat, term, commit, ..pb::Message::default() }
}

#[test]
fn heartbeat_committing_beyond_log_reports_lost_entries() {
    let (mut trio, follower) = scene(1);
    let leader = trio.leader().expect("a leader");
    let consensus = &trio.nodes[&follower].consensus;
    let term = consensus.term();
    let last = consensus.last_index();
    assert_eq!(step(&mut trio, heartbeat(term, last), leader, follower), Ok(()));
    let refused = step(&mut trio, heartbeat(term, last + 3), leader, follower);
    assert_eq!(refused, Err(WireError::Forgotten { acknowledged: last + 3, last }));
    assert!(refused.is_err_and(|error| error.to_string().contains("disk has lost")));
    assert_eq!(step(&mut trio, heartbeat(term + 1, last), leader, follower), Ok(()));
    let stale = step(&mut trio, heartbeat(term, last + 3), leader, follower);
    assert_eq!(stale, Ok(()), "of an earlier term: raft ignores it");
}

#[test]
fn truncated_log_is_detected_from_leader_heartbeat() {
    let (mut trio, leader) = Trio::with_leader(3);
    for word in ["a", "b", "c", "d", "e"] {
        trio.propose(leader, word);
    }
    trio.run(5);
    let victim = trio.others(leader)[0];
    let mut disk = trio.kill(victim);
    disk.entries.truncate(3);
    disk.hard_state.commit = 3;
    trio.start(victim, disk);
    let mut found = None;
    for _ in 0..5 {
        trio.node(leader).consensus.tick();
        trio.pump(leader);
        while let Some((from, to, bytes, _)) = trio.net.pop_front() {
            if to == victim {
                let refused = trio.node(to).consensus.step(MemberId(from), &bytes, |_| Ok(()));
                found = found.or_else(|| refused.err());
            }
        }
    }
    assert!(matches!(found, Some(WireError::Forgotten { last: 3, .. })), "{found:?}");
}

#[test]
fn append_contradicting_committed_entries_is_refused() {
    let (mut trio, follower) = scene(1);
    let leader = trio.leader().expect("a leader");
    let consensus = &trio.nodes[&follower].consensus;
    let term = consensus.term();
    let last = consensus.last_index();
    // Send the first entry of a new leader that has lost its log, both within and above the
    // follower's compacted range.
    for index in [2, last] {
        let mut forgetful = append(term + 1, index - 1, vec![b"x".to_vec()]);
        (forgetful.log_term, forgetful.commit) = (term, index - 1);
        let refused = step(&mut trio, forgetful, leader, follower);
        assert!(
            matches!(refused, Err(WireError::Contradicts { index: found, .. }) if found == index),
            "{refused:?}"
        );
    }
    // A correct leader appends after the committed entries.
    let mut repeated = append(term + 1, last, vec![b"x".to_vec()]);
    repeated.log_term = term;
    assert_eq!(step(&mut trio, repeated, leader, follower), Ok(()));
}

/// Two of three members are reset to old copies of their disks.
#[test]
fn rolled_back_majority_is_detected_on_contact_with_third_member() {
    let (mut trio, leader) = Trio::with_leader(5);
    let disks: Vec<(u64, Recovered)> =
        trio.others(leader).into_iter().map(|id| (id, trio.kill(id))).collect();
    for (id, disk) in &disks {
        trio.start(*id, disk.clone());
    }
    trio.run(20);
    let leader = trio.leader().expect("a leader");
    for word in ["a", "b", "c"] {
        trio.propose(leader, word);
    }
    trio.run(20);
    let keeper = trio.nodes.keys().copied().find(|id| disks.iter().all(|(old, _)| old != id));
    let keeper = keeper.expect("one was not put back");
    trio.cut.insert(keeper);
    for (id, disk) in disks {
        trio.kill(id);
        trio.start(id, disk);
    }
    // Raft cannot survive this: the histories diverge from here, so reset the safety checks.
    trio.chain.clear();
    trio.leaders.clear();
    trio.until("they elect a leader without the third", |trio| {
        trio.nodes.iter().any(|(id, node)| *id != keeper && node.consensus.is_leader())
    });
    trio.cut.remove(&keeper);
    let mut found = None;
    for _ in 0..60 {
        for id in trio.nodes.keys().copied().collect::<Vec<_>>() {
            trio.node(id).consensus.tick();
            trio.pump(id);
        }
        while let Some((from, to, bytes, _)) = trio.net.pop_front() {
            let refused = trio.node(to).consensus.step(MemberId(from), &bytes, |_| Ok(()));
            found = found.or_else(|| refused.err().filter(|_| to == keeper || from == keeper));
        }
    }
    let reported = matches!(found, Some(WireError::Contradicts { .. } | WireError::Ahead { .. }));
    assert!(reported, "{found:?}");
}

#[test]
fn responses_beyond_leader_log_are_refused() {
    let (mut trio, leader) = scene(0);
    let consensus = &trio.nodes[&leader].consensus;
    let term = consensus.term();
    let last = consensus.last_index();
    let answer = pb::Message {
        msg_type: Kind::MsgAppendResponse,
        term,
        index: last + 1,
        ..pb::Message::default()
    };
    let peer = trio.others(leader)[0];
    let refused = step(&mut trio, answer, peer, leader);
    assert!(matches!(refused, Err(WireError::Impossible(_))), "{refused:?}");
    for msg_type in [Kind::MsgAppendResponse, Kind::MsgHeartbeatResponse] {
        let ahead =
            pb::Message { msg_type, term, commit: last + 1, index: last, ..pb::Message::default() };
        let refused = step(&mut trio, ahead, peer, leader);
        assert_eq!(refused, Err(WireError::Ahead { committed: last + 1, last }));
    }
}

#[test]
fn snapshot_with_invalid_membership_or_without_receiver_is_refused() {
    let (mut trio, follower) = scene(1);
    let leader = trio.leader().expect("a leader");
    let term = trio.nodes[&follower].consensus.term();
    for voters in [vec![leader, 4, 5], vec![0, follower], vec![follower, 4, 4], vec![]] {
        let message = snapshot(term, 1_000, voters.clone(), vec![]);
        let refused = step(&mut trio, message, leader, follower);
        assert!(matches!(refused, Err(WireError::Impossible(_))), "{voters:?}: {refused:?}");
    }
}

#[test]
fn unreadable_snapshot_is_refused_before_it_is_stored() {
    let (mut trio, follower) = scene(1);
    let leader = trio.leader().expect("a leader");
    let mut sent = snapshot(99, 1_000, vec![1, 2, 3], b"from a newer version".to_vec());
    (sent.from, sent.to) = (leader, follower);
    let refuse = |snapshot: &SnapshotRecord| {
        assert_eq!((snapshot.index, &snapshot.data[..]), (1_000, &b"from a newer version"[..]));
        Err("too new".to_owned())
    };
    let node = trio.node(follower);
    let refused = node.consensus.step(MemberId(leader), &encode(&sent), refuse);
    assert_eq!(refused, Err(WireError::Snapshot("too new".to_owned())));
    assert_eq!(node.consensus.poll(), None);
    assert!(node.consensus.term() < 99);
}

#[test]
fn floods_of_reads_and_appends_are_bounded() {
    let (mut trio, leader) = scene(0);
    trio.cut.insert(leader);
    for _ in 0..2 * limits::READS {
        trio.read(leader);
        trio.net.clear();
        trio.trace.clear();
    }
    assert_eq!(trio.nodes[&leader].consensus.reads_under_way(), limits::READS);

    let (mut trio, follower) = scene(1);
    let leader = trio.leader().expect("a leader");
    trio.node(follower).slow_disk = true;
    let consensus = &trio.nodes[&follower].consensus;
    let term = consensus.term();
    let last = consensus.last_index();
    for at in 0..3 * limits::HELD_MESSAGES as u64 {
        assert_eq!(
            step(&mut trio, append(term, last + at, vec![vec![1]]), leader, follower),
            Ok(())
        );
        trio.pump(follower);
    }
    let held = trio.nodes[&follower].consensus.last_index() - last;
    assert!(held <= (limits::HELD_MESSAGES + limits::PERSISTS) as u64, "{held}");
}
