//! Tests the Helm chart, its scripts and `biplane init --kubernetes`. No kubelet runs here:
//! `tests/campaigns/kubernetes/run` has one.

mod api_server;
mod isolation;
mod releases;
mod scripts;
mod values;

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use crate::evidence::TestDir;
use crate::process::BIPLANE;

const LIMIT: Duration = Duration::from_secs(120);

/// A directory in which commands run as in the guide: with `biplane` on the path, and the source
/// tree's `config`. `data` has the tests' own files.
struct Desk(TestDir);

impl Desk {
    fn new() -> Self {
        let (dir, tree) = (TestDir::new(), Path::new(env!("CARGO_MANIFEST_DIR")));
        for (from, to) in [("config", "config"), ("tests/data/chart", "data")] {
            std::os::unix::fs::symlink(tree.join(from), dir.path().join(to)).unwrap();
        }
        Self(dir)
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    fn command(&self, script: &str) -> Command {
        let programs = Path::new(BIPLANE).parent().unwrap().display();
        let mut command = Command::new("bash");
        command.args(["-eo", "pipefail", "-c", script]).current_dir(self.path());
        command.env("PATH", format!("{programs}:{}", std::env::var("PATH").unwrap()));
        command.env("HOME", self.path()).env("KUBECONFIG", self.path().join("kubeconfig"));
        command
    }

    /// Returns the script's standard output, or all its output if it fails.
    fn output(&self, script: &str) -> Result<String, String> {
        let ended = self.command(script).output().unwrap();
        let [out, errors] = [&ended.stdout, &ended.stderr].map(|it| String::from_utf8_lossy(it));
        if ended.status.success() { Ok(out.into_owned()) } else { Err(format!("{out}{errors}")) }
    }

    #[track_caller]
    fn run(&self, script: &str) -> String {
        self.output(script).unwrap_or_else(|output| {
            // A summary of the tests shows only the first lines, and the error is the last.
            panic!("{}\nin:\n{script}\n{output}", output.lines().last().unwrap_or_default())
        })
    }

    #[track_caller]
    fn refuses(&self, script: &str, words: &str) {
        let output = self.output(script).expect_err(script);
        assert!(output.contains(words), "{script}\n{output}");
    }
}
