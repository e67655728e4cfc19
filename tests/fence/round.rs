//! One round of the campaign: one way to enforce, some troubles drawn by its number, and what the store took.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use biplane_harness::cluster::PLANES;
use biplane_harness::network::Host;
use serde_json::{Value, json};

use super::files::{Files, Shape};
use super::judge::{Late, Write, late};
use super::trouble::{DRIFT_PPM, Trouble, strike};
use super::world::World;

/// Troubles of a round.
const TROUBLES: usize = 5;
/// What a gateway had read when its lease ended comes at once, and nothing after it: a store writes it down within this.
const ONE_PIECE: Duration = Duration::from_millis(60);
/// D of a round's leases.
pub(crate) const LEASE: Duration = Duration::from_secs(2);
/// What is waited for beyond it.
pub(crate) const MARGIN: Duration = Duration::from_millis(100);
/// Fast enough for a round, and slow enough for a machine that is busy.
pub(crate) const TIMING: &str = "tick = \"10ms\"\nheartbeat = \"50ms\"\nelection_min = \"250ms\"\nelection_max = \"500ms\"\n\
     observer_silence = \"1500ms\"\nrequest_timeout = \"2s\"";

/// What keeps a plane from writing whose lease has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Way {
    /// The store refuses older epochs.
    StoreRefuses,
    /// Agents with a kernel gate; the store takes everything.
    KernelGate,
    /// A gateway alone.
    Gateway,
    /// Agents alone.
    Agents,
}

impl Way {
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

/// Runs it; an error is a fault of the suite's surroundings, or a group that did not come through.
pub(crate) fn run(number: u64, dir: &Path) -> Result<Value, String> {
    let way = Way::ALL[usize::try_from(number % 4).expect("less than four")];
    let shape = way.shape();
    let files = Files::make(dir, &shape)?;
    let mode = if way == Way::StoreRefuses { "refuses" } else { "takes" };
    let mut world = World::start(files, shape, mode)?;
    let mut findings = Vec::new();
    let says = world.status()?["groups"][0]["lease"]["enforcement"].clone();
    if says != way.enforcement() {
        findings.push(format!("status says {says}, and not {}", way.enforcement()));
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
            Way::Gateway => residue(&taken[before..], from),
            _ => late(&taken),
        };
        let began = std::mem::replace(&mut before, taken.len());
        if way == Way::Gateway {
            let span = let_through(&taken[began..], from);
            if span > ONE_PIECE {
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
    if matches!(way, Way::StoreRefuses | Way::KernelGate) && sum.taken > 0 {
        let why =
            format!("{} writes of an old plane were taken after the first of the new", sum.taken);
        findings.push(why);
    }
    let writes = world.taken().len();
    Ok(json!({
        "way": way.name(), "troubles": troubles, "writes": writes, "late": sum.taken, "refused": sum.refused,
        "late_bytes": sum.bytes, "overlap_us": sum.overlap_us, "held_back": held_back, "findings": findings,
    }))
}

/// Some troubles, none twice. Who stands still for longer than a lease is what gates and stores are for: a holder and a leader do so
/// in every round. Then a controller is replaced or the cluster is restored, so that each way meets both within eight rounds.
fn drawn(way: Way, number: u64) -> Vec<Trouble> {
    let replaces = (number + number / 4).is_multiple_of(2);
    let third = if replaces { Trouble::ReplaceLeader } else { Trouble::Restore };
    let mut troubles = vec![Trouble::StopHolder, Trouble::StopLeader, third];
    let mut left = Trouble::all(way != Way::Gateway);
    left.retain(|trouble| !troubles.contains(trouble));
    let mut state = number / 4 * 4 + 1;
    while troubles.len() < TROUBLES {
        // Any sequence that visits all will do (Knuth's MMIX constants).
        state =
            state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        let at = usize::try_from(state >> 33).unwrap_or(0) % left.len();
        troubles.push(left.remove(at));
    }
    troubles
}

/// How long a gateway goes on sending to the old plane, after the first that came to the new one: the longest of them.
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

/// What came to the plane of before after the first that came to the other one, since the switch was ordered.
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
