//! TSIG keys from files: as `tsig-keygen` and `keymgr -t` write them, or `[ALGORITHM:]NAME:SECRET`
//! as `dig -y` takes it.

use std::fmt;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use biplane_files::{decode_ascii, read_bytes};
use domain::tsig::{Algorithm, Key, KeyName};
use domain::utils::base64;
use sha2::{Digest as _, Sha256};

/// Maximum size of a file with a TSIG key, in bytes.
const KEY_FILE_BYTES: u64 = 64 << 10;
/// Minimum size of the secret of a TSIG key, in bytes.
const SECRET_BYTES_MIN: usize = 16;

/// A TSIG key with its name and algorithm. Its secret is never printed.
#[derive(Clone)]
pub struct TsigKey {
    pub key: Arc<Key>,
    /// A hash of the secret, for comparing keys.
    digest: [u8; 32],
}

/// The reason why a TSIG key file cannot be used. The message quotes nothing from the file.
#[derive(Debug, thiserror::Error)]
pub enum TsigError {
    #[error("the TSIG key file {} cannot be read: {error}", path.display())]
    Unreadable { path: PathBuf, error: io::Error },
    #[error("the TSIG key file {} {why}", path.display())]
    Invalid { path: PathBuf, why: String },
}

impl TsigKey {
    /// Reads a file with one key.
    ///
    /// # Errors
    /// Fails if the file cannot be read, or has no usable key.
    pub fn read(path: &Path) -> Result<Self, TsigError> {
        let text = File::open(path)
            .and_then(|file| decode_ascii(&read_bytes(file, KEY_FILE_BYTES)?))
            .map_err(|error| TsigError::Unreadable { path: path.to_owned(), error })?;
        Self::parse(&text).map_err(|why| TsigError::Invalid { path: path.to_owned(), why })
    }

    pub fn parse(text: &str) -> Result<Self, String> {
        const NO_KEY: &str =
            "has no key: create one with `tsig-keygen NAME`, or write ALGORITHM:NAME:SECRET";
        let words = words(text);
        let (algorithm, name, secret) = match words[..] {
            [line] => match line.split(':').collect::<Vec<_>>()[..] {
                [algorithm, name, secret] => (algorithm, name, secret),
                [name, secret] => ("hmac-sha256", name, secret),
                _ => return Err(NO_KEY.to_owned()),
            },
            _ => {
                let mut name = None;
                let mut algorithm = None;
                let mut secret = None;
                let mut words = words.into_iter();
                while let Some(word) = words.next() {
                    let field = match word.to_ascii_lowercase().as_str() {
                        "key" | "id:" => &mut name,
                        "algorithm" | "algorithm:" => &mut algorithm,
                        "secret" | "secret:" => &mut secret,
                        _ => continue,
                    };
                    if std::mem::replace(field, words.next()).is_some() {
                        return Err("has more than one key: give each key its own file".to_owned());
                    }
                }
                (algorithm.ok_or(NO_KEY)?, name.ok_or(NO_KEY)?, secret.ok_or(NO_KEY)?)
            }
        };
        Self::new(algorithm, name, secret)
    }

    fn new(algorithm: &str, name: &str, secret: &str) -> Result<Self, String> {
        let algorithm: Algorithm = algorithm.to_ascii_lowercase().trim_end_matches('.').parse().map_err(|_| {
            "has an unsupported algorithm: use hmac-sha256, hmac-sha384, hmac-sha512 or hmac-sha1"
        })?;
        let name: KeyName = name.parse().map_err(|_| "has a key name that is not a DNS name")?;
        let secret: String = secret.split_whitespace().collect();
        let secret: Vec<u8> =
            base64::decode(&secret).map_err(|_| "has a secret that is not Base64")?;
        if secret.len() < SECRET_BYTES_MIN {
            return Err(format!(
                "has a secret of fewer than {SECRET_BYTES_MIN} bytes: create one with `tsig-keygen NAME`"
            ));
        }
        let key =
            Key::new(algorithm, &secret, name, None, None).map_err(|error| error.to_string())?;
        Ok(Self { key: Arc::new(key), digest: Sha256::digest(&secret).into() })
    }

    /// Returns the key's name, in lower case.
    pub fn name(&self) -> String {
        self.key.name().to_string().to_ascii_lowercase()
    }
}

impl PartialEq for TsigKey {
    fn eq(&self, other: &Self) -> bool {
        self.key.name() == other.key.name()
            && self.key.algorithm() == other.key.algorithm()
            && self.digest == other.digest
    }
}

impl fmt::Debug for TsigKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TsigKey").field("name", &self.name()).finish_non_exhaustive()
    }
}

/// Splits a text into words and quoted strings, dropping comments, braces and semicolons.
fn words(mut text: &str) -> Vec<&str> {
    let separates = |sign: char| sign.is_whitespace() || "{};".contains(sign);
    let mut words: Vec<&str> = Vec::new();
    loop {
        text = text.trim_start_matches(separates);
        // Knot writes secrets without quotes, and Base64 can begin with two slashes.
        let is_comment =
            text.starts_with('#') || (text.starts_with("//") && words.last() != Some(&"secret:"));
        let (word, rest) = if text.is_empty() {
            return words;
        } else if is_comment {
            ("", text.split_once(['\n', '\r']).unwrap_or_default().1)
        } else if let Some(comment) = text.strip_prefix("/*") {
            ("", comment.split_once("*/").unwrap_or_default().1)
        } else if let Some(quoted) = text.strip_prefix('"') {
            quoted.split_once('"').unwrap_or((quoted, ""))
        } else {
            text.split_at(text.find(|sign| separates(sign) || sign == '"').unwrap_or(text.len()))
        };
        words.extend(Some(word).filter(|word| !word.is_empty()));
        text = rest;
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const SECRET: &str = "//8AAQIDBAUGBwgJCgsMDQ4P";

    fn bind(algorithm: &str, secret: &str) -> String {
        format!("key \"transfer\" {{\n\talgorithm {algorithm};\n\tsecret \"{secret}\";\n}};\n")
    }

    #[test]
    fn every_file_format_yields_same_key() {
        let due = TsigKey::parse(&bind("hmac-sha256", SECRET)).unwrap();
        for text in [
            format!("\u{feff}{}", bind("HMAC-SHA256", SECRET).replace('\n', "\r\n")),
            format!(
                "# key a\n/* key\nb */ // secret\nkey Transfer.{{secret\"{SECRET}\";algorithm \"hmac-sha256\";}};"
            ),
            format!(
                "# hmac-sha256:transfer:{SECRET}\nkey:\n  - id: transfer\n    algorithm: hmac-sha256\n    secret: {SECRET}\n"
            ),
            format!("hmac-sha256:transfer:{SECRET}\n"),
            format!("transfer:{SECRET}"),
        ] {
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&file, &text).unwrap();
            assert_eq!(TsigKey::read(file.path()).unwrap(), due, "{text}");
        }
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(
            &file,
            [b"# Schl\xfcssel\n", bind("hmac-sha256", SECRET).as_bytes()].concat(),
        )
        .unwrap();
        assert_eq!(TsigKey::read(file.path()).unwrap(), due, "a comment in Latin-1");
        assert_ne!(TsigKey::parse(&bind("hmac-sha512", SECRET)), Ok(due));
    }

    #[test]
    fn error_names_mistake_without_leaking_secret() {
        for (text, expected) in [
            (String::new(), "has no key"),
            (SECRET.replace('/', "A"), "has no key"),
            (bind("hmac-md5", SECRET), "unsupported algorithm"),
            (format!("transfer:{SECRET}:hmac-sha256"), "unsupported algorithm"),
            (bind("hmac-sha256", "c2hvcnQ="), "fewer than 16 bytes"),
            (bind("hmac-sha256", &format!("{SECRET}!")), "not Base64"),
            (bind("hmac-sha256", SECRET).repeat(2), "more than one key"),
        ] {
            let why = TsigKey::parse(&text).unwrap_err();
            assert!(why.contains(expected) && !why.contains(&SECRET[2..]), "{text}: {why}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: proptest::test_runner::RngSeed::Fixed(35),
            ..ProptestConfig::default()
        })]

        #[test]
        fn damaged_key_file_is_parsed_or_rejected_without_panic(at in 0_usize..70, noise in "([\"#/*{};:=\n]|\\PC){0,4}") {
            let mut text = bind("hmac-sha256", SECRET);
            text.insert_str(at, &noise);
            if let Err(why) = TsigKey::parse(&text) {
                prop_assert!(why.starts_with("has ") && !noise.is_empty(), "{}", why);
            }
        }
    }
}
