//! What befalls a round: each trouble begins, the group is ordered to the other plane while it lasts, and it ends.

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

/// Millionths by which a clock is made to run wrong: the bound that the cluster file names.
pub(crate) const DRIFT_PPM: i64 = 20_000;

/// A trouble.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Trouble {
    /// A switch, and nothing else.
    None,
    /// SIGSTOP of who holds the lease on the active plane, until the other plane is written by.
    StopHolder,
    /// SIGKILL of it; another is started when the other plane is written by.
    KillHolder,
    /// The holder reaches no controller.
    CutHolder,
    /// It hears nothing of them.
    DeafHolder,
    /// No controller hears it, and it hears them.
    MuteHolder,
    /// Half of its packets are lost.
    LossyHolder,
    /// The agent and what it watches stand still for longer than the lease.
    StopPlane,
    /// All of the active plane dies.
    KillPlane,
    /// The service dies; its agent lives.
    KillService,
    /// SIGSTOP of the leader for longer than the lease.
    StopLeader,
    /// SIGKILL of the leader.
    KillLeader,
    /// SIGKILL of another controller.
    KillFollower,
    /// SIGKILL of all controllers at once; they are started again while the holder's lease lasts, and know of it by the log alone.
    KillControllers,
    /// The same, and the holder does not hear them afterwards: they wait for a lease that none of them has granted.
    KillControllersDeafHolder,
    /// The leader reaches nobody.
    IsolateLeader,
    /// Members do not reach the leader.
    CutMembers,
    /// Members do not hear the leader, which hears them.
    DeafMembers,
    /// Nobody reaches the API of the leader, neither holders nor people.
    CutApi,
    /// The leader alone reaches nothing of what it checks.
    BlindLeader,
    /// No controller reaches what it checks, on either plane.
    CutProbes,
    /// The active plane does not reach the store.
    CutStore,
    /// The store's packets do not reach the active plane.
    DeafToStore,
    /// The holder's clock is as slow and the leader's as fast as the bound allows, and the holder is cut off.
    WrongClocks,
    /// Leader and holder die together.
    KillBoth,
    /// The leader loses its disk, and the holder is cut off. The new controller gets its vote while the lease is waited for.
    ReplaceLeader,
    /// The holder stands still, and all controllers lose their disks. They are restored from a backup that lacks the last
    /// switches, with the route on the other plane.
    Restore,
}

impl Trouble {
    /// Those of any round.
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
    /// Those that befall what an agent watches: behind gateways it stands on both planes.
    const OF_AGENTS: [Self; 3] = [Self::StopPlane, Self::KillPlane, Self::KillService];

    /// What may befall a round with agents, or with gateways alone.
    pub(crate) fn all(agents: bool) -> Vec<Self> {
        let of_agents = if agents { &Self::OF_AGENTS[..] } else { &[] };
        [&Self::OF_ALL, of_agents].concat()
    }

    /// Whether somebody is stopped by it, who is to stand still for longer than his lease, or than those he granted.
    const fn stops(self) -> bool {
        matches!(self, Self::StopHolder | Self::StopPlane | Self::StopLeader | Self::Restore)
    }
}

const CUT: usize = 1;

/// What a trouble did, to be taken back.
pub(crate) struct Struck {
    /// The plane that acts.
    pub(crate) from: usize,
    pub(crate) leader: usize,
}

/// Carries a trouble out, and waits until the other plane is written by and all is well again.
pub(crate) fn strike(world: &mut World, trouble: Trouble) -> Result<(), String> {
    let from = world.active()?;
    world.is_held(from)?;
    let struck = Struck { from, leader: world.leader()? };
    let told = |what: &str| format!("{trouble:?} from {}, {what}", PLANES[from]);
    let known = world.taken().len();
    begin(world, trouble, &struck).map_err(|why| told(&why))?;
    let begun = Instant::now();
    let ordered = match trouble {
        Trouble::Restore => lifecycle::reopen(world, 1 - from, known),
        Trouble::ReplaceLeader => {
            world.order(1 - from).and_then(|()| lifecycle::promote(world, struck.leader))
        }
        _ => world.order(1 - from),
    };
    ordered.map_err(|why| told(&why))?;
    world.is_written_by(1 - from).map_err(|why| told(&why))?;
    if trouble.stops() {
        // The other plane may have been opened long before: a holder that is heard says that it has stopped.
        sleep((LEASE + MARGIN).saturating_sub(begun.elapsed()));
    }
    // Whoever was held back has the time to come late.
    sleep(Duration::from_millis(100));
    end(world, trouble, &struck).map_err(|why| told(&why))?;
    sleep(Duration::from_millis(400));
    is_quiet(world, from).map_err(|why| told(&why))
}

fn signal_holder(world: &World, struck: &Struck, signal: Signal) {
    match &world.gateway {
        Some(gateway) => gateway.signal(signal),
        None => world.signal_agent(struck.from, signal),
    }
}

fn kill_holder(world: &mut World, struck: &Struck) {
    let process =
        if world.shape.gateway { world.gateway.take() } else { world.agents[struck.from].take() };
    if let Some(process) = process {
        process.kill();
    }
}

fn begin(world: &mut World, trouble: Trouble, struck: &Struck) -> Result<(), String> {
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
            // Its lease may have ended during the election.
            world.is_held(from)?;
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
        // All of them, before the first is waited for.
        world.nodes.iter().flatten().for_each(|node| node.signal(Signal::KILL));
        world.nodes.iter_mut().filter_map(Option::take).for_each(Process::kill);
        (0..3).try_for_each(|node| world.start_node(node))?;
    }
    Ok(())
}

/// What writes, and what answers checks.
fn kill_service(world: &mut World, plane: usize) {
    world.writer(plane).into_iter().for_each(|pid| signal_to(pid, Signal::KILL));
    world.answers[plane].take().into_iter().for_each(Process::kill);
}

/// Which preload has the clocks of who holds the lease, and where it runs.
fn holder_clock(world: &World, from: usize) -> (usize, Host) {
    if world.shape.gateway { (GATEWAY_CLOCK, GATEWAYS[0]) } else { (3 + from, Host::Plane(from)) }
}

/// The clocks that the holder and a node themselves go by are as wrong as they were to be, and so is the holder's wall clock.
fn are_shifted(world: &World, from: usize, leader: usize) -> Result<(), String> {
    let (holder, place) = holder_clock(world, from);
    let ahead = |which: usize| world.preloads[which].ahead();
    let (before, began) = ([holder, leader].map(ahead), Instant::now());
    sleep(Duration::from_millis(700));
    let passed = i64::try_from(began.elapsed().as_micros()).unwrap_or(i64::MAX);
    for (place, (which, ppm)) in [(holder, -DRIFT_PPM), (leader, DRIFT_PPM)].into_iter().enumerate()
    {
        let wrong = (ahead(which) - before[place]) * 1_000 / passed;
        // A process reads its clock every few milliseconds: what it was shown last is not of this very moment.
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
        let said = String::from_utf8_lossy(&ended.stdout).into_owned();
        let numbers: Vec<i128> = said.split_whitespace().filter_map(|n| n.parse().ok()).collect();
        let [went, passed, wall] = numbers[..] else { return Err(format!("a clock said {said}")) };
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

fn end(world: &mut World, trouble: Trouble, struck: &Struck) -> Result<(), String> {
    let (from, leader) = (struck.from, struck.leader);
    match trouble {
        Trouble::StopHolder | Trouble::Restore => signal_holder(world, struck, Signal::CONT),
        Trouble::StopPlane => {
            // What wrote goes on first.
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

/// Nothing of the old plane runs any more, and its agent stands by.
pub(crate) fn is_quiet(world: &World, from: usize) -> Result<(), String> {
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
