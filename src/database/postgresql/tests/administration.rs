//! Tests with the settings and the acts of an administrator.

use biplane_model::ConcernKind;

use super::*;
use crate::tool;

pub(super) fn set(site: &Site, settings: &[(&str, &str)]) {
    site.server().configure(settings).unwrap();
    site.server().reload().unwrap();
}

/// Gives both servers settings that need a restart.
pub(super) async fn restart_with(Lab { east, west, .. }: &Lab, settings: &[(&str, &str)]) {
    for site in [east, west] {
        site.server().configure(settings).unwrap();
    }
    west.engine.stop_standby().await.unwrap();
    east.engine.deactivate().await.unwrap();
    east.activate().await;
    west.follow().await;
}

pub(super) async fn concern(site: &Site, kind: ConcernKind) -> String {
    site.state().await.concern(kind).map(ToString::to_string).unwrap_or_default()
}

async fn reviewed(site: &Site, severity: Severity) -> String {
    let findings = site.engine.review(&site.topology).await;
    findings.iter().filter(|it| it.severity == severity).map(|it| it.text.clone() + "\n").collect()
}

async fn slots(site: &Site) -> String {
    let sql = "SELECT string_agg(slot_name || active, ' ' ORDER BY slot_name) AS it";
    site.sql(&format!("{sql} FROM pg_replication_slots")).await
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn former_primary_archives_its_last_segments_and_cannot_be_started() {
    let lab = &Lab::new(Style::Plain).await;
    let Lab { east, west, .. } = lab;
    let archive = east.home.join("archive");
    let command = format!("cp %p '{}/%f'", archive.display());
    restart_with(lab, &[("archive_mode", "on"), ("archive_command", &command)]).await;
    let mut segments = Vec::new();
    for _ in 0..3 {
        east.insert(1).await;
        segments.push(east.sql("SELECT pg_walfile_name(pg_switch_wal()) AS it").await);
    }
    west.engine.tend(&west.topology).await.unwrap();
    west.catch_up_with(east).await;
    east.cut_replication().await;
    east.insert(1).await;
    east.engine.fence().await.unwrap();
    west.activate().await;
    assert!(concern(west, ConcernKind::Backup).await.contains(&format!("to {}", segments[2])));

    // The archive's directory is still missing.
    let id = expect_fork(east, Some(1)).await;
    assert!(concern(east, ConcernKind::Backup).await.contains("archive_command fails"));
    let mut by_hand = east.server().programs().unwrap().command("postgres");
    let started = tool::output(by_hand.args(east.server().server_arguments()));
    let refusal = timeout(Duration::from_secs(30), started).await.expect("it runs").unwrap_err();
    assert!(refusal.0.contains("former primary"), "{refusal}");

    let mut mkdir = east.server().programs().unwrap().as_owner("mkdir");
    tool::output(mkdir.arg(&archive)).await.unwrap();
    east.engine.follow(&east.topology, Some(&id)).await.unwrap();
    assert!(segments.iter().all(|it| archive.join(it).exists()));
    for site in [east, west] {
        assert_eq!(concern(site, ConcernKind::Backup).await, "");
    }
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn former_primary_with_a_mistake_in_its_settings_archives_after_the_repair() {
    let lab = &Lab::new(Style::Plain).await;
    let Lab { east, west, .. } = lab;
    let archive = east.home.join("archive");
    let command = format!("cp %p '{}/%f'", archive.display());
    restart_with(lab, &[("archive_mode", "on"), ("archive_command", &command)]).await;
    east.insert(1).await;
    let segment = east.sql("SELECT pg_walfile_name(pg_switch_wal()) AS it").await;
    west.catch_up_with(east).await;
    east.engine.deactivate().await.unwrap();
    west.activate().await;
    assert!(concern(west, ConcernKind::Backup).await.contains("may lack"));

    east.server().configure(&[("work_mem", "lots")]).unwrap();
    east.engine.follow(&east.topology, None).await.unwrap_err();
    east.server().configure(&[("work_mem", "4MB")]).unwrap();
    let mut mkdir = east.server().programs().unwrap().as_owner("mkdir");
    tool::output(mkdir.arg(&archive)).await.unwrap();
    east.follow().await;
    east.engine.tend(&east.topology).await.unwrap();
    assert!(archive.join(segment).exists());
    assert_eq!(concern(west, ConcernKind::Backup).await, "");
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn gap_in_the_archive_is_closed_by_a_backup_but_not_by_a_copy_for_the_standby() {
    let lab = &Lab::new(Style::Plain).await;
    let Lab { east, west, .. } = lab;
    restart_with(lab, &[("archive_mode", "on"), ("archive_command", "false")]).await;
    east.insert(1).await;
    east.sql("SELECT pg_switch_wal()").await;
    west.engine.tend(&west.topology).await.unwrap();
    west.catch_up_with(east).await;
    east.engine.fence().await.unwrap();
    west.activate().await;
    for (label, has_gap) in [(super::super::archive::COPY_LABEL, true), ("nightly", false)] {
        west.sql(&format!("SELECT pg_backup_start('{label}', true); SELECT pg_backup_stop(false)"))
            .await;
        west.engine.tend(&west.topology).await.unwrap();
        assert_eq!(concern(west, ConcernKind::Backup).await.contains("may lack"), has_gap);
    }
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn settings_that_break_a_promise_are_found_and_a_failover_overcomes_them() {
    let Lab { east, west, .. } = &Lab::new(Style::Plain).await;
    west.follow().await;
    assert_eq!(reviewed(east, Severity::Error).await + &reviewed(west, Severity::Error).await, "");

    east.engine.set_synchronous(true).await.unwrap();
    set(east, &[("synchronous_commit", "local")]);
    eventually("a loss", async || concern(east, ConcernKind::Loss).await.contains("= local")).await;

    set(east, &[("max_connections", "30")]);
    east.engine.deactivate().await.unwrap();
    east.activate().await;
    east.insert(1).await;
    assert!(reviewed(west, Severity::Error).await.contains("20 on the standby, and 30"));
    eventually("a pause", async || concern(west, ConcernKind::Error).await.contains("paused"))
        .await;

    // PostgreSQL ends at the first attempt, and the agent tries again.
    let goal = east.state().await;
    let has_all = async || west.state().await.covers(&goal.history, goal.position.unwrap());
    eventually("the standby has received the row", has_all).await;
    east.engine.fence().await.unwrap();
    west.engine.activate(&west.topology).await.unwrap_err();
    west.engine.fence().await.unwrap();
    west.activate().await;
    assert_eq!(west.rows().await, 1);
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn unlogged_rows_and_logical_slots_stay_behind_unless_they_are_disposable() {
    let Lab { east, .. } = &Lab::new(Style::Plain).await;
    set(east, &[("wal_level", "logical")]);
    east.engine.deactivate().await.unwrap();
    east.activate().await;
    east.sql("CREATE DATABASE shop").await;
    let (own, shop) =
        (east.server().connect_local().await, east.server().enter_local("shop").await);
    let sessions = [own.unwrap(), shop.unwrap()];
    let in_both = async |sql: &str| {
        for session in &sessions {
            session.run(sql).await.unwrap();
        }
    };
    in_both(r#"CREATE UNLOGGED TABLE public."My carts" (n serial PRIMARY KEY, note text)"#).await;
    // A tablespace is often a mount point.
    let space = east.server().data_dir().with_file_name("space");
    std::fs::create_dir_all(space.join("lost+found")).unwrap();
    std::fs::set_permissions(
        space.join("lost+found"),
        std::os::unix::fs::PermissionsExt::from_mode(0o0),
    )
    .unwrap();
    lab::hand_over(&space);
    east.sql(&format!("CREATE TABLESPACE space LOCATION '{}'", space.display())).await;
    assert_eq!(east.engine.left_behind().await, [], "empty tables lose nothing");

    sessions[1].run(r#"ALTER TABLE public."My carts" SET TABLESPACE space; CREATE UNLOGGED SEQUENCE public.tickets"#).await.unwrap();
    in_both(r#"INSERT INTO public."My carts" VALUES (2)"#).await;
    east.sql("SELECT pg_create_logical_replication_slot('search', 'pgoutput')").await;
    let found = reviewed(east, Severity::StaysBehind).await;
    let expected = [
        ": public.My carts, public.My carts in shop, public.tickets in shop\n",
        "behind: search\n",
    ];
    assert!(expected.iter().all(|it| found.contains(it)), "{found}");
    east.sql("ALTER DATABASE shop ALLOW_CONNECTIONS false").await;
    assert!(east.engine.left_behind().await[0].text.ends_with("carts, those of the database shop"));
    let disposable = ["public.My carts", "shop", "search"].map(String::from).into();
    assert_eq!(east.second_engine(|it| it.disposable = disposable).left_behind().await, []);
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn slot_that_nears_the_agents_limit_on_wal_is_an_error_before_it_is_given_up() {
    let Lab { east, .. } = &Lab::new(Style::Plain).await;
    east.sql("SELECT pg_create_physical_replication_slot('backup', true)").await;
    set(east, &[("wal_keep_size", "0"), ("max_slot_wal_keep_size", "16\tMB")]);
    let errors = async || reviewed(east, Severity::Error).await;
    let fill = async |segments| {
        for _ in 0..segments {
            east.insert(1).await;
            east.sql("SELECT pg_switch_wal()").await;
        }
    };
    assert!(!errors().await.contains("backup"));
    // A segment has 1 MB here.
    fill(10).await;
    eventually("the alarm", async || errors().await.contains("passed it: backup")).await;
    assert!(!errors().await.contains("backup (given up)"));
    fill(8).await;
    east.sql("CHECKPOINT").await;
    assert!(errors().await.contains("backup (given up)"));
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn report_that_holds_up_replay_is_found_and_does_not_hold_up_a_promotion() {
    let Lab { east, west, .. } = &Lab::new(Style::Plain).await;
    set(west, &[("max_standby_streaming_delay", "-1")]);
    west.catch_up_with(east).await;
    let report = west.server().connect_local().await.unwrap();
    report.run("SET application_name = report; BEGIN; TABLE public.t").await.unwrap();
    east.sql("ALTER TABLE public.t ADD COLUMN m int").await;
    eventually("a lag", async || concern(west, ConcernKind::Error).await.contains("behind")).await;
    timeout(Duration::from_secs(60), switch(east, west)).await.unwrap();
    assert!(report.run("SELECT").await.is_err());
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn standby_keeps_its_slot_when_the_primary_shuts_down_while_it_follows() {
    let Lab { east, west, .. } = &Lab::new(Style::Plain).await;
    let server = west.server();
    let primary = server.primary_at(&west.topology.other).await.unwrap();
    east.engine.deactivate().await.unwrap();
    let session = server.connect_local().await.unwrap();
    assert!(server.arrange_slots(&session, &primary).await.is_err());
    assert_eq!(server.configured("primary_slot_name").unwrap().as_deref(), Some("west"));
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn slot_and_connection_settings_move_with_the_primary_and_outlive_a_rebuild() {
    let Lab { east, west, .. } = &Lab::new(Style::Plain).await;
    let own = west.server().configured("primary_conninfo").unwrap().unwrap();
    set(west, &[("primary_conninfo", &format!("{own} connect_timeout=77"))]);
    let conninfo = "SELECT current_setting('primary_conninfo') AS it";
    eventually("a reload", async || west.sql(conninfo).await.contains("=77")).await;
    west.follow().await;
    east.sql("SELECT pg_create_physical_replication_slot('backup', true)").await;
    switch(east, west).await;
    east.follow().await;
    assert_eq!([slots(east).await, slots(west).await], ["backupfalse", "westtrue"]);
    assert!(east.sql(conninfo).await.contains("connect_timeout='77'"));
    assert!(reviewed(east, Severity::Warning).await.contains("unused slots: backup"));
    east.engine.tend(&east.topology).await.unwrap();
    assert_eq!(slots(east).await, "backupfalse", "the disk has room");

    // A restore that fails gives way to a copy of the primary.
    let (file, witness) = (open_data_file(east), east.home.join("restored"));
    let engine = east.second_engine(|settings| {
        let script = format!("touch junk '{}'; exit 1", witness.display());
        settings.restore = vec!["/bin/sh".to_owned(), "-c".to_owned(), script];
    });
    assert!(west.engine.give_up_data(&west.topology, None).await.is_err());
    engine.give_up_data(&east.topology, None).await.unwrap();
    engine.follow(&east.topology, None).await.unwrap();
    assert!(was_deleted(&file) && witness.exists());
    eventually("one slot", async || slots(west).await == "westtrue").await;

    // A backup whose standby never streamed is not restored again.
    std::fs::remove_file(&witness).unwrap();
    east.server().records.set(Flag::Restored).unwrap();
    for is_restored in [false, true] {
        engine.give_up_data(&east.topology, None).await.unwrap();
        engine.follow(&east.topology, None).await.unwrap();
        assert_eq!(witness.exists(), is_restored);
    }
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn planned_stop_waits_for_a_standby_that_reconnects() {
    let Lab { east, west, .. } = &Lab::new(Style::Plain).await;
    west.follow().await;
    let conninfo = west.sql("SELECT current_setting('primary_conninfo') AS it").await;
    set(west, &[("primary_conninfo", "")]);
    eventually("the standby has left", async || slots(east).await == "westfalse").await;
    let mut prepared = std::pin::pin!(east.server().prepare_stop());
    assert!(timeout(Duration::from_secs(1), &mut prepared).await.is_err());
    set(west, &[("primary_conninfo", &conninfo)]);
    eventually("the standby is back", async || {
        west.sql("SELECT count(*) AS it FROM pg_stat_wal_receiver").await == "1"
    })
    .await;
    timeout(Duration::from_secs(60), prepared).await.unwrap().unwrap();
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn standby_on_a_slow_link_needs_every_commit_but_not_the_padding_of_the_shutdown() {
    let lab = &Lab::new(Style::Plain).await;
    let Lab { east, west, .. } = lab;
    restart_with(lab, &[("archive_mode", "on"), ("archive_command", "true")]).await;
    east.insert(3).await;
    west.catch_up_with(east).await;
    let receiver = west.sql("SELECT pid AS it FROM pg_stat_wal_receiver").await;
    let receiver = rustix::process::Pid::from_raw(receiver.parse().unwrap()).unwrap();
    west.server().signal(receiver, SERVER, Signal::STOP);
    east.server().prepare_stop().await.unwrap();
    let prepared = east.state().await.position;
    east.insert(1).await;
    east.server().shut_down(Duration::from_secs(5)).await.unwrap();
    assert_eq!(east.server().control_file().unwrap().state(), ClusterState::ShutDown);
    let last = east.final_state().await;
    assert!(last.position > prepared, "it includes the commit during the stop");

    // The socket's buffer holds the last commit, and only a part of the padded segment.
    west.server().signal(receiver, SERVER, Signal::CONT);
    eventually("the standby covers the final position", async || {
        west.state().await.covers(&last.history, last.position.unwrap())
    })
    .await;
    west.activate().await;
    east.follow().await;
    assert_eq!(east.state().await.fork.unwrap().transactions, Some(0));
    west.insert(1).await;
    east.catch_up_with(west).await;
    assert_eq!(east.rows().await, 5);
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn standby_without_a_library_of_the_primary_is_an_error() {
    let Lab { east, west, .. } = &Lab::new(Style::Plain).await;
    west.follow().await;
    let libraries = east.sql("SELECT setting AS it FROM pg_config WHERE name = 'PKGLIBDIR'").await;
    std::fs::copy(format!("{libraries}/autoinc.so"), east.home.join("own.so")).unwrap();
    let path = format!("{}:$libdir", east.home.display());
    let install = async |site: &Site| {
        set(site, &[("dynamic_library_path", &path)]);
        let shown = "SELECT current_setting('dynamic_library_path') AS it";
        eventually("the setting is read", async || site.sql(shown).await == path).await;
    };
    install(east).await;
    east.sql("CREATE FUNCTION own() RETURNS trigger LANGUAGE c AS 'own', 'autoinc'").await;
    west.catch_up_with(east).await;
    eventually("the lack is found", async || {
        reviewed(west, Severity::Error).await.contains("cannot use the library own")
    })
    .await;
    install(west).await;
    assert!(!reviewed(west, Severity::Error).await.contains("library"));
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn rebuild_keeps_the_old_data_meanwhile_and_the_password_out_of_the_new() {
    let Lab { east, west, .. } = &Lab::new(Style::Plain).await;
    west.follow().await;
    let data = west.server().data_dir().to_owned();
    let old = data.with_added_extension("before-rebuild");
    std::fs::write(data.join("global/mark"), "").unwrap();
    west.engine.give_up_data(&west.topology, None).await.unwrap();
    let primary = west.server().primary_at(&west.topology.other).await.unwrap();
    let mut rejoin = west.server().records.load().unwrap().unwrap();
    west.server().copy(&primary, &mut rejoin).await.unwrap();
    assert!(old.join("global/mark").exists());
    west.follow().await;
    west.catch_up_with(east).await;
    assert!(!old.exists() && !data.join("global/mark").exists());
    assert!(!data.join("biplane.passfile").exists());
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn planned_move_archives_before_the_stop_and_lets_the_last_segment_follow() {
    let lab = &Lab::new(Style::Plain).await;
    let Lab { east, west, .. } = lab;
    let (archive, gate) = (east.home.join("archive"), east.home.join("archive/open"));
    let mut mkdir = east.server().programs().unwrap().as_owner("mkdir");
    tool::output(mkdir.arg(&archive)).await.unwrap();
    let command = format!(
        "until test -e '{}'; do sleep 0.05; done; cp %p '{}/%f'",
        gate.display(),
        archive.display()
    );
    restart_with(lab, &[("archive_mode", "on"), ("archive_command", &command)]).await;
    east.insert(1).await;
    let backlog = east.sql("SELECT pg_walfile_name(pg_switch_wal()) AS it").await;
    let mut prepared = east.engine.prepare_move();
    assert!(timeout(Duration::from_secs(1), &mut prepared).await.is_err());
    std::fs::write(&gate, "").unwrap();
    timeout(Duration::from_secs(60), prepared).await.unwrap().unwrap();
    assert!(archive.join(backlog).exists());

    std::fs::remove_file(&gate).unwrap();
    east.insert(1).await;
    let last = east.sql("SELECT pg_walfile_name(pg_current_wal_insert_lsn()) AS it").await;
    east.engine.deactivate().await.unwrap();
    let stopped = east.final_state().await;
    eventually("the standby has the last record", async || {
        east.server().only_archives()
            && west.state().await.covers(&stopped.history, stopped.position.unwrap())
    })
    .await;
    west.activate().await;
    let archiver_ends = async {
        // Health checks go on, and each connection is a process.
        let port = east.server().postmaster().unwrap().unwrap().port;
        let _check = tokio::net::TcpStream::connect(("127.0.0.1", port)).await;
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(east.server().only_archives(), "`follow` must not kill the archiver");
        std::fs::write(&gate, "").unwrap();
    };
    tokio::join!(east.follow(), archiver_ends);
    assert!(archive.join(last).exists());
}
