//! Tests of exclusive groups with three controllers: agents that hold leases, and which of them may
//! run the service when.

mod devices;
mod rounds;
mod troubles;
mod waits;

use biplane_kernel::lease::{
    HeldLease, Holder, HolderAction, Phase, Renewal, RenewalReply, Run, Terms,
};
use biplane_kernel::switchover::{AcceptedLoss, Intervention};
use biplane_model::{HolderName, HostName, PlaneName};

pub(super) use super::settings::{exclusive, ms, secs, terms};
use super::*;

/// Sends an operator's intervention for the last switchover.
pub(super) fn intervene(
    trio: &mut Trio,
    what: Intervention,
    loss: Option<AcceptedLoss>,
) -> Response {
    let ledger = &trio.view(1).ledger;
    let switchover = *ledger.switchovers().keys().next_back().expect("there is one");
    let reason = "to see".to_owned();
    trio.ask_action(2, Action::Intervene { switchover, what, accept_loss: loss, reason })
}

/// A simulated agent. It only does anything when the test calls `turn`.
pub(super) struct Agent {
    pub(super) hold: HeldLease,
    holder: Holder,
    plane: PlaneName,
    /// Whether the agent can start its service when ordered to.
    pub(super) able: bool,
}

impl Agent {
    fn new(name: &str, run: u128, at: &str) -> Self {
        let holder = Holder { name: HolderName::new(name).expect("a good name"), run: Run(run) };
        let hold = HeldLease::new((holder.clone(), group("shop"), plane(at)), terms(), None);
        Self { hold, holder, plane: plane(at), able: true }
    }

    fn register_on(&self, trio: &mut Trio, host: HostName) -> bool {
        self.register_at(trio, (1, host))
    }

    pub(super) fn register(&self, trio: &mut Trio, controller: u64) -> bool {
        let host = if self.plane == plane("east") { "host-1" } else { "host-2" };
        self.register_at(trio, (controller, HostName::new(host).expect("a good name")))
    }

    fn register_at(&self, trio: &mut Trio, (controller, host): (u64, HostName)) -> bool {
        let reply = trio.ask_action(
            controller,
            Action::Register {
                holder: self.holder.clone(),
                host,
                planes: [self.plane.clone()].into(),
                groups: [group("shop")].into(),
                after: BTreeSet::new(),
                gateway: false,
            },
        );
        matches!(&reply, Response::Leases { refused } if refused.is_empty())
    }

    /// Runs one round: checks the lease state, renews, and carries out the resulting orders.
    pub(super) fn turn(&mut self, trio: &mut Trio, controller: u64) {
        let view = trio.view(controller);
        let Some(lease) = view.ledger.tenure(&group("shop")).cloned() else { return };
        if let Some(fence) = lease.fence_standing().filter(|fence| fence.plane == self.plane) {
            self.hold.fence(fence.epoch, fence.index);
        }
        let mine = lease.active().filter(|(at, _)| **at == self.plane).map(|(_, epoch)| epoch);
        let now = trio.now;
        if let Some(renewal) = mine.and_then(|epoch| self.hold.renew(epoch, now)) {
            let reply = trio.ask_action(controller, Action::Renew([renewal].into()));
            if let Response::Renewed(answers) = reply {
                for answer in answers {
                    if let RenewalReply::Granted(echo) = answer {
                        self.hold.granted(&echo, trio.now);
                    }
                }
            }
        }
        while let Some(order) = self.hold.order(trio.now) {
            match order {
                HolderAction::Start { epoch, .. } if self.able => {
                    self.hold.started();
                    let acts = [(group("shop"), (self.plane.clone(), epoch))].into();
                    let holder = self.holder.clone();
                    let unwell = BTreeMap::new();
                    trio.ask_action(
                        controller,
                        Action::Started { processes: BTreeMap::new(), holder, acts, unwell },
                    );
                }
                HolderAction::Start { .. } => break,
                HolderAction::Stop { .. } => self.hold.stopped(),
                HolderAction::Return { fence } => {
                    let fences = [(group("shop"), fence)].into();
                    let holder = self.holder.clone();
                    let after = BTreeSet::new();
                    let resigns = BTreeSet::new();
                    trio.ask_action(controller, Action::Return { holder, fences, after, resigns });
                    self.hold.told(fence);
                }
            }
        }
    }

    /// Reports, belatedly, that the service has started.
    pub(super) fn acts_at_last(&mut self, trio: &mut Trio) {
        self.able = true;
        self.hold.started();
        let view = trio.view(2);
        let lease = view.ledger.tenure(&group("shop")).expect("it is exclusive");
        let (_, epoch) = lease.active().expect("its plane may act");
        let acts = [(group("shop"), (self.plane.clone(), epoch))].into();
        let holder = self.holder.clone();
        let unwell = BTreeMap::new();
        trio.ask_action(2, Action::Started { processes: BTreeMap::new(), holder, acts, unwell });
    }

    pub(super) fn acts(&self, now: Moment) -> bool {
        self.hold.right(now).is_some()
    }
}

/// Returns three controllers that see both planes up, and an agent on each plane. The one on east
/// is active.
pub(super) fn with_agents(mode: Mode, terms: Terms) -> (Trio, Agent, Agent) {
    with_agents_of(exclusive(mode, terms), terms)
}

pub(super) fn with_agents_of(cluster: Cluster, terms: Terms) -> (Trio, Agent, Agent) {
    agents_of(Trio::of(cluster), terms)
}

fn agents_of(mut trio: Trio, terms: Terms) -> (Trio, Agent, Agent) {
    trio.run_until("the configuration", Trio::configured);
    trio.run(secs(2));
    let mut east = Agent::new("agent-e", 1, "east");
    let mut west = Agent::new("agent-w", 2, "west");
    for agent in [&mut east, &mut west] {
        agent.hold.set_terms(terms);
        assert!(agent.register(&mut trio, 1));
    }
    east.turn(&mut trio, 2);
    west.turn(&mut trio, 2);
    assert!(east.acts(trio.now) && !west.acts(trio.now));
    (trio, east, west)
}

pub(super) fn start_switch(trio: &mut Trio, to: &str, kind: SwitchKind) {
    let reply = trio.ask(1, switch("shop", Some(to), kind));
    assert!(matches!(reply, Response::Accepted { .. }), "{reply:?}");
}

/// Returns whether the last switchover has taken this step on any controller.
pub(super) fn has_taken_step(trio: &Trio, step: &str) -> bool {
    trio.nodes.values().any(|node| {
        let last = node.controller.ledger().switchovers().values().next_back();
        last.is_some_and(|last| last.steps.iter().any(|taken| taken.step == step))
    })
}

/// Runs the agents until the last switchover has taken `step`, and returns the elapsed time.
/// Asserts that two are never active at once.
pub(super) fn run_until_step(trio: &mut Trio, agents: &mut [&mut Agent], step: &str) -> Duration {
    let began = trio.now;
    while !has_taken_step(trio, step) {
        assert!(trio.now.since(began) < secs(60), "{step}\n{}", trio.trace.join("\n"));
        trio.run(ms(20));
        for agent in agents.iter_mut() {
            agent.turn(trio, 2);
        }
        let acting = agents.iter().filter(|agent| agent.acts(trio.now)).count();
        assert!(acting <= 1, "both act");
    }
    trio.now.since(began)
}

#[test]
fn status_reports_healthy_plane_without_active_agent() {
    let mut trio = Trio::of(exclusive(Mode::Ask, terms()));
    trio.run_until("the configuration", Trio::configured);
    trio.run(secs(2));
    let because = |trio: &Trio| {
        let status = trio.view(1).status(trio.now);
        assert_eq!(status.groups[0].decision, "stay");
        status.groups[0].because.clone()
    };
    let output = because(&trio);
    assert!(
        output.starts_with("shop may run on east, but no agent is registered there; start"),
        "{output}"
    );
    let mut east = Agent::new("agent-e", 1, "east");
    east.hold.set_terms(terms());
    east.able = false;
    assert!(east.register(&mut trio, 1));
    east.turn(&mut trio, 2);
    let output = because(&trio);
    assert!(
        output.starts_with("shop may run on east, but no agent there has reported"),
        "{output}"
    );
    east.acts_at_last(&mut trio);
    assert_eq!(because(&trio), "the active plane is healthy");
}

#[test]
fn planned_switch_waits_only_for_active_agents_confirmation() {
    let (mut trio, mut east, mut west) = with_agents(Mode::Ask, terms());
    start_switch(&mut trio, "west", SwitchKind::Planned);
    let took = run_until_step(&mut trio, &mut [&mut east, &mut west], "verified");
    assert!(took < secs(1), "{took:?}");
    assert!(west.acts(trio.now) && !east.acts(trio.now) && trio.all_on("west"));
    let record = trio.view(1).switchovers().next().expect("there is one");
    let steps: Vec<&str> = record.steps.iter().map(|step| step.step.as_str()).collect();
    for step in ["fencing", "fenced", "routed", "verified"] {
        assert!(steps.contains(&step), "{steps:?}");
    }
    // Switch back. The old holder must register again, because it gave up its registration.
    assert!(east.register(&mut trio, 1));
    start_switch(&mut trio, "east", SwitchKind::Planned);
    run_until_step(&mut trio, &mut [&mut east, &mut west], "verified");
    assert!(east.acts(trio.now) && trio.all_on("east"));
}

#[test]
fn silent_holder_is_awaited_exactly_until_lease_expires() {
    let (mut trio, mut east, mut west) = with_agents(Mode::Auto, terms());
    for _ in 0..10 {
        east.turn(&mut trio, 2);
        trio.run(ms(400));
    }
    // The leader must learn of a grant that a follower gives.
    let follower = trio.leader().unwrap().0 % 3 + 1;
    let sent = trio.now;
    east.turn(&mut trio, follower);
    trio.set_plane("east", false);
    // The east agent gets no more turns, as if cut off, and must rely on its own clock.
    trio.run_until("the fence", |t| has_taken_step(t, "fencing"));
    assert!(trio.now.since(sent) >= terms().act_for(), "until then, it might have come back");
    run_until_step(&mut trio, &mut [&mut west], "fenced");
    let took = trio.now.since(sent);
    assert!(took >= terms().wait() && took < terms().wait() + ms(500), "{took:?}");
    assert!(trio.now.since(sent) > secs(5) && east.hold.right(trio.now).is_none());
    assert!(matches!(east.hold.order(trio.now), Some(HolderAction::Stop { .. })));
    run_until_step(&mut trio, &mut [&mut west], "verified");
    assert!(west.acts(trio.now) && trio.all_on("west"));
}

#[test]
fn agent_that_renewed_just_before_the_fence_gets_the_whole_wait_to_report_a_failed_stop() {
    let (mut trio, mut east, mut west) = with_agents(Mode::Ask, terms());
    east.turn(&mut trio, 2);
    trio.run(terms().renew);
    start_switch(&mut trio, "west", SwitchKind::Forced);
    trio.run_until("the fence", |t| has_taken_step(t, "fencing"));
    let fenced = trio.now;
    run_until_step(&mut trio, &mut [&mut west], "fenced");
    assert!(trio.now.since(fenced) + ms(50) >= terms().wait(), "{:?}", trio.now.since(fenced));
}

#[test]
fn lease_wait_survives_leader_death_but_restarts_after_full_restart() {
    for all in [false, true] {
        let (mut trio, _east, mut west) = with_agents(Mode::Ask, terms());
        start_switch(&mut trio, "west", SwitchKind::Forced);
        trio.run_until("the fence", |t| has_taken_step(t, "fencing"));
        let fenced = trio.now;
        trio.run(secs(3));
        let leader = trio.leader().expect("a leader");
        let dead: Vec<MemberId> = if all { [1, 2, 3].map(MemberId).to_vec() } else { vec![leader] };
        for controller in &dead {
            trio.kill(*controller);
        }
        if all {
            dead.iter().for_each(|controller| trio.restart(*controller));
        }
        let from = if all { trio.now } else { fenced };
        trio.run_until("a leader", |t| t.leader().is_some());
        let alive = trio.nodes.keys().next().expect("somebody lives").0;
        let started = trio.now;
        while !has_taken_step(&trio, "fenced") {
            assert!(trio.now.since(started) < secs(20), "{}", trio.trace.join("\n"));
            trio.run(ms(20));
        }
        let waited = trio.now.since(from);
        // Allow for the granularity of the test's clock steps.
        assert!(waited + ms(50) >= terms().wait(), "{waited:?}, all: {all}");
        assert!(waited < terms().wait() + secs(2), "{waited:?}, all: {all}");
        west.turn(&mut trio, alive);
        assert!(west.acts(trio.now));
    }
}

#[test]
fn with_keep_elapsed_time_never_opens_other_plane() {
    let kept = Terms { keep: true, ..terms() };
    let (mut trio, mut east, mut west) = with_agents(Mode::Ask, kept);
    trio.set_plane("east", false);
    start_switch(&mut trio, "west", SwitchKind::Forced);
    trio.run(secs(30));
    assert_eq!(trio.last_state(), "fencing");
    assert!(east.acts(trio.now), "it has heard nothing");
    run_until_step(&mut trio, &mut [&mut east, &mut west], "verified");
    assert!(west.acts(trio.now) && !east.acts(trio.now));
}

#[test]
fn target_failure_during_fencing_reopens_source_at_new_epoch() {
    let (mut trio, mut east, _west) = with_agents(Mode::Ask, terms());
    start_switch(&mut trio, "west", SwitchKind::Planned);
    trio.run_until("the fence", |t| has_taken_step(t, "fencing"));
    trio.set_plane("west", false);
    trio.run_until("the way back", |t| t.last_state() == "undone");
    assert!(trio.all_on("east"));
    let route = trio.view(1).routes[&group("shop")].clone();
    assert_eq!(route.epoch.counter, 2);
    east.turn(&mut trio, 2);
    assert!(!east.acts(trio.now), "its seat was waited for and is gone");
    assert!(matches!(east.hold.phase(), Phase::Stopped {} | Phase::Stopping { .. }));
    assert!(east.register(&mut trio, 1));
    run_until_step(&mut trio, &mut [&mut east], "undone");
    east.turn(&mut trio, 2);
    assert!(east.acts(trio.now));
}

#[test]
fn switch_is_stuck_if_target_agents_never_start() {
    let (mut trio, mut east, mut west) = with_agents(Mode::Ask, terms());
    west.able = false;
    start_switch(&mut trio, "west", SwitchKind::Planned);
    run_until_step(&mut trio, &mut [&mut east, &mut west], "stuck");
    assert!(trio.all_on("east"));
    let record = trio.view(1).switchovers().next().expect("there is one");
    assert!(record.outcome.contains("hooks of their agents"), "{}", record.outcome);
    // Switch again by hand. The plane that could have been active is fenced first.
    west.able = true;
    west.hold.started();
    assert!(west.acts(trio.now));
    start_switch(&mut trio, "west", SwitchKind::Forced);
    run_until_step(&mut trio, &mut [&mut east, &mut west], "fenced");
    assert!(!west.acts(trio.now));
    assert!(west.register(&mut trio, 1));
    run_until_step(&mut trio, &mut [&mut east, &mut west], "verified");
    trio.run_until("the route on west everywhere", |t| t.all_on("west"));
    west.turn(&mut trio, 2);
    assert!(west.acts(trio.now));
}

#[test]
fn target_without_holders_gets_no_route_and_source_can_reopen() {
    let (mut trio, mut east, west) = with_agents(Mode::Ask, terms());
    let name = west.holder.name;
    trio.ask_action(3, Action::RemoveHolder { name, reason: String::new() });
    trio.run(secs(7));
    start_switch(&mut trio, "west", SwitchKind::Planned);
    run_until_step(&mut trio, &mut [&mut east], "stuck");
    let record = trio.view(1).switchovers().next().expect("there is one");
    assert!(record.outcome.contains("no agent is registered there"), "{}", record.outcome);
    assert!(trio.all_on("east") && !east.acts(trio.now));
    assert!(east.register(&mut trio, 1));
    let reply = trio.ask(1, switch("shop", Some("east"), SwitchKind::Planned));
    assert!(matches!(reply, Response::Refused(_)), "{reply:?}");
    start_switch(&mut trio, "east", SwitchKind::Forced);
    run_until_step(&mut trio, &mut [&mut east], "verified");
    assert!(trio.all_on("east"));
    east.turn(&mut trio, 2);
    assert!(east.acts(trio.now));
}

#[test]
fn removed_holder_is_waited_out_and_then_forgotten() {
    let (mut trio, mut east, mut west) = with_agents(Mode::Ask, terms());
    let name = east.holder.name.clone();
    let reply = trio.ask_action(3, Action::RemoveHolder { name, reason: String::new() });
    assert!(matches!(reply, Response::Done), "{reply:?}");
    let holders = |trio: &Trio| {
        trio.view(1).ledger.tenure(&group("shop")).expect("it is exclusive").seats().len()
    };
    trio.run(secs(4));
    assert_eq!(holders(&trio), 2);
    east.turn(&mut trio, 2);
    trio.run(secs(3));
    assert_eq!(holders(&trio), 1, "{}", trio.trace.join("\n"));
    assert!(east.hold.right(trio.now).is_none());
    // With no registered holder to confirm a stop, only the lease time proves it.
    start_switch(&mut trio, "west", SwitchKind::Forced);
    let took = run_until_step(&mut trio, &mut [&mut west], "verified");
    assert!(took >= terms().wait(), "{took:?}");
}

#[test]
fn holder_request_with_too_many_groups_or_runs_is_refused() {
    let (mut trio, east, _west) = with_agents(Mode::Ask, terms());
    let most = biplane_kernel::lease::limits::GROUPS_TOGETHER;
    for (count, taken) in [(most, true), (most + 1, false)] {
        let fences = (0..count).map(|n| (group(&format!("g{n}")), 1)).collect();
        let holder = east.holder.clone();
        let after = BTreeSet::new();
        let resigns = BTreeSet::new();
        let reply = trio.ask_action(2, Action::Return { holder, fences, after, resigns });
        assert_eq!(matches!(reply, Response::Leases { .. }), taken, "{count}");
        // Groups from which the holder unregisters (resigns) count towards the same limit.
        let holder = east.holder.clone();
        let fences = [(group("shop"), 1)].into();
        let after = BTreeSet::new();
        let resigns = (1..count).map(|n| group(&format!("g{n}"))).collect();
        let reply = trio.ask_action(2, Action::Return { holder, fences, after, resigns });
        assert_eq!(matches!(reply, Response::Leases { .. }), taken, "{count}");
    }
    let most = biplane_kernel::lease::limits::RUNS_TOGETHER;
    for (count, taken) in [(most, true), (most + 1, false)] {
        let after = (0..count as u128).map(Run).collect();
        let holder = east.holder.clone();
        let fences = BTreeMap::new();
        let resigns = BTreeSet::new();
        let reply = trio.ask_action(2, Action::Return { holder, fences, after, resigns });
        assert_eq!(matches!(reply, Response::Leases { .. }), taken, "{count}");
    }
}
