//! Reads server-sent events with a size limit.

use std::convert::Infallible;
use std::sync::mpsc;
use std::task::Poll;

use bytes::Bytes;
use futures_util::stream::{BoxStream, poll_fn};
use futures_util::{FutureExt as _, StreamExt as _};
use sse_stream::{Sse, SseByteStream};

use super::super::limits::ANSWER_BYTES;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct SseEvent {
    /// The event type, or `message` if none was given.
    pub(super) event: String,
    /// The data lines, joined by line feeds.
    pub(super) data: String,
}

/// An event is longer than [`ANSWER_BYTES`], or not UTF-8.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum SseError {
    #[error("an event is longer than {ANSWER_BYTES} bytes")]
    TooLong,
    #[error("an event is not UTF-8")]
    NotText,
}

/// Accepts bytes in arbitrary chunks and yields whole events. The caller reads the chunks, because
/// it must also see those that only keep the stream alive.
pub(super) struct SseReader {
    chunks: mpsc::Sender<Bytes>,
    blocks: BoxStream<'static, Result<Sse, sse_stream::Error>>,
    /// The size of the chunks since the last one that completed an event.
    held: usize,
}

impl Default for SseReader {
    fn default() -> Self {
        let (chunks, taken) = mpsc::channel();
        let taken = poll_fn(move |_| match taken.try_recv() {
            Ok(chunk) => Poll::Ready(Some(Ok::<Bytes, Infallible>(chunk))),
            Err(_) => Poll::Pending,
        });
        Self { chunks, blocks: SseByteStream::new(taken).boxed(), held: 0 }
    }
}

impl SseReader {
    /// Parses the next chunk, and appends completed events to `out`.
    #[allow(clippy::unwrap_in_result, reason = "no input can close the channel")]
    pub(super) fn take(&mut self, chunk: Bytes, out: &mut Vec<SseEvent>) -> Result<(), SseError> {
        self.held += chunk.len();
        if self.held > ANSWER_BYTES {
            return Err(SseError::TooLong);
        }
        // The comments of an idle stream complete no event, and must not add up to the limit.
        if chunk.ends_with(b"\n\n") {
            self.held = 0;
        }
        self.chunks.send(chunk).expect("`blocks` holds the receiver");
        while let Some(Some(block)) = self.blocks.next().now_or_never() {
            let Sse { event, data, .. } = block.map_err(|_| SseError::NotText)?;
            self.held = 0;
            let event = event.unwrap_or_else(|| "message".to_owned());
            out.extend(data.map(|data| SseEvent { event, data }));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn read(pieces: &[&[u8]]) -> Vec<SseEvent> {
        let mut reader = SseReader::default();
        let mut out = Vec::new();
        for piece in pieces {
            reader.take(Bytes::copy_from_slice(piece), &mut out).unwrap();
        }
        out
    }

    fn event(event: &str, data: &str) -> SseEvent {
        SseEvent { event: event.to_owned(), data: data.to_owned() }
    }

    #[test]
    fn events_are_parsed_according_to_standard() {
        let text = "\u{feff}: hello\n\nevent: table\nid: 7\ndata: {\"a\":1}\n\n\
                    data\ndata:x\r\ndata:  y\r\n\r\nevent: lost\n\nretry: 5\rdata: z\r\r";
        let expected =
            [event("table", "{\"a\":1}"), event("message", "\nx\n y"), event("message", "z")];
        assert_eq!(read(&[text.as_bytes()]), expected);
    }

    #[test]
    fn unterminated_event_is_rejected_at_limit() {
        let mut reader = SseReader::default();
        let mut out = Vec::new();
        let piece = Bytes::from(vec![b'x'; 1024 * 1024]);
        let result = (0..80).try_for_each(|_| reader.take(piece.clone(), &mut out));
        assert_eq!(result, Err(SseError::TooLong));
        let mut reader = SseReader::default();
        let line = Bytes::from([b"data:".as_slice(), &piece[..], b"\n"].concat());
        let result = (0..80).try_for_each(|_| reader.take(line.clone(), &mut out));
        assert_eq!(result, Err(SseError::TooLong));
    }

    /// Parses an event whose name and data lines have these lengths. Returns the number of events.
    fn parse_sized(name: usize, lines: &[usize]) -> Result<usize, SseError> {
        let mut text = format!("event:{}\n", "n".repeat(name));
        for length in lines {
            text.push_str(&format!("data:{}\n", "x".repeat(*length)));
        }
        text.push('\n');
        let mut out = Vec::new();
        SseReader::default().take(text.into(), &mut out).map(|()| out.len())
    }

    #[test]
    fn event_size_limit_is_exact() {
        let quarter = ANSWER_BYTES / 4;
        let last = ANSWER_BYTES - 2 * quarter - "event:\ndata:\n\n".len();
        assert_eq!(parse_sized(2 * quarter, &[last]), Ok(1));
        assert_eq!(parse_sized(2 * quarter, &[last + 1]), Err(SseError::TooLong));
        let last = last - "data:\n".len();
        assert_eq!(parse_sized(quarter, &[quarter, last]), Ok(1));
        assert_eq!(parse_sized(quarter, &[quarter, last + 1]), Err(SseError::TooLong));
    }

    #[test]
    fn invalid_utf8_is_rejected() {
        let mut out = Vec::new();
        let chunk = Bytes::from_static(b"data: \xff\n\n");
        assert_eq!(SseReader::default().take(chunk, &mut out), Err(SseError::NotText));
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]
        #[test]
        fn chunk_boundaries_do_not_affect_parsing(text in "([a-z:\r\n ]|data: |event: |\u{feff}|ä){0,80}", cut in 1_usize..9) {
            let pieces: Vec<&[u8]> = text.as_bytes().chunks(cut).collect();
            prop_assert_eq!(read(&pieces), read(&[text.as_bytes()]));
        }
    }
}
