//! Helper programs that are subcommands of the suite's binary: a store that logs the writes it
//! receives, a writer, a health-check responder and a clock probe.

use std::fs::OpenOptions;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::path::Path;
use std::process::ExitCode;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{sleep, spawn};
use std::time::{Duration, Instant};

use rustix::time::{ClockId, clock_gettime};

use super::http;

/// Pause between two writes.
const PACE: Duration = Duration::from_millis(2);

/// Runs the helper program that `words` names, or returns `None` if there is none. The servers and
/// the writer run until they are killed.
pub(crate) fn play(words: &[&str]) -> Option<ExitCode> {
    match words {
        ["store", address, file, mode] => store(address.parse().ok()?, file, *mode == "refuses"),
        ["write", plane, epoch, store] => write(plane, epoch, store.parse().ok()?),
        ["write-http", how, name, gateway] => http::write(how, name, gateway.parse().ok()?),
        ["answers", address] => answers(address.parse().ok()?),
        ["clock", millis] => clock(Duration::from_millis(millis.parse().ok()?)),
        ["nft", dir, args @ ..] => return Some(super::nft::play(Path::new(dir), args)),
        _ => return None,
    }
    Some(ExitCode::SUCCESS)
}

/// Returns the monotonic clock in nanoseconds. All processes of this machine share it.
pub(crate) fn now() -> u64 {
    let time = clock_gettime(ClockId::Monotonic);
    u64::try_from(time.tv_sec).unwrap_or(0) * 1_000_000_000
        + u64::try_from(time.tv_nsec).unwrap_or(0)
}

/// A store's log of writes. With `refuses`, the store rejects writes with an older epoch than the
/// newest that it has received.
struct WriteLog {
    file: std::fs::File,
    newest: u64,
    refuses: bool,
}

impl WriteLog {
    /// Appends a line with the time, the protocol, `plane epoch seq`, the size, and whether the
    /// write was accepted.
    fn take(&mut self, how: &str, line: &str) {
        let epoch = line.split(' ').nth(1).and_then(super::judge::counter).unwrap_or(0);
        let taken = !self.refuses || epoch >= self.newest;
        self.newest = self.newest.max(epoch);
        let written = format!("{} {how} {line} {} {}\n", now(), line.len() + 1, u8::from(taken));
        self.file.write_all(written.as_bytes()).expect("a disk");
    }
}

fn store(address: SocketAddr, file: &str, refuses: bool) {
    let file = OpenOptions::new().create(true).append(true).open(file).expect("a directory");
    let ledger = Arc::new(Mutex::new(WriteLog { file, newest: 0, refuses }));
    let datagrams = UdpSocket::bind(address).expect("a free port");
    let for_datagrams = Arc::clone(&ledger);
    spawn(move || {
        let mut bytes = [0; 256];
        while let Ok((length, _)) = datagrams.recv_from(&mut bytes) {
            let text = String::from_utf8_lossy(&bytes[..length]).trim().to_owned();
            for_datagrams.lock().unwrap_or_else(PoisonError::into_inner).take("udp", &text);
        }
    });
    for stream in TcpListener::bind(address).expect("a free port").incoming().flatten() {
        let ledger = Arc::clone(&ledger);
        spawn(move || {
            let take = |how: &str, line: &str| {
                ledger.lock().unwrap_or_else(PoisonError::into_inner).take(how, line);
            };
            // A request begins with its method, and a plain write with a name in lower case.
            let mut first = [0];
            if stream.peek(&mut first).is_ok() && first[0].is_ascii_uppercase() {
                let _ = http::serve(&stream, take);
                return;
            }
            for line in BufReader::new(stream).lines() {
                let Ok(line) = line else { return };
                take("tcp", &line);
            }
        });
    }
}

/// Sends each write over both TCP and UDP. Uses one TCP connection until it fails.
fn write(plane: &str, epoch: &str, store: SocketAddr) {
    let datagrams = UdpSocket::bind("0.0.0.0:0").expect("a free port");
    let (mut stream, mut seq) = (None::<TcpStream>, 0_u64);
    loop {
        seq += 1;
        let line = format!("{plane} {epoch} {seq}\n");
        // The send fails if the host's packet filter drops the datagram.
        let _ = datagrams.send_to(line.as_bytes(), store);
        if stream.is_none() {
            stream = TcpStream::connect_timeout(&store, Duration::from_millis(300)).ok();
            if let Some(stream) = &stream {
                let _ = stream.set_nodelay(true);
                let _ = stream.set_write_timeout(Some(Duration::from_millis(300)));
            }
        }
        if stream.as_mut().is_some_and(|stream| stream.write_all(line.as_bytes()).is_err()) {
            stream = None;
        }
        sleep(PACE);
    }
}

fn answers(address: SocketAddr) {
    for stream in TcpListener::bind(address).expect("a free port").incoming().flatten() {
        let _ = stream.shutdown(Shutdown::Both);
    }
}

/// Sleeps for `span`, then prints how far `CLOCK_BOOTTIME` (read through libc) advanced, the true
/// elapsed time, and the wall clock, all in nanoseconds. The first two differ if a preloaded
/// library makes `CLOCK_BOOTTIME` drift; it leaves the clock behind `Instant` alone.
fn clock(span: Duration) {
    let nanos = |id| {
        let time = clock_gettime(id);
        i128::from(time.tv_sec) * 1_000_000_000 + i128::from(time.tv_nsec)
    };
    let (began, boot) = (Instant::now(), nanos(ClockId::Boottime));
    sleep(span);
    let (went, true_time) = (nanos(ClockId::Boottime) - boot, began.elapsed().as_nanos());
    println!("{went} {true_time} {}", nanos(ClockId::Realtime));
}
