//! Moves the floating IP address, and observes which planes have it.

use std::fs::File;
use std::io::{Read as _, Seek as _};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::{sleep, spawn};
use std::time::Duration;

use biplane_harness::process::run;

use super::clients::now;
use super::network::{FLOATING_ADDRESS, Host};

/// Interval between polls.
const LOOK: Duration = Duration::from_millis(5);

/// Checks once whether a plane has the floating address.
pub(crate) fn held_by(plane: u8) -> Result<(), String> {
    let mut list = Host::Plane(plane).command();
    let output = run(list.args(["ip", "-o", "addr", "show", "to", &FLOATING_ADDRESS.to_string()]))?;
    if !output.is_empty() {
        return Ok(());
    }
    // Slow down polling, because each check starts a process.
    sleep(LOOK * 10);
    Err(format!("plane {plane} does not have the address"))
}

/// Adds or removes a host's floating address. `host` builds a command that runs on that host. After
/// adding it, sends gratuitous ARP.
pub(crate) fn hold(host: impl Fn(&str) -> Command, holds: bool) {
    let (address, verb) = (format!("{FLOATING_ADDRESS}/32"), if holds { "add" } else { "del" });
    let _ = host("ip").args(["addr", verb, &address, "dev", "eth0"]).status();
    if holds {
        let mut report = host("arping");
        report
            .args(["-U", "-c", "3", "-I", "eth0", &FLOATING_ADDRESS.to_string()])
            .stdout(Stdio::null());
        // Wait in the background, because `arping` takes two seconds.
        let _ = report.spawn().map(|mut reported| spawn(move || reported.wait()));
    }
}

/// Starts a thread that counts the nanoseconds in which both planes have the address, and returns
/// the counter.
pub(crate) fn watch() -> Arc<AtomicU64> {
    let both = Arc::new(AtomicU64::new(0));
    let counted = Arc::clone(&both);
    spawn(move || {
        let mut tables = [0, 1].map(|plane| {
            Host::Plane(plane).enter().expect("its namespace was made");
            // The open file keeps showing the namespace in which it was opened.
            File::open("/proc/thread-self/net/fib_trie").expect("a kernel that tells its routes")
        });
        let mut last = now();
        loop {
            let all = tables.iter_mut().all(has);
            let at = now();
            if all {
                counted.fetch_add(at - last, Ordering::Relaxed);
            }
            last = at;
            sleep(LOOK);
        }
    });
    both
}

fn has(table: &mut File) -> bool {
    let mut text = String::new();
    let read = table.rewind().and_then(|()| table.read_to_string(&mut text));
    let (_, rest) = text.split_once(&format!("-- {FLOATING_ADDRESS}\n")).unwrap_or_default();
    read.is_ok() && rest.trim_start().starts_with("/32 host LOCAL")
}
