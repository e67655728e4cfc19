//! Tests that nothing which the agent adds or waits for keeps the database down.

use std::time::Duration;

use biplane_model::{ConcernKind, DatabaseRole, Promotions};
use rustix::process::Signal;
use tokio::time::timeout;

use super::administration::{concern, restart_with, set};
use super::lab::{Lab, Site, Style, eventually};
use super::{SERVER, expect_fork, open_data_file, was_deleted};
use crate::engine::{Engine as _, Topology};
use crate::tool;

async fn setting(site: &Site, name: &str) -> String {
    site.sql(&format!("SELECT current_setting('{name}') AS it")).await
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn promotion_waits_for_no_program_and_leaves_the_settings_as_they_were() {
    let Lab { east, west, .. } = &Lab::new(Style::Plain).await;
    east.insert(2).await;
    west.catch_up_with(east).await;
    let at_end = "touch 'has ended'; while test -e postmaster.pid; do sleep 1; done";
    set(west, &[("restore_command", "sleep 300"), ("recovery_end_command", at_end)]);
    east.engine.fence().await.unwrap();
    eventually("a call that hangs", async || west.server().program_of_recovery().is_some()).await;

    timeout(Duration::from_secs(60), west.activate()).await.unwrap();
    assert_eq!(west.rows().await, 2);
    eventually("the end command", async || west.server().file("has ended").exists()).await;
    eventually("a reload", async || setting(west, "restore_command").await == "sleep 300").await;
    assert_eq!(setting(west, "recovery_end_command").await, at_end);
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn former_primary_resumes_above_the_timeline_of_a_lost_one() {
    let lab = &Lab::new(Style::Plain).await;
    let Lab { east, west, .. } = lab;
    restart_with(lab, &[("archive_mode", "on"), ("archive_command", "true")]).await;
    west.catch_up_with(east).await;
    let promotions = Promotions { history: east.state().await.history, unreported: 1 };
    east.cut_replication().await;
    east.insert(2).await;
    east.engine.fence().await.unwrap();
    west.activate().await;
    west.insert(1).await;
    west.engine.fence().await.unwrap();

    // A restart under the same lease stays on the new timeline.
    let topology = Topology { promotions, ..east.topology.clone() };
    for _ in 0..2 {
        east.engine.fence().await.unwrap();
        east.engine.activate(&topology).await.unwrap();
        assert!(east.state().await.history.contains(":3@"));
    }
    assert!(concern(east, ConcernKind::Backup).await.contains("timeline 3"));
    let id = expect_fork(west, Some(1)).await;
    west.engine.follow(&west.topology, Some(&id)).await.unwrap();
    west.catch_up_with(east).await;
    assert_eq!(west.rows().await, 2);

    east.sql("SELECT pg_backup_start('nightly', true); SELECT pg_backup_stop(false)").await;
    east.engine.tend(&topology).await.unwrap();
    assert_eq!(concern(east, ConcernKind::Backup).await, "");
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn slots_get_a_bound_until_the_administrator_sets_one() {
    let Lab { east, .. } = &Lab::without_data(Style::Plain).await;
    east.initialise().await;
    east.engine.tend(&east.topology).await.unwrap();
    eventually("a bound", async || setting(east, "max_slot_wal_keep_size").await != "-1").await;
    // PostgreSQL rewrites the file that has the agent's value.
    east.sql("ALTER SYSTEM SET work_mem = '5MB'").await;
    let path = east.server().file("postgresql.conf");
    std::fs::write(
        &path,
        std::fs::read_to_string(&path).unwrap() + "max_slot_wal_keep_size = 77MB\n",
    )
    .unwrap();
    east.engine.tend(&east.topology).await.unwrap();
    eventually("that bound", async || setting(east, "max_slot_wal_keep_size").await == "77MB")
        .await;
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn stopped_primary_goes_on_sending_the_wal_that_the_standby_lacks() {
    let Lab { east, west, .. } = &Lab::new(Style::Plain).await;
    west.catch_up_with(east).await;
    let sender = east.cut_replication().await;
    east.insert(3).await;
    east.engine.deactivate().await.unwrap();
    let last = east.final_state().await;
    let has_all = async || west.state().await.covers(&last.history, last.position.unwrap());
    assert!(
        last.role == DatabaseRole::Stopped
            && east.server().connect_local().await.is_err()
            && !has_all().await
    );

    east.server().signal(sender, SERVER, Signal::CONT);
    eventually("the standby has every commit", has_all).await;
    west.activate().await;
    assert_eq!(west.rows().await, 3);
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn rebuild_deletes_nothing_if_the_copy_would_fail_and_ends_an_earlier_copy() {
    let Lab { east, west, .. } = &Lab::new(Style::Plain).await;
    west.follow().await;
    let (data, unreadable) = (open_data_file(west), east.server().file("left by root"));
    tool::output(tool::command("install").args(["-m", "0", "/etc/passwd"]).arg(&unreadable))
        .await
        .unwrap();
    let refusal = west.engine.give_up_data(&west.topology, None).await.unwrap_err();
    west.follow().await;
    assert!(refusal.0.contains("left by root") && !was_deleted(&data), "{refusal}");
    std::fs::remove_file(unreadable).unwrap();

    // The future is not dropped, so its program goes on like that of a killed agent.
    let mut sleep = tool::command("sleep");
    let mut earlier = std::pin::pin!(west.server().run_copier(sleep.arg("300")));
    assert!(timeout(Duration::from_secs(1), &mut earlier).await.is_err());
    west.engine.give_up_data(&west.topology, None).await.unwrap();
    let (earlier, ()) = tokio::join!(earlier, west.follow());
    assert!(was_deleted(&data) && earlier.unwrap_err().0.contains("SIGKILL"));
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn first_commit_after_a_promotion_waits_for_the_old_primary() {
    let Lab { east, west, .. } = &Lab::new(Style::Plain).await;
    assert!(!west.engine.local_facts().can_begin_synchronous);
    west.follow().await;
    assert!(west.engine.local_facts().can_begin_synchronous);
    assert_eq!(setting(west, "synchronous_standby_names").await, "");
    let waiting = |site: &Site| Topology { commits_wait: true, ..site.topology.clone() };
    west.engine.follow(&waiting(west), None).await.unwrap();
    assert_eq!(setting(west, "synchronous_standby_names").await, "biplane_standby");

    // The second move promotes a standby that is not prepared for it.
    for (old, new) in [(east, west), (west, east)] {
        old.engine.deactivate().await.unwrap();
        new.engine.activate(&waiting(new)).await.unwrap();
        assert!(new.state().await.synchronous);
        let mut commit = std::pin::pin!(new.insert(1));
        assert!(timeout(Duration::from_millis(500), &mut commit).await.is_err());
        old.follow().await;
        timeout(Duration::from_secs(60), commit).await.unwrap();
    }
}
