//! The signatures that chat services demand.

use biplane_kernel::ledger::ChatService;
use biplane_model::{WallTime, base64};
use biplane_net::headers::escaped;
use biplane_net::signature::hmac;

/// Proves to DingTalk or Feishu that the sender has the bot's secret. It does not cover the body,
/// so whoever sees it can send any message for an hour.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ChatSignature {
    service: ChatService,
    /// Milliseconds since 1970 for DingTalk, and seconds for Feishu.
    pub(super) timestamp: u64,
    /// An HMAC-SHA-256 in Base64.
    pub(super) sign: String,
}

impl ChatSignature {
    /// Returns `None` for a service that has no signature.
    pub(super) fn new(service: ChatService, secret: &[u8], now: WallTime) -> Option<Self> {
        // People paste this secret into an editor, which may add a byte order mark.
        let secret = secret.strip_prefix(b"\xef\xbb\xbf").unwrap_or(secret);
        let joined = |timestamp: u64| [format!("{timestamp}\n").as_bytes(), secret].concat();
        let seconds = now.0 / 1_000;
        let (timestamp, sum) = match service {
            ChatService::Dingtalk => (now.0, hmac(secret, &joined(now.0))),
            // Feishu takes the same text as the key, and signs an empty message.
            ChatService::Feishu => (seconds, hmac(&joined(seconds), b"")),
            ChatService::Teams | ChatService::Wecom => return None,
        };
        Some(Self { service, timestamp, sign: base64(&sum) })
    }

    /// Returns the path and query of the request. DingTalk reads its signature there.
    pub(super) fn target(&self, path: &str) -> String {
        if self.service != ChatService::Dingtalk {
            return path.to_owned();
        }
        let (path, query) = path.split_once('?').unwrap_or((path, ""));
        // A URL that was copied from a working request has an outdated signature.
        let outdated = |pair: &str| pair.starts_with("timestamp=") || pair.starts_with("sign=");
        let kept = query.split_inclusive('&').map(|pair| pair.trim_end_matches('&'));
        let kept: String = kept.filter(|pair| !outdated(pair)).flat_map(|it| [it, "&"]).collect();
        format!("{path}?{kept}timestamp={}&sign={}", self.timestamp, escaped(&self.sign))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected values are from Python's `hmac`.
    #[test]
    fn chat_signatures_match_another_implementation() {
        for secret in ["SECret-of-the-bot", "\u{feff}SECret-of-the-bot"] {
            let of = |service| {
                ChatSignature::new(service, secret.as_bytes(), WallTime(1_800_000_000_123))
            };
            let feishu = of(ChatService::Feishu).unwrap();
            assert_eq!(feishu.timestamp, 1_800_000_000);
            assert_eq!(feishu.sign, "5PWXIrdjqFv14vW0pRkK/bHsyHK64uD7ngf2s7JttGI=");
            assert_eq!(feishu.target("/hook/x"), "/hook/x");
            let dingtalk = of(ChatService::Dingtalk).unwrap();
            let signed =
                "timestamp=1800000000123&sign=Sim%2BV6VGE%2FOY3%2F8mK2hNqoEOtq3ZGihc5YoHIjGm9h4%3D";
            assert_eq!(dingtalk.target("/send"), format!("/send?{signed}"));
            assert_eq!(
                dingtalk.target("/send?timestamp=1&access_token=x&sign=old"),
                format!("/send?access_token=x&{signed}")
            );
            assert_eq!(of(ChatService::Wecom), None);
        }
    }
}
