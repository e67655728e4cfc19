//! An agent through its life, with hooks and a disk that do what the test says, against a group's lease as the log has it.

use super::super::{GroupLease, LeaseEntry, Proof, RegisteredHolder, Run, answer};
use super::*;
use crate::domain::{HolderName, HostName};
use crate::lease::{Asked, Terms};

mod anew;
mod looked_at;

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn shop() -> GroupName {
    GroupName::new("shop").expect("a name")
}

fn plane(name: &str) -> PlaneName {
    PlaneName::new(name).expect("a name")
}

const fn epoch(counter: u64) -> Epoch {
    Epoch { generation: 1, counter }
}

fn holder() -> Holder {
    Holder { name: HolderName::new("db-1").expect("a name"), run: Run(7) }
}

fn seat() -> RegisteredHolder {
    RegisteredHolder { plane: plane("east"), holder: holder() }
}

/// An agent of the east, the lease of `shop`, and what became of its outputs.
struct Bench {
    now: Moment,
    agent: Agent,
    tenure: GroupLease,
    index: u64,
    /// The hook that runs.
    running: Option<(HookKind, Option<Epoch>, Moment)>,
    ran: Vec<HookKind>,
    kills: usize,
    kept: Option<Epoch>,
    resigned: usize,
    /// When the watchdog was set, and how often it was closed.
    pets: Vec<Moment>,
    disarmed: usize,
    /// Whether its disk writes, and whether the controllers are reached.
    writes: bool,
    reached: bool,
    wake: Moment,
}

impl Bench {
    fn new() -> Self {
        Self::with(|agent| agent)
    }

    fn with(how: impl FnOnce(Agent) -> Agent) -> Self {
        let terms = Terms {
            lease: ms(5_000),
            stop: ms(1_000),
            margin: ms(100),
            renew: ms(500),
            drift_ppm: 500,
            keep: false,
        };
        let now = Moment::from_micros(1_000_000);
        let agent = Agent::new(&holder(), &plane("east"), [(shop(), None)].into(), ms(2_000), now);
        let mut bench = Self {
            now,
            agent: how(agent),
            tenure: GroupLease::new(plane("east"), epoch(1), terms),
            index: 1,
            running: None,
            ran: Vec::new(),
            kills: 0,
            kept: None,
            resigned: 0,
            pets: Vec::new(),
            disarmed: 0,
            writes: true,
            reached: true,
            wake: now,
        };
        bench.drain();
        bench
    }

    /// One that acts.
    fn acting() -> Self {
        Self::acting_with(|agent| agent)
    }

    fn acting_with(how: impl FnOnce(Agent) -> Agent) -> Self {
        let mut bench = Self::with(how);
        bench.hook(HookKind::Fence, true);
        bench.follow();
        bench.hook(HookKind::Activate, true);
        assert!(bench.acts());
        bench
    }

    fn acts(&self) -> bool {
        self.agent.right(&shop(), self.now).is_some()
    }

    fn put(&mut self, input: AgentInput) {
        self.agent.handle(self.now, input);
        self.drain();
    }

    fn follow(&mut self) {
        if self.reached {
            let entry = LeaseEntry::new(&self.tenure, Duration::ZERO);
            self.put(AgentInput::Followed([(shop(), entry)].into()));
        }
    }

    /// The hook that runs is this one, and ends.
    fn hook(&mut self, hook: HookKind, well: bool) {
        let (running, ..) = self.running.take().unwrap_or_else(|| panic!("{hook:?} does not run"));
        assert_eq!(running, hook);
        self.put(AgentInput::HookEnded { group: shop(), hook, well });
    }

    /// Time passes, as the agent wakes.
    fn pass(&mut self, millis: u64) {
        let until = self.now + ms(millis);
        while self.now < until {
            self.now = self.wake.max(self.now + ms(1)).min(until);
            self.put(AgentInput::TimePassed);
        }
    }

    /// Whether it said that its service is not well, and whether it stopped it for that.
    fn unwell(&self) -> Option<bool> {
        let known = self.tenure.seats().get(&seat())?;
        known.unwell.as_ref().map(|unwell| unwell.stopped)
    }

    fn fence(&mut self) -> u64 {
        self.index += 10;
        assert_eq!(self.tenure.fence(self.index), Ok(()));
        self.index
    }

    fn drain(&mut self) {
        while let Some(output) = self.agent.poll() {
            self.carry_out(output);
        }
    }

    fn carry_out(&mut self, output: AgentOutput) {
        match output {
            AgentOutput::Run { hook, epoch, by, .. } => {
                assert_eq!(self.running, None, "one hook at a time");
                self.running = Some((hook, epoch, by));
                self.ran.push(hook);
            }
            AgentOutput::Kill { .. } => {
                self.kills += 1;
                let (hook, ..) = self.running.take().expect("something runs");
                self.put(AgentInput::HookEnded { group: shop(), hook, well: false });
            }
            AgentOutput::Keep { group, epoch } if self.writes => {
                self.kept = Some(epoch);
                self.put(AgentInput::Kept { group, epoch });
            }
            AgentOutput::WaitUntil(at) => self.wake = at,
            AgentOutput::Pet { by } => {
                assert!(by >= self.now, "it may be set now");
                self.pets.push(self.now);
            }
            AgentOutput::Disarm => self.disarmed += 1,
            AgentOutput::Keep { .. } => {}
            _ if !self.reached => {}
            AgentOutput::Register(asked) => {
                self.index += 1;
                let host = HostName::new("east-1").expect("a name");
                let taken =
                    self.tenure.register(seat(), (host, &BTreeSet::new()), self.index).is_ok();
                let refused = if taken { BTreeSet::new() } else { asked.clone() };
                self.put(AgentInput::Registered { asked, refused });
            }
            AgentOutput::Renew(renewals) => {
                let answers = answer(renewals, |_| Some(&self.tenure));
                self.put(AgentInput::Renewed(answers));
            }
            AgentOutput::Started(acts) => {
                let mut unseated = BTreeSet::new();
                for (group, (_, epoch)) in &acts {
                    match self.tenure.started(&seat(), *epoch) {
                        Ok(()) => {}
                        Err(why) => {
                            assert_eq!(why, super::super::TenureError::Unknown {});
                            unseated.insert(group.clone());
                        }
                    }
                }
                let told = acts.into_iter().map(|(group, (_, epoch))| (group, epoch)).collect();
                self.put(AgentInput::StartedTold { told, unseated });
            }
            AgentOutput::Unwell(said) => {
                for unwell in said.values() {
                    assert_eq!(self.tenure.unwell(&seat(), unwell), Ok(()));
                }
                self.put(AgentInput::UnwellTold { told: said, unseated: BTreeSet::new() });
            }
            AgentOutput::Return(fences) => {
                assert!(self.kept.is_some(), "its disk does not have it");
                for fence in fences.values() {
                    assert_eq!(self.tenure.returned(&holder(), &BTreeSet::new(), *fence), Ok(()));
                }
                self.put(AgentInput::Returned(fences));
            }
            AgentOutput::Resign(groups) => {
                assert_eq!(self.running, None);
                self.resigned += usize::from(self.tenure.resign(&holder()).is_ok());
                self.put(AgentInput::Resigned(groups));
            }
        }
    }
}

#[test]
fn an_agent_that_starts_fences_first_then_registers_then_acts_and_says_so() {
    let mut bench = Bench::new();
    bench.follow();
    assert_eq!((bench.ran.as_slice(), bench.tenure.seats().len()), (&[HookKind::Fence][..], 0));
    // It does not end well: it is tried again, and nothing else is done.
    bench.hook(HookKind::Fence, false);
    bench.pass(400);
    assert_eq!(bench.running, None);
    bench.pass(200);
    bench.hook(HookKind::Fence, true);
    assert_eq!(bench.tenure.seats().len(), 1);
    let (hook, at, by) = bench.running.expect("a hook runs");
    assert_eq!((hook, at), (HookKind::Activate, Some(epoch(1))));
    assert_eq!(by, bench.now + ms(4_000), "until it would have to stop");
    assert!(!bench.acts());
    bench.hook(HookKind::Activate, true);
    assert!(bench.acts());
    assert_eq!(bench.tenure.acting(&plane("east"), epoch(1)), (1, 1));
    // It goes on by its renewals, for as long as it likes.
    bench.pass(60_000);
    assert!(bench.acts() && bench.ran.len() == 3, "{:?}", bench.ran);
}

#[test]
fn whoever_hears_nothing_stops_by_itself_in_time_and_says_nothing() {
    let mut bench = Bench::acting();
    bench.reached = false;
    bench.pass(3_400);
    assert!(bench.acts());
    bench.pass(700);
    assert!(!bench.acts());
    let (hook, _, by) = bench.running.expect("it is stopped");
    assert_eq!(hook, HookKind::Fence, "there is no time for good order");
    assert!(by <= bench.now + ms(1_000));
    // The hook hangs: it is killed at the end of the lease, and stopping is tried again until it has ended well.
    bench.pass(1_600);
    assert!(bench.kills == 1 && bench.running.is_some_and(|(hook, ..)| hook == HookKind::Fence));
    bench.hook(HookKind::Fence, true);
    bench.reached = true;
    bench.follow();
    bench.pass(600);
    bench.hook(HookKind::Activate, true);
    assert!(bench.acts(), "it is heard again, and nobody else may act");
}

#[test]
fn a_fence_is_answered_when_nothing_runs_and_the_disk_has_it() {
    for disk in [true, false] {
        let mut bench = Bench::acting();
        bench.writes = disk;
        let fence = bench.fence();
        bench.follow();
        assert!(!bench.acts());
        let (hook, ..) = bench.running.expect("it is stopped");
        assert_eq!(hook, HookKind::Deactivate, "there is time for good order");
        assert_eq!(
            bench.tenure.accounted(),
            Err(super::super::TenureError::Unaccounted { left: 1 })
        );
        bench.hook(HookKind::Deactivate, false);
        bench.hook(HookKind::Fence, true);
        assert_eq!(bench.tenure.accounted().is_ok(), disk);
        if !disk {
            continue;
        }
        // The other plane acts and is fenced; then this one may again, at its new epoch and after a new registration.
        assert_eq!(bench.tenure.fence_done(fence, Proof::Accounted), Ok(()));
        assert_eq!(bench.tenure.activate(plane("west"), epoch(2)), Ok(()));
        bench.follow();
        bench.pass(2_000);
        assert!(bench.running.is_none() && bench.tenure.seats().len() == 1, "it stands by");
        let fence = bench.fence();
        assert_eq!(bench.tenure.fence_done(fence, Proof::Waited), Ok(()));
        assert_eq!(bench.tenure.activate(plane("east"), epoch(3)), Ok(()));
        bench.follow();
        bench.hook(HookKind::Activate, true);
        assert_eq!(bench.tenure.acting(&plane("east"), epoch(3)), (1, 1));
    }
}

#[test]
fn a_fence_ends_a_start_that_is_under_way() {
    let mut bench = Bench::new();
    bench.hook(HookKind::Fence, true);
    bench.follow();
    assert!(matches!(bench.running, Some((HookKind::Activate, ..))));
    bench.fence();
    bench.follow();
    assert_eq!(bench.kills, 1);
    assert!(!bench.acts() && bench.running.is_some(), "what it started is stopped");
    let (hook, ..) = bench.running.expect("a hook runs");
    bench.hook(hook, true);
    assert_eq!(bench.tenure.accounted(), Ok(()));
}

#[test]
fn a_start_that_fails_is_stopped_and_tried_again() {
    let mut bench = Bench::new();
    bench.hook(HookKind::Fence, true);
    bench.follow();
    bench.hook(HookKind::Activate, false);
    assert_eq!(bench.tenure.acting(&plane("east"), epoch(1)), (1, 0));
    bench.hook(HookKind::Fence, true);
    bench.pass(600);
    bench.hook(HookKind::Activate, true);
    assert!(bench.acts());
}

#[test]
fn another_process_of_its_name_takes_its_seat_and_it_stops() {
    let mut bench = Bench::acting();
    let other = Holder { run: Run(8), ..holder() };
    let taken = RegisteredHolder { plane: plane("east"), holder: other };
    let host = HostName::new("east-2").expect("a name");
    assert_eq!(bench.tenure.register(taken, (host, &BTreeSet::new()), 99), Ok(()));
    bench.pass(4_900);
    assert!(!bench.acts());
    assert!(matches!(bench.running, Some((HookKind::Fence, ..))));
}

#[test]
fn a_seat_that_is_gone_is_taken_again_before_it_says_once_more_that_it_acts() {
    let mut bench = Bench::new();
    bench.hook(HookKind::Fence, true);
    bench.follow();
    // Whoever removed it, its lease goes on until its end.
    assert_eq!(bench.tenure.resign(&holder()), Ok(()));
    bench.hook(HookKind::Activate, true);
    assert!(bench.acts());
    assert_eq!(bench.tenure.acting(&plane("east"), epoch(1)), (1, 1), "it registered anew");
}

#[test]
fn an_agent_that_ends_gives_its_seat_back_when_nothing_runs() {
    let mut bench = Bench::acting();
    bench.put(AgentInput::Leave);
    bench.hook(HookKind::Deactivate, false);
    assert!(!bench.agent.is_over() && bench.resigned == 0, "it may run");
    bench.hook(HookKind::Fence, true);
    assert!(bench.agent.is_over() && bench.resigned == 1);
    assert_eq!(bench.tenure.seats().len(), 0);
    bench.pass(3_000);
    assert_eq!((bench.tenure.seats().len(), bench.resigned), (0, 1), "it does not come back");
    let fence = bench.fence();
    assert_eq!(bench.tenure.fence_done(fence, Proof::Accounted), Ok(()), "nobody is waited for");
}

#[test]
fn an_agent_that_ends_and_reaches_nobody_does_not_wait_for_ever() {
    let mut bench = Bench::acting();
    bench.reached = false;
    bench.put(AgentInput::Leave);
    bench.hook(HookKind::Deactivate, true);
    bench.pass(1_900);
    assert!(!bench.agent.is_over(), "it may be heard yet");
    bench.pass(200);
    assert!(bench.agent.is_over());
    // One that nobody knows has nobody to tell.
    let mut nobody = Bench::new();
    nobody.put(AgentInput::Leave);
    nobody.hook(HookKind::Fence, true);
    assert!(nobody.agent.is_over());
}

#[test]
fn a_hook_that_stops_is_killed_when_the_lease_ends_however_little_time_is_left() {
    for stop in [ms(100), ms(400), ms(1_000)] {
        let mut bench = Bench::acting();
        bench.tenure.set_terms(Terms { stop, ..*bench.tenure.terms() });
        bench.follow();
        bench.pass(600);
        bench.reached = false;
        while bench.running.is_none_or(|(hook, ..)| hook != HookKind::Fence) {
            assert!(bench.now < Moment::from_micros(60_000_000), "it stops by itself");
            bench.pass(10);
        }
        let (_, _, by) = bench.running.expect("it stops");
        assert!(by.since(bench.now) <= stop, "{stop:?}: killed {:?} later", by.since(bench.now));
    }
}

#[test]
fn whoever_stands_by_hears_that_it_has_lost_its_seat_and_takes_it_again() {
    let mut bench = Bench::acting();
    let fence = bench.fence();
    bench.follow();
    bench.hook(HookKind::Deactivate, true);
    assert_eq!(bench.tenure.fence_done(fence, Proof::Accounted), Ok(()));
    assert_eq!(bench.tenure.activate(plane("west"), epoch(2)), Ok(()));
    bench.follow();
    bench.pass(6_000);
    assert!(bench.tenure.seats().contains_key(&seat()), "it stands by");
    assert_eq!(bench.tenure.remove(&seat().holder.name, 77), Ok(()));
    assert_eq!(bench.tenure.forget(&seat(), 77), Ok(()));
    bench.pass(6_000);
    assert!(bench.tenure.seats().contains_key(&seat()), "it has asked, though it may not act");
}

/// Said twice it would be refused, and each refusal would bring another table, and that another Return.
#[test]
fn whoever_has_returned_says_so_once_however_often_it_hears_of_the_fence() {
    let mut bench = Bench::acting_with(|agent| agent);
    bench.fence();
    bench.follow();
    bench.hook(HookKind::Deactivate, true);
    assert_eq!(bench.tenure.accounted(), Ok(()), "it has said that it has stopped");
    for _ in 0..3 {
        bench.follow();
        bench.pass(10);
    }
}

/// An agent that is started, with what its disk has as fenced, and is shown that its plane may act at epoch 1.
fn started_with(fenced: Option<Epoch>) -> Bench {
    let now = Moment::from_micros(1_000_000);
    let groups = [(shop(), fenced)].into();
    let mut bench = Bench::with(|_| Agent::new(&holder(), &plane("east"), groups, ms(2_000), now));
    bench.hook(HookKind::Fence, true);
    bench.follow();
    bench.pass(3_000);
    bench
}

/// The table that it is shown may be older than the fence that its disk has, as after a restore of the controllers' state.
#[test]
fn whoever_starts_again_does_not_ask_for_an_epoch_that_its_disk_has_as_fenced() {
    assert_eq!(started_with(None).ran, [HookKind::Fence, HookKind::Activate]);
    let mut bench = started_with(Some(epoch(1)));
    assert_eq!((bench.ran.as_slice(), bench.running), (&[HookKind::Fence][..], None));
    assert_eq!(bench.agent.barred(&shop()), Some((epoch(1), epoch(1))), "people are told");
    let fence = bench.fence();
    assert_eq!(bench.tenure.fence_done(fence, Proof::Waited), Ok(()));
    assert_eq!(bench.tenure.activate(plane("east"), epoch(2)), Ok(()));
    bench.follow();
    bench.pass(3_000);
    assert_eq!(bench.ran, [HookKind::Fence, HookKind::Activate], "a newer one it takes");
    assert_eq!(bench.agent.barred(&shop()), None);
}

/// Somebody was wrong who said that its host is off. With `keep` no time would ever end what it holds.
#[test]
fn whoever_hears_that_another_plane_may_act_stops_though_no_fence_stands_any_more() {
    for keep in [true, false] {
        let mut bench = Bench::acting_with(|agent| agent);
        bench.tenure.set_terms(Terms { keep, ..*bench.tenure.terms() });
        bench.follow();
        bench.pass(1_000);
        assert!(bench.acts());
        let fence = bench.fence();
        let host = HostName::new("east-1").expect("a name");
        let asked = Asked { index: fence + 1, term: 1 };
        assert_eq!(bench.tenure.ask_device(&host, fence, asked), Ok(()));
        assert_eq!(bench.tenure.confirmed(&host, fence, asked), Ok(()));
        assert_eq!(bench.tenure.fence_done(fence, Proof::Accounted), Ok(()));
        assert_eq!(bench.tenure.activate(plane("west"), epoch(2)), Ok(()));
        assert!(bench.acts(), "it has heard nothing");
        bench.follow();
        assert!(!bench.acts(), "it has heard of a newer epoch");
        let (hook, at, _) = bench.running.expect("what it started is stopped");
        assert!(matches!(hook, HookKind::Deactivate | HookKind::Fence) && at == Some(epoch(1)));
    }
}
