//! Starts a guard as a transient unit, so that nothing that happens to the agent's own unit reaches it.
//!
//! The unit's watchdog expires with the first lease, unless the guard has seen that renewed. However the guard ends,
//! systemd then runs it once more, to stop the services unless another guard takes over. If that fails too, a shell
//! script kills them without Biplane's program.

use std::fmt::Write as _;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;

use biplane_io::agent::LeaseFiles;
use biplane_net::program::command;

use super::{LOCK, NEXT_LOCK};
use crate::agent::group::Groups;
use crate::agent::hand_over::quoted;
use crate::clock::Clock;
use crate::config::AgentSettings;
use crate::limits::GUARD_REPLACED;

/// It has a directory for each guard. The settings in it may hold passwords.
const GUARDS: &str = "/run/biplane-guards";

/// Returns whether this process is a service of the host's systemd, and may start another.
pub(super) fn is_system_service() -> bool {
    rustix::process::geteuid().is_root()
        && std::env::var_os("INVOCATION_ID").is_some()
        && rustix::process::getppid().is_some_and(rustix::process::Pid::is_init)
}

fn shell_word(word: impl AsRef<Path>) -> String {
    format!("'{}'", word.as_ref().to_string_lossy().replace('\'', r"'\''"))
}

/// Returns the script that runs last. It does nothing for a group that is stopped, or has another guard.
pub(super) fn last_resort(settings: &AgentSettings, groups: &Groups) -> String {
    let absolute =
        |path: &Path| shell_word(std::path::absolute(path).unwrap_or_else(|_| path.to_owned()));
    let data_dir = absolute(&settings.data_dir);
    let mut script = format!(
        "set -f\nflock -n {data_dir}/{NEXT_LOCK} true && flock -n {data_dir}/{LOCK} true || exit 0\n"
    );
    for (name, group) in groups {
        let stores =
            Vec::from_iter(settings.units_of_stores(name).iter().map(shell_word)).join(" ");
        let mut fences = Vec::from_iter(group.units().map(|it| it.shell_fence()));
        if !stores.is_empty() {
            fences.push(format!(
                "systemctl kill --signal=KILL {stores}; systemctl stop --no-block {stores}"
            ));
        }
        if let Some(hooks) = settings.groups.get(name).filter(|it| !it.fence.is_empty()) {
            let program = Vec::from_iter(hooks.fence.iter().map(shell_word)).join(" ");
            fences.push(format!(
                "cd / && BIPLANE_GROUP={name} BIPLANE_PLANE={} BIPLANE_HOOK=fence {program}",
                settings.plane
            ));
        }
        let adopted = if group.database.is_some() { " && [ -e adopted ]" } else { "" };
        for fence in fences {
            let directory = absolute(group.lease.files.directory());
            let _ = writeln!(
                script,
                "(cd {directory} && {}{adopted} || exit 0; {fence}) &",
                LeaseFiles::shell_test()
            );
        }
    }
    script + "wait\n"
}

/// Returns when the guard watches. `file` is `agent.toml`.
pub(super) async fn start(
    settings: &AgentSettings,
    program: &Path,
    file: &Path,
    input: &[u8],
    last_resort: &str,
) -> Result<(), String> {
    let name = format!("biplane-guard-{}-{}", settings.name, Clock.now().as_micros() / 1_000);
    let directory = Path::new(GUARDS).join(&name);
    let (input_file, script) = (directory.join("input"), directory.join("last-resort"));
    let written = std::fs::DirBuilder::new().recursive(true).mode(0o700).create(&directory);
    let written = written
        .and_then(|()| std::fs::write(&input_file, input))
        .and_then(|()| std::fs::write(&script, last_resort));
    written.map_err(|error| format!("cannot write to {GUARDS}: {error}"))?;
    let properties = [
        "Type=notify".to_owned(),
        "WatchdogSec=3".to_owned(),
        "WatchdogSignal=SIGKILL".to_owned(),
        // It must outlast the agent when the host shuts down.
        "DefaultDependencies=no".to_owned(),
        "IgnoreOnIsolate=yes".to_owned(),
        "OOMScoreAdjust=-1000".to_owned(),
        "TimeoutStartSec=10".to_owned(),
        format!("TimeoutStopSec={}", (GUARD_REPLACED + settings.first_fence).as_secs() + 2),
        format!("StandardInput=file:{}", input_file.display()),
        "StandardOutput=journal".to_owned(),
        format!("ExecStopPost=-{} agent --guard --has-ended -- {}", quoted(program), quoted(file)),
        format!("ExecStopPost=-/bin/sh {}", script.display()),
        format!("ExecStopPost=/bin/rm -r {}", directory.display()),
    ];
    let mut run = command("systemd-run");
    run.args(["--quiet", "--collect", "--description=Biplane's guard", "--unit", &name]);
    run.args(properties.map(|it| format!("--property={}", it.replace("%%", "%"))));
    run.arg("--").arg(program).args(["agent", "--guard", "--"]).arg(file);
    let why = match run.kill_on_drop(true).output().await {
        Ok(output) if output.status.success() => return Ok(()),
        Ok(output) => String::from_utf8_lossy(&output.stderr).trim().to_owned(),
        Err(error) => format!("cannot run systemd-run: {error}"),
    };
    // A unit that has begun removes it itself.
    let _ = std::fs::remove_dir_all(directory);
    Err(why)
}
