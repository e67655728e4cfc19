//! A bounded model of `on_loss = "peer"`: the standby's agent renews the primary's lease, and
//! promises not to start meanwhile.
//!
//! Both holders are the kernel's `HeldLease`. The controllers are reduced to what the main model
//! proves about them: they grant one epoch at a time, and open the next only when every lease that
//! *they* granted has ended or was returned. They know nothing of promises. Messages between the
//! agents may arrive at any time, twice, or never. A holder learns of a new epoch at any time, or
//! never.
//!
//! A primary runs alone while the log has no guarantee. Its fence then ends only by its own word.

use std::collections::BTreeSet;
use std::time::Duration;

use biplane_kernel::lease::{HeldLease, Holder, HolderAction, Phase, Renewal, Run, Terms};
use biplane_model::{Epoch, GroupName, HolderName, Moment, PlaneName};
use stateright::{Model, Property};

/// The name of the invariant.
pub(crate) const ONE_WRITER: &str = "no two planes may write at once";

/// One tick is one second of real time.
const TERMS: Terms = Terms {
    lease: Duration::from_secs(2),
    stop: Duration::from_millis(500),
    margin: Duration::ZERO,
    renew: Duration::from_secs(1),
    drift_ppm: 100_000,
    keep: false,
};
/// The ticks after which a lease has ended on the slowest clock.
const LEASE_TICKS: u8 = 3;
/// Microseconds for each tick on the two hosts. The first primary is slow, and its standby fast.
const CLOCK_RATES: [u64; 2] = [900_000, 1_100_000];

/// A rule of the agent that the model leaves out, to show that the check notices.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Omission {
    /// A restarted agent does not wait for the promises of its predecessor.
    WaitAfterRestart,
    /// A promise lasts only until it is sent.
    WaitForPromise,
    /// The controllers wait out the lease of a primary that runs alone.
    LonePrimary,
}

/// The model, with its bounds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Promises {
    pub(crate) ticks: u8,
    pub(crate) fences: u64,
    /// The number of renewals that the agents ask of each other, together.
    pub(crate) requests: usize,
    pub(crate) restarts: u8,
    pub(crate) omission: Option<Omission>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Host {
    hold: HeldLease,
    /// The highest revoked epoch on disk.
    stored: Option<Epoch>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct State {
    tick: u8,
    hosts: [Host; 2],
    restarts: u8,
    /// The controllers' epoch, its plane, and whether it is fenced.
    epoch: Epoch,
    plane: usize,
    fenced: bool,
    has_guarantee: bool,
    /// The tick of the controllers' grant in this epoch. They give only one, as the last one
    /// decides.
    granted: Option<u8>,
    requests: BTreeSet<Renewal>,
    promised: BTreeSet<Renewal>,
}

/// A step of the model. A number is a host's or a plane's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Move {
    Tick,
    Fence,
    Activate(usize),
    /// The host reads the controllers' state.
    Learn(usize),
    Store(usize),
    Grant,
    Ask(usize),
    Promise(Renewal),
    Extend(Renewal),
    /// The host starts its service, or stops it, if its lease says so.
    Obey(usize),
    Restart(usize),
    /// The log records that the primary withdraws its guarantee, or gives it again.
    Guarantee(bool),
}

fn plane(host: usize) -> PlaneName {
    PlaneName::new(["east", "west"][host]).expect("a valid name")
}

fn new_hold(host: usize, run: u8, stored: Option<Epoch>) -> HeldLease {
    let name = HolderName::new(plane(host).as_str()).expect("a valid name");
    let holder = Holder { name, run: Run(run.into()) };
    let group = GroupName::new("orders").expect("a valid name");
    HeldLease::new((holder, group, plane(host)), TERMS, stored)
}

impl State {
    fn now(&self, host: usize) -> Moment {
        Moment::from_micros(u64::from(self.tick) * CLOCK_RATES[host])
    }

    /// Returns whether the host's service may be running. At worst, it runs until its lease ends.
    fn may_write(&self, host: usize) -> bool {
        self.hosts[host].hold.ends().is_some_and(|ends| self.now(host) < ends)
    }

    /// Returns whether the controllers have a proof that their own grant is no longer in use.
    fn is_fence_complete(&self, omission: Option<Omission>) -> bool {
        let Host { hold, stored } = &self.hosts[self.plane];
        let returned = hold.phase() == (Phase::Stopped {}) && *stored >= Some(self.epoch);
        let expires = self.has_guarantee || omission == Some(Omission::LonePrimary);
        self.fenced
            && (returned
                || (expires && self.granted.is_none_or(|at| self.tick >= at + LEASE_TICKS)))
    }

    fn learn(&mut self, host: usize) {
        let hold = &mut self.hosts[host].hold;
        hold.passed(self.epoch);
        let revoked = self.fenced && self.plane == host;
        hold.outdate(if revoked { self.epoch } else { self.epoch.previous() });
    }

    fn grant(&mut self) -> Option<()> {
        self.learn(self.plane);
        let now = self.now(self.plane);
        let hold = &mut self.hosts[self.plane].hold;
        let renewal = hold.renew(self.epoch, now)?;
        hold.granted(&renewal, now);
        self.granted = Some(self.tick);
        Some(())
    }

    fn obey(&mut self, host: usize) -> Option<()> {
        let now = self.now(host);
        let Host { hold, stored } = &mut self.hosts[host];
        if hold.phase() == (Phase::Stopped {}) && *stored < hold.fenced() {
            return None;
        }
        match hold.order(now)? {
            HolderAction::Start { .. } => hold.started(),
            HolderAction::Stop { .. } => hold.stopped(),
            HolderAction::Return { .. } => return None,
        }
        Some(())
    }
}

impl Promises {
    fn restart(&self, state: &mut State, host: usize) {
        state.restarts += 1;
        let now = state.now(host);
        let Host { hold, stored } = &mut state.hosts[host];
        let mut next = new_hold(host, state.restarts, *stored);
        if let (Some(right), Some(ends)) = (hold.right(now), hold.granted_until()) {
            next.adopt(right.epoch, ends, TERMS.stop);
            next.set_alone(hold.is_alone());
        }
        if self.omission != Some(Omission::WaitAfterRestart) {
            next.keep_promises_until(now + TERMS.wait());
        }
        *hold = next;
    }
}

impl Model for Promises {
    type State = State;
    type Action = Move;

    fn init_states(&self) -> Vec<State> {
        let mut state = State {
            tick: 0,
            hosts: [0, 1].map(|host| Host { hold: new_hold(host, 0, None), stored: None }),
            restarts: 0,
            epoch: Epoch { generation: 1, counter: 1 },
            plane: 0,
            fenced: false,
            has_guarantee: true,
            granted: None,
            requests: BTreeSet::new(),
            promised: BTreeSet::new(),
        };
        state.grant().expect("the first plane gets its lease");
        state.hosts[0].stored = state.hosts[0].hold.fenced();
        state.obey(0).expect("and starts");
        vec![state]
    }

    fn actions(&self, state: &State, moves: &mut Vec<Move>) {
        moves.extend((state.tick < self.ticks).then_some(Move::Tick));
        moves.extend((!state.fenced && state.epoch.counter <= self.fences).then_some(Move::Fence));
        moves.extend((!state.fenced && state.granted.is_none()).then_some(Move::Grant));
        moves.extend((!state.fenced).then_some(Move::Guarantee(!state.has_guarantee)));
        moves.extend(state.requests.iter().cloned().map(Move::Promise));
        moves.extend(state.promised.iter().cloned().map(Move::Extend));
        for host in [0, 1] {
            moves.extend([Move::Learn(host), Move::Store(host), Move::Obey(host)]);
            moves.extend(state.is_fence_complete(self.omission).then_some(Move::Activate(host)));
            moves.extend((state.requests.len() < self.requests).then_some(Move::Ask(host)));
            moves.extend((state.restarts < self.restarts).then_some(Move::Restart(host)));
        }
    }

    fn next_state(&self, before: &State, step: Move) -> Option<State> {
        let mut state = before.clone();
        let asker = |renewal: &Renewal| usize::from(renewal.plane == plane(1));
        match step {
            Move::Tick => state.tick += 1,
            Move::Fence => state.fenced = true,
            Move::Activate(plane) => {
                state.epoch = state.epoch.next();
                state.plane = plane;
                (state.fenced, state.has_guarantee) = (false, true);
                state.granted = None;
            }
            Move::Guarantee(is_given) => {
                let hold = &mut state.hosts[before.plane].hold;
                (hold.phase() == Phase::Acting { epoch: before.epoch }).then_some(())?;
                hold.set_alone(!is_given);
                state.has_guarantee = is_given;
            }
            Move::Learn(host) => state.learn(host),
            Move::Store(host) => state.hosts[host].stored = state.hosts[host].hold.fenced(),
            Move::Grant => state.grant()?,
            Move::Ask(host) => {
                let hold = &mut state.hosts[host].hold;
                let Phase::Acting { epoch } = hold.phase() else { return None };
                state.requests.insert(hold.renew(epoch, before.now(host))?);
            }
            Move::Promise(renewal) => {
                let host = 1 - asker(&renewal);
                let waits = self.omission != Some(Omission::WaitForPromise);
                let until = before.now(host) + if waits { TERMS.wait() } else { Duration::ZERO };
                state.hosts[host].hold.promise(&renewal, until).then_some(())?;
                state.promised.insert(renewal);
            }
            Move::Extend(renewal) => {
                let host = asker(&renewal);
                state.hosts[host].hold.extended(&renewal, before.now(host));
            }
            Move::Obey(host) => state.obey(host)?,
            Move::Restart(host) => self.restart(&mut state, host),
        }
        (state != *before).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(ONE_WRITER, |_, state: &State| {
                !(state.may_write(0) && state.may_write(1))
            }),
            Property::sometimes(
                "the primary outlived the controllers' grant",
                |_, state: &State| {
                    state.epoch.counter == 1 && state.tick >= LEASE_TICKS && state.may_write(0)
                },
            ),
            Property::sometimes("the primary ran while the standby was opened", |_, it: &State| {
                it.plane == 1 && it.may_write(0)
            }),
            Property::sometimes("the standby started after a promise", |_, state: &State| {
                !state.promised.is_empty() && state.may_write(1)
            }),
        ]
    }
}
