//! Measures a node at its limit, first under `dnsperf` and then under a crowd of API clients, as
//! leader and as follower. There must be no election, missed probe or changed verdict, and a
//! decision may take at most twice as long as without load.
//!
//! In production, load comes from other machines. Here the loaded node has one CPU to itself. The
//! load generators share the other CPUs with the rest of the cluster, and run at nice 5, which
//! gives them a third of the normal scheduling weight.
//!
//! A machine or disk that stalls for as long as a probe's timeout looks like an outage. Threads
//! that only sleep or write a few bytes detect such stalls, and a failed observation period
//! (window) is then measured again. The baseline is measured without load, so any of its windows
//! that fails is repeated too.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use biplane_harness::cluster::{NODES, PLANES};
use biplane_harness::process::{KilledOnDrop, Process};
use biplane_harness::wait::until;
use rustix::process::Pid;
use rustix::thread::{CpuSet, sched_setaffinity};

use super::cluster::{ALWAYS_MOVES, Cluster, Size, WAIT_LIMIT, ZONE};
use super::crowd::PLAY_CROWD;
use super::decision;
use super::figure;

const SIZE: Size = Size {
    groups: 1,
    endpoints: 1,
    check: "interval = \"500ms\"\nfast_interval = \"100ms\"\ntimeout = \"300ms\"\nfall = 2\nrise = 2",
    policies: &[ALWAYS_MOVES],
};
const IDLE: usize = 5_000;
const BUSY: usize = 500;
/// Time for the load to ramp up.
const WARM_UP: Duration = Duration::from_secs(4);
const CROWD_COMES: Duration = Duration::from_secs(14);
/// Duration of one observation window.
const WATCHED: Duration = Duration::from_secs(6);
/// Percentage of probes that may be missing in a window. Two more probes may be missing, because
/// one may straddle each end of the window.
const TOLERANCE: f64 = 10.0;
/// A sleep or a write that is delayed by this much means that the machine stalled. It is half of a
/// probe's timeout.
const STOOD_STILL: Duration = Duration::from_millis(150);
/// Number of failed observation windows after which the load is blamed. An effect of load is
/// repeatable, but a single failure may have another cause on the machine.
const FAILURES_TO_BLAME_LOAD: usize = 3;
/// Maximum number of attempts at a window before the machine is considered too noisy.
const MAX_WINDOW_ATTEMPTS: usize = 10;
/// If fewer rounds than this are requested, the benchmark neither measures decisions nor loads a
/// follower. It still checks for elections, missed probes and changed verdicts.
const ROUNDS_TO_JUDGE: usize = 5;

/// The kind of load on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Load {
    Dns,
    Api,
}

pub(crate) fn run(rounds: usize) {
    let dnsperf = Command::new("dnsperf").arg("-h").output();
    assert!(dnsperf.is_ok(), "dnsperf is needed: apt-get install dnsperf");
    let mut cluster = Cluster::steady(SIZE);
    let mut active = 0;
    for load in [Load::Dns, Load::Api] {
        for of_leader in
            [true, false].into_iter().filter(|leader| *leader || rounds >= ROUNDS_TO_JUDGE)
        {
            let role = if of_leader { "the leader" } else { "a follower" };
            let what = format!("{load:?} of {role}").to_uppercase();
            println!("    {what}");
            one(&mut cluster, (load, of_leader), rounds, &mut active);
        }
    }
}

fn one(cluster: &mut Cluster, (load, of_leader): (Load, bool), rounds: usize, active: &mut usize) {
    let leader = leader(cluster);
    let loaded = if of_leader { leader } else { (leader + 1) % NODES.len() };
    let other = (loaded + 1) % NODES.len();
    place(cluster, loaded);
    let mut decisions = |cluster: &mut Cluster| {
        let mut spans = Vec::new();
        for _ in 0..if rounds < ROUNDS_TO_JUDGE { 0 } else { rounds } {
            until(WAIT_LIMIT, || cluster.all_up(other));
            spans.push(decision::one(cluster, *active, other));
            cluster.start_plane(*active);
            place(cluster, loaded);
            *active = 1 - *active;
        }
        until(WAIT_LIMIT, || cluster.all_up(other));
        spans
    };
    let mut calm = decisions(cluster);
    let usual = watch_undisturbed(cluster, loaded, other);
    let bearing = start_load(cluster, load, loaded);
    std::thread::sleep(if load == Load::Api { CROWD_COMES } else { WARM_UP });
    let before = asked(cluster, loaded, load);
    let began = Instant::now();
    let under_load = judged(&usual, cluster, loaded, other);
    #[expect(clippy::cast_precision_loss, reason = "only for the report")]
    let rate = (asked(cluster, loaded, load) - before) as f64 / began.elapsed().as_secs_f64();
    println!("    answers in a second: {rate:.0}; {}", bearing.saw());
    under_load.iter().for_each(|line| println!("    {line}"));
    let loaded_spans = decisions(cluster);
    let memory = cluster.memory(loaded, "VmRSS").div_ceil(1024);
    println!("    memory of the loaded node: {memory} MiB");
    drop(bearing);
    calm.extend(decisions(cluster));
    if calm.is_empty() {
        return;
    }
    figure::spans("decision without load", &calm, None);
    figure::spans("decision under load", &loaded_spans, Some(median(&calm) * 2));
}

fn median(spans: &[Duration]) -> Duration {
    let mut sorted = spans.to_vec();
    sorted.sort();
    sorted[sorted.len() / 2]
}

fn leader(cluster: &Cluster) -> usize {
    let name = until(WAIT_LIMIT, || {
        let status = cluster.get(0, "/v1/status")?;
        status["leader"].as_str().map(str::to_owned).ok_or_else(|| "no leader".to_owned())
    });
    NODES.iter().position(|node| *node == name).unwrap_or_else(|| panic!("who is {name}?"))
}

/// Pins the loaded node to one CPU, and all other processes to the rest.
fn place(cluster: &Cluster, loaded: usize) {
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    let everyone: Vec<usize> = (0..processors.max(2)).collect();
    let (first, rest) = everyone.split_at(1);
    for node in 0..NODES.len() {
        pin(cluster.pid(node), if node == loaded { first } else { rest });
    }
    for plane in 0..PLANES.len() {
        if let Some(pid) = cluster.plane_pid(plane) {
            pin(pid, rest);
        }
    }
    pin(std::process::id(), rest);
}

/// Pins all threads of a process to these CPUs. This has no effect on a machine with one CPU.
fn pin(process: u32, processors: &[usize]) {
    let mut set = CpuSet::new();
    processors.iter().for_each(|processor| set.set(*processor));
    for thread in threads(process) {
        // A thread may just have ended.
        let _ = sched_setaffinity(Pid::from_raw(thread), &set);
    }
}

fn threads(process: u32) -> Vec<i32> {
    let Ok(tasks) = std::fs::read_dir(format!("/proc/{process}/task")) else { return Vec::new() };
    tasks.filter_map(|task| task.ok()?.file_name().to_str()?.parse().ok()).collect()
}

/// The load generators, which are killed on drop.
struct LoadGenerators {
    _processes: Vec<KilledOnDrop>,
    output: PathBuf,
    load: Load,
}

impl LoadGenerators {
    /// Describes what the load generators observed.
    fn saw(&self) -> String {
        if self.load == Load::Dns {
            return "dnsperf".to_owned();
        }
        let output = std::fs::read_to_string(&self.output).unwrap();
        let last: Vec<&str> = output.lines().last().unwrap_or("").split(' ').collect();
        let [idle, busy, refused, closed, answers, too_many] = last[..] else {
            panic!("the crowd says: {output}")
        };
        format!(
            "{idle} idle and {busy} busy connections open; {refused} refused, {closed} closed as idle, \
             {answers} answers, {too_many} of 503 or the like"
        )
    }
}

fn start_load(cluster: &Cluster, load: Load, node: usize) -> LoadGenerators {
    let output = cluster.disk().join(format!("{load:?}-{node}.log"));
    let processes = match load {
        Load::Dns => {
            let first = start("5", &dnsperf(cluster, node), &output);
            // A second `dnsperf` uses up the idle time on the node's own CPU.
            let second = start("19", &dnsperf(cluster, node), &output.with_extension("own"));
            pin(second.0.id(), &[0]);
            vec![first, second]
        }
        Load::Api => {
            let (ca, token) = cluster.credentials();
            let path = |path: &Path| path.display().to_string();
            let me = std::env::current_exe().unwrap();
            let words =
                [PLAY_CROWD.to_owned(), cluster.api(node).to_string(), path(&ca), path(&token)];
            let mut all = vec![path(&me)];
            all.extend(words.into_iter().chain([IDLE.to_string(), BUSY.to_string()]));
            vec![start("5", &all, &output)]
        }
    };
    LoadGenerators { _processes: processes, output, load }
}

/// Starts a program with a lower priority.
fn start(nice: &str, words: &[String], output: &Path) -> KilledOnDrop {
    // Each load has its own figures, and the log is appended to.
    let _ = std::fs::remove_file(output);
    KilledOnDrop(
        Process::start(Command::new("nice").args(["-n", nice]).args(words), output).unwrap(),
    )
}

fn dnsperf(cluster: &Cluster, node: usize) -> Vec<String> {
    let file = cluster.disk().join("queries");
    write_queries(&file);
    let (server, file) = (cluster.dns(node), file.display());
    let words = format!(
        "dnsperf -s {} -p {} -c 8 -T 1 -q 256 -l 3600 -t 1 -d {file}",
        server.ip(),
        server.port()
    );
    words.split(' ').map(str::to_owned).collect()
}

fn write_queries(file: &Path) {
    let mut file = std::fs::File::create(file).unwrap();
    writeln!(file, "{} A\n{ZONE} SOA\nnobody.{ZONE} AAAA", Cluster::name(0)).unwrap();
}

/// The measurements of one observation window.
struct Window {
    /// The number of finished probes, by node and result.
    probes: Vec<BTreeMap<String, u64>>,
    length: Duration,
}

/// Runs `work`, and also returns the longest stall of any CPU or of this disk in the meantime.
fn longest_wait<T>(disk: &Path, work: impl FnOnce() -> T) -> (T, Duration) {
    let over = AtomicBool::new(false);
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        let over = &over;
        let mut sleepers: Vec<_> =
            (0..processors).map(|one| scope.spawn(move || sleep_on(one, over))).collect();
        sleepers.push(scope.spawn(move || write_to(disk, over)));
        let done = work();
        over.store(true, Ordering::Relaxed);
        let waits = sleepers.into_iter().map(|sleeper| sleeper.join().expect("a disk with room"));
        (done, waits.max().unwrap_or_default())
    })
}

fn sleep_on(processor: usize, over: &AtomicBool) -> Duration {
    let mut set = CpuSet::new();
    set.set(processor);
    // If pinning is not allowed, sleep on any CPU.
    let _ = sched_setaffinity(None, &set);
    let nap = Duration::from_millis(5);
    let mut longest = Duration::ZERO;
    while !over.load(Ordering::Relaxed) {
        let began = Instant::now();
        std::thread::sleep(nap);
        longest = longest.max(began.elapsed().saturating_sub(nap));
    }
    longest
}

/// Writes and syncs a few bytes periodically, and returns the longest such write.
fn write_to(disk: &Path, over: &AtomicBool) -> Duration {
    let mut file = std::fs::File::create(disk.join("written")).unwrap();
    let mut longest = Duration::ZERO;
    while !over.load(Ordering::Relaxed) {
        let began = Instant::now();
        file.write_all(b"is the disk there?").unwrap();
        file.sync_data().unwrap();
        longest = longest.max(began.elapsed());
        std::thread::sleep(Duration::from_millis(50));
    }
    longest
}

/// Repeats `work` until it succeeds. Panics after `FAILURES_TO_BLAME_LOAD` failures under load on a
/// machine that did not stall, or after `MAX_WINDOW_ATTEMPTS` attempts.
fn undisturbed<T>(disk: &Path, under_load: bool, mut work: impl FnMut() -> Result<T, String>) -> T {
    let mut failed = 0;
    for _ in 0..MAX_WINDOW_ATTEMPTS {
        let (done, waited) = longest_wait(disk, &mut work);
        failed += usize::from(under_load && done.is_err() && waited < STOOD_STILL);
        match done {
            Ok(done) => return done,
            Err(what) if failed >= FAILURES_TO_BLAME_LOAD => panic!("{what}"),
            Err(what) => println!(
                "    watched again, the machine stood still for up to {} ms: {what}",
                waited.as_millis()
            ),
        }
    }
    panic!("there was trouble {MAX_WINDOW_ATTEMPTS} times: nothing can be said here");
}

fn watch_undisturbed(cluster: &Cluster, loaded: usize, other: usize) -> Window {
    undisturbed(cluster.disk(), false, || watch(cluster, loaded, other))
}

/// Observes the cluster under load, compares that with the baseline, and returns the lines to
/// print.
fn judged(usual: &Window, cluster: &Cluster, loaded: usize, other: usize) -> Vec<String> {
    undisturbed(cluster.disk(), true, || judge(usual, &watch(cluster, loaded, other)?))
}

/// Observes one window. Fails if a verdict or a term changes.
fn watch(cluster: &Cluster, loaded: usize, other: usize) -> Result<Window, String> {
    until(WAIT_LIMIT, || verdicts_up(cluster, other));
    let before: Vec<_> = (0..NODES.len()).map(|node| probes(&cluster.metrics(node))).collect();
    let terms_before = terms(cluster);
    let (began, busy) = (Instant::now(), processor(cluster.pid(loaded)));
    while began.elapsed() < WATCHED {
        verdicts_up(cluster, other).map_err(|line| format!("a verdict changed: {line}"))?;
        std::thread::sleep(Duration::from_millis(200));
    }
    let length = began.elapsed();
    println!(
        "    processor time of the loaded node: {}",
        shares(&busy, &processor(cluster.pid(loaded)), length)
    );
    let probes = (0..NODES.len()).map(|node| {
        let now = probes(&cluster.metrics(node));
        let grown = |(result, count): (String, u64)| {
            let had = before[node].get(&result).copied().unwrap_or(0);
            (result, count - had)
        };
        now.into_iter().map(grown).collect()
    });
    let probes = probes.collect();
    let terms = terms(cluster);
    if terms != terms_before {
        return Err(format!("somebody was elected: terms {terms_before:?} became {terms:?}"));
    }
    Ok(Window { probes, length })
}

/// Succeeds if the quorum's verdict is "up" for every service on both planes.
fn verdicts_up(cluster: &Cluster, node: usize) -> Result<(), String> {
    let text = cluster.metrics(node);
    let mut verdicts = text.lines().filter(|line| line.starts_with("biplane_verdict{"));
    verdicts.find(|line| !line.ends_with(" 4")).map_or(Ok(()), |line| Err(line.to_owned()))
}

fn judge(usual: &Window, under_load: &Window) -> Result<Vec<String>, String> {
    let of_node = |(node, name): (usize, &&str)| {
        let rate = |window: &Window| {
            #[expect(clippy::cast_precision_loss, reason = "small numbers")]
            let all = window.probes[node].values().sum::<u64>() as f64;
            (all, all / window.length.as_secs_f64())
        };
        let ((_, usual), (all, rate)) = (rate(usual), rate(under_load));
        // Extra probes are harmless: an observer probes at once in a confirmation round.
        let missing = usual * under_load.length.as_secs_f64() - all;
        if missing > 2.0 + all * TOLERANCE / 100.0 {
            return Err(format!("{name} made {rate:.1} probes in a second, usually {usual:.1}"));
        }
        let mut ended = under_load.probes[node].iter();
        match ended.find(|(result, count)| *result != "passed" && **count > 0) {
            Some(bad) => Err(format!("probes of {name}: {bad:?}")),
            None => Ok(format!(
                "{name}: term unchanged, {rate:.1} probes in a second, usually {usual:.1}; none failed"
            )),
        }
    };
    NODES.iter().enumerate().map(of_node).collect()
}

fn terms(cluster: &Cluster) -> Vec<u64> {
    (0..NODES.len()).map(|node| sum(&cluster.metrics(node), "biplane_term ", |_| true)).collect()
}

fn probes(text: &str) -> BTreeMap<String, u64> {
    let mut probes = BTreeMap::new();
    for line in text.lines().filter(|line| line.starts_with("biplane_probes_total{")) {
        let result = line.split("result=\"").nth(1).and_then(|rest| rest.split('"').next());
        let count = line.rsplit(' ').next().and_then(|count| count.parse::<u64>().ok());
        *probes.entry(result.expect("a result").to_owned()).or_default() += count.expect("a count");
    }
    probes
}

/// Returns the number of queries or requests that the node has answered since it started.
fn asked(cluster: &Cluster, node: usize, load: Load) -> u64 {
    let text = cluster.metrics(node);
    match load {
        Load::Dns => sum(&text, "biplane_dns_answers_total{", |_| true),
        Load::Api => {
            sum(&text, "biplane_api_requests_total{", |line| line.contains("status=\"200\""))
        }
    }
}

fn sum(text: &str, start: &str, which: fn(&str) -> bool) -> u64 {
    let lines = text.lines().filter(|line| line.starts_with(start) && which(line));
    lines.filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok()).sum()
}

/// Returns the CPU time of a process's threads by name, in hundredths of a second.
fn processor(process: u32) -> BTreeMap<String, u64> {
    let mut times = BTreeMap::new();
    for thread in threads(process) {
        let Ok(text) = std::fs::read_to_string(format!("/proc/{process}/task/{thread}/stat"))
        else {
            continue;
        };
        let Some((front, rest)) = text.rsplit_once(") ") else { continue };
        let name = front.split_once('(').map_or("?", |(_, name)| name).to_owned();
        let numbers = rest.split(' ').skip(11).take(2).filter_map(|word| word.parse::<u64>().ok());
        *times.entry(name).or_default() += numbers.sum::<u64>();
    }
    times
}

fn shares(
    before: &BTreeMap<String, u64>,
    after: &BTreeMap<String, u64>,
    length: Duration,
) -> String {
    let mut shares = Vec::new();
    for (name, ticks) in after {
        let ran = ticks.saturating_sub(before.get(name).copied().unwrap_or(0));
        let hundredths = u64::try_from(length.as_millis() / 10).expect("short");
        shares.push((ran * 100 / hundredths.max(1), name));
    }
    shares.sort_by(|a, b| b.cmp(a));
    let words =
        shares.iter().filter(|share| share.0 > 0).map(|(share, name)| format!("{name} {share} %"));
    words.collect::<Vec<_>>().join(", ")
}
