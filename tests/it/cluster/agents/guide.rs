//! Runs the example in `docs/guides/exclusive-groups.md` as written, and checks that it behaves as
//! the guide says.

use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

use rustix::process::{Pid, Signal, kill_process_group};
use serde_json::Value;

use super::super::super::process::{BIPLANE, until};
use super::super::super::world::{Block, LIMIT};
use crate::evidence::TestDir;

const GUIDE: &str =
    include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/docs/guides/exclusive-groups.md"));

/// Returns the shell commands between the texts `from` and `to` in the guide.
fn commands(from: &str, to: &str) -> String {
    let (_, rest) = GUIDE.split_once(from).expect("the guide has it");
    let (part, _) = rest.split_once(to).expect("the guide has it");
    let blocks = part.split("```sh\n").skip(1);
    blocks.map(|rest| rest.split_once("```").expect("the block ends").0).collect()
}

/// A temporary directory in which the example runs.
struct ExampleDir {
    dir: TestDir,
    shell: Option<u32>,
}

impl ExampleDir {
    fn sh(&self, script: &str) -> Command {
        let mut command = Command::new("sh");
        let beside = Path::new(BIPLANE).parent().expect("it is a file").display();
        let path = format!("{beside}:{}", std::env::var("PATH").unwrap_or_default());
        command.args(["-c", script]).current_dir(self.dir.path()).env("PATH", path);
        command.env_remove("BIPLANE_DIR");
        command
    }

    /// Runs a script in the directory that the example created, and returns its exit code and
    /// output.
    fn then(&self, script: &str) -> (Option<i32>, String) {
        let script = format!("cd try && export BIPLANE_DIR=$PWD/prod && {script}");
        let ended = self.sh(&script).output().expect("there is a shell");
        let output = [ended.stdout, ended.stderr].concat();
        (ended.status.code(), String::from_utf8_lossy(&output).into_owned())
    }

    fn says(&self, script: &str, words: &str) {
        until(LIMIT, || match self.then(script) {
            (Some(0), output) if output.contains(words) => Ok(()),
            (code, output) => Err(format!("{script}: {code:?}, no {words:?} in\n{output}")),
        });
    }
}

impl Drop for ExampleDir {
    fn drop(&mut self) {
        let group = self.shell.and_then(|pid| Pid::from_raw(i32::try_from(pid).ok()?));
        if let Some(group) = group {
            let _ = kill_process_group(group, Signal::KILL);
        }
        let _ = self.then("for plane in east west; do BIPLANE_PLANE=$plane ./fence; done");
    }
}

#[test]
fn exclusive_group_example_behaves_as_the_guide_says() {
    let block = Block::claim();
    let dir = TestDir::new();
    let mut example = ExampleDir { dir, shell: None };
    let script = block.remap_ports(&commands("## Try it", "Some seconds later"));
    let log = std::fs::File::create(example.dir.path().join("log")).expect("it is mine");
    let mut command = example.sh(&format!("{script}\nwait"));
    command.process_group(0).stdout(log.try_clone().expect("a file")).stderr(log);
    let mut shell = command.spawn().expect("there is a shell");
    example.shell = Some(shell.id());

    example.says(
        "biplane status job",
        "the active plane is healthy [cooperative: east is active at epoch 1.1; 1 of job-east running]",
    );
    example.says("kill -0 $(cat east.pid) && echo runs", "runs");
    // West's agent may start much later than east's. Until it is ready, a switch to west is
    // abandoned.
    until(LIMIT, || {
        let (_, output) = example.then("biplane status --json");
        let status: Value = serde_json::from_str(&output).map_err(|_| output.clone())?;
        let west = &status["groups"][0]["services"][0]["planes"]["west"];
        if west["verdict"] == "up" { Ok(()) } else { Err(output) }
    });
    let rest = commands("Some seconds later", "## Configure a group");
    let steps: Vec<&str> = rest.lines().collect();
    let [switch, kill, pending] = steps[..] else { panic!("{steps:?}") };
    let (code, output) = example.then(switch);
    assert_eq!(code, Some(0), "{output}");
    example.says("kill -0 $(cat west.pid) && ! kill -0 $(cat east.pid) && echo one", "one");
    example.says("biplane status job", "1 of job-west running");
    assert_eq!(example.then(kill).0, Some(0));
    example.says(pending, "job");
    example.says("biplane explain job", "its check fails");
    drop(example);
    let _ = shell.wait();
}
