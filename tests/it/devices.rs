//! Tests the example fencing scripts in `config/` against a fake management controller, hypervisor
//! and network switch. Each fake can obey, lie, hang or act late.

use std::collections::BTreeSet;
use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use biplane_io::device::Devices;
use biplane_kernel::controller::FenceOrder;
use biplane_model::{DeviceName, Epoch, GroupName, HostName, PlaneName};

use crate::evidence::TestDir;

/// A timeout that a script that succeeds at once meets on any machine.
const LONG: Duration = Duration::from_secs(60);
/// A timeout for scripts that must fail. It is long enough to show that a script does not believe a
/// lie.
const SHORT: Duration = Duration::from_secs(3);
/// Seconds until a late device carries out a command. Longer than `SHORT`.
const LATE_S: u64 = 5;

/// The behaviour of a fake device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum DeviceBehaviour {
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
struct ScriptOutcome {
    /// Whether the script reported the host as fenced.
    well: bool,
    /// The script's output, or the reason for its failure.
    said: String,
}

/// A temporary directory for a script's input files and fake programs.
struct ScriptDir {
    dir: TestDir,
}

impl ScriptDir {
    fn new() -> Self {
        Self { dir: TestDir::new() }
    }

    fn file(&self, name: &str, text: &str) -> PathBuf {
        let path = self.dir.path().join(name);
        std::fs::write(&path, text).expect("written");
        path
    }

    /// Runs a script with the timeout for `manner`, and returns its outcome. For a late device,
    /// also asserts that a second run succeeds, because the host goes off in the meantime.
    fn tried(&self, example: &str, arguments: &[&Path], manner: DeviceBehaviour) -> ScriptOutcome {
        let came = self.run(example, arguments, patience(manner));
        if manner == DeviceBehaviour::Late {
            let again = self.run(example, arguments, LONG);
            assert!(again.well, "{example}: {again:?}, and before: {came:?}");
        }
        came
    }

    /// Runs a script as a controller would, with this directory first in `PATH`.
    fn run(&self, example: &str, arguments: &[&Path], timeout: Duration) -> ScriptOutcome {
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
        ScriptOutcome { well, said: came.unwrap_or_else(|error| error.to_string()) }
    }
}

/// Runs the IPMI script against a fake `ipmitool`.
fn ipmi(manner: DeviceBehaviour) -> ScriptOutcome {
    let place = ScriptDir::new();
    let state = place.file("state", "on");
    let (state, log) = (state.display(), place.dir.path().join("asked"));
    let off = match manner {
        DeviceBehaviour::Honest => {
            format!("echo off > {state}; echo 'Chassis Power Control: Down/Off'")
        }
        DeviceBehaviour::Lies | DeviceBehaviour::LiesInAll => {
            "echo 'Chassis Power Control: Down/Off'".to_owned()
        }
        // `setsid` keeps the delayed action alive when the script is killed.
        DeviceBehaviour::Late => format!(
            "setsid sh -c 'sleep {LATE_S}; echo off > {state}' >/dev/null 2>&1 & echo 'Chassis Power Control: Down/Off'"
        ),
        DeviceBehaviour::Hangs => "exec sleep 600".to_owned(),
    };
    let status = if manner == DeviceBehaviour::LiesInAll {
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

const fn patience(manner: DeviceBehaviour) -> Duration {
    match manner {
        DeviceBehaviour::Honest | DeviceBehaviour::LiesInAll => LONG,
        DeviceBehaviour::Lies | DeviceBehaviour::Hangs | DeviceBehaviour::Late => SHORT,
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
fn serve(
    manner: DeviceBehaviour,
    state: fn(&str, bool) -> Option<String>,
) -> (String, Arc<Mutex<Api>>) {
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
    manner: DeviceBehaviour,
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
        let off = off || manner == DeviceBehaviour::LiesInAll;
        state(path, off)
    } else if manner == DeviceBehaviour::Hangs {
        drop(api);
        std::thread::sleep(LONG);
        return;
    } else {
        let after = match manner {
            DeviceBehaviour::Honest => Some(Duration::ZERO),
            DeviceBehaviour::Late => Some(Duration::from_secs(LATE_S)),
            DeviceBehaviour::Lies | DeviceBehaviour::LiesInAll | DeviceBehaviour::Hangs => None,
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

fn hypervisor(manner: DeviceBehaviour) -> ScriptOutcome {
    let (address, api) = serve(manner, |path, off| {
        let status = if off { "stopped" } else { "running" };
        let body = format!("{{\"data\": {{\"vmid\": 101, \"status\": \"{status}\"}}}}");
        path.ends_with("/qemu/101/status/current").then_some(body)
    });
    let place = ScriptDir::new();
    let url = format!("http://{address}/api2/json/nodes/pve1/qemu/101");
    let machines = place.file("machines", &format!("db-1 {url}\n"));
    let curlrc = place.file("curlrc", "header = \"Authorization: PVEAPIToken=x\"\n");
    let came = place.tried("fence-hypervisor.sh", &[&machines, &curlrc], manner);
    let asked = api.lock().expect("nobody panics with it").asked.clone();
    assert!(asked.contains("POST /api2/json/nodes/pve1/qemu/101/status/stop"), "{asked:?}");
    came
}

fn switch_port(manner: DeviceBehaviour) -> ScriptOutcome {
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
    let place = ScriptDir::new();
    let port = |n: u8| {
        format!("http://{address}/restconf/data/ietf-interfaces:interfaces/interface=Ethernet{n}")
    };
    let ports = place.file("ports", &format!("db-1 {} {}\n", port(7), port(8)));
    let curlrc = place.file("curlrc", "user = \"ops:x\"\n");
    let came = place.tried("fence-switch-port.sh", &[&ports, &curlrc], manner);
    let asked = api.lock().expect("nobody panics with it").asked.clone();
    let patched = asked.iter().filter(|asked| asked.starts_with("PATCH ")).count();
    assert!(patched == 2 || manner == DeviceBehaviour::Hangs, "{asked:?}");
    came
}

/// Runs all three scripts against devices with the same behaviour.
fn all(manner: DeviceBehaviour) -> [(&'static str, ScriptOutcome); 3] {
    let tries = [
        ("ipmi", ipmi as fn(DeviceBehaviour) -> ScriptOutcome),
        ("hypervisor", hypervisor),
        ("port", switch_port),
    ];
    // Run them in parallel, because they mostly wait.
    std::thread::scope(|scope| {
        let begun = tries.map(|(example, one)| (example, scope.spawn(move || one(manner))));
        begun.map(|(example, one)| (example, one.join().expect("it says what is wrong")))
    })
}

#[test]
fn scripts_succeed_after_reading_back_that_host_is_off() {
    for (example, came) in all(DeviceBehaviour::Honest) {
        let output = &came.said;
        assert!(came.well, "{example}: {output}");
        assert!(
            output.contains("off") || output.contains("stopped") || output.contains("down"),
            "{output}"
        );
    }
}

#[test]
fn scripts_fail_if_device_acknowledges_but_host_stays_on() {
    for (example, came) in all(DeviceBehaviour::Lies) {
        let ScriptOutcome { well, said: why } = came;
        assert!(!well, "{example}: {why}");
        let reported =
            why.contains("Power is on") || why.contains("running") || why.contains("not down");
        assert!(why.contains("exit status 1") && reported, "{example}: {why}");
    }
}

/// A documented limitation: no script can detect such a device.
#[test]
fn scripts_believe_device_that_falsifies_its_state() {
    for (example, came) in all(DeviceBehaviour::LiesInAll) {
        assert!(came.well, "{example}: {came:?}");
    }
}

#[test]
fn scripts_fail_if_device_hangs_or_acts_late() {
    for manner in [DeviceBehaviour::Hangs, DeviceBehaviour::Late] {
        let began = Instant::now();
        for (example, came) in all(manner) {
            let ScriptOutcome { well, said: why } = came;
            assert!(!well, "{example}: {why}");
            let ended = why.contains("killed at its deadline") || why.contains("exit status 1");
            assert!(ended, "{example}: {why}");
        }
        assert!(began.elapsed() < LONG * 3, "it waited for {manner:?}");
    }
    let killed = ipmi(DeviceBehaviour::Hangs).said;
    assert!(killed.contains("killed at its deadline"), "{killed}");
}

#[test]
fn scripts_fail_for_unknown_host() {
    let place = ScriptDir::new();
    let hosts = place.file("hosts", "db-10 192.0.2.9 ops /dev/null\n");
    for example in ["fence-ipmi.sh", "fence-hypervisor.sh", "fence-switch-port.sh"] {
        let ScriptOutcome { well, said: why } = place.run(example, &[&hosts, &hosts], LONG);
        assert!(
            !well && why.contains("db-1 stands in no line") && why.contains("status 2"),
            "{why}"
        );
    }
}
