//! Ends interrupted gRPC calls with `UNAVAILABLE`, on which clients reconnect. They take a reset
//! stream, or half a message, for a bug in the server.

use bytes::{Bytes, BytesMut};
use hyper::header::{CONTENT_TYPE, HeaderMap, HeaderValue};

use crate::limits;

/// The length of a message's prefix: one byte of flags, and four of length.
const PREFIX: usize = 5;

/// Returns whether the content type is gRPC. gRPC-Web has another type, and is plain HTTP.
pub(super) fn is_grpc(headers: &HeaderMap) -> bool {
    let rest =
        headers.get(CONTENT_TYPE).and_then(|it| it.as_bytes().strip_prefix(b"application/grpc"));
    rest.is_some_and(|rest| matches!(rest.first(), None | Some(b'+' | b';')))
}

/// Returns whether headers or trailers have the status UNKNOWN, DEADLINE_EXCEEDED, INTERNAL,
/// UNAVAILABLE or DATA_LOSS.
pub(super) fn is_server_error(headers: &HeaderMap) -> bool {
    let status = headers.get("grpc-status").map(HeaderValue::as_bytes);
    matches!(status, Some(b"2" | b"4" | b"13" | b"14" | b"15"))
}

/// Returns the trailers of the status `UNAVAILABLE`.
pub(super) fn unavailable(message: &'static str) -> HeaderMap {
    let mut trailers = HeaderMap::new();
    trailers.insert("grpc-status", HeaderValue::from_static("14"));
    trailers.insert("grpc-message", HeaderValue::from_static(message));
    trailers
}

/// Holds back the incomplete message at the end of a stream.
#[derive(Debug, Default)]
pub(super) struct WholeMessages {
    held: BytesMut,
    /// The missing bytes of a message that is too large to hold back.
    passing: usize,
}

impl WholeMessages {
    /// Takes the next bytes of the stream, and returns those that may be passed on.
    pub(super) fn push(&mut self, mut data: Bytes) -> Bytes {
        if self.held.is_empty() {
            let whole = whole_messages(&data, &mut self.passing);
            self.held = BytesMut::from(&data[whole..]);
            return data.split_to(whole);
        }
        self.held.extend_from_slice(&data);
        let whole = whole_messages(&self.held, &mut self.passing);
        self.held.split_to(whole).freeze()
    }

    pub(super) fn len(&self) -> usize {
        self.held.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.held.is_empty()
    }
}

/// Returns how many of these bytes may be passed on.
fn whole_messages(bytes: &[u8], passing: &mut usize) -> usize {
    let mut end = *passing;
    while let Some(&[_, a, b, c, d, ref rest @ ..]) = bytes.get(end..) {
        let length = u32::from_be_bytes([a, b, c, d]) as usize;
        if rest.len() < length && length <= limits::GRPC_MESSAGE_BYTES {
            break;
        }
        end = (end + PREFIX).saturating_add(length);
    }
    *passing = end.saturating_sub(bytes.len());
    end.min(bytes.len())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    fn message(length: usize) -> Vec<u8> {
        [&[0][..], &u32::try_from(length).expect("small").to_be_bytes(), &vec![7; length]].concat()
    }

    #[test]
    fn large_message_is_streamed() {
        let mut messages = WholeMessages::default();
        let mut stream =
            Bytes::from([message(limits::GRPC_MESSAGE_BYTES + 1), vec![0; 3]].concat());
        assert_eq!(messages.push(stream.split_to(100)).len(), 100);
        assert_eq!(messages.push(stream.clone()).len(), stream.len() - 3);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn exactly_the_complete_messages_pass(
            lengths in prop::collection::vec(0usize..40, 1..10),
            piece in 1usize..60,
        ) {
            let stream: Vec<u8> = lengths.iter().copied().flat_map(message).collect();
            let ends = (0..=lengths.len()).map(|n| n * PREFIX + lengths[..n].iter().sum::<usize>());
            let (mut messages, mut passed, mut pushed) = (WholeMessages::default(), Vec::new(), 0);
            for piece in stream.chunks(piece) {
                pushed += piece.len();
                passed.extend(messages.push(Bytes::copy_from_slice(piece)));
                prop_assert_eq!(Some(passed.len()), ends.clone().rfind(|end| *end <= pushed));
            }
            prop_assert_eq!(passed, stream);
        }
    }
}
