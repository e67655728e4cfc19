//! Measures one decision: from the leader applying the health vote that completes the quorum
//! (`decided` in the switchover's record) to the new route in the DNS answers of all three nodes.
//! That takes two commits, for the decision and the route.

use std::fs::File;
use std::io::Write as _;
use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

use biplane_harness::wait::until;

use super::cluster::{ALWAYS_MOVES, Cluster, Size, WAIT_LIMIT};
use super::figure;
use super::published::Watch;
use super::scale::decided;

const GOAL: Duration = Duration::from_millis(15);
const SIZE: Size = Size {
    groups: 1,
    endpoints: 1,
    check: "interval = \"200ms\"\nfast_interval = \"100ms\"\ntimeout = \"100ms\"\nfall = 2\nrise = 2",
    policies: &[ALWAYS_MOVES],
};

pub(crate) fn run(rounds: usize) {
    let mut cluster = Cluster::steady(SIZE);
    figure::spans("fdatasync of 4 KiB on this disk", &fdatasyncs(cluster.disk()), None);
    let mut spans = Vec::new();
    for round in 0..rounds {
        until(WAIT_LIMIT, || cluster.all_up(0));
        spans.push(one(&mut cluster, round % 2, 0));
        cluster.start_plane(round % 2);
    }
    figure::spans("the route published on all nodes after the deciding ballot", &spans, Some(GOAL));
}

/// Kills the active plane, and returns the time from the decision until all DNS servers follow. The
/// time of the decision is read from `node`.
pub(crate) fn one(cluster: &mut Cluster, active: usize, node: usize) -> Duration {
    let pause = Duration::from_micros(200);
    let watches = [0, 1, 2].map(|node| Watch::start(cluster.dns(node), pause));
    let first = |watch: &Watch| watch.newest().ok_or_else(|| "no answer yet".to_owned());
    let before = watches.each_ref().map(|watch| until(WAIT_LIMIT, || first(watch)).1);
    cluster.kill_plane(active);
    let shown = [0, 1, 2].map(|node| {
        until(WAIT_LIMIT, || {
            let (at, serial) = first(&watches[node])?;
            if serial == before[node] { Err("no switch".to_owned()) } else { Ok(at) }
        })
    });
    let record = until(WAIT_LIMIT, || {
        let record = cluster.get(node, "/v1/switchovers/last")?;
        if record["state"] == "done" { Ok(record) } else { Err(record["state"].to_string()) }
    });
    let published: SystemTime = shown.into_iter().max().expect("there are nodes");
    published.duration_since(decided(&record)).unwrap_or_default()
}

/// Measures how long a small write takes to become durable, which is a lower bound for every
/// commit.
fn fdatasyncs(dir: &Path) -> Vec<Duration> {
    let mut file = File::create(dir.join("fdatasync")).unwrap();
    let once = |_| {
        file.write_all(&[7; 4096]).unwrap();
        let began = Instant::now();
        file.sync_data().unwrap();
        began.elapsed()
    };
    (0..200).map(once).collect()
}
