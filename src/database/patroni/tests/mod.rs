//! Runs the engine's steps, in the agent's order, on real Patroni clusters.

mod lab;

use biplane_model::{DatabaseRole, Epoch, Fork, MaxLoss};

use self::lab::{Lab, Site, until};
use crate::{Engine as _, Severity, Topology};

/// Moves the primary while a client writes. Returns the number of rows of the new primary.
async fn switch(from: &Site, member: usize, to: &Site) -> i64 {
    let mut acknowledged = from.rows(member).await.unwrap();
    let write = async {
        while from.insert(member).await {
            acknowledged += 1;
        }
    };
    let stop = async {
        until("it is deactivated", async || from.engine.deactivate().await.ok()).await;
        assert!(!from.insert(member).await, "a fenced site accepts a write");
    };
    tokio::join!(write, stop);
    from.until_role(DatabaseRole::Stopped).await;
    to.until_it_covers(from).await;
    to.activate().await;
    from.follow(None).await;
    assert_eq!(from.engine.state().await.fork.unwrap().transactions, Some(0));
    assert!(to.insert(0).await);
    from.until_it_covers(to).await;
    let rows = to.rows(0).await.unwrap();
    assert!(rows > acknowledged, "{rows} rows are left of {acknowledged} and a new one");
    rows
}

async fn until_forked(site: &Site) -> Fork {
    until("the fork is known", async || {
        println!("{}", site.engine.follow(&site.topology, Some("another")).await.unwrap_err());
        let state = site.engine.state().await;
        assert!(![DatabaseRole::Standby, DatabaseRole::Primary].contains(&state.role), "{state:?}");
        state.fork.filter(|_| state.role == DatabaseRole::Forked)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root, Patroni, etcd and PostgreSQL"]
async fn planned_switch_and_back_over_tls_keeps_every_row() {
    let lab = Lab::start(1, 1, true).await;
    let (east, west) = (&lab.east, &lab.west);
    for site in [east, west] {
        let findings = site.engine.preflight(&site.topology).await;
        assert!(findings.iter().all(|it| it.severity == Severity::Ok), "{findings:#?}");
    }
    let synchronous = Topology { max_loss: MaxLoss::None, ..east.topology.clone() };
    assert_eq!(east.engine.preflight(&synchronous).await[0].severity, Severity::Error);

    let before = east.engine.state().await.history;
    east.activate().await;
    west.fence().await;
    west.follow(None).await;
    assert_eq!(east.engine.state().await.history, before, "a running primary is adopted");
    assert!(west.engine.state().await.streaming, "a standby is spared");

    let epoch = |counter| Epoch { generation: 1, counter };
    east.engine.mark("it's a drill", epoch(1)).await.unwrap();
    switch(east, 0, west).await;
    let marks = west.engine.mark("it's a drill", epoch(2)).await.unwrap();
    assert_eq!(marks, [epoch(1), epoch(2)].into());
    let rows = switch(west, 0, east).await;
    west.until_rows(0, rows).await;

    // With PostgreSQL dead, Patroni restarts it, and the agent must not interfere.
    east.kill_postgres(0);
    assert_ne!(east.engine.state().await.role, DatabaseRole::Stopped);
    east.fence().await;
    east.until_role(DatabaseRole::Stopped).await;
    assert!(!east.insert(0).await);
    east.activate().await;
    assert!(east.insert(0).await);
    west.until_rows(0, rows + 1).await;

    // With Patroni dead, PostgreSQL still accepts writes.
    east.kill_patroni(0);
    assert_eq!(east.engine.state().await.role, DatabaseRole::Primary);
    east.fence().await;
    assert!(!east.insert(0).await);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root, Patroni, etcd and PostgreSQL"]
async fn site_that_lost_power_counts_its_commits_and_discards_them_only_when_allowed() {
    let lab = Lab::start(2, 1, false).await;
    let (east, west) = (&lab.east, &lab.west);
    east.route_to(None);
    until("west is cut off", async || (!west.engine.state().await.streaming).then_some(())).await;
    for _ in 0..7 {
        assert!(east.insert(0).await);
    }
    east.power_off(0);
    west.follow(None).await;
    west.activate().await;
    assert!(west.insert(0).await);

    east.route_to(Some(0));
    assert_eq!(east.engine.state().await.role, DatabaseRole::Stopped);
    let fork = until_forked(east).await;
    assert_eq!(fork.transactions, Some(7));
    assert!(std::fs::read_dir(fork.saved.as_ref().unwrap()).unwrap().next().is_some());
    assert_eq!(until_forked(east).await, fork);
    assert!(!east.insert(0).await);
    assert_eq!(east.rows(0).await, Some(7));

    east.follow(Some(&fork.id)).await;
    east.until_it_covers(west).await;
    east.until_rows(0, 1).await;
    assert_eq!(east.engine.state().await.fork, Some(fork));
    let (config, _) = east.engine.config().await.unwrap();
    assert!(config.get("postgresql", "remove_data_directory_on_rewind_failure").is_null());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root, Patroni, etcd and PostgreSQL"]
async fn site_with_two_members_changes_its_leader_and_rejoins_with_both() {
    let lab = Lab::start(3, 2, false).await;
    let (east, west) = (&lab.east, &lab.west);
    assert!(east.insert(0).await);
    east.until_rows(1, 1).await;
    let first = east.engine.state().await.history;
    let (old, new) = (east.host(0), east.host(1));
    let ctl = format!("patronictl -c {old}.yml");
    east.run(&format!("{ctl} failover --force --candidate {new} > /dev/null 2>&1 &"));
    until("the second member leads", async || {
        let state = east.engine.state().await;
        let expected = [DatabaseRole::Primary, DatabaseRole::Unresponsive];
        assert!(expected.contains(&state.role), "{state:?}");
        (state.position.is_some() && state.history != first).then_some(())
    })
    .await;
    east.route_to(Some(1));
    assert!(east.insert(1).await);
    west.until_it_covers(east).await;
    east.until_rows(0, 2).await;

    east.route_to(None);
    until("west is cut off", async || (!west.engine.state().await.streaming).then_some(())).await;
    for _ in 0..3 {
        assert!(east.insert(1).await);
    }
    east.until_rows(0, 5).await;
    east.fence().await;
    assert!(!east.insert(0).await && !east.insert(1).await);
    west.activate().await;
    assert!(west.insert(0).await);
    let fork = until_forked(east).await;
    assert_eq!(fork.transactions, Some(3));
    east.follow(Some(&fork.id)).await;
    east.until_rows(0, 3).await;
    east.until_rows(1, 3).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root, Patroni, etcd and PostgreSQL"]
async fn fork_that_cannot_be_rewound_gets_a_fresh_copy() {
    let lab = Lab::start(4, 1, false).await;
    let (east, west) = (&lab.east, &lab.west);
    east.route_to(None);
    until("west is cut off", async || (!west.engine.state().await.streaming).then_some(())).await;
    assert!(east.insert(0).await);
    east.fence().await;
    west.activate().await;
    let fork = until_forked(east).await;
    assert_eq!(fork.transactions, Some(1));
    // pg_rewind refuses a file that it cannot write.
    east.run(&format!("chmod a-w {}/postgresql.base.conf", east.host(0)));
    east.follow(Some(&fork.id)).await;
    east.run(&format!("grep -q 'bootstrapped (without leader)' {}.log", east.host(0)));
    assert!(west.insert(0).await && west.insert(0).await);
    east.until_rows(0, 2).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root, Patroni, etcd and PostgreSQL"]
async fn fence_during_a_failing_pre_promote_leaves_no_failure_for_the_next_promotion() {
    let lab = Lab::start(5, 1, false).await;
    let east = &lab.east;
    east.power_off(0);
    east.run("touch east.no-lease");
    east.boot(0);
    until("Patroni asks", async || east.has_file("east.asked").then_some(())).await;
    east.fence().await;
    east.run(&format!("grep -q 'Releasing the leader key voluntarily' {}.log", east.host(0)));
}
