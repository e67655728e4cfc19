//! Measures the failover of 10,000 groups on 50 endpoints when their plane dies, without a cooldown
//! or an effective budget.
//!
//! The time runs from the first decision (the earliest `decided` in the switchovers' records,
//! printed as "first verdict") to the last route in the DNS answers of the slowest node.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use biplane_harness::cluster::NODES;
use biplane_harness::wait::{block_on, until};
use biplane_io::dns::ask_addresses;
use serde_json::Value;

use super::cluster::{ALWAYS_MOVES, Cluster, Size, WAIT_LIMIT};
use super::figure;
use super::published::Watch;

const GROUPS: usize = 10_000;
const GOAL: Duration = Duration::from_secs(3);
const MEMORY_GOAL: u64 = 300;
const SIZE: Size = Size {
    groups: GROUPS,
    endpoints: 50,
    check: "interval = \"500ms\"\nfast_interval = \"200ms\"\ntimeout = \"200ms\"\nfall = 2\nrise = 2",
    policies: &[ALWAYS_MOVES],
};

pub(crate) fn run(rounds: usize) {
    let given = std::env::var("BIPLANE_GROUPS").ok().map(|text| text.parse().expect("a number"));
    let groups = given.unwrap_or(GROUPS);
    let mut spans = Vec::new();
    let (mut memory, mut most) = (0, 0);
    for _ in 0..rounds {
        let began = Instant::now();
        let mut cluster = Cluster::steady(Size { groups, ..SIZE });
        println!("    steady after {:.1?}", began.elapsed());
        // Memory from the startup returns to the system only gradually, so report both the steady
        // value and the peak.
        memory = memory.max(highest(&cluster, "VmRSS"));
        spans.push(one(&mut cluster, groups));
        most = most.max(highest(&cluster, "VmHWM"));
        slowest_turns(&cluster);
    }
    figure::spans(
        &format!("{groups} routes published on all nodes after the first verdict"),
        &spans,
        Some(GOAL),
    );
    figure::mebibytes(
        &format!("memory of a node with {groups} services, steady"),
        memory,
        MEMORY_GOAL,
    );
    figure::mebibytes(
        &format!("memory of a node with {groups} services, most ever"),
        most,
        MEMORY_GOAL,
    );
}

fn highest(cluster: &Cluster, line: &str) -> u64 {
    (0..NODES.len()).map(|node| cluster.memory(node, line)).max().expect("there are nodes")
}

/// Kills the plane that all groups are on, and returns the time from the first decision until all
/// nodes publish the new routes.
fn one(cluster: &mut Cluster, groups: usize) -> Duration {
    let pause = Duration::from_millis(5);
    let watches = [0, 1, 2].map(|node| Watch::start(cluster.dns(node), pause));
    let killed = SystemTime::now();
    cluster.kill_plane(0);
    for node in 0..NODES.len() {
        all_moved(cluster, node, groups);
    }
    let published = until(WAIT_LIMIT, || one_zone(&watches));
    let verdicts = verdicts(cluster, killed, groups);
    let (first, latest) = (verdicts[0], verdicts[verdicts.len() - 1]);
    let after =
        |later: SystemTime, earlier: SystemTime| later.duration_since(earlier).unwrap_or_default();
    println!(
        "    plane killed; first verdict after {:.1?}, last {:.1?}; all published after {:.1?}",
        after(first, killed),
        after(latest, killed),
        after(published, killed)
    );
    after(published, first)
}

/// Waits until a node answers with the other plane for every name.
fn all_moved(cluster: &Cluster, node: usize, groups: usize) {
    let west = [IpAddr::from(Cluster::address(1))];
    for group in 0..groups {
        until(WAIT_LIMIT, || {
            let (server, name) = (cluster.dns(node), Cluster::name(group));
            let output = block_on(ask_addresses(server, &name, Duration::from_secs(1)))?;
            if output == west {
                return Ok(());
            }
            std::thread::sleep(Duration::from_millis(50));
            Err(format!("{name} is at {output:?} on {}", NODES[node]))
        });
    }
}

/// Returns when the last node began to serve its current zone. Fails unless all nodes serve the
/// same serial.
fn one_zone(watches: &[Watch]) -> Result<SystemTime, String> {
    let last = watches.iter().map(Watch::newest).collect::<Option<Vec<_>>>();
    let last = last.ok_or("a node has not answered")?;
    if last.iter().any(|(_, serial)| *serial != last[0].1) {
        std::thread::sleep(Duration::from_millis(50));
        return Err(format!("not one zone: {last:?}"));
    }
    Ok(last.iter().map(|(at, _)| *at).max().expect("there are nodes"))
}

/// Returns the sorted decision times of the switchovers since `since`, by the leader's clock.
///
/// A machine that stalls for longer than a probe's timeout looks like an outage. Groups that moved
/// for that reason are reported.
fn verdicts(cluster: &Cluster, since: SystemTime, groups: usize) -> Vec<SystemTime> {
    let records = until(WAIT_LIMIT, || cluster.get(0, "/v1/switchovers"));
    let records = records.as_array().expect("a list");
    let mut times: Vec<SystemTime> = records.iter().map(decided).collect();
    times.retain(|time| *time >= since);
    if times.len() != groups || records.len() != groups {
        let (all, now) = (records.len(), times.len());
        println!(
            "    {all} switchovers of {groups} groups, {now} of them since the plane was killed"
        );
    }
    let enough = groups - groups / 100;
    assert!(
        times.len() >= enough,
        "{} of {groups} groups moved by this outage: measure again",
        times.len()
    );
    times.sort();
    times
}

/// Returns when a switchover was decided.
pub(crate) fn decided(record: &Value) -> SystemTime {
    let steps = record["steps"].as_array().into_iter().flatten();
    let wall =
        steps.filter(|step| step["step"] == "decided").find_map(|step| step["wall"].as_u64());
    UNIX_EPOCH + Duration::from_millis(wall.expect("a decided switchover says when"))
}

/// Prints the longest time that each node's kernel took to handle one input (a turn), as the lowest
/// histogram bound that no turn exceeded.
fn slowest_turns(cluster: &Cluster) {
    for (node, name) in NODES.iter().enumerate() {
        let text = cluster.metrics(node);
        let mut inputs: BTreeMap<&str, Vec<(f64, u64)>> = BTreeMap::new();
        for line in text.lines() {
            let Some(labels) = line.strip_prefix("biplane_handle_seconds_bucket{") else {
                continue;
            };
            let mut words = labels.split('"');
            let (Some(input), Some(bound), Some(count)) =
                (words.nth(1), words.nth(1), words.next())
            else {
                continue;
            };
            let bound = bound.parse().unwrap_or(f64::INFINITY);
            let count = count.trim_start_matches('}').trim().parse().unwrap_or(0);
            inputs.entry(input).or_default().push((bound, count));
        }
        let longest = |buckets: &Vec<(f64, u64)>| {
            let total = buckets.last().map_or(0, |last| last.1);
            buckets.iter().find(|bucket| bucket.1 == total).map_or(0.0, |bucket| bucket.0)
        };
        let worst = inputs.iter().max_by(|a, b| longest(a.1).total_cmp(&longest(b.1)));
        if let Some((input, buckets)) = worst {
            println!("    longest turn of {name}'s kernel: up to {} s ({input})", longest(buckets));
        }
    }
}
