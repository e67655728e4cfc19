//! Runs a database's own programs.

use std::ffi::OsStr;
use std::process::{Output, Stdio};

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::process::Command;

use crate::engine::EngineError;

/// Number of bytes from the end of a program's error output that a message quotes.
const QUOTED_BYTES: usize = 400;

/// Builds a command that inherits no environment, prints in English, and is killed when its future
/// is dropped.
pub(crate) fn command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    command
        .env_clear()
        .env("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
        .env("LC_MESSAGES", "C")
        .current_dir("/")
        .stdin(Stdio::null())
        // A server that the program starts must not get the signals of the agent's terminal.
        .process_group(0)
        .kill_on_drop(true);
    command
}

/// Runs a command to its end, and returns its standard output.
pub(crate) async fn output(command: &mut Command) -> Result<String, EngineError> {
    let output = command.output().await;
    result_of(command, output)
}

/// Like `output`, for a thread that may block.
pub(crate) fn output_blocking(command: &mut Command) -> Result<String, EngineError> {
    let output = command.as_std_mut().output();
    result_of(command, output)
}

/// The process group of a running program. Dropping it kills the group.
struct Group(Option<Pid>);

impl Drop for Group {
    fn drop(&mut self) {
        // This fails only if all have ended.
        self.0.into_iter().for_each(|pid| _ = kill_process_group(pid, Signal::KILL));
    }
}

/// Like `output`, but the program's children are also killed when the future is dropped. `started` gets their group.
pub(crate) async fn output_of_group(
    command: &mut Command,
    started: impl FnOnce(Pid),
) -> Result<String, EngineError> {
    let run = async {
        let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        let mut group = Group(child.id().and_then(|id| Pid::from_raw(id.cast_signed())));
        if let Some(pid) = group.0 {
            started(pid);
        }
        let output = child.wait_with_output().await;
        // Another program may get the number from now on.
        group.0.take();
        output
    };
    let output = run.await;
    result_of(command, output)
}

fn result_of(command: &Command, output: std::io::Result<Output>) -> Result<String, EngineError> {
    let program = command.as_std().get_program().display().to_string();
    let output = output.map_err(|error| EngineError(format!("cannot run {program}: {error}")))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let stderr = String::from_utf8_lossy(&output.stderr);
    let stderr = stderr.trim();
    let stderr = &stderr[stderr.ceil_char_boundary(stderr.len().saturating_sub(QUOTED_BYTES))..];
    Err(EngineError(format!("{program} failed ({}): {stderr}", output.status)))
}
