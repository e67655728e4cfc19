//! Starts, reloads, restarts and stops Biplane's units on this host.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use super::record::{self, Record};
use super::{about, output_of, succeeds};
use crate::hosts::steps::{Need, Service};

/// Time in which a new gateway must have taken over the ports.
const TAKEOVER_WITHIN: Duration = Duration::from_secs(30);

pub(super) fn need(record: &Record, service: Service) -> Option<Need> {
    // The package of 0.4.0 has the controller's unit only under its other name.
    let unit = if service == Service::Controller { "biplane-node.service" } else { service.unit() };
    if !succeeds(&["systemctl", "--quiet", "is-active", unit]) {
        return Some(Need::Start);
    }
    let program =
        main_process(service).and_then(|pid| fs::read_link(format!("/proc/{pid}/exe")).ok());
    // Linux marks the program of a process if the file has been replaced.
    let is_old = service != Service::Network
        && program.is_some_and(|it| it.to_string_lossy().ends_with(" (deleted)"));
    record.needs.get(&service).copied().max(is_old.then_some(Need::NewProcess))
}

fn main_process(service: Service) -> Option<u32> {
    let shown =
        output_of(&["systemctl", "show", "--value", "--property=MainPID", service.unit()]).ok()?;
    shown.trim().parse().ok().filter(|pid| *pid != 0)
}

pub(super) fn refresh(service: Service) -> io::Result<()> {
    let _lock = record::lock()?;
    let (mut record, unit) = (Record::read()?, service.unit());
    let done = match need(&record, service) {
        None => Ok(()),
        Some(Need::Start) => output_of(&["systemctl", "enable", "--now", unit]).map(drop),
        Some(Need::Reload) => output_of(&["systemctl", "reload", unit]).map(drop),
        Some(Need::NewProcess) if service == Service::Gateway => hand_over_gateway(),
        Some(Need::NewProcess) => output_of(&["systemctl", "restart", unit]).map(drop),
    };
    if let Err(error) = done {
        let log =
            output_of(&["journalctl", "--quiet", "--output=cat", "--lines=8", "--unit", unit])
                .unwrap_or_default();
        return Err(io::Error::other(format!("{error}\nIts log ends with:\n{}", log.trim_end())));
    }
    record.needs.remove(&service);
    record.write()
}

/// A new process takes over the ports, so no client is refused. If it cannot start, the old one goes on.
fn hand_over_gateway() -> io::Result<()> {
    let (old, deadline) = (main_process(Service::Gateway), Instant::now() + TAKEOVER_WITHIN);
    output_of(&["systemctl", "kill", "--kill-who=main", "--signal=USR2", Service::Gateway.unit()])?;
    while main_process(Service::Gateway).is_none_or(|it| Some(it) == old) {
        if Instant::now() > deadline {
            return Err(io::Error::other("no new gateway has taken over"));
        }
        sleep(Duration::from_millis(100));
    }
    Ok(())
}

/// The data stay: the application's last copy may still be wanted.
pub(super) fn retire() -> io::Result<()> {
    let _lock = record::lock()?;
    let mut record = Record::read()?;
    for service in Service::ALL.into_iter().rev().filter(|it| Path::new(it.file()).exists()) {
        output_of(&["systemctl", "disable", "--now", service.unit()])?;
    }
    for path in std::mem::take(&mut record.files).keys() {
        match fs::remove_file(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            removed => removed.map_err(about(path))?,
        }
    }
    record.owner = record.owner.map(|it| format!("{it}, which has replaced it"));
    record.write()
}
