//! A fake exporter for the alerts that real processes on one machine cannot trigger within a
//! minute.
//!
//! It reports a wrong clock, a slow disk, a panic of the DNS server, rate-limited DNS queries (a
//! real controller does not rate-limit loopback), a failing packet-filter fence, a controller cut
//! off from other sites, a version mismatch and an overflow of alarms. It also reports the alarms
//! that take more to cause, such as those for backups, restores, broken paths and lost sites. Other
//! tests cover those alarms. The exporter uses the product's metrics recorder and metric names.

use std::collections::BTreeMap;
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use biplane_io::telemetry::names::{
    BUILD_INFO, CLOCK_DIFFERENCE, COMMIT_SECONDS, DNS_LIMITED, DNS_PANICS, KERNEL_GATE_FAILURES,
    LAG, OPEN_QUESTIONS, OVERLOADED, PERSIST_SECONDS, QUEUE_DEPTH, QUEUE_DROPPED, QUORUM,
};
use biplane_io::telemetry::{Metrics, record_alarms};

/// The alerts that the fake exporter triggers.
pub(super) const FAKED: &[&str] = &[
    "BiplaneAhead",
    "BiplaneAnswers",
    "BiplaneBackup",
    "BiplaneCheckNotMade",
    "BiplaneClock",
    "BiplaneClockDiffers",
    "BiplaneCommitSlow",
    "BiplaneDatabase",
    "BiplaneDiskQueue",
    "BiplaneDiskSlow",
    "BiplaneDnsBehind",
    "BiplaneDnsLimited",
    "BiplaneDnsPanics",
    "BiplaneDuplicate",
    "BiplaneFailover",
    "BiplaneGatewayBehind",
    "BiplaneGatewayFull",
    "BiplaneKernelGateFails",
    "BiplaneMemberIsolated",
    "BiplaneMemberLags",
    "BiplaneMoreAlarms",
    "BiplaneNotReady",
    "BiplaneOldController",
    "BiplaneOutdatedFile",
    "BiplaneOverloaded",
    "BiplanePathBroken",
    "BiplanePlaneWorse",
    "BiplanePublicCertificate",
    "BiplaneQuestionStaysOpen",
    "BiplaneQueueDrops",
    "BiplaneRestore",
    "BiplaneSiteLost",
    "BiplaneStandby",
    "BiplaneStorage",
    "BiplaneUpgrade",
    "BiplaneUsersFail",
    "BiplaneVersionsDiffer",
    "BiplaneWork",
];

/// The fake exporter. After `silence`, it stops responding, so Prometheus marks its series as
/// stale.
pub(super) struct FakeExporter {
    pub(super) address: SocketAddr,
    silent: Arc<AtomicBool>,
}

impl FakeExporter {
    /// Starts the exporter with the metrics of a healthy member.
    pub(super) fn start() -> Self {
        let metrics = Metrics::install().expect("no other test of this binary installs one");
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let silent = Arc::new(AtomicBool::new(false));
        let reported = Arc::clone(&silent);
        say(false);
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let Ok(mut stream) = stream else { return };
                if reported.load(Ordering::Relaxed) {
                    return;
                }
                let body = metrics.render();
                let length = body.len();
                // Errors can be ignored, because Prometheus scrapes again.
                let _ = stream.read(&mut [0; 4096]);
                let head = "HTTP/1.1 200 OK\r\ncontent-type: text/plain; version=0.0.4\r\nconnection: close";
                let _ = write!(stream, "{head}\r\ncontent-length: {length}\r\n\r\n{body}");
            }
        });
        Self { address, silent }
    }

    /// Sets the metrics to values that trigger the alerts in `FAKED`. `QUORUM` stays healthy.
    pub(super) fn report_unhealthy() {
        say(true);
    }

    /// Stops responding to scrapes.
    pub(super) fn silence(&self) {
        self.silent.store(true, Ordering::Relaxed);
    }
}

fn say(bad: bool) {
    let or_none = |value: f64| if bad { value } else { 0.0 };
    let times = u64::from(bad);
    metrics::gauge!(QUORUM).set(1.0);
    let count = usize::from(bad);
    let kinds = [
        "ahead",
        "answers",
        "work",
        "backup",
        "check",
        "clock",
        "comparison",
        "database",
        "dns-behind",
        "duplicate",
        "failover",
        "gateway-behind",
        "gateway-full",
        "member-isolated",
        "more",
        "not-ready",
        "old-controller",
        "outdated-file",
        "path-broken",
        "public-certificate",
        "restore",
        "site-lost",
        "standby",
        "storage",
        "upgrade",
        "users-fail",
    ];
    record_alarms(
        &kinds.map(|kind| (kind.to_owned(), count)).into_iter().collect::<BTreeMap<_, _>>(),
    );
    metrics::gauge!(CLOCK_DIFFERENCE, "member" => "x").set(or_none(-2.5));
    metrics::gauge!(LAG, "member" => "x").set(or_none(50_000.0));
    metrics::gauge!(OPEN_QUESTIONS).set(or_none(1.0));
    metrics::gauge!(OVERLOADED).set(or_none(1.0));
    metrics::gauge!(QUEUE_DEPTH, "queue" => "persist").set(or_none(5_000.0));
    metrics::counter!(DNS_PANICS).increment(times);
    metrics::counter!(KERNEL_GATE_FAILURES).increment(times);
    metrics::counter!(DNS_LIMITED).increment(times * 20_000);
    metrics::counter!(QUEUE_DROPPED, "queue" => "events").increment(times);
    for name in [PERSIST_SECONDS, COMMIT_SECONDS] {
        metrics::histogram!(name).record(if bad { 3.0 } else { 0.001 });
    }
    if bad {
        metrics::gauge!(BUILD_INFO, "version" => "another").set(1.0);
    }
}
