//! AWS credentials and Signature Version 4.
//!
//! Credentials come only from places that the settings or the environment name. The driver never
//! queries an instance metadata service.

mod cache;
mod issue;
mod profile;
mod source;

use biplane_model::WallTime;
use biplane_model::bits::hex;
use hmac::{Hmac, Mac as _};
use sha2::{Digest as _, Sha256};

pub(super) use cache::CredentialCache;
pub(super) use issue::IssuerClient;
pub use source::{CredentialSettings, parse_api_url, parse_container_url};

/// An access key. It has no `Debug`, so it cannot reach a log.
#[derive(Clone, PartialEq, Eq)]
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
