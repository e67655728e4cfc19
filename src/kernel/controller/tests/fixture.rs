//! A context and a sink for unit tests of one component, without consensus, network or other
//! controllers.
//!
//! The context holds the ledger and the time that a component reads. The sink collects the commands
//! that it proposes, and the work (effects) that it asks of the runtime.

use biplane_model::{GroupName, HolderName, HostName, LedgerTime, Reason, ServiceName, StatePair};

pub(crate) use super::settings::{group, hooked, many, plane, with_scheduled_drill};
use super::*;
use crate::controller::lease::fence::Fencing;
use crate::controller::lease::waits::LeaseWaits;
use crate::controller::member::slowness::Speeds;
use crate::controller::round::ask::Questions;
use crate::controller::soft_state::SoftState;
use crate::controller::switchover::drive::Driver;
use crate::controller::switchover::hooks::RunningHooks;
use crate::controller::switchover::precheck::Prechecks;
use crate::controller::switchover::steps::{Conclusion, Steps};
use crate::controller::switchover::verify::Verifying;
use crate::controller::switchover::witnesses::RouteEvidence;
use crate::lease::{Holder, Run};
use crate::ledger::{Applied, Command, Envelope, FORMAT, Move, RULESET, RequestKey, SwitchCommand};
use crate::switchover::{self, Kind, State, Switchover};
use crate::zone::EpochRecord;
pub(crate) use biplane_model::HealthState::{Down, Up};

pub(crate) const MS: Duration = Duration::from_millis(1);

pub(crate) fn shop() -> GroupName {
    group("shop")
}

pub(crate) fn web() -> ServiceName {
    ServiceName::new("web").expect("a name")
}

pub(crate) fn shared() -> Cluster {
    settings::cluster(Mode::Auto)
}

pub(crate) fn exclusive() -> Cluster {
    settings::exclusive(Mode::Auto, settings::terms())
}

pub(crate) fn app() -> GroupName {
    GroupName::new("app").expect("a name")
}

pub(crate) fn api() -> ServiceName {
    ServiceName::new("api").expect("a name")
}

/// Returns the exclusive group `shop`, and the shared group `app` with the service `api`, which needs it.
pub(crate) fn app_needs_shop() -> Cluster {
    let (mut cluster, mut settings) = (exclusive(), shared().groups[&shop()].clone());
    (settings.services, settings.needs) = (vec![api()], vec![shop()]);
    cluster.services.insert(api(), cluster.services[&web()].clone());
    cluster.groups.insert(app(), settings);
    cluster
}

pub(crate) fn passed(id: EffectId, outcome: ReceiptOutcome) -> Receipt {
    Receipt { id, outcome: Ok(outcome) }
}

pub(crate) fn failed(id: EffectId) -> Receipt {
    Receipt { id, outcome: Err("broken".to_owned()) }
}

pub(crate) struct Fixture {
    pub(crate) cx: Context,
    pub(crate) out: Sink,
    pub(crate) soft: SoftState,
}

impl Fixture {
    /// Returns controller 1 with an empty ledger.
    pub(crate) fn unconfigured(cluster: Cluster) -> Self {
        let now = Moment::from_micros(1_000_000);
        let mut cx = Context {
            speeds: Speeds::default(),
            renewals: crate::lease::RenewalTimes::default(),
            silences: crate::lease::Silences::default(),
            me: MemberId(1),
            incarnation: Incarnation(1),
            file: Arc::new(cluster),
            started: now,
            now,
            clocks: Default::default(),
            ledger: Ledger::default(),
            distances: Default::default(),
        };
        cx.on_own_clock(WallTime(1_700_000_000_000));
        Self { cx, out: Sink::default(), soft: SoftState::new("".into(), None, 1) }
    }

    /// Returns controller 1 of a cluster whose observers report both planes as up.
    pub(crate) fn new(cluster: Cluster) -> Self {
        let mut f = Self::unconfigured(cluster.clone());
        f.log(Command::Raise { ruleset: RULESET });
        f.log(Command::Configure(Box::new(cluster)));
        f.report([Up, Up]);
        f
    }

    pub(crate) fn pass(&mut self, span: Duration) {
        self.cx.now = self.cx.now + span;
    }

    /// Applies a command, which the ledger must accept.
    pub(crate) fn log(&mut self, command: Command) -> Vec<Applied> {
        let cx = &mut self.cx;
        let at = LedgerTime(cx.now.as_micros() / 1_000);
        let wall = cx.wall_now();
        let entry = Envelope { format: FORMAT, at, wall, by: cx.me, commands: vec![command] };
        let applied = cx.ledger.apply(cx.ledger.index() + 1, 1, &entry.encode());
        assert!(!applied.iter().any(|it| matches!(it, Applied::Refused(..))), "{applied:?}");
        applied
    }

    /// Applies the next batch of proposed commands.
    pub(crate) fn commit(&mut self) -> Vec<Applied> {
        self.out.take_batch().into_iter().flat_map(|command| self.log(command)).collect()
    }

    /// Returns the ids of the effects requested since the last call. Panics unless there are `N`.
    #[track_caller]
    pub(crate) fn effects<const N: usize>(&mut self) -> [EffectId; N] {
        let ids = self.out.outputs().drain(..).filter_map(|output| match output {
            Output::Perform(order) => Some(order.id),
            _ => None,
        });
        ids.collect::<Vec<_>>().try_into().expect("another number of effects")
    }

    pub(crate) fn key(&self) -> RequestKey {
        RequestKey::new(self.cx.me, Incarnation(1), self.cx.ledger.index())
    }

    /// Logs these states of east and west as every observer's report, and as its vote if a
    /// confirmation round is open.
    pub(crate) fn report(&mut self, planes: [HealthState; 2]) {
        for observer in [1, 2, 3].map(MemberId) {
            self.report_of(observer, planes);
            if let Some(question) = self.cx.ledger.groups()[&shop()].question {
                let (incarnation, seq, isolated) = (Incarnation(1), self.cx.ledger.index(), false);
                let states = BTreeMap::from([(web(), StatePair(planes))]);
                self.log(Command::Ballot {
                    question,
                    observer,
                    incarnation,
                    seq,
                    isolated,
                    states,
                });
            }
        }
    }

    /// Logs these states of east and west as one observer's report.
    pub(crate) fn report_of(&mut self, observer: MemberId, planes: [HealthState; 2]) {
        let (incarnation, seq) = (Incarnation(1), self.cx.ledger.index());
        let states = BTreeMap::from([(web(), StatePair(planes))]);
        self.log(Command::Report { observer, incarnation, seq, isolated: false, states });
    }

    /// Opens a confirmation round for the group, and logs these states as all votes.
    pub(crate) fn vote(&mut self, planes: [HealthState; 2]) {
        self.log(Command::Question { groups: [shop()].into(), config: 1, why: Reason::default() });
        self.report(planes);
    }

    /// Registers the agent `db` on `host-1` of east.
    pub(crate) fn register(&mut self) {
        self.register_agent("db", "east");
    }

    /// Registers an agent of the plane `at` on `host-1`.
    pub(crate) fn register_agent(&mut self, name: &str, at: &str) {
        self.log(Command::Register {
            request: self.key(),
            holder: Holder { name: HolderName::new(name).expect("a name"), run: Run(1) },
            host: HostName::new("host-1").expect("a name"),
            planes: [plane(at)].into(),
            groups: [shop()].into(),
            after: BTreeSet::new(),
            gateway: false,
        });
    }

    pub(crate) fn switchover(&self) -> Arc<Switchover> {
        Arc::clone(self.cx.ledger.switchovers().values().next_back().expect("one has begun"))
    }

    /// Begins a switchover to west, and drives it to this state.
    pub(crate) fn switch(&mut self, kind: Kind, state: State) -> Arc<Switchover> {
        let base = self.cx.ledger.routes()[&shop()].epoch;
        self.log(Command::Switch(SwitchCommand {
            request: self.key(),
            by: "ann".to_owned(),
            kind,
            moved: Move { group: shop(), to: plane("west"), base },
            reason: "test".to_owned(),
            idempotency: None,
            accept_loss: None,
            host_is_off: false,
            overrides: BTreeSet::new(),
            proposer: false,
        }));
        self.drive_to(state)
    }

    pub(crate) fn drive_to(&mut self, state: State) -> Arc<Switchover> {
        for _ in 0..8 {
            if self.switchover().state == state {
                return self.switchover();
            }
            if self.switchover().state == State::Prechecking {
                self.vote([Up, Up]);
            }
            self.drive(&LeaseWaits::default());
        }
        panic!("not {state}: {:?}", self.switchover())
    }

    /// Drives the switchover once, as a new leader would, and applies the step.
    pub(crate) fn drive(&mut self, waits: &LeaseWaits) {
        let mut steps = Steps::default();
        steps.wake(self.switchover().id);
        Driver {
            cx: &self.cx,
            out: &mut self.out,
            waits,
            witnesses: &RouteEvidence::of(&self.soft),
            questions: &Questions::default(),
            steps: &mut steps,
            prechecks: &mut Prechecks::default(),
            fencing: &mut Fencing::default(),
            hooks: &mut RunningHooks::default(),
            verifying: &mut Verifying::default(),
        }
        .run();
        self.commit();
    }

    /// Ends the verification.
    pub(crate) fn verified(&mut self, converging: Vec<Reason>) {
        let id = self.switchover().id;
        let event = switchover::Event::Verified;
        Steps::default().conclude(
            &mut self.out,
            id,
            Conclusion { event, converging, note: Reason::default(), verification: None },
        );
        self.commit();
    }

    /// Returns the response of a DNS server that serves the current route.
    pub(crate) fn dns(&self) -> ReceiptOutcome {
        let route = &self.cx.ledger.routes()[&shop()];
        ReceiptOutcome::Dns(EpochRecord {
            group: shop(),
            plane: route.plane.clone(),
            epoch: route.epoch,
        })
    }
}
