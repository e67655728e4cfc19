//! TSIG key files, as BIND's `tsig-keygen` and Knot's `keymgr -t` write them.

use std::path::Path;

use domain::tsig::Key;
use domain::utils::base64;

use super::disk;
use super::interface::Failure;

/// Reads the key. No message holds any part of the file.
pub(super) fn read(path: &Path) -> Result<Key, Failure> {
    let text = disk::read_setting(path, "key")?;
    parse(&text).map_err(|why| Failure::Denied(format!("{} (`key`) {why}", path.display())))
}

fn parse(text: &str) -> Result<Key, &'static str> {
    let (algorithm, name, secret) = as_bind(text).or_else(|| as_line(text)).ok_or(
        "is not a TSIG key: write ALGORITHM:NAME:SECRET, or use the output of `tsig-keygen`",
    )?;
    let algorithm = algorithm.trim_end_matches('.').to_ascii_lowercase().parse().map_err(
        |_| "has an unknown algorithm: use hmac-sha256, hmac-sha384, hmac-sha512 or hmac-sha1",
    )?;
    let name = name.parse().map_err(|_| "has a key name that is not a DNS name")?;
    let secret: Vec<u8> = base64::decode(secret).map_err(|_| "has a secret that is not base64")?;
    let key = Key::new(algorithm, &secret, name, None, None).ok();
    key.filter(|_| !secret.is_empty()).ok_or("has an empty secret")
}

/// `key "NAME" { algorithm ALGORITHM; secret "SECRET"; };`
fn as_bind(text: &str) -> Option<(&str, &str, &str)> {
    let lines = text.lines().map(str::trim).filter(|line| !line.starts_with(['#', '/']));
    let words = lines.flat_map(|line| line.split([' ', '\t', '"', '{', '}', ';']));
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    match words[..] {
        ["key", name, "algorithm", algorithm, "secret", secret]
        | ["key", name, "secret", secret, "algorithm", algorithm] => {
            Some((algorithm, name, secret))
        }
        _ => None,
    }
}

/// `ALGORITHM:NAME:SECRET` on the first line, where `keymgr` writes it as a comment.
fn as_line(text: &str) -> Option<(&str, &str, &str)> {
    let line = text.trim_start().lines().next()?.trim_start_matches('#').trim();
    let (algorithm, rest) = line.split_once(':')?;
    let (name, secret) = rest.split_once(':')?;
    Some((algorithm, name, secret))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_of_bind_and_knot_are_read() {
        for text in [
            "# made today\nkey \"edge\" {\n\talgorithm hmac-sha512;\n\tsecret \"c2//cmV0\";\n};\n",
            "key edge. { secret \"c2//cmV0\"; algorithm HMAC-SHA512; };",
            "hmac-sha512:edge:c2//cmV0\n",
            "# hmac-sha512:edge:c2//cmV0\nkey:\n  - id: edge\n    algorithm: hmac-sha512\n",
        ] {
            let key = parse(text).unwrap();
            assert_eq!(format!("{} {}", key.name(), key.algorithm()), "edge hmac-sha512");
        }
    }

    #[test]
    fn a_wrong_file_names_its_fault() {
        for (text, why) in [
            ("", "not a TSIG key"),
            ("c2VjcmV0", "not a TSIG key"),
            ("hmac-md5:edge:c2VjcmV0", "unknown algorithm"),
            ("hmac-sha256:edge:c2V?", "not base64"),
            ("hmac-sha256:edge:", "empty secret"),
            ("hmac-sha256:a..b:c2VjcmV0", "not a DNS name"),
        ] {
            assert!(parse(text).is_err_and(|found| found.contains(why)), "{text}");
        }
    }
}
