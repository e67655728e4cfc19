//! Percent-encodes the bytes of a request target that hyper would refuse.
//!
//! Scripts and devices send quotes, angle brackets and Latin-1 as they were typed, and servers
//! accept them. The encoded form means the same to a server.

/// The position in the first line of a request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum RequestLine {
    #[default]
    Method,
    BeforeTarget,
    Path,
    Query,
    AfterTarget,
}

impl RequestLine {
    /// Scans the next bytes of a request. Returns their replacement, if they need one.
    pub(super) fn escape(&mut self, bytes: &[u8]) -> Option<Vec<u8>> {
        let mut escaped = Vec::new();
        let (mut copied, mut at) = (0, 0);
        while at < bytes.len() && *self != Self::AfterTarget {
            let byte = bytes[at];
            *self = self.after(byte);
            let accepted = match (*self, byte) {
                (Self::Path, b'<' | b'>' | b'`') | (Self::Query, b'<' | b'>' | b'"') => None,
                (Self::Path | Self::Query, 0x80..) => utf8_length(&bytes[at..]),
                _ => Some(1),
            };
            if accepted.is_none() {
                escaped.extend_from_slice(&bytes[copied..at]);
                escaped.extend_from_slice(format!("%{byte:02X}").as_bytes());
                copied = at + 1;
            }
            at += accepted.unwrap_or(1);
        }
        (copied > 0).then(|| [&escaped, &bytes[copied..]].concat())
    }

    const fn after(self, byte: u8) -> Self {
        match (self, byte) {
            (Self::Method | Self::BeforeTarget, b' ') => Self::BeforeTarget,
            (Self::Method, _) => Self::Method,
            (_, b' ' | b'\r' | b'\n') => Self::AfterTarget,
            (Self::BeforeTarget | Self::Path, b'?') => Self::Query,
            (Self::BeforeTarget, _) => Self::Path,
            (same, _) => same,
        }
    }
}

/// Returns the length of the UTF-8 character with which `bytes` begin, if they do.
fn utf8_length(bytes: &[u8]) -> Option<usize> {
    let first = bytes[..bytes.len().min(4)].utf8_chunks().next()?;
    first.valid().chars().next().map(char::len_utf8)
}

#[cfg(test)]
mod tests {
    use hyper::http::uri::PathAndQuery;
    use percent_encoding::percent_decode;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    #[test]
    fn target_that_hyper_accepts_is_unchanged() {
        let request = "\r\nGET /\"ü{}|?`€ HTTP/1.1\r\nx: <\">\r\n\r\n";
        assert_eq!(RequestLine::default().escape(request.as_bytes()), None);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn escaped_target_parses_and_means_the_same_however_it_is_split(
            mut target in prop::collection::vec(0x21u8.., 0..80),
            rest: Vec<u8>,
            piece in 1usize..100,
        ) {
            target.retain(|byte| *byte != 0x7f);
            target.insert(0, b'/');
            let request = [b"GET ", &target[..], b" ", &rest].concat();
            let mut line = RequestLine::default();
            let pieces = request.chunks(piece).map(|it| line.escape(it).unwrap_or_else(|| it.to_vec()));
            let sent: Vec<u8> = pieces.flatten().collect();
            prop_assert!(sent.ends_with(&rest));
            let escaped = &sent[4..sent.len() - rest.len() - 1];
            prop_assert!(str::from_utf8(escaped).is_ok() && PathAndQuery::try_from(escaped).is_ok());
            prop_assert!(percent_decode(escaped).eq(percent_decode(&target)));
        }
    }
}
