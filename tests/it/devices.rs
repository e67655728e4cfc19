//! Tests the example fencing scripts in `config/` against a fake management controller, hypervisor
//! and network switch. Each fake can obey, lie, hang or act late.

use std::collections::BTreeSet;
use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use biplane::edge::device::Devices;
use biplane::kernel::controller::FenceOrder;
use biplane::kernel::domain::{DeviceName, Epoch, GroupName, HostName, PlaneName};

/// A timeout that a script that succeeds at once meets on any machine.
const LONG: Duration = Duration::from_secs(60);
/// A timeout for scripts that must fail. It is long enough to show that a script does not believe a
/// lie.
const SHORT: Duration = Duration::from_secs(3);
/// Seconds until a late device carries out a command. Longer than `SHORT`.
const LATE_S: u64 = 5;

/// The behaviour of a fake device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Manner {
    /// Carries out the command.
    Honest,
    /// Acknowledges the command without carrying it out, but reports its true state.
    Lies,
    /// Acknowledges the command without carrying it out, and falsely reports that the host is off.
    LiesInAll,
    /// Never responds to the command.
    Hangs,
    /// Accepts the command, but carries it out after the script's timeout.
    Late,
}

/// The outcome of a fencing script.
#[derive(Debug)]
struct Came {
    /// Whether the script reported the host as fenced.
    well: bool,
    /// The script's output, or the reason for its failure.
    said: String,
}

/// A temporary directory for a script's input files and fake programs.
struct Place {
    dir: tempfile::TempDir,
}

impl Place {
    fn new() -> Self {
        Self { dir: tempfile::tempdir().expect("a directory") }
    }

    fn file(&self, name: &str, text: &str) -> PathBuf {
        let path = self.dir.path().join(name);
        std::fs::write(&path, text).expect("written");
        path
    }

    /// Runs a script with the timeout for `manner`, and returns its outcome. For a late device,
    /// also asserts that a second run succeeds, because the host goes off in the meantime.
    fn tried(&self, example: &str, arguments: &[&Path], manner: Manner) -> Came {
        let came = self.run(example, arguments, patience(manner));
        if manner == Manner::Late {
            let again = self.run(example, arguments, LONG);
            assert!(again.well, "{example}: {again:?}, and before: {came:?}");
        }
        came
    }

    /// Runs a script as a controller would, with this directory first in `PATH`.
    fn run(&self, example: &str, arguments: &[&Path], timeout: Duration) -> Came {
        let path = format!("PATH={}:/usr/bin:/bin", self.dir.path().display());
        let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("config").join(example);
        let mut program = vec!["/usr/bin/env".to_owned(), path, example.display().to_string()];
        program.extend(arguments.iter().map(|path| path.display().to_string()));
        let device = DeviceName::new("rack").expect("a good name");
        let host = HostName::new("db-1").expect("a good name");
        let order = FenceOrder {
            group: GroupName::new("shop").expect("a good name"),
            plane: PlaneName::new("east").expect("a good name"),
            epoch: Epoch { generation: 1, counter: 7 },
            fence: 120,
        };
        let devices = Devices::new([(device.clone(), program)].into());
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.expect("a runtime");
        let came = runtime.block_on(devices.cut_off((&device, &host), &[order], timeout));
        let well = came.is_ok();
        Came { well, said: came.unwrap_or_else(|why| why) }
    }
}

/// Runs the IPMI script against a fake `ipmitool`.
fn ipmi(manner: Manner) -> Came {
    let place = Place::new();
    let state = place.file("state", "on");
    let (state, log) = (state.display(), place.dir.path().join("asked"));
    let off = match manner {
        Manner::Honest => format!("echo off > {state}; echo 'Chassis Power Control: Down/Off'"),
        Manner::Lies | Manner::LiesInAll => "echo 'Chassis Power Control: Down/Off'".to_owned(),
        // `setsid` keeps the delayed action alive when the script is killed.
        Manner::Late => format!(
            "setsid sh -c 'sleep {LATE_S}; echo off > {state}' >/dev/null 2>&1 & echo 'Chassis Power Control: Down/Off'"
        ),
        Manner::Hangs => "exec sleep 600".to_owned(),
    };
    let status = if manner == Manner::LiesInAll {
        "echo 'Chassis Power is off'".to_owned()
    } else {
        format!("echo \"Chassis Power is $(cat {state})\"")
    };
    let fake = format!(
        "#!/bin/sh\necho \"$@\" >> {}\nfor word; do last=$word; done\ncase $last in\noff) {off} ;;\nstatus) {status} ;;\nesac\n",
        log.display()
    );
    let fake = place.file("ipmitool", &fake);
    std::fs::set_permissions(fake, PermissionsExt::from_mode(0o755)).expect("it may run");
    let hosts =
        place.file("hosts", "other 192.0.2.8 ops /dev/null\ndb-1 192.0.2.9 ops /dev/null\n");
    let came = place.tried("fence-ipmi.sh", &[&hosts], manner);
    let asked = std::fs::read_to_string(log).expect("it was asked");
    let first = asked.lines().next().expect("at least once");
    assert_eq!(first, "-I lanplus -H 192.0.2.9 -U ops -f /dev/null chassis power off");
    came
}

const fn patience(manner: Manner) -> Duration {
    match manner {
        Manner::Honest | Manner::LiesInAll => LONG,
        Manner::Lies | Manner::Hangs | Manner::Late => SHORT,
    }
}

/// The state of a fake HTTP device, and the requests that it received.
#[derive(Debug, Default)]
struct Api {
    /// The time from which the host is off.
    off: Option<Instant>,
    asked: BTreeSet<String>,
}

/// Starts a fake HTTP API that powers a host off, and returns its address and state. `state`
/// renders the body of a `GET` from the path and whether the host is off.
fn serve(manner: Manner, state: fn(&str, bool) -> Option<String>) -> (String, Arc<Mutex<Api>>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = listener.local_addr().expect("it listens").to_string();
    let api = Arc::new(Mutex::new(Api::default()));
    let shared = Arc::clone(&api);
    std::thread::spawn(move || {
        for stream in listener.incoming().map_while(Result::ok) {
            let shared = Arc::clone(&shared);
            std::thread::spawn(move || answer(stream, manner, &shared, state));
        }
    });
    (address, api)
}

fn answer(
    mut stream: TcpStream,
    manner: Manner,
    api: &Mutex<Api>,
    state: fn(&str, bool) -> Option<String>,
) {
    let mut head = Vec::new();
    let mut bytes = [0; 4096];
    while !String::from_utf8_lossy(&head).contains("\r\n\r\n") {
        match stream.read(&mut bytes) {
            Ok(read) if read > 0 => head.extend_from_slice(&bytes[..read]),
            _ => return,
        }
    }
    let head = String::from_utf8_lossy(&head).into_owned();
    let line = head.lines().next().unwrap_or_default();
    let (method, path) = line.split_once(' ').unwrap_or_default();
    let path = path.split(' ').next().unwrap_or_default();
    let mut api = api.lock().expect("nobody panics with it");
    api.asked.insert(format!("{method} {path}"));
    let body = if method == "GET" {
        let off = api.off.is_some_and(|since| since <= Instant::now());
        let off = off || manner == Manner::LiesInAll;
        state(path, off)
    } else if manner == Manner::Hangs {
        drop(api);
        std::thread::sleep(LONG);
        return;
    } else {
        let after = match manner {
            Manner::Honest => Some(Duration::ZERO),
            Manner::Late => Some(Duration::from_secs(LATE_S)),
            Manner::Lies | Manner::LiesInAll | Manner::Hangs => None,
        };
        // A repeated command does not postpone the first.
        api.off = api.off.or_else(|| after.map(|after| Instant::now() + after));
        Some("{}".to_owned())
    };
    let (status, body) = body.map_or(("404 Not Found", String::new()), |body| ("200 OK", body));
    let _ = write!(
        stream,
        "HTTP/1.1 {status}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{body}",
        body.len()
    );
}

fn hypervisor(manner: Manner) -> Came {
    let (address, api) = serve(manner, |path, off| {
        let status = if off { "stopped" } else { "running" };
        let body = format!("{{\"data\": {{\"vmid\": 101, \"status\": \"{status}\"}}}}");
        path.ends_with("/qemu/101/status/current").then_some(body)
    });
    let place = Place::new();
    let url = format!("http://{address}/api2/json/nodes/pve1/qemu/101");
    let machines = place.file("machines", &format!("db-1 {url}\n"));
    let curlrc = place.file("curlrc", "header = \"Authorization: PVEAPIToken=x\"\n");
    let came = place.tried("fence-hypervisor.sh", &[&machines, &curlrc], manner);
    let asked = api.lock().expect("nobody panics with it").asked.clone();
    assert!(asked.contains("POST /api2/json/nodes/pve1/qemu/101/status/stop"), "{asked:?}");
    came
}

fn switch_port(manner: Manner) -> Came {
    let (address, api) = serve(manner, |path, off| {
        let (word, oper) = if off { ("false", "down") } else { ("true", "up") };
        match path.rsplit('/').next() {
            Some("enabled") => Some(format!("{{\"ietf-interfaces:enabled\": {word}}}\n")),
            Some("oper-status") => {
                Some(format!("{{\"ietf-interfaces:oper-status\": \"{oper}\"}}\n"))
            }
            _ => None,
        }
    });
    let place = Place::new();
    let port = |n: u8| {
        format!("http://{address}/restconf/data/ietf-interfaces:interfaces/interface=Ethernet{n}")
    };
    let ports = place.file("ports", &format!("db-1 {} {}\n", port(7), port(8)));
    let curlrc = place.file("curlrc", "user = \"ops:x\"\n");
    let came = place.tried("fence-switch-port.sh", &[&ports, &curlrc], manner);
    let asked = api.lock().expect("nobody panics with it").asked.clone();
    let patched = asked.iter().filter(|asked| asked.starts_with("PATCH ")).count();
    assert!(patched == 2 || manner == Manner::Hangs, "{asked:?}");
    came
}

/// Runs all three scripts against devices with the same behaviour.
fn all(manner: Manner) -> [(&'static str, Came); 3] {
    let tries =
        [("ipmi", ipmi as fn(Manner) -> Came), ("hypervisor", hypervisor), ("port", switch_port)];
    // Run them in parallel, because they mostly wait.
    std::thread::scope(|scope| {
        let begun = tries.map(|(example, one)| (example, scope.spawn(move || one(manner))));
        begun.map(|(example, one)| (example, one.join().expect("it says what is wrong")))
    })
}

#[test]
fn scripts_succeed_after_reading_back_that_host_is_off() {
    for (example, came) in all(Manner::Honest) {
        let said = &came.said;
        assert!(came.well, "{example}: {said}");
        assert!(
            said.contains("off") || said.contains("stopped") || said.contains("down"),
            "{said}"
        );
    }
}

#[test]
fn scripts_fail_if_device_acknowledges_but_host_stays_on() {
    for (example, came) in all(Manner::Lies) {
        let Came { well, said: why } = came;
        assert!(!well, "{example}: {why}");
        let told =
            why.contains("Power is on") || why.contains("running") || why.contains("not down");
        assert!(why.contains("exit status 1") && told, "{example}: {why}");
    }
}

/// A documented limitation: no script can detect such a device.
#[test]
fn scripts_believe_device_that_falsifies_its_state() {
    for (example, came) in all(Manner::LiesInAll) {
        assert!(came.well, "{example}: {came:?}");
    }
}

#[test]
fn scripts_fail_if_device_hangs_or_acts_late() {
    for manner in [Manner::Hangs, Manner::Late] {
        let began = Instant::now();
        for (example, came) in all(manner) {
            let Came { well, said: why } = came;
            assert!(!well, "{example}: {why}");
            let ended = why.contains("killed at its deadline") || why.contains("exit status 1");
            assert!(ended, "{example}: {why}");
        }
        assert!(began.elapsed() < LONG * 3, "it waited for {manner:?}");
    }
    let killed = ipmi(Manner::Hangs).said;
    assert!(killed.contains("killed at its deadline"), "{killed}");
}

#[test]
fn scripts_fail_for_unknown_host() {
    let place = Place::new();
    let hosts = place.file("hosts", "db-10 192.0.2.9 ops /dev/null\n");
    for example in ["fence-ipmi.sh", "fence-hypervisor.sh", "fence-switch-port.sh"] {
        let Came { well, said: why } = place.run(example, &[&hosts, &hosts], LONG);
        assert!(
            !well && why.contains("db-1 stands in no line") && why.contains("status 2"),
            "{why}"
        );
    }
}
