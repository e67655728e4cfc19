//! Tests of what operators learn about a database: its summary, its alarms and the plan of a switch.

use biplane_model::{
    Address, DatabaseRole, DatabaseState, EngineKind, Fork, HolderName, HostName, MaxLoss,
};

use super::fixture::{Fixture, exclusive, shop, web};
use super::*;
use crate::controller::alarm::conditions::Conditions;
use crate::controller::alarm::database::conditions_of_databases;
use crate::controller::alarm::raise::Alarming;
use crate::controller::switchover::plan::plan;
use crate::controller::view::database::DatabaseView;
use crate::lease::{Database, DatabaseReport, Holder, Rejoin, ReplicationReport, Run};
use crate::ledger::{Authorization, Command, Move, SwitchCommand};
use crate::switchover::Kind;

const TEN_SECONDS: MaxLoss = MaxLoss::AtMost(Duration::from_secs(10));

fn agent(at: &str) -> Holder {
    Holder { name: HolderName::new(at).unwrap(), run: Run(1) }
}

fn unadopted(max_loss: MaxLoss) -> Fixture {
    let addresses = |port: u16| {
        let at = |host: u8| Address::Socket(([10, 0, 0, host], port).into());
        BTreeMap::from([(plane("east"), at(1)), (plane("west"), at(2))])
    };
    let mut cluster = exclusive();
    cluster.groups.get_mut(&shop()).unwrap().database = Some(Box::new(Database {
        others: BTreeMap::new(),
        name: web(),
        engine: EngineKind::Postgresql,
        endpoints: addresses(5432),
        agents: addresses(7470),
        max_loss,
        rejoin: Rejoin::Ask,
        within: Duration::from_secs(10),
        peer: true,
    }));
    let mut f = Fixture::new(cluster);
    for at in ["east", "west"] {
        f.log(Command::Register {
            request: f.key(),
            holder: agent(at),
            host: HostName::new(at).unwrap(),
            planes: [plane(at)].into(),
            groups: [shop()].into(),
            after: BTreeSet::new(),
            gateway: false,
        });
    }
    f
}

fn state(role: DatabaseRole) -> DatabaseState {
    let streaming = role == DatabaseRole::Standby;
    let history = "first".to_owned();
    DatabaseState { history, position: Some(100), streaming, ..DatabaseState::of_role(role) }
}

fn tell(f: &mut Fixture, at: &str, state: DatabaseState, replication: Option<ReplicationReport>) {
    let report = Box::new(DatabaseReport {
        seq: f.cx.ledger.index(),
        plane: plane(at),
        state,
        fence: None,
        replication,
        key: String::new(),
        marks: BTreeSet::new(),
        keeps_first_bound: false,
        can_begin_synchronous: false,
    });
    f.log(Command::Database {
        stores: BTreeMap::new(),
        request: f.key(),
        holder: agent(at),
        group: shop(),
        report,
    });
}

fn tell_primary(f: &mut Fixture, guarantee: Option<MaxLoss>, lag_ms: Option<u64>) {
    let (_, epoch) = f.cx.ledger.tenure(&shop()).unwrap().active().unwrap();
    let history = "first".to_owned();
    let replication = ReplicationReport {
        epoch,
        guarantee,
        history,
        position: 90,
        lag_ms,
        age_ms: lag_ms,
        is_partial: false,
    };
    tell(f, "east", state(DatabaseRole::Primary), Some(replication));
}

fn replicating() -> Fixture {
    let mut f = unadopted(TEN_SECONDS);
    tell(&mut f, "west", state(DatabaseRole::Standby), None);
    tell_primary(&mut f, Some(TEN_SECONDS), Some(250));
    f
}

fn summary(f: &Fixture) -> DatabaseSummary {
    DatabaseView::of(&f.cx.ledger, &shop(), f.cx.wall_now()).unwrap().summary()
}

fn why(f: &Fixture) -> String {
    summary(f).no_guarantee.unwrap()
}

/// Returns the texts of the alarms that are due now.
fn raised(f: &Fixture, alarming: &mut Alarming) -> Vec<String> {
    let mut all = Conditions::default();
    conditions_of_databases(&f.cx.ledger, f.cx.wall_now(), &mut all);
    alarming.newly_raised(&f.cx, &all).0.iter().map(|it| it.text.to_string()).collect()
}

#[test]
fn guarantee_is_shown_only_while_a_failover_would_pass_the_data_check() {
    let mut f = replicating();
    let shown = summary(&f);
    assert_eq!((shown.guarantee, shown.lag_ms), (Some(TEN_SECONDS), Some(250)));
    assert_eq!(shown.servers[&plane("west")].role, DatabaseRole::Standby);
    // The primary's guarantee is still in the log.
    tell(&mut f, "west", state(DatabaseRole::Rejoining), None);
    assert!(f.cx.ledger.against_fence(&shop(), &plane("west"), None).is_some());
    assert_eq!(summary(&f).guarantee, None);
    assert!(why(&f).contains("it is rejoining"), "{}", why(&f));
}

#[test]
fn errors_and_holes_in_the_archive_raise_alarms_and_warnings_do_not() {
    use biplane_model::{Concern, ConcernKind};
    let mut f = replicating();
    let concerns = ConcernKind::ALL[1..].iter().map(|it| Concern::new(*it, it.as_str(), "act"));
    let state = DatabaseState { concerns: concerns.collect(), ..state(DatabaseRole::Standby) };
    tell(&mut f, "west", state, None);
    let mut all = Conditions::default();
    conditions_of_databases(&f.cx.ledger, f.cx.wall_now(), &mut all);
    let texts: Vec<_> = all.0.values().map(|it| it.text.to_string()).collect();
    assert_eq!(texts, ["web on west: backup; act", "web on west: error; act"]);
    assert_eq!(summary(&f).guarantee, Some(TEN_SECONDS), "a failover may still try");
}

#[test]
fn old_report_is_stale_although_nothing_was_logged_since() {
    let mut f = replicating();
    f.pass(Duration::from_secs(12));
    assert!(summary(&f).servers.values().all(|it| it.stale_since.is_none()));
    f.pass(Duration::from_secs(4));
    let shown = summary(&f);
    assert!(shown.servers.values().all(|it| it.stale_since.is_some()) && shown.lag_ms.is_none());
}

#[test]
fn last_report_of_a_primary_is_stale_once_the_other_plane_has_the_lease() {
    let (f, group) = (replicating(), shop());
    let mut view = DatabaseView::of(&f.cx.ledger, &group, f.cx.wall_now()).unwrap();
    std::mem::swap(&mut view.primary, &mut view.standby);
    let servers = view.summary().servers;
    assert!(servers[&plane("east")].stale_since.is_some());
    assert!(servers[&plane("west")].stale_since.is_none());
}

#[test]
fn missing_guarantee_names_its_cause() {
    assert!(why(&unadopted(TEN_SECONDS)).contains("biplane database check"));
    let mut f = replicating();
    tell_primary(&mut f, None, Some(30_000));
    assert!(why(&f).contains("on west is 30"), "{}", why(&f));
    tell_primary(&mut f, None, None);
    assert!(why(&f).contains("reaches the agent at 10.0.0.2:7470"), "{}", why(&f));
    let note = Some("wrong password".to_owned());
    let cut = DatabaseState { streaming: false, note, ..state(DatabaseRole::Standby) };
    tell(&mut f, "west", cut, None);
    assert!(why(&f).ends_with("not connected to the primary on east (wrong password)"));
    let mut f = unadopted(MaxLoss::None);
    tell_primary(&mut f, None, None);
    assert!(why(&f).starts_with("synchronous commits are suspended: no agent on west"));
}

#[test]
fn fork_is_an_alarm_at_once_and_a_missing_guarantee_only_if_it_lasts() {
    let mut f = replicating();
    let mut alarming = Alarming::default();
    tell_primary(&mut f, None, Some(30_000));
    f.pass(limits::ALARM_RAISE_DELAY);
    assert!(raised(&f, &mut alarming).is_empty());
    f.pass(limits::NO_GUARANTEE / 2);
    assert!(raised(&f, &mut alarming).is_empty());
    f.pass(limits::NO_GUARANTEE / 2);
    assert!(matches!(&raised(&f, &mut alarming)[..], [one] if one.contains("biplane ready shop")));

    let fork = Fork { id: "f".to_owned(), transactions: Some(3), saved: Some("/srv/f".to_owned()) };
    tell(&mut f, "west", DatabaseState { fork: Some(fork), ..state(DatabaseRole::Forked) }, None);
    let texts = raised(&f, &mut alarming);
    let parts = ["3 transaction", "/srv/f", "`biplane database rejoin web`"];
    assert!(texts.len() == 1 && parts.iter().all(|it| texts[0].contains(it)), "{texts:?}");
}

#[test]
fn dry_run_shows_the_wait_for_data_and_the_obstacle() {
    let mut f = replicating();
    let planned = |f: &Fixture| {
        let base = f.cx.ledger.routes()[&shop()].epoch;
        let command = SwitchCommand {
            request: f.key(),
            by: "ann".to_owned(),
            kind: Kind::Planned,
            moved: Move { group: shop(), to: plane("west"), base },
            reason: String::new(),
            idempotency: None,
            accept_loss: None,
            host_is_off: false,
            overrides: BTreeSet::new(),
            proposer: false,
        };
        let Response::Plan(plan) = plan(&f.cx, &f.soft, &command, Authorization::One) else {
            panic!("a plan")
        };
        plan
    };
    let plan = planned(&f);
    assert!(plan.steps[2].contains("has every write"), "{plan:?}");
    assert!(plan.obstacles.is_empty() && plan.warnings.is_empty(), "{plan:?}");
    tell_primary(&mut f, None, Some(30_000));
    assert!(planned(&f).obstacles.iter().any(|it| it.contains("could lose data")));
}
