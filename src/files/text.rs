//! Turns the files that people save into text. A file is UTF-8, unless a byte order mark says that
//! it is UTF-16. The mark is not a part of the text.

use std::borrow::Cow;
use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::Path;

use encoding_rs::UTF_8;

/// Maximum size of a text file that has no limit of its own, in bytes.
pub const TEXT_BYTES: u64 = 32 << 20;

/// Reads a text file of at most `most` bytes.
///
/// # Errors
/// Fails if the file cannot be opened, or as [`read_bytes`] and [`decode`] do.
pub fn read_text(path: &Path, most: u64) -> io::Result<String> {
    decode(&read_bytes(File::open(path)?, most)?)
}

/// Reads `from` to its end.
///
/// # Errors
/// Fails if reading does, or with [`ErrorKind::FileTooLarge`] after `most` bytes.
pub fn read_bytes(from: impl Read, most: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if from.take(most + 1).read_to_end(&mut bytes)? as u64 > most {
        let why = format!("it has more than {most} bytes");
        return Err(io::Error::new(ErrorKind::FileTooLarge, why));
    }
    Ok(bytes)
}

/// Decodes the content of a text file.
///
/// # Errors
/// Fails with [`ErrorKind::InvalidData`] if it is not text. The message quotes nothing, because the
/// file may hold a secret.
pub fn decode(bytes: &[u8]) -> io::Result<String> {
    let (text, encoding, is_malformed) = UTF_8.decode(bytes);
    // UTF-16 without a mark is often valid UTF-8, in which every other byte is null.
    if is_malformed || text.contains('\0') {
        let why = format!("the file is not {} text: save it as UTF-8", encoding.name());
        return Err(io::Error::new(ErrorKind::InvalidData, why));
    }
    Ok(text.into_owned())
}

/// Like [`decode`], for a file in which only comments and labels go beyond ASCII, so that they may be
/// in any 8-bit encoding.
///
/// # Errors
/// Fails with [`ErrorKind::InvalidData`] for UTF-16 without a mark.
pub fn decode_ascii(bytes: &[u8]) -> io::Result<String> {
    decode(decode_lossy(bytes).as_bytes())
}

/// Like [`decode`], but puts U+FFFD in the place of what is malformed.
pub fn decode_lossy(bytes: &[u8]) -> Cow<'_, str> {
    UTF_8.decode(bytes).0
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8], most: u64) -> io::Result<String> {
        let file = tempfile::NamedTempFile::new()?;
        std::fs::write(&file, bytes)?;
        read_text(file.path(), most)
    }

    #[test]
    fn file_with_a_byte_order_mark_gives_the_same_text() {
        let marked = "\u{feff}größer\r\n";
        let little: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = marked.encode_utf16().flat_map(u16::to_be_bytes).collect();
        for bytes in ["größer\r\n".as_bytes(), marked.as_bytes(), &little, &big] {
            assert_eq!(read(bytes, TEXT_BYTES).unwrap(), "größer\r\n", "{bytes:?}");
        }
    }

    #[test]
    fn other_encodings_are_refused_with_advice() {
        for bytes in [&b"gr\xf6\xdfer"[..], b"a\0b\0", b"\xff\xfea"] {
            let why = read(bytes, TEXT_BYTES).unwrap_err().to_string();
            assert!(why.ends_with("save it as UTF-8"), "{bytes:?}: {why}");
        }
    }

    #[test]
    fn label_in_an_eight_bit_encoding_spoils_no_ascii() {
        assert_eq!(decode_ascii(b"gr\xf6\xdfe,1").unwrap(), "gr\u{fffd}\u{fffd}e,1");
        assert!(decode_ascii(b"a\0b\0").is_err());
    }

    #[test]
    fn size_limit_is_exact() {
        assert_eq!(read(b"four", 4).unwrap(), "four");
        assert_eq!(read(b"four", 3).unwrap_err().kind(), ErrorKind::FileTooLarge);
    }
}
