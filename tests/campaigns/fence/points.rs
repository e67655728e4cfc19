//! Pauses a holder with a packet-filter fence at each point of the renewal cycle (arm the fence,
//! request the renewal, receive the grant, open the fence), for longer than its lease. No write of
//! its plane may reach the store after the lease ends.
//!
//! Arming starts a timer in the packet filter that expires just before the lease would. Packets
//! pass only while the fence is both armed and open. The store is the test server that logs the
//! writes.

use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use biplane_harness::cluster::{API, PLANES};
use biplane_harness::network::{Cut, Host};
use biplane_harness::process::{Process, is_stopped, signal_to};
use biplane_harness::wait::try_until;
use rustix::process::Signal;
use serde_json::{Value, json};

use super::files::{self, STORE, Shape};
use super::judge::Write;
use super::nft::{NftCommand, NftWrapper, Stop};
use super::parts::now;
use super::round::TIMING;
use super::run_isolated;
use super::trouble::{DRIFT_PPM, wait_until_stopped};
use super::world::{LIMIT, World};

/// The length of the holders' leases.
const LEASE: Duration = Duration::from_secs(2);
/// Delays between arming the fence and pausing the holder. They cover the renewal request, its
/// response, the opening of the fence, and the idle time until the next renewal.
const SWEEP_MS: &[u64] = &[0, 1, 2, 3, 4, 6, 8, 11, 15, 20, 30, 50, 80, 120];

/// The number of holder kinds: agent and gateway.
const HOLDERS: u64 = 2;

/// The point at which a holder is paused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Point {
    /// At an `nft` command, by the suite's wrapper around `nft`.
    Nft(NftCommand, Stop),
    /// This many milliseconds after it armed the fence.
    After(u64),
    /// After it sent a renewal request. The grant arrives while the holder is paused.
    Unanswered,
    /// The holder is not paused, but the grant arrives long after the lease has ended.
    LateGrant,
    /// While data that it sent to its plane is unacknowledged. The OS retransmits the data while
    /// the process is paused.
    Undelivered,
}

fn points(gateway: bool) -> Vec<Point> {
    // A gateway checks its clock before it forwards each chunk, so retransmission is the case for
    // which it needs the fence.
    let mut all = if gateway { vec![Point::Undelivered] } else { Vec::new() };
    let mut reported = vec![NftCommand::Arm, NftCommand::Grant, NftCommand::Close];
    if !gateway {
        reported.push(NftCommand::Make);
    }
    for reported in reported {
        all.extend([Stop::Before, Stop::Held, Stop::After].map(|stop| Point::Nft(reported, stop)));
    }
    all.extend(
        [NftCommand::Arm, NftCommand::Grant].map(|reported| Point::Nft(reported, Stop::Hangs)),
    );
    all.extend(SWEEP_MS.iter().map(|millis| Point::After(*millis)));
    all.extend([Point::Unanswered, Point::LateGrant]);
    all
}

/// Tests every `step`-th point, first with agents and then with gateways. Returns `true` if there
/// were no violations.
pub(crate) fn run(step: u64) -> bool {
    let (began, mut well) = (Instant::now(), true);
    for holder in 0..HOLDERS {
        match run_isolated("points", holder + HOLDERS * step) {
            Ok(result) => {
                for found in result["findings"].as_array().into_iter().flatten() {
                    well = false;
                    println!("  FOUND: {found}");
                }
                println!(
                    "{}: stopped at {} points, {} packets came after the lease; {} writes were taken, {} packets held back; the last came {} ms \
                     before the end of its lease at the nearest",
                    result["holder"].as_str().unwrap_or_default(),
                    result["points"],
                    result["late"],
                    result["writes"],
                    result["held_back"],
                    result["nearest_ms"],
                );
            }
            Err(why) => {
                println!("{why}");
                well = false;
            }
        }
    }
    println!("in {} s; again: tests/campaign fence-points", began.elapsed().as_secs());
    well
}

/// Tests one kind of holder. `number` encodes both the kind and the step between tested points.
pub(crate) fn one(number: u64, dir: &Path) -> Result<Value, String> {
    let gateway = number % HOLDERS == 1;
    let step = usize::try_from(number / HOLDERS).unwrap_or(1).max(1);
    let (nft, program) = NftWrapper::make(dir)?;
    let lease = format!(
        "{{ length = \"2s\", stop = \"300ms\", renew = \"150ms\", timeout = \"100ms\", start = \"20s\", \
         max_clock_drift_ppm = {DRIFT_PPM}, enforcement = \"strong\" }}"
    );
    let shape = Shape {
        lease,
        mode: "ask",
        agents: !gateway,
        gateway,
        gate: Some(program),
        timing: TIMING,
    };
    let files = files::make(dir, &shape)?;
    let mut trial =
        Trial { world: World::start(files, shape, "takes")?, nft, nearest_us: u64::MAX };
    let (mut late, mut held_back, mut findings) = (0, 0, Vec::new());
    let points: Vec<Point> = points(gateway).into_iter().step_by(step).collect();
    for point in &points {
        match trial.stopped_at(*point) {
            Ok((came, held)) => {
                late += came;
                held_back += held;
                if came > 0 {
                    findings.push(format!("{point:?}: {came} packets came after the lease"));
                }
                eprintln!("  {point:?}: {came} came late, {held} held back");
            }
            Err(why) => {
                findings.push(format!("{point:?}: {why}"));
                break;
            }
        }
    }
    Ok(json!({
        "holder": if gateway { "gateway" } else { "agent" }, "points": points.len(), "late": late,
        "writes": trial.world.taken().len(), "held_back": held_back, "nearest_ms": trial.nearest_us / 1_000,
        "findings": findings,
    }))
}

struct Trial {
    world: World,
    nft: NftWrapper,
    /// The smallest margin between an old plane's last write and the end of its lease, in
    /// microseconds.
    nearest_us: u64,
}

impl Trial {
    fn pid(&self, from: usize) -> Result<u32, String> {
        let agents = &self.world.agents;
        let process = self.world.gateway.as_ref().or_else(|| agents[from].as_ref());
        process.map(Process::id).ok_or_else(|| "its holder has ended".to_owned())
    }

    fn holder(&self, from: usize) -> (String, usize) {
        if self.world.shape.gateway {
            ("edge-1".to_owned(), from)
        } else {
            (format!("agent-{}", PLANES[from]), 0)
        }
    }

    fn host(&self, from: usize) -> Host {
        if self.world.shape.gateway { Host::Gateway } else { Host::Plane(from) }
    }

    /// Pauses the holder at `point` and switches the group. Returns the number of writes that
    /// arrived after the lease, and the number of packets that the fence dropped.
    fn stopped_at(&mut self, point: Point) -> Result<(usize, u64), String> {
        let from = self.world.active()?;
        self.world.wait_for_holder_writes(from)?;
        let (began, held) = (self.world.taken().len(), self.world.held_back(self.host(from)));
        // Wait again, so that the writes after `began` include some from within the lease.
        self.world.wait_for_holder_writes(from)?;
        self.bring_to(point, from)?;
        self.world.order(1 - from)?;
        self.world.wait_for_writes(1 - from)?;
        if point == Point::Undelivered {
            self.world.network.mend(1)?;
            try_until(LIMIT, || {
                let more = self.world.held_back(self.host(from)) > held;
                if more { Ok(()) } else { Err("its gate has held nothing back".to_owned()) }
            })?;
        }
        let held = self.world.held_back(self.host(from)).saturating_sub(held);
        self.nft.let_go()?;
        sleep(Duration::from_millis(200));
        self.world.network.mend(1)?;
        signal_to(self.pid(from)?, Signal::CONT);
        self.world.wait_for_writes(1 - from)?;
        sleep(Duration::from_millis(300));
        if let Point::Nft(NftCommand::Make, _) = point {
            // An agent that could not close its fence in time does not start. Restart it, as its
            // service manager would.
            self.world.agents[from].take().into_iter().for_each(Process::kill);
            self.world.start_agent(from)?;
        }
        if self.world.shape.agents {
            wait_until_stopped(&self.world, from)?;
        }
        let late = self.judge(&self.world.taken()[began..], from)?;
        Ok((late, held))
    }

    /// Pauses the holder of plane `from` at `point`.
    fn bring_to(&mut self, point: Point, from: usize) -> Result<(), String> {
        let (holder, way) = self.holder(from);
        match point {
            Point::Nft(reported, stop) => {
                self.nft.stop_at(reported, stop, &holder, way)?;
                match reported {
                    NftCommand::Make => {
                        self.world.agents[from].take().into_iter().for_each(Process::kill);
                        self.world.start_agent(from)?;
                    }
                    // A switchover fences the holder, which then issues the close command.
                    NftCommand::Close => self.world.order(1 - from)?,
                    NftCommand::Arm | NftCommand::Grant => {}
                }
                if stop != Stop::Hangs {
                    self.wait_until_paused(from)?;
                }
            }
            Point::After(millis) => {
                self.armed_next(&holder, way)?;
                sleep(Duration::from_millis(millis));
                signal_to(self.pid(from)?, Signal::STOP);
                self.wait_until_paused(from)?;
            }
            Point::Unanswered => {
                self.deafen(from)?;
                self.armed_next(&holder, way)?;
                sleep(Duration::from_millis(30));
                signal_to(self.pid(from)?, Signal::STOP);
                self.wait_until_paused(from)?;
                self.world.network.mend(1)?;
            }
            Point::LateGrant => self.deafen(from)?,
            Point::Undelivered => {
                let (from_here, to) = (Some(self.host(from)), Some(Host::Plane(from)));
                let cut = Cut { from: from_here, to, port: Some(STORE), percent: 100 };
                self.world.network.cut(1, vec![cut])?;
                // Give the gateway's clients time to write.
                sleep(Duration::from_millis(50));
                signal_to(self.pid(from)?, Signal::STOP);
                self.wait_until_paused(from)?;
            }
        }
        Ok(())
    }

    fn deafen(&mut self, from: usize) -> Result<(), String> {
        let to = Some(self.host(from));
        let cut = |node| Cut { from: Some(Host::Node(node)), to, port: Some(API), percent: 100 };
        self.world.network.cut(1, (0..3).map(cut).collect())
    }

    fn wait_until_paused(&self, from: usize) -> Result<(), String> {
        let pid = self.pid(from)?;
        try_until(LIMIT, || if is_stopped(pid) { Ok(()) } else { Err("it goes on".to_owned()) })
    }

    /// Waits until the holder next arms its fence.
    fn armed_next(&self, holder: &str, way: usize) -> Result<(), String> {
        let began = now();
        try_until(LIMIT, || {
            let armed = self.nft.done().into_iter().rev().any(|done| {
                let is_way = done.slot.is_some_and(|slot| slot.0 == way);
                done.told == NftCommand::Arm && done.holder == holder && is_way && done.at > began
            });
            if armed { Ok(()) } else { Err("it does not arm".to_owned()) }
        })
    }

    /// Counts the writes of plane `from` that arrived after its newest lease ended, or after the
    /// first write of the other plane. The lease is taken to begin when the `nft` command that
    /// armed the fence for it completed, which is the latest possible time.
    fn judge(&mut self, taken: &[Write], from: usize) -> Result<usize, String> {
        let (holder, way) = self.holder(from);
        let of_plane = taken.iter().filter(|write| write.plane == PLANES[from]);
        let old: Vec<&Write> = of_plane.filter(|write| self.world.is_of_holder(write)).collect();
        let last = old.last().ok_or("nothing came at all")?.at;
        let began = self.nft.newest_lease(&holder, way, last).ok_or("it held no lease")?;
        let ends = began + u64::try_from(LEASE.as_nanos()).unwrap_or(u64::MAX);
        self.nearest_us = self.nearest_us.min(ends.saturating_sub(last) / 1_000);
        let first = taken.iter().find(|write| write.plane != PLANES[from]).map(|write| write.at);
        let end = ends.min(first.unwrap_or(u64::MAX));
        Ok(old.iter().filter(|write| write.at > end).count())
    }
}
