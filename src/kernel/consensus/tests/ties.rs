//! Tests elections between distant members.

use super::*;

/// The one-way latency is three ticks, which is 150 ms with the default tick.
#[test]
fn two_distant_survivors_elect_a_leader_without_a_split_vote() {
    for seed in 0..30 {
        let (mut trio, leader) = Trio::with_leader(seed);
        trio.run(5);
        let term = trio.node(leader).consensus.term();
        trio.kill(leader);
        let survivors = trio.others(leader);
        let mut travelling = VecDeque::from([VecDeque::new(), VecDeque::new()]);
        for _ in 0..45 {
            for id in &survivors {
                trio.node(*id).consensus.tick();
                trio.pump(*id);
            }
            travelling.push_back(std::mem::take(&mut trio.net));
            for message in travelling.pop_front().unwrap() {
                trio.deliver_one(message);
            }
        }
        let elected = trio.leader().unwrap_or_else(|| panic!("seed {seed}: nobody leads"));
        assert_eq!(trio.node(elected).consensus.term(), term + 1, "seed {seed}");
    }
}
