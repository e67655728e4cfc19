//! Tests exclusive groups with real agents. Only one plane may write at a time, whatever happens to
//! the agents and their hosts.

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

/// How long the cluster waits for a silent lease holder (an agent or a gateway) in these tests: the
/// 5 s lease, plus clock drift and margin.
pub(super) const WAIT_MS: u64 = 5_105;

/// Makes the group in a cluster file exclusive.
pub(super) fn exclusive(text: String) -> String {
    let lease = "{ length = \"5s\", renew = \"200ms\", start = \"5s\" }";
    text.replacen(
        "[groups.shop]\n",
        &format!("[groups.shop]\nkind = \"exclusive\"\nlease = {lease}\n"),
        1,
    )
}

/// A file that both planes append to. Each write is a line with the plane and its epoch.
struct Storage(PathBuf);

impl Storage {
    fn writes(&self) -> Vec<(String, String)> {
        let text = std::fs::read_to_string(&self.0).unwrap_or_default();
        let line = |line: &str| line.split_once(' ').map(|(at, epoch)| (at.into(), epoch.into()));
        text.lines().filter_map(line).collect()
    }

    /// Returns the sequence of planes that wrote, without consecutive duplicates.
    fn turns(&self) -> Vec<String> {
        let mut turns: Vec<String> = self.writes().into_iter().map(|(plane, _)| plane).collect();
        turns.dedup();
        turns
    }

    fn wait_for_writes(&self, plane: &str) {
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

    fn assert_no_writes_for(&self, span: Duration) {
        let before = self.writes().len();
        std::thread::sleep(span);
        assert_eq!(self.writes().len(), before);
    }
}

impl Drop for Storage {
    /// Kills the processes that killed agents left behind, and removes their cgroups.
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

/// Writes the configuration of an agent whose hooks start and stop a writer, and returns its path.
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

/// Starts a cluster with an exclusive group and an agent on each plane, and waits until east
/// writes.
fn with_agents() -> (World, Storage, [Running; 2]) {
    start_agents(World::steady_of(exclusive))
}

/// Starts an agent on each plane, and waits until east writes and its `activate` hook has ended.
fn start_agents(world: World) -> (World, Storage, [Running; 2]) {
    let storage = Storage(world.file("storage"));
    let agents = ["east", "west"].map(|plane| start(&agent_file(&world, plane, &storage)));
    storage.wait_for_writes("east");
    until(LIMIT, || match may_act(&world, "east") {
        reported if reported["may_act"] == true => Ok(()),
        reported => Err(reported.to_string()),
    });
    (world, storage, agents)
}

/// Returns the response of a plane's agent to an application that asks whether it may act.
fn may_act(world: &World, plane: &str) -> Value {
    json(&asked(world, plane, "/may-act/shop"))
}

/// Returns the status of a plane's agent.
fn status(world: &World, plane: &str) -> Value {
    json(&asked(world, plane, "/status"))
}

fn json(body: &str) -> Value {
    serde_json::from_str(body).unwrap_or_else(|error| panic!("{body}: {error}"))
}

fn asked(world: &World, plane: &str, what: &str) -> String {
    use std::io::{Read as _, Write as _};
    let path = world.file(&format!("{plane}.sock"));
    // An agent that has just started has no socket yet.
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

/// Returns how long a switchover waited for holders to stop, in milliseconds.
pub(super) fn waited(record: &Value) -> u64 {
    step(record, "fenced") - step(record, "fencing")
}

#[test]
fn old_plane_stops_writing_before_new_plane_starts() {
    let (world, storage, mut agents) = with_agents();
    let east = may_act(&world, "east");
    assert!(east["may_act"] == true && east["epoch"] == "1.1", "{east}");
    assert_eq!(may_act(&world, "west")["may_act"], false);
    for (to, at) in [(WEST, "west"), (EAST, "east"), (WEST, "west")] {
        let (code, output) = world.biplane(&["switch", "shop", "--to", at, "--reason", "a drill"]);
        assert!(code == Some(0) && output.contains(&format!("shop is on {at}")), "{output}");
        storage.wait_for_writes(at);
        world.wait_until_healthy(to);
        let last = world.last_ended();
        assert!(
            waited(&last) < WAIT_MS,
            "its agent said that it had stopped, and time was waited for: {last:#}"
        );
    }
    assert_eq!(storage.turns(), ["east", "west", "east", "west"]);
    // Each epoch belongs to one plane and is never reused.
    let mut epochs: Vec<String> = storage.writes().into_iter().map(|(_, epoch)| epoch).collect();
    epochs.dedup();
    assert_eq!(epochs, ["1.1", "1.2", "1.3", "1.4"]);
    // On SIGTERM, the agent stops its service before it exits.
    agents[1].signal(Signal::TERM);
    assert!(agents[1].ended(LIMIT).success());
    storage.assert_no_writes_for(Duration::from_millis(300));
}

#[test]
fn failover_from_dead_host_waits_for_lease_to_expire() {
    let (mut world, storage, mut agents) = with_agents();
    let killed = std::time::Instant::now();
    agents[0].kill();
    let pid = std::fs::read_to_string(world.file("east.pid")).unwrap();
    let pid = pid.trim().parse().ok().and_then(rustix::process::Pid::from_raw).unwrap();
    rustix::process::kill_process(pid, Signal::KILL).unwrap();
    world.kill_plane(EAST);
    storage.wait_for_writes("west");
    let took = killed.elapsed();
    world.wait_for_users_on(WEST);
    let last = super::assert_last_was_failover(&world, 1);
    // The wait counts from the last renewal, and the agent sent five a second.
    assert!(took >= Duration::from_millis(WAIT_MS - 1_000), "{took:?}: {last:#}");
    assert!(waited(&last) < WAIT_MS, "it does not count from the fence: {last:#}");
    assert_eq!(storage.turns(), ["east", "west"]);
}

#[test]
fn restarted_agent_adopts_the_service() {
    let (world, storage, mut agents) = with_agents();
    let pid = || std::fs::read_to_string(world.file("east.pid")).unwrap_or_default();
    let left = pid();
    for signal in [Signal::KILL, Signal::TERM] {
        agents[0].end_by(signal);
        agents[0] = start(&world.file("agent-east.toml"));
        std::thread::sleep(Duration::from_millis(WAIT_MS));
        storage.wait_for_writes("east");
        assert_eq!(pid(), left);
    }
    // The new process holds the lease, and the group still switches normally.
    let (code, output) = world.biplane(&["switch", "shop", "--to", "west"]);
    assert_eq!(code, Some(0), "{output}");
    storage.wait_for_writes("west");
    assert_eq!(storage.turns(), ["east", "west"]);
}

#[test]
fn agent_stops_service_without_controllers_and_resumes_with_them() {
    let (mut world, storage, _agents) = with_agents();
    for node in 0..3 {
        world.signal_node(node, Signal::STOP);
    }
    until(LIMIT, || match may_act(&world, "east") {
        reported if reported["may_act"] == false && reported["phase"] == "stopped" => Ok(()),
        reported => Err(reported.to_string()),
    });
    storage.assert_no_writes_for(Duration::from_millis(300));
    for node in 0..3 {
        world.signal_node(node, Signal::CONT);
    }
    storage.wait_for_writes("east");
    // A leader crash does not stop the service. The loop outlasts every lease that the old leader
    // granted.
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
    world.wait_until_healthy(EAST);
    assert_eq!(storage.turns(), ["east"]);
}

#[test]
fn service_stops_in_time_although_its_agent_cannot_start() {
    let (world, storage, mut agents) = with_agents();
    agents[0].kill();
    storage.wait_for_writes("east");
    std::fs::remove_file(world.file("gateway.token")).unwrap();
    let file = world.file("agent-east.toml");
    let ended =
        std::process::Command::new(env!("CARGO_BIN_EXE_biplane")).arg("agent").arg(&file).output();
    let ended = ended.unwrap();
    let output = String::from_utf8_lossy(&ended.stderr).into_owned();
    assert!(!ended.status.success() && output.contains("gateway.token"), "{output}");
    let (code, output) = world.biplane(&["switch", "shop", "--to", "west", "--forced"]);
    assert_eq!(code, Some(0), "{output}");
    storage.wait_for_writes("west");
    assert_eq!(storage.turns(), ["east", "west"]);
}

#[test]
fn failed_fence_keeps_the_other_plane_waiting_until_its_agent_is_removed() {
    let world = World::steady_of(exclusive);
    let storage = Storage(world.file("storage"));
    let files = ["east", "west"].map(|plane| agent_file(&world, plane, &storage));
    let broken = world.file("broken");
    let failing = format!("\"test -f {} && exit 1; test -f ", broken.display());
    let text = std::fs::read_to_string(&files[0]).unwrap().replace("\"test -f ", &failing);
    std::fs::write(&files[0], text).unwrap();
    let _agents = files.map(|it| start(&it));
    storage.wait_for_writes("east");
    until(LIMIT, || match may_act(&world, "east") {
        reported if reported["may_act"] == true => Ok(()),
        reported => Err(reported.to_string()),
    });
    std::fs::write(&broken, "").unwrap();
    world.biplane(&["switch", "shop", "--to", "west", "--no-wait"]);
    until(LIMIT, || match world.biplane(&["alarms"]) {
        (_, alarms) if alarms.contains("agent remove") => Ok(()),
        (_, alarms) => Err(alarms),
    });
    std::thread::sleep(Duration::from_millis(WAIT_MS + 1_000));
    assert_eq!(storage.turns(), ["east"]);

    let pid = std::fs::read_to_string(world.file("east.pid")).unwrap();
    std::process::Command::new("sh").args(["-c", &format!("kill -9 {pid}")]).status().unwrap();
    let (code, output) = world.biplane(&["agent", "remove", "agent-east"]);
    assert_eq!(code, Some(0), "{output}");
    storage.wait_for_writes("west");
    assert_eq!(storage.turns(), ["east", "west"]);
    std::fs::remove_file(broken).unwrap();
}
