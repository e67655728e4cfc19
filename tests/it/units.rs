//! Static checks of the systemd units in `config/`. `cluster/systemd.rs` runs the units under a
//! real systemd.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use biplane_cli::command_line;
use biplane_config::limits;

use crate::evidence::TestDir;

/// Sandboxing settings that the agent's unit must not use. They would keep hooks from file systems,
/// devices or networks, or hide a hook's mounts from other processes.
const CLOSED_TO_HOOKS: [&str; 12] = [
    "DevicePolicy",
    "MemoryDenyWriteExecute",
    "NoNewPrivileges",
    "PrivateDevices",
    "PrivateTmp",
    "ProtectClock",
    "ProtectControlGroups",
    "ProtectHome",
    "ProtectKernelTunables",
    "ProtectSystem",
    "RestrictAddressFamilies",
    "RestrictNamespaces",
];

/// Each unit and the `biplane` subcommand that it runs.
const UNITS: [(&str, &str); 5] = [
    ("biplane-controller.service", "controller"),
    ("biplane-agent.service", "agent"),
    ("biplane-driver.service", "driver"),
    ("biplane-gateway.service", "gateway"),
    ("biplane-observer.service", "observer"),
];

fn file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("config").join(name)
}

/// Parses the settings of a unit file.
fn settings(unit: &str) -> BTreeMap<String, String> {
    let text = std::fs::read_to_string(file(unit)).unwrap();
    let lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with(['#', '[']));
    let pair = |line: &str| {
        let (key, value) = line.split_once('=').unwrap_or_else(|| panic!("{unit}: {line}"));
        (key.to_owned(), value.to_owned())
    };
    lines.map(pair).collect()
}

#[test]
fn each_unit_runs_existing_command_under_watchdog() {
    for (unit, command) in UNITS {
        let settings = settings(unit);
        let runs = format!("/usr/bin/biplane {command} /etc/biplane/{command}.toml");
        assert_eq!(settings["ExecStart"], runs);
        assert!(command_line().find_subcommand(command).is_some());
        assert!(file(&format!("{command}.toml")).exists());
        assert_eq!(settings["Type"], "notify", "{unit}");
        assert_eq!(settings["StartLimitIntervalSec"], "0", "{unit}: systemd gives it up");
        assert!(settings["WatchdogSec"].parse::<u64>().is_ok_and(|seconds| seconds > 0), "{unit}");
    }
}

#[test]
fn agent_unit_allows_graceful_stop_and_does_not_sandbox_hooks() {
    let settings = settings("biplane-agent.service");
    assert_eq!((&*settings["Delegate"], &*settings["KillMode"]), ("yes", "process"));
    let stop = Duration::from_secs(settings["TimeoutStopSec"].parse().unwrap());
    assert!(stop > 2 * limits::LEASE.default.unwrap(), "it is killed while its service runs");
    for key in CLOSED_TO_HOOKS {
        assert!(!settings.contains_key(key), "{key} keeps hooks from their work");
    }
    let example = std::fs::read_to_string(file("agent.toml")).unwrap();
    let socket = format!("\"/run/{}/agent.sock\"", settings["RuntimeDirectory"]);
    assert!(example.contains(&socket), "config/agent.toml has its socket elsewhere");
}

#[test]
fn units_that_run_the_programs_of_users_allow_a_jit() {
    for (unit, _) in UNITS.into_iter().filter(|(_, command)| *command != "gateway") {
        assert!(!settings(unit).contains_key("MemoryDenyWriteExecute"), "{unit}");
    }
}

#[test]
#[ignore = "needs systemd-analyze"]
fn systemd_analyze_accepts_every_unit() {
    let temp = TestDir::new();
    for unit in UNITS.map(|(unit, _)| unit).into_iter().chain(["biplane-gateway.socket"]) {
        // The binary, its user and its man page are not installed on the test machine.
        let text = std::fs::read_to_string(file(unit)).unwrap();
        let text = text.replace("/usr/bin/biplane ", "/bin/true ").replace("Documentation=", "#");
        let copy = temp.path().join(unit);
        std::fs::write(&copy, text).unwrap();
        let ended = Command::new("systemd-analyze").arg("verify").arg(&copy).output();
        let ended = ended.expect("this test needs systemd-analyze");
        let output = String::from_utf8_lossy(&ended.stderr);
        assert!(ended.status.success() && !output.contains(unit), "{output}");
    }
}

#[test]
fn reload_command_of_each_unit_runs_through_the_shell() {
    for (unit, _) in UNITS {
        let settings = settings(unit);
        let reload = settings.get("ExecReload");
        assert!(reload.is_none_or(|command| command.starts_with("/bin/sh ")), "{unit}: {reload:?}");
    }
}
