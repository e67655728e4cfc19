//! Network latency between the sites of a run. Each plane shares a site with a node. The gateway
//! and the clients share the third site with the last node.

use std::fmt;
use std::path::Path;
use std::time::Duration;

use biplane_harness::namespace::on_hub;
use biplane_harness::network::Host;
use biplane_harness::process::Process;
use biplane_sim::rng::{Rng, Stream};

use super::verdict::until;

const DELAY_LINE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/pyharness/delay.py");
const SITES: [(&str, &[Host]); 3] = [
    ("east", &[Host::Node(0), Host::Plane(0)]),
    ("west", &[Host::Node(1), Host::Plane(1)]),
    ("third", &[Host::Node(2), Host::Gateway, Host::Client]),
];
/// The longest round trip that this suite's short timers tolerate, with a margin for a busy
/// machine.
const LONGEST_MS: u64 = 120;

/// The round-trip time between sites. It is constant during a run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Distance {
    round_trip_ms: u64,
    /// The only site that is far from the others. With `None`, all sites are far from each other.
    far: Option<usize>,
}

impl Distance {
    /// Derives the latency from a seed. Consecutive seeds cycle through no latency, equal latency
    /// between all sites, and a single distant site.
    pub(crate) fn draw(seed: u64) -> Option<Self> {
        let mut rng = Rng::stream(seed, Stream::Distance);
        let round_trip_ms = rng.between(20, LONGEST_MS);
        match seed % 3 {
            1 => None,
            2 => Some(Self { round_trip_ms, far: None }),
            _ => Some(Self { round_trip_ms, far: Some(rng.place(SITES.len())) }),
        }
    }

    /// Starts the process that delays packets. It runs in the hub, the network namespace that
    /// routes between all hosts.
    pub(crate) fn start(self, log: &Path) -> Result<Process, String> {
        let mut command = on_hub();
        command.args(["setpriv", "--pdeathsig", "KILL", "python3", "-B", DELAY_LINE]);
        for (one, other) in [(0, 1), (0, 2), (1, 2)] {
            if self.far.is_some_and(|far| far != one && far != other) {
                continue;
            }
            for from in SITES[one].1 {
                let pair = |to: &Host| {
                    format!("{},{},{}", from.address(), to.address(), self.round_trip_ms)
                };
                command.args(SITES[other].1.iter().map(pair));
            }
        }
        let process = Process::start(&mut command, log)?;
        until(Duration::from_secs(30), || {
            let output = std::fs::read_to_string(log).unwrap_or_default();
            if output.contains("ready") {
                Ok(())
            } else {
                Err(format!("the delay line says: {output}"))
            }
        })?;
        Ok(process)
    }
}

impl fmt::Display for Distance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.far {
            Some(far) => write!(f, "{} ms to {}", self.round_trip_ms, SITES[far].0),
            None => write!(f, "{} ms between all sites", self.round_trip_ms),
        }
    }
}
