//! A new process of a gateway takes its listening sockets over from the one that runs: both have them for a moment, and nobody who
//! connects is turned away. They talk through a socket in the gateway's directory:
//!
//! | new process | running process |
//! |---|---|
//! | its name | how many sockets come, then each |
//! | `ready`: it has routes | accepts nothing more, then `go`; it carries the connections that it has to their end |
//! | accepts connections | |
//!
//! Until `ready` either may end, and the running process goes on as if nothing had been.

use std::fs::File;
use std::io::{self, IoSlice, IoSliceMut, Read as _, Write as _};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, AsRawFd as _, OwnedFd};
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use biplane_kernel::domain::GatewayName;
use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer,
    SendAncillaryMessage, SendFlags, recvmsg, sendmsg,
};
use tokio::net::UnixListener;

use super::limits::{SOCKETS, TAKEOVER_LINE, TAKEOVER_READY, TAKEOVER_WORD};
use super::sockets::Sockets;

/// Its name in the gateway's directory.
const NAME: &str = "takeover.sock";

/// Why no process took over from another.
#[derive(Debug, thiserror::Error)]
pub enum TakeoverFault {
    /// The other one is gone, or silent.
    #[error("the other process does not answer: {0}")]
    Gone(#[from] io::Error),
    /// It does not want to.
    #[error("the running process reports: {0}")]
    Refused(String),
    /// It says something else than it should.
    #[error(
        "the other process says `{0}`, which this one does not understand: is it another version?"
    )]
    Word(String),
}

/// Where the next process of a gateway comes to.
#[derive(Debug)]
pub struct TakeoverDesk {
    listener: UnixListener,
    file: PathBuf,
}

/// The directory, open, and a short path of the socket in it: that of a socket may have 107 bytes, and a directory's may be longer.
fn short(dir: &Path) -> io::Result<(File, PathBuf)> {
    let dir = File::open(dir)?;
    let path = format!("/proc/self/fd/{}/{NAME}", dir.as_raw_fd());
    Ok((dir, path.into()))
}

impl TakeoverDesk {
    /// Opens it, in the place of a former process's. Needs a tokio runtime.
    ///
    /// # Errors
    /// When the directory takes no socket.
    pub fn open(dir: &Path) -> io::Result<Self> {
        std::fs::create_dir_all(dir)?;
        let file = dir.join(NAME);
        match std::fs::remove_file(&file) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let (_dir, path) = short(dir)?;
        let listener = UnixListener::bind(path)?;
        std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o600))?;
        Ok(Self { listener, file })
    }

    /// The next process that asks. Cancel-safe.
    pub async fn next(&self) -> io::Result<UnixStream> {
        let (stream, _) = self.listener.accept().await?;
        let stream = stream.into_std()?;
        stream.set_nonblocking(false)?;
        Ok(stream)
    }

    /// Nobody runs here any more.
    pub fn close(self) {
        // A file that is left behind is replaced by the next process.
        let _ = std::fs::remove_file(&self.file);
    }
}

/// A process that has the sockets, and is ready to carry connections.
#[derive(Debug)]
pub struct Successor {
    stream: UnixStream,
    /// Its process.
    pub pid: u32,
}

impl Successor {
    /// Tells it that this process accepts nothing more.
    ///
    /// # Errors
    /// When it is gone.
    pub fn go(mut self) -> Result<(), TakeoverFault> {
        Ok(self.stream.write_all(b"go\n")?)
    }
}

/// Gives the sockets to a process that asked. Blocks until that is ready.
///
/// # Errors
/// When it is not: then this process goes on.
pub fn hand_over(
    mut stream: UnixStream,
    gateway: &GatewayName,
    sockets: &[impl AsFd],
) -> Result<Successor, TakeoverFault> {
    patient(&stream, TAKEOVER_WORD)?;
    let hello = line(&mut stream)?;
    let Some((name, pid)) = hello.strip_prefix("takeover 1 ").and_then(|told| told.split_once(' '))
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
    patient(&stream, TAKEOVER_READY)?;
    match line(&mut stream)?.as_str() {
        "ready" => Ok(Successor { stream, pid }),
        other => Err(TakeoverFault::Word(other.to_owned())),
    }
}

/// How many sockets a process offers.
fn offered(answer: &str) -> Option<usize> {
    let count = answer.strip_prefix("sockets ")?.parse().ok()?;
    (count <= SOCKETS).then_some(count)
}

/// The process that runs, which has given its sockets.
#[derive(Debug)]
pub struct Predecessor {
    stream: UnixStream,
}

impl Predecessor {
    /// Asks whoever runs on this directory; nothing where nobody does. Blocks for a moment.
    ///
    /// # Errors
    /// When somebody runs and does not give its sockets.
    pub fn ask(
        dir: &Path,
        gateway: &GatewayName,
    ) -> Result<Option<(Self, Sockets)>, TakeoverFault> {
        let connected = short(dir).and_then(|(_dir, path)| UnixStream::connect(path));
        let mut stream = match connected {
            Err(error)
                if [io::ErrorKind::NotFound, io::ErrorKind::ConnectionRefused]
                    .contains(&error.kind()) =>
            {
                return Ok(None);
            }
            connected => connected?,
        };
        patient(&stream, TAKEOVER_WORD)?;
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

    /// Says that this process can carry connections. Returns when the other one accepts no more.
    ///
    /// # Errors
    /// When it does not say so: it may go on.
    pub fn ready(mut self) -> Result<(), TakeoverFault> {
        self.stream.write_all(b"ready\n")?;
        match line(&mut self.stream)?.as_str() {
            "go" => Ok(()),
            other => Err(TakeoverFault::Word(other.to_owned())),
        }
    }
}

fn patient(stream: &UnixStream, patience: Duration) -> io::Result<()> {
    stream.set_read_timeout(Some(patience))?;
    stream.set_write_timeout(Some(patience))
}

/// One line, and not a byte more: sockets come with the bytes that follow.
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

    /// A directory whose name is longer than that of a socket may be.
    fn long() -> (tempfile::TempDir, PathBuf) {
        let temp = tempfile::tempdir().expect("a directory");
        let dir = temp.path().join("d".repeat(200));
        (temp, dir)
    }

    #[tokio::test]
    async fn sockets_go_to_the_next_process_and_it_begins_when_the_former_one_has_stopped() {
        let (_temp, dir) = long();
        assert!(Predecessor::ask(&dir, &name("g1")).expect("nobody is no fault").is_none());
        let desk = TakeoverDesk::open(&dir).expect("a socket");
        let socket = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = socket.local_addr().expect("an address");
        let next = tokio::task::spawn_blocking(move || {
            let (former, sockets) =
                Predecessor::ask(&dir, &name("g1")).expect("it answers").expect("it runs");
            assert_eq!(sockets.left(), [address]);
            former.ready().expect("it lets go");
            sockets
        });
        let stream = desk.next().await.expect("somebody asks");
        let former = tokio::task::spawn_blocking(move || {
            let successor = hand_over(stream, &name("g1"), &[socket]).expect("it is ready");
            assert_eq!(successor.pid, std::process::id());
            successor.go().expect("it hears");
        });
        former.await.expect("no panic");
        let sockets = next.await.expect("no panic");
        std::net::TcpStream::connect(address).expect("the port is open all the time");
        drop(sockets);
        desk.close();
    }

    #[tokio::test]
    async fn another_gateway_gets_nothing() {
        let (_temp, dir) = long();
        let desk = TakeoverDesk::open(&dir).expect("a socket");
        let ask = tokio::task::spawn_blocking(move || Predecessor::ask(&dir, &name("g2")));
        let stream = desk.next().await.expect("somebody asks");
        let none: [TcpListener; 0] = [];
        assert!(hand_over(stream, &name("g1"), &none).is_err());
        let why = ask.await.expect("no panic").expect_err("it is refused").to_string();
        assert!(why.contains("gateway `g1`"), "{why}");
    }

    #[test]
    fn a_line_of_the_limit_is_read_and_a_longer_one_is_not() {
        let said = |length: usize| {
            let (mut one, mut other) = UnixStream::pair().expect("a pair");
            one.write_all(&vec![b'x'; length]).expect("room");
            one.write_all(b"\n").expect("room");
            line(&mut other).map(|line| line.len())
        };
        assert_eq!(said(TAKEOVER_LINE).expect("it ends"), TAKEOVER_LINE);
        assert!(said(TAKEOVER_LINE + 1).is_err());
    }

    #[test]
    fn so_many_sockets_are_handed_over_and_an_offer_of_more_is_refused() {
        assert_eq!(offered(&format!("sockets {SOCKETS}")), Some(SOCKETS));
        assert_eq!(offered(&format!("sockets {}", SOCKETS + 1)), None);
        assert_eq!(offered("sockets -1"), None);
    }
}
