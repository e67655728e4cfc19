//! Tests an agent's reporting: the results of its `check` hook, its watchdog, its service manager,
//! and its responses to applications.

use std::fs::File;
use std::io::Read as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use rustix::process::Signal;

use super::super::super::process::{BIPLANE, Running, until};
use super::super::super::world::{LIMIT, World};
use super::{
    Storage, WAIT_MS, agent_file, asked, exclusive, may_act, start, status, step, with_agents,
};

/// Prepends `top` to an agent's configuration, and appends `group` to its group table.
fn amend(world: &World, plane: &str, top: &str, group: &str) {
    let file = world.file(&format!("agent-{plane}.toml"));
    let text = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, format!("{top}\n{}\n{group}\n", text.trim_end())).unwrap();
}

fn check_is(world: &World, output: Option<&str>) {
    until(LIMIT, || {
        let status = status(world, "east");
        let check = status["groups"][0]["check"].as_str().map(str::to_owned);
        if check.as_deref() == output { Ok(()) } else { Err(status.to_string()) }
    });
}

#[test]
fn failing_check_is_reported_and_stops_service_only_if_configured() {
    let world = World::steady_of(exclusive);
    let storage = Storage(world.file("storage"));
    let file = agent_file(&world, "east", &storage);
    let (sick, plain) = (world.file("sick"), std::fs::read_to_string(&file).unwrap());
    let check = format!("check = [\"/bin/sh\", \"-c\", \"test ! -f {}\"]", sick.display());
    let check = format!("{check}\ncheck_interval = \"200ms\"");
    amend(&world, "east", "", &check);
    let mut agent = start(&file);
    storage.wait_for_writes("east");
    check_is(&world, Some("well"));
    let metrics = || asked(&world, "east", "/metrics");
    let shows = |line: &str| assert!(metrics().lines().any(|has| has == line), "{}", metrics());
    shows("biplane_agent_acting{group=\"shop\"} 1");
    shows("biplane_agent_check_failing{group=\"shop\"} 0");
    std::fs::write(&sick, "").unwrap();
    check_is(&world, Some("failing"));
    shows("biplane_agent_check_failing{group=\"shop\"} 1");
    let failures = "biplane_agent_hook_failures_total{group=\"shop\",hook=\"check\"} ";
    let counted = metrics().lines().find_map(|line| line.strip_prefix(failures)?.parse().ok());
    assert!(counted.is_some_and(|failed: u64| failed > 0), "{}", metrics());
    agent.wait_for_line("the hook failed", LIMIT);
    storage.wait_for_writes("east");
    std::fs::remove_file(&sick).unwrap();
    check_is(&world, Some("well"));
    agent.signal(Signal::INT);
    assert!(agent.ended(LIMIT).success());

    std::fs::write(&file, plain).unwrap();
    amend(&world, "east", "", &format!("{check}\non_check_failure = \"stop\""));
    let _agent = start(&file);
    storage.wait_for_writes("east");
    std::fs::write(&sick, "").unwrap();
    until(LIMIT, || match may_act(&world, "east") {
        reported if reported["phase"] == "stopped" => Ok(()),
        reported => Err(reported.to_string()),
    });
    check_is(&world, None);
    std::fs::remove_file(&sick).unwrap();
    storage.assert_no_writes_for(Duration::from_millis(WAIT_MS + 1_000));
}

/// Makes the group exclusive, with lease timers that leave room for a watchdog timeout in whole
/// seconds.
fn for_a_watchdog(text: String) -> String {
    exclusive(text).replace("length = \"5s\"", "length = \"4500ms\"")
}

/// A fake watchdog device, and the bytes that were written to it.
struct Device(File, Vec<u8>);

impl Device {
    /// Creates the device as a named pipe.
    fn fake(path: &Path) -> Self {
        assert!(Command::new("mkfifo").arg(path).status().unwrap().success());
        let nonblock = i32::try_from(rustix::fs::OFlags::NONBLOCK.bits()).unwrap();
        let pipe = File::options().read(true).write(true).custom_flags(nonblock).open(path);
        Self(pipe.unwrap(), Vec::new())
    }

    fn written(&mut self) -> &[u8] {
        let mut more = [0; 256];
        while let Ok(length) = self.0.read(&mut more) {
            self.1.extend_from_slice(&more[..length]);
        }
        &self.1
    }

    fn wait_for_pets(&mut self, times: usize) {
        let more = self.written().len() + times;
        until(LIMIT, || match self.written().len() {
            many if many >= more => Ok(()),
            many => Err(format!("set {many} times")),
        });
    }
}

/// Returns the first watchdog device if it is a `softdog` that cannot reboot the machine
/// (`soft_noboot=1 soft_margin=4`).
fn softdog() -> Option<&'static str> {
    let has = |file: &str, text: &str| {
        std::fs::read_to_string(file).is_ok_and(|found| found.trim() == text)
    };
    let _ = Command::new("modprobe").args(["softdog", "soft_noboot=1", "soft_margin=4"]).status();
    let soft = has("/sys/module/softdog/parameters/soft_noboot", "1")
        && has("/sys/class/watchdog/watchdog0/identity", "Software Watchdog")
        && has("/sys/class/watchdog/watchdog0/timeout", "4");
    soft.then_some("/dev/watchdog0")
}

#[test]
fn watchdog_is_petted_on_renewal_and_disarmed_when_service_stops() {
    let world = World::steady_of(for_a_watchdog);
    let storage = Storage(world.file("storage"));
    let file = agent_file(&world, "east", &storage);
    let path = world.file("watchdog");
    let mut device = Device::fake(&path);
    let plain = std::fs::read_to_string(&file).unwrap();
    let watchdog = |at: &str| format!("watchdog = \"{at}\"\nwatchdog_timeout = \"4s\"");
    amend(&world, "east", &watchdog(&path.display().to_string()), "");
    let mut agent = start(&file);
    storage.wait_for_writes("east");
    device.wait_for_pets(5);
    let stands = status(&world, "east");
    assert_eq!(stands["watchdog"]["state"], "open", "{stands}");
    assert_eq!(stands["groups"][0]["watched"], true, "{stands}");
    // Without granted renewals, the agent stops petting the watchdog. It disarms it (`V`) once the
    // service has stopped.
    for node in 0..3 {
        world.signal_node(node, Signal::STOP);
    }
    std::thread::sleep(Duration::from_secs(1));
    let set = device.written().len();
    until(LIMIT, || match device.written() {
        [pets @ .., b'V'] if pets.len() == set => Ok(()),
        written => Err(format!("{} bytes after {set}", written.len())),
    });
    assert_eq!(may_act(&world, "east")["phase"], "stopped");
    for node in 0..3 {
        world.signal_node(node, Signal::CONT);
    }
    storage.wait_for_writes("east");
    device.wait_for_pets(2);
    // A killed agent leaves the watchdog armed.
    agent.kill();
    assert_eq!(device.written().last(), Some(&0));
    let mut agent = start(&file);
    device.wait_for_pets(2);
    agent.signal(Signal::TERM);
    assert!(agent.ended(LIMIT).success());
    assert_eq!(device.written().last(), Some(&b'V'));

    // The rest loads a kernel module into the host, so it runs only on request.
    if std::env::var_os("BIPLANE_SOFTDOG").is_none() {
        return;
    }
    let real = softdog().expect("BIPLANE_SOFTDOG needs root and the kernel module softdog");
    std::fs::write(&file, plain).unwrap();
    amend(&world, "east", &watchdog(real), "");
    let mut agent = start(&file);
    storage.wait_for_writes("east");
    let state = || std::fs::read_to_string("/sys/class/watchdog/watchdog0/state").unwrap();
    assert_eq!(state().trim(), "active");
    agent.signal(Signal::TERM);
    assert!(agent.ended(LIMIT).success());
    assert_eq!(state().trim(), "inactive");
}

#[test]
fn agent_sends_ready_watchdog_and_stopping_notifications() {
    let world = World::steady_of(exclusive);
    let storage = Storage(world.file("storage"));
    let file = agent_file(&world, "west", &storage);
    let path = world.file("notify");
    let manager = UnixDatagram::bind(&path).unwrap();
    manager.set_read_timeout(Some(LIMIT)).unwrap();
    let receive = || {
        let mut text = [0; 64];
        let length = manager.recv(&mut text).unwrap();
        String::from_utf8_lossy(&text[..length]).trim().to_owned()
    };
    let mut command = Command::new("sh");
    command.args(["-c", "WATCHDOG_PID=$$ exec \"$@\"", "sh", BIPLANE, "agent"]).arg(&file);
    command.args(["--parent", &std::process::id().to_string()]);
    command.env("NOTIFY_SOCKET", &path).env("WATCHDOG_USEC", "200000");
    let mut agent = Running::start(&mut command);
    assert_eq!(receive(), "READY=1");
    let began = Instant::now();
    for _ in 0..10 {
        assert_eq!(receive(), "WATCHDOG=1");
    }
    assert!(began.elapsed() >= Duration::from_millis(400), "not without end");
    agent.signal(Signal::STOP);
    manager.set_read_timeout(Some(Duration::from_millis(600))).unwrap();
    let mut text = [0; 64];
    while manager.recv(&mut text).is_ok() {}
    agent.signal(Signal::CONT);
    manager.set_read_timeout(Some(LIMIT)).unwrap();
    assert_eq!(receive(), "WATCHDOG=1");
    agent.signal(Signal::TERM);
    while receive() != "STOPPING=1" {}
    assert!(agent.ended(LIMIT).success());
}

#[test]
fn failing_check_still_fails_after_a_restart_of_the_agent() {
    let world = World::steady_of(exclusive);
    let storage = Storage(world.file("storage"));
    let file = agent_file(&world, "east", &storage);
    amend(
        &world,
        "east",
        "",
        "check = [\"/bin/false\"]\ncheck_interval = \"1s\"\ncheck_failures = 4",
    );
    let mut agent = start(&file);
    storage.wait_for_writes("east");
    check_is(&world, Some("failing"));
    agent.kill();
    let mut agent = start(&file);
    agent.wait_for_line("the agent has started", LIMIT);
    for _ in 0..2 {
        agent.wait_for_line("the hook failed", LIMIT);
    }
    assert_eq!(status(&world, "east")["groups"][0]["check"], "failing");
}

#[test]
fn switchover_skips_lease_wait_after_clean_agent_shutdown() {
    let (world, storage, mut agents) = with_agents();
    agents[0].signal(Signal::INT);
    assert!(agents[0].ended(LIMIT).success());
    storage.assert_no_writes_for(Duration::from_millis(300));
    let (code, output) =
        world.biplane(&["switch", "shop", "--to", "west", "--reason", "an upgrade"]);
    assert_eq!(code, Some(0), "{output}");
    storage.wait_for_writes("west");
    let last = world.last_ended();
    let waited = step(&last, "fenced") - step(&last, "fencing");
    assert!(waited < WAIT_MS, "it had said that it ends: {last:#}");
}

#[test]
#[ignore = "needs curl"]
fn may_act_script_runs_command_only_within_the_lease() {
    crate::process::require_programs(&["curl"]);
    let (world, _storage, _agents) = with_agents();
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("config/may-act.sh");
    let runs = |plane: &str, command: &str| {
        let socket = world.file(&format!("{plane}.sock"));
        let mut asks = Command::new("sh");
        asks.arg(&example).arg(socket).args(["shop", "sh", "-c", command]);
        let ended = asks.output().unwrap();
        (ended.status, String::from_utf8_lossy(&ended.stdout).trim().to_owned())
    };
    let (status, output) = runs("east", "echo $BIPLANE_EPOCH; exit 3");
    assert_eq!((status.code(), output.as_str()), (Some(3), "1.1"));
    let (status, output) = runs("west", "echo acts");
    assert_eq!((status.code(), output.as_str()), (Some(75), ""));
    let began = Instant::now();
    let (status, _) = runs("east", "exec sleep 60");
    assert!(!status.success() && began.elapsed() < Duration::from_secs(8), "{status:?}");
}
