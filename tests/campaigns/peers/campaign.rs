//! Runs the rounds for all peers (the compared failover tools) and faults, several at a time, and
//! prints the table of results.

use std::sync::Mutex;
use std::sync::PoisonError;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use serde_json::Value;

use super::peer::{Fault, Peer};
use super::run_isolated;

/// Maximum gap between the requests of a client, which should send one every 10 ms. A longer gap
/// means that the machine was overloaded, and invalidates the round.
const IDLE_MS: u64 = 250;
const TRIES: u32 = 4;

/// The result of a round.
#[derive(Debug)]
struct Round {
    peer: Peer,
    fault: Fault,
    result: Value,
    /// Whether the round is valid, because the clients got enough CPU time.
    counts: bool,
}

impl Round {
    fn figure(&self, key: &str) -> u64 {
        self.result[key].as_u64().unwrap_or(0)
    }

    /// Returns `false` if Biplane broke its promises: it must not move clients off a plane that
    /// most controllers can see, and clients must never reach both planes.
    fn meets_guarantees(&self) -> bool {
        let moved = self.counts && self.fault != Fault::Site && self.figure("elsewhere") > 0;
        self.peer != Peer::Biplane || (!moved && self.figure("both_ms") == 0)
    }
}

/// Runs `rounds` rounds of each peer and fault, `at_once` in parallel. Returns `true` if every
/// round gave a valid result and Biplane kept its promises.
pub(crate) fn run(peers: &[Peer], rounds: u32, at_once: u32) -> bool {
    let began = Instant::now();
    // Interleave the combinations, so that other load on the machine affects all of them alike.
    let mut all = Vec::new();
    for number in 0..rounds {
        for fault in Fault::ALL {
            let befallen = peers.iter().filter(|peer| fault.applies_to(**peer));
            all.extend(befallen.map(|peer| (*peer, fault, number)));
        }
    }
    let (next, done) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
    std::thread::scope(|scope| {
        for _ in 0..at_once {
            scope.spawn(|| {
                while let Some((peer, fault, number)) =
                    all.get(next.fetch_add(1, Ordering::Relaxed))
                {
                    let rounds = measured(*peer, *fault, *number);
                    done.lock().unwrap_or_else(PoisonError::into_inner).extend(rounds);
                }
            });
        }
    });
    let done = done.into_inner().unwrap_or_else(PoisonError::into_inner);
    let (counted, idle): (Vec<Round>, Vec<Round>) =
        done.into_iter().partition(|round| round.counts);
    table(peers, &counted);
    if !idle.is_empty() {
        println!(
            "\n{} more do not count, for the machine had no time for the clients:",
            idle.len()
        );
        table(peers, &idle);
    }
    let missing = all.len() - counted.len();
    println!(
        "\n{} rounds in {} s, {at_once} at once; {missing} gave nothing; again: tests/campaign peers {rounds} {at_once}",
        all.len(),
        began.elapsed().as_secs()
    );
    missing == 0 && counted.iter().chain(&idle).all(Round::meets_guarantees)
}

/// Runs a round, and repeats it if it failed or the clients were starved of CPU. Returns all
/// results, including the invalid ones.
fn measured(peer: Peer, fault: Fault, number: u32) -> Vec<Round> {
    let mut rounds = Vec::new();
    for _ in 0..TRIES {
        let reported = run_isolated(peer, fault, number);
        let words = reported.as_ref().map_or_else(Clone::clone, Value::to_string);
        println!("{} {} {number}: {words}", peer.name(), fault.name());
        let Ok(result) = reported else { continue };
        let counts = result["idle_ms"].as_u64().is_some_and(|idle| idle <= IDLE_MS);
        rounds.push(Round { peer, fault, result, counts });
        if counts {
            break;
        }
    }
    rounds
}

fn table(peers: &[Peer], done: &[Round]) {
    println!(
        "\n| peer | fault | runs | clients moved in | both planes reached, ms | both had the address, ms | \
         without service, ms: the worse off of two clients | the better off | failed, of 100 requests |\n\
         |---|---|---|---|---|---|---|---|---|"
    );
    for peer in peers {
        for fault in Fault::ALL {
            let of = done.iter().filter(|round| round.peer == *peer && round.fault == fault);
            let runs: Vec<&Round> = of.collect();
            if !runs.is_empty() {
                println!("| {} | {} | {}", peer.name(), fault.name(), row(*peer, &runs));
            }
        }
    }
}

fn row(peer: Peer, runs: &[&Round]) -> String {
    let each = |value: &dyn Fn(&Round) -> u64| {
        let mut all: Vec<u64> = runs.iter().map(|run| value(run)).collect();
        all.sort_unstable();
        format!("{} ({})", all[all.len() / 2], all[all.len() - 1])
    };
    let moved = runs.iter().filter(|run| run.figure("elsewhere") > 0).count();
    let held =
        if peer == Peer::Biplane { "–".to_owned() } else { each(&|run| run.figure("held_ms")) };
    let failed = each(&|run| run.figure("failed") * 100 / run.figure("requests").max(1));
    format!(
        "{} | {moved} | {} | {held} | {} | {} | {failed} |",
        runs.len(),
        each(&|run| run.figure("both_ms")),
        each(&|run| run.figure("worst_ms")),
        each(&|run| run.figure("best_ms")),
    )
}
