//! One run of `btrfs send`. It outlives its connection, so a large copy goes on where a reset has stopped it.

use std::collections::VecDeque;
use std::io;
use std::path::Path;
use std::process::Stdio;

use tokio::io::{AsyncReadExt as _, AsyncWrite};
use tokio::process::Child;

use super::stream::Changes;
use super::volume::Volume;
use super::wire::{self, Merged, PIECE_BYTES, Reply, Request, Stream, Transfer};

/// The sent bytes that are kept for the next connection. That is more than the buffers of both hosts' sockets hold.
const KEPT_BYTES: u64 = 48 << 20;

#[derive(Debug)]
pub(super) enum Failure {
    /// The transfer can go on over another connection.
    Connection(io::Error),
    /// A path is too long for the stream.
    LongPath,
    /// The difference is larger than all files, as when a hole has replaced data: the stream has that as zeros.
    Inflated,
    /// The other host or `btrfs send` has given up.
    Ended(String),
}

impl std::fmt::Display for Failure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Connection(error) => write!(f, "the connection to the other host broke: {error}"),
            Self::LongPath => f.write_str("a path is longer than 4,096 bytes"),
            Self::Inflated => f.write_str("the changes are larger than all files"),
            Self::Ended(why) => f.write_str(why),
        }
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        Self::Ended(error.to_string())
    }
}

#[derive(Debug)]
pub(super) struct Outgoing {
    pub(super) transfer: Transfer,
    pub(super) changes: Changes,
    /// Absent once it has ended well.
    child: Option<Child>,
    kept: VecDeque<Vec<u8>>,
    /// The place in the stream of the first kept byte, and of the byte after the last.
    kept_from: u64,
    read: u64,
    /// The size from which a stream without a parent would be smaller.
    limit: u64,
}

impl Outgoing {
    pub(super) fn start(volume: &Volume, snapshot: &Path, transfer: Transfer) -> io::Result<Self> {
        let mut command = crate::tool::command("btrfs");
        command.args(["--quiet", "send"]);
        let mut limit = u64::MAX;
        if let Some(parent) = &transfer.parent {
            command.arg("-p").arg(volume.pool.copy(parent));
            limit = volume.backing.room()?.used.saturating_mul(3) / 2 + KEPT_BYTES;
        }
        let child = command.arg(snapshot).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
        let child = child.map_err(|error| {
            io::Error::other(format!("cannot run btrfs: {error}; install btrfs-progs"))
        })?;
        Ok(Self {
            transfer,
            changes: Changes::default(),
            child: Some(child),
            kept: VecDeque::new(),
            kept_from: 0,
            read: 0,
            limit,
        })
    }

    /// Returns whether the stream can go on for a receiver that has `arrived` bytes.
    pub(super) fn reaches(&self, arrived: u64) -> bool {
        (self.kept_from..=self.read).contains(&arrived)
    }

    /// Sends a set to the source, and returns what that has made of it.
    pub(super) async fn send_set(
        &mut self,
        stream: &mut Stream,
        progress: impl Fn(u64),
    ) -> Result<Merged, Failure> {
        let (mut reader, mut writer) = tokio::io::split(stream);
        let reply = wire::receive::<Reply<Merged>>(&mut reader);
        tokio::pin!(reply);
        let whole = async {
            self.send_stream(&mut writer, 0, progress).await?;
            wire::send(&mut writer, &Request::End(Box::default()))
                .await
                .map_err(Failure::Connection)
        };
        let reply = tokio::select! {
            biased;
            early = &mut reply => early,
            sent = whole => {
                sent?;
                reply.await
            }
        };
        reply.map_err(Failure::Connection)?.map_err(Failure::Ended)
    }

    /// Sends the rest of the stream, without its `End`. `progress` gets the bytes so far.
    pub(super) async fn send_stream(
        &mut self,
        writer: &mut (impl AsyncWrite + Unpin + Send),
        arrived: u64,
        progress: impl Fn(u64),
    ) -> Result<(), Failure> {
        let begin = Request::Begin { transfer: self.transfer.clone(), offset: arrived };
        wire::send(writer, &begin).await.map_err(Failure::Connection)?;
        let mut at = self.kept_from;
        for piece in &self.kept {
            let known = usize::try_from(arrived.saturating_sub(at)).unwrap_or(usize::MAX);
            if let Some(rest) = piece.get(known..).filter(|it| !it.is_empty()) {
                wire::send_piece(writer, rest).await.map_err(Failure::Connection)?;
            }
            at += piece.len() as u64;
        }
        while let Some(piece) = self.next_piece().await? {
            wire::send_piece(writer, piece).await.map_err(Failure::Connection)?;
            progress(self.read);
        }
        Ok(())
    }

    /// It loses nothing if its future is dropped.
    async fn next_piece(&mut self) -> Result<Option<&[u8]>, Failure> {
        let Some(child) = &mut self.child else { return Ok(None) };
        let mut piece = Vec::with_capacity(PIECE_BYTES);
        if let Some(output) = &mut child.stdout {
            output.read_buf(&mut piece).await?;
        }
        if piece.is_empty() {
            let status = child.wait().await?;
            if status.success() {
                self.child = None;
                return Ok(None);
            }
            let mut said = String::new();
            if let Some(errors) = &mut child.stderr {
                errors.read_to_string(&mut said).await?;
            }
            // Older kernels report a long path as a lack of memory.
            if ["with -36", "with -12"].iter().any(|it| said.contains(it)) {
                return Err(Failure::LongPath);
            }
            return Err(Failure::Ended(format!("btrfs send failed ({status}): {}", said.trim())));
        }
        piece.shrink_to_fit();
        self.changes.read(&piece);
        if self.changes.has_long_path {
            return Err(Failure::LongPath);
        }
        if self.read > self.limit {
            return Err(Failure::Inflated);
        }
        while self.read - self.kept_from > KEPT_BYTES {
            self.kept_from += self.kept.pop_front().map_or(0, |it| it.len() as u64);
        }
        self.read += piece.len() as u64;
        self.kept.push_back(piece);
        Ok(self.kept.back().map(Vec::as_slice))
    }
}
