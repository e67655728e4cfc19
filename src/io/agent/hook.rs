//! Runs one hook: a program that starts or stops a service. Processes started by a successful hook
//! may outlive it. A hook that misses its deadline is killed with everything it started: its
//! cgroup, or its process group if it has no cgroup.
//!
//! A hook starts as a shell that waits for a line of input, so that its PID can be recorded before
//! it does anything.

use std::process::Stdio;

use biplane_kernel::lease::HookKind;
use biplane_net::program::{Tail, command, describe};
use rustix::fs::{Access, access};
use tokio::io::AsyncWriteExt as _;
use tokio::process::{Child, ChildStdin};
use tokio_util::sync::CancellationToken;

use super::cgroup::HookCgroup;
use super::limits::{HOOK_GRACE, HOOK_OUTPUT_BYTES};
use super::process;
use super::running_hooks::HookProcess;

/// A shell script that waits for a line and then executes the hook. If no line arrives, the agent
/// has exited, and the script exits too. It unsets the variables that the shell adds to the
/// environment.
const WAIT_THEN_EXEC: &str =
    "read -r word || exit 125; unset PWD OLDPWD SHLVL; exec \"$@\" </dev/null";

/// A hook to run.
#[derive(Clone, Debug)]
pub struct HookRun {
    pub hook: HookKind,
    /// The program and its arguments. If this is empty, the hook fails at once.
    pub program: Vec<String>,
    /// Environment variables, in addition to `PATH`.
    pub environment: Vec<(&'static str, String)>,
    /// The hook's cgroup. Without one, only its process group is killed.
    pub cgroup: Option<HookCgroup>,
}

/// The outcome of a hook.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HookEnd {
    /// Whether the hook exited with status 0 before it was killed.
    pub well: bool,
    /// A description of the outcome, for messages.
    pub how: String,
    /// The tail of the hook's output.
    pub said: String,
}

impl HookEnd {
    fn badly(how: impl Into<String>) -> Self {
        Self { well: false, how: how.into(), said: String::new() }
    }

    /// Returns the last line of a failed hook's output, with how it ended.
    pub fn into_result(self) -> Result<(), String> {
        match self.said.lines().next_back() {
            _ if self.well => Ok(()),
            Some(last) => Err(format!("{last} ({})", self.how)),
            None => Err(self.how),
        }
    }

    /// Returns the outcome of a hook that was never started.
    pub fn not_run(why: &str) -> Self {
        Self::badly(format!("not run: {why}"))
    }
}

/// A hook whose process has started, but waits to be released by `run`. If it is dropped, the hook
/// never runs.
#[derive(Debug)]
pub struct WaitingHook {
    child: Child,
    word: ChildStdin,
    process: HookProcess,
    cgroup: Option<HookCgroup>,
    output: Tail,
}

impl WaitingHook {
    /// Starts the hook's process, which waits until `run` is called.
    ///
    /// # Errors
    /// Returns a failed outcome if the process cannot be started.
    pub fn begin(run: HookRun) -> Result<Self, HookEnd> {
        let HookRun { hook, program, environment, cgroup } = run;
        let Some(first) = program.first() else { return Err(HookEnd::badly("there is none")) };
        let cannot = |why: String| HookEnd::badly(format!("cannot run {first}: {why}"));
        access(first.as_str(), Access::EXEC_OK).map_err(|error| cannot(error.to_string()))?;
        let mut child = command("/bin/sh")
            .args(["-c", WAIT_THEN_EXEC, "biplane-hook"])
            .args(&program)
            .envs(environment.iter().map(|(key, value)| (key, value)))
            .current_dir("/")
            .stdin(Stdio::piped())
            .spawn()
            .map_err(|error| cannot(format!("/bin/sh: {error}")))?;
        // The child has not been reaped, so its PID cannot have been reused.
        let known = child.id().and_then(|pid| Some((pid, process::began_at(pid)?)));
        let (pid, began) = known.ok_or_else(|| cannot("/proc does not show it".to_owned()))?;
        // Run the hook even if it cannot join its cgroup: it may have to stop the service.
        let cgroup = cgroup.filter(|cgroup| match cgroup.take(pid) {
            Ok(()) => true,
            Err(error) => {
                let at = cgroup.path().display();
                tracing::warn!("{first} runs in no cgroup: {at} does not take it: {error}");
                false
            }
        });
        let path = cgroup.as_ref().map(|cgroup| cgroup.path().to_owned());
        let process = HookProcess { hook, pid, began, boot: process::boot(), cgroup: path };
        let word = child.stdin.take().ok_or_else(|| cannot("it has no input".to_owned()))?;
        let output = Tail::of(&mut child, HOOK_OUTPUT_BYTES);
        Ok(Self { child, word, process, cgroup, output })
    }

    pub const fn process(&self) -> &HookProcess {
        &self.process
    }

    /// Releases the hook, and waits until it exits or `kill` is cancelled.
    pub async fn run(self, kill: CancellationToken) -> HookEnd {
        let Self { mut child, mut word, process, cgroup, output } = self;
        let end = async {
            tokio::select! {
                biased;
                () = kill.cancelled() => {}
                ended = async {
                    // If the process has exited already, `wait` reports that.
                    let _ = word.write_all(b"go\n").await;
                    drop(word);
                    child.wait().await
                } => return match ended {
                    Ok(status) => {
                        let how = describe(status);
                        HookEnd { well: status.success(), how, said: String::new() }
                    }
                    Err(error) => HookEnd::badly(format!("could not be monitored: {error}")),
                },
            }
            HookEnd::badly(if process.hook == HookKind::Activate {
                "killed at its deadline: it must start the service in the background, and then exit"
            } else {
                "killed at its deadline"
            })
        }
        .await;
        if !end.well {
            // Nothing that a failed hook started may survive. Killing by ID is safe: the ID of a
            // process group is not reused while the group has controllers, and if the group is
            // empty, its ID was freed too recently to have been reused.
            process::kill_group(process.pid);
            if let Some(cgroup) = &cgroup {
                cgroup.kill();
            }
            // A killed process that hangs in the OS kernel can do nothing more. Reap it in the
            // background, so that it does not delay the next hook, which may be `fence`.
            let mut gone = Box::pin(async move { child.wait().await });
            if tokio::time::timeout(HOOK_GRACE, &mut gone).await.is_err() {
                tokio::spawn(gone);
            }
        }
        HookEnd { said: output.text(HOOK_GRACE).await, ..end }
    }
}
