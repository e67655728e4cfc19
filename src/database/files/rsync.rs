//! Runs rsync at both ends of a connection. Each end chooses its own arguments, so a sender cannot name a path.

use std::ffi::OsString;
use std::io;
use std::os::fd::OwnedFd;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use biplane_net::program::{Group, Tail, command, describe};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::net::UnixStream;
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};

use super::tree::{LOG_FORMAT, OWN, Tree};
use super::wire::{self, Reply, SILENCE, Stream};

/// Owners, modes, times, links of both kinds, ACLs, extended attributes, special and sparse files.
const KEPT: &str = "-rlHogDtpAXS";
/// rsync reaches its other end through a program. This one prints the arguments, and then connects rsync to
/// descriptor 3, which the first shell has taken from its standard input. Like `ssh`, it must end when the other end does.
const START: &str = "exec rsync \"$@\" 3<&0 </dev/null";
const TRANSPORT: &str = "sh -c 'echo $* >&3; exec 4<&0; cat <&4 >&3 & exec cat <&3' sh";
/// rsync's exit status if files vanished while it ran, as they do in any live tree.
const VANISHED: i32 = 24;
/// Maximum size of what is kept of rsync's messages.
const OUTPUT_BYTES: usize = 4 << 10;
const OUTPUT_GRACE: Duration = Duration::from_millis(200);

/// The effect of a transfer on the receiver's directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    Mirror,
    AddMissing,
}

impl Mode {
    /// Returns the options on which both ends must agree.
    fn options(self) -> Vec<String> {
        let own = match self {
            // A file can change twice in a second and keep its size. Deletions come last, so an interrupted copy makes none.
            Self::Mirror => ["--modify-window=-1", "--delete-delay"].as_slice(),
            Self::AddMissing => &["--ignore-existing", "--omit-dir-times", "--remove-source-files"],
        };
        own.iter()
            .map(ToString::to_string)
            .chain([format!("--timeout={}", SILENCE.as_secs())])
            .collect()
    }
}

fn with_path(option: &str, path: &Path, end: &str) -> OsString {
    [option.as_ref(), path.as_os_str(), end.as_ref()].into_iter().collect()
}

/// A running rsync. Dropping it kills its processes.
#[derive(Debug)]
struct Running {
    group: Group,
    output: Tail,
}

impl Running {
    async fn exit(group: &Group) {
        // The helpers of a sender would keep its socket open. They can be killed only before rsync is reaped.
        if let Ok(exit) = group.exit() {
            let _ = exit.readable().await;
        }
        group.kill();
    }

    async fn result(mut self) -> Reply {
        let status = self.group.child.wait().await.map_err(|error| error.to_string())?;
        if status.success() || status.code() == Some(VANISHED) {
            return Ok(());
        }
        // The first line has the cause, and the last only repeats the status.
        let output = self.output.text(OUTPUT_GRACE).await;
        let cause = output.lines().find(|it| !it.contains("has vanished")).unwrap_or_default();
        Err(format!("rsync failed ({}): {cause}", describe(status)))
    }
}

/// The end that reads a directory.
#[derive(Debug)]
pub(super) struct Sender {
    running: Running,
    pub(super) features: String,
    from_rsync: BufReader<OwnedReadHalf>,
    to_rsync: OwnedWriteHalf,
}

impl Sender {
    pub(super) async fn start(
        directory: &Path,
        mode: Mode,
        exclude: &[String],
    ) -> Result<Self, String> {
        let started = async {
            let (ours, theirs) = std::os::unix::net::UnixStream::pair()?;
            ours.set_nonblocking(true)?;
            let mut command = command("/bin/sh");
            command
                .args(["-c", START, "rsync", KEPT, "--blocking-io", "-e", TRANSPORT])
                .args(mode.options());
            command.arg(format!("--exclude=/{OWN}")).arg("--exclude=/lost+found");
            command.args(exclude.iter().map(|it| format!("--exclude={it}")));
            command
                .arg(with_path("", directory, "/"))
                .arg("standby:.")
                .stdin(OwnedFd::from(theirs));
            let mut group = Group::spawn(&mut command)?;
            let output = Tail::of(&mut group.child, OUTPUT_BYTES);
            io::Result::Ok((Running { group, output }, UnixStream::from_std(ours)?.into_split()))
        };
        let (running, (from_rsync, to_rsync)) =
            started.await.map_err(|error| format!("cannot run rsync: {error}"))?;
        let (mut from_rsync, mut arguments) = (BufReader::new(from_rsync), String::new());
        let _ = from_rsync.read_line(&mut arguments).await;
        // They follow `e.` in the word with the short options.
        match arguments
            .split_whitespace()
            .find_map(|it| Some(it.strip_prefix('-')?.split_once('.')?.1))
        {
            Some(features) => {
                Ok(Self { running, features: features.to_owned(), from_rsync, to_rsync })
            }
            None => {
                running.group.kill();
                Err(format!(
                    "{}; is rsync 3.1.3 or later installed?",
                    running.result().await.err().unwrap_or_default()
                ))
            }
        }
    }

    pub(super) async fn run(self, stream: &mut Stream) -> io::Result<Reply> {
        let Self { running, from_rsync, to_rsync, .. } = self;
        let exit = async {
            Running::exit(&running.group).await;
            Ok(())
        };
        tokio::try_join!(wire::relay(stream, from_rsync, to_rsync), exit)?;
        Ok(running.result().await)
    }
}

/// The end that writes a directory.
#[derive(Debug)]
pub(super) struct Receiver {
    group: Group,
}

impl Receiver {
    pub(super) fn start(tree: &Tree, mode: Mode, features: &str) -> Result<Self, String> {
        if !features.bytes().all(|it| it.is_ascii_alphanumeric()) {
            return Err("the sender's rsync names features that cannot be read".to_owned());
        }
        let mut command = command("rsync");
        command.arg("--server").arg(format!("{KEPT}e.{features}")).args(mode.options());
        if mode == Mode::Mirror {
            command.arg("--backup").arg(with_path("--backup-dir=", &tree.own("displaced"), ""));
            command.arg(with_path("--temp-dir=", &tree.own("incoming"), ""));
            command
                .arg(with_path("--log-file=", &tree.own("received"), ""))
                .arg(format!("--log-file-format={LOG_FORMAT}"));
        }
        command.arg(".").arg(with_path("", &tree.root, "/")).stdin(Stdio::piped());
        let group = Group::spawn(&mut command)
            .map_err(|error| format!("cannot run rsync: {error}; install it"))?;
        Ok(Self { group })
    }

    /// Runs until rsync ends, the connection breaks or `cancelled` completes. Nothing of rsync runs afterwards.
    pub(super) async fn run(
        self,
        stream: &mut Stream,
        cancelled: impl Future<Output = ()> + Send,
    ) -> io::Result<Reply> {
        let Self { mut group } = self;
        let pipes = group.child.stdout.take().zip(group.child.stdin.take());
        let (from_rsync, to_rsync) = pipes.ok_or(io::ErrorKind::BrokenPipe)?;
        let output = Tail::of(&mut group.child, OUTPUT_BYTES);
        let relayed = tokio::select! {
            relayed = wire::relay(stream, from_rsync, to_rsync) => relayed,
            () = cancelled => Err(io::Error::other("this host takes over")),
        };
        if relayed.is_err() {
            group.kill();
        }
        let result = Running { group, output }.result().await;
        relayed.map(|()| result)
    }
}
