//! Notifies a program. It gets the message on standard input, and the receiver's name and the id of
//! the alarm's change in its environment.

use std::process::Stdio;

use biplane_net::program::{Group, command};
use tokio::io::AsyncWriteExt as _;

use super::Notification;

pub(super) async fn run(program: &[String], notification: &Notification) -> Result<(), String> {
    let Some((path, arguments)) = program.split_first() else {
        return Err("no program".to_owned());
    };
    let mut command = command(path);
    command
        .args(arguments)
        .env("BIPLANE_NOTIFY", notification.target.as_str())
        .env("BIPLANE_NOTICE", notification.id.map(|id| id.to_string()).unwrap_or_default())
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    let mut group =
        Group::spawn(&mut command).map_err(|error| format!("`{path}` does not start: {error}"))?;
    if let Some(mut stdin) = group.child.stdin.take() {
        // A program that does not read its input may still succeed. Its exit status decides.
        let _ = stdin.write_all(notification.body.as_bytes()).await;
        let _ = stdin.write_all(b"\n").await;
    }
    // Kill the program's children when it exits. If its exit cannot be watched, only a timeout
    // kills them.
    if let Ok(ended) = group.exit()
        && ended.readable().await.is_ok()
    {
        group.kill();
    }
    let status = group.child.wait().await;
    let status = status.map_err(|error| format!("`{path}` could not be monitored: {error}"))?;
    if status.success() {
        return Ok(());
    }
    Err(format!("`{path}` ended with {status}"))
}
