//! Estimates the memory that hyper keeps for a body, and charges it.

use std::task::Poll;

use bytes::Bytes;
use hyper::Version;
use hyper::body::{Body as _, Incoming};

use super::body::Polled;
use crate::budget::Charge;
use crate::limits;

/// A buffer doubles when a read fills it, and the piece from before keeps the old one alive.
const FOR_EACH_BYTE: usize = 3;

pub(super) struct Buffers {
    pub(super) charge: Charge,
    /// What the charge had before the body.
    base: usize,
    largest_piece: usize,
}

/// A piece of an upload, which counts until the plane's connection has taken it.
struct Queued {
    bytes: Bytes,
    _charge: Charge,
}

impl AsRef<[u8]> for Queued {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Returns how much of a body its sender may send although nobody reads it.
pub(super) fn window(body: &Incoming, version: Version) -> usize {
    if version != Version::HTTP_2 {
        return 0;
    }
    let left = body.size_hint().exact().unwrap_or(u64::MAX);
    left.min(limits::STREAM_WINDOW.into()) as usize
}

impl Buffers {
    pub(super) const fn new(charge: Charge) -> Self {
        Self { base: charge.bytes(), charge, largest_piece: 0 }
    }

    /// Returns whether the buffers have outgrown their first size.
    pub(super) const fn have_grown(&self) -> bool {
        self.largest_piece >= limits::FIRST_BUFFER
    }

    /// Follows one poll of a body. Returns `false` if its client must give way.
    ///
    /// hyper polls again at once unless the receiver is behind, and only then do `unread` bytes pile up.
    pub(super) fn follow(&mut self, polled: &Polled, unread: usize) -> bool {
        let Poll::Ready(Some(Ok(frame))) = polled else { return self.resize(0) };
        self.largest_piece = self.largest_piece.max(frame.data_ref().map_or(0, |it| it.len()));
        self.resize(unread)
    }

    /// Charges a piece for as long as it exists. It keeps the buffer alive that it was read into.
    pub(super) fn queue(&self, bytes: Bytes) -> Bytes {
        let charge = Charge::of_buffer(&self.charge.share, bytes.len().max(limits::FIRST_BUFFER));
        Bytes::from_owner(Queued { bytes, _charge: charge })
    }

    pub(super) fn resize(&mut self, unread: usize) -> bool {
        let grown = if self.have_grown() { FOR_EACH_BYTE * self.largest_piece } else { 0 };
        self.charge.resize(self.base + grown + unread)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemoryLimit;
    use crate::budget::{Budget, Holder};

    #[test]
    fn piece_of_an_upload_counts_until_it_is_sent() {
        let budget = Budget::new(MemoryLimit::of_bytes(1 << 20));
        let buffers = Buffers::new(Charge::of_buffer(&budget.share(Holder::Proxies), 0));
        let pieces = Vec::from_iter((0..8).map(|_| buffers.queue(vec![7; 100_000].into())));
        drop(buffers);
        assert!(budget.is_short_of_memory());
        assert_eq!(pieces[7], vec![7; 100_000]);
        drop(pieces);
        assert!(!budget.is_short_of_memory());
    }
}
