//! Reads the final position of a killed or crashed primary from its binary log.
//!
//! A commit is in that log before it is acknowledged. Only the headers of events are read, because
//! `mysqlbinlog` would decode every row of a log of 1 GiB while the database is down.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, Read};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use serde::{Deserialize, Serialize};
use tokio::task::JoinHandle;

use super::gtid::GtidSet;

/// The start of a binary log that is not encrypted.
const MAGIC: [u8; 4] = *b"\xfebin";
/// The size of an event's header.
const HEADER_BYTES: u32 = 19;
/// The most that is read of the list of logs, or of a set of GTIDs.
const LIST_BYTES: u64 = 16 << 20;

/// The types of the events that matter here.
mod event {
    pub(super) const STOP: u8 = 3;
    pub(super) const ROTATE: u8 = 4;
    pub(super) const GTID: u8 = 33;
    pub(super) const PREVIOUS_GTIDS: u8 = 35;
    pub(super) const TAGGED_GTID: u8 = 42;
}

/// The binary log, as the running server described it. Paths are absolute, or relative to the data
/// directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Binlog {
    /// The server's UUID.
    pub(super) uuid: String,
    /// The file that lists the logs.
    pub(super) index: PathBuf,
    /// The path of a log without its number.
    pub(super) base: PathBuf,
    /// It includes the transactions that no log mentions, such as those from a clone.
    pub(super) purged: GtidSet,
}

/// Counts transactions in the background, and keeps the result while the log stays the same.
#[derive(Debug, Default)]
pub(super) struct Counter(Option<(Version, Count)>);

/// Changes when the server runs again, because each start adds a log to the index.
type Version = (Binlog, u64, SystemTime);

#[derive(Debug)]
enum Count {
    Running(JoinHandle<io::Result<u64>>),
    Done(Result<u64, String>),
}

impl Counter {
    /// Returns the number of transactions of a server that does not run. If the future is dropped,
    /// the count goes on for the next call.
    pub(super) async fn count(&mut self, binlog: &Binlog, data_dir: &Path) -> Result<u64, String> {
        let index = tokio::fs::metadata(data_dir.join(&binlog.index)).await;
        let version = index.and_then(|it| Ok((binlog.clone(), it.len(), it.modified()?)));
        let version = version.map_err(|error| error.to_string())?;
        self.0.take_if(|(known, _)| *known != version);
        let (_, count) = self.0.get_or_insert_with(|| {
            let (binlog, data_dir) = (binlog.clone(), data_dir.to_owned());
            (version, Count::Running(tokio::task::spawn_blocking(move || binlog.count(&data_dir))))
        });
        let result = match count {
            Count::Done(result) => result.clone(),
            Count::Running(task) => {
                let result = task.await.unwrap_or_else(|error| Err(error.into()));
                result.map_err(|error| error.to_string())
            }
        };
        *count = Count::Done(result.clone());
        result
    }
}

impl Binlog {
    fn count(&self, data_dir: &Path) -> io::Result<u64> {
        let index = open(&data_dir.join(&self.index))?;
        if index.metadata()?.len() > LIST_BYTES {
            return Err(io::Error::other("its index is too long"));
        }
        let lines: Vec<_> = BufReader::new(index).lines().collect::<Result<_, _>>()?;
        for name in lines.iter().rev().filter_map(|line| Path::new(line).file_name()) {
            let log = open(&data_dir.join(&self.base).with_file_name(name))?;
            // A server that was killed while it started leaves a log without any GTIDs.
            if let Some((previous, added)) = scan(log)? {
                return Ok(previous.union(&self.purged).count().saturating_add(added));
            }
        }
        Err(damaged())
    }
}

/// Opens a regular file. Opening a pipe could block for ever.
fn open(path: &Path) -> io::Result<File> {
    if fs::metadata(path)?.is_file() { File::open(path) } else { Err(damaged()) }
}

fn damaged() -> io::Error {
    io::Error::other("it is damaged, or has an unknown format")
}

/// Returns the transactions before a log, and the number of those in it. In doubt, a transaction
/// counts: a position that is too high only prevents a promotion.
fn scan(log: File) -> io::Result<Option<(GtidSet, u64)>> {
    let length = log.metadata()?.len();
    let mut log = BufReader::with_capacity(1 << 16, log);
    if bytes(&mut log)? != MAGIC {
        return Err(io::Error::other("it is encrypted or damaged"));
    }
    let (mut previous, mut added, mut offset) = (None, 0_u64, MAGIC.len() as u64);
    while offset + u64::from(HEADER_BYTES) <= length {
        let (_time, [kind], _server) =
            (bytes::<4>(&mut log)?, bytes(&mut log)?, bytes::<4>(&mut log)?);
        let size = u32::from_le_bytes(bytes(&mut log)?);
        let (end, _flags) = (u32::from_le_bytes(bytes(&mut log)?), bytes::<2>(&mut log)?);
        let body = size.checked_sub(HEADER_BYTES).ok_or_else(damaged)?;
        offset += u64::from(size);
        if u64::from(end) != offset % (1 << 32) {
            return Err(damaged());
        }
        match kind {
            event::STOP | event::ROTATE | event::GTID | event::TAGGED_GTID if offset > length => {}
            // The log ends within a transaction, as on a full disk. Recovery rolls it back.
            _ if offset > length => added = added.saturating_sub(1),
            event::GTID | event::TAGGED_GTID => added += 1,
            event::PREVIOUS_GTIDS if u64::from(body) <= LIST_BYTES => {
                let mut encoded = Vec::new();
                log.by_ref().take(body.into()).read_to_end(&mut encoded)?;
                previous = Some(decode_set(&encoded)?);
                continue;
            }
            _ => {}
        }
        log.seek_relative(body.into())?;
    }
    if previous.is_none() && added > 0 {
        return Err(damaged());
    }
    Ok(previous.map(|previous| (previous, added)))
}

/// Decodes the body of a `Previous_gtids` event. Its eighth byte names the format: MySQL 8.3 added
/// one with tags.
fn decode_set(mut body: &[u8]) -> io::Result<GtidSet> {
    let body = &mut body;
    let number = |body: &mut &[u8]| bytes(body).map(u64::from_le_bytes);
    let head = number(body)?;
    let (origins, has_tags) = match head >> 56 {
        0 => (head, false),
        1 => (head << 8 >> 16, true),
        _ => return Err(damaged()),
    };
    let mut parts = Vec::new();
    for _ in 0..origins {
        let hex = format!("{:032x}", u128::from_be_bytes(bytes(body)?));
        let groups = [0..8, 8..12, 12..16, 16..20, 20..32].map(|it| hex.get(it).unwrap_or(""));
        let mut fields = vec![groups.join("-")];
        if has_tags && let twice_the_length @ 1.. = u8::from_le_bytes(bytes(body)?) {
            fields.push(io::read_to_string(body.take(u64::from(twice_the_length / 2)))?);
        }
        for _ in 0..number(body)? {
            let (first, after_last) = (number(body)?, number(body)?);
            fields.push(format!("{first}-{}", after_last.saturating_sub(1)));
        }
        parts.push(fields.join(":"));
    }
    parts.join(",").parse().map_err(|_| damaged())
}

fn bytes<const N: usize>(reader: &mut impl Read) -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    reader.read_exact(&mut bytes)?;
    Ok(bytes)
}
