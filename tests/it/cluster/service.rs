//! Tests the notifications that a node sends to its service manager (`sd_notify`).

use std::os::unix::net::UnixDatagram;
use std::process::Command;
use std::time::Duration;

use rustix::process::Signal;

use super::super::process::{BIPLANE, Running};
use super::super::world::{EAST, LIMIT, NODES, World};
use crate::evidence::TestDir;

#[test]
fn node_sends_ready_watchdog_and_stopping_notifications() {
    let mut world = World::steady();
    world.kill_node(0);
    let dir = TestDir::new();
    let path = dir.path().join("notify");
    let manager = UnixDatagram::bind(&path).unwrap();
    manager.set_read_timeout(Some(LIMIT)).unwrap();
    let receive = || {
        let mut text = [0; 64];
        let len = manager.recv(&mut text).unwrap();
        String::from_utf8_lossy(&text[..len]).trim().to_owned()
    };
    // Set `WATCHDOG_PID` to the node's own pid, as systemd does.
    let mut command = Command::new("sh");
    command
        .args(["-c", "WATCHDOG_PID=$$ exec \"$@\"", "sh", BIPLANE])
        // The units of 0.4.0 use these two names, also where only controller.toml exists.
        .arg("node")
        .arg(world.file(&format!("{}/node.toml", NODES[0])));
    command.args(["--parent", &std::process::id().to_string()]);
    command.env("NOTIFY_SOCKET", &path).env("WATCHDOG_USEC", "200000");
    let mut node = Running::start(&mut command);
    assert_eq!(receive(), "READY=1");
    assert_eq!((receive(), receive()), ("WATCHDOG=1".to_owned(), "WATCHDOG=1".to_owned()));
    // A paused process sends no watchdog pings.
    node.signal(Signal::STOP);
    manager.set_read_timeout(Some(Duration::from_millis(600))).unwrap();
    let mut text = [0; 64];
    while manager.recv(&mut text).is_ok() {}
    node.signal(Signal::CONT);
    manager.set_read_timeout(Some(LIMIT)).unwrap();
    assert_eq!(receive(), "WATCHDOG=1");
    node.signal(Signal::TERM);
    while receive() != "STOPPING=1" {}
    assert!(node.ended(LIMIT).success());
    world.start_node(0);
    world.wait_until_healthy(EAST);
}
