//! Tests of an agent's life cycle, with scripted hooks and disk, against a real `GroupLease`.

use biplane_model::{HolderName, HostName};

use super::super::{GroupLease, LeaseEntry, Proof, RegisteredHolder, Run, answer};
use super::*;
use crate::lease::{DeviceRequestId, Terms};

mod anew;
mod databases;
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

/// A test harness with an agent on the east plane, the lease of `shop`, and a record of the agent's
/// outputs.
struct Bench {
    now: Moment,
    agent: Agent,
    tenure: GroupLease,
    index: u64,
    /// The running hook, with its epoch and deadline.
    running: Option<(HookKind, Option<Epoch>, Moment)>,
    ran: Vec<HookKind>,
    kills: usize,
    persisted_epoch: Option<Epoch>,
    resigned: usize,
    /// The times at which the watchdog was petted.
    pets: Vec<Moment>,
    disarmed: usize,
    /// Whether disk writes complete.
    disk_works: bool,
    controllers_reachable: bool,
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
            persisted_epoch: None,
            resigned: 0,
            pets: Vec::new(),
            disarmed: 0,
            disk_works: true,
            controllers_reachable: true,
            wake: now,
        };
        bench.drain();
        bench
    }

    /// Returns a harness whose agent is running the service.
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
        if self.controllers_reachable {
            let entry = LeaseEntry::new(&self.tenure, Duration::ZERO);
            self.put(AgentInput::Followed([(shop(), entry)].into()));
        }
    }

    /// Asserts that `hook` is running, and finishes it with the result `well`.
    fn hook(&mut self, hook: HookKind, well: bool) {
        let (running, ..) = self.running.take().unwrap_or_else(|| panic!("{hook:?} does not run"));
        assert_eq!(running, hook);
        self.put(AgentInput::HookEnded { group: shop(), hook, well });
    }

    /// Advances time, waking the agent whenever it asks.
    fn pass(&mut self, millis: u64) {
        let until = self.now + ms(millis);
        while self.now < until {
            self.now = self.wake.max(self.now + ms(1)).min(until);
            self.put(AgentInput::TimePassed);
        }
    }

    /// Returns `Some(stopped)` if the agent has reported its service as unhealthy.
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
            AgentOutput::Keep { group, epoch } if self.disk_works => {
                self.persisted_epoch = Some(epoch);
                self.put(AgentInput::Kept { group, epoch });
            }
            AgentOutput::WaitUntil(at) => self.wake = at,
            AgentOutput::Pet { by } => {
                assert!(by >= self.now, "it may be set now");
                self.pets.push(self.now);
            }
            AgentOutput::Disarm => self.disarmed += 1,
            AgentOutput::Keep { .. } => {}
            AgentOutput::ReadState { .. }
            | AgentOutput::Report { .. }
            | AgentOutput::Processes(_)
            | AgentOutput::AskPeer(_) => {
                panic!("this group has no database")
            }
            _ if !self.controllers_reachable => {}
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
                let reported = acts.into_iter().map(|(group, (_, epoch))| (group, epoch)).collect();
                self.put(AgentInput::StartedTold { told: reported, unseated });
            }
            AgentOutput::Unwell(text) => {
                for unwell in text.values() {
                    assert_eq!(self.tenure.unwell(&seat(), unwell), Ok(()));
                }
                self.put(AgentInput::UnwellTold { told: text, unseated: BTreeSet::new() });
            }
            AgentOutput::Return(fences) => {
                assert!(self.persisted_epoch.is_some(), "its disk does not have it");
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
fn new_agent_runs_fence_hook_then_registers_then_starts_service_and_reports_it() {
    let mut bench = Bench::new();
    bench.follow();
    assert_eq!((bench.ran.as_slice(), bench.tenure.seats().len()), (&[HookKind::Fence][..], 0));
    // A failed `fence` hook is retried, and nothing else happens in the meantime.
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
    // Renewals keep the service running indefinitely.
    bench.pass(60_000);
    assert!(bench.acts() && bench.ran.len() == 3, "{:?}", bench.ran);
}

#[test]
fn agent_without_contact_stops_in_time_and_restarts_on_reconnection() {
    let mut bench = Bench::acting();
    bench.controllers_reachable = false;
    bench.pass(3_400);
    assert!(bench.acts());
    bench.pass(700);
    assert!(!bench.acts());
    let (hook, _, by) = bench.running.expect("it is stopped");
    assert_eq!(hook, HookKind::Fence, "there is no time for good order");
    assert!(by <= bench.now + ms(1_000));
    // The hook hangs. It is killed when the lease ends, and the stop is retried until it succeeds.
    bench.pass(1_600);
    assert!(bench.kills == 1 && bench.running.is_some_and(|(hook, ..)| hook == HookKind::Fence));
    bench.hook(HookKind::Fence, true);
    bench.controllers_reachable = true;
    bench.follow();
    bench.pass(600);
    bench.hook(HookKind::Activate, true);
    assert!(bench.acts(), "it is heard again, and nobody else may act");
}

#[test]
fn fence_is_confirmed_only_after_the_stop_and_disk_write() {
    for disk in [true, false] {
        let mut bench = Bench::acting();
        bench.disk_works = disk;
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
        // West is activated and later fenced. The agent on east then runs the service again, at a
        // new epoch and with a new registration.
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
fn fence_aborts_a_start_in_progress() {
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
fn failed_start_is_cleaned_up_and_retried() {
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
fn agent_stops_when_another_process_registers_under_its_name() {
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
fn unregistered_agent_registers_again_and_resends_its_start_report() {
    let mut bench = Bench::new();
    bench.hook(HookKind::Fence, true);
    bench.follow();
    // The registration disappears, but the granted lease remains valid until it ends.
    assert_eq!(bench.tenure.resign(&holder()), Ok(()));
    bench.hook(HookKind::Activate, true);
    assert!(bench.acts());
    assert_eq!(bench.tenure.acting(&plane("east"), epoch(1)), (1, 1), "it registered anew");
}

#[test]
fn exiting_agent_unregisters_once_the_service_has_stopped() {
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
fn exiting_agent_gives_up_on_unreachable_controllers() {
    let mut bench = Bench::acting();
    bench.controllers_reachable = false;
    bench.put(AgentInput::Leave);
    bench.hook(HookKind::Deactivate, true);
    bench.pass(1_900);
    assert!(!bench.agent.is_over(), "it may be heard yet");
    bench.pass(200);
    assert!(bench.agent.is_over());
    // An agent that never registered can exit without resigning.
    let mut nobody = Bench::new();
    nobody.put(AgentInput::Leave);
    nobody.hook(HookKind::Fence, true);
    assert!(nobody.agent.is_over());
}

#[test]
fn fence_hook_deadline_respects_even_a_short_stop_time() {
    for stop in [ms(100), ms(400), ms(1_000)] {
        let mut bench = Bench::acting();
        bench.tenure.set_terms(Terms { stop, ..*bench.tenure.terms() });
        bench.follow();
        bench.pass(600);
        bench.controllers_reachable = false;
        while bench.running.is_none_or(|(hook, ..)| hook != HookKind::Fence) {
            assert!(bench.now < Moment::from_micros(60_000_000), "it stops by itself");
            bench.pass(10);
        }
        let (_, _, by) = bench.running.expect("it stops");
        assert!(by.since(bench.now) <= stop, "{stop:?}: killed {:?} later", by.since(bench.now));
    }
}

#[test]
fn standby_agent_notices_a_lost_registration_and_registers_again() {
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

/// The controllers would refuse a second stop confirmation (`Return`). Each refusal would make the
/// agent receive the lease table again and send another `Return`, in an endless loop.
#[test]
fn stop_is_confirmed_only_once_per_fence() {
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

/// Starts an agent with the fenced epoch `fenced` on its disk, and gives it a lease table in which
/// its plane is active at epoch 1.
fn started_with(fenced: Option<Epoch>) -> Bench {
    let now = Moment::from_micros(1_000_000);
    let groups = [(shop(), fenced)].into();
    let mut bench = Bench::with(|_| Agent::new(&holder(), &plane("east"), groups, ms(2_000), now));
    bench.hook(HookKind::Fence, true);
    bench.follow();
    bench.pass(3_000);
    bench
}

/// The lease table can be older than the fence on the agent's disk, for example after the
/// controllers were restored from a backup.
#[test]
fn restarted_agent_never_runs_at_an_epoch_fenced_on_its_disk() {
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

/// A fencing device wrongly confirms that the agent's host is off, so the other plane is activated.
/// The agent must stop when it sees the newer epoch, because a lease with `Terms::keep` never
/// expires.
#[test]
fn agent_that_missed_the_fence_stops_on_seeing_a_newer_epoch() {
    for keep in [true, false] {
        let mut bench = Bench::acting_with(|agent| agent);
        bench.tenure.set_terms(Terms { keep, ..*bench.tenure.terms() });
        bench.follow();
        bench.pass(1_000);
        assert!(bench.acts());
        let fence = bench.fence();
        let host = HostName::new("east-1").expect("a name");
        let asked = DeviceRequestId { index: fence + 1, term: 1 };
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

#[test]
fn lost_registration_is_repeated_at_once_while_another_group_is_refused() {
    let Bench { mut agent, tenure, now, .. } = Bench::new();
    let mail = GroupName::new("mail").expect("a name");
    agent.take_up(&mail);
    let mut registers = |input| {
        agent.handle(now, input);
        let outputs = std::iter::from_fn(|| agent.poll());
        outputs.filter(|it| matches!(it, AgentOutput::Register(_))).count()
    };
    let both = [shop(), mail.clone()];
    let table = both.clone().map(|it| (it, LeaseEntry::new(&tenure, Duration::ZERO)));
    registers(AgentInput::Followed(table.into()));
    for group in both.clone() {
        registers(AgentInput::HookEnded { group, hook: HookKind::Fence, well: true });
    }
    assert_eq!(registers(AgentInput::Registered { asked: both.into(), refused: [mail].into() }), 0);
    let told = [(shop(), epoch(1))].into();
    assert_eq!(registers(AgentInput::StartedTold { told, unseated: [shop()].into() }), 1);
}

#[test]
fn service_without_a_database_is_stopped_instead_of_handed_over() {
    let mut bench = Bench::acting();
    bench.put(AgentInput::HandOver);
    assert!(!bench.acts() && !bench.agent.is_over());
}

#[test]
fn service_that_is_being_stopped_is_not_reported_as_started() {
    let mut bench = Bench::new();
    bench.hook(HookKind::Fence, true);
    bench.follow();
    bench.controllers_reachable = false;
    bench.hook(HookKind::Activate, true);
    bench.put(AgentInput::Leave);
    bench.controllers_reachable = true;
    bench.pass(600);
    assert_eq!(bench.tenure.acting(&plane("east"), epoch(1)), (1, 0));
}

#[test]
fn result_of_a_hook_that_was_not_running_confirms_no_stop() {
    let mut bench = Bench::acting();
    bench.fence();
    bench.follow();
    assert!(matches!(bench.running.take(), Some((HookKind::Deactivate, ..))));
    bench.put(AgentInput::HookEnded { group: shop(), hook: HookKind::Fence, well: true });
    assert!(bench.tenure.accounted().is_err());
}

#[test]
fn agent_wakes_once_to_retry_a_failed_hook() {
    let mut bench = Bench::new();
    bench.hook(HookKind::Fence, false);
    assert_eq!(bench.wake, bench.now + RETRY_INTERVAL);
    bench.pass(600);
    assert!(bench.wake > bench.now);
}
