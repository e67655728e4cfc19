//! Tests of databases: which reports let a switchover stop the primary and promote the standby.

mod alone;
mod applications;
mod members;
mod moves;
mod orders;
mod promotions;
mod restarts;
mod takeovers;

pub(super) use applications::story_of_applications;
use biplane_kernel::lease::{
    Database, DatabaseReport, Proof, Rejoin, ReplicationReport, TenureError,
};
use biplane_kernel::policy::Hold;
use biplane_kernel::switchover::{AcceptedLoss, Intervention};
pub(super) use orders::story_of_orders;
pub(super) use restarts::story_of_failed_restart;

use biplane_model::{Address, DatabaseRole, DatabaseState, EngineKind, Fork, MaxLoss};

use super::golden::golden;
use super::leases::{exclusive, holder};
use super::*;

const FIVE_SECONDS: MaxLoss = MaxLoss::AtMost(Duration::from_secs(5));

fn with_database(rejoin: Rejoin) -> Cluster {
    let addresses = |port: u16| {
        let at = |host: u8| Address::Socket(([10, 0, 0, host], port).into());
        BTreeMap::from([(plane("east"), at(1)), (plane("west"), at(2))])
    };
    let mut cluster = exclusive();
    cluster.groups.get_mut(&group("shop")).unwrap().database = Some(Box::new(Database {
        name: service("web"),
        engine: EngineKind::Postgresql,
        endpoints: addresses(5432),
        agents: addresses(7470),
        max_loss: FIVE_SECONDS,
        rejoin,
        within: secs(10),
        peer: true,
        others: BTreeMap::new(),
    }));
    cluster
}

fn server(at: &str, role: DatabaseRole, position: u64) -> DatabaseReport {
    let history = "first".to_owned();
    let state = DatabaseState { role, history, position: Some(position), ..Default::default() };
    DatabaseReport {
        seq: 0,
        plane: plane(at),
        state,
        fence: None,
        replication: None,
        key: format!("key-{at}"),
        marks: BTreeSet::new(),
        keeps_first_bound: false,
        can_begin_synchronous: false,
    }
}

/// Returns east's report as the primary, with the standby at position 90.
fn primary(guarantee: Option<MaxLoss>, lag_ms: u64) -> DatabaseReport {
    let replication = ReplicationReport {
        epoch: Epoch { generation: 1, counter: 1 },
        guarantee,
        history: "first".to_owned(),
        position: 90,
        lag_ms: Some(lag_ms),
        age_ms: Some(lag_ms),
        is_partial: false,
    };
    DatabaseReport { replication: Some(replication), ..server("east", DatabaseRole::Primary, 100) }
}

fn forked(transactions: Option<u64>) -> DatabaseReport {
    let mut report = server("east", DatabaseRole::Forked, 100);
    report.state.fork = Some(Fork { id: "first@95".to_owned(), transactions, saved: None });
    report
}

impl TestLedger {
    fn unadopted(rejoin: Rejoin) -> Self {
        let mut book = Self::empty();
        book.log(vec![Command::Raise { ruleset: 12 }]);
        book.log(vec![Command::Configure(Box::new(with_database(rejoin)))]);
        for at in ["east", "west"] {
            book.register(&holder(at, 1), at, "shop");
        }
        book
    }

    /// Returns a ledger whose primary on east guarantees `FIVE_SECONDS`.
    fn replicating(rejoin: Rejoin) -> Self {
        let mut book = Self::unadopted(rejoin);
        assert_eq!(book.tell(server("west", DatabaseRole::Standby, 90)), None);
        assert_eq!(book.tell(primary(Some(FIVE_SECONDS), 250)), None);
        book
    }

    /// Like `replicating`, under the ruleset that has concerns and orders.
    fn with_concerns() -> Self {
        let mut book = Self::replicating(Rejoin::Ask);
        book.log(vec![Command::Raise { ruleset: 13 }]);
        book
    }

    fn report_command(&mut self, mut report: DatabaseReport) -> Command {
        self.counter += 1;
        if report.seq == 0 {
            report.seq = self.counter;
        }
        let holder = holder(report.plane.as_str(), 1);
        let request = key(1, self.counter);
        Command::Database {
            request,
            holder,
            group: group("shop"),
            report: Box::new(report),
            stores: BTreeMap::new(),
        }
    }

    /// Logs an agent's report, and returns its refusal, if any.
    fn tell(&mut self, report: DatabaseReport) -> Option<RefusalReason> {
        let command = self.report_command(report);
        let Outcome::Leases { refused } = self.settle(command) else { panic!("a lease outcome") };
        refused.into_values().next()
    }

    fn rejoin_command(&mut self, fork: &str) -> Command {
        self.counter += 1;
        let request = key(1, self.counter);
        let (by, reason) = ("ann".to_owned(), String::new());
        Command::Rejoin { request, by, group: group("shop"), fork: fork.to_owned(), reason }
    }

    /// Starts a switchover to west, and fences east. Returns it with the index of the fence.
    fn fence_east(&mut self, kind: Kind) -> (SwitchoverId, u64) {
        let Outcome::Switchover(id, _) = self.switch(kind, "shop", "west") else {
            panic!("accepted")
        };
        let round = self.ask("shop");
        self.all_vote(round, "web=uu stats=uu");
        assert_eq!(refused(&self.step(id, Event::Fence, None)), [] as [&RefusalReason; 0]);
        (id, self.ledger.index())
    }

    fn after_fence(&mut self, fence: u64, report: DatabaseReport) {
        assert_eq!(self.tell(DatabaseReport { fence: Some(fence), ..report }), None);
    }

    fn promotes(&mut self, id: SwitchoverId, fence: u64) -> bool {
        self.step(id, Event::Activate, Some(FenceProof { fence, proof: Proof::Waited }));
        self.state(id) == State::Activating
    }

    /// Returns a ledger in which a forced switchover has promoted west.
    fn failed_over(rejoin: Rejoin) -> (Self, SwitchoverId) {
        let mut book = Self::replicating(rejoin);
        let (id, fence) = book.fence_east(Kind::Forced);
        book.after_fence(fence, server("west", DatabaseRole::Standby, 95));
        assert!(book.promotes(id, fence));
        (book, id)
    }

    fn may_fence(&self, accepted: Option<AcceptedLoss>) -> bool {
        self.ledger.against_fence(&group("shop"), &plane("west"), accepted).is_none()
    }

    fn discard(&self) -> Option<String> {
        self.ledger.lease_entries()[&group("shop")].database.as_ref()?.discard.clone()
    }
}

pub(super) fn story_of_databases(mut each: impl FnMut(&str, Vec<u8>)) {
    let (mut book, _) = TestLedger::failed_over(Rejoin::Ask);
    let commands = [
        ("database", book.report_command(forked(Some(3)))),
        ("rejoin", book.rejoin_command("first@95")),
    ];
    for (file, command) in commands {
        let bytes = golden(&format!("{file}.json"), &book.entry(vec![command]));
        each(file, bytes.clone());
        book.ledger.apply(book.ledger.index() + 1, 1, &bytes);
    }
    assert_eq!(book.discard().as_deref(), Some("first@95"));
    assert_eq!(Ledger::from_bytes(&book.ledger.to_bytes()), Ok(book.ledger));
}

#[test]
fn primary_is_not_fenced_without_guarantee_unless_loss_is_accepted() {
    let mut book = TestLedger::replicating(Rejoin::Ask);
    assert!(book.may_fence(None));
    book.tell(primary(None, 30_000));
    let Outcome::Refused(RefusalReason::Held(holds)) = book.switch(Kind::Forced, "shop", "west")
    else {
        panic!("refused")
    };
    assert!(matches!(holds[..], [Hold::TargetLacksData(_)]), "{holds:?}");
    // The primary may write for one more lease, so the lag alone is not enough.
    assert!(!book.may_fence(Some(AcceptedLoss::AtMost(secs(31)))));
    assert!(book.may_fence(Some(AcceptedLoss::AtMost(secs(40)))));
    book.pass(secs(10));
    assert!(!book.may_fence(Some(AcceptedLoss::AtMost(secs(40)))));
    assert!(book.may_fence(Some(AcceptedLoss::Any)));
}

#[test]
fn guarantee_that_ends_during_prechecks_stops_the_fence() {
    let mut book = TestLedger::replicating(Rejoin::Ask);
    let Outcome::Switchover(id, _) = book.switch(Kind::Forced, "shop", "west") else { panic!() };
    book.tell(primary(None, 2_000));
    assert!(matches!(refused(&book.step(id, Event::Fence, None))[..], [RefusalReason::Behind(_)]));
}

#[test]
fn standby_of_another_history_or_role_is_no_target() {
    let mut other = server("west", DatabaseRole::Standby, 500);
    other.state.history = "second".to_owned();
    for report in [other, server("west", DatabaseRole::Rejoining, 90)] {
        let mut book = TestLedger::replicating(Rejoin::Ask);
        book.tell(report);
        assert!(!book.may_fence(None));
    }
}

#[test]
fn planned_switchover_promotes_only_at_the_final_position() {
    let mut book = TestLedger::replicating(Rejoin::Ask);
    let (id, fence) = book.fence_east(Kind::Planned);
    book.after_fence(fence, server("west", DatabaseRole::Standby, 119));
    assert!(!book.promotes(id, fence), "the guarantee is not enough");
    book.tell(server("east", DatabaseRole::Stopped, 100));
    assert!(!book.promotes(id, fence), "this position was read before the stop");
    book.after_fence(fence, server("east", DatabaseRole::Stopped, 120));
    assert!(!book.promotes(id, fence));
    book.after_fence(fence, server("west", DatabaseRole::Standby, 120));
    assert!(book.promotes(id, fence));
    let data = book.ledger.switchovers()[&id].handover.data.clone().unwrap();
    assert_eq!(data.bound, Some(MaxLoss::None));
}

#[test]
fn failover_needs_a_fresh_report_of_a_standby_that_kept_its_data() {
    let mut book = TestLedger::replicating(Rejoin::Ask);
    let (id, fence) = book.fence_east(Kind::Forced);
    assert!(!book.promotes(id, fence));
    book.after_fence(fence, server("west", DatabaseRole::Standby, 89));
    assert!(!book.promotes(id, fence));
    let skip = book.intervene_command(id, Intervention::Skip, Some("any"));
    assert_eq!(book.settle(skip), Outcome::Done {});
    assert!(book.promotes(id, fence));
    assert_eq!(book.ledger.switchovers()[&id].handover.data.as_ref().unwrap().bound, None);
}

#[test]
fn guarantee_cannot_be_withdrawn_after_the_fence() {
    let mut book = TestLedger::replicating(Rejoin::Ask);
    book.fence_east(Kind::Forced);
    let refusal = book.tell(primary(None, 2_000));
    assert!(matches!(refusal, Some(RefusalReason::Lease(TenureError::NotActive { .. }))));
}

#[test]
fn delayed_report_does_not_restore_a_withdrawn_guarantee() {
    let mut book = TestLedger::replicating(Rejoin::Ask);
    book.tell(DatabaseReport { seq: 101, ..primary(None, 2_000) });
    let refusal = book.tell(DatabaseReport { seq: 100, ..primary(Some(FIVE_SECONDS), 0) });
    assert_eq!(refusal, Some(RefusalReason::Lease(TenureError::OldReport {})));
    assert!(!book.may_fence(None));
}

#[test]
fn new_agent_process_ends_the_guarantee_and_a_second_agent_is_refused() {
    let mut book = TestLedger::replicating(Rejoin::Ask);
    let Outcome::Leases { refused } = book.register(&holder("other", 5), "east", "shop") else {
        panic!()
    };
    assert!(matches!(
        refused[&group("shop")],
        RefusalReason::Lease(TenureError::SecondAgent { .. })
    ));
    assert!(book.may_fence(None));
    let mut command = book.register_command(&holder("east", 2), "east");
    if let Command::Register { after, .. } = &mut command {
        after.insert(holder("east", 1).run);
    }
    assert_eq!(book.settle(command), Outcome::Leases { refused: BTreeMap::new() });
    assert!(!book.may_fence(None));
}

#[test]
fn lease_of_unadopted_database_moves_only_to_its_primary() {
    let mut book = TestLedger::unadopted(Rejoin::Ask);
    book.tell(server("west", DatabaseRole::Primary, 100));
    assert!(!book.may_fence(Some(AcceptedLoss::Any)), "east may be a primary too");
    book.tell(server("east", DatabaseRole::Standby, 100));
    assert!(book.may_fence(None));
    book.tell(server("west", DatabaseRole::Standby, 100));
    assert!(!book.may_fence(Some(AcceptedLoss::Any)));
}

#[test]
fn fork_is_counted_in_the_record_and_discarded_only_by_permission() {
    let (mut book, id) = TestLedger::failed_over(Rejoin::Ask);
    book.tell(forked(Some(3)));
    let data = book.ledger.switchovers()[&id].handover.data.clone().unwrap();
    assert_eq!((data.bound, data.estimate_ms), (Some(FIVE_SECONDS), Some(250)));
    assert_eq!((data.transactions, book.discard()), (Some(3), None));
    let other = book.rejoin_command("first@12");
    assert!(matches!(book.settle(other), Outcome::Refused(RefusalReason::Database(_))));
    assert_eq!(book.discard(), None);
}

#[test]
fn automatic_rejoin_discards_only_what_was_counted() {
    for (transactions, discard) in [(Some(3), Some("first@95")), (None, None)] {
        let (mut book, _) = TestLedger::failed_over(Rejoin::Auto);
        book.tell(forked(transactions));
        assert_eq!(book.discard().as_deref(), discard);
    }
}

#[test]
fn promise_does_not_shrink_with_the_lease() {
    let mut book = TestLedger::replicating(Rejoin::Ask);
    let promise = |book: &TestLedger| book.ledger.database(&group("shop")).unwrap().1.promise;
    let before = promise(&book);
    assert!(before > secs(5));
    let mut shorter = with_database(Rejoin::Ask);
    shorter.groups.get_mut(&group("shop")).unwrap().exclusive.as_mut().unwrap().terms.lease =
        secs(3);
    assert!(matches!(book.configure(shorter), Outcome::Configured(_)));
    assert_eq!(promise(&book), before);
}

#[test]
fn old_primary_resumes_without_loss_only_if_its_successor_was_never_promoted() {
    for (history, role, resumes) in [
        ("first", DatabaseRole::Stopped, true),
        ("second", DatabaseRole::Stopped, false),
        ("first", DatabaseRole::Primary, false),
    ] {
        let (mut book, _) = TestLedger::failed_over(Rejoin::Ask);
        book.tell(server("east", DatabaseRole::Stopped, 100));
        let mut west = server("west", role, 120);
        west.state.history = history.to_owned();
        book.tell(west);
        let against = book.ledger.against_fence(&group("shop"), &plane("east"), None);
        assert_eq!(against.is_none(), resumes);
    }
}

#[test]
fn guarantee_of_the_old_primary_ends_with_the_promotion() {
    let (book, _) = TestLedger::failed_over(Rejoin::Ask);
    assert_eq!(book.ledger.database(&group("shop")).unwrap().1.replication, None);
}

#[test]
fn report_of_another_process_does_not_replace_that_of_the_registered_agent() {
    let mut book = TestLedger::replicating(Rejoin::Ask);
    let mut command = book.report_command(server("west", DatabaseRole::Standby, 500));
    if let Command::Database { holder: sender, .. } = &mut command {
        *sender = holder("west", 2);
    }
    let refused = [(group("shop"), RefusalReason::Lease(TenureError::OldReport {}))].into();
    assert_eq!(book.settle(command), Outcome::Leases { refused });
}

#[test]
fn fork_on_the_new_primary_is_no_loss_of_the_switchover() {
    let (mut book, id) = TestLedger::failed_over(Rejoin::Ask);
    book.tell(DatabaseReport { plane: plane("west"), ..forked(Some(3)) });
    assert_eq!(book.ledger.switchovers()[&id].handover.data.as_ref().unwrap().transactions, None);
}

#[test]
fn plane_that_holds_the_lease_would_lose_nothing() {
    let book = TestLedger::replicating(Rejoin::Ask);
    let bound = |to| book.ledger.data_loss(&group("shop"), &plane(to)).unwrap().bound;
    assert_eq!(bound("east"), Some(MaxLoss::None));
    assert_ne!(bound("west"), Some(MaxLoss::None));
}

#[test]
fn guarantee_from_a_backup_bounds_no_loss() {
    let mut book = TestLedger::replicating(Rejoin::Ask);
    let routes = [(group("shop"), plane("west"))].into();
    let restore = Restore { routes, ..restores::restore_of(&book.ledger, 2) };
    restores::go_on_restored(&mut book, &restore);
    let fence = book.ledger.tenure(&group("shop")).unwrap().fence_standing().unwrap().index;
    book.after_fence(fence, server("west", DatabaseRole::Standby, 95));
    assert_eq!(book.ledger.data_loss(&group("shop"), &plane("west")).unwrap().bound, None);
}

#[test]
fn lag_of_a_synchronous_standby_is_no_estimate_of_loss() {
    let mut book = TestLedger::replicating(Rejoin::Ask);
    book.tell(primary(Some(MaxLoss::None), 250));
    let loss = book.ledger.data_loss(&group("shop"), &plane("west")).unwrap();
    assert_eq!((loss.bound, loss.estimate_ms), (Some(MaxLoss::None), None));
}
