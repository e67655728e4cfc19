//! Tests what happens to running hooks when their agent is killed.

use std::path::Path;
use std::time::Duration;

use super::super::super::process::until;
use super::super::super::world::{LIMIT, World};
use super::{Storage, agent_file, exclusive, start, status};

/// Configures east's agent with an `activate` hook that is slow while the file `slow` exists, and a
/// `fence` hook that writes to `trace` if a slow `activate` is still running. With `detached`, the
/// slow part runs in its own session.
fn slow_agent(world: &World, storage: &Storage, kill_by: &str, detached: bool) {
    let file = agent_file(world, "east", storage);
    let at = |name: &str| world.file(name).display().to_string();
    let (slow, begun, trace) = (at("slow"), at("begun"), at("trace"));
    let body =
        format!("echo $$ > {begun}.new; mv {begun}.new {begun}; sleep 2; echo started >> {trace}");
    let body = if detached { format!("setsid sh -c '{body}' & wait") } else { body };
    let slowly = format!("if test -f {slow}; then {body}; fi; ");
    let sees = format!("grep -qs ') [^ZX]' /proc/$(cat {begun})/stat && echo runs >> {trace}; ");
    let mut text = std::fs::read_to_string(&file).unwrap();
    for (hook, first) in [("activate", slowly), ("fence", sees)] {
        let shell = format!("{hook} = [\"/bin/sh\", \"-c\", \"");
        assert!(text.contains(&shell), "{text}");
        text = text.replacen(&shell, &format!("{shell}{first}"), 1);
    }
    std::fs::write(&file, format!("kill_hooks_by = \"{kill_by}\"\n{text}")).unwrap();
}

fn assert_orphaned_hook_is_killed(world: &World, storage: &Storage, kill_by: &str, detached: bool) {
    let file = world.file("agent-east.toml");
    slow_agent(world, storage, kill_by, detached);
    std::fs::write(world.file("slow"), "").unwrap();
    let _ = std::fs::remove_file(world.file("begun"));
    let mut agent = start(&file);
    until(
        LIMIT,
        || if world.file("begun").exists() { Ok(()) } else { Err("no activate".to_owned()) },
    );
    assert_eq!(status(world, "east")["kill_hooks_by"], kill_by);
    agent.kill();
    std::fs::remove_file(world.file("slow")).unwrap();
    let mut next = start(&file);
    storage.wait_for_writes("east");
    // Wait longer than the orphaned hook would have needed to finish.
    std::thread::sleep(Duration::from_millis(2_500));
    let trace = std::fs::read_to_string(world.file("trace")).unwrap_or_default();
    assert_eq!(trace, "", "by {kill_by}: an activate of an agent that was killed went on");
    let output =
        next.wait_for_line("an earlier agent left this hook running: it was killed", LIMIT);
    assert!(output.contains("activate"), "{output}");
    next.signal(rustix::process::Signal::TERM);
    assert!(next.ended(LIMIT).success());
}

#[test]
fn new_agent_kills_orphaned_activate_hook_before_fencing() {
    let world = World::steady_of(exclusive);
    let storage = Storage(world.file("storage"));
    assert_orphaned_hook_is_killed(&world, &storage, "process-group", false);
}

#[test]
#[ignore = "needs a writable cgroup"]
fn new_agent_kills_cgroup_of_orphaned_activate_hook_before_fencing() {
    let world = World::steady_of(exclusive);
    let storage = Storage(world.file("storage"));
    // Without a usable cgroup, this agent refuses to start.
    slow_agent(&world, &storage, "cgroup", true);
    let mut probe = start(&world.file("agent-east.toml"));
    let has_cgroup = probe.wait_for_line_or_exit("hooks are killed as a cgroup", LIMIT);
    assert!(
        has_cgroup,
        "this test needs a writable cgroup:
{}",
        probe.said.join(
            "
"
        )
    );
    probe.signal(rustix::process::Signal::TERM);
    assert!(probe.ended(LIMIT).success());
    assert_orphaned_hook_is_killed(&world, &storage, "cgroup", true);
    assert!(Path::new(&world.file("agent-east")).join("running.json").exists());
}
