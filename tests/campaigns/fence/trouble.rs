//! The faults (troubles) of a round. Each is injected, the group is switched to the other plane
//! while it lasts, and then the fault is ended.
//!
//! A round is one run of the fencing suite, on a fresh cluster. The store is the test server that
//! the active plane writes to. In gateway rounds, gateways hold the leases instead of agents.

use std::thread::sleep;
use std::time::{Duration, Instant};

use biplane_harness::cluster::PLANES;
use biplane_harness::network::Host;
use biplane_harness::process::{Process, own_program, signal_to};
use biplane_harness::wait::try_until;
use rustix::process::Signal;

use super::cuts::cuts;
use super::files::GATEWAYS;
use super::lifecycle;
use super::round::{LEASE, MARGIN};
use super::world::{GATEWAY_CLOCK, LIMIT, World};

/// The injected clock drift, which equals the bound in the cluster file.
pub(crate) const DRIFT_PPM: i64 = 20_000;

/// A fault. "The holder" is the agent of the active plane, or the first gateway.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Trouble {
    /// No fault, only the switchover.
    None,
    /// Pauses the holder with SIGSTOP until the other plane writes.
    StopHolder,
    /// Kills the holder, and restarts it once the other plane writes.
    KillHolder,
    /// Drops all packets between the holder and the controllers.
    CutHolder,
    /// Drops the packets from the controllers to the holder.
    DeafHolder,
    /// Drops the packets from the holder to the controllers.
    MuteHolder,
    /// Drops half of the packets between the holder and the controllers.
    LossyHolder,
    /// Pauses the agent and its service for longer than the lease.
    StopPlane,
    /// Kills all processes of the active plane.
    KillPlane,
    /// Kills the service but not its agent.
    KillService,
    /// Pauses the leader with SIGSTOP for longer than the lease.
    StopLeader,
    /// Kills the leader.
    KillLeader,
    /// Kills a follower.
    KillFollower,
    /// Kills all controllers at once and restarts them during the holder's lease, which they then
    /// know only from the log.
    KillControllers,
    /// Like `KillControllers`, but the holder receives nothing from them afterwards. They must wait
    /// out a lease that none of the new processes granted.
    KillControllersDeafHolder,
    /// Drops all packets to and from the leader.
    IsolateLeader,
    /// Drops member traffic from the followers to the leader.
    CutMembers,
    /// Drops member traffic from the leader to the followers.
    DeafMembers,
    /// Blocks the leader's API, for holders and operators alike.
    CutApi,
    /// Blocks the leader's health checks of both planes.
    BlindLeader,
    /// Blocks all controllers' health checks of both planes.
    CutProbes,
    /// Drops all packets between the holder's host and the store.
    CutStore,
    /// Drops the packets from the store to the holder's host.
    DeafToStore,
    /// Slows the holder's clock and speeds up the leader's as far as the drift bound allows, and
    /// partitions the holder.
    WrongClocks,
    /// Kills the leader and the holder together.
    KillBoth,
    /// Destroys the leader's disk and partitions the holder. The replacement controller is promoted
    /// during the wait for the lease to end.
    ReplaceLeader,
    /// Pauses the holder and destroys all controllers' disks. They are restored from a backup that
    /// lacks the latest switchovers, with the route on the other plane.
    Restore,
}

impl Trouble {
    /// The faults that apply to every round.
    const OF_ALL: [Self; 22] = [
        Self::None,
        Self::StopHolder,
        Self::KillHolder,
        Self::CutHolder,
        Self::DeafHolder,
        Self::MuteHolder,
        Self::LossyHolder,
        Self::StopLeader,
        Self::KillLeader,
        Self::KillFollower,
        Self::KillControllers,
        Self::KillControllersDeafHolder,
        Self::IsolateLeader,
        Self::CutMembers,
        Self::DeafMembers,
        Self::CutApi,
        Self::BlindLeader,
        Self::CutProbes,
        Self::CutStore,
        Self::DeafToStore,
        Self::WrongClocks,
        Self::KillBoth,
    ];
    /// The faults that affect an agent's service. They do not apply to gateway rounds, where the
    /// service runs on both planes.
    const OF_AGENTS: [Self; 3] = [Self::StopPlane, Self::KillPlane, Self::KillService];

    /// Returns the faults for a round with agents, or with gateways only.
    pub(crate) fn all(agents: bool) -> Vec<Self> {
        let of_agents = if agents { &Self::OF_AGENTS[..] } else { &[] };
        [&Self::OF_ALL, of_agents].concat()
    }

    /// Returns whether the fault pauses a process, which must stay paused for longer than the
    /// leases that it holds or granted.
    const fn stops(self) -> bool {
        matches!(self, Self::StopHolder | Self::StopPlane | Self::StopLeader | Self::Restore)
    }
}

const CUT: usize = 1;

/// The state before a fault, which is needed to undo it.
pub(crate) struct FaultTargets {
    /// The active plane.
    pub(crate) from: usize,
    pub(crate) leader: usize,
}

/// Injects a fault, switches the group, waits until the other plane writes, and ends the fault.
/// Returns once the old plane has stopped.
pub(crate) fn strike(world: &mut World, trouble: Trouble) -> Result<(), String> {
    let from = world.active()?;
    world.wait_for_holder_writes(from)?;
    let struck = FaultTargets { from, leader: world.leader()? };
    let reported = |what: &str| format!("{trouble:?} from {}, {what}", PLANES[from]);
    let known = world.taken().len();
    begin(world, trouble, &struck).map_err(|why| reported(&why))?;
    let begun = Instant::now();
    let ordered = match trouble {
        Trouble::Restore => lifecycle::reopen(world, 1 - from, known),
        Trouble::ReplaceLeader => {
            world.order(1 - from).and_then(|()| lifecycle::promote(world, struck.leader))
        }
        _ => world.order(1 - from),
    };
    ordered.map_err(|why| reported(&why))?;
    world.wait_for_writes(1 - from).map_err(|why| reported(&why))?;
    if trouble.stops() {
        // The other plane may have started long before the lease would end, because a reachable
        // holder reports that it has stopped.
        sleep((LEASE + MARGIN).saturating_sub(begun.elapsed()));
    }
    // Give delayed writes time to arrive.
    sleep(Duration::from_millis(100));
    end(world, trouble, &struck).map_err(|why| reported(&why))?;
    sleep(Duration::from_millis(400));
    wait_until_stopped(world, from).map_err(|why| reported(&why))
}

fn signal_holder(world: &World, struck: &FaultTargets, signal: Signal) {
    match &world.gateway {
        Some(gateway) => gateway.signal(signal),
        None => world.signal_agent(struck.from, signal),
    }
}

fn kill_holder(world: &mut World, struck: &FaultTargets) {
    let process =
        if world.shape.gateway { world.gateway.take() } else { world.agents[struck.from].take() };
    if let Some(process) = process {
        process.kill();
    }
}

fn begin(world: &mut World, trouble: Trouble, struck: &FaultTargets) -> Result<(), String> {
    let (from, leader) = (struck.from, struck.leader);
    match trouble {
        Trouble::StopHolder => signal_holder(world, struck, Signal::STOP),
        Trouble::StopPlane => {
            world.signal_agent(from, Signal::STOP);
            world.writer(from).into_iter().for_each(|pid| signal_to(pid, Signal::STOP));
        }
        Trouble::KillPlane => {
            kill_holder(world, struck);
            kill_service(world, from);
        }
        Trouble::StopLeader => {
            world.nodes[leader].iter().for_each(|node| node.signal(Signal::STOP));
        }
        Trouble::KillLeader | Trouble::KillBoth => {
            world.nodes[leader].take().into_iter().for_each(Process::kill);
        }
        Trouble::KillFollower => {
            world.nodes[(leader + 1) % 3].take().into_iter().for_each(Process::kill);
        }
        Trouble::KillService => kill_service(world, from),
        Trouble::ReplaceLeader => {
            lifecycle::admit(world, leader)?;
            // The holder's lease may have ended during the election.
            world.wait_for_holder_writes(from)?;
        }
        Trouble::Restore => {
            signal_holder(world, struck, Signal::STOP);
            lifecycle::restore(world, 1 - from)?;
        }
        Trouble::WrongClocks => {
            let (holder, _) = holder_clock(world, from);
            world.preloads[holder].drift(-DRIFT_PPM)?;
            world.preloads[leader].drift(DRIFT_PPM)?;
            world.preloads[holder].wall(3_600_000)?;
            are_shifted(world, from, leader)?;
        }
        _ => {}
    }
    if matches!(trouble, Trouble::KillHolder | Trouble::KillBoth) {
        kill_holder(world, struck);
    }
    let cuts = cuts(world, trouble, struck);
    if !cuts.is_empty() {
        world.network.cut(CUT, cuts)?;
    }
    if matches!(trouble, Trouble::KillControllers | Trouble::KillControllersDeafHolder) {
        // Signal all controllers before waiting for the first to exit.
        world.nodes.iter().flatten().for_each(|node| node.signal(Signal::KILL));
        world.nodes.iter_mut().filter_map(Option::take).for_each(Process::kill);
        (0..3).try_for_each(|node| world.start_node(node))?;
    }
    Ok(())
}

/// Kills a plane's writer and its health-check responder.
fn kill_service(world: &mut World, plane: usize) {
    world.writer(plane).into_iter().for_each(|pid| signal_to(pid, Signal::KILL));
    world.answers[plane].take().into_iter().for_each(Process::kill);
}

/// Returns the holder's index in `preloads`, the controls of the processes' clocks, and its host.
fn holder_clock(world: &World, from: usize) -> (usize, Host) {
    if world.shape.gateway { (GATEWAY_CLOCK, GATEWAYS[0]) } else { (3 + from, Host::Plane(from)) }
}

/// Checks that the holder's and the leader's clocks drift as intended, and that the holder's wall
/// clock is an hour ahead.
fn are_shifted(world: &World, from: usize, leader: usize) -> Result<(), String> {
    let (holder, place) = holder_clock(world, from);
    let ahead = |which: usize| world.preloads[which].ahead();
    let (before, began) = ([holder, leader].map(ahead), Instant::now());
    sleep(Duration::from_millis(700));
    let passed = i64::try_from(began.elapsed().as_micros()).unwrap_or(i64::MAX);
    for (place, (which, ppm)) in [(holder, -DRIFT_PPM), (leader, DRIFT_PPM)].into_iter().enumerate()
    {
        let wrong = (ahead(which) - before[place]) * 1_000 / passed;
        // The tolerance is wide because a process reads its clock only every few milliseconds, so
        // the last reading is slightly stale.
        if (wrong - ppm).abs() > DRIFT_PPM / 5 {
            return Err(format!(
                "a process goes by a clock that is {wrong} millionths wrong, and not {ppm}"
            ));
        }
    }
    for (which, host, ppm) in [(holder, place, -DRIFT_PPM), (leader, Host::Node(leader), DRIFT_PPM)]
    {
        let mut command = world.preloads[which].command(host, true);
        let ended = command.arg(own_program()).args(["clock", "300"]).output();
        let ended = ended.map_err(|error| error.to_string())?;
        let output = String::from_utf8_lossy(&ended.stdout).into_owned();
        let numbers: Vec<i128> = output.split_whitespace().filter_map(|n| n.parse().ok()).collect();
        let [went, passed, wall] = numbers[..] else {
            return Err(format!("a clock said {output}"));
        };
        let wrong = (went - passed) * 1_000_000 / passed;
        if (wrong - i128::from(ppm)).abs() > i128::from(DRIFT_PPM) / 10 {
            return Err(format!("a clock runs {wrong} millionths wrong, and not {ppm}"));
        }
        let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
        let real = since.map_or(0, |since| i128::try_from(since.as_nanos()).unwrap_or(0));
        let ahead_s = (wall - real) / 1_000_000_000;
        if ppm < 0 && (ahead_s - 3_600).abs() > 2 {
            return Err(format!("a wall clock is {ahead_s} s ahead, and not 3600"));
        }
    }
    Ok(())
}

fn end(world: &mut World, trouble: Trouble, struck: &FaultTargets) -> Result<(), String> {
    let (from, leader) = (struck.from, struck.leader);
    match trouble {
        Trouble::StopHolder | Trouble::Restore => signal_holder(world, struck, Signal::CONT),
        Trouble::StopPlane => {
            // Resume the writer before the agent that would stop it.
            world.writer(from).into_iter().for_each(|pid| signal_to(pid, Signal::CONT));
            sleep(Duration::from_millis(50));
            world.signal_agent(from, Signal::CONT);
        }
        Trouble::StopLeader => {
            world.nodes[leader].iter().for_each(|node| node.signal(Signal::CONT));
        }
        Trouble::WrongClocks => {
            let (holder, _) = holder_clock(world, from);
            world.preloads[holder].drift(0)?;
            world.preloads[leader].drift(0)?;
            world.preloads[holder].wall(0)?;
        }
        _ => {}
    }
    world.network.mend(CUT)?;
    for node in 0..3 {
        if world.nodes[node].is_none() {
            world.start_node(node)?;
        }
    }
    if world.answers[from].is_none() {
        world.start_answers(from)?;
    }
    if world.shape.gateway && world.gateway.is_none() {
        world.start_gateway()?;
    }
    if world.shape.agents && world.agents[from].is_none() {
        world.start_agent(from)?;
    }
    Ok(())
}

/// Waits until the old plane's writer is gone and its agent reports `stopped`.
pub(crate) fn wait_until_stopped(world: &World, from: usize) -> Result<(), String> {
    if !world.shape.agents {
        return Ok(());
    }
    try_until(LIMIT, || {
        let status = world.agent_status(from)?;
        let phase = &status["groups"][0]["phase"];
        let gone = world.writer(from).is_none();
        if phase == "stopped" && gone { Ok(()) } else { Err(format!("its agent is {phase}")) }
    })
}
