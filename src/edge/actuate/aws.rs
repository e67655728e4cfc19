//! AWS credentials and Signature Version 4.
//!
//! Credentials come from a file or from the environment. The driver never queries an instance
//! metadata service.

use std::path::Path;

use biplane_kernel::domain::WallTime;
use biplane_kernel::domain::bits::hex;
use hmac::{Hmac, Mac as _};
use sha2::{Digest as _, Sha256};

use super::disk;
use super::interface::Failure;

/// An access key. It has no `Debug`, so it cannot reach a log.
pub(super) struct Credentials {
    id: String,
    secret: String,
    token: Option<String>,
}

/// The parts of a request that the signature covers.
pub(super) struct Unsigned<'a> {
    pub(super) method: &'a str,
    pub(super) host: &'a str,
    pub(super) path: &'a str,
    /// The query string, sorted by name and percent-encoded.
    pub(super) query: &'a str,
    pub(super) body: &'a str,
}

impl Credentials {
    /// Reads a profile from a credentials file, or reads the environment if `file` is `None`.
    pub(super) fn read(file: Option<&Path>, profile: &str) -> Result<Self, Failure> {
        let Some(file) = file else {
            let none = "Route 53 needs credentials: set `credentials` in driver.toml, \
                        or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
            let found = Self::of(|key| std::env::var(key.to_ascii_uppercase()).ok());
            return found.ok_or_else(|| Failure::Denied(none.to_owned()));
        };
        let text = disk::read_setting(file, "credentials")?;
        Self::of(|key| value_in(&text, profile, key)).ok_or_else(|| {
            Failure::Denied(format!(
                "{} has no aws_access_key_id and aws_secret_access_key under [{profile}]",
                file.display()
            ))
        })
    }

    fn of(value: impl Fn(&str) -> Option<String>) -> Option<Self> {
        let value = |key| value(key).filter(|value| !value.is_empty());
        let id = value("aws_access_key_id")?;
        let secret = value("aws_secret_access_key")?;
        Some(Self { id, secret, token: value("aws_session_token") })
    }

    /// Returns the headers that authorize a request to Route 53.
    pub(super) fn sign(
        &self,
        request: &Unsigned<'_>,
        region: &str,
        now: WallTime,
    ) -> Vec<(&'static str, String)> {
        let time = now.to_string().replace(['-', ':'], "");
        let day = &time[..8];
        let time = format!("{}Z", &time[..15]);
        let mut headers = vec![("host", request.host.to_owned()), ("x-amz-date", time.clone())];
        headers.extend(self.token.clone().map(|token| ("x-amz-security-token", token)));
        let names = headers.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(";");
        let lines: Vec<_> =
            headers.iter().map(|(name, value)| format!("{name}:{value}\n")).collect();
        let digest = |text: &str| hex(&Sha256::digest(text));
        let Unsigned { method, path, query, body, .. } = request;
        let canonical = [method, path, query, &*lines.concat(), &*names, &*digest(body)].join("\n");
        let scope = format!("{day}/{region}/route53/aws4_request");
        let text = format!("AWS4-HMAC-SHA256\n{time}\n{scope}\n{}", digest(&canonical));
        let steps = [day, region, "route53", "aws4_request", &text];
        let signature = steps.into_iter().fold(format!("AWS4{}", self.secret).into_bytes(), mac);
        let id = &self.id;
        let signature = hex(&signature);
        // The client adds `host` itself.
        headers[0] = (
            "authorization",
            format!(
                "AWS4-HMAC-SHA256 Credential={id}/{scope}, SignedHeaders={names}, Signature={signature}"
            ),
        );
        headers
    }
}

fn mac(key: Vec<u8>, text: &str) -> Vec<u8> {
    let mac = Hmac::<Sha256>::new_from_slice(&key).expect("HMAC takes a key of any length");
    mac.chain_update(text).finalize().into_bytes().to_vec()
}

/// Returns the value of `key` in the section `profile` of an INI file.
fn value_in(text: &str, profile: &str, key: &str) -> Option<String> {
    let header = format!("[{profile}]");
    let section = text.lines().map(str::trim).skip_while(|line| *line != header).skip(1);
    let mut pairs =
        section.take_while(|line| !line.starts_with('[')).filter_map(|it| it.split_once('='));
    pairs
        .find(|(name, _)| name.trim().eq_ignore_ascii_case(key))
        .map(|(_, value)| value.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn profile_lookup_ignores_other_sections_and_comments() {
        let text = "[default]\n# aws_session_token = old\nAWS_ACCESS_KEY_ID=a\n\n\
                    [dns]\naws_access_key_id = b\naws_session_token = c==\n";
        assert_eq!(value_in(text, "default", "aws_access_key_id").unwrap(), "a");
        assert_eq!(value_in(text, "default", "aws_session_token"), None);
        assert_eq!(value_in(text, "dns", "aws_session_token").unwrap(), "c==");
        assert_eq!(value_in(text, "other", "aws_access_key_id"), None);
    }
}
