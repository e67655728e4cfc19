//! Runs one hook: a program that starts or stops a service. What it starts may live on after it has ended well; what has not ended
//! by its deadline is killed with all that it started: all of its cgroup, or where it has none, of its process group.
//!
//! It begins as a process that waits for a word, so that what it is can be written down before it does anything.

use std::process::Stdio;

use biplane_kernel::lease::HookKind;
use rustix::fs::{Access, access};
use tokio::io::AsyncWriteExt as _;
use tokio::process::{Child, ChildStdin};
use tokio_util::sync::CancellationToken;

use super::begun::HookProcess;
use super::cgroup::HookCgroup;
use super::limits::{HOOK_GRACE, HOOK_WORDS};
use super::process;
use crate::program::{Tail, command, describe};

/// Waits for a word, then becomes the hook; where none comes, the agent has ended, and it does too. What the shell adds to its
/// environment is not handed on.
const WAITS: &str = "read -r word || exit 125; unset PWD OLDPWD SHLVL; exec \"$@\" </dev/null";

/// A hook to be run.
#[derive(Clone, Debug)]
pub struct HookRun {
    /// Which.
    pub hook: HookKind,
    /// The program and its arguments; none ends at once, and not well.
    pub program: Vec<String>,
    /// Its environment, beside `PATH`.
    pub environment: Vec<(&'static str, String)>,
    /// Its cgroup; where it has none, its process group is all that is killed.
    pub cgroup: Option<HookCgroup>,
}

/// How it ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HookEnd {
    /// Whether with exit status 0, before it was killed.
    pub well: bool,
    /// In words.
    pub how: String,
    /// The newest of what it wrote.
    pub said: String,
}

impl HookEnd {
    fn badly(how: impl Into<String>) -> Self {
        Self { well: false, how: how.into(), said: String::new() }
    }

    /// Of one that was not run at all.
    pub fn not_run(why: &str) -> Self {
        Self::badly(format!("not run: {why}"))
    }
}

/// A hook that has begun, and does nothing yet. One that is dropped never does.
#[derive(Debug)]
pub struct WaitingHook {
    child: Child,
    word: ChildStdin,
    process: HookProcess,
    cgroup: Option<HookCgroup>,
    output: Tail,
}

impl WaitingHook {
    /// Begins a hook.
    ///
    /// # Errors
    /// How it ended, when it cannot be begun.
    pub fn begin(run: HookRun) -> Result<Self, HookEnd> {
        let HookRun { hook, program, environment, cgroup } = run;
        let Some(first) = program.first() else { return Err(HookEnd::badly("there is none")) };
        let cannot = |why: String| HookEnd::badly(format!("cannot run {first}: {why}"));
        access(first.as_str(), Access::EXEC_OK).map_err(|error| cannot(error.to_string()))?;
        let mut child = command("/bin/sh")
            .args(["-c", WAITS, "biplane-hook"])
            .args(&program)
            .envs(environment.iter().map(|(key, value)| (key, value)))
            .current_dir("/")
            .stdin(Stdio::piped())
            .spawn()
            .map_err(|error| cannot(format!("/bin/sh: {error}")))?;
        // Not waited for yet, it keeps its number.
        let known = child.id().and_then(|pid| Some((pid, process::began_at(pid)?)));
        let (pid, began) = known.ok_or_else(|| cannot("/proc does not show it".to_owned()))?;
        // A hook that stops something is run all the same.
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
        let output = Tail::of(&mut child, HOOK_WORDS);
        Ok(Self { child, word, process, cgroup, output })
    }

    /// What runs.
    pub const fn process(&self) -> &HookProcess {
        &self.process
    }

    /// Lets it go, until it ends or is told to be killed.
    pub async fn run(self, kill: CancellationToken) -> HookEnd {
        let Self { mut child, mut word, process, cgroup, output } = self;
        let end = async {
            tokio::select! {
                biased;
                () = kill.cancelled() => {}
                ended = async {
                    // One that has ended already says so itself.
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
            // What a hook that did not end well has started must not live on. While somebody is left of the group nobody else has
            // its number, and where nobody is a number so young is not given again.
            process::kill_group(process.pid);
            if let Some(cgroup) = &cgroup {
                cgroup.kill();
            }
            // One that hangs in the kernel does nothing more, for it is killed: nobody waits for it, least of all a fence.
            let mut gone = Box::pin(async move { child.wait().await });
            if tokio::time::timeout(HOOK_GRACE, &mut gone).await.is_err() {
                tokio::spawn(gone);
            }
        }
        HookEnd { said: output.text(HOOK_GRACE).await, ..end }
    }
}
