//! Tests of the processes that a hook leaves behind: after the agent was killed, and in its cgroup.

use std::path::Path;
use std::time::{Duration, Instant};

use biplane_kernel::lease::HookKind;
use tokio_util::sync::CancellationToken;

use super::super::process;
use super::{group, run_hook, shell};
use crate::agent::{Cgroups, HookRun, LeftoverHook, RunningHooks, WaitingHook, limits};

const LIMIT: Duration = Duration::from_secs(20);

/// Waits for a hook to write a PID to `file`. Returns the PID and the start time of that process.
async fn wait_for_pid(file: &Path) -> (u32, u64) {
    let until = Instant::now() + LIMIT;
    loop {
        let pid = std::fs::read_to_string(file).ok().and_then(|text| text.trim().parse().ok());
        if let Some(pid) = pid {
            return (pid, process::began_at(pid).expect("it was just begun"));
        }
        assert!(Instant::now() < until, "nothing wrote {}", file.display());
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

async fn wait_for_exit((pid, began): (u32, u64)) {
    let until = Instant::now() + LIMIT;
    while process::lives(pid, began) {
        assert!(Instant::now() < until, "process {pid} lives on");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

#[tokio::test]
async fn hook_does_nothing_until_released() {
    let dir = tempfile::tempdir().expect("a directory");
    let mark = dir.path().join("mark");
    let begin = || WaitingHook::begin(shell(&format!("echo > {}", mark.display())));
    let waiting = begin().expect("a shell");
    let process = waiting.process().clone();
    // Simulates an agent that is killed at this point, and so never releases the hook.
    drop(waiting);
    wait_for_exit((process.pid, process.began)).await;
    assert!(!mark.exists());
    assert!(begin().expect("a shell").run(CancellationToken::new()).await.well && mark.exists());
}

#[tokio::test]
async fn leftover_hook_is_killed_but_reused_pid_is_not() {
    let dir = tempfile::tempdir().expect("a directory");
    let pids = dir.path().join("pids");
    let script = format!("sleep 600 & echo $! > {0}.new; mv {0}.new {0}; wait", pids.display());
    let waiting = WaitingHook::begin(shell(&script)).expect("a shell");
    let known = waiting.process().clone();
    let running = tokio::spawn(waiting.run(CancellationToken::new()));
    let hook = (known.pid, known.began);
    let child = wait_for_pid(&pids).await;
    let mut other_process = known.clone();
    other_process.began -= 1;
    let mut other_boot = known.clone();
    other_boot.boot = "another".to_owned();
    for stranger in [other_process, other_boot] {
        let mut begun = RunningHooks::open(dir.path()).expect("it is read");
        begun.begins(&group("shop"), stranger).expect("it is written");
        drop(begun);
        let mut next = RunningHooks::open(dir.path()).expect("it is read");
        assert_eq!(next.end_left().await.expect("it is written"), []);
        assert!(process::lives(hook.0, hook.1) && process::lives(child.0, child.1));
    }
    let mut begun = RunningHooks::open(dir.path()).expect("it is read");
    begun.begins(&group("mail"), known.clone()).expect("it is written");
    begun.ended(&group("mail")).expect("it is written");
    begun.begins(&group("shop"), known).expect("it is written");
    let mut next = RunningHooks::open(dir.path()).expect("it is read");
    let left = LeftoverHook { group: group("shop"), hook: HookKind::Activate, ended: true };
    assert_eq!(next.end_left().await.expect("it is written"), [left]);
    assert!(!process::lives(hook.0, hook.1), "it is waited for");
    wait_for_exit(child).await;
    assert!(!running.await.expect("it ends").well);
    let mut last = RunningHooks::open(dir.path()).expect("it is read");
    assert_eq!(last.end_left().await.expect("nothing is to be written"), []);
}

#[test]
fn oversized_running_hooks_file_is_rejected_with_remedy() {
    let dir = tempfile::tempdir().expect("a directory");
    let most = usize::try_from(limits::STATE_FILE_BYTES).expect("it is small");
    for (bytes, good) in [(most - 2, true), (most - 1, false)] {
        let text = format!("{}{{}}", " ".repeat(bytes));
        std::fs::write(dir.path().join("running.json"), text).expect("it is mine");
        assert_eq!(RunningHooks::open(dir.path()).is_ok(), good, "{bytes}");
    }
    let error = RunningHooks::open(dir.path()).expect_err("half of a file").to_string();
    assert!(
        error.contains("running.json") && error.contains("make sure that none is running"),
        "{error}"
    );
}

/// Creates cgroups for the hooks of one test.
fn cgroups(dir: &Path) -> Cgroups {
    Cgroups::make(dir).unwrap_or_else(|why| panic!("this test needs a writable cgroup: {why}"))
}

fn within(cgroups: &Cgroups, hook: HookKind, script: &str) -> HookRun {
    let cgroup = cgroups.of_hook(&group("shop"), hook).expect("it may make them");
    HookRun { hook, cgroup: Some(cgroup), ..shell(script) }
}

/// Returns a script that leaves a process behind in its own session, outside the hook's process
/// group.
fn detach_script(file: &Path) -> String {
    format!("setsid sh -c 'echo $$ > {0}.new; mv {0}.new {0}; exec sleep 600' &", file.display())
}

#[tokio::test]
#[ignore = "needs a writable cgroup"]
async fn failed_hook_kills_detached_process_in_its_cgroup() {
    let dir = tempfile::tempdir().expect("a directory");
    let cgroups = cgroups(dir.path());
    let file = |name: &str| dir.path().join(name);
    // The hook exits only after the detached process has written its PID. That process has left the
    // hook's process group, but not its cgroup.
    let script = format!(
        "{} while ! test -f {}; do :; done",
        detach_script(&file("a")),
        file("a").display()
    );
    let run = |hook, end: &str| {
        run_hook(within(&cgroups, hook, &format!("{script}; {end}")), CancellationToken::new())
    };
    assert!(!run(HookKind::Activate, "exit 1").await.well);
    let pid: u32 =
        std::fs::read_to_string(file("a")).expect("written").trim().parse().expect("a number");
    let until = Instant::now() + LIMIT;
    while process::began_at(pid).is_some_and(|began| process::lives(pid, began)) {
        assert!(Instant::now() < until, "process {pid} lives on");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    cgroups.remove();
}

#[tokio::test]
#[ignore = "needs a writable cgroup"]
async fn service_in_cgroup_survives_failed_deactivate_but_not_failed_fence() {
    let dir = tempfile::tempdir().expect("a directory");
    let cgroups = cgroups(dir.path());
    let file = dir.path().join("service");
    let never = CancellationToken::new;
    assert!(
        run_hook(within(&cgroups, HookKind::Activate, &detach_script(&file)), never()).await.well
    );
    let service = wait_for_pid(&file).await;
    assert!(!run_hook(within(&cgroups, HookKind::Deactivate, "exit 1"), never()).await.well);
    assert!(process::lives(service.0, service.1));
    assert!(run_hook(within(&cgroups, HookKind::Fence, "exit 0"), never()).await.well);
    assert!(process::lives(service.0, service.1), "what a hook says is believed");
    assert!(!run_hook(within(&cgroups, HookKind::Fence, "exit 1"), never()).await.well);
    wait_for_exit(service).await;
    cgroups.remove();
}

#[tokio::test]
#[ignore = "needs a writable cgroup"]
async fn next_agent_kills_cgroup_of_unfinished_activate() {
    let dir = tempfile::tempdir().expect("a directory");
    let cgroups = cgroups(dir.path());
    let file = dir.path().join("detached");
    let run = within(&cgroups, HookKind::Activate, &format!("{} sleep 600", detach_script(&file)));
    let waiting = WaitingHook::begin(run).expect("a shell");
    let known = waiting.process().clone();
    let running = tokio::spawn(waiting.run(CancellationToken::new()));
    let detached = wait_for_pid(&file).await;
    let mut begun = RunningHooks::open(dir.path()).expect("it is read");
    begun.begins(&group("shop"), known).expect("it is written");
    let mut next = RunningHooks::open(dir.path()).expect("it is read");
    let left = next.end_left().await.expect("it is written");
    assert!(left.len() == 1 && left[0].ended, "{left:?}");
    assert!(!process::lives(detached.0, detached.1));
    assert!(!running.await.expect("it ends").well);
    cgroups.remove();
}
