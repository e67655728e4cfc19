//! Tests membership changes. The test's state machine accepts any membership that an entry
//! contains.

use super::*;

fn members(voters: &[u64], outgoing: &[u64], learners: &[u64]) -> Membership {
    let voters = voters.to_vec();
    let voters_outgoing = outgoing.to_vec();
    let learners = learners.to_vec();
    Membership { voters, voters_outgoing, learners, ..Membership::default() }
}

fn written(to: &Membership) -> Vec<u8> {
    serde_json::to_vec(to).expect("JSON")
}

impl Trio {
    fn propose_change(&mut self, leader: u64, to: &Membership) -> Result<(), NotProposed> {
        let taken = self.node(leader).consensus.propose_change(written(to), to);
        self.pump(leader);
        taken
    }

    fn change(&mut self, leader: u64, to: &Membership) {
        assert_eq!(self.propose_change(leader, to), Ok(()));
        self.until("the change is applied", |trio| {
            trio.nodes[&leader].consensus.membership().same_as(to)
        });
    }

    /// Starts member 4 with an empty disk, and adds it as a learner.
    fn admit(&mut self, leader: u64) {
        self.start(4, Recovered::default());
        self.change(leader, &members(&[1, 2, 3], &[], &[4]));
        self.run(30);
        assert!(self.nodes[&4].consensus.is_joining(), "it takes no log from the first entry on");
        self.compact(leader, 0);
        self.until("it has a snapshot", |trio| trio.nodes[&4].restored.is_some());
    }

    /// Replaces `old` with the learner. Returns the new voters.
    fn exchange(&mut self, leader: u64, old: u64) -> Vec<u64> {
        let new: Vec<u64> = (1..=4).filter(|id| *id != old).collect();
        self.change(leader, &members(&new, &[1, 2, 3], &[]));
        self.change(leader, &members(&new, &[], &[]));
        new
    }
}

#[test]
fn second_change_waits_for_first_and_refused_change_has_no_effect() {
    let (mut trio, leader) = Trio::with_leader(1);
    let learner = members(&[1, 2, 3], &[], &[4]);
    let refused = trio.node(leader).consensus.propose_change(b"refused".to_vec(), &learner);
    assert_eq!(refused, Ok(()));
    assert_eq!(trio.propose_change(leader, &learner), Err(NotProposed::Busy));
    trio.run(10);
    assert!(trio.nodes.values().all(|node| node.consensus.membership().learners.is_empty()));
    trio.change(leader, &learner);
}

#[test]
fn removed_leader_steps_down_and_membership_survives_restart() {
    let (mut trio, leader) = Trio::with_leader(2);
    trio.admit(leader);
    let new = trio.exchange(leader, leader);
    assert!(!trio.nodes[&leader].consensus.is_leader());
    trio.run(5);
    trio.kill(leader);
    for id in new.clone() {
        let disk = trio.kill(id);
        trio.start(id, disk);
    }
    let next = trio.elect();
    trio.propose(next, "afterwards");
    trio.until("all go on", |trio| {
        new.iter().all(|id| trio.applied_commands(*id).contains(&"afterwards".to_owned()))
    });
    assert!(trio.nodes.values().all(|node| node.consensus.membership().same_as(&members(
        &new,
        &[],
        &[]
    ))));
}

#[test]
fn delayed_change_does_not_undo_membership_of_later_snapshot() {
    let (mut trio, leader) = Trio::with_leader(3);
    let [slow, old] = trio.others(leader)[..] else { panic!("three members") };
    trio.node(slow).slow_disk = true;
    trio.admit(leader);
    trio.cut.insert(slow);
    // The entry is on the slow member's disk, so Raft hands it out. It is applied only once the
    // commit index is durable too.
    trio.write(slow);
    trio.pump(slow);
    let new = members(&trio.exchange(leader, old), &[], &[]);
    trio.compact(leader, 0);
    trio.kill(old);
    // The slow member's responses also wait for its disk, so the leader would never send it a
    // snapshot. Inject one.
    let snapshot = trio.nodes[&leader].disk.snapshot.clone().expect("it was compacted");
    let mut message = wire::snapshot(snapshot.term, snapshot.index, new.voters.clone(), vec![]);
    (message.from, message.to) = (leader, slow);
    let taken =
        trio.node(slow).consensus.step(MemberId(leader), &codec::encode(&message), |_| Ok(()));
    assert_eq!(taken, Ok(()));
    trio.pump(slow);
    trio.write_all(slow);
    assert!(trio.nodes[&slow].consensus.membership().same_as(&new));
}

#[test]
fn partitioned_learner_reports_no_quorum() {
    let (mut trio, leader) = Trio::with_leader(4);
    trio.admit(leader);
    trio.run(5);
    assert!(trio.nodes[&4].consensus.quorum_recently_active());
    trio.cut.insert(4);
    trio.run(30);
    assert!(!trio.nodes[&4].consensus.quorum_recently_active());
}

#[test]
fn change_is_sent_without_waiting_for_a_tick() {
    let (mut trio, leader) = Trio::with_leader(1);
    assert_eq!(trio.propose_change(leader, &members(&[1, 2, 3], &[], &[4])), Ok(()));
    assert!(!trio.net.is_empty());
}

#[test]
fn delayed_change_does_not_undo_membership_of_snapshot_that_is_not_stored_yet() {
    let (mut trio, leader) = Trio::with_leader(3);
    let slow = trio.others(leader)[0];
    let Node { consensus, next, .. } = trio.node(slow);
    let new = members(&[leader, slow, 4], &[], &[]);
    let mut message = wire::snapshot(consensus.term(), *next + 5, new.voters.clone(), vec![]);
    (message.from, message.to) = (leader, slow);
    assert_eq!(consensus.step(MemberId(leader), &codec::encode(&message), |_| Ok(())), Ok(()));
    assert_eq!(consensus.changed(*next - 1, Some(members(&[1, 2, 3], &[], &[4]))), Ok(()));
    assert!(consensus.membership().same_as(&new));
}
