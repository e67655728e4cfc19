//! Exclusive groups with real agents: of two planes that write, one does, whatever happens to the agents and their hosts.

mod devices;
mod gate;
mod guide;
mod hooks;
mod interventions;
mod looked_at;
mod set_up;
mod what_if;

use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::process::Signal;
use serde_json::Value;

use super::super::process::{Running, until};
use super::super::world::{EAST, LIMIT, WEST, World};
use super::alone;

/// What a holder of these tests is waited for: 4 s, drift and margin.
pub(super) const WAIT_MS: u64 = 4_104;

/// The cluster file with its group exclusive.
pub(super) fn exclusive(text: String) -> String {
    let lease = "{ length = \"4s\", stop = \"300ms\", renew = \"200ms\", timeout = \"200ms\", start = \"5s\" }";
    text.replacen(
        "[groups.shop]\n",
        &format!("[groups.shop]\nkind = \"exclusive\"\nlease = {lease}\n"),
        1,
    )
}

/// What both planes write to, a line a write: the plane and its epoch.
struct Storage(PathBuf);

impl Storage {
    fn writes(&self) -> Vec<(String, String)> {
        let text = std::fs::read_to_string(&self.0).unwrap_or_default();
        let line = |line: &str| line.split_once(' ').map(|(at, epoch)| (at.into(), epoch.into()));
        text.lines().filter_map(line).collect()
    }

    /// The planes that wrote, each run of the same one once.
    fn turns(&self) -> Vec<String> {
        let mut turns: Vec<String> = self.writes().into_iter().map(|(plane, _)| plane).collect();
        turns.dedup();
        turns
    }

    fn is_written_by(&self, plane: &str) {
        let before = self.writes().len();
        until(LIMIT, || {
            let writes = self.writes();
            let last = writes.last().map(|(plane, _)| plane.as_str());
            if writes.len() > before + 2 && last == Some(plane) {
                Ok(())
            } else {
                Err(format!("{last:?} wrote last, of {}", writes.len()))
            }
        });
    }

    fn is_written_by_nobody(&self, span: Duration) {
        let before = self.writes().len();
        std::thread::sleep(span);
        assert_eq!(self.writes().len(), before);
    }
}

impl Drop for Storage {
    /// Agents that were killed leave what they started, and its cgroups.
    fn drop(&mut self) {
        use std::os::unix::fs::MetadataExt as _;
        for plane in ["east", "west"] {
            let dir = self.0.with_file_name(format!("agent-{plane}"));
            let Ok(dir) = std::fs::metadata(dir) else { continue };
            let name = format!("biplane-{:x}-{:x}", dir.dev(), dir.ino());
            let script = "find /sys/fs/cgroup -type d -name \"$1\" | while read -r d; do echo 1 > $d/cgroup.kill; \
                          while grep -q 'populated 1' $d/cgroup.events; do sleep 0.01; done; \
                          find $d -depth -type d -exec rmdir {} +; done";
            let _ = std::process::Command::new("sh").args(["-c", script, "sh", &name]).status();
        }
    }
}

/// An agent's file, with hooks that start and stop something that writes.
fn agent_file(world: &World, plane: &str, storage: &Storage) -> PathBuf {
    let (at, pid) = (storage.0.display(), world.file(&format!("{plane}.pid")));
    let pid = pid.display();
    let writes = format!("echo $BIPLANE_PLANE $BIPLANE_EPOCH >> {at}; sleep 0.02");
    let there = format!("test -d {}", storage.0.parent().expect("a directory").display());
    let activate = format!("(while {there}; do {writes}; done) >/dev/null 2>&1 & echo $! > {pid}");
    let fence = format!(
        "test -f {pid} || exit 0; p=$(cat {pid}); kill -9 $p 2>/dev/null; \
         while test -d /proc/$p && ! grep -q ') Z' /proc/$p/stat; do sleep 0.01; done; rm -f {pid}"
    );
    let shell = |script: &str| format!("[\"/bin/sh\", \"-c\", {script:?}]");
    let text = format!(
        "name = \"agent-{plane}\"\nplane = \"{plane}\"\ncontrollers = [\"{}\", \"{}\", \"{}\"]\nca = \"ca.crt\"\n\
         token = \"gateway.token\"\ndata_dir = \"agent-{plane}\"\nsocket = \"{plane}.sock\"\n\
         [groups.shop]\nactivate = {}\nfence = {}\n",
        world.api_address(0),
        world.api_address(1),
        world.api_address(2),
        shell(&activate),
        shell(&fence),
    );
    let file = world.file(&format!("agent-{plane}.toml"));
    std::fs::write(&file, text).unwrap();
    file
}

fn start(file: &Path) -> Running {
    Running::biplane(&["agent", file.to_str().expect("ASCII")])
}

/// A cluster whose group is exclusive, and an agent on each plane; the one of the east writes.
fn with_agents() -> (World, Storage, [Running; 2]) {
    let world = World::steady_of(exclusive);
    let storage = Storage(world.file("storage"));
    let agents = ["east", "west"].map(|plane| start(&agent_file(&world, plane, &storage)));
    storage.is_written_by("east");
    (world, storage, agents)
}

/// What the agent of a plane tells an application.
fn may_act(world: &World, plane: &str) -> Value {
    json(&asked(world, plane, "/may-act/shop"))
}

/// How the agent of a plane stands.
fn status(world: &World, plane: &str) -> Value {
    json(&asked(world, plane, "/status"))
}

fn json(body: &str) -> Value {
    serde_json::from_str(body).unwrap_or_else(|error| panic!("{body}: {error}"))
}

fn asked(world: &World, plane: &str, what: &str) -> String {
    use std::io::{Read as _, Write as _};
    let path = world.file(&format!("{plane}.sock"));
    // An agent that has just been started has none yet.
    let connect = || std::os::unix::net::UnixStream::connect(&path);
    let mut stream = until(LIMIT, || connect().map_err(|error| format!("{plane}.sock: {error}")));
    stream.write_all(format!("GET {what} HTTP/1.1\r\nHost: agent\r\n\r\n").as_bytes()).unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    let (_, body) = answer.split_once("\r\n\r\n").expect("a head and a body");
    body.to_owned()
}

fn step(record: &Value, name: &str) -> u64 {
    let steps = record["steps"].as_array().expect("a record has steps");
    let found = steps.iter().find(|step| step["step"] == name);
    found.unwrap_or_else(|| panic!("no step {name}: {record:#}"))["at"].as_u64().expect("a time")
}

/// How long a switchover waited for holders.
pub(super) fn waited(record: &Value) -> u64 {
    step(record, "fenced") - step(record, "fencing")
}

#[test]
fn a_plane_that_writes_has_stopped_before_the_other_begins() {
    let _turn = alone();
    let (world, storage, mut agents) = with_agents();
    let east = may_act(&world, "east");
    assert!(east["may_act"] == true && east["epoch"] == "1.1", "{east}");
    assert_eq!(may_act(&world, "west")["may_act"], false);
    for (to, at) in [(WEST, "west"), (EAST, "east"), (WEST, "west")] {
        let (code, said) = world.biplane(&["switch", "shop", "--to", at, "--reason", "a drill"]);
        assert!(code == Some(0) && said.contains(&format!("shop is on {at}")), "{said}");
        storage.is_written_by(at);
        world.is_well(to);
        let last = world.last_ended();
        assert!(
            waited(&last) < WAIT_MS,
            "its agent said that it had stopped, and time was waited for: {last:#}"
        );
    }
    assert_eq!(storage.turns(), ["east", "west", "east", "west"]);
    // An epoch is one plane's, and never comes again.
    let mut epochs: Vec<String> = storage.writes().into_iter().map(|(_, epoch)| epoch).collect();
    epochs.dedup();
    assert_eq!(epochs, ["1.1", "1.2", "1.3", "1.4"]);
    // Who is asked to stop leaves nothing behind.
    agents[1].signal(Signal::TERM);
    assert!(agents[1].ended(LIMIT).success());
    storage.is_written_by_nobody(Duration::from_millis(300));
}

#[test]
fn of_a_host_that_is_gone_the_end_of_its_lease_is_waited_for() {
    let _turn = alone();
    let (mut world, storage, mut agents) = with_agents();
    agents[0].kill();
    let pid = std::fs::read_to_string(world.file("east.pid")).unwrap();
    let pid = pid.trim().parse().ok().and_then(rustix::process::Pid::from_raw).unwrap();
    rustix::process::kill_process(pid, Signal::KILL).unwrap();
    world.kill_plane(EAST);
    storage.is_written_by("west");
    world.users_are_on(WEST);
    let last = super::only_automatic(&world, 1);
    assert!(waited(&last) >= WAIT_MS - 1, "{last:#}");
    assert_eq!(storage.turns(), ["east", "west"]);
}

#[test]
fn an_agent_that_starts_again_stops_first_what_the_one_before_it_left() {
    let _turn = alone();
    let (world, storage, mut agents) = with_agents();
    let pid = || std::fs::read_to_string(world.file("east.pid")).unwrap_or_default();
    let left = pid();
    agents[0].kill();
    storage.is_written_by("east");
    agents[0] = start(&world.file("agent-east.toml"));
    until(LIMIT, || {
        let now = pid();
        if !now.is_empty() && now != left { Ok(()) } else { Err(format!("{now} writes")) }
    });
    assert!(!Path::new(&format!("/proc/{}/fd/0", left.trim())).exists(), "both write");
    storage.is_written_by("east");
    // Its lease is that of the new process; the group moves as before.
    let (code, said) = world.biplane(&["switch", "shop", "--to", "west"]);
    assert_eq!(code, Some(0), "{said}");
    storage.is_written_by("west");
    assert_eq!(storage.turns(), ["east", "west"]);
}

#[test]
fn cut_off_from_every_controller_an_agent_stops_in_time_and_goes_on_when_they_are_back() {
    let _turn = alone();
    let (mut world, storage, _agents) = with_agents();
    for node in 0..3 {
        world.signal_node(node, Signal::STOP);
    }
    until(LIMIT, || match may_act(&world, "east") {
        told if told["may_act"] == false && told["phase"] == "stopped" => Ok(()),
        told => Err(told.to_string()),
    });
    storage.is_written_by_nobody(Duration::from_millis(300));
    for node in 0..3 {
        world.signal_node(node, Signal::CONT);
    }
    storage.is_written_by("east");
    // The death of a leader stops nobody: what it had granted has ended before this has.
    let leader = world.leader();
    world.kill_node(leader);
    let (began, mut last) = (std::time::Instant::now(), storage.writes().len());
    while began.elapsed() < Duration::from_millis(WAIT_MS + 1_000) {
        std::thread::sleep(Duration::from_secs(1));
        let writes = storage.writes().len();
        assert!(writes > last, "nothing was written for a second");
        last = writes;
    }
    world.start_node(leader);
    world.is_well(EAST);
    assert_eq!(storage.turns(), ["east"]);
}

/// Its service manager starts an agent again and again, and it never gets as far as its first fence.
#[test]
fn an_agent_that_cannot_start_stops_what_the_one_before_it_left() {
    let _turn = alone();
    let (world, storage, mut agents) = with_agents();
    agents[0].kill();
    storage.is_written_by("east");
    std::fs::remove_file(world.file("gateway.token")).unwrap();
    let file = world.file("agent-east.toml");
    let ended =
        std::process::Command::new(env!("CARGO_BIN_EXE_biplane")).arg("agent").arg(&file).output();
    let ended = ended.unwrap();
    let said = String::from_utf8_lossy(&ended.stderr).into_owned();
    assert!(!ended.status.success() && said.contains("gateway.token"), "{said}");
    let east = || storage.writes().iter().filter(|(plane, _)| plane == "east").count();
    let before = east();
    std::thread::sleep(Duration::from_millis(300));
    assert_eq!(east(), before, "what it left writes on");
}
