//! Runs the engine against two real servers.

mod administration;
mod availability;
mod lab;

use std::future::poll_fn;
use std::task::Poll;
use std::time::Duration;

use biplane_model::DatabaseRole::{
    Forked, Primary, Rejoining, Standby, Stopped, Unknown, Unresponsive,
};
use rustix::process::Signal;
use tokio::time::timeout;

use self::lab::{Lab, PASSWORD, Site, Style, eventually};
use super::control::ClusterState;
use super::process::SERVER;
use super::record::{Flag, Rejoin, Stage};
use crate::engine::{Engine as _, Severity, Topology};

/// Moves the primary as the agents do in a planned switchover.
async fn switch(from: &Site, to: &Site) {
    from.engine.deactivate().await.unwrap();
    let last = from.final_state().await;
    assert_eq!(last.role, Stopped);
    eventually("the standby covers the final position", async || {
        to.state().await.covers(&last.history, last.position.unwrap())
    })
    .await;
    to.activate().await;
    assert_ne!(to.state().await.history, last.history);
}

/// Checks that `site` refuses to follow because of `lost` transactions, and returns the fork's id.
async fn expect_fork(site: &Site, lost: Option<u64>) -> String {
    for discard in [None, Some("another fork")] {
        let error = site.engine.follow(&site.topology, discard).await.unwrap_err();
        assert!(error.0.contains("biplane database rejoin"), "{error}");
    }
    let state = site.state().await;
    let fork = state.fork.unwrap();
    assert_eq!((state.role, fork.transactions, site.pid()), (Forked, lost, None));
    fork.id
}

/// Opens a file that a rewind keeps, and a copy deletes.
fn open_data_file(site: &Site) -> std::fs::File {
    std::fs::File::open(site.server().file("base/1/PG_VERSION")).unwrap()
}

fn was_deleted(file: &std::fs::File) -> bool {
    std::os::unix::fs::MetadataExt::nlink(&file.metadata().unwrap()) == 0
}

#[tokio::test]
#[ignore = "needs PostgreSQL and openssl"]
async fn planned_switch_and_back_over_tls_lose_nothing_and_need_no_rewind() {
    let Lab { east, west, .. } = &Lab::new(Style::SeparateWithTls).await;
    for site in [east, west] {
        let findings = site.engine.preflight(&site.topology).await;
        assert!(findings.iter().all(|it| it.severity < Severity::Error), "{findings:#?}");
    }
    let pids = (east.pid(), west.pid());
    east.activate().await;
    west.engine.fence().await.unwrap();
    west.engine.deactivate().await.unwrap();
    west.follow().await;
    assert_eq!((east.pid(), west.pid()), pids, "running servers are adopted");
    assert!(!west.sql("SELECT current_setting('primary_conninfo') AS it").await.contains("se:cr"));
    assert!(east.engine.follow(&east.topology, None).await.is_err());
    assert_eq!(east.state().await.role, Primary, "it changes only while the other is a primary");

    let drill = "drill'; --";
    let mut epochs = std::collections::BTreeSet::new();
    for (round, (from, to)) in [(east, west), (west, east), (east, west)].into_iter().enumerate() {
        let epoch = format!("1.{round}").parse().unwrap();
        epochs.insert(epoch);
        for _ in 0..2 {
            assert_eq!(from.engine.mark(drill, epoch).await.unwrap(), epochs);
        }
        from.insert(10).await;
        switch(from, to).await;
        from.follow().await;
        assert!(!from.server().file("backup_label.old").exists() || from.home == west.home);
        assert_eq!(from.state().await.fork.unwrap().transactions, Some(0));
        assert_eq!(to.state().await.fork, None);
        to.insert(1).await;
        from.catch_up_with(to).await;
        assert_eq!(from.sql("SELECT count(*) AS it FROM pg_replication_slots").await, "0");
    }
    assert_eq!(east.rows().await, 33);

    // A standby keeps its history when it is restarted while the primary is away.
    west.engine.fence().await.unwrap();
    east.server().halt().await.unwrap();
    east.follow().await;
    let last = west.final_state().await;
    eventually("the restarted standby covers the crashed primary", async || {
        let own = east.state().await;
        own.role == Standby && !own.streaming && own.covers(&last.history, last.position.unwrap())
    })
    .await;
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn crash_counts_and_saves_lost_commits_and_rewinds_only_when_allowed() {
    let Lab { east, west, .. } = &Lab::new(Style::Plain).await;
    west.follow().await;
    east.insert(5).await;
    west.catch_up_with(east).await;
    east.cut_replication().await;
    east.insert(20).await;
    east.sql("CHECKPOINT").await;
    east.sql("SELECT pg_switch_wal()").await;
    east.insert(17).await;
    let acknowledged = east.state().await;

    east.signal_all(Signal::STOP);
    assert_eq!(east.state().await.role, Unresponsive);
    east.second_engine(|_| {}).fence().await.unwrap();
    assert_eq!(east.server().processes(SERVER).unwrap(), []);
    let last = east.final_state().await;
    assert!(last.covers(&acknowledged.history, acknowledged.position.unwrap() - 7), "{last:?}");
    assert!(!west.state().await.covers(&last.history, last.position.unwrap()));

    west.activate().await;
    west.insert(3).await;
    expect_fork(east, Some(37)).await;
    let first = east.state().await.fork.unwrap();
    let saved = std::path::PathBuf::from(first.saved.unwrap());
    let listing = std::fs::read_to_string(saved.join("records.txt")).unwrap();
    assert_eq!(listing.matches("desc: COMMIT").count(), 37);
    assert!(std::fs::read_dir(saved).unwrap().count() >= 3);

    // It resumes as it is, and the permission for the first fork does not cover later commits.
    east.activate().await;
    assert_eq!((east.rows().await, east.state().await.fork), (42, None));
    east.insert(1).await;
    assert!(east.engine.follow(&east.topology, Some(&first.id)).await.is_err());
    let id = expect_fork(east, Some(38)).await;

    let rules = std::fs::read(east.server().file("pg_hba.conf")).unwrap();
    let file = open_data_file(east);
    east.engine.follow(&east.topology, Some(&id)).await.unwrap();
    assert!(!was_deleted(&file), "it was rewound, and not copied");
    assert_eq!(std::fs::read(east.server().file("pg_hba.conf")).unwrap(), rules);
    east.catch_up_with(west).await;
    assert_eq!((east.rows().await, east.state().await.fork.unwrap().transactions), (8, Some(38)));

    // A crash that loses no commit needs no permission.
    west.engine.fence().await.unwrap();
    east.activate().await;
    east.insert(1).await;
    west.follow().await;
    west.catch_up_with(east).await;
    assert_eq!(west.state().await.fork.unwrap().transactions, Some(0));
}

#[tokio::test]
#[ignore = "needs PostgreSQL and openssl"]
async fn interrupted_rejoin_is_never_activated_and_ends_in_a_copy() {
    let Lab { east, west, .. } = &Lab::new(Style::SeparateWithTls).await;
    west.catch_up_with(east).await;
    east.cut_replication().await;
    east.insert(2).await;
    east.engine.fence().await.unwrap();
    let (link, wal_dir) = (east.server().file("pg_wal"), east.home.join("wal"));
    std::fs::rename(&link, &wal_dir).unwrap();
    std::os::unix::fs::symlink(&wal_dir, &link).unwrap();
    west.activate().await;
    let id = expect_fork(east, Some(2)).await;
    let rewinds = async || {
        east.server()
            .records
            .load::<Rejoin>()
            .unwrap()
            .is_some_and(|it| it.stage == Stage::Rewinding)
    };
    tokio::select! {
        result = east.engine.follow(&east.topology, Some(&id)) => panic!("too fast: {result:?}"),
        () = async { while !rewinds().await { tokio::task::yield_now().await } } => {}
    }
    assert_eq!(east.server().control_file().unwrap().state(), ClusterState::ShutDown);
    let successor = east.second_engine(|_| {});
    assert_eq!(successor.state().await.role, Rejoining);
    assert!(successor.activate(&east.topology).await.unwrap_err().0.contains("incomplete"));
    let file = open_data_file(east);
    successor.follow(&east.topology, None).await.unwrap();
    assert!(was_deleted(&file));
    assert_eq!(link.read_link().unwrap(), wal_dir);
    west.insert(1).await;
    east.catch_up_with(west).await;
    assert_eq!(
        east.sql("SELECT current_setting('port') AS it").await,
        east.topology.own.port().to_string()
    );
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn another_database_is_set_aside_and_a_missing_one_is_copied() {
    let Lab { east, west, .. } = &Lab::without_data(Style::Plain).await;
    tokio::join!(east.initialise(), west.initialise());
    let findings = west.engine.preflight(&west.topology).await;
    assert!(findings.iter().any(|it| it.text.contains("not copies")), "{findings:#?}");
    east.insert(4).await;
    let id = expect_fork(west, None).await;
    west.engine.follow(&west.topology, Some(&id)).await.unwrap();
    west.catch_up_with(east).await;
    let saved = west.state().await.fork.unwrap().saved.unwrap();
    assert!(std::path::Path::new(&saved).join("global/pg_control").exists());

    west.server().halt().await.unwrap();
    std::fs::remove_dir_all(west.server().data_dir()).unwrap();
    west.engine.fence().await.unwrap();
    assert!(west.engine.activate(&west.topology).await.is_err());
    west.follow().await;
    west.catch_up_with(east).await;
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn directory_that_cannot_be_set_aside_is_filled_once_an_operator_has_emptied_it() {
    let Lab { east, west, .. } = &Lab::without_data(Style::Plain).await;
    tokio::join!(east.initialise(), west.initialise());
    let data = west.server().data_dir().to_owned();
    let rejoin = Rejoin {
        discards_aside: false,
        stage: Stage::Copying,
        aside: Some(data.with_file_name("missing").join("aside")),
        restore_command: None,
        wal_dir: None,
        tablespaces: Vec::new(),
    };
    west.server().records.store(&rejoin).unwrap();
    let error = west.engine.follow(&west.topology, None).await.unwrap_err();
    assert!(error.0.contains("move its files elsewhere"), "{error}");
    assert!(data.join("global/pg_control").exists());

    let emptied =
        std::process::Command::new("find").arg(&data).args(["-mindepth", "1", "-delete"]).status();
    assert!(emptied.unwrap().success());
    west.follow().await;
    west.catch_up_with(east).await;
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn standby_that_is_ahead_of_the_new_primary_is_a_fork() {
    let Lab { east, west, .. } = &Lab::new(Style::Plain).await;
    west.catch_up_with(east).await;
    east.cut_replication().await;
    east.insert(3).await;
    east.engine.fence().await.unwrap();
    west.activate().await;
    // An administrator turns the old primary into a standby, without a rewind.
    east.server().start_standby(&east.topology.other).await.unwrap();
    west.insert(200).await;
    let (ahead, primary) = (east.state().await, west.state().await);
    assert_eq!(ahead.role, Standby);
    assert_ne!(ahead.history, primary.history);
    let id = expect_fork(east, Some(3)).await;
    east.engine.follow(&east.topology, Some(&id)).await.unwrap();
    east.catch_up_with(west).await;
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn synchronous_commits_wait_until_released_and_block_no_step() {
    let Lab { east, west, .. } = &Lab::new(Style::Plain).await;

    // The standby keeps the name for which an administrator has made the primary wait.
    let wait_for = async |names: &str| {
        east.server().configure(&[("synchronous_standby_names", names)]).unwrap();
        east.server().reload().unwrap();
        let sql = "SELECT current_setting('synchronous_standby_names') AS it";
        eventually("the primary reloads", async || east.sql(sql).await == names).await;
    };
    wait_for("walreceiver").await;
    let findings = east.engine.preflight(&east.topology).await;
    let finding = findings.iter().find(|it| it.text.contains("synchronous_standby_names"));
    assert_eq!(finding.unwrap().severity, Severity::Error);
    let no_primary = Topology { other: west.topology.own.clone(), ..west.topology.clone() };
    for (stopped, topology) in [(false, &west.topology), (true, &no_primary)] {
        if stopped {
            west.server().halt().await.unwrap();
        }
        assert!(west.engine.follow(topology, None).await.is_err());
        let sql = "SELECT application_name || sync_state AS it FROM pg_stat_replication";
        eventually("it confirms commits", async || east.sql(sql).await == "walreceiversync").await;
        east.insert(1).await;
    }
    wait_for("").await;

    // Under its own name, the standby would confirm no commit.
    assert!(east.engine.set_synchronous(true).await.unwrap_err().0.contains("would hang"));
    east.insert(1).await;

    west.follow().await;
    east.sql("ALTER DATABASE template1 SET synchronous_commit = local").await;
    assert!(east.engine.set_synchronous(true).await.unwrap_err().0.contains("synchronous_commit"));
    east.sql("ALTER DATABASE template1 RESET ALL").await;
    assert!(!east.state().await.synchronous);
    east.engine.set_synchronous(true).await.unwrap();
    east.insert(1).await;

    east.state().await;
    assert!(east.engine.replication().unwrap().borrow().unwrap().is_connected());
    let sender = east.cut_replication().await;
    let mut commit = Box::pin(east.insert(1));
    assert!(timeout(Duration::from_millis(700), &mut commit).await.is_err());
    assert!(east.second_engine(|_| {}).state().await.synchronous);
    east.engine.mark("drill", "1.1".parse().unwrap()).await.unwrap();
    east.engine.set_synchronous(false).await.unwrap();
    commit.await;
    assert!(!east.state().await.synchronous);
    east.server().signal(sender, SERVER, Signal::CONT);

    // A change that was interrupted before its confirmation is finished.
    east.engine.set_synchronous(true).await.unwrap();
    east.server().records.clear(Flag::Synchronous).unwrap();
    eventually("it is confirmed", async || east.state().await.synchronous).await;

    // The guard stops a standby whose agent was paused before it could ask for the promotion.
    let mut paused = west.engine.activate(&west.topology);
    assert!(poll_fn(|context| Poll::Ready(paused.as_mut().poll(context))).await.is_pending());
    west.second_engine(|_| {}).fence().await.unwrap();
    assert_eq!(west.pid(), None);
    assert!(paused.await.is_err());

    // A restarted primary waits for no standby, and a fence spares a server that follows.
    east.engine.fence().await.unwrap();
    east.activate().await;
    east.insert(1).await;
    west.follow().await;
    west.engine.fence().await.unwrap();
    west.catch_up_with(east).await;

    let wrong = east.home.join("wrong");
    std::fs::write(&wrong, format!("{PASSWORD}!")).unwrap();
    let stranger = east.second_engine(|settings| settings.login.password = Some(wrong));
    let state = stranger.state().await;
    assert_eq!(state.role, Unknown);
    assert!(state.note.unwrap().contains("password authentication failed"));
    stranger.fence().await.unwrap();
    assert_eq!(east.pid(), None);
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn fence_spares_a_process_that_has_reused_the_number() {
    let Lab { east, .. } = &Lab::without_data(Style::Plain).await;
    let mut sleep = crate::tool::command("sleep");
    let mut other = sleep.arg("60").current_dir(east.server().data_dir()).spawn().unwrap();
    std::fs::write(east.server().file("postmaster.pid"), format!("{}\n", other.id().unwrap()))
        .unwrap();
    east.engine.fence().await.unwrap();
    assert!(other.try_wait().unwrap().is_none());
}
