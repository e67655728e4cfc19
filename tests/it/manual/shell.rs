//! A persistent `bash` that keeps its directory, variables and jobs between commands, like a
//! reader's terminal.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use super::super::process::{BIPLANE, until};
use super::super::room;
use super::pages::root;

/// The time after which a command is considered to hang.
const LIMIT: Duration = Duration::from_secs(120);

/// A running shell. Its jobs end with the test's PID namespace.
#[derive(Debug)]
pub(super) struct Shell {
    bash: Child,
    dir: PathBuf,
    commands: usize,
}

impl Shell {
    /// Starts a shell in an empty `$HOME`, with `biplane` in `$PATH`, the source tree in `$TREE`
    /// and this directory in `$TESTS`. Panics unless the test runs in its own namespaces.
    pub(super) fn start() -> Self {
        room::override_system_file("/etc/resolv.conf", "nameserver 127.0.0.1\n");
        let dir = std::env::temp_dir();
        let home = dir.join("home");
        std::fs::create_dir(&home).unwrap();
        let programs = Path::new(BIPLANE).parent().unwrap().display();
        // The pinned `mysqld` must precede that of Debian's MariaDB.
        let pinned =
            std::env::var("BIPLANE_CACHE").map(|it| format!(":{it}/path")).unwrap_or_default();
        let bash = Command::new("bash")
            .args(["-o", "pipefail"])
            .env_clear()
            .env(
                "PATH",
                format!("{programs}{pinned}:/usr/bin:/usr/sbin:{}", std::env::var("PATH").unwrap()),
            )
            .envs([("HOME", &*home), ("TMPDIR", &dir), ("TREE", root())])
            .env("TESTS", root().join("tests/it/manual"))
            .envs(std::env::vars_os().filter(|(name, _)| name == "BIPLANE_POSTGRESQL_18"))
            .current_dir(home)
            .stdin(Stdio::piped())
            .spawn()
            .unwrap();
        Self { bash, dir, commands: 0 }
    }

    /// Runs a command, and returns its exit code and its combined standard output and standard
    /// error.
    pub(super) fn run(&mut self, command: &str) -> (u8, String) {
        self.commands += 1;
        let file = format!("{}/command-{}", self.dir.display(), self.commands);
        std::fs::write(&file, command).unwrap();
        let input = self.bash.stdin.as_mut().unwrap();
        writeln!(input, ". {file} < /dev/null > {file}.out 2>&1; echo $? > {file}.code").unwrap();
        let read = |kind| std::fs::read_to_string(format!("{file}.{kind}")).unwrap_or_default();
        let code = until(LIMIT, || {
            read("code").trim().parse().map_err(|_| format!("`{command}` hangs:\n{}", read("out")))
        });
        (code, read("out"))
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        // The shell may have exited already.
        let _ = self.bash.kill();
        let _ = self.bash.wait();
    }
}
