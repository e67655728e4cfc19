//! Measures the CPU time and memory that the plane comparison costs a controller with 1,000
//! services. The comparison learns each service's usual latency and failure rate on both planes,
//! and reports when one plane is worse than usual.
//!
//! One controller's kernel runs on virtual time, with and without the comparison. The comparison
//! takes its measurements in periods of 10 seconds (windows), and keeps the lowest and highest
//! values of each of the last 28 days. The wall clock jumps by a day for each window, so that this
//! history reaches its full size in a short run.

use std::collections::VecDeque;
use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;

use biplane_config::parse_cluster;
use biplane_kernel::consensus::Recovered;
use biplane_kernel::controller::{
    Boot, ComparisonResult, Controller, Input, Learned, Output, Raise, limits,
};
use biplane_kernel::insight::Window;
use biplane_kernel::ledger::RULESET;
use biplane_model::{MemberId, Moment, ProbeResult, ProbeTimings, WallTime};
use rustix::time::{ClockId, clock_gettime};

const SERVICES: usize = 1_000;
const WINDOWS: u32 = 34;
const WINDOW: Duration = Duration::from_secs(10);
/// Number of copies of the learned state that are allocated to measure the size of one. Resident
/// memory grows in whole pages, so a single copy would give an imprecise figure.
const COPIES: usize = 40;

pub(crate) fn run(rounds: usize) {
    let mut kept = Vec::new();
    for size in [10, 1] {
        let (mut with, mut without, mut learned) = (Duration::MAX, Duration::MAX, Vec::new());
        for _ in 0..rounds {
            without = without.min(live(size, false).0);
            let (spent, controller) = live(size, true);
            let view = controller.view();
            assert!(view.comparisons().all(|it| it.summary.result == ComparisonResult::Usual));
            (with, learned) = (with.min(spent), view.learned.to_json());
        }
        let percent = |spent: Duration| 100.0 * spent.div_duration_f64(WINDOW * WINDOWS);
        // Reused memory would not show in the measurement. The first copies therefore fill what the
        // controllers have freed, and no copy is dropped.
        let mut keep =
            |copies| kept.extend((0..copies).map(|_| Learned::from_json(&learned).unwrap()));
        keep(4 * COPIES);
        let before = resident();
        keep(COPIES);
        let bytes = (resident() - before) / COPIES + SERVICES * size_of::<[Window; 2]>();
        println!(
            "    {SERVICES} services in groups of {size}: the kernel takes {:.2} % of a core, and {:.2} % without the comparison \
             (goal: 2 % more); the comparison keeps {} kB (goal: 1,000)",
            percent(with),
            percent(without),
            bytes / 1_000
        );
    }
}

/// Returns the resident anonymous memory of this process, in bytes.
fn resident() -> usize {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:")).unwrap();
    line.trim().trim_end_matches(" kB").parse::<usize>().unwrap() * 1_024
}

fn cluster_file(size: usize, compared: bool) -> String {
    let mut text = String::from(
        "cluster = \"bench\"\nplanes = { east.site = \"east\", west.site = \"west\" }\n\
         members.a = { id = 1, site = \"east\", member = \"127.0.0.1:1\", api = \"127.0.0.1:2\", dns = \"127.0.0.1:3\" }\n",
    );
    for service in 0..SERVICES {
        let port = 1_000 + service;
        let calls =
            if (service + 1) % size > 0 { format!("\"s{}\"", service + 1) } else { String::new() };
        let _ = writeln!(
            text,
            "[services.s{service}]\nendpoints = {{ east = \"192.0.2.1:{port}\", west = \"192.0.2.2:{port}\" }}\n\
             calls = [{calls}]\nchecks.p = {{ kind = \"tcp\", fast_interval = \"1s\" }}"
        );
    }
    let groups = 0..SERVICES / size;
    for group in groups.clone() {
        let services: Vec<String> = (0..size).map(|it| format!("s{}", group * size + it)).collect();
        let _ = writeln!(text, "[groups.g{group}]\nservices = {services:?}");
    }
    let excluded: Vec<String> = groups.filter(|_| !compared).map(|it| format!("g{it}")).collect();
    text + &format!("[comparison]\nexclude = {excluded:?}\n")
}

/// Runs a controller through all windows, and returns its CPU time and the controller. Probes are
/// answered here, without a network.
fn live(size: usize, compared: bool) -> (Duration, Controller) {
    let boot = Boot {
        me: MemberId(1),
        founders: None,
        cluster: Arc::new(parse_cluster("bench", &cluster_file(size, compared)).unwrap().cluster),
        text: Arc::from(""),
        certificate_until: None,
        recovered: Recovered::default(),
        seed: 7,
        log_entries: limits::LOG_ENTRIES,
        ruleset: RULESET,
        raise: Raise::AtOnce,
        learned: Arc::default(),
    };
    let used = || Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap();
    let (began, mut now) = (used(), Moment::ZERO);
    let mut controller = Controller::start(now, boot).unwrap();
    // Hold the kernel's last published state (view) as the runtime does, so that the kernel must
    // copy what it changes.
    let mut _view = None;
    for day in 0..WINDOWS {
        let mut inputs =
            VecDeque::from([Input::WallClock(WallTime(u64::from(20_000 + day) * 86_400_000))]);
        let (ends, mut wake) = (now + WINDOW, now);
        while now < ends {
            if inputs.is_empty() {
                now = wake.max(now + Duration::from_millis(1));
            }
            controller.handle(now, inputs.pop_front().unwrap_or(Input::TimePassed));
            while let Some(output) = controller.poll() {
                match output {
                    Output::Persist(batch) => {
                        inputs.push_back(Input::Persisted { number: batch.number })
                    }
                    Output::Probe(order) => {
                        let total = Duration::from_micros(20_000 + order.id.0 * 7_919 % 2_000);
                        let timings = ProbeTimings { total, ..ProbeTimings::default() };
                        inputs.push_back(Input::Probed(ProbeResult {
                            id: order.id,
                            began: now,
                            outcome: Ok(()),
                            timings,
                        }));
                    }
                    Output::Publish(view) => _view = Some(view),
                    Output::WaitUntil(moment, _) => wake = moment,
                    _ => {}
                }
            }
        }
    }
    (used() - began, controller)
}
