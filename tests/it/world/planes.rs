//! The planes of the test cluster: nginx if it is installed, and the demo's plane otherwise.

use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use biplane_harness::cluster::{PLANES, nginx};
use rustix::process::{Pid, Signal, kill_process};

use super::LIMIT;
use crate::process::{BIPLANE, until};

/// Index of the first plane.
pub(crate) const EAST: usize = 0;
/// Index of the second plane.
pub(crate) const WEST: usize = 1;

/// The process that serves all services of a plane.
#[derive(Debug)]
pub(super) struct Plane {
    child: Child,
}

impl Plane {
    pub(super) fn start(plane: usize, addresses: [SocketAddr; 3], dir: &Path) -> Self {
        let mut command = if has_nginx() {
            let mut command = Command::new("setpriv");
            nginx(&mut command, plane, &addresses, dir).unwrap();
            command
        } else {
            demo_plane(plane, addresses)
        };
        // The demo's plane runs only while its standard input is open. nginx ignores it.
        let child = command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
        for address in addresses {
            until(LIMIT, || TcpStream::connect(address).map_err(|e| format!("{address}: {e}")));
        }
        Self { child }
    }

    pub(super) fn signal(&self, signal: Signal) {
        let pid = i32::try_from(self.child.id()).ok().and_then(Pid::from_raw).expect("a pid");
        kill_process(pid, signal).unwrap();
    }

    pub(super) fn kill(mut self) {
        self.signal(Signal::KILL);
        self.child.wait().unwrap();
    }
}

impl Drop for Plane {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Returns whether nginx is installed.
fn has_nginx() -> bool {
    Command::new("nginx").arg("-v").stderr(Stdio::null()).status().is_ok_and(|s| s.success())
}

fn demo_plane(plane: usize, addresses: [SocketAddr; 3]) -> Command {
    let mut command = Command::new(BIPLANE);
    command.args(["demo-plane", "--name", PLANES[plane]]);
    command.args(["--parent", &std::process::id().to_string()]);
    for (service, address) in ["web", "cart", "pay"].iter().zip(addresses) {
        command.args(["--service", &format!("{service}={address}")]);
    }
    command
}
