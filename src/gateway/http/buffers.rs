//! Estimates the memory that hyper keeps for a body, and charges it.

use std::task::Poll;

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

    pub(super) fn resize(&mut self, unread: usize) -> bool {
        let grown = if self.have_grown() { FOR_EACH_BYTE * self.largest_piece } else { 0 };
        self.charge.resize(self.base + grown + unread)
    }
}
