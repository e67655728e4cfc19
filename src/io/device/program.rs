//! Runs the program of a fencing device until it exits or times out.

use std::time::Duration;

use biplane_net::program::{Group, Tail, command, describe};

use super::limits::{OUTPUT_BYTES, OUTPUT_GRACE, SAID_CHARS};

pub(super) async fn run(
    program: &[String],
    environment: &[(&'static str, String)],
    timeout: Duration,
) -> Result<String, String> {
    let Some((path, arguments)) = program.split_first() else {
        return Err("no program".to_owned());
    };
    let mut command = command(path);
    command.args(arguments).envs(environment.iter().cloned()).current_dir("/");
    let mut group =
        Group::spawn(&mut command).map_err(|error| format!("`{path}` does not start: {error}"))?;
    let output = Tail::of(&mut group.child, OUTPUT_BYTES);
    let ended = tokio::time::timeout(timeout, group.child.wait()).await;
    if ended.is_err() {
        group.kill();
        let _ = group.child.wait().await;
    }
    let last_output = one_line(&output.text(OUTPUT_GRACE).await);
    let how = match ended {
        Ok(Ok(status)) if status.success() => return Ok(last_output),
        Ok(Ok(status)) => describe(status),
        Ok(Err(error)) => format!("could not be monitored: {error}"),
        Err(_) => format!("killed at its deadline of {} ms", timeout.as_millis()),
    };
    let last_output = if last_output.is_empty() { last_output } else { format!(": {last_output}") };
    Err(format!("`{path}`: {how}{last_output}"))
}

/// Returns the last characters of `text`, on one line.
fn one_line(text: &str) -> String {
    let words: Vec<&str> = text.split_whitespace().collect();
    let line: Vec<char> = words.join(" ").chars().filter(|c| !c.is_control()).collect();
    line[line.len().saturating_sub(SAID_CHARS)..].iter().collect()
}
