//! Runs a hook whose standard output is its result, such as a database's `state`. Such a hook
//! starts and stops nothing, so it is not recorded and may outlive its agent.

use biplane_net::program::{Group, Tail, command, describe};
use tokio::io::AsyncReadExt as _;

use super::limits::{HOOK_GRACE, HOOK_OUTPUT_BYTES};

/// Runs `program` to its end, and returns what it printed. Dropping the
/// future kills its process group.
///
/// # Errors
/// Says why the program could not run, or how it failed, with the end of its error output.
pub async fn query_hook(
    program: &[String],
    environment: &[(&'static str, String)],
) -> Result<String, String> {
    let (first, arguments) = program.split_first().ok_or("there is none")?;
    let mut command = command(first);
    command.args(arguments).envs(environment.iter().cloned()).current_dir("/");
    let mut group =
        Group::spawn(&mut command).map_err(|error| format!("cannot run {first}: {error}"))?;
    let stdout = group.child.stdout.take().ok_or("it has no output")?;
    let errors = Tail::of(&mut group.child, HOOK_OUTPUT_BYTES);
    let mut printed = Vec::new();
    let read = stdout.take(HOOK_OUTPUT_BYTES as u64 + 1).read_to_end(&mut printed).await;
    read.map_err(|error| format!("cannot read its output: {error}"))?;
    if printed.len() > HOOK_OUTPUT_BYTES {
        return Err(format!("it printed more than {HOOK_OUTPUT_BYTES} bytes"));
    }
    let status = group.child.wait().await;
    let status = status.map_err(|error| format!("could not be monitored: {error}"))?;
    if !status.success() {
        let stderr = errors.text(HOOK_GRACE).await;
        let last = stderr.lines().next_back().map(|line| format!(": {line}"));
        return Err(describe(status) + &last.unwrap_or_default());
    }
    Ok(String::from_utf8_lossy(&printed).into_owned())
}
