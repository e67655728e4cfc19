//! Controls the clocks and disk latency of a running process through preloaded libraries.
//! `preload.c` reads a page of shared memory, and libfaketime reads the wall clock's offset from a
//! file.

use std::fs::{File, OpenOptions};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::time::{ClockId, clock_gettime};

use crate::network::{Host, Network};
use crate::process::run;

const SOURCE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/preload.c");
/// The paths at which distributions install libfaketime, by architecture.
const FAKETIME: &[&str] = &[
    "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1",
    "/usr/lib/aarch64-linux-gnu/faketime/libfaketimeMT.so.1",
    "/usr/lib64/faketime/libfaketimeMT.so.1",
];

/// The layout of the shared page, as indexes of 64-bit words.
const DELAY: u64 = 0;
const DELAYED: u64 = 1;
const TURN: u64 = 2;
const RATE: u64 = 3;
const AHEAD: u64 = 6;
const WORDS: u64 = 7;

/// Returns the path of libfaketime. The error says how to install it.
pub fn faketime() -> Result<&'static str, String> {
    let found = FAKETIME.iter().find(|path| Path::new(path).exists()).copied();
    found.ok_or_else(|| "libfaketime is missing; in Debian: libfaketime".to_owned())
}

/// Compiles `preload.c` into `dir`, and returns the library's path.
pub fn compile(dir: &Path) -> Result<PathBuf, String> {
    let library = dir.join("preload.so");
    let mut cc = Command::new("cc");
    cc.args(["-O2", "-shared", "-fPIC", "-o"]).arg(&library).arg(SOURCE).arg("-ldl");
    run(&mut cc).map(|_| library)
}

/// A handle that controls the preloaded libraries of one process.
#[derive(Debug)]
pub struct Preload {
    library: PathBuf,
    page: File,
    page_path: PathBuf,
    wall_path: PathBuf,
    turn: u64,
    rate_ppm: i64,
    /// The true and the faked monotonic time at the last change of rate.
    base: (u64, u64),
}

impl Preload {
    /// Creates the shared page and the wall-clock file for a node.
    pub fn new(library: &Path, dir: &Path, node: &str) -> Result<Self, String> {
        let page_path = dir.join(format!("{node}.page"));
        let fault = |error: std::io::Error| format!("{}: {error}", page_path.display());
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(true);
        let page = options.open(&page_path).map_err(fault)?;
        page.set_len(WORDS * 8).map_err(fault)?;
        let wall_path = dir.join(format!("{node}.wall"));
        let preload = Self {
            library: library.to_owned(),
            page,
            page_path: page_path.clone(),
            wall_path,
            turn: 0,
            rate_ppm: 0,
            base: (0, 0),
        };
        preload.wall(0)?;
        Ok(preload)
    }

    /// Returns a command that runs a program on a host with the library preloaded. With `clocks`,
    /// libfaketime also controls its wall clock.
    pub fn command(&self, host: Host, clocks: bool) -> Command {
        let mut libraries = self.library.display().to_string();
        let mut list = vec![("CHAOS_PAGE", self.page_path.display().to_string())];
        if let (true, Ok(faketime)) = (clocks, faketime()) {
            libraries = format!("{libraries} {faketime}");
            list.extend([
                ("FAKETIME_TIMESTAMP_FILE", self.wall_path.display().to_string()),
                ("FAKETIME_CACHE_DURATION", "1".to_owned()),
                ("FAKETIME_DONT_FAKE_MONOTONIC", "1".to_owned()),
                ("DONT_FAKE_MONOTONIC", "1".to_owned()),
                ("NO_FAKE_STAT", "1".to_owned()),
            ]);
        }
        list.push(("LD_PRELOAD", libraries));
        let mut command = Network::command(host);
        command.arg("env").args(list.iter().map(|(name, value)| format!("{name}={value}")));
        command
    }

    fn put(&self, word: u64, value: u64) -> Result<(), String> {
        let written = self.page.write_all_at(&value.to_ne_bytes(), word * 8);
        written.map_err(|error| format!("{}: {error}", self.page_path.display()))
    }

    /// Delays each disk sync by `delay_ms`.
    pub fn slow(&self, delay_ms: u64) -> Result<(), String> {
        self.put(DELAY, delay_ms)
    }

    fn word(&self, word: u64) -> u64 {
        let mut bytes = [0; 8];
        let read = self.page.read_exact_at(&mut bytes, word * 8);
        read.map_or(0, |()| u64::from_ne_bytes(bytes))
    }

    /// Returns the number of syncs that were delayed so far.
    pub fn slowed(&self) -> u64 {
        self.word(DELAYED)
    }

    /// Returns how far the process's latest reading of the monotonic clock was ahead of the true
    /// clock, in nanoseconds.
    pub fn ahead(&self) -> i64 {
        self.word(AHEAD).cast_signed()
    }

    /// Makes the monotonic clock run fast by `rate_ppm` (slow if negative) from this moment,
    /// without a jump.
    pub fn drift(&mut self, rate_ppm: i64) -> Result<(), String> {
        let time = clock_gettime(ClockId::Boottime);
        let now = u64::try_from(time.tv_sec).unwrap_or(0) * 1_000_000_000
            + u64::try_from(time.tv_nsec).unwrap_or(0);
        let shown = if self.base.0 == 0 {
            now
        } else {
            let since = i128::from(now - self.base.0);
            let more = since + since * i128::from(self.rate_ppm) / 1_000_000;
            self.base.1 + u64::try_from(more).unwrap_or(0)
        };
        (self.base, self.rate_ppm) = ((now, shown), rate_ppm);
        self.put(TURN, self.turn + 1)?;
        for (word, value) in [rate_ppm.cast_unsigned(), now, shown].into_iter().enumerate() {
            self.put(RATE + word as u64, value)?;
        }
        self.turn += 2;
        self.put(TURN, self.turn)
    }

    /// Sets the wall clock's offset. The process picks it up within a second.
    pub fn wall(&self, ahead_ms: i64) -> Result<(), String> {
        let sign = if ahead_ms < 0 { '-' } else { '+' };
        let (seconds, rest) = (ahead_ms.abs() / 1000, ahead_ms.abs() % 1000);
        // Replace the file atomically, because the process may read it at any time.
        let next = self.wall_path.with_extension("next");
        let written = std::fs::write(&next, format!("{sign}{seconds}.{rest:03}\n"));
        written
            .and_then(|()| std::fs::rename(&next, &self.wall_path))
            .map_err(|error| format!("{}: {error}", self.wall_path.display()))
    }
}
