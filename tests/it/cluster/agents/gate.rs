//! Tests an agent whose packet-filter fence (kernel gate) fails. It must stop renewing, report the
//! failure, stop its service in time, and resume when the fence works again.
//!
//! A script replaces `nft`, so that the tests need no root. `tests/campaigns/fence` counts real packets.

use std::os::unix::fs::PermissionsExt as _;
use std::time::Duration;

use super::super::super::process::{Running, until};
use super::super::super::world::{LIMIT, World};
use super::{Storage, agent_file, asked, exclusive, start, status};

/// Writes a fake `nft` that fails while the file `fails` exists, and returns its path.
fn in_place_of_nft(world: &World) -> String {
    let (file, fails) = (world.file("nft"), world.file("fails"));
    let script = format!(
        "#!/bin/sh\nif test -f {}; then echo 'no such table' >&2; exit 1; fi\ncat >/dev/null\n",
        fails.display()
    );
    std::fs::write(&file, script).unwrap();
    std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o755)).unwrap();
    file.to_str().expect("ASCII").to_owned()
}

fn gate_of_east(world: &World) -> String {
    status(world, "east")["groups"][0]["kernel_gate"].as_str().unwrap_or("absent").to_owned()
}

fn with_gate(world: &World, storage: &Storage) -> std::path::PathBuf {
    let file = agent_file(world, "east", storage);
    let gate = format!(
        "[kernel_gate]\nnft = \"{}\"\n[[kernel_gate.passes]]\ngroup = \"shop\"\naddress = \"192.0.2.50\"\nport = 5432\n",
        in_place_of_nft(world)
    );
    let text = std::fs::read_to_string(&file).unwrap() + &gate;
    std::fs::write(&file, text).unwrap();
    file
}

#[test]
fn agent_stops_service_while_packet_filter_fence_fails() {
    let world = World::steady_of(exclusive);
    let storage = Storage(world.file("storage"));
    let _agent = start(&with_gate(&world, &storage));
    storage.wait_for_writes("east");
    assert_eq!(gate_of_east(&world), "open");
    assert!(asked(&world, "east", "/metrics").contains("biplane_kernel_gate_failures_total 0"));

    std::fs::write(world.file("fails"), "").unwrap();
    until(LIMIT, || match gate_of_east(&world).as_str() {
        "failed" => Ok(()),
        other => Err(format!("its gate is {other}")),
    });
    let metrics = asked(&world, "east", "/metrics");
    assert!(!metrics.contains("biplane_kernel_gate_failures_total 0\n"), "{metrics}");
    until(LIMIT, || {
        let phase = status(&world, "east")["groups"][0]["may_act"].clone();
        if phase == false { Ok(()) } else { Err("it may act without a renewal".to_owned()) }
    });
    // The `fence` hook has the rest of the lease to finish.
    std::thread::sleep(Duration::from_millis(1_200));
    storage.assert_no_writes_for(Duration::from_secs(1));

    std::fs::remove_file(world.file("fails")).unwrap();
    storage.wait_for_writes("east");
    assert_eq!(gate_of_east(&world), "open");
}

#[test]
fn agent_exits_with_reason_if_packet_filter_setup_fails() {
    let world = World::steady_of(exclusive);
    let storage = Storage(world.file("storage"));
    let file = with_gate(&world, &storage);
    std::fs::write(world.file("fails"), "").unwrap();
    let mut agent = Running::biplane(&["agent", file.to_str().expect("ASCII")]);
    assert!(!agent.ended(LIMIT).success());
    let output = agent.said.join("\n");
    assert!(output.contains("no such table") && output.contains("CAP_NET_ADMIN"), "{output}");
}
