//! Tests `biplane certificate renew`.

use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use super::super::super::process::BIPLANE;
use super::super::super::world::{EAST, LIMIT, NODES, World};
use super::{
    PAST, authority, done, install, of_member, read, wait_for_certificate_days, with_observer,
};
use crate::evidence::TestDir;

#[test]
fn renew_revives_running_cluster_after_all_certificates_expired() {
    let mut world = World::steady_of(with_observer);
    let ours = authority(&world);
    (0..3).for_each(|node| world.kill_node(node));
    for (node, name) in NODES.iter().enumerate() {
        install(&world, &format!("{name}/member"), &of_member(&ours, name, PAST));
        world.start_node(node);
        world.node_mut(node).wait_for_line("member.crt has expired", LIMIT);
        world.node_mut(node).wait_for_line("controller started", LIMIT);
    }
    install(&world, "probe/observer", &ours.issue_observer("world", "probe", PAST).unwrap());
    world.start_observer("probe");
    world.observer("probe").wait_for_line("observer started", LIMIT);
    let (code, output) = world.biplane(&["status"]);
    assert!(code == Some(3) && output.contains("`biplane certificate renew`"), "{output}");

    // Renewing two controllers restores the quorum. The others are renewed afterwards.
    let dir = world.cluster_dir();
    let renew = ["certificate", "renew", "--days", "400", "--authority", dir.to_str().unwrap()];
    let expired = read(&world, "c/member.crt");
    done(&world, &[&renew[..], &["a", "b"]].concat());
    assert_eq!(read(&world, "c/member.crt"), expired);
    world.leader();
    done(&world, &[&renew[..], &["c", "probe"]].concat());
    wait_for_certificate_days(&world, 4, 398..=400);
    world.wait_until_healthy(EAST);
    assert_eq!(world.switchovers(), Vec::<serde_json::Value>::new());
}

#[test]
fn renew_keeps_permissions_and_refuses_unknown_names_and_foreign_key() {
    let home = TestDir::new();
    let run = |line: &str| {
        let ended =
            Command::new(BIPLANE).args(line.split(' ')).current_dir(&home).output().unwrap();
        (ended.status.code(), String::from_utf8([ended.stdout, ended.stderr].concat()).unwrap())
    };
    let file = |name: &str| home.path().join(name);
    let mode = |name: &str| std::fs::metadata(file(name)).unwrap().permissions().mode() & 0o777;
    assert_eq!((run("init prod").0, run("init other").0), (Some(0), Some(0)));
    let old = std::fs::read(file("prod/a/member.key")).unwrap();

    let (code, output) = run("certificate renew a d --authority prod");
    assert!(code == Some(1) && output.contains("no controller or observer `d`"), "{output}");
    let (code, output) = run("certificate renew a --authority prod --out new --json");
    assert!(code == Some(0) && output.contains("\"key\": \"new/a/member.key\""), "{output}");
    assert_eq!(mode("new/a/member.key"), 0o600);
    assert_eq!(std::fs::read(file("prod/a/member.key")).unwrap(), old);

    std::fs::set_permissions(file("prod/a/member.key"), std::fs::Permissions::from_mode(0o640))
        .unwrap();
    assert_eq!(run("certificate renew --authority prod").0, Some(0));
    assert_ne!(std::fs::read(file("prod/a/member.key")).unwrap(), old);
    assert_eq!(mode("prod/a/member.key"), 0o640);

    // A client may be named `renew`, like the subcommand.
    let (code, output) = run("certificate renew --role viewer --cluster biplane --authority prod");
    assert!(code == Some(0) && file("renew.crt").exists(), "{output}");

    std::fs::copy(file("other/ca.key"), file("prod/ca.key")).unwrap();
    let (code, output) = run("certificate renew --authority prod");
    assert!(code == Some(1) && output.contains("ca.key belongs to no certificate"), "{output}");
}
