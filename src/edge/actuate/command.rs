//! Runs one program for a target.

use std::io;
use std::process::{ExitStatus, Stdio};

use tokio::io::AsyncWriteExt as _;

use super::interface::{Failure, detail};
use super::limits;
use crate::program::{Group, Tail, command, describe};

/// A program that has ended.
#[derive(Debug)]
pub(super) struct Ended {
    program: String,
    pub(super) status: ExitStatus,
    /// The end of its standard output.
    pub(super) output: String,
    errors: String,
}

impl Ended {
    /// How it ended and what it said, for messages.
    pub(super) fn summary(&self) -> String {
        let said = detail(if self.errors.is_empty() { &self.output } else { &self.errors });
        let colon = if said.is_empty() { "" } else { ": " };
        format!("`{}` ended with {}{colon}{said}", self.program, describe(self.status))
    }
}

/// Runs `words` without a shell, with `input` on standard input. Dropping the future kills the program and its children.
pub(super) async fn run(words: &[String], input: &[u8]) -> Result<Ended, Failure> {
    let (program, arguments) = words.split_first().expect("a command has a program");
    let cannot = |error: io::Error| match Failure::of_io(format_args!("run `{program}`"), &error) {
        Failure::Unknown(text) if error.kind() == io::ErrorKind::NotFound => Failure::Invalid(text),
        other => other,
    };
    let mut group =
        Group::spawn(command(program).args(arguments).stdin(Stdio::piped())).map_err(cannot)?;
    // Each tail takes the pipes that the child still has.
    let stderr = group.child.stderr.take();
    let output = Tail::of(&mut group.child, limits::ANSWER_BYTES);
    group.child.stderr = stderr;
    let errors = Tail::of(&mut group.child, limits::DETAIL_CHARS);
    if let Some(mut stdin) = group.child.stdin.take() {
        // A program need not read its input.
        let _ = stdin.write_all(input).await;
    }
    let status = group.child.wait().await.map_err(cannot)?;
    let (output, errors) =
        tokio::join!(output.text(limits::OUTPUT_GRACE), errors.text(limits::OUTPUT_GRACE));
    Ok(Ended { program: program.clone(), status, output, errors })
}
