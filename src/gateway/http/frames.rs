//! Looks at the frames of an HTTP/2 client for what hyper does not tell.

use std::io;

use bytes::{Buf as _, Bytes};
use tokio::io::{AsyncRead, AsyncReadExt as _};

use crate::limits;

/// The bytes of the fixed text, and of the head of the first frame (RFC 9113, sections 3.4 and 4.1).
const TEXT: usize = 24;
const FRAME_HEAD: usize = 9;
const SETTING: usize = 6;
/// A client with more settings is not libcurl.
const MOST_SETTINGS: usize = 8;
/// `SETTINGS_INITIAL_WINDOW_SIZE` of 32 MiB, which libcurl has sent until its HTTP/2 was rewritten in 8.1.
const OF_OLD_LIBCURL: [u8; SETTING] = [0, 4, 2, 0, 0, 0];

const HEADERS: u8 = 1;
const CONTINUATION: u8 = 9;
const END_HEADERS: u8 = 4;

/// Follows a client's bytes from frame to frame.
pub(super) struct Frames {
    /// The bytes before the head of the next frame.
    skipped: usize,
    head: [u8; FRAME_HEAD],
    head_read: usize,
    /// Whether the headers of a request have begun, and wait for a further frame.
    pub(super) has_open_headers: bool,
    /// Whether the present frame ends them.
    ends_headers: bool,
}

impl Frames {
    pub(super) const fn new() -> Self {
        Self {
            skipped: TEXT,
            head: [0; FRAME_HEAD],
            head_read: 0,
            has_open_headers: false,
            ends_headers: false,
        }
    }

    pub(super) fn follow(&mut self, mut bytes: &[u8]) {
        loop {
            let passed = self.skipped.min(bytes.len());
            (self.skipped, bytes) = (self.skipped - passed, &bytes[passed..]);
            if self.skipped == 0 && std::mem::take(&mut self.ends_headers) {
                self.has_open_headers = false;
            }
            let taken = (FRAME_HEAD - self.head_read).min(bytes.len());
            self.head[self.head_read..][..taken].copy_from_slice(&bytes[..taken]);
            (self.head_read, bytes) = (self.head_read + taken, &bytes[taken..]);
            if self.head_read < FRAME_HEAD {
                return;
            }
            let [high, middle, low, kind, flags, ..] = self.head;
            (self.skipped, self.head_read) =
                (u32::from_be_bytes([0, high, middle, low]) as usize, 0);
            if matches!(kind, HEADERS | CONTINUATION) {
                self.ends_headers = flags & END_HEADERS != 0;
                self.has_open_headers |= !self.ends_headers;
            }
        }
    }
}

/// The beginning of a connection, which decides its window.
///
/// libcurl 7.88, which Debian 12's git uses, garbles an upload whose window is larger than the room in
/// its socket. A window that is safe for it would hold all other clients to 64 kB for each round trip.
pub(super) struct Preface {
    /// What was read, for hyper to read again.
    pub(super) bytes: Bytes,
    pub(super) window: u32,
}

impl Preface {
    pub(super) async fn read(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Self> {
        let mut bytes = vec![0; TEXT + FRAME_HEAD];
        stream.read_exact(&mut bytes).await?;
        let length = (&bytes[TEXT..]).get_uint(3) as usize;
        bytes.resize(TEXT + FRAME_HEAD + length.min(MOST_SETTINGS * SETTING), 0);
        let settings = &mut bytes[TEXT + FRAME_HEAD..];
        stream.read_exact(settings).await?;
        let is_old_libcurl = settings.as_chunks().0.contains(&OF_OLD_LIBCURL);
        let window = if is_old_libcurl { limits::NARROW_WINDOW } else { limits::STREAM_WINDOW };
        Ok(Self { bytes: bytes.into(), window })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_are_open_until_their_last_byte_however_the_bytes_arrive() {
        let frame = |kind, flags| [0, 0, 3, kind, flags, 0, 0, 0, 1, 1, 1, 1];
        let stream = [
            &[1; TEXT][..],
            &frame(0, 0),
            &frame(HEADERS, END_HEADERS),
            &frame(HEADERS, 0),
            &frame(CONTINUATION, END_HEADERS),
        ]
        .concat();
        let open = TEXT + 24 + FRAME_HEAD..stream.len();
        for size in 1..stream.len() {
            let (mut frames, mut read) = (Frames::new(), 0);
            for piece in stream.chunks(size) {
                frames.follow(piece);
                read += piece.len();
                assert_eq!(
                    frames.has_open_headers,
                    open.contains(&read),
                    "{read} in pieces of {size}"
                );
            }
        }
    }
}
