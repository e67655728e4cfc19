//! Tests with two real servers.

mod link;
mod site;

use std::fs;
use std::time::{Duration, Instant};

use biplane_model::DatabaseRole::{
    Forked, Primary, Rejoining, Standby, Stopped, Unknown, Unresponsive,
};
use rustix::process::Signal;

use self::site::{Site, pair};
use super::session::Purpose;
use super::*;
use crate::Severity;

/// Much longer than any step needs, and shorter than MySQL's wait for a partial transaction.
const PATIENCE: Duration = Duration::from_secs(45);

#[track_caller]
fn eventually(condition: impl AsyncFn() -> bool) -> impl Future<Output = ()> {
    let (began, caller) = (Instant::now(), std::panic::Location::caller());
    async move {
        while !condition().await {
            assert!(began.elapsed() < PATIENCE, "the condition at {caller} never held");
            tokio::time::sleep(POLL).await;
        }
    }
}

/// Returns the preflight's errors and warnings, with their advice.
async fn complaints(site: &Site) -> String {
    let findings = site.engine.preflight(&site.topology).await;
    let complaints = findings.iter().filter(|finding| finding.severity != Severity::Ok);
    complaints.map(|finding| format!("{}: {}\n", finding.text, finding.advice)).collect()
}

async fn switch(old: &Site, new: &Site) {
    old.engine.deactivate().await.unwrap();
    assert_eq!(old.engine.state().await.role, Stopped);
    eventually(async || new.covers(old).await).await;
    assert!(old.engine.follow(&old.topology, None).await.is_err(), "there is no primary yet");
    new.activate().await;
    old.follow().await;
    let state = old.engine.state().await;
    assert_eq!((state.role, state.streaming), (Standby, true));
    assert_eq!(state.fork.unwrap().transactions, Some(0));
    assert_eq!(new.engine.state().await.fork, None);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs mysqld and openssl"]
async fn planned_switch_and_back_keeps_every_row_and_preflight_finds_faults() {
    let (east, west) = pair(false).await;
    assert_eq!(complaints(&east).await + &complaints(&west).await, "");
    let (first, second) = ("1.1".parse().unwrap(), "1.2".parse().unwrap());
    assert_eq!(east.engine.mark("it's", first).await.unwrap(), [first].into());
    east.insert(1..=3).await;

    // A table lock does not hold up the fence, and idle clients must connect again.
    let (mut locker, mut idle) = (east.root().await, east.root().await);
    locker.run("LOCK TABLES shop.orders WRITE").await.unwrap();
    let mut reader = west.root().await;
    west.engine.deactivate().await.unwrap();
    reader.run("DO 0").await.expect("a standby's clients are spared");
    let pid = east.process().unwrap().pid;
    switch(&east, &west).await;
    assert_eq!(east.process().unwrap().pid, pid);
    assert!(idle.run("DO 0").await.is_err());
    assert!(east.engine.mark("it's", second).await.is_err());
    assert_eq!(west.engine.mark("it's", second).await.unwrap(), [first, second].into());
    west.insert(4..=5).await;
    switch(&west, &east).await;
    assert_eq!(east.ids().await, [1, 2, 3, 4, 5]);

    // An agent gives a replica the password that has replaced the one it was set up with.
    east.sql("ALTER USER biplane IDENTIFIED BY 'new'").await;
    west.wait_until_applied(&east).await;
    for site in [&east, &west] {
        fs::write(site.directory.path().join("password"), "new\n").unwrap();
    }
    west.sql("STOP REPLICA IO_THREAD; START REPLICA IO_THREAD").await;
    let is_denied = async || west.engine.state().await.note.is_some_and(|it| it.contains("denied"));
    eventually(is_denied).await;
    west.follow().await;

    // A statement of a dropped step does not open the server after the fence.
    let mut step = east.root_for(Purpose::Step).await;
    east.engine.deactivate().await.unwrap();
    assert!(step.run("SET GLOBAL read_only = OFF").await.is_err());
    east.activate().await;

    // An errant transaction does not make up for a missing one.
    west.wait_until_applied(&east).await;
    west.sql("STOP REPLICA; SET GLOBAL super_read_only = OFF").await;
    west.insert([100]).await;
    east.insert([6]).await;
    assert!(!west.covers(&east).await);
    east.sql("REVOKE RELOAD ON *.* FROM biplane; SET PERSIST super_read_only = OFF").await;
    let found = complaints(&east).await;
    for expected in ["GRANT RELOAD ON", "after a restart", "primary lacks", "administrators"] {
        assert!(found.contains(expected), "{expected} is not in {found}");
    }
    west.engine.follow(&west.topology, None).await.unwrap_err();
    assert_eq!(west.engine.state().await.fork.unwrap().transactions, Some(1));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs mysqld and openssl"]
async fn failover_applies_the_relay_log_and_old_primary_is_counted_and_cloned_over_tls() {
    let (east, west) = pair(true).await;
    assert_eq!(complaints(&east).await, "");
    west.sql("STOP REPLICA SQL_THREAD").await;
    east.insert(1..=50).await;
    eventually(async || west.covers(&east).await).await;
    let before = west.engine.state().await;

    // The relay log ends in the middle of a transaction.
    east.link.cut_after(500_000);
    let rows: Vec<_> = (1000..1100).map(|id| format!("({id}, REPEAT('x', 20000))")).collect();
    east.sql(&format!("INSERT INTO shop.orders VALUES {}", rows.join(","))).await;
    east.sql("FLUSH BINARY LOGS").await;
    east.insert(51..=56).await;
    eventually(async || east.link.is_cut()).await;
    assert!(!west.covers(&east).await);
    east.crash().await;
    assert_eq!(east.final_position().await, before.position.unwrap() + 7);
    east.engine.fence().await.unwrap();

    // The backlog and the history outlive a restart and a `follow` without the primary.
    west.crash().await;
    west.follow().await;
    let after = west.engine.state().await;
    assert_eq!((after.role, &after.history), (Standby, &before.history));
    assert_eq!(after.position, before.position);
    tokio::time::timeout(PATIENCE, west.activate()).await.unwrap();
    assert_eq!(west.ids().await, Vec::from_iter(1..=50));
    west.insert([60]).await;

    east.link.mend();
    east.engine.follow(&east.topology, Some("another fork")).await.unwrap_err();
    let state = east.engine.state().await;
    let fork = state.fork.unwrap();
    assert_eq!((state.role, fork.transactions), (Forked, Some(7)), "{:?}", state.note);
    let saved = fs::read(fork.saved.as_ref().unwrap()).unwrap();
    assert_eq!(String::from_utf8_lossy(&saved).matches("\nCOMMIT/*!*/;").count(), 7);

    // An interrupted copy is never promoted, and is taken up again by the next agent.
    let kept = east.directory.path().join("data.before-rebuild");
    let is_copying = async || {
        let has_old_rows = kept.join("data/shop/orders.ibd").exists();
        // The link paces the copy. Under `clone_max_data_bandwidth`, it can end within a second.
        west.link.cut_after(100_000);
        let state = east.engine.state().await;
        has_old_rows
            && state.role == Rejoining
            && state.note.is_some_and(|it| it.contains(" MB") && !it.contains(": 0 of"))
    };
    tokio::select! {
        ended = east.engine.follow(&east.topology, Some(&fork.id)) => panic!("{ended:?}"),
        () = eventually(is_copying) => {}
    }
    let engine = east.engine_with(|_| {});
    engine.fence().await.unwrap();
    assert_eq!(engine.state().await.role, Rejoining);
    assert!(engine.activate(&east.topology).await.unwrap_err().0.contains("incomplete"));
    west.link.mend();
    engine.follow(&east.topology, None).await.unwrap();
    let state = engine.state().await;
    assert_eq!((state.role, state.streaming, state.fork), (Standby, true, Some(fork)));
    assert!(!kept.exists());
    let stored = east
        .root()
        .await
        .row("SELECT User_name AS user, User_password AS password FROM mysql.slave_master_info")
        .await
        .unwrap();
    assert_eq!((stored.text("user"), stored.text("password")), ("biplane", ""));
    west.insert([61]).await;
    east.wait_until_applied(&west).await;
    assert_eq!(west.ids().await, Vec::from_iter((1..=50).chain([60, 61])));
    assert_eq!(east.ids().await, west.ids().await);
    assert!(east.covers(&west).await);

    let without_tls = west.engine_with(|settings| settings.login.tls = None);
    assert_eq!(without_tls.state().await.role, Unknown);

    // The final position includes the transactions of a clone, which are in no binary log.
    east.activate().await;
    let position = east.engine.state().await.position.unwrap();
    east.insert([62]).await;
    east.crash().await;
    assert_eq!(east.final_position().await, position + 1);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs mysqld and openssl"]
async fn synchronous_commits_wait_and_no_fence_acknowledges_them() {
    let (east, west) = pair(false).await;
    #[expect(clippy::async_yields_async, reason = "the caller awaits the commit later")]
    let hanging = async |id: u32| {
        let mut client = east.root().await;
        let insert = format!("INSERT INTO shop.orders (id) VALUES ({id})");
        let commit = tokio::spawn(async move { client.run(&insert).await });
        let waits = async || semisync::Waiting::read(&mut east.root().await).await.unwrap();
        eventually(async || waits().await.unwrap().sessions == 1).await;
        assert!(!west.covers(&east).await);
        commit
    };
    east.sql("SET GLOBAL rpl_semi_sync_source_enabled = ON").await;
    assert!(!east.engine.state().await.synchronous, "the default timeout falls back");
    east.engine.set_synchronous(true).await.unwrap();
    east.insert([1]).await;
    let replication = east.engine.replication().unwrap();
    assert!(east.engine.state().await.synchronous && west.covers(&east).await);
    assert!(replication.borrow().unwrap().is_connected());

    west.sql("STOP REPLICA IO_THREAD").await;
    let commit = hanging(2).await;
    east.engine.set_synchronous(false).await.unwrap();
    commit.await.unwrap().unwrap();
    west.follow().await;
    eventually(async || west.covers(&east).await).await;

    east.engine.set_synchronous(true).await.unwrap();
    west.sql("STOP REPLICA IO_THREAD").await;
    let commit = hanging(3).await;
    east.engine.deactivate().await.unwrap();
    assert!(commit.await.unwrap().is_err());
    assert!(east.process().is_some(), "the server was not killed");
    east.activate().await;
    let state = east.engine.state().await;
    assert_eq!((state.role, state.synchronous), (Primary, false));

    // A standby is cloned without permission if the primary has purged what it needs.
    east.insert([4]).await;
    east.sql("FLUSH BINARY LOGS").await;
    let purged = async || {
        let mut session = east.root().await;
        session.run("PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 DAY").await.unwrap();
        session.rows("SHOW BINARY LOGS").await.unwrap().len() == 1
    };
    eventually(purged).await;
    west.follow().await;
    assert_eq!(west.ids().await, [1, 2, 3, 4]);

    // A new primary's first commit waits for the old one.
    assert!(west.engine.local_facts().can_begin_synchronous);
    east.engine.deactivate().await.unwrap();
    let topology = Topology { commits_wait: true, ..west.topology.clone() };
    west.engine.activate(&topology).await.unwrap();
    assert!(west.engine.state().await.synchronous);
    let mut client = west.root().await;
    let commit =
        tokio::spawn(async move { client.run("INSERT INTO shop.orders (id) VALUES (5)").await });
    let waits = async || semisync::Waiting::read(&mut west.root().await).await.unwrap();
    eventually(async || waits().await.unwrap().sessions == 1).await;
    east.follow().await;
    commit.await.unwrap().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs mysqld and openssl"]
async fn fence_kills_a_primary_that_hangs_or_refuses_and_spares_a_standby() {
    let (east, west) = pair(false).await;
    let (guard, pid) = (east.engine_with(|_| {}), east.process().unwrap().pid);
    tokio::try_join!(east.engine.deactivate(), guard.deactivate()).unwrap();
    assert_eq!(east.process().unwrap().pid, pid, "two fences at once do not disturb each other");
    east.activate().await;

    west.signal(Signal::STOP);
    west.engine.fence().await.unwrap();
    west.signal(Signal::CONT);

    // Without `data_dir`, a guard uses the directory that the agent has learned.
    let without_data_dir = || east.engine_with(|settings| settings.data_dir = None);
    assert_eq!(without_data_dir().state().await.role, Primary);
    let tagged = "SET gtid_next = 'AUTOMATIC:red'; INSERT INTO shop.orders (id) VALUES";
    east.sql(&format!("{tagged} (1); FLUSH BINARY LOGS")).await;
    east.sql(&format!("{tagged} (2)")).await;
    east.insert(3..=5).await;
    west.wait_until_applied(&east).await;
    east.signal(Signal::STOP);
    assert_eq!(east.engine.state().await.role, Unresponsive);
    without_data_dir().fence().await.unwrap();
    assert!(east.process().is_none() && west.process().is_some());

    // The killed server's position has the commits that no agent saw, but no partial transaction.
    let position = east.final_position().await;
    assert_eq!(west.engine.state().await.position, Some(position));
    assert!(west.covers(&east).await);
    let data = east.directory.path().join("data");
    let index = fs::read_to_string(data.join("binlog.index")).unwrap();
    let log = data.join(index.lines().last().unwrap());
    let whole = fs::read(&log).unwrap();
    let position_with = async |content: &[u8]| {
        fs::write(&log, content).unwrap();
        without_data_dir().state().await.position
    };
    assert_eq!(position_with(&whole[..whole.len() - 1]).await, Some(position - 1));
    assert_eq!(position_with(&[&whole[..], &[0; 100]].concat()).await, None);
    assert_eq!(position_with(&whole).await, Some(position));

    east.activate().await;
    east.insert([6]).await;
    let wrong = east.directory.path().join("wrong");
    fs::write(&wrong, "not the password").unwrap();
    let refused = east.engine_with(|settings| settings.login.password = Some(wrong));
    let state = refused.state().await;
    assert_eq!(state.role, Unknown);
    assert!(state.note.unwrap().contains("Access denied"));
    refused.fence().await.unwrap();
    assert!(east.process().is_none());
    assert_eq!(east.final_position().await, position + 1);

    // A server with unrelated data is a fork that cannot be counted.
    west.activate().await;
    west.sql("RESET BINARY LOGS AND GTIDS").await;
    east.engine.follow(&east.topology, None).await.unwrap_err();
    let state = east.engine.state().await;
    assert_eq!((state.role, state.fork.unwrap().transactions), (Forked, None));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs mysqld and openssl"]
async fn what_replication_or_a_clone_would_not_carry_is_found_and_a_dump_delays_no_promotion() {
    use biplane_model::ConcernKind::{self, Error, Loss};
    let has = async |site: &Site, kind: ConcernKind, words: &str| {
        site.engine.state().await.concern(kind).is_some_and(|it| it.text.contains(words))
    };
    let (east, west) = pair(false).await;
    east.sql("CREATE TABLE shop.old_1 (id INT) ENGINE = MyISAM; INSERT INTO shop.old_1 VALUES (1)")
        .await;
    west.wait_until_applied(&east).await;
    assert!(complaints(&east).await.contains("than InnoDB: shop.old_1:"));

    west.engine.stop_standby().await.unwrap();
    east.insert([1]).await;
    east.sql("FLUSH BINARY LOGS").await;
    let purged = async || {
        let mut session = east.root().await;
        session.run("PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 DAY").await.unwrap();
        session.rows("SHOW BINARY LOGS").await.unwrap().len() == 1
    };
    eventually(purged).await;
    let refusal = west.engine.follow(&west.topology, None).await.unwrap_err();
    assert!(refusal.0.contains("shop.old_1"), "{refusal}");
    west.engine.give_up_data(&west.topology, None).await.unwrap();
    west.follow().await;
    assert!(has(&west, Loss, "lacks the rows of shop.old_1").await);

    let mut dump = west.root_for(Purpose::Client).await;
    dump.run("FLUSH TABLES WITH READ LOCK").await.unwrap();
    east.insert([2]).await;
    eventually(async || has(&west, Error, "behind").await).await;
    east.engine.deactivate().await.unwrap();
    tokio::time::timeout(PATIENCE, west.activate()).await.unwrap();
    assert_eq!(west.ids().await, [1, 2]);

    west.engine.stop_standby().await.unwrap();
    let options = west.directory.path().join("my.cnf");
    fs::write(&options, fs::read_to_string(&options).unwrap() + "binlog_do_db=shop\n").unwrap();
    west.activate().await;
    assert!(has(&west, Loss, "binlog_do_db = shop").await);
    assert!(!west.directory.path().join("missing-rows").exists());

    east.follow().await;
    assert!(has(&east, Loss, "a filter has kept writes").await);
}
