//! Base64 encoding.

use base64::prelude::{BASE64_STANDARD, Engine as _};

/// Encodes `bytes` as Base64 with padding (RFC 4648, section 4).
pub fn base64(bytes: &[u8]) -> String {
    BASE64_STANDARD.encode(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn base64_matches_known_encodings() {
        for (text, coded) in [
            ("", ""),
            ("f", "Zg=="),
            ("fo", "Zm8="),
            ("foo", "Zm9v"),
            ("probe:secret", "cHJvYmU6c2VjcmV0"),
            ("ü:?>", "w7w6Pz4="),
        ] {
            assert_eq!(base64(text.as_bytes()), coded);
        }
    }
}
