//! Runs the rounds of the fencing campaign in sequence, and prints their totals.
//!
//! A round injects faults into a fresh cluster. Its enforcement is the mechanism that keeps a plane
//! from writing after its lease has ended. A finding is a violation that a round detects.

use std::collections::BTreeMap;
use std::time::Instant;

use super::run_isolated;

/// The totals of all rounds with one kind of enforcement.
#[derive(Debug, Default)]
struct Sum {
    rounds: u64,
    writes: u64,
    late: u64,
    refused: u64,
    bytes: u64,
    overlap_us: u64,
    held_back: u64,
}

/// Runs `rounds` rounds, starting with number `first`. Returns `true` if there were no findings.
pub(crate) fn run(first: u64, rounds: u64) -> bool {
    let began = Instant::now();
    let (mut sums, mut troubles) = (BTreeMap::<String, Sum>::new(), BTreeMap::<String, u64>::new());
    let mut failed = Vec::new();
    for number in first..first.saturating_add(rounds) {
        let result = match run_isolated("campaign", number) {
            Ok(result) => result,
            Err(why) => {
                println!("round {number}: {why}");
                failed.push(number);
                continue;
            }
        };
        let count = |key: &str| result[key].as_u64().unwrap_or(0);
        let way = result["way"].as_str().unwrap_or_default().to_owned();
        let sum = sums.entry(way.clone()).or_default();
        sum.rounds += 1;
        sum.writes += count("writes");
        sum.late += count("late");
        sum.refused += count("refused");
        sum.held_back += count("held_back");
        sum.bytes = sum.bytes.max(count("late_bytes"));
        sum.overlap_us = sum.overlap_us.max(count("overlap_us"));
        let words: Vec<&str> = result["troubles"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(|word| word.as_str())
            .collect();
        words.iter().for_each(|word| *troubles.entry((*word).to_owned()).or_default() += 1);
        println!(
            "round {number}, {way}: {} writes ({} over HTTP), {} late ({} bytes, {} ms), {} refused, {} packets held back; {}",
            count("writes"),
            count("over_http"),
            count("late"),
            count("late_bytes"),
            count("overlap_us") / 1_000,
            count("refused"),
            count("held_back"),
            words.join(" ")
        );
        let findings: Vec<&str> = result["findings"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(|word| word.as_str())
            .collect();
        for finding in &findings {
            println!("  FOUND: {finding}");
        }
        if !findings.is_empty() {
            failed.push(number);
        }
    }
    tell(&sums, &troubles);
    println!(
        "{rounds} rounds in {} s; with findings: {failed:?}; again: tests/campaign fence {rounds} {first}",
        began.elapsed().as_secs()
    );
    failed.is_empty()
}

fn tell(sums: &BTreeMap<String, Sum>, troubles: &BTreeMap<String, u64>) {
    println!(
        "\n{:<14} {:>6} {:>8} {:>6} {:>14} {:>12} {:>8} {:>9}",
        "WAY", "ROUNDS", "WRITES", "LATE", "BYTES AT MOST", "MS AT MOST", "REFUSED", "HELD BACK"
    );
    for (way, sum) in sums {
        println!(
            "{way:<14} {:>6} {:>8} {:>6} {:>14} {:>12} {:>8} {:>9}",
            sum.rounds,
            sum.writes,
            sum.late,
            sum.bytes,
            sum.overlap_us / 1_000,
            sum.refused,
            sum.held_back
        );
    }
    let list: Vec<String> =
        troubles.iter().map(|(word, count)| format!("{word} {count}")).collect();
    println!("troubles: {}", list.join(", "));
}
