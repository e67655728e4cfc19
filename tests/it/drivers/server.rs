//! What the suite needs to know about a server, and what the servers share.

use std::fs::File;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};

/// What must happen, happens within this. Many servers start at once.
pub(super) const LIMIT: Duration = Duration::from_secs(120);
/// The addresses of the planes, for servers that connect to none.
pub(super) const IPS: [&str; 2] = ["192.0.2.20", "198.51.100.20"];
/// The same as a key of a target.
pub(super) const ADDRESSES: &str = "addresses = { east = '192.0.2.20', west = '198.51.100.20' }";

/// A server in its directory. Planes are numbers: `EAST` and `WEST`.
pub(super) trait Server {
    /// The shell command that runs it in the foreground.
    fn command(&self) -> String;
    /// The keys of each of its targets.
    fn targets(&self) -> Vec<String>;
    /// The plane that its clients get.
    fn serves(&self) -> Result<usize, String>;
    /// Sends clients to a plane without the driver, and leaves the epoch.
    fn change(&self, plane: usize);
    /// Gives the driver working credentials, or wrong ones.
    fn authorize(&self, allowed: bool);

    /// Makes the change with the commands that its target names: what a driver's time is compared with.
    fn change_as_target(&self, plane: usize) {
        self.change(plane);
    }
    /// Whether it has started.
    fn is_up(&self) -> Result<(), String> {
        self.serves().map(drop)
    }
    /// Runs once, after the first start.
    fn prepare(&self) {}
    /// Whether the driver can ask it what it serves.
    fn reads_back(&self) -> bool {
        true
    }
    /// Makes the target name something that the server lacks, if the server would accept that.
    fn mistype(&self) -> bool {
        false
    }
    /// If it has weights: the percentage that goes to west.
    fn share(&self) -> Option<Result<u64, String>> {
        None
    }
    /// If it announces east: whether that is withdrawn.
    fn withdrawn(&self) -> Option<bool> {
        None
    }
    /// If it has one: a value that changes with each write.
    fn version(&self) -> Option<String> {
        None
    }
}

/// A server's process group, with its output in a file. Dropping it kills the group.
pub(super) struct Daemon(Child);

impl Daemon {
    pub(super) fn start(command: &str, log: &Path) -> Self {
        let log = File::options().create(true).append(true).open(log).unwrap();
        let mut shell = shell(&format!("exec {command}"));
        shell.stdout(log.try_clone().unwrap()).stderr(log).process_group(0);
        Self(shell.spawn().unwrap())
    }

    pub(super) fn signal(&self, signal: Signal) {
        kill_process_group(Pid::from_child(&self.0), signal).unwrap();
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = kill_process_group(Pid::from_child(&self.0), Signal::KILL);
        let _ = self.0.wait();
    }
}

fn search_path() -> String {
    format!("{}:/usr/sbin:/sbin", std::env::var("PATH").unwrap())
}

/// The path of an installed program.
pub(super) fn find(program: &str) -> Option<PathBuf> {
    std::env::split_paths(&search_path()).map(|dir| dir.join(program)).find(|path| path.is_file())
}

/// A shell without this user's environment, so that no server finds credentials or proxies there.
fn shell(line: &str) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-ec", line]).env_clear().env("PATH", search_path()).env("HOME", "/run");
    shell.env("TMPDIR", std::env::temp_dir());
    shell.stdin(Stdio::null());
    shell
}

/// The output of a shell command that succeeds.
pub(super) fn output(line: &str) -> Result<String, String> {
    let ended = shell(line).output().unwrap();
    let said = String::from_utf8_lossy(&ended.stdout).into_owned();
    if ended.status.success() { Ok(said) } else { Err(format!("{line}: {ended:?}")) }
}

/// Runs a shell command that must succeed.
pub(super) fn run(line: &str) {
    output(line).unwrap();
}

/// Writes a file in one step.
pub(super) fn write(file: impl AsRef<Path>, text: &str) {
    let new = file.as_ref().with_extension("by-test");
    std::fs::write(&new, text).unwrap();
    std::fs::rename(new, file).unwrap();
}

/// The path of a file of this repository.
pub(super) fn shipped(path: &str) -> String {
    format!("{}/{path}", env!("CARGO_MANIFEST_DIR"))
}

/// Makes a directory read-only, as the unit's `ProtectSystem` does, or writable again.
pub(super) fn set_writable(dir: &str, writable: bool) {
    run(&if writable {
        format!("umount -l {dir}")
    } else {
        format!("mount --bind -o ro {dir} {dir}")
    });
}

/// The body of a successful answer from a local port.
pub(super) fn http(port: u16, method: &str, path: &str, body: &str) -> Result<String, String> {
    let ask = || -> std::io::Result<String> {
        let mut stream = TcpStream::connect(("127.0.0.1", port))?;
        stream.set_read_timeout(Some(Duration::from_secs(20)))?;
        let length = body.len();
        let head =
            format!("{method} {path} HTTP/1.0\r\nhost: localhost\r\ncontent-length: {length}");
        stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes())?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).map(|_| answer)
    };
    let answer = ask().map_err(|error| format!("port {port}: {error}"))?;
    match answer.split_once("\r\n\r\n") {
        Some((head, body)) if head.get(9..10) == Some("2") => Ok(body.to_owned()),
        _ => Err(answer),
    }
}

/// The one plane whose word is in the text.
pub(super) fn plane_in(text: &str, words: [&str; 2]) -> Result<usize, String> {
    match words.map(|word| text.contains(word)) {
        [east, west] if east != west => Ok(usize::from(west)),
        _ => Err(format!("not one of {words:?}: {text}")),
    }
}
