//! Measures the time from the failure of the active plane to the first write of the other one, for
//! leases of 1 s and 3 s, and the effect of a leader crash. A missed goal is only printed, but an
//! error ends the measurement.

use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use biplane_harness::cluster::PLANES;
use biplane_harness::network::{Cut, Host};
use biplane_harness::process::{Process, signal_to};
use biplane_harness::wait::try_until;
use serde_json::{Value, json};

use super::files::{self, Shape};
use super::parts::now;
use super::run_isolated;
use super::trouble::wait_until_stopped;
use super::world::{LIMIT, World};

/// The lease lengths to measure, in milliseconds.
const LENGTHS: [u64; 2] = [1_000, 3_000];
/// The goal for failover time after a blackhole, excluding detection, the wait for the lease to end
/// (W) and the hook.
const BLACKHOLE_MS: u64 = 100;
/// The goal for failover time after the service is killed, excluding the hook.
const KILL_MS: u64 = 250;
/// A longer gap between writes means that the service was stopped. The writer writes every 2 ms,
/// and the rest is a margin for a busy machine.
const PAUSE: Duration = Duration::from_millis(250);
const MARGIN_MS: u64 = 50;
const DRIFT_PPM: u64 = 500;

/// The ways in which the active plane fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Death {
    /// The service is killed. Its agent survives and reports that nothing is running.
    Kill,
    /// A blackhole: all packets to and from the plane are dropped.
    Blackhole,
    /// A blackhole, and the leader is killed at the same moment.
    WithLeader,
    /// A blackhole, and the leader is killed while it waits for the lease to end.
    ThenLeader,
}

const DEATHS: [Death; 4] = [Death::Kill, Death::Blackhole, Death::WithLeader, Death::ThenLeader];

/// Measures `rounds` rounds for each lease length. Returns `true` if there were no violations.
pub(crate) fn run(rounds: u64) -> bool {
    let mut well = true;
    for length in LENGTHS {
        // Encode the lease length and the number of rounds in one argument.
        match run_isolated("times", length * 1_000 + rounds) {
            Ok(result) => {
                tell(length, &result);
                for found in result["findings"].as_array().into_iter().flatten() {
                    println!("  FOUND: {found}");
                    well = false;
                }
            }
            Err(why) => {
                println!("{why}");
                well = false;
            }
        }
    }
    println!("measured by: tests/campaign fence-times {rounds}");
    well
}

fn wait_ms(length: u64) -> u64 {
    (length * (1_000_000 + DRIFT_PPM)).div_ceil(1_000_000 - DRIFT_PPM) + MARGIN_MS
}

fn tell(length: u64, result: &Value) {
    println!("D = {length} ms, W = {} ms:", wait_ms(length));
    let mut detection = 0;
    for death in DEATHS {
        let runs = result[format!("{death:?}")].as_array().cloned().unwrap_or_default();
        let each = |key: &str| {
            let mut all: Vec<i64> = runs.iter().filter_map(|run| run[key].as_i64()).collect();
            all.sort_unstable();
            (all[all.len() / 2], all[all.len() - 1])
        };
        let (total, worst) = each("total");
        if death == Death::Blackhole {
            detection = each("detection").0;
        }
        let parts: Vec<String> = ["detection", "wait", "hook", "rest"]
            .iter()
            .map(|part| format!("{part} {} (worst {})", each(part).0, each(part).1))
            .collect();
        println!(
            "  {death:?}: median {total} ms, worst {worst} of {}: {}",
            runs.len(),
            parts.join(", ")
        );
        // The times of a switchover's steps come from the replicated log's clock, which does not
        // advance while there is no leader. Only the total time reveals whether the new leader
        // repeated the wait for the lease.
        let (what, value, goal) = match death {
            Death::Kill => ("without its hook", each("total_without_hook").0, KILL_MS),
            Death::ThenLeader => {
                let value = each("total_without_hook").0
                    - i64::try_from(wait_ms(length)).unwrap_or(0)
                    - detection;
                ("beyond W, hook and the detection of a blackhole", value, BLACKHOLE_MS)
            }
            _ => ("beyond W, detection and hook", each("beyond").0, BLACKHOLE_MS),
        };
        let goal = i64::try_from(goal).expect("a small number");
        let word = if value <= goal { "met" } else { "MISSED" };
        println!("    {what}: median {value} ms, goal {goal} ms {word}");
    }
    println!(
        "  the leader alone killed {} times: the service was stopped {} times, the longest pause between two writes was {} ms",
        result["crashes"], result["stopped"], result["longest_pause_ms"]
    );
}

/// Measures one lease length. `number` is `length * 1_000 + rounds`.
pub(crate) fn one(number: u64, dir: &Path) -> Result<Value, String> {
    let (length, rounds) = (number / 1_000, number % 1_000);
    // The shortest timers that the configuration allows. They must satisfy length − stop ≥ renew +
    // 2 × election_max + 3 × timeout.
    let lease = format!(
        "{{ length = \"{length}ms\", stop = \"150ms\", renew = \"100ms\", timeout = \"50ms\", start = \"20s\", \
         margin = \"{MARGIN_MS}ms\", max_clock_drift_ppm = {DRIFT_PPM} }}"
    );
    let timing = "tick = \"10ms\"\nheartbeat = \"40ms\"\nelection_min = \"150ms\"\nelection_max = \"300ms\"\n\
                  observer_silence = \"1500ms\"\nrequest_timeout = \"2s\"";
    let shape = Shape { lease, mode: "auto", agents: true, gateway: false, gate: None, timing };
    let files = files::make(dir, &shape)?;
    let mut world = World::start(files, shape, "takes")?;
    let mut result = json!({ "findings": [] });
    for death in DEATHS {
        let runs = (0..rounds).map(|_| one_death(&mut world, death, length));
        result[format!("{death:?}")] = runs.collect::<Result<Vec<_>, _>>()?.into();
    }
    let (mut stopped, mut longest) = (0, Duration::ZERO);
    for _ in 0..rounds {
        let pause = leader_alone(&mut world, Duration::from_millis(length))?;
        longest = longest.max(pause);
        stopped += u64::from(pause > PAUSE);
    }
    result["crashes"] = rounds.into();
    result["stopped"] = stopped.into();
    result["longest_pause_ms"] = u64::try_from(longest.as_millis()).unwrap_or(u64::MAX).into();
    if length >= 3_000 && stopped > 0 {
        result["findings"] =
            json!([format!("the death of a leader stopped the service {stopped} times")]);
    }
    Ok(result)
}

fn one_death(world: &mut World, death: Death, length: u64) -> Result<Value, String> {
    let from = world.active()?;
    world.wait_for_writes(from)?;
    world.is_up()?;
    let leader = world.leader()?;
    let epoch = world.taken().iter().map(|write| write.epoch).max().unwrap_or(0);
    let plane = Some(Host::Plane(from));
    let began = now();
    match death {
        Death::Kill => {
            world.answers[from].take().into_iter().for_each(Process::kill);
            let writer = world.writer(from);
            writer.into_iter().for_each(|pid| signal_to(pid, rustix::process::Signal::KILL));
        }
        Death::Blackhole | Death::WithLeader | Death::ThenLeader => {
            world.network.cut(1, vec![Cut::all(plane, None), Cut::all(None, plane)])?;
        }
    }
    if death == Death::WithLeader {
        world.nodes[leader].take().into_iter().for_each(Process::kill);
    }
    if death == Death::ThenLeader {
        try_until(LIMIT, || {
            let status = world.files.status()?;
            let fence = &status["groups"][0]["lease"]["fence"];
            if fence.is_null() { Err("it is not fenced".to_owned()) } else { Ok(()) }
        })?;
        world.nodes[leader].take().into_iter().for_each(Process::kill);
    }
    let first = try_until(LIMIT, || {
        let taken = world.taken();
        let new = taken.iter().find(|write| write.epoch > epoch);
        new.map(|write| write.at).ok_or_else(|| "nothing new is written".to_owned())
    })?;
    let total = (first - began) / 1_000_000;
    let record = try_until(LIMIT, || ended(world))?;
    let hook = hook_ms(world, 1 - from)?;
    heal(world, from)?;
    let step = |name: &str| {
        let steps = record["steps"].as_array().into_iter().flatten();
        let mut of_name = steps.filter(|step| step["step"] == name);
        of_name
            .next()
            .and_then(|step| step["at"].as_i64())
            .ok_or_else(|| format!("no step {name}: {record}"))
    };
    let (fencing, fenced, routed) = (step("fencing")?, step("fenced")?, step("routed")?);
    let signed = |value: u64| i64::try_from(value).unwrap_or(i64::MAX);
    let (total, after) = (signed(total), routed - fencing);
    Ok(json!({
        "total": total, "detection": total - after, "wait": fenced - fencing, "hook": hook, "rest": routed - fenced - hook,
        "beyond": after - signed(wait_ms(length)) - hook, "total_without_hook": total - hook,
    }))
}

fn ended(world: &World) -> Result<Value, String> {
    let record: Value = serde_json::from_str(&world.files.run(&["explain", "last", "--json"])?)
        .map_err(|error| error.to_string())?;
    let last = &record["switchover"];
    let last = if last.is_null() { &record } else { last };
    if last["state"] == "done" { Ok(last.clone()) } else { Err(last["state"].to_string()) }
}

/// Returns the duration of a plane's latest `activate` hook, from its agent's log.
fn hook_ms(world: &World, plane: usize) -> Result<i64, String> {
    let log = world.files.log(&format!("agent-{}", PLANES[plane]));
    let text = std::fs::read_to_string(log).map_err(|error| error.to_string())?;
    let at = |line: &str| {
        let (_, time) = line.split_once('T')?;
        let mut parts = time.split('Z').next()?.split(':');
        let hours: f64 = parts.next()?.parse().ok()?;
        let minutes: f64 = parts.next()?.parse().ok()?;
        let seconds: f64 = parts.next()?.parse().ok()?;
        Some(((hours * 60.0 + minutes) * 60.0 + seconds) * 1_000.0)
    };
    let of = |what: &str| {
        let lines = text.lines().rev().filter(|line| line.contains("hook=\"activate\""));
        lines.filter(|line| line.contains(what)).find_map(at)
    };
    let (began, ended) = (of("it may act"), of("ended well"));
    let took = began.zip(ended).map(|(began, ended)| (ended - began).round());
    took.filter(|took| *took >= 0.0)
        .map(|took| took as i64)
        .ok_or_else(|| "no hook in the log".to_owned())
}

fn heal(world: &mut World, from: usize) -> Result<(), String> {
    world.network.mend(1)?;
    for node in 0..3 {
        if world.nodes[node].is_none() {
            world.start_node(node)?;
        }
    }
    if world.answers[from].is_none() {
        world.start_answers(from)?;
    }
    try_until(LIMIT, || world.is_up())?;
    wait_until_stopped(world, from)
}

/// Kills the leader, and returns the longest gap between writes until all leases that it granted
/// have ended.
fn leader_alone(world: &mut World, lease: Duration) -> Result<Duration, String> {
    let from = world.active()?;
    world.wait_for_writes(from)?;
    let leader = world.leader()?;
    let began = now();
    world.nodes[leader].take().into_iter().for_each(Process::kill);
    let until_then = Instant::now() + lease + Duration::from_secs(1);
    try_until(LIMIT, || {
        if Instant::now() > until_then { Ok(()) } else { Err("it waits".to_owned()) }
    })?;
    let taken = world.taken();
    let times: Vec<u64> = taken.iter().map(|write| write.at).filter(|at| *at >= began).collect();
    let pauses = times.windows(2).map(|two| two[1] - two[0]);
    let last = now() - times.last().copied().unwrap_or(began);
    let longest = pauses.chain([last]).max().unwrap_or(0);
    world.start_node(leader)?;
    try_until(LIMIT, || world.is_up())?;
    sleep(Duration::from_millis(200));
    Ok(Duration::from_nanos(longest))
}
