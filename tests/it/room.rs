//! Runs a test in a "room": its own network, mount and PID namespaces. There it can change
//! `/etc/resolv.conf`, listen on port 53 and add addresses without affecting the host. Root is not
//! needed if the system allows user namespaces.

use std::any::type_name_of_val;
use std::ffi::OsString;
use std::process::Command;

use biplane_harness::retry;

use crate::evidence::{self, TestDir};

/// The environment variable that is set for the process inside the namespaces. It names the
/// directory outside that gets the room's files after a failure.
const INSIDE: &str = "BIPLANE_TEST_ROOM";

pub(crate) fn is_inside() -> bool {
    std::env::var_os(INSIDE).is_some()
}

/// Copies the room's files to this directory if the test fails, since they end with the room.
struct CopyOnFailure(OsString);

impl Drop for CopyOnFailure {
    fn drop(&mut self) {
        if std::thread::panicking() {
            // Servers may still change their files. A partial copy is better than none.
            let _ = Command::new("cp")
                .args(["-Rx", "--preserve=timestamps", "/mnt/."])
                .arg(&self.0)
                .status();
            evidence::save_output(self.0.as_ref());
        }
    }
}

/// Runs the calling test in new namespaces, by re-executing the test binary there for this test
/// alone. `body` must be the test's whole body, and the test's name is taken from the closure's
/// type. Fails if namespaces are unavailable, so the test must be `#[ignore]`d.
pub(crate) fn in_own_namespaces(body: impl FnOnce()) {
    if let Some(outside) = std::env::var_os(INSIDE) {
        let _copy = CopyOnFailure(outside);
        return body();
    }
    let name = type_name_of_val(&body);
    let name = name.split_once("::").map_or(name, |(_, name)| name);
    let name = name.split("::{{closure}}").next().unwrap_or(name);
    let mut unshare = Command::new("unshare");
    if !rustix::process::geteuid().is_root() {
        unshare.arg("--map-root-user");
    }
    unshare.args(["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]);
    let works = Command::new(unshare.get_program())
        .args(unshare.get_args())
        .args(["ip", "link", "set", "lo", "up"])
        .output();
    let is_available = works.as_ref().is_ok_and(|ended| ended.status.success());
    assert!(is_available, "this test needs namespaces, unshare and ip: {works:?}");
    let copy = TestDir::new();
    let ended = unshare
        .args(["sh", "-c", "ip link set lo up && mount -t tmpfs room /mnt && exec \"$@\"", "sh"])
        .arg(std::env::current_exe().unwrap())
        .args(["--exact", name, "--include-ignored", "--nocapture", "--test-threads=1"])
        .env(INSIDE, copy.path())
        .env("TMPDIR", "/mnt")
        .output()
        .unwrap();
    let output = String::from_utf8_lossy(&ended.stdout) + String::from_utf8_lossy(&ended.stderr);
    assert!(
        ended.status.success() && output.contains("1 passed"),
        "in the room of {name}:\n{output}"
    );
    retry::pass_on_reports(&output);
}

/// Replaces the contents of the file at `path`, inside the namespaces only. A second call rewrites
/// the same file in place, like an editor that preserves the inode.
pub(crate) fn override_system_file(path: &str, text: &str) {
    assert!(is_inside(), "only in a room: {path} is this machine's");
    let own = format!("/mnt/etc{}", path.replace('/', "-"));
    let known = std::path::Path::new(&own).exists();
    std::fs::write(&own, text).unwrap();
    if !known {
        let mounted = Command::new("mount").args(["--bind", &own, path]).output().unwrap();
        assert!(mounted.status.success(), "{mounted:?}");
    }
}

#[test]
#[ignore = "needs namespaces"]
fn isolated_test_has_its_own_files_and_ports() {
    let host = std::fs::read_to_string("/etc/hosts").unwrap_or_default();
    in_own_namespaces(|| {
        override_system_file("/etc/hosts", "127.0.0.9 only.here\n");
        assert_eq!(std::fs::read_to_string("/etc/hosts").unwrap(), "127.0.0.9 only.here\n");
        std::net::UdpSocket::bind("127.0.0.9:53").expect("every port is free");
    });
    if !is_inside() {
        assert_eq!(std::fs::read_to_string("/etc/hosts").unwrap_or_default(), host);
    }
}
