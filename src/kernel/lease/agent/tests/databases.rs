//! Tests of one agent with a scripted database server, standby and log.

mod bounds;
mod duties;
mod processes;
mod tending;

use biplane_model::{Concern, ConcernKind, DatabaseRole, EngineKind, LocalFacts, MaxLoss};

use super::*;
use crate::lease::{
    DatabaseEntry, DatabaseOrder, DatabaseReport, FenceEntry, OrderKind, PeerReply, PeerRequest,
    Renewal,
};

const FIVE_SECONDS: MaxLoss = MaxLoss::AtMost(ms(5_000));
const PROMISE: Duration = ms(5_200);

/// The agent on east. Hooks end at once, and the server writes while it is the primary.
struct Host {
    now: Moment,
    wake: Moment,
    agent: Agent,
    entry: LeaseEntry,
    server: DatabaseState,
    local: LocalFacts,
    /// The standby's position.
    received: u64,
    replicates: bool,
    controllers_grant: bool,
    log_accepts: bool,
    peer_answers: bool,
    /// The last report that the log accepted.
    logged: Option<DatabaseReport>,
    ran: Vec<HookKind>,
    hooks_fail: bool,
    /// A hook that never ends.
    hangs: Option<HookKind>,
    outputs: Vec<AgentOutput>,
    petted: Option<Moment>,
}

impl Host {
    fn new(active: &str, role: DatabaseRole, max_loss: MaxLoss) -> Self {
        let database = DatabaseEntry {
            kept: None,
            has_first_bound: false,
            may_run_alone: false,
            promotions: None,
            catch_up: None,
            others: BTreeMap::new(),
            files_rejoin: false,
            files_order: None,
            unconfirmed: None,
            name: biplane_model::ServiceName::new("orders").unwrap(),
            engine: EngineKind::Hooks,
            endpoints: BTreeMap::new(),
            agents: BTreeMap::new(),
            keys: BTreeMap::new(),
            max_loss,
            peer: true,
            promise: PROMISE,
            adopted: true,
            discard: None,
            drill: None,
            order: None,
        };
        let entry = LeaseEntry {
            application: None,
            plane: Some(plane(active)),
            epoch: epoch(1),
            fence: None,
            length: ms(5_000),
            stop: ms(1_000),
            renew: ms(500),
            timeout: ms(200),
            keep: false,
            since: 0,
            processes: None,
            database: Some(Box::new(database)),
        };
        let now = Moment::from_micros(1_000_000);
        let history = "first".to_owned();
        let mut host = Self {
            now,
            wake: now,
            agent: process(&entry, None, now),
            entry,
            server: DatabaseState { role, history, position: Some(1), ..Default::default() },
            local: LocalFacts::default(),
            received: 0,
            replicates: true,
            controllers_grant: true,
            log_accepts: true,
            peer_answers: true,
            logged: None,
            ran: Vec::new(),
            hooks_fail: false,
            hangs: None,
            outputs: Vec::new(),
            petted: None,
        };
        host.pass(8_000);
        host
    }

    fn primary(max_loss: MaxLoss) -> Self {
        let mut host = Self::new("east", DatabaseRole::Stopped, max_loss);
        assert!(host.writes());
        assert_eq!(host.guarantee(), Some(max_loss));
        host.ran.clear();
        host
    }

    fn writes(&self) -> bool {
        self.server.role == DatabaseRole::Primary
    }

    fn guarantee(&self) -> Option<MaxLoss> {
        self.logged.as_ref()?.replication.as_ref()?.guarantee
    }

    fn pass(&mut self, millis: u64) {
        let until = self.now + ms(millis);
        self.put(AgentInput::TimePassed);
        while self.now < until {
            self.now = self.wake.max(self.now + ms(1)).min(until);
            if self.writes() {
                self.server.position = Some(self.now.as_micros());
            }
            if self.replicates {
                self.received = self.server.position.unwrap();
            }
            self.put(AgentInput::TimePassed);
        }
    }

    fn put(&mut self, input: AgentInput) {
        self.agent.handle(self.now, input);
        while let Some(output) = self.agent.poll() {
            if let Some(input) = self.carry_out(output) {
                self.now = self.now + Duration::from_micros(1);
                self.agent.handle(self.now, input);
            }
        }
    }

    fn carry_out(&mut self, output: AgentOutput) -> Option<AgentInput> {
        self.outputs.push(output.clone());
        Some(match output {
            AgentOutput::WaitUntil(at) => {
                self.wake = at;
                return None;
            }
            AgentOutput::Pet { .. } => {
                self.petted = Some(self.now);
                return None;
            }
            AgentOutput::Run { hook, .. } if self.hangs == Some(hook) => return None,
            AgentOutput::Run { group, hook, .. } if self.hooks_fail => {
                AgentInput::HookEnded { group, hook, well: false }
            }
            AgentOutput::Run { group, hook, commits_wait, .. } => {
                self.run(hook);
                self.server.synchronous |= commits_wait;
                AgentInput::HookEnded { group, hook, well: true }
            }
            AgentOutput::ReadState { group } => AgentInput::ServerRead {
                group,
                state: Box::new(self.server.clone()),
                local: self.local,
                stores: BTreeMap::new(),
            },
            AgentOutput::Keep { group, epoch } => AgentInput::Kept { group, epoch },
            AgentOutput::AskPeer(request) if self.peer_answers => {
                let role = DatabaseRole::Standby;
                let state =
                    DatabaseState { role, position: Some(self.received), ..self.server.clone() };
                let promised = request.renewal.is_some();
                AgentInput::PeerReplied(Box::new(PeerReply {
                    request: *request,
                    promised,
                    state,
                    stores: BTreeMap::new(),
                }))
            }
            AgentOutput::Report { group, report, .. } if self.log_accepts => {
                self.logged = Some((*report).clone());
                AgentInput::Reported { group, report }
            }
            AgentOutput::Register(asked) if self.controllers_grant => {
                AgentInput::Registered { asked, refused: BTreeSet::new() }
            }
            AgentOutput::Renew(renewals)
                if self.controllers_grant && self.entry.plane == Some(plane("east")) =>
            {
                AgentInput::Renewed(renewals.into_iter().map(RenewalReply::Granted).collect())
            }
            AgentOutput::Renew(renewals) if self.controllers_grant => {
                let why = Refusal::NotActive { plane: plane("west"), epoch: self.entry.epoch };
                let refuse = |renewal| RenewalReply::Refused(renewal, why.clone());
                AgentInput::Renewed(renewals.into_iter().map(refuse).collect())
            }
            _ => return None,
        })
    }

    fn run(&mut self, hook: HookKind) {
        self.ran.push(hook);
        let writes = self.writes();
        let server = &mut self.server;
        match hook {
            HookKind::Activate => {
                (server.role, server.synchronous) = (DatabaseRole::Primary, false)
            }
            HookKind::Fence | HookKind::Deactivate if writes => server.role = DatabaseRole::Stopped,
            HookKind::Follow => (server.role, server.streaming) = (DatabaseRole::Standby, true),
            HookKind::Synchronous => server.synchronous = true,
            HookKind::Asynchronous => server.synchronous = false,
            _ => {}
        }
    }

    fn lose_controllers(&mut self) {
        self.controllers_grant = false;
        self.log_accepts = false;
    }

    fn restart(&mut self, record: Option<LeaseRecord>) {
        self.agent = process(&self.entry, record, self.now);
        self.put(AgentInput::TimePassed);
    }

    /// Gives this plane the lease of the next epoch.
    fn activate(&mut self) {
        self.entry.plane = Some(plane("east"));
        self.entry.epoch = self.entry.epoch.next();
        self.put(AgentInput::Followed([(shop(), self.entry.clone())].into()));
    }

    /// Returns whether the agent renews the lease that west has in the first epoch.
    fn promises(&mut self) -> bool {
        self.promises_for(self.renewal_of_west())
    }

    fn renewal_of_west(&self) -> Renewal {
        Renewal {
            holder: holder(),
            seq: 1,
            group: shop(),
            plane: plane("west"),
            epoch: epoch(1),
            lease: self.entry.length,
            keep: false,
        }
    }

    fn promises_for(&mut self, renewal: Renewal) -> bool {
        let request = PeerRequest {
            holder: holder(),
            group: shop(),
            epoch: epoch(1),
            renewal: Some(renewal),
        };
        self.agent.answer_peer(request, self.now).unwrap().promised
    }
}

fn process(entry: &LeaseEntry, record: Option<LeaseRecord>, now: Moment) -> Agent {
    let setup = DatabaseSetup { key: String::new(), entry: Some(entry.clone()), record };
    let databases = [(shop(), setup)].into();
    let fenced = [(shop(), None)].into();
    Agent::with_databases(&holder(), &plane("east"), fenced, databases, ms(2_000), now)
}

#[test]
fn primary_outlives_the_controllers_only_while_the_standby_promises() {
    let mut host = Host::primary(MaxLoss::None);
    host.lose_controllers();
    host.pass(60_000);
    assert_eq!(host.ran, []);
    host.peer_answers = false;
    host.pass(4_000);
    assert!(!host.writes());
}

#[test]
fn lagging_primary_keeps_running_once_the_withdrawal_is_logged() {
    let mut host = Host::primary(FIVE_SECONDS);
    host.replicates = false;
    host.pass(30_000);
    assert_eq!((host.guarantee(), host.ran.len()), (None, 0));
    let lag = host.logged.clone().unwrap().replication.unwrap().lag_ms.unwrap();
    assert!((27_000..31_000).contains(&lag), "{lag}");
    host.replicates = true;
    host.pass(1_000);
    assert_eq!(host.guarantee(), Some(FIVE_SECONDS));
}

#[test]
fn lagging_primary_stops_within_max_loss_if_the_withdrawal_is_not_logged() {
    let mut host = Host::primary(FIVE_SECONDS);
    host.replicates = false;
    host.log_accepts = false;
    host.pass(4_000);
    assert!(!host.writes(), "although its lease is renewed");
    host.pass(30_000);
    assert!(!host.ran.contains(&HookKind::Activate));
    host.log_accepts = true;
    host.pass(1_000);
    assert!(host.writes() && host.guarantee().is_none());
}

#[test]
fn synchronous_commits_end_only_after_the_withdrawal_is_logged() {
    let mut host = Host::primary(MaxLoss::None);
    assert!(host.server.synchronous);
    host.replicates = false;
    host.log_accepts = false;
    host.pass(30_000);
    assert!(host.server.synchronous);
    host.log_accepts = true;
    host.pass(1_000);
    assert_eq!((host.server.synchronous, host.guarantee()), (false, None));
    host.replicates = true;
    host.pass(2_000);
    assert_eq!((host.server.synchronous, host.guarantee()), (true, Some(MaxLoss::None)));
}

#[test]
fn crashed_primary_keeps_its_guarantee_for_a_failover_and_is_then_restarted() {
    let mut host = Host::primary(FIVE_SECONDS);
    host.server.role = DatabaseRole::Stopped;
    host.pass(9_000);
    assert_eq!((host.writes(), host.guarantee()), (false, Some(FIVE_SECONDS)));
    assert!(host.agent.readiness(&shop(), host.now).unwrap().is_err());
    host.pass(2_000);
    assert!(host.writes());
}

#[test]
fn next_process_adopts_the_primary_even_without_controllers() {
    let mut host = Host::primary(FIVE_SECONDS);
    host.put(AgentInput::HandOver);
    assert!(host.agent.is_over());
    let record = host.agent.lease_record(&shop());
    host.lose_controllers();
    host.now = host.now + ms(1_000);
    host.restart(record);
    host.pass(30_000);
    assert_eq!((host.writes(), host.ran.len()), (true, 0));
}

#[test]
fn next_process_stops_a_primary_whose_lease_has_run_out() {
    let mut host = Host::primary(FIVE_SECONDS);
    let record = host.agent.lease_record(&shop()).unwrap();
    host.lose_controllers();
    host.now = record.stop_at();
    host.restart(Some(record));
    assert!(!host.writes());
}

#[test]
fn standby_is_promoted_only_after_its_promise() {
    let mut host = Host::new("west", DatabaseRole::Standby, FIVE_SECONDS);
    assert!(host.promises());
    host.activate();
    assert!(!host.promises(), "that epoch is over");
    host.pass(5_100);
    assert!(!host.writes());
    host.pass(500);
    assert!(host.writes());
}

#[test]
fn restarted_standby_waits_for_the_promises_that_it_has_forgotten() {
    let mut host = Host::new("west", DatabaseRole::Standby, FIVE_SECONDS);
    host.restart(None);
    host.activate();
    host.pass(5_100);
    assert!(!host.writes());
    host.pass(500);
    assert!(host.writes());
}

#[test]
fn server_that_is_opened_on_the_standby_plane_is_fenced_and_follows_again() {
    let mut host = Host::new("west", DatabaseRole::Standby, FIVE_SECONDS);
    assert_eq!(host.ran, [HookKind::Fence, HookKind::Follow]);
    host.server.role = DatabaseRole::Primary;
    host.pass(1_000);
    assert_eq!(host.ran[2..], [HookKind::Fence, HookKind::Follow]);
}

#[test]
fn activate_runs_for_as_long_as_the_lease_is_renewed() {
    let mut bench = Bench::new();
    bench.hook(HookKind::Fence, true);
    bench.follow();
    bench.pass(60_000);
    assert_eq!(bench.kills, 0);
    bench.controllers_reachable = false;
    bench.pass(4_000);
    assert_eq!(bench.kills, 1);
}

#[test]
fn waiting_commits_are_released_although_the_state_cannot_be_read() {
    let mut host = Host::primary(MaxLoss::None);
    host.server.role = DatabaseRole::Unknown;
    host.server.synchronous = false;
    host.pass(5_000);
    assert_eq!((host.guarantee(), &host.ran[..]), (None, &[HookKind::Asynchronous][..]));
}

#[test]
fn crashed_primary_is_ready_again_as_a_standby() {
    let mut host = Host::primary(FIVE_SECONDS);
    host.replicates = false;
    host.pass(3_000);
    host.lose_controllers();
    host.peer_answers = false;
    host.server.role = DatabaseRole::Stopped;
    host.put(AgentInput::TimePassed);
    host.entry.plane = Some(plane("west"));
    host.entry.epoch = epoch(2);
    host.pass(300);
    host.put(AgentInput::Followed([(shop(), host.entry.clone())].into()));
    host.pass(2_000);
    assert_eq!(host.server.role, DatabaseRole::Standby);
    assert_eq!(host.agent.readiness(&shop(), host.now), Some(Ok(())));
}

#[test]
fn standby_stays_ready_and_promises_nothing_during_a_long_fence() {
    let mut host = Host::new("west", DatabaseRole::Standby, FIVE_SECONDS);
    host.entry.plane = None;
    host.entry.fence = Some(FenceEntry { index: 9, plane: plane("west") });
    host.put(AgentInput::Followed([(shop(), host.entry.clone())].into()));
    assert!(!host.promises());
    host.pass(60_000);
    assert_eq!(host.agent.readiness(&shop(), host.now), Some(Ok(())));
}

#[test]
fn standby_promises_only_a_lease_that_ends_and_only_after_its_fence_hook() {
    let mut host = Host::new("west", DatabaseRole::Standby, FIVE_SECONDS);
    assert!(!host.promises_for(Renewal { keep: true, ..host.renewal_of_west() }));
    host.agent = process(&host.entry, None, host.now);
    assert!(!host.promises(), "its server may still be a primary");
    host.pass(100);
    assert!(host.promises());
}

#[test]
fn promises_of_the_standby_keep_the_watchdog_from_resetting_the_host() {
    let mut host = Host::primary(MaxLoss::None);
    host.agent = host.agent.with_watchdog(ms(4_500));
    host.pass(1_000);
    host.lose_controllers();
    host.pass(30_000);
    assert!(host.writes() && host.petted.is_some_and(|at| host.now.since(at) < ms(1_000)));
}

#[test]
fn next_process_keeps_the_guarantee_that_the_log_may_hold() {
    let mut host = Host::primary(FIVE_SECONDS);
    (host.replicates, host.log_accepts) = (false, false);
    host.pass(2_000);
    host.restart(host.agent.lease_record(&shop()));
    assert!(host.writes());
    host.pass(3_000);
    assert!(!host.writes(), "a failover would lose more than five seconds");
}

#[test]
fn next_process_does_not_adopt_a_primary_whose_epoch_is_fenced() {
    let host = Host::primary(FIVE_SECONDS);
    for (fenced, adopts) in [(None, true), (Some(epoch(1)), false)] {
        let record = host.agent.lease_record(&shop());
        let databases = [(shop(), DatabaseSetup { key: String::new(), entry: None, record })];
        let (fenced, east) = ([(shop(), fenced)].into(), plane("east"));
        let next =
            Agent::with_databases(&holder(), &east, fenced, databases.into(), ms(2_000), host.now);
        assert_eq!(next.lease_record(&shop()).is_some(), adopts);
    }
}

#[test]
fn synchronous_primary_that_hangs_keeps_its_guarantee() {
    let mut host = Host::primary(MaxLoss::None);
    host.server.role = DatabaseRole::Unresponsive;
    host.pass(10_000);
    assert_eq!(host.guarantee(), Some(MaxLoss::None));
}

#[test]
fn crashed_primary_without_a_guarantee_is_restarted_without_waiting_for_a_failover() {
    let mut host = Host::primary(FIVE_SECONDS);
    host.replicates = false;
    host.pass(10_000);
    host.server.role = DatabaseRole::Stopped;
    host.pass(2_000);
    assert!(host.writes());
}

#[test]
fn primary_on_the_standby_plane_is_left_alone_until_the_database_is_adopted() {
    let mut host = Host::new("west", DatabaseRole::Standby, FIVE_SECONDS);
    host.entry.database.as_mut().unwrap().adopted = false;
    host.put(AgentInput::Followed([(shop(), host.entry.clone())].into()));
    host.server.role = DatabaseRole::Primary;
    host.pass(5_000);
    assert!(host.writes());
}

fn maintain(host: &mut Host, at: Option<&str>) {
    let order =
        |at| DatabaseOrder { index: 7, kind: OrderKind::Maintenance, plane: Some(plane(at)) };
    host.entry.database.as_mut().unwrap().order = at.map(order);
    let group = host.agent.groups().next().unwrap().clone();
    host.put(AgentInput::Followed([(group, host.entry.clone())].into()));
    host.pass(1_000);
}

#[test]
fn concern_about_loss_withdraws_the_guarantee_until_it_is_gone() {
    let mut host = Host::primary(MaxLoss::None);
    host.server.concerns = vec![Concern::new(ConcernKind::Loss, "a filter", "")];
    host.pass(500);
    assert_eq!(host.guarantee(), None);
    assert!(host.logged.as_ref().unwrap().replication.as_ref().unwrap().is_partial);
    host.server.concerns[0].kind = ConcernKind::Error;
    host.pass(1_000);
    assert_eq!(host.guarantee(), Some(MaxLoss::None));
}

#[test]
fn primary_in_maintenance_stays_stopped_until_the_end_and_still_needs_its_lease() {
    let mut host = Host::primary(MaxLoss::None);
    maintain(&mut host, Some("east"));
    assert_eq!((host.guarantee(), host.server.synchronous), (Some(MaxLoss::None), true));
    (host.server.role, host.server.synchronous) = (DatabaseRole::Stopped, false);
    host.pass(40_000);
    assert_eq!(host.guarantee(), None);
    host.server.role = DatabaseRole::Primary;
    host.pass(2_000);
    assert_eq!(host.ran, [HookKind::Asynchronous, HookKind::Synchronous]);
    host.server.role = DatabaseRole::Stopped;
    host.pass(1_000);
    maintain(&mut host, None);
    host.pass(3_000);
    assert_eq!((host.writes(), host.guarantee()), (true, Some(MaxLoss::None)));

    maintain(&mut host, Some("east"));
    (host.controllers_grant, host.peer_answers) = (false, false);
    host.pass(5_000);
    assert!(!host.writes());
}

#[test]
fn standby_in_maintenance_is_left_alone_unless_it_accepts_writes() {
    let mut host = Host::new("west", DatabaseRole::Standby, FIVE_SECONDS);
    maintain(&mut host, Some("east"));
    host.ran.clear();
    host.server.role = DatabaseRole::Stopped;
    host.pass(40_000);
    assert_eq!(host.ran, []);
    host.server.role = DatabaseRole::Primary;
    host.pass(500);
    assert_eq!(host.ran, [HookKind::Fence]);
    maintain(&mut host, None);
    assert_eq!(host.server.role, DatabaseRole::Standby);
}

#[test]
fn standby_follows_again_until_its_order_is_obeyed() {
    let mut host = Host::new("west", DatabaseRole::Standby, FIVE_SECONDS);
    let order = DatabaseOrder { index: 7, kind: OrderKind::Restart, plane: Some(plane("east")) };
    host.entry.database.as_mut().unwrap().order = Some(order);
    host.put(AgentInput::Followed([(shop(), host.entry.clone())].into()));
    for (obeyed, follows) in [(None, true), (Some(7), false)] {
        host.server.obeyed = obeyed;
        host.pass(2_000);
        host.ran.clear();
        host.pass(10_000);
        assert_eq!(host.ran.contains(&HookKind::Follow), follows);
    }
}

#[test]
fn planned_move_gets_its_measurements_only_when_the_primary_is_prepared() {
    let mut host = Host::primary(FIVE_SECONDS);
    let reports_in_two_seconds = |host: &mut Host| {
        let before = host.logged.as_ref().unwrap().seq;
        host.server.obeyed = Some(7);
        host.pass(2_000);
        host.logged.as_ref().unwrap().seq - before
    };
    // The next report is then not due for ten seconds.
    let last = host.logged.as_ref().unwrap().seq;
    while host.logged.as_ref().unwrap().seq == last {
        host.pass(100);
    }
    host.entry.database.as_mut().unwrap().catch_up = Some(7);
    host.local.prepared_for = Some(3);
    let group = host.agent.groups().next().unwrap().clone();
    host.put(AgentInput::Followed([(group, host.entry.clone())].into()));
    assert_eq!(reports_in_two_seconds(&mut host), 0);
    host.local.prepared_for = Some(7);
    assert!(reports_in_two_seconds(&mut host) >= 6);
}
