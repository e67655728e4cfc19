//! The connection to one host, through the system's `ssh`, with the operator's own keys and settings.

use std::fmt;
use std::fs::File;
use std::io::{self, Read};
use std::net::{IpAddr, ToSocketAddrs as _};
use std::process::{Command, Stdio};
use std::str::FromStr;
use std::sync::LazyLock;

use biplane_model::MemberName;
use indicatif::HumanBytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use super::Operator;
use super::steps::{Digest, Step};
use crate::exit::Failure;

/// Holds this program on a host until it is installed there.
pub(super) const STAGE: &str = "/var/cache/biplane-setup";
pub(super) const INSTALLED_PROGRAM: &str = "/usr/bin/biplane";
/// The room for the staged program, its package and its installed copy is this multiple of its size, and `SPARE_BYTES`.
const COPIES: u64 = 3;
/// For other packages, the controller's log and its backups.
const SPARE_BYTES: u64 = 512 << 20;
/// The exit code with which `ssh` reports a failure of its own.
const SSH_FAILED: i32 = 255;

/// This very program.
pub(super) struct Program {
    digest: Digest,
    bytes: u64,
}

impl Program {
    pub(super) fn get() -> Result<&'static Self, Failure> {
        static PROGRAM: LazyLock<io::Result<Program>> = LazyLock::new(|| {
            let bytes = std::fs::read(std::env::current_exe()?)?;
            Ok(Program { digest: Digest::of(&bytes), bytes: bytes.len() as u64 })
        });
        PROGRAM
            .as_ref()
            .map_err(|error| Failure::failed(format!("cannot read this program: {error}"), ""))
    }

    /// Returns the version of its package. The digest tells two builds of one version apart, and `-0` lets a released
    /// package replace it.
    pub(super) fn package_version(&self) -> String {
        format!("{}-0+{}", env!("CARGO_PKG_VERSION").replace('-', "~"), &self.digest.0[..12])
    }
}

/// The argument with which `ssh` reaches a host, such as `root@192.0.2.10` or a name from `~/.ssh/config`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub(super) struct Destination(String);

impl TryFrom<String> for Destination {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let is_plain = |it: char| it.is_ascii_alphanumeric() || "@.-_:/[]".contains(it);
        if text.is_empty() || text.starts_with('-') || !text.chars().all(is_plain) {
            return Err(format!(
                "`{text}` is no destination of ssh: write USER@HOST, ssh://USER@HOST:PORT, or a name from ~/.ssh/config"
            ));
        }
        Ok(Self(text))
    }
}

impl FromStr for Destination {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        text.trim().to_owned().try_into()
    }
}

impl fmt::Display for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Destination {
    /// Returns the address of the host that `ssh` would connect to. If a name has several, IPv4 is preferred.
    pub(super) fn address(&self) -> Result<IpAddr, Failure> {
        let settings = Command::new("ssh")
            .args(["-G", "--", &self.0])
            .stdin(Stdio::null())
            .output()
            .map_err(no_ssh)?;
        let settings = String::from_utf8_lossy(&settings.stdout);
        let host = settings.lines().find_map(|it| it.strip_prefix("hostname ")).unwrap_or(&self.0);
        let addresses = (host, 0).to_socket_addrs().into_iter().flatten();
        addresses.map(|it| it.ip()).min().ok_or_else(|| {
            Failure::failed(
                format!("{host} has no address in DNS"),
                "correct the name. If only a jump host knows it, give the host's address with --public",
            )
        })
    }
}

fn no_ssh(error: io::Error) -> Failure {
    Failure::failed(format!("cannot run ssh: {error}"), "install OpenSSH's client")
}

/// A host on which this program can take steps as root. Dropping it removes the staged program.
pub(super) struct Link {
    name: MemberName,
    destination: Destination,
    /// Has the socket through which all commands share one login.
    sockets: TempDir,
    needs_sudo: bool,
    is_staged: bool,
}

impl Link {
    /// Logs in. `ssh` may ask for a passphrase, or about a new host key, so only one host does this at a time.
    pub(super) fn open(name: &MemberName, destination: &Destination) -> Result<Self, Failure> {
        // The path of a socket is short, so it cannot be below a long `TMPDIR`.
        let sockets = tempfile::tempdir_in("/tmp").map_err(|error| {
            Failure::failed(format!("cannot create a directory in /tmp: {error}"), "")
        })?;
        let (name, destination) = (name.clone(), destination.clone());
        let mut link = Self { name, destination, sockets, needs_sudo: false, is_staged: false };
        link.needs_sudo = link.line("id -u", &mut io::empty())? != "0";
        if link.needs_sudo {
            link.line("true", &mut io::empty()).map_err(|failure| Failure {
                next: "log in as root, or let this user run sudo without a password".to_owned(),
                ..failure
            })?;
        }
        Ok(link)
    }

    /// Copies this program to the host, unless it is installed there.
    pub(super) fn stage(&mut self, operator: &Operator) -> Result<(), Failure> {
        let (Program { digest: Digest(digest), bytes }, name) =
            (Program::get()?, self.name.clone());
        let staged = format!("{STAGE}/biplane");
        let facts = self.line(
            &format!(
                "sh -c 'echo $(uname -m) $(df --output=avail -B1 /var/cache /usr/bin | sort -n | sed -n 2p) \
                 $(test -d /run/systemd/system && echo systemd) $(sha256sum {INSTALLED_PROGRAM} {staged} 2>/dev/null)'"
            ),
            &mut io::empty(),
        )?;
        let facts = Vec::from_iter(facts.split(' '));
        let has = |path: &str| facts.windows(2).any(|it| it == [digest.as_str(), path]);
        // One that an interrupted command has left is removed too.
        self.is_staged = facts.contains(&staged.as_str());
        if has(&staged) || (has(INSTALLED_PROGRAM) && !self.is_staged) {
            return Ok(());
        }
        if facts[0] != std::env::consts::ARCH || !facts.contains(&"systemd") {
            let what = format!(
                "{name} is no Linux on {} with systemd, which this program needs",
                std::env::consts::ARCH
            );
            return Err(Failure::failed(
                what,
                "use Debian or Ubuntu, and a build of Biplane for the hosts' processor",
            ));
        }
        let (free, needed) = (
            facts.get(1).and_then(|it| it.parse().ok()).unwrap_or(0),
            bytes * COPIES + SPARE_BYTES,
        );
        if free < needed {
            let what = format!(
                "{name} has {} free for /var and /usr, and needs {}",
                HumanBytes(free),
                HumanBytes(needed)
            );
            return Err(Failure::failed(what, "make room there, and repeat the command"));
        }
        operator.say(&format!("{name}: copying this program ({})", HumanBytes(*bytes)));
        self.is_staged = true;
        let mut program = std::env::current_exe()
            .and_then(File::open)
            .map_err(|error| Failure::failed(format!("cannot read this program: {error}"), ""))?;
        // A broken connection looks like the end of the file, so the digest decides.
        let copy = format!(
            "sh -ec 'mkdir -p {STAGE}; cd {STAGE}; cat > next$$; echo {digest} next$$ | sha256sum --check --quiet; \
             chmod 755 next$$; mv next$$ biplane'"
        );
        self.line(&copy, &mut program)?;
        let next = "build Biplane on a system whose C library is no newer than that of the hosts";
        let runs = self.line(&format!("{staged} --version"), &mut io::empty());
        runs.map(drop).map_err(|failure| Failure { next: next.to_owned(), ..failure })
    }

    pub(super) fn take<T: DeserializeOwned>(&self, step: &Step) -> Result<T, Failure> {
        let program = if self.is_staged { &format!("{STAGE}/biplane") } else { INSTALLED_PROGRAM };
        let request = serde_json::to_vec(step).map_err(|error| {
            Failure::failed(format!("{}: {error}", self.name), "rename that file")
        })?;
        let answer = self.line(&format!("{program} host step"), &mut request.as_slice())?;
        let answer: Result<T, String> = serde_json::from_str(&answer)
            .unwrap_or_else(|_| Err(format!("unexpected answer: {answer}")));
        answer.map_err(|why| {
            Failure::failed(format!("{}: {why}", self.name), "repair that, and repeat the command")
        })
    }

    fn ssh(&self) -> Command {
        let mut ssh = Command::new("ssh");
        ssh.args([
            "-T",
            "-o",
            "ControlMaster=auto",
            "-o",
            "ControlPersist=120",
            "-o",
            "RemoteCommand=none",
        ]);
        ssh.args([
            "-o",
            "ConnectTimeout=15",
            "-o",
            "ServerAliveInterval=10",
            "-o",
            "ClearAllForwardings=yes",
        ]);
        ssh.arg("-S").arg(self.sockets.path().join("ssh"));
        ssh
    }

    /// Runs a command, and returns the last line of its output: a login shell may print others before it. The command
    /// passes through that shell, so it must have no text of the operator's.
    fn line(&self, command: &str, input: &mut (dyn Read + Send)) -> Result<String, Failure> {
        let mut ssh = self.ssh();
        ssh.args(["--", &self.destination.0, "echo;"])
            .args(self.needs_sudo.then_some("sudo -n"))
            .arg(command);
        let mut child = ssh
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .map_err(no_ssh)?;
        let mut stdin = child.stdin.take().expect("it is piped");
        let output = std::thread::scope(|scope| {
            // If the command stops reading, its exit code says why.
            scope.spawn(move || io::copy(input, &mut stdin));
            child.wait_with_output().map_err(no_ssh)
        })?;
        if output.status.success() {
            return Ok(String::from_utf8_lossy(&output.stdout)
                .lines()
                .last()
                .unwrap_or_default()
                .to_owned());
        }
        let (Self { name, destination, .. }, why) =
            (self, String::from_utf8_lossy(&output.stderr).replace('\r', ""));
        if output.status.code() == Some(SSH_FAILED) {
            let next = format!("see that `ssh {destination}` logs you in, and repeat the command");
            return Err(Failure::failed(format!("cannot reach {name}: {}", why.trim()), next));
        }
        Err(Failure::failed(
            format!("{name}: {}", why.trim()),
            "repair that, and repeat the command",
        ))
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        // The next command removes what stays here.
        if self.is_staged {
            let _ = self.line(&format!("rm -rf {STAGE}"), &mut io::empty());
        }
        let _ = self
            .ssh()
            .args(["-O", "exit", "--", &self.destination.0])
            .stdin(Stdio::null())
            .output();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn destination_is_never_an_option_or_a_command() {
        for good in
            ["root@192.0.2.10", " web-1 ", "ssh://ann@[2001:db8::1]:2222", "root@2001:db8::1"]
        {
            assert_eq!(good.parse::<Destination>().unwrap().to_string(), good.trim());
        }
        for bad in ["", "-oProxyCommand=id", "root@a b", "$(id)@a", "a;b", "a%h"] {
            assert!(bad.parse::<Destination>().is_err(), "{bad}");
        }
    }
}
