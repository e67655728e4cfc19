//! Forwards the bytes of one direction of a TCP connection.
//!
//! Each thread has one buffer. A connection allocates its own only while its receiver is slower
//! than its sender. Bulk data is spliced through a pipe instead, unless the connection depends on a
//! lease.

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
    /// Reading from the sender failed.
    Sender,
    /// Writing to the receiver failed.
    Receiver,
    /// The lease has ended.
    Expired,
}

/// The conditions for forwarding bytes.
#[derive(Clone, Copy)]
pub(super) enum Passing<'a> {
    /// No conditions. Bulk data may be spliced through these pipes.
    Free(&'a Pipes),
    /// The function is called before each write, and must return `true`.
    Guarded(&'a (dyn Fn() -> bool + Sync)),
}

/// Bytes that were read but not yet written.
enum Unwritten<'a> {
    Nothing,
    Bytes(Vec<u8>),
    Pipe(Pipe<'a>),
}

/// The state of one direction of a connection.
pub(super) struct Relay<'a> {
    passing: Passing<'a>,
    held: Unwritten<'a>,
    /// How the sender ended. It takes effect after the pending bytes are written.
    end: Option<Result<(), Stopped>>,
    finished: bool,
    /// Whether the end was passed on to the receiver, by shutting down writing to it.
    end_forwarded: bool,
    /// The number of small reads left before splicing stops. 0 while copying.
    splicing: u8,
}

impl<'a> Relay<'a> {
    pub(super) const fn new(passing: Passing<'a>) -> Self {
        Self {
            passing,
            held: Unwritten::Nothing,
            end: None,
            finished: false,
            end_forwarded: false,
            splicing: 0,
        }
    }

    /// Forwards bytes until the sender closes its side. `seen` receives the bytes that are copied
    /// instead of spliced, which always include the first ones.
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

    /// Shuts down writing to `to` once this direction has finished. Not needed if both directions
    /// have finished, because the socket is then closed.
    pub(super) fn pass_on_end(&mut self, to: &TcpStream) {
        if self.finished && !std::mem::replace(&mut self.end_forwarded, true) {
            // This fails only if the receiver is gone, which the other direction reports.
            let _ = shutdown(to, Shutdown::Write);
        }
    }

    /// Returns the memory that waits for the receiver, in bytes.
    pub(super) fn buffered(&self) -> usize {
        match &self.held {
            Unwritten::Nothing => 0,
            Unwritten::Bytes(bytes) => bytes.capacity(),
            Unwritten::Pipe(pipe) => pipe.bytes(),
        }
    }

    fn allowed(&self) -> Result<(), Stopped> {
        match self.passing {
            Passing::Guarded(allows) if !allows() => Err(Stopped::Expired),
            Passing::Guarded(_) | Passing::Free(_) => Ok(()),
        }
    }

    /// Splices into a pipe, and returns whether any bytes moved. If not, the caller must read to
    /// find out why, because splice(2) also stops at urgent data.
    fn splice(&mut self, from: &TcpStream) -> Result<bool, Stopped> {
        let (Passing::Free(pipes), 1..) = (self.passing, self.splicing) else { return Ok(false) };
        let Some(mut pipe) = pipes.take() else { return Ok(false) };
        match pipe.fill(from) {
            Err(error) if error.kind() != io::ErrorKind::WouldBlock => Err(Stopped::Sender),
            _ if pipe.bytes() == 0 => Ok(false),
            _ => {
                self.note(pipe.bytes());
                self.held = Unwritten::Pipe(pipe);
                Ok(true)
            }
        }
    }

    fn note(&mut self, bytes: usize) {
        let bulk = bytes >= limits::COPY_BYTES;
        self.splicing = if bulk { SMALL_READS } else { self.splicing.saturating_sub(1) };
    }

    /// Reads into the thread's buffer, writes what the receiver accepts at once, and stores the
    /// rest.
    fn copy(
        &mut self,
        context: &mut Context<'_>,
        (from, to): (&mut TcpStream, &TcpStream),
        buffer: &mut [u8],
        seen: &mut dyn FnMut(&[u8]),
    ) -> Poll<Result<(), Stopped>> {
        let mut buffer = ReadBuf::new(buffer);
        // Looping is cheap: after a short read, tokio makes another system call only if the sender
        // has closed its side.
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
                self.held = Unwritten::Bytes(rest.to_vec());
            }
        }
        Poll::Ready(Ok(()))
    }

    /// Writes without blocking, and returns the number of bytes written.
    fn send(&self, to: &TcpStream, bytes: &[u8]) -> Result<usize, Stopped> {
        self.allowed()?;
        // Send the last bytes and the FIN in one packet.
        let more = if self.end == Some(Ok(())) { SendFlags::MORE } else { SendFlags::empty() };
        match to.try_io(Interest::WRITABLE, || Ok(send(to, bytes, more | SendFlags::NOSIGNAL)?)) {
            Ok(sent) => Ok(sent),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(0),
            Err(_) => Err(Stopped::Receiver),
        }
    }

    /// Writes the pending bytes.
    fn poll_held(
        &mut self,
        context: &mut Context<'_>,
        to: &TcpStream,
    ) -> Poll<Result<(), Stopped>> {
        while !matches!(self.held, Unwritten::Nothing) {
            ready!(to.poll_write_ready(context)).map_err(|_| Stopped::Receiver)?;
            match std::mem::replace(&mut self.held, Unwritten::Nothing) {
                Unwritten::Bytes(mut bytes) => {
                    bytes.drain(..self.send(to, &bytes)?);
                    if !bytes.is_empty() {
                        self.held = Unwritten::Bytes(bytes);
                    }
                }
                Unwritten::Pipe(mut pipe) => match to.try_io(Interest::WRITABLE, || pipe.drain(to))
                {
                    Err(error) if error.kind() != io::ErrorKind::WouldBlock => {
                        return Poll::Ready(Err(Stopped::Receiver));
                    }
                    _ if pipe.bytes() > 0 => self.held = Unwritten::Pipe(pipe),
                    _ => {}
                },
                Unwritten::Nothing => {}
            }
        }
        Poll::Ready(Ok(()))
    }
}

/// Number of consecutive small reads after which a direction returns from splicing to copying,
/// which is faster for them.
const SMALL_READS: u8 = 4;
