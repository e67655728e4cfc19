//! Chooses the window of an HTTP/2 client by the settings with which it begins.
//!
//! libcurl 7.88, which Debian 12's git uses, garbles an upload whose window is larger than the room in
//! its socket. A window that is safe for it would hold everybody else to 64 kB for each round trip.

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
