//! Hands the listening sockets from a running gateway process to a new one. Both hold them for a
//! moment, so no client is refused. The processes talk over a Unix socket in the gateway's data
//! directory:
//!
//! | new process | running process |
//! |---|---|
//! | sends its name | sends the number of sockets, then each socket |
//! | sends `ready` once it has routes | stops accepting, sends `go`, and drains its connections |
//! | accepts connections | |
//!
//! Until `ready`, either side may give up, and the running process continues unaffected.

use std::fs::File;
use std::io::{self, IoSlice, IoSliceMut, Read as _, Write as _};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, AsRawFd as _, OwnedFd};
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use biplane_model::GatewayName;
use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer,
    SendAncillaryMessage, SendFlags, recvmsg, sendmsg,
};
use tokio::net::UnixListener;

use super::limits::{SOCKETS, TAKEOVER_LINE, TAKEOVER_MESSAGE_TIMEOUT, TAKEOVER_READY};
use super::sockets::Sockets;

/// The socket's name in the gateway's data directory.
const NAME: &str = "takeover.sock";

/// The reason why a takeover failed.
#[derive(Debug, thiserror::Error)]
pub enum TakeoverFault {
    /// The other process is gone or does not respond.
    #[error("the other process does not answer: {0}")]
    Gone(#[from] io::Error),
    /// The running process refused.
    #[error("the running process reports: {0}")]
    Refused(String),
    /// The other process sent an unexpected message.
    #[error(
        "the other process says `{0}`, which this one does not understand: is it another version?"
    )]
    Word(String),
}

/// The Unix socket on which a running gateway waits for its successor.
#[derive(Debug)]
pub struct TakeoverListener {
    listener: UnixListener,
    file: PathBuf,
}

/// Opens `dir` and returns it with a short path to the socket in it. A socket path is limited to
/// 107 bytes, which the directory's path may exceed.
fn short_socket_path(dir: &Path) -> io::Result<(File, PathBuf)> {
    let dir = File::open(dir)?;
    let path = format!("/proc/self/fd/{}/{NAME}", dir.as_raw_fd());
    Ok((dir, path.into()))
}

impl TakeoverListener {
    /// Binds the socket, replacing that of a previous process. Must be called within a tokio
    /// runtime.
    ///
    /// # Errors
    /// Fails if the socket cannot be created in `dir`.
    pub fn open(dir: &Path) -> io::Result<Self> {
        std::fs::create_dir_all(dir)?;
        let file = dir.join(NAME);
        match std::fs::remove_file(&file) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let (_dir, path) = short_socket_path(dir)?;
        let listener = UnixListener::bind(path)?;
        std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o600))?;
        Ok(Self { listener, file })
    }

    /// Waits for the next takeover request. Cancel-safe.
    pub async fn next(&self) -> io::Result<UnixStream> {
        let (stream, _) = self.listener.accept().await?;
        let stream = stream.into_std()?;
        stream.set_nonblocking(false)?;
        Ok(stream)
    }

    /// Closes the socket and removes its file.
    pub fn close(self) {
        // The next process replaces a file that is left behind.
        let _ = std::fs::remove_file(&self.file);
    }
}

/// A new process that has the sockets and is ready to serve connections.
#[derive(Debug)]
pub struct Successor {
    stream: UnixStream,
    /// The successor's process id.
    pub pid: u32,
}

impl Successor {
    /// Notifies the successor that this process has stopped accepting.
    ///
    /// # Errors
    /// Fails if the successor is gone.
    pub fn go(mut self) -> Result<(), TakeoverFault> {
        Ok(self.stream.write_all(b"go\n")?)
    }
}

/// Sends the sockets to a process that requested them, and blocks until it is ready.
///
/// # Errors
/// Fails if the request is invalid or the process does not become ready. This process must then
/// keep running.
pub fn hand_over(
    mut stream: UnixStream,
    gateway: &GatewayName,
    sockets: &[impl AsFd],
) -> Result<Successor, TakeoverFault> {
    set_timeouts(&stream, TAKEOVER_MESSAGE_TIMEOUT)?;
    let hello = line(&mut stream)?;
    let Some((name, pid)) = hello.strip_prefix("takeover 1 ").and_then(|rest| rest.split_once(' '))
    else {
        stream.write_all(b"no: this process speaks version 1 of this\n")?;
        return Err(TakeoverFault::Word(hello));
    };
    let Ok(pid) = pid.parse() else { return Err(TakeoverFault::Word(hello)) };
    if name != gateway.as_str() {
        let why =
            format!("this directory belongs to gateway `{gateway}`: give each its own `data_dir`");
        writeln!(stream, "no: {why}")?;
        return Err(TakeoverFault::Refused(why));
    }
    let sockets = &sockets[..sockets.len().min(SOCKETS)];
    writeln!(stream, "sockets {}", sockets.len())?;
    for socket in sockets {
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut control = SendAncillaryBuffer::new(&mut space);
        let fds = [socket.as_fd()];
        control.push(SendAncillaryMessage::ScmRights(&fds));
        sendmsg(&stream, &[IoSlice::new(b".")], &mut control, SendFlags::NOSIGNAL)
            .map_err(io::Error::from)?;
    }
    set_timeouts(&stream, TAKEOVER_READY)?;
    match line(&mut stream)?.as_str() {
        "ready" => Ok(Successor { stream, pid }),
        other => Err(TakeoverFault::Word(other.to_owned())),
    }
}

/// Parses the number of offered sockets. Returns `None` if the line is malformed or the number
/// exceeds the limit.
fn offered(answer: &str) -> Option<usize> {
    let count = answer.strip_prefix("sockets ")?.parse().ok()?;
    (count <= SOCKETS).then_some(count)
}

/// The running process, after it has sent its sockets.
#[derive(Debug)]
pub struct Predecessor {
    stream: UnixStream,
}

impl Predecessor {
    /// Requests the sockets from the gateway that runs on `dir`, or returns `None` if none does.
    /// Blocks briefly.
    ///
    /// # Errors
    /// Fails if a gateway runs but does not send its sockets.
    pub fn ask(
        dir: &Path,
        gateway: &GatewayName,
    ) -> Result<Option<(Self, Sockets)>, TakeoverFault> {
        let connected = short_socket_path(dir).and_then(|(_dir, path)| UnixStream::connect(path));
        let mut stream = match connected {
            Err(error)
                if [io::ErrorKind::NotFound, io::ErrorKind::ConnectionRefused]
                    .contains(&error.kind()) =>
            {
                return Ok(None);
            }
            connected => connected?,
        };
        set_timeouts(&stream, TAKEOVER_MESSAGE_TIMEOUT)?;
        writeln!(stream, "takeover 1 {gateway} {}", std::process::id())?;
        let answer = line(&mut stream)?;
        if let Some(why) = answer.strip_prefix("no: ") {
            return Err(TakeoverFault::Refused(why.to_owned()));
        }
        let Some(count) = offered(&answer) else { return Err(TakeoverFault::Word(answer)) };
        let sockets = (0..count).map(|_| Ok((String::new(), receive(&stream)?.into())));
        let sockets = Sockets::new(sockets.collect::<io::Result<_>>()?);
        Ok(Some((Self { stream }, sockets)))
    }

    /// Signals that this process can serve connections, and blocks until the predecessor has
    /// stopped accepting.
    ///
    /// # Errors
    /// Fails if the predecessor does not confirm. It may then still be accepting.
    pub fn ready(mut self) -> Result<(), TakeoverFault> {
        self.stream.write_all(b"ready\n")?;
        match line(&mut self.stream)?.as_str() {
            "go" => Ok(()),
            other => Err(TakeoverFault::Word(other.to_owned())),
        }
    }
}

fn set_timeouts(stream: &UnixStream, time_limit: Duration) -> io::Result<()> {
    stream.set_read_timeout(Some(time_limit))?;
    stream.set_write_timeout(Some(time_limit))
}

/// Reads exactly one line, without buffering: the following bytes carry the sockets.
fn line(stream: &mut UnixStream) -> io::Result<String> {
    let mut text = Vec::new();
    loop {
        let mut byte = [0];
        stream.read_exact(&mut byte)?;
        if byte == *b"\n" {
            return Ok(String::from_utf8_lossy(&text).into_owned());
        }
        if text.len() >= TAKEOVER_LINE {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "its line does not end"));
        }
        text.extend(byte);
    }
}

fn receive(stream: &UnixStream) -> io::Result<OwnedFd> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    let mut byte = [0];
    recvmsg(stream, &mut [IoSliceMut::new(&mut byte)], &mut control, RecvFlags::CMSG_CLOEXEC)?;
    let mut sockets = control.drain().filter_map(|message| match message {
        RecvAncillaryMessage::ScmRights(mut sockets) => sockets.next(),
        _ => None,
    });
    sockets.next().ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "no socket came"))
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    fn name(text: &str) -> GatewayName {
        GatewayName::new(text).expect("a good name")
    }

    /// Returns a directory whose path is too long for a socket address.
    fn long() -> (tempfile::TempDir, PathBuf) {
        let temp = tempfile::tempdir().expect("a directory");
        let dir = temp.path().join("d".repeat(200));
        (temp, dir)
    }

    #[tokio::test]
    async fn sockets_are_handed_over_without_closing_port() {
        let (_temp, dir) = long();
        assert!(Predecessor::ask(&dir, &name("g1")).expect("nobody is no fault").is_none());
        let listener = TakeoverListener::open(&dir).expect("a socket");
        let socket = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = socket.local_addr().expect("an address");
        let next = tokio::task::spawn_blocking(move || {
            let (former, sockets) =
                Predecessor::ask(&dir, &name("g1")).expect("it answers").expect("it runs");
            assert_eq!(sockets.left(), [address]);
            former.ready().expect("it lets go");
            sockets
        });
        let stream = listener.next().await.expect("somebody asks");
        let former = tokio::task::spawn_blocking(move || {
            let successor = hand_over(stream, &name("g1"), &[socket]).expect("it is ready");
            assert_eq!(successor.pid, std::process::id());
            successor.go().expect("it hears");
        });
        former.await.expect("no panic");
        let sockets = next.await.expect("no panic");
        std::net::TcpStream::connect(address).expect("the port is open all the time");
        drop(sockets);
        listener.close();
    }

    #[tokio::test]
    async fn takeover_by_differently_named_gateway_is_refused() {
        let (_temp, dir) = long();
        let listener = TakeoverListener::open(&dir).expect("a socket");
        let ask = tokio::task::spawn_blocking(move || Predecessor::ask(&dir, &name("g2")));
        let stream = listener.next().await.expect("somebody asks");
        let none: [TcpListener; 0] = [];
        assert!(hand_over(stream, &name("g1"), &none).is_err());
        let why = ask.await.expect("no panic").expect_err("it is refused").to_string();
        assert!(why.contains("gateway `g1`"), "{why}");
    }

    #[test]
    fn takeover_line_over_size_limit_is_refused() {
        let output = |length: usize| {
            let (mut one, mut other) = UnixStream::pair().expect("a pair");
            one.write_all(&vec![b'x'; length]).expect("room");
            one.write_all(b"\n").expect("room");
            line(&mut other).map(|line| line.len())
        };
        assert_eq!(output(TAKEOVER_LINE).expect("it ends"), TAKEOVER_LINE);
        assert!(output(TAKEOVER_LINE + 1).is_err());
    }

    #[test]
    fn offer_of_too_many_sockets_is_refused() {
        assert_eq!(offered(&format!("sockets {SOCKETS}")), Some(SOCKETS));
        assert_eq!(offered(&format!("sockets {}", SOCKETS + 1)), None);
        assert_eq!(offered("sockets -1"), None);
    }
}
