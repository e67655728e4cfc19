//! Moves the bytes of one direction of a TCP connection.
//!
//! Each thread has one buffer. A connection holds memory of its own only while its receiver is slower than its sender. Bulk data goes
//! through a pipe instead, unless a lease guards the connection.

use std::cell::RefCell;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use rustix::net::{SendFlags, Shutdown, send, shutdown};
use tokio::io::{AsyncRead as _, Interest, ReadBuf};
use tokio::net::TcpStream;

use super::limits;
use super::pipes::{Pipe, Pipes};

thread_local! {
    static BUFFER: RefCell<Vec<u8>> = RefCell::new(vec![0; limits::COPY_BYTES]);
}

/// Why a direction ended early.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stopped {
    /// The socket that it reads from failed.
    Sender,
    /// The socket that it writes to failed.
    Receiver,
    /// The lease has ended.
    Expired,
}

/// How bytes may be passed on.
#[derive(Clone, Copy)]
pub(super) enum Passing<'a> {
    /// Freely, and through these pipes.
    Free(&'a Pipes),
    /// Only if this returns true, which is asked before each write.
    Guarded(&'a (dyn Fn() -> bool + Sync)),
}

/// Bytes that were read and are not yet written.
enum Held<'a> {
    Nothing,
    Bytes(Vec<u8>),
    Pipe(Pipe<'a>),
}

/// One direction.
pub(super) struct Relay<'a> {
    passing: Passing<'a>,
    held: Held<'a>,
    /// How the sender has ended. It counts after the held bytes are written.
    end: Option<Result<(), Stopped>>,
    finished: bool,
    /// Whether the receiver was told of the end.
    told: bool,
    /// Small reads that may still come before it stops splicing; 0 while it copies.
    splicing: u8,
}

impl<'a> Relay<'a> {
    pub(super) const fn new(passing: Passing<'a>) -> Self {
        Self { passing, held: Held::Nothing, end: None, finished: false, told: false, splicing: 0 }
    }

    /// Moves bytes until the sender has closed its side. `seen` gets the bytes that
    /// are copied; the first ones always are.
    pub(super) fn poll(
        &mut self,
        context: &mut Context<'_>,
        (from, to): (&mut TcpStream, &TcpStream),
        seen: &mut dyn FnMut(&[u8]),
    ) -> Poll<Result<(), Stopped>> {
        while !self.finished {
            ready!(self.poll_held(context, to))?;
            if let Some(end) = self.end {
                end?;
                self.allowed()?;
                self.finished = true;
                break;
            }
            if self.splicing > 0 {
                ready!(from.poll_read_ready(context)).map_err(|_| Stopped::Sender)?;
            }
            if !self.splice(from)? {
                ready!(BUFFER.with_borrow_mut(|buffer| self.copy(
                    context,
                    (from, to),
                    buffer,
                    seen
                )))?;
            }
        }
        Poll::Ready(Ok(()))
    }

    /// Once it has finished, closes that side of the receiver. If the other direction has finished too, closing the socket is enough.
    pub(super) fn pass_on_end(&mut self, to: &TcpStream) {
        if self.finished && !std::mem::replace(&mut self.told, true) {
            // It fails only if the receiver has gone, which the other direction reports.
            let _ = shutdown(to, Shutdown::Write);
        }
    }

    fn allowed(&self) -> Result<(), Stopped> {
        match self.passing {
            Passing::Guarded(allows) if !allows() => Err(Stopped::Expired),
            Passing::Guarded(_) | Passing::Free(_) => Ok(()),
        }
    }

    /// Fills a pipe, and says whether that brought bytes. If not, a read has to tell why: splice(2) also stops at urgent data.
    fn splice(&mut self, from: &TcpStream) -> Result<bool, Stopped> {
        let (Passing::Free(pipes), 1..) = (self.passing, self.splicing) else { return Ok(false) };
        let Some(mut pipe) = pipes.take() else { return Ok(false) };
        match pipe.fill(from) {
            Err(error) if error.kind() != io::ErrorKind::WouldBlock => Err(Stopped::Sender),
            _ if pipe.bytes() == 0 => Ok(false),
            _ => {
                self.note(pipe.bytes());
                self.held = Held::Pipe(pipe);
                Ok(true)
            }
        }
    }

    fn note(&mut self, bytes: usize) {
        let bulk = bytes >= limits::COPY_BYTES;
        self.splicing = if bulk { SMALL_READS } else { self.splicing.saturating_sub(1) };
    }

    /// Reads into the thread's buffer, writes what the receiver takes at once, and holds the rest.
    fn copy(
        &mut self,
        context: &mut Context<'_>,
        (from, to): (&mut TcpStream, &TcpStream),
        buffer: &mut [u8],
        seen: &mut dyn FnMut(&[u8]),
    ) -> Poll<Result<(), Stopped>> {
        let mut buffer = ReadBuf::new(buffer);
        // After a short read, the next one makes a system call only if the sender has closed.
        while self.end.is_none() && buffer.remaining() > 0 {
            let before = buffer.remaining();
            match Pin::new(&mut *from).poll_read(context, &mut buffer) {
                Poll::Pending if buffer.filled().is_empty() => return Poll::Pending,
                Poll::Pending => break,
                Poll::Ready(Err(_)) => self.end = Some(Err(Stopped::Sender)),
                Poll::Ready(Ok(())) if buffer.remaining() == before => self.end = Some(Ok(())),
                Poll::Ready(Ok(())) => {}
            }
        }
        let bytes = buffer.filled();
        if !bytes.is_empty() {
            seen(bytes);
            self.note(bytes.len());
            let rest = &bytes[self.send(to, bytes)?..];
            if !rest.is_empty() {
                self.held = Held::Bytes(rest.to_vec());
            }
        }
        Poll::Ready(Ok(()))
    }

    /// Writes without waiting, and says how many bytes the socket took.
    fn send(&self, to: &TcpStream, bytes: &[u8]) -> Result<usize, Stopped> {
        self.allowed()?;
        // The last bytes and the FIN leave in one packet.
        let more = if self.end == Some(Ok(())) { SendFlags::MORE } else { SendFlags::empty() };
        match to.try_io(Interest::WRITABLE, || Ok(send(to, bytes, more | SendFlags::NOSIGNAL)?)) {
            Ok(sent) => Ok(sent),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(0),
            Err(_) => Err(Stopped::Receiver),
        }
    }

    /// Writes what is held.
    fn poll_held(
        &mut self,
        context: &mut Context<'_>,
        to: &TcpStream,
    ) -> Poll<Result<(), Stopped>> {
        while !matches!(self.held, Held::Nothing) {
            ready!(to.poll_write_ready(context)).map_err(|_| Stopped::Receiver)?;
            match std::mem::replace(&mut self.held, Held::Nothing) {
                Held::Bytes(mut bytes) => {
                    bytes.drain(..self.send(to, &bytes)?);
                    if !bytes.is_empty() {
                        self.held = Held::Bytes(bytes);
                    }
                }
                Held::Pipe(mut pipe) => match to.try_io(Interest::WRITABLE, || pipe.drain(to)) {
                    Err(error) if error.kind() != io::ErrorKind::WouldBlock => {
                        return Poll::Ready(Err(Stopped::Receiver));
                    }
                    _ if pipe.bytes() > 0 => self.held = Held::Pipe(pipe),
                    _ => {}
                },
                Held::Nothing => {}
            }
        }
        Poll::Ready(Ok(()))
    }
}

/// Small reads in a row after which a direction copies again: for those, splicing is slower.
const SMALL_READS: u8 = 4;
