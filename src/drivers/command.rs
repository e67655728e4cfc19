//! Runs one program for a target.

use std::ffi::OsString;
use std::io;
use std::process::{ExitStatus, Stdio};

use biplane_kernel::driver::limits::DETAIL_CHARS;
use biplane_kernel::driver::{Failure, detail};
use biplane_net::program::{Group, Tail, command, describe};
use tokio::io::AsyncWriteExt as _;

use super::limits;
use crate::interface::io_failure;

/// The exit status and output of a program.
#[derive(Debug)]
pub(super) struct FinishedProgram {
    program: String,
    pub(super) status: ExitStatus,
    /// The end of its standard output.
    pub(super) output: String,
    errors: String,
}

impl FinishedProgram {
    /// Describes the exit status and the output, for messages.
    pub(super) fn summary(&self) -> String {
        let last_words = detail(if self.errors.is_empty() { &self.output } else { &self.errors });
        let colon = if last_words.is_empty() { "" } else { ": " };
        format!("`{}` ended with {}{colon}{last_words}", self.program, describe(self.status))
    }
}

/// Runs the command line `words` without a shell, with `input` on standard input. Dropping the
/// future kills the program and its children.
pub(super) async fn run(words: &[String], input: &[u8]) -> Result<FinishedProgram, Failure> {
    run_with(words, input, Vec::new()).await
}

/// Like `run` without input, but the program inherits the driver's environment, as AWS's
/// `credential_process` expects. Only the socket for notifying systemd is left out.
pub(super) async fn run_with_inherited_environment(
    words: &[String],
) -> Result<FinishedProgram, Failure> {
    let variables = std::env::vars_os().filter(|(name, _)| name != "NOTIFY_SOCKET").collect();
    run_with(words, &[], variables).await
}

async fn run_with(
    words: &[String],
    input: &[u8],
    variables: Vec<(OsString, OsString)>,
) -> Result<FinishedProgram, Failure> {
    let (program, arguments) = words.split_first().expect("a command has a program");
    let cannot = |error: io::Error| match io_failure(format_args!("run `{program}`"), &error) {
        Failure::Unknown(text) if error.kind() == io::ErrorKind::NotFound => Failure::Invalid(text),
        other => other,
    };
    let mut group =
        Group::spawn(command(program).args(arguments).envs(variables).stdin(Stdio::piped()))
            .map_err(cannot)?;
    // `Tail::of` takes every pipe that the child still has, so hide stderr from the first call.
    let stderr = group.child.stderr.take();
    let output = Tail::of(&mut group.child, limits::ANSWER_BYTES);
    group.child.stderr = stderr;
    let errors = Tail::of(&mut group.child, DETAIL_CHARS);
    if let Some(mut stdin) = group.child.stdin.take() {
        // A program need not read its input.
        let _ = stdin.write_all(input).await;
    }
    let status = group.child.wait().await.map_err(cannot)?;
    let (output, errors) =
        tokio::join!(output.text(limits::OUTPUT_GRACE), errors.text(limits::OUTPUT_GRACE));
    Ok(FinishedProgram { program: program.clone(), status, output, errors })
}
