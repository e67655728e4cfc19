//! The interface between the driver suite and a test server, and helpers that the servers share.

use std::fs::File;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};

/// Timeout for anything that the suite waits for. It is long because many servers start at once.
pub(super) const LIMIT: Duration = Duration::from_secs(120);
/// The addresses of the planes, for servers that never connect to them.
pub(super) const IPS: [&str; 2] = ["192.0.2.20", "198.51.100.20"];
/// `IPS` as the `addresses` setting of a target.
pub(super) const ADDRESSES: &str = "addresses = { east = '192.0.2.20', west = '198.51.100.20' }";

/// A third-party server that a driver controls. Planes are given by index: `EAST` or `WEST`.
pub(super) trait Server {
    /// Returns the shell command that runs the server in the foreground.
    fn command(&self) -> String;
    /// Returns the TOML settings of each driver target for this server.
    fn targets(&self) -> Vec<String>;
    /// Returns the plane that the server's clients reach.
    fn serves(&self) -> Result<usize, String>;
    /// Sends clients to `plane` without the driver, and leaves the epoch that the driver stored in
    /// the server unchanged.
    fn change(&self, plane: usize);
    /// Gives the driver valid or invalid credentials.
    fn authorize(&self, allowed: bool);

    /// Makes the change with the commands that the target uses. This is the baseline for the
    /// driver's latency.
    fn change_as_target(&self, plane: usize) {
        self.change(plane);
    }
    /// Checks that the server has started.
    fn is_up(&self) -> Result<(), String> {
        self.serves().map(drop)
    }
    /// Runs once, after the server's first start.
    fn prepare(&self) {}
    /// Returns whether the driver can query what the server currently serves.
    fn reads_back(&self) -> bool {
        true
    }
    /// Introduces a mistake that only a switchover would reveal, such as a name that the server
    /// lacks, and returns `true`. The default does nothing and returns `false`.
    fn mistype(&self) -> bool {
        false
    }
    /// Returns the percentage of traffic that goes to west, or `None` if the server has no weights.
    fn share(&self) -> Option<Result<u64, String>> {
        None
    }
    /// Returns whether east's BGP or VRRP announcement is withdrawn, or `None` if the server
    /// announces nothing.
    fn withdrawn(&self) -> Option<bool> {
        None
    }
    /// Returns a value that changes with each write, if the server has one.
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
        // The server may have exited already.
        let _ = kill_process_group(Pid::from_child(&self.0), Signal::KILL);
        let _ = self.0.wait();
    }
}

fn search_path() -> String {
    format!("{}:/usr/sbin:/sbin", std::env::var("PATH").unwrap())
}

/// Returns the path of an installed program.
pub(super) fn find(program: &str) -> Option<PathBuf> {
    std::env::split_paths(&search_path()).map(|dir| dir.join(program)).find(|path| path.is_file())
}

/// Returns a shell command without the user's environment, so that no server picks up credentials
/// or proxies from it.
pub(super) fn shell(line: &str) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-ec", line]).env_clear().env("PATH", search_path()).env("HOME", "/run");
    shell.env("TMPDIR", std::env::temp_dir());
    shell.stdin(Stdio::null());
    shell
}

/// Runs a shell command, and returns its standard output if it succeeds.
pub(super) fn output(line: &str) -> Result<String, String> {
    let ended = shell(line).output().unwrap();
    let output = String::from_utf8_lossy(&ended.stdout).into_owned();
    if ended.status.success() { Ok(output) } else { Err(format!("{line}: {ended:?}")) }
}

/// Runs a shell command that must succeed.
pub(super) fn run(line: &str) {
    output(line).unwrap();
}

/// Writes a file atomically.
pub(super) fn write(file: impl AsRef<Path>, text: &str) {
    let new = file.as_ref().with_extension("by-test");
    std::fs::write(&new, text).unwrap();
    std::fs::rename(new, file).unwrap();
}

/// Returns the absolute path of a file in this repository.
pub(super) fn shipped(path: &str) -> String {
    format!("{}/{path}", env!("CARGO_MANIFEST_DIR"))
}

/// Makes a directory read-only, as `ProtectSystem` in the driver's systemd unit does, or writable
/// again.
pub(super) fn set_writable(dir: &str, writable: bool) {
    run(&if writable {
        format!("umount -l {dir}")
    } else {
        format!("mount --bind -o ro {dir} {dir}")
    });
}

/// Sends an HTTP request to a local port, and returns the body of a 2xx response.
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

/// Returns the plane whose entry in `words` occurs in `text`. Fails unless exactly one does.
pub(super) fn plane_in(text: &str, words: [&str; 2]) -> Result<usize, String> {
    match words.map(|word| text.contains(word)) {
        [east, west] if east != west => Ok(usize::from(west)),
        _ => Err(format!("not one of {words:?}: {text}")),
    }
}
