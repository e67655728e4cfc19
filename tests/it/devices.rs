//! The examples of fencing devices in `config/`, against a management controller, a hypervisor and a switch that do as they are told,
//! lie, hang, or are late.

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

/// Long for a program that is done at once, on any machine.
const LONG: Duration = Duration::from_secs(60);
/// Long enough to see that a lie is not taken for the truth.
const SHORT: Duration = Duration::from_secs(3);
/// So many seconds after it was told something that is late does it: after SHORT.
const LATE_S: u64 = 5;

/// How what is asked behaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Manner {
    /// It does what it is told.
    Honest,
    /// It says that it did, and did not: its state says so.
    Lies,
    /// The same, and its state lies too.
    LiesInAll,
    /// It never answers.
    Hangs,
    /// It takes what it is told, and does it when nobody waits any more.
    Late,
}

/// What came of an example.
#[derive(Debug)]
struct Came {
    /// Whether it says that the host is cut off.
    well: bool,
    /// Its words, or why it does not.
    said: String,
}

/// A place for an example and what it needs.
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

    /// Runs an example for as long as its device is worth it. One that is late is asked anew: the host goes off meanwhile, which the
    /// second request sees and the first must not have said.
    fn tried(&self, example: &str, arguments: &[&Path], manner: Manner) -> Came {
        let came = self.run(example, arguments, patience(manner));
        if manner == Manner::Late {
            let again = self.run(example, arguments, LONG);
            assert!(again.well, "{example}: {again:?}, and before: {came:?}");
        }
        came
    }

    /// Runs an example as a node does, with programs of this place before all others; gives what came of it.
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

/// A management controller, as `ipmitool` would speak to it.
fn ipmi(manner: Manner) -> Came {
    let place = Place::new();
    let state = place.file("state", "on");
    let (state, log) = (state.display(), place.dir.path().join("asked"));
    let off = match manner {
        Manner::Honest => format!("echo off > {state}; echo 'Chassis Power Control: Down/Off'"),
        Manner::Lies | Manner::LiesInAll => "echo 'Chassis Power Control: Down/Off'".to_owned(),
        // In a session of its own: it goes on when the example is killed.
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

/// What an HTTP API was asked, and what it is about.
#[derive(Debug, Default)]
struct Api {
    /// From when on it is off.
    off: Option<Instant>,
    asked: BTreeSet<String>,
}

/// Serves an API that switches something off. `told` is what it is told, and `state` what it says of its state, by path.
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
        // Told again it is not later.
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

/// Each of them, in one manner.
fn all(manner: Manner) -> [(&'static str, Came); 3] {
    let tries =
        [("ipmi", ipmi as fn(Manner) -> Came), ("hypervisor", hypervisor), ("port", switch_port)];
    // At the same time: most of it is waiting.
    std::thread::scope(|scope| {
        let begun = tries.map(|(example, one)| (example, scope.spawn(move || one(manner))));
        begun.map(|(example, one)| (example, one.join().expect("it says what is wrong")))
    })
}

#[test]
fn each_example_ends_well_when_it_has_read_back_that_the_host_is_off() {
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
fn no_example_takes_the_word_of_a_device_whose_state_says_otherwise() {
    for (example, came) in all(Manner::Lies) {
        let Came { well, said: why } = came;
        assert!(!well, "{example}: {why}");
        let told =
            why.contains("Power is on") || why.contains("running") || why.contains("not down");
        assert!(why.contains("exit status 1") && told, "{example}: {why}");
    }
}

/// What a guide says of them: no program can see it.
#[test]
fn a_device_that_lies_in_all_that_it_says_is_believed() {
    for (example, came) in all(Manner::LiesInAll) {
        assert!(came.well, "{example}: {came:?}");
    }
}

#[test]
fn an_example_whose_device_hangs_is_killed_at_its_deadline_and_one_that_is_late_counts_for_nothing()
{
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
fn a_host_that_an_example_does_not_know_is_not_cut_off() {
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
