//! Tests saving and restoring a running `Consensus`.

use super::*;

/// Asserts that `consensus` survives a round trip, and returns its counts of work in progress
/// (`under_way`). Returns `None` if anything waits for the disk or to be handed out.
fn assert_round_trip(consensus: &Consensus) -> Option<[usize; 5]> {
    let parts = consensus.under_way()?;
    let written = serde_json::to_string(consensus).expect("it is quiet");
    let read: Consensus = serde_json::from_str(&written).expect("it was just written");
    assert_eq!(read.under_way(), Some(parts));
    assert_eq!(written, serde_json::to_string(&read).expect("what is read back is quiet"));
    Some(parts)
}

#[test]
fn in_flight_appends_reads_and_votes_survive_save_and_restore() {
    let (mut trio, leader) = Trio::with_leader(5);
    trio.cut = (1..=3).filter(|id| *id != leader).collect();
    let mut seen = [false; 5];
    let mut look = |consensus: &Consensus| {
        let parts = assert_round_trip(consensus).unwrap_or_default();
        for (seen, part) in seen.iter_mut().zip(parts) {
            *seen |= part > 0;
        }
    };
    for round in 0..60 {
        let node = trio.node(leader);
        if round < 5 {
            node.consensus.propose(vec![b'x'; 100]).expect("it leads");
            let context = ReadContext {
                member: MemberId(leader),
                incarnation: Incarnation(1),
                counter: 1_000 + round,
            };
            node.consensus.read_index(context, [0; 32]);
        }
        node.consensus.tick();
        trio.pump(leader);
        look(&trio.node(leader).consensus);
        // The followers are partitioned too, so each campaigns alone.
        for id in (1..=3).filter(|id| *id != leader) {
            trio.node(id).consensus.tick();
            trio.pump(id);
            look(&trio.node(id).consensus);
        }
    }
    assert_eq!(seen, [true; 5], "in flight, uncommitted, reads, votes, ticks since a heartbeat");
}
