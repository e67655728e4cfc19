//! Pipes for splice(2), which moves bytes between two sockets without copying them into this
//! process.

use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::sync::{Mutex, MutexGuard, PoisonError};

use rustix::pipe::{PipeFlags, SpliceFlags, fcntl_setpipe_size, pipe_with, splice};

use super::limits;

/// The pipe pool of one gateway, with at most [`limits::PIPES`] pipes.
#[derive(Debug, Default)]
pub(super) struct Pipes(Mutex<Stock>);

#[derive(Debug, Default)]
struct Stock {
    /// The read and write ends of empty pipes.
    free: Vec<(OwnedFd, OwnedFd)>,
    in_use: usize,
}

impl Pipes {
    /// Returns an empty pipe, or `None` if all are in use or the system refuses another one.
    pub(super) fn take(&self) -> Option<Pipe<'_>> {
        let mut stock = self.stock();
        let ends = match stock.free.pop() {
            Some(ends) => ends,
            None if stock.in_use < limits::PIPES => {
                let ends = pipe_with(PipeFlags::NONBLOCK | PipeFlags::CLOEXEC).ok()?;
                // A pipe of the default size works too, with more system calls.
                let _ = fcntl_setpipe_size(&ends.1, limits::PIPE_BYTES);
                ends
            }
            None => return None,
        };
        stock.in_use += 1;
        Some(Pipe { pipes: self, ends: Some(ends), bytes: 0 })
    }

    fn stock(&self) -> MutexGuard<'_, Stock> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A pipe in use. On drop it returns to the pool only if it is empty, so that its bytes cannot
/// reach another connection.
#[derive(Debug)]
pub(super) struct Pipe<'a> {
    pipes: &'a Pipes,
    ends: Option<(OwnedFd, OwnedFd)>,
    bytes: usize,
}

impl Pipe<'_> {
    /// Returns the number of bytes in the pipe.
    pub(super) const fn bytes(&self) -> usize {
        self.bytes
    }

    /// Moves received bytes from a socket into the pipe.
    pub(super) fn fill(&mut self, from: impl AsFd) -> io::Result<()> {
        let (_, input) = self.ends.as_ref().ok_or(io::ErrorKind::BrokenPipe)?;
        self.bytes += splice(from, None, input, None, limits::PIPE_BYTES, SpliceFlags::NONBLOCK)?;
        Ok(())
    }

    /// Moves as many bytes to a socket as it accepts.
    pub(super) fn drain(&mut self, to: impl AsFd) -> io::Result<()> {
        let (output, _) = self.ends.as_ref().ok_or(io::ErrorKind::BrokenPipe)?;
        match splice(output, None, to, None, self.bytes, SpliceFlags::NONBLOCK)? {
            0 => return Err(io::ErrorKind::WriteZero.into()),
            moved => self.bytes -= moved,
        }
        Ok(())
    }
}

impl Drop for Pipe<'_> {
    fn drop(&mut self) {
        let mut stock = self.pipes.stock();
        stock.in_use -= 1;
        stock.free.extend(self.ends.take().filter(|_| self.bytes == 0));
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::os::unix::net::UnixStream;

    use super::*;

    #[test]
    fn non_empty_pipe_is_not_reused() {
        let pipes = Pipes::default();
        let (mut sender, from) = UnixStream::pair().expect("sockets");
        let (to, mut receiver) = UnixStream::pair().expect("sockets");
        sender.write_all(b"first").expect("sends");
        pipes.take().expect("a pipe").fill(&from).expect("fills");
        sender.write_all(b"other").expect("sends");
        let mut pipe = pipes.take().expect("a pipe");
        pipe.fill(&from).expect("fills");
        pipe.drain(&to).expect("drains");
        let mut received = [0; 5];
        receiver.read_exact(&mut received).expect("receives");
        assert_eq!(&received, b"other");
    }

    #[test]
    fn number_of_pipes_is_limited() {
        let pipes = Pipes::default();
        let mut all: Vec<_> = (0..=limits::PIPES).filter_map(|_| pipes.take()).collect();
        assert_eq!(all.len(), limits::PIPES);
        all.pop();
        assert!(pipes.take().is_some());
    }
}
