//! One round of the fencing campaign. Its number selects a kind of enforcement and the faults. The
//! round checks which writes the store, a test server that both planes write to, accepted.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use biplane_harness::cluster::PLANES;
use biplane_harness::network::Host;
use serde_json::{Value, json};

use super::files::{self, Shape};
use super::http::{POSTS, UPLOAD};
use super::judge::{Late, Write, late};
use super::trouble::{DRIFT_PPM, Trouble, strike};
use super::world::World;

/// The number of faults in a round.
const TROUBLES: usize = 5;
/// Maximum time over which a gateway's late writes may be spread. The chunk that it had read when
/// its lease ended arrives at once, and nothing may follow it.
const MAX_LATE_SPAN: Duration = Duration::from_millis(60);
/// The length of a round's leases.
pub(crate) const LEASE: Duration = Duration::from_secs(2);
/// The margin that the cluster waits beyond the end of a lease.
pub(crate) const MARGIN: Duration = Duration::from_millis(100);
/// Timers that keep a round short but still work on a busy machine.
pub(crate) const TIMING: &str = "tick = \"10ms\"\nheartbeat = \"50ms\"\nelection_min = \"250ms\"\nelection_max = \"500ms\"\n\
     observer_silence = \"1500ms\"\nrequest_timeout = \"2s\"";

/// The mechanism that keeps a plane from writing after its lease has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Enforcement {
    /// The store refuses writes with older epochs.
    StoreRefuses,
    /// Agents with a packet-filter fence. The store accepts all writes.
    KernelGate,
    /// Gateways only.
    Gateway,
    /// Agents only.
    Agents,
}

impl Enforcement {
    pub(crate) const ALL: [Self; 4] =
        [Self::StoreRefuses, Self::KernelGate, Self::Gateway, Self::Agents];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::StoreRefuses => "store refuses",
            Self::KernelGate => "kernel gate",
            Self::Gateway => "gateway alone",
            Self::Agents => "agents alone",
        }
    }

    const fn enforcement(self) -> &'static str {
        match self {
            Self::StoreRefuses | Self::KernelGate => "strong",
            Self::Gateway => "bounded",
            Self::Agents => "cooperative",
        }
    }

    fn shape(self) -> Shape {
        let lease = format!(
            "{{ length = \"{}ms\", margin = \"{}ms\", stop = \"300ms\", renew = \"150ms\", timeout = \"100ms\", \
             start = \"20s\", max_clock_drift_ppm = {DRIFT_PPM}, enforcement = \"{}\" }}",
            LEASE.as_millis(),
            MARGIN.as_millis(),
            self.enforcement()
        );
        let gateway = self == Self::Gateway;
        let gate = (self == Self::KernelGate).then(|| "/usr/sbin/nft".into());
        Shape { lease, mode: "ask", agents: !gateway, gateway, gate, timing: TIMING }
    }
}

/// Runs round `number`. An error means that the test environment failed, or that the group did not
/// become available.
pub(crate) fn run(number: u64, dir: &Path) -> Result<Value, String> {
    let way = Enforcement::ALL[usize::try_from(number % 4).expect("less than four")];
    let shape = way.shape();
    let files = files::make(dir, &shape)?;
    let mode = if way == Enforcement::StoreRefuses { "refuses" } else { "takes" };
    let mut world = World::start(files, shape, mode)?;
    let mut findings = Vec::new();
    let expected = world.files.status()?["groups"][0]["lease"]["enforcement"].clone();
    if expected != way.enforcement() {
        findings.push(format!("status says {expected}, and not {}", way.enforcement()));
    }
    let (mut sum, mut held_back, mut troubles) = (Late::default(), 0, Vec::new());
    let mut before = 0;
    let drawn = drawn(way, number);
    if drawn.contains(&Trouble::Restore) {
        super::lifecycle::back_up(&world)?;
    }
    for trouble in drawn {
        troubles.push(format!("{trouble:?}"));
        let from = world.active()?;
        if let Err(why) = strike(&mut world, trouble) {
            findings.push(why);
            break;
        }
        let taken = world.taken();
        let found = match way {
            Enforcement::Gateway => residue(&taken[before..], from),
            _ => late(&taken),
        };
        let began = std::mem::replace(&mut before, taken.len());
        if way == Enforcement::Gateway {
            let span = let_through(&taken[began..], from);
            if span > MAX_LATE_SPAN {
                let why = format!(
                    "{trouble:?}: a gateway let its users through to the old plane for {span:?} more"
                );
                findings.push(why);
            }
            sum.taken += found.taken;
            sum.bytes = sum.bytes.max(found.bytes);
            sum.overlap_us = sum.overlap_us.max(found.overlap_us);
        } else {
            sum = found;
        }
        held_back = world.held_back(Host::Plane(0)) + world.held_back(Host::Plane(1));
    }
    if matches!(way, Enforcement::StoreRefuses | Enforcement::KernelGate) && sum.taken > 0 {
        let why =
            format!("{} writes of an old plane were taken after the first of the new", sum.taken);
        findings.push(why);
    }
    let taken = world.taken();
    let writes = taken.len();
    let over_http = taken.iter().filter(|write| [POSTS, UPLOAD].contains(&&*write.how)).count();
    Ok(json!({
        "way": way.name(), "troubles": troubles, "writes": writes, "late": sum.taken, "refused": sum.refused,
        "late_bytes": sum.bytes, "overlap_us": sum.overlap_us, "held_back": held_back, "findings": findings,
        "over_http": over_http,
    }))
}

/// Selects the distinct faults of a round. Fences and stores exist to handle pauses longer than a
/// lease, so every round pauses a holder and the leader. The third fault replaces a controller or
/// restores the cluster, alternating so that eight rounds test both with each kind of enforcement.
fn drawn(way: Enforcement, number: u64) -> Vec<Trouble> {
    let replaces = (number + number / 4).is_multiple_of(2);
    let third = if replaces { Trouble::ReplaceLeader } else { Trouble::Restore };
    let mut troubles = vec![Trouble::StopHolder, Trouble::StopLeader, third];
    let mut left = Trouble::all(way != Enforcement::Gateway);
    left.retain(|trouble| !troubles.contains(trouble));
    let mut state = number / 4 * 4 + 1;
    while troubles.len() < TROUBLES {
        // Any full-period generator will do. These are Knuth's MMIX constants.
        state =
            state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        let at = usize::try_from(state >> 33).unwrap_or(0) % left.len();
        troubles.push(left.remove(at));
    }
    troubles
}

/// Returns the longest time, over all gateways, between a gateway's first and last write to the old
/// plane after the new plane's first write.
fn let_through(taken: &[Write], from: usize) -> Duration {
    let name = PLANES[from];
    let first = taken.iter().position(|write| write.plane != name).unwrap_or(taken.len());
    let mut spans: BTreeMap<&str, (u64, u64)> = BTreeMap::new();
    for write in taken[first..].iter().filter(|write| write.plane == name) {
        spans.entry(&write.by).or_insert((write.at, write.at)).1 = write.at;
    }
    let spans = spans.values().map(|(first, last)| last - first);
    Duration::from_nanos(spans.max().unwrap_or(0))
}

/// Counts the writes to the old plane that follow the first write to the new one. `taken` holds the
/// writes since the previous fault.
fn residue(taken: &[Write], from: usize) -> Late {
    let name = PLANES[from];
    let Some(first) = taken.iter().position(|write| write.plane != name) else {
        return Late::default();
    };
    let at = taken[first].at;
    let late: Vec<&Write> = taken[first..].iter().filter(|write| write.plane == name).collect();
    let last = late.last().map_or(at, |write| write.at);
    let taken = u64::try_from(late.len()).unwrap_or(u64::MAX);
    let bytes = late.iter().map(|write| write.bytes).sum();
    Late { taken, refused: 0, bytes, overlap_us: (last - at) / 1_000 }
}
