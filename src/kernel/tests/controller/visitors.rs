//! Tests of standalone observers. With three controllers and two observers, a majority is three of
//! five.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use biplane_kernel::ledger::{
    Command, Evidence, Move, Observer as Configured, RequestKey, SwitchCommand,
};
use biplane_kernel::policy::Mode;
use biplane_kernel::switchover::Kind;
use biplane_model::{HealthState, Incarnation, MemberName, ServiceName, SiteName};
use bytes::Bytes;

use super::settings::cluster;
use super::*;

pub(super) const ONE: MemberId = MemberId(101);
const TWO: MemberId = MemberId(102);

/// The standalone observers and their pending inputs.
#[derive(Default)]
pub(super) struct StandaloneObservers {
    machines: BTreeMap<MemberId, (Observer, Moment)>,
    told: VecDeque<(MemberId, ObserverInput)>,
    /// Observers that neither run nor receive anything.
    asleep: BTreeSet<MemberId>,
    /// The random state for network faults. If set, frames to and from observers are lost,
    /// duplicated and reordered.
    chaos: Option<u64>,
    left: Vec<String>,
}

impl StandaloneObservers {
    pub(super) fn wake(&self) -> Moment {
        let awake = self.machines.iter().filter(|(id, _)| !self.asleep.contains(id));
        awake.map(|(_, (_, wake))| *wake).min().unwrap_or(Moment::NEVER)
    }

    /// Queues a frame if it is for a standalone observer. Returns whether it was for one.
    pub(super) fn takes(&mut self, from: MemberId, to: MemberId, frame: &Bytes) -> bool {
        if !self.machines.contains_key(&to) {
            return to.0 > 100;
        }
        for _ in 0..self.copies() {
            let place = self.draw(self.told.len() + 1);
            let reported = ObserverInput::Told { from, frame: frame.clone() };
            self.told.insert(place, (to, reported));
        }
        true
    }

    /// Returns how many copies of a frame arrive.
    fn copies(&mut self) -> usize {
        if self.chaos.is_none() {
            return 1;
        }
        match self.draw(10) {
            0..3 => 0,
            3..5 => 2,
            _ => 1,
        }
    }

    /// Returns a random number below `end` if `chaos` is set, and otherwise `end - 1`.
    fn draw(&mut self, end: usize) -> usize {
        let Some(state) = &mut self.chaos else { return end - 1 };
        *state =
            state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(*state >> 33).expect("31 bits") % end
    }
}

impl Trio {
    /// Returns a trio with two standalone observers, once all five report both planes as up.
    pub(super) fn with_observers() -> Self {
        let mut settings = cluster(Mode::Auto);
        for (id, name) in [(ONE, "probe-1"), (TWO, "probe-2")] {
            let name = MemberName::new(name).expect("a good name");
            let site = SiteName::new("fourth").expect("a good name");
            settings.observers.insert(id, Configured { id, name, site });
        }
        let mut trio = Self::of(settings);
        trio.start_observer(ONE, 1);
        trio.start_observer(TWO, 1);
        trio.run_until("all five say up", |t| {
            [MemberId(1), MemberId(2), MemberId(3), ONE, TWO]
                .iter()
                .all(|id| t.says(*id, 0) == HealthState::Up && t.says(*id, 1) == HealthState::Up)
        });
        trio
    }

    fn start_observer(&mut self, me: MemberId, incarnation: u64) {
        let boot = ObserverBoot {
            me,
            cluster: Arc::clone(&self.cluster),
            incarnation: Incarnation(incarnation),
            certificate_until: None,
            seed: 7,
        };
        let machine = Observer::start(self.now, boot);
        self.visitors.machines.insert(me, (machine, self.now));
    }

    /// Returns an observer's report of `web` on a plane, from the first node's ledger.
    fn says(&self, id: MemberId, plane: usize) -> HealthState {
        let web = ServiceName::new("web").expect("a good name");
        let node = self.nodes.values().next().expect("a node");
        node.controller.ledger().voice(id, &web, plane, Evidence::Reports)
    }

    /// Delivers the observers' inputs and runs their due timers.
    pub(super) fn run_observers(&mut self) {
        while let Some((id, input)) = self.visitors.told.pop_front() {
            self.turn_of(id, input);
        }
        let due = self.visitors.machines.iter().filter(|(_, (_, wake))| *wake <= self.now);
        let due: Vec<MemberId> = due.map(|(id, _)| *id).collect();
        for id in due {
            self.turn_of(id, ObserverInput::TimePassed);
        }
    }

    fn turn_of(&mut self, id: MemberId, input: ObserverInput) {
        if self.visitors.asleep.contains(&id) {
            return;
        }
        let now = self.now;
        let Some((machine, _)) = self.visitors.machines.get_mut(&id) else { return };
        machine.handle(now, input);
        let outputs: Vec<ObserverOutput> = std::iter::from_fn(|| machine.poll()).collect();
        for output in outputs {
            match output {
                ObserverOutput::Send { to, frame } => {
                    for _ in 0..self.visitors.copies() {
                        let place = self.visitors.draw(self.inputs.len() + 1);
                        let input = Input::Peer { from: id, frame: frame.clone() };
                        self.inputs.insert(place, (to, input));
                    }
                }
                ObserverOutput::Probe(order) => {
                    let result = self.probe(id, &order);
                    self.visitors.told.push_back((id, ObserverInput::Probed(result)));
                }
                ObserverOutput::Event(event) => self.trace.push(format!("{id} {}", event.text)),
                ObserverOutput::Members(_) => {}
                ObserverOutput::Leave(why) => self.visitors.left.push(why),
                ObserverOutput::WaitUntil(wake) => {
                    let (_, at) = self.visitors.machines.get_mut(&id).expect("it just spoke");
                    *at = wake;
                }
            }
        }
    }

    fn role(&self, id: MemberId) -> String {
        let status = self.view(self.nodes.keys().next().expect("a node").0).status(self.now);
        let of = status.members.into_iter().find(|controller| controller.id == id);
        let of = of.expect("it is listed");
        assert_eq!(of.kind, if id.0 > 100 { "observer" } else { "controller" });
        of.role
    }
}

#[test]
fn failover_needs_three_of_five_observers() {
    let mut trio = Trio::with_observers();
    trio.blind = [MemberId(2), ONE].into();
    trio.run(Duration::from_secs(10));
    assert!(trio.all_on("east"), "{}", trio.trace.join("\n"));
    assert_eq!(trio.says(ONE, 0), HealthState::Down);
    trio.blind.insert(TWO);
    trio.run_until("moved by one member and two observers", |t| t.all_on("west"));
    let record = trio.view(1).switchovers().next().expect("there is one");
    let voters: Vec<&str> = record.ballots.keys().map(MemberName::as_str).collect();
    assert!(voters.contains(&"probe-1") && voters.contains(&"probe-2"), "{voters:?}");
}

#[test]
fn explanation_includes_standalone_observers_samples() {
    let mut trio = Trio::with_observers();
    trio.visitors.asleep = [TWO].into();
    trio.run_until("one is lost", |t| t.role(TWO) == "lost");
    let reply = trio.ask_action(2, Action::Explain(group("shop")));
    let Response::Read(view) = reply else { panic!("{reply:?}") };
    let explained = view.explain(trio.now, &group("shop")).expect("a known group");
    let of = |name: &str| &explained.observers[&MemberName::new(name).expect("a good name")];
    let checks = of("probe-1").checks.as_ref().expect("it answered");
    let web = ServiceName::new("web").expect("a good name");
    let seen = checks[&web][&plane("west")].values().next().expect("one check");
    assert!(!seen.samples.is_empty() && seen.samples[0].error.is_none(), "{seen:?}");
    assert_eq!(of("probe-2").checks, None);
    assert!(!trio.trace.join("").contains("was rejected"));
}

#[test]
fn lost_observers_do_not_lower_majority_and_count_on_return() {
    let mut trio = Trio::with_observers();
    trio.visitors.asleep = [ONE, TWO].into();
    trio.run_until("both lost", |t| t.role(ONE) == "lost" && t.role(TWO) == "lost");
    trio.blind = [MemberId(2), MemberId(3)].into();
    trio.run(Duration::from_secs(10));
    assert!(trio.all_on("east"), "two of five are no majority");
    trio.visitors.asleep.clear();
    trio.run_until("both back", |t| t.role(ONE) == "observer" && t.says(ONE, 0) == HealthState::Up);
    // With one controller dead, the observers complete the majority.
    trio.blind.clear();
    trio.kill(MemberId(3));
    trio.set_plane("east", false);
    trio.run_until("moved with a member dead", |t| t.all_on("west"));
}

#[test]
fn failover_with_standalone_observers_survives_leader_death() {
    let mut trio = Trio::with_observers();
    let leader = trio.leader().expect("one leads");
    trio.set_plane("east", false);
    trio.run(Duration::from_millis(300));
    trio.kill(leader);
    trio.run_until("the next leader hears them", |t| t.all_on("west"));
}

#[test]
fn observer_reports_converge_despite_loss_duplication_and_reordering() {
    for seed in 0..24 {
        let mut trio = Trio::with_observers();
        trio.visitors.chaos = Some(seed);
        trio.kill(MemberId(3));
        trio.set_plane("east", false);
        trio.run_until("moved, by the word of an observer", |t| t.all_on("west"));
        trio.set_plane("east", true);
        trio.run_until("seen by both", |t| {
            [ONE, TWO].iter().all(|id| t.says(*id, 0) == HealthState::Up)
        });
        // A delayed older report must not overwrite the newer one.
        trio.run(Duration::from_secs(5));
        assert_eq!(trio.says(ONE, 0), HealthState::Up, "seed {seed}");
    }
}

#[test]
fn observer_impersonating_member_is_rejected() {
    let mut trio = Trio::with_observers();
    let leader = trio.leader().expect("one leads");
    let request = RequestKey::new(ONE, Incarnation(1), 1);
    let epoch = trio.view(1).routes[&group("shop")].epoch;
    let switch = Command::Switch(SwitchCommand {
        request,
        by: "mallory".to_owned(),
        moved: Move { group: group("shop"), to: plane("west"), base: epoch },
        kind: Kind::Forced,
        idempotency: None,
        accept_loss: None,
        host_is_off: false,
        overrides: BTreeSet::new(),
        proposer: false,
        reason: String::new(),
    });
    let report = Command::Report {
        observer: MemberId(2),
        incarnation: Incarnation(9),
        seq: 1,
        isolated: true,
        states: BTreeMap::new(),
    };
    for (turn, frame) in testing::frames_of_controller(&[switch, report]).into_iter().enumerate() {
        // Start a new process each time, because the warning is emitted once per process.
        trio.start_observer(ONE, 2 + turn as u64);
        trio.run(Duration::from_secs(2));
        let reported = |t: &Trio| t.trace.iter().filter(|l| l.contains("was rejected")).count();
        let before = reported(&trio);
        trio.inputs.push_back((leader, Input::Peer { from: ONE, frame }));
        trio.run(Duration::from_secs(1));
        assert_eq!(reported(&trio), before + 1, "{}", trio.trace.join("\n"));
    }
    assert!(trio.all_on("east") && trio.view(1).switchovers().next().is_none());
    assert_ne!(trio.says(MemberId(2), 0), HealthState::Unknown, "nobody spoke for member 2");
    assert!(trio.leader() == Some(leader));
    // A frame from an id that is not in the configuration is ignored.
    let frame = testing::empty_suspicion();
    trio.inputs.push_back((leader, Input::Peer { from: MemberId(999), frame }));
    trio.run(Duration::from_secs(1));
}

#[test]
fn observer_with_outdated_incarnation_exits_with_explanation() {
    let mut trio = Trio::with_observers();
    trio.start_observer(ONE, 7);
    trio.run(Duration::from_secs(5));
    assert!(trio.visitors.left.is_empty());
    trio.start_observer(ONE, 3);
    trio.run_until("it leaves", |t| !t.visitors.left.is_empty());
    assert!(trio.visitors.left[0].contains("incarnation 7"), "{:?}", trio.visitors.left);
}
